//! Mirrors: the other clusters from which topics are copied with their offsets, and how far each such
//! topic is on its way to being this cluster's own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::features::{HALTS_ARE_STORED, STANDBYS_ARE_STORED};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicId, TopicName};

/// All mirrors of a cluster. `Image::mirrors`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mirrors {
    /// By the source's cluster id.
    pub sources: OrdMap<String, Arc<Mirror>>,
    /// The topics that are mirrored, or were. An entry goes with its topic.
    pub topics: OrdMap<TopicId, Arc<MirroredTopic>>,
    /// The sealing topics with whose promotion their mirror ceases to take new topics.
    last: OrdSet<TopicId>,
    /// The topics whose promotion is forced, or was.
    forced: OrdSet<TopicId>,
    /// The patterns that a source's topics no longer include, since the promotion of all. Never empty sets.
    former: OrdMap<String, BTreeSet<String>>,
    /// The sources whose standby this cluster is, each with the kinds that follow it. A promotion ends that.
    standbys: OrdMap<String, BTreeSet<StandbyKind>>,
    /// The topics that were this cluster's own before they were mirrored (rule `reversal`), each with its turn.
    reversed: OrdMap<TopicId, (i32, Arc<Truncations>)>,
}

/// What a standby copies beside topics and offsets. A kind begins to follow the source only when that removes nothing,
/// or the operator has agreed. For as long as the source then tells it, what that lacks was revoked there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StandbyKind {
    Users = 0,
    Acls = 1,
    Quotas = 2,
    GroupConfigs = 3,
}

impl StandbyKind {
    pub const ALL: [StandbyKind; 4] = [Self::Users, Self::Acls, Self::Quotas, Self::GroupConfigs];

    pub fn name(self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::Acls => "ACLs",
            Self::Quotas => "quotas",
            Self::GroupConfigs => "group configs",
        }
    }
}

pub type Truncations = BTreeMap<PartitionId, Truncation>;

/// The records of a reversed partition that its source lacks. No later leader keeps them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Truncation {
    /// The first of them.
    pub offset: Offset,
    /// The operator has a copy of those below this offset.
    pub saved_end: Offset,
    /// The last epoch in which a leader had them.
    pub leader_epoch: LeaderEpoch,
}

/// One source cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    /// The source's `cluster.id`.
    pub cluster_id: String,
    pub connection: SourceConnection,
    /// The topics that are mirrored when they appear at the source. Empty once all are promoted.
    pub topics: NamePatterns,
    /// The groups whose offsets are copied.
    pub groups: NamePatterns,
    /// The replication factor of new topics; none for this cluster's default.
    pub replication_factor: Option<i16>,
}

/// How brokers reach a source. It has secrets: `Debug` shows only the addresses.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceConnection {
    /// `HOST:PORT,HOST:PORT`.
    pub bootstrap_servers: String,
    /// A client's settings, by Kafka's names.
    pub properties: BTreeMap<String, String>,
    /// The contents of the files that the settings name, by those names. Brokers open no file for a mirror.
    pub files: BTreeMap<String, Vec<u8>>,
}

/// Names, in which `*` stands for any characters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamePatterns {
    pub included: BTreeSet<String>,
    pub excluded: BTreeSet<String>,
}

/// A topic whose first records come from a source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MirroredTopic {
    /// The key in [`Mirrors::sources`]. A promoted topic outlives its source.
    pub source_cluster_id: String,
    pub source_topic: TopicName,
    /// None if the source is too old to tell.
    pub source_topic_id: Option<TopicId>,
    pub phase: MirrorPhase,
    /// The partitions that are halted because the source has other records. Empty once it is promoted.
    pub diverged: BTreeSet<PartitionId>,
}

/// How far a topic is on its way.
///
/// | from | to | when |
/// |---|---|---|
/// | `Mirroring` | `Sealing` | a promotion begins |
/// | `Sealing` | `Sealing` | it is forced, which makes a new seal |
/// | `Sealing`, not forced | `Mirroring` | the source has got more records, or the promotion took too long |
/// | `Sealing` | `Promoted` | every leader has reported its end |
/// | `Promoted`, or never mirrored | `Mirroring` | the topic is reversed |
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorPhase {
    /// The leaders fetch from the source.
    Mirroring,
    /// Nobody fetches or produces, so that the ends can be agreed on.
    Sealing {
        /// Tells this sealing from all others. Its topics have one source, and are promoted together.
        seal: u64,
        /// True if the leaders abort open transactions. Their markers take offsets, so there is no way back.
        is_forced: bool,
    },
    /// Producers may write.
    Promoted {
        /// Where the mirrored records end, by partition. Producers' state is built only from there on.
        ends: Vec<Offset>,
    },
}

