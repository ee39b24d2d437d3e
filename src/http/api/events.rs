//! A stream of changes in the cluster.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use futures::stream::select;
use futures::{Stream, StreamExt};
use serde::Serialize;
use tokio::time::{Interval, MissedTickBehavior, interval};
use utoipa::ToSchema;

use crate::api::check;
use crate::api::cluster::{ClusterView, ControllerView, controller, view};
use crate::api::throughput::{Sample, samples};
use crate::api::timeline::{EventView, events};
use crate::error::{ApiError, Refused};
use crate::node::Node;
use crate::rights::UserRights;
use crate::stream::{StreamEvent, respond};
use crate::visible::Visible;
use ottla_types::{NodeId, watch};

/// The shortest time between two overviews, however much changes.
const PAUSE: Duration = Duration::from_secs(1);

/// An event in the stream.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
enum News {
    Cluster(ClusterView),
    Timeline(EventView),
    Throughput(Sample),
}

impl StreamEvent for News {
    fn name(&self) -> &'static str {
        match self {
            News::Cluster(_) => "cluster",
            News::Timeline(_) => "timeline",
            News::Throughput(_) => "throughput",
        }
    }
}

/// Streams cluster events.
///
/// Server-sent events: `cluster` when something has changed, at most once a second, `timeline` for
/// each event, `throughput` for each sample.
#[utoipa::path(
    get,
    path = "/api/v1/events",
    tag = "cluster",
    responses(
        (status = 200, body = News, content_type = "text/event-stream"),
        (status = "default", body = Refused),
    )
)]
pub(super) async fn follow(
    State(node): State<Arc<Node>>,
    rights: UserRights,
) -> Result<Response, ApiError> {
    let clusters = clusters(Arc::clone(&node), rights.clone()).map(News::Cluster);
    let events = events(Arc::clone(&node), rights.clone()).map(News::Timeline);
    let samples = samples(Arc::clone(&node)).map(News::Throughput);
    let user = rights.clone();
    let inner =
        select(events, samples).filter(move |_| std::future::ready(Visible::of(&user).cluster()));
    respond(&node, rights, select(clusters, inner))
}

/// The state of a stream of overviews.
struct Following {
    node: Arc<Node>,
    rights: UserRights,
    versions: watch::Receiver<u64>,
    ticks: Interval,
    /// The versions of the metadata, the controller and the vitals in the last overview, and the
    /// controllers that were missing if it was out of date.
    sent: Option<(u64, ControllerView, u64, Option<Vec<NodeId>>)>,
}

/// Streams the overview of the cluster: now, and after each change.
fn clusters(
    node: Arc<Node>,
    rights: UserRights,
) -> impl Stream<Item = ClusterView> + Send + 'static {
    let mut ticks = interval(PAUSE);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let versions = node.metadata.subscribe();
    let start = Following { node, rights, versions, ticks, sent: None };
    let next = async |mut at: Following| {
        loop {
            at.ticks.tick().await;
            at.versions.borrow_and_update();
            // Not before the first overview: a broker that does not answer would delay it.
            let has_news = at.sent.is_some() && at.node.learn_consoles().await;
            // Compare the same metadata and controller that are sent: either may change at any
            // moment.
            let (image, controller) = (at.node.image(), controller(&at.node));
            check::begin(&at.node);
            let lost = at.node.controller.lost_contact();
            let missing = lost.map(|lost| lost.silent().map(|(voter, _)| voter.node_id).collect());
            let now = Some((image.version(), controller, at.node.vitals.version(), missing));
            if has_news || at.sent != now {
                at.sent = now;
                let visible = Visible::of(&at.rights);
                return Some((view(&at.node, &visible, &image, controller), at));
            }
            // Changes of the controller and the vitals do not change the metadata, so they are
            // polled.
            tokio::select! {
                biased;
                changed = at.versions.changed() => changed.ok()?,
                () = tokio::time::sleep(PAUSE) => {}
            }
        }
    };
    futures::stream::unfold(start, next).boxed()
}
