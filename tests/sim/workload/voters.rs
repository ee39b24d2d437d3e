//! An administrator who takes a controller's vote in the quorum away, and gives it back.

use std::time::Duration;

use ottla_protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, PartitionData, PartitionRequest, TopicRequest,
};
use ottla_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_types::ErrorCode;

use super::Surroundings;
use crate::client::Client;

/// The longest pause between two changes, in milliseconds.
const PAUSE_MS: u64 = 800;

/// Changes the voters until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let name = "elector";
    let (random, mut client) = (around.random(name), around.client(name));
    while around.trace.now() < until {
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
        let Some(quorum) = describe(&mut client).await else { continue };
        // A node that is only a broker is refused.
        let adds = random.below(2) == 0;
        let members = if adds { &quorum.observers } else { &quorum.current_voters };
        let place = usize::try_from(random.below(members.len().max(1) as u64))?;
        // Administrators tend to remove the voter that does not answer.
        let silent = members.iter().min_by_key(|it| it.last_fetch_timestamp);
        let silent = silent.filter(|_| !adds && random.below(3) > 0);
        let Some(member) = silent.or(members.get(place)) else { continue };
        let (voter_id, voter_directory_id) = (member.replica_id, member.replica_directory_id);
        let code = if adds {
            let request = AddRaftVoterRequest {
                timeout_ms: 1_000,
                voter_id,
                voter_directory_id,
                ..Default::default()
            };
            client.ask(&client.any(), &request).await.map(|answer| answer.error_code)
        } else {
            let request = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
            client.ask(&client.any(), &request).await.map(|answer| answer.error_code)
        };
        let Ok(code) = code else { continue };
        around.recorder.answered();
        let (change, code) = (if adds { "gets" } else { "loses" }, ErrorCode::from_code(code));
        around.trace.note(name, format_args!("controller {voter_id} {change} a vote: {code:?}"));
    }
    Ok(())
}

async fn describe(client: &mut Client) -> Option<PartitionData> {
    let partitions = vec![PartitionRequest { partition_index: 0 }];
    let topic_name = "__cluster_metadata".into();
    let request = DescribeQuorumRequest { topics: vec![TopicRequest { topic_name, partitions }] };
    let answer = client.ask(&client.any(), &request).await.ok()?;
    answer.topics.into_iter().next()?.partitions.into_iter().next()
}
