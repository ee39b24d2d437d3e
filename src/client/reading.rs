//! Reads some records at a place in a log, directly in the caller's task. A consumer fetches
//! ahead, which is too much for a single page.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::consumer::decode::Decoder;
use crate::consumer::fetcher::Fetched;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::options::ConsumerOptions;
use ottla_net::client::BrokerClient;
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_protocol::own::search_records::{SearchRecordsRequest, SearchRecordsResponse};
use ottla_record::{Batch, RecordError};
use ottla_types::{ErrorCode, LeaderEpoch, Offset, ProducerId, TopicPartition};

/// The longest wait of one fetch for records from remote storage.
const REMOTE_WAIT_MS: i32 = 500;

/// The most to read. At least one record is read, however large it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageSize {
    pub records: usize,
    /// The bytes of keys, values and headers.
    pub bytes: usize,
}

/// Records of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRecords {
    /// Sorted by offset.
    pub records: Vec<ConsumedRecord>,
    /// The offset at which to continue.
    pub next_offset: Offset,
}

/// Whole batches of one partition.
#[derive(Debug, Clone, Default)]
pub struct ReadBatches {
    pub batches: Vec<Batch>,
    /// For a reader of committed records: the aborted transactions among them, with their first offsets.
    pub aborted: Vec<(ProducerId, Offset)>,
}

impl Cluster {
    /// Reads the batch that has `from`, and some that follow. Does not wait for more.
    pub async fn read_batches(
        &self,
        partition: &TopicPartition,
        from: Offset,
        is_read_committed: bool,
    ) -> Result<ReadBatches, ClientFailure> {
        let options = ConsumerOptions { is_read_committed, ..ConsumerOptions::default() };
        let Fetched { records, aborted, .. } = self.fetch(partition, from, &options).await?;
        let mut batches = Vec::new();
        for batch in ottla_record::batches(&records) {
            match batch.and_then(|it| it.verify_crc().map(|()| it)) {
                Ok(batch) => batches.push(batch),
                Err(RecordError::Incomplete { .. }) => break,
                Err(error) => return Err(ClientFailure::Batch(format!("{partition}: {error}"))),
            }
        }
        Ok(ReadBatches { batches, aborted })
    }

    /// Reads the first records in `span`, as many as there are and as fit. Does not wait for more.
    pub async fn read_records(
        &self,
        partition: &TopicPartition,
        span: Range<Offset>,
        size: PageSize,
        options: &ConsumerOptions,
    ) -> Result<ReadRecords, ClientFailure> {
        let (mut records, mut size_bytes) = (Vec::new(), 0);
        let take = |record: ConsumedRecord| {
            let next_offset = record.offset.plus(1);
            size_bytes += record.size_bytes();
            records.push(record);
            match records.len() >= size.records || size_bytes >= size.bytes {
                true => ControlFlow::Break(next_offset),
                false => ControlFlow::Continue(()),
            }
        };
        let next_offset = self.visit_records(partition, span, options, take).await?;
        Ok(ReadRecords { records, next_offset })
    }

    /// Gives the records in `span` to `visit`, as many as there are, and returns the offset at which
    /// to continue. `visit` may end that sooner, with an offset of its choice. A record keeps its
    /// whole batch in memory, so `visit` should copy what it keeps for long.
    pub async fn visit_records(
        &self,
        partition: &TopicPartition,
        span: Range<Offset>,
        options: &ConsumerOptions,
        mut visit: impl FnMut(ConsumedRecord) -> ControlFlow<Offset>,
    ) -> Result<Offset, ClientFailure> {
        let mut at = span.start;
        while at < span.end {
            let mut decoder = Decoder::new(self.fetch(partition, at, options).await?, options);
            if let ControlFlow::Break(next) = visit_until(&mut decoder, span.end, &mut visit)? {
                return Ok(next);
            }
            if decoder.next_offset == at {
                break;
            }
            at = decoder.next_offset.min(span.end);
        }
        Ok(at)
    }

