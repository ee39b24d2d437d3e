//! Mirrors of other clusters. The requests are Ottla's own.
//!
//! - `changes`: starts a mirror, promotes its topics, stops it
//! - `comparison`: compares partitions with the source's; `compacted`: does so before a promotion
//! - `reversal`: lets a former primary follow its standby, and saves what only it has
//! - `status`: how far the mirrors are, merged from all brokers

mod changes;
mod compacted;
mod comparison;
mod reversal;
mod status;

pub use changes::{
    MirrorStart, Missing, Promotion, PromotionProgress, PromotionReport, StartedMirror,
    StartedTopic,
};
pub use compacted::CompactedEnds;
pub use comparison::{Outcome, Tally};
pub use reversal::{ReverseOptions, SavedTail};
pub use status::{
    GroupState, GroupStatus, MirrorStatus, PartitionStatus, Phase, SourceStatus, TopicStatus,
};

use ottla_protocol::codec::Str;

/// The only version of the requests, which are not advertised.
const VERSION: i16 = 0;

fn strings(list: &[Str]) -> Vec<String> {
    list.iter().map(ToString::to_string).collect()
}
