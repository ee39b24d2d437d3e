//! An administrator whose broker has got new disks. If the other replicas have lost power too, the controller cannot
//! know that they have everything, and waits for the old disk. Nothing that was acknowledged may be lost all the same.

use std::sync::Arc;

use ottla_metadata::{Image, Partition};
use ottla_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use ottla_types::{NodeId, TopicPartition};

use super::Surroundings;
use crate::world::machine::Machine;

/// Returns the lost partitions that wait for an administrator. `replaced` is the node that has got new disks.
pub fn waiting(
    image: &Image,
    machines: &[Arc<Machine>],
    replaced: Option<i32>,
) -> Vec<TopicPartitions> {
    let lost = image.partitions().filter(|(_, _, it)| it.is_lost());
    lost.filter(|(topic, index, partition)| {
        let name = TopicPartition::new(topic.name.clone(), index.0);
        replaced.is_some_and(|node| partition.is_replica(NodeId(node)))
            || may_lack_its_last_leader(machines, &name, partition)
    })
    .map(|(topic, index, _)| TopicPartitions {
        topic: topic.name.to_string().into(),
        partitions: vec![index.0],
    })
    .collect()
}

/// True if a log has a later epoch than the last ISR, and another log is empty. The controller cannot
/// tell that one from a last leader that has lost its log (rule `eligible`).
fn may_lack_its_last_leader(
    machines: &[Arc<Machine>],
    name: &TopicPartition,
    partition: &Partition,
) -> bool {
    let epoch = |node: &NodeId| {
        let server = machines.iter().find(|it| it.id == node.0)?.server()?;
        server.replicas()?.partition(name).ok()?.log().latest_epoch()
    };
    let latest = |nodes: &[NodeId]| nodes.iter().filter_map(epoch).max();
    partition.replicas.iter().any(|node| epoch(node).is_none())
        && latest(&partition.replicas) > latest(&partition.last_known_elr)
}

/// Gives the old disk up, as the manual says.
pub async fn give_up(around: Surroundings, lost: Vec<TopicPartitions>) -> turmoil::Result {
    let (name, unclean) = ("rescuer", 1);
    around.trace.note(name, format_args!("asks for unclean elections: {lost:?}"));
    let mut client = around.client(name);
    let request = ElectLeadersRequest {
        election_type: unclean,
        topic_partitions: Some(lost),
        ..Default::default()
    };
    let address = client.any();
    client.ask(&address, &request).await?;
    Ok(())
}
