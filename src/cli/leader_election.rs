//! `leader-election`: `kafka-leader-election.sh` by its flags, its file and its output.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};
use clap::{Args, ValueEnum};
use serde::Deserialize;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::kafka_name;
use crate::output;
use ottla_client::ClusterOptions;
use ottla_client::admin::{Elected, Election};
use ottla_types::{ErrorCode, TopicPartition};

/// Run a preferred leader election, or an unclean one that may lose records
#[derive(Debug, Clone, Args)]
#[command(group = clap::ArgGroup::new("which").required(true).args(["topic", "all_topic_partitions", "path_to_json_file"]))]
pub struct LeaderElectionArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    /// A properties file with client settings
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Who may lead: the preferred replica, or where no replica in sync is left the running one with the longest
    /// log (unclean), which loses the records that it lacks
    #[arg(long, value_name = "TYPE", ignore_case = true)]
    election_type: ElectionType,
    /// One partition's topic, with --partition
    #[arg(long, requires = "partition")]
    topic: Option<String>,
    /// The partition's number, with --topic
    #[arg(long, value_name = "NUMBER", requires = "topic")]
    partition: Option<i32>,
    /// All partitions that need it
    #[arg(long)]
    all_topic_partitions: bool,
    /// A file with partitions: {"partitions": [{"topic": "orders", "partition": 0}]}
    #[arg(long, value_name = "FILE")]
    path_to_json_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ElectionType {
    Preferred,
    Unclean,
}

/// Elects leaders, and prints the result for each partition.
pub(super) async fn run(args: LeaderElectionArgs) -> anyhow::Result<ExitCode> {
    let partitions = match (&args.topic, args.partition, &args.path_to_json_file) {
        (Some(topic), Some(index), _) => Some([TopicPartition::new(topic.as_str(), index)].into()),
        (_, _, Some(path)) => Some(read_file(path)?),
        _ => None,
    };
    let election = match args.election_type {
        ElectionType::Preferred => Election::Preferred,
        ElectionType::Unclean => Election::Unclean,
    };
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-leader-election", &properties)?;
    let cluster = connect(options).await?;
    let elected = cluster.elect_leaders(election, partitions.as_ref()).await?;
    let (text, failed) = report(election, &elected);
    output::stdout().write_all(text.as_bytes())?;
    if failed > 0 {
        bail!("{failed} replica(s) could not be elected");
    }
    Ok(ExitCode::SUCCESS)
}

/// Formats the result as Kafka does. Also returns the number of failed elections.
fn report(election: Election, elected: &Elected) -> (String, usize) {
    let kind = match election {
        Election::Preferred => "PREFERRED",
        Election::Unclean => "UNCLEAN",
    };
    let (mut done, mut needless, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for (partition, outcome) in elected {
        match outcome {
            Ok(()) => done.push(partition.to_string()),
            Err(failure) if failure.code() == Some(ErrorCode::ElectionNotNeeded) => {
                needless.push(partition.to_string());
            }
            Err(failure) => failed.push((partition, kafka_name::as_java_has_it(failure))),
        }
    }
    let mut text = String::new();
    // Writing to a string cannot fail.
    if !done.is_empty() {
        let done = done.join(", ");
        let _ =
            writeln!(text, "Successfully completed leader election ({kind}) for partitions {done}");
    }
    if !needless.is_empty() {
        let _ =
            writeln!(text, "Valid replica already elected for partitions {}", needless.join(", "));
    }
    for (partition, why) in &failed {
        let _ = writeln!(
            text,
            "Error completing leader election ({kind}) for partition: {partition}: {why}"
        );
    }
    (text, failed.len())
}

/// The end of most error messages about the file.
const FORM: &str = r#"write {"partitions": [{"topic": "orders", "partition": 0}]}"#;

#[derive(Deserialize)]
struct ElectionFile {
    partitions: Vec<NamedPartition>,
}

#[derive(Deserialize)]
struct NamedPartition {
    topic: String,
    partition: i32,
}

fn read_file(path: &Path) -> anyhow::Result<BTreeSet<TopicPartition>> {
    let text = ottla_storage::read_text(path)
        .with_context(|| format!("Unable to read file {}", path.display()))?;
    parse(&text).with_context(|| path.display().to_string())
}

fn parse(text: &str) -> anyhow::Result<BTreeSet<TopicPartition>> {
    let file: ElectionFile =
        serde_json::from_str(text).map_err(|error| anyhow!("{error}; {FORM}"))?;
    let mut partitions = BTreeSet::new();
    for NamedPartition { topic, partition } in file.partitions {
        let name = TopicPartition::new(topic.as_str(), partition);
        if !partitions.insert(name.clone()) {
            bail!("Replica election data contains duplicate partitions: {name}");
        }
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_client::ClientFailure;

    #[test]
    fn leader_election_output_matches_kafka() {
        let refused = |code, message: &str| {
            Err(ClientFailure::Refused { code, message: Some(message.to_owned()) })
        };
        let elected = Elected::from([
            (TopicPartition::new("a", 0), Ok(())),
            (TopicPartition::new("a", 1), Ok(())),
            (TopicPartition::new("a", 2), refused(ErrorCode::ElectionNotNeeded, "")),
            (
                TopicPartition::new("b", 0),
                refused(ErrorCode::UnknownTopicOrPartition, "No such topic as b"),
            ),
        ]);
        let (text, failed) = report(Election::Preferred, &elected);
        assert_eq!(
            text,
            "Successfully completed leader election (PREFERRED) for partitions a-0, a-1\n\
             Valid replica already elected for partitions a-2\n\
             Error completing leader election (PREFERRED) for partition: b-0: \
             org.apache.kafka.common.errors.UnknownTopicOrPartitionException: No such topic as b\n"
        );
        assert_eq!(failed, 1);
    }

    #[test]
    fn election_json_file_is_parsed_as_in_kafka() {
        let found = parse(r#"{"partitions": [{"topic": "a", "partition": 1}]}"#).unwrap();
        assert_eq!(found, BTreeSet::from([TopicPartition::new("a", 1)]));
        for (text, says) in [
            ("{}", "missing field `partitions`"),
            ("a,1", "line 1 column 1; write {"),
            (
                r#"{"partitions": [{"topic": "a", "partition": 1}, {"topic": "a", "partition": 1}]}"#,
                "duplicate partitions: a-1",
            ),
        ] {
            let said = parse(text).unwrap_err().to_string();
            assert!(said.contains(says), "{text}: {said}");
        }
    }
}
