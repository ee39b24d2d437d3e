//! The leader-epoch history of one log: the offset at which each epoch began (KIP-101, rule
//! `ends`). Pure. Epochs and offsets both rise strictly after any sequence of calls (KAFKA-7415).

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ottla_record::BatchHeader;
use ottla_types::{LeaderEpoch, Offset};

/// The fingerprints of so many epochs are kept. They fit into one value of the catalog.
const KEPT_FINGERPRINTS: usize = 128;

/// A leader epoch and the first offset that it wrote, or would have written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochStart {
    pub epoch: LeaderEpoch,
    /// The log's end when the epoch began.
    pub start_offset: Offset,
}

/// The end of an epoch, as OffsetForLeaderEpoch returns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// The largest epoch known here that is not above the requested one; [`LeaderEpoch::NONE`] if
    /// the end is undefined.
    pub epoch: LeaderEpoch,
    /// The first offset after that epoch; [`Offset::UNKNOWN`] if the end is undefined.
    pub end_offset: Offset,
}

impl EpochEnd {
    /// The answer if the requested epoch is above all that are known.
    pub const UNDEFINED: EpochEnd =
        EpochEnd { epoch: LeaderEpoch::NONE, end_offset: Offset::UNKNOWN };
}

/// The first batch that a replica has seen of an epoch. It tells two epochs apart that got the same number, because the
/// metadata was put back in time (rule `divergence`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochFingerprint {
    pub epoch: LeaderEpoch,
    pub offset: Offset,
    /// None if compaction has changed the batch, or the leader has yet to write it.
    pub checksum: Option<u32>,
    /// False if a deletion or compaction may have removed an earlier batch of the epoch.
    pub is_first: bool,
}

impl EpochFingerprint {
    /// True if the two cannot be of one epoch, although they have one number.
    pub fn contradicts(self, other: Self) -> bool {
        match self.offset.cmp(&other.offset) {
            Ordering::Equal => self.checksum.zip(other.checksum).is_some_and(|(a, b)| a != b),
            Ordering::Greater => self.is_first,
            Ordering::Less => other.is_first,
        }
    }
}

/// The history, oldest epoch first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EpochHistory {
    starts: Vec<EpochStart>,
    /// Epochs from Kafka, from release 0.3.0 or from remote storage have none.
    fingerprints: BTreeMap<LeaderEpoch, EpochFingerprint>,
}

impl EpochHistory {
    /// Builds the history from stored entries by assigning them one after another, so that neither
    /// epochs nor offsets go back.
    pub fn from_entries(entries: impl IntoIterator<Item = EpochStart>) -> Self {
        let mut history = Self::default();
        for entry in entries {
            history.assign(entry.epoch, entry.start_offset);
        }
        history
    }

    /// Adds stored fingerprints.
    pub(crate) fn with_fingerprints(
        mut self,
        fingerprints: BTreeMap<LeaderEpoch, EpochFingerprint>,
    ) -> Self {
        self.fingerprints = fingerprints;
        self.prune_fingerprints();
        self
    }

    /// Notes that `epoch` begins at `start_offset`. An epoch that is already known, or older than
    /// the latest, changes nothing. Earlier epochs that begin at or after `start_offset` have no
    /// records here any more and are forgotten. Returns true if the history changed.
    pub fn assign(&mut self, epoch: LeaderEpoch, start_offset: Offset) -> bool {
        if epoch.0 < 0 || start_offset.0 < 0 || self.latest().is_some_and(|l| l.epoch >= epoch) {
            return false;
        }
        self.truncate_end(start_offset);
        self.starts.push(EpochStart { epoch, start_offset });
        true
    }

    /// Does the same for an epoch in which this replica leads, and which so begins there for certain.
    pub(crate) fn begin(&mut self, epoch: LeaderEpoch, offset: Offset) {
        if self.assign(epoch, offset) {
            self.fingerprint_or(EpochFingerprint { epoch, offset, checksum: None, is_first: true });
        }
    }

    /// Returns the fingerprint of the latest epoch, which is `seen` unless it has one.
    fn fingerprint_or(&mut self, seen: EpochFingerprint) -> &mut EpochFingerprint {
        if self.fingerprints.len() >= KEPT_FINGERPRINTS
            && !self.fingerprints.contains_key(&seen.epoch)
        {
            self.fingerprints.pop_first();
        }
        self.fingerprints.entry(seen.epoch).or_insert(seen)
    }

