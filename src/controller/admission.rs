//! The admission of this node to the cluster. The lowest of the configured controllers forms the
//! cluster if there is none, and every node asks the leader to make it a member until it is one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::formation::{Candidate, Formation, FormationError};
use crate::peer::message::{
    FormQuery, JoinRequest, JoinResponse, PeerRequest, PeerResponse, TakeoverState,
};
use crate::peer::{Kind, PeerClient, PeerClientOptions, PeerError};
use crate::raft::contacts::Contacts;
use crate::raft::founding::{found, has_only_first_snapshot};
use crate::raft::types::{MemberNode, Raft, address, leads};
use crate::seeds::Seeds;
use crate::takeover::{Gathered, Gathering, Greatest, KafkaSource, first_image};
use ottla_log::LogDirectory;
use ottla_net::transport::HostPort;
use ottla_storage::{Offload, offload};
use ottla_types::ids::uuid_to_base64;
use ottla_types::{DirectoryId, Offset, Random, watch};

/// Pause between two requests to join.
const JOIN_PAUSE: Duration = Duration::from_millis(200);
/// A node that no leader has sent anything for this long may have been forgotten.
const FORGOTTEN: Duration = Duration::from_secs(3);
/// Time limit for one answer.
const JOIN_PATIENCE: Duration = Duration::from_secs(6);
/// Time limit for finding another process with this node's directory, if nobody answers.
const PLACE_PATIENCE: Duration = Duration::from_secs(1);
/// A wait is explained once in so many rounds.
const EXPLAIN_EVERY: u32 = 50;

/// The reason why this node cannot become a member and must stop.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
pub enum AdmissionError {
    #[error(transparent)]
    Formation(#[from] FormationError),
    /// The leader will never accept this node.
    #[error("the cluster refuses this node: {0}")]
    Refused(String),
    /// Another process uses the same metadata directory: one of the two is a copy.
    #[error(
        "another process holds this node's place: at {address} answers the same metadata directory {directory}. \
         One of the two is a copy of the other: stop one. To run a copied or restored cluster beside the first, \
         make it one of its own by `ottla storage new-cluster` on each of its nodes, before they start"
    )]
    Copy {
        /// The other process's address.
        address: HostPort,
        directory: DirectoryId,
    },
    /// The cluster's id could not be stored durably.
    #[error("the cluster id cannot be stored: {0}")]
    Binding(String),
    /// Kafka's metadata does not fit together.
    #[error("Kafka's metadata cannot be taken over: {0}")]
    Takeover(String),
    /// The raft node does not run.
    #[error("the metadata log cannot be used: {0}")]
    Raft(String),
}

/// Everything that a node needs to be admitted.
pub struct Admission {
    pub raft: Raft,
    /// This node's id and address.
    pub itself: MemberNode,
    /// The controllers in the configuration.
    pub seeds: Arc<Seeds>,
    /// True if this node can be a voter.
    pub is_controller: bool,
    /// Stores the cluster's id.
    pub directory: Arc<LogDirectory>,
    pub peers: Arc<PeerClientOptions>,
    pub contacts: Arc<Contacts>,
    pub offload: Arc<dyn Offload>,
    /// The id of a cluster that this node forms, if one was chosen.
    pub new_cluster_id: Option<String>,
    /// The source of a new cluster's id otherwise.
    pub random: Arc<dyn Random>,
    /// The metadata that Kafka has left on this node's disks.
    pub kafka: Arc<KafkaSource>,
    /// Set to true once this node may take part in the quorum.
    pub place_is_ours: watch::Sender<bool>,
}

impl Admission {
    /// Runs until this node is a member.
    pub async fn run(&self) -> Result<(), AdmissionError> {
        self.take_place().await?;
        if !self.is_initialised().await? {
            if let Some(log) = self.kafka.log().filter(|_| self.seeds.addresses().len() > 1) {
                tracing::info!(
                    "this node has Kafka's metadata up to {}. The cluster begins once all listed \
                     controllers run. One that is lost can be started with empty directories, or struck \
                     from the list on every node, as long as most of Kafka's voters bring theirs",
                    log.position
                );
            }
            let voters = match self.seeds.voters() {
                [] => self.meet().await?,
                listed => listed.to_vec(),
            };
            if voters.first() == Some(&self.itself) {
                self.form(voters).await?;
            }
        }
        self.join().await
    }

