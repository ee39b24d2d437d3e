//! The clients, and the machines on which they run.

use std::time::Duration;

use futures::StreamExt;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;

use super::plan::Sending;
use super::{
    Surroundings, admin, bookkeeper, consumer, disorder, feature_levels, idempotent, leader_moves,
    member, producer, producer_ids, reassigner, rules, schemas, table, topic_churn, transactional,
    upkeep, voters,
};

/// The clients' machines.
pub const MACHINES: [&str; 2] = ["c0", "c1"];

/// Runs all clients of one machine until `until`, and lets them finish what they have begun.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let is_here = |number: u32| MACHINES[number as usize % MACHINES.len()] == around.machine;
    let mut all: FuturesUnordered<LocalBoxFuture<'_, turmoil::Result>> = FuturesUnordered::new();
    if is_here(0) {
        all.push(Box::pin(admin::create(around.clone())));
    }
    for (number, sending) in (0..).zip(&around.plan.producers).filter(|(it, _)| is_here(*it)) {
        all.push(match sending {
            Sending::Once => Box::pin(producer::run(around.clone(), number, until)),
            Sending::Idempotent => Box::pin(idempotent::run(around.clone(), number, until)),
        });
    }
    let readers = around.plan.readers * around.plan.partitions.unsigned_abs();
    for number in (0..readers).filter(|number| is_here(number + 1)) {
        let partition = i32::try_from(number)? % around.plan.partitions;
        all.push(Box::pin(consumer::run(around.clone(), number, partition, until)));
    }
    for (number, protocol) in (0..).zip(&around.plan.members).filter(|(it, _)| is_here(*it)) {
        all.push(Box::pin(member::run(around.clone(), number, *protocol, until)));
    }
    let transactional = (0..).zip(&around.plan.transactional);
    for (number, generation) in transactional.filter(|(it, _)| is_here(*it)) {
        all.push(Box::pin(transactional::run(around.clone(), number, *generation, until)));
    }
    for number in (0..around.plan.founders).filter(|number| is_here(*number)) {
        all.push(Box::pin(topic_churn::run(around.clone(), number, until)));
    }
    for number in (0..around.plan.schemas).filter(|number| is_here(*number)) {
        all.push(Box::pin(schemas::run(around.clone(), number, until)));
    }
    if around.plan.compacts && is_here(1) {
        all.push(Box::pin(table::run(around.clone(), until)));
    }
    if around.plan.disorders && is_here(1) {
        all.push(Box::pin(disorder::run(around.clone(), until)));
    }
    if around.plan.keeps_offsets && is_here(0) {
        all.push(Box::pin(bookkeeper::run(around.clone(), until)));
    }
    if around.plan.rules && is_here(1) {
        all.push(Box::pin(rules::run(around.clone(), until)));
    }
    if around.plan.upkeep && is_here(1) {
        all.push(Box::pin(upkeep::run(around.clone(), until)));
    }
    if around.plan.moves && is_here(0) {
        all.push(Box::pin(leader_moves::run(around.clone(), until)));
    }
    if around.plan.reassigns && is_here(0) {
        all.push(Box::pin(reassigner::run(around.clone(), until)));
    }
    if around.plan.votes && is_here(0) {
        all.push(Box::pin(voters::run(around.clone(), until)));
    }
    if around.plan.raises && is_here(1) {
        all.push(Box::pin(feature_levels::run(around.clone(), until)));
    }
    if around.plan.visits_kafka && is_here(1) {
        all.push(Box::pin(producer_ids::run(around.clone(), until)));
    }
    while let Some(ended) = all.next().await {
        ended?;
    }
    Ok(())
}
