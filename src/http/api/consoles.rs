//! The addresses of other nodes' consoles, as far as they can be reached from this node's machine.
//! If a page's node dies, the page can offer another one. This works for nodes on the same machine,
//! as `ottla dev` starts them. The names under which other machines reach a listener are not known
//! here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;

use ottla_client::{ClientFailure, Cluster};
use ottla_config::http::{is_loopback, parse_address};
use ottla_metadata::{BrokerRegistration, Image};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_types::{BrokerEpoch, NodeId};

/// The key that holds a broker's HTTP listeners.
const LISTENERS: &str = "ottla.http.listeners";
/// Kafka's number for brokers as a resource type in configuration requests.
const BROKER_RESOURCE: i8 = 4;
/// Kafka's number for the source of a default value. With a default, the node may not have got that
/// address.
const DEFAULT_SOURCE: i8 = 5;
/// The longest wait for a broker's answer.
const PATIENCE: Duration = Duration::from_millis(500);

/// The known consoles, each with the epoch of its broker's registration.
#[derive(Debug, Default)]
pub(crate) struct Consoles(Mutex<BTreeMap<NodeId, (BrokerEpoch, Option<String>)>>);

impl Consoles {
    /// The address of a broker's console, if it is known.
    pub fn of(&self, broker: &BrokerRegistration) -> Option<String> {
        let known = self.0.lock();
        let (epoch, address) = known.get(&broker.node_id)?;
        address.clone().filter(|_| *epoch == broker.broker_epoch)
    }

    /// Asks the brokers that have registered since the last call. Returns true if any answered.
    pub async fn learn(&self, image: &Image, cluster: &Cluster) -> bool {
        let is_new = |broker: &Arc<BrokerRegistration>| {
            let known = self.0.lock().get(&broker.node_id).map(|(epoch, _)| *epoch);
            !broker.fenced && is_near(broker) && known != Some(broker.broker_epoch)
        };
        let new: Vec<&Arc<BrokerRegistration>> =
            image.brokers.values().filter(|broker| is_new(broker)).collect();
        let requests = new.into_iter().map(|broker| {
            let (id, epoch) = (broker.node_id, broker.broker_epoch);
            async move {
                let response = tokio::time::timeout(PATIENCE, request_address(cluster, id)).await;
                Some((id, (epoch, response.ok()?.ok()?)))
            }
        });
        let addresses: Vec<_> = join_all(requests).await.into_iter().flatten().collect();
        let is_news = !addresses.is_empty();
        self.0.lock().extend(addresses);
        is_news
    }
}

/// True if the broker advertises a loopback address, so that it runs on this machine.
fn is_near(broker: &BrokerRegistration) -> bool {
    broker.endpoints.iter().any(|endpoint| is_loopback(&endpoint.host))
}

async fn request_address(
    cluster: &Cluster,
    broker: NodeId,
) -> Result<Option<String>, ClientFailure> {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: BROKER_RESOURCE,
            resource_name: broker.to_string().as_str().into(),
            configuration_keys: Some(vec![LISTENERS.into()]),
        }],
        ..Default::default()
    };
    if !cluster.metadata().brokers.contains_key(&broker) {
        cluster.live_brokers().await?;
    }
    let response = cluster.broker(broker).await?.call(&request).await?;
    let configs = response.results.iter().flat_map(|result| &result.configs);
    let mut set = configs.filter(|it| it.config_source != DEFAULT_SOURCE && &*it.name == LISTENERS);
    Ok(set.find_map(|config| address(config.value.as_deref()?)))
}

/// The first listener that can be reached from this machine.
fn address(listeners: &str) -> Option<String> {
    let addresses = listeners.split(',').filter_map(|listener| parse_address(listener).ok());
    let mut near = addresses.filter(|address| is_loopback(&address.host) && address.port != 0);
    // Either all listeners have TLS, or none.
    let scheme = if listeners.contains("https://") { "https" } else { "http" };
    near.next().map(|address| format!("{scheme}://{address}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_console_addresses_are_offered() {
        for (listeners, expected) in [
            ("http://127.0.0.1:8081", Some("http://127.0.0.1:8081")),
            ("https://127.0.0.1:8081", Some("https://127.0.0.1:8081")),
            ("http://:8080", None),
            ("10.0.0.1:8080, localhost:9000", Some("http://localhost:9000")),
            ("127.0.0.1:0", None),
            ("", None),
        ] {
            assert_eq!(address(listeners).as_deref(), expected, "{listeners}");
        }
    }
}
