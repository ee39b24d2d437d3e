//! How this node makes itself known to the others: by the settings of the listener at which it reaches
//! them.

use std::sync::{Arc, Once, OnceLock, Weak};

use arc_swap::ArcSwap;

use ottla_config::BrokerConfig;
use ottla_controller::Controller;
use ottla_net::secure::{ClientSecurity, Dialer, SecureNetwork, TlsError};
use ottla_net::{HostPort, Network};
use ottla_types::Random;

/// The dialers of a node. They can be changed while connections are open.
#[derive(Clone)]
pub struct Dialers {
    to_brokers: Arc<ArcSwap<Dialer>>,
    to_controllers: Arc<ArcSwap<Dialer>>,
    /// The addresses of the controllers in the configuration.
    seeds: Arc<[HostPort]>,
    /// Knows the others, once it runs. All other nodes are reached at the brokers' listener.
    quorum: Arc<OnceLock<Weak<Controller>>>,
    warned: Arc<Once>,
}

impl Dialers {
    /// Reads key stores.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn load(config: &BrokerConfig) -> Result<Dialers, TlsError> {
        let dialers = Dialers {
            to_brokers: Arc::default(),
            to_controllers: Arc::default(),
            seeds: match config.voters.is_empty() {
                true => config.bootstrap_servers.as_slice().into(),
                false => config.voters.iter().map(|voter| voter.address.clone()).collect(),
            },
            quorum: Arc::default(),
            warned: Arc::new(Once::new()),
        };
        dialers.renew(config, 0)?;
        Ok(dialers)
    }

    /// Reads the key stores again, in that second since 1970. New connections use what is there now.
    ///
    /// # Errors
    /// A store cannot be used. Nothing has changed then.
    pub fn renew(&self, config: &BrokerConfig, now_s: i64) -> Result<(), TlsError> {
        let to_brokers = match renewed(&self.to_brokers, &config.security.to_brokers, now_s) {
            Ok(dialer) => dialer,
            Err(error) if config.is_broker => return Err(error),
            // All nodes may share their settings, while only brokers have that key store.
            Err(error) => {
                self.warned.call_once(|| {
                    tracing::warn!("{error}. A controller needs that only for its console and for brokers of 0.3.0");
                });
                self.to_brokers.load_full()
            }
        };
        let to_controllers = renewed(&self.to_controllers, &config.security.to_controllers, now_s)?;
        self.to_brokers.store(to_brokers);
        self.to_controllers.store(to_controllers);
        Ok(())
    }

    /// From now on asks `controller` which nodes are controllers.
    pub fn learn(&self, controller: &Arc<Controller>) {
        // It is started once.
        let _ = self.quorum.set(Arc::downgrade(controller));
    }

    fn is_controller(&self, address: &HostPort) -> bool {
        let quorum = || self.quorum.get().and_then(Weak::upgrade);
        self.seeds.contains(address) || quorum().is_some_and(|quorum| quorum.is_reached_at(address))
    }

    /// Secures the connections of `network`, unless they are plain anyway.
    pub fn secure(
        &self,
        config: &BrokerConfig,
        network: &Arc<dyn Network>,
        random: &Arc<dyn Random>,
    ) -> Arc<dyn Network> {
        let plain = ClientSecurity::default();
        if config.security.to_brokers == plain && config.security.to_controllers == plain {
            return Arc::clone(network);
        }
        let dialers = self.clone();
        let choose = move |address: &HostPort| match dialers.is_controller(address) {
            true => dialers.to_controllers.load_full(),
            false => dialers.to_brokers.load_full(),
        };
        Arc::new(SecureNetwork::choosing(Arc::clone(network), Arc::clone(random), choose))
    }
}

fn renewed(
    present: &ArcSwap<Dialer>,
    security: &ClientSecurity,
    now_s: i64,
) -> Result<Arc<Dialer>, TlsError> {
    let present = present.load_full();
    match present.is_current(security, now_s)? {
        true => Ok(present),
        false => Dialer::load_after(&present, security, now_s).map(Arc::new),
    }
}
