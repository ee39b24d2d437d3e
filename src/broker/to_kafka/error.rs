//! The reasons why a node cannot go to Kafka, each with its mend.

use std::path::PathBuf;

use crate::start::start_error::StartError;
use ottla_controller::stopped::StoppedError;
use ottla_kraft::KraftError;
use ottla_log::to_kafka::{Barrier, StageError};
use ottla_log::{OpenError, StorageError};
use ottla_storage::OffloadError;
use ottla_takeover::error::TakeoverError;
use ottla_takeover::half_way::advice;
use ottla_types::{DirectoryId, NodeId, PartitionId, TopicPartition};

#[derive(Debug, thiserror::Error)]
pub enum ToKafkaError {
    #[error("{} {}", .0.display(), advice(Barrier::Prepared))]
    Prepared(PathBuf),
    #[error("{} {}", .0.display(), advice(Barrier::Switching))]
    Switching(PathBuf),
    #[error(
        "{0} is Kafka's already. If the rest of its cluster runs Ottla, start Ottla on this node once, \
         or go on --without it"
    )]
    Kafkas(PathBuf),
    #[error(
        "{0} has no data of a cluster: mount its disk, or name only directories that the node has used"
    )]
    Unused(PathBuf),
    #[error("{0} is in use: stop the node, and wait for any other `ottla storage to-kafka` to end")]
    InUse(PathBuf),
    #[error(
        "{log} lies in two directories of node {node}, and Kafka refuses that: remove the older"
    )]
    TwoLogs { node: NodeId, log: TopicPartition },
    #[error(
        "node {node} lacks the folder of {log}, for which it was last in sync. Put that back. Or start Ottla \
         until the replica is in sync again, if need be with `ottla leader-election --election-type unclean`"
    )]
    LogMissing { node: NodeId, log: TopicPartition },
    #[error("node {0} has written no report: run this with --write-report on every node first")]
    NotPrepared(NodeId),
    #[error("the report that node {0} wrote last is not among those given: add it with --report")]
    OwnReportMissing(NodeId),
    #[error(
        "the directories of node {0} are not those that its report was written for: use the same \
         configuration, with all disks mounted"
    )]
    OtherDirectories(NodeId),
    #[error(
        "node {node} was converted with the snapshot {done}, and these reports and flags give {now}: \
         use the same reports on all nodes, and name the release with --release-version"
    )]
    OtherSnapshot { node: NodeId, done: String, now: String },
    #[error(
        "Kafka would lose an ACL at metadata.version {level}, since it needs {needed}: {acl}. Choose a \
         later --release-version. Or start Ottla again, after --cancel on the nodes that are prepared, and \
         replace such ACLs"
    )]
    AclNeedsLevel { acl: String, needed: String, level: String },
    #[error("the report of node {node} cannot be used: {reason}")]
    BadReport { node: NodeId, reason: String },
    #[error("node {0} is named twice: name each node once")]
    Twice(NodeId),
    #[error(
        "node {0} belongs to cluster {1}, node {2} to cluster {3}: name the nodes of one cluster"
    )]
    TwoClusters(NodeId, String, NodeId, String),
    #[error(
        "none of these nodes has the metadata of a cluster that Ottla has formed: name its controllers \
         too; after a takeover that never came into service, use `ottla takeover --discard`"
    )]
    NoMetadata,
    #[error(
        "the cluster has more nodes: {0}. Name each with --config, or with its --report; name one that is \
         lost for good with --without"
    )]
    Missing(String),
    #[error("node {0} is no member of the cluster: leave it out")]
    NoMember(NodeId),
    #[error(
        "the voters are {voters}, and no majority of them is here, so committed metadata may be missing: \
         add more of them, or run `ottla metadata-quorum --unsafe-recover` on the best one first"
    )]
    NoMajority { voters: String },
    #[error(
        "node {0} has committed metadata that node {1} lacks, whose log seems newer: one of their reports \
         is of an earlier time; write them again"
    )]
    Contradiction(NodeId, NodeId),
    #[error(
        "{log} lies only in directory {directory} of node {node}, which its configuration does not name: \
         name it again or, if that disk is lost, start Ottla once without it"
    )]
    DirectoryMissing { log: TopicPartition, node: NodeId, directory: DirectoryId },
    #[error(
        "Kafka would let producers write to these mirrored topics: {0}. Start Ottla again, after \
         --cancel on the nodes that are prepared, and run `ottla mirror promote` or delete the topics"
    )]
    Mirrored(String),
    #[error(
        "Kafka cannot read Ottla's objects in remote storage, which is on for these topics: {0}. Start Ottla \
         again, after --cancel on the nodes that are prepared. Copy the records that you need into a topic \
         without tiering. Then delete the topics, or give up their remote records: `ottla configs --alter \
         --topic TOPIC --add-config remote.storage.enable=false,remote.log.delete.on.disable=true`"
    )]
    Tiered(String),
    #[error(
        "share groups have records that wait for a delay, a back-off or their key, and Kafka would take \
         them for done: {0}. Start Ottla again, after --cancel on the nodes that are prepared. Stop the \
         producers, and let the workers finish these records: `ottla share-groups --group GROUP --topic \
         TOPIC --wake --all-delayed --execute` makes them due now, and --cancel in place of --wake drops \
         them"
    )]
    Sleepers(String),
    #[error(
        "__share_group_state-{partition} of node {node} cannot be read, so it may have delayed records that \
         Kafka would take for done: {reason}. Start Ottla again, after --cancel on the nodes that are \
         prepared, and have it repaired with `ottla log-dirs --verify`"
    )]
    SleepersUnknown { node: NodeId, partition: PartitionId, reason: String },
    #[error(transparent)]
    Snapshot(#[from] KraftError),
    #[error(transparent)]
    Takeover(#[from] TakeoverError),
    #[error(transparent)]
    Directory(#[from] StartError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Metadata(#[from] StoppedError),
    #[error(transparent)]
    Stage(#[from] StageError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Offload(#[from] OffloadError),
}
