//! `topics --describe`: the same lines as Kafka 4 prints, including the tabs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io::{self, Write};

use serde_json::{Value, json};

use ottla_client::description::{ConfigEntry, PartitionDescription, TopicDescription};
use ottla_client::reassignments::Reassignment;
use ottla_types::text::printable;
use ottla_types::{NodeId, TopicId, TopicPartition};

/// What else is known of the cluster.
#[derive(Debug, Clone, Default)]
pub(super) struct Surroundings {
    pub(super) live: BTreeSet<NodeId>,
    /// The unfinished reassignments.
    pub(super) reassignments: BTreeMap<TopicPartition, Reassignment>,
}

impl Surroundings {
    fn replication_factor(&self, topic: &TopicDescription) -> usize {
        topic
            .partitions
            .first()
            .map_or(0, |first| factor(first, self.reassignment(&topic.name, first)))
    }

    fn reassignment(&self, topic: &str, partition: &PartitionDescription) -> Option<&Reassignment> {
        self.reassignments.get(&TopicPartition::new(topic, partition.partition.0))
    }
}

/// The number of replicas, without those that a reassignment adds.
fn factor(partition: &PartitionDescription, reassignment: Option<&Reassignment>) -> usize {
    match reassignment {
        Some(reassignment) => reassignment.replicas.len() - reassignment.adding.len(),
        None => partition.replicas.len(),
    }
}

/// The partitions and topics to show.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Selection {
    pub(super) under_replicated: bool,
    pub(super) unavailable: bool,
    pub(super) under_min_isr: bool,
    pub(super) at_min_isr: bool,
    pub(super) with_overrides: bool,
}

impl Selection {
    /// The topics' own lines are left out if only partitions with problems are wanted.
    fn shows_topics(self) -> bool {
        !(self.under_replicated || self.unavailable || self.under_min_isr || self.at_min_isr)
    }

    fn shows(
        self,
        partition: &PartitionDescription,
        reassignment: Option<&Reassignment>,
        min_isr: usize,
        live: &BTreeSet<NodeId>,
    ) -> bool {
        let isr = partition.isr.len();
        self.shows_topics()
            || (self.under_replicated && isr < factor(partition, reassignment))
            || (self.unavailable && !partition.leader.is_some_and(|leader| live.contains(&leader)))
            || (self.under_min_isr && (partition.leader.is_none() || isr < min_isr))
            || (self.at_min_isr && isr == min_isr)
    }
}

pub(super) fn print_topic(
    out: &mut impl Write,
    topic: &TopicDescription,
    configs: &[ConfigEntry],
    around: &Surroundings,
    selection: Selection,
) -> io::Result<()> {
    let set: Vec<&ConfigEntry> = configs.iter().filter(|entry| !entry.is_default).collect();
    if selection.shows_topics() && (!selection.with_overrides || !set.is_empty()) {
        print_topic_line(out, topic, &set, around)?;
    }
    if selection.with_overrides {
        return Ok(());
    }
    for (partition, reassignment) in selected(topic, configs, around, selection) {
        print_partition_line(out, &topic.name, partition, reassignment)?;
    }
    Ok(())
}

fn selected<'a>(
    topic: &'a TopicDescription,
    configs: &[ConfigEntry],
    around: &'a Surroundings,
    selection: Selection,
) -> impl Iterator<Item = (&'a PartitionDescription, Option<&'a Reassignment>)> {
    let min_isr = configs
        .iter()
        .find(|entry| entry.name == "min.insync.replicas")
        .and_then(|entry| entry.value.as_deref()?.parse().ok())
        .unwrap_or(1);
    let all = topic.partitions.iter().map(|it| (it, around.reassignment(&topic.name, it)));
    all.filter(move |(partition, reassignment)| {
        selection.shows(partition, *reassignment, min_isr, &around.live)
    })
}

