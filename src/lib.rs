//! Ottla: a Raft-replicated, Kafka-compatible event broker in one binary.
//!
//! Each of these is a crate in a folder of `src`, and depends only on crates below it:
//!
//! - [`cli`]: the command line: broker, dev, and Kafka's tools by their names and flags
//! - [`http`]: the console, its API and health over HTTP
//! - [`broker`]: configuration, assembly, handlers
//! - [`coordinator`]: what is coordinated for clients, in partitions of internal topics
//! - [`replication`]: the replicas of this node: leader, follower, high watermark, ISR
//! - [`controller`]: the metadata quorum, the decision loop, which brokers live
//! - [`kraft`]: Apache Kafka's own metadata files, read into an image and written from one
//! - [`metadata`]: what the whole cluster agrees on: image, records, placement, election
//! - [`log`]: one partition's log and the data directory that holds it
//! - [`remote_store`]: the object store of tiered topics: S3, a folder, and their twin in memory
//! - [`client`]: a Kafka client for the tools and the console
//! - [`net`]: frames, connections and listeners; the client to other brokers
//! - [`meters`]: what is counted where it happens, for metrics
//! - [`topic_config`]: a topic's keys, and the typed configuration that its logs and replicas use
//! - [`security`]: who may connect and do what: mechanisms, key stores, rules, quotas
//! - [`protocol`]: Kafka's messages in all versions
//! - [`record`]: record batches: headers, records, codecs
//! - [`schema`]: the languages of schemas, and the registry that keeps them
//! - [`storage`]: files, the catalog, blocking work, and their twins in memory
//! - [`types`]: ids, offsets, epochs, error codes, clocks, randomness

pub use ottla_broker as broker;
pub use ottla_cli as cli;
pub use ottla_client as client;
pub use ottla_controller as controller;
pub use ottla_coordinator as coordinator;
pub use ottla_http as http;
pub use ottla_kraft as kraft;
pub use ottla_log as log;
pub use ottla_metadata as metadata;
pub use ottla_meters as meters;
pub use ottla_net as net;
pub use ottla_protocol as protocol;
pub use ottla_protocol::message;
pub use ottla_record as record;
pub use ottla_remote_store as remote_store;
pub use ottla_schema as schema;
pub use ottla_security as security;
pub use ottla_storage as storage;
pub use ottla_topic_config as topic_config;
pub use ottla_types as types;

/// The replicas of this node: leaders and followers, and what is committed.
pub mod replication {
    pub use ottla_replication::*;
    pub use ottla_shares::in_flight as share;
}
