//! - `world`: a fixed image, and a whole node in memory
//! - `responses`: what handlers respond from an image
//! - `coordinators`: waits for the coordinators of groups and transactions
//! - `acl_bypasses`: requests that a guard could read otherwise than their handler
//! - `audit`: every change, denial and failed login has its event, and nobody can change those
//! - `bootstrap`: what a new cluster begins with, and when a node is ready
//! - `configs`: changes of the configuration while a node runs
//! - `dialogues`: requests over the network
//! - `disks`: a node with two disks, of which one fails
//! - `deleting`: requests that delete records
//! - `groups`: members of groups, and committed offsets
//! - `large`: large responses, and clients that do not read them
//! - `limits`: which requests count towards which quota
//! - `mirrors`: one node mirrors another; `mirror_fetcher`: a node mirrors a stand-in for Kafka
//! - `reversals`: a former primary follows the promoted cluster
//! - `producer_ids`: requests that wait for a block of ids
//! - `remote_start`: a start with a wrong store or none; the store in health and metrics
//! - `remote_metadata`: the lists of objects in remote storage, as another broker uses them
//! - `requests`: one request of each API; `rights`: what each demands of a client; `versions`: the responses to
//!   them in every version; `successes`: the requests that succeed only after others; `share_requests`,
//!   `share_successes`: both for share groups; `streams_requests`: both for streams groups
//! - `schemas`: when the registry acknowledges a change
//! - `searching`: a search finds the same, wherever it is interrupted; `offset_lookups`: what lies at given offsets
//! - `share_fetches`: share sessions, long polls and dead letters
//! - `share_leases`: locks that outlast their session, and their receipts
//! - `share_sleepers`: delays, back-off and the order of keys; `sleeper_queue`: their node and its members
//! - `share_start`: where a new share group begins
//! - `share_state`: the durable state of share partitions, as another broker uses it
//! - `streams_groups`: their internal topics, rights, failover and large descriptions
//! - `takeovers`: the first requests to a coordinator that was just named
//! - `tiering`: records on their way into a store and back, for all who read them
//! - `transactions`: transactions from their clients' side
//! - `wrong_clocks`: what must not expire because of one
//! - `scrubbing`: the verification of segments, at intervals and on demand
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod acl_bypasses;
mod audit;
mod bootstrap;
mod configs;
pub(crate) mod coordinators;
mod deleting;
mod dialogues;
mod disks;
mod groups;
mod large;
mod limits;
mod mirror_fetcher;
mod mirrors;
mod offset_lookups;
mod producer_ids;
mod remote_metadata;
mod remote_start;
pub(crate) mod requests;
mod responses;
mod reversals;
mod rights;
mod schemas;
mod scrubbing;
mod searching;
mod share_fetches;
mod share_leases;
mod share_requests;
mod share_sleepers;
mod share_start;
mod share_state;
mod share_successes;
mod sleeper_queue;
mod streams_groups;
mod streams_requests;
mod successes;
mod takeovers;
mod tiering;
mod transactions;
mod versions;
pub(crate) mod world;
mod wrong_clocks;
