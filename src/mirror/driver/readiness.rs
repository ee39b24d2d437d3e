//! What a promotion lacks: the source's topics held against those here. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::driver::source_view::{Ends, Listing};
use crate::driver::words::list;
use ottla_client::mirrors::{MirrorStatus, Missing, PartitionStatus};
use ottla_metadata::{MirroredTopic, Topic};
use ottla_types::TopicPartition;

/// A source at one moment.
#[derive(Debug)]
pub(super) struct SourceState {
    pub listing: Listing,
    pub ends: BTreeMap<TopicPartition, Ends>,
}

/// A kind of thing that a promotion lacks. The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lack {
    Halted,
    Gone,
    Deleted,
    Partitions,
    Records,
    OpenAtSource,
    OpenHere,
    Longer,
    NoLeader,
    NoLeaderAtSource,
    NotCompared,
}

impl Lack {
    /// The beginning of its sentence while a promotion waits, and if it is forced.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Lack::Halted => (
                "halted partitions",
                "halted partitions stay as they are, until retention deletes their old records",
            ),
            Lack::Gone => (
                "topics that the source has deleted, made again or hidden can only be promoted with --now",
                "topics that the source has deleted, made again or hidden stay as they are",
            ),
            Lack::Deleted => (
                "records that are deleted only here come again only if their topic is deleted here",
                "records that are deleted only here are left behind",
            ),
            Lack::Partitions => {
                ("partitions that are not here yet", "partitions that are left behind")
            }
            Lack::Records => ("offsets that are not here yet", "offsets that are left behind"),
            Lack::OpenAtSource => (
                "transactions that are open at the source",
                "transactions that are open at the source, and never commit here",
            ),
            Lack::OpenHere => {
                ("transactions whose ends are not here yet", "transactions that are aborted here")
            }
            Lack::Longer => (
                "partitions that end later here than at the source",
                "partitions that keep records which the source does not show",
            ),
            Lack::NoLeader => (
                "partitions whose leaders here do not answer",
                "the promotion ends once these partitions have leaders here",
            ),
            Lack::NoLeaderAtSource => (
                "partitions without a leader at the source",
                "it is not known what is left behind of partitions without a leader at the source",
            ),
            Lack::NotCompared => (
                "partitions that their leaders have yet to compare with the source's",
                "partitions that were not compared with the source's since their last connection",
            ),
        }
    }

    /// True if it cannot be mended while no records are fetched.
    pub fn needs_mirroring(self) -> bool {
        !matches!(self, Lack::NoLeader | Lack::NoLeaderAtSource | Lack::Longer)
    }
}

/// Everything that a promotion lacks.
#[derive(Debug, Default)]
pub(super) struct Lacks(BTreeMap<Lack, Vec<String>>);

/// The partitions of `topics`, by their names at the source.
pub(super) fn partitions_of(topics: &[(&Topic, &MirroredTopic)]) -> BTreeSet<TopicPartition> {
    let all = topics.iter().flat_map(|(topic, mirrored)| {
        topic
            .partitions
            .keys()
            .map(|index| TopicPartition::new(mirrored.source_topic.clone(), index.0))
    });
    all.collect()
}

impl Lacks {
    /// Judges `topics`. If the source does not answer, its ends are those that the leaders here saw last.
    pub fn of(
        topics: &[(&Topic, &MirroredTopic)],
        status: &MirrorStatus,
        source: Option<&SourceState>,
    ) -> Self {
        let mut lacks = Self::default();
        for (topic, mirrored) in topics {
            let source =
                source.filter(|source| lacks.has_original(topic, mirrored, &source.listing));
            let led = status.topics.get(&topic.name).map(|topic| &topic.partitions);
            for index in topic.partitions.keys() {
                let name = TopicPartition::new(mirrored.source_topic.clone(), index.0);
                let Some(here) = led.and_then(|led| led.get(index)) else {
                    lacks.add(Lack::NoLeader, name.to_string());
                    continue;
                };
                let ends = match source {
                    Some(source) => source.ends.get(&name).copied(),
                    None => here
                        .source_stable
                        .zip(here.source_end)
                        .map(|(last_stable, end)| Ends { last_stable, end }),
                };
                if ends.is_none() && source.is_some() {
                    lacks.add(Lack::NoLeaderAtSource, name.to_string());
                }
                lacks.judge_partition(&name, here, ends);
            }
        }
        lacks
    }

