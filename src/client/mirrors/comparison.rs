//! Has the leaders compare their partitions with the source's, record by record, a stretch with each request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::mirrors::VERSION;
use ottla_protocol::own::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};
use ottla_types::text::{count, size};
use ottla_types::{ErrorCode, TopicName, TopicPartition};

/// A leader reads from the source before it answers, perhaps over a slow link.
const PATIENCE: Duration = Duration::from_secs(240);
/// The number of partitions that are compared at a time.
const AT_A_TIME: usize = 4;
/// After so many partitions that cannot be compared, the others are not tried: each may wait for a timeout.
const MAX_FAILURES: usize = 5;
/// The most responses in a row that get no further.
const MAX_STALLS: usize = 10;
/// The pause before a look whether the mirror has got further, and the most pauses in a row.
const PAUSE: Duration = Duration::from_millis(500);
const MAX_WAITS: usize = 40;

/// The sums over stretches.
#[derive(Debug, Clone, Copy, Default)]
pub struct Tally {
    pub equal: u64,
    pub bytes: u64,
    /// Records that the other side has compacted.
    only_here: u64,
    only_at_source: u64,
    /// Offsets before one side's first.
    deleted: u64,
    /// Offsets that the source has got since the comparison began.
    to_come: u64,
}

/// What the stretches of one partition add up to.
#[derive(Debug, Default)]
struct Scan {
    next_offset: i64,
    tally: Tally,
    /// Offsets before the first here, which the source has.
    deleted_here: u64,
    /// The hashes of the keys whose last value so far is only here.
    stale_keys: BTreeSet<i64>,
    /// True beyond the records that are judged.
    only_clears_keys: bool,
}

/// The result for one topic.
#[derive(Debug, Default)]
pub struct Outcome {
    pub tally: Tally,
    /// The number of its partitions that are not compared to their end.
    pub unfinished: usize,
    pub differences: Vec<String>,
}

/// What the partitions that are compared at a time share.
struct Verification<'a> {
    cluster: &'a Cluster,
    max_keys: usize,
    skips_gapless: bool,
    show_progress: &'a (dyn Fn(&str) + Sync),
    partitions: usize,
    so_far: Mutex<SoFar>,
}

#[derive(Clone, Copy, Default)]
struct SoFar {
    total: Tally,
    finished: usize,
    /// Once the mirror has stood still for one partition, the others do not wait as long.
    has_stood_still: bool,
}

