//! One replica on this node: its log, its role and its waiters.
//!
//! - `roles`: becoming leader, follower or neither; `role_lock`: the lock under which that happens
//! - `produce`: appends as leader, and acknowledges
//! - `read`: decides what consumers and followers may read, and finds offsets; `records`: reads it
//! - `compare`: finds out if a fetcher's log has diverged
//! - `follow`: appends as follower; `without_room`: keeps up with the high watermark while the disk is full
//! - `mirror`: appends another cluster's records as leader, and seals them
//! - `restored`: begins behind the objects of a lost cluster
//! - `forget`: deletes the oldest records
//! - `remote`: waits for records in remote storage, and keeps the log's offsets in step with it
//! - `leadership`: one leader epoch of this node, as a coordinator sees it
//! - `confirm`: whether it may still serve, with a controller or without
//! - `switch`: replaces the log by another
//! - `transactions`: lets producers into transactions, and ends these
//! - `describe`: describes the replica for tools
//!
//! Lock order: `changing` (async), the role (shared while it is used, exclusive while it changes),
//! then the state within it, then the log's own locks. No other lock is held across an await, and
//! none while records are read.

mod compare;
mod confirm;
mod describe;
mod follow;
mod forget;
mod leadership;
mod mirror;
mod produce;
mod read;
mod records;
mod remote;
mod restored;
mod role_lock;
mod roles;
mod switch;
mod transactions;
mod without_room;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use super::context::NodeContext;
use super::follower::FollowerState;
use super::leader::{Circumstances, IsrProposal, LeaderState};
use super::throttle::{Side, ThrottledReplicas};
use super::waiters::Waiters;
use ottla_log::Log;
use ottla_meters::{Flow, PartitionTraffic};
use ottla_topic_config::TopicConfig;
use ottla_types::{
    ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch, TopicId, TopicPartition,
};

pub use compare::{Comparison, Comparisons};
pub use describe::{FollowerDescription, PartitionDescription};
pub(super) use follow::{CopySource, FirstRecords, Followed, FollowedRecords};
pub use leadership::Movements;
use mirror::Intake;
pub use mirror::{MirrorError, MirrorPosition, Sealing};
use produce::Appends;
pub use produce::{ProduceError, Produced};
pub use read::{
    CurrentLeader, FetchPartition, FetchedPartition, Isolation, ListOffset, ListOffsetCaller,
    ListedOffset,
};
pub(super) use read::{Lookup, Reader};
pub(super) use records::ReadLimits;
pub use remote::FollowedLog;
use role_lock::RoleLock;
pub(super) use roles::Registration;
pub(super) use switch::SwitchError;

/// A change of the ISR that a leader proposes, on its way to the controller.
pub(super) type Proposed = (Arc<Partition>, IsrProposal);

/// One replica on this node.
pub struct Partition {
    me: Weak<Partition>,
    topic_partition: TopicPartition,
    topic_id: TopicId,
    /// Changes only when the replica moves to another directory, and only under the role's lock.
    log: ArcSwap<Log>,
    node: Arc<NodeContext>,
    /// The node's queue of proposals. Each partition has at most one under way, which bounds it.
    proposals: UnboundedSender<Proposed>,
    traffic: PartitionTraffic,
    min_isr: AtomicUsize,
    flush_before_ack: AtomicBool,
    /// True while it is among the node's unsynced leaders.
    awaits_sync: AtomicBool,
    validates_schemas: AtomicBool,
    allows_unclean_election: AtomicBool,
    is_leader_throttled: AtomicBool,
    is_follower_throttled: AtomicBool,
    /// True while the cluster moves replicas of the partition by itself.
    is_balanced: AtomicBool,
    /// True if this replica is in the ISR, by the newest registration.
    in_isr: AtomicBool,
    /// True until a leader has accepted the log, if it may be of metadata that was given up. Then a tail that
    /// diverges may have been committed, whatever high watermark was stored.
    is_doubtful: AtomicBool,
    /// See [`Partition::is_source_of_repair`].
    last_repair_read: Mutex<Option<Monotonic>>,
    role: RoleLock<Standing>,
    /// Held while the log is cut or the role changes. A replica that becomes leader waits for a cut
    /// under way, and is not cut afterwards.
    changing: tokio::sync::Mutex<()>,
    waiters: Waiters,
    appends: Appends,
    intake: Mutex<Intake>,
}

