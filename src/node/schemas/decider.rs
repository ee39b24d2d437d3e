//! Decides changes of the schema registry, on the broker that leads `_schemas`.
//!
//! Other registries may write to the topic at any time. So a change is appended only if the log still
//! ends where the state ended from which it follows; otherwise it is decided again.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::gap::{decide, succession};
use super::{PATIENCE, Schemas};
use ottla_metadata::topic_name::SCHEMAS;
use ottla_record::{BatchBuilder, RecordError};
use ottla_replication::{Partition, Produced, Replicas};
use ottla_schema::registry::{Change, ChangeResponse, Record, RegistryError};
use ottla_storage::offload;
use ottla_types::{Clock, ErrorCode, Offset, TimestampMs, TopicPartition};

/// The registry's code for a change that its mode does not allow.
const NOT_PERMITTED: u32 = 42_205;
const MIRRORED: &str = "the registry is mirrored from another cluster, so it is read-only here; change it there, \
                        or run 'ottla mirror promote --topic _schemas'";

/// Decides one change after the other.
pub struct Decider {
    schemas: Arc<Schemas>,
    replicas: Arc<Replicas>,
    clock: Arc<dyn Clock>,
    turn: Mutex<()>,
}

/// The outcome of a change, and the end of the log that it is based on.
pub(crate) type Outcome = (Result<ChangeResponse, RegistryError>, Offset);

impl Decider {
    pub fn new(schemas: Arc<Schemas>, replicas: Arc<Replicas>, clock: Arc<dyn Clock>) -> Decider {
        Decider { schemas, replicas, clock, turn: Mutex::default() }
    }

    /// Returns the end of the log.
    ///
    /// # Errors
    /// This broker does not lead the topic.
    pub fn end(&self) -> Result<Offset, ErrorCode> {
        let partition = self.partition()?;
        partition.leadership_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        Ok(partition.log().log_end_offset())
    }

    /// Decides a change, and waits until it is committed.
    ///
    /// # Errors
    /// This broker does not lead the topic, or the change cannot be committed now.
    pub async fn decide(&self, change: Change) -> Result<Outcome, ErrorCode> {
        let turn = self.turn.lock().await;
        loop {
            let partition = self.partition()?;
            let leader_epoch =
                partition.leadership_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
            let end = partition.log().log_end_offset();
            // The view has only what is committed. So this also waits for earlier records to be.
            // A view beyond the log's end is from before an unclean election, and is about to be read anew.
            let is_current = |applied| (end..=partition.log().log_end_offset()).contains(&applied);
            if !self.schemas.until(|applied| applied.is_some_and(is_current)).await {
                return Err(ErrorCode::RequestTimedOut);
            }
            let (registry, change) = (self.schemas.view(), change.clone());
            // Before the image is read: what is decided just before a promotion lacks its gap, and must not be written after it.
            let was_read_only = partition.is_read_only();
            let succession = succession(&self.replicas.image());
            // Large schemas take a while to parse and to compare.
            let decide = move || decide(&registry, change, succession.as_deref());
            let decided = offload(&*self.schemas.offload, decide).await;
            let decided = decided.map_err(|error| {
                tracing::error!(%error, "a change of the schema registry could not be decided");
                ErrorCode::UnknownServerError
            })?;
            let decided = match decided {
                Ok(decided) if !decided.records.is_empty() => decided,
                decided => {
                    // This may be a retry, and an earlier leader may have committed the records before their sync.
                    let movements = partition.movements();
                    let synced = timeout(PATIENCE, movements.until_committed(leader_epoch, end));
                    synced.await.unwrap_or(Err(ErrorCode::RequestTimedOut))?;
                    drop(turn);
                    // No commit shows that this broker still leads (rule `confirmation`).
                    if !partition.confirm_leader_epoch(leader_epoch).await {
                        return Err(ErrorCode::NotLeaderOrFollower);
                    }
                    return Ok((decided.map(|decided| decided.response), end));
                }
            };
            if was_read_only || partition.is_read_only() {
                return Ok((Err(RegistryError::new(NOT_PERMITTED, MIRRORED)), end));
            }
            let batch = encode(&decided.records, self.clock.wall()).map_err(|error| {
                tracing::error!(%error, "the records of a schema fit into no batch");
                ErrorCode::RecordListTooLarge
            })?;
            match partition.produce_at(batch, leader_epoch, end) {
                Ok(produced) => {
                    self.committed(partition, produced).await?;
                    return Ok((Ok(decided.response), produced.next_offset));
                }
                // Another registry has written something in between.
                Err(error) if error.code == ErrorCode::OffsetOutOfRange => {}
                Err(error) => {
                    tracing::debug!(%error, "the records of a schema were not taken");
                    return Err(error.code);
                }
            }
        }
    }

    fn partition(&self) -> Result<Arc<Partition>, ErrorCode> {
        self.replicas.partition(&TopicPartition::new(SCHEMAS, 0))
    }

    async fn committed(
        &self,
        partition: Arc<Partition>,
        produced: Produced,
    ) -> Result<(), ErrorCode> {
        let results = self.replicas.wait_committed(vec![(partition, produced)], PATIENCE).await;
        results.into_iter().collect()
    }
}

fn encode(records: &[Record], now: TimestampMs) -> Result<Bytes, RecordError> {
    let mut batch = BatchBuilder::new(Offset::ZERO);
    for Record { key, value } in records {
        batch.push(now, Some(key), value.as_deref(), &[])?;
    }
    batch.build()
}
