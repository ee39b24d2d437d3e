//! What the source, the clients and the checks of a move share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::plan::MirrorPlan;
use super::progress::Progress;
use super::source::{GroupOffsets, Source};

/// The time between two looks of a client that waits for its turn.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub struct Scene {
    pub plan: MirrorPlan,
    pub source: Arc<Mutex<Source>>,
    pub progress: Mutex<Progress>,
    pub operator: Mutex<OperatorState>,
    /// The offsets that each group was last seen to have here.
    pub fetched_offsets: Mutex<BTreeMap<&'static str, GroupOffsets>>,
}

#[derive(Debug, Default)]
pub struct OperatorState {
    /// The last reason why it could not go on.
    pub waits_for: String,
    pub has_promoted: bool,
    /// The topics that were not mirrored yet at a forced promotion. A later `mirror start` may bring them.
    pub late_topics: Vec<&'static str>,
    pub has_verified: bool,
}

impl Scene {
    /// Waits until `is_so`. The run's own limits end a wait that is too long.
    pub async fn until(&self, is_so: impl Fn(&Scene) -> bool) {
        while !is_so(self) {
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}