/// The replica's place in the metadata, and its role.
#[derive(Debug)]
struct Standing {
    partition_epoch: PartitionEpoch,
    leader_epoch: LeaderEpoch,
    leader: Option<NodeId>,
    role: Role,
    phase: Phase,
    /// True if the topic was this cluster's own before it was mirrored (rule `reversal`).
    is_reversed: bool,
    /// The records that the replica gives up then.
    truncation: Option<ottla_metadata::Truncation>,
}

/// Who may write to the partition. It follows [`ottla_metadata::MirrorPhase`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Producers: the topic was never mirrored, or is promoted.
    Writable,
    /// The mirror.
    Mirroring,
    /// Nobody, except that a forced sealing aborts transactions.
    Sealing { seal: u64, is_forced: bool },
}

/// | role     | leads (same epoch) | leads (new epoch) | follows  | log fails | removed |
/// |----------|--------------------|-------------------|----------|-----------|---------|
/// | Waiting  | Elected            | Elected           | Follower | Offline   | Closed  |
/// | Elected  | Leader¹            | Elected           | Follower | Offline   | Closed  |
/// | Leader   | Leader             | Elected           | Follower | Offline   | Closed  |
/// | Follower | Elected            | Elected           | Follower | Offline   | Closed  |
/// | Offline  | Offline            | Offline           | Offline  | Offline   | Closed  |
/// | Closed   | Closed             | Closed            | Closed   | Closed    | Closed  |
///
/// ¹ as soon as its leader epoch is durable (rule `reigns`).
#[derive(Debug)]
enum Role {
    /// No metadata has been applied yet.
    Waiting,
    /// It has been elected, and its epoch is being made durable.
    Elected,
    Leader(Mutex<LeaderState>),
    Follower(Mutex<FollowerState>),
    /// Its log has failed.
    Offline,
    /// The replica is no longer on this node.
    Closed,
}

impl Standing {
    fn leading(&self) -> Result<&Mutex<LeaderState>, ErrorCode> {
        match &self.role {
            Role::Leader(state) => Ok(state),
            Role::Offline => Err(ErrorCode::KafkaStorageError),
            Role::Waiting | Role::Elected | Role::Follower(_) | Role::Closed => {
                Err(ErrorCode::NotLeaderOrFollower)
            }
        }
    }
}

impl std::fmt::Debug for Partition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Partition").field("topic_partition", &self.topic_partition).finish()
    }
}

impl Partition {
    pub(super) fn new(
        log: Arc<Log>,
        node: Arc<NodeContext>,
        proposals: UnboundedSender<Proposed>,
        config: &TopicConfig,
        throttled: &ThrottledReplicas,
    ) -> Arc<Self> {
        let index = log.topic_partition().partition;
        Arc::new_cyclic(|me| Self {
            me: Weak::clone(me),
            topic_partition: log.topic_partition().clone(),
            topic_id: log.topic_id(),
            traffic: node.traffic.of(log.topic_partition()),
            last_repair_read: Mutex::default(),
            is_doubtful: AtomicBool::new(
                node.host.began_without_metadata() && follow::last_fingerprint(&log).is_some(),
            ),
            log: ArcSwap::new(log),
            node,
            proposals,
            min_isr: AtomicUsize::new(config.min_isr),
            flush_before_ack: AtomicBool::new(config.flush_before_ack),
            awaits_sync: AtomicBool::new(false),
            validates_schemas: AtomicBool::new(config.validates_schemas),
            allows_unclean_election: AtomicBool::new(config.unclean_leader_election),
            is_leader_throttled: AtomicBool::new(throttled.leader.has(index)),
            is_follower_throttled: AtomicBool::new(throttled.follower.has(index)),
            is_balanced: AtomicBool::new(throttled.balanced.has(index)),
            in_isr: AtomicBool::new(false),
            role: RoleLock::new(Standing {
                partition_epoch: PartitionEpoch(-1),
                leader_epoch: LeaderEpoch::NONE,
                leader: None,
                role: Role::Waiting,
                phase: Phase::Writable,
                is_reversed: false,
                truncation: None,
            }),
            changing: tokio::sync::Mutex::new(()),
            waiters: Waiters::default(),
            appends: Appends::default(),
            intake: Mutex::default(),
        })
    }

    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    /// The replica's log. After a move to another directory it is another one.
    pub fn log(&self) -> Arc<Log> {
        self.log.load_full()
    }

