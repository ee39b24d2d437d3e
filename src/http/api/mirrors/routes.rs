//! Shows the mirrors, promotes their topics, and stops them. A mirror is started only from the command
//! line, which has the source's secrets and files.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::api::mirrors::comparisons::UNDER_WAY;
use crate::api::mirrors::view::MirrorsView;
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named, Params};
use crate::node::Node;
use crate::rights::{ClusterViewer, UserRights, on_cluster};
use crate::visible::{HIDDEN, Visible};
use ottla_client::mirrors::{CompactedEnds, Promotion, PromotionProgress};
use ottla_security::acl::Operation;
use ottla_types::TopicId;

/// How much to show.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct MirrorsParams {
    /// True to include per-partition details.
    #[serde(default)]
    #[param(required = false)]
    partitions: bool,
}

/// Shows the progress of each mirrored topic and group, and what is not migrated.
#[utoipa::path(
    get,
    path = "/api/v1/mirrors",
    operation_id = "show_mirrors",
    tag = "mirrors",
    params(MirrorsParams),
    responses((status = 200, body = MirrorsView), (status = "default", body = Refused))
)]
pub(in crate::api) async fn show(
    State(node): State<Arc<Node>>,
    _: ClusterViewer,
    rights: UserRights,
    visible: Visible,
    Params(params): Params<MirrorsParams>,
) -> Result<Json<MirrorsView>, ApiError> {
    let image = node.image();
    // Brokers of the last release close the connection at the request.
    if image.mirrors.is_empty() {
        return Ok(Json(MirrorsView::default()));
    }
    let mut status = node.client(&rights)?.mirror_status().await?;
    status.topics.retain(|name, _| visible.topic(name));
    for source in &mut status.sources {
        source.groups.retain(|group| visible.group(&group.group_id));
        source.last_resumption.take_if(|text| !visible.text(text));
        for texts in [
            &mut source.topic_patterns,
            &mut source.excluded_topics,
            &mut source.group_patterns,
            &mut source.excluded_groups,
            &mut source.not_taken_along,
        ] {
            texts.retain(|text| visible.text(text));
        }
    }
    let mut view = MirrorsView::of(&status, params.partitions);
    view.problems.retain(|problem| visible.text(&problem.sentence));
    Ok(Json(view))
}

/// What to promote.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct PromotionBody {
    /// Topic names, with `*` as a wildcard. Null: all topics, and the mirror adds no new ones.
    topics: Option<Vec<String>>,
    /// True to force the promotion, without waiting for what is missing.
    #[serde(default)]
    now: bool,
    /// True for a dry run: nothing is changed or compared.
    #[serde(default)]
    dry_run: bool,
}

/// The progress of a promotion.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct PromotionView {
    state: PromotionState,
    topics: Vec<String>,
    /// What it waits for. With `now`: what it leaves behind or aborts.
    missing: Vec<MissingView>,
    warnings: Vec<String>,
    /// True while it waits for the search for missed tombstones, which reads compacted topics on both clusters.
    comparing: bool,
}

/// The step that a promotion has reached.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum PromotionState {
    /// Something is missing, and nothing has changed.
    Waiting,
    /// It would begin, but this is a dry run.
    Ready,
    /// The brokers are completing it. They resume mirroring if the source gets more records.
    Promoting,
    Promoted,
}

/// Something that blocks a promotion.
#[derive(Debug, Serialize, ToSchema)]
struct MissingView {
    sentence: String,
    /// True if waiting does not help.
    lasting: bool,
}

/// Starts to promote mirrored topics (make them writable), if nothing is missing. Repeat it until they are promoted.
#[utoipa::path(
    post,
    path = "/api/v1/mirrors/promotion",
    tag = "mirrors",
    params(("X-Ottla-Console" = String, Header)),
    request_body = PromotionBody,
    responses((status = 200, body = PromotionView), (status = "default", body = Refused))
)]
pub(in crate::api) async fn promote(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Body(body): Body<PromotionBody>,
) -> Result<Json<PromotionView>, ApiError> {
    // Its comparisons with the source go on in the background, and others wait for them.
    rights.check(&on_cluster(Operation::Alter))?;
    if body.topics.as_ref().is_some_and(Vec::is_empty) {
        return Err(ApiError::invalid("say which topics, or null for all"));
    }
    let promotion = Promotion {
        source: None,
        topics: body.topics.unwrap_or_default(),
        is_forced: body.now,
        is_dry_run: body.dry_run,
    };
    let cluster = node.client(&rights)?;
    let report = if promotion.is_dry_run {
        cluster.promote_mirrored(&promotion).await
    } else {
        let ids: Vec<TopicId> = node.image().mirrors.topics.keys().copied().collect();
        let (comparisons, client) = (&node.comparisons, Arc::clone(&cluster));
        let compare = move |ends: CompactedEnds| comparisons.missing(client, (ids, ends));
        cluster.promote_compared(&promotion, compare).await
    };
    let report = report.map_err(|failure| visible.error(failure.into()))?;
    let comparing = report.missing.iter().any(|it| it.sentence == UNDER_WAY);
    let missing = report.missing.into_iter();
    let shown = |text: String| if visible.text(&text) { text } else { HIDDEN.to_owned() };
    let missing =
        missing.map(|it| MissingView { sentence: shown(it.sentence), lasting: it.is_lasting });
    let topics = report.topics.iter().map(|name| name.as_str().to_owned());
    Ok(Json(PromotionView {
        state: match report.progress {
            PromotionProgress::Waiting => PromotionState::Waiting,
            PromotionProgress::Ready => PromotionState::Ready,
            PromotionProgress::Sealing => PromotionState::Promoting,
            PromotionProgress::Promoted => PromotionState::Promoted,
        },
        topics: topics.filter(|name| visible.topic(name)).collect(),
        missing: missing.collect(),
        warnings: report.warnings.into_iter().map(shown).collect(),
        comparing,
    }))
}

/// Stops mirroring a source cluster whose topics are all promoted. Its groups' offsets are no longer copied.
#[utoipa::path(
    delete,
    path = "/api/v1/mirrors/sources/{cluster_id}",
    operation_id = "stop_mirror",
    tag = "mirrors",
    params(("X-Ottla-Console" = String, Header), ("cluster_id" = String, Path)),
    responses((status = 204), (status = "default", body = Refused))
)]
pub(in crate::api) async fn stop(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(cluster_id): Named<String>,
) -> Result<StatusCode, ApiError> {
    let acls = on_cluster(Operation::Alter);
    let stopping = async {
        let stopped = node.client(&rights)?.stop_mirror(Some(&cluster_id)).await?;
        node.until(|image| !image.mirrors.sources.contains_key(&stopped)).await;
        Ok(StatusCode::NO_CONTENT)
    };
    node.decided_by_brokers(&rights, &acls, stopping).await
}
