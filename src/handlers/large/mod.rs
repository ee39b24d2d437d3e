//! Responses that may be much larger than their requests.
//!
//! A handler that only describes something estimates the size of its response first ([`Describe`]).
//! A small response is built at once, and nothing here concerns it. For a large one:
//!
//! 1. The request waits, not decoded, for its turn among those of its API (`queue`).
//! 2. The handler runs on the threads for blocking work (`builder`).
//! 3. The response is compressed (`net::compressed`), and waits for room (`net::budget`). Only then
//!    is the turn over.
//!
//! A request that changes something must not wait. A large response to it is compressed and counted
//! too, but it is let in even if there is no room ([`DispatchRow::compressing`]).

mod builder;
mod queue;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;

use crate::dispatch::{Bounds, Call, DispatchRow, Handler, Outcome, decode, run};
use ottla_net::budget::{ResponseBudget, Share};
use ottla_net::compressed::compress;
use ottla_net::server::{Begins, Handled, RequestContext, ServiceResponse};
use ottla_protocol::header::RequestHeader;
use ottla_protocol::{Estimate, LARGE_RESPONSE_BYTES, Request};
use ottla_storage::{Offload, offload};
use ottla_types::Clock;

use builder::Builder;
pub(crate) use queue::Turn;
use queue::{Queue, Ticket};

/// A handler that changes nothing, and whose response grows with the state of the cluster. For a
/// large response it runs after phase one, and may be dropped half-way.
pub trait Describe: Handler {
    /// Adds the approximate size of the response. This runs on an async worker.
    fn estimate(&self, request: &Self::Request, version: i16, size: &mut Estimate);

    /// Removes what a request for a large response names more than once. Otherwise a client could
    /// ask for any multiple of what the node holds.
    fn drop_repeats(_request: &mut Self::Request) {}

    /// Handles a request whose response is large. This runs off the async workers.
    fn handle_large(
        self: Arc<Self>,
        call: Call<Self::Request>,
        _turn: Arc<Turn>,
    ) -> impl Future<Output = Outcome<<Self::Request as Request>::Response>> + Send {
        self.handle(call)
    }
}

/// Keeps the first of the items that have the same key.
pub(crate) fn keep_first<T, K: Ord>(items: &mut Vec<T>, key: impl Fn(&T) -> K) {
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(key(item)));
}

/// What the large responses of a node share.
pub struct LargeResponses {
    queue: Arc<Queue>,
    builder: Builder,
    budget: Arc<ResponseBudget>,
    threads: Arc<dyn Offload>,
}

impl LargeResponses {
    pub fn new(
        budget: Arc<ResponseBudget>,
        threads: Arc<dyn Offload>,
        clock: Arc<dyn Clock>,
    ) -> Arc<Self> {
        let builder = Builder::new(Arc::clone(&threads));
        Arc::new(Self { queue: Queue::new(clock), builder, budget, threads })
    }

    /// Builds a large response when its turn has come.
    async fn build<H: Describe>(self: Arc<Self>, waiting: Waiting<H>) -> ServiceResponse {
        let Waiting { handler, context, header, body, mut bounds, ticket } = waiting;
        let share = self.budget.share(context.connection_id);
        let turn = Arc::new(ticket.turn(H::Request::API, share).await);
        let own_turn = Arc::clone(&turn);
        let building = async move {
            if let Some(charge) = &mut bounds.charge {
                charge.begin_again();
            }
            let mut request = match decode(body, header.api_version) {
                Ok(request) => request,
                Err(closed) => return closed,
            };
            H::drop_repeats(&mut request);
            let turn = Arc::clone(&own_turn);
            let handle = move |call| handler.handle_large(call, turn);
            let answer = match run(context, header, request, bounds, handle).await {
                Handled::Now(answer) => answer,
                Handled::Later(answer, _) => answer.await,
            };
            compressed(answer, &own_turn.share)
        };
        match self.builder.run(building.boxed()).await {
            Ok(answer) => {
                turn.share.admit().await;
                answer
            }
            Err(error) => ServiceResponse::Close(format!("a response could not be built: {error}")),
        }
    }

