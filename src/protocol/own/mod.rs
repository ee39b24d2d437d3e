//! Ottla's own APIs, one file each, with keys from 10000 on, and the names of its own topics. The APIs
//! are served on the brokers' listeners but not advertised; a client sends a version and learns from
//! the response whether it is known.
//!
//! - [`verify_logs`]: checks a broker's segments against their checksums
//! - [`describe_timeline`]: the events in the cluster, with their causes
//! - [`describe_activity`]: a broker's recent throughput
//! - [`search_records`]: searches a part of a log on its leader
//! - [`alter_schemas`]: changes the schema registry on the leader of `_schemas`
//! - [`describe_mirrors`]: how far the mirrors of other clusters are; [`alter_mirrors`]: starts, promotes, stops
//! - [`verify_mirror`]: compares a mirrored partition with its source, on its leader
//! - [`describe_share_partitions`]: what a share group has in flight
//! - [`describe_sleepers`]: its records that wait for a time; [`alter_sleepers`]: wakes or cancels them
//! - [`acknowledge_receipts`]: acknowledges leased records, without a share session
//! - [`remote_log_metadata`]: a leader reads and changes the list of its partition's objects
//! - [`describe_remote_logs`]: what of a log lies in remote storage; [`verify_remote_log`]: checks one object there
//! - [`restore_cluster`]: an empty cluster takes what a lost one has left there
//! - [`confirm_leadership`]: a broker asks another which partitions it still leads
//! - [`append_audit_events`]: a node hands its audit events to the leader of their topic
//! - [`fingerprint`]: no API, but a field that followers add to Fetch; [`removed_tombstones`]: one in its response;
//!   [`compaction_basis`]: one in both; [`offset_lookups`]: those in ListOffsets

pub mod acknowledge_receipts;
pub mod alter_mirrors;
pub mod alter_schemas;
pub mod alter_sleepers;
pub mod append_audit_events;
pub mod compaction_basis;
pub mod confirm_leadership;
pub mod describe_activity;
pub mod describe_mirrors;
pub mod describe_remote_logs;
pub mod describe_share_partitions;
pub mod describe_sleepers;
pub mod describe_timeline;
pub mod fingerprint;
pub mod offset_lookups;
pub mod remote_log_metadata;
pub mod removed_tombstones;
pub mod restore_cluster;
pub mod search_records;
pub mod verify_logs;
pub mod verify_mirror;
pub mod verify_remote_log;

/// The topic that is the audit log.
pub const AUDIT: &str = "__ottla_audit";

/// The topic that keeps the rebalances of groups.
pub const GROUP_HISTORY: &str = "__ottla_group_history";

/// The topic that stores the schema registry. It is an ordinary topic: other registries may write to
/// it, too.
pub const SCHEMAS: &str = "_schemas";
