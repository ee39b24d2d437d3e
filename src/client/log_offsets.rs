//! The start and end offsets of logs, and offsets by time. Handles many partitions at once, with
//! requests to each leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TimestampMs, TopicName, TopicPartition};

/// The offset to look for in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogPoint {
    /// The first record in the log.
    Start,
    /// The end of the log: one after the last committed record.
    End,
    /// The record with the greatest timestamp.
    Youngest,
    /// The first record with at least this timestamp.
    At(TimestampMs),
    /// The first record on the leader's disk. Those before it are only in remote storage.
    LocalStart,
    /// The last record in remote storage.
    LastTiered,
    /// The first record that is not in remote storage yet.
    PendingUpload,
}

impl LogPoint {
    /// The code in the protocol.
    fn code(self) -> i64 {
        match self {
            LogPoint::Start => -2,
            LogPoint::End => -1,
            LogPoint::Youngest => -3,
            LogPoint::At(timestamp) => timestamp.0.max(0),
            LogPoint::LocalStart => -4,
            LogPoint::LastTiered => -5,
            LogPoint::PendingUpload => -6,
        }
    }

    /// What to request in this version of ListOffsets. An older broker takes an unknown code for a time.
    fn in_version(self, version: i16) -> Result<LogPoint, ClientFailure> {
        match (self, version) {
            // Such a broker has no tiers.
            (LogPoint::LocalStart, ..8) => Ok(LogPoint::Start),
            (LogPoint::LastTiered, ..9) => Err(ClientFailure::Unsupported("latest-tiered")),
            (LogPoint::PendingUpload, ..11) => {
                Err(ClientFailure::Unsupported("earliest-pending-upload"))
            }
            _ => Ok(self),
        }
    }
}

/// The partitions of each leader.
pub(super) type ByLeader = BTreeMap<NodeId, Vec<(TopicPartition, LeaderEpoch)>>;

impl Cluster {
    /// The offsets of `partitions` at `point`. Leaves out partitions that do not exist, have no
    /// leader, or have no such record.
    pub async fn log_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        point: LogPoint,
        is_read_committed: bool,
    ) -> Result<BTreeMap<TopicPartition, Offset>, ClientFailure> {
        Ok(self.log_offsets_and_offline(partitions, point, is_read_committed).await?.0)
    }

    /// Like [`Cluster::log_offsets`], but fails if a partition has no leader. So one that is left out has
    /// no such record, and a reader may go to its end.
    pub async fn log_offsets_of_all(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        point: LogPoint,
    ) -> Result<BTreeMap<TopicPartition, Offset>, ClientFailure> {
        let (found, offline) = self.log_offsets_and_offline(partitions, point, false).await?;
        offline.first().map_or(Ok(found), |partition| Err(no_leader(partition)))
    }

    /// The offset of one partition at `point`, if it has such a record. Waits for its leader, which errors call `what`.
    pub(crate) async fn awaited_offset(
        &self,
        partition: &TopicPartition,
        point: LogPoint,
        what: &str,
    ) -> Result<Option<Offset>, ClientFailure> {
        let partitions = [partition.clone()].into();
        let offsets = self.retry(what, || self.log_offsets_of_all(&partitions, point)).await?;
        Ok(offsets.get(partition).copied())
    }

    /// The offsets at `point`, and the partitions without a leader.
    pub(crate) async fn log_offsets_and_offline(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        point: LogPoint,
        is_read_committed: bool,
    ) -> Result<(BTreeMap<TopicPartition, Offset>, Vec<TopicPartition>), ClientFailure> {
        let mut pending = partitions.clone();
        let (mut found, mut offline) = (BTreeMap::new(), Vec::new());
        let start = self.clock().monotonic();
        while !pending.is_empty() {
            let mut failure = None;
            let (by_leader, missing) = self.by_leader(&pending).await?;
            pending.retain(|partition| !missing.contains(partition));
            offline.extend(missing);
            for (leader, requested) in by_leader {
                let answer = async {
                    let broker = self.broker(leader).await?;
                    let point = point.in_version(broker.version_of::<ListOffsetsRequest>()?)?;
                    Ok(broker.call(&request(&requested, point, is_read_committed)).await?)
                };
                match answer.await {
                    Ok(response) => {
                        failure = settle(&response, &mut pending, &mut found)?.or(failure);
                    }
                    Err(error) if ClientFailure::is_retriable(&error) => failure = Some(error),
                    Err(error) => return Err(error),
                }
            }
            if pending.is_empty() {
                break;
            }
            let failure =
                failure.unwrap_or(ClientFailure::Unsupported("an answer for every partition"));
            if !failure.is_retriable() {
                return Err(failure);
            }
            if self.clock().monotonic().since(start) >= self.options().api_timeout {
                return Err(failure);
            }
            tokio::time::sleep(self.options().retry_backoff).await;
        }
        Ok((found, offline))
    }

    /// The offsets of `partitions` at `point`, without retries: each leader gets one request and
    /// has `patience` to answer. For callers that ask again soon.
    pub async fn log_offsets_now(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        point: LogPoint,
        patience: Duration,
    ) -> BTreeMap<TopicPartition, Offset> {
        let by_leader = tokio::time::timeout(patience, self.by_leader(partitions)).await;
        let Ok(Ok((by_leader, _))) = by_leader else { return BTreeMap::new() };
        let requests = by_leader.into_iter().map(|(leader, requested)| async move {
            let request = request(&requested, point, false);
            let answer = async {
                let response = self.broker(leader).await?.call(&request).await?;
                let mut found = BTreeMap::new();
                settle(&response, &mut BTreeSet::new(), &mut found)?;
                Ok::<_, ClientFailure>(found)
            };
            tokio::time::timeout(patience, answer).await
        });
        let responses = futures::future::join_all(requests).await;
        responses.into_iter().flatten().flatten().flatten().collect()
    }

    /// Sorts `partitions` by their current leader, and returns those without one.
    pub(super) async fn by_leader(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<(ByLeader, Vec<TopicPartition>), ClientFailure> {
        let topics: BTreeSet<TopicName> =
            partitions.iter().map(|partition| partition.topic.clone()).collect();
        let topics: Vec<TopicName> = topics.into_iter().collect();
        self.retry("the partitions' leaders", || self.refresh(Some(&topics), false)).await?;
        let mut by_leader = ByLeader::new();
        let mut missing = Vec::new();
        for partition in partitions {
            let known = self.partition(&partition.topic, partition.partition);
            match known.and_then(|known| Some((known.leader?, known.leader_epoch))) {
                Some((leader, epoch)) => {
                    by_leader.entry(leader).or_default().push((partition.clone(), epoch));
                }
                None => missing.push(partition.clone()),
            }
        }
        Ok((by_leader, missing))
    }
}

