//! The files of `kafka-reassign-partitions`, version 1.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::reassign_partitions::joined;
use ottla_types::{NodeId, TopicPartition};

/// The only version of both files.
const VERSION: i64 = 1;
/// The directory of a replica that may be in any.
const ANY: &str = "any";

const TOPICS_FORM: &str = r#"write {"version": 1, "topics": [{"topic": "orders"}]}"#;
const PLAN_FORM: &str = r#"write {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}"#;

/// The replicas of partitions, and the directories of some of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The preferred leader is the first.
    pub replicas: BTreeMap<TopicPartition, Vec<NodeId>>,
    /// By broker and partition; replicas that may be in any directory are not here.
    pub directories: BTreeMap<(NodeId, TopicPartition), String>,
}

#[derive(Deserialize)]
struct TopicsFile {
    #[serde(default = "version")]
    version: i64,
    topics: Vec<NamedTopic>,
}

#[derive(Deserialize)]
struct NamedTopic {
    topic: String,
}

#[derive(Serialize, Deserialize)]
struct PlanFile {
    #[serde(default = "version")]
    version: i64,
    partitions: Vec<PlannedPartition>,
}

#[derive(Serialize, Deserialize)]
struct PlannedPartition {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    #[serde(default)]
    log_dirs: Option<Vec<String>>,
}

/// Kafka takes a file without a version for one of version 1.
fn version() -> i64 {
    VERSION
}

pub(super) fn read_topics(path: &Path) -> anyhow::Result<BTreeSet<String>> {
    read(path).and_then(|text| topics(&text)).with_context(|| path.display().to_string())
}

pub(super) fn read_plan(path: &Path) -> anyhow::Result<Plan> {
    read(path).and_then(|text| plan(&text)).with_context(|| path.display().to_string())
}

fn read(path: &Path) -> anyhow::Result<String> {
    ottla_storage::read_text(path).context("the file cannot be read")
}

fn parsed<T: DeserializeOwned>(text: &str, form: &str) -> anyhow::Result<T> {
    serde_json::from_str(text).map_err(|error| {
        match text.trim_start().starts_with("Current partition replica assignment") {
            true => anyhow!(
                "this is all that --generate printed; keep only the line after 'Proposed partition \
                 reassignment configuration'"
            ),
            false => anyhow!("{error}; {form}"),
        }
    })
}

fn check_version(version: i64) -> anyhow::Result<()> {
    ensure!(version == VERSION, "Not supported version field value {version}; it is {VERSION}");
    Ok(())
}

fn topics(text: &str) -> anyhow::Result<BTreeSet<String>> {
    let file: TopicsFile = parsed(text, TOPICS_FORM)?;
    check_version(file.version)?;
    ensure!(!file.topics.is_empty(), "the file names no topics; {TOPICS_FORM}");
    let mut topics = BTreeSet::new();
    for NamedTopic { topic } in file.topics {
        if !topics.insert(topic.clone()) {
            bail!("List of topics to reassign contains duplicate entries: {topic}");
        }
    }
    Ok(topics)
}

fn plan(text: &str) -> anyhow::Result<Plan> {
    let file: PlanFile = parsed(text, PLAN_FORM)?;
    check_version(file.version)?;
    ensure!(!file.partitions.is_empty(), "Partition reassignment list cannot be empty");
    let mut plan = Plan::default();
    for PlannedPartition { topic, partition, replicas, log_dirs } in file.partitions {
        let topic_partition = TopicPartition::new(topic.as_str(), partition);
        ensure!(!replicas.is_empty(), "Partition replica list cannot be empty: {topic_partition}");
        let twice = (1..replicas.len()).find(|&at| replicas[..at].contains(&replicas[at]));
        if let Some(at) = twice {
            let id = replicas[at];
            bail!(
                "Partition replica lists may not contain duplicate entries: {topic_partition} has {id} twice"
            );
        }
        let replicas: Vec<NodeId> = replicas.into_iter().map(NodeId).collect();
        if let Some(paths) = log_dirs {
            let (given, needed) = (paths.len(), replicas.len());
            ensure!(
                given == needed,
                "Size of replicas list {needed} is different from size of log dirs list {given} for \
                 partition {topic_partition}"
            );
            let named = replicas.iter().zip(paths).filter(|(_, path)| path != ANY);
            plan.directories
                .extend(named.map(|(&node, path)| ((node, topic_partition.clone()), path)));
        }
        if plan.replicas.insert(topic_partition.clone(), replicas).is_some() {
            bail!("Partition reassignment contains duplicate topic partitions: {topic_partition}");
        }
    }
    Ok(plan)
}

