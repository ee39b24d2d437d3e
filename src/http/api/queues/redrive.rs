//! Starts a redrive or its dry run, shows its progress, and stops it.

use std::num::NonZeroU32;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures::FutureExt;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::message::{Data, content_of};
use crate::api::queues::jobs::{Job, RedriveState, RedriveView};
use crate::api::queues::letters::{LetterFilter, letter_id, scan};
use crate::error::{ApiError, Refused};
use crate::extract::{Body, Named};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use crate::visible::Visible;
use ottla_client::dead_letters::letter::{Content, Edit, Typed};
use ottla_client::dead_letters::redrive::{DEFAULT_MAX_REDRIVES, DEFAULT_RATE, Redrive};
use ottla_client::dead_letters::scan::{Extent, Scan};
use ottla_client::memory::Reservation;
use ottla_schema::reader::Reader;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::ErrorCode;

/// A dry run counts for so long. Its numbers are then those of the beginning.
const DRY_RUN_TIME: Duration = Duration::from_secs(5);
/// A redrive of one letter, or a stop, is answered with its end if that comes within this time.
const SOON: Duration = Duration::from_secs(5);

/// The dead letters to redrive. Specify one of `letter`, `search` and `all`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::api) struct NewRedrive {
    /// One dead letter, as `partition:offset`.
    letter: Option<String>,
    /// The dead letters that match this filter, as in the list.
    search: Option<LetterFilter>,
    /// All dead letters that exist now and were not redriven.
    #[serde(default)]
    all: bool,
    /// What to send instead of the record of `letter`.
    record: Option<EditedRecord>,
    /// True to redrive `letter` even if it was redriven before.
    #[serde(default)]
    again: bool,
    /// The maximum number of dead letters per second: 100 by default.
    #[schema(minimum = 1)]
    rate: Option<u32>,
    /// Skip a record that was already redriven this many times: 3 by default.
    #[schema(minimum = 1)]
    max_redrives: Option<u32>,
    /// True to assert that no source topic was deleted and recreated since its dead letters were written.
    /// Header-only dead letters need this if Kafka, a mirror or Ottla 0.3.0 created their source topic, or if
    /// an earlier topic had the same name.
    #[serde(default)]
    trust_source: bool,
    /// True to run the redrive. Otherwise this is a dry run.
    #[serde(default)]
    execute: bool,
}

/// A whole record. A key or value in `text` is taken for JSON and encoded, if the old one or the topic has a schema.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct EditedRecord {
    key: Option<Data>,
    value: Option<Data>,
    /// The headers' names and values.
    #[serde(default)]
    headers: Vec<(String, Option<Data>)>,
}

/// The last redrive of a queue on this node.
#[derive(Debug, Serialize, ToSchema)]
pub(in crate::api) struct RedriveOfQueue {
    redrive: Option<RedriveView>,
}

impl EditedRecord {
    fn edit(self, node: &Node, rights: &UserRights, ledger: &str) -> Result<Edit, ApiError> {
        let Content { key, value, headers } =
            content_of(node, rights, ledger, (self.key, self.value), self.headers)?;
        Ok(Edit { key: Some(key), value: Some(value), headers: Some(headers), ..Edit::default() })
    }
}

impl NewRedrive {
    fn read(self) -> Result<(Extent, LetterFilter, Redrive, Option<EditedRecord>), ApiError> {
        let (extent, filter) = match (self.letter, self.search, self.all) {
            (Some(letter), None, false) => {
                (Extent::One(letter_id(&letter)?), LetterFilter::with_redriven(self.again))
            }
            _ if self.record.is_some() || self.again => {
                return Err(ApiError::invalid("'record' and 'again' are for one dead letter"));
            }
            (None, Some(filter), false) if filter.is_search() => (Extent::all(), filter),
            (None, None, true) => (Extent::all(), LetterFilter::default()),
            _ => {
                return Err(ApiError::invalid(
                    "say one of: a dead letter, a search without page and limit, all",
                ));
            }
        };
        let positive = |name: &str, given: Option<u32>, default: NonZeroU32| {
            let zero = || ApiError::invalid(format!("{name} is at least 1"));
            given.map_or(Some(default), NonZeroU32::new).ok_or_else(zero)
        };
        let redrive = Redrive {
            edit: Edit::default(),
            rate: positive("rate", self.rate, DEFAULT_RATE)?,
            max_redrives: positive("max_redrives", self.max_redrives, DEFAULT_MAX_REDRIVES)?,
            executes: self.execute,
        };
        Ok((extent, filter, redrive, self.record))
    }
}

