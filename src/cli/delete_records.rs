//! `delete-records`: `kafka-delete-records.sh` by its flags, its file and its output. Where Kafka's
//! tool prints a partition's error and exits with 0, this one exits with 1.

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use serde::Deserialize;
use serde_json::error::Category;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output;
use ottla_client::ClusterOptions;
use ottla_client::deletions::Deleted;
use ottla_types::{Offset, TopicPartition};

/// Delete the records of partitions below given offsets
#[derive(Debug, Clone, Args)]
pub struct DeleteRecordsArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// The file with an offset per partition, -1 for the high watermark:
    /// {"partitions": [{"topic": "foo", "partition": 1, "offset": 1}], "version": 1}
    #[arg(long, value_name = "FILE")]
    offset_json_file: PathBuf,
}

/// Deletes the records, and prints each partition's new low watermark.
pub(super) async fn run(args: DeleteRecordsArgs) -> anyhow::Result<ExitCode> {
    let path = &args.offset_json_file;
    let text = ottla_storage::read_text(path)
        .with_context(|| format!("Unable to read file {}", path.display()))?;
    let offsets = parse(&text).with_context(|| path.display().to_string())?;
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-delete-records", &properties)?;
    let cluster = connect(options).await?;
    println!("Executing records delete operation");
    let deleted = cluster.delete_records(&offsets).await?;
    let mut out = BufWriter::new(output::stdout());
    out.write_all(report(&deleted).as_bytes())?;
    out.flush()?;
    let all_done = deleted.values().all(Result::is_ok);
    Ok(if all_done { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The end of most error messages about the file.
const FORM: &str =
    r#"write {"partitions": [{"topic": "orders", "partition": 0, "offset": 12}], "version": 1}"#;

#[derive(Deserialize)]
struct OffsetFile {
    version: Option<i64>,
    partitions: Option<Vec<OffsetOfPartition>>,
}

#[derive(Deserialize)]
struct OffsetOfPartition {
    topic: String,
    partition: i32,
    offset: i64,
}

/// Parses Kafka's file. Duplicate partitions are an error.
fn parse(text: &str) -> anyhow::Result<BTreeMap<TopicPartition, Offset>> {
    // Parsed in one go, so that errors name the line.
    let file: OffsetFile = serde_json::from_str(text).map_err(|error| match error.classify() {
        Category::Data => anyhow!("{error}; {FORM}"),
        _ => anyhow!("The input string is not a valid JSON: {error}; {FORM}"),
    })?;
    match file.version {
        None | Some(1) => {}
        Some(version) => bail!("Not supported version field value {version}"),
    }
    let Some(partitions) = file.partitions else { bail!("Missing partitions field; {FORM}") };
    let mut offsets = BTreeMap::new();
    let mut duplicates = Vec::new();
    for OffsetOfPartition { topic, partition, offset } in partitions {
        let name = TopicPartition::new(topic.as_str(), partition);
        if offsets.insert(name.clone(), Offset(offset)).is_some() {
            duplicates.push(name.to_string());
        }
    }
    duplicates.dedup();
    if !duplicates.is_empty() {
        bail!("Offset json file contains duplicate topic partitions: {}", duplicates.join(","));
    }
    Ok(offsets)
}

/// Formats the result as Kafka does.
fn report(deleted: &Deleted) -> String {
    let mut text = "Records delete operation completed:\n".to_owned();
    for (partition, outcome) in deleted {
        text.push_str(&match outcome {
            Ok(low_watermark) => {
                format!("partition: {partition}\tlow_watermark: {low_watermark}\n")
            }
            Err(failure) => format!("partition: {partition}\terror: {failure}\n"),
        });
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_client::ClientFailure;
    use ottla_types::ErrorCode;

    #[test]
    fn offset_json_file_is_parsed_as_in_kafka() {
        let text = r#"{"partitions": [{"topic": "a", "partition": 1, "offset": 7},
            {"topic": "b-c", "partition": 0, "offset": -1}], "version": 1}"#;
        let expected = BTreeMap::from([
            (TopicPartition::new("a", 1), Offset(7)),
            (TopicPartition::new("b-c", 0), Offset(-1)),
        ]);
        assert_eq!(parse(text).unwrap(), expected);
        assert_eq!(parse(r#"{"partitions": []}"#).unwrap(), BTreeMap::new());
        for (text, says) in [
            ("partitions", "The input string is not a valid JSON"),
            (r#"{"version": 1}"#, "Missing partitions field"),
            (r#"{"version": 2, "partitions": []}"#, "Not supported version field value 2"),
            (r#"{"partitions": [{"topic": "a", "partition": 1}]}"#, "missing field `offset`"),
            (
                "{\"partitions\": [\n{\"topic\": \"a\", \"partition\": 1, \"offset\": 1.5}]}",
                "expected i64 at line 2",
            ),
            ("topic;partition;offset\na;1;5", "at line 1 column 2; write {\"partitions\": "),
            (
                r#"{"partitions": [{"topic": "a", "partition": 1, "offset": 1},
                    {"topic": "a", "partition": 1, "offset": 2}]}"#,
                "Offset json file contains duplicate topic partitions: a-1",
            ),
        ] {
            let error = format!("{:#}", parse(text).unwrap_err());
            assert!(error.contains(says), "{error}");
        }
    }

    #[test]
    fn delete_records_output_matches_kafka() {
        let refused = ClientFailure::Refused { code: ErrorCode::OffsetOutOfRange, message: None };
        let deleted = Deleted::from([
            (TopicPartition::new("a", 0), Ok(Offset(3))),
            (TopicPartition::new("a", 1), Err(refused)),
        ]);
        let text = report(&deleted);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[..2],
            ["Records delete operation completed:", "partition: a-0\tlow_watermark: 3"]
        );
        assert!(lines[2].starts_with("partition: a-1\terror: "), "{}", lines[2]);
        assert!(lines[2].ends_with("(OFFSET_OUT_OF_RANGE)"), "{}", lines[2]);
    }
}
