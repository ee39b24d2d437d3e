//! Writes the changelogs for the tasks that run. The brokers measure them to know how far a copy is behind.

use std::time::Duration;

use parking_lot::Mutex;

use super::plan::INHERITED;
use super::scene::Scene;
use super::topology::{CHANGELOG, IDLE, Role, Task};
use crate::workload::produce::{self, Author};
use crate::workload::{Surroundings, admin};

const NAME: &str = "changes";

/// A task writes so many records after each pause.
const RECORDS: u32 = 3;
const PAUSE: Duration = Duration::from_millis(250);

/// Works until the operator has nothing left to do.
pub async fn run(around: &Surroundings, scene: &Mutex<Scene>) -> turmoil::Result {
    admin::create_topic(around, CHANGELOG).await;
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let mut classic = Author::new(around, NAME, 400, &random).with_batches_of(INHERITED);
    let mut running = Author::new(around, NAME, 401, &random).with_batches_of(RECORDS);
    while !scene.lock().is_over {
        for partition in 0..around.plan.partitions {
            let task = Task::Counting(partition);
            let is_empty = scene.lock().ends[&task] == 0;
            if is_empty || (task != IDLE && runs(&scene.lock(), task)) {
                let author = if is_empty { &mut classic } else { &mut running };
                if produce::write(around, &mut client, author, CHANGELOG, partition).await.is_err()
                {
                    client.forget(CHANGELOG);
                }
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// The producer of a zombie is fenced, so it does not count.
fn runs(scene: &Scene, task: Task) -> bool {
    scene.threads.iter().any(|(id, thread)| {
        thread.tasks.get(&task) == Some(&Role::Active)
            && scene.ledger.group.members.get(id).is_some_and(|member| member.owns(task))
    })
}