/// Redrives dead letters from the DLQ to their source partitions, or counts them in a dry run.
///
/// They are produced as new records, so every group that consumes the topic gets them. The redrive runs in
/// the background on this node, and covers the dead letters that exist now. A dry run counts for at most 5
/// seconds.
#[utoipa::path(
    post,
    path = "/api/v1/queues/{id}/redrive",
    operation_id = "begin_redrive",
    tag = "queues",
    params(("X-Ottla-Console" = String, Header), ("id" = String, Path)),
    request_body = NewRedrive,
    responses(
        (status = 200, body = RedriveView),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn begin(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<String>,
    Body(wanted): Body<NewRedrive>,
) -> Result<Json<RedriveView>, ApiError> {
    let trusts_source = wanted.trust_source;
    let is_text = |data: &Option<Data>| data.as_ref().is_some_and(Data::is_text);
    let (extent, filter, mut redrive, record) = wanted.read()?;
    let typed =
        record.as_ref().map(|it| Typed { key: is_text(&it.key), value: is_text(&it.value) });
    let reservation = node.memory.scan(&rights).await?;
    let (mut scan, mut rights) = scan(&node, rights, &id, (extent, &filter)).await?;
    if let Some(record) = record {
        redrive.edit = record.edit(&node, &rights, scan.ledger_topic())?;
    }
    scan.encode_edits(Reader::new(node.schemas_for(&rights)), typed.unwrap_or_default());
    if trusts_source {
        scan.trust_sources();
    }
    if redrive.executes {
        let ledger = scan.ledger_topic().as_str();
        if node.image().topic(ledger).is_none() {
            rights.require(Operation::Create, ResourceType::Topic, ledger)?;
        }
        rights = rights.with(on_topic(Operation::Write, ledger))?;
    }
    let job = Arc::new(Job::new(&redrive, &scan, rights.for_job()));
    if !redrive.executes {
        let (clock, until) = (Arc::clone(&node.clock), node.clock.monotonic().plus(DRY_RUN_TIME));
        job.run((redrive, scan), &node.writing, move || clock.monotonic() >= until).await?;
        return Ok(Json(job.view()));
    }
    node.redrives.add(&id, &job)?;
    // Not joined: it ends at the offsets that it began with, and notes its result.
    tokio::spawn(run(node, id, Arc::clone(&job), (redrive, scan), reservation));
    if matches!(extent, Extent::One(_)) {
        // If it takes longer, the response says that it is running.
        let _ = tokio::time::timeout(SOON, job.ended()).await;
    }
    Ok(Json(job.view()))
}

async fn run(
    node: Arc<Node>,
    group: String,
    job: Arc<Job>,
    work: (Redrive, Scan),
    _memory: [Reservation; 2],
) {
    let stopping = Arc::clone(&node.stopping);
    let running = job.run(work, &node.writing, move || *stopping.borrow());
    if AssertUnwindSafe(running).catch_unwind().await.is_err() {
        let reason = "the redrive itself has failed; see the node's log".to_owned();
        job.end(RedriveState::Failed, Some(reason));
    }
    tracing::info!(?group, "a redrive has ended: {}", job.view().summary());
}

/// Shows the progress or the result of this node's last redrive of a queue.
#[utoipa::path(
    get,
    path = "/api/v1/queues/{id}/redrive",
    operation_id = "show_redrive",
    tag = "queues",
    params(("id" = String, Path)),
    responses(
        (status = 200, body = RedriveOfQueue),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn show(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(id): Named<String>,
) -> Result<Json<RedriveOfQueue>, ApiError> {
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    Ok(Json(RedriveOfQueue { redrive: node.redrives.find(&id).map(|job| job.seen_by(&visible)) }))
}

/// Stops a redrive. Dead letters that were already redriven stay so; the others remain dead letters.
#[utoipa::path(
    delete,
    path = "/api/v1/queues/{id}/redrive",
    operation_id = "stop_redrive",
    tag = "queues",
    params(("X-Ottla-Console" = String, Header), ("id" = String, Path)),
    responses(
        (status = 204),
        (status = "default", body = Refused),
    )
)]
pub(in crate::api) async fn stop(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(id): Named<String>,
) -> Result<StatusCode, ApiError> {
    rights.require(Operation::Describe, ResourceType::Group, &id)?;
    let Some(job) = node.redrives.find(&id) else {
        let message = format!("this node runs no redrive of '{id}'");
        return Err(ApiError::kafka(ErrorCode::ResourceNotFound, message));
    };
    // Whoever could have begun it may stop it.
    rights.check(job.needs()).map_err(|error| Visible::of(&rights).error(error))?;
    job.stop();
    // It sends no further letter, even if it still waits for a broker.
    let _ = tokio::time::timeout(SOON, job.ended()).await;
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use serde_json::json;

    use super::*;

    #[test]
    fn redrive_needs_one_way_to_choose_letters() {
        for (body, is_valid) in [
            (json!({}), false),
            (json!({"all": true, "rate": 5, "execute": true}), true),
            (json!({"all": true, "rate": 0}), false),
            (json!({"all": true, "letter": "0:1"}), false),
            (json!({"all": true, "record": {"value": {"text": "x"}}}), false),
            (json!({"all": true, "again": true}), false),
            (json!({"letter": "0:1", "again": true, "record": {"value": {"text": "x"}}}), true),
            (json!({"letter": "1"}), false),
            (json!({"search": {"query": "coffee", "in": "value"}}), true),
            (json!({"search": {"query": "coffee", "limit": 1}}), false),
            (json!({"search": {"qeury": "coffee", "source": "orders"}}), false),
            (json!({"search": {}}), false),
        ] {
            let wanted = serde_json::from_value::<NewRedrive>(body.clone());
            assert_eq!(wanted.is_ok_and(|it| it.read().is_ok()), is_valid, "{body}");
        }
    }
}
