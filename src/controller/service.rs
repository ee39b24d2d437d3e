//! This node's answers to its peers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use uuid::Uuid;

use crate::handle::Controller;
use crate::machine::{Command, Reply};
use crate::membership;
use crate::peer::build::TAKEOVER;
use crate::peer::frame::{Hello, Introduction};
use crate::peer::message::{
    FormQuery, FormResponse, PeerRequest, PeerResponse, Submission, TakeoverState,
};
use crate::peer::presence::{PeerSession, Taken};
use crate::peer::{Build, Kind, PeerService, Welcome, serve_peer};
use crate::quorum_info::QuorumInfo;
use crate::raft::appending::append_entries;
use crate::raft::types::{MemberNode, Metrics};
use crate::revocations;
use ottla_log::LastRegistration;
use ottla_net::transport::{BoxStream, HostPort};
use ottla_types::{DirectoryId, ErrorCode, NodeId};

/// The longest time for which the answer to a change of the voters waits for the timeline.
const TIMELINE_PATIENCE: Duration = Duration::from_millis(100);

/// The longest time for which a question about a registration waits for the commands before it.
const REGISTRATION_PATIENCE: Duration = Duration::from_secs(5);

impl Controller {
    /// Serves a connection whose first bytes are the peer magic; the stream still has them.
    pub async fn accept_peer(self: &Arc<Self>, stream: BoxStream) {
        let mut stopping = self.stopping.subscribe();
        let stop = async move {
            // The sender is dropped only with the controller itself.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        };
        let service = Arc::new(ControllerService::new(Arc::clone(self)));
        if let Err(error) = serve_peer(stream, service, stop).await {
            tracing::debug!("a peer connection ended: {error}");
        }
    }
}

/// Answers the requests of one peer connection.
pub struct ControllerService {
    controller: Arc<Controller>,
}

impl ControllerService {
    pub fn new(controller: Arc<Controller>) -> ControllerService {
        ControllerService { controller }
    }
}

impl PeerService for ControllerService {
    fn introduction(&self) -> Introduction {
        self.controller.peers.introduction()
    }

    fn is_followed_by(&self, build: &Build) -> bool {
        build.first_unknown(&self.controller.metadata.image().features).is_none()
    }

    fn greet(&self, hello: &Hello, them: &Introduction) -> Result<Welcome, String> {
        let controller = &self.controller;
        let (us, levels) = (controller.itself.node_id, &controller.metadata.image().features);
        let ours = controller.peers.builds.this();
        let version = ours.agree(us, (hello.node_id, &them.build), levels)?;
        self.check(hello)?;
        // It would take this node for an empty one, and form a cluster without topics.
        let may_form = hello.kind == Kind::Requests && version < TAKEOVER;
        if may_form && controller.peers.is_controller && controller.kafka.metadata().is_some() {
            return Err(format!(
                "node {us} brings Kafka's metadata, which Ottla {} cannot take over: upgrade node {}",
                them.build.release, hello.node_id
            ));
        }
        let session = self.session(hello, them)?;
        controller.peers.builds.note(hello.directory_id, &them.build, them.is_controller);
        Ok(Welcome { node_id: us, directory_id: controller.directory_id(), version, session })
    }

    fn handle(&self, peer: Arc<Hello>, request: PeerRequest) -> BoxFuture<'static, PeerResponse> {
        let controller = Arc::clone(&self.controller);
        Box::pin(async move {
            match request {
                PeerRequest::Vouch(vouch) => {
                    let now = controller.clock.monotonic();
                    // Others lead in the place of a fenced broker. The image shows that even after
                    // a restart, which loses the promises that this witness made about it.
                    let image = controller.metadata.image();
                    let is_fenced = image
                        .broker(peer.node_id)
                        .is_some_and(|broker| broker.fenced && broker.incarnation == vouch.process);
                    let vouched = controller.vouching.lock().vouch(now, peer.node_id, vouch);
                    PeerResponse::Vouched(vouched && !is_fenced)
                }
                request => controller.respond(request).await,
            }
        })
    }

    fn park(&self, peer: DirectoryId, stream: BoxStream) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(self.controller.peers.reverse.park(peer, stream))
    }

    fn closed(&self, peer: &Hello) {
        self.controller.leadership.note_broken(peer.node_id);
        if peer.kind == Kind::Requests && self.controller.is_active() {
            self.controller.suspect(peer.node_id);
        }
        if peer.kind == Kind::Raft {
            self.controller.suspect_leader(peer.directory_id);
        }
    }
}