/// None if nothing of the topic is selected.
pub(super) fn to_json(
    topic: &TopicDescription,
    configs: &[ConfigEntry],
    around: &Surroundings,
    selection: Selection,
) -> Option<Value> {
    let set: BTreeMap<_, _> =
        configs.iter().filter(|it| !it.is_default).map(|it| (&it.name, &it.value)).collect();
    let partitions = selected(topic, configs, around, selection).map(|(it, reassignment)| {
        json!({
            "partition": it.partition, "leader": it.leader, "leader_epoch": it.leader_epoch, "replicas": it.replicas, "isr": it.isr,
            "elr": it.elr, "last_known_elr": it.last_known_elr,
            "adding_replicas": reassignment.map_or(&[][..], |it| &it.adding),
            "removing_replicas": reassignment.map_or(&[][..], |it| &it.removing),
        })
    });
    let partitions: Vec<Value> = partitions.collect();
    let is_shown = (selection.shows_topics() || !partitions.is_empty())
        && !(selection.with_overrides && set.is_empty());
    is_shown.then(|| {
        json!({
            "topic": topic.name, "topic_id": topic.topic_id.to_string(), "partition_count": topic.partitions.len(),
            "replication_factor": around.replication_factor(topic), "configs": set, "partitions": partitions,
        })
    })
}

fn print_topic_line(
    out: &mut impl Write,
    topic: &TopicDescription,
    set: &[&ConfigEntry],
    around: &Surroundings,
) -> io::Result<()> {
    write!(out, "Topic: {}", topic.name)?;
    if topic.topic_id != TopicId::ZERO {
        write!(out, "\tTopicId: {}", topic.topic_id)?;
    }
    let replication_factor = around.replication_factor(topic);
    let configs: Vec<String> = set
        .iter()
        .map(|entry| {
            format!("{}={}", entry.name, printable(entry.value.as_deref().unwrap_or("null")))
        })
        .collect();
    writeln!(
        out,
        "\tPartitionCount: {}\tReplicationFactor: {replication_factor}\tConfigs: {}",
        topic.partitions.len(),
        configs.join(",")
    )
}

fn print_partition_line(
    out: &mut impl Write,
    topic: &str,
    partition: &PartitionDescription,
    reassignment: Option<&Reassignment>,
) -> io::Result<()> {
    let leader = partition.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let changes = reassignment.map(|Reassignment { adding, removing, .. }| {
        format!("\tAdding Replicas: {}\tRemoving Replicas: {}", join(adding), join(removing))
    });
    writeln!(
        out,
        "\tTopic: {topic}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}{}\tElr: {}\tLastKnownElr: {}",
        partition.partition,
        join(&partition.replicas),
        join(&partition.isr),
        changes.unwrap_or_default(),
        join_or_unknown(partition.elr.as_deref()),
        join_or_unknown(partition.last_known_elr.as_deref()),
    )
}

