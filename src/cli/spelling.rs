//! Other spellings of a command line: `-topic orders`, as Kafka's tools take it, `topics list` and `schemas --list`.

use std::ffi::OsString;

use clap::{Arg, Command};

/// The flags that may be written as words.
const ACTIONS: [&str; 8] =
    ["list", "describe", "create", "alter", "delete", "add", "remove", "verify"];

/// Rewrites a command line that was not understood. What fits no other spelling stays.
pub(super) fn respelled(mut root: Command, args: &[OsString]) -> Vec<OsString> {
    root.build();
    let mut args = args.to_vec();
    let Some(mut command) = args.get(1).and_then(|name| root.find_subcommand(name)) else {
        return args;
    };
    if !args[2..].iter().any(|word| command.find_subcommand(word).is_some()) {
        let action = |word: &OsString| {
            let name = word.to_str()?.strip_prefix('-')?.trim_start_matches('-');
            command.find_subcommand(name).filter(|_| option(command, name).is_none())
        };
        if let Some((at, action)) =
            args.iter().enumerate().skip(2).find_map(|(at, word)| Some((at, action(word)?)))
        {
            args.remove(at);
            args.insert(2, action.get_name().into());
        }
    }
    let mut before: Option<&Arg> = None;
    for word in args.iter_mut().skip(2).take_while(|word| *word != "--") {
        let text = word.to_string_lossy().into_owned();
        let values = before.take().and_then(Arg::get_num_args).filter(|it| it.takes_values());
        if values.is_some_and(|it| it.min_values() > 0 || !text.starts_with('-')) {
            continue;
        }
        let name = text.trim_start_matches('-').split('=').next().unwrap_or_default();
        let dashes = match text.len() - text.trim_start_matches('-').len() {
            0 if command.has_subcommands() => {
                command = command.find_subcommand(&text).unwrap_or(command);
                continue;
            }
            0 if ACTIONS.contains(&name)
                && command.get_arguments().any(|it| it.get_long() == Some(name)) =>
            {
                "--"
            }
            1 if name.len() == 1 => {
                before = command.get_arguments().find(|it| it.get_short() == name.chars().next());
                continue;
            }
            1 if option(command, name).is_some() => "-",
            2 => "",
            _ => continue,
        };
        before = option(command, name).filter(|_| !text.contains('='));
        *word = [dashes.into(), std::mem::take(word)].into_iter().collect();
    }
    args
}

/// The option of this long name, or the first that it abbreviates.
fn option<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let named = |test: &dyn Fn(&str) -> bool| {
        command.get_arguments().find(|it| {
            it.get_long().into_iter().chain(it.get_all_aliases().unwrap_or_default()).any(test)
        })
    };
    named(&|long| long == name)
        .or_else(|| named(&|long| !name.is_empty() && long.starts_with(name)))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn other_spellings_are_rewritten_and_values_stay() {
        for (given, expected) in [
            (
                "topics -create -topic -list -partitions=3",
                "topics --create --topic -list --partitions=3",
            ),
            (
                "kafka-topics -desc -bootstrap-server a:1",
                "kafka-topics --desc --bootstrap-server a:1",
            ),
            ("topics --topic list delete", "topics --topic list --delete"),
            ("topics list -nonsense", "topics --list -nonsense"),
            ("consumer-groups -state -list", "consumer-groups --state --list"),
            ("get-offsets -time -1", "get-offsets --time -1"),
            ("console-consumer -property a=b", "console-consumer --property a=b"),
            (
                "schemas --bootstrap-server a:1 --list -deleted",
                "schemas list --bootstrap-server a:1 --deleted",
            ),
            ("schemas show --subject -list", "schemas show --subject -list"),
            ("cluster unregister -i -force", "cluster unregister -i -force"),
            ("nonsense -list", "nonsense -list"),
        ] {
            let words = |line: &str| {
                format!("ottla {line}").split(' ').map(OsString::from).collect::<Vec<_>>()
            };
            assert_eq!(respelled(crate::Cli::command(), &words(given)), words(expected));
        }
    }
}
