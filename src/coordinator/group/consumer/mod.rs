//! The consumer protocol (KIP-848): the broker assigns partitions, and members reconcile in
//! heartbeats.
//!
//! - `state`, `apply`: a group, and how it applies records; `member`: a member;
//!   `subscription`: the topics of a group and its members
//! - `edit`: a change to one group; `epochs`: the epoch since which a member has had a partition
//! - `heartbeat`, `validate`: ConsumerGroupHeartbeat; `members`: the member that a request
//!   is from; `leave`: leaving members
//! - `target`: the group's epoch and the target assignment; `reconcile`: a member's way to it
//! - `regex`: subscriptions by regular expression
//! - `classic_members`: members of the classic protocol in such a group; `embedded`: their
//!   assignments as bytes; `migrate`: the change of groups between the protocols
//! - `describe`: descriptions for tools; `history`: the causes of rebalances

mod apply;
mod classic_members;
mod describe;
mod edit;
mod embedded;
pub(super) mod epochs;
mod heartbeat;
mod history;
mod leave;
mod member;
mod members;
mod migrate;
mod reconcile;
mod regex;
pub(super) mod state;
mod subscription;
mod target;
#[cfg(test)]
mod tests;
mod validate;

use std::sync::Arc;

pub(super) use apply::apply;
pub(super) use classic_members::{classic_heartbeat, classic_join, classic_leave, classic_sync};
pub(super) use heartbeat::heartbeat;
pub(super) use leave::{expire, loaded, remove};

use crate::group::draft::Draft;
use crate::group::offsets;
use crate::group::state::Note;
use ottla_metadata::Image;

/// Takes over new cluster metadata. Groups look at it only in their next heartbeat, where they
/// compare their topics once per version, so a change costs nothing here.
pub(super) fn metadata_changed(draft: &mut Draft<'_>, image: Arc<Image>) {
    offsets::topics_deleted(draft, &image);
    draft.note(Note::Image(image));
}

/// True if topics were created or deleted between two images. The cost grows with the number of
/// changes only.
pub(super) fn names_differ(old: &Image, new: &Image) -> bool {
    use imbl::ordmap::DiffItem;
    old.topics.diff(&new.topics).any(|change| !matches!(change, DiffItem::Update { .. }))
}
