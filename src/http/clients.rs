//! The Kafka clients through which routes act as their users. Each connection names its user and that
//! user's address, so every broker applies the same ACLs and quotas as on a Kafka listener.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::rights::UserRights;
use ottla_client::{ClientFailure, Cluster};
use ottla_net::requester::{Caller, Requester, Throttles};
use ottla_node::own_client::OwnClient;
use ottla_node::security::Rights;
use ottla_types::{Clock, Monotonic};

/// The most clients that nothing uses. The limits on connections, consumers and jobs bound the others.
pub(super) const MAX_IDLE: usize = 32;

pub(super) struct Clients {
    own: OwnClient,
    clock: Arc<dyn Clock>,
    /// The oldest first.
    of_users: Mutex<Vec<UserClient>>,
    /// By principal. They outlast idle clients.
    throttles: Mutex<BTreeMap<String, Arc<Throttles>>>,
}

struct UserClient {
    principal: String,
    /// Unspecified without an authorizer: then all requests share one client.
    address: IpAddr,
    cluster: Arc<Cluster>,
    last_used: Monotonic,
}

impl Clients {
    pub fn new(own: OwnClient, clock: Arc<dyn Clock>) -> Clients {
        Clients { own, clock, of_users: Mutex::default(), throttles: Mutex::default() }
    }

    /// The node's own client.
    pub fn own(&self) -> Result<Arc<Cluster>, ClientFailure> {
        self.own.cluster()
    }

    /// The client of this user at this address.
    pub fn of(&self, user: &UserRights) -> Result<Arc<Cluster>, ClientFailure> {
        self.find_or_add(user, |rights, address| rights.address() == address)
    }

    /// One client for all addresses of this user that no ACL tells apart. So a fleet of workers needs one
    /// producer id and one member of a share group, and not one for each machine.
    pub fn shared_by(&self, user: &UserRights) -> Result<Arc<Cluster>, ClientFailure> {
        self.find_or_add(user, Rights::are_same_at)
    }

    /// The throttle times that all clients of this user share.
    pub fn throttles(&self, user: &UserRights) -> Arc<Throttles> {
        let mut all = self.throttles.lock();
        if let Some(known) = all.get(user.principal()) {
            return Arc::clone(known);
        }
        all.retain(|_, it| Arc::strong_count(it) > 1 || !it.longest().is_zero());
        let new = Arc::new(Throttles::new(Arc::clone(&self.clock)));
        all.insert(user.principal().to_owned(), Arc::clone(&new));
        new
    }

    fn find_or_add(
        &self,
        user: &UserRights,
        fits: fn(&Rights, IpAddr) -> bool,
    ) -> Result<Arc<Cluster>, ClientFailure> {
        let (mut all, now) = (self.of_users.lock(), self.clock.monotonic());
        let found = all.iter_mut().find(|it| {
            it.principal == user.principal()
                && user.rights().is_none_or(|rights| fits(rights, it.address))
        });
        if let Some(found) = found {
            found.last_used = now;
            return Ok(Arc::clone(&found.cluster));
        }
        let principal = user.principal();
        let address = user.rights().map_or(Ipv4Addr::UNSPECIFIED.into(), Rights::address);
        let cluster = self.own.new_for(Caller {
            requester: Some(Requester::User { principal: principal.into(), address }),
            throttles: Some(self.throttles(user)),
        })?;
        drop_idle(&mut all);
        let principal = principal.to_owned();
        all.push(UserClient { principal, address, cluster: Arc::clone(&cluster), last_used: now });
        Ok(cluster)
    }
}

/// Makes room for one more, by dropping the least recently used.
fn drop_idle(all: &mut Vec<UserClient>) {
    let is_idle = |it: &UserClient| Arc::strong_count(&it.cluster) == 1;
    let mut idle: Vec<Monotonic> =
        all.iter().filter(|it| is_idle(it)).map(|it| it.last_used).collect();
    idle.sort_unstable();
    if let Some(excess) = idle.len().checked_sub(MAX_IDLE) {
        all.retain(|it| !is_idle(it) || it.last_used > idle[excess]);
    }
}
