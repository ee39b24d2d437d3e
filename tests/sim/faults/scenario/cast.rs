//! The nodes that play the parts of a scenario.

use ottla_metadata::topic_name::{CONSUMER_OFFSETS, REMOTE_LOG_METADATA, SHARE_GROUP_STATE};
use ottla_metadata::{Image, Partition};
use ottla_protocol::own::SCHEMAS;
use ottla_types::{NodeId, Random, TopicPartition};

use super::cue::World;
use crate::workload::TOPIC;

/// A partition that is led by its preferred leader and has all its replicas in sync, and the active
/// controller.
#[derive(Debug, Clone)]
pub struct Cast {
    pub place: TopicPartition,
    /// The leader first. The others are elected in this order.
    pub replicas: [i32; 3],
    pub controller: i32,
    /// The number of nodes.
    pub machines: i32,
    /// The other voters, if there are three.
    pub other_voters: Option<[i32; 2]>,
}

impl Cast {
    /// Picks one of the partitions that are fit for it now.
    pub fn find(world: &World<'_>, random: &dyn Random) -> Option<Cast> {
        let controller = world.controller()?;
        let image = world.image()?;
        // The internal topics have to have their share of scenarios.
        let internal =
            [(SCHEMAS, 3), (SHARE_GROUP_STATE, 2), (REMOTE_LOG_METADATA, 3), (CONSUMER_OFFSETS, 3)];
        let is_drawn = |(name, one_of): &(&str, u64)| {
            image.topic(name).is_some() && random.below(*one_of) == 0
        };
        let name = internal.into_iter().find(is_drawn).map_or(TOPIC, |(name, _)| name);
        let topic = image.topic(name)?;
        let fit =
            topic.partitions.iter().filter(|(_, partition)| is_well(world, &image, partition));
        let fit: Vec<_> = fit.collect();
        let drawn = usize::try_from(random.below(fit.len() as u64)).unwrap_or(0);
        let (index, partition) = fit.get(drawn)?;
        let [first, second, third] = partition.replicas[..] else { return None };
        // Of four nodes the last is not a voter.
        let mut others = (1..=3).filter(|id| *id != controller);
        let other_voters = others.next().zip(others.next()).map(<[i32; 2]>::from);
        Some(Cast {
            place: TopicPartition::new(name, index.0),
            replicas: [first.0, second.0, third.0],
            controller,
            machines: i32::try_from(world.machines.len()).ok()?,
            other_voters: other_voters.filter(|_| world.machines.len() <= 4),
        })
    }

    /// Returns the follower that is not the controller, and the other one.
    pub fn followers(&self) -> (i32, i32) {
        let [_, second, third] = self.replicas;
        if second == self.controller { (third, second) } else { (second, third) }
    }
}

fn is_well(world: &World<'_>, image: &Image, partition: &Partition) -> bool {
    let is_active = |node: &NodeId| world.is_in_service(image, node.0);
    partition.leader == partition.preferred_leader()
        && partition.isr.len() == partition.replicas.len()
        && partition.replicas.iter().all(is_active)
}