    /// Takes the fingerprint of a batch, if the latest epoch begins with it. `adjoins` is true if it comes from that
    /// epoch's leader, and leaves no gap. Returns true if the history changed.
    pub(crate) fn take_fingerprint(&mut self, header: &BatchHeader, adjoins: bool) -> bool {
        let (epoch, offset) = (header.partition_leader_epoch, header.base_offset);
        if self.latest() != Some(EpochStart { epoch, start_offset: offset }) {
            return false;
        }
        let is_first = adjoins && self.starts.len() > 1;
        let known =
            self.fingerprint_or(EpochFingerprint { epoch, offset, checksum: None, is_first });
        let is_new = known.offset == offset && known.checksum.is_none();
        if is_new {
            known.checksum = header.is_as_written().then_some(header.crc);
        }
        is_new
    }

    pub(crate) fn fingerprints(&self) -> &BTreeMap<LeaderEpoch, EpochFingerprint> {
        &self.fingerprints
    }

    fn prune_fingerprints(&mut self) {
        let starts = &self.starts;
        self.fingerprints
            .retain(|epoch, _| starts.binary_search_by_key(epoch, |it| it.epoch).is_ok());
    }

    /// Notes that the log holds a batch that `epoch` wrote at `offset`. Entries that contradict
    /// this are corrected: they come from an assignment whose records did not survive.
    pub fn witness(&mut self, epoch: LeaderEpoch, offset: Offset) {
        if epoch.0 < 0 || self.epoch_at(offset) == Some(epoch) {
            return;
        }
        self.starts.retain(|entry| match entry.epoch.cmp(&epoch) {
            Ordering::Less => entry.start_offset < offset,
            Ordering::Equal => entry.start_offset <= offset,
            Ordering::Greater => entry.start_offset > offset,
        });
        self.prune_fingerprints();
        let place = self.starts.partition_point(|entry| entry.epoch < epoch);
        if self.starts.get(place).is_none_or(|entry| entry.epoch != epoch) {
            self.starts.insert(place, EpochStart { epoch, start_offset: offset });
        }
    }

    pub fn latest(&self) -> Option<EpochStart> {
        self.starts.last().copied()
    }

    /// All epochs, oldest first.
    pub fn entries(&self) -> &[EpochStart] {
        &self.starts
    }

