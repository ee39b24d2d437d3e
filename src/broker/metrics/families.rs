//! Every metric, as `docs/metrics.md` lists them. The sum of a metric over all nodes is the
//! cluster's value, unless its help says otherwise.

/// The type of a family's samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// It only rises, except at restarts.
    Counter,
    /// The present value.
    Gauge,
    /// Durations in buckets.
    Histogram,
}

/// Samples that differ only in their labels.
#[derive(Debug)]
pub(super) struct Family {
    pub name: &'static str,
    pub kind: Kind,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

macro_rules! families {
    ($($constant:ident $kind:ident $name:literal [$($label:literal),*] $help:literal;)*) => {
        $(pub(super) static $constant: Family =
            Family { name: $name, kind: Kind::$kind, labels: &[$($label),*], help: $help };)*

        /// Every family, in the order of the documentation.
        #[cfg(test)]
        pub(in crate::metrics) static ALL: &[&Family] = &[$(&$constant),*];
    };
}
pub(super) use families;

families! {
    BUILD_INFO Gauge "ottla_build_info" ["version"] "Always 1; the version is the label.";
    NODE_READY Gauge "ottla_node_ready" [] "1 if the node is ready, as /readyz reports it, else 0.";
    CONNECTIONS Gauge "ottla_connections" [] "Connections to the listeners of the Kafka protocol.";
    CONNECTIONS_ACCEPTED Counter "ottla_connections_accepted_total" [] "Connections taken since the node started.";
    QUEUED_RESPONSE_BYTES Gauge "ottla_queued_response_bytes" [] "Memory that holds large responses until their clients read them (ottla.queued.max.response.bytes).";
    SLOW_READERS_CLOSED Counter "ottla_slow_readers_closed_total" [] "Connections closed because their clients read large responses too slowly while that memory was full.";
    CERTIFICATE_EXPIRES Gauge "ottla_certificate_expires_seconds" ["listener"] "When the first certificate of a listener with TLS expires, in seconds since the epoch.";
    CPU_SECONDS Counter "process_cpu_seconds_total" [] "CPU time of the process in seconds.";
    RESIDENT_BYTES Gauge "process_resident_memory_bytes" [] "Memory of the process that is in RAM.";
    VIRTUAL_BYTES Gauge "process_virtual_memory_bytes" [] "Address space of the process.";
    OPEN_FILES Gauge "process_open_fds" [] "Open files and connections of the process.";
    MAX_OPEN_FILES Gauge "process_max_fds" [] "How many files and connections the process may have open.";
    START_TIME Gauge "process_start_time_seconds" [] "When the process started, in seconds since the epoch.";

    CONTROLLER_ACTIVE Gauge "ottla_controller_active" [] "1 on the active controller, else 0; the sum is 1 in a healthy cluster.";
    BROKERS Gauge "ottla_brokers" ["state"] "Registered brokers by state (active, fenced, stopping), told by the active controller; 0 elsewhere.";
    TOPICS Gauge "ottla_topics" [] "Topics, told by the active controller; 0 elsewhere.";
    PARTITIONS Gauge "ottla_partitions" [] "Partitions, told by the active controller; 0 elsewhere.";
    OFFLINE Gauge "ottla_partitions_offline" [] "Partitions without a leader, told by the active controller; 0 elsewhere.";
    NOT_PREFERRED Gauge "ottla_partitions_not_preferred" [] "Partitions led by another replica than the preferred one, told by the active controller; 0 elsewhere.";
    ELECTIONS Counter "ottla_leader_elections_total" ["cause"] "Leaders that this node elected as the active controller, by cause.";
    ISR_SHRINKS Counter "ottla_isr_shrinks_total" ["cause"] "Times that replicas left an ISR, counted by the active controller, by cause.";
    ISR_EXPANDS Counter "ottla_isr_expands_total" ["cause"] "Times that replicas joined an ISR, counted by the active controller, by cause.";
    METADATA_AGE Gauge "ottla_metadata_age_seconds" [] "Time since this node was or heard an active controller: so old is all that it says about the cluster.";
    CLOCK_OFFSET Gauge "ottla_clock_offset_seconds" [] "How far this node's clock is ahead of the active controller's; negative if it is behind. They are compared every 10 seconds.";
    RAFT_TERM Gauge "ottla_raft_term" [] "The term of the metadata quorum as this node knows it; each election raises it.";
    RAFT_LOG_END Gauge "ottla_raft_log_end_offset" [] "One past the last entry of this node's metadata log.";
    RAFT_UNCOMMITTED Gauge "ottla_raft_uncommitted_entries" [] "Entries that the quorum's leader has and no majority yet (commit lag); 0 elsewhere.";
    RAFT_UNAPPLIED Gauge "ottla_raft_unapplied_entries" [] "Entries of this node's metadata log that its metadata does not hold yet (apply lag).";
    RAFT_MEMBER_LAG Gauge "ottla_raft_member_lag_entries" ["node"] "Entries that a member of the quorum lacks, as its leader knows it.";

    REPLICAS Gauge "ottla_replicas" ["role"] "Replicas on this node by role: leader, follower, other (just elected, or not yet told).";
    UNDER_REPLICATED Gauge "ottla_partitions_under_replicated" [] "Partitions led here with fewer replicas in sync than assigned.";
    UNDER_MIN_ISR Gauge "ottla_partitions_under_min_isr" [] "Partitions led here with fewer replicas in sync than min.insync.replicas: acks=all is refused.";
    AT_MIN_ISR Gauge "ottla_partitions_at_min_isr" [] "Partitions led here with as many replicas in sync as min.insync.replicas, and fewer than assigned: one more failure stops acks=all.";
    FOLLOWER_LAG Gauge "ottla_follower_lag_records" ["follower"] "The most records that a follower lacks of a partition led here, by the follower's node id.";
    FOLLOWER_LAG_SECONDS Gauge "ottla_follower_lag_seconds" ["follower"] "The longest time for which a follower has not had all of a partition led here.";
    HIGH_WATERMARK Gauge "ottla_partition_high_watermark" ["topic", "partition"] "One past the last committed record of a partition led here.";
    PARTITION_SIZE Gauge "ottla_partition_size_bytes" ["topic", "partition"] "Size of this node's log of a partition.";

    PRODUCED_BYTES Counter "ottla_topic_produced_bytes_total" ["topic"] "Bytes that producers brought, as they are stored.";
    PRODUCED_RECORDS Counter "ottla_topic_produced_records_total" ["topic"] "Records that producers brought.";
    CONSUMED_BYTES Counter "ottla_topic_consumed_bytes_total" ["topic"] "Bytes that consumers fetched.";
    REPLICATED_BYTES Counter "ottla_topic_replicated_bytes_total" ["topic", "direction"] "Bytes between replicas: out of leaders here, in to followers here.";

    DIRECTORY_ONLINE Gauge "ottla_log_directory_online" ["directory"] "1 if the data directory works, 0 if it has failed.";
    DIRECTORY_FULL Gauge "ottla_log_directory_full" ["directory"] "1 if the data directory has no disk space for records, else 0.";
    DIRECTORY_CORDONED Gauge "ottla_log_directory_cordoned" ["directory"] "1 if the data directory gets no new replicas, else 0.";
    DIRECTORY_SIZE Gauge "ottla_log_directory_size_bytes" ["directory"] "Size of all logs in the data directory.";
    DIRECTORY_FREE Gauge "ottla_log_directory_free_bytes" ["directory"] "Free space on the data directory's file system.";
    SEGMENTS Gauge "ottla_log_segments" ["directory"] "Segments in the data directory.";
    SYNC_SECONDS Histogram "ottla_log_sync_duration_seconds" ["directory"] "How long it took to sync a segment to the disk.";

    REQUESTS Counter "ottla_requests_total" ["api"] "Requests handled.";
    REQUEST_ERRORS Counter "ottla_request_errors_total" ["api", "error"] "Error codes in answers; one answer may hold several, such as one for each partition.";
    REQUEST_SECONDS Histogram "ottla_request_duration_seconds" ["api", "phase"] "Time that requests spent in each phase: handling, waiting (of those whose response was not ready at once), sending.";
    REQUESTS_WAITING Gauge "ottla_requests_waiting" ["api"] "Requests that are handled and wait for their answers, such as fetches for records (Kafka's purgatory).";
    THROTTLED_REQUESTS Counter "ottla_throttled_requests_total" ["quota"] "Requests after which a client had to pause, as it was over that quota.";
    THROTTLED_CLIENTS Gauge "ottla_throttled_clients" ["quota"] "Clients that had to pause within the last 5 minutes, 100 at most in all. The log names them.";
    AUDIT_QUEUED Gauge "ottla_audit_queued_events" [] "Audit events that wait on this node for their topic.";
    AUDIT_DROPPED Counter "ottla_audit_dropped_events_total" [] "Audit events that did not fit into this node's queue. A gap event counts them.";

    GROUPS Gauge "ottla_groups" ["state"] "Groups coordinated here, by state.";
    REBALANCES Counter "ottla_group_rebalances_total" ["cause"] "Rebalances of groups coordinated here, by cause.";
    COMMITTED Gauge "ottla_group_committed_offset" ["group", "topic", "partition"] "What a group coordinated here has committed: the next offset that it reads.";
    GROUP_LAG Gauge "ottla_group_lag_records" ["group", "topic", "partition"] "Records that a group coordinated here has yet to read; of partitions without a replica here, by what their leaders last told: they are asked every 5 seconds.";
    GROUP_LAG_SECONDS Gauge "ottla_group_lag_seconds" ["group", "topic", "partition"] "The age of the first record that a group coordinated here has yet to read, by its timestamp; 0 if there is none. Leaders are asked for it every 10 seconds.";

    TRANSACTIONS Gauge "ottla_transactions" ["state"] "Transactional ids coordinated here, by the state of their last transaction.";
    OLDEST_TRANSACTION Gauge "ottla_oldest_transaction_seconds" [] "How long the oldest transaction coordinated here has been open; 0 if none is. read_committed consumers wait for it.";

    SHARE_LAG Gauge "ottla_share_lag_records" ["group", "topic", "partition"] "Records that a share group has not finished yet, those in flight too, but not delayed ones. The broker that keeps the state of the share partition tells it, also while no member runs.";
    SHARE_SLEEPING Gauge "ottla_share_sleeping_records" ["group", "topic", "partition"] "Records whose delay or back-off is not over, where there are any. The same broker tells it. Of very many, some count here until their neighbours are due too.";
    SHARE_LOST Gauge "ottla_share_lost_records" ["group", "topic", "partition"] "Records that retention or compaction removed while they were delayed, since the group's offsets were last set, where there are any. The same broker tells it.";
    SHARE_IN_FLIGHT Gauge "ottla_share_in_flight_records" ["group", "topic", "partition"] "Records of a partition led here that members of a share group hold.";
    SHARE_RETRYING Gauge "ottla_share_retrying_records" ["group", "topic", "partition"] "Records of a partition led here whose first delivery to a share group has failed: they wait, or are held again.";
    SHARE_SESSIONS Gauge "ottla_share_sessions" [] "Members of share groups that fetch here; group.share.max.share.sessions is the limit.";
    SHARE_DELIVERIES Counter "ottla_share_delivered_records_total" [] "Records that were given to members of share groups; each delivery counts.";
    SHARE_OUTCOMES Counter "ottla_share_outcomes_total" ["outcome"] "What became of delivered records: accepted, released, rejected, renewed, or expired when the lock's time was over.";
    SHARE_DEAD_LETTERS Counter "ottla_share_dead_letters_total" [] "Dead letters that were written for partitions led here.";
    SHARE_SLEEPERS Counter "ottla_share_sleepers_total" ["cause"] "Records of partitions led here that were delayed: by their delay header, or by a backoff after a failed delivery.";
    SHARE_DROPPED_SLEEPERS Counter "ottla_share_dropped_sleepers_total" ["cause"] "Delayed records that are never delivered: lost to retention or compaction, or cancelled by a user.";
    SHARE_BAD_DELAYS Counter "ottla_share_bad_delays_total" [] "Records that were delivered at once, because their delay header is faulty.";

    MIRROR_LAG Gauge "ottla_mirror_lag_records" ["topic"] "Offsets of a mirrored topic that its source has and this cluster lacks, in the partitions led here, by what the source last told.";
    MIRROR_LAG_SECONDS Gauge "ottla_mirror_lag_seconds" ["topic"] "The longest time by which a mirrored partition led here is behind its source. It grows while the source is silent.";
    MIRROR_HALTED Gauge "ottla_mirror_halted_partitions" [] "Mirrored partitions led here that take no more records: the source has other ones, or some that cannot be stored.";
    MIRROR_WAITING Gauge "ottla_mirror_waiting_partitions" [] "Mirrored partitions led here that get no records for a reason that may pass, such as a source that cannot be reached.";
    MIRROR_UNMIRRORED Gauge "ottla_mirror_unmirrored_topics" ["source"] "Topics of a source, by its cluster id, that are not mirrored here: no pattern matches them, or they cannot be created. One broker reports them.";
    MIRROR_STANDBY_STALE Gauge "ottla_mirror_standby_stale" [] "1 while this cluster, as a standby, cannot copy some of its source's ACLs, quotas, users or group configs. One broker reports it.";

    REMOTE_REQUESTS Counter "ottla_remote_requests_total" ["kind"] "Requests to the store, as stores bill them: put (each step of an upload), get, head, list, delete. Each attempt counts.";
    REMOTE_FAILURES Counter "ottla_remote_failed_requests_total" [] "Those that failed, also if the next attempt succeeded.";
    REMOTE_TRANSFERRED Counter "ottla_remote_transferred_bytes_total" ["direction"] "Bytes up to the store, and down from it.";
    REMOTE_CACHE Gauge "ottla_remote_cache_bytes" [] "Disk that holds records from the store (ottla.remote.cache.bytes).";
    REMOTE_TROUBLED Gauge "ottla_remote_troubled_partitions" [] "Tiered partitions led here whose copying, deleting or reading fails, or whose objects lack records.";
    REMOTE_MANIFEST_AGE Gauge "ottla_remote_manifest_age_seconds" [] "The time since the manifest for a restore was last written. Only the broker that writes it reports it.";
    REMOTE_OBJECTS Gauge "ottla_remote_objects" ["topic"] "Objects with the records of the partitions led here.";
    REMOTE_BYTES Gauge "ottla_remote_size_bytes" ["topic"] "Size of those objects.";
    REMOTE_COPY_LAG Gauge "ottla_remote_copy_lag_segments" ["topic"] "Sealed segments of the partitions led here that are not in the store yet. They stay on the brokers' disks.";
    REMOTE_COPY_LAG_BYTES Gauge "ottla_remote_copy_lag_bytes" ["topic"] "Size of those segments.";
    REMOTE_DELETE_LAG Gauge "ottla_remote_delete_lag_objects" ["topic"] "Objects of the partitions led here that wait for their deletion.";
    REMOTE_DELETE_LAG_BYTES Gauge "ottla_remote_delete_lag_bytes" ["topic"] "Size of those objects.";

    LEFT_OUT Gauge "ottla_metrics_left_out" [] "Samples that this page had no room for: a family has 20,000 at most.";
}
