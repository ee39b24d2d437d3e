//! A network on which a controller reaches brokers over the connections that they have opened (`peer::reverse`). Requests
//! arrive with the broker's own principal, so the broker relays only those that describe it, and audit events.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, copy, split};

use crate::handle::Controller;
use crate::peer::PeerClientOptions;
use crate::peer::reverse::Use;
use crate::raft::types::address;
use ottla_net::requester::Caller;
use ottla_net::{BoxStream, HostPort, Listener, Network};
use ottla_protocol::ApiKey;
use ottla_types::DirectoryId;

/// What the balancer and the growth of internal topics ask, and the audit log. None of it reads records.
const RELAYED: [ApiKey; 6] = [
    ApiKey::AppendAuditEvents,
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeActivity,
];

#[derive(Debug)]
pub struct RelayNetwork(Arc<PeerClientOptions>);

impl Controller {
    pub fn relay_network(&self) -> RelayNetwork {
        RelayNetwork(Arc::clone(&self.peers))
    }

    /// The broker's side: carries a controller's requests to its own inter-broker listener, and the responses back.
    pub(super) async fn relay(&self, controller: BoxStream) {
        let listener = match self.network.connect(&self.own_address).await {
            Ok(listener) => listener,
            Err(error) => {
                return tracing::warn!(
                    "this broker cannot connect to itself at {}: {error}",
                    self.own_address
                );
            }
        };
        let ((requests, mut to_controller), (mut responses, to_listener)) =
            (split(controller), split(listener));
        tokio::select! {
            biased;
            _ = copy(&mut responses, &mut to_controller) => {}
            _ = relay_requests(requests, to_listener) => {}
        }
    }
}

/// Ends at the first request of another API.
async fn relay_requests(
    mut from: ReadHalf<BoxStream>,
    mut to: WriteHalf<BoxStream>,
) -> io::Result<()> {
    loop {
        let (length, key) = (from.read_i32().await?, from.read_i16().await?);
        if length < 2 || !RELAYED.iter().any(|it| it.code() == key) {
            return Ok(());
        }
        to.write_all(&[&length.to_be_bytes()[..], &key.to_be_bytes()].concat()).await?;
        copy(&mut (&mut from).take(u64::from(length.unsigned_abs()) - 2), &mut to).await?;
    }
}

impl RelayNetwork {
    /// The inter-broker addresses of the brokers that relay. All others are dialled.
    pub fn brokers(&self) -> Vec<HostPort> {
        self.relaying().into_keys().collect()
    }

    fn relaying(&self) -> BTreeMap<HostPort, DirectoryId> {
        let relays = |id| self.0.is_reversed(id) == Some(true) && self.0.presence.is_held(id);
        let observers = self.0.members.observers().into_iter();
        observers.filter(|(id, _)| relays(*id)).map(|(id, node)| (address(&node), id)).collect()
    }
}

impl Network for RelayNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        match self.relaying().get(address) {
            Some(broker) => Box::pin(self.0.reverse.take(*broker, Use::Relay)),
            None => self.0.network.connect(address),
        }
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.network.bind(address)
    }

    fn caller(&self) -> Caller {
        self.0.network.caller()
    }
}
