//! Requests by API.

use std::fmt;

use super::families::{REQUEST_ERRORS, REQUEST_SECONDS, REQUESTS, REQUESTS_WAITING};
use super::page::{Page, Value};
use crate::meters::{Phase, Requests};

pub(super) fn write_metrics(page: &mut Page<'_>, requests: &Requests) -> fmt::Result {
    let apis = requests.all();
    let name = |api: &crate::meters::requests::ApiRequests| Value::Text(api.api.name());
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
