//! The node's clock, checked against the other nodes' wherever time gives up data.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use ottla_controller::Controller;
use ottla_types::{Clock, Monotonic, TimestampMs};

/// The clock of everything in a running node.
#[derive(Debug)]
pub struct ClusterClock {
    own: Arc<dyn Clock>,
    /// The data directories are opened first, and the controller has this clock too.
    controller: OnceLock<Weak<Controller>>,
    /// True once the cluster's time was known. It spares each append the question.
    has_compared: AtomicBool,
}

impl ClusterClock {
    pub fn new(own: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { own, controller: OnceLock::new(), has_compared: AtomicBool::new(false) })
    }

    /// Until this is called nothing expires.
    pub fn compare_through(&self, controller: &Arc<Controller>) {
        self.controller.get_or_init(|| Arc::downgrade(controller));
    }

    fn controller(&self) -> Option<Arc<Controller>> {
        self.controller.get()?.upgrade()
    }
}

impl Clock for ClusterClock {
    fn monotonic(&self) -> Monotonic {
        self.own.monotonic()
    }

    fn wall(&self) -> TimestampMs {
        self.own.wall()
    }

    fn expiry_time(&self) -> Option<TimestampMs> {
        Some(self.controller()?.retention_time()).filter(|time| time.0 > 0)
    }

    fn stamp_time(&self) -> TimestampMs {
        let Some(controller) = self.controller() else { return self.own.wall() };
        if self.has_compared.load(Ordering::Relaxed) {
            return controller.stamp_time();
        }
        if self.expiry_time().is_some() {
            self.has_compared.store(true, Ordering::Relaxed);
            return controller.stamp_time();
        }
        // A broker serves before its first comparison, but not before it has seen its registration.
        controller.metadata().image().timeline.newest_time().max(controller.stamp_time())
    }
}
