//! The settings of `__ottla_audit`.

/// Each is set, so that no default of the cluster removes events or keeps them out.
pub const SETTINGS: [(&str, &str); 10] = [
    ("cleanup.policy", "delete"),
    ("compression.type", "producer"),
    // A node forgets an event once it is acknowledged.
    ("flush.messages", "1"),
    ("max.message.bytes", "1048588"),
    ("message.timestamp.type", "LogAppendTime"),
    ("remote.storage.enable", "false"),
    ("retention.bytes", "-1"),
    ("segment.bytes", "104857600"),
    ("segment.ms", "86400000"),
    ("unclean.leader.election.enable", "false"),
];

/// What clients may set freely: the throttles of a reassignment, and a minimum that loses nothing.
pub const CHANGEABLE: [&str; 3] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "min.insync.replicas",
];

pub const RETENTION: &str = "retention.ms";

/// 90 days.
pub const DEFAULT_RETENTION_MS: i64 = 7_776_000_000;
