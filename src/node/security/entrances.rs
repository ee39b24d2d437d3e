//! How each listener lets clients in. The configuration and the key stores may change while the node
//! runs; new connections then pass the new entrance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::security::accounts::{self, ListenerAccounts};
use crate::security::token_keys::TokenKeys;
use crate::security::{Delegation, Dialers, Notices, certificates};
use ottla_config::security::{ListenerSecurity, SaslConfig, SecurityConfig};
use ottla_config::{BrokerConfig, LiveConfig};
use ottla_metadata::MetadataSource;
use ottla_net::Network;
use ottla_net::secure::{Entrance, LOOK, SaslGate, ServerTls, SharedEntrance, Times, TlsError};
use ottla_types::{Clock, Random};

/// The reason why a listener cannot be secured.
#[derive(Debug, thiserror::Error)]
pub enum EntranceError {
    #[error("listener {listener}: {error}")]
    Tls { listener: String, error: TlsError },
    #[error("{0}; the other nodes would refuse it, so this one does not start")]
    NotValid(String),
}

/// What entrances are made with.
#[derive(Clone)]
pub struct EntranceParts {
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    pub random: Arc<dyn Random>,
    /// By which the keys of tokens are fetched.
    pub network: Arc<dyn Network>,
    pub notices: Arc<Notices>,
}

/// Checks the key stores of all listeners, before anything is started. As in Kafka, a certificate that
/// is not valid stops the node only at the listener where the other brokers connect.
///
/// # Errors
/// A key store cannot be used.
pub fn check(config: &SecurityConfig, inter_broker: &str, now_s: i64) -> Result<(), EntranceError> {
    let with_tls = config.listeners.iter().filter_map(|(name, it)| Some((name, it.tls.as_ref()?)));
    for (listener, tls) in with_tls {
        let tls = ServerTls::load(tls)
            .map_err(|error| EntranceError::Tls { listener: listener.clone(), error })?;
        if listener == inter_broker && !tls.is_valid(now_s) {
            let why = certificates::warning(listener, tls.times(), now_s);
            return Err(EntranceError::NotValid(why.unwrap_or_default()));
        }
    }
    Ok(())
}

/// The entrances of a node's listeners.
pub struct Entrances {
    parts: EntranceParts,
    delegation: Option<Arc<Delegation>>,
    secret: [u8; 32],
    open: Mutex<BTreeMap<String, Open>>,
}

/// One listener's entrance, and what it was made of.
struct Open {
    shared: SharedEntrance,
    made_of: Option<ListenerSecurity>,
    /// Fetches the keys of tokens.
    _tasks: JoinSet<()>,
}

impl Entrances {
    /// Makes the entrances of all configured listeners.
    ///
    /// # Errors
    /// A key store cannot be used.
    pub fn open(
        config: &SecurityConfig,
        parts: EntranceParts,
    ) -> Result<Arc<Entrances>, EntranceError> {
        let mut secret = [0; 32];
        for part in secret.as_chunks_mut().0 {
            *part = parts.random.bits().to_be_bytes();
        }
        let delegation = config.tokens.clone().map(|tokens| Arc::new(Delegation::new(tokens)));
        let entrances = Entrances { parts, delegation, secret, open: Mutex::default() };
        for (name, security) in &config.listeners {
            entrances.renew(name, security)?;
        }
        Ok(Arc::new(entrances))
    }

    /// Returns the entrance of a listener, which follows its settings from then on.
    ///
    /// # Errors
    /// The listener is not configured, or its key store cannot be used.
    pub fn of(
        &self,
        config: &SecurityConfig,
        listener: &str,
    ) -> Result<SharedEntrance, EntranceError> {
        let failed = |error| EntranceError::Tls { listener: listener.to_owned(), error };
        let security = config.listeners.get(listener).ok_or_else(|| failed(TlsError::NoKey))?;
        self.renew(listener, security)?;
        let open = self.open.lock();
        let entry = open.get(listener).ok_or_else(|| failed(TlsError::NoKey))?;
        Ok(Arc::clone(&entry.shared))
    }

    /// Returns all users who may sign in at some listener, and the task that fetches the keys of tokens.
    pub fn accounts(&self, config: &SecurityConfig) -> (Arc<ListenerAccounts>, JoinSet<()>) {
        let mut all = SaslConfig::default();
        for sasl in config.listeners.values().filter_map(|listener| listener.sasl.as_ref()) {
            all.plain_users.extend(sasl.plain_users.clone());
            all.nodes.extend(sasl.nodes.clone());
            all.bearer = all.bearer.or_else(|| sasl.bearer.clone());
        }
        self.accounts_of(&all)
    }

    fn accounts_of(&self, config: &SaslConfig) -> (Arc<ListenerAccounts>, JoinSet<()>) {
        let mut tasks = JoinSet::new();
        let token_keys = config.bearer.as_ref().map(|bearer| Arc::new(TokenKeys::new(bearer)));
        if let Some(keys) = &token_keys {
            tasks.spawn(Arc::clone(keys).keep(Arc::clone(&self.parts.network)));
        }
        let accounts = ListenerAccounts {
            config: config.clone(),
            metadata: Arc::clone(&self.parts.metadata),
            clock: Arc::clone(&self.parts.clock),
            token_keys,
            delegation: self.delegation.clone(),
            first: accounts::first(&config.nodes, &self.secret),
            secret: self.secret,
        };
        (Arc::new(accounts), tasks)
    }