fn join(items: &[impl Display]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn join_or_unknown(items: Option<&[NodeId]>) -> String {
    items.map_or_else(|| "N/A".to_owned(), join)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_types::{LeaderEpoch, PartitionId};

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn partition(index: i32, leader: i32, isr: &[i32]) -> PartitionDescription {
        PartitionDescription {
            partition: PartitionId(index),
            leader: (leader >= 0).then_some(NodeId(leader)),
            leader_epoch: LeaderEpoch(0),
            replicas: nodes(&[1, 2, 3]),
            isr: nodes(isr),
            elr: Some(Vec::new()),
            last_known_elr: Some(Vec::new()),
        }
    }

    fn orders() -> TopicDescription {
        TopicDescription {
            name: "orders".to_owned(),
            topic_id: "L2n0nNHlRmyHgTdAJGc8eg".parse().unwrap(),
            partitions: vec![
                partition(0, 1, &[1, 2, 3]),
                partition(1, 2, &[2, 3]),
                partition(2, -1, &[3]),
            ],
        }
    }

    fn configs() -> Vec<ConfigEntry> {
        let entry = |name: &str, value: &str, is_default| ConfigEntry {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            is_default,
        };
        vec![
            entry("cleanup.policy", "delete", true),
            entry("min.insync.replicas", "2", false),
            entry("segment.bytes", "1048576", false),
        ]
    }

    fn printed(topic: &TopicDescription, configs: &[ConfigEntry], selection: Selection) -> String {
        printed_among(topic, configs, selection, BTreeMap::new())
    }

    fn printed_among(
        topic: &TopicDescription,
        configs: &[ConfigEntry],
        selection: Selection,
        reassignments: BTreeMap<TopicPartition, Reassignment>,
    ) -> String {
        let mut out = Vec::new();
        let around = Surroundings { live: nodes(&[1, 2, 3]).into_iter().collect(), reassignments };
        print_topic(&mut out, topic, configs, &around, selection).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn describe_output_matches_kafka_topics_4() {
        assert_eq!(
            printed(&orders(), &configs(), Selection::default()),
            "Topic: orders\tTopicId: L2n0nNHlRmyHgTdAJGc8eg\tPartitionCount: 3\tReplicationFactor: 3\tConfigs: min.insync.replicas=2,segment.bytes=1048576\n\
             \tTopic: orders\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\tElr: \tLastKnownElr: \n\
             \tTopic: orders\tPartition: 1\tLeader: 2\tReplicas: 1,2,3\tIsr: 2,3\tElr: \tLastKnownElr: \n\
             \tTopic: orders\tPartition: 2\tLeader: none\tReplicas: 1,2,3\tIsr: 3\tElr: \tLastKnownElr: \n"
        );
    }

    #[test]
    fn adding_replicas_do_not_count_as_under_replicated() {
        let mut topic = orders();
        topic.partitions = vec![partition(0, 1, &[1, 2])];
        let reassignment = Reassignment {
            replicas: nodes(&[1, 2, 3]),
            adding: nodes(&[3]),
            removing: nodes(&[1]),
        };
        let reassignments = BTreeMap::from([(TopicPartition::new("orders", 0), reassignment)]);
        let print = |selection| printed_among(&topic, &[], selection, reassignments.clone());
        let all = Selection::default();
        let text = print(all);
        assert!(text.contains("\tReplicationFactor: 2\t"), "{text}");
        let changes = "\tIsr: 1,2\tAdding Replicas: 3\tRemoving Replicas: 1\tElr: ";
        assert!(text.contains(changes), "{text}");
        assert_eq!(print(Selection { under_replicated: true, ..all }), "");
    }

    #[test]
    fn missing_elr_is_printed_as_not_available() {
        let mut topic = orders();
        topic.partitions.truncate(1);
        topic.partitions[0].elr = None;
        topic.partitions[0].last_known_elr = None;
        let text = printed(&topic, &[], Selection::default());
        assert!(text.ends_with("\tElr: N/A\tLastKnownElr: N/A\n"), "{text}");
    }

    #[test]
    fn under_replicated_and_min_isr_filters_print_only_partitions() {
        let all = Selection::default();
        for (selection, shown) in [
            (Selection { under_replicated: true, ..all }, vec![1, 2]),
            (Selection { unavailable: true, ..all }, vec![2]),
            (Selection { under_min_isr: true, ..all }, vec![2]),
            (Selection { at_min_isr: true, ..all }, vec![1]),
            (Selection { at_min_isr: true, unavailable: true, ..all }, vec![1, 2]),
        ] {
            let text = printed(&orders(), &configs(), selection);
            assert!(!text.contains("PartitionCount"), "{selection:?}");
            let partitions: Vec<i32> = text
                .lines()
                .map(|line| {
                    line.split('\t').nth(2).unwrap()["Partition: ".len()..].parse().unwrap()
                })
                .collect();
            assert_eq!(partitions, shown, "{selection:?}");
        }
    }

    #[test]
    fn topics_with_overrides_flag_omits_topics_without_any() {
        let selection = Selection { with_overrides: true, ..Selection::default() };
        assert_eq!(printed(&orders(), &configs(), selection).lines().count(), 1);
        assert_eq!(printed(&orders(), &configs()[..1], selection), "");
    }
}