impl ControllerService {
    /// Checks that a peer, of whatever build, belongs to this cluster and means this node.
    fn check(&self, hello: &Hello) -> Result<(), String> {
        let controller = &self.controller;
        let directory_id = controller.directory_id();
        if let Some(expected) = hello.expected_directory
            && expected != directory_id
        {
            return Err(format!("this is metadata directory {directory_id}, not {expected}"));
        }
        if controller.has_given_up(hello.directory_id) {
            return Err(format!(
                "metadata directory {} was given up by ottla metadata-quorum --unsafe-recover: \
                 start node {} with an empty one",
                hello.directory_id, hello.node_id
            ));
        }
        match (controller.directory.cluster_id(), &hello.cluster_id) {
            (Some(ours), Some(theirs)) if ours != *theirs => {
                Err(format!("this node belongs to cluster {ours}, not to {theirs}"))
            }
            (None, Some(theirs)) if matches!(hello.kind, Kind::Raft | Kind::Snapshot) => {
                *controller.leader_cluster_id.lock() = Some(theirs.clone());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Refuses a copy of another connected node. A copy of this node may send requests, and so
    /// learns that the original is here.
    fn session(&self, hello: &Hello, them: &Introduction) -> Result<Option<PeerSession>, String> {
        let (peers, directory_id) = (&self.controller.peers, hello.directory_id);
        let is_copy = directory_id == peers.directory_id && them.process != peers.process;
        if is_copy {
            let taken = || Taken::by(peers.node_id, directory_id).to_string();
            return if hello.kind == Kind::Requests { Ok(None) } else { Err(taken()) };
        }
        let session = peers.presence.enter(directory_id, hello.node_id, them.process);
        session.map(Some).map_err(|taken| taken.to_string())
    }
}

impl Controller {
    /// True if that directory was given up after a majority was lost. It may have a history of its
    /// own.
    fn has_given_up(&self, directory_id: DirectoryId) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let node = metrics.membership_config.membership().get_node(&directory_id);
        node.is_some_and(MemberNode::is_given_up)
    }

    /// Answers one request, whoever sent it.
    pub(super) async fn respond(&self, request: PeerRequest) -> PeerResponse {
        let raft = &self.raft;
        if matches!(
            request,
            PeerRequest::AppendEntries(_)
                | PeerRequest::Vote(_)
                | PeerRequest::InstallSnapshot(_)
                | PeerRequest::DescribeLog
        ) {
            let mut place_is_ours = self.place_is_ours.subscribe();
            // The sender is dropped only with the controller itself.
            let _ = place_is_ours.wait_for(|is_ours| *is_ours).await;
        }
        if let Some(refusal) = self.refuse_leader(&request) {
            return refusal;
        }
        match request {
            PeerRequest::Ping => PeerResponse::Pong,
            PeerRequest::DescribeLog => {
                let applied = raft.metrics().borrow().last_applied;
                PeerResponse::Log(self.history.marks(applied))
            }
            PeerRequest::AppendEntries(rpc) => {
                let _led = self.contacts.led();
                PeerResponse::AppendEntries(append_entries(raft, rpc).await)
            }
            PeerRequest::Vote(rpc) => PeerResponse::Vote(match self.refuse_candidate(&rpc).await {
                Some(refusal) => Ok(refusal),
                None => membership::vote(raft, rpc).await,
            }),
            PeerRequest::InstallSnapshot(rpc) => {
                let _led = self.contacts.led();
                PeerResponse::InstallSnapshot(raft.install_snapshot(rpc).await)
            }
            PeerRequest::Form(query) => PeerResponse::Form(self.form(&query).await),
            PeerRequest::Bind { cluster_id } => {
                let bound = self.bind(&cluster_id).await;
                PeerResponse::Bind(bound.map_err(|error| error.to_string()))
            }
            PeerRequest::Join(request) => match self.refuse_member(request.directory_id) {
                Some(refusal) => PeerResponse::Join(refusal),
                None => PeerResponse::Join(self.membership.join(raft, &request).await),
            },
            PeerRequest::Submit(submission) => self.carry_out(None, submission).await,
            PeerRequest::SubmitOnce(id, submission) => self.carry_out(Some(id), submission).await,
            // No node vouches for itself.
            PeerRequest::Vouch(_) => PeerResponse::Vouched(false),
            PeerRequest::Disown(request) => {
                let left = self.disown(&request);
                let millis = |left: Duration| u32::try_from(left.as_millis()).unwrap_or(u32::MAX);
                // Rounded up, so that the controller does not wait too short a time.
                PeerResponse::Disowned(left.map(|left| millis(left).saturating_add(1)))
            }
            PeerRequest::WhoLeads => {
                PeerResponse::Leader(self.leader_node(&self.raft.metrics().borrow()))
            }
            PeerRequest::DescribeTakeover => {
                let (kafka_log, image) = (self.kafka.log(), self.metadata.image());
                let is_taken_over = image.cluster_id.is_some().then_some(image.is_taken_over);
                PeerResponse::Takeover(TakeoverState { kafka_log, is_taken_over })
            }
            PeerRequest::FetchKafkaMetadata { from } => {
                PeerResponse::KafkaMetadata(self.kafka.piece(from, &*self.offload).await)
            }
            PeerRequest::ChangeQuorum { change, remaining_ms } => {
                let patience = Duration::from_millis(remaining_ms);
                let only_brokers = self.only_brokers();
                let changed = self.membership.alter(raft, &only_brokers, &change, patience).await;
                if changed.is_ok() {
                    // Any decision takes the change into the timeline. If this one fails, the next does.
                    let _ = self.submit_here(Command::Tick, None, None, TIMELINE_PATIENCE).await;
                }
                PeerResponse::ChangeQuorum(changed)
            }
            PeerRequest::Heartbeat(request) => {
                PeerResponse::Heartbeat(self.leadership.heartbeat_under_lease(&request).await)
            }
            PeerRequest::AgreeOnTime { node_id, wall } => {
                PeerResponse::AgreedTime(self.agree_on_time(node_id, wall))
            }
            PeerRequest::DescribeRegistration(node_id) => {
                PeerResponse::Registration(self.registration(node_id).await)
            }
            PeerRequest::ConfirmLeaderEpochs(requested) => PeerResponse::LeaderEpochsConfirmed(
                self.confirm_as_controller(&requested).await.ok_or(ErrorCode::NotController),
            ),
            PeerRequest::DescribeQuorum => PeerResponse::DescribeQuorum(
                self.quorum_as_controller().await.ok_or(ErrorCode::NotController),
            ),
        }
    }

    /// Nodes catch up to its high watermark, so a controller that may be deposed must not answer.
    async fn quorum_as_controller(&self) -> Option<QuorumInfo> {
        let (came, term) = (self.clock.monotonic(), self.active_term()?);
        self.lease.was_certain_at(term, came).await.then(|| self.quorum())
    }

    /// Returns a broker's last registration, if this node is the active controller.
    async fn registration(&self, node_id: NodeId) -> Result<Option<LastRegistration>, ErrorCode> {
        // A registration that an earlier process has left in the queue is decided first.
        let decided = self.submit_here(Command::Tick, None, None, REGISTRATION_PATIENCE).await;
        decided.map_err(|_| ErrorCode::NotController)?;
        Ok(self.metadata.image().broker(node_id).map(|broker| LastRegistration {
            broker_epoch: broker.broker_epoch,
            incarnation: broker.incarnation,
            directories: broker.directories.clone(),
        }))
    }

    /// Returns the members that cannot be voters.
    fn only_brokers(&self) -> BTreeSet<DirectoryId> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let members = metrics.membership_config.membership().nodes().map(|(member, _)| *member);
        members.filter(|member| !self.is_controller(&metrics, *member)).collect()
    }

    /// True if that member is reached at a CONTROLLER listener.
    fn is_controller(&self, metrics: &Metrics, member: DirectoryId) -> bool {
        metrics.membership_config.voter_ids().any(|voter| voter == member)
            || self.peers.builds.is_controller(member)
    }

    /// True if a member's CONTROLLER listener has that address.
    pub fn is_reached_at(&self, address: &HostPort) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let mut members = metrics.membership_config.membership().nodes();
        self.named_leader.lock().as_ref() == Some(address)
            || members.any(|(member, node)| {
                node.host == address.host
                    && node.port == address.port
                    && self.is_controller(&metrics, *member)
            })
    }

