//! The server's side of SASL on one connection: the requests SaslHandshake and SaslAuthenticate, at
//! the beginning and whenever the client signs in again (KIP-368).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::service::LoginFailure;
use ottla_protocol::codec::{Message, Part, Reader, Writer};
use ottla_protocol::header::{RequestHeader, encode_response_header};
use ottla_protocol::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use ottla_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ottla_protocol::{ApiKey, Request};
use ottla_security::sasl::server::{Exchange, SaslRefusal, Step};
use ottla_security::sasl::{Accounts, Identity, Mechanism, ScramCredential};
use ottla_types::{Clock, ErrorCode, Monotonic, Random};

/// What a listener needs to let users sign in.
pub struct SaslGate {
    pub accounts: Arc<dyn Accounts>,
    pub mechanisms: Vec<Mechanism>,
    /// The longest time until a client of a mechanism has to sign in again, where there is one.
    pub max_sessions: BTreeMap<Mechanism, Duration>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
}

/// The response to a message of SASL.
pub enum SaslReply {
    /// A response without the frame's length. The connection goes on.
    Response(Vec<Part>),
    /// The client is not let in: it gets this response, and the connection ends for this reason.
    Refused(Vec<Part>, String),
    /// The connection ends at once, for this reason.
    Broken(String),
}

/// One connection's sign-in.
pub struct Session {
    gate: Arc<SaslGate>,
    exchange: Option<Exchange>,
    signed_in: Option<SignedIn>,
    /// Until it is taken.
    failure: Option<LoginFailure>,
    /// Of the last request.
    client_id: Option<String>,
}

struct SignedIn {
    name: String,
    is_delegated: bool,
    mechanism: Mechanism,
    /// The stored form of the password that the client has proven, if it has no other end.
    proven: Option<ScramCredential>,
    lasts: Option<Duration>,
    ends_at: Option<Monotonic>,
}

impl Session {
    pub fn new(gate: Arc<SaslGate>) -> Session {
        Session { gate, exchange: None, signed_in: None, failure: None, client_id: None }
    }

    /// Returns why the last message has ended the attempt, if it has.
    pub fn take_failure(&mut self) -> Option<LoginFailure> {
        self.failure.take()
    }

    fn fail(&mut self, reason: &str) {
        let exchange = self.exchange.as_ref();
        self.failure = Some(LoginFailure {
            user: exchange.and_then(Exchange::claimed_user).or(self.user()).map(str::to_owned),
            mechanism: exchange.map_or("SASL", |it| it.mechanism().name()),
            client_id: self.client_id.clone(),
            reason: reason.to_owned(),
        });
    }

    /// True if requests of this API belong to the sign-in.
    pub fn concerns(api_key: i16) -> bool {
        api_key == ApiKey::SaslHandshake.code() || api_key == ApiKey::SaslAuthenticate.code()
    }

    /// The user's name, once somebody has signed in.
    pub fn user(&self) -> Option<&str> {
        self.signed_in.as_ref().map(|signed_in| signed_in.name.as_str())
    }

    /// True if the client has signed in by a delegation token.
    pub fn is_delegated(&self) -> bool {
        self.signed_in.as_ref().is_some_and(|signed_in| signed_in.is_delegated)
    }

    /// True if the client should have signed in again before now.
    ///
    /// Nodes of 0.2.0 never do, and lost a request each time. A node may go on while its password is
    /// still the one that it has proven on this connection: it could only prove the same once more.
    pub fn is_over(&mut self, is_ottla: bool) -> bool {
        let Some(signed_in) = &mut self.signed_in else { return false };
        let (Some(ends_at), now) = (signed_in.ends_at, self.gate.clock.monotonic()) else {
            return false;
        };
        if now < ends_at {
            return false;
        }
        let SignedIn { name, mechanism, proven, lasts, .. } = &*signed_in;
        let accounts = &self.gate.accounts;
        let may_go_on = is_ottla
            && proven.is_some()
            && accounts.is_node(name)
            && accounts.scram(*mechanism, name) == *proven;
        if may_go_on {
            signed_in.ends_at = lasts.map(|lasts| now.plus(lasts));
        }
        !may_go_on
    }

