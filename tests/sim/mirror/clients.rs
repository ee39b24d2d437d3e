//! The usual clients, on the topic that is mirrored. Readers work throughout. Producers get the ids that
//! the source's have had.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;

use super::scene::Scene;
use crate::workload::{
    Surroundings, TOPIC, consumer, idempotent, leader_moves, member, producer, reassigner,
    transactional,
};

/// The time for which producers write after the promotion.
const AFTERWARDS: Duration = Duration::from_secs(2);

/// Later than any run ends.
const NEVER: Duration = Duration::from_secs(3_600);

/// Runs them until a while after the promotion. Then they vanish in the middle of their work.
pub async fn run(around: Surroundings, scene: Arc<Scene>) -> turmoil::Result {
    let mut endless: FuturesUnordered<LocalBoxFuture<'_, turmoil::Result>> =
        FuturesUnordered::new();
    // Whatever this one gets in before the promotion is a batch that the source never had.
    endless.push(Box::pin(producer::run(around.clone(), 0, NEVER)));
    endless.push(Box::pin(async {
        scene.until(|scene| scene.progress.lock().sealings.contains_key(TOPIC)).await;
        idempotent::run(around.clone(), 1, NEVER).await
    }));
    for (number, partition) in (0..).zip(0..around.plan.partitions) {
        endless.push(Box::pin(consumer::run(around.clone(), number, partition, NEVER)));
    }
    for (number, protocol) in (0..).zip(&around.plan.members) {
        endless.push(Box::pin(member::run(around.clone(), number, *protocol, NEVER)));
    }
    if around.plan.moves {
        endless.push(Box::pin(leader_moves::run(around.clone(), NEVER)));
    }
    if around.plan.reassigns {
        endless.push(Box::pin(reassigner::run(around.clone(), NEVER)));
    }
    endless.push(Box::pin(async {
        scene.until(is_promoted).await;
        transactional::run(around.clone(), 0, around.plan.transactional[0], NEVER).await
    }));
    let last = async {
        scene.until(is_promoted).await;
        tokio::time::sleep(AFTERWARDS).await;
        scene.until(|scene| scene.operator.lock().has_promoted).await;
    };
    tokio::select! {
        biased;
        Some(failed) = endless.next() => failed,
        () = last => Ok(()),
    }
}

fn is_promoted(scene: &Scene) -> bool {
    scene.progress.lock().end((TOPIC, 0)).is_some()
}
