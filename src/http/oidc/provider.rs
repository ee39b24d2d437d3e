//! Asks the provider. Anybody can begin a login, so these requests are few at a time.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use ottla_net::fetch::{FetchError, fetch, post_form};
use ottla_net::transport::TcpNetwork;
use ottla_security::bearer::{Keys, OidcClient, OidcLogin, ProviderMetadata, read_id_token};
use ottla_security::tls::TlsSettings;
use ottla_types::{Clock, Monotonic};

/// The longest time for one request.
const PATIENCE: Duration = Duration::from_secs(8);
/// The shortest time between two discoveries.
const PAUSE: Duration = Duration::from_secs(1);
/// How long a key still counts after the provider has withdrawn it, if the provider answers.
const KEYS_LAST: Duration = Duration::from_secs(5 * 60);
/// The longest wait of a session's request for newer keys.
const SOON: Duration = Duration::from_secs(1);
const MAX_TOKEN_REQUESTS: usize = 8;

pub(super) struct Discovered {
    pub metadata: ProviderMetadata,
    pub keys: Keys,
}

/// A sentence that says why the provider is of no use now.
#[derive(Clone)]
pub(super) struct Unavailable(pub String);

/// A discovery, and the time of its end.
type Discovery = Shared<BoxFuture<'static, (Result<Arc<Discovered>, Unavailable>, Monotonic)>>;

pub(super) struct Provider {
    pub client: OidcClient,
    clock: Arc<dyn Clock>,
    /// Outlasts failures, so that sessions go on while the provider is away.
    discovered: Arc<ArcSwapOption<Discovered>>,
    last: Mutex<Option<Discovery>>,
    token_requests: Semaphore,
}

impl Provider {
    pub fn new(client: OidcClient, clock: Arc<dyn Clock>) -> Provider {
        let (discovered, last) = (Arc::default(), Mutex::default());
        Provider {
            client,
            clock,
            discovered,
            last,
            token_requests: Semaphore::new(MAX_TOKEN_REQUESTS),
        }
    }

    /// The provider's metadata and keys as they are now.
    pub async fn current(&self) -> Result<Arc<Discovered>, Unavailable> {
        self.discovery(PAUSE).await.0
    }

    /// The last ones that were found, unless they are old and the provider answers soon.
    pub async fn recent(&self) -> Result<Arc<Discovered>, Unavailable> {
        let Some(discovered) = self.discovered.load_full() else { return self.current().await };
        let newer = tokio::time::timeout(SOON, self.discovery(KEYS_LAST)).await;
        Ok(newer.ok().and_then(|(found, _)| found.ok()).unwrap_or(discovered))
    }

    /// The last discovery, or a new one if that has ended `age` ago.
    fn discovery(&self, age: Duration) -> Discovery {
        let mut last = self.last.lock();
        let ended = last.clone().and_then(FutureExt::now_or_never);
        let is_old = ended.as_ref().is_some_and(|(_, at)| self.clock.monotonic().since(*at) >= age);
        if is_old {
            *last = None;
        }
        last.get_or_insert_with(|| self.begin(ended.and_then(|(found, _)| found.err()))).clone()
    }

    /// It is a task, so that a client that hangs up cannot cancel it. `before` is the last one's error.
    fn begin(&self, before: Option<Unavailable>) -> Discovery {
        let (client, discovered) = (self.client.clone(), Arc::clone(&self.discovered));
        let clock = Arc::clone(&self.clock);
        let task = tokio::spawn(async move {
            let found = discover(&client).await.map(Arc::new);
            match &found {
                Ok(found) => discovered.store(Some(Arc::clone(found))),
                Err(why) if before.is_some_and(|it| it.0 == *why) => {}
                Err(why) => tracing::warn!("single sign-on does not work: {why}"),
            }
            (found.map_err(Unavailable), clock.monotonic())
        });
        let began = self.clock.monotonic();
        task.map(move |ended| {
            ended.unwrap_or_else(|error| (Err(Unavailable(error.to_string())), began))
        })
        .boxed()
        .shared()
    }

