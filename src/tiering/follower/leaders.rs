//! Asks leaders what remote storage has of their partitions.

use ottla_node::connections::BrokerConnections;
use ottla_protocol::own::describe_remote_logs::{
    DescribeRemoteLogsRequest, DescribedRemoteLog, RequestedRemoteLog,
};
use ottla_replication::Partition;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

/// Makes the request for up to `max_segments` objects from the one with the offset `from` on.
pub(super) fn requested(
    partition: &Partition,
    leader_epoch: LeaderEpoch,
    from: Offset,
    max_segments: i32,
) -> RequestedRemoteLog {
    let name = partition.topic_partition();
    RequestedRemoteLog {
        topic: name.topic.as_str().into(),
        partition: name.partition.0,
        current_leader_epoch: leader_epoch.0,
        segments_from: from.0,
        max_segments,
        ..Default::default()
    }
}

/// Sends one request to a leader. The answers are in the order given.
pub(super) async fn describe(
    connections: &BrokerConnections,
    leader: NodeId,
    partitions: Vec<RequestedRemoteLog>,
) -> Result<Vec<DescribedRemoteLog>, String> {
    let response = connections.call_own(leader, &DescribeRemoteLogsRequest { partitions }).await?;
    check_code(response.error_code)?;
    Ok(response.partitions)
}

/// Fails unless `described` is about this partition, and not about an earlier or later topic of its name.
pub(super) fn check(described: &DescribedRemoteLog, partition: &Partition) -> Result<(), String> {
    check_code(described.error_code)?;
    let is_same = described.topic_id == partition.topic_id().0
        && described.partition == partition.topic_partition().partition.0;
    if is_same { Ok(()) } else { Err("the leader describes another partition".to_owned()) }
}

fn check_code(code: i16) -> Result<(), String> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        error => Err(format!("the leader answers {}", error.name())),
    }
}

/// True if so many failures in a row deserve a warning. The first few are usual after an election.
pub(super) fn is_worth_a_warning(failures: u32) -> bool {
    failures >= 4 && failures.is_power_of_two()
}
