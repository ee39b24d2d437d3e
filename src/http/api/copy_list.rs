//! The copies of topics that this node is making or has made lately.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::error::ApiError;
use ottla_client::copying::Copying;
use ottla_types::{TopicId, watch};

/// The most copies that run at the same time on one node.
const MAX_RUNNING: usize = 4;
/// The most copies that are remembered.
const MAX_KNOWN: usize = 50;

/// The state of a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum CopyStatus {
    Running,
    Done,
    /// A user stopped it.
    Stopped,
    /// The reason why it failed.
    Failed(String),
}

/// A copy made by this node.
#[derive(Debug)]
pub(super) struct OneCopy {
    pub copying: Copying,
    /// The id of the new topic, because another topic may get its name later.
    pub target: TopicId,
    /// The settings of the topic that is copied.
    pub own_configs: Arc<BTreeMap<String, String>>,
    pub(super) is_unwanted: watch::Sender<bool>,
    pub(super) status: watch::Sender<CopyStatus>,
}

/// The copies, by the names of the new topics.
#[derive(Debug, Default)]
pub(crate) struct Copies(Mutex<BTreeMap<String, Arc<OneCopy>>>);

impl Copies {
    /// The copy to the topic with this name.
    pub(super) fn find(&self, to: &str) -> Option<Arc<OneCopy>> {
        self.0.lock().get(to).cloned()
    }

    /// Fails if too many copies are running.
    pub(super) fn check_room(&self) -> Result<(), ApiError> {
        let copies = self.0.lock();
        let running = copies.values().filter(|it| it.status() == CopyStatus::Running).count();
        if running < MAX_RUNNING {
            return Ok(());
        }
        Err(ApiError::new(
            axum::http::StatusCode::SERVICE_UNAVAILABLE,
            "TOO_MANY_COPIES",
            format!("this node is making {running} copies: wait for one, or ask another node"),
        ))
    }

    pub(super) fn add(&self, copy: Arc<OneCopy>) {
        let mut copies = self.0.lock();
        if copies.len() >= MAX_KNOWN {
            copies.retain(|_, it| it.status() == CopyStatus::Running);
        }
        copies.insert(copy.copying.copied().to.as_str().to_owned(), copy);
    }
}

impl OneCopy {
    pub(super) fn status(&self) -> CopyStatus {
        self.status.borrow().clone()
    }

    /// Stops the copy, and waits until it has ended.
    pub(super) async fn stop(&self) {
        self.is_unwanted.send_replace(true);
        // An error means that it has already ended.
        let _ = self.status.subscribe().wait_for(|it| *it != CopyStatus::Running).await;
    }
}
