//! One connection of a server: reads requests and writes responses in order, until either side ends
//! it.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::{BoxFuture, OptionFuture};
use tokio::io::{ReadHalf, WriteHalf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Interval, MissedTickBehavior};

use crate::admission::{Admission, ConnectionSlot, Eviction};
use crate::client;
use crate::frames::{FrameBuffer, FrameError, Progress};
use crate::output::Output;
use crate::responses::ResponseQueue;
use crate::secure::sessions::{SaslReply, Session};
use crate::service::{Handled, RequestContext, Service, ServiceResponse};
use crate::stopwatch::Stopwatch;
use crate::transport::BoxStream;
use crate::when_woken::WhenWoken;
use ottla_meters::Requests;
use ottla_protocol::codec::Reader;
use ottla_protocol::header::{RequestHeader, decode_request_header};
use ottla_security::ANONYMOUS;
use ottla_types::watch;

/// The stage of a server or listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Connections are accepted and served.
    Running,
    /// Requests that have started are finished; no new ones start.
    Draining,
    /// Connections end at once, whatever they wait for.
    Closing,
}

/// No more is read from a client with this many pending responses.
const MAX_PENDING_RESPONSES: usize = 256;

/// No more is read from a client that has this much unsent data, and no more of its pending
/// responses begin. Each client that sends many requests and reads nothing costs this much.
const MAX_UNSENT_BYTES: usize = 256 << 10;

/// No more requests begin while this many bytes of them wait for responses that are made in turn.
/// They stay in memory until then.
const MAX_IN_TURN_REQUEST_BYTES: usize = 64 << 10;

/// A large request must advance by this much per tick, as it holds a share of the memory that
/// others wait for.
const MIN_PROGRESS_BYTES: usize = 64 << 10;

/// The longest time between two checks of a connection's progress.
const MAX_TICK: Duration = Duration::from_secs(30);

