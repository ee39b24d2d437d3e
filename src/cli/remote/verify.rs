//! `--verify`: has the leaders download their objects and compare the checksums, one object with each request.
//! It also looks for offsets that are neither in an object nor local.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::process::ExitCode;

use anyhow::bail;
use futures::StreamExt;

use crate::findings::{PROBLEM, Progress, list, print};
use crate::table::Table;
use ottla_client::remote_logs::{ObjectState, RemoteLogs};
use ottla_client::{ClientFailure, Cluster};
use ottla_protocol::own::describe_remote_logs::DescribedRemoteLog;
use ottla_types::text::count;
use ottla_types::text::size;
use ottla_types::{Offset, TopicName, TopicPartition};

/// The number of partitions that are verified at a time.
const AT_A_TIME: usize = 4;
/// After so many partitions that cannot be verified, the others are not begun: each may wait for a timeout.
const MAX_FAILURES: usize = 5;

/// The result for a partition, or for a topic.
#[derive(Debug, Default)]
struct Outcome {
    /// The objects that are sound, and their size.
    objects: usize,
    bytes: u64,
    findings: Vec<String>,
    /// The number of partitions that are not verified to their end.
    unfinished: usize,
}

/// What the partitions that are verified at a time share.
struct Verification<'a> {
    cluster: &'a Cluster,
    progress: Progress,
    total_bytes: u64,
    verified_bytes: Cell<u64>,
    failures: Cell<usize>,
}

pub(super) async fn run(cluster: &Cluster, logs: &RemoteLogs) -> anyhow::Result<ExitCode> {
    let sizes = logs.partitions.values().flatten().map(|(_, log)| log.remote_bytes);
    let verification = Verification {
        cluster,
        progress: Progress::new(cluster.clock()),
        total_bytes: sizes.filter_map(|it| u64::try_from(it).ok()).sum(),
        verified_bytes: Cell::new(0),
        failures: Cell::new(0),
    };
    let all = logs.partitions.keys().map(|name| verification.partition(name));
    let mut results: Vec<_> =
        futures::stream::iter(all).buffer_unordered(AT_A_TIME).collect().await;
    drop(verification);
    results.sort_by_key(|(name, ..)| *name);
    let (mut topics, mut failures) = (BTreeMap::<TopicName, Outcome>::new(), Vec::new());
    for (name, outcome, failure) in results {
        topics.entry(name.topic.clone()).or_default().add(outcome);
        failures.extend(failure.map(|failure| format!("{name}: {failure}")));
    }
    print(&text(&topics, &failures))?;
    if topics.values().any(|topic| !topic.findings.is_empty()) {
        return Ok(ExitCode::from(PROBLEM));
    }
    match topics.values().map(|topic| topic.unfinished).sum::<usize>() {
        0 => Ok(ExitCode::SUCCESS),
        left => bail!("{} could not be verified", count(left, "partition")),
    }
}

impl Verification<'_> {
    /// What was found before a failure counts too.
    async fn partition<'n>(
        &self,
        name: &'n TopicPartition,
    ) -> (&'n TopicPartition, Outcome, Option<ClientFailure>) {
        let mut outcome = Outcome { unfinished: 1, ..Outcome::default() };
        if self.failures.get() >= MAX_FAILURES {
            return (name, outcome, None);
        }
        let failure = self.objects(name, &mut outcome).await.err();
        outcome.unfinished = usize::from(failure.is_some());
        self.failures.set(self.failures.get() + outcome.unfinished);
        (name, outcome, failure)
    }

    async fn objects(
        &self,
        name: &TopicPartition,
        outcome: &mut Outcome,
    ) -> Result<(), ClientFailure> {
        let about = |offsets: Range<i64>, what: &str| {
            format!("{name}, offsets {} to {}: {what}", offsets.start, offsets.end - 1)
        };
        let mut from = Some(Offset::ZERO);
        while let Some(offset) = from {
            let page = self.cluster.remote_segments(name, offset).await?;
            let lost = gaps(&page, offset).into_iter();
            outcome
                .findings
                .extend(lost.map(|it| about(it, "they are in no object, and not local")));
            for segment in &page.segments {
                let size_bytes = segment.to_segment().size_bytes();
                self.show();
                match self.cluster.verify_object(name, segment).await? {
                    ObjectState::Sound => {
                        outcome.add(Outcome {
                            objects: 1,
                            bytes: size_bytes,
                            ..Outcome::default()
                        });
                    }
                    ObjectState::Deleted => {}
                    ObjectState::Faulty(what) => {
                        outcome.findings.push(about(segment.start_offset..segment.until, &what));
                    }
                }
                self.verified_bytes.set(self.verified_bytes.get().saturating_add(size_bytes));
            }
            from = page.next_page();
        }
        Ok(())
    }

    fn show(&self) {
        let verified = self.verified_bytes.get();
        let total = self.total_bytes.max(verified);
        self.progress.show(&format!("Verified {} of {}", size(verified), size(total)));
    }
}

