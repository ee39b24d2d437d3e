//! Holds groups' offsets back until the records are here that the source had when they were read. Pure.
//!
//! A job commits an offset once it has written its results, and nothing tells to which topics. With the offset
//! here and the results not, it would skip their inputs after a forced promotion.

use std::collections::{BTreeMap, BTreeSet};

use crate::driver::source_view::{Ends, Listing, topics_from};
use crate::driver::topics::Matching;
use ottla_client::groups::positions::Positions;
use ottla_client::mirrors::{MirrorStatus, PartitionStatus, Phase};
use ottla_metadata::{Image, Mirror};
use ottla_types::text::first_of;
use ottla_types::{Offset, TopicId, TopicPartition};

/// The most partitions that are named. Each group's status repeats them.
const MOST_NAMED: usize = 3;

/// Most transactions end between two looks. The source is asked only about those that last longer.
const LOOKS_BEFORE_REQUEST: u32 = 2;

const OPEN: &str = "a transaction is open";

/// Positions by group id.
pub(super) type Offsets = BTreeMap<String, Positions>;

/// One reading of a source's offsets. No newer one replaces it while it waits, so a mirror that always lags
/// still gets offsets.
#[derive(Debug)]
pub(super) struct Held {
    pub offsets: Offsets,
    /// The topics here that the offsets are about.
    topics: BTreeSet<TopicId>,
    /// The partitions that are not here yet.
    awaited: BTreeMap<TopicPartition, Awaited>,
}

#[derive(Debug, Default)]
struct Awaited {
    /// Where the partition ended after the reading. None until the source has told.
    goal: Option<Offset>,
    /// The looks that have found all records here, and a transaction open.
    looks_while_open: u32,
    /// True if the markers of all commits before the reading lie below `goal`.
    has_all_markers: bool,
}

/// The source's partitions whose records are to come here, also those that this cluster does not have yet.
pub(super) fn coming(
    image: &Image,
    mirror: &Mirror,
    listing: &Listing,
) -> BTreeSet<TopicPartition> {
    let Matching { new, taken, .. } = Matching::of(image, mirror, listing);
    let mirrored = topics_from(image, &mirror.cluster_id).into_iter();
    let mirrored = mirrored.filter(|(_, it)| it.is_read_only());
    let mirrored = mirrored.map(|(topic, it)| (it.source_topic.clone(), topic.partitions.len()));
    let mut partitions = BTreeSet::new();
    for (name, here) in new.into_iter().chain(taken).map(|name| (name, 1)).chain(mirrored) {
        let Some(there) = listing.topics.get(&name) else { continue };
        let count = there.partitions.max(i32::try_from(here).unwrap_or(i32::MAX));
        partitions.extend((0..count).map(|index| TopicPartition::new(name.clone(), index)));
    }
    partitions
}

/// Where the committed records end that are known to be the source's.
pub(super) fn limit_of(status: &PartitionStatus) -> Option<Offset> {
    let compared = status.is_compared.then_some(status.high_watermark);
    status.mirrored_end.or(compared).filter(|_| !status.is_halted)
}

impl Held {
    /// `coming` must have been listed after `offsets` were read.
    pub fn new(
        offsets: Offsets,
        topics: BTreeSet<TopicId>,
        coming: &BTreeSet<TopicPartition>,
    ) -> Held {
        let awaited = coming.iter().map(|name| (name.clone(), Awaited::default())).collect();
        Held { offsets, topics, awaited }
    }

    /// True if a topic was deleted here. If it is mirrored anew, its offsets may mean other records.
    pub fn is_outdated(&self, image: &Image) -> bool {
        self.topics.iter().any(|id| image.topic_by_id(*id).is_none())
    }

    /// Returns the partitions that it waits for, among those that are still `coming`.
    pub fn awaited(&mut self, coming: &BTreeSet<TopicPartition>) -> BTreeSet<TopicPartition> {
        self.awaited.retain(|name, _| coming.contains(name));
        self.awaited.keys().cloned().collect()
    }

    /// Returns the partitions in which only a long transaction is awaited.
    pub fn blocked_by_transactions(&self) -> BTreeSet<TopicPartition> {
        let blocked = self.awaited.iter();
        let blocked = blocked.filter(|(_, it)| it.looks_while_open >= LOOKS_BEFORE_REQUEST);
        blocked.map(|(name, _)| name.clone()).collect()
    }

    /// Notes that no commit is under way in `partitions`. Their next ends then include the marker of each
    /// transaction that the offsets belong to.
    pub fn note_without_commit(&mut self, partitions: &BTreeSet<TopicPartition>) {
        for (_, awaited) in self.awaited.iter_mut().filter(|(name, _)| partitions.contains(name)) {
            *awaited = Awaited { has_all_markers: true, ..Awaited::default() };
        }
    }

    /// Takes the ends that the source has told since the reading, and the status here. Says what the offsets
    /// still wait for, if for anything.
    pub fn waits_for(
        &mut self,
        source: &str,
        ends: &BTreeMap<TopicPartition, Ends>,
        status: &MirrorStatus,
    ) -> Option<String> {
        let mut reasons = Vec::new();
        self.awaited.retain(|name, awaited| {
            let end = ends.get(name).map(|it| it.end);
            // A log that the source has truncated may never get as far again.
            awaited.goal = awaited.goal.into_iter().chain(end).min();
            // The markers of a forced promotion raise the ends here, and are not the source's.
            let topic = status.topics.get(&name.topic).filter(|it| {
                it.source_cluster_id == source
                    && matches!(it.phase, Phase::Mirroring | Phase::Sealing)
            });
            let here = topic.and_then(|it| it.partitions.get(&name.partition));
            let lack = lack(awaited, here);
            awaited.looks_while_open += u32::from(lack == Some(OPEN));
            reasons.extend(lack.map(|lack| format!("{name} ({lack})")));
            lack.is_some()
        });
        (!reasons.is_empty())
            .then(|| format!("offsets wait for the records of {}", first_of(reasons, MOST_NAMED)))
    }
}