    /// Answers a request that belongs to the sign-in.
    pub fn respond(&mut self, header: &RequestHeader, body: Bytes) -> SaslReply {
        let version = header.api_version;
        self.client_id = header.client_id.as_ref().map(ToString::to_string);
        if header.api_key == ApiKey::SaslHandshake.code() {
            return match read::<SaslHandshakeRequest>(version, body) {
                Ok(request) => self.handshake(&request, version, header.correlation_id),
                Err(reason) => SaslReply::Broken(reason),
            };
        }
        match read::<SaslAuthenticateRequest>(version, body) {
            Ok(request) => self.authenticate(&request.auth_bytes, version, header.correlation_id),
            Err(reason) => SaslReply::Broken(reason),
        }
    }

    /// True after a handshake of version 0: then the client's messages have no headers.
    pub fn is_bare(&self, handshake_version: i16) -> bool {
        handshake_version == 0 && self.exchange.is_some()
    }

    /// Answers a message without a header.
    ///
    /// # Errors
    /// The client is not let in. It learns nothing more than that the connection ends.
    pub fn respond_bare(&mut self, message: &[u8]) -> Result<Bytes, String> {
        let (response, _) = self.step(message).map_err(|refusal| refusal.reason)?;
        Ok(response)
    }

    fn handshake(
        &mut self,
        request: &SaslHandshakeRequest,
        version: i16,
        correlation_id: i32,
    ) -> SaslReply {
        let mechanism = Mechanism::from_name(&request.mechanism).ok();
        let mechanism = mechanism.filter(|it| self.gate.mechanisms.contains(it));
        let earlier = self.signed_in.as_ref().map(|signed_in| signed_in.mechanism);
        let error = match mechanism {
            None => ErrorCode::UnsupportedSaslMechanism,
            // As in Kafka, a client signs in again by the mechanism that it used before.
            Some(mechanism) if earlier.is_some_and(|earlier| earlier != mechanism) => {
                ErrorCode::IllegalSaslState
            }
            Some(mechanism) => {
                self.exchange = Some(Exchange::new(mechanism));
                ErrorCode::None
            }
        };
        let names = self.gate.mechanisms.iter().map(|mechanism| mechanism.name().into());
        let response =
            SaslHandshakeResponse { error_code: error.code(), mechanisms: names.collect() };
        let Some(parts) = write::<SaslHandshakeRequest>(version, correlation_id, &response) else {
            return SaslReply::Broken("the answer cannot be written".to_owned());
        };
        match error {
            ErrorCode::None => SaslReply::Response(parts),
            _ => {
                let requested = &*request.mechanism;
                let has: Vec<_> = self.gate.mechanisms.iter().map(|it| it.name()).collect();
                let has = has.join(", ");
                let reason =
                    format!("the client asks for {requested:?}, and the listener has {has}");
                self.fail(&reason);
                SaslReply::Refused(parts, reason)
            }
        }
    }

    fn authenticate(&mut self, message: &[u8], version: i16, correlation_id: i32) -> SaslReply {
        let (response, refused) = match self.step(message) {
            Ok((auth_bytes, session_lifetime_ms)) => {
                let response = SaslAuthenticateResponse {
                    auth_bytes,
                    session_lifetime_ms,
                    ..SaslAuthenticateResponse::default()
                };
                (response, None)
            }
            Err(SaslRefusal { error_message, reason }) => {
                let response = SaslAuthenticateResponse {
                    error_code: ErrorCode::SaslAuthenticationFailed.code(),
                    error_message: Some(error_message.into()),
                    ..SaslAuthenticateResponse::default()
                };
                (response, Some(reason))
            }
        };
        let parts = write::<SaslAuthenticateRequest>(version, correlation_id, &response);
        match (parts, refused) {
            (None, _) => SaslReply::Broken("the answer cannot be written".to_owned()),
            (Some(parts), None) => SaslReply::Response(parts),
            (Some(parts), Some(reason)) => SaslReply::Refused(parts, reason),
        }
    }

