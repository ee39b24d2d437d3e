//! Asks the provider. Anybody can begin a login, so these requests are few at a time.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use tokio::sync::{Mutex, Semaphore};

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
const MAX_TOKEN_REQUESTS: usize = 8;

pub(super) struct Discovered {
    pub metadata: ProviderMetadata,
    pub keys: Keys,
}

/// A sentence that says why the provider is of no use now.
pub(super) struct Unavailable(pub String);

pub(super) struct Provider {
    pub client: OidcClient,
    clock: Arc<dyn Clock>,
    /// Outlasts failures, so that sessions go on while the provider is away.
    discovered: ArcSwapOption<Discovered>,
    /// The end of the last discovery, and its error. Held during a discovery.
    last: Mutex<Option<(Monotonic, Option<String>)>>,
    token_requests: Semaphore,
}

impl Provider {
    pub fn new(client: OidcClient, clock: Arc<dyn Clock>) -> Provider {
        let (discovered, last) = (ArcSwapOption::empty(), Mutex::default());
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
        let mut last = self.last.lock().await;
        if last.as_ref().is_none_or(|(at, _)| self.clock.monotonic().since(*at) >= PAUSE) {
            let found = self.discover().await;
            let error = found.map(|it| self.discovered.store(Some(Arc::new(it)))).err();
            let before = last.as_ref().and_then(|(_, error)| error.as_ref());
            if let Some(error) = error.as_ref().filter(|error| Some(*error) != before) {
                tracing::warn!("single sign-on does not work: {error}");
            }
            *last = Some((self.clock.monotonic(), error));
        }
        let error = last.as_ref().and_then(|(_, error)| error.clone());
        let discovered = self.discovered.load_full().filter(|_| error.is_none());
        discovered.ok_or_else(|| Unavailable(error.unwrap_or_default()))
    }

    /// The last ones that were found. Now and then one caller waits for newer ones.
    pub async fn recent(&self) -> Result<Arc<Discovered>, Unavailable> {
        let Some(discovered) = self.discovered.load_full() else { return self.current().await };
        let is_old = |(at, _): &(Monotonic, _)| self.clock.monotonic().since(*at) >= KEYS_LAST;
        match self.last.try_lock().is_ok_and(|last| last.as_ref().is_none_or(is_old)) {
            true => Ok(self.current().await.unwrap_or(discovered)),
            false => Ok(discovered),
        }
    }

    async fn discover(&self) -> Result<Discovered, String> {
        let url = self.client.discovery_url();
        let document = within_patience(&url, fetch(&TcpNetwork, &url)).await?;
        let metadata =
            self.client.read_metadata(&document).map_err(|why| format!("{url}: {why}"))?;
        let url = &metadata.jwks_uri;
        let keys = Keys::parse(&within_patience(url, fetch(&TcpNetwork, url)).await?);
        let keys = keys.map_err(|_| format!("{url}: this is no JWKS document"))?;
        Ok(Discovered { metadata, keys })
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
            token => Ok(token),
        }
    }
}

async fn within_patience<T>(
    url: &str,
    request: impl Future<Output = Result<T, FetchError>>,
) -> Result<T, String> {
    let response = tokio::time::timeout(PATIENCE, request).await;
    response.unwrap_or(Err(FetchError::TimedOut)).map_err(|error| format!("{url}: {error}"))
}