    /// Returns what makes the passwords of delegation tokens, if there are any.
    pub fn delegation(&self) -> Option<Arc<Delegation>> {
        self.delegation.clone()
    }

    /// When the certificates of each TLS listener are valid.
    pub fn certificates(&self) -> BTreeMap<String, Times> {
        let open = self.open.lock();
        let times = open.iter().filter_map(|(name, open)| {
            Some((name.clone(), open.shared.load().tls.as_ref()?.times()))
        });
        times.collect()
    }

    /// Follows the configuration and the key stores until the node stops.
    pub async fn keep(self: Arc<Self>, live: LiveConfig, dialers: Dialers) {
        let mut changes = live.subscribe();
        let mut issued = certificates::IssuedWarnings::default();
        loop {
            changes.borrow_and_update();
            let config = live.current();
            self.follow(&config);
            let now_s = self.now_s();
            if let Err(error) = dialers.renew(&config, now_s) {
                tracing::error!("connections to other nodes keep their certificates: {error}");
            }
            for warning in issued.new_warnings(&self.certificates(), now_s) {
                tracing::warn!("{warning}");
                self.parts.notices.post(&warning);
            }
            let has_tls = config.security.listeners.values().any(|listener| listener.tls.is_some());
            let rest = if has_tls { LOOK } else { Duration::MAX };
            if let Ok(Err(_)) = tokio::time::timeout(rest, changes.changed()).await {
                return;
            }
        }
    }

    fn now_s(&self) -> i64 {
        self.parts.clock.wall().0.div_euclid(1_000)
    }

    fn follow(&self, config: &BrokerConfig) {
        for (name, security) in &config.security.listeners {
            if let Err(error) = self.renew(name, security) {
                tracing::error!("{error}; the listener keeps its previous security settings");
            }
        }
    }

    /// Makes a listener's entrance anew if its settings or its key stores have changed.
    fn renew(&self, name: &str, security: &ListenerSecurity) -> Result<(), EntranceError> {
        let failed = |error| EntranceError::Tls { listener: name.to_owned(), error };
        let mut open = self.open.lock();
        let entry = open.entry(name.to_owned()).or_insert_with(Open::to_all);
        let (present, now_s) = (entry.shared.load_full(), self.now_s());
        let is_same_tls = match (&security.tls, &present.tls) {
            (Some(settings), Some(present)) => {
                present.is_current(settings, now_s).map_err(failed)?
            }
            (None, None) => true,
            (Some(_), None) | (None, Some(_)) => false,
        };
        if is_same_tls && entry.made_of.as_ref() == Some(security) {
            return Ok(());
        }
        let load = |settings| ServerTls::load_after(present.tls.as_deref(), settings, now_s);
        let tls = security.tls.as_ref().map(load).transpose().map_err(failed)?;
        if entry.made_of.is_some() {
            tracing::info!(
                listener = name,
                "the listener's certificates and settings were read again, for new connections"
            );
        }
        let (sasl, tasks) = self.gate(security);
        entry.shared.store(Arc::new(Entrance { tls: tls.map(Arc::new), sasl }));
        entry.made_of = Some(security.clone());
        entry._tasks = tasks;
        Ok(())
    }

    fn gate(&self, security: &ListenerSecurity) -> (Option<Arc<SaslGate>>, JoinSet<()>) {
        let Some(config) = &security.sasl else { return (None, JoinSet::new()) };
        let (accounts, tasks) = self.accounts_of(config);
        let gate = SaslGate {
            accounts,
            mechanisms: config.mechanisms.clone(),
            max_sessions: config.max_sessions.clone(),
            clock: Arc::clone(&self.parts.clock),
            random: Arc::clone(&self.parts.random),
        };
        (Some(Arc::new(gate)), tasks)
    }
}

impl Open {
    fn to_all() -> Open {
        Open { shared: SharedEntrance::default(), made_of: None, _tasks: JoinSet::new() }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;
    use ottla_security::SecurityProtocol;
    use ottla_security::tls::TlsSettings;

    /// As in Kafka 4.4.
    #[test]
    fn an_expired_certificate_stops_the_start_only_where_brokers_connect() {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.not_before, params.not_after) =
            (date_time_ymd(2001, 1, 1), date_time_ymd(2002, 1, 1));
        let key = KeyPair::generate().unwrap();
        let pairs = BTreeMap::from([
            ("ssl.keystore.certificate.chain", params.self_signed(&key).unwrap().pem()),
            ("ssl.keystore.key", key.serialize_pem()),
        ]);
        let tls = TlsSettings::read(&|key| pairs.get(key).cloned()).unwrap();
        let protocol = SecurityProtocol::Ssl;
        let listener = ListenerSecurity { protocol, tls: Some(tls), sasl: None };
        let listeners = BTreeMap::from([("A".to_owned(), listener)]);
        let config = SecurityConfig { listeners, ..SecurityConfig::default() };
        let now_s = date_time_ymd(2020, 1, 1).unix_timestamp();
        assert!(check(&config, "B", now_s).is_ok());
        let refused = check(&config, "A", now_s).unwrap_err().to_string();
        assert!(refused.contains("of the listener A has expired, on 2002-01-01"), "{refused}");
    }
}