    /// Fetches from the partition's leader. Waits for records that it loads from remote storage, but not for
    /// new ones.
    async fn fetch(
        &self,
        partition: &TopicPartition,
        from: Offset,
        options: &ConsumerOptions,
    ) -> Result<Fetched, ClientFailure> {
        let start = self.clock().monotonic();
        let mut max_wait_ms = 0;
        let failure = loop {
            let (fetched, end) = match self.fetch_once(partition, from, max_wait_ms, options).await
            {
                Err(failure) if failure.code() == Some(ErrorCode::KafkaStorageError) => {
                    break failure;
                }
                outcome => outcome?,
            };
            let is_withheld = fetched.records.is_empty() && from < end;
            if !is_withheld || (max_wait_ms == 0 && !self.is_only_remote(partition, from).await?) {
                return Ok(fetched);
            }
            let after = self.clock().monotonic().since(start);
            if after >= self.options().api_timeout {
                let what = format!("offset {from} of {partition} to come from remote storage");
                break ClientFailure::TimedOut { what, after, reason: None };
            }
            max_wait_ms = REMOTE_WAIT_MS;
        };
        match self.is_only_remote(partition, from).await {
            Ok(true) => Err(self.with_remote_notices(partition, failure).await),
            Ok(false) | Err(_) => Err(failure),
        }
    }