    /// Joins again whenever this node was dropped from the quorum: that happens to a voter that is removed
    /// while nobody hears it. No leader sends it anything then, so it cannot learn of that by itself.
    pub async fn keep(&self) -> Result<(), AdmissionError> {
        loop {
            tokio::time::sleep(FORGOTTEN).await;
            if self.contacts.leaderless() > FORGOTTEN && !self.leads() {
                self.join().await?;
            }
        }
    }

    /// Makes sure that no other process uses this node's directory, before this node votes or can
    /// be elected: the votes of both would count twice. The quorum knows the node's last address; a
    /// node that has not moved finds itself there.
    async fn take_place(&self) -> Result<(), AdmissionError> {
        let directory = self.directory.directory_id();
        // Once openraft answers, its metrics show the content of its store.
        self.is_initialised().await?;
        let known = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            metrics.membership_config.membership().get_node(&directory).cloned()
        };
        if let Some(known) = known.filter(|known| !known.is_given_up()) {
            let address = address(&known);
            self.peers.await_lookups(std::slice::from_ref(&address)).await;
            let found = self.client(address.clone()).who(PLACE_PATIENCE).await;
            if found
                .is_ok_and(|it| it.directory_id == directory && it.process != self.peers.process)
            {
                return Err(AdmissionError::Copy { address, directory });
            }
        }
        self.raft.runtime_config().elect(true);
        self.place_is_ours.send_replace(true);
        if self.is_only_voter_without_leader() {
            // openraft would wait for its next tick.
            let elected = self.raft.trigger().elect().await;
            elected.map_err(|error| AdmissionError::Raft(error.to_string()))?;
        }
        Ok(())
    }

    fn is_only_voter_without_leader(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        metrics.current_leader.is_none() && metrics.membership_config.voter_ids().eq([metrics.id])
    }

    async fn is_initialised(&self) -> Result<bool, AdmissionError> {
        self.raft.is_initialized().await.map_err(|error| AdmissionError::Raft(error.to_string()))
    }

    /// Asks the bootstrap servers who they are. Returns the voters of a new cluster, by node id; none
    /// if there is a cluster already, or this node is not one of the servers.
    async fn meet(&self) -> Result<Vec<MemberNode>, AdmissionError> {
        let servers = self.seeds.addresses();
        if !self.is_controller || !servers.contains(&address(&self.itself)) {
            return Ok(Vec::new());
        }
        let clients = servers.iter().map(|server| self.client(server.clone())).collect();
        Ok(Candidate::meet(clients).await?)
    }

    async fn form(&self, voters: Vec<MemberNode>) -> Result<(), AdmissionError> {
        let clients = voters[1..].iter().map(|voter| self.client(address(voter))).collect();
        let candidate = Candidate {
            directory_id: self.directory.directory_id(),
            voters,
            cluster_id: self.directory.cluster_id(),
            clients,
        };
        let fresh_id =
            || self.new_cluster_id.clone().unwrap_or_else(|| uuid_to_base64(self.random.uuid()));
        let mut round = 0;
        // Each round begins with the agreement: a controller may have come back on other directories.
        let (cluster_id, members, kafka) = loop {
            let agreed = candidate.agree(fresh_id).await?;
            let Formation::Agreed { cluster_id, mut members } = agreed else { return Ok(()) };
            let voters = candidate.voters.clone();
            let gathering = Gathering {
                peers: &self.peers,
                own: &self.kafka,
                offload: &*self.offload,
                query: FormQuery { voters, cluster_id: Some(cluster_id.clone()) },
                members: &mut members,
            };
            match gathering.run().await {
                Ok(Gathered::Formed) => return Ok(()),
                Ok(Gathered::Nothing) => break (cluster_id, members, None),
                Ok(Gathered::Greatest(kafka)) => break (cluster_id, members, Some(kafka)),
                Err(why) if round % EXPLAIN_EVERY == 0 => {
                    tracing::warn!("the cluster is not formed yet: {why}");
                }
                Err(_) => {}
            }
            round += 1;
            tokio::time::sleep(JOIN_PAUSE).await;
        };
        bind(&self.directory, &*self.offload, &self.peers, &cluster_id).await?;
        candidate.bind(&cluster_id).await;
        if let Some(kafka) = kafka {
            return self.take_over(cluster_id, members, *kafka).await;
        }
        tracing::info!(%cluster_id, "forming a new cluster of {} voters", members.len());
        match self.raft.initialize(members).await {
            Ok(()) => Ok(()),
            // A vote of another round may have come in between; then the group exists already.
            Err(error) if error.api_error().is_some() => Ok(()),
            Err(error) => Err(AdmissionError::Raft(error.to_string())),
        }
    }

    /// Founds the group on Kafka's metadata. Its log goes on where Kafka's ends.
    async fn take_over(
        &self,
        cluster_id: String,
        members: BTreeMap<DirectoryId, MemberNode>,
        Greatest { node_id, position, image }: Greatest,
    ) -> Result<(), AdmissionError> {
        tracing::info!(
            %cluster_id,
            "forming a cluster of {} voters with Kafka's metadata: controller {node_id} has the \
             greatest log, up to {position}, with {} topics",
            members.len(),
            image.topics.len()
        );
        let job = move || first_image(&image, &cluster_id, position.end.max(Offset::ZERO));
        let first = offload(&*self.offload, job)
            .await
            .map_err(|error| AdmissionError::Takeover(error.to_string()))?
            .map_err(|error| AdmissionError::Takeover(error.to_string()))?;
        found(&self.raft, &*self.offload, members, first).await.map_err(AdmissionError::Raft)
    }

    async fn join(&self) -> Result<(), AdmissionError> {
        let mut clients: BTreeMap<HostPort, PeerClient> = BTreeMap::new();
        let directory_id = self.directory.directory_id();
        let voter = self.is_controller;
        let request =
            PeerRequest::Join(JoinRequest { directory_id, node: self.itself.clone(), voter });
        let mut leader = None;
        let mut explained = self.peers.presence.age();
        loop {
            if self.leads() {
                return Ok(());
            }
            for controller in self.controllers().into_iter().chain(leader.take()) {
                clients.entry(controller.clone()).or_insert_with(|| self.client(controller));
            }
            let mut explanations = Vec::new();
            for client in clients.values() {
                match self.request_to_join(client, &request).await {
                    Ok(PeerResponse::Join(JoinResponse::Member)) => return Ok(()),
                    Ok(PeerResponse::Join(JoinResponse::Refused { reason })) => {
                        return Err(AdmissionError::Refused(reason));
                    }
                    Ok(PeerResponse::Join(JoinResponse::Wait { reason })) => {
                        explanations = vec![reason];
                        break;
                    }
                    Ok(PeerResponse::Join(JoinResponse::NotLeader)) => {
                        leader = client.leader(JOIN_PATIENCE).await.or(leader);
                    }
                    Ok(_) => {
                        explanations.push(format!("{} answered out of turn", client.target()));
                    }
                    Err(PeerError::Refused { reason, .. }) => explanations.push(reason),
                    Err(error) => explanations.push(error.to_string()),
                }
            }
            // Behind a firewall that drops packets a round takes seconds.
            if self.peers.presence.age() - explained >= JOIN_PAUSE * EXPLAIN_EVERY {
                explained = self.peers.presence.age();
                let why = explanations.join("; ");
                let members = Arc::clone(&self.raft.metrics().borrow().membership_config);
                match members.membership().get_node(&directory_id) {
                    Some(_) => tracing::info!("looking for the active controller: {why}"),
                    None => tracing::info!("waiting to become a member of the cluster: {why}"),
                }
            }
            tokio::time::sleep(JOIN_PAUSE).await;
        }
    }

    /// Sends the request to join, unless the leader's cluster only has the id of this broker's. With a
    /// chosen id, controllers that have lost their disks form such a cluster, and its log must not be
    /// mixed with this node's. The true leader may have other voters by now, but never a shorter log.
    async fn request_to_join(
        &self,
        client: &PeerClient,
        request: &PeerRequest,
    ) -> Result<PeerResponse, PeerError> {
        if let Some(objection) = self.check_takeover(client).await? {
            return Ok(PeerResponse::Join(objection));
        }
        let own = self.raft.metrics().borrow().clone();
        if let Some(last_index) = own.last_log_index.filter(|_| !self.is_controller) {
            let response = client.call(&PeerRequest::DescribeQuorum, JOIN_PATIENCE).await?;
            let PeerResponse::DescribeQuorum(Ok(quorum)) = response else {
                return Ok(PeerResponse::Join(JoinResponse::NotLeader));
            };
            let members = own.membership_config.membership();
            let is_foreign =
                quorum.voters.iter().all(|voter| members.get_node(&voter.directory_id).is_none());
            if is_foreign && quorum.high_watermark.0.unsigned_abs() <= last_index {
                let reason = format!(
                    "its controllers have formed it anew under the same id, and lack the metadata \
                     that {} has. Give them their former directories back; or empty this broker's \
                     directories, whose records are lost then",
                    self.directory.path().display()
                );
                return Ok(PeerResponse::Join(JoinResponse::Refused { reason }));
            }
        }
        client.call(request, JOIN_PATIENCE).await
    }

    /// Returns what stands in for the peer's answer if this node, which has come from Kafka, must not
    /// ask it to join.
    async fn check_takeover(&self, client: &PeerClient) -> Result<Option<JoinResponse>, PeerError> {
        let refused = |reason: &str| Some(JoinResponse::Refused { reason: reason.to_owned() });
        if has_only_first_snapshot(&self.raft.metrics().borrow()) {
            // Raft would take this node's snapshot for the beginning of the leader's log.
            let response = client.call(&PeerRequest::DescribeQuorum, JOIN_PATIENCE).await?;
            let PeerResponse::DescribeQuorum(Ok(quorum)) = response else {
                return Ok(Some(JoinResponse::NotLeader));
            };
            let mut members = quorum.voters.iter().chain(&quorum.observers);
            if !members.any(|member| member.directory_id == self.directory.directory_id()) {
                return Ok(refused(
                    "it has begun a takeover that the other controllers did without it. Run `ottla \
                     takeover --discard` on this node alone, and start it again",
                ));
            }
        } else if self.kafka.metadata().is_some() {
            let response = client.call(&PeerRequest::DescribeTakeover, JOIN_PATIENCE).await?;
            let PeerResponse::Takeover(TakeoverState { is_taken_over: Some(is_so), .. }) = response
            else {
                return Ok(Some(JoinResponse::NotLeader));
            };
            if !is_so {
                return Ok(refused(
                    "its controllers have formed it without Kafka's metadata, so it knows none of this \
                     node's topics. Start them on the directories that Kafka's controllers used",
                ));
            }
        }
        Ok(None)
    }

    /// Returns the addresses of the controllers in the configuration, and of the present voters as
    /// far as this node knows them. This node is one of them: a leader whose address has changed has
    /// to tell itself.
    fn controllers(&self) -> Vec<HostPort> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let membership = metrics.membership_config.membership();
        let voters = membership.voter_ids().filter_map(|voter| membership.get_node(&voter));
        let known = voters.filter(|voter| !voter.is_given_up()).map(address);
        self.seeds.addresses().iter().cloned().chain(known).collect()
    }

    /// True if this node leads and the quorum knows its address: then it need not ask itself.
    fn leads(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        leads(&metrics)
            && metrics.membership_config.membership().get_node(&metrics.id) == Some(&self.itself)
    }

    fn client(&self, address: HostPort) -> PeerClient {
        PeerClient::new(Arc::clone(&self.peers), address, None, Kind::Requests)
    }
}

/// Binds this node to a cluster, durably and once.
pub async fn bind(
    directory: &Arc<LogDirectory>,
    offload_to: &dyn Offload,
    peers: &PeerClientOptions,
    cluster_id: &str,
) -> Result<(), AdmissionError> {
    match directory.cluster_id() {
        Some(bound) if bound == cluster_id => {}
        Some(bound) => {
            return Err(AdmissionError::Binding(format!(
                "this node belongs to cluster {bound}, not to {cluster_id}"
            )));
        }
        None => {
            let (directory, bound) = (Arc::clone(directory), cluster_id.to_owned());
            offload(offload_to, move || directory.set_cluster_id(&bound))
                .await
                .map_err(|error| AdmissionError::Binding(error.to_string()))?
                .map_err(|error| AdmissionError::Binding(error.to_string()))?;
        }
    }
    *peers.cluster_id.lock() = Some(cluster_id.to_owned());
    Ok(())
}
