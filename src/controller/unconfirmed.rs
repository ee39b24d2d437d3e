//! The leader epochs that wait for the next request to the active controller (`confirmations`).

use std::collections::BTreeMap;

use futures::FutureExt;
use futures::future::Shared;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use ottla_types::{LeaderEpoch, TopicIdPartition};

pub(super) type Leadership = (TopicIdPartition, LeaderEpoch);

/// It fails if its sender is dropped.
type Confirmation = Shared<oneshot::Receiver<()>>;

#[derive(Default)]
pub(super) struct Unconfirmed {
    waiting: Mutex<BTreeMap<Leadership, (oneshot::Sender<()>, Confirmation)>>,
    added: Notify,
}

impl Unconfirmed {
    pub(super) fn add(&self, leadership: Leadership) -> Confirmation {
        let mut waiting = self.waiting.lock();
        if waiting.is_empty() {
            self.added.notify_one();
        }
        let (_, confirmation) = waiting.entry(leadership).or_insert_with(|| {
            let (sender, receiver) = oneshot::channel();
            (sender, receiver.shared())
        });
        confirmation.clone()
    }

    /// Takes all, as soon as there are any.
    pub(super) async fn take(&self) -> (Vec<Leadership>, Vec<oneshot::Sender<()>>) {
        self.added.notified().await;
        let waiting = std::mem::take(&mut *self.waiting.lock());
        waiting.into_iter().map(|(leadership, (sender, _))| (leadership, sender)).unzip()
    }
}
