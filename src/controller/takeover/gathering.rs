//! Finds the greatest of Kafka's metadata logs among the controllers, and fetches its content.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::kafka_metadata::KafkaPosition;
use crate::peer::message::{FormQuery, FormResponse, KafkaLog, PeerRequest, PeerResponse};
use crate::peer::{Kind, PeerClient, PeerClientOptions, PeerError};
use crate::raft::snapshot;
use crate::raft::types::{MemberNode, address};
use crate::takeover::choice::{Offer, check_majority, greatest};
use crate::takeover::source::KafkaSource;
use ottla_metadata::Image;
use ottla_net::transport::HostPort;
use ottla_storage::{Offload, offload};
use ottla_types::{DirectoryId, NodeId};

/// Time limit for one answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// The same for a piece of the metadata: before the first, all of it is encoded.
const PIECE_PATIENCE: Duration = Duration::from_secs(30);

/// The result of one attempt.
#[derive(Debug)]
pub enum Gathered {
    /// No controller has come with Kafka's metadata.
    Nothing,
    /// The cluster exists already.
    Formed,
    Greatest(Box<Greatest>),
}

/// The metadata that the cluster begins with.
#[derive(Debug)]
pub struct Greatest {
    /// The controller that has brought it.
    pub node_id: NodeId,
    pub position: KafkaPosition,
    pub image: Image,
}

/// The controller that forms the cluster, after all listed ones have agreed.
pub struct Gathering<'a> {
    pub peers: &'a Arc<PeerClientOptions>,
    pub own: &'a KafkaSource,
    pub offload: &'a dyn Offload,
    /// The question to which the listed controllers have agreed.
    pub query: FormQuery,
    /// The voters of the new cluster: the listed controllers, and those of Kafka's voters that were
    /// found besides.
    pub members: &'a mut BTreeMap<DirectoryId, MemberNode>,
}

impl Gathering<'_> {
    /// Makes one attempt. The error says what to wait for.
    pub async fn run(self) -> Result<Gathered, String> {
        let mut offers = Vec::new();
        for (&directory_id, member) in self.members.iter() {
            let log = self.log_of(directory_id, member).await?;
            offers.extend(log.map(|log| Offer { node_id: member.node_id, directory_id, log }));
        }
        let listed: Vec<NodeId> = self.query.voters.iter().map(|voter| voter.node_id).collect();
        let (mut tried, mut problems) = (listed.clone(), String::new());
        while let Some(voter) = unlisted_voter(&offers, &tried) {
            tried.push(voter.node_id);
            match self.meet(&voter).await {
                Ok(None) => return Ok(Gathered::Formed),
                Ok(Some(offer)) => {
                    self.members.insert(offer.directory_id, voter);
                    offers.push(offer);
                }
                Err(problem) => problems = format!("{problems}; {problem}"),
            }
        }
        let Some(chosen) = greatest(&offers) else { return Ok(Gathered::Nothing) };
        check_majority(chosen, &offers, &listed).map_err(|lack| format!("{lack}{problems}"))?;
        let (node_id, position) = (chosen.node_id, chosen.log.position);
        let image = self.image_of(chosen).await.map_err(|problem| {
            format!("Kafka's metadata cannot be fetched from controller {node_id}: {problem}")
        })?;
        Ok(Gathered::Greatest(Box::new(Greatest { node_id, position, image })))
    }

    async fn log_of(
        &self,
        directory_id: DirectoryId,
        member: &MemberNode,
    ) -> Result<Option<KafkaLog>, String> {
        if directory_id == self.peers.directory_id {
            return Ok(self.own.log());
        }
        let client = self.client(address(member), Some(directory_id));
        match client.call(&PeerRequest::DescribeTakeover, PATIENCE).await {
            Ok(PeerResponse::Takeover(state)) => Ok(state.kafka_log),
            // Those releases do not start on Kafka's directories.
            Err(PeerError::TooOld { .. }) => Ok(None),
            Ok(_) => Err(format!("controller {} answered out of turn", member.node_id)),
            Err(error) => Err(format!("controller {} ({error})", member.node_id)),
        }
    }

    /// Returns the log of a voter that only Kafka's metadata names; none if it belongs to a group. It
    /// counts only if it lists the same controllers: then no other node forms a cluster with it.
    async fn meet(&self, voter: &MemberNode) -> Result<Option<Offer>, String> {
        let (node_id, client) = (voter.node_id, self.client(address(voter), None));
        let problem = |problem: &str| format!("controller {node_id} ({problem})");
        let response = client.call(&PeerRequest::Form(self.query.clone()), PATIENCE).await;
        let directory_id = match response.map_err(|error| problem(&error.to_string()))? {
            PeerResponse::Form(FormResponse::Formed) => return Ok(None),
            PeerResponse::Form(FormResponse::Free { directory_id, cluster_id })
                if cluster_id == self.query.cluster_id =>
            {
                directory_id
            }
            _ => return Err(problem("its cluster, or its list of controllers, is another")),
        };
        let found = client.who(PATIENCE).await.map_err(|error| problem(&error.to_string()))?;
        if found.node_id != node_id || self.members.contains_key(&directory_id) {
            return Err(problem(&format!("node {} answers at its address", found.node_id)));
        }
        let log = self.log_of(directory_id, voter).await?;
        let log = log.ok_or_else(|| problem("it has no metadata of Kafka's"))?;
        Ok(Some(Offer { node_id, directory_id, log }))
    }

    async fn image_of(&self, offer: &Offer) -> Result<Image, String> {
        let is_own = offer.directory_id == self.peers.directory_id;
        if let Some(own) = self.own.metadata().filter(|_| is_own) {
            return Ok(own.image.clone());
        }
        let member = self.members.get(&offer.directory_id).ok_or("it is no member")?;
        let client = self.client(address(member), Some(offer.directory_id));
        let mut bytes = Vec::new();
        loop {
            let request = PeerRequest::FetchKafkaMetadata { from: bytes.len() as u64 };
            let response = client.call(&request, PIECE_PATIENCE).await;
            let PeerResponse::KafkaMetadata(piece) = response.map_err(|it| it.to_string())? else {
                return Err("it answered out of turn".to_owned());
            };
            let piece = piece?;
            if piece.position != offer.log.position {
                return Err("its log has changed".to_owned());
            }
            bytes.extend_from_slice(&piece.bytes);
            if piece.is_last || piece.bytes.is_empty() {
                break;
            }
        }
        let decoded = offload(self.offload, move || snapshot::decode(&Bytes::from(bytes))).await;
        let (_, image) = decoded.map_err(|it| it.to_string())?.map_err(|it| it.to_string())?;
        Ok(image)
    }

    fn client(&self, address: HostPort, directory_id: Option<DirectoryId>) -> PeerClient {
        PeerClient::new(Arc::clone(self.peers), address, directory_id, Kind::Requests)
    }
}

/// Returns a voter of the greatest log that was not tried yet. The configuration of a dynamic quorum
/// need not list all its voters.
fn unlisted_voter(offers: &[Offer], tried: &[NodeId]) -> Option<MemberNode> {
    let voters = greatest(offers)?.log.voters.iter();
    voters.filter(|voter| !tried.contains(&voter.node_id)).find_map(|voter| {
        let HostPort { host, port } = voter.address.clone()?;
        Some(MemberNode { node_id: voter.node_id, host, port })
    })
}
