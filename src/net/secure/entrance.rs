//! The entrance that a client passes before its first request is handled: TLS, then its sign-in.
//!
//! A listener of the quorum is passed in the same way, before the nodes there speak their own
//! protocol.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::{Bytes, BytesMut};
use rustls::AlertDescription;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::connection::Ended;
use crate::frames::{FrameBuffer, FrameError, Progress};
use crate::output::Output;
use crate::rewound::Rewound;
use crate::secure::sessions::{SaslGate, SaslReply, Session};
use crate::secure::tls::ServerTls;
use crate::secure::trust::fault;
use crate::service::{Handled, LoginFailure, RequestContext, Service, ServiceResponse};
use crate::transport::BoxStream;
use ottla_protocol::codec::{Part, Reader};
use ottla_protocol::header::{RequestHeader, decode_request_header};
use ottla_protocol::{ApiKey, DecodeError};
use ottla_security::ANONYMOUS;

/// The longest message of a client that has not signed in, as in Kafka.
const MAX_MESSAGE_BYTES: usize = 524_288;
const LIMIT: &str = "sasl.server.max.receive.size";

/// A client that was not let in waits so long for the news: guessing takes time.
const REFUSAL_DELAY: Duration = Duration::from_millis(100);
/// Then it has this time to read them. Some clients drop the news if the connection ends with them.
const READING_TIME: Duration = Duration::from_secs(1);

/// How a listener lets clients in. The default lets in everybody.
#[derive(Clone, Default)]
pub struct Entrance {
    pub tls: Option<Arc<ServerTls>>,
    pub sasl: Option<Arc<SaslGate>>,
}

/// A listener's entrance, which can be changed while the listener is open.
pub type SharedEntrance = Arc<ArcSwap<Entrance>>;

/// A client that was let in.
pub struct AdmittedClient {
    pub stream: BoxStream,
    /// As Kafka writes it: `User:ada`.
    pub principal: Arc<str>,
    /// The sign-in, which the client may have to repeat.
    pub session: Option<Session>,
}

/// The reason why a client was not let in.
#[derive(Debug, thiserror::Error)]
pub enum EntranceRefusal {
    #[error("{}", explain(.0))]
    Tls(io::Error),
    #[error("no user can be made of its certificate: {0}")]
    Unmapped(String),
    #[error("{0}")]
    Refused(String),
    #[error("it has not authenticated: its first request was {0}, so check its security.protocol")]
    TooSoon(String),
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("a request's header cannot be read: {0}")]
    Header(#[from] DecodeError),
    #[error("it left: {0}")]
    Left(#[from] io::Error),
    #[error("it left without a word")]
    Silent,
}

/// Says why, if a TLS handshake has failed for the client's certificate.
pub fn refused_certificate(error: &io::Error) -> Option<String> {
    use rustls::Error::{InvalidCertificate, NoCertificatesPresented};
    let cause = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    matches!(cause, InvalidCertificate(_) | NoCertificatesPresented).then(|| explain(error))
}

fn explain(error: &io::Error) -> String {
    let cause = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    match cause {
        Some(rustls::Error::InvalidMessage(_)) => {
            "it speaks no TLS, and this listener does: check its security.protocol".to_owned()
        }
        Some(rustls::Error::NoCertificatesPresented) => {
            "it shows no certificate, and ssl.client.auth asks for one".to_owned()
        }
        Some(rustls::Error::InvalidCertificate(why)) => fault(why),
        Some(rustls::Error::AlertReceived(alert)) => {
            let question = match alert {
                AlertDescription::CertificateExpired => "has this node's certificate expired?",
                AlertDescription::UnknownCA => "does it trust the CA of this node's certificate?",
                _ => {
                    "is this node's certificate valid, trusted by it, and for the host to which it \
                     connects?"
                }
            };
            format!("it does not go on with TLS ({alert:?}): {question}")
        }
        // Python's asyncio sends no alert.
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            "it left before TLS was set up: did it time out, or does it not trust this node's certificate?".to_owned()
        }
        _ => format!("TLS failed: {error}"),
    }
}

impl From<EntranceRefusal> for Ended {
    fn from(refusal: EntranceRefusal) -> Ended {
        match refusal {
            // Whoever checks that the port is open leaves so, every few seconds.
            EntranceRefusal::Silent => Ended::ByPeer,
            refusal => Ended::NotAdmitted(refusal.to_string()),
        }
    }
}

impl Entrance {
    /// True if everybody is let in.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.sasl.is_none()
    }

    /// Lets a client in. `context` is that of its connection, and `service` tells it the versions of
    /// the APIs.
    ///
    /// # Errors
    /// The reason why it is not let in.
    pub async fn admit(
        &self,
        stream: BoxStream,
        context: &RequestContext,
        service: &dyn Service,
    ) -> Result<AdmittedClient, EntranceRefusal> {
        let stream = first_bytes(stream).await?;
        let (mut stream, subject) = match &self.tls {
            None => (stream, None),
            Some(tls) => {
                let failed = |refusal: &EntranceRefusal| {
                    let reason = refusal.to_string();
                    let failure =
                        LoginFailure { user: None, mechanism: "TLS", client_id: None, reason };
                    service.login_failed(context, &failure);
                };
                let accepted = tls.accept(stream).await.map_err(EntranceRefusal::Tls);
                // A client that only leaves has not tried to log in.
                let accepted = accepted.inspect_err(|refusal| match refusal {
                    EntranceRefusal::Tls(error)
                        if error.get_ref().is_none_or(|it| !it.is::<rustls::Error>()) => {}
                    refusal => failed(refusal),
                })?;
                let rules = tls.mapping_rules();
                let name = accepted.subject.map(|subject| rules.name(&subject)).transpose();
                let name = name.map_err(|error| EntranceRefusal::Unmapped(error.to_string()));
                (accepted.stream, name.inspect_err(failed)?)
            }
        };
        let Some(gate) = &self.sasl else {
            let principal = subject.map_or_else(|| ANONYMOUS.to_owned(), |it| format!("User:{it}"));
            return Ok(AdmittedClient { stream, principal: principal.into(), session: None });
        };
        let mut frames = FrameBuffer::new(MAX_MESSAGE_BYTES, LIMIT);
        let mut session = Session::new(Arc::clone(gate));
        sign_in(&mut stream, &mut frames, &mut session, context, service).await?;
        let principal = format!("User:{}", session.user().unwrap_or_default()).into();
        let stream: BoxStream = match frames.received().is_empty() {
            true => stream,
            false => Box::new(Rewound::new(frames.take(), stream)),
        };
        Ok(AdmittedClient { stream, principal, session: Some(session) })
    }
}