/// The offsets from `from` to the page's end that belong to the log, but lie in neither tier.
fn gaps(page: &DescribedRemoteLog, from: Offset) -> Vec<Range<i64>> {
    let local = (!page.has_more_segments).then_some(page.local_start_offset..i64::MAX);
    let stored = page.segments.iter().map(|it| it.start_offset..it.until).chain(local);
    let (mut covered, mut gaps) = (from.0.max(page.log_start_offset), Vec::new());
    for offsets in stored {
        let gap = covered..offsets.start.min(page.local_start_offset);
        gaps.extend((!gap.is_empty()).then_some(gap));
        covered = covered.max(offsets.end);
    }
    gaps
}

impl Outcome {
    fn add(&mut self, other: Outcome) {
        self.objects += other.objects;
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.findings.extend(other.findings);
        self.unfinished += other.unfinished;
    }

    fn result(&self) -> &'static str {
        match (self.findings.is_empty(), self.unfinished) {
            (false, _) => "DAMAGED",
            (true, 0) => "sound",
            (true, _) => "unknown",
        }
    }
}

fn text(topics: &BTreeMap<TopicName, Outcome>, failures: &[String]) -> String {
    let mut table = Table::new(&[("TOPIC", 15), ("RESULT", 8), ("SOUND-OBJECTS", 13), ("SIZE", 0)]);
    for (name, it) in topics {
        table.row(vec![
            name.to_string(),
            it.result().into(),
            it.objects.to_string(),
            size(it.bytes),
        ]);
    }
    let findings = topics.values().flat_map(|topic| &topic.findings);
    let lists = list("Findings", findings) + &list("Could not be verified", failures);
    table.to_string().trim_start().to_owned() + &lists
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::own::describe_remote_logs::DescribedRemoteSegment;

    #[test]
    fn offsets_between_the_log_start_and_the_local_start_without_an_object_are_gaps() {
        // The log begins at 5, and its local part at 40.
        for (objects, from, has_more_segments, expected) in [
            (&[(0, 20), (15, 45)][..], 0, false, &[][..]),
            (&[(10, 20), (25, 40)], 0, false, &[(5, 10), (20, 25)]),
            (&[(0, 20)], 0, false, &[(20, 40)]),
            (&[(0, 20)], 0, true, &[]),
            (&[(20, 40)], 20, false, &[]),
            (&[(0, 30), (50, 60)], 0, false, &[(30, 40)]),
            (&[(0, 40), (50, 60)], 0, false, &[]),
            (&[], 0, false, &[(5, 40)]),
        ] {
            let segment = |&(start_offset, until): &(i64, i64)| DescribedRemoteSegment {
                start_offset,
                until,
                ..Default::default()
            };
            let page = DescribedRemoteLog {
                log_start_offset: 5,
                local_start_offset: 40,
                segments: objects.iter().map(segment).collect(),
                has_more_segments,
                ..Default::default()
            };
            let found = gaps(&page, Offset(from)).into_iter().map(|it| (it.start, it.end));
            assert_eq!(found.collect::<Vec<_>>(), expected, "{objects:?}");
        }
    }
}
