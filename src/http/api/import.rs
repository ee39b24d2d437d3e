//! Imports an export into a topic.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::BytesRejection;
use axum::http::StatusCode;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, Refused};
use crate::extract::{Named, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::import::{Import, ImportOptions, TopicRules};
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;
use ottla_storage::offload;
use ottla_types::{ErrorCode, TopicName};

/// The largest file. It stays in memory until its records are written.
pub(super) const MAX_FILE_BYTES: usize = 8 << 20;
const MAX_RECORDS: usize = 50_000;

/// How the records are written.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportParams {
    /// True to choose partitions by the keys. By default each record keeps its partition.
    #[serde(default)]
    by_key: bool,
    /// True to give records the time of now. By default they keep their timestamps.
    #[serde(default)]
    new_timestamps: bool,
    /// True to only check the file.
    #[serde(default)]
    dry_run: bool,
}

/// The result of an import.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Imported {
    /// The records that were written; in a dry run, that would be.
    records: usize,
    /// The records of aborted and open transactions, which are left out.
    skipped: usize,
    /// Set if the topic's retention may delete records soon, or if their schemas are unknown.
    warning: Option<String>,
}

/// Imports records from an export, with their keys, headers and timestamps.
///
/// The body is the file, of at most 8 MiB and 50,000 records. Nothing is written if a line is invalid.
#[utoipa::path(
    post,
    path = "/api/v1/topics/{name}/import",
    tag = "messages",
    params(("X-Ottla-Console" = String, Header), ("name" = String, Path), ImportParams),
    request_body(content((String = "application/jsonl"), (String = "text/csv"))),
    responses((status = 200, body = Imported), (status = "default", body = Refused))
)]
pub(super) async fn import(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Named(name): Named<String>,
    Params(params): Params<ImportParams>,
    file: Result<Bytes, BytesRejection>,
) -> Result<Json<Imported>, ApiError> {
    let rights = rights.with(on_topic(Operation::Write, &name))?;
    let file = file.map_err(|rejection| match rejection.status() {
        status @ StatusCode::PAYLOAD_TOO_LARGE => ApiError::new(
            status,
            "MESSAGE_TOO_LARGE",
            "the file has more than 8 MiB; 'ottla import' takes any size",
        ),
        _ => ApiError::invalid(rejection.body_text()),
    })?;
    node.known_topic(&rights, &name)?;
    let options = ImportOptions {
        is_by_key: params.by_key,
        has_new_timestamps: params.new_timestamps,
        max_records: MAX_RECORDS,
    };
    node.within_quota(&rights, ApiKey::Produce).await?;
    let _memory = node.memory.scan(&rights).await?;
    let (cluster, topic) = (node.client(&rights)?, TopicName::new(&name));
    let rules = TopicRules::of(&cluster, &topic, &node.writing, node.schemas_for(&rights)).await?;
    let read = offload(&*node.schemas.offload(), move || Import::read(&file, options, rules)).await;
    let read =
        read.map_err(|error| ApiError::kafka(ErrorCode::UnknownServerError, error.to_string()))?;
    let import =
        read.map_err(|fault| ApiError::invalid(format!("nothing was imported: {fault}")))?;
    let warning = import.warning.clone();
    let imported = Imported { records: import.record_count(), skipped: import.skipped, warning };
    if !params.dry_run {
        import.write(cluster, &node.writing, &topic).await.map_err(|incomplete| {
            let message = incomplete.to_string();
            ApiError { message, ..incomplete.failure.into() }
        })?;
    }
    Ok(Json(imported))
}