    pub fn kinds(&self) -> impl Iterator<Item = Lack> + '_ {
        self.0.keys().copied()
    }

    pub fn sentences(&self, is_forced: bool) -> Vec<Missing> {
        let sentences = self.0.iter().map(|(lack, items)| {
            let (waiting, forced) = lack.words();
            Missing {
                sentence: format!("{}: {}", if is_forced { forced } else { waiting }, list(items)),
                is_lasting: matches!(lack, Lack::Halted | Lack::Gone | Lack::Deleted),
            }
        });
        sentences.collect()
    }

    fn add(&mut self, lack: Lack, item: String) {
        self.0.entry(lack).or_default().push(item);
    }

    fn has_original(&mut self, topic: &Topic, mirrored: &MirroredTopic, listing: &Listing) -> bool {
        let Some(original) = listing.original_of(mirrored) else {
            self.add(Lack::Gone, topic.name.to_string());
            return false;
        };
        let (here, there) =
            (topic.partitions.len(), usize::try_from(original.partitions).unwrap_or(0));
        if there > here {
            self.add(
                Lack::Partitions,
                format!("{} of the {there} of {}", there - here, topic.name),
            );
        }
        true
    }

    fn judge_partition(
        &mut self,
        name: &TopicPartition,
        here: &PartitionStatus,
        ends: Option<Ends>,
    ) {
        let reason =
            here.problem.as_ref().map(|problem| format!("; {problem}")).unwrap_or_default();
        let committed = here.high_watermark;
        if here.is_halted {
            self.add(Lack::Halted, format!("{name} (at offset {committed}{reason})"));
        }
        if let Some(offsets) = here.deleted_only_here() {
            self.add(Lack::Deleted, format!("{name} ({offsets})"));
        }
        if let Some(Ends { last_stable, end }) = ends.filter(|_| !here.is_halted) {
            if end > committed {
                let (count, last) = (end.since(committed), end.plus(-1));
                self.add(
                    Lack::Records,
                    format!("{name} ({count}, from {committed} to {last}{reason})"),
                );
            } else if end < here.log_end {
                self.add(Lack::Longer, format!("{name} (at {}, and there at {end})", here.log_end));
            }
            if last_stable < end {
                self.add(Lack::OpenAtSource, format!("{name} (from offset {last_stable})"));
            }
        }
        if here.last_stable < committed {
            self.add(Lack::OpenHere, format!("{name} (from offset {})", here.last_stable));
        }
        // A sealed partition was compared before its promotion began, and has taken nothing unseen since.
        if !here.is_compared && !here.is_halted && here.seal.is_none() {
            self.add(Lack::NotCompared, format!("{name} (at offset {committed}{reason})"));
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::driver::source_view::SourceTopic;
    use ottla_client::mirrors::{Phase, TopicStatus};
    use ottla_metadata::MirrorPhase;
    use ottla_node::testing::{image, topic_id};
    use ottla_types::{LeaderEpoch, NodeId, Offset, PartitionId};

    type Change = fn(&mut PartitionStatus, &mut SourceTopic, &mut Ends);

    /// A partition that is committed and decided up to `end`.
    pub(in crate::driver) fn compared_up_to(end: Offset) -> PartitionStatus {
        PartitionStatus {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(5),
            log_start: Offset::ZERO,
            last_stable: end,
            high_watermark: end,
            log_end: end,
            source_start: None,
            source_stable: None,
            source_end: None,
            source_age: None,
            behind: None,
            problem: None,
            is_halted: false,
            is_compared: true,
            seal: None,
            mirrored_end: None,
            is_writable: false,
        }
    }

    /// Judges a topic of one partition that has all its 10 offsets, after a change.
    fn lacks(change: Change) -> Lacks {
        let ten = Offset(10);
        let mut here = compared_up_to(ten);
        let mut original =
            SourceTopic { id: Some(topic_id(7)), partitions: 1, ..SourceTopic::default() };
        let mut ends = Ends { last_stable: ten, end: ten };
        change(&mut here, &mut original, &mut ends);
        let topic = TopicStatus {
            source_cluster_id: "old".to_owned(),
            phase: Phase::Mirroring,
            partition_count: 1,
            partitions: (here.leader != NodeId::NONE)
                .then_some((PartitionId(0), here))
                .into_iter()
                .collect(),
        };
        let status = MirrorStatus { topics: [("t".into(), topic)].into(), ..Default::default() };
        let source = SourceState {
            listing: Listing { cluster_id: None, topics: [("t".into(), original)].into() },
            ends: (ends.end.0 >= 0)
                .then(|| (TopicPartition::new("t", 0), ends))
                .into_iter()
                .collect(),
        };
        let mirrored = MirroredTopic {
            diverged: [].into(),
            source_cluster_id: "old".to_owned(),
            source_topic: "t".into(),
            source_topic_id: Some(topic_id(7)),
            phase: MirrorPhase::Mirroring,
        };
        let image = image(&[("t", &[1])]);
        let topics: Vec<_> = image.topics.values().map(|topic| (&**topic, &mirrored)).collect();
        Lacks::of(&topics, &status, Some(&source))
    }

    #[test]
    fn each_difference_between_the_clusters_keeps_a_promotion_waiting() {
        let table: [(Change, &[Lack]); 13] = [
            (|_, _, _| {}, &[]),
            (|_, topic, _| topic.id = None, &[]),
            (|here, _, _| here.is_halted = true, &[Lack::Halted]),
            (|_, topic, _| topic.id = Some(topic_id(8)), &[Lack::Gone]),
            (
                |here, _, _| (here.source_start, here.log_start) = (Some(Offset(0)), Offset(1)),
                &[Lack::Deleted],
            ),
            (|_, topic, _| topic.partitions = 2, &[Lack::Partitions]),
            (
                |here, _, _| (here.high_watermark, here.last_stable) = (Offset(9), Offset(9)),
                &[Lack::Records],
            ),
            (|_, _, ends| ends.last_stable = Offset(4), &[Lack::OpenAtSource]),
            (|here, _, _| here.last_stable = Offset(4), &[Lack::OpenHere]),
            (|here, _, _| here.log_end = Offset(11), &[Lack::Longer]),
            (|here, _, _| here.leader = NodeId::NONE, &[Lack::NoLeader]),
            (|_, _, ends| ends.end = Offset(-1), &[Lack::NoLeaderAtSource]),
            (|here, _, _| here.is_compared = false, &[Lack::NotCompared]),
        ];
        for (change, expected) in table {
            assert_eq!(Vec::from_iter(lacks(change).kinds()), expected);
        }
    }

    #[test]
    fn forced_promotion_names_the_offsets_that_it_leaves_behind() {
        let lacks = lacks(|_, _, ends| *ends = Ends { last_stable: Offset(13), end: Offset(13) });
        assert_eq!(
            lacks.sentences(true)[0].sentence,
            "offsets that are left behind: t-0 (3, from 10 to 12)"
        );
    }
}