/// One change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorRecord {
    /// A mirror was started or changed: its whole new state.
    Source(Arc<Mirror>),
    /// A mirror was stopped.
    SourceRemoved { cluster_id: String },
    /// A topic is mirrored. This follows the topic's creation in the same entry, so that no producer
    /// ever finds it writable. While it is `Mirroring`, each change of `diverged` repeats the record.
    Topic {
        topic_id: TopicId,
        source_cluster_id: String,
        source_topic: TopicName,
        source_topic_id: Option<TopicId>,
        diverged: BTreeSet<PartitionId>,
    },
    /// A promotion has begun, or is forced now.
    Sealed {
        topics: Vec<TopicId>,
        seal: u64,
        is_forced: bool,
        /// True if the mirror takes no new topics once these are promoted.
        is_last: bool,
    },
    /// A promotion was given up. The reason is for the timeline.
    Resumed { topics: Vec<TopicId>, reason: String },
    /// Topics are promoted, each with the ends of its partitions. Their names join those that their
    /// mirror excludes: one that is deleted here must not come back.
    Promoted { topics: Vec<(TopicId, Vec<Offset>)> },
    /// This cluster has become a source's standby, or other kinds follow that.
    Standby { cluster_id: String, kinds: BTreeSet<StandbyKind> },
    /// A topic is reversed. Each new truncation repeats the record.
    Reversed { topic_id: TopicId, turn: i32, truncations: Arc<Truncations> },
}

impl Mirrors {
    pub fn is_empty(&self) -> bool {
        self.sources.is_empty() && self.topics.is_empty()
    }

    /// None for a topic that was never mirrored.
    pub fn phase(&self, topic: TopicId) -> Option<&MirrorPhase> {
        self.topics.get(&topic).map(|topic| &topic.phase)
    }

    /// True if only the mirror may write to the topic.
    pub fn is_read_only(&self, topic: TopicId) -> bool {
        self.topics.get(&topic).is_some_and(|topic| topic.is_read_only())
    }

    /// The end of the mirrored records of a promoted partition. One that was added later has none.
    pub fn mirrored_end(&self, topic: TopicId, partition: PartitionId) -> Option<Offset> {
        let MirrorPhase::Promoted { ends } = self.phase(topic)? else { return None };
        ends.get(usize::try_from(partition.0).ok()?).copied()
    }

    /// True if the topic's source may have had records that it lacks.
    pub fn is_promoted_by_force(&self, topic: TopicId) -> bool {
        self.forced.contains(&topic) && !self.is_read_only(topic)
    }

    pub fn is_standby_of(&self, source_cluster_id: &str) -> bool {
        self.standbys.contains_key(source_cluster_id)
    }

    pub fn follows(&self, source_cluster_id: &str, kind: StandbyKind) -> bool {
        self.standbys.get(source_cluster_id).is_some_and(|kinds| kinds.contains(&kind))
    }

    /// None unless the topic is reversed.
    pub fn truncations(&self, topic: TopicId) -> Option<&Truncations> {
        self.reversed.get(&topic).map(|(_, truncations)| &**truncations)
    }

    /// How often the topic had changed its direction when it was last reversed here, counting that time.
    pub fn turn(&self, topic: TopicId) -> i32 {
        self.reversed.get(&topic).map_or(0, |(turn, _)| *turn)
    }

    /// True from a topic's reversal until its promotion.
    pub fn is_reversing(&self, topic: TopicId) -> bool {
        self.reversed.contains_key(&topic) && self.is_read_only(topic)
    }

    /// True while a node of 0.3.0 would miss something of a standby or a reversal.
    pub fn has_standbys(&self) -> bool {
        !self.standbys.is_empty() || self.reversed.keys().any(|id| self.is_read_only(*id))
    }

    /// True if any topic has a turn.
    pub fn has_reversed(&self) -> bool {
        !self.reversed.is_empty()
    }

    pub(super) fn forget_standbys(&mut self) {
        (self.standbys, self.reversed) = Default::default();
    }

