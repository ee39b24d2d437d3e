//! Writes the records of an export to a topic. The whole file is checked before the first one is sent.

mod file;

use std::sync::Arc;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::options::{Acks, ProducerOptions};
use crate::producer::{Delivery, Producer, ProducerRecord};
use ottla_types::text::count;
use ottla_types::{PartitionId, TimestampMs, TopicName};

/// The topic decides how large a record may be.
const MAX_RECORD_BYTES: usize = 128 << 20;

/// How a file is imported.
#[derive(Debug, Clone, Copy)]
pub struct ImportOptions {
    /// The number of the topic's partitions.
    pub partitions: usize,
    /// True to choose partitions as a producer would. Otherwise records keep theirs.
    pub is_by_key: bool,
    /// True to give records the time of now. Otherwise they keep theirs.
    pub has_new_timestamps: bool,
    pub max_records: usize,
}

/// The records of a file, in the order in which they are sent.
#[derive(Debug)]
pub struct Import {
    /// Their tokens are their lines.
    records: Vec<ProducerRecord>,
    /// The records of aborted and open transactions, which are left out.
    pub skipped: usize,
}

/// An import that ended early.
#[derive(Debug, thiserror::Error)]
#[error("{written} of {total} records are written; the one on line {line} is not: {failure}")]
pub struct Incomplete {
    pub written: usize,
    pub total: usize,
    pub line: u64,
    pub failure: ClientFailure,
}

impl Import {
    /// Reads and checks a file. An error names the line.
    pub fn read(file: &[u8], options: ImportOptions) -> Result<Import, String> {
        let (mut rows, mut skipped) = (Vec::new(), 0);
        file::read(file, |mut row| {
            let exists =
                |index: i32| usize::try_from(index).is_ok_and(|it| it < options.partitions);
            if row.is_withheld {
                skipped += 1;
            } else if let Some(index) =
                row.partition.filter(|it| !options.is_by_key && !exists(*it))
            {
                return Err(format!(
                    "the topic has no partition {index}; add partitions, or import by key"
                ));
            } else if rows.len() == options.max_records {
                return Err(format!(
                    "there are more than {} records; 'ottla import' takes any number",
                    rows.len()
                ));
            } else {
                row.timestamp_ms.take_if(|ms| *ms < 0 || options.has_new_timestamps);
                rows.push(row);
            }
            Ok(())
        })?;
        // By default an export has the newest first. Rows that were added by hand go last.
        rows.sort_by_key(|row| (row.offset.is_none(), row.offset));
        let records = rows.into_iter().map(|row| ProducerRecord {
            partition: row.partition.filter(|_| !options.is_by_key).map(PartitionId),
            timestamp: row.timestamp_ms.map(TimestampMs),
            key: row.key,
            value: row.value,
            headers: row.headers,
            token: row.line,
        });
        Ok(Import { records: records.collect(), skipped })
    }

    pub fn record_count(&self) -> usize {
        self.records.len()
    }

    /// Says so if records are older than the topic's retention. Nothing is said without the right to read its config.
    pub async fn retention_warning(&self, cluster: &Cluster, topic: &TopicName) -> Option<String> {
        let configs = cluster
            .describe_topic_configs(std::slice::from_ref(topic))
            .await
            .ok()?
            .into_values()
            .next()?;
        let config = |name: &str| configs.iter().find(|entry| entry.name == name)?.value.as_deref();
        let retention_ms: i64 = config("retention.ms")?.parse().ok().filter(|ms| *ms >= 0)?;
        let oldest_kept = TimestampMs(cluster.clock().wall().0.saturating_sub(retention_ms));
        let expired = self
            .records
            .iter()
            .filter(|it| it.timestamp.is_some_and(|at| at < oldest_kept))
            .count();
        let is_deleted = config("cleanup.policy")?.contains("delete")
            && config("message.timestamp.type")? == "CreateTime";
        (expired > 0 && is_deleted).then(|| {
            format!("retention may soon delete {}, by their timestamps: raise retention.ms, or import with new timestamps", count(expired, "record"))
        })
    }

    /// Writes the records with acks=all. It stops soon after one has failed.
    pub async fn write(
        self,
        cluster: Arc<Cluster>,
        writing: &ProducerOptions,
        topic: &TopicName,
    ) -> Result<(), Incomplete> {
        let total = self.records.len();
        let outcome = Arc::new(Mutex::new((0, None)));
        let noted = Arc::clone(&outcome);
        let sink = move |Delivery { tokens, outcome, .. }| {
            let (written, first_failure) = &mut *noted.lock();
            match outcome {
                Ok(_) => *written += tokens.len(),
                Err(failure) => {
                    _ = first_failure.get_or_insert((tokens.first().copied().unwrap_or(0), failure))
                }
            }
        };
        let options = ProducerOptions {
            acks: Acks::All,
            max_request_size_bytes: MAX_RECORD_BYTES,
            ..writing.clone()
        };
        let mut producer = Producer::new(cluster, options, Box::new(sink));
        for record in self.records {
            let line = record.token;
            if let Err(failure) = producer.send(topic, record).await {
                outcome.lock().1.get_or_insert((line, failure));
            }
            if outcome.lock().1.is_some() {
                break;
            }
        }
        producer.close().await;
        let (written, failure) = std::mem::take(&mut *outcome.lock());
        failure.map_or(Ok(()), |(line, failure)| Err(Incomplete { written, total, line, failure }))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn records_go_in_the_order_of_their_offsets_without_aborted_ones() {
        let file =
            b"partition,offset,value,transaction\n,,by hand,\n1,7,b,\n1,6,x,aborted\n1,5,a,\n";
        let options = ImportOptions {
            partitions: 2,
            is_by_key: false,
            has_new_timestamps: false,
            max_records: 3,
        };
        let import = Import::read(file, options).unwrap();
        let sent: Vec<_> =
            import.records.iter().map(|it| (it.token, it.partition.map(|it| it.0))).collect();
        assert_eq!((sent, import.skipped), (vec![(5, Some(1)), (3, Some(1)), (2, None)], 1));
        let narrow = ImportOptions { partitions: 1, ..options };
        assert!(
            Import::read(file, narrow)
                .unwrap_err()
                .starts_with("line 3: the topic has no partition 1")
        );
        assert_eq!(
            Import::read(file, ImportOptions { is_by_key: true, ..narrow }).unwrap().record_count(),
            3
        );
        assert!(Import::read(file, ImportOptions { max_records: 2, ..options }).is_err());
    }
}
