//! The formation of a cluster. The lowest listed voter initialises the raft group once it has
//! spoken with all listed voters, each of them is free, and each has durably bound itself to the
//! cluster's id. No format step is needed.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::peer::message::{FormQuery, FormResponse, PeerRequest, PeerResponse};
use crate::peer::{PeerClient, PeerError};
use crate::raft::types::{MemberNode, address};
use ottla_net::transport::HostPort;
use ottla_types::{DirectoryId, NodeId};

/// Time limit for one voter's answer, and the pause between two rounds.
const PATIENCE: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

/// A wait is explained once in so many rounds.
const EXPLAIN_EVERY: u32 = 50;

/// The result of an attempt to form a cluster.
#[derive(Debug, PartialEq, Eq)]
pub enum Formation {
    /// All voters are free and can be bound to this cluster.
    Agreed {
        cluster_id: String,
        /// All listed voters, by directory id.
        members: BTreeMap<DirectoryId, MemberNode>,
    },
    /// The cluster exists already: join it.
    Formed,
}

/// The reason why a cluster can never be formed with these voters.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
pub enum FormationError {
    /// Two voters belong to different clusters.
    #[error(
        "voter {node_id} belongs to cluster {theirs}, not to {ours}: check \
         controller.quorum.voters and the directories of both nodes"
    )]
    OtherCluster {
        node_id: NodeId,
        /// The voter's cluster.
        theirs: String,
        /// The cluster to which this node or another voter is bound.
        ours: String,
    },
    /// Two bootstrap servers say that they have the same node id.
    #[error(
        "the controllers at {first} and {second} both have node.id {node_id}: give one of them \
         another, or list it once in controller.quorum.bootstrap.servers"
    )]
    SameId { node_id: NodeId, first: HostPort, second: HostPort },
    /// Two listed voters are the same node.
    #[error("voters {first} and {second} of controller.quorum.voters are the same node")]
    SameNode {
        /// The one that is listed first.
        first: NodeId,
        second: NodeId,
    },
}

/// The answers that the candidate got in one round.
#[derive(Debug, Default, PartialEq, Eq)]
struct Round {
    free: BTreeMap<DirectoryId, MemberNode>,
    bound_to: Option<String>,
    waiting_for: Vec<String>,
    formed: bool,
}

/// The lowest listed voter, which speaks with the other voters to form a cluster.
#[derive(Debug)]
pub struct Candidate {
    /// This node's directory.
    pub directory_id: DirectoryId,
    /// All listed voters, by node id; this node is the first.
    pub voters: Vec<MemberNode>,
    /// The cluster to which this node is already bound.
    pub cluster_id: Option<String>,
    /// The clients for the other voters, in the order of `voters`.
    pub clients: Vec<PeerClient>,
}

