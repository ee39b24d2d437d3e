//! The keys of those who issue bearer tokens. They are fetched anew from time to time, and when a token
//! names a key that is not known.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::sync::Notify;

use ottla_config::security::{BearerConfig, KeySource};
use ottla_net::Network;
use ottla_net::fetch::{FetchError, fetch};
use ottla_security::bearer::{self, BearerError, Keys, Terms, Token};
use ottla_storage::read_text;
use ottla_types::TimestampMs;

/// The shortest time between two fetches.
const PAUSE: Duration = Duration::from_secs(10);
/// The longest time for one fetch.
const PATIENCE: Duration = Duration::from_secs(10);

/// The public keys of an issuer, and what its tokens must say.
pub struct TokenKeys {
    source: KeySource,
    refresh: Duration,
    terms: Terms,
    keys: ArcSwap<Keys>,
    is_missed: Notify,
}

impl TokenKeys {
    /// Without keys yet; [`TokenKeys::keep`] fetches them.
    pub fn new(config: &BearerConfig) -> TokenKeys {
        let terms = Terms {
            audiences: config.audiences.iter().cloned().collect(),
            issuer: config.issuer.clone(),
            clock_skew_s: i64::try_from(config.clock_skew.as_secs()).unwrap_or(i64::MAX),
            scope_claim: config.scope_claim.clone(),
            principal_claim: config.principal_claim.clone(),
        };
        TokenKeys {
            source: config.keys.clone(),
            refresh: config.refresh,
            terms,
            keys: ArcSwap::default(),
            is_missed: Notify::new(),
        }
    }

    /// Checks a token.
    ///
    /// # Errors
    /// A sentence for the log.
    pub fn verify(&self, token: &str, now: TimestampMs) -> Result<Token, String> {
        if self.source == KeySource::Unsecured {
            return bearer::read_unsecured(token, &self.terms, now.0).map_err(|it| it.to_string());
        }
        bearer::verify(token, &self.keys.load(), &self.terms, now.0).map_err(|error| {
            if matches!(error, BearerError::UnknownKey) {
                self.is_missed.notify_one();
            }
            error.to_string()
        })
    }

    /// Fetches the keys again and again, until dropped.
    pub async fn keep(self: Arc<Self>, network: Arc<dyn Network>) {
        if self.source == KeySource::Unsecured {
            return;
        }
        loop {
            let fetched = self.read(&*network).await;
            let is_fetched = fetched.is_ok();
            match fetched {
                Ok(keys) => self.keys.store(Arc::new(keys)),
                Err(error) => tracing::error!("the keys for bearer tokens cannot be had: {error}"),
            }
            tokio::time::sleep(PAUSE).await;
            let rest = if is_fetched { self.refresh.saturating_sub(PAUSE) } else { Duration::ZERO };
            // A token with a new key comes before the next regular fetch.
            let _ = tokio::time::timeout(rest, self.is_missed.notified()).await;
        }
    }

    async fn read(&self, network: &dyn Network) -> Result<Keys, String> {
        let text = match &self.source {
            KeySource::File(path) => read_text(path).map_err(|error| error.to_string())?,
            KeySource::Url(url) => {
                let fetched = tokio::time::timeout(PATIENCE, fetch(network, url)).await;
                fetched
                    .unwrap_or_else(|_| Err(FetchError::TimedOut))
                    .map_err(|error| format!("{url}: {error}"))?
            }
            KeySource::Unsecured => return Ok(Keys::default()),
        };
        Keys::parse(&text).map_err(|error| error.to_string())
    }
}
