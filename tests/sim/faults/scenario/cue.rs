//! The cues for the steps of a scenario, read from the state of the nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker::Server;
use ottla_metadata::Image;
use ottla_replication::{Partition, PartitionDescription};
use ottla_types::{NodeId, Offset};

use super::cast::Cast;
use crate::world::machine::Machine;

/// An event that a step waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cue {
    /// This many milliseconds after the last step.
    After(u64),
    /// That machine is the latest to lead the partition.
    Leads(i32),
    /// The leader knows that machine to be in the ISR.
    InSync(i32),
    /// The leader knows that machine to be out of the ISR.
    OutOfSync(i32),
    /// The present process of that machine has fetched, and has everything that the leader knows to
    /// be committed.
    Heard(i32),
    /// The leader knows something to be committed that the machine does not have, or did not have
    /// when it went down.
    Outrun(i32),
    /// The leader has proposed a change of the ISR.
    Proposes,
    /// The present process of that machine is in service.
    InService(i32),
    /// The last registered process of that machine is fenced.
    Fenced(i32),
    /// There is an active controller.
    Decides,
}

/// All machines at one moment.
#[derive(Clone, Copy)]
pub struct World<'a> {
    pub machines: &'a [Arc<Machine>],
    pub now: Duration,
}

impl World<'_> {
    fn machine(&self, id: i32) -> Option<&Machine> {
        self.machines.iter().find(|machine| machine.id == id).map(|machine| &**machine)
    }

    pub fn server(&self, id: i32) -> Option<Arc<Server>> {
        self.machine(id)?.server()
    }

    /// Returns the node of the active controller.
    pub fn controller(&self) -> Option<i32> {
        let is_active = |id: &i32| self.server(*id).is_some_and(|it| it.controller().is_active());
        self.machines.iter().map(|machine| machine.id).find(is_active)
    }

    /// Returns the newest metadata that any node has.
    pub fn image(&self) -> Option<Arc<Image>> {
        let servers = self.machines.iter().filter_map(|machine| machine.server());
        let images = servers.map(|server| server.controller().metadata().image());
        images.max_by_key(|image| image.offset())
    }

    /// True if the machine's present process is registered, and neither fenced nor about to stop.
    pub fn is_in_service(&self, image: &Image, id: i32) -> bool {
        let present = self.machine(id).and_then(Machine::registration);
        let registered = image.broker(NodeId(id)).filter(|broker| broker.is_active());
        present.is_some() && registered.map(|broker| broker.broker_epoch) == present
    }
}

/// The world, as far as it matters to one scenario.
pub struct View<'a> {
    world: &'a World<'a>,
    cast: &'a Cast,
    /// The log ends of nodes that went down, as they were then.
    ends: &'a BTreeMap<i32, Offset>,
}

impl<'a> View<'a> {
    pub fn of(world: &'a World<'a>, cast: &'a Cast, ends: &'a BTreeMap<i32, Offset>) -> Self {
        View { world, cast, ends }
    }

    pub fn has_come(&self, cue: &Cue, since: Duration) -> bool {
        let leads = |is_so: &dyn Fn(&PartitionDescription) -> bool| {
            self.leader().is_some_and(|(_, leader)| is_so(&leader))
        };
        let knows = |leader: &PartitionDescription, id| leader.isr.contains(&NodeId(id));
        match *cue {
            Cue::After(pause_ms) => self.world.now >= since + Duration::from_millis(pause_ms),
            Cue::Leads(id) => self.leader().is_some_and(|(leader, _)| leader == id),
            Cue::InSync(id) => leads(&|leader| knows(leader, id)),
            Cue::OutOfSync(id) => leads(&|leader| !knows(leader, id)),
            Cue::Heard(id) => leads(&|leader| self.is_heard(leader, id)),
            Cue::Outrun(id) => leads(&|leader| {
                let end = self.ends.get(&id).copied().or_else(|| self.log_end(id));
                end.is_some_and(|end| end < leader.high_watermark)
            }),
            Cue::Proposes => leads(&|leader| leader.isr_change_pending),
            Cue::Decides => self.world.controller().is_some(),
            Cue::InService(id) => {
                self.world.image().is_some_and(|image| self.world.is_in_service(&image, id))
            }
            Cue::Fenced(id) => self
                .world
                .image()
                .is_some_and(|image| image.broker(NodeId(id)).is_some_and(|broker| broker.fenced)),
        }
    }

    /// Returns the end of the machine's log, if its process runs.
    pub fn log_end(&self, id: i32) -> Option<Offset> {
        Some(self.replica(id)?.log().log_end_offset())
    }

    fn replica(&self, id: i32) -> Option<Arc<Partition>> {
        self.world.server(id)?.replicas()?.partition(&self.cast.place).ok()
    }

    /// Returns the leader of the latest leader epoch.
    fn leader(&self) -> Option<(i32, PartitionDescription)> {
        let replicas = self.cast.replicas.iter();
        let leading = replicas.filter_map(|id| {
            let replica = self.replica(*id)?;
            Some((replica.leadership_epoch()?, *id, replica))
        });
        let (_, id, replica) = leading.max_by_key(|(led_epoch, id, _)| (*led_epoch, *id))?;
        Some((id, replica.describe()))
    }

    fn is_heard(&self, leader: &PartitionDescription, id: i32) -> bool {
        let present = self.world.machine(id).and_then(Machine::registration);
        let follower = leader.followers.iter().find(|follower| follower.node == NodeId(id));
        present.is_some()
            && follower.is_some_and(|it| {
                it.broker_epoch == present && it.log_end_offset >= leader.high_watermark
            })
    }
}
