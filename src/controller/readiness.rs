//! What a controller that has started still lacks, before the quorum can do without another one.

use std::sync::atomic::Ordering;

use crate::handle::Controller;
use ottla_types::NodeId;

impl Controller {
    /// Says why this controller has no vote, if the quorum counts on its node id.
    pub fn reason_without_vote(&self) -> Option<String> {
        let voters = self.peers.members.voters();
        let mut seats = voters.iter().filter(|(_, voter)| voter.node_id == self.itself.node_id);
        let (old, _) =
            seats.find(|(id, _)| self.peers.is_controller && **id != self.directory_id())?;
        Some(format!(
            "has a new metadata directory, and no vote until that replaces {old}. That takes \
             ottla.quorum.replace.after.ms, or ten minutes from the last replacement. Stop no other voter meanwhile"
        ))
    }

    /// The live nodes that have not connected to this voter yet. Nodes that come after all have done so do not count.
    pub fn nodes_yet_to_connect(&self) -> Vec<NodeId> {
        let (peers, voters) = (&self.peers, self.peers.members.voters());
        if self.was_reached.load(Ordering::Relaxed) || !voters.contains_key(&self.directory_id()) {
            return Vec::new();
        }
        let (image, mut nodes) = (self.metadata.image(), Vec::new());
        // Just after a start no other voter seems to live. That says nothing about who reaches this one.
        let mut has_met_voter = voters.len() == 1;
        for (id, member) in peers.members.all() {
            let node = member.node_id;
            let is_live =
                peers.presence.is_held(id) || image.broker(node).is_some_and(|it| it.is_active());
            let would_ask = peers.builds.met(id).is_none() || peers.builds.asks_witnesses(id);
            if node != self.itself.node_id && is_live {
                has_met_voter |= voters.contains_key(&id);
                if would_ask && self.vouching.lock().known(node).is_none() {
                    nodes.push(node);
                }
            }
        }
        self.was_reached.store(has_met_voter && nodes.is_empty(), Ordering::Relaxed);
        nodes
    }
}
