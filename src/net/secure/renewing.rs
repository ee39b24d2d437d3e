//! A client's connection that signs in again before its session ends (KIP-368). Whoever uses it need
//! not know.
//!
//! The server ends a session's connection only when another request comes. So the sign-in begins with
//! the first request that is sent once it is due. That request waits, and the responses to earlier
//! ones are delivered meanwhile.

use std::future::Future;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

use crate::secure::boundary::Boundary;
use crate::secure::sign_in::{Passing, sign_in_again};
use crate::transport::BoxStream;
use ottla_security::sasl::client::Credential;
use ottla_types::Random;

/// The parts of a session, in percent, after which the next sign-in is due. Each time another one is
/// drawn, so that not all connections sign in at once. The rest is for slow networks.
const DUE_AFTER_PERCENT: u64 = 75;
const DUE_SPREAD_PERCENT: u64 = 10;

/// The connection ended since its client is not signed in any more. That says nothing against the
/// server: it lives.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the session has ended: {0}")]
pub struct SessionOver(String);

/// Finds the credential for the next sign-in.
pub type Renewal = Arc<dyn Fn() -> BoxFuture<'static, io::Result<Credential>> + Send + Sync>;

/// A connection whose client has signed in.
pub struct Renewing {
    state: State,
    session: Option<Session>,
    renewal: Renewal,
    random: Arc<dyn Random>,
    sent: Boundary,
    received: Boundary,
    passing: Arc<Passing>,
    wakers: Arc<Wakers>,
}

enum State {
    Open(BoxStream),
    SigningIn(BoxFuture<'static, io::Result<(BoxStream, Option<Duration>)>>),
    Over(SessionOver),
    Failed(io::ErrorKind, String),
}

/// The times of one session.
struct Session {
    due: Pin<Box<Sleep>>,
    end: Pin<Box<Sleep>>,
}

impl Session {
    fn new(lasts: Duration, random: &dyn Random) -> Self {
        let percent = DUE_AFTER_PERCENT + random.below(DUE_SPREAD_PERCENT);
        let due = lasts.mul_f64(percent as f64 / 100.0);
        Self { due: Box::pin(tokio::time::sleep(due)), end: Box::pin(tokio::time::sleep(lasts)) }
    }
}

/// Reader and writer may be different tasks, and each of them moves a sign-in on.
#[derive(Default)]
struct Wakers {
    reader: AtomicWaker,
    writer: AtomicWaker,
}

impl Wake for Wakers {
    fn wake(self: Arc<Self>) {
        self.reader.wake();
        self.writer.wake();
    }
}

impl Renewing {
    /// Takes a connection whose client has just signed in, for a session of that length.
    pub fn new(
        stream: BoxStream,
        lasts: Duration,
        renewal: Renewal,
        random: Arc<dyn Random>,
    ) -> Self {
        Self {
            state: State::Open(stream),
            session: Some(Session::new(lasts, &*random)),
            renewal,
            random,
            sent: Boundary::default(),
            received: Boundary::default(),
            passing: Arc::default(),
            wakers: Arc::default(),
        }
    }

    fn is_due(&mut self, context: &mut Context<'_>) -> bool {
        let session = self.session.as_mut();
        session.is_some_and(|session| session.due.as_mut().poll(context).is_ready())
    }

    fn begin_to_sign_in(&mut self) {
        let gone = State::Failed(io::ErrorKind::NotConnected, String::new());
        let mut stream = match std::mem::replace(&mut self.state, gone) {
            State::Open(stream) => stream,
            other => {
                self.state = other;
                return;
            }
        };
        let (renewal, random) = (Arc::clone(&self.renewal), Arc::clone(&self.random));
        let (passing, received) = (Arc::clone(&self.passing), self.received);
        self.state = State::SigningIn(Box::pin(async move {
            let credential = renewal().await?;
            let lasts =
                sign_in_again(&mut stream, &credential, &*random, received, &passing).await?;
            Ok((stream, lasts))
        }));
    }

