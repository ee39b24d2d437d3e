//! A small Kafka client with the features that the tools and the console need.
//!
//! - `cluster`: [`Cluster`], with connections to brokers, retries, and the refresh of metadata
//! - `metadata`: [`Metadata`], as the client knows it; `error`: [`ClientFailure`]
//! - [`access`]: ACLs, SCRAM credentials and quotas; [`tokens`]: delegation tokens
//! - [`activity`]: the brokers' recent traffic
//! - [`admin`]: requests about topics and the quorum; [`configs`]: about configurations
//! - [`features`]: the cluster's feature levels
//! - [`dead_letters`]: looks at the dead letters of share groups, and sends them back
//! - [`deletions`]: deletes the oldest records
//! - [`groups`]: requests to the coordinators of groups; [`coordinators`]: checks that none is missing from a list
//! - [`shares`]: share groups, and the consumer that is a member of one; [`streams`]: streams groups
//! - [`transactions`]: transactions, and the producers that partitions remember; [`waiting`]: who waits
//!   for them
//! - [`schemas`]: has the schema registry changed
//! - [`mirrors`]: mirrors of other clusters
//! - [`remote_logs`]: what lies in remote storage; `restore`: has a lost cluster restored from there
//! - [`timeline`]: the events in the cluster; [`audit`]: the audit log
//! - [`log_offsets`]: the start and end offsets of logs, and offsets by time; [`log_dirs`]: their
//!   directories; [`log_sizes`]: their sizes; [`offset_lookups`]: what lies at given offsets
//! - [`reassignments`]: gives partitions other replicas; [`throttles`]: limits the copying for that
//! - [`reading`]: reads some records from an offset of a log; [`copying`]: copies a topic to another;
//!   [`import`]: writes an export to one
//! - [`producer`]: batches, partitions, acknowledgements, idempotence
//! - [`consumer`]: fetches from assigned partitions; [`consumed`]: the records that it returns
//! - [`memory`]: limits the memory of many consumers together
//! - [`options`], [`properties`]: settings by Kafka's names, and their sources
//! - [`batch`]: encodes and decodes record batches
//! - [`description`], [`partitioner`]: plain data and plain arithmetic

pub mod access;
pub mod activity;
pub mod admin;
pub mod audit;
mod batch;
mod cluster;
pub mod configs;
pub mod consumed;
pub mod consumer;
pub mod coordinators;
pub mod copying;
pub mod dead_letters;
pub mod deletions;
pub mod description;
mod error;
pub mod features;
pub mod groups;
pub mod import;
pub mod log_dirs;
pub mod log_offsets;
pub mod log_sizes;
pub mod memory;
mod metadata;
pub mod mirrors;
pub mod offset_lookups;
pub mod options;
pub mod partitioner;
pub mod producer;
pub mod properties;
pub mod reading;
pub mod reassignments;
pub mod remote_logs;
mod restore;
pub mod schemas;
pub mod shares;
pub mod streams;
#[cfg(test)]
mod tests;
pub mod throttles;
pub mod timeline;
pub mod tokens;
pub mod transactions;
pub mod waiting;

pub use cluster::Cluster;
pub use error::{ClientFailure, NEEDS_CONTROLLER};
pub use metadata::{Metadata, PartitionMetadata, TopicMetadata};
pub use options::ClusterOptions;
