//! Commits and fetches the group's offsets.

use std::collections::BTreeMap;

use ottla_net::HostPort;
use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_types::ErrorCode;

use super::plan::GROUP;
use super::topology::Task;
use crate::client::{Client, all_well};

/// The last version of both requests that has the names of topics.
const BY_NAME: i16 = 9;

/// Commits as that member. Returns the first error code, or none if no answer comes.
pub async fn commit(
    (client, coordinator): (&mut Client, &HostPort),
    (member, epoch): (&str, i32),
    positions: &BTreeMap<Task, i64>,
) -> Option<ErrorCode> {
    let topic = |(task, position): (&Task, &i64)| OffsetCommitRequestTopic {
        name: task.topic().into(),
        partitions: vec![OffsetCommitRequestPartition {
            partition_index: task.partition(),
            committed_offset: *position,
            // By this the ledger knows who has committed.
            committed_metadata: Some(format!("{member} {epoch}").into()),
            ..Default::default()
        }],
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: GROUP.into(),
        generation_id_or_member_epoch: epoch,
        member_id: member.into(),
        topics: positions.iter().map(topic).collect(),
        ..Default::default()
    };
    let response = client.ask_at(coordinator, BY_NAME, &request).await.ok()?;
    let mut codes = response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code);
    ErrorCode::from_code(codes.find(|code| *code != 0).unwrap_or(0))
}

/// Fetches the task's offset, as that member or as a tool. It is negative if there is none.
pub async fn fetch(
    (client, coordinator): (&mut Client, &HostPort),
    member: Option<(&str, i32)>,
    task: Task,
) -> Result<i64, String> {
    let topic = OffsetFetchRequestTopics {
        name: task.topic().into(),
        partition_indexes: vec![task.partition()],
        ..Default::default()
    };
    let group = OffsetFetchRequestGroup {
        group_id: GROUP.into(),
        member_id: member.map(|(id, _)| id.into()),
        member_epoch: member.map_or(-1, |(_, epoch)| epoch),
        topics: Some(vec![topic]),
    };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let response =
        client.ask_at(coordinator, BY_NAME, &request).await.map_err(|it| it.to_string())?;
    let group = response.groups.first().ok_or("no group")?;
    all_well([group.error_code])?;
    let found =
        group.topics.iter().flat_map(|topic| &topic.partitions).next().ok_or("no partition")?;
    all_well([found.error_code]).map(|()| found.committed_offset)
}
