//! Decides who may read up to which offset, and finds the offsets that readers ask for (rules `ends`,
//! `divergence`, `joining`, `reading` and `tiering`).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RecursiveRwLockReadGuard;

use super::records::{Batches, ReadLimits, Records};
use super::{Comparisons, Partition, Role, Standing};
use crate::epochs::{EpochEnd, check_leader_epoch};
use crate::leader::{FollowerFetch, FollowerProgress, LeaderState};
use crate::throttle::Side;
use crate::waiters::Interest;
use ottla_log::{
    AbortedTransaction, CompactionBasis, FoundByTime, ReadError, ReadMode, RemovedTombstones,
};
use ottla_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, TimestampMs, TopicId,
    TopicPartition, Unread,
};

/// The longest pause between two reads of one repair. It verifies and syncs a segment meanwhile.
const REPAIR_PAUSE: Duration = Duration::from_secs(20);

/// A consumer's isolation level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Isolation {
    /// The consumer sees everything that is committed to the ISR.
    #[default]
    ReadUncommitted,
    /// The consumer sees nothing beyond the first open transaction. Aborted ones are listed, so
    /// that it skips them.
    ReadCommitted,
}

/// One partition's part of a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchPartition {
    pub topic_partition: TopicPartition,
    /// The topic's id as the reader knows it, or [`TopicId::ZERO`].
    pub topic_id: TopicId,
    /// The offset to read from.
    pub fetch_offset: Offset,
    /// The start of the reader's log, if it is a follower.
    pub log_start_offset: Offset,
    /// The epoch of the reader's last record, or [`LeaderEpoch::NONE`].
    pub last_fetched_epoch: LeaderEpoch,
    /// The leader epoch that the reader knows, or [`LeaderEpoch::NONE`].
    pub current_leader_epoch: LeaderEpoch,
    /// The largest size of the records. The first batch is sent even if it is larger.
    pub max_bytes: usize,
}

/// A partition's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CurrentLeader {
    /// The leader, if there is one.
    pub leader: Option<NodeId>,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
}

/// The answer for one partition of a fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedPartition {
    /// The error, or [`ErrorCode::None`].
    pub error: ErrorCode,
    /// Everything below this offset is committed; unknown with an error.
    pub high_watermark: Offset,
    /// No open transaction begins below this offset; unknown with an error.
    pub last_stable_offset: Offset,
    /// The first offset in the log; unknown with an error.
    pub log_start_offset: Offset,
    /// Whole batches, as they are stored in the log.
    pub records: Bytes,
    /// The batches after them, if there are more than are held.
    pub unread: Option<Unread>,
    /// The offset after the records; unknown with an error.
    pub next_offset: Offset,
    /// True if there are records, and the reader could have had more but for the limits on their size.
    pub has_more: bool,
    /// The point where the reader's log has diverged from ours (rule `divergence`).
    pub diverging_epoch: Option<EpochEnd>,
    /// The aborted transactions among the records, for readers of committed data only.
    pub aborted: Option<Vec<AbortedTransaction>>,
    /// The replica that the consumer should read from instead (KIP-392).
    pub preferred_read_replica: Option<NodeId>,
    /// The present leader, if the error says that this node does not lead (KIP-951).
    pub current_leader: Option<CurrentLeader>,
    /// True if nothing will be new for the reader until the partition moves. A follower is in sync then, and everything
    /// is committed.
    pub is_idle: bool,
    /// Set if there are no records because this offset is on its way from remote storage. The reader is woken for it.
    pub loading: Option<Offset>,
    /// What the log of these records lacks, for a replica that copies them (rule `tombstones`).
    pub removed_tombstones: RemovedTombstones,
    /// That of the log, for the same replica (rule `cuts`).
    pub compaction_basis: CompactionBasis,
}

impl FetchedPartition {
    /// An answer that contains only an error.
    pub fn failed(error: ErrorCode, current_leader: Option<CurrentLeader>) -> Self {
        Self {
            error,
            high_watermark: Offset::UNKNOWN,
            last_stable_offset: Offset::UNKNOWN,
            log_start_offset: Offset::UNKNOWN,
            records: Bytes::new(),
            unread: None,
            next_offset: Offset::UNKNOWN,
            has_more: false,
            diverging_epoch: None,
            aborted: None,
            preferred_read_replica: None,
            current_leader,
            is_idle: false,
            loading: None,
            removed_tombstones: RemovedTombstones::default(),
            compaction_basis: CompactionBasis::default(),
        }
    }

