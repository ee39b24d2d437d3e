//! Checks that the cluster soon has a controller that works although nobody can connect to the last one,
//! in runs where nothing else fails.

use std::sync::Arc;
use std::time::Duration;

use ottla_types::NodeId;

use crate::world::machine::Machine;

/// The longest time for which the others may be without a controller, or out of service.
const SOON: Duration = Duration::from_secs(4);

/// The last time when all was well.
#[derive(Debug, Default)]
pub struct Successor {
    well: Duration,
}

impl Successor {
    /// Checks all nodes while nobody can connect to one of them.
    ///
    /// # Errors
    /// The others have had no working controller for too long.
    pub fn look(&mut self, machines: &[Arc<Machine>], now: Duration) -> Result<(), String> {
        let (walled, others): (Vec<_>, Vec<_>) =
            machines.iter().partition(|machine| machine.links.is_walled(&machine.name));
        let works = |machine: &&Arc<Machine>| {
            let Some(server) = machine.server() else { return false };
            let image = server.controller().metadata().image();
            let is_out = |id: i32| image.broker(NodeId(id)).is_some_and(|broker| broker.fenced);
            server.controller().is_active() && !others.iter().any(|other| is_out(other.id))
        };
        if walled.is_empty() || others.iter().any(works) {
            self.well = now;
        } else if now > self.well + SOON {
            let name = &walled[0].name;
            return Err(format!(
                "nobody can connect to {name}, and for {SOON:?} no controller serves the others"
            ));
        }
        Ok(())
    }
}
