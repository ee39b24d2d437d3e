//! Opens and closes listeners while the broker runs, when `listeners` and the keys that go with it
//! are set for one broker. The broker then tells the cluster its new addresses, so that clients can
//! use a new listener at once.

use std::sync::Arc;

use ottla_config::{ListenerConfig, LiveConfig};
use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_metadata::Endpoint;
use ottla_net::Network;
use ottla_net::server::{Class, Server, Service};
use ottla_node::security::Entrances;

/// Opens and closes a broker's listeners.
pub(crate) struct DynamicListeners {
    pub live: LiveConfig,
    pub server: Arc<Server>,
    /// The service of the listeners.
    pub service: Arc<dyn Service>,
    pub network: Arc<dyn Network>,
    /// Tells the cluster the new addresses.
    pub lifecycle: Arc<BrokerLifecycle>,
    pub entrances: Arc<Entrances>,
    /// The open listeners, with their actual ports.
    pub open: Vec<ListenerConfig>,
}

impl DynamicListeners {
    /// Follows the configuration until the node stops.
    pub async fn run(mut self) {
        let mut changes = self.live.subscribe();
        loop {
            changes.borrow_and_update();
            if self.follow().await {
                self.lifecycle.set_endpoints(self.open.iter().map(endpoint).collect());
            }
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Opens and closes listeners as configured. Returns true if any has changed.
    async fn follow(&mut self) -> bool {
        let config = self.live.current();
        let wanted = || config.listeners.all.iter().filter(|listener| !listener.is_controller);
        // Brokers reach each other at the address with which the node was started, whatever was set
        // before that.
        let inter_broker = &self.live.started_with().listeners.inter_broker;
        let (kept, gone): (Vec<_>, Vec<_>) = self.open.drain(..).partition(|open| {
            open.name == *inter_broker || wanted().any(|wanted| is_same(open, wanted))
        });
        self.open = kept;
        for listener in &gone {
            tracing::info!(listener = listener.name, "the listener is closed");
            self.server.close(&listener.name);
        }
        let mut has_changed = !gone.is_empty();
        for listener in wanted() {
            if let Some(open) = self.open.iter_mut().find(|open| open.name == listener.name) {
                if open.name != *inter_broker {
                    has_changed |= advertise(open, listener);
                }
                continue;
            }
            match self.listen(listener.clone()).await {
                Ok(opened) => self.open.push(opened),
                Err(error) => {
                    let (name, address) = (&listener.name, &listener.bind);
                    tracing::error!("listeners: cannot listen on {name}://{address}: {error}");
                    continue;
                }
            }
            has_changed = true;
        }
        has_changed
    }

    async fn listen(&self, mut config: ListenerConfig) -> std::io::Result<ListenerConfig> {
        let entrance = self.entrances.of(&self.live.current().security, &config.name);
        let entrance = entrance.map_err(std::io::Error::other)?;
        let listener = self.network.bind(&config.bind).await?;
        if config.advertised.port == 0 {
            config.advertised.port = listener.local_addr()?.port();
        }
        tracing::info!(listener = config.name, address = %config.bind, "the listener is open");
        self.server.listen(
            &config.name,
            Class::Limited,
            listener,
            entrance,
            Arc::clone(&self.service),
        );
        Ok(config)
    }
}

/// True if an open listener is the one that is wanted, whatever address is advertised for it.
fn is_same(open: &ListenerConfig, wanted: &ListenerConfig) -> bool {
    open.name == wanted.name && open.bind == wanted.bind && open.protocol == wanted.protocol
}

/// Gives an open listener the advertised address that is wanted. A port that was chosen when it was
/// opened stays. Returns true if the address has changed.
fn advertise(open: &mut ListenerConfig, wanted: &ListenerConfig) -> bool {
    let mut address = wanted.advertised.clone();
    if address.port == 0 {
        address.port = open.advertised.port;
    }
    std::mem::replace(&mut open.advertised, address) != open.advertised
}

/// Returns a listener's endpoint for the cluster's metadata.
pub(crate) fn endpoint(listener: &ListenerConfig) -> Endpoint {
    Endpoint {
        listener: listener.name.clone(),
        host: listener.advertised.host.clone(),
        port: listener.advertised.port,
        security_protocol: listener.protocol,
    }
}