    /// The size of all its records.
    pub fn size_bytes(&self) -> usize {
        self.records.len() + self.unread.as_ref().map_or(0, Unread::len)
    }

    /// True if the answer should not wait for more records.
    pub(crate) fn is_urgent(&self) -> bool {
        !self.error.is_none()
            || self.diverging_epoch.is_some()
            || self.preferred_read_replica.is_some()
    }
}

/// The reader of a partition.
#[derive(Debug, Clone)]
pub(crate) enum Reader {
    /// A replica reads to the log's end, and only from the leader. Its fetches show its progress.
    Follower {
        node: NodeId,
        broker_epoch: BrokerEpoch,
        since: Monotonic,
        comparisons: Arc<Comparisons>,
    },
    /// A consumer reads what is committed. It may read from a follower if it sends a rack, even an
    /// empty one.
    Consumer { isolation: Isolation, rack: Option<Arc<str>>, every_batch: bool },
}

impl Reader {
    /// Queues ask for every batch too, but send no rack.
    fn is_repair(&self) -> bool {
        matches!(self, Reader::Consumer { every_batch: true, rack: Some(_), .. })
    }

    fn batches(&self) -> Batches {
        match self {
            Reader::Follower { .. } => Batches::Replicated,
            Reader::Consumer { isolation, every_batch, .. } => Batches::Consumed {
                skips_empty: !every_batch,
                lists_aborted: *isolation == Isolation::ReadCommitted,
            },
        }
    }
}

/// The readable range at one moment under the role's lock.
struct Bounds {
    limit: Offset,
    high_watermark: Offset,
    preferred: Option<NodeId>,
    /// See [`FetchedPartition::is_idle`].
    is_idle: bool,
}

/// One partition's part of a ListOffsets request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListOffset {
    /// A point in time, or one of Kafka's special values from -1 to -6.
    pub timestamp: TimestampMs,
    /// The leader epoch that the caller knows, or [`LeaderEpoch::NONE`].
    pub current_leader_epoch: LeaderEpoch,
    pub caller: ListOffsetCaller,
}

/// The origin of an offset request. It decides which offset is the latest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListOffsetCaller {
    /// A consumer, with its isolation level.
    Consumer(Isolation),
    /// A follower, which sees the whole log.
    Replica,
    /// A tool that looks at this replica, whether it leads or not.
    Debugger,
}

impl ListOffsetCaller {
    /// The replica id in the requests of a [`Self::Debugger`].
    pub const DEBUGGER_ID: i32 = -2;
}

/// The answer to a ListOffsets request; all unknown if there is no such record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedOffset {
    /// The record's timestamp; none for the special values.
    pub timestamp: TimestampMs,
    pub offset: Offset,
    /// The leader epoch in which the record was written.
    pub leader_epoch: LeaderEpoch,
}

impl ListOffset {
    /// The latest offset that the caller may read.
    pub const LATEST: TimestampMs = TimestampMs(-1);
    /// The first offset that is kept.
    pub const EARLIEST: TimestampMs = TimestampMs(-2);
    /// The record with the largest timestamp (KIP-734).
    pub const MAX_TIMESTAMP: TimestampMs = TimestampMs(-3);
    /// The first offset that is kept on this node's disk (KIP-405).
    pub const EARLIEST_LOCAL: TimestampMs = TimestampMs(-4);
    /// The latest offset in tiered storage (KIP-1005).
    pub const LATEST_TIERED: TimestampMs = TimestampMs(-5);
    /// The first offset not yet in tiered storage (KIP-1023).
    pub const EARLIEST_PENDING_UPLOAD: TimestampMs = TimestampMs(-6);

    /// True if records have to be read for the answer, which may take long.
    pub fn reads_records(&self) -> bool {
        self.timestamp.0 >= 0 || self.timestamp == Self::MAX_TIMESTAMP
    }
}

impl ListedOffset {
    /// There is no such record.
    pub const NONE: ListedOffset = ListedOffset {
        timestamp: TimestampMs::NONE,
        offset: Offset::UNKNOWN,
        leader_epoch: LeaderEpoch::NONE,
    };
}