    /// The epoch that wrote `offset`, or that would write it at the log's end.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epoch_span_at(offset).map(|(epoch, _)| epoch)
    }

    /// Returns what is wrong if a batch bears another epoch than the one that wrote it. Its checksum does not cover that.
    pub(crate) fn contradiction(&self, header: &BatchHeader, log_start: Offset) -> Option<String> {
        let (epoch, base) = (header.partition_leader_epoch, header.base_offset);
        // The history begins at the log's start, which may lie within the batch.
        let known = self.epoch_at(base.max(log_start.min(header.last_offset())))?;
        (known != epoch)
            .then(|| format!("leader epoch {epoch} at offset {base}, which {known} wrote"))
    }

    /// As [`Self::epoch_at`], with the offset at which the next epoch begins.
    pub fn epoch_span_at(&self, offset: Offset) -> Option<(LeaderEpoch, Offset)> {
        let after = self.starts.partition_point(|entry| entry.start_offset <= offset);
        let start = self.starts.get(after.checked_sub(1)?)?;
        let end = self.starts.get(after).map_or(Offset(i64::MAX), |next| next.start_offset);
        Some((start.epoch, end))
    }

    /// Rule `ends`: returns the largest epoch ≤ requested, and the start of the next epoch. The
    /// latest epoch ends at the log's end. Above all known epochs the end is undefined; below the
    /// earliest it is (requested, earliest start).
    pub fn end_offset_for(&self, requested: LeaderEpoch, log_end: Offset) -> EpochEnd {
        let Some(latest) = self.latest() else { return EpochEnd::UNDEFINED };
        if requested == LeaderEpoch::NONE || requested > latest.epoch {
            return EpochEnd::UNDEFINED;
        }
        if requested == latest.epoch {
            return EpochEnd { epoch: requested, end_offset: log_end };
        }
        let higher = self.starts.partition_point(|entry| entry.epoch <= requested);
        let end_offset = self.starts[higher].start_offset;
        let epoch = higher.checked_sub(1).map_or(requested, |floor| self.starts[floor].epoch);
        EpochEnd { epoch, end_offset }
    }

    /// Forgets the epochs that begin at or after the log's new end `log_end`. Returns true if the
    /// history changed.
    pub fn truncate_end(&mut self, log_end: Offset) -> bool {
        let keep = self.starts.partition_point(|entry| entry.start_offset < log_end);
        let changed = keep < self.starts.len();
        for forgotten in self.starts.drain(keep..) {
            self.fingerprints.remove(&forgotten.epoch);
        }
        changed
    }

    /// Forgets the epochs that begin beyond `log_end`, where recovery found the log's end. An epoch
    /// that begins exactly there stays, for its leader may have written nothing (rule `reigns`).
    pub fn drop_beyond(&mut self, log_end: Offset) {
        let empty = self.starts.iter().find(|entry| entry.start_offset == log_end).copied();
        self.truncate_end(log_end);
        self.starts.extend(empty);
    }

    /// Moves the history's start to the log's new start `log_start`: the epoch that covers it
    /// begins there, and older ones are forgotten. Returns true if the history changed.
    pub fn truncate_start(&mut self, log_start: Offset) -> bool {
        let after = self.starts.partition_point(|entry| entry.start_offset <= log_start);
        let Some(covering) = after.checked_sub(1) else { return false };
        let changed = covering > 0 || self.starts[covering].start_offset != log_start;
        for forgotten in self.starts.drain(..covering) {
            self.fingerprints.remove(&forgotten.epoch);
        }
        self.starts[0].start_offset = log_start;
        changed
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use proptest::prelude::*;

    use super::*;

    fn history(entries: &[(i32, i64)]) -> EpochHistory {
        EpochHistory::from_entries(entries.iter().map(|&(epoch, start)| EpochStart {
            epoch: LeaderEpoch(epoch),
            start_offset: Offset(start),
        }))
    }

    #[test]
    fn rule_ends_the_end_of_an_epoch_is_the_start_of_the_next() {
        let history = history(&[(2, 10), (4, 20), (7, 35)]);
        for (requested, epoch, end) in [
            (-1, -1, -1),
            (0, 0, 10),
            (1, 1, 10),
            (2, 2, 20),
            (3, 2, 20),
            (4, 4, 35),
            (6, 4, 35),
            (7, 7, 50),
            (8, -1, -1),
        ] {
            let answer = history.end_offset_for(LeaderEpoch(requested), Offset(50));
            let expected = EpochEnd { epoch: LeaderEpoch(epoch), end_offset: Offset(end) };
            assert_eq!(answer, expected, "requested {requested}");
        }
        let empty = EpochHistory::default();
        assert_eq!(empty.end_offset_for(LeaderEpoch(0), Offset(0)), EpochEnd::UNDEFINED);
    }

    #[test]
    fn rule_reigns_epochs_and_their_starts_only_rise() {
        let mut history = history(&[(2, 10), (4, 20)]);
        assert!(!history.assign(LeaderEpoch(3), Offset(30)), "an older epoch changes nothing");
        assert!(!history.assign(LeaderEpoch(4), Offset(30)), "a known epoch keeps its start");
        assert!(
            history.assign(LeaderEpoch(5), Offset(20)),
            "a leader epoch without writes is replaced"
        );
        assert_eq!(history, super::tests::history(&[(2, 10), (5, 20)]));
    }

    #[test]
    fn epoch_history_truncation_drops_epochs_beyond_either_end() {
        let mut at_end = history(&[(2, 10), (4, 20), (7, 35)]);
        assert!(!at_end.truncate_end(Offset(36)));
        assert!(
            at_end.truncate_end(Offset(35)),
            "a leader epoch that begins at the end is forgotten"
        );
        assert_eq!(at_end, history(&[(2, 10), (4, 20)]));

        let mut at_start = history(&[(2, 10), (4, 20), (7, 35)]);
        assert!(!at_start.truncate_start(Offset(5)));
        assert!(at_start.truncate_start(Offset(25)));
        assert_eq!(at_start, history(&[(4, 25), (7, 35)]));

        let mut recovered = history(&[(2, 10), (4, 20), (7, 35)]);
        recovered.drop_beyond(Offset(20));
        assert_eq!(recovered, history(&[(2, 10), (4, 20)]), "an empty last leader epoch stays");
    }

    #[test]
    fn epochs_found_in_batches_override_the_epoch_history() {
        let mut history = history(&[(2, 5), (3, 10), (4, 17)]);
        history.witness(LeaderEpoch(3), Offset(12));
        assert_eq!(history, super::tests::history(&[(2, 5), (3, 10), (4, 17)]));
        history.witness(LeaderEpoch(4), Offset(10));
        assert_eq!(history, super::tests::history(&[(2, 5), (4, 10)]));
        history.witness(LeaderEpoch(3), Offset(8));
        assert_eq!(history, super::tests::history(&[(2, 5), (3, 8), (4, 10)]));
        history.witness(LeaderEpoch(3), Offset(20));
        assert_eq!(history, super::tests::history(&[(2, 5), (3, 8)]));
    }

    /// Appends two records of epoch 2 at `base` to a log that ends at `end`. Compaction has left `left` of them.
    fn append(
        history: &mut EpochHistory,
        (end, base): (i64, i64),
        left: i32,
        time: i64,
    ) -> EpochFingerprint {
        let mut batch = ottla_record::BatchBuilder::new(Offset(base)).leader_epoch(LeaderEpoch(2));
        (0..2).for_each(|_| batch.push(ottla_types::TimestampMs(time), None, None, &[]).unwrap());
        let header = BatchHeader::parse(&batch.build().unwrap()).unwrap();
        history.assign(LeaderEpoch(2), Offset(base));
        history.take_fingerprint(&BatchHeader { record_count: left, ..header }, end == base);
        history.fingerprints()[&LeaderEpoch(2)]
    }

    #[test]
    fn fingerprints_contradict_only_if_the_epoch_was_given_twice() {
        let earlier = || history(&[(1, 0)]);
        let emptied = || {
            let mut history = earlier();
            history.truncate_start(Offset(10));
            history
        };
        for mut leader in [earlier(), emptied()] {
            leader.begin(LeaderEpoch(2), Offset(10));
            let idle = leader.fingerprints()[&LeaderEpoch(2)];
            let leaders = append(&mut leader, (10, 10), 2, 1);
            // The follower's history, its end and the batch's offset, the records left, their time, the verdicts.
            for (case, mut history, offsets, left, time, verdicts) in [
                ("the same batch", earlier(), (10, 10), 2, 1, [false, false]),
                ("the same after retention", emptied(), (10, 10), 2, 1, [false, false]),
                ("compaction has changed it", earlier(), (10, 10), 1, 7, [false, false]),
                ("compaction has left a gap", earlier(), (10, 12), 2, 7, [false, false]),
                ("a log that begins anew", history(&[]), (12, 12), 2, 7, [false, false]),
                ("another batch", earlier(), (10, 10), 2, 7, [false, true]),
                ("another after retention", emptied(), (10, 10), 2, 7, [false, true]),
                ("an earlier start", history(&[]), (8, 8), 2, 1, [true, true]),
                ("a later start", earlier(), (12, 12), 2, 1, [true, true]),
            ] {
                let theirs = append(&mut history, offsets, left, time);
                assert_eq!([idle, leaders].map(|it| it.contradicts(theirs)), verdicts, "{case}");
            }
        }
    }

    #[test]
    fn fingerprint_outlasts_retention_and_goes_with_a_lost_tail() {
        let mut history = history(&[(1, 0)]);
        let first = append(&mut history, (10, 10), 2, 1);
        let mut lost = history.clone();
        lost.drop_beyond(Offset(10));
        assert_eq!((lost.entries().len(), lost.fingerprints().len()), (2, 0));
        history.truncate_start(Offset(20));
        assert_eq!(append(&mut history, (20, 20), 2, 7), first);
    }

    #[test]
    fn offset_belongs_to_the_leader_epoch_that_covers_it() {
        let history = history(&[(2, 10), (4, 20)]);
        for (offset, epoch) in [(9, None), (10, Some(2)), (19, Some(2)), (20, Some(4))] {
            assert_eq!(history.epoch_at(Offset(offset)), epoch.map(LeaderEpoch), "at {offset}");
        }
    }

    proptest! {
        #[test]
        fn rule_reigns_no_sequence_of_calls_makes_epochs_or_offsets_go_back(
            calls in prop::collection::vec((0..4u8, 0..20i32, 0..50i64), 0..60)
        ) {
            let mut history = EpochHistory::default();
            for (call, epoch, offset) in calls {
                match call {
                    0 | 1 => { history.assign(LeaderEpoch(epoch), Offset(offset)); }
                    2 => { history.truncate_end(Offset(offset)); }
                    _ => { history.truncate_start(Offset(offset)); }
                }
                for pair in history.entries().windows(2) {
                    prop_assert!(pair[0].epoch < pair[1].epoch);
                    prop_assert!(pair[0].start_offset < pair[1].start_offset);
                }
            }
        }
    }
}
