//! `verify`: has the leaders compare their partitions with the source's, record by record, a stretch with
//! each request. So this process needs neither the source's address nor its secrets.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use futures::StreamExt;

use crate::broker::takeover::{count, size};
use crate::cli::findings::{PROBLEM, Progress, list, print};
use crate::cli::mirror::patterns;
use crate::cli::table::Table;
use crate::client::mirrors::Phase;
use crate::client::{ClientFailure, Cluster};
use crate::protocol::own::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};
use crate::types::{ErrorCode, TopicName, TopicPartition};

/// The only version of the request, which is not advertised.
const VERSION: i16 = 0;
/// The number of partitions that are compared at a time.
const AT_A_TIME: usize = 4;
/// After so many partitions that cannot be compared, the others are not tried: each may wait for a timeout.
const MAX_FAILURES: usize = 5;
/// The most responses in a row that get no further.
const MAX_STALLS: usize = 10;

/// Compare the mirrored records with the source's, one by one. It reads all of them on both sides
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Records that only one side has compacted or deleted are no difference.\n\n\
    Examples:\n  \
    ottla mirror verify\n  \
    ottla mirror verify --topic orders,payments"
)]
pub(super) struct VerifyArgs {
    /// Only these topics; '*' stands for any characters
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    topic: Vec<String>,
}

/// The sums over stretches.
#[derive(Debug, Clone, Copy, Default)]
struct Tally {
    equal: u64,
    bytes: u64,
    /// Records that the other side has compacted.
    only_here: u64,
    only_at_source: u64,
    /// Offsets before one side's first.
    deleted: u64,
    /// Offsets that the mirror has yet to fetch.
    to_come: u64,
}

/// The result for one topic.
#[derive(Debug, Default)]
struct Outcome {
    tally: Tally,
    /// The number of its partitions that are not compared to their end.
    unfinished: usize,
    differences: Vec<String>,
}

/// What the partitions that are compared at a time share.
struct Verification<'a> {
    cluster: &'a Cluster,
    progress: Progress,
    total: Cell<Tally>,
    partitions: usize,
    finished: Cell<usize>,
}

pub(super) async fn run(cluster: &Cluster, args: &VerifyArgs) -> anyhow::Result<ExitCode> {
    let partitions = partitions(cluster, args).await?;
    let mut outcomes: BTreeMap<TopicName, Outcome> = BTreeMap::new();
    for (partition, _) in &partitions {
        outcomes.entry(partition.topic.clone()).or_default().unfinished += 1;
    }
    let verification = Verification {
        cluster,
        progress: Progress::new(cluster.clock()),
        total: Cell::default(),
        partitions: partitions.len(),
        finished: Cell::new(0),
    };
    let failures = verification.compare_all(&partitions, &mut outcomes).await;
    drop(verification);
    print(&text(&outcomes, &failures))?;
    if outcomes.values().any(|outcome| !outcome.differences.is_empty()) {
        return Ok(ExitCode::from(PROBLEM));
    }
    match outcomes.values().map(|outcome| outcome.unfinished).sum::<usize>() {
        0 => Ok(ExitCode::SUCCESS),
        left => bail!("{} could not be compared", count(left, "partition")),
    }
}

/// The partitions to compare, each with true if it is promoted.
async fn partitions(
    cluster: &Cluster,
    args: &VerifyArgs,
) -> anyhow::Result<Vec<(TopicPartition, bool)>> {
    let mut status = cluster.mirror_status().await?;
    patterns::select(&mut status, &args.topic)?;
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

impl Verification<'_> {
    /// Returns a sentence for each partition that could not be compared.
    async fn compare_all(
        &self,
        partitions: &[(TopicPartition, bool)],
        outcomes: &mut BTreeMap<TopicName, Outcome>,
    ) -> Vec<String> {
        let comparisons = partitions.iter().map(|(partition, is_promoted)| async move {
            (partition, self.compare(partition, *is_promoted).await)
        });
        let mut results = futures::stream::iter(comparisons).buffer_unordered(AT_A_TIME);
        let mut failures = Vec::new();
        while let Some((partition, result)) = results.next().await {
            self.finished.set(self.finished.get() + 1);
            let outcome = outcomes.entry(partition.topic.clone()).or_default();
            match result {
                Ok((tally, difference)) => {
                    outcome.tally = outcome.tally.plus(tally);
                    outcome.unfinished -= 1;
                    outcome.differences.extend(difference.map(|it| format!("{partition}: {it}")));
                }
                Err(error) => failures.push(format!("{partition}: {error:#}")),
            }
            if failures.len() >= MAX_FAILURES {
                break;
            }
        }
        failures
    }

    /// Compares one partition, up to its end at the first request or to its first difference.
    async fn compare(
        &self,
        partition: &TopicPartition,
        is_promoted: bool,
    ) -> anyhow::Result<(Tally, Option<String>)> {
        let mut request = VerifyMirrorRequest {
            topic: partition.topic.as_str().into(),
            partition: partition.partition.0,
            from_offset: 0,
            to_offset: -1,
        };
        let (mut tally, mut stalls) = (Tally::default(), 0);
        loop {
            let what = format!("the leader of {partition}");
            let response = self.cluster.retry(&what, || self.call(partition, &request)).await?;
            tally = tally.plus(Tally::of(&response));
            self.show(&response);
            if response.difference.is_some() || response.next_offset >= response.end_offset {
                return Ok(conclude(tally, &response, is_promoted));
            }
            stalls = if response.next_offset > request.from_offset { 0 } else { stalls + 1 };
            if stalls >= MAX_STALLS {
                bail!("the comparison gets no further than offset {}", request.from_offset);
            }
            (request.from_offset, request.to_offset) = (response.next_offset, response.end_offset);
        }
    }

    async fn call(
        &self,
        partition: &TopicPartition,
        request: &VerifyMirrorRequest,
    ) -> Result<VerifyMirrorResponse, ClientFailure> {
        // A stretch takes far longer than this, and its leader may have changed since the last one.
        self.cluster.refresh(Some(std::slice::from_ref(&partition.topic)), false).await?;
        let known = self.cluster.partition(&partition.topic, partition.partition);
        let Some(leader) = known.and_then(|known| known.leader) else {
            return Err(ClientFailure::Refused {
                code: ErrorCode::LeaderNotAvailable,
                message: None,
            });
        };
        let response = self.cluster.broker(leader).await?.call_at(VERSION, request).await?;
        ClientFailure::check(response.error_code, response.error_message.as_deref())?;
        Ok(response)
    }

    fn show(&self, stretch: &VerifyMirrorResponse) {
        let total = self.total.get().plus(Tally::of(stretch));
        self.total.set(total);
        self.progress.show(&format!(
            "Compared {} of {}, {} records, {}",
            self.finished.get(),
            count(self.partitions, "partition"),
            total.equal,
            size(total.bytes)
        ));
    }
}

