//! A producer without retries. It sends each record once, so that the outcome is plain. Several
//! requests are under way at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ottla_net::HostPort;
use ottla_net::client::ClientError;
use ottla_protocol::messages::produce::ProduceResponse;
use ottla_types::{Offset, Random};
use uuid::Uuid;

use super::produce::{self, Author, Batch};
use super::recorder::OperationIndex;
use super::{Surroundings, TOPIC};
use crate::checker::history::{Acks, Outcome};
use crate::client::Client;

/// The most requests that are under way to one broker.
const IN_FLIGHT: usize = 5;

/// The longest pause between two requests, in microseconds.
const PAUSE_US: u64 = 8_000;

/// A request under way, with its records.
struct Sent {
    address: HostPort,
    topic_id: Uuid,
    acks: Acks,
    batch: Batch,
    places: Vec<OperationIndex>,
}

type ProduceResult = (Sent, Result<ProduceResponse, ClientError>);

struct Producer {
    name: String,
    author: Author,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    under_way: FuturesUnordered<BoxFuture<'static, ProduceResult>>,
    /// The number of requests under way to each broker.
    in_flight: BTreeMap<HostPort, usize>,
}

/// Sends until `until`.
pub async fn run(around: Surroundings, number: u32, until: Duration) -> turmoil::Result {
    let name = format!("p{number}");
    let random = around.random(&name);
    let mut producer = Producer {
        author: Author::new(&around, &name, number, &random),
        random,
        client: around.client(&name),
        under_way: FuturesUnordered::new(),
        in_flight: BTreeMap::new(),
        name,
        around,
    };
    while producer.around.trace.now() < until {
        producer.pause().await;
        producer.send().await?;
    }
    while let Some(answer) = producer.under_way.next().await {
        producer.take(answer);
    }
    Ok(())
}

impl Producer {
    /// Waits until the next request is due.
    async fn pause(&mut self) {
        let pause_us = self.random.below(PAUSE_US * self.around.plan.leisure);
        let pause = tokio::time::sleep(Duration::from_micros(pause_us));
        tokio::pin!(pause);
        loop {
            tokio::select! {
                biased;
                Some(answer) = self.under_way.next() => self.take(answer),
                () = &mut pause => return,
            }
        }
    }

    async fn send(&mut self) -> turmoil::Result {
        let partition = self.around.some_partition(&*self.random);
        let acks = match self.random.below(8) {
            0 => Acks::Zero,
            1 | 2 => Acks::One,
            _ => Acks::All,
        };
        let Some((topic_id, address)) = self.client.leader(TOPIC, partition).await else {
            return Ok(());
        };
        if self.in_flight.get(&address).is_some_and(|count| *count >= IN_FLIGHT) {
            return Ok(());
        }
        let (values, places) = self.author.write(&self.around, topic_id, partition, acks, None);
        let batch = Batch { partition, values, sequence: None };
        if acks == Acks::Zero {
            return self.send_without_response(topic_id, &address, &batch, &places).await;
        }
        let request = produce::request(&self.around, topic_id, acks, std::slice::from_ref(&batch))?;
        let sent = Sent { address, topic_id, acks, batch, places };
        *self.in_flight.entry(sent.address.clone()).or_default() += 1;
        let sending = match self.client.connect(&sent.address).await {
            Ok(connection) => connection.send(&request),
            Err(error) => Err(error),
        };
        match sending {
            Ok(answer) => self.under_way.push(Box::pin(async move { (sent, answer.await) })),
            Err(error) => self.take((sent, Err(error))),
        }
        Ok(())
    }

    /// Sends a batch with acks=0: no answer tells its outcome.
    async fn send_without_response(
        &mut self,
        topic_id: Uuid,
        address: &HostPort,
        batch: &Batch,
        places: &[OperationIndex],
    ) -> turmoil::Result {
        let batches = std::slice::from_ref(batch);
        let request = produce::request(&self.around, topic_id, Acks::Zero, batches)?;
        let sent = match self.client.connect(address).await {
            Ok(connection) => connection.send_without_response(&request).await,
            Err(error) => Err(error),
        };
        if sent.is_err() {
            self.client.hang_up(address);
            self.client.forget(TOPIC);
        }
        let recorder = &self.around.recorder;
        places.iter().for_each(|place| {
            recorder.sent(
                *place,
                match &sent {
                    Ok(()) => Outcome::Acknowledged(None),
                    Err(_) => Outcome::Unknown,
                },
            );
        });
        Ok(())
    }

    fn take(&mut self, (sent, answer): ProduceResult) {
        self.in_flight.entry(sent.address.clone()).and_modify(|count| *count -= 1);
        let outcome = match answer {
            Ok(answer) => match produce::answer(&answer, sent.batch.partition) {
                Ok(base_offset) => Outcome::Acknowledged(base_offset),
                Err(error) if produce::is_refusal(error) => Outcome::Failed,
                Err(_) => Outcome::Unknown,
            },
            Err(ClientError::Refused { .. } | ClientError::Unreachable { .. }) => Outcome::Failed,
            Err(_) => {
                self.client.hang_up(&sent.address);
                Outcome::Unknown
            }
        };
        if let Outcome::Acknowledged(base_offset) = outcome {
            self.around.recorder.answered();
            self.report_acknowledged(&sent, base_offset);
        } else {
            self.client.forget(TOPIC);
        }
        self.note(&sent, &outcome);
        for (place, nth) in sent.places.iter().zip(0..) {
            let outcome = match outcome {
                Outcome::Acknowledged(base_offset) => {
                    Outcome::Acknowledged(Some(Offset(base_offset.0 + nth)))
                }
                Outcome::Failed => Outcome::Failed,
                Outcome::Unknown => Outcome::Unknown,
            };
            self.around.recorder.sent(*place, outcome);
        }
    }

    fn report_acknowledged(&self, sent: &Sent, base_offset: Offset) {
        let count = i64::try_from(sent.places.len()).unwrap_or_default();
        if sent.acks == Acks::All {
            let (partition, last) = (sent.batch.partition, base_offset.plus(count - 1));
            self.around.responses.acknowledged(&sent.address, sent.topic_id, partition, last.0);
        }
    }

    fn note(&self, sent: &Sent, outcome: &Outcome<Offset>) {
        let (values, partition) = (&sent.batch.values, sent.batch.partition);
        let Some(first) = values.first() else { return };
        let what = format_args!("{first} and on, {} to {TOPIC}-{partition}", values.len());
        self.around
            .trace
            .note(&self.name, format_args!("{what} acks {:?}: {outcome:?}", sent.acks));
    }
}
