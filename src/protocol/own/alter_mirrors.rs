//! AlterMirrors (key 10007), version 0: starts a mirror, promotes its topics, or stops it. Any broker
//! takes the request, looks at the source, and asks the controller.

use bytes::Bytes;
use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

/// Starts a mirror, or gives one a new connection and more patterns.
pub const START: i8 = 0;
/// Begins a promotion if everything is ready for it, and tells how far it is.
pub const PROMOTE: i8 = 1;
/// Forgets a source.
pub const STOP: i8 = 2;
/// Changes nothing, and tells which topics and partitions only the sources have. 0.3.0 refuses it.
pub const COMPARE: i8 = 3;
/// As [`START`], and the ACLs, quotas and users follow the source. 0.3.0 refuses this and the next ones.
pub const START_STANDBY: i8 = 4;
/// As [`START`], and the topics that the source has promoted become read-only here. Tells where they part from it.
pub const REVERSE: i8 = 5;
/// Both of these.
pub const REVERSE_STANDBY: i8 = 6;
/// Drops the records of reversed partitions that only this cluster has.
pub const TRUNCATE: i8 = 7;
/// Changes nothing, and tells this cluster's users to its standby.
pub const USERS: i8 = 8;

message! {
    /// Asks for a change.
    pub request AlterMirrorsRequest: ApiKey::AlterMirrors, (0..=0, flexible 0) => AlterMirrorsResponse {
        /// [`START`], or another of those constants.
        action: i8 [0..];
        /// True to change nothing.
        validate_only: bool [0..];
        /// To start: the source's addresses. Otherwise its addresses or its cluster id; null: all
        /// sources for a promotion, the only one to stop.
        source: Option<Str> [0..];
        /// To start: a client's settings for the source. They have secrets.
        properties: Vec<MirrorEntry> [0..];
        /// To start: the contents of the files that the settings name.
        files: Vec<MirrorEntry> [0..];
        /// Names in which `*` stands for any characters. Except for a start, empty means all.
        topics: Vec<Str> [0..];
        excluded_topics: Vec<Str> [0..];
        groups: Vec<Str> [0..];
        excluded_groups: Vec<Str> [0..];
        /// To start: of the topics here; -1: this cluster's default.
        replication_factor: i16 [0..] = -1;
        /// To promote without waiting for what is missing. To reverse: to remove what the source lacks, unsaved.
        is_forced: bool [0..];
        /// To truncate: those that a reversal has told, once their records are saved.
        tails: Vec<DivergentTail> [0.., tag 0];
    }

    /// The end of a reversed partition, which its source does not have.
    pub struct DivergentTail {
        topic: Str [0..];
        topic_id: Uuid [0..];
        partition: i32 [0..];
        leader_epoch: i32 [0..];
        /// The two logs are the same below this offset.
        common_offset: i64 [0..];
        /// The first offset to save. It is lower if the source has deleted the records that would show the common one.
        start_offset: i64 [0..];
        end_offset: i64 [0..];
        /// The transactions that are open at the common offset, and that the source has aborted.
        aborted: Vec<AbortedAtSource> [0..];
        /// The producers whose open transactions are committed. The partition became read-only before their markers.
        committing: Vec<i64> [0..];
    }

    /// A transaction that may be committed here.
    pub struct AbortedAtSource {
        producer_id: i64 [0..];
        first_offset: i64 [0..];
    }

    /// A setting, or a file.
    pub struct MirrorEntry {
        name: Str [0..];
        value: Bytes [0..];
    }

    /// The outcome.
    pub message AlterMirrorsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        /// The source that was started or stopped.
        source_cluster_id: Str [0..];
        /// The topics that the change is about.
        topics: Vec<AlteredMirroredTopic> [0..];
        /// After a start: the source's groups that match the patterns.
        groups: Vec<Str> [0..];
        /// What the user should know, a sentence each.
        warnings: Vec<Str> [0..];
        /// After a start: what the source has and this cluster does not get, a sentence each.
        not_taken_along: Vec<Str> [0..];
        /// Of a promotion. 0: something is missing; 1: it could begin; 2: it is under way; 3: it is done.
        progress: i8 [0..];
        /// What a promotion waits for; if it is forced, what it leaves behind or aborts. After a comparison:
        /// the differences.
        missing: Vec<MissingForPromotion> [0..];
        /// After a reversal: the partitions that wait for their truncation.
        tails: Vec<DivergentTail> [0.., tag 0];
        /// The users' credentials for SCRAM, as metadata records, by the users' names.
        users: Vec<MirrorEntry> [0.., tag 1];
    }

    /// A topic that a change is about.
    pub struct AlteredMirroredTopic {
        name: Str [0..];
        partitions: i32 [0..];
        /// True if a start creates it.
        is_new: bool [0..];
        /// The settings that a start gives it, as `key=value`.
        configs: Vec<Str> [0..];
    }

    /// Something that a promotion lacks.
    pub struct MissingForPromotion {
        sentence: Str [0..];
        /// True if waiting does not help.
        is_lasting: bool [0..];
    }
}
