//! Checks the metadata: it is the same everywhere at the same position of its log, and each image
//! may follow the one before.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_controller::machine::balancing::MOVES_AT_A_TIME;
use ottla_metadata::{Image, LeaderRecoveryState, Partition};
use ottla_types::{BrokerEpoch, IncarnationId, NodeId, Offset};

/// The number of images that are remembered.
const REMEMBERED: usize = 2_000;

/// The images seen so far.
#[derive(Debug, Default)]
pub struct Metadata {
    images: BTreeMap<Offset, Arc<Image>>,
    /// The position of each node's metadata when it was last looked at.
    seen: BTreeMap<i32, Offset>,
    /// The owner of each broker epoch.
    incarnations: BTreeMap<BrokerEpoch, (NodeId, IncarnationId)>,
}

impl Metadata {
    /// Returns the newest image that any node has had.
    pub fn newest(&self) -> Option<&Arc<Image>> {
        self.images.last_key_value().map(|(_, image)| image)
    }

    /// Checks a node's present metadata. `unclean_topic` has `unclean.leader.election.enable`.
    ///
    /// # Errors
    /// An invariant does not hold.
    pub fn look(
        &mut self,
        node: i32,
        image: &Arc<Image>,
        unclean_topic: Option<&str>,
    ) -> Result<(), String> {
        let offset = image.offset();
        if self.seen.insert(node, offset) == Some(offset) {
            return Ok(());
        }
        match self.images.get(&offset) {
            Some(known) if known == image => return Ok(()),
            Some(known) => {
                return Err(format!(
                    "the metadata at {offset} differs: {image:?} here, {known:?} elsewhere"
                ));
            }
            None => {}
        }
        self.check(image).map_err(|what| format!("the metadata at {offset}: {what}"))?;
        let before = self.images.range(..offset).next_back().map(|(_, image)| image);
        let after = self.images.range(offset..).next().map(|(_, image)| image);
        let pairs = [before.map(|before| (before, image)), after.map(|after| (image, after))];
        for (before, after) in pairs.into_iter().flatten() {
            follows(before, after, unclean_topic)?;
        }
        self.images.insert(offset, Arc::clone(image));
        while self.images.len() > REMEMBERED {
            self.images.pop_first();
        }
        Ok(())
    }

    fn check(&mut self, image: &Image) -> Result<(), String> {
        image.check_features()?;
        for broker in image.brokers.values() {
            let epoch = broker.broker_epoch;
            let own = (broker.node_id, broker.incarnation);
            let known = *self.incarnations.entry(epoch).or_insert(own);
            if known != own {
                return Err(format!("broker epoch {epoch} is of {own:?}, and of {known:?}"));
            }
        }
        let moves = image.own_moves().count();
        if moves > MOVES_AT_A_TIME {
            return Err(format!("the cluster itself moves {moves} partitions at a time"));
        }
        for (topic, index, partition) in image.partitions() {
            let wrong = |what: &str| Err(format!("{}-{index}: {what}: {partition:?}", topic.name));
            if partition.leader.is_some_and(|leader| !partition.isr.contains(&leader)) {
                return wrong("the leader is not in the ISR");
            }
            if partition.isr.iter().chain(&partition.elr).any(|node| !partition.is_replica(*node)) {
                return wrong("the ISR or the ELR has who is no replica");
            }
            if partition.isr.iter().any(|node| partition.elr.contains(node)) {
                return wrong("who is in the ISR is eligible besides");
            }
        }
        Ok(())
    }
}

/// Checks that `after` may follow `before`, at once or later.
fn follows(before: &Image, after: &Image, unclean_topic: Option<&str>) -> Result<(), String> {
    let (from, to) = (before.offset(), after.offset());
    for (topic, index, new) in after.partitions() {
        let known = before.topic_by_id(topic.id).and_then(|topic| topic.partition(index));
        let Some(old) = known.filter(|old| **old != *new) else { continue };
        let is_stranger = |node: &&NodeId| !old.is_replica(**node) && !new.adding.contains(node);
        if let Some(node) = new.replicas.iter().find(is_stranger).filter(|_| to == from.plus(1)) {
            return Err(format!(
                "{}-{index}: broker {node} is a replica at {to}, and was never being added",
                topic.name
            ));
        }
        let is_first = before.awaits_first_leader(topic.id, index);
        follows_in(old, new, [before, after], is_first, unclean_topic == Some(topic.name.as_str()))
            .map_err(|what| {
                format!("{}-{index}: {what}: {old:?} at {from}, {new:?} at {to}", topic.name)
            })?;
    }
    for (node, new) in &after.brokers {
        let went_back = |old: &Arc<_>| -> bool {
            let old: &ottla_metadata::BrokerRegistration = old;
            old.broker_epoch > new.broker_epoch
        };
        if before.broker(*node).is_some_and(went_back) {
            return Err(format!("the epoch of broker {node} went back between {from} and {to}"));
        }
    }
    Ok(())
}

/// `is_first` says that `old` has had no leader since it was taken over from Kafka.
fn follows_in(
    old: &Partition,
    new: &Partition,
    images: [&Image; 2],
    is_first: bool,
    allows_unclean: bool,
) -> Result<(), &'static str> {
    if new.partition_epoch <= old.partition_epoch {
        return Err("it has changed and its epoch has not risen");
    }
    if new.leader_epoch < old.leader_epoch {
        return Err("its leader epoch went back");
    }
    if new.leader != old.leader && new.leader_epoch == old.leader_epoch {
        return Err("its leader has changed and the leader epoch has not");
    }
    // If more has happened in between, nothing can be said about the single steps.
    let is_next = new.partition_epoch == old.partition_epoch.next();
    let Some(elected) = new.leader.filter(|leader| is_next && Some(*leader) != old.leader) else {
        return Ok(());
    };
    if old.isr.contains(&elected) || old.elr.contains(&elected) {
        return Ok(());
    }
    if allows_unclean && new.recovery == LeaderRecoveryState::Recovering {
        return Ok(());
    }
    // Rule `takeover`: the greatest log may be one that was not in sync, and then that has to be said.
    let is_clean = is_first && old.last_known_elr.contains(&elected);
    let recovery =
        if is_clean { LeaderRecoveryState::Recovered } else { LeaderRecoveryState::Recovering };
    if !old.is_lost() || new.recovery != recovery {
        return Err("its leader was neither in sync nor eligible");
    }
    // A broker may be fenced after it has reported its log: in the same entry, or in one that is applied with it.
    let is_away = |node: &NodeId| {
        images.iter().all(|image| image.broker(*node).is_some_and(|broker| !broker.is_active()))
    };
    if old.last_known_elr.iter().any(is_away) {
        return Err("its leader was elected before all its last members were back");
    }
    Ok(())
}
