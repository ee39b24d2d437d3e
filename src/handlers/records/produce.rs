//! Produce (key 0), versions 3-13; 0-2 are advertised, because librdkafka before 2.8 stops
//! compressing where the minimum is higher (KAFKA-18659), and refused with UNSUPPORTED_VERSION.
//!
//! Phase one appends every partition's batch, so that a connection's pipelined requests reach the
//! log in their order; small ones of different connections share a write. With acks=all the answer
//! then waits for the high watermark (rule `acks`). With acks=0 nothing is answered; an error
//! closes the connection, which is the only way such a producer learns that its metadata is old.
//!
//! Only Kafka's own administrative client, which is known by its client id, may write to internal
//! topics.
//!
//! Before a producer's first records of a transaction in a partition, the transaction's coordinator
//! is asked (`transactional`).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::dispatch::{Call, Handler, Outcome};
use crate::leaders::Leaders;
use crate::records::transactional::{self, Origins};
use ottla_log::AppendOrigin;
use ottla_metadata::{MetadataSource, topic_name};
use ottla_node::history::group_history::ADMIN_CLIENT;
use ottla_node::schemas::Contracts;
use ottla_node::transactions::enrolment::Enrolment;
use ottla_protocol::Request;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::produce::{
    BatchIndexAndErrorMessage, PartitionProduceData, PartitionProduceResponse, ProduceRequest,
    ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use ottla_record::BatchHeader;
use ottla_replication::{Partition, ProduceError, Produced, Replicas, waking_together};
use ottla_types::{ErrorCode, TimestampMs, TopicId, TopicName, TopicPartition};

pub(crate) struct Produce {
    pub replicas: Arc<Replicas>,
    /// Adds the leaders to answers for clients whose metadata is old.
    pub leaders: Leaders,
    /// Maps topic ids to names.
    pub metadata: Arc<dyn MetadataSource>,
    pub enrolment: Arc<Enrolment>,
    pub contracts: Contracts,
}

/// The parts of a request that hold for all its partitions.
#[derive(Debug, Clone, Copy)]
struct ProduceTerms {
    acks: i16,
    version: i16,
    is_admin: bool,
    /// The request has one partition, and may wait a moment to be written together with others'
    /// batches.
    is_single: bool,
}

/// An append, and the place of its answer in the response.
struct Waiting {
    topic: usize,
    partition: usize,
    appended: (Arc<Partition>, Produced),
}

impl Handler for Produce {
    type Request = ProduceRequest;

    async fn handle(self: Arc<Self>, call: Call<ProduceRequest>) -> Outcome<ProduceResponse> {
        let Call { context, version, request, .. } = call;
        let acks = request.acks;
        if version < *ProduceRequest::VERSIONS.start() {
            return match acks {
                0 => Outcome::Close(format!("a produce with acks=0 of version {version}")),
                _ => Outcome::Now(unsupported(request)),
            };
        }
        let timeout = Duration::from_millis(request.timeout_ms.max(0).unsigned_abs().into());
        let terms = ProduceTerms {
            acks,
            version,
            is_admin: context.client_id.as_deref() == Some(ADMIN_CLIENT),
            is_single: request.topic_data.iter().map(|it| it.partition_data.len()).sum::<usize>()
                == 1,
        };
        self.replicas.until_leading(|| self.topic_partitions(&request, version), timeout).await;
        let origins = self.origins(&request, version).await;
        let mut waiting = Vec::new();
        let mut response = ProduceResponse::default();
        waking_together(pin!(async {
            for (index, topic) in request.topic_data.into_iter().enumerate() {
                let appended = self.append_topic(topic, index, terms, &origins, &mut waiting).await;
                response.responses.push(appended);
            }
        }))
        .await;
        if acks == 0 {
            return match first_error(&response) {
                None => Outcome::Silence,
                Some(error) => Outcome::Close(format!("a produce with acks=0 failed: {error}")),
            };
        }
        let is_settled = |waiting: &Waiting| {
            let (partition, produced) = &waiting.appended;
            partition.committed(produced) == Some(Ok(())) && !partition.needs_confirmation(produced)
        };
        if waiting.iter().all(is_settled) {
            self.leaders.complete_produce(&mut response, version, &context.listener);
            return Outcome::Now(response);
        }
        Outcome::later(async move {
            self.await_acknowledgement(&mut response, waiting, timeout).await;
            self.leaders.complete_produce(&mut response, version, &context.listener);
            response
        })
    }
}

impl Produce {
    /// Enters the producer's transactional batches into its transaction.
    async fn origins(&self, request: &ProduceRequest, version: i16) -> Origins {
        let Some(transactional_id) = request.transactional_id.as_deref() else {
            return Origins::new();
        };
        let mut batches = Vec::new();
        for topic in &request.topic_data {
            // The append refuses the audit log, but the transaction's marker would get in.
            let name = self.name(topic, version).filter(|it| it.as_str() != topic_name::AUDIT);
            let Some(name) = name else { continue };
            batches.extend(topic.partition_data.iter().filter_map(|data| {
                let header = BatchHeader::parse(data.records.as_ref()?).ok()?;
                let topic_partition = TopicPartition::new(name.clone(), data.index);
                header.is_transactional().then_some((topic_partition, header))
            }));
        }
        let Produce { replicas, enrolment, .. } = self;
        // Boxed, or every request would allocate and copy the room for it.
        Box::pin(transactional::origins(replicas, enrolment, transactional_id, version, batches))
            .await
    }

    /// Returns the requested partitions whose topics are known.
    fn topic_partitions(&self, request: &ProduceRequest, version: i16) -> Vec<TopicPartition> {
        let mut topic_partitions = Vec::new();
        for topic in &request.topic_data {
            let Some(name) = self.name(topic, version) else { continue };
            let partitions = topic.partition_data.iter();
            topic_partitions
                .extend(partitions.map(|data| TopicPartition::new(name.clone(), data.index)));
        }
        topic_partitions
    }

    fn name(&self, topic: &TopicProduceData, version: i16) -> Option<TopicName> {
        match version {
            13.. => Some(self.metadata.image().topic_by_id(topic.topic_id.into())?.name.clone()),
            _ => Some(TopicName::new(&topic.name)),
        }
    }

    async fn append_topic(
        &self,
        topic: TopicProduceData,
        topic_index: usize,
        terms: ProduceTerms,
        origins: &Origins,
        waiting: &mut Vec<Waiting>,
    ) -> TopicProduceResponse {
        let version = terms.version;
        let name = self.name(&topic, version);
        let unknown = match version {
            13.. => ErrorCode::UnknownTopicId,
            _ => ErrorCode::UnknownTopicOrPartition,
        };
        let mut response = topic_response(&topic, version);
        for data in topic.partition_data {
            let index = data.index;
            let outcome = match &name {
                Some(name) => self.append(name, topic.topic_id.into(), data, terms, origins).await,
                None => Err(unknown.into()),
            };
            let partition_response = match outcome {
                Ok(appended) => {
                    let partition_response = succeeded(index, &appended.1);
                    let partition = response.partition_responses.len();
                    waiting.push(Waiting { topic: topic_index, partition, appended });
                    partition_response
                }
                Err(error) => failed(index, error),
            };
            response.partition_responses.push(partition_response);
        }
        response
    }

    async fn append(
        &self,
        topic: &TopicName,
        topic_id: TopicId,
        data: PartitionProduceData,
        terms: ProduceTerms,
        origins: &Origins,
    ) -> Result<(Arc<Partition>, Produced), ProduceError> {
        if !matches!(terms.acks, -1..=1) {
            return Err(ErrorCode::InvalidRequiredAcks.into());
        }
        // The name comes first, so that a produce to an ordinary topic does not load the image.
        if topic_name::is_reserved(topic)
            && self.metadata.image().refuses_produce(topic, terms.is_admin)
        {
            return Err(ErrorCode::InvalidTopicException.into());
        }
        let topic_partition = TopicPartition::new(topic.clone(), data.index);
        let partition = self.replicas.partition(&topic_partition)?;
        // The name may have come to mean another topic since it was looked up.
        if terms.version >= 13 && partition.topic_id() != topic_id {
            return Err(ErrorCode::UnknownTopicId.into());
        }
        let origin = origins.get(&topic_partition).copied().unwrap_or(Ok(AppendOrigin::Client));
        let records = data.records.unwrap_or_default();
        let produced = self.append_to(&partition, records, terms, origin).await;
        let error = produced.as_ref().err().map_or(ErrorCode::None, |error| error.code);
        partition.traffic().count_produce(error);
        Ok((partition, produced?))
    }

    async fn append_to(
        &self,
        partition: &Arc<Partition>,
        records: Bytes,
        terms: ProduceTerms,
        origin: Result<AppendOrigin, ErrorCode>,
    ) -> Result<Produced, ProduceError> {
        if partition.validates_schemas() {
            // A mirrored topic says that it is read-only, whatever the records are.
            partition.check_takes_producers()?;
            Box::pin(self.contracts.check(&partition.log(), &records)).await?;
        }
        if terms.is_single {
            partition.produce_together(records, terms.acks, origin?).await
        } else {
            partition.produce_alone(records, terms.acks, origin?).await
        }
    }

    async fn await_acknowledgement(
        &self,
        response: &mut ProduceResponse,
        waiting: Vec<Waiting>,
        timeout: Duration,
    ) {
        let (positions, appended): (Vec<_>, Vec<_>) =
            waiting.into_iter().map(|w| ((w.topic, w.partition), w.appended)).unzip();
        let results = self.replicas.wait_committed(appended, timeout).await;
        for ((topic, partition), result) in positions.into_iter().zip(results) {
            if let Err(error) = result {
                let partition_response =
                    &mut response.responses[topic].partition_responses[partition];
                *partition_response = failed(partition_response.index, error.into());
            }
        }
    }
}

/// An answer without partitions. It waits for the acknowledgement, and must not keep the records for so long.
fn topic_response(topic: &TopicProduceData, version: i16) -> TopicProduceResponse {
    TopicProduceResponse {
        name: if version >= 13 { Str::default() } else { topic.name.to_owned_copy() },
        topic_id: topic.topic_id,
        ..Default::default()
    }
}

/// The answer to versions 0-2, whose records may be in a format older than batches.
fn unsupported(request: ProduceRequest) -> ProduceResponse {
    let refused =
        |data: &PartitionProduceData| failed(data.index, ErrorCode::UnsupportedVersion.into());
    let topics = request.topic_data.into_iter().map(|topic| TopicProduceResponse {
        partition_responses: topic.partition_data.iter().map(refused).collect(),
        name: topic.name,
        ..Default::default()
    });
    ProduceResponse { responses: topics.collect(), ..Default::default() }
}

fn first_error(response: &ProduceResponse) -> Option<ErrorCode> {
    let partition_responses =
        response.responses.iter().flat_map(|topic| &topic.partition_responses);
    partition_responses
        .map(|partition_response| partition_response.error_code)
        .find(|&code| code != ErrorCode::None.code())
        .map(|code| ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError))
}

