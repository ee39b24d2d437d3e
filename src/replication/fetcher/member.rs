//! A partition that is fetched from a leader. It passes between its target and the quiet lane.

use std::sync::Arc;

use crate::partition::Partition;
use ottla_types::Monotonic;

pub(super) struct Member {
    pub(super) partition: Arc<Partition>,
    /// The time when it last had new records, or was added.
    pub(super) active_at: Monotonic,
    /// True if there is still much to fetch.
    pub(super) catches_up: bool,
}