/// Says why a partition has not reached its goal.
///
/// A source shows a transaction's offsets once their own marker is written. Its other markers may take any time,
/// and a forced promotion would abort it here. So only a marker, or its coordinator, shows that an open transaction
/// is not theirs. Transactions that begin from the goal on are newer than the offsets, and hold nothing back.
fn lack(awaited: &Awaited, here: Option<&PartitionStatus>) -> Option<&'static str> {
    let Some(goal) = awaited.goal else { return Some("no leader at the source") };
    if goal == Offset::ZERO {
        return None;
    }
    let Some(here) = here else { return Some("no leader mirrors it here") };
    match limit_of(here) {
        None if here.is_halted => Some("halted"),
        None => Some("not compared with the source yet"),
        Some(limit) if limit < goal => Some("behind"),
        Some(_) if here.last_stable < goal && !awaited.has_all_markers => Some(OPEN),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::readiness::tests::compared_up_to;
    use ottla_client::mirrors::TopicStatus;
    use ottla_types::PartitionId;

    /// The source's end, and the last stable offset and high watermark here.
    type Look = (Option<i64>, i64, i64);

    fn status(last_stable: i64, high_watermark: i64) -> MirrorStatus {
        let here = PartitionStatus {
            last_stable: Offset(last_stable),
            log_end: Offset(99),
            ..compared_up_to(Offset(high_watermark))
        };
        let topic = TopicStatus {
            source_cluster_id: "old".to_owned(),
            phase: Phase::Mirroring,
            partition_count: 1,
            partitions: [(PartitionId(0), here)].into(),
        };
        MirrorStatus { topics: [("out".into(), topic)].into(), ..Default::default() }
    }

    /// What one reading of offsets waits for after each look.
    fn waits(looks: &[Look], change: fn(&mut TopicStatus)) -> Vec<String> {
        let name = TopicPartition::new("out", 0);
        let mut held = Held::new(Offsets::new(), BTreeSet::new(), &[name.clone()].into());
        let reasons = looks.iter().map(|&(end, last_stable, high_watermark)| {
            let ends = end.map(|end| Ends { last_stable: Offset::ZERO, end: Offset(end) });
            let ends = ends.map(|ends| (name.clone(), ends)).into_iter().collect();
            let mut status = status(last_stable, high_watermark);
            status.topics.values_mut().for_each(change);
            let reason = held.waits_for("old", &ends, &status).unwrap_or_default();
            reason.split(['(', ')']).nth(1).unwrap_or_default().to_owned()
        });
        reasons.collect()
    }

    #[test]
    fn offsets_wait_until_all_that_the_source_had_is_here_and_decided() {
        let (open, unled) = ("a transaction is open", "no leader at the source");
        let table: [(&str, &[Look], &[&str]); 5] = [
            ("always behind", &[(Some(10), 9, 9), (Some(20), 10, 10)], &["behind", ""]),
            ("always one open", &[(Some(10), 4, 10), (Some(20), 10, 20)], &[open, ""]),
            ("marker not here", &[(Some(10), 4, 10), (Some(11), 4, 10)], &[open, open]),
            ("election", &[(None, 9, 9), (Some(10), 9, 9)], &[unled, "behind"]),
            ("truncated", &[(Some(10), 5, 5), (Some(7), 7, 7)], &["behind", ""]),
        ];
        for (case, looks, expected) in table {
            assert_eq!(waits(looks, |_| {}), expected, "{case}");
        }
    }

    #[test]
    fn offsets_wait_for_a_marker_however_long_the_source_stands_still() {
        let mut looks: Vec<Look> = vec![(Some(10), 4, 10); 1000];
        looks.push((Some(11), 11, 11));
        assert_eq!(waits(&looks, |_| {}).iter().position(String::is_empty), Some(1000));
    }

    #[test]
    fn undecided_transaction_holds_nothing_back_once_the_next_end_is_here() {
        let name = TopicPartition::new("out", 0);
        let mut held = Held::new(Offsets::new(), BTreeSet::new(), &[name.clone()].into());
        let waits = |held: &mut Held, end, here| {
            let ends = Ends { last_stable: Offset(4), end: Offset(end) };
            held.waits_for("old", &[(name.clone(), ends)].into(), &status(4, here)).is_some()
        };
        assert!(waits(&mut held, 10, 10) && held.blocked_by_transactions().is_empty());
        assert!(waits(&mut held, 10, 10));
        held.note_without_commit(&held.blocked_by_transactions());
        // A marker may have been written since the first end.
        assert!(waits(&mut held, 11, 10));
        assert!(!waits(&mut held, 12, 11));
    }

    #[test]
    fn offsets_wait_for_a_partition_whose_end_here_proves_nothing() {
        let changes: [fn(&mut TopicStatus); 5] = [
            |topic| topic.partitions.clear(),
            |topic| topic.partitions.values_mut().for_each(|it| it.is_halted = true),
            |topic| topic.partitions.values_mut().for_each(|it| it.is_compared = false),
            |topic| topic.phase = Phase::SealingByForce,
            |topic| topic.source_cluster_id = "other".to_owned(),
        ];
        for (index, change) in changes.into_iter().enumerate() {
            assert_ne!(waits(&[(Some(10), 10, 10)], change), [""], "change {index}");
        }
    }
}