    /// The topics of one source, in any phase.
    pub fn topics_of<'a>(
        &'a self,
        source_cluster_id: &'a str,
    ) -> impl Iterator<Item = (TopicId, &'a MirroredTopic)> {
        let all = self.topics.iter().map(|(id, topic)| (*id, &**topic));
        all.filter(move |(_, topic)| topic.source_cluster_id == source_cluster_id)
    }

    /// The topics that `mirror` took until all were promoted. Those that match now are left behind.
    pub fn former_patterns(&self, mirror: &Mirror) -> NamePatterns {
        let included = self.former.get(&mirror.cluster_id).cloned().unwrap_or_default();
        NamePatterns { included, excluded: mirror.topics.excluded.clone() }
    }

    /// Fails with the id of a topic that the record takes for mirrored, and that is not.
    pub(super) fn apply(&mut self, record: &MirrorRecord) -> Result<(), TopicId> {
        match record {
            MirrorRecord::Source(mirror) => {
                let id = &mirror.cluster_id;
                let mut former = self.former.remove(id).unwrap_or_default();
                if let Some(before) = self.sources.insert(id.clone(), Arc::clone(mirror)) {
                    former.extend(before.topics.included.iter().cloned());
                }
                former.retain(|pattern| !mirror.topics.included.contains(pattern));
                if !former.is_empty() {
                    self.former.insert(id.clone(), former);
                }
            }
            MirrorRecord::SourceRemoved { cluster_id } => {
                self.sources.remove(cluster_id);
                self.former.remove(cluster_id);
                self.standbys.remove(cluster_id);
            }
            MirrorRecord::Topic {
                topic_id,
                source_cluster_id,
                source_topic,
                source_topic_id,
                diverged,
            } => {
                let topic = MirroredTopic {
                    source_cluster_id: source_cluster_id.clone(),
                    source_topic: source_topic.clone(),
                    source_topic_id: *source_topic_id,
                    phase: MirrorPhase::Mirroring,
                    diverged: diverged.clone(),
                };
                self.last.remove(topic_id);
                self.forced.remove(topic_id);
                self.topics.insert(*topic_id, Arc::new(topic));
            }
            MirrorRecord::Sealed { topics, seal, is_forced, is_last } => {
                for &id in topics {
                    let phase = MirrorPhase::Sealing { seal: *seal, is_forced: *is_forced };
                    self.set_phase(id, phase)?;
                    if *is_last {
                        self.last.insert(id);
                    }
                }
            }
            MirrorRecord::Resumed { topics, reason: _ } => {
                topics.iter().try_for_each(|id| self.set_phase(*id, MirrorPhase::Mirroring))?;
            }
            MirrorRecord::Promoted { topics } => {
                topics.iter().try_for_each(|(id, ends)| self.promote(*id, ends))?;
            }
            MirrorRecord::Standby { cluster_id, kinds } => {
                self.standbys.insert(cluster_id.clone(), kinds.clone());
            }
            MirrorRecord::Reversed { topic_id, turn, truncations } => {
                self.topics.get(topic_id).ok_or(*topic_id)?;
                self.reversed.insert(*topic_id, (*turn, Arc::clone(truncations)));
            }
        }
        Ok(())
    }

    /// Returns a topic with a partition that is halted as diverged, if there is one.
    pub fn first_diverged(&self) -> Option<&MirroredTopic> {
        self.topics.values().map(|topic| &**topic).find(|topic| !topic.diverged.is_empty())
    }

    pub(super) fn remove_topic(&mut self, id: TopicId) {
        self.topics.remove(&id);
        self.reversed.remove(&id);
        self.forced.remove(&id);
        self.last.remove(&id);
    }

    fn set_phase(&mut self, id: TopicId, phase: MirrorPhase) -> Result<(), TopicId> {
        let topic = Arc::make_mut(self.topics.get_mut(&id).ok_or(id)?);
        if matches!(phase, MirrorPhase::Sealing { is_forced: true, .. }) {
            self.forced.insert(id);
        }
        topic.phase = phase;
        self.last.remove(&id);
        Ok(())
    }

    fn promote(&mut self, id: TopicId, ends: &[Offset]) -> Result<(), TopicId> {
        let topic = Arc::make_mut(self.topics.get_mut(&id).ok_or(id)?);
        topic.diverged.clear();
        self.standbys.remove(&topic.source_cluster_id);
        if let Some(mirror) = self.sources.get_mut(&topic.source_cluster_id) {
            let patterns = &mut Arc::make_mut(mirror).topics;
            patterns.excluded.insert(topic.source_topic.to_string());
            if self.last.contains(&id) && !patterns.included.is_empty() {
                let former = self.former.entry(topic.source_cluster_id.clone()).or_default();
                former.append(&mut patterns.included);
            }
        }
        self.set_phase(id, MirrorPhase::Promoted { ends: ends.to_vec() })
    }

    /// The records that make this state. The sources come last, as promotions would change them.
    pub(super) fn to_records(&self) -> impl Iterator<Item = MirrorRecord> + '_ {
        let topics = self.topics.iter().flat_map(|(&topic_id, topic)| {
            let phase = match topic.phase.clone() {
                MirrorPhase::Mirroring => None,
                MirrorPhase::Sealing { seal, is_forced } => {
                    let is_last = self.last.contains(&topic_id);
                    Some(MirrorRecord::Sealed { topics: vec![topic_id], seal, is_forced, is_last })
                }
                MirrorPhase::Promoted { ends } => {
                    Some(MirrorRecord::Promoted { topics: vec![(topic_id, ends)] })
                }
            };
            // A promotion has no field for that. Its seal says it.
            let forced = self.is_promoted_by_force(topic_id).then(|| MirrorRecord::Sealed {
                topics: vec![topic_id],
                seal: 0,
                is_forced: true,
                is_last: false,
            });
            let reversed = self.reversed.get(&topic_id).cloned();
            let reversed = reversed.map(|(turn, truncations)| MirrorRecord::Reversed {
                topic_id,
                turn,
                truncations,
            });
            [topic.to_record(topic_id)].into_iter().chain(forced).chain(phase).chain(reversed)
        });
        // Former patterns have no field. They are those that a source's next record takes away.
        let sources = self.sources.values().flat_map(|mirror| {
            let earlier = self.former.get(&mirror.cluster_id).map(|former| {
                let mut earlier = Mirror::clone(mirror);
                earlier.topics.included.clone_from(former);
                Arc::new(earlier)
            });
            earlier.into_iter().chain([Arc::clone(mirror)])
        });
        let standbys = self.standbys.iter().map(|(id, kinds)| MirrorRecord::Standby {
            cluster_id: id.clone(),
            kinds: kinds.clone(),
        });
        topics.chain(sources.map(MirrorRecord::Source)).chain(standbys)
    }
}

