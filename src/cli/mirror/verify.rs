//! `verify`: has the leaders compare their partitions with the source's, record by record, a stretch with
//! each request. So this process needs neither the source's address nor its secrets.

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;

use crate::findings::{PROBLEM, Progress, list, print};
use crate::mirror::patterns;
use crate::table::Table;
use ottla_client::Cluster;
use ottla_client::mirrors::{MirrorStatus, Outcome, Phase, Tally};
use ottla_types::text::count;
use ottla_types::text::size;
use ottla_types::{TopicName, TopicPartition};

/// Compare the mirrored records with the source's, one by one. It reads all of them on both sides
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Records that compaction has replaced on one side only are no difference.\n\n\
    Examples:\n  \
    ottla mirror verify\n  \
    ottla mirror verify --topic orders,payments"
)]
pub(super) struct VerifyArgs {
    /// Only these topics; '*' stands for any characters
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    topic: Vec<String>,
}

pub(super) async fn run(cluster: &Cluster, args: &VerifyArgs) -> anyhow::Result<ExitCode> {
    // First, so that the status has the topics and partitions that were on their way.
    let of_topics = cluster.await_mirrored_topics(&args.topic).await;
    let mut status = cluster.mirror_status().await?;
    patterns::select(&mut status, &args.topic)?;
    let partitions = partitions(&status, args)?;
    let progress = Progress::new(cluster.clock());
    let show = |text: &str| progress.show(text);
    let (mut outcomes, mut failures) =
        cluster.compare_mirrored(&partitions, usize::MAX, &show).await;
    drop(progress);
    add_halts(&status, &mut outcomes);
    let of_topics = of_topics.unwrap_or_else(|failure| {
        failures.push(format!("the lists of topics: {failure}"));
        Vec::new()
    });
    print(&text(&outcomes, &of_topics, &failures))?;
    if !of_topics.is_empty() || outcomes.values().any(|outcome| !outcome.differences.is_empty()) {
        return Ok(ExitCode::from(PROBLEM));
    }
    match outcomes.values().map(|outcome| outcome.unfinished).sum::<usize>() {
        0 if failures.is_empty() => Ok(ExitCode::SUCCESS),
        0 => bail!("the lists of topics could not be compared"),
        left => bail!("{} could not be compared", count(left, "partition")),
    }
}

/// The partitions to compare, each with true if it is promoted.
fn partitions(
    status: &MirrorStatus,
    args: &VerifyArgs,
) -> anyhow::Result<Vec<(TopicPartition, bool)>> {
    let mut partitions = Vec::new();
    for (name, topic) in &status.topics {
        if status.sources.iter().any(|source| source.cluster_id == topic.source_cluster_id) {
            let named = (0..topic.partition_count).map(|it| TopicPartition::new(name.clone(), it));
            partitions.extend(named.map(|partition| (partition, topic.phase == Phase::Promoted)));
        } else if !args.topic.is_empty() {
            bail!("the mirror of '{name}' was stopped, so its source is no longer known");
        }
    }
    if partitions.is_empty() {
        bail!("there is nothing to compare: no topic is mirrored, or its mirror was stopped");
    }
    Ok(partitions)
}

/// A halted partition differs, even if the source has since deleted the records that showed it.
fn add_halts(status: &MirrorStatus, outcomes: &mut BTreeMap<TopicName, Outcome>) {
    for (name, outcome) in outcomes.iter_mut().filter(|(_, it)| it.differences.is_empty()) {
        let partitions = status.topics.get(name).into_iter().flat_map(|topic| &topic.partitions);
        for (index, halted) in partitions.filter(|(_, it)| it.is_halted) {
            let reason = halted.problem.as_deref().unwrap_or_default();
            outcome.differences.push(format!("{name}-{index} is halted: {reason}"));
        }
    }
}

fn text(
    outcomes: &BTreeMap<TopicName, Outcome>,
    of_topics: &[String],
    failures: &[String],
) -> String {
    let columns = [("TOPIC", 15), ("RESULT", 10), ("EQUAL-RECORDS", 13), ("NOT-COMPARED", 0)];
    let mut table = Table::new(&columns);
    let (mut total, mut is_equal) = (Tally::default(), of_topics.is_empty() && failures.is_empty());
    for (name, outcome) in outcomes {
        let result = match (outcome.differences.is_empty(), outcome.unfinished) {
            (false, _) => "DIFFERS",
            (true, 0) => "equal",
            (true, _) => "unknown",
        };
        is_equal &= result == "equal";
        total = total.plus(outcome.tally);
        let notes = Some(outcome.tally.notes()).filter(|notes| !notes.is_empty());
        let notes = notes.unwrap_or_else(|| "-".to_owned());
        table.row(vec![
            name.to_string(),
            result.to_owned(),
            outcome.tally.equal.to_string(),
            notes,
        ]);
    }
    let mut text = table.to_string().trim_start().to_owned();
    let of_records = outcomes.values().flat_map(|outcome| &outcome.differences);
    text += &list("Differences", of_topics.iter().chain(of_records));
    text += &list("Could not be compared", failures);
    if is_equal {
        let records = count(usize::try_from(total.equal).unwrap_or(usize::MAX), "record");
        let topics = count(outcomes.len(), "topic");
        text += &format!("\nNo differences in {records} of {topics} ({}).\n", size(total.bytes));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_that_was_not_compared_to_its_end_is_not_called_equal() {
        let outcomes = [(TopicName::new("t"), Outcome { unfinished: 1, ..Outcome::default() })];
        let text = text(&outcomes.into(), &[], &["t-0: away".to_owned()]);
        assert!(text.contains("unknown") && !text.contains("No differences"), "{text}");
    }
}
