//! Delivers sleepers that are awake. They are acquired first and read then: they lie far apart, and fetches
//! that read the same ones would each unpack many batches in vain. What is not sent is given back.

use std::sync::Arc;
use std::time::Duration;

use super::acquire::{Attempt, Room};
use super::context::ShareContext;
use super::partition::{SharePartition, rules};
use super::session::ShareSession;
use crate::in_flight::{Acquired, AcquiredSleeper, Reading, ShareQueue};
use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::codec::Records;
use ottla_types::{ErrorCode, Offset, TimestampMs, guarded};

/// The most bytes of re-encoded records in a fetch that has nothing else. They are held in memory, so this
/// takes room in the budget of responses. Without room, a fetch holds no more than one of the window does.
const HELD_BYTES: usize = 256 << 10;
/// Remote storage that gives no due record for so long holds the local ones back no more.
const REMOTE_PATIENCE: Duration = Duration::from_secs(2);
/// A read that was late so long ago says nothing about remote storage now. It outlasts the pause of the records.
const REMOTE_MEMORY: Duration = Duration::from_secs(30);

impl ShareContext {
    /// Tries once to acquire sleepers for a session.
    pub(super) async fn try_acquire_sleepers(
        &self,
        partition: &SharePartition,
        (session, holder): (&ShareSession, &Arc<str>),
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
            let now = self.clock.monotonic();
            let bounds = (room.limits.max_records, ends.readable);
            let acquire = |queue: &mut ShareQueue| {
                queue.acquire_sleepers(holder, bounds, room.is_empty, rules(settings), now)
            };
            let acquired = partition.change(&mut state, settings, acquire).unwrap_or_default();
            if acquired.is_empty() {
                // Another fetch was quicker, and the window may have something.
                return Ok(if room.is_empty { Attempt::Passed } else { Attempt::Nothing });
            }
            state.pending_leases.add((&session.member, holder), now.plus(settings.lock_duration));
            if state.offer(ends, settings).is_some() {
                state.wake_next_fetch();
            }
            acquired
        };
        let offsets = acquired.iter().map(|sleeper| sleeper.offset).collect();
        let read =
            self.read_sleepers(partition, offsets, (room, session.connection_id), settings).await;
        let readings = read.as_ref().map_or(&[][..], |(_, readings)| readings);
        let has_passed =
            readings.iter().any(|it| matches!(it, Reading::Gone | Reading::Unreadable));
        let now = self.clock.wall();
        let note = |queue: &mut ShareQueue| {
            let readings = readings.iter().copied().chain(std::iter::repeat(Reading::Left));
            let delivered = acquired.iter().zip(readings).filter(|(sleeper, reading)| {
                queue.sleepers.note_reading(holder, **sleeper, *reading, now)
            });
            ranges(delivered.map(|(sleeper, _)| sleeper))
        };
        let delivered =
            partition.change(&mut partition.state(), settings, note).unwrap_or_default();
        if has_passed {
            let unreadable = acquired.first().filter(|_| readings == [Reading::Unreadable]);
            note_passed(partition, unreadable.map(|sleeper| (sleeper.offset, now)));
        }
        let (records, readings) = read?;
        if let Some(first) = acquired.first().filter(|_| room.is_empty) {
            self.watch_remote_reads(partition, first.offset, &readings, settings);
        }
        Ok(match delivered.is_empty() {
            false => Attempt::Delivered(records, delivered),
            true if has_passed => Attempt::Passed,
            true => Attempt::Nothing,
        })
    }

    /// Fetches take the lowest offsets first. If those do not come from remote storage, local ones get a turn.
    fn watch_remote_reads(
        &self,
        partition: &SharePartition,
        first: Offset,
        readings: &[Reading],
        settings: &ShareSettings,
    ) {
        let local_start = partition.replica.log().local_log_start_offset();
        if first >= local_start {
            return;
        }
        let (mut state, now) = (partition.state(), self.now());
        if matches!(readings, [] | [Reading::Unreadable]) {
            partition.change(&mut state, settings, |it| it.sleepers.prefer_from(local_start));
        }
        // One that has failed pauses by itself. Those that hang would leave no room for others to wake.
        if !readings.is_empty() {
            state.remote_late = None;
            return;
        }
        let lasting =
            state.remote_late.filter(|(_, last)| now.monotonic.since(*last) < REMOTE_MEMORY);
        let since = lasting.map_or(now.monotonic, |(first, _)| first);
        state.remote_late = Some((since, now.monotonic));
        if now.monotonic.since(since) >= REMOTE_PATIENCE {
            state.notices.unreadable = Some((first, now.wall));
            partition
                .change(&mut state, settings, |it| it.sleepers.pause_before(local_start, now.wall));
        }
    }

    async fn read_sleepers(
        &self,
        partition: &SharePartition,
        offsets: Vec<Offset>,
        (room, connection_id): (Room, u64),
        settings: &ShareSettings,
    ) -> Result<(Records, Vec<Reading>), ErrorCode> {
        let first = offsets.first().copied().unwrap_or_default();
        let share =
            room.is_empty.then(|| self.responses.try_share(connection_id, HELD_BYTES)).flatten();
        let max_bytes =
            room.max_bytes.min(if share.is_some() { HELD_BYTES } else { room.held_bytes });
        let read = self.replicas.single_records(&partition.replica, offsets, max_bytes).await;
        // A follower's log may have been cut or replaced. What it lacks is not lost.
        if partition.replica.leadership_epoch() != Some(partition.leader_epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let unreadable = || Ok((Records::default(), vec![Reading::Unreadable]));
        let Ok(read) = read else { return unreadable() };
        if !read.readings.is_empty() || !room.is_empty || read.loading.is_some() {
            let records = match share.filter(|_| read.records.len() > room.held_bytes) {
                Some(share) => {
                    share.shrink_by(HELD_BYTES.saturating_sub(read.records.len()));
                    guarded(read.records, share)
                }
                None => read.records,
            };
            return Ok((records.into(), read.readings));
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
