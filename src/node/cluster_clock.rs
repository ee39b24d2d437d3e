//! The node's clock, checked against the other nodes' wherever time gives up data.

use std::sync::{Arc, OnceLock, Weak};

use ottla_controller::Controller;
use ottla_types::{Clock, Monotonic, TimestampMs};

/// The clock of everything in a running node.
#[derive(Debug)]
pub struct ClusterClock {
    own: Arc<dyn Clock>,
    /// The data directories are opened first, and the controller has this clock too.
    controller: OnceLock<Weak<Controller>>,
}

impl ClusterClock {
    pub fn new(own: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { own, controller: OnceLock::new() })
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

    fn uptime(&self) -> Monotonic {
        self.own.uptime()
    }

    fn expiry_time(&self) -> Option<TimestampMs> {
        Some(self.controller()?.retention_time()).filter(|time| time.0 > 0)
    }

    fn stamp_time(&self) -> TimestampMs {
        self.controller().map_or_else(|| self.own.wall(), |controller| controller.stamp_time())
    }
}