    async fn is_only_remote(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Result<bool, ClientFailure> {
        let partitions = [partition.clone()].into();
        let starts = self.log_offsets(&partitions, LogPoint::LocalStart, false).await?;
        Ok(starts.get(partition).is_some_and(|local_start| offset < *local_start))
    }

    /// Returns the records, and the end of what this client may read.
    async fn fetch_once(
        &self,
        topic_partition: &TopicPartition,
        from: Offset,
        max_wait_ms: i32,
        options: &ConsumerOptions,
    ) -> Result<(Fetched, Offset), ClientFailure> {
        let topic_id = self.topic(&topic_partition.topic, false).await?.id;
        let request = |leader_epoch: LeaderEpoch| FetchRequest {
            max_wait_ms,
            min_bytes: i32::from(max_wait_ms > 0),
            max_bytes: options.max_partition_fetch_bytes,
            isolation_level: i8::from(options.is_read_committed),
            topics: vec![FetchTopic {
                topic: topic_partition.topic.as_str().into(),
                topic_id: topic_id.0,
                partitions: vec![FetchPartition {
                    partition: topic_partition.partition.0,
                    current_leader_epoch: leader_epoch.0,
                    fetch_offset: from.0,
                    partition_max_bytes: options.max_partition_fetch_bytes,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        self.call_leader(topic_partition, |connection, leader_epoch| async move {
            let request = request(leader_epoch);
            let response = match max_wait_ms {
                0 => connection.call(&request).await?,
                _ => connection.poll(&request).await?,
            };
            ClientFailure::check(response.error_code, None)?;
            let topics = response.responses.into_iter();
            let data = topics.flat_map(|topic| topic.partitions).next();
            let data = data.ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
            ClientFailure::check(data.error_code, None)?;
            let aborted = data.aborted_transactions.unwrap_or_default();
            let aborted =
                aborted.iter().map(|it| (ProducerId(it.producer_id), Offset(it.first_offset)));
            let fetched = Fetched {
                topic_partition: topic_partition.clone(),
                from,
                records: data.records.unwrap_or_default().held,
                aborted: aborted.collect(),
            };
            let end = if options.is_read_committed {
                data.last_stable_offset
            } else {
                data.high_watermark
            };
            Ok((fetched, Offset(end)))
        })
        .await
    }

    /// Searches a part of a partition's log, on its leader.
    pub async fn search_records(
        &self,
        request: &SearchRecordsRequest,
    ) -> Result<SearchRecordsResponse, ClientFailure> {
        let topic_partition = TopicPartition::new(&*request.topic, request.partition);
        self.topic(&topic_partition.topic, false).await?;
        self.call_leader(&topic_partition, |connection, _| async move {
            let response = connection.call_at(0, request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        })
        .await
    }

    /// Sends a request to a partition's leader. Retries while there is none or it has moved.
    pub(super) async fn call_leader<T, F: Future<Output = Result<T, ClientFailure>>>(
        &self,
        topic_partition: &TopicPartition,
        call: impl Fn(Arc<BrokerClient>, LeaderEpoch) -> F,
    ) -> Result<T, ClientFailure> {
        let attempt = || async {
            let call_once = async {
                let known = self.partition(&topic_partition.topic, topic_partition.partition);
                let known = known.ok_or_else(|| unknown(topic_partition))?;
                let leader = known.leader.ok_or_else(|| leaderless(topic_partition))?;
                call(self.broker(leader).await?, known.leader_epoch).await
            };
            let outcome = call_once.await;
            if outcome.as_ref().is_err_and(ClientFailure::is_retriable) {
                self.refresh(Some(std::slice::from_ref(&topic_partition.topic)), false).await?;
            }
            outcome
        };
        self.retry(&format!("the records of {topic_partition}"), attempt).await
    }
}

/// Gives the records of one fetch that lie before `end` to `visit`. Later batches stay packed.
fn visit_until(
    decoder: &mut Decoder,
    end: Offset,
    visit: &mut impl FnMut(ConsumedRecord) -> ControlFlow<Offset>,
) -> Result<ControlFlow<Offset>, ClientFailure> {
    while decoder.next_offset < end {
        match decoder.next_record()? {
            Some(record) if record.offset >= end => break,
            Some(record) => {
                if let stop @ ControlFlow::Break(_) = visit(record) {
                    return Ok(stop);
                }
            }
            None if decoder.next_offset < end && decoder.open_batch()? => {}
            None => break,
        }
    }
    Ok(ControlFlow::Continue(()))
}

fn unknown(topic_partition: &TopicPartition) -> ClientFailure {
    ClientFailure::Refused {
        code: ErrorCode::UnknownTopicOrPartition,
        message: Some(format!("there is no partition {topic_partition}")),
    }
}

fn leaderless(topic_partition: &TopicPartition) -> ClientFailure {
    ClientFailure::Refused {
        code: ErrorCode::LeaderNotAvailable,
        message: Some(format!("{topic_partition} has no leader")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::properties::Properties;
    use ottla_record::BatchBuilder;
    use ottla_types::TimestampMs;

    /// Batches with the offsets 0 to 2 and 3 to 5. The one after them fails if it is opened.
    fn decoder(from: i64) -> Decoder {
        let mut records = Vec::new();
        for base in [0, 3, 6] {
            let mut batch = BatchBuilder::new(Offset(base));
            for _ in 0..3 {
                batch.push(TimestampMs(0), None, Some(b"value"), &[]).unwrap();
            }
            records.extend_from_slice(&batch.build().unwrap());
        }
        *records.last_mut().unwrap() ^= 1;
        let fetched = Fetched {
            topic_partition: TopicPartition::new("t", 0),
            from: Offset(from),
            records: records.into(),
            aborted: Vec::new(),
        };
        Decoder::new(fetched, &ConsumerOptions::from_properties(&Properties::default()).unwrap())
    }

    #[test]
    fn no_batch_is_opened_beyond_the_span_or_the_last_wanted_record() {
        for (span, wanted, expected) in [
            (0..6, 9, Some(vec![0, 1, 2, 3, 4, 5])),
            (2..4, 9, Some(vec![2, 3])),
            (4..99, 2, Some(vec![4, 5])),
            (4..99, 3, None),
        ] {
            let mut offsets = Vec::new();
            let mut visit = |record: ConsumedRecord| {
                offsets.push(record.offset.0);
                match offsets.len() == wanted {
                    true => ControlFlow::Break(record.offset),
                    false => ControlFlow::Continue(()),
                }
            };
            let outcome = visit_until(&mut decoder(span.start), Offset(span.end), &mut visit);
            assert_eq!(outcome.ok().map(|_| offsets), expected, "{span:?}");
        }
    }
}
