//! The events in the cluster, each with its cause in a sentence, from this node's committed
//! metadata.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use futures::{Stream, StreamExt};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::Refused;
use crate::extract::Params;
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights};
use crate::visible::Visible;
use ottla_metadata::timeline::{Event, TimelineQuery};
use ottla_security::acl::Operation;
use ottla_types::watch;

const DEFAULT_LIMIT: usize = 200;
const MAX_LIMIT: usize = 1_000;

/// The selection of events.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct TimelineParams {
    /// Only events older than the one with this id.
    before: Option<i64>,
    /// Only events that concern this topic, described from its point of view.
    topic: Option<String>,
    /// True to combine changes that one client made to many topics within a short time into one
    /// event, which has the id of the last of them. Has no effect together with `topic`.
    #[serde(default)]
    bursts: bool,
    /// The maximum number of events: 200 by default, at most 1000.
    limit: Option<usize>,
}

/// A page of events.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Timeline {
    /// The events, the newest first.
    events: Vec<EventView>,
    /// True if there are older events.
    more: bool,
    /// If a topic was given: the current leaders of its partitions, since when they lead, and why.
    leaders_now: Vec<String>,
}

/// An event in the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct EventView {
    /// The event's id. Ids rise with time.
    id: i64,
    at_ms: i64,
    /// `controller`, `broker`, `topic`, `leader`, `isr`, `config`, `feature`, `access`, `replicas`,
    /// `balance` or `mirror`.
    kind: &'static str,
    topic: Option<String>,
    partition: Option<i32>,
    node_id: Option<i32>,
    /// The event and its cause.
    sentence: String,
}

impl EventView {
    /// None if the user may not see what it is about.
    fn of(event: &Event, in_bursts: bool, visible: &Visible) -> Option<EventView> {
        let event =
            event.redacted(|kind, name| visible.allows(Operation::DescribeConfigs, kind, name));
        let topic = event.topic().filter(|_| !in_bursts || event.collapsed_burst().is_none());
        let sentence = event.sentence(in_bursts);
        let is_shown = event.topic().is_none_or(|it| visible.topic(it)) && visible.text(&sentence);
        is_shown.then(|| EventView {
            id: event.id,
            at_ms: event.at.0,
            kind: event.kind(),
            topic: topic.map(|topic| topic.as_str().to_owned()),
            partition: event.partition().map(|topic_partition| topic_partition.partition.0),
            node_id: event.node_id().map(|node| node.0),
            sentence,
        })
    }
}

/// Lists the events in the cluster, the newest first.
#[utoipa::path(
    get,
    path = "/api/v1/timeline",
    tag = "cluster",
    params(TimelineParams),
    responses((status = 200, body = Timeline), (status = "default", body = Refused))
)]
pub(super) async fn show(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    visible: Visible,
    Params(params): Params<TimelineParams>,
) -> Json<Timeline> {
    let image = node.image();
    let topic = params.topic.as_deref();
    let in_bursts = params.bursts && topic.is_none();
    let limit = params.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
    if topic.is_some_and(|topic| !visible.topic(topic)) {
        return Json(Timeline { events: Vec::new(), more: false, leaders_now: Vec::new() });
    }
    // The limit counts what is shown: a client could not go on from an empty page.
    let query =
        TimelineQuery { before: params.before, after: None, topic, in_bursts, limit: usize::MAX };
    let all = image.events(&query).events;
    let mut shown = all.iter().filter_map(|it| EventView::of(it, in_bursts, &visible));
    let events: Vec<EventView> = shown.by_ref().take(limit).collect();
    let more = shown.next().is_some();
    let leaders_now = topic.map(|topic| image.leaders_now(topic)).unwrap_or_default();
    Json(Timeline { events, more, leaders_now })
}

/// Streams each new event.
pub(super) fn events(
    node: Arc<Node>,
    rights: UserRights,
) -> impl Stream<Item = EventView> + Send + 'static {
    let newest = node.image().timeline.newest_first().next().map_or(0, |event| event.id);
    let versions = node.metadata.subscribe();
    type At = (Arc<Node>, UserRights, watch::Receiver<u64>, i64);
    let next = |(node, rights, mut versions, last): At| async move {
        versions.changed().await.ok()?;
        let image = node.image();
        let new = image.timeline.after(last);
        let visible = Visible::of(&rights);
        let new: Vec<EventView> = new.filter_map(|it| EventView::of(it, false, &visible)).collect();
        let last = image.timeline.after(last).last().map_or(last, |event| event.id);
        Some((futures::stream::iter(new), (node, rights, versions, last)))
    };
    futures::stream::unfold((node, rights, versions, newest), next).flatten().boxed()
}
