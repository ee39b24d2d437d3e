//! What all share partitions of a broker use.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use super::partition::SharePartition;
use super::state_client::ShareStateClient;
use ottla_metadata::share_settings::{ShareDefaults, ShareSettings};
use ottla_net::budget::ResponseBudget;
use ottla_replication::{FetchPartition, FetchSpec, FetchedPartition, Isolation, Replicas};
use ottla_storage::Offload;
use ottla_types::machine::Now;
use ottla_types::{Clock, ErrorCode, LeaderEpoch, Offset};

const SCANS_AT_ONCE: usize = 4;

/// The parts of a broker that its share partitions use.
pub struct ShareContext {
    pub replicas: Arc<Replicas>,
    pub state: Arc<ShareStateClient>,
    pub clock: Arc<dyn Clock>,
    pub offload: Arc<dyn Offload>,
    pub defaults: ShareDefaults,
    /// A scan holds a permit while it holds records. They are fewer than the threads for bulk work.
    pub(super) scans: Semaphore,
    pub(super) responses: Arc<ResponseBudget>,
}

impl ShareContext {
    pub fn new(
        replicas: Arc<Replicas>,
        state: Arc<ShareStateClient>,
        (clock, offload): (Arc<dyn Clock>, Arc<dyn Offload>),
        defaults: ShareDefaults,
        responses: Arc<ResponseBudget>,
    ) -> Self {
        let scans = Semaphore::new(SCANS_AT_ONCE);
        Self { replicas, state, clock, offload, defaults, scans, responses }
    }

    pub(super) fn now(&self) -> Now {
        Now { monotonic: self.clock.monotonic(), wall: self.clock.wall() }
    }

    /// The settings of a group now.
    pub(super) fn settings(&self, group: &str) -> ShareSettings {
        self.defaults.for_group(&self.replicas.image(), group)
    }

    /// Reads batches as a consumer does, while the leader epoch lasts. The first is read in any case,
    /// unless it [is loading](FetchedPartition::loading).
    pub(super) async fn read(
        &self,
        partition: &SharePartition,
        fetch_offset: Offset,
        max_bytes: usize,
        held_bytes: Option<usize>,
        settings: &ShareSettings,
    ) -> FetchedPartition {
        let wanted = FetchPartition {
            topic_partition: partition.replica.topic_partition().clone(),
            topic_id: partition.key.topic_id,
            fetch_offset,
            log_start_offset: Offset::UNKNOWN,
            last_fetched_epoch: LeaderEpoch::NONE,
            current_leader_epoch: partition.leader_epoch,
            max_bytes,
        };
        let spec = FetchSpec {
            replica: None,
            max_wait: Duration::ZERO,
            min_bytes: 0,
            max_bytes,
            held_bytes,
            isolation: isolation(settings),
            client_rack: None,
            every_batch: true,
            partitions: vec![wanted],
        };
        let read = self.replicas.fetch_at_hand(spec).await.pop();
        read.unwrap_or_else(|| FetchedPartition::failed(ErrorCode::UnknownServerError, None))
    }
}

/// The isolation level at which a group with these settings reads.
pub(super) fn isolation(settings: &ShareSettings) -> Isolation {
    match settings.read_committed {
        true => Isolation::ReadCommitted,
        false => Isolation::ReadUncommitted,
    }
}