    /// Returns the server's message, and how many milliseconds the session lasts.
    fn step(&mut self, message: &[u8]) -> Result<(Bytes, i64), SaslRefusal> {
        let reason = |exchange: &Exchange| exchange.refusal().map(|it| it.reason.clone());
        let had_failed = self.exchange.as_ref().and_then(reason).is_some();
        let step = self.advance(message);
        // A client whose token is refused may leave without the last message.
        let failed = step.as_ref().err().map(|it| it.reason.clone());
        if let Some(reason) = failed.or_else(|| self.exchange.as_ref().and_then(reason))
            && !had_failed
        {
            self.fail(&reason);
        }
        step
    }

    fn advance(&mut self, message: &[u8]) -> Result<(Bytes, i64), SaslRefusal> {
        let refuse =
            |text: &str| SaslRefusal { error_message: text.to_owned(), reason: text.to_owned() };
        let Some(exchange) = &mut self.exchange else {
            return Err(refuse("SaslAuthenticate came before SaslHandshake"));
        };
        let nonce = format!("{:016x}{:016x}", self.gate.random.bits(), self.gate.random.bits());
        let to_prove = exchange.to_prove().cloned();
        match exchange.answer(message, &nonce, &*self.gate.accounts)? {
            Step::Continue(response) => Ok((response.into(), 0)),
            Step::Done(response, identity) => {
                let mechanism = exchange.mechanism();
                self.exchange = None;
                if self.user().is_some_and(|earlier| earlier != identity.name) {
                    return Err(refuse("Cannot change principals during re-authentication"));
                }
                let lasts = self.lifetime(mechanism, &identity);
                let now = self.gate.clock.monotonic();
                let ends_at = lasts.map(|lasts| now.plus(lasts));
                let Identity { name, is_delegated, expires_at_ms } = identity;
                let proven = to_prove.filter(|_| expires_at_ms.is_none());
                let signed_in = SignedIn { name, is_delegated, mechanism, proven, lasts, ends_at };
                self.signed_in = Some(signed_in);
                let lasts_ms = lasts.map_or(0, |lasts| lasts.as_millis());
                Ok((response.into(), i64::try_from(lasts_ms).unwrap_or(i64::MAX)))
            }
        }
    }

    /// The time until the client has to sign in again; none if it need not.
    fn lifetime(&self, mechanism: Mechanism, identity: &Identity) -> Option<Duration> {
        let now_ms = self.gate.clock.wall().0;
        let proven = identity.expires_at_ms.map(|end_ms| {
            Duration::from_millis(u64::try_from(end_ms.saturating_sub(now_ms)).unwrap_or(0))
        });
        match (proven, self.gate.max_sessions.get(&mechanism).copied()) {
            (Some(proven), Some(most)) => Some(proven.min(most)),
            (proven, most) => proven.or(most),
        }
    }
}

fn read<R: Request>(version: i16, body: Bytes) -> Result<R, String> {
    if !R::VERSIONS.contains(&version) {
        return Err(format!("{:?} is not served in version {version}", R::API));
    }
    R::decode(&mut Reader::new(body), version)
        .map_err(|error| format!("a {:?} request cannot be read: {error}", R::API))
}

fn write<R: Request>(
    version: i16,
    correlation_id: i32,
    response: &R::Response,
) -> Option<Vec<Part>> {
    let mut writer = Writer::new();
    encode_response_header(R::API, version, correlation_id, &mut writer);
    response.encode(&mut writer, version).ok()?;
    Some(writer.into_parts())
}
