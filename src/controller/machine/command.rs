//! Commands to the active controller.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::machine::mirror_command::AlterMirrors;
use crate::machine::partial_log::PartialLog;
use ottla_metadata::{
    AccessRecord, Cause, ConfigResource, Endpoint, FeatureRange, LeaderRecoveryState, RestorePhase,
    RestoreSource, RestoredPartition,
};
use ottla_security::acl::{Acl, AclFilter};
use ottla_types::{
    BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, NodeId, Offset, PartitionEpoch,
    PartitionId, ProducerId, TopicId, TopicPartition,
};

/// A requested change. The requester's authorization was checked before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Give the cluster its id, once, when it is formed. Answer: [`super::Reply::Done`].
    FormCluster {
        /// Kafka's `cluster.id`.
        cluster_id: String,
    },
    /// A broker process registers. Answer: [`super::Reply::Registered`].
    RegisterBroker(RegisterBroker),
    /// A broker has loaded its logs and applied the metadata up to its registration.
    /// Answer: [`super::Reply::Done`].
    UnfenceBroker {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
    },
    /// A broker is dead or silent. Sent only by the shell's liveness table. Answer: Done.
    FenceBroker {
        node_id: NodeId,
        /// The registration that was found dead; a newer one is left alone.
        broker_epoch: BrokerEpoch,
        cause: FenceCause,
    },
    /// A broker wants to stop: its partitions get other leaders and it leaves the ISRs. Answer:
    /// Done.
    BeginControlledShutdown {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
    },
    /// A broker in controlled shutdown has seen in its image that it leads nothing any more, and is
    /// about to stop: fence it. Answer: Done, or INVALID_REQUEST while it leads.
    CompleteControlledShutdown {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
    },
    /// Remove a broker from the cluster for good. Answer: Done.
    UnregisterBroker {
        /// The broker.
        node_id: NodeId,
    },
    /// A leader reports which replicas are in sync (rule `reports`). Answer:
    /// [`super::Reply::AlteredPartitions`].
    AlterPartition(AlterPartition),
    /// Create topics. Answer: [`super::Reply::CreatedTopics`], in the order of the request.
    CreateTopics {
        topics: Vec<NewTopic>,
        /// Changes nothing and only reports the result.
        validate_only: bool,
    },
    /// Delete topics. Answer: [`super::Reply::DeletedTopics`], in the order of the request.
    DeleteTopics {
        /// The topics, by name or id.
        topics: Vec<TopicRef>,
    },
    /// Add partitions to topics. Answer: [`super::Reply::CreatedPartitions`], in the order of the
    /// request.
    CreatePartitions {
        topics: Vec<NewPartitions>,
        /// Changes nothing and only reports the result.
        validate_only: bool,
    },
    /// Elect leaders. Answer: [`super::Reply::ElectedLeaders`].
    ElectLeaders {
        election: ElectionType,
        /// None for all partitions that need an election.
        partitions: Option<Vec<TopicPartition>>,
    },
    /// A broker needs a block of producer ids. Answer: [`super::Reply::ProducerIds`].
    AllocateProducerIds {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
    },
    /// A broker reports where its logs of offline partitions end (see [`super::awaits_log_end`]), and those that
    /// were last in sync and have a later epoch than the metadata. Answer: Done.
    ReportLogEnds {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        logs: Vec<LogEnd>,
    },
    /// Time has passed: do what is due. Sent by the shell about once a second. Answer: Done.
    Tick,
    /// Change configurations. Answer: [`super::Reply::AlteredConfigs`], in the order of the
    /// request.
    AlterConfigs(AlterConfigs),
    /// Data directories of a broker have failed: the replicas in them leave the ISRs (KIP-858).
    /// Answer: Done.
    DirectoriesOffline {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        /// The failed directories. Those that are already offline, or unknown, change nothing.
        directories: Vec<DirectoryId>,
    },
    /// A broker reports the data directories of replicas that the metadata has in other ones.
    /// Answer: Done.
    AssignDirectories {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        /// The replicas. Those of partitions without a replica on the broker change nothing.
        replicas: Vec<AssignedDirectory>,
    },
    /// Set features to other levels, all or none. Since version 6 of the RPC between nodes. Answer:
    /// Done.
    UpdateFeatures {
        updates: Vec<FeatureUpdate>,
        /// Changes nothing and only reports the result.
        validate_only: bool,
    },
    /// Data directories of a broker are full: the replicas in them leave the ISRs that have other
    /// members, and others lead. Since version 6 of the RPC between nodes. Answer: Done.
    LeaveIsrs {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        /// The full directories.
        directories: Vec<DirectoryId>,
    },
    /// Change who may connect and do what. Since version 6 of the RPC between nodes. Answer:
    /// [`super::Reply::Done`], [`super::Reply::DeletedAcls`], [`super::Reply::AlteredAccess`] or
    /// [`super::Reply::Token`].
    AlterAccess(AlterAccess),
    /// Give partitions other replicas, or stop that. Since version 6 of the RPC between nodes. Answer:
    /// [`super::Reply::ReassignedPartitions`], in the order of the request.
    ReassignPartitions {
        partitions: Vec<NewReplicas>,
        /// False if each partition must keep its number of replicas.
        may_change_factor: bool,
    },
    /// A broker reports which of its data directories are cordoned: new replicas go to the others
    /// (KIP-1066). Since version 6 of the RPC between nodes. Answer: Done.
    CordonDirectories {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        /// All that are cordoned now.
        directories: Vec<DirectoryId>,
    },
    /// A step of a cluster that balances or heals itself. Since version 6 of the RPC between nodes. Answer:
    /// [`super::Reply::ReassignedPartitions`] for moves, else [`super::Reply::Done`].
    Balance(BalanceStep),
    /// Change mirrors and their topics. Since version 7 of the RPC between nodes. Answer: Done.
    AlterMirrors(AlterMirrors),
    /// As [`Command::ReportLogEnds`], but some logs may have lost segments. A node before version 8 of the RPC between
    /// nodes is sent that command instead. Answer: Done.
    ReportPartialLogs {
        node_id: NodeId,
        /// The broker's registration.
        broker_epoch: BrokerEpoch,
        /// Each log, with what is left behind its loss if it has one.
        logs: Vec<(LogEnd, Option<PartialLog>)>,
    },
    /// A broker reports how many brokers its metadata has (rule `revocation`). Since version 8 of the RPC between nodes.
    /// Answer: Done.
    ReportKnownBrokers(KnownBrokers),
    /// A step of the restore from a lost cluster's objects. Since version 8 of the RPC between nodes. Answer: Done.
    Restore(RestoreStep),
}

