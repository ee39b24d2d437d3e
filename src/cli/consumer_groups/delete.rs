//! `--delete` and `--delete-offsets`.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;

use crate::consumer_groups::args::ConsumerGroupsArgs;
use crate::consumer_groups::reset::scope::{self, TopicArg};
use crate::kafka_name;
use crate::output;
use crate::table::Table;
use ottla_client::groups::PerGroup;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, TopicPartition};

/// Deletes groups, and reports those that could not be deleted.
pub(super) async fn groups(
    cluster: &Cluster,
    args: &ConsumerGroupsArgs,
) -> anyhow::Result<ExitCode> {
    let groups = super::groups_to_change(cluster, args).await?;
    print_deleted(&cluster.delete_groups(&groups).await?, "consumer")
}

/// Says which groups of a kind were deleted, and why the others were not.
pub(crate) fn print_deleted(outcome: &PerGroup<()>, kind: &str) -> anyhow::Result<ExitCode> {
    let (said, complaint) = report(outcome, kind);
    if !complaint.is_empty() {
        super::complain(&complaint)?;
    }
    output::stdout().write_all(said.as_bytes())?;
    Ok(super::exit_code(complaint.is_empty()))
}

/// The text for stdout and the text for stderr.
fn report(outcome: &PerGroup<()>, kind: &str) -> (String, String) {
    let quoted = |is_wanted: fn(&Result<(), ClientFailure>) -> bool| {
        let wanted = outcome.iter().filter(|(_, outcome)| is_wanted(outcome));
        wanted.map(|(group, _)| format!("'{}'", printable(group))).collect::<Vec<_>>().join(", ")
    };
    let deleted = quoted(Result::is_ok);
    let failed: Vec<String> = outcome
        .iter()
        .filter_map(|(group, outcome)| {
            let failure = outcome.as_ref().err()?;
            let line =
                format!("* Group '{group}' could not be deleted due to: {}", reason(failure));
            Some(format!("\n{}", printable(&line)))
        })
        .collect();
    if failed.is_empty() {
        let said = format!("Deletion of requested {kind} groups ({deleted}) was successful.\n");
        return (said, String::new());
    }
    let complaint = format!("Deletion of some {kind} groups failed:{}", failed.concat());
    if deleted.is_empty() {
        return (String::new(), complaint);
    }
    // Kafka's tools differ in this.
    let end = if kind == "streams" { "." } else { "" };
    (format!("\nThese {kind} groups were deleted successfully: {deleted}{end}\n"), complaint)
}

type Outcome = BTreeMap<TopicPartition, Result<(), ClientFailure>>;

/// Deletes a group's offsets for some topics, and prints the result for each partition.
pub(crate) async fn offsets(
    cluster: &Cluster,
    group: &str,
    topics: &[String],
) -> anyhow::Result<ExitCode> {
    let mut outcome = Outcome::new();
    let mut partitions = Vec::new();
    for text in topics {
        let TopicArg { topic, .. } = scope::parse(text).map_err(anyhow::Error::msg)?;
        match scope::partitions(cluster, std::slice::from_ref(text)).await {
            Ok(found) => partitions.extend(found),
            Err(error) => {
                let failure = error
                    .downcast::<ClientFailure>()
                    .unwrap_or_else(|error| ClientFailure::Group(error.to_string()));
                outcome.insert(TopicPartition::new(topic, -1), Err(failure));
            }
        }
    }
    offsets_in(cluster, group, partitions, outcome).await
}