impl Candidate {
    /// Asks all bootstrap servers who they are. Returns the voters of a new cluster, by node id; none
    /// if one of the servers belongs to a cluster already.
    pub async fn meet(servers: Vec<PeerClient>) -> Result<Vec<MemberNode>, FormationError> {
        // Nobody's list of voters is empty, so a free node tells its own.
        let request = PeerRequest::Form(FormQuery { voters: Vec::new(), cluster_id: None });
        let mut rounds = 0;
        loop {
            let responses = futures::future::join_all(servers.iter().map(async |server| {
                let response = server.call(&request, PATIENCE).await?;
                Ok::<_, PeerError>((response, server.who(PATIENCE).await?.node_id))
            }));
            let (mut voters, mut waiting_for) = (BTreeMap::new(), Vec::new());
            for (response, server) in responses.await.into_iter().zip(&servers) {
                let target = server.target();
                match response {
                    Ok((PeerResponse::Form(FormResponse::Formed), _)) => return Ok(Vec::new()),
                    Ok((_, node_id)) => {
                        if let Some(first) = voters.insert(node_id, target.clone()) {
                            let second = target.clone();
                            return Err(FormationError::SameId { node_id, first, second });
                        }
                    }
                    Err(error) => waiting_for.push(format!("{target} ({error})")),
                }
            }
            if waiting_for.is_empty() {
                let voter = |(node_id, HostPort { host, port })| MemberNode { node_id, host, port };
                return Ok(voters.into_iter().map(voter).collect());
            }
            if rounds % EXPLAIN_EVERY == 0 {
                tracing::info!("to meet all controllers, waiting for: {}", waiting_for.join("; "));
            }
            rounds += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Asks until all voters are free and agree, or one of them belongs to a cluster.
    /// `new_cluster_id` creates the cluster's id if no voter is bound to one yet.
    pub async fn agree(
        &self,
        new_cluster_id: impl FnOnce() -> String,
    ) -> Result<Formation, FormationError> {
        let mut rounds = 0;
        let round = loop {
            let round = self.round().await?;
            if round.formed {
                return Ok(Formation::Formed);
            }
            if round.waiting_for.is_empty() {
                break round;
            }
            if rounds % EXPLAIN_EVERY == 0 {
                tracing::info!("to form a cluster, waiting for: {}", round.waiting_for.join("; "));
            }
            rounds += 1;
            tokio::time::sleep(PAUSE).await;
        };
        let cluster_id = round.bound_to.unwrap_or_else(new_cluster_id);
        Ok(Formation::Agreed { cluster_id, members: round.free })
    }

    /// Makes every other voter bind itself to `cluster_id`. The candidate has done so already.
    pub async fn bind(&self, cluster_id: &str) {
        for (client, voter) in self.clients.iter().zip(&self.voters[1..]) {
            let request = PeerRequest::Bind { cluster_id: cluster_id.to_owned() };
            loop {
                let problem = match client.call(&request, PATIENCE).await {
                    Ok(PeerResponse::Bind(Ok(()))) => break,
                    Ok(PeerResponse::Bind(Err(reason))) => reason,
                    Ok(_) => "it answered out of turn".to_owned(),
                    Err(error) => error.to_string(),
                };
                tracing::info!(
                    "to form cluster {cluster_id}, waiting for voter {}: {problem}",
                    voter.node_id
                );
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    async fn round(&self) -> Result<Round, FormationError> {
        let query = FormQuery { voters: self.voters.clone(), cluster_id: self.cluster_id.clone() };
        let request = PeerRequest::Form(query);
        let responses = futures::future::join_all(
            self.clients.iter().map(|client| client.call(&request, PATIENCE)),
        )
        .await;
        let mut round = Round { bound_to: self.cluster_id.clone(), ..Round::default() };
        round.free.insert(self.directory_id, self.voters[0].clone());
        for (response, voter) in responses.into_iter().zip(&self.voters[1..]) {
            let name = format!("voter {} at {}:{}", voter.node_id, voter.host, voter.port);
            match response {
                Ok(PeerResponse::Form(response)) => round.hear(voter, &name, response)?,
                Ok(_) => round.waiting_for.push(format!("{name} (it answered out of turn)")),
                Err(error) => round.waiting_for.push(format!("{name} ({error})")),
            }
        }
        Ok(round)
    }
}

impl Round {
    fn hear(
        &mut self,
        voter: &MemberNode,
        name: &str,
        response: FormResponse,
    ) -> Result<(), FormationError> {
        match response {
            FormResponse::Formed => self.formed = true,
            FormResponse::OtherVoters { voters } => self
                .waiting_for
                .push(format!("{name} (its controllers are {}, not ours)", show_voters(&voters))),
            FormResponse::Free { directory_id, cluster_id } => {
                match (&self.bound_to, cluster_id) {
                    (Some(ours), Some(theirs)) if *ours != theirs => {
                        return Err(FormationError::OtherCluster {
                            node_id: voter.node_id,
                            theirs,
                            ours: ours.clone(),
                        });
                    }
                    (None, theirs) => self.bound_to = theirs,
                    (Some(_), _) => {}
                }
                if let Some(other) = self.free.insert(directory_id, voter.clone()) {
                    return Err(FormationError::SameNode {
                        first: other.node_id,
                        second: voter.node_id,
                    });
                }
            }
        }
        Ok(())
    }
}

/// Formats a list of controllers as in the configuration.
pub fn show_voters(voters: &[MemberNode]) -> String {
    let all: Vec<String> = voters
        .iter()
        .map(|voter| match voter.node_id {
            NodeId::NONE => address(voter).to_string(),
            id => format!("{id}@{}", address(voter)),
        })
        .collect();
    all.join(",")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn voter(id: i32) -> MemberNode {
        MemberNode { node_id: NodeId(id), host: "h".to_owned(), port: 9 }
    }

    fn free(directory: u64, cluster: Option<&str>) -> FormResponse {
        FormResponse::Free {
            directory_id: DirectoryId::from(directory),
            cluster_id: cluster.map(str::to_owned),
        }
    }

    fn hear(bound_to: Option<&str>, responses: &[FormResponse]) -> Result<Round, FormationError> {
        let mut round = Round { bound_to: bound_to.map(str::to_owned), ..Round::default() };
        for (id, response) in responses.iter().enumerate() {
            round.hear(&voter(id as i32), "v", response.clone())?;
        }
        Ok(round)
    }

    #[test]
    fn formation_round_follows_from_the_voters_responses() {
        let round = hear(None, &[free(1, None), free(2, Some("x"))]).unwrap();
        assert_eq!((round.free.len(), round.bound_to.as_deref()), (2, Some("x")));
        assert!(round.waiting_for.is_empty() && !round.formed);
        assert!(hear(None, &[free(1, None), FormResponse::Formed]).unwrap().formed);
        let other = FormResponse::OtherVoters { voters: vec![voter(9)] };
        assert!(hear(None, &[other]).unwrap().waiting_for[0].contains("9@h:9"));
        assert!(matches!(
            hear(Some("y"), &[free(1, Some("x"))]),
            Err(FormationError::OtherCluster { .. })
        ));
        assert!(matches!(
            hear(None, &[free(1, None), free(1, None)]),
            Err(FormationError::SameNode { .. })
        ));
    }
}