impl MirrorRecord {
    /// The first level of `ottla.mirror.version` at which it may be written.
    pub fn since_level(&self) -> i16 {
        match self {
            MirrorRecord::Topic { diverged, .. } if !diverged.is_empty() => HALTS_ARE_STORED,
            MirrorRecord::Standby { .. } | MirrorRecord::Reversed { .. } => STANDBYS_ARE_STORED,
            _ => 1,
        }
    }
}

impl MirroredTopic {
    /// True if only the mirror may write to the topic.
    pub fn is_read_only(&self) -> bool {
        !matches!(self.phase, MirrorPhase::Promoted { .. })
    }

    /// The record that makes this state, in the phase `Mirroring`.
    pub fn to_record(&self, topic_id: TopicId) -> MirrorRecord {
        MirrorRecord::Topic {
            topic_id,
            source_cluster_id: self.source_cluster_id.clone(),
            source_topic: self.source_topic.clone(),
            source_topic_id: self.source_topic_id,
            diverged: self.diverged.clone(),
        }
    }
}

impl Mirror {
    /// The mirror after it was started once more: with the new connection, and the patterns of both.
    #[must_use]
    pub fn updated_by(&self, newer: &Mirror) -> Mirror {
        Mirror {
            cluster_id: self.cluster_id.clone(),
            connection: newer.connection.clone(),
            topics: self.topics.updated_by(&newer.topics),
            groups: self.groups.updated_by(&newer.groups),
            replication_factor: newer.replication_factor.or(self.replication_factor),
        }
    }
}

impl fmt::Debug for SourceConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SourceConnection")
            .field("bootstrap_servers", &self.bootstrap_servers)
            .finish_non_exhaustive()
    }
}

impl NamePatterns {
    /// A name that is written out counts more than a pattern. Otherwise the excluded ones count more.
    pub fn matches(&self, name: &str) -> bool {
        let any = |patterns: &BTreeSet<String>| patterns.iter().any(|it| is_match(it, name));
        !self.excluded.contains(name)
            && (self.included.contains(name) || (any(&self.included) && !any(&self.excluded)))
    }

