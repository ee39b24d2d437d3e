//! The replicas' settings, and narrow traits for what they need from the controller, the topics'
//! configuration and the node.

use std::time::Duration;

use futures::future::BoxFuture;

use super::leader::{IsrConfirmed, IsrMember};
use super::throttle::Side;
use ottla_metadata::{BrokerRegistration, Image, Topic};
use ottla_topic_config::TopicConfig;
use ottla_types::{
    DirectoryId, ErrorCode, LeaderEpoch, PartitionEpoch, PartitionId, TopicId, TopicIdPartition,
    TopicName,
};

/// A change of a partition's ISR, sent to the controller by the leader (KIP-497).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrChange {
    /// The topic's name, for log lines.
    pub topic: TopicName,
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The leader epoch in which it is proposed.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition that it is based on.
    pub partition_epoch: PartitionEpoch,
    /// The new members, each with the incarnation that was seen in sync.
    pub isr: Vec<IsrMember>,
}

/// The connection to the controller. An error that leaves the fate of a change open (a timeout, a
/// lost connection) is returned as such, and the change is sent again.
pub trait AlterIsr: Send + Sync + 'static {
    /// Sends one change to the controller.
    fn alter_partition(
        &self,
        change: IsrChange,
    ) -> BoxFuture<'static, Result<IsrConfirmed, ErrorCode>>;

    /// Reports the data directories of this node's replicas to the controller (KIP-858).
    fn assign_directories(
        &self,
        replicas: Vec<PlacedReplica>,
    ) -> BoxFuture<'static, Result<(), ErrorCode>>;
}

/// The data directory in which a replica of this node lies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlacedReplica {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    pub directory: DirectoryId,
}

/// The state of a broker's session with the controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Session {
    /// Heartbeats are answered.
    Live,
    /// The last ones were not, and it may expire soon.
    Overdue,
    /// It has expired, and no controller has said that the broker is fenced (rule `outage`).
    Expired,
    /// The broker is fenced, or is not to serve without a controller.
    Ended,
}

/// The node around the replicas.
pub trait ReplicaHost: Send + Sync + 'static {
    /// A topic's configuration, resolved against the broker's defaults.
    fn topic_config(&self, image: &Image, topic: &Topic) -> TopicConfig;

    /// The bytes a second within which throttled replicas of this node keep.
    fn replication_rate(&self, _side: Side) -> u64 {
        u64::MAX
    }

    /// `remote.fetch.max.wait.ms`.
    fn remote_fetch_wait(&self) -> Duration {
        Duration::from_millis(500)
    }

    /// `remote.list.offsets.request.timeout.ms`.
    fn remote_list_offsets_timeout(&self) -> Duration {
        Duration::from_secs(30)
    }

    /// True if this node may still answer as a leader: its last answered heartbeat was sent less
    /// than a session ago.
    fn is_live(&self) -> bool;

    fn session(&self) -> Session {
        if self.is_live() { Session::Live } else { Session::Ended }
    }

    /// True in a controlled shutdown. The controller may then take this broker for gone (rule `revocation`).
    fn is_stopping(&self) -> bool {
        false
    }

    /// True if `authorizer.class.name` is set.
    fn has_authorizer(&self) -> bool {
        false
    }

    /// `broker.session.timeout.ms`.
    fn session_timeout(&self) -> Duration {
        Duration::from_secs(2)
    }

    /// True if the node may send its answers as a leader now. Otherwise they are held back until it
    /// is certain that no other node answers in its place.
    fn may_answer(&self) -> bool {
        self.is_live()
    }

    /// True if the controller confirms that the partition had that leader epoch at some time after this call.
    fn confirm_leader_epoch(
        &self,
        _: TopicIdPartition,
        _: LeaderEpoch,
    ) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(true))
    }

    /// True if this process has started without metadata. Its logs may then be of metadata that was given up.
    fn began_without_metadata(&self) -> bool {
        false
    }

    /// True if other nodes are about to replace that broker, as far as this node knows.
    fn is_given_up(&self, _broker: &BrokerRegistration) -> bool {
        false
    }

    /// True if there may be any such broker. Code that runs for every request checks this first.
    fn may_give_up_any(&self) -> bool {
        false
    }
}

/// Settings of the replicas of one node.
#[derive(Debug, Clone)]
pub struct ReplicaOptions {
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// `replica.fetch.wait.max.ms`.
    pub fetch_wait_max: Duration,
    /// `replica.fetch.min.bytes`.
    pub fetch_min_bytes: i32,
    /// `replica.fetch.max.bytes`: per partition.
    pub fetch_max_bytes: i32,
    /// `replica.fetch.response.max.bytes`: per request.
    pub fetch_response_max_bytes: i32,
    /// `replica.socket.timeout.ms`.
    pub socket_timeout: Duration,
    /// A fetch is given up if nothing comes for this long beyond the time that it may wait.
    pub fetch_silence: Duration,
    /// The listener by which other brokers are reached: `inter.broker.listener.name`.
    pub inter_broker_listener: String,
    /// True if `replica.selector.class` is Kafka's rack-aware selector (KIP-392).
    pub rack_aware_reads: bool,
}

impl Default for ReplicaOptions {
    fn default() -> Self {
        Self {
            lag_max: Duration::from_secs(30),
            fetch_wait_max: Duration::from_millis(500),
            fetch_min_bytes: 1,
            fetch_max_bytes: 1024 * 1024,
            fetch_response_max_bytes: 10 * 1024 * 1024,
            socket_timeout: Duration::from_secs(30),
            fetch_silence: Duration::from_secs(3),
            inter_broker_listener: "PLAINTEXT".to_owned(),
            rack_aware_reads: false,
        }
    }
}