/// The number of registered brokers in one broker's metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownBrokers {
    pub node_id: NodeId,
    /// The broker's registration.
    pub broker_epoch: BrokerEpoch,
    pub count: usize,
    /// That of the same metadata. It tells whether a broker has registered since.
    pub next_broker_epoch: BrokerEpoch,
}

/// The new replicas of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewReplicas {
    pub topic_partition: TopicPartition,
    /// The preferred leader first; none to go back to what was before an unfinished reassignment.
    pub replicas: Option<Vec<NodeId>>,
}

/// Something that the cluster does to balance or heal itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BalanceStep {
    /// Some partitions get other replicas.
    Move(Vec<OwnMove>),
    /// Partitions are spread evenly now.
    IsEven,
    /// The brokers that are away are too many for their replicas to be made anew. None: they no longer
    /// are.
    TooManyAway(BTreeSet<NodeId>),
}

/// New replicas of a partition, chosen by the cluster itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnMove {
    pub topic_partition: TopicPartition,
    /// The replicas on which the choice is based. If they have changed, nothing is done.
    pub from: Vec<NodeId>,
    /// The preferred leader first; none to give up an unfinished move.
    pub to: Option<Vec<NodeId>>,
    pub cause: Cause,
}

/// A change of ACLs, credentials, quotas or delegation tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlterAccess {
    /// Adds rules; those that are there already change nothing.
    CreateAcls(Vec<Acl>),
    /// Removes the rules that each filter selects.
    DeleteAcls(Vec<AclFilter>),
    /// Sets or deletes credentials and quotas, each by itself.
    Set {
        records: Vec<AccessRecord>,
        /// Changes nothing and only reports the result.
        validate_only: bool,
    },
    /// Puts sentences of a node into the timeline. Answer: [`super::Reply::Done`].
    Notices(Vec<String>),
    /// Makes a delegation token. Answer: [`super::Reply::Token`].
    CreateToken(NewToken),
    /// Lets a delegation token expire at another time, or removes it. Answer:
    /// [`super::Reply::Token`], the token as it was if it is gone.
    ChangeToken {
        id: String,
        requester: String,
        /// From now on; none removes the token.
        lasts: Option<Duration>,
    },
}

