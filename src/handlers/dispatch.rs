//! Takes a request from its decoded header to the handler of its API, and the response back to
//! bytes.

use std::future::Future;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::guards::{Complete, Guarded, Verdict};
use ottla_meters::Requests;
use ottla_net::requester::Requester;
use ottla_net::server::{Begins, Handled, RequestContext, ServiceResponse};
use ottla_node::security::Rights;
use ottla_node::security::limits::Charge;
use ottla_protocol::codec::{EncodeError, EncodedElements, Message, Reader, Writer};
use ottla_protocol::header::{RequestHeader, encode_response_header};
use ottla_protocol::{ApiKey, Request};
use ottla_types::ErrorCode;

/// One decoded request, with its origin.
pub struct Call<R> {
    /// The client, and the connection that the request came by.
    pub context: Arc<RequestContext>,
    /// The version of the request and of its response.
    pub version: i16,
    pub request: R,
    /// What the client may do; none if access is not restricted.
    pub rights: Option<Rights>,
}

/// The result of a handler's first phase.
pub enum Outcome<R> {
    /// The response.
    Now(R),
    /// The response, whose first array begins with these elements.
    Encoded(R, EncodedElements),
    /// The response, once this future has it. It is dropped with the connection.
    Later(BoxFuture<'static, R>, Begins),
    /// No response: acks=0.
    Silence,
    /// The connection is closed, for this reason.
    Close(String),
}

impl<R: Send + 'static> Outcome<R> {
    /// Answers once `response` is ready.
    pub fn later(response: impl Future<Output = R> + Send + 'static) -> Outcome<R> {
        Outcome::Later(response.boxed(), Begins::Soon)
    }

    /// The same for a response that may be much larger than its request. It begins once all answers
    /// before it on the connection are ready, so that a client cannot have many in memory.
    pub fn in_turn(response: impl Future<Output = R> + Send + 'static) -> Outcome<R> {
        Outcome::Later(response.boxed(), Begins::InTurn)
    }
}

/// The handler of one API. While `handle` runs, the connection's next request waits: that is phase
/// one, in which order matters. Long waits belong in [`Outcome::Later`].
pub trait Handler: Send + Sync + 'static {
    /// The message that this handler answers.
    type Request: Guarded + Send;

    /// Phase one.
    fn handle(
        self: Arc<Self>,
        call: Call<Self::Request>,
    ) -> impl Future<Output = Outcome<<Self::Request as Request>::Response>> + Send;
}

/// What a client may do and use.
#[derive(Default)]
pub struct Bounds {
    /// None if access is not restricted.
    pub rights: Option<Rights>,
    /// None if there are no quotas.
    pub charge: Option<Charge>,
}

type Run = dyn Fn(Arc<RequestContext>, RequestHeader, Bytes, Bounds) -> BoxFuture<'static, Handled>
    + Send
    + Sync;

/// One row of the dispatch table.
pub struct DispatchRow {
    pub api: ApiKey,
    /// The versions that ApiVersions lists.
    pub advertised: RangeInclusive<i16>,
    pub(super) run: Arc<Run>,
}

impl DispatchRow {
    /// Makes a row for `handler`, advertised in all versions that its request knows.
    pub fn new<H: Handler>(handler: H) -> DispatchRow {
        DispatchRow::shared(Arc::new(handler))
    }

    /// As [`DispatchRow::new`], for a handler that is also used elsewhere.
    pub fn shared<H: Handler>(handler: Arc<H>) -> DispatchRow {
        DispatchRow::of::<H::Request>(move |context, header, body, bounds| {
            match decode(body, header.api_version) {
                Ok(request) => {
                    let handler = Arc::clone(&handler);
                    run(context, header, request, bounds, move |call| handler.handle(call)).boxed()
                }
                Err(closed) => std::future::ready(Handled::Now(closed)).boxed(),
            }
        })
    }

    /// Makes a row that hands the requests of type `R` to `run`.
    pub(super) fn of<R: Request>(
        run: impl Fn(Arc<RequestContext>, RequestHeader, Bytes, Bounds) -> BoxFuture<'static, Handled>
        + Send
        + Sync
        + 'static,
    ) -> DispatchRow {
        DispatchRow { api: R::API, advertised: R::VERSIONS, run: Arc::new(run) }
    }

    /// The same row, advertised from version `minimum`.
    pub fn advertised_from(mut self, minimum: i16) -> DispatchRow {
        self.advertised = minimum..=*self.advertised.end();
        self
    }

    /// Hands a request to the handler, as far as its client may go.
    pub fn run(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
        bounds: Bounds,
    ) -> BoxFuture<'static, Handled> {
        (self.run)(context, header, body, bounds)
    }
}

/// Reads a request, or returns the answer that closes its connection.
pub(super) fn decode<R: Request>(body: Bytes, version: i16) -> Result<R, ServiceResponse> {
    R::decode(&mut Reader::new(body), version).map_err(|error| {
        let api = R::API;
        ServiceResponse::Close(format!(
            "a {api:?} request of version {version} cannot be read: {error}"
        ))
    })
}

