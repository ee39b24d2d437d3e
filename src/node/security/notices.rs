//! This node's notices of access in the cluster's timeline: whom it refused something, and whose
//! certificate expires soon. The log has it, too.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_controller::machine::{AlterAccess, Command};
use ottla_controller::{Controller, Submitter};
use ottla_types::{Clock, NodeId};

/// The time between two deliveries.
const INTERVAL: Duration = Duration::from_secs(10);
/// The most sentences in one delivery. Clients bring them about, so there is a limit; the others stand in
/// the log only.
const MOST: usize = 10;

pub struct Notices {
    node_id: NodeId,
    waiting: Mutex<Vec<String>>,
}

impl Notices {
    pub fn new(node_id: NodeId) -> Notices {
        Notices { node_id, waiting: Mutex::default() }
    }

    pub fn post(&self, text: &str) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < MOST {
            waiting.push(format!("{text}, says node {}", self.node_id));
        }
    }

    /// The sentences that are not delivered yet.
    #[cfg(any(test, feature = "testing"))]
    pub fn waiting(&self) -> Vec<String> {
        self.waiting.lock().clone()
    }

    /// Delivers the sentences until the node stops.
    pub async fn deliver(self: Arc<Self>, controller: Arc<Controller>, clock: Arc<dyn Clock>) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let texts = std::mem::take(&mut *self.waiting.lock());
            if texts.is_empty() {
                continue;
            }
            let command = Command::AlterAccess(AlterAccess::Notices(texts));
            let deadline = clock.monotonic().plus(INTERVAL);
            // Without a controller, or in a cluster that has not been upgraded, the log has to do.
            let _ = controller.submit(command, Submitter::internal(deadline)).await;
        }
    }
}
