//! A change of ACLs, users or tokens succeeds only once no majority of the brokers lacks it. Such a majority could go on
//! serving behind a cut (rule `revocation`). A node that is to authorize a change of metadata catches up first.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::LogIdOptionExt;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::handle::Controller;
use crate::machine::{AlterAccess, Command, ControllerRefusal};
use crate::peer::build::REVERSE_CONNECTIONS;
use crate::raft::network::MemberNetwork;
use crate::raft::types::{MemberNode, Metrics};
use ottla_metadata::features::{known_brokers, knows_confirm_leadership};
use ottla_metadata::{AccessRecord, BrokerRegistration, Image};
use ottla_security::NOT_ENFORCED;
use ottla_types::{DirectoryId, ErrorCode, ExponentialBackoff, NodeId, Offset};

/// Most brokers apply an entry within a millisecond of the controller.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(1, 200);

/// The time limit for one request to a broker.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// True if the command can take access away. An Allow can, with `allow.everyone.if.no.acl.found`.
pub(super) fn may_revoke(command: &Command) -> bool {
    let Command::AlterAccess(change) = command else { return false };
    match change {
        AlterAccess::CreateAcls(_)
        | AlterAccess::DeleteAcls(_)
        | AlterAccess::ChangeToken { .. } => true,
        AlterAccess::Set { records, .. } => {
            records.iter().any(|it| matches!(it, AccessRecord::Scram { .. }))
        }
        AlterAccess::Notices(_) | AlterAccess::CreateToken(_) => false,
    }
}

impl Controller {
    /// Waits until this node has all metadata that was committed before the call. False if that takes longer than `wait`.
    pub async fn catch_up(&self, wait: Duration) -> bool {
        let caught_up = async {
            let quorum = self.describe_quorum(self.clock.monotonic().plus(wait)).await.ok()?;
            self.until_applied(quorum.high_watermark.0.unsigned_abs()).await
        };
        timeout(wait, caught_up).await.is_ok_and(|it| it.is_some())
    }

    /// Waits until this node has applied the entries below `end`; none if it stops.
    pub(super) async fn until_applied(&self, end: u64) -> Option<()> {
        let has_all = |it: &Metrics| it.last_applied.next_index() >= end;
        self.raft.metrics().wait_for(has_all).await.ok().map(drop)
    }

    /// Returns a voter that ran 0.3.0 or earlier when this node last met it. Such a controller relies on brokers to
    /// stop with their sessions. With `is_strict`, also one whose release is unknown.
    pub fn old_voter(&self, is_strict: bool) -> Option<NodeId> {
        let image = self.metadata.image();
        let is_old = |(id, voter): &(DirectoryId, MemberNode)| {
            let met = self.peers.builds.met(*id).map(|it| it.newest < REVERSE_CONNECTIONS);
            let registered =
                || Some(!knows_confirm_leadership(&image.broker(voter.node_id)?.features));
            met.or_else(registered).unwrap_or(is_strict)
        };
        self.peers.members.voters().into_iter().find(is_old).map(|(_, voter)| voter.node_id)
    }

    /// Waits until the brokers that lack this node's present metadata are too few to serve by themselves.
    pub(super) async fn await_enforcement(&self, wait: Duration) -> Result<(), ControllerRefusal> {
        let image = self.metadata.image();
        let others = image.brokers.values().filter(|it| it.node_id != self.itself.node_id);
        let mut lacking: BTreeSet<NodeId> =
            others.filter(|it| may_serve_without_session(it)).map(|it| it.node_id).collect();
        let (sender, mut applied) = mpsc::channel(1);
        for (id, member) in self.peers.members.all() {
            if lacking.contains(&member.node_id) {
                // A task ends its last request: a connection with many abandoned ones counts as dead.
                let network = self.raft_network.to(id, &member);
                self.spawn(report_applied(member.node_id, network, image.offset(), sender.clone()));
            }
        }
        let enough = async {
            while lacking.len() > counted_brokers(&lacking, &image) / 2 {
                lacking.remove(&applied.recv().await?);
            }
            Some(())
        };
        timeout(wait, enough).await.ok().flatten().ok_or_else(|| not_enforced(&lacking, &image))
    }
}

/// Returns the number of brokers among which `lacking` must be no majority. They have not heard of those that were added
/// behind a cut.
fn counted_brokers(lacking: &BTreeSet<NodeId>, image: &Image) -> usize {
    let known = lacking.iter().filter_map(|it| Some(known_brokers(&image.broker(*it)?.features)));
    known.fold(image.brokers.len(), usize::min)
}

/// False for a broker of 0.3.0, and after a controlled shutdown.
fn may_serve_without_session(broker: &BrokerRegistration) -> bool {
    knows_confirm_leadership(&broker.features) && !(broker.fenced && broker.in_controlled_shutdown)
}

/// Sends `node` once it has applied `offset`. Ends earlier if nobody waits for that.
async fn report_applied(
    node: NodeId,
    network: MemberNetwork,
    offset: Offset,
    applied: mpsc::Sender<NodeId>,
) {
    let mut backoff = BACKOFF;
    while !applied.is_closed() {
        if let Ok(Some(marks)) = network.marks(REQUEST_TIMEOUT).await
            && marks.applied.is_some_and(|it| it.log_id.index >= offset.0.unsigned_abs())
        {
            // Enough others may have come first.
            let _ = applied.send(node).await;
            return;
        }
        sleep(backoff.next_pause()).await;
    }
}

fn not_enforced(lacking: &BTreeSet<NodeId>, image: &Image) -> ControllerRefusal {
    ottla_types::reached!("controller: most brokers lack a change of access");
    let brokers: Vec<String> = lacking.iter().map(NodeId::to_string).collect();
    let unknown = match lacking.len() > image.brokers.len() / 2 {
        true => "",
        false => ", not counting brokers that these may never have heard of",
    };
    let message = format!(
        "{NOT_ENFORCED} (node.id {}){unknown}. If they run, they may still allow the old access. Reconnect or \
         start them, or stop and unregister them",
        brokers.join(", ")
    );
    tracing::warn!("{message}");
    ControllerRefusal::new(ErrorCode::RequestTimedOut, message)
}
