//! The producers behind the routes. A request has a producer for itself while it writes, so that its
//! records keep their order. Then the producer waits for the next request: partitions remember each
//! producer for a day, so there must not be a new one for every request.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::rest::error::RestError;
use crate::rest::extract::MAX_BODY_BYTES;
use ottla_client::Cluster;
use ottla_client::options::ProducerOptions;
use ottla_client::producer::{Delivery, Producer, ProducerRecord};
use ottla_types::{Offset, PartitionId, TopicId, TopicName};

/// The most producers that wait. Each has a task for every partition that it has written to.
const MAX_WAITING: usize = 256;
const BATCH_BYTES: usize = 256 << 10;

/// The producers that wait for requests, the one used last at the end.
#[derive(Debug, Default)]
pub(crate) struct Writers(Mutex<Vec<(TopicId, Writer)>>);

/// A producer for one topic and one user.
#[derive(Debug)]
struct Writer {
    cluster: Arc<Cluster>,
    producer: Producer,
    deliveries: Arc<Mutex<Vec<Delivery>>>,
}

/// The place of a written record, or the reason why it was not written.
pub(super) type Outcome = Result<Written, RestError>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Written {
    pub partition: PartitionId,
    /// None if the record was written by an attempt whose answer got lost.
    pub offset: Option<Offset>,
}

impl Writers {
    /// Writes records to a topic, and returns the outcome of each. `known` is the topic's id; without
    /// one the topic is created, if the brokers allow that.
    ///
    /// # Errors
    /// There is no such topic.
    pub(super) async fn write(
        &self,
        cluster: Arc<Cluster>,
        options: &ProducerOptions,
        (topic, known): (&str, Option<TopicId>),
        records: Vec<ProducerRecord>,
    ) -> Result<Vec<Outcome>, RestError> {
        let name = TopicName::new(topic);
        let id = match known {
            Some(known) => known,
            None => create(&cluster, &name).await?,
        };
        let mut writer = match self.take(id, &cluster) {
            Some(writer) => writer,
            None => {
                // The client's metadata may be old: a deleted topic may have had the same name.
                cluster.refresh(Some(std::slice::from_ref(&name)), false).await?;
                Writer::new(cluster, options)
            }
        };
        let outcomes = writer.write(&name, records).await;
        self.give_back(id, writer);
        Ok(outcomes)
    }

    fn take(&self, topic: TopicId, cluster: &Arc<Cluster>) -> Option<Writer> {
        let mut waiting = self.0.lock();
        let at = waiting
            .iter()
            .rposition(|(id, it)| *id == topic && Arc::ptr_eq(&it.cluster, cluster))?;
        Some(waiting.remove(at).1)
    }

    fn give_back(&self, topic: TopicId, writer: Writer) {
        let mut waiting = self.0.lock();
        if waiting.len() >= MAX_WAITING {
            waiting.remove(0);
        }
        waiting.push((topic, writer));
    }
}

impl Writer {
    fn new(cluster: Arc<Cluster>, options: &ProducerOptions) -> Writer {
        let deliveries = Arc::new(Mutex::new(Vec::new()));
        let sink = Arc::clone(&deliveries);
        // The brokers decide which records are too large.
        let options = ProducerOptions {
            batch_size_bytes: BATCH_BYTES,
            max_request_size_bytes: MAX_BODY_BYTES * 2,
            ..options.clone()
        };
        let producer = Producer::new(
            Arc::clone(&cluster),
            options,
            Box::new(move |one| sink.lock().push(one)),
        );
        Writer { cluster, producer, deliveries }
    }

    /// Writes records in their order, and returns the outcome of each.
    async fn write(&mut self, topic: &TopicName, records: Vec<ProducerRecord>) -> Vec<Outcome> {
        let untold = RestError::new(500, "nobody told what became of the record");
        let mut outcomes = vec![Err(untold); records.len()];
        for (index, record) in records.into_iter().enumerate() {
            let record = ProducerRecord { token: index as u64, ..record };
            if let Err(failure) = self.producer.send(topic, record).await {
                outcomes[index] = Err(failure.into());
            }
        }
        self.producer.flush().await;
        for delivery in self.deliveries.lock().drain(..) {
            let partition = delivery.topic_partition.partition;
            let first = delivery.outcome.map_err(RestError::from);
            for (index, token) in delivery.tokens.into_iter().enumerate() {
                let outcome = usize::try_from(token).ok().and_then(|token| outcomes.get_mut(token));
                let Some(outcome) = outcome else { continue };
                *outcome = first.clone().map(|first| Written {
                    partition,
                    offset: (first != Offset::UNKNOWN).then(|| first.plus(index as i64)),
                });
            }
        }
        outcomes
    }
}

/// Asks for a topic as producers do, which creates it if the brokers allow that.
async fn create(cluster: &Cluster, topic: &TopicName) -> Result<TopicId, RestError> {
    let metadata = cluster.refresh(Some(std::slice::from_ref(topic)), true).await?;
    match metadata.topics.get(topic) {
        Some(made) if made.error.is_none() => Ok(made.id),
        _ => Err(RestError::no_topic(topic.as_str())),
    }
}
