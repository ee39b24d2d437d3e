//! Checks that no live broker is fenced, in runs where nothing fails but short pauses of processes,
//! slow disks, long distances and wall clocks that jump.

use std::collections::BTreeSet;

use ottla_metadata::Image;
use ottla_types::NodeId;

/// The brokers that have been in service.
#[derive(Debug, Default)]
pub struct Fencings {
    served: BTreeSet<NodeId>,
}

impl Fencings {
    /// Checks newer metadata.
    ///
    /// # Errors
    /// A broker has been fenced.
    pub fn look(&mut self, image: &Image) -> Result<(), String> {
        for broker in image.brokers.values() {
            if !broker.fenced {
                self.served.insert(broker.node_id);
            } else if self.served.contains(&broker.node_id) {
                return Err(format!("broker {} lives, and was fenced", broker.node_id));
            }
        }
        Ok(())
    }
}
