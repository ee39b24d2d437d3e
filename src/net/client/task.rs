//! The only task of a connection: writes the requests, reads the responses, and matches them by
//! their correlation ids.

use std::collections::BTreeMap;
use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, OwnedSemaphorePermit, mpsc, oneshot};

use crate::client::error::ClientError;
use crate::frames::{FrameBuffer, Progress};
use crate::output::Output;
use crate::requester::Caller;
use crate::secure::{SessionOver, explained};
use crate::transport::{BoxStream, HostPort};
use ottla_protocol::codec::Part;

/// Requests wait in their queue while this much is unwritten.
const MAX_UNSENT_BYTES: usize = 1 << 20;

/// The interval at which a dropped connection checks if anybody still waits for a response.
const ABANDONED_CHECK: Duration = Duration::from_secs(1);

/// A request on its way to the task.
pub struct Outgoing {
    /// The frame, including its length.
    pub parts: Vec<Part>,
    /// The correlation id and the caller that waits for the response; none if there will be none.
    pub waiting: Option<(i32, Waiting)>,
}

/// A caller that waits for a response.
pub struct Waiting {
    /// Receives the response's frame.
    pub reply: oneshot::Sender<Bytes>,
    /// The request's slot among those in flight.
    pub slot: OwnedSemaphorePermit,
    pub version: i16,
    /// Notes the throttle time of a response for which nobody waits any more.
    pub read_abandoned: fn(&Shared, i16, Bytes),
}

/// The state shared by a connection, its task and the futures of its responses.
#[derive(Debug)]
pub struct Shared {
    /// The broker's address.
    pub address: HostPort,
    pub caller: Caller,
    end: OnceLock<ClientError>,
    hang_up: Notify,
}

impl Shared {
    /// The state of an open connection.
    pub fn new(address: HostPort, caller: Caller) -> Self {
        Self { address, caller, end: OnceLock::new(), hang_up: Notify::new() }
    }

    /// Ends the connection for this reason, unless it has already ended.
    pub fn end(&self, error: ClientError) {
        let _ = self.end.set(error);
        self.hang_up.notify_one();
    }

    /// Returns the reason why the connection has ended.
    pub fn ended(&self) -> ClientError {
        self.end.get().cloned().unwrap_or_else(|| self.closed("its task is gone"))
    }

    /// True once the connection has ended.
    pub fn is_over(&self) -> bool {
        self.end.get().is_some()
    }

    fn closed(&self, reason: impl ToString) -> ClientError {
        ClientError::Closed { address: self.address.clone(), reason: reason.to_string() }
    }

    /// The end by an error of the stream.
    fn failed(&self, error: io::Error) -> ClientError {
        match error.get_ref().and_then(|error| error.downcast_ref::<SessionOver>()) {
            Some(over) => {
                ClientError::SignedOut { address: self.address.clone(), reason: over.to_string() }
            }
            // By TLS, ends have to be announced.
            None if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.closed("the broker closed it")
            }
            None => self.closed(explained(error)),
        }
    }

    fn malformed(&self, reason: impl ToString) -> ClientError {
        ClientError::Malformed { address: self.address.clone(), reason: reason.to_string() }
    }
}

/// Runs until the connection ends, and leaves the reason for all who wait.
pub async fn run(
    stream: impl Future<Output = Result<BoxStream, ClientError>>,
    mut requests: mpsc::Receiver<Outgoing>,
    shared: std::sync::Arc<Shared>,
    max_response_bytes: usize,
) {
    let mut in_flight = BTreeMap::new();
    let error = match stream.await {
        Ok(stream) => {
            exchange(stream, &mut requests, &shared, &mut in_flight, max_response_bytes).await
        }
        Err(error) => error,
    };
    // Set before `in_flight` is dropped: callers that lose their response then look here for the
    // reason.
    shared.end(error);
}

async fn exchange(
    stream: BoxStream,
    requests: &mut mpsc::Receiver<Outgoing>,
    shared: &Shared,
    in_flight: &mut BTreeMap<i32, Waiting>,
    max_response_bytes: usize,
) -> ClientError {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut frames = FrameBuffer::new(max_response_bytes, "max_response_bytes");
    let mut output = Output::default();
    let mut is_held = true;
    loop {
        // Requests that are sent together are written together.
        tokio::select! {
            biased;
            () = shared.hang_up.notified() => return shared.closed("it was closed here"),
            request = requests.recv(), if is_held && output.len() < MAX_UNSENT_BYTES => {
                match request {
                    Some(Outgoing { parts, waiting }) => {
                        output.push_raw(parts);
                        in_flight.extend(waiting);
                        continue;
                    }
                    None => is_held = false,
                }
            }
            written = output.write_to(&mut writer), if !output.is_empty() => {
                if let Err(error) = written {
                    return shared.failed(error);
                }
            }
            received = frames.read_from(&mut reader) => match received {
                Ok(0) => return shared.closed("the broker closed it"),
                Ok(_) => {}
                Err(error) => return shared.failed(error),
            },
            () = tokio::time::sleep(ABANDONED_CHECK), if !is_held => {}
        }
        if let Err(error) = deliver(&mut frames, in_flight, shared) {
            return error;
        }
        let is_awaited = in_flight.values().any(|waiting| !waiting.reply.is_closed());
        if !is_held && output.is_empty() && !is_awaited {
            return shared.closed("it was dropped");
        }
    }
}

/// Hands out every response that has arrived completely.
fn deliver(
    frames: &mut FrameBuffer,
    in_flight: &mut BTreeMap<i32, Waiting>,
    shared: &Shared,
) -> Result<(), ClientError> {
    while let Progress::Frame(frame) =
        frames.next_frame().map_err(|error| shared.malformed(error))?
    {
        let Some(correlation_id) = frame.first_chunk::<4>() else {
            return Err(shared.malformed(format!("an answer of {} bytes", frame.len())));
        };
        let correlation_id = i32::from_be_bytes(*correlation_id);
        match in_flight.remove(&correlation_id) {
            Some(Waiting { reply, slot, version, read_abandoned }) => {
                // First, because the caller may ask at once if the connection is idle.
                drop(slot);
                // The caller may have stopped waiting. That is no way round a quota.
                if let Err(frame) = reply.send(frame)
                    && shared.caller.throttles.is_some()
                {
                    read_abandoned(shared, version, frame);
                }
            }
            None => {
                return Err(shared.malformed(format!("an answer to no request: {correlation_id}")));
            }
        }
    }
    Ok(())
}
