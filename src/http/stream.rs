//! Server-sent events. The number of streams is limited, and they end when the node stops.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{FutureExt, Stream, StreamExt};
use serde::Serialize;
use tokio::sync::OwnedSemaphorePermit;

use crate::error::{ApiError, Refused};
use crate::node::Node;
use crate::rights::UserRights;

/// The interval of keep-alive messages on an idle stream, so that both sides notice a lost
/// connection.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// How often an idle stream checks its user's rights.
const RECHECK: Duration = Duration::from_secs(2);

/// An event of a stream. It is sent as JSON without its type, because the event's name already says
/// it.
pub(super) trait StreamEvent: Serialize + Send + 'static {
    fn name(&self) -> &'static str;
}

impl StreamEvent for Refused {
    fn name(&self) -> &'static str {
        "failed"
    }
}

fn event(payload: &impl StreamEvent) -> Event {
    let name = payload.name();
    let event = Event::default().event(name);
    event.json_data(payload).unwrap_or_else(|error| {
        tracing::error!(name, %error, "an event could not be written");
        Event::default().event(name).data("null")
    })
}

impl Node {
    /// Reserves one of the limited number of streams.
    pub(super) fn stream_slot(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        Arc::clone(&self.streams).try_acquire_owned().map_err(|_| {
            ApiError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "TOO_MANY_STREAMS",
                "too many live views and exports are open on this node: close some, or ask another node",
            )
        })
    }
}

/// Responds with `events` until there are no more, the client disconnects, or the node stops. If the
/// user loses a right that the request took, `failed` is sent in place of the next event, and is the last.
pub(super) fn respond(
    node: &Node,
    rights: UserRights,
    events: impl Stream<Item = impl StreamEvent> + Send + 'static,
) -> Result<Response, ApiError> {
    let slot = node.stream_slot()?;
    let mut stopping = node.stopping.subscribe();
    let stopped = async move {
        // An error means that the node was dropped, which also counts as a stop.
        let _ = stopping.wait_for(|stopping| *stopping).await;
    };
    // The slot is held until the stream ends.
    let start = Some((events.take_until(stopped.boxed()).boxed(), rights, slot));
    let events = futures::stream::unfold(start, |state| async move {
        let (mut events, rights, slot) = state?;
        loop {
            // An idle stream is checked too: its end tells the console that the session is over.
            let payload = match tokio::time::timeout(RECHECK, events.next()).await {
                Ok(payload) => Some(payload?),
                Err(_) => None,
            };
            match (rights.current(), payload) {
                (Err(error), _) => return Some((event(&error.body()), None)),
                (Ok(_), Some(payload)) => {
                    return Some((event(&payload), Some((events, rights, slot))));
                }
                (Ok(_), None) => {}
            }
        }
    });
    let events = events.map(Ok::<Event, Infallible>).fuse();
    Ok(Sse::new(events).keep_alive(KeepAlive::new().interval(HEARTBEAT)).into_response())
}