/// The same for `partitions`. `outcome` has what has failed before.
pub(crate) async fn offsets_in(
    cluster: &Cluster,
    group: &str,
    partitions: Vec<TopicPartition>,
    mut outcome: Outcome,
) -> anyhow::Result<ExitCode> {
    let deleted = if partitions.is_empty() {
        Ok(Outcome::new())
    } else {
        cluster.delete_offsets(group, &partitions).await
    };
    let refusal = deleted.as_ref().err().map(|failure| match kafka_name::is_used() {
        true => kafka_name::words_of(failure),
        false => failure.to_string(),
    });
    match deleted {
        Ok(outcomes) => outcome.extend(outcomes),
        Err(failure) => outcome.extend(partitions.into_iter().map(|partition| {
            let failure = match failure.code() {
                Some(code) => ClientFailure::Refused { code, message: None },
                None => ClientFailure::Group(failure.to_string()),
            };
            (partition, Err(failure))
        })),
    }
    let is_whole = outcome.values().all(Result::is_ok);
    match (is_whole, refusal) {
        (true, _) => {
            let group = printable(group);
            writeln!(
                output::stdout(),
                "Request succeeded for deleting offsets from group {group}."
            )?;
        }
        (false, Some(refusal)) => super::complain(&refusal)?,
        (false, None) => {
            super::complain("Encountered some partition-level error, see the follow-up details.")?;
        }
    }
    output::stdout().write_all(table(&outcome).as_bytes())?;
    Ok(super::exit_code(is_whole))
}

fn table(outcome: &Outcome) -> String {
    let mut table = Table::new(&[("TOPIC", 15), ("PARTITION", 10), ("STATUS", 15)]);
    for (TopicPartition { topic, partition }, outcome) in outcome {
        let index = if partition.0 >= 0 { partition.to_string() } else { "-".to_owned() };
        let status = match outcome {
            Ok(()) => "Successful".to_owned(),
            Err(failure) => format!("Error: {}", reason(failure)),
        };
        table.row(vec![topic.as_str().to_owned(), index, status]);
    }
    table.to_string()
}

/// A failure in the words of the tool, by the name that it was called.
pub(crate) fn reason(failure: &ClientFailure) -> String {
    match failure.code() {
        Some(ErrorCode::GroupSubscribedToTopic) => {
            "The group is subscribed to this topic: its offsets are in use.".to_owned()
        }
        _ if kafka_name::is_used() => kafka_name::as_java_has_it(failure),
        _ => failure.to_string(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn refused(code: ErrorCode) -> Result<(), ClientFailure> {
        Err(ClientFailure::Refused { code, message: None })
    }

    #[test]
    fn delete_report_separates_deleted_from_failed_groups() {
        let outcome = |all: &[(&str, bool)]| -> PerGroup<()> {
            let outcome = |is_ok| if is_ok { Ok(()) } else { refused(ErrorCode::NonEmptyGroup) };
            all.iter().map(|&(group, is_ok)| (group.to_owned(), outcome(is_ok))).collect()
        };
        let all = "Deletion of requested consumer groups ('a', 'b') was successful.\n";
        assert_eq!(
            report(&outcome(&[("a", true), ("b", true)]), "consumer"),
            (all.to_owned(), String::new())
        );
        let (said, complaint) = report(&outcome(&[("a", true), ("b", false)]), "consumer");
        assert_eq!(said, "\nThese consumer groups were deleted successfully: 'a'\n");
        assert_eq!(
            complaint,
            "Deletion of some consumer groups failed:\n\
             * Group 'b' could not be deleted due to: The group is not empty (NON_EMPTY_GROUP)"
        );
        assert_eq!(report(&outcome(&[("a", false)]), "consumer").0, "");
    }

    #[test]
    fn delete_offsets_table_has_a_status_per_partition() {
        let outcome = Outcome::from([
            (TopicPartition::new("t", 0), Ok(())),
            (TopicPartition::new("t", 1), refused(ErrorCode::GroupSubscribedToTopic)),
            (TopicPartition::new("u", -1), Err(ClientFailure::Group("gone".to_owned()))),
        ]);
        let text = table(&outcome);
        let lines: Vec<&str> = text.lines().skip(1).map(str::trim_end).collect();
        assert_eq!(
            lines,
            [
                "TOPIC           PARTITION  STATUS",
                "t               0          Successful",
                "t               1          Error: The group is subscribed to this topic: its offsets are in use.",
                "u               -          Error: gone",
            ]
        );
    }
}
