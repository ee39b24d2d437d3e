//! Delivers sleepers that are awake. They are acquired first and read then: they lie far apart, and fetches
//! that read the same ones would each unpack many batches in vain. What is not sent is given back.

use super::acquire::{Attempt, Room};
use super::context::ShareContext;
use super::partition::{SharePartition, rules};
use super::session::ShareSession;
use crate::in_flight::{Acquired, AcquiredSleeper, Reading, ShareQueue};
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::codec::Records;
use ottla_types::{ErrorCode, Offset, TimestampMs};

/// The most bytes of re-encoded records in a fetch that has nothing else. They are held in memory.
const HELD_BYTES: usize = 256 << 10;

impl ShareContext {
    /// Tries once to acquire sleepers for a session.
    pub(super) async fn try_acquire_sleepers(
        &self,
        partition: &SharePartition,
        session: &ShareSession,
        room: Room,
        settings: &ShareSettings,
    ) -> Result<Attempt, ErrorCode> {
        let ends = partition.ends(settings);
        let acquired = {
            let mut state = partition.state();
            // Under the lock: the end of a session releases its records only once.
            if session.has_ended() || !(room.is_empty || room.held_bytes > 0) {
                return Ok(Attempt::Nothing);
            }
            let (member, now) = (&session.member, self.clock.monotonic());
            let bounds = (room.limits.max_records, ends.readable);
            let acquire = |queue: &mut ShareQueue| {
                queue.acquire_sleepers(member, bounds, room.is_empty, rules(settings), now)
            };
            let acquired = partition.change(&mut state, settings, acquire).unwrap_or_default();
            if acquired.is_empty() {
                // Another fetch was quicker, and the window may have something.
                return Ok(if room.is_empty { Attempt::Passed } else { Attempt::Nothing });
            }
            if state.offer(ends, settings).is_some() {
                state.wake_next_fetch();
            }
            acquired
        };
        let offsets = acquired.iter().map(|sleeper| sleeper.offset).collect();
        let read = self.read_sleepers(partition, offsets, room, settings).await;
        let readings = read.as_ref().map_or(&[][..], |(_, readings)| readings);
        let has_passed =
            readings.iter().any(|it| matches!(it, Reading::Gone | Reading::Unreadable));
        let now = self.clock.wall();
        let note = |queue: &mut ShareQueue| {
            let readings = readings.iter().copied().chain(std::iter::repeat(Reading::Left));
            let delivered = acquired.iter().zip(readings).filter(|(sleeper, reading)| {
                queue.sleepers.note_reading(&session.member, **sleeper, *reading, now)
            });
            ranges(delivered.map(|(sleeper, _)| sleeper))
        };
        let delivered =
            partition.change(&mut partition.state(), settings, note).unwrap_or_default();
        if has_passed {
            let unreadable = acquired.first().filter(|_| readings == [Reading::Unreadable]);
            note_passed(partition, unreadable.map(|sleeper| (sleeper.offset, now)));
        }
        let (records, _) = read?;
        Ok(match delivered.is_empty() {
            false => Attempt::Delivered(records, delivered),
            true if has_passed => Attempt::Passed,
            true => Attempt::Nothing,
        })
    }

    async fn read_sleepers(
        &self,
        partition: &SharePartition,
        offsets: Vec<Offset>,
        room: Room,
        settings: &ShareSettings,
    ) -> Result<(Records, Vec<Reading>), ErrorCode> {
        let first = offsets.first().copied().unwrap_or_default();
        let max_bytes =
            room.max_bytes.min(if room.is_empty { HELD_BYTES } else { room.held_bytes });
        let read = self.replicas.single_records(&partition.replica, offsets, max_bytes).await;
        // A follower's log may have been cut or replaced. What it lacks is not lost.
        if partition.replica.leadership_epoch() != Some(partition.leader_epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let unreadable = || Ok((Records::default(), vec![Reading::Unreadable]));
        let Ok(read) = read else { return unreadable() };
        if !read.readings.is_empty() || !room.is_empty || read.loading.is_some() {
            return Ok((read.records.into(), read.readings));
        }
        // The record is too large to be held, or cannot be taken out. Its batch is read while it is sent.
        let read = self.read(partition, first, 1, Some(room.held_bytes), settings).await;
        match read.error {
            ErrorCode::None if read.loading.is_some() => Ok(Default::default()),
            ErrorCode::None if read.next_offset > first => {
                Ok((Records { held: read.records, unread: read.unread }, vec![Reading::Found]))
            }
            ErrorCode::FencedLeaderEpoch => Err(ErrorCode::NotLeaderOrFollower),
            ErrorCode::None | ErrorCode::OffsetOutOfRange | ErrorCode::KafkaStorageError => {
                unreadable()
            }
            error => Err(error),
        }
    }
}

fn note_passed(partition: &SharePartition, unreadable: Option<(Offset, TimestampMs)>) {
    let mut state = partition.state();
    state.notices.unreadable = unreadable.or(state.notices.unreadable);
    let has_lost = state.queue.as_ref().is_some_and(|queue| queue.totals().lost > 0);
    if has_lost && !std::mem::replace(&mut state.notices.has_logged_loss, true) {
        let (group, partition) = (&*partition.key.group, partition.replica.topic_partition());
        tracing::warn!(group, %partition, "records were removed before they were due: `ottla share-groups --describe --delayed` counts them");
    }
}

/// Joins neighbours that have the same delivery count.
fn ranges<'a>(sleepers: impl Iterator<Item = &'a AcquiredSleeper>) -> Vec<Acquired> {
    let mut ranges: Vec<Acquired> = Vec::new();
    for &AcquiredSleeper { offset, delivery_count } in sleepers {
        let goes_on =
            |it: &&mut Acquired| (it.offsets.end, it.delivery_count) == (offset, delivery_count);
        match ranges.last_mut().filter(goes_on) {
            Some(last) => last.offsets.end = offset.plus(1),
            None => ranges.push(Acquired { offsets: offset..offset.plus(1), delivery_count }),
        }
    }
    ranges
}
