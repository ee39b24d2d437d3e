//! The settings of `__ottla_audit`. Its retention is a key of the brokers' files, which no client can set.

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
    UNCLEAN_ELECTION,
];

/// The controller goes by the stored value of this one.
pub const UNCLEAN_ELECTION: (&str, &str) = ("unclean.leader.election.enable", "false");

/// What clients may set: the throttles of a reassignment, and the minimum that the controller goes by too.
pub const CHANGEABLE: [&str; 3] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "min.insync.replicas",
];
