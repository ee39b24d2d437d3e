//! `man`: manual pages, one for each command. Not one of Kafka's tools.

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::{Args, Command};
use clap_mangen::Man;

use crate::examples;
use crate::output;

/// Print a manual page, or write all of them to a directory
#[derive(Debug, Clone, Args)]
pub struct ManArgs {
    /// The command whose page is printed; ottla's own page if none is named
    #[arg(value_name = "COMMAND", conflicts_with = "out")]
    command: Option<String>,
    /// Write all pages to this directory, which is made if it is missing
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Prints one page, or writes all pages to a directory.
pub(super) fn run(args: &ManArgs, mut line: Command) -> anyhow::Result<ExitCode> {
    line = line.disable_help_subcommand(true);
    line.build();
    let Some(directory) = &args.out else {
        let command = match &args.command {
            None => &line,
            Some(name) => match line.find_subcommand(name) {
                Some(command) => command,
                None => bail!("there is no command '{name}'; 'ottla --help' lists them"),
            },
        };
        output::raw_stdout().write_all(&page(command)?)?;
        return Ok(ExitCode::SUCCESS);
    };
    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot make {}", directory.display()))?;
    for command in std::iter::once(&line).chain(line.get_subcommands()) {
        let path = directory.join(Man::new(command.clone()).get_filename());
        std::fs::write(&path, page(command)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Renders the page in the format of `man`, with the examples as they are typed.
fn page(command: &Command) -> io::Result<Vec<u8>> {
    let mut page = Vec::new();
    let source = concat!("ottla ", env!("CARGO_PKG_VERSION"));
    Man::new(command.clone()).source(source).render(&mut page)?;
    let examples = examples::of(command.get_name());
    if !examples.is_empty() {
        writeln!(page, ".SH EXAMPLES\n.nf")?;
        for line in examples {
            // `man` may print a plain hyphen as a dash, which shells do not understand.
            writeln!(
                page,
                "{}",
                line.replace('\\', "\\e").replace('-', "\\-").replace('\'', "\\(aq")
            )?;
        }
        writeln!(page, ".fi")?;
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use clap::CommandFactory;

    use super::*;
    use crate::Cli;

    #[test]
    fn every_command_has_a_man_page_with_options_and_examples() {
        let directory = tempfile::tempdir().unwrap();
        let out = directory.path().join("man1");
        let code = run(&ManArgs { command: None, out: Some(out.clone()) }, Cli::command());
        assert_eq!(code.unwrap(), ExitCode::SUCCESS);
        for command in Cli::command().get_subcommands() {
            let name = command.get_name();
            let page = std::fs::read_to_string(out.join(format!("ottla-{name}.1"))).unwrap();
            assert!(
                page.contains(".SH OPTIONS") && page.contains(".SH EXAMPLES"),
                "{name}: {page}"
            );
        }
        let page = std::fs::read_to_string(out.join("ottla.1")).unwrap();
        assert!(page.contains("ottla\\-timeline(1)"), "{page}");
    }

    #[test]
    fn man_page_of_unknown_command_is_an_error() {
        let args = ManArgs { command: Some("tpics".to_owned()), out: None };
        let error = run(&args, Cli::command()).unwrap_err().to_string();
        assert_eq!(error, "there is no command 'tpics'; 'ottla --help' lists them");
    }
}
