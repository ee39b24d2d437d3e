//! Lets a former primary follow the standby that has taken over. The records that only it has are saved as an export
//! first, which `import` reads.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::mirrors::{MirrorStart, StartedMirror};
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, DivergentTail, REVERSE, REVERSE_STANDBY, TRUNCATE,
};
use ottla_record::{Batch, EndTransactionMarker, Record, RecordError};
use ottla_types::{Offset, ProducerId, TopicPartition};

/// The numbers of records that were saved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SavedTail {
    /// Those that consumers could read.
    pub committed: usize,
    /// Those of aborted and open transactions, which an import leaves out.
    pub withheld: usize,
}

/// How far a former primary gives way to its source.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReverseOptions {
    /// True if its ACLs, quotas, users and settings of groups follow too.
    pub is_standby: bool,
    /// True to give up what the source lacks and no tail has. Otherwise that refuses the reversal.
    pub allows_removal: bool,
}

impl Cluster {
    /// Starts a mirror, and makes the topics read-only that its source has promoted. Returns the tails of the
    /// partitions that do not follow it yet.
    pub async fn reverse_mirror(
        &self,
        start: &MirrorStart,
        options: ReverseOptions,
    ) -> Result<(StartedMirror, Vec<DivergentTail>), ClientFailure> {
        let action = if options.is_standby { REVERSE_STANDBY } else { REVERSE };
        self.start_as(action, start, options.allows_removal).await
    }

    /// Drops tails that are saved. One whose leader has changed since stays, and the next reversal returns it again.
    pub async fn truncate_tails(&self, tails: Vec<DivergentTail>) -> Result<(), ClientFailure> {
        self.alter_mirrors(&AlterMirrorsRequest { action: TRUNCATE, tails, ..Default::default() })
            .await
            .map(drop)
    }

    /// Writes a tail's records as JSON lines. So it does with the earlier ones of transactions that the source has aborted.
    pub async fn save_tail(
        &self,
        tail: &DivergentTail,
        out: &mut (impl Write + Send),
    ) -> Result<SavedTail, ClientFailure> {
        let name = TopicPartition::new(&*tail.topic, tail.partition);
        let (common, end) = (Offset(tail.start_offset), Offset(tail.end_offset));
        let earlier = BTreeMap::from_iter(
            tail.aborted.iter().map(|it| (ProducerId(it.producer_id), Offset(it.first_offset))),
        );
        // A reader of committed records would stop at the first transaction that never ends here.
        let mut markers = BTreeMap::new();
        self.visit_batches(&name, common..end, |batch| {
            let records = if batch.header.is_control() {
                batch.records().map_err(unreadable)?
            } else {
                Vec::new()
            };
            if let Some(marker) = records
                .first()
                .map(EndTransactionMarker::of)
                .transpose()
                .map_err(unreadable)?
                .flatten()
            {
                markers
                    .insert((batch.header.producer_id, batch.header.base_offset), marker.committed);
            }
            Ok(())
        })
        .await?;
        let (mut saved, from) =
            (SavedTail::default(), earlier.values().copied().fold(common, Ord::min));
        self.visit_batches(&name, from..end, |batch| {
            let (producer, offset) = (batch.header.producer_id, batch.header.base_offset);
            let is_lost = batch.header.next_offset() > common
                || earlier.get(&producer).is_some_and(|first| *first <= offset);
            if batch.header.is_control() || !is_lost {
                return Ok(());
            }
            let state = match markers.range((producer, offset)..=(producer, end)).next() {
                _ if !batch.header.is_transactional() => None,
                Some((_, true)) => None,
                Some((_, false)) => Some("aborted"),
                None if tail.committing.contains(&producer.0) => None,
                None => Some("uncommitted"),
            };
            for record in batch.records().map_err(unreadable)? {
                *(if state.is_none() { &mut saved.committed } else { &mut saved.withheld }) += 1;
                writeln!(out, "{}", line(&name, &record, state)).map_err(|error| {
                    ClientFailure::Batch(format!("the records cannot be saved: {error}"))
                })?;
            }
            Ok(())
        })
        .await?;
        Ok(saved)
    }

    /// Fails unless the leader has all `offsets`.
    async fn visit_batches(
        &self,
        name: &TopicPartition,
        mut offsets: Range<Offset>,
        mut visit: impl FnMut(&Batch) -> Result<(), ClientFailure>,
    ) -> Result<(), ClientFailure> {
        while !offsets.is_empty() {
            let batches = self.read_batches(name, offsets.start, false).await?.batches;
            let Some(last) = batches.last() else {
                let reason = format!(
                    "the leader of {name} has not committed offset {}: run the command again",
                    offsets.start
                );
                return Err(ClientFailure::Batch(reason));
            };
            batches
                .iter()
                .take_while(|it| it.header.base_offset < offsets.end)
                .try_for_each(&mut visit)?;
            offsets.start = last.header.next_offset();
        }
        Ok(())
    }
}

fn line(name: &TopicPartition, record: &Record, transaction: Option<&str>) -> Value {
    let data = |bytes: &Option<Bytes>| {
        bytes.as_ref().map(|bytes| match str::from_utf8(bytes) {
            Ok(text) => json!({"text": text}),
            Err(_) => json!({"base64": STANDARD.encode(bytes)}),
        })
    };
    let headers =
        record.headers.iter().map(|it| json!([String::from_utf8_lossy(&it.key), data(&it.value)]));
    json!({
        "partition": name.partition.0,
        "offset": record.offset.0,
        "timestamp_ms": record.timestamp.0,
        "key": data(&record.key),
        "value": data(&record.value),
        "headers": Vec::from_iter(headers),
        "transaction": transaction,
    })
}

#[allow(clippy::needless_pass_by_value)] // as `map_err` wants it
fn unreadable(error: RecordError) -> ClientFailure {
    ClientFailure::Batch(error.to_string())
}