/// Records that only the source has at its end are lag, unless the mirror has ended.
fn conclude(
    tally: Tally,
    last: &VerifyMirrorResponse,
    is_promoted: bool,
) -> (Tally, Option<String>) {
    let (here, there) = (last.end_offset, last.source_end_offset);
    match &last.difference {
        Some(difference) => (tally, Some(difference.to_string())),
        None if is_promoted && there > here => {
            let sentence = format!(
                "the source has the offsets {here} to {}, which never came here: they were written there \
                 after the promotion, or left behind by --now",
                there - 1
            );
            (tally, Some(sentence))
        }
        None => (Tally { to_come: amount(there.saturating_sub(here)), ..tally }, None),
    }
}

fn amount(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

impl Tally {
    fn of(stretch: &VerifyMirrorResponse) -> Tally {
        Tally {
            equal: amount(stretch.equal_records),
            bytes: amount(stretch.bytes),
            only_here: amount(stretch.only_here),
            only_at_source: amount(stretch.only_at_source),
            deleted: amount(stretch.skipped_offsets),
            to_come: 0,
        }
    }

    fn plus(self, other: Tally) -> Tally {
        Tally {
            equal: self.equal.saturating_add(other.equal),
            bytes: self.bytes.saturating_add(other.bytes),
            only_here: self.only_here.saturating_add(other.only_here),
            only_at_source: self.only_at_source.saturating_add(other.only_at_source),
            deleted: self.deleted.saturating_add(other.deleted),
            to_come: self.to_come.saturating_add(other.to_come),
        }
    }

    /// What was not compared, and why.
    fn notes(&self) -> String {
        let notes = [
            (self.only_here, "compacted only at the source"),
            (self.only_at_source, "compacted only here"),
            (self.deleted, "deleted on one side"),
            (self.to_come, "still to come"),
        ];
        let notes = notes.iter().filter(|(number, _)| *number > 0);
        notes.map(|(number, why)| format!("{number} {why}")).collect::<Vec<_>>().join(", ")
    }
}

fn text(outcomes: &BTreeMap<TopicName, Outcome>, failures: &[String]) -> String {
    let columns = [("TOPIC", 15), ("RESULT", 10), ("EQUAL-RECORDS", 13), ("NOT-COMPARED", 0)];
    let mut table = Table::new(&columns);
    let (mut total, mut is_equal) = (Tally::default(), true);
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
    text += &list("Differences", outcomes.values().flat_map(|outcome| &outcome.differences));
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
    fn records_beyond_the_end_here_are_lag_before_the_promotion_and_a_difference_after_it() {
        let last =
            VerifyMirrorResponse { end_offset: 5, source_end_offset: 8, ..Default::default() };
        let (tally, difference) = conclude(Tally::default(), &last, false);
        assert_eq!((tally.notes().as_str(), difference), ("3 still to come", None));
        let (_, difference) = conclude(Tally::default(), &last, true);
        assert!(difference.is_some_and(|it| it.contains("the offsets 5 to 7")));
    }

    #[test]
    fn topic_that_was_not_compared_to_its_end_is_not_called_equal() {
        let outcomes = [(TopicName::new("t"), Outcome { unfinished: 1, ..Outcome::default() })];
        let text = text(&outcomes.into(), &["t-0: away".to_owned()]);
        assert!(text.contains("unknown") && !text.contains("No differences"), "{text}");
    }
}
