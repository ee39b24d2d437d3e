//! Why a takeover does not begin, go on or end. Each error is a sentence with the mend.

use std::io;
use std::path::{Path, PathBuf};

use ottla_kraft::KraftError;
use ottla_log::takeover::ImportError;
use ottla_types::NodeId;

/// The reason why a step of a takeover is refused, or has failed.
#[derive(Debug, thiserror::Error)]
pub enum TakeoverError {
    #[error("cannot {action} {path}: {error}{}", advice(.error))]
    Io { action: &'static str, path: PathBuf, error: io::Error },
    #[error(
        "log directory {0}: Kafka still runs on it, or another node does, as the lock on its file \
         .lock shows; stop that first"
    )]
    InUse(PathBuf),
    #[error("log directory {0}: `ottla takeover` is at work on it; wait until that has ended")]
    Busy(PathBuf),
    #[error(
        "{path} cannot be read: {reason}; write it anew after the one in another directory of \
         this cluster, with this node's id and without directory.id"
    )]
    Identity { path: PathBuf, reason: String },
    #[error(
        "log directory {0} has no meta.properties, although Kafka has used this node: mount its \
         disk, or leave it out of log.dirs until the node has started once"
    )]
    Blank(PathBuf),
    #[error(
        "log directory {path} belongs to Kafka's node {found}, and this is node {expected}: set \
         node.id={found}, or name this node's own directories"
    )]
    OtherNode { path: PathBuf, found: NodeId, expected: NodeId },
    #[error(
        "{first} belongs to cluster {first_id}, {second} to cluster {second_id}: remove one of \
         them from log.dirs"
    )]
    TwoClusters { first: PathBuf, first_id: String, second: PathBuf, second_id: String },
    #[error(
        "{0} and {1} have the same directory.id, so one is a copy of the other: remove one of \
         them from log.dirs"
    )]
    SameDirectory(PathBuf, PathBuf),
    #[error(
        "the meta.properties of {0} names no cluster: add the line cluster.id=ID there, with the \
         id that `zookeeper-shell.sh HOST:2181 get /cluster/id` prints"
    )]
    NoClusterId(PathBuf),
    #[error(
        "{kafkas} is Kafka's, but Ottla has run on {ours} without it: remove one of them from \
         log.dirs, or drop what a takeover left with `ottla takeover --discard`"
    )]
    Mixed { kafkas: PathBuf, ours: PathBuf },
    #[error("Kafka's metadata in {folder}: {error}")]
    Metadata { folder: PathBuf, error: KraftError },
    #[error("Kafka's metadata lies in {0}: set metadata.log.dir={0}")]
    MetadataElsewhere(PathBuf),
    #[error(
        "Kafka's logs are there, but {0} has none of its metadata: set metadata.log.dir as Kafka \
         had it, or put the folder __cluster_metadata-0 back"
    )]
    NoMetadata(PathBuf),
    #[error(
        "these directories are from ZooKeeper's time, and this broker was one of several ({0}); \
         only ZooKeeper knows their replicas and leaders: migrate the cluster to KRaft with \
         Kafka 3.9 first, or mirror its topics into a new cluster with 'ottla mirror start'"
    )]
    SeveralWithZooKeeper(String),
    #[error(
        "these directories are from ZooKeeper's time, and their ACLs are not migrated: with \
         allow.everyone.if.no.acl.found=true everybody could then use every topic. Start with \
         false and with super.users, create the ACLs again with `ottla acls --add`, and only \
         then set it back"
    )]
    OpenWithoutAcls,
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(
        "log directory {0}: Kafka's files have changed since the takeover, so Kafka and Ottla \
         each have a history of their own; `ottla takeover --discard` keeps Kafka's and drops \
         Ottla's, `ottla takeover --finish --force` keeps Ottla's and deletes Kafka's"
    )]
    TwoHistories(PathBuf),
    #[error(
        "{path} {fault}: put it back from a backup, or go back to Kafka's state with \
         `ottla takeover --discard`, which drops all that Ottla has written"
    )]
    Damaged { path: PathBuf, fault: &'static str },
    #[error(
        "log directory {0} is Kafka's, and has not been taken over: `ottla broker` does that at \
         its first start"
    )]
    StillKafkas(PathBuf),
    #[error(
        "log directory {0}: `ottla takeover` was interrupted; start the node, which completes it"
    )]
    Interrupted(PathBuf),
    #[error(
        "this node has not got the cluster's metadata from Ottla's controllers yet, so Kafka's is \
         still needed: start all nodes, and finish once they serve"
    )]
    NotJoined,
    #[error(
        "log directory {0}: the takeover is finished, and Kafka's files are gone; \
         `ottla storage to-kafka` rolls back to Kafka"
    )]
    Finished(PathBuf),
    /// The sentence of another part.
    #[error("{0}")]
    Other(String),
}

impl TakeoverError {
    /// For `map_err`.
    pub(super) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |error| Self::Io { action, path, error }
    }
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            "; run Ottla as the user who ran Kafka, or hand the directory over with chown -R"
        }
        io::ErrorKind::StorageFull => "; make room on that disk, and try again",
        _ => "",
    }
}
