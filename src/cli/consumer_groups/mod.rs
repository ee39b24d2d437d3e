//! `consumer-groups`: `kafka-consumer-groups.sh` by its flags and its output. Where Kafka's tool
//! prints an error and exits with 0, this one exits with 1. The exception: called by Kafka's name,
//! it exits with 0 if the error concerns only some of the groups, because scripts delete groups
//! that may be gone.
//!
//! - [`args`]: the flags and their valid combinations
//! - [`list`], [`describe`], [`delete`], [`reset`]: one for each action. `share-groups` and
//!   `streams-groups` use parts of them

mod args;
pub(super) mod delete;
pub(super) mod describe;
pub(super) mod list;
pub(super) mod reset;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::group_json;
use crate::kafka_name;
use crate::output::{self, json_text};
use args::Action;
pub use args::ConsumerGroupsArgs;
use ottla_client::groups::KeyType;
use ottla_client::groups::listing::ListedGroup;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};

/// Runs the one action that the flags ask for.
pub(super) async fn run(args: ConsumerGroupsArgs) -> anyhow::Result<ExitCode> {
    args.connection.refuse_zookeeper()?;
    let action = args.action()?;
    if let Action::ValidateRegex(regex) = action {
        return validate_regex(&regex);
    }
    let states = list::states(args.state.as_deref().unwrap_or_default())?;
    let types = list::types(args.group_type.as_deref().unwrap_or_default())?;
    let options = options(&args.connection, &args.config_file, "consumer", args.timeout)?;
    let outcome = async {
        let cluster = connect(options).await?;
        match action {
            Action::List => list_groups(&cluster, &args, &states, &types).await,
            Action::Describe(view) => describe::run(&cluster, &args, view).await,
            Action::History => {
                let groups = named_groups(&cluster, &args).await?;
                describe::history::run(&cluster, &groups, args.verbose, args.json).await
            }
            Action::Delete => delete::groups(&cluster, &args).await,
            Action::ResetOffsets(scenario) => reset::run(&cluster, &args, &scenario).await,
            Action::DeleteOffsets => match args.group.first() {
                Some(group) => delete::offsets(&cluster, group, &args.topic).await,
                None => Ok(ExitCode::FAILURE),
            },
            Action::ValidateRegex(regex) => validate_regex(&regex),
        }
    };
    let outcome = outcome.await;
    if let (Err(error), true) = (&outcome, kafka_name::is_used()) {
        complain(&format!("{FAILED} {}", kafka_name::words(error)))?;
    }
    outcome
}

/// The client's options for the tool of one kind of groups. Nothing takes longer than `timeout_ms`.
pub(super) fn options(
    connection: &ConnectionArgs,
    config_file: &CommandConfigArgs,
    kind: &str,
    timeout_ms: u64,
) -> anyhow::Result<ClusterOptions> {
    let properties = config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = connection.servers(&properties)?;
    let client_id = format!("ottla-{kind}-groups");
    let mut options = ClusterOptions::from_properties(&servers, &client_id, &properties)?;
    options.api_timeout = Duration::from_millis(timeout_ms);
    options.request_timeout = options.request_timeout.min(options.api_timeout);
    Ok(options)
}

/// The first words of Kafka's tool when it gives up.
const FAILED: &str = "Executing consumer group command failed due to";

/// Prints an error on stderr, or on stdout if called by Kafka's name, as Kafka's tool does.
pub(super) fn complain(text: &str) -> std::io::Result<()> {
    match kafka_name::is_used() {
        true => writeln!(output::stdout(), "\nError: {text}"),
        false => writeln!(output::stderr(), "Error: {text}"),
    }
}

/// The exit code when some of the groups may have failed.
pub(super) fn exit_code(is_whole: bool) -> ExitCode {
    if is_whole || kafka_name::is_used() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

async fn list_groups(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
    states: &[String],
    types: &[String],
) -> anyhow::Result<ExitCode> {
    let groups = cluster.list_groups(states, types).await?;
    let text = if args.json {
        json_text(&group_json::listed(&groups, &[]))
    } else if args.state.is_some() || args.group_type.is_some() {
        list::table(&groups, args.group_type.is_some(), args.state.is_some())
    } else {
        list::plain(&groups)
    };
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// The groups that the flags select.
async fn named_groups(cluster: &Cluster, args: &ConsumerGroupsArgs) -> anyhow::Result<Vec<String>> {
    if !args.all_groups {
        return Ok(args.group.clone());
    }
    let listed = cluster.list_groups(&[], &[]).await?;
    Ok(listed.into_iter().map(|group| group.group_id).collect())
}

/// The groups that the flags select for a change.
async fn groups_to_change(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
) -> anyhow::Result<Vec<String>> {
    match args.all_groups {
        true => all_groups(cluster, || cluster.list_groups(&[], &[])).await,
        false => Ok(args.group.clone()),
    }
}

/// The ids that `list` returns once no coordinator is missing. A change of all groups must leave none out.
pub(super) async fn all_groups<F: Future<Output = Result<Vec<ListedGroup>, ClientFailure>>>(
    cluster: &Cluster,
    list: impl Fn() -> F,
) -> anyhow::Result<Vec<String>> {
    let attempt = || cluster.list_from_all_coordinators(KeyType::Group, list());
    let checked = cluster.retry("all coordinators", attempt).await?;
    if let Some(acl) = checked.missing_acl {
        eprintln!("WARN --all-groups may leave groups out: this user lacks {acl}");
    }
    Ok(checked.entries.into_iter().map(|group| group.group_id).collect())
}

/// Checks a regular expression as the brokers would (KIP-848): they use RE2's syntax, and so does
/// the `regex` crate.
fn validate_regex(regex: &str) -> anyhow::Result<ExitCode> {
    let (line, code) = match regex::Regex::new(regex) {
        Ok(_) => (format!("The regular expression `{regex}` is valid."), ExitCode::SUCCESS),
        Err(error) => {
            let reason = regex_reason(&error);
            let line = format!("The regular expression `{regex}` is invalid: {reason}.");
            (line, exit_code(false))
        }
    };
    writeln!(output::stdout(), "{line}")?;
    Ok(code)
}

/// The last line of the library's error. The lines before it only point into the expression.
fn regex_reason(error: &regex::Error) -> String {
    let text = error.to_string();
    let last = text.lines().last().unwrap_or_default().trim();
    last.strip_prefix("error: ").unwrap_or(last).trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn invalid_regex_reason_is_one_phrase() {
        for (regex, reason) in [
            ("(", "unclosed group"),
            ("[a-", "unclosed character class"),
            ("*", "repetition operator missing expression"),
            ("(?=a)", "look-around, including look-ahead and look-behind, is not supported"),
        ] {
            // A variable, so that the lint does not check the expression.
            let text: String = regex.to_owned();
            assert_eq!(regex_reason(&regex::Regex::new(&text).unwrap_err()), reason, "{regex}");
        }
    }
}