    async fn carry_out(&self, id: Option<Uuid>, submission: Submission) -> PeerResponse {
        let patience = Duration::from_millis(submission.remaining_ms);
        let requested_by = submission.origin.client();
        // A node itself only adds the cluster's first users.
        let is_revocation = !submission.origin.client_address.is_empty()
            && revocations::may_revoke(&submission.command);
        // The submitter hears the reason before it gives up.
        let deadline = self.clock.monotonic().plus(patience * 4 / 5);
        let done = self.submit_here(submission.command, id, requested_by, patience).await;
        if is_revocation
            && !matches!(done, Err(_) | Ok(Reply::Refused(_)))
            && let Err(refusal) =
                self.await_enforcement(deadline.since(self.clock.monotonic())).await
        {
            return PeerResponse::Submit(Ok(Reply::Refused(refusal)));
        }
        PeerResponse::Submit(done)
    }

    /// Tells whether a cluster can be formed with this node. It cannot if the node belongs to a
    /// group already, or does not know.
    async fn form(&self, query: &FormQuery) -> FormResponse {
        if self.raft.is_initialized().await.unwrap_or(true) {
            FormResponse::Formed
        } else if !self.seeds.agree(&query.voters) {
            FormResponse::OtherVoters { voters: self.seeds.advertised() }
        } else {
            let cluster_id = self.directory.cluster_id();
            FormResponse::Free { directory_id: self.directory_id(), cluster_id }
        }
    }
}