impl Cluster {
    /// Like [`Cluster::compare_mirrored_topics`], but waits a while for what the mirror will bring.
    ///
    /// # Errors
    /// A source does not answer, or no broker knows the request.
    pub async fn await_mirrored_topics(
        &self,
        topics: &[String],
    ) -> Result<Vec<String>, ClientFailure> {
        let mut waits = 0;
        loop {
            let missing = self.compare_mirrored_topics(topics).await?;
            if waits >= MAX_WAITS || missing.iter().all(|it| it.is_lasting) {
                return Ok(missing.into_iter().map(|it| it.sentence).collect());
            }
            waits += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Compares partitions, each with true if it is promoted. Gives one up if more than `max_keys` of its
    /// keys have to be remembered. Returns each topic's outcome, and a sentence for each partition that could
    /// not be compared.
    pub async fn compare_mirrored(
        &self,
        partitions: &[(TopicPartition, bool)],
        max_keys: usize,
        show_progress: &(dyn Fn(&str) + Sync),
    ) -> (BTreeMap<TopicName, Outcome>, Vec<String>) {
        self.compare_partitions(partitions, false, max_keys, show_progress).await
    }

    /// With `skips_gapless`, a partition passes uncompared if its leader has a record for every offset.
    pub(super) async fn compare_partitions(
        &self,
        partitions: &[(TopicPartition, bool)],
        skips_gapless: bool,
        max_keys: usize,
        show_progress: &(dyn Fn(&str) + Sync),
    ) -> (BTreeMap<TopicName, Outcome>, Vec<String>) {
        let mut outcomes: BTreeMap<TopicName, Outcome> = BTreeMap::new();
        for (partition, _) in partitions {
            outcomes.entry(partition.topic.clone()).or_default().unfinished += 1;
        }
        let patient = self.with_patience(PATIENCE);
        let verification = Verification {
            cluster: &patient,
            max_keys,
            skips_gapless,
            show_progress,
            partitions: partitions.len(),
            so_far: Mutex::default(),
        };
        let failures = verification.compare_all(partitions, &mut outcomes).await;
        (outcomes, failures)
    }
}

impl Verification<'_> {
    /// Returns a sentence for each partition that could not be compared.
    async fn compare_all(
        &self,
        partitions: &[(TopicPartition, bool)],
        outcomes: &mut BTreeMap<TopicName, Outcome>,
    ) -> Vec<String> {
        let mut comparisons = Vec::new();
        for (partition, is_promoted) in partitions {
            comparisons
                .push(async move { (partition, self.compare(partition, *is_promoted).await) });
        }
        let mut results = futures::stream::iter(comparisons).buffer_unordered(AT_A_TIME);
        let mut failures = Vec::new();
        while let Some((partition, result)) = results.next().await {
            self.so_far.lock().finished += 1;
            let outcome = outcomes.entry(partition.topic.clone()).or_default();
            match result {
                Ok((tally, difference)) => {
                    outcome.tally = outcome.tally.plus(tally);
                    outcome.unfinished -= 1;
                    outcome.differences.extend(difference.map(|it| format!("{partition}: {it}")));
                }
                Err(error) => failures.push(format!("{partition}: {error}")),
            }
            if failures.len() >= MAX_FAILURES {
                break;
            }
        }
        failures
    }

    /// Compares one partition, up to its first difference.
    async fn compare(
        &self,
        partition: &TopicPartition,
        is_promoted: bool,
    ) -> Result<(Tally, Option<String>), String> {
        if self.skips_gapless && self.is_gapless(partition).await? {
            return Ok((Tally::default(), None));
        }
        let mut scan = Scan::default();
        let mut last = self.scan_to_end(partition, is_promoted, &mut scan).await?;
        if !is_promoted && last.difference.is_none() && !scan.stale_keys.is_empty() {
            // The source may have replaced these keys since the comparison began.
            scan.only_clears_keys = true;
            last = self.scan_to_end(partition, is_promoted, &mut scan).await?;
        }
        let (tally, difference) = conclude(scan.tally, &last, is_promoted);
        Ok((tally, difference.or_else(|| scan.difference(is_promoted))))
    }

    /// False also if the leader is of 0.3.0, which cannot tell.
    async fn is_gapless(&self, partition: &TopicPartition) -> Result<bool, String> {
        let mut request = VerifyMirrorRequest { seeks_gap: true, ..request_for(partition, 0) };
        loop {
            let response = self.ask(partition, &request).await?;
            if !response.is_gapless || response.next_offset >= response.end_offset {
                return Ok(response.is_gapless);
            }
            self.show(&response);
            request.from_offset = response.next_offset;
        }
    }

    /// Compares up to where the source ends at the first request, and waits for the mirror to get there.
    /// After a promotion, up to the end of the mirrored records. Returns the last response.
    async fn scan_to_end(
        &self,
        partition: &TopicPartition,
        is_promoted: bool,
        scan: &mut Scan,
    ) -> Result<VerifyMirrorResponse, String> {
        let mut request = request_for(partition, scan.next_offset);
        let mut stalls = 0;
        loop {
            let mut response = self.ask(partition, &request).await?;
            scan.take(&response)?;
            if scan.stale_keys.len() > self.max_keys {
                return Err(format!(
                    "more than {} of its keys would have to be remembered",
                    self.max_keys
                ));
            }
            self.show(&response);
            if request.to_offset < 0 {
                request.to_offset = response.end_offset.max(response.source_end_offset);
            }
            let is_at_end = response.next_offset >= response.end_offset;
            let is_done = (is_promoted && is_at_end) || response.next_offset >= request.to_offset;
            if is_done || response.difference.is_some() {
                return Ok(response);
            }
            stalls = if scan.next_offset > request.from_offset { 0 } else { stalls + 1 };
            request.from_offset = scan.next_offset;
            if !is_at_end && stalls >= MAX_STALLS {
                return Err(format!(
                    "the comparison gets no further than offset {}",
                    request.from_offset
                ));
            }
            let max_waits = if self.so_far.lock().has_stood_still { 1 } else { MAX_WAITS };
            if is_at_end && stalls >= max_waits {
                self.so_far.lock().has_stood_still = true;
                let sentence = format!(
                    "the source has the offsets {} to {}, which have not come here; see 'ottla mirror status'",
                    response.end_offset,
                    request.to_offset - 1
                );
                response.difference = Some(sentence.into());
                return Ok(response);
            }
            if is_at_end && stalls > 0 {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    async fn ask(
        &self,
        partition: &TopicPartition,
        request: &VerifyMirrorRequest,
    ) -> Result<VerifyMirrorResponse, String> {
        let what = format!("the leader of {partition}");
        let response = self.cluster.retry(&what, || self.call(partition, request)).await;
        response.map_err(|failure| failure.to_string())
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
        let SoFar { total, finished, .. } = *self.so_far.lock();
        let total = total.plus(Tally::of(stretch));
        self.so_far.lock().total = total;
        (self.show_progress)(&format!(
            "Compared {finished} of {}, {} records, {}",
            count(self.partitions, "partition"),
            total.equal,
            size(total.bytes)
        ));
    }
}

impl Scan {
    fn take(&mut self, stretch: &VerifyMirrorResponse) -> Result<(), String> {
        if stretch.deleted_here < 0 && (stretch.only_here > 0 || stretch.skipped_offsets > 0) {
            let reason = "one side has deleted or compacted records, and its leader's release cannot judge that";
            return Err(reason.to_owned());
        }
        self.next_offset = self.next_offset.max(stretch.next_offset);
        self.tally = self.tally.plus(Tally::of(stretch));
        self.deleted_here = self.deleted_here.saturating_add(amount(stretch.deleted_here));
        for key in stretch.other_keys.iter().chain(&stretch.stale_keys) {
            self.stale_keys.remove(key);
        }
        if !self.only_clears_keys {
            self.stale_keys.extend(&stretch.stale_keys);
        }
        Ok(())
    }

    /// Until the promotion the start of the log here follows the source's, a moment later.
    fn difference(&self, is_promoted: bool) -> Option<String> {
        let offsets = |number: u64| count(usize::try_from(number).unwrap_or(usize::MAX), "offset");
        if self.deleted_here > 0 {
            let offsets = offsets(self.deleted_here);
            Some(format!("the source's log begins {offsets} earlier: these are deleted only here"))
        } else if !self.stale_keys.is_empty() {
            let keys = count(self.stale_keys.len(), "key");
            Some(format!(
                "the source no longer has the last value here of {keys}: it has compacted tombstones before they \
                 were mirrored"
            ))
        } else if is_promoted && self.tally.deleted > 0 {
            let offsets = offsets(self.tally.deleted);
            Some(format!(
                "the log here begins {offsets} earlier: these are deleted only at the source, and nothing \
                 is missing here. Since the promotion, retention runs on each side"
            ))
        } else {
            None
        }
    }
}

fn request_for(partition: &TopicPartition, from_offset: i64) -> VerifyMirrorRequest {
    let (topic, partition) = (partition.topic.as_str().into(), partition.partition.0);
    VerifyMirrorRequest { topic, partition, from_offset, ..Default::default() }
}

/// Records that the source has got during the comparison are lag, unless the mirror has ended.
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

    #[must_use]
    pub fn plus(self, other: Tally) -> Tally {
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
    pub fn notes(&self) -> String {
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
    fn what_only_one_side_has_deleted_is_a_difference() {
        let stretch = |skipped_offsets: i64, deleted_here: i64, stale: &[i64], other: &[i64]| {
            VerifyMirrorResponse {
                skipped_offsets,
                deleted_here,
                stale_keys: stale.to_vec(),
                other_keys: other.to_vec(),
                ..Default::default()
            }
        };
        for (stretches, is_promoted, said) in [
            (vec![stretch(5, 5, &[], &[])], false, Some("deleted only here")),
            (vec![stretch(5, 0, &[], &[])], false, None),
            (vec![stretch(5, 0, &[], &[])], true, Some("deleted only at the source")),
            (vec![stretch(0, 0, &[1, 2], &[]), stretch(0, 0, &[], &[2])], false, Some("of 1 key:")),
            (vec![stretch(0, 0, &[1], &[]), stretch(0, 0, &[], &[1])], false, None),
        ] {
            let mut scan = Scan::default();
            assert!(stretches.iter().all(|it| scan.take(it).is_ok()));
            let found = scan.difference(is_promoted);
            assert_eq!(found.is_some(), said.is_some(), "{found:?}");
            assert!(found.unwrap_or_default().contains(said.unwrap_or_default()), "{said:?}");
        }
        assert!(Scan::default().take(&stretch(5, -1, &[], &[])).is_err(), "a leader of 0.3.0");
    }
}
