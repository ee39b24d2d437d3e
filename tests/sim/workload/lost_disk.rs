//! An administrator whose broker has got new disks. If the other replicas have lost power too, the controller cannot
//! know that they have everything, and waits for the old disk. Nothing that was acknowledged may be lost all the same.

use ottla_metadata::Image;
use ottla_protocol::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use ottla_types::NodeId;

use super::Surroundings;

pub const MACHINE: &str = "r0";

/// Returns the lost partitions that have a replica on that node.
pub fn waiting_for(image: &Image, node: i32) -> Vec<TopicPartitions> {
    let all = image.partitions();
    all.filter(|(_, _, it)| it.is_lost() && it.is_replica(NodeId(node)))
        .map(|(topic, index, _)| TopicPartitions {
            topic: topic.name.to_string().into(),
            partitions: vec![index.0],
        })
        .collect()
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