    /// No record from this offset on has a header that delays it. It may be too high, but never too low for
    /// the records that could be read before the call: so ask for the high watermark first.
    pub fn delays_end(&self) -> Offset {
        self.log.load().delays_end()
    }

    /// The partition's leader and its epoch, as far as this node knows.
    pub fn current_leader(&self) -> CurrentLeader {
        let standing = self.role.read();
        CurrentLeader { leader: standing.leader, leader_epoch: standing.leader_epoch }
    }

    /// The leader epoch in which this node leads the partition; an error if it does not.
    pub fn leading_epoch(&self) -> Result<LeaderEpoch, ErrorCode> {
        self.check_live()?;
        let standing = self.role.read();
        standing.leading()?;
        Ok(standing.leader_epoch)
    }

    /// True if this node leads the partition in `epoch`. It may be called during a read, which holds the role already.
    pub fn leads_in(&self, epoch: LeaderEpoch) -> bool {
        let standing = self.role.read_recursive();
        standing.leader_epoch == epoch && standing.leading().is_ok() && self.check_live().is_ok()
    }

    /// True if the topic is mirrored and, as far as this replica knows, not promoted yet.
    pub fn is_read_only(&self) -> bool {
        self.role.read().phase != Phase::Writable
    }

    /// True if the replica leads or follows, and so may be read from.
    pub(crate) fn is_in_service(&self) -> bool {
        matches!(self.role.read().role, Role::Leader(_) | Role::Follower(_))
    }

    /// Applies the topic's new configuration.
    pub(super) fn configure(&self, config: &TopicConfig, throttled: &ThrottledReplicas) {
        self.min_isr.store(config.min_isr, Ordering::Release);
        let flushes = config.flush_before_ack;
        if self.flush_before_ack.swap(flushes, Ordering::AcqRel) != flushes {
            // It decides what counts as committed, and whether those who wait for that must sync.
            self.waiters.wake_all();
        }
        self.validates_schemas.store(config.validates_schemas, Ordering::Release);
        self.allows_unclean_election.store(config.unclean_leader_election, Ordering::Release);
        let index = self.topic_partition.partition;
        self.is_leader_throttled.store(throttled.leader.has(index), Ordering::Release);
        self.is_follower_throttled.store(throttled.follower.has(index), Ordering::Release);
        self.is_balanced.store(throttled.balanced.has(index), Ordering::Release);
        {
            // A move between directories copies the configuration to the new log while it holds the role.
            let _standing = self.role.read();
            self.log().set_config(config.clone());
        }
        let changed = self.with_leader(|leader, around| {
            leader.set_min_isr(config.min_isr);
            leader.advance(around);
        });
        // If the replica does not lead, its next leader epoch begins with the new configuration.
        changed.unwrap_or_default();
    }

    fn allows_unclean_election(&self) -> bool {
        self.allows_unclean_election.load(Ordering::Acquire)
    }