/// A delegation token to be made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewToken {
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    /// The time until it expires unless it is renewed.
    pub lasts: Duration,
    /// The time beyond which it cannot be renewed.
    pub lasts_at_most: Duration,
}

/// One feature's new level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeatureUpdate {
    /// Such as `metadata.version`.
    pub name: String,
    /// The new level; 0 turns the feature off.
    pub level: i16,
    /// The changes that are allowed.
    pub kind: FeatureUpdateKind,
}

/// The directions in which a feature may go; the numbers on the wire are Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeatureUpdateKind {
    /// 1: only up.
    Upgrade,
    /// 2: down, if that loses nothing.
    SafeDowngrade,
    /// 3: down, whatever that loses.
    UnsafeDowngrade,
}

/// Configuration changes, decided separately for each resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterConfigs {
    pub resources: Vec<(ConfigResource, ConfigChange)>,
    /// Changes nothing and only reports the result.
    pub validate_only: bool,
}

/// The change to one resource's configuration, made as a whole or not at all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigChange {
    /// Changes these keys and keeps the others.
    Incremental(Vec<(String, ConfigOperation)>),
    /// Replaces the whole configuration: keys that are not listed are deleted.
    Replace(Vec<(String, String)>),
}

/// The change to one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigOperation {
    /// Sets this value.
    Set(String),
    /// Restores the default.
    Delete,
    /// Adds these comma-separated items to the list, unless they are already in it.
    Append(String),
    /// Removes these comma-separated items from the list.
    Subtract(String),
}

/// The end of a broker's last run on one data directory (rule `unclean`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PreviousRun {
    /// In good order, with everything synced.
    Clean {
        /// The registration of that run.
        broker_epoch: BrokerEpoch,
    },
    /// The process died but the machine did not restart, so the page cache survived.
    ProcessDied {
        /// The registration of that run.
        broker_epoch: BrokerEpoch,
    },
    /// Anything else: records that were not synced may be lost.
    Unclean,
    /// The directory is new.
    Fresh,
}

/// One data directory of a registering broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RegisteredDirectory {
    pub id: DirectoryId,
    pub previous_run: PreviousRun,
}

/// A broker process's request to be registered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterBroker {
    pub node_id: NodeId,
    /// The cluster to which the broker believes it belongs; none if its directories are new.
    pub cluster_id: Option<String>,
    pub incarnation: IncarnationId,
    /// Its advertised listeners.
    pub endpoints: Vec<Endpoint>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Its online data directories.
    pub directories: Vec<RegisteredDirectory>,
    /// True if it has other directories that it cannot use now. The replicas in them wait for their
    /// return.
    pub has_offline_directories: bool,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
}

