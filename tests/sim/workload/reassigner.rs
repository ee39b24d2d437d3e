//! Gives the partitions that clients write and read other replicas: more, fewer, in another order, on other
//! nodes. Now and then it takes that back before it is completed.

use std::time::Duration;

use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_types::{ErrorCode, Random};

use super::table::TABLE;
use super::{Surroundings, TOPIC};
use crate::client::Client;

/// Acknowledged records are always on two machines at least.
const FEWEST: u64 = 2;

/// Reassigns partitions until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let name = "reassigner";
    let (random, mut client) = (around.random(name), around.client(name));
    while around.trace.now() < until {
        tokio::time::sleep(Duration::from_millis(random.below(around.plan.reassign_pause_ms)))
            .await;
        let partition_index = around.some_partition(&*random);
        let replicas = (random.below(6) > 0).then(|| some_nodes(around.nodes, &*random));
        let is_table = around.plan.compacts && random.below(2) == 0;
        let partition = if is_table { (TABLE, 0) } else { (TOPIC, partition_index) };
        reassign(&around, name, &mut client, partition, replicas).await;
    }
    Ok(())
}

/// Asks once for these replicas; none takes a reassignment back.
pub async fn reassign(
    around: &Surroundings,
    name: &str,
    client: &mut Client,
    (topic, partition_index): (&str, i32),
    replicas: Option<Vec<i32>>,
) {
    let description = format!("{topic}-{partition_index} gets {replicas:?}");
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: 500,
        allow_replication_factor_change: true,
        topics: vec![ReassignableTopic {
            name: topic.into(),
            partitions: vec![ReassignablePartition { partition_index, replicas }],
        }],
    };
    let Ok(answer) = client.ask(&client.any(), &request).await else { return };
    around.recorder.answered();
    let results = answer.responses.iter().flat_map(|topic| &topic.partitions);
    let codes = results.map(|result| ErrorCode::from_code(result.error_code));
    let codes: Vec<_> = codes.chain([ErrorCode::from_code(answer.error_code)]).collect();
    around.trace.note(name, format_args!("{description}: {codes:?}"));
}

/// Draws two to all of the nodes, in any order.
fn some_nodes(nodes: i32, random: &dyn Random) -> Vec<i32> {
    let mut left: Vec<i32> = (1..=nodes).collect();
    let count = FEWEST + random.below((left.len() as u64).saturating_sub(FEWEST) + 1);
    let draw = |_| {
        let place = usize::try_from(random.below(left.len() as u64)).unwrap_or(0);
        left.swap_remove(place)
    };
    (0..count).map(draw).collect()
}