fn succeeded(index: i32, produced: &Produced) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        error_code: ErrorCode::None.code(),
        base_offset: produced.base_offset.0,
        log_append_time_ms: produced.log_append_time.unwrap_or(TimestampMs::NONE).0,
        log_start_offset: produced.log_start_offset.0,
        ..Default::default()
    }
}

fn failed(index: i32, error: ProduceError) -> PartitionProduceResponse {
    let record_errors = error.record_errors.into_iter().map(|(batch_index, message)| {
        BatchIndexAndErrorMessage { batch_index, batch_index_error_message: Some(message.into()) }
    });
    PartitionProduceResponse {
        index,
        error_code: error.code.code(),
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: -1,
        record_errors: record_errors.collect(),
        error_message: Some(error.message.into()),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use bytes::Bytes;

    use ottla_protocol::{Message, Writer};

    #[test]
    fn produce_response_keeps_no_reference_to_the_request_frame() {
        let topic = TopicProduceData { name: "t".into(), ..Default::default() };
        let request = ProduceRequest { topic_data: vec![topic], ..Default::default() };
        for version in [3, 12, 13] {
            let mut writer = Writer::new();
            request.encode(&mut writer, version).unwrap();
            let frame = writer.into_bytes();
            let read = ProduceRequest::decode_all(frame.clone(), version).unwrap();
            let partition_response = topic_response(&read.topic_data[0], version);
            drop(read);
            assert!(frame.is_unique(), "version {version}: {partition_response:?}");
        }
    }

    /// Versions 0-2 have one form of request; the response grows by the throttle time (1) and the
    /// append time (2).
    #[test]
    fn produce_v0_to_v2_gets_unsupported_version_for_each_partition() {
        #[rustfmt::skip]
        let request: &[u8] = &[
            0, 1,                         // acks
            0, 0, 0x75, 0x30,             // timeout
            0, 0, 0, 1,                   // one topic
            0, 1, b't',                   // its name
            0, 0, 0, 2,                   // two partitions
            0, 0, 0, 0,                   // index
            0, 0, 0, 3, 1, 2, 3,          // three bytes of records
            0, 0, 0, 5,                   // index
            0xff, 0xff, 0xff, 0xff,       // no records
        ];
        let minus_one = [0xff; 8];
        for version in 0..3 {
            let request = ProduceRequest::decode_all(Bytes::from_static(request), version).unwrap();
            assert_eq!((request.acks, request.timeout_ms), (1, 30_000));
            let mut expected = vec![0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 2];
            for index in [0, 5] {
                expected.extend([0, 0, 0, index, 0, 35]); // UNSUPPORTED_VERSION
                expected.extend(minus_one); // base offset
                if version >= 2 {
                    expected.extend(minus_one); // append time
                }
            }
            if version >= 1 {
                expected.extend([0, 0, 0, 0]); // throttle time
            }
            let mut writer = Writer::new();
            unsupported(request).encode(&mut writer, version).unwrap();
            assert_eq!(writer.into_bytes(), expected, "version {version}");
        }
    }
}
