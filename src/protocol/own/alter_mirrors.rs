//! AlterMirrors (key 10007), version 0: starts a mirror, promotes its topics, or stops it. Any broker
//! takes the request, looks at the source, and asks the controller.

use bytes::Bytes;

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

message! {
    /// Asks for a change.
    pub request AlterMirrorsRequest: ApiKey::AlterMirrors, (0..=0, flexible 0) => AlterMirrorsResponse {
        /// [`START`], [`PROMOTE`], [`STOP`] or [`COMPARE`].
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
        /// To promote without waiting for what is missing.
        is_forced: bool [0..];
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
