//! Writes so many delayed records into one partition that their sleepers are spilled into pages, and that
//! these are merged.

use std::sync::Arc;
use std::time::Duration;

use super::scene::Scene;
use crate::workload::extras::CROWD;
use crate::workload::produce::{self, Author};
use crate::workload::{Surroundings, TOPIC};

const NAME: &str = "crowd";

/// A leader keeps about 4,100 sleepers loose, and merges eight pages of 1,024.
const BATCHES: u32 = 30;
const BATCH_RECORDS: u32 = 500;

/// The first faults are to hit the writing.
const BEGINS: Duration = Duration::from_millis(1_000);
const PAUSE: Duration = Duration::from_millis(20);

/// Works until all is written, or the faults are over.
pub async fn run(around: Surroundings, scene: Arc<Scene>) {
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let mut author = Author::new(&around, NAME, CROWD, &random).with_batches_of(BATCH_RECORDS);
    tokio::time::sleep(BEGINS).await;
    scene.progress.lock().is_crowd_growing = true;
    // A batch that fails may be in the log all the same, so the attempts are limited too.
    let (mut written, mut attempts) = (0, 0);
    while written < BATCHES && attempts < 2 * BATCHES && !scene.is(|it| it.is_ending) {
        attempts += 1;
        match produce::write(&around, &mut client, &mut author, TOPIC, 0).await {
            Ok(()) => written += 1,
            Err(why) => {
                around.trace.note(NAME, why);
                client.forget(TOPIC);
                tokio::time::sleep(5 * PAUSE).await;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    around.trace.note(NAME, format_args!("has written {} records", written * BATCH_RECORDS));
    scene.progress.lock().is_crowd_growing = false;
}