    /// Moves a sign-in on, if there is one.
    fn poll_signed_in(&mut self) -> Poll<()> {
        let State::SigningIn(signing_in) = &mut self.state else { return Poll::Ready(()) };
        let waker = Waker::from(Arc::clone(&self.wakers));
        let done = ready!(signing_in.as_mut().poll(&mut Context::from_waker(&waker)));
        self.received = Boundary::default();
        self.state = match done {
            Ok((stream, lasts)) => {
                self.session = lasts.map(|lasts| Session::new(lasts, &*self.random));
                State::Open(stream)
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                State::Over(SessionOver(error.to_string()))
            }
            Err(error) => State::Failed(error.kind(), error.to_string()),
        };
        waker.wake();
        Poll::Ready(())
    }

    /// As [`Self::poll_signed_in`], for the writer, who may read on the way what is for the reader.
    fn poll_writable(&mut self, context: &Context<'_>) -> Poll<()> {
        self.wakers.writer.register(context.waker());
        let signed_in = self.poll_signed_in();
        if signed_in.is_pending() && !self.passing.is_empty() {
            self.wakers.reader.wake();
        }
        signed_in
    }

    fn stream(&mut self) -> io::Result<&mut BoxStream> {
        match &mut self.state {
            State::Open(stream) => Ok(stream),
            State::SigningIn(_) => Err(io::ErrorKind::WouldBlock.into()),
            State::Over(over) => Err(io::Error::other(over.clone())),
            State::Failed(kind, reason) => Err(io::Error::new(*kind, reason.clone())),
        }
    }

    /// Returns the reason for the connection's end, if that may be the end of the session.
    fn session_over(&mut self, context: &mut Context<'_>) -> Option<io::Error> {
        let session = self.session.as_mut()?;
        let is_over = session.end.as_mut().poll(context).is_ready();
        let reason = || SessionOver("a request was too slow".to_owned());
        is_over.then(|| io::Error::other(reason()))
    }
}

impl AsyncRead for Renewing {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.wakers.reader.register(context.waker());
        let signed_in = this.poll_signed_in();
        if this.passing.take(buffer) {
            return Poll::Ready(Ok(()));
        }
        ready!(signed_in);
        let before = buffer.filled().len();
        let read = ready!(Pin::new(this.stream()?).poll_read(context, buffer));
        let new = buffer.filled().get(before..).unwrap_or_default();
        let has_ended = read.is_err() || (new.is_empty() && buffer.remaining() > 0);
        this.received.pass(new);
        if has_ended && let Some(over) = this.session_over(context) {
            return Poll::Ready(Err(over));
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Renewing {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        ready!(this.poll_writable(context));
        let is_due = this.is_due(context);
        if is_due && this.sent.is_between_frames() {
            this.begin_to_sign_in();
            ready!(this.poll_writable(context));
        }
        // The frame that has begun is sent first.
        let first = slices.iter().find(|slice| !slice.is_empty());
        let rest = match first {
            Some(first) if is_due && !this.sent.is_between_frames() => {
                first.get(..this.sent.bytes_left().min(first.len()))
            }
            _ => None,
        };
        let stream = Pin::new(this.stream()?);
        let written = match rest {
            Some(rest) => ready!(stream.poll_write(context, rest))?,
            None => ready!(stream.poll_write_vectored(context, slices))?,
        };
        let mut left = written;
        for slice in slices {
            let passed = left.min(slice.len());
            this.sent.pass(slice.get(..passed).unwrap_or_default());
            left -= passed;
        }
        if this.sent.is_foreign() {
            this.session = None;
        }
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        match &self.state {
            State::Open(stream) => stream.is_write_vectored(),
            State::SigningIn(_) | State::Over(_) | State::Failed(..) => true,
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_writable(context));
        Pin::new(self.stream()?).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_writable(context));
        Pin::new(self.stream()?).poll_shutdown(context)
    }
}
