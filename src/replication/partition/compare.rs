//! Compares a fetcher's log with this one (rules `divergence` and `cuts`).

use std::collections::BTreeMap;

use super::{FetchPartition, Partition, Reader};
use crate::epochs::{EPOCH_GIVEN_TWICE, EpochEnd, FetchPosition, divergence, is_defined};
use ottla_log::{CompactionBasis, EpochFingerprint, ReadError, ReadMode};
use ottla_protocol::messages::fetch;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

/// What a follower sends beside its position, so that its leader can compare the logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Comparison {
    /// That of the epoch in which its log ends (rule `divergence`).
    fingerprint: Option<EpochFingerprint>,
    /// That of its log, if the log ends before it (rule `cuts`).
    basis: CompactionBasis,
}

impl Comparison {
    /// `None` if nothing was sent.
    pub fn of(requested: &fetch::FetchPartition) -> Option<Self> {
        let sent = Self {
            fingerprint: EpochFingerprint::from_field(&requested.epoch_fingerprint),
            basis: CompactionBasis::from_field(&requested.compaction_basis),
        };
        (sent != Self::default()).then_some(sent)
    }
}

/// Those of one fetch.
pub type Comparisons = BTreeMap<TopicPartition, Comparison>;

impl Partition {
    pub(super) fn check_position(
        &self,
        wanted: &FetchPartition,
    ) -> Result<Option<EpochEnd>, ErrorCode> {
        let position = FetchPosition {
            fetch_offset: wanted.fetch_offset,
            last_fetched_epoch: wanted.last_fetched_epoch,
        };
        let our_end = self.log().end_offset_for_epoch(wanted.last_fetched_epoch);
        let diverging = divergence(position, our_end, self.log().log_start_offset())?;
        if diverging.is_none() && wanted.fetch_offset > self.log().log_end_offset() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        Ok(diverging)
    }

    /// Returns a divergence if a follower's log ends in the gap with which this one begins (rule `ends`).
    pub(super) fn check_first_gap(
        &self,
        mode: ReadMode,
        wanted: &FetchPartition,
    ) -> Result<Option<EpochEnd>, ReadError> {
        let FetchPartition { last_fetched_epoch, fetch_offset, .. } = *wanted;
        let shared = self.log().shared_end_for_epoch(mode, last_fetched_epoch, fetch_offset)?;
        Ok((is_defined(shared) && shared.end_offset < fetch_offset).then_some(shared))
    }

    /// Returns a divergence that only the follower's [`Comparison`] shows.
    pub(super) fn compare(
        &self,
        wanted: &FetchPartition,
        reader: &Reader,
    ) -> Result<Option<EpochEnd>, ErrorCode> {
        let Reader::Follower { comparisons, .. } = reader else { return Ok(None) };
        let Some(theirs) = comparisons.get(&self.topic_partition) else { return Ok(None) };
        let of_records = theirs.fingerprint.map(|it| self.check_fingerprint(wanted, it));
        // A truncation at its end is one below its basis.
        let at_end = EpochEnd { epoch: wanted.last_fetched_epoch, end_offset: wanted.fetch_offset };
        let lacks_basis = is_defined(at_end) && !self.log().has_basis(theirs.basis);
        let of_basis = lacks_basis.then_some(at_end);
        Ok(of_records.transpose()?.flatten().or(of_basis))
    }

    /// Compares the epoch of a follower's last record with ours of that number (rule `divergence`).
    fn check_fingerprint(
        &self,
        wanted: &FetchPartition,
        theirs: EpochFingerprint,
    ) -> Result<Option<EpochEnd>, ErrorCode> {
        if self.log().fingerprint_of(theirs.epoch).is_some_and(|ours| ours.contradicts(theirs)) {
            return Err(EPOCH_GIVEN_TWICE);
        }
        // Its log may end in a later epoch without records, which proves nothing about those before.
        self.check_position(&FetchPartition { last_fetched_epoch: theirs.epoch, ..wanted.clone() })
    }

    /// True if the fetcher's records end where this log starts, in an epoch that is forgotten here. They may have diverged,
    /// so it must not join the ISR before it has dropped them (rule `divergence`).
    pub(super) fn has_uncompared_records(&self, wanted: &FetchPartition) -> bool {
        let FetchPartition { fetch_offset, log_start_offset, last_fetched_epoch, .. } = *wanted;
        last_fetched_epoch != LeaderEpoch::NONE
            && (Offset::ZERO..fetch_offset).contains(&log_start_offset)
            && fetch_offset == self.log().log_start_offset()
            && self.log().epoch_at(fetch_offset) != Some(last_fetched_epoch)
    }
}