pub(crate) fn request(
    partitions: &[(TopicPartition, LeaderEpoch)],
    point: LogPoint,
    is_read_committed: bool,
) -> ListOffsetsRequest {
    let mut topics: BTreeMap<&TopicName, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (TopicPartition { topic, partition }, epoch) in partitions {
        topics.entry(topic).or_default().push(ListOffsetsPartition {
            partition_index: partition.0,
            current_leader_epoch: epoch.0,
            timestamp: point.code(),
        });
    }
    ListOffsetsRequest {
        replica_id: NodeId::NONE.0,
        isolation_level: i8::from(is_read_committed),
        topics: topics
            .into_iter()
            .map(|(topic, partitions)| ListOffsetsTopic { name: topic.as_str().into(), partitions })
            .collect(),
        ..Default::default()
    }
}

/// Takes over the offsets in a response. Returns an error if partitions have to be requested again.
fn settle(
    response: &ListOffsetsResponse,
    pending: &mut BTreeSet<TopicPartition>,
    found: &mut BTreeMap<TopicPartition, Offset>,
) -> Result<Option<ClientFailure>, ClientFailure> {
    let mut again = None;
    for topic in &response.topics {
        for partition in &topic.partitions {
            let name = TopicPartition::new(topic.name.as_str(), partition.partition_index);
            match ClientFailure::check(partition.error_code, None) {
                Ok(()) => {
                    pending.remove(&name);
                    if partition.offset >= 0 {
                        found.insert(name, Offset(partition.offset));
                    }
                }
                Err(failure) if failure.is_retriable() => again = Some(failure),
                Err(ClientFailure::Refused { code, .. }) => return Err(refused(&name, code)),
                Err(failure) => return Err(failure),
            }
        }
    }
    Ok(again)
}

pub(crate) fn no_leader(partition: &TopicPartition) -> ClientFailure {
    let message = Some(format!("{partition} has no leader"));
    ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message }
}

fn refused(partition: &TopicPartition, code: ErrorCode) -> ClientFailure {
    let reason = code.message().trim_end_matches('.');
    let message = Some(format!("cannot ask for the offsets of {partition}: {reason}"));
    ClientFailure::Refused { code, message }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_protocol::messages::list_offsets::{
        ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
    };

    #[test]
    fn list_offsets_response_settles_retries_or_fails_partitions() {
        let answer = |code: ErrorCode, offset: i64| ListOffsetsResponse {
            topics: vec![ListOffsetsTopicResponse {
                name: "t".into(),
                partitions: vec![ListOffsetsPartitionResponse {
                    error_code: code as i16,
                    offset,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        let partition = TopicPartition::new("t", 0);
        for (code, offset, is_settled, expected) in [
            (ErrorCode::None, 5, true, Some(Offset(5))),
            // There is no record with such a timestamp.
            (ErrorCode::None, -1, true, None),
            (ErrorCode::NotLeaderOrFollower, -1, false, None),
        ] {
            let mut pending = BTreeSet::from([partition.clone()]);
            let mut found = BTreeMap::new();
            let again = settle(&answer(code, offset), &mut pending, &mut found).unwrap();
            assert_eq!(again.is_none(), is_settled, "{code:?}");
            assert_eq!(pending.is_empty(), is_settled, "{code:?}");
            assert_eq!(found.get(&partition).copied(), expected, "{code:?}");
        }
        let denied = answer(ErrorCode::TopicAuthorizationFailed, -1);
        let mut pending = BTreeSet::from([partition]);
        let failure = settle(&denied, &mut pending, &mut BTreeMap::new()).unwrap_err();
        assert!(failure.to_string().contains("t-0"), "{failure}");
    }
}