    /// Runs `run` on the leader's state. If that raises the high watermark, the log takes it and
    /// the waiters wake.
    fn with_leader<T>(
        &self,
        run: impl FnOnce(&mut LeaderState, Circumstances<'_>) -> T,
    ) -> Result<T, ErrorCode> {
        let standing = self.role.read();
        let (result, risen) = self.run_leader(standing.leading()?, run);
        drop(standing);
        if let Some(high_watermark) = risen {
            self.waiters.wake_committed(high_watermark);
        }
        Ok(result)
    }

    /// Does nothing on a follower.
    fn advance_high_watermark(&self) {
        self.with_leader(|leader, around| leader.advance(around)).ok();
    }

    /// The offset up to which the followers have what an acknowledgement needs (rule `acks`). An inherited high watermark does
    /// not show that they have synced: the earlier leader may have run 0.3.0, or lacked `flush.messages=1`.
    fn replicated_end(&self, leader: &LeaderState) -> Offset {
        match self.flushes_before_ack() {
            true => leader.reported_high_watermark(),
            false => leader.high_watermark(),
        }
    }

    /// Returns the result of `run`, and the high watermark if it or [`Self::replicated_end`] has risen.
    fn run_leader<T>(
        &self,
        state: &Mutex<LeaderState>,
        run: impl FnOnce(&mut LeaderState, Circumstances<'_>) -> T,
    ) -> (T, Option<Offset>) {
        let brokers = self.node.brokers.load();
        let now = self.node.clock.monotonic();
        let mut leader = state.lock();
        let (before, replicated) = (leader.high_watermark(), self.replicated_end(&leader));
        let log_end = self.log().log_end_offset();
        let synced = self.flushes_before_ack().then(|| self.log().flushed_offset());
        leader.set_synced_end(synced);
        if synced.is_some_and(|it| it < log_end) && !self.awaits_sync.swap(true, Ordering::AcqRel) {
            self.node.unsynced.add(Box::pin(Self::commit_once_synced(Weak::clone(&self.me))));
        }
        let result =
            run(&mut leader, Circumstances { log_end, now, standings: &brokers.standings });
        let high_watermark = leader.high_watermark();
        let rose = high_watermark > before;
        if rose {
            self.log().set_high_watermark(high_watermark);
        }
        (result, (rose || self.replicated_end(&leader) > replicated).then_some(high_watermark))
    }

    /// The counters of what passes through this replica.
    pub fn traffic(&self) -> &PartitionTraffic {
        &self.traffic
    }

    /// Counts bytes of records that went in that direction.
    pub(super) fn pass(&self, flow: Flow, bytes: usize) {
        self.traffic.pass(flow, bytes);
    }

    fn is_throttled(&self, side: Side) -> bool {
        match side {
            Side::Sending => self.is_leader_throttled.load(Ordering::Acquire),
            Side::Getting => self.is_follower_throttled.load(Ordering::Acquire),
            Side::Giving | Side::Taking => self.is_balanced.load(Ordering::Acquire),
            Side::Moving => true,
        }
    }

    /// The time for which a throttled replica that is behind, or its leader, has to rest.
    fn throttle_time(&self, sides: [Side; 2]) -> Option<Duration> {
        let throttled = sides.into_iter().filter(|side| self.is_throttled(*side));
        throttled.filter_map(|side| self.node.throttle_time(side)).max()
    }

    /// Counts bytes that a throttled replica has sent or got.
    pub(super) fn pace(&self, sides: [Side; 2], bytes: usize) {
        for side in sides.into_iter().filter(|side| self.is_throttled(*side)) {
            self.node.pace(side, bytes);
        }
    }

    fn propose(self: &Arc<Self>, proposal: Option<IsrProposal>) {
        if let Some(proposal) = proposal {
            // Nobody listens once the node is stopping.
            let sent = self.proposals.send((Arc::clone(self), proposal));
            sent.unwrap_or_default();
        }
    }

    pub(super) fn waiters(&self) -> &Waiters {
        &self.waiters
    }
}
