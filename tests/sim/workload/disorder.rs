//! An idempotent producer whose batches arrive as a network seldom delivers them: one behind a gap, and one from its last
//! epoch. `invariants::writers` finds them in the log if a leader takes them.

use std::time::Duration;

use ottla_protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_types::{ProducerEpoch, ProducerId};

use super::produce::{self, Author, Batch};
use super::{Surroundings, TOPIC};
use crate::checker::history::{Acks, Outcome};
use crate::client::Client;

const NAME: &str = "disorder";

/// The longest pause between two producer ids, in milliseconds.
const PAUSE_MS: u64 = 600;

/// The epoch of each batch, the number of records that it claims to follow, and true if it is to be accepted.
const BATCHES: [(i16, i32, bool); 4] = [(0, 0, true), (0, 7, false), (1, 0, true), (0, 1, false)];

/// Sends them under one producer id after the other, until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let mut author = Author::new(&around, NAME, 600, &random).with_batches_of(1);
    while around.trace.now() < until {
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
        let response = client.ask(&client.any(), &InitProducerIdRequest::default()).await;
        let Some(response) = response.ok().filter(|it| it.error_code == 0) else { continue };
        let partition = around.some_partition(&*random);
        for (epoch, records, is_due) in BATCHES {
            let sequence = around.plan.sequence(records);
            let sequence = (ProducerId(response.producer_id), ProducerEpoch(epoch), sequence);
            if !write(&around, &mut client, &mut author, partition, sequence).await? && is_due {
                client.forget(TOPIC);
                break;
            }
        }
    }
    Ok(())
}

/// Returns true if the batch is acknowledged.
async fn write(
    around: &Surroundings,
    client: &mut Client,
    author: &mut Author,
    partition: i32,
    sequence: (ProducerId, ProducerEpoch, i32),
) -> turmoil::Result<bool> {
    let Some((topic_id, leader)) = client.leader(TOPIC, partition).await else { return Ok(false) };
    let (values, sends) = author.write(around, topic_id, partition, Acks::All, None);
    let batches = [Batch { partition, values, sequence: Some(sequence) }];
    let request = produce::request(around, topic_id, Acks::All, &batches)?;
    let response = client.ask(&leader, &request).await.ok();
    let offset = response.and_then(|it| produce::answer(&it, partition).ok());
    if offset.is_some() {
        around.recorder.sent(sends[0], Outcome::Acknowledged(offset));
    }
    Ok(offset.is_some())
}