/// The maximum time for writing the last responses to a client before closing.
const FINAL_WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason why a connection ends.
#[derive(Debug, thiserror::Error)]
pub enum Ended {
    /// The bytes are not Kafka's protocol.
    #[error("{0}")]
    Frame(#[from] FrameError),
    /// A frame whose header cannot be read.
    #[error("a request's header cannot be read: {0}")]
    Header(#[from] ottla_protocol::DecodeError),
    /// The service closes it.
    #[error("{0}")]
    Closed(String),
    /// The client was silent, or did not read its responses, for too long.
    #[error("nothing moved for {0:?} (connections.max.idle.ms)")]
    Idle(Duration),
    /// The client did not pass the listener's entrance.
    #[error("{0}")]
    NotAdmitted(String),
    /// The client should have signed in again.
    #[error("its session is over: it had to re-authenticate (connections.max.reauth.ms)")]
    SessionOver,
    /// It has to make room for others.
    #[error("{0}")]
    Evicted(Eviction),
    /// The client announced a large request but sent it too slowly, while others waited for their
    /// share.
    #[error("a request of {0} bytes did not advance")]
    Stalled(usize),
    /// The peer closed it in the middle of a request.
    #[error("the peer closed it after {received} of a request's {length} bytes")]
    Truncated {
        /// The number of bytes received.
        received: usize,
        /// The length of the frame.
        length: usize,
    },
    /// The network failed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The server stops.
    #[error("the server stops")]
    ServerStops,
    /// The peer closed it between requests.
    #[error("the peer closed it")]
    ByPeer,
}

/// One connection and everything that it holds.
pub struct Connection {
    reader: ReadHalf<BoxStream>,
    writer: WriteHalf<BoxStream>,
    service: Arc<dyn Service>,
    admission: Arc<Admission>,
    context: Arc<RequestContext>,
    stage: watch::Receiver<Stage>,
    slot: ConnectionSlot,
    frames: FrameBuffer,
    /// The share that a large request waits for before more of it is read.
    share_wait: Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>>,
    /// The share that it then holds until its first phase is over.
    share: Option<OwnedSemaphorePermit>,
    /// The first phase of a request. The next request begins after it.
    phase_one: Option<BoxFuture<'static, Handled>>,
    /// The size of the request that began last.
    request_bytes: usize,
    responses: ResponseQueue,
    output: Output,
    stopwatch: Stopwatch,
    /// The client's sign-in, if the listener asks for one.
    session: Option<Session>,
    /// Ends with the throttle time of a client that is over its quota. No request begins until then.
    throttle: Option<BoxFuture<'static, ()>>,
    /// The peer has closed its side.
    read_all: bool,
    ticks: Interval,
    quiet: Duration,
    moved_bytes: usize,
}

impl Connection {
    /// Creates a connection. Its first bytes may already be in `frames`.
    #[allow(clippy::too_many_arguments)] // each is another part of it
    pub fn new(
        stream: BoxStream,
        frames: FrameBuffer,
        service: Arc<dyn Service>,
        admission: Arc<Admission>,
        context: RequestContext,
        stage: watch::Receiver<Stage>,
        slot: ConnectionSlot,
        session: Option<Session>,
    ) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        let idle = admission.limits().connections_max_idle.unwrap_or(MAX_TICK);
        let tick = (idle / 4).clamp(Duration::from_millis(1), MAX_TICK);
        let mut ticks = tokio::time::interval(tick);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        let stopwatch = admission.stopwatch(context.connection_id);
        Self {
            reader,
            writer,
            service,
            output: Output::with_large_reads(admission.large_reads.clone()),
            admission,
            context: Arc::new(context),
            stage,
            slot,
            frames,
            share_wait: None,
            share: None,
            phase_one: None,
            request_bytes: 0,
            responses: ResponseQueue::default(),
            stopwatch,
            session,
            throttle: None,
            read_all: false,
            ticks,
            quiet: Duration::ZERO,
            moved_bytes: 0,
        }
    }

    /// Serves until the connection ends, and returns the reason. A first phase that has started is
    /// always completed; pending responses are dropped.
    pub async fn run(mut self) -> Ended {
        let ended = match self.serve().await {
            Ok(ended) | Err(ended) => ended,
        };
        // They are not polled any more, and may hold what the first phase waits for.
        self.responses = ResponseQueue::default();
        let phase_one = OptionFuture::from(self.phase_one.take());
        let final_write = async {
            if matches!(ended, Ended::Closed(_) | Ended::Header(_) | Ended::Frame(_)) {
                let _ = tokio::time::timeout(FINAL_WRITE_TIMEOUT, self.write_out()).await;
            }
            // Others wait for its memory, or for its turn to read, and the first phase may still take a while.
            self.output = Output::default();
        };
        futures::future::join(phase_one, final_write).await;
        ended
    }

    async fn serve(&mut self) -> Result<Ended, Ended> {
        let mut stage_change = next_change(&self.stage);
        loop {
            self.begin_requests().await?;
            if let Some(ended) = self.finished()? {
                return Ok(ended);
            }
            let room_bytes = MAX_UNSENT_BYTES.saturating_sub(self.output.len());
            // This order handles all requests that have arrived before any response is written, so
            // that the responses leave together.
            tokio::select! {
                biased;
                handled = when(&mut self.phase_one) => {
                    self.phase_one = None;
                    self.end_phase_one(handled)?;
                }
                () = self.responses.wait(room_bytes) => {}
                share = when(&mut self.share_wait) => {
                    self.share_wait = None;
                    self.share = share;
                }
                written = self.output.write_to(&mut self.writer), if !self.output.is_empty() => {
                    let written = written?;
                    self.moved_bytes += written;
                    self.stopwatch.written(written);
                }
                received = self.frames.read_from(&mut self.reader), if self.may_read() => {
                    self.note_received(received?);
                }
                () = when(&mut self.throttle) => self.throttle = None,
                reason = self.slot.evicted() => return Err(Ended::Evicted(reason)),
                changed = &mut stage_change => {
                    self.stage.borrow_and_update();
                    stage_change = next_change(&self.stage);
                    self.note_stage(changed.is_err())?;
                }
                _ = self.ticks.tick() => self.note_tick()?,
            }
            self.stopwatch.waited();
            self.release_responses()?;
        }
    }

    /// Starts every request that has arrived completely, one after the other, as long as their
    /// first phases end at once.
    async fn begin_requests(&mut self) -> Result<(), Ended> {
        while self.may_begin() {
            let frame = match self.frames.next_frame()? {
                Progress::Frame(frame) => frame,
                Progress::Partial(length) => return self.wait_for_share(length),
                Progress::Nothing => return Ok(()),
            };
            self.request_bytes = frame.len();
            let mut reader = Reader::new(frame);
            let header = decode_request_header(&mut reader)?;
            self.stopwatch.begin(header.api_key);
            if let Some(session) = &mut self.session {
                if Session::concerns(header.api_key) {
                    let reply = session.respond(&header, reader.remaining_bytes().clone());
                    if let Some(failure) = session.take_failure() {
                        self.service.login_failed(&self.context, &failure);
                    }
                    self.respond_to_sign_in(reply)?;
                    continue;
                }
                let software = self.context.client_software.get();
                if session.is_over(software.is_some_and(|it| it.name == client::SOFTWARE_NAME)) {
                    return Err(Ended::SessionOver);
                }
            }
            let context = self.context_of(&header);
            let mut phase_one =
                self.service.handle(context, header, reader.remaining_bytes().clone());
            drop(reader);
            match futures::poll!(&mut phase_one) {
                std::task::Poll::Ready(handled) => self.end_phase_one(handled)?,
                std::task::Poll::Pending => self.phase_one = Some(phase_one),
            }
        }
        Ok(())
    }

    /// Answers a client that signs in again. If it fails, the connection ends.
    fn respond_to_sign_in(&mut self, reply: SaslReply) -> Result<(), Ended> {
        let (response, refused) = match reply {
            SaslReply::Response(parts) => (ServiceResponse::Frame(parts), None),
            SaslReply::Refused(parts, reason) => (ServiceResponse::Frame(parts), Some(reason)),
            SaslReply::Broken(reason) => return Err(Ended::Closed(reason)),
        };
        self.end_phase_one(Handled::Now(response))?;
        refused.map_or(Ok(()), |reason| Err(Ended::Closed(reason)))
    }

    fn may_begin(&self) -> bool {
        self.is_ready() && self.responses.in_turn_request_bytes() < MAX_IN_TURN_REQUEST_BYTES
    }

    fn is_ready(&self) -> bool {
        self.phase_one.is_none()
            && self.throttle.is_none()
            && self.share_wait.is_none()
            && *self.stage.borrow() == Stage::Running
            && self.responses.len() < MAX_PENDING_RESPONSES
            && self.unsent_bytes() < MAX_UNSENT_BYTES
    }

    fn may_read(&self) -> bool {
        // Nothing is built for a client that has gone, and only a read shows that it has.
        let watches_for_end = || self.is_ready() && self.frames.received().is_empty();
        (self.may_begin() || watches_for_end()) && !self.read_all
    }

    fn unsent_bytes(&self) -> usize {
        self.output.len() + self.responses.ready_bytes()
    }

    fn wait_for_share(&mut self, length: usize) -> Result<(), Ended> {
        if self.share.is_none() {
            self.share_wait = self.admission.share(length);
        }
        Ok(())
    }

    /// Returns the connection's context, which is copied only when the client changes its id.
    fn context_of(&mut self, header: &RequestHeader) -> Arc<RequestContext> {
        let client_id = header.client_id.as_deref();
        if self.context.client_id.as_deref() != client_id {
            Arc::make_mut(&mut self.context).client_id = client_id.map(str::to_owned);
        }
        Arc::clone(&self.context)
    }

    fn end_phase_one(&mut self, handled: Handled) -> Result<(), Ended> {
        self.share = None;
        if self.context.is_follower.load(Ordering::Relaxed) {
            self.stopwatch.count_for_follower();
        }
        self.stopwatch.handled(matches!(handled, Handled::Later(..)));
        match handled {
            Handled::Now(ServiceResponse::Close(reason)) => {
                self.release_responses()?;
                return Err(Ended::Closed(reason));
            }
            Handled::Now(response) => self.responses.push(response),
            Handled::Later(response, begins) => {
                self.responses.push_later(response, begins, self.request_bytes)
            }
        }
        self.release_responses()
    }

    /// Moves the ready responses, in order, to the output.
    fn release_responses(&mut self) -> Result<(), Ended> {
        while let Some(response) = self.responses.pop() {
            let before = self.output.len();
            let response = match response {
                ServiceResponse::Throttled(response, throttle_time) => {
                    self.throttle = Some(Box::pin(tokio::time::sleep(throttle_time)));
                    *response
                }
                response => response,
            };
            match response {
                ServiceResponse::Frame(parts) => self
                    .output
                    .push_frame(parts)
                    .map_err(|error| Ended::Closed(error.to_string()))?,
                ServiceResponse::None | ServiceResponse::Throttled(..) => {}
                ServiceResponse::Close(reason) => return Err(Ended::Closed(reason)),
            }
            self.stopwatch.responded(self.output.len() - before);
        }
        Ok(())
    }

    fn note_received(&mut self, received: usize) {
        self.slot.note_use();
        self.moved_bytes += received;
        self.read_all = received == 0;
    }

    /// Returns the reason to end the connection, if there is one. After the peer has closed its
    /// side, complete requests are still handled (acks=0!) and ready responses written, but pending
    /// responses are not awaited. When the server stops, requests that have started are finished.
    fn finished(&mut self) -> Result<Option<Ended>, Ended> {
        if self.phase_one.is_some() || !self.output.is_empty() {
            return Ok(None);
        }
        if *self.stage.borrow() != Stage::Running {
            return Ok(self.responses.is_empty().then_some(Ended::ServerStops));
        }
        if !self.read_all {
            return Ok(None);
        }
        if self.frames.has_frame()? {
            return Ok(None);
        }
        let received = self.frames.received().len();
        Ok(Some(match self.frames.partial()? {
            Some(length) => Ended::Truncated { received, length },
            None => Ended::ByPeer,
        }))
    }

    fn note_stage(&mut self, server_is_gone: bool) -> Result<(), Ended> {
        let closing = server_is_gone || *self.stage.borrow() == Stage::Closing;
        if closing { Err(Ended::ServerStops) } else { Ok(()) }
    }

    fn note_tick(&mut self) -> Result<(), Ended> {
        let moved = std::mem::take(&mut self.moved_bytes);
        let holds_share = self.share.is_some() && self.phase_one.is_none();
        if holds_share
            && moved < MIN_PROGRESS_BYTES
            && let Some(length) = self.frames.partial()?
        {
            return Err(Ended::Stalled(length));
        }
        let on_us = self.phase_one.is_some()
            || self.responses.is_waiting()
            || self.share_wait.is_some()
            || self.throttle.is_some();
        if moved > 0 || (on_us && self.output.is_empty()) {
            self.quiet = Duration::ZERO;
            return Ok(());
        }
        self.frames.release_memory();
        self.stopwatch.release_memory();
        self.quiet += self.ticks.period();
        match self.admission.limits().connections_max_idle {
            Some(idle) if self.quiet >= idle => Err(Ended::Idle(idle)),
            Some(_) | None => Ok(()),
        }
    }

    async fn write_out(&mut self) -> io::Result<()> {
        while !self.output.is_empty() {
            self.output.write_to(&mut self.writer).await?;
        }
        Ok(())
    }
}

/// Waits for a stage that `stage` has not seen. All connections share one list of waiters for that, so the wait must not
/// begin anew with every request.
fn next_change(stage: &watch::Receiver<Stage>) -> WhenWoken<Result<(), watch::Closed>> {
    let mut stage = stage.clone();
    WhenWoken::new(Box::pin(async move { stage.changed().await }))
}

/// Waits for the future, or for ever if there is none.
async fn when<T>(future: &mut Option<BoxFuture<'static, T>>) -> T {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

/// Returns the context of a new connection.
pub fn context(
    connection_id: u64,
    peer: SocketAddr,
    listener: Arc<str>,
    requests: Arc<Requests>,
) -> RequestContext {
    RequestContext {
        connection_id,
        peer,
        listener,
        principal: Arc::from(ANONYMOUS),
        is_delegated: false,
        has_old_acls: false,
        client_id: None,
        client_software: Arc::new(OnceLock::new()),
        requester: Arc::default(),
        lost_brokers_reported: Arc::default(),
        is_follower: Arc::default(),
        on_close: Arc::default(),
        requests,
    }
}
