//! The client's side of SASL, on a new connection (KIP-152) and amid other requests (KIP-368).

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadBuf};

use crate::secure::boundary::Boundary;
use crate::transport::BoxStream;
use ottla_protocol::Request;
use ottla_protocol::codec::{Message, Part, Reader};
use ottla_protocol::header::{decode_response_header, encode_request};
use ottla_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_security::sasl::client::{ClientExchange, Credential};
use ottla_types::{ErrorCode, Random};

const CLIENT_ID: &str = "ottla";
/// Both requests are sent in a version that every broker since Kafka 2.2 knows.
const VERSION: i16 = 1;
/// Far more than any response to a sign-in.
const MAX_RESPONSE_BYTES: u32 = 1 << 20;
/// The size of a correlation id.
const ID_BYTES: u32 = 4;

/// The correlation id of all requests of a sign-in. No other request has a negative one.
const CORRELATION_ID: i32 = -1;
/// No more is read ahead for a reader that does not take it.
const MAX_PASSING_BYTES: usize = 1 << 20;
const CHUNK_BYTES: usize = 64 << 10;

/// Responses to other requests that arrive amid a sign-in, as they came.
#[derive(Debug, Default)]
pub struct Passing(Mutex<BytesMut>);

impl Passing {
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Moves as much as there is room for. Returns false if there is nothing.
    pub fn take(&self, buffer: &mut ReadBuf<'_>) -> bool {
        let mut waiting = self.0.lock();
        let taken = waiting.len().min(buffer.remaining());
        buffer.put_slice(&waiting.split_to(taken));
        taken > 0
    }

    fn push(&self, bytes: &[u8]) {
        self.0.lock().extend_from_slice(bytes);
    }

    /// Waits until the reader has taken some, if much is here. The reader asks again then.
    async fn room(&self) {
        let has_room = |_: &mut Context<'_>| match self.0.lock().len() < MAX_PASSING_BYTES {
            true => Poll::Ready(()),
            false => Poll::Pending,
        };
        poll_fn(has_room).await;
    }

    /// Moves the next bytes of the stream here.
    async fn pass(&self, stream: &mut BoxStream, mut length: usize) -> io::Result<()> {
        let mut chunk = vec![0; length.min(CHUNK_BYTES)];
        while length > 0 {
            self.room().await;
            let most = length.min(chunk.len());
            let read = stream.read(&mut chunk[..most]).await?;
            if read == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.push(&chunk[..read]);
            length -= read;
        }
        Ok(())
    }
}

/// Signs in on a new connection. Returns the length of the session, if it has an end.
///
/// # Errors
/// `PermissionDenied` with the server's sentence if it does not let the user in.
pub async fn sign_in(
    stream: &mut BoxStream,
    credential: &Credential,
    random: &dyn Random,
) -> io::Result<Option<Duration>> {
    exchange(&mut SaslConnection { stream, passing: None }, credential, random).await
}

/// Signs in again on a connection that has been received up to `received`. Responses to other
/// requests go to `passing`.
///
/// # Errors
/// As [`sign_in`].
pub async fn sign_in_again(
    stream: &mut BoxStream,
    credential: &Credential,
    random: &dyn Random,
    mut received: Boundary,
    passing: &Passing,
) -> io::Result<Option<Duration>> {
    while !received.is_between_frames() {
        passing.room().await;
        let length = received.bytes_left();
        let mut bytes = vec![0; length.min(CHUNK_BYTES)];
        let read = stream.read(&mut bytes).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        received.pass(&bytes[..read]);
        passing.push(&bytes[..read]);
    }
    exchange(&mut SaslConnection { stream, passing: Some(passing) }, credential, random).await
}

async fn exchange(
    connection: &mut SaslConnection<'_>,
    credential: &Credential,
    random: &dyn Random,
) -> io::Result<Option<Duration>> {
    let mechanism = credential.mechanism();
    let request = SaslHandshakeRequest { mechanism: mechanism.name().into() };
    let handshake = connection.call(&request).await.map_err(|error| match error.kind() {
        kind @ io::ErrorKind::UnexpectedEof => {
            io::Error::new(kind, "it closed the connection before SASL: does its listener use TLS?")
        }
        _ => error,
    })?;
    if handshake.error_code != 0 {
        if handshake.mechanisms.is_empty() {
            return Err(denied(
                "its listener has no SASL: check the port and the security protocol".to_owned(),
            ));
        }
        let has: Vec<&str> = handshake.mechanisms.iter().map(|name| &**name).collect();
        let has = has.join(", ");
        let name = mechanism.name();
        return Err(denied(format!("it does not take {name}, only {has}: check sasl.mechanism")));
    }
    let nonce = format!("{:016x}{:016x}", random.bits(), random.bits());
    let (mut exchange, mut message) = ClientExchange::begin(credential, &nonce);
    loop {
        let request = SaslAuthenticateRequest { auth_bytes: message.into() };
        let response = connection.call(&request).await?;
        if response.error_code != 0 {
            let name =
                ErrorCode::from_code(response.error_code).map_or("an error", ErrorCode::name);
            let reason =
                response.error_message.map_or_else(|| name.to_owned(), |it| it.to_string());
            return Err(denied(reason));
        }
        message = exchange.answer(&response.auth_bytes).map_err(denied)?;
        if message.is_empty() {
            let lasts_ms = u64::try_from(response.session_lifetime_ms).unwrap_or(0);
            return Ok((lasts_ms > 0).then(|| Duration::from_millis(lasts_ms)));
        }
    }
}

fn denied(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

/// A connection during a sign-in.
struct SaslConnection<'a> {
    stream: &'a mut BoxStream,
    /// Takes the responses to other requests, if there may be any.
    passing: Option<&'a Passing>,
}

impl SaslConnection<'_> {
    async fn call<R: Request>(&mut self, request: &R) -> io::Result<R::Response> {
        let parts = encode_request(VERSION, CORRELATION_ID, Some(CLIENT_ID), request);
        self.stream.write_all(&Part::join(&parts.map_err(io::Error::other)?)).await?;
        self.stream.flush().await?;
        let mut reader = Reader::new(self.read_response().await?);
        decode_response_header(R::API, VERSION, &mut reader)
            .and_then(|_| R::Response::decode(&mut reader, VERSION))
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
    }

    /// Returns the next frame that answers the sign-in.
    async fn read_response(&mut self) -> io::Result<Bytes> {
        loop {
            let length = self.stream.read_u32().await?;
            let mut frame = vec![0; length.min(ID_BYTES) as usize];
            self.stream.read_exact(&mut frame).await?;
            let rest = length.saturating_sub(ID_BYTES) as usize;
            if let Some(passing) = self.passing
                && frame != CORRELATION_ID.to_be_bytes()
            {
                passing.push(&[&length.to_be_bytes()[..], &frame].concat());
                passing.pass(self.stream, rest).await?;
                continue;
            }
            if length > MAX_RESPONSE_BYTES {
                let reason = format!(
                    "what answers there does not speak Kafka's protocol with SASL (a frame of {length} \
                     bytes)"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
            }
            frame.resize(length as usize, 0);
            self.stream.read_exact(&mut frame[ID_BYTES.min(length) as usize..]).await?;
            return Ok(frame.into());
        }
    }
}
