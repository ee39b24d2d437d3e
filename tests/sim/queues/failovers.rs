//! Moves the share coordinators. Each new one has to load the sleepers from a log that was pruned meanwhile.
//! The faults alone seldom bring that about.

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};

use super::plan::STATE_PARTITIONS;
use super::scene::Scene;
use crate::workload::Surroundings;

const NAME: &str = "failover";

/// The longest pause between two moves, in milliseconds.
const PAUSE_MS: u64 = 2_000;

/// Changes the preferred leaders of the state's topic until the faults are over. Another client elects them.
pub async fn run(around: Surroundings, scene: Arc<Scene>) {
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let mut replicas = vec![1, 2, 3];
    loop {
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
        scene.until(|progress| !progress.is_resetting).await;
        if scene.is(|progress| progress.is_ending) {
            return;
        }
        replicas.rotate_left(1);
        let partition = |partition_index| ReassignablePartition {
            partition_index,
            replicas: Some(replicas.clone()),
        };
        let partitions = (0..STATE_PARTITIONS).map(partition).collect();
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: 500,
            allow_replication_factor_change: true,
            topics: vec![ReassignableTopic { name: "__share_group_state".into(), partitions }],
        };
        let Ok(response) = client.ask(&client.any(), &request).await else { continue };
        let results = response.responses.iter().flat_map(|topic| &topic.partitions);
        let codes: Vec<_> = results.map(|result| result.error_code).collect();
        around.trace.note(NAME, format_args!("moves the state to {replicas:?}: {codes:?}"));
    }
}
