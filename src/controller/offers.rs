//! A broker without the controller role keeps connections open to all controllers, for their requests (`peer::reverse`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::handle::Controller;
use crate::peer::build::REVERSE_CONNECTIONS;
use crate::peer::connection::{MISDIRECTED, connect};
use crate::peer::reverse::{Use, until_used};
use crate::peer::{Kind, PeerClient, PeerClientOptions};
use crate::raft::types::address;
use ottla_net::{BoxStream, HostPort};
use ottla_types::{DirectoryId, ExponentialBackoff};

/// Unused connections for each controller. A new leader needs two at once, for heartbeats and for entries.
const SPARE: usize = 2;

/// A controller uses a few. Those of a machine that has vanished never end, so the oldest are closed beyond this number.
const MOST_IN_USE: usize = 12;

/// A controller that starts does not wait long for the brokers.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(10, 200);

/// The log says why once all attempts have failed for this long. A controller that restarts takes less.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);

const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// Without a message from a leader for this long, the controllers are asked who leads.
const LEADERLESS: Duration = Duration::from_secs(1);

impl Controller {
    /// Runs for as long as the controller does.
    pub(super) async fn offer_connections(this: Weak<Self>) {
        let Some(controller) = this.upgrade() else { return };
        let (peers, mut place_is_ours) =
            (Arc::clone(&controller.peers), controller.place_is_ours.subscribe());
        drop(controller);
        let offers = !peers.is_controller && peers.builds.this().newest >= REVERSE_CONNECTIONS;
        if !offers || place_is_ours.wait_for(|is_ours| *is_ours).await.is_err() {
            return;
        }
        let mut offering: BTreeMap<HostPort, JoinSet<()>> = BTreeMap::new();
        while let Some(controller) = this.upgrade() {
            let targets = controller.controllers_to_offer_to();
            offering.retain(|target, _| targets.contains(target));
            for target in targets {
                let spare = |nth| offer(this.clone(), Arc::clone(&peers), target.clone(), nth == 0);
                offering.entry(target.clone()).or_insert_with(|| (0..SPARE).map(spare).collect());
            }
            if controller.contacts.leaderless() > LEADERLESS {
                controller.look_for_unknown_leader(offering.keys()).await;
            }
            drop(controller);
            sleep(LOOK_AGAIN).await;
        }
    }

    /// All known controllers but those of 0.3.0, which dial brokers themselves.
    fn controllers_to_offer_to(&self) -> BTreeSet<HostPort> {
        let mut targets: BTreeSet<HostPort> = self.seeds.addresses().iter().cloned().collect();
        targets.extend(self.named_leader.lock().clone());
        for (voter, node) in self.peers.members.voters() {
            match self.peers.builds.met(voter) {
                Some(build) if build.newest < REVERSE_CONNECTIONS => {
                    targets.remove(&address(&node))
                }
                Some(_) | None => targets.insert(address(&node)),
            };
        }
        targets
    }

    /// Each round connects anew: an old connection may lead to a machine that has vanished.
    async fn look_for_unknown_leader(&self, known: impl Iterator<Item = &HostPort>) {
        let known: BTreeSet<&HostPort> = known.collect();
        let seeds = self.seeds.addresses().iter().filter(|it| !known.contains(it));
        let targets: Vec<HostPort> = seeds.chain(known.iter().copied()).cloned().collect();
        let requests = targets.into_iter().map(|target| async move {
            let client = PeerClient::new(Arc::clone(&self.peers), target, None, Kind::Requests);
            client.leader(LEADERLESS).await
        });
        let mut named = join_all(requests).await.into_iter().flatten();
        if let Some(leader) = named.find(|it| !known.contains(it)) {
            *self.named_leader.lock() = Some(leader);
        }
    }

    async fn serve_offered(self: Arc<Self>, stream: BoxStream, usage: Use, user: DirectoryId) {
        match usage {
            Use::Peer => self.accept_peer(stream).await,
            Use::Relay if self.peers.members.voters().contains_key(&user) => {
                self.relay(stream).await
            }
            Use::Relay => {}
        }
    }
}

/// Keeps one unused connection open to that controller, and serves those that it uses.
async fn offer(
    this: Weak<Controller>,
    peers: Arc<PeerClientOptions>,
    target: HostPort,
    explains: bool,
) {
    let (mut failures, mut tasks, mut in_use) = (0_u32, JoinSet::new(), VecDeque::new());
    let mut explain_at = None;
    loop {
        if failures == 0 {
            explain_at = explains.then(|| peers.presence.age() + EXPLAIN_AFTER);
        }
        let (mut stream, met) =
            match connect(&peers, &target, &peers.hello(Kind::Reverse, None)).await {
                Ok((stream, met, _)) => (stream, met),
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if explain_at.take_if(|at| *at <= peers.presence.age()).is_some() {
                        tracing::warn!("a controller cannot send this broker metadata: {error}");
                    }
                    sleep(BACKOFF.pause_after(failures)).await;
                    continue;
                }
            };
        failures = 0;
        let is_misdirected = peers.members.is_misdirected(&target, met.identity.node_id);
        let lifetime = if is_misdirected { MISDIRECTED } else { Duration::MAX };
        let used = until_used(&mut stream, || peers.round_trips.longest());
        let Ok(Ok(usage)) = timeout(lifetime, used).await else {
            sleep(BACKOFF.pause_after(0)).await;
            continue;
        };
        let Some(controller) = this.upgrade() else { return };
        while tasks.try_join_next().is_some() {}
        in_use.push_back(tasks.spawn(controller.serve_offered(
            stream,
            usage,
            met.identity.directory_id,
        )));
        in_use.retain(|task| !task.is_finished());
        in_use.drain(..in_use.len().saturating_sub(MOST_IN_USE)).for_each(|task| task.abort());
    }
}
