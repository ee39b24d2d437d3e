//! DescribeMirrors (key 10006), version 0: the mirrors as one broker sees them. Each broker knows only
//! the partitions that it leads, and only the driver knows the groups.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for the mirrors.
    pub request DescribeMirrorsRequest: ApiKey::DescribeMirrors, (0..=0, flexible 0) => DescribeMirrorsResponse {
        /// True to leave out topics, groups and findings.
        sources_only: bool [0..];
    }

    /// The mirrors.
    pub message DescribeMirrorsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The version of the metadata from which the broker answers.
        metadata_version: i64 [0..];
        /// The broker that follows the sources' topics and groups; -1: none.
        driver_id: i32 [0..] = -1;
        sources: Vec<DescribedSource> [0..];
        /// The topics that are mirrored, or were.
        topics: Vec<DescribedMirroredTopic> [0..];
    }

    /// One source cluster.
    pub struct DescribedSource {
        cluster_id: Str [0..];
        bootstrap_servers: Str [0..];
        topic_patterns: Vec<Str> [0..];
        excluded_topics: Vec<Str> [0..];
        group_patterns: Vec<Str> [0..];
        excluded_groups: Vec<Str> [0..];
        /// The time since the driver last had the source's answers; -1: never, or another broker is the
        /// driver.
        contact_age_ms: i64 [0..] = -1;
        /// What keeps the driver from following the source, a sentence each.
        problems: Vec<Str> [0..];
        /// What the source has and this cluster does not get, a sentence each.
        not_taken_along: Vec<Str> [0..];
        groups: Vec<DescribedMirroredGroup> [0..];
        /// Why the driver gave up the last promotion; null if it did not.
        last_resumption: Option<Str> [0..];
    }

    /// A group that has offsets in mirrored topics at the source.
    pub struct DescribedMirroredGroup {
        group_id: Str [0..];
        /// 0: its offsets are here; 1: some lie beyond the records that are here; 2: it is in use
        /// here, and left alone; 3: its offsets cannot be copied.
        state: i8 [0..];
        /// The number of mirrored partitions in which it has offsets.
        partitions: i32 [0..];
        /// True if it has members at the source.
        is_active_at_source: bool [0..];
        /// The reason for state 3, or a passing one for state 1.
        problem: Option<Str> [0..];
    }

    /// A topic that is mirrored, or was.
    pub struct DescribedMirroredTopic {
        name: Str [0..];
        source_cluster_id: Str [0..];
        /// 0: mirroring; 1: being promoted; 2: being promoted by force; 3: promoted.
        phase: i8 [0..];
        partition_count: i32 [0..];
        /// The partitions that the broker leads.
        partitions: Vec<DescribedMirroredPartition> [0..];
        /// Zero if the source does not tell, or the broker runs 0.3.0.
        source_topic_id: Uuid [0.., tag 0];
        /// How often the topic had changed its direction when it was last reversed in this cluster.
        turn: i32 [0.., tag 1];
    }

    /// A partition on its leader. -1 stands for what is not known.
    pub struct DescribedMirroredPartition {
        partition: i32 [0..];
        leader_epoch: i32 [0..] = -1;
        log_start_offset: i64 [0..] = -1;
        last_stable_offset: i64 [0..] = -1;
        high_watermark: i64 [0..] = -1;
        log_end_offset: i64 [0..] = -1;
        source_start_offset: i64 [0..] = -1;
        source_stable_offset: i64 [0..] = -1;
        source_end_offset: i64 [0..] = -1;
        /// The time by which the records here are behind the source's.
        behind_ms: i64 [0..] = -1;
        /// What keeps records from coming, or which ones never came.
        problem: Option<Str> [0..];
        /// True if no more records are fetched, because the two logs differ.
        is_halted: bool [0..];
        /// True if the leader has found its last batch at the source since it last connected.
        is_compared: bool [0..];
        /// The sealing for which the leader reports `mirrored_end`.
        seal: i64 [0..] = -1;
        /// Where the mirrored records end, once the partition is sealed or promoted.
        mirrored_end: i64 [0..] = -1;
        /// True if the leader takes records from producers.
        is_writable: bool [0..];
        /// The age of the source's offsets; -1: unknown.
        source_age_ms: i64 [0.., tag 0] = -1;
    }
}
