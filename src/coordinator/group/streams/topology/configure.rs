//! A topology together with the topics of the cluster: its tasks, or why it has none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::streams::task::{SubtopologyTasks, TaskCounts};
use crate::group::streams::topology::graph::{InternalTopic, Names, Subtopology, Topology};
use crate::group::streams::topology::problem::Problem;
use crate::group::streams::topology::repartition::{self, Counts, Visits};
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use ottla_protocol::messages::streams_group_describe::{
    DescribedStreamsTopology, DescribedSubtopology,
};
use ottla_protocol::messages::streams_group_heartbeat::{StreamsKeyValue, StreamsTopicInfo};

/// The most tasks of one group. They are assigned while its shard is locked.
const MAX_TASKS: i64 = 100_000;

#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::group::streams) struct Configured {
    /// Empty if there is a problem.
    pub tasks: TaskCounts,
    pub problem: Option<Problem>,
    /// The internal topics that are missing, if nothing else is wrong.
    pub topics_to_create: Vec<CreatableTopic>,
    /// The counts of the internal topics. Empty if there is a problem.
    internal: Counts,
}

/// The repartition topics with a fixed count that decide a join of repartition topics.
#[derive(Clone, Copy)]
enum Deciding {
    /// As in Kafka's streams groups, even those that have no part in the join.
    OfTopology,
    /// As in classic groups, whose clients create the topics.
    OfJoin,
}

impl Topology {
    pub(in crate::group::streams) fn configure(&self, image: &Image) -> Configured {
        self.configure_with(&|name| {
            image.topic(name).map(|topic| i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
        })
    }

    /// `existing` returns the number of partitions of a topic that exists.
    pub(super) fn configure_with(&self, existing: &dyn Fn(&str) -> Option<i32>) -> Configured {
        self.try_configure(existing).unwrap_or_else(|problem| Configured {
            problem: Some(problem),
            ..Configured::default()
        })
    }

    fn try_configure(&self, existing: &dyn Fn(&str) -> Option<i32>) -> Result<Configured, Problem> {
        let sources = self.subtopologies.values().flat_map(|it| &it.sources).map(|it| &**it);
        let sources: BTreeSet<&str> = sources.collect();
        let missing: Vec<&str> =
            sources.iter().copied().filter(|name| existing(name).is_none()).collect();
        if !missing.is_empty() {
            return Err(Problem::missing_sources(&missing));
        }
        let visits = repartition::in_order(self);
        let counts = repartition::partition_counts(&visits, existing).map_err(Problem::invalid)?;
        let attempt = |deciding| {
            let mut plan = Plan { existing, sources: &sources, counts: counts.clone() };
            plan.copartition(&visits, deciding)?;
            plan.add_changelogs(&visits);
            plan.finish(self)
        };
        // Kafka's rule refuses some sound topologies, and the topics that their classic group made.
        attempt(Deciding::OfTopology).or_else(|by_kafka| {
            let with_detail = |problem| Problem { detail: by_kafka.detail, ..problem };
            attempt(Deciding::OfJoin).map_err(with_detail)
        })
    }

    /// As in Kafka, internal topics have their derived counts only if the group can have tasks.
    pub(in crate::group::streams) fn describe(
        &self,
        configured: &Configured,
    ) -> DescribedStreamsTopology {
        let names = |names: &Names| names.iter().map(|name| Str::from(&**name)).collect();
        let topics = |topics: &BTreeMap<Arc<str>, InternalTopic>| {
            let all = topics.iter();
            all.map(|(name, topic)| described(name, topic, &configured.internal)).collect()
        };
        let subtopologies = self.subtopologies.iter().map(|(id, it)| DescribedSubtopology {
            subtopology_id: Str::from(&**id),
            source_topics: names(&it.sources),
            repartition_sink_topics: names(&it.repartition_sinks),
            state_changelog_topics: topics(&it.changelogs),
            repartition_source_topics: topics(&it.repartition_sources),
        });
        let subtopologies = Some(subtopologies.collect());
        DescribedStreamsTopology { epoch: self.epoch(), subtopologies }
    }
}

/// The counts of the internal topics, while they are decided.
struct Plan<'a> {
    existing: &'a dyn Fn(&str) -> Option<i32>,
    sources: &'a BTreeSet<&'a str>,
    counts: Counts,
}

