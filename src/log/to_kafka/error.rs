//! The reasons why a directory cannot be prepared for Kafka.

use std::path::PathBuf;

use crate::error::{ReadError, StorageError};
use ottla_types::{Offset, TopicPartition};

#[derive(Debug, thiserror::Error)]
pub enum StageError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Kafka would cut the log at the damage, and say so only in its own log.
    #[error(
        "{log} cannot be read: {error}; start Ottla, which repairs it from another replica, or delete \
         the records up to the corruption with `ottla delete-records`"
    )]
    Unreadable { log: TopicPartition, error: ReadError },
    #[error("{0} was moving to a directory that log.dirs does not name: name that directory again")]
    Moving(TopicPartition),
    #[error(
        "{0} has lost segments, and its later ones are set aside: start Ottla, and wait until this replica is in sync"
    )]
    Partial(TopicPartition),
    #[error(
        "{log} has its records from offset {from} to {last} only in remote storage, where Kafka cannot read them: start \
         Ottla, and give them up with remote.storage.enable=false and remote.log.delete.on.disable=true, or copy \
         the topic into one without tiering"
    )]
    Remote { log: TopicPartition, from: Offset, last: Offset },
    #[error("{0} is no log of this cluster, and is in the way: move it elsewhere")]
    ForeignFolder(PathBuf),
}