/// Writes replicas as a file for `--reassignment-json-file`, in one line.
pub(super) fn json(replicas: &BTreeMap<TopicPartition, Vec<NodeId>>) -> anyhow::Result<String> {
    let partitions = replicas.iter().map(|(topic_partition, replicas)| PlannedPartition {
        topic: topic_partition.topic.as_str().to_owned(),
        partition: topic_partition.partition.0,
        replicas: replicas.iter().map(|node| node.0).collect(),
        log_dirs: Some(vec![ANY.to_owned(); replicas.len()]),
    });
    let file = PlanFile { version: VERSION, partitions: partitions.collect() };
    serde_json::to_string(&file).with_context(|| joined(replicas.keys()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn reassignment_json_round_trips() {
        let replicas = BTreeMap::from([
            (TopicPartition::new("a\"b", 0), vec![NodeId(2), NodeId(1)]),
            (TopicPartition::new("orders", 1), vec![NodeId(3)]),
        ]);
        let text = json(&replicas).unwrap();
        assert_eq!(
            text,
            r#"{"version":1,"partitions":[{"topic":"a\"b","partition":0,"replicas":[2,1],"log_dirs":["any","any"]},{"topic":"orders","partition":1,"replicas":[3],"log_dirs":["any"]}]}"#
        );
        assert_eq!(plan(&text).unwrap(), Plan { replicas, directories: BTreeMap::new() });
    }

    #[test]
    fn reassignment_json_accepts_log_dirs() {
        let text = r#"{"partitions":[{"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any","/d"]}]}"#;
        let expected = [((NodeId(2), TopicPartition::new("a", 0)), "/d".to_owned())];
        assert_eq!(plan(text).unwrap().directories, expected.into());
    }

    #[test]
    fn invalid_json_files_are_refused_with_a_hint() {
        let partition =
            |rest: &str| format!(r#"{{"partitions":[{{"topic":"a","partition":0,{rest}}}]}}"#);
        for (text, says) in [
            ("{".to_owned(), r#"write {"version": 1, "partitions""#),
            (r#"{"version":2,"partitions":[]}"#.to_owned(), "version field value 2; it is 1"),
            (r#"{"partitions":[]}"#.to_owned(), "list cannot be empty"),
            (partition(r#""replicas":[]"#), "replica list cannot be empty: a-0"),
            (partition(r#""replicas":[1,2,1]"#), "a-0 has 1 twice"),
            (partition(r#""replicas":[1],"log_dirs":[]"#), "log dirs list 0 for partition a-0"),
            ("Current partition replica assignment\n{}".to_owned(), "keep only the line after"),
            (
                r#"{"partitions":[{"topic":"a","partition":0,"replicas":[1]},{"topic":"a","partition":0,"replicas":[2]}]}"#
                    .to_owned(),
                "duplicate topic partitions: a-0",
            ),
        ] {
            let error = plan(&text).unwrap_err().to_string();
            assert!(error.contains(says), "{text}: {error}");
        }
        for (text, says) in [
            (r#"{"topics":[]}"#, "names no topics"),
            (r#"{"topics":[{"topic":"a"},{"topic":"a"}]}"#, "duplicate entries: a"),
            (r#"["a"]"#, r#"write {"version": 1, "topics""#),
        ] {
            let error = topics(text).unwrap_err().to_string();
            assert!(error.contains(says), "{text}: {error}");
        }
    }
}