    /// Compresses and counts a response that is built already, if it is large.
    async fn store(
        self: Arc<Self>,
        answer: ServiceResponse,
        connection_id: u64,
    ) -> ServiceResponse {
        if answer.size_bytes() <= LARGE_RESPONSE_BYTES {
            return answer;
        }
        let share = self.budget.share(connection_id);
        let storing = move || {
            let answer = compressed(answer, &share);
            share.admit_now();
            answer
        };
        let stored = offload(&*self.threads, storing).await;
        stored
            .unwrap_or_else(|error| ServiceResponse::Close(format!("a response was lost: {error}")))
    }
}

/// A request that waits for its turn.
struct Waiting<H> {
    handler: Arc<H>,
    context: Arc<RequestContext>,
    header: RequestHeader,
    body: Bytes,
    bounds: Bounds,
    ticket: Ticket,
}

impl DispatchRow {
    /// Makes a row for `handler`, whose large responses are built in turn.
    pub fn describing<H: Describe>(handler: H, large: &Arc<LargeResponses>) -> DispatchRow {
        let (handler, large) = (Arc::new(handler), Arc::clone(large));
        DispatchRow::of::<H::Request>(move |context, header, body, bounds| {
            let handler = Arc::clone(&handler);
            let handled = match small_request(&*handler, &body, header.api_version) {
                Ok(Some(request)) => {
                    let handle = move |call| handler.handle(call);
                    return run(context, header, request, bounds, handle).boxed();
                }
                Ok(None) => match large.queue.enter(body.len()) {
                    Ok(ticket) => {
                        let waiting = Waiting { handler, context, header, body, bounds, ticket };
                        Handled::Later(Arc::clone(&large).build(waiting).boxed(), Begins::InTurn)
                    }
                    Err(full) => Handled::Now(ServiceResponse::Close(full.to_string())),
                },
                Err(closed) => Handled::Now(closed),
            };
            std::future::ready(handled).boxed()
        })
    }

    /// The same row, whose large responses are compressed and counted, but never wait for room.
    pub fn compressing(mut self, large: &Arc<LargeResponses>) -> DispatchRow {
        let (run, large) = (self.run, Arc::clone(large));
        self.run = Arc::new(move |context, header, body, bounds| {
            let (id, large) = (context.connection_id, Arc::clone(&large));
            let handled = run(context, header, body, bounds);
            async move {
                match handled.await {
                    Handled::Now(answer) => Handled::Now(large.store(answer, id).await),
                    Handled::Later(answer, begins) => Handled::Later(
                        async move { large.store(answer.await, id).await }.boxed(),
                        begins,
                    ),
                }
            }
            .boxed()
        });
        self
    }
}

/// Returns the decoded request if its response is small.
fn small_request<H: Describe>(
    handler: &H,
    body: &Bytes,
    version: i16,
) -> Result<Option<H::Request>, ServiceResponse> {
    // A response repeats the names in its request.
    if body.len() > LARGE_RESPONSE_BYTES {
        return Ok(None);
    }
    let request = decode(body.clone(), version)?;
    let mut size = Estimate::default();
    handler.estimate(&request, version, &mut size);
    Ok((!size.is_large()).then_some(request))
}

/// Compresses a response, unless it has turned out to be small.
fn compressed(answer: ServiceResponse, share: &Arc<Share>) -> ServiceResponse {
    if answer.size_bytes() <= LARGE_RESPONSE_BYTES {
        return answer;
    }
    match answer {
        ServiceResponse::Frame(parts) => match compress(parts, share) {
            Ok(parts) => ServiceResponse::Frame(parts),
            Err(error) => {
                ServiceResponse::Close(format!("a response could not be compressed: {error}"))
            }
        },
        ServiceResponse::Throttled(answer, rest) => {
            ServiceResponse::Throttled(Box::new(compressed(*answer, share)), rest)
        }
        ServiceResponse::None | ServiceResponse::Close(_) => answer,
    }
}
