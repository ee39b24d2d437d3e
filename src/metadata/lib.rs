//! The state that the whole cluster agrees on. Pure: no I/O, no clock, no randomness.
//!
//! - `image`: [`Image`], the state, and `apply`, which applies one record to it
//! - `broker`, `topic`, `partition`, `config`: the parts of the image; `access`: its ACLs, SCRAM
//!   credentials, quotas and delegation tokens
//! - `mirror`: the clusters from which topics are mirrored, and these topics
//! - `restore`: the partitions that were restored from a lost cluster's objects
//! - [`features`]: the feature levels that this build supports, and what each `metadata.version` allows
//! - `record`, `cause`: the facts that change an image, and their causes
//! - `stored`, `stored_access`, `stored_balancing`, `stored_mirror`, `stored_restore`, `stored_messages`: records as
//!   bytes; `golden`: tests of the bytes that were released
//! - `snapshot`: an image as records; `check`: an image's invariants
//! - [`timeline`]: the events of the cluster, in order, with their causes
//! - `done_commands`: the client commands that were carried out
//! - `delta`: the changes for one broker between two images
//! - [`election`]: computes the ISR, the eligible leaders and the leader
//! - [`placement`]: chooses the brokers for new replicas; [`spread`]: gives partitions
//!   others; [`balance`]: spreads them anew; [`heirs`]: spreads their failover;
//!   `balancing`: what the cluster remembers of doing so by itself
//! - [`layout`]: where all replicas lie; [`plan`]: moves them for an operator, and says what that costs
//! - [`topic_name`]: the rules for a topic's name; [`remote_topic`]: which `__remote_log_metadata` is the brokers';
//!   [`audit_topic`]: the settings of the audit log
//! - [`group_config`], [`client_metrics_config`]: the settings of groups, and of subscriptions to
//!   client metrics; [`share_settings`], [`streams_settings`]: those in effect for a share group and
//!   for a streams group
//!
//! Decisions are made in `controller::machine`, not here.

mod access;
pub mod audit_topic;
pub mod balance;
mod balancing;
mod broker;
mod cause;
mod check;
pub mod client_metrics_config;
mod config;
mod delta;
mod done_commands;
pub mod election;
pub mod features;
#[cfg(test)]
mod golden;
pub mod group_config;
pub mod heirs;
mod image;
pub mod layout;
mod mirror;
mod partition;
pub mod placement;
pub mod plan;
mod record;
pub mod remote_topic;
mod restore;
pub mod share_settings;
mod snapshot;
pub mod spread;
mod stored;
mod stored_access;
mod stored_balancing;
mod stored_messages;
mod stored_mirror;
mod stored_restore;
pub mod streams_settings;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod timeline;
mod topic;
pub mod topic_name;

use std::sync::Arc;

pub use access::{Access, AccessRecord, Limit, Token};
pub use balancing::Balancing;
pub use broker::{BrokerRegistration, Endpoint, FeatureRange};
pub use cause::Cause;
pub use config::{
    BALANCE, CORDONED_LOG_DIRS, ConfigMap, ConfigResource, is_sensitive, why_not_self_balancing,
};
pub use delta::{BrokerDelta, LocalReplica, RemovedReplica, broker_delta};
pub use done_commands::DoneCommand;
pub use image::{ApplyError, Image};
pub use mirror::{
    Mirror, MirrorPhase, MirrorRecord, MirroredTopic, Mirrors, NamePatterns, SourceConnection,
    StandbyKind, Truncation, Truncations,
};
pub use ottla_security::SecurityProtocol;
pub use partition::{LeaderRecoveryState, Partition};
pub use record::MetadataRecord;
pub use restore::{
    Origin, RestoreAbort, RestorePhase, RestoreRecord, RestoreSource, RestoreState, Restored,
    RestoredPartition,
};
pub use stored_messages::RecordError;
pub use topic::Topic;

/// Gives the committed metadata to the modules outside the controller.
pub trait MetadataSource: Send + Sync {
    /// The newest image that this node has applied.
    fn image(&self) -> Arc<Image>;

    /// Announces each new image by its [`Image::version`].
    fn subscribe(&self) -> ottla_types::watch::Receiver<u64>;
}
