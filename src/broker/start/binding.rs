//! Binds the listeners. That is a node's first step, so that a busy port is reported before anything
//! is changed.

use crate::start::start_error::StartError;
use ottla_config::{BrokerConfig, ListenerConfig};
use ottla_net::Listener;
use ottla_node::seams::Seams;

/// A listener that is bound but not served yet.
pub(super) struct Bound {
    pub config: ListenerConfig,
    pub listener: Box<dyn Listener>,
}

/// Returns the listeners that are not for controllers.
pub(super) fn of_brokers(bound: &[Bound]) -> impl Iterator<Item = &ListenerConfig> {
    bound.iter().map(|bound| &bound.config).filter(|listener| !listener.is_controller)
}

/// Binds every listener. One that advertises port 0 gets its actual port.
pub(super) async fn bind(config: &BrokerConfig, seams: &Seams) -> Result<Vec<Bound>, StartError> {
    let mut all = Vec::new();
    for listener in &config.listeners.all {
        let mut config = listener.clone();
        let failed = |error| StartError::bind(&listener.name, &listener.bind, error);
        let bound = seams.network.bind(&listener.bind).await.map_err(failed)?;
        if config.advertised.port == 0 {
            config.advertised.port = bound.local_addr().map_err(failed)?.port();
        }
        all.push(Bound { config, listener: bound });
    }
    Ok(all)
}