/// The reason for fencing a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FenceCause {
    /// No heartbeat came for the length of a session.
    SessionExpired,
    /// The broker's connection ended and its host refuses a new one: the process is dead.
    ProcessDied,
}

/// A leader's request to change the ISRs of its partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterPartition {
    /// The leader.
    pub node_id: NodeId,
    /// The leader's registration.
    pub broker_epoch: BrokerEpoch,
    pub partitions: Vec<AlterPartitionItem>,
}

/// A leader's request to change the ISR of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterPartitionItem {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition's state that the leader knows.
    pub partition_epoch: PartitionEpoch,
    /// The requested members, the leader among them.
    pub new_isr: Vec<IsrMember>,
    /// `Recovered` once the leader has repaired an unclean election.
    pub recovery: LeaderRecoveryState,
}

/// A replica that a leader wants in the ISR.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct IsrMember {
    pub node_id: NodeId,
    /// The registration that the leader saw fetching (KIP-903); [`BrokerEpoch::NONE`] is not
    /// checked.
    pub broker_epoch: BrokerEpoch,
}

/// A topic to be created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTopic {
    pub name: String,
    /// -1 for `num.partitions`, or for as many as are assigned.
    pub num_partitions: i32,
    /// Number of replicas of each partition; -1 for `default.replication.factor`, or for as many as
    /// are assigned.
    pub replication_factor: i16,
    /// The replicas of each partition, if the client chose them; if empty, the controller does.
    pub assignments: Vec<TopicAssignment>,
    /// The topic's configuration. A key without a value is an error, as in Kafka.
    pub configs: Vec<(String, Option<String>)>,
}

/// The replicas of one partition, the preferred leader first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicAssignment {
    pub partition: PartitionId,
    pub replicas: Vec<NodeId>,
}

/// A topic by name or by id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicRef {
    Name(String),
    Id(TopicId),
}

/// Partitions to be added to a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPartitions {
    pub topic: String,
    /// The new total number of partitions.
    pub count: i32,
    /// The replicas of each new partition, if the client chose them.
    pub assignments: Option<Vec<Vec<NodeId>>>,
}

/// A kind of election; the numbers on the wire are Kafka's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ElectionType {
    /// 0: the first replica, if it is in the ISR.
    Preferred,
    /// 1: any live replica, if there is no leader, even if acknowledged records are lost.
    Unclean,
}

/// The data directory of a broker's replica of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AssignedDirectory {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    pub directory: DirectoryId,
}

/// The end of one log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The data directory that holds the log.
    pub directory: DirectoryId,
    /// The epoch of the last batch; [`LeaderEpoch::NONE`] if the log is empty.
    pub last_epoch: LeaderEpoch,
    /// One past the last record. A stand-in for a missing log reports [`LogEnd::of_stand_in`] of that.
    pub log_end: Offset,
}

impl LogEnd {
    /// Turns a stand-in's end into the negative number that reports it, and back. The released message has no
    /// field for this. To a controller of 0.3.0 such a log is the shortest of its epoch.
    pub fn of_stand_in(end: Offset) -> Offset {
        Offset(!end.0)
    }
}

/// A step of a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreStep {
    /// Changes nothing, and refuses whatever `Begin` and these `Topic`s would refuse.
    Check {
        source: RestoreSource,
        topics: Vec<NewTopic>,
    },
    Begin {
        source: RestoreSource,
        next_producer_id: ProducerId,
    },
    /// Creates a topic, unless it exists or was deleted since.
    Topic(RestoredTopic),
    /// Goes on to a later phase.
    Reach(RestorePhase),
}

/// A topic of the lost cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredTopic {
    pub topic: NewTopic,
    /// Objects have it in their keys and footers.
    pub id: TopicId,
    /// The first epoch of its leaders here.
    pub leader_epoch: LeaderEpoch,
    /// The partitions that do not begin at offset 0.
    pub starts: Vec<(PartitionId, RestoredPartition)>,
}
