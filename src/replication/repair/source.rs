//! Gets committed batches from another replica with Kafka's own Fetch. It asks like a consumer that
//! may read from followers (rule `reading`): any replica answers, and sends nothing beyond its high
//! watermark, and the leader does not count the fetch as a replica's progress. A replica that is
//! not in sync knows of fewer committed records, but those are committed all the same.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use crate::fetcher::Peers;
use crate::partition::{Isolation, Partition};
use ottla_log::{CompactionBasis, RemovedTombstones};
use ottla_net::client::{ClientError, ClientOptions, Connection};
use ottla_protocol::Str;
use ottla_protocol::messages::fetch::{self, FetchRequest, FetchTopic};
use ottla_record::batches;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, ProducerId};

/// The first version in which a follower answers.
const OLDEST_FETCH: i16 = 12;
/// The number of bytes to ask for at once.
const FETCH_BYTES: i32 = 1 << 20;
/// The longest wait for a replica's high watermark, which runs behind the leader's.
const WAIT: Duration = Duration::from_millis(500);
/// The longest wait for a response.
const PATIENCE: Duration = Duration::from_secs(10);

/// The reason why another replica gave nothing.
#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error("it has no address on the inter-broker listener")]
    NoAddress,
    #[error("it serves Fetch up to version {0} only")]
    TooOld(i16),
    #[error("it answers {0}")]
    Refused(ErrorCode),
    #[error("its answer is not about the partition")]
    NoAnswer,
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// The answer of another replica.
#[derive(Debug)]
pub(super) struct CommittedBatches {
    /// Whole batches. The first one contains the requested offset, or is the next after it.
    pub(super) records: Bytes,
    /// Everything below this offset is committed there.
    pub(super) high_watermark: Offset,
    pub(super) last_stable_offset: Offset,
    /// With [`Isolation::ReadCommitted`]: the aborted transactions among the batches, with their first offsets.
    pub(super) aborted: Vec<(ProducerId, Offset)>,
    pub(super) removed_tombstones: RemovedTombstones,
    pub(super) compaction_basis: CompactionBasis,
}

impl CommittedBatches {
    /// True if compaction may have removed records among `offsets`, with which these batches begin. The basis alone does
    /// not show that, as it covers the active segment too. Nor does a gap alone: a salvage or a mirror leaves some.
    pub(super) fn is_compacted(&self, offsets: Range<Offset>) -> bool {
        let mut next = offsets.start;
        let lacks_records = batches(&self.records).map_while(Result::ok).any(|batch| {
            let header = batch.header;
            let due = std::mem::replace(&mut next, header.next_offset());
            due < offsets.end
                && (due < header.base_offset || header.record_count <= header.last_offset_delta)
        });
        offsets.start < self.removed_tombstones.end
            || (lacks_records && offsets.start < self.compaction_basis.end)
    }
}

/// A connection to another replica.
pub(super) struct Source {
    pub(super) node: NodeId,
    connection: Connection,
    version: i16,
}

impl Source {
    pub(super) async fn connect(peers: &Peers, node: NodeId) -> Result<Self, SourceError> {
        let address = peers.address_of(node).ok_or(SourceError::NoAddress)?;
        let client = ClientOptions {
            client_id: format!("broker-{}-repair", peers.node()),
            connect_timeout: PATIENCE,
            request_timeout: PATIENCE + WAIT,
            ..ClientOptions::default()
        };
        let connection = Connection::connect(peers.network(), &address, client).await?;
        let version = connection.version_of::<FetchRequest>()?;
        if version < OLDEST_FETCH {
            return Err(SourceError::TooOld(version));
        }
        Ok(Self { node, connection, version })
    }

    /// Gets the committed batches from `from` on, in the epoch `leader_epoch`.
    pub(super) async fn fetch(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        from: Offset,
        isolation: Isolation,
    ) -> Result<CommittedBatches, SourceError> {
        let entry = fetch::FetchPartition {
            partition: partition.topic_partition().partition.0,
            current_leader_epoch: leader_epoch.0,
            fetch_offset: from.0,
            last_fetched_epoch: LeaderEpoch::NONE.0,
            log_start_offset: Offset::UNKNOWN.0,
            partition_max_bytes: FETCH_BYTES,
            ..fetch::FetchPartition::default()
        };
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: i32::try_from(WAIT.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            isolation_level: i8::from(isolation == Isolation::ReadCommitted),
            max_bytes: FETCH_BYTES,
            // Consumers do not send a cluster id. With one, batches without records are sent too.
            cluster_id: Some(Str::default()),
            topics: vec![FetchTopic {
                topic: partition.topic_partition().topic.as_str().into(),
                topic_id: partition.topic_id().0,
                partitions: vec![entry],
            }],
            ..FetchRequest::default()
        };
        let response = self.connection.call_at(self.version, &request).await?;
        refuse(response.error_code)?;
        let all_data = response.responses.into_iter().flat_map(|topic| topic.partitions);
        let index = partition.topic_partition().partition.0;
        let data = all_data
            .into_iter()
            .find(|data| data.partition_index == index)
            .ok_or(SourceError::NoAnswer)?;
        refuse(data.error_code)?;
        let aborted = data.aborted_transactions.into_iter().flatten();
        Ok(CommittedBatches {
            records: data.records.unwrap_or_default().held,
            removed_tombstones: RemovedTombstones::from_field(&data.removed_tombstones),
            compaction_basis: CompactionBasis::from_field(&data.compaction_basis),
            high_watermark: Offset(data.high_watermark),
            last_stable_offset: Offset(data.last_stable_offset),
            aborted: aborted
                .map(|it| (ProducerId(it.producer_id), Offset(it.first_offset)))
                .collect(),
        })
    }
}

fn refuse(code: i16) -> Result<(), SourceError> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        error => Err(SourceError::Refused(error)),
    }
}
