//! A client that commits one offset after the other, fetches it, and now and then deletes its group, which the next commit creates
//! anew. It is the group's only client, so it knows what a fetch may return.

use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::delete_groups::DeleteGroupsRequest;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_types::ErrorCode;
use uuid::Uuid;

use super::{Surroundings, TOPIC};
use crate::client::{A_GROUP_KEY, Client};

const NAME: &str = "bookkeeper";

/// The longest pause between two requests, in milliseconds.
const PAUSE_MS: u64 = 20;

/// One of so many changes deletes the group.
const DELETES: u64 = 12;

/// The group's offset; none if the group is deleted.
type Committed = Option<i64>;

#[derive(Debug, Default)]
struct Register {
    known: Committed,
    /// Changes without an answer. Each may take effect once, at any time.
    unanswered: Vec<Committed>,
}

impl Register {
    fn read(&mut self, fetched: Committed) -> Result<(), String> {
        if fetched != self.known {
            let at = self.unanswered.iter().position(|it| *it == fetched);
            let at =
                at.ok_or(format!("{NAME} is told the offset {fetched:?} after {:?}", self.known))?;
            self.known = self.unanswered.remove(at);
        }
        Ok(())
    }
}

/// Works until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let (random, mut client) = (around.random(NAME), around.client(NAME));
    let (mut register, mut coordinator, mut is_read) = (Register::default(), None, true);
    for next in 0.. {
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
        if around.trace.now() >= until {
            break;
        }
        if coordinator.is_none() {
            coordinator = client.coordinator(A_GROUP_KEY, NAME).await;
        }
        let topic = client.leader(TOPIC, 0).await;
        let Some((address, (topic_id, _))) = coordinator.take().zip(topic) else { continue };
        if std::mem::replace(&mut is_read, false) {
            let change = (random.below(DELETES) > 0).then_some(next);
            let code = write(&mut client, &address, topic_id, change).await;
            around.trace.note(NAME, format_args!("writes {change:?} at {address}: {code:?}"));
            match code {
                Some(ErrorCode::None) => register.known = change,
                // Nothing was deleted, so this excuses no later loss.
                Some(ErrorCode::GroupIdNotFound) if change.is_none() => register.read(None)?,
                _ => {
                    register.unanswered.push(change);
                    continue;
                }
            }
        } else {
            let Some(fetched) = fetch(&mut client, &address, topic_id).await else { continue };
            register.read(fetched).map_err(|what| format!("{what}, by {address}"))?;
            is_read = true;
        }
        around.recorder.answered();
        coordinator = Some(address);
    }
    Ok(())
}

/// Returns the response's error code, if a response comes.
async fn write(
    client: &mut Client,
    coordinator: &HostPort,
    topic_id: Uuid,
    change: Committed,
) -> Option<ErrorCode> {
    let Some(committed_offset) = change else {
        let request = DeleteGroupsRequest { groups_names: vec![NAME.into()] };
        let response = client.ask(coordinator, &request).await.ok()?;
        return ErrorCode::from_code(response.results[0].error_code);
    };
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: NAME.into(),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), topic_id, partitions }],
        ..Default::default()
    };
    let response = client.ask(coordinator, &request).await.ok()?;
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

async fn fetch(client: &mut Client, coordinator: &HostPort, topic_id: Uuid) -> Option<Committed> {
    let topic =
        OffsetFetchRequestTopics { name: TOPIC.into(), topic_id, partition_indexes: vec![0] };
    let group = OffsetFetchRequestGroup {
        group_id: NAME.into(),
        topics: Some(vec![topic]),
        ..Default::default()
    };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let response = client.ask(coordinator, &request).await.ok()?;
    let group = response.groups.first().filter(|it| it.error_code == 0)?;
    let partition = group.topics.first()?.partitions.first().filter(|it| it.error_code == 0)?;
    Some(Some(partition.committed_offset).filter(|offset| *offset >= 0))
}

#[test]
fn change_without_an_answer_takes_effect_once_and_is_not_taken_back() {
    let mut register = Register { known: Some(1), unanswered: vec![Some(2), None] };
    for (fetched, is_right) in
        [(Some(1), true), (Some(2), true), (Some(1), false), (None, true), (Some(2), false)]
    {
        assert_eq!(register.read(fetched).is_ok(), is_right, "{fetched:?}");
    }
}
