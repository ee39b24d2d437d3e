//! Writes so many delayed records into one partition that their sleepers are spilled into pages, and that
//! these are merged.

use std::sync::Arc;
use std::time::Duration;

use super::scene::Scene;
use crate::checker::history::{Acks, Outcome};
use crate::client::Client;
use crate::workload::extras::CROWD;
use crate::workload::produce::{self, Author, Batch};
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
        match write(&around, &mut client, &mut author, 0).await {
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

/// Writes one batch, in one attempt.
pub async fn write(
    around: &Surroundings,
    client: &mut Client,
    author: &mut Author,
    partition: i32,
) -> Result<(), String> {
    let (topic_id, leader) = client.leader(TOPIC, partition).await.ok_or("no leader")?;
    let (values, sends) = author.write(around, topic_id, partition, Acks::All, None);
    let batches = [Batch { partition, values, sequence: None }];
    let request = produce::request(around, topic_id, Acks::All, &batches);
    let request = request.map_err(|it| it.to_string())?;
    let response = client.ask(&leader, &request).await.map_err(|it| it.to_string())?;
    let first = produce::answer(&response, partition).map_err(|code| format!("{code:?}"))?;
    for (send, nth) in sends.into_iter().zip(0..) {
        around.recorder.sent(send, Outcome::Acknowledged(Some(first.plus(nth))));
    }
    Ok(())
}
