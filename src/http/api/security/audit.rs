//! Reads the audit log, as its user.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, Refused};
use crate::extract::Params;
use crate::node::Node;
use crate::rights::{UserRights, on_topic};
use ottla_client::audit::{AuditPage, AuditRecord};
use ottla_metadata::topic_name::AUDIT;
use ottla_protocol::ApiKey;
use ottla_security::acl::Operation;
use ottla_security::audit::{AuditFilter, Category};
use ottla_types::{Offset, TimestampMs};

const DEFAULT_LIMIT: usize = 200;
const MAX_LIMIT: usize = 500;

/// The selection of events. A text matches what contains it, in any case.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuditParams {
    principal: Option<String>,
    /// The client's IP address.
    address: Option<String>,
    /// The API, the HTTP route, or the mechanism of a login.
    operation: Option<String>,
    resource: Option<String>,
    /// `success`, `denied`, `failure` or `unknown`.
    result: Option<String>,
    since_ms: Option<i64>,
    until_ms: Option<i64>,
    /// The `before` of the last page.
    before: Option<i64>,
    /// The maximum number of events: 200 by default, at most 500.
    limit: Option<usize>,
}

/// A page of the audit log.
#[derive(Serialize, ToSchema)]
pub(crate) struct AuditList {
    /// False if this node records nothing.
    enabled: bool,
    /// The newest first.
    events: Vec<AuditEventView>,
    /// Asks for the next page; null after the last. A page that is not full may have a next one.
    before: Option<i64>,
}

#[derive(Serialize, ToSchema)]
struct AuditEventView {
    uid: String,
    at_ms: i64,
    /// `success`, `denied`, `failure`, `unknown`, or `gap` where events may be missing.
    result: &'static str,
    principal: String,
    address: Option<String>,
    operation: String,
    action: String,
    resource_type: String,
    resource: String,
    details: String,
    /// The number of events that it stands for.
    count: u64,
    sentence: String,
    /// The event as it is stored.
    #[schema(value_type = Object)]
    ocsf: serde_json::Value,
}

impl From<AuditRecord> for AuditEventView {
    fn from(AuditRecord { stored, json, .. }: AuditRecord) -> AuditEventView {
        let event = stored.event;
        AuditEventView {
            uid: stored.uid,
            at_ms: event.at.0,
            result: if event.category == Category::Gap { "gap" } else { event.result.name() },
            count: event.count(),
            sentence: event.to_string(),
            principal: event.actor.principal,
            address: event.actor.address.map(|it| it.to_string()),
            operation: event.operation,
            action: event.action,
            resource_type: event.resource_type,
            resource: event.resource,
            details: event.details,
            ocsf: serde_json::from_str(&json).unwrap_or_default(),
        }
    }
}

/// Lists the events of the audit log, the newest first.
#[utoipa::path(
    get,
    path = "/api/v1/audit",
    tag = "security",
    params(AuditParams),
    responses((status = 200, body = AuditList), (status = "default", body = Refused))
)]
pub(crate) async fn list_audit_events(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Params(params): Params<AuditParams>,
) -> Result<Json<AuditList>, ApiError> {
    // Checked here too, since a page without records asks no leader.
    rights.check(&on_topic(Operation::Read, AUDIT))?;
    let address = params.address.map(|it| it.parse()).transpose();
    let filter = AuditFilter {
        principal: params.principal,
        address: address
            .map_err(|_| ApiError::invalid("address is a whole IP address, such as 10.0.0.7"))?,
        operation: params.operation,
        resource: params.resource,
        result: params.result.map(|it| it.parse()).transpose().map_err(ApiError::invalid)?,
        since: params.since_ms.map(TimestampMs),
        until: params.until_ms.map(TimestampMs),
    };
    node.within_quota(&rights, ApiKey::Fetch).await?;
    let client = node.client(&rights)?;
    let mut page = AuditPage::default();
    if let Some(span) = client.audit_span(&filter).await? {
        let end = params.before.map_or(span.end, |it| Offset(it).clamp(Offset::ZERO, span.end));
        let limit = params.limit.unwrap_or(DEFAULT_LIMIT).clamp(1, MAX_LIMIT);
        page = client.audit_page(span.start..end, &filter, limit, &node.reading).await?;
    }
    Ok(Json(AuditList {
        enabled: node.live.started_with().audit.is_enabled,
        events: page.records.into_iter().map(Into::into).collect(),
        before: page.before.map(|it| it.0),
    }))
}