impl Plan<'_> {
    /// The count that a topic has, or else will have.
    fn count(&self, name: &str) -> i32 {
        (self.existing)(name).or_else(|| self.counts.get(name).copied()).unwrap_or(0)
    }

    fn counts_of<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> BTreeMap<&'n str, i32> {
        names.into_iter().map(|name| (name, self.count(name))).collect()
    }

    /// A subtopology has a task for each partition of its widest input.
    fn task_count(&self, subtopology: &Subtopology) -> i32 {
        subtopology.inputs().map(|name| self.count(name)).max().unwrap_or(0)
    }

    /// Gives the repartition topics of each join the count of their partners.
    fn copartition(&mut self, visits: &Visits<'_>, deciding: Deciding) -> Result<(), Problem> {
        let topics = || visits.iter().flat_map(|(_, it)| &it.repartition_sources);
        let repartitioned: BTreeSet<&str> = topics().map(|(name, _)| &**name).collect();
        let fixed = topics().filter(|(_, topic)| topic.fixed_partitions.is_some());
        let fixed = self.counts_of(fixed.map(|(name, _)| &**name));
        let of_topology = common(&fixed);
        for join in visits.iter().flat_map(|(_, it)| &it.copartition_groups) {
            let (internal, external): (BTreeMap<_, _>, BTreeMap<_, _>) = self
                .counts_of(join.iter().map(|name| &**name))
                .into_iter()
                .partition(|(name, _)| repartitioned.contains(name));
            let mut fixed_here = internal.clone();
            fixed_here.retain(|name, _| fixed.contains_key(name));
            let decided = match deciding {
                _ if join.is_empty() => continue,
                _ if !external.is_empty() => common(&external)?,
                Deciding::OfTopology if of_topology.is_err() => {
                    return Err(Problem::not_copartitioned(&internal));
                }
                Deciding::OfTopology => of_topology.clone()?,
                Deciding::OfJoin => common(&fixed_here)?,
            };
            let widest = internal.iter().map(|(name, count)| (*name, *count)).max_by_key(|it| it.1);
            let Some((partner, needed)) = decided.or(widest) else { continue };
            if let Some((name, count)) = fixed_here.iter().find(|(_, count)| **count != needed) {
                return Err(Problem::fixed_wrongly(name, *count, partner, needed));
            }
            self.counts.extend(internal.keys().map(|name| (Arc::from(*name), needed)));
        }
        Ok(())
    }

    /// A changelog topic has a partition for each task.
    fn add_changelogs(&mut self, visits: &Visits<'_>) {
        let changelogs = visits.iter().flat_map(|(_, subtopology)| {
            let count = self.task_count(subtopology);
            subtopology.changelogs.keys().map(move |name| (Arc::clone(name), count))
        });
        let changelogs: Vec<_> = changelogs.collect();
        self.counts.extend(changelogs);
    }

    /// Compares the decided counts with the topics that exist.
    fn finish(self, topology: &Topology) -> Result<Configured, Problem> {
        let topics = topology.subtopologies.values().flat_map(Subtopology::internal_topics);
        let (mut topics_to_create, mut wrong) = (Vec::new(), Vec::new());
        for (name, topic) in topics.collect::<BTreeMap<_, _>>() {
            let decided = self.counts.get(name).copied();
            let expected = topic.fixed_partitions.or(decided).unwrap_or(0);
            match (self.existing)(name) {
                None => topics_to_create.push(creatable(name, topic, expected)),
                Some(found) if found == expected => {}
                Some(found) => wrong.push((&**name, found, expected)),
            }
        }
        // A wrong input makes its changelog topics look wrong too.
        let cause = wrong.iter().min_by_key(|(name, ..)| topology.subtopology_of(name).is_none());
        if let Some(&(name, found, expected)) = cause {
            return Err(Problem::exists_wrongly(
                name,
                found,
                expected,
                self.sources.contains(name),
            ));
        }
        let tasks = self.tasks(topology)?;
        if topics_to_create.is_empty() {
            return Ok(Configured { tasks, internal: self.counts, ..Configured::default() });
        }
        let names: Vec<&str> = topics_to_create.iter().map(|topic| &*topic.name).collect();
        let problem = Some(Problem::missing_internal(&names));
        Ok(Configured { problem, topics_to_create, ..Configured::default() })
    }

    fn tasks(&self, topology: &Topology) -> Result<TaskCounts, Problem> {
        let tasks = topology.subtopologies.iter().map(|(id, subtopology)| {
            let is_stateful = !subtopology.changelogs.is_empty();
            (Arc::clone(id), SubtopologyTasks { count: self.task_count(subtopology), is_stateful })
        });
        let tasks: TaskCounts = tasks.collect();
        let total: i64 = tasks.values().map(|it| i64::from(it.count)).sum();
        if total > MAX_TASKS {
            let widest = topology.all_source_topics().max_by_key(|name| self.count(name));
            return Err(Problem::too_many_tasks(total, MAX_TASKS, widest.unwrap_or_default()));
        }
        Ok(tasks)
    }
}

/// One of the topics, if all have the same count.
fn common<'n>(counts: &BTreeMap<&'n str, i32>) -> Result<Option<(&'n str, i32)>, Problem> {
    let first = counts.first_key_value().map(|(name, count)| (*name, *count));
    match counts.values().min() == counts.values().max() {
        true => Ok(first),
        false => Err(Problem::not_copartitioned(counts)),
    }
}

fn creatable(name: &str, topic: &InternalTopic, num_partitions: i32) -> CreatableTopic {
    let configs = topic.configs.iter().map(|(key, value)| CreatableTopicConfig {
        name: Str::from(&**key),
        value: Some(Str::from(&**value)),
    });
    CreatableTopic {
        name: Str::from(name),
        num_partitions,
        replication_factor: match topic.replication_factor {
            0 => -1,
            factor => factor,
        },
        assignments: Vec::new(),
        configs: configs.collect(),
    }
}

fn described(name: &str, topic: &InternalTopic, counts: &Counts) -> StreamsTopicInfo {
    let configs = topic
        .configs
        .iter()
        .map(|(key, value)| StreamsKeyValue { key: Str::from(&**key), value: Str::from(&**value) });
    StreamsTopicInfo {
        name: Str::from(name),
        partitions: topic.fixed_partitions.or_else(|| counts.get(name).copied()).unwrap_or(0),
        replication_factor: topic.replication_factor,
        topic_configs: configs.collect(),
    }
}
