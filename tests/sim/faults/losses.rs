//! Decides which machines may lose data. Records acknowledged with acks=all survive if fewer than
//! `min.insync.replicas` machines lose their unsynced writes; with `flush.messages=1`, even if all
//! do. So without that setting a second machine may lose something only once the first is in all
//! ISRs again.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_types::NodeId;

use crate::world::machine::Machine;

/// The machines whose data may be incomplete.
#[derive(Debug)]
pub struct Losses {
    /// True if every acknowledged record is on the disks of the ISR.
    flushed: bool,
    incomplete: BTreeSet<i32>,
}

impl Losses {
    pub fn new(flushed: bool) -> Self {
        Losses { flushed, incomplete: BTreeSet::new() }
    }

    /// True if that machine may lose its unsynced writes.
    pub fn may_lose(&self, id: i32) -> bool {
        self.flushed || self.incomplete.iter().all(|lost| *lost == id)
    }

    /// True if every machine has all that it should have: then one copy may rot.
    pub fn is_whole(&self, machines: &[Arc<Machine>]) -> bool {
        self.incomplete.is_empty() && machines.iter().all(|machine| is_in_sync(machine))
    }

    /// Notes a node that may have lost something.
    pub fn add(&mut self, id: Option<i32>) {
        self.incomplete.extend(id);
    }

    /// Forgets all losses once every machine is in all ISRs again: then it has everything.
    pub fn look(&mut self, machines: &[Arc<Machine>]) {
        if self.incomplete.is_empty() || !machines.iter().all(|machine| is_in_sync(machine)) {
            return;
        }
        self.incomplete.clear();
    }
}

/// True if the machine's node runs and is registered, and all partitions have all their replicas in
/// sync, by the metadata and by the leaders on this node. Until the node has seen its own
/// registration, the metadata tells of the time of its last process.
fn is_in_sync(machine: &Machine) -> bool {
    let Some(server) = machine.server() else { return false };
    let Some(replicas) = server.replicas() else { return false };
    let image = replicas.image();
    let registered = image.broker(NodeId(machine.id)).map(|broker| broker.broker_epoch);
    if registered.is_none() || machine.registration() != registered {
        return false;
    }
    let in_image = image.partitions().all(|(_, _, partition)| {
        partition.isr.len() == partition.replicas.len() && partition.leader.is_some()
    });
    in_image
        && replicas.online().iter().all(|partition| {
            let described = partition.describe();
            match described.role {
                "leader" => described.isr.len() == described.followers.len() + 1,
                "follower" => true,
                _ => false,
            }
        })
}
