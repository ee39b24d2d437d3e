//! What a streams group has beyond a consumer group: instances with tasks, a topology and internal topics.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use utoipa::ToSchema;

use crate::visible::Visible;
use ottla_client::streams::group::{StreamsGroupDescription, StreamsMember, Task};
use ottla_client::streams::processors;
use ottla_client::streams::topology::GroupTopology;
use ottla_metadata::Image;

/// The Kafka Streams application of a streams group.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct StreamsView {
    /// The group's problems, as text.
    problems: Vec<String>,
    instances: Vec<StreamsInstance>,
    topology_epoch: i32,
    subtopologies: Vec<StreamsSubtopology>,
    internal_topics: Vec<StreamsInternalTopic>,
    /// The topology description (sources, processors and sinks) in Kafka Streams' format; null if no member
    /// has sent it.
    description: Option<String>,
}

/// An instance (one process) of the application.
#[derive(Debug, Serialize, ToSchema)]
struct StreamsInstance {
    process_id: String,
    host: String,
    /// Its application.server, for interactive queries.
    endpoint: Option<String>,
    rack: Option<String>,
    /// Its client tags, used to distribute standby tasks.
    tags: BTreeMap<String, String>,
    members: Vec<StreamsThread>,
}

/// A stream thread (a group member) with its tasks.
#[derive(Debug, Serialize, ToSchema)]
struct StreamsThread {
    member_id: String,
    client_id: String,
    /// The group.instance.id, if it is a static member.
    instance_id: Option<String>,
    /// The active tasks: it processes their records.
    active: Vec<StreamsTask>,
    /// The standby tasks: it keeps a copy of their state.
    standby: Vec<StreamsTask>,
    /// The warm-up tasks: it restores their state in order to take them over.
    warmup: Vec<StreamsTask>,
}

/// A task: one partition of a subtopology.
#[derive(Debug, Serialize, ToSchema)]
struct StreamsTask {
    subtopology: String,
    partition: i32,
    /// The lag of the member's state in changelog records, as of its last report; null if it has not reported it.
    lag: Option<i64>,
}

/// A subtopology with its topics.
#[derive(Debug, Serialize, ToSchema)]
struct StreamsSubtopology {
    id: String,
    source_topics: Vec<String>,
    repartition_source_topics: Vec<String>,
    repartition_sink_topics: Vec<String>,
    changelog_topics: Vec<String>,
}

/// An internal topic that the brokers create for the application.
#[derive(Debug, Serialize, ToSchema)]
struct StreamsInternalTopic {
    name: String,
    /// `changelog` or `repartition`.
    kind: &'static str,
    /// Null if the topic does not exist.
    partitions: Option<usize>,
}

pub fn view(group: StreamsGroupDescription, image: &Image, visible: &Visible) -> StreamsView {
    let internal_topics = internal_topics(&group.topology, image);
    let subtopologies =
        group.topology.subtopologies.into_iter().map(|(id, it)| StreamsSubtopology {
            id,
            source_topics: it.sources,
            repartition_source_topics: it.repartition_sources,
            repartition_sink_topics: it.repartition_sinks,
            changelog_topics: it.changelogs,
        });
    StreamsView {
        problems: group.problems.into_iter().filter(|it| visible.text(it)).collect(),
        instances: instances(group.members),
        topology_epoch: group.topology.epoch,
        subtopologies: subtopologies.collect(),
        internal_topics,
        description: group.processors.as_ref().map(processors::text).filter(|it| visible.text(it)),
    }
}

/// Sorted by the client ids, which have the application's own name for an instance and the number of a thread.
fn instances(mut members: Vec<StreamsMember>) -> Vec<StreamsInstance> {
    members.sort_by(|one, other| one.client_id.cmp(&other.client_id));
    let mut by_process = BTreeMap::new();
    for (first, member) in members.into_iter().enumerate() {
        let (_, instance) = by_process.entry(member.process_id.clone()).or_insert_with(|| {
            let instance = StreamsInstance {
                process_id: member.process_id.clone(),
                host: member.host.trim_start_matches('/').to_owned(),
                endpoint: member.endpoint.clone(),
                rack: member.rack.clone(),
                tags: member.tags.clone(),
                members: Vec::new(),
            };
            (first, instance)
        });
        instance.members.push(thread(member));
    }
    let in_order: BTreeMap<usize, StreamsInstance> = by_process.into_values().collect();
    in_order.into_values().collect()
}

fn thread(member: StreamsMember) -> StreamsThread {
    let StreamsMember { member_id, client_id, instance_id, assigned, lags, .. } = member;
    let task = |task: Task| StreamsTask {
        lag: lags.get(&task).copied(),
        subtopology: task.subtopology,
        partition: task.partition,
    };
    let [active, standby, warmup] = [assigned.active, assigned.standby, assigned.warmup]
        .map(|tasks| tasks.into_iter().map(task).collect());
    StreamsThread { member_id, client_id, instance_id, active, standby, warmup }
}

fn internal_topics(topology: &GroupTopology, image: &Image) -> Vec<StreamsInternalTopic> {
    let read: BTreeSet<&str> = topology.read_topics();
    let topics = topology.internal_topics().into_iter().map(|name| StreamsInternalTopic {
        name: name.to_owned(),
        kind: if read.contains(name) { "repartition" } else { "changelog" },
        partitions: image.topic(name).map(|topic| topic.partitions.len()),
    });
    topics.collect()
}