/// Takes a request through its guard to `handle`.
pub(super) async fn run<R: Guarded, F: Future<Output = Outcome<R::Response>>>(
    context: Arc<RequestContext>,
    header: RequestHeader,
    mut request: R,
    bounds: Bounds,
    handle: impl FnOnce(Call<R>) -> F,
) -> Handled {
    let version = header.api_version;
    let Bounds { rights, charge } = bounds;
    let charge = charge.filter(|_| !request.is_exempt_from_quotas(version, rights.as_ref()));
    let mut responder = Responder {
        api: R::API,
        requests: Arc::clone(&context.requests),
        version,
        correlation_id: header.correlation_id,
        encoded: None,
        charge,
        worked: Duration::ZERO,
        mutes: !matches!(context.requester.get(), Some(Requester::User { .. })),
    };
    let guarded = rights.as_ref().map(|rights| request.guard(version, rights));
    let spent = responder.charge.as_ref().map(|charge| request.spend(version, charge));
    let mut amendments = Vec::new();
    for verdict in guarded.into_iter().chain(spent) {
        match verdict {
            Verdict::Pass => {}
            Verdict::Amend(complete) => amendments.push(complete),
            Verdict::Refuse(response) => {
                return Handled::Now(responder.respond(response, amendments));
            }
            Verdict::Close(reason) => return Handled::Now(ServiceResponse::Close(reason)),
        }
    }
    let outcome = handle(Call { context, version, request, rights }).await;
    responder.worked = responder.charge.as_ref().map_or(Duration::ZERO, Charge::worked);
    match outcome {
        Outcome::Now(response) => Handled::Now(responder.respond(response, amendments)),
        Outcome::Encoded(response, elements) => {
            responder.encoded = Some(elements);
            Handled::Now(responder.respond(response, amendments))
        }
        Outcome::Later(response, begins) => Handled::Later(
            async move { responder.respond(response.await, amendments) }.boxed(),
            begins,
        ),
        Outcome::Silence => Handled::Now(responder.silence()),
        Outcome::Close(reason) => Handled::Now(ServiceResponse::Close(reason)),
    }
}

/// A response of any API. With it most of [`Responder`] is compiled once, and not for each API.
trait Body {
    fn write(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// Turns into a response with only this error. False if the API has none.
    fn fail_with(&mut self, error: ErrorCode) -> bool;
}

impl<M: Message> Body for M {
    fn write(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.encode(writer, version)
    }

    fn fail_with(&mut self, error: ErrorCode) -> bool {
        M::failure(error.code()).map(|failure| *self = failure).is_some()
    }
}

/// Completes a response, encodes it with its header, counts its errors, and charges the client.
struct Responder {
    api: ApiKey,
    requests: Arc<Requests>,
    version: i16,
    correlation_id: i32,
    encoded: Option<EncodedElements>,
    charge: Option<Charge>,
    /// How long the client is throttled for the work on its request.
    worked: Duration,
    /// False if a node holds its user back, and only needs to know the throttle time.
    mutes: bool,
}

impl Responder {
    fn respond<M: Message>(self, mut response: M, amendments: Vec<Complete<M>>) -> ServiceResponse {
        amendments.into_iter().for_each(|complete| complete(&mut response));
        self.send(&mut response)
    }

    fn send(mut self, response: &mut dyn Body) -> ServiceResponse {
        let encoded = self.encode(response, Duration::ZERO);
        let writer = match encoded.or_else(|error| self.fail(response, &error)) {
            Ok(writer) => writer,
            Err(reason) => return ServiceResponse::Close(reason),
        };
        for (code, times) in writer.errors() {
            self.requests.note_error(self.api, *code, *times);
        }
        let throttle_time = self.charge(writer.len());
        if throttle_time.is_zero() {
            return ServiceResponse::Frame(writer.into_parts());
        }
        match self.encode(response, throttle_time) {
            Ok(throttled) if !self.mutes => ServiceResponse::Frame(throttled.into_parts()),
            Ok(throttled) => ServiceResponse::Throttled(
                Box::new(ServiceResponse::Frame(throttled.into_parts())),
                throttle_time,
            ),
            Err(error) => ServiceResponse::Close(error.to_string()),
        }
    }

    /// Answers with an error instead of a response that cannot be encoded. A client whose connection is closed
    /// sends its request again, and so would repeat a change that was made.
    fn fail(&mut self, response: &mut dyn Body, error: &EncodeError) -> Result<Writer, String> {
        self.encoded = None;
        let (api, version) = (self.api, self.version);
        tracing::error!(?api, version, %error, "a response could not be encoded");
        let has_failure = response.fail_with(ErrorCode::UnknownServerError);
        has_failure
            .then(|| self.encode(response, Duration::ZERO).ok())
            .flatten()
            // Without its error, which some versions leave out, it would say that all is well.
            .filter(|writer| !writer.errors().is_empty())
            .ok_or_else(|| format!("the {api:?} response of version {version} cannot be encoded"))
    }

    fn silence(&self) -> ServiceResponse {
        match self.charge(0) {
            Duration::ZERO => ServiceResponse::None,
            throttle_time => {
                ServiceResponse::Throttled(Box::new(ServiceResponse::None), throttle_time)
            }
        }
    }

    fn charge(&self, response_bytes: usize) -> Duration {
        let charge = self.charge.as_ref();
        charge.map_or(Duration::ZERO, |charge| charge.answered(response_bytes, self.worked))
    }

    /// Encodes a response with its `throttle_time_ms`.
    fn encode(&self, response: &dyn Body, throttle_time: Duration) -> Result<Writer, EncodeError> {
        let mut writer = Writer::throttling(throttle_time);
        encode_response_header(self.api, self.version, self.correlation_id, &mut writer);
        if let Some(elements) = &self.encoded {
            writer.begin_next_array_with(elements.clone());
        }
        response.write(&mut writer, self.version)?;
        Ok(writer)
    }
}