    /// What `newer` includes in the same words is no longer excluded.
    fn updated_by(&self, newer: &NamePatterns) -> NamePatterns {
        NamePatterns {
            included: &self.included | &newer.included,
            excluded: &(&self.excluded - &newer.included) | &newer.excluded,
        }
    }
}

fn is_match(pattern: &str, name: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == name };
    let (between, last) = others.rsplit_once('*').unwrap_or(("", others));
    let middle = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    // The earliest place of each part leaves most room for the next.
    let rest = middle.and_then(|middle| {
        between.split('*').try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))
    });
    rest.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn patterns(included: &[&str], excluded: &[&str]) -> NamePatterns {
        let set = |names: &[&str]| names.iter().map(ToString::to_string).collect();
        NamePatterns { included: set(included), excluded: set(excluded) }
    }

    #[test]
    fn star_stands_for_any_characters_and_nothing_else_is_special() {
        for (pattern, name, expected) in [
            ("*", "", true),
            ("**", "orders", true),
            ("orders", "orders", true),
            ("orders", "orders2", false),
            ("a.c", "abc", false),
            ("or*", "or", true),
            ("*.eu", "orders.eu.old", false),
            ("ab*ba", "aba", false),
            ("a*b*b*c", "abc", false),
            ("a*b*b*c", "a-b-b-bc", true),
            ("*ß*", "straße", true),
        ] {
            assert_eq!(is_match(pattern, name), expected, "{pattern} {name}");
        }
    }

    #[test]
    fn name_that_is_written_out_counts_more_than_a_pattern() {
        let chosen = patterns(&["*", "tmp1", "both"], &["tmp*", "old", "both"]);
        let matched = ["orders", "tmp1", "tmp2", "old", "both"].map(|name| chosen.matches(name));
        assert_eq!(matched, [true, true, false, false, false]);
        assert!(!NamePatterns::default().matches("orders"));
    }

    #[test]
    fn newer_patterns_are_added_and_take_back_an_exclusion_in_the_same_words() {
        let updated =
            patterns(&["a*"], &["a1", "a2"]).updated_by(&patterns(&["a1", "b*"], &["b1"]));
        assert_eq!(updated, patterns(&["a*", "a1", "b*"], &["a2", "b1"]));
    }

    #[test]
    fn patterns_that_the_last_promotion_ends_are_remembered_through_a_snapshot() {
        let (id, cluster_id) = (TopicId::ZERO, "old".to_owned());
        let connection = SourceConnection {
            bootstrap_servers: String::new(),
            properties: BTreeMap::new(),
            files: BTreeMap::new(),
        };
        let mirror = Mirror {
            cluster_id: cluster_id.clone(),
            connection,
            topics: patterns(&["a*"], &[]),
            groups: NamePatterns::default(),
            replication_factor: None,
        };
        let (mut mirrors, mut loaded) = (Mirrors::default(), Mirrors::default());
        for record in [
            MirrorRecord::Source(Arc::new(mirror)),
            MirrorRecord::Topic {
                topic_id: id,
                source_cluster_id: cluster_id,
                source_topic: "a1".into(),
                source_topic_id: None,
                diverged: BTreeSet::new(),
            },
            MirrorRecord::Sealed { topics: vec![id], seal: 1, is_forced: false, is_last: true },
            MirrorRecord::Promoted { topics: vec![(id, vec![Offset::ZERO])] },
        ] {
            assert_eq!(mirrors.apply(&record), Ok(()));
        }
        assert_eq!(mirrors.to_records().try_for_each(|record| loaded.apply(&record)), Ok(()));
        assert_eq!(loaded, mirrors);
        let former = loaded.sources.values().map(|mirror| loaded.former_patterns(mirror));
        assert_eq!(Vec::from_iter(former), [patterns(&["a*"], &["a1"])]);
    }

    #[test]
    fn debug_output_of_a_connection_has_no_secrets() {
        let connection = SourceConnection {
            bootstrap_servers: "old:9092".to_owned(),
            properties: [("ssl.key.password".to_owned(), "secret".to_owned())].into(),
            files: [("key.pem".to_owned(), vec![7])].into(),
        };
        let expected = r#"SourceConnection { bootstrap_servers: "old:9092", .. }"#;
        assert_eq!(format!("{connection:?}"), expected);
    }
}
