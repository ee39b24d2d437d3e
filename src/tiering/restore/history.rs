//! Finds a partition's log among its objects. After an unclean election some have records that the log has dropped, and
//! only the leader epochs tell which. No I/O.

use std::ops::Range;

use crate::inventory::Inventory;
use crate::manifest::format::ManifestPartition;
use ottla_protocol::own::describe_remote_logs::EpochStart;
use ottla_types::remote::{RemoteLog, RemoteSegment};
use ottla_types::{LeaderEpoch, Offset};

/// A log that has only remote records.
pub(super) struct History {
    pub offsets: Range<Offset>,
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    pub inventory: Inventory,
    /// The offsets that were uploaded, and that no object has.
    pub missing: Vec<Range<Offset>>,
}

impl History {
    /// `may_have_expired` is true if retention may have deleted the first objects since the manifest was written.
    pub fn of(
        known: &ManifestPartition,
        mut segments: Vec<RemoteSegment>,
        may_have_expired: bool,
    ) -> Self {
        let (mut epochs, mut uploaded_end) =
            (EpochStart::to_pairs(&known.epochs), Offset(known.tiered_end));
        segments.sort_by_key(|it| (it.leader_epoch, it.start_offset));
        for later in segments.iter().filter(|it| it.leader_epoch.0 > known.leader_epoch) {
            uploaded_end =
                follow(&mut epochs, later).map_or(uploaded_end, |at| at.min(uploaded_end));
        }
        let log = RemoteLog { deleted_below: Offset::ZERO, segments };
        let inventory = Inventory::new(log, &epochs, Offset(i64::MAX));
        let mut start = Offset(known.log_start);
        let end = inventory.starting_at(start).last().map_or(start, |it| it.until);
        let mut missing = inventory.gaps(start..end.max(uploaded_end));
        if let Some(first) = missing.first().filter(|it| it.start == start) {
            start = first.end;
            missing.drain(..usize::from(may_have_expired));
        }
        let offsets = start..end.max(start);
        epochs.retain(|(_, at)| *at < offsets.end);
        epochs.drain(..epochs.partition_point(|(_, at)| *at <= start).saturating_sub(1));
        Self { offsets, epochs, inventory, missing }
    }
}

/// Makes `epochs` those of the leader that has uploaded `later`. Returns the offset from which on they have changed.
fn follow(epochs: &mut Vec<(LeaderEpoch, Offset)>, later: &RemoteSegment) -> Option<Offset> {
    let at = if epochs.is_empty() { later.start_offset } else { later.matches_until(epochs) };
    if at == later.next_offset {
        return None;
    }
    let first = later.epochs.partition_point(|(_, start)| *start <= at).saturating_sub(1);
    for &(epoch, start) in &later.epochs[first..] {
        let start = start.max(at);
        epochs.retain(|it| (it.0 < epoch && it.1 < start) || (it.0 == epoch && it.1 <= start));
        if epochs.last().is_none_or(|it| it.0 != epoch) {
            epochs.push((epoch, start));
        }
    }
    Some(at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::testing::{epochs, segment};

    type Object<'a> = (Range<i64>, &'a [(i32, i64)]);

    /// The offsets and the missing ones. Each object's last epoch has uploaded it.
    fn history(
        (log_start, tiered_end, known): (i64, i64, &[(i32, i64)]),
        objects: &[Object<'_>],
        may_have_expired: bool,
    ) -> (Range<i64>, Vec<(i64, i64)>) {
        let known = ManifestPartition {
            leader_epoch: known.last().map_or(-1, |it| it.0),
            log_start,
            tiered_end,
            epochs: EpochStart::from_pairs(&epochs(known)),
            ..Default::default()
        };
        let segments = objects.iter().map(|(offsets, epochs)| RemoteSegment {
            leader_epoch: LeaderEpoch(epochs[epochs.len() - 1].0),
            ..segment(offsets.clone(), epochs)
        });
        let found = History::of(&known, segments.collect(), may_have_expired);
        let missing = found.missing.iter().map(|it| (it.start.0, it.end.0));
        (found.offsets.start.0..found.offsets.end.0, missing.collect())
    }

    const THREE: [Object<'static>; 3] =
        [(0..10, &[(0, 0)]), (10..20, &[(0, 10)]), (20..30, &[(0, 20)])];

    #[test]
    fn rule_restore_takes_objects_that_came_after_the_manifest() {
        let later = [&THREE[..], &[(30..40, &[(0, 30), (2, 35)])]].concat();
        for known in [(0, 10, &[(0, 0)][..]), (0, 0, &[])] {
            assert_eq!(history(known, &later, false), (0..40, vec![]));
        }
        assert_eq!(history((15, 30, &[(0, 15)]), &THREE, false), (15..30, vec![]));
        assert_eq!(history((35, 35, &[(0, 35)]), &THREE, false), (35..35, vec![]));
    }

    #[test]
    fn rule_restore_leaves_out_what_an_unclean_election_has_dropped() {
        assert_eq!(history((0, 15, &[(0, 0), (2, 15)]), &THREE, false), (0..15, vec![]));
        let later = [&THREE[..], &[(15..22, &[(2, 15)])]].concat();
        assert_eq!(history((0, 30, &[(0, 0)]), &later, false), (0..22, vec![]));
    }

    #[test]
    fn rule_restore_names_missing_objects_unless_retention_explains_them() {
        let without = |index: usize, may_have_expired| {
            let mut objects = THREE.to_vec();
            objects.remove(index);
            history((0, 30, &[(0, 0)]), &objects, may_have_expired)
        };
        assert_eq!(without(0, false), (10..30, vec![(0, 10)]));
        assert_eq!(without(0, true), (10..30, vec![]));
        assert_eq!(without(1, true), (0..30, vec![(10, 20)]));
        assert_eq!(without(2, true), (0..20, vec![(20, 30)]));
        assert_eq!(history((0, 30, &[(0, 0)]), &[], false), (30..30, vec![(0, 30)]));
    }
}