    /// Redeems an authorization code. The inner error is the provider's refusal.
    pub async fn redeem(
        &self,
        login: &OidcLogin<'_>,
        code: &str,
        redirect_uri: &str,
    ) -> Result<Result<String, String>, Unavailable> {
        let metadata = &self.recent().await?.metadata;
        let url = &metadata.token_endpoint;
        let (authorization, form) = login.token_request(metadata, code, redirect_uri);
        let tls = TlsSettings::read(&|_| None).map_err(|fault| Unavailable(fault.message))?;
        let posting = async {
            let _turn = self.token_requests.acquire().await;
            post_form(&TcpNetwork, url, &tls, authorization, form).await
        };
        let response = within_patience(url, posting).await.map_err(Unavailable)?;
        match read_id_token(response.status, &response.body) {
            Err(why) if response.status >= 500 => Err(Unavailable(format!("{url}: {why}"))),
            Err(why) if why.contains("invalid_client") => Err(Unavailable(format!(
                "{url}: {why}; check ottla.http.oidc.client.id and ottla.http.oidc.client.secret"
            ))),
            token => Ok(token),
        }
    }
}

async fn discover(client: &OidcClient) -> Result<Discovered, String> {
    let url = client.discovery_url();
    let document = within_patience(&url, fetch(&TcpNetwork, &url)).await?;
    let metadata = client.read_metadata(&document).map_err(|why| format!("{url}: {why}"))?;
    let url = &metadata.jwks_uri;
    let keys = Keys::parse(&within_patience(url, fetch(&TcpNetwork, url)).await?);
    let keys = keys.map_err(|_| format!("{url}: this is no JWKS document"))?;
    Ok(Discovered { metadata, keys })
}

async fn within_patience<T>(
    url: &str,
    request: impl Future<Output = Result<T, FetchError>>,
) -> Result<T, String> {
    let response = tokio::time::timeout(PATIENCE, request).await;
    response.unwrap_or(Err(FetchError::TimedOut)).map_err(|error| match error.to_string() {
        why if why.contains("UnknownIssuer") => format!(
            "{url}: {why}; add its CA to the system CA certificates, or name it in SSL_CERT_FILE"
        ),
        why => format!("{url}: {why}"),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use serde_json::json;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    /// Answers one discovery. Its document serves as the JWKS too.
    async fn serve(listener: &TcpListener, key_id: &str) {
        let url = format!("http://{}", listener.local_addr().unwrap());
        let body = json!({
            "issuer": url, "authorization_endpoint": url, "token_endpoint": url, "jwks_uri": url,
            "keys": [{"kid": key_id}],
        });
        for _ in 0..2 {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while !lines.next_line().await.unwrap().unwrap().is_empty() {}
            let response = format!("HTTP/1.1 200 OK\r\n\r\n{body}");
            lines.get_mut().write_all(response.as_bytes()).await.unwrap();
        }
    }

    #[tokio::test]
    async fn old_keys_are_replaced_if_the_provider_answers_and_kept_if_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = OidcClient {
            issuer: format!("http://{}", listener.local_addr().unwrap()),
            id: "console".to_owned(),
            secret: None,
            scope: "openid".to_owned(),
            principal_claim: "sub".to_owned(),
            clock_skew_s: 0,
        };
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let provider = Provider::new(client, Arc::clone(&clock) as Arc<dyn Clock>);
        let has = async |key_id| provider.recent().await.is_ok_and(|it| it.keys.has(key_id));
        let steps = async {
            // The caller hangs up, and the discovery goes on.
            assert!(provider.current().now_or_never().is_none());
            serve(&listener, "first").await;
            assert!(has("first").await);
            clock.advance(KEYS_LAST);
            assert!(has("first").await, "the provider hangs");
            serve(&listener, "second").await;
            assert!(provider.current().await.is_ok());
            assert!(has("second").await && !has("first").await);
            drop(listener);
            clock.advance(KEYS_LAST);
            assert!(provider.current().await.is_err());
            assert!(has("second").await, "the provider is away");
        };
        tokio::time::timeout(Duration::from_secs(60), steps).await.unwrap();
    }
}
