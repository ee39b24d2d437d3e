//! Requests by API, and those that quotas hold back.

use std::fmt;

use super::families::{
    AUDIT_DROPPED, AUDIT_QUEUED, REQUEST_ERRORS, REQUEST_SECONDS, REQUESTS, REQUESTS_WAITING,
    THROTTLED_CLIENTS, THROTTLED_REQUESTS,
};
use super::page::{Page, Value};
use ottla_meters::{Phase, Requests};
use ottla_node::audit::AuditLog;
use ottla_node::security::Limits;

pub(super) fn write_metrics(page: &mut Page<'_>, requests: &Requests) -> fmt::Result {
    let apis = requests.all();
    let name = |api: &ottla_meters::requests::ApiRequests| Value::Text(api.api.name());
    let mut totals = page.family(&REQUESTS)?;
    for api in &apis {
        totals.counter(&[name(api)], api.phases[Phase::Handling as usize].count())?;
    }
    let mut errors = page.family(&REQUEST_ERRORS)?;
    for api in &apis {
        for (error, count) in &api.errors {
            errors.counter(&[name(api), Value::Text(error.name())], *count)?;
        }
    }
    let mut durations = page.family(&REQUEST_SECONDS)?;
    for api in &apis {
        for (phase, recorded) in Phase::ALL.iter().zip(&api.phases) {
            durations.histogram(&[name(api), Value::Text(phase.name())], recorded)?;
        }
    }
    let mut waiting = page.family(&REQUESTS_WAITING)?;
    for api in &apis {
        waiting.gauge(&[name(api)], api.waiting)?;
    }
    Ok(())
}

pub(super) fn write_audit(page: &mut Page<'_>, audit: Option<&AuditLog>) -> fmt::Result {
    let (queued, dropped) = audit.map(AuditLog::queued_and_dropped).unwrap_or_default();
    page.family(&AUDIT_QUEUED)?.gauge(&[], queued)?;
    page.family(&AUDIT_DROPPED)?.counter(&[], dropped)
}

pub(super) fn write_throttling(page: &mut Page<'_>, limits: Option<&Limits>) -> fmt::Result {
    let quotas = limits.map(Limits::throttling).unwrap_or_default();
    let mut requests = page.family(&THROTTLED_REQUESTS)?;
    for quota in &quotas {
        requests.counter(&[Value::Text(quota.quantity.name())], quota.requests)?;
    }
    let mut clients = page.family(&THROTTLED_CLIENTS)?;
    for quota in &quotas {
        clients.gauge(&[Value::Text(quota.quantity.name())], quota.clients)?;
    }
    Ok(())
}