/// Waits until the client begins to speak.
async fn first_bytes(mut stream: BoxStream) -> Result<BoxStream, EntranceRefusal> {
    let mut bytes = BytesMut::with_capacity(1024);
    match stream.read_buf(&mut bytes).await {
        Ok(1..) => Ok(Box::new(Rewound::new(bytes.freeze(), stream))),
        Ok(0) | Err(_) => Err(EntranceRefusal::Silent),
    }
}

/// Answers requests until the client has signed in.
async fn sign_in(
    stream: &mut BoxStream,
    frames: &mut FrameBuffer,
    session: &mut Session,
    context: &RequestContext,
    service: &dyn Service,
) -> Result<(), EntranceRefusal> {
    let report = |session: &mut Session| {
        session.take_failure().inspect(|failure| service.login_failed(context, failure));
    };
    let mut is_bare = false;
    while session.user().is_none() {
        let frame = next_frame(stream, frames).await?;
        if is_bare {
            let reply = session.respond_bare(&frame);
            report(session);
            match reply {
                Ok(response) => send(stream, vec![response.into()]).await?,
                Err(reason) => return refuse(reason).await,
            }
            continue;
        }
        let mut reader = Reader::new(frame);
        let header = decode_request_header(&mut reader)?;
        let body = reader.remaining_bytes().clone();
        if header.api_key == ApiKey::ApiVersions.code() {
            let parts = api_versions_response(context, service, header, body).await?;
            send(stream, parts).await?;
            continue;
        }
        if !Session::concerns(header.api_key) {
            let name = ApiKey::from_i16(header.api_key).map_or("unknown", ApiKey::name);
            let refusal = EntranceRefusal::TooSoon(name.to_owned());
            let (client_id, reason) =
                (header.client_id.map(|it| it.to_string()), refusal.to_string());
            service.login_failed(
                context,
                &LoginFailure { user: None, mechanism: "SASL", client_id, reason },
            );
            return Err(refusal);
        }
        let reply = session.respond(&header, body);
        report(session);
        match reply {
            SaslReply::Response(parts) => send(stream, parts).await?,
            SaslReply::Refused(parts, reason) => {
                tokio::time::sleep(REFUSAL_DELAY).await;
                send(stream, parts).await?;
                let _ = tokio::time::timeout(READING_TIME, until_left(stream)).await;
                return Err(EntranceRefusal::Refused(reason));
            }
            SaslReply::Broken(reason) => return Err(EntranceRefusal::Refused(reason)),
        }
        is_bare =
            header.api_key == ApiKey::SaslHandshake.code() && session.is_bare(header.api_version);
    }
    Ok(())
}

async fn refuse(reason: String) -> Result<(), EntranceRefusal> {
    tokio::time::sleep(REFUSAL_DELAY).await;
    Err(EntranceRefusal::Refused(reason))
}

async fn until_left(stream: &mut BoxStream) {
    let mut ignored = [0; 512];
    while matches!(stream.read(&mut ignored).await, Ok(1..)) {}
}

async fn next_frame(
    stream: &mut BoxStream,
    frames: &mut FrameBuffer,
) -> Result<Bytes, EntranceRefusal> {
    loop {
        if let Progress::Frame(frame) = frames.next_frame()? {
            return Ok(frame);
        }
        if frames.read_from(stream).await? == 0 {
            return Err(EntranceRefusal::Left(io::ErrorKind::UnexpectedEof.into()));
        }
    }
}

/// Clients ask for the versions before they sign in.
async fn api_versions_response(
    context: &RequestContext,
    service: &dyn Service,
    header: RequestHeader,
    body: Bytes,
) -> Result<Vec<Part>, EntranceRefusal> {
    match service.handle(Arc::new(context.clone()), header, body).await {
        Handled::Now(ServiceResponse::Frame(parts)) => Ok(parts),
        Handled::Now(ServiceResponse::Close(reason)) => Err(EntranceRefusal::Refused(reason)),
        Handled::Now(ServiceResponse::None | ServiceResponse::Throttled(..))
        | Handled::Later(..) => {
            Err(EntranceRefusal::Refused("the versions cannot be told".to_owned()))
        }
    }
}

async fn send(stream: &mut BoxStream, parts: Vec<Part>) -> io::Result<()> {
    let mut output = Output::default();
    output.push_frame(parts).map_err(io::Error::other)?;
    while !output.is_empty() {
        output.write_to(stream).await?;
    }
    stream.flush().await
}