impl Partition {
    /// Reads one partition for a fetch. A follower's fetch counts as its progress. Returns none if `mode` does not allow
    /// the read.
    pub(crate) fn read(
        self: &Arc<Self>,
        mode: ReadMode,
        wanted: &FetchPartition,
        reader: &Reader,
        limits: ReadLimits,
    ) -> Option<FetchedPartition> {
        self.try_read(mode, wanted, reader, limits).unwrap_or_else(|error| {
            let tells_leader =
                matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch);
            Some(FetchedPartition::failed(error, tells_leader.then(|| self.current_leader())))
        })
    }

    fn try_read(
        self: &Arc<Self>,
        mode: ReadMode,
        wanted: &FetchPartition,
        reader: &Reader,
        limits: ReadLimits,
    ) -> Result<Option<FetchedPartition>, ErrorCode> {
        let is_follower = matches!(reader, Reader::Follower { .. });
        if !is_follower || !self.node.serves_followers() {
            self.check_live()?;
        }
        if wanted.topic_id != TopicId::ZERO && wanted.topic_id != self.topic_id {
            return Err(ErrorCode::InconsistentTopicId);
        }
        self.check_role(wanted.current_leader_epoch, reader)?;
        let of_records = self.compare(wanted, reader)?;
        let mut diverging = self.check_position(wanted)?.or(of_records);
        if is_follower && diverging.is_none() {
            let Ok(in_gap) = self.check_first_gap(mode, wanted) else { return Ok(None) };
            diverging = in_gap;
        }
        let nothing = Records::none(wanted.fetch_offset);
        if diverging.is_some() {
            let bounds = self.bounds(wanted, reader, false)?;
            return Ok(Some(self.fetched(wanted, reader, &bounds, nothing, diverging)));
        }
        self.check_tier(wanted.fetch_offset, reader)?;
        let bounds = self.bounds(wanted, reader, !self.has_uncompared_records(wanted))?;
        if bounds.preferred.is_some() || bounds.limit <= wanted.fetch_offset {
            if self.gets_nothing_more(reader) {
                return Err(ErrorCode::NotLeaderOrFollower);
            }
            return Ok(Some(self.fetched(wanted, reader, &bounds, nothing, None)));
        }
        if self.holds_back(reader) {
            return Ok(Some(self.fetched(wanted, reader, &bounds, nothing, None)));
        }
        if reader.is_repair() {
            *self.last_repair_read.lock() = Some(self.node.clock.monotonic());
        }
        let offsets = wanted.fetch_offset..bounds.limit;
        let copies_log = is_follower || reader.is_repair();
        let removed_before = copies_log.then(|| self.log().removed_tombstones());
        let records = match Records::read(&self.log(), mode, offsets, reader.batches(), limits) {
            Ok(records) => records,
            Err(ReadError::WouldBlock) => return Ok(None),
            Err(ReadError::Loading { offset }) => {
                // Local retention may have removed the records just now.
                self.check_tier(wanted.fetch_offset, reader)?;
                let fetched = self.fetched(wanted, reader, &bounds, nothing, None);
                return Ok(Some(FetchedPartition { loading: Some(offset), ..fetched }));
            }
            Err(error) => return Err(self.unreadable(&error)),
        };
        if mode == ReadMode::Blocking {
            // Another leader's records may have taken their place while the disk was waited for.
            self.check_role(wanted.current_leader_epoch, reader)?;
        }
        let removed = self.log().removed_tombstones();
        // A repair may have begun during the read.
        if removed.is_mixed && wanted.fetch_offset < removed.end {
            return Err(ErrorCode::KafkaStorageError);
        }
        if removed_before.is_some_and(|before| before != removed) {
            // Compaction has replaced segments during the read.
            return Ok(Some(self.fetched(wanted, reader, &bounds, nothing, None)));
        }
        let fetched = self.fetched(wanted, reader, &bounds, records, None);
        let Some(removed_tombstones) = removed_before else { return Ok(Some(fetched)) };
        let compaction_basis = self.log().compaction_basis();
        Ok(Some(FetchedPartition { removed_tombstones, compaction_basis, ..fetched }))
    }

    /// True if another replica is being repaired from this one. That begins again whenever tombstones are removed here.
    pub fn is_source_of_repair(&self) -> bool {
        let last = *self.last_repair_read.lock();
        last.is_some_and(|last| self.node.clock.monotonic().since(last) < REPAIR_PAUSE)
    }

    /// Only a leader reads from remote storage, and only for consumers.
    fn check_tier(&self, offset: Offset, reader: &Reader) -> Result<(), ErrorCode> {
        if !self.remote_offsets().contains(&offset) {
            return Ok(());
        }
        match reader {
            Reader::Follower { .. } => Err(ErrorCode::OffsetMovedToTieredStorage),
            Reader::Consumer { .. } => self.role.read().leading().map(|_| ()),
        }
    }

    /// True if a replica that is behind gets nothing now, as this one is throttled. One that the high
    /// watermark waits for goes on: else the producers would be throttled.
    fn holds_back(&self, reader: &Reader) -> bool {
        let Reader::Follower { node, .. } = reader else { return false };
        self.throttle_time(Side::SENDING).is_some()
            && self.with_leader(|leader, around| leader.waits_for(*node, around)) == Ok(false)
    }

    /// True if this node leads, and that replica is not in the ISR.
    pub(crate) fn is_behind(&self, node: NodeId) -> bool {
        self.with_leader(|leader, _| leader.isr().committed().contains(&node)) == Ok(false)
    }

    /// Counts bytes that a throttled leader has sent to a replica that is behind.
    pub(crate) fn pace_sending(&self, node: NodeId, bytes: usize) {
        if Side::SENDING.into_iter().any(|side| self.is_throttled(side)) && self.is_behind(node) {
            self.pace(Side::SENDING, bytes);
        }
    }

    /// True if a consumer would wait here in vain: a follower with a full disk does not follow. A
    /// consumer that has read everything there goes on with the leader.
    fn gets_nothing_more(&self, reader: &Reader) -> bool {
        matches!(reader, Reader::Consumer { .. })
            && self.lacks_room()
            && matches!(self.role.read().role, Role::Follower(_))
    }

    /// Reports damage that a reader has met. It is mended if another replica has the missing
    /// records, so the reader gets an error that makes it ask again.
    pub(crate) fn unreadable(&self, error: &ReadError) -> ErrorCode {
        self.log().suspect(error);
        match error {
            ReadError::Corrupt { .. } => ErrorCode::KafkaStorageError,
            other => other.error_code(),
        }
    }

    fn check_role(&self, requested: LeaderEpoch, reader: &Reader) -> Result<(), ErrorCode> {
        let standing = self.role.read();
        match (&standing.role, reader) {
            (Role::Leader(_), _) => {}
            // Rule `reading`: any replica serves consumers that know racks (KIP-392).
            (Role::Follower(state), Reader::Consumer { rack: Some(_), .. })
                if !state.lock().has_diverged() => {}
            (Role::Offline, _) => return Err(ErrorCode::KafkaStorageError),
            (Role::Waiting | Role::Elected | Role::Follower(_) | Role::Closed, _) => {
                // A caller with a newer epoch shall wait for this node, not look for another
                // leader.
                check_leader_epoch(requested, standing.leader_epoch.max(LeaderEpoch(0)))?;
                return Err(ErrorCode::NotLeaderOrFollower);
            }
        }
        check_leader_epoch(requested, standing.leader_epoch)
    }

    /// The range that is readable now. With `progress`, a follower's fetch is handled first. Its
    /// leader epoch is checked again, since it may have ended in between.
    fn bounds(
        self: &Arc<Self>,
        wanted: &FetchPartition,
        reader: &Reader,
        progress: bool,
    ) -> Result<Bounds, ErrorCode> {
        match reader {
            Reader::Follower { node, broker_epoch, since, .. } => {
                let fetch = FollowerFetch {
                    node: *node,
                    broker_epoch: *broker_epoch,
                    fetch_offset: wanted.fetch_offset,
                    log_start: wanted.log_start_offset,
                    since: *since,
                };
                let progressed = self.with_leader(|leader, around| {
                    check_leader_epoch(wanted.current_leader_epoch, leader.leader_epoch())?;
                    let known_start = leader.followers().get(node).map(FollowerProgress::log_start);
                    if !leader.isr().maximal_contains(*node) {
                        leader.set_frozen(!self.node.host.is_live());
                    }
                    let proposal = if progress {
                        leader.follower_fetched(fetch, around)?.proposal
                    } else {
                        None
                    };
                    let start_moved = progress && known_start != Some(fetch.log_start);
                    let is_idle = progress && leader.let_idle(*node, around.log_end);
                    Ok((leader.high_watermark(), proposal, start_moved, is_idle))
                })?;
                let (high_watermark, proposal, start_moved, is_idle) = progressed?;
                self.propose(proposal);
                if start_moved {
                    self.waiters.wake(Interest::LowWatermark);
                }
                let limit = self.log().log_end_offset();
                Ok(Bounds { limit, high_watermark, preferred: None, is_idle })
            }
            Reader::Consumer { isolation, rack, .. } => {
                let high_watermark = self.log().high_watermark();
                let limit = match isolation {
                    Isolation::ReadUncommitted => high_watermark,
                    Isolation::ReadCommitted => self.log().last_stable_offset().min(high_watermark),
                };
                let preferred =
                    rack.as_deref().and_then(|rack| self.nearer_replica(rack, wanted.fetch_offset));
                let is_idle = preferred.is_none() && limit <= wanted.fetch_offset;
                Ok(Bounds { limit, high_watermark, preferred, is_idle })
            }
        }
    }

    /// Kafka's rack-aware selector. If the leader is not in the consumer's rack, it selects the
    /// replica there with the longest log, among those that have the offset.
    fn nearer_replica(&self, rack: &str, offset: Offset) -> Option<NodeId> {
        if rack.is_empty() || !self.node.options.rack_aware_reads || self.may_be_tiered(offset) {
            return None;
        }
        let brokers = self.node.brokers.load();
        let is_near = |node: &NodeId| brokers.racks.get(node).is_some_and(|its| its == rack);
        // Without a controller only leaders serve.
        if is_near(&self.node.node) || !self.node.host.is_live() {
            return None;
        }
        let nearest = |leader: &mut LeaderState| {
            leader
                .readable_followers(offset, &brokers.standings)
                .filter(|(node, _)| is_near(node))
                .max_by_key(|(node, progress)| {
                    (progress.log_end(), progress.caught_up_at(), std::cmp::Reverse(*node))
                })
                .map(|(node, _)| node)
        };
        self.with_leader(|leader, _| nearest(leader)).ok().flatten()
    }

    fn fetched(
        &self,
        wanted: &FetchPartition,
        reader: &Reader,
        bounds: &Bounds,
        records: Records,
        diverging_epoch: Option<EpochEnd>,
    ) -> FetchedPartition {
        let log_start_offset = self.log().log_start_offset();
        let (aborted, knows_start) = match reader {
            Reader::Consumer { isolation, .. } => {
                ((*isolation == Isolation::ReadCommitted).then_some(records.aborted), true)
            }
            Reader::Follower { .. } => (None, wanted.log_start_offset >= log_start_offset),
        };
        FetchedPartition {
            error: ErrorCode::None,
            high_watermark: bounds.high_watermark,
            last_stable_offset: self.log().last_stable_offset().min(bounds.high_watermark),
            log_start_offset,
            records: records.held,
            unread: records.unread,
            next_offset: records.next_offset,
            has_more: wanted.fetch_offset < records.next_offset
                && records.next_offset < bounds.limit,
            diverging_epoch,
            aborted,
            preferred_read_replica: bounds.preferred,
            current_leader: None,
            is_idle: bounds.is_idle && knows_start && diverging_epoch.is_none(),
            loading: None,
            removed_tombstones: RemovedTombstones::default(),
            compaction_basis: CompactionBasis::default(),
        }
    }

    /// Returns where an epoch ends in the leader's log (rule `ends`).
    pub fn offset_for_leader_epoch(
        &self,
        current: LeaderEpoch,
        requested: LeaderEpoch,
    ) -> Result<EpochEnd, ErrorCode> {
        self.check_leads(current)?;
        Ok(self.log().end_offset_for_epoch(requested))
    }

    /// Fails unless this node leads the partition, in the leader epoch `current` if that is given.
    pub(super) fn check_leads(&self, current: LeaderEpoch) -> Result<(), ErrorCode> {
        self.check_live()?;
        self.check_epoch(current)?.leading().map(|_| ())
    }

    /// Fails if the caller knows another leader epoch than this node.
    fn check_epoch(
        &self,
        current: LeaderEpoch,
    ) -> Result<RecursiveRwLockReadGuard<'_, Standing>, ErrorCode> {
        let standing = self.role.read();
        if !matches!(standing.role, Role::Offline) {
            check_leader_epoch(current, standing.leader_epoch)?;
        }
        Ok(standing)
    }

    /// Finds an offset by time, or one of the special ones. After an election the end of the
    /// readable log is not returned until it is known (rule `reading`, KIP-207). Blocks if it
    /// [reads records](ListOffset::reads_records). Fails with OFFSET_NOT_AVAILABLE if the answer takes remote storage:
    /// [`Replicas::list_offset`](crate::Replicas::list_offset) asks that too.
    pub fn list_offset(&self, wanted: ListOffset) -> Result<ListedOffset, ErrorCode> {
        match self.look_up(wanted)? {
            Lookup::Listed(listed) => Ok(listed),
            Lookup::Unclaimed | Lookup::Local(_) => Err(ErrorCode::OffsetNotAvailable),
        }
    }

    /// Answers as far as this node's disk can.
    pub(crate) fn look_up(&self, wanted: ListOffset) -> Result<Lookup, ErrorCode> {
        let (settled, leader_epoch) = match wanted.caller {
            ListOffsetCaller::Consumer(_) | ListOffsetCaller::Replica => {
                self.check_leads(wanted.current_leader_epoch)?;
                self.with_leader(|leader, _| (leader.is_settled(), leader.leader_epoch()))?
            }
            ListOffsetCaller::Debugger => {
                (true, self.check_epoch(wanted.current_leader_epoch)?.leader_epoch)
            }
        };
        let limit = match wanted.caller {
            ListOffsetCaller::Replica => self.log().log_end_offset(),
            ListOffsetCaller::Consumer(Isolation::ReadUncommitted) | ListOffsetCaller::Debugger => {
                self.log().high_watermark()
            }
            ListOffsetCaller::Consumer(Isolation::ReadCommitted) => self.log().last_stable_offset(),
        };
        let end_is_known = settled || wanted.caller == ListOffsetCaller::Replica;
        let log = self.log();
        let at = |offset, leader_epoch| {
            Ok(Lookup::Listed(ListedOffset { timestamp: TimestampMs::NONE, offset, leader_epoch }))
        };
        let in_log = |offset| at(offset, log.epoch_at(offset).unwrap_or(LeaderEpoch::NONE));
        let found = match wanted.timestamp {
            ListOffset::LATEST if end_is_known => return at(limit, leader_epoch),
            ListOffset::LATEST => return Err(ErrorCode::OffsetNotAvailable),
            ListOffset::EARLIEST => return in_log(log.log_start_offset()),
            ListOffset::EARLIEST_LOCAL => return in_log(log.local_log_start_offset()),
            special @ (ListOffset::LATEST_TIERED | ListOffset::EARLIEST_PENDING_UPLOAD) => {
                let (start, is_tiered) = (log.log_start_offset(), log.config().remote.is_enabled);
                return match log.tiered_end().filter(|_| is_tiered) {
                    Some(end) if special != ListOffset::LATEST_TIERED => in_log(end.max(start)),
                    Some(end) if end > start => in_log(end.plus(-1)),
                    None if is_tiered && wanted.caller != ListOffsetCaller::Debugger => {
                        Ok(Lookup::Unclaimed)
                    }
                    Some(_) | None => Ok(Lookup::Listed(ListedOffset::NONE)),
                };
            }
            ListOffset::MAX_TIMESTAMP => log.max_timestamp_offset(),
            timestamp if timestamp.0 >= 0 => log.offset_for_timestamp(timestamp),
            _ => return Err(ErrorCode::UnsupportedVersion),
        };
        let found = found.map_err(|error| self.unreadable(&error))?;
        let local = Candidate { found, limit, end_is_known };
        // Only now: what local retention has removed during the search is among these.
        match self.remote_offsets().is_empty() {
            true => local.listed().map(Lookup::Listed),
            false => Ok(Lookup::Local(local)),
        }
    }
}

/// What this node's disk says to a ListOffsets request.
#[derive(Debug)]
pub(crate) enum Lookup {
    Listed(ListedOffset),
    /// The leader does not know yet what remote storage has.
    Unclaimed,
    /// Remote storage has older records, which may fit better.
    Local(Candidate),
}

/// The record that was found by time, and how far the caller may see.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub(super) found: Option<FoundByTime>,
    limit: Offset,
    end_is_known: bool,
}

impl Candidate {
    /// The record, if the caller may see it.
    pub(super) fn listed(&self) -> Result<ListedOffset, ErrorCode> {
        match self.found {
            Some((timestamp, offset, leader_epoch)) if offset < self.limit => {
                Ok(ListedOffset { timestamp, offset, leader_epoch })
            }
            Some(_) if !self.end_is_known => Err(ErrorCode::OffsetNotAvailable),
            Some(_) | None => Ok(ListedOffset::NONE),
        }
    }
}
