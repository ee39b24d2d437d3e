//! Ottla: a Raft-replicated, Kafka-compatible event broker in one binary.
//!
//! The rooms, from the roof down; each imports only rooms below it (`tests/tidy.rs`
//! enforces that):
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

pub mod broker;
pub mod cli;
pub mod client;
pub mod controller;
pub mod coordinator;
pub mod http;
pub mod kraft;
pub mod log;
pub mod metadata;
pub mod meters;
pub mod net;
pub mod protocol;
pub mod record;
pub mod remote_store;
pub mod replication;
pub mod schema;
pub mod security;
pub mod storage;
pub mod topic_config;
pub mod types;
