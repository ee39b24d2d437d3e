//! An operator. If the faults have made no follower begin behind the bucket's records, it adds a replica that has to.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::scene::{RESTORES, Scene};
use crate::workload::{Surroundings, TOPIC, reassigner};

const NAME: &str = "operator";

/// The time that a reassignment gets before the next one.
const PAUSE: Duration = Duration::from_millis(700);

/// After this time a replica has not needed a restore: its node was away, and has kept the log.
const PATIENCE: Duration = Duration::from_secs(20);

/// Works until a follower is restored.
pub async fn run(around: Surroundings, scene: Arc<Mutex<Scene>>) -> turmoil::Result {
    let mut client = around.client(NAME);
    let (mut added, mut added_at) = (None, Duration::ZERO);
    while around.recorder.count_of(RESTORES) == 0 {
        added = added.filter(|_| around.trace.now() < added_at + PATIENCE);
        let next = {
            let scene = scene.lock();
            let mut leaders = scene.leaders.iter().filter(|(_, leader)| {
                scene.is_ending
                    && leader.topic.as_str() == TOPIC
                    && leader.log_start < leader.local_start
            });
            leaders.next().map(|(place, leader)| (place.partition.0, leader.clone()))
        };
        // A replica that is on its way is left alone.
        let next = next.filter(|(_, leader)| added.is_none_or(|it| !leader.replicas.contains(&it)));
        if let Some((partition, leader)) = next {
            let mut replicas = leader.replicas;
            added = (1..=around.nodes).find(|node| !replicas.contains(node));
            if added.is_none() {
                // All nodes have the partition: one has to lose it first.
                let follower = replicas.iter().copied().find(|node| *node != leader.node);
                replicas.retain(|node| Some(*node) != follower);
            }
            replicas.extend(added);
            added_at = around.trace.now();
            reassigner::reassign(&around, NAME, &mut client, (TOPIC, partition), Some(replicas))
                .await;
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
