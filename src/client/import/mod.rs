//! Writes the records of an export to a topic. The whole file is checked before the first one is sent.
//!
//! - `file`: reads the formats; `rules`: what the topic demands

mod file;
mod rules;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::options::{Acks, ProducerOptions};
use crate::producer::{Delivery, Producer, ProducerRecord};
pub use file::COLUMNS;
use ottla_types::{PartitionId, TimestampMs, TopicName};
pub use rules::TopicRules;

/// The topic decides how large a record may be.
const MAX_RECORD_BYTES: usize = 128 << 20;

/// How a file is imported.
#[derive(Debug, Clone, Copy)]
pub struct ImportOptions {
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
    /// What the user should know before or after the import.
    pub warning: Option<String>,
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
    /// Reads a file, and checks it against the rules of its topic. An error names the line.
    pub fn read(
        file: &[u8],
        options: ImportOptions,
        mut rules: TopicRules,
    ) -> Result<Import, String> {
        let (mut rows, mut skipped) = (Vec::new(), 0);
        file::read(file, |row| {
            if row.is_withheld {
                skipped += 1;
                return Ok(());
            }
            if rows.len() == options.max_records {
                return Err(format!(
                    "there are more than {} records; 'ottla import' takes any number",
                    rows.len()
                ));
            }
            let time = row.timestamp_ms.clone().ok().flatten();
            let kept = if options.has_new_timestamps { None } else { row.timestamp_ms? };
            let record = ProducerRecord {
                partition: row.partition.filter(|_| !options.is_by_key).map(PartitionId),
                timestamp: kept.filter(|ms| *ms >= 0).map(TimestampMs),
                key: row.key,
                value: row.value,
                headers: row.headers,
                token: row.line,
            };
            rules.check(&record, &row.decoded)?;
            rows.push(Placed { partition: row.partition, offset: row.offset, time, record });
            Ok(())
        })?;
        Ok(Import { records: in_order(rows), skipped, warning: rules.warning() })
    }

    pub fn record_count(&self) -> usize {
        self.records.len()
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

/// A record with its place in the topic that it was exported from.
struct Placed {
    partition: Option<i32>,
    offset: Option<i64>,
    time: Option<i64>,
    record: ProducerRecord,
}

/// By default an export has the newest first. Each partition gets the order of its offsets, and partitions are merged
/// by time: a key may have moved between them. Rows that were added by hand go last.
fn in_order(mut rows: Vec<Placed>) -> Vec<ProducerRecord> {
    rows.sort_by_key(|row| row.offset);
    let mut latest = BTreeMap::new();
    for row in &mut rows {
        let latest = latest.entry((row.partition, row.offset.is_some())).or_insert(None);
        *latest = row.time.max(*latest);
        row.time = latest.filter(|_| row.offset.is_some());
    }
    rows.sort_by_key(|row| (row.offset.is_none(), row.time));
    rows.into_iter().map(|row| row.record).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_schema::registry::{Change, NewSchema, Registry};

    const KEEP: ImportOptions =
        ImportOptions { is_by_key: false, has_new_timestamps: false, max_records: 4 };

    fn read(
        file: &str,
        options: ImportOptions,
        configs: &[(&str, &str)],
    ) -> Result<Import, String> {
        let mut registry = Registry::default();
        let schema = NewSchema { schema: Some(r#""long""#.to_owned()), ..NewSchema::default() };
        let change =
            Change::Register { subject: "s".to_owned(), schema, normalize: false, force: false };
        for record in registry.decide(change).unwrap().records {
            registry.apply(&record).unwrap();
        }
        let config = |name: &str| configs.iter().find(|it| it.0 == name).map(|it| it.1);
        Import::read(
            file.as_bytes(),
            options,
            TopicRules::new(
                (2, config("offline").map(|_| PartitionId(1)).into_iter().collect()),
                config,
                Arc::new(registry),
                TimestampMs(10_000),
                false,
            ),
        )
    }

    #[test]
    fn records_keep_the_order_of_their_offsets_and_of_time_without_aborted_ones() {
        let at = |second| format!("1970-01-01T00:00:0{second}Z");
        let file = format!(
            "partition,offset,timestamp,value,transaction\n,,,by hand,\n1,1,{},c,\n1,0,{},b,\n0,901,,x,aborted\n0,900,{},a,\n",
            at(1),
            at(3),
            at(2)
        );
        let import = read(&file, KEEP, &[]).unwrap();
        let sent: Vec<_> =
            import.records.iter().map(|it| (it.token, it.partition.map(|it| it.0))).collect();
        assert_eq!(
            (sent, import.skipped),
            (vec![(6, Some(0)), (4, Some(1)), (3, Some(1)), (2, None)], 1)
        );
        assert!(read(&file, ImportOptions { max_records: 3, ..KEEP }, &[]).is_err());
        let warning = read(&file, KEEP, &[("retention.ms", "7500"), ("cleanup.policy", "delete")])
            .unwrap()
            .warning;
        assert!(warning.unwrap().contains("soon delete 2 records"));
    }

    #[test]
    fn record_that_the_topic_would_refuse_or_misread_is_found_before_any_is_written() {
        let anew = ImportOptions { is_by_key: true, has_new_timestamps: true, ..KEEP };
        for (file, config, expected, is_fine_anew) in [
            ("partition,value\n2,a", ("", ""), "the topic has no partition 2", true),
            ("timestamp,value\n31.01.2027,a", ("", ""), "the timestamp '31.01.2027'", true),
            (
                "timestamp,value\n2027-01-31T00:00:00Z,a",
                ("message.timestamp.after.max.ms", "1"),
                "its timestamp",
                true,
            ),
            ("partition,value\n1,a", ("offline", ""), "partition 1 has no leader", false),
            ("value,transaction\na,unknown", ("", ""), "it is not known whether", false),
            ("value\na", ("cleanup.policy", "compact"), "it has no key", false),
            ("value\nabc", ("max.message.bytes", "62"), "it is larger", false),
            (
                "value,value_is,value_decoded\nAAAAAAFU,base64,43",
                ("", ""),
                "its decoded value",
                false,
            ),
        ] {
            let error = read(file, KEEP, &[config]).unwrap_err();
            assert!(error.starts_with(&format!("line 2: {expected}")), "{error}");
            assert_eq!(read(file, anew, &[config]).is_ok(), is_fine_anew, "{file}");
        }
        assert_eq!(
            read("value,value_is,value_decoded\nAAAAAAFU,base64,42", KEEP, &[]).unwrap().warning,
            None
        );
        let foreign = read("value,value_is,value_decoded\nAAAAAAlU,base64,42", KEEP, &[]).unwrap();
        assert!(foreign.warning.unwrap().contains("1 record"));
    }
}
