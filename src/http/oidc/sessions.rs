//! Finds the user of a session, by the ID token in its cookies.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;

use super::cookies::Cookies;
use super::provider::{Provider, Unavailable};
use ottla_config::http::{HttpConfig, is_loopback};
use ottla_metadata::MetadataSource;
use ottla_node::security::Rights;
use ottla_node::security::http_authenticator::{HttpAuthenticator, SESSION};
use ottla_security::bearer::{BearerError, IdTokenError, OidcClient, OidcLogin};
use ottla_types::Clock;

/// The most logouts that a node remembers.
const MAX_ENDED: usize = 10_000;

pub(crate) struct SingleSignOn {
    pub(super) provider: Provider,
    authenticator: Arc<HttpAuthenticator>,
    metadata: Arc<dyn MetadataSource>,
    clock: Arc<dyn Clock>,
    /// True if browsers know the node only as localhost.
    is_local: bool,
    /// The sessions that were ended at this node, each with the time at which it would have ended.
    ended: Arc<Mutex<BTreeMap<String, i64>>>,
}

pub(super) struct OidcSession {
    user: String,
    /// The state of its login, which stands for the secret.
    id: String,
    ends_at_ms: i64,
}

impl SingleSignOn {
    pub fn new(
        client: OidcClient,
        http: &HttpConfig,
        authenticator: Arc<HttpAuthenticator>,
        metadata: Arc<dyn MetadataSource>,
        clock: Arc<dyn Clock>,
    ) -> SingleSignOn {
        let provider = Provider::new(client, Arc::clone(&clock));
        let is_local = http.tls.is_none() && http.host_names.iter().all(|name| is_loopback(name));
        SingleSignOn { provider, authenticator, metadata, clock, is_local, ended: Arc::default() }
    }

    pub(super) fn cluster_id(&self) -> Arc<str> {
        self.metadata.image().cluster_id.clone().unwrap_or_default()
    }

    /// The rights of the user whose session the request has.
    pub async fn admit(&self, headers: &HeaderMap, address: IpAddr) -> Option<Rights> {
        let session = self.session_of(headers).await?;
        Some(self.rights(session, address)).filter(Rights::is_signed_in)
    }

    /// Ends the request's session, and returns what removes its cookies.
    pub async fn end(&self, headers: &HeaderMap) -> Vec<HeaderValue> {
        if let Some(session) = self.session_of(headers).await {
            let (mut ended, now_ms) = (self.ended.lock(), self.clock.wall().0);
            ended.retain(|_, ends_at_ms| *ends_at_ms > now_ms);
            if ended.len() < MAX_ENDED {
                ended.insert(session.id, session.ends_at_ms);
            }
        }
        self.cookies().flat_map(|cookies| cookies.remove(headers)).collect()
    }

    /// Those of a page with TLS come first: no other host can set them.
    fn cookies(&self) -> impl Iterator<Item = Cookies> {
        [true, false].into_iter().filter_map(|has_tls| self.cookies_of(has_tls))
    }

    /// None for a page without TLS, if there may be pages at other hosts. A neighbouring host could set such cookies,
    /// and so put a browser into its own session.
    pub(super) fn cookies_of(&self, has_tls: bool) -> Option<Cookies> {
        (has_tls || self.is_local).then(|| Cookies::new(&self.cluster_id(), has_tls))
    }

    async fn session_of(&self, headers: &HeaderMap) -> Option<OidcSession> {
        let (secret, token) = self.cookies().find_map(|it| it.session(headers))?;
        let cluster_id = self.cluster_id();
        let login =
            OidcLogin { client: &self.provider.client, cluster_id: &cluster_id, secret: &secret };
        self.verify(&login, &token).await.ok()?.ok()
    }

    /// A session outlasts neither its token nor one that began with a password.
    pub(super) async fn verify(
        &self,
        login: &OidcLogin<'_>,
        token: &str,
    ) -> Result<Result<OidcSession, IdTokenError>, Unavailable> {
        let mut verified =
            login.verify(token, &self.provider.recent().await?.keys, self.clock.wall().0);
        if matches!(
            verified,
            Err(IdTokenError::Invalid(BearerError::UnknownKey | BearerError::WrongSignature))
        ) {
            // The provider may have a new key.
            verified =
                login.verify(token, &self.provider.current().await?.keys, self.clock.wall().0);
        }
        Ok(verified.and_then(|valid| {
            let longest_ms = i64::try_from(SESSION.as_millis()).unwrap_or(i64::MAX);
            let ends_at_ms = valid.expires_at_ms.min(valid.issued_at_ms.saturating_add(longest_ms));
            let session = OidcSession { user: valid.user, id: login.state(), ends_at_ms };
            match self.time_left(&session).is_zero() {
                true => Err(BearerError::Expired.into()),
                false => Ok(session),
            }
        }))
    }

    pub(super) fn time_left(&self, session: &OidcSession) -> Duration {
        let left_ms = session.ends_at_ms.saturating_sub(self.clock.wall().0);
        Duration::from_millis(u64::try_from(left_ms).unwrap_or(0))
    }

    pub(super) fn rights(&self, session: OidcSession, address: IpAddr) -> Rights {
        let OidcSession { user, id, ends_at_ms } = session;
        let (ended, clock) = (Arc::clone(&self.ended), Arc::clone(&self.clock));
        let is_signed_in = move || clock.wall().0 < ends_at_ms && !ended.lock().contains_key(&id);
        self.authenticator.admit_verified(&user, is_signed_in, address)
    }
}
