//! What the leaders of partitions keep in remote storage, and the verification of single objects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::own::describe_remote_logs::{
    DescribeRemoteLogsRequest, DescribeRemoteLogsResponse, DescribedRemoteLog,
    DescribedRemoteSegment, MAX_PARTITIONS, RequestedRemoteLog, StoreUsage,
};
use ottla_protocol::own::verify_remote_log::VerifyRemoteLogRequest;
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};

/// The only version of both requests, which are not advertised.
const VERSION: i16 = 0;
/// The number of segments in one response.
const PAGE_SEGMENTS: i32 = 500;
/// The longest wait for the verification of one object, which may wait for others and for the fetch quota.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(3600);

/// The tiers of some partitions, and the brokers' stores.
#[derive(Debug, Default)]
pub struct RemoteLogs {
    /// Each partition with its leader, or the reason why it is not known.
    pub partitions: BTreeMap<TopicPartition, Result<(NodeId, DescribedRemoteLog), ClientFailure>>,
    /// The URL of each broker's store, and its requests. Brokers that have none or do not answer are left out.
    pub stores: BTreeMap<NodeId, (String, StoreUsage)>,
}

/// The result of a verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectState {
    Sound,
    /// The log has deleted its records since it was listed.
    Deleted,
    /// It is missing or changed, as this sentence says.
    Faulty(String),
}

impl RemoteLogs {
    /// The notices of all partitions. Each names its partition.
    pub fn notices(&self) -> impl Iterator<Item = (&TopicPartition, String)> {
        let known = self.partitions.iter().filter_map(|(name, it)| Some((name, it.as_ref().ok()?)));
        known.flat_map(|(name, (_, log))| log.notices.iter().map(move |it| (name, named(name, it))))
    }

    fn add(
        &mut self,
        broker: NodeId,
        requested: &[(TopicPartition, LeaderEpoch)],
        outcome: Result<DescribeRemoteLogsResponse, ClientFailure>,
    ) {
        let response = match outcome {
            Ok(response) => response,
            Err(failure) => {
                let failed = requested.iter().map(|(name, _)| (name.clone(), Err(failure.clone())));
                return self.partitions.extend(failed);
            }
        };
        self.stores
            .extend(response.store_url.map(|url| (broker, (url.to_string(), response.usage))));
        for log in response.partitions {
            let name = TopicPartition::new(&*log.topic, log.partition);
            let checked = ClientFailure::check(log.error_code, None);
            self.partitions.insert(name, checked.map(|()| (broker, log)));
        }
    }
}

impl Cluster {
    /// Asks every live broker once, about its store and about those of `partitions` that it leads. Each
    /// has `patience` to answer.
    pub async fn remote_logs(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        patience: Duration,
    ) -> Result<RemoteLogs, ClientFailure> {
        self.describe_logs(partitions, patience, false).await
    }

    /// Does the same, with each log's leader epochs and its first object.
    pub async fn remote_histories(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        patience: Duration,
    ) -> Result<RemoteLogs, ClientFailure> {
        self.describe_logs(partitions, patience, true).await
    }

    async fn describe_logs(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        patience: Duration,
        with_epochs: bool,
    ) -> Result<RemoteLogs, ClientFailure> {
        let (mut by_leader, leaderless) = self.by_leader(partitions).await?;
        for broker in self.metadata().brokers.keys() {
            by_leader.entry(*broker).or_default();
        }
        let pages = by_leader.iter().flat_map(|(broker, led)| {
            let none = led.is_empty().then_some(&led[..]);
            led.chunks(MAX_PARTITIONS).chain(none).map(move |page| (*broker, page))
        });
        let mut calls = Vec::new();
        for (broker, page) in pages {
            calls.push(async move {
                (broker, page, self.page_of_logs(broker, page, patience, with_epochs).await)
            });
        }
        let mut logs = RemoteLogs::default();
        for (broker, page, outcome) in join_all(calls).await {
            logs.add(broker, page, outcome);
        }
        let no_leader = refused(ErrorCode::LeaderNotAvailable, "it has no leader");
        logs.partitions.extend(leaderless.into_iter().map(|it| (it, Err(no_leader.clone()))));
        Ok(logs)
    }

    async fn page_of_logs(
        &self,
        broker: NodeId,
        page: &[(TopicPartition, LeaderEpoch)],
        patience: Duration,
        with_epochs: bool,
    ) -> Result<DescribeRemoteLogsResponse, ClientFailure> {
        let partitions = page.iter().map(|(name, epoch)| RequestedRemoteLog {
            with_epochs,
            max_segments: with_epochs.into(),
            ..requested(name, *epoch)
        });
        let request = DescribeRemoteLogsRequest { partitions: partitions.collect() };
        let call = async {
            let response = self.broker(broker).await?.call_at(VERSION, &request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response)
        };
        tokio::time::timeout(patience, call).await.unwrap_or_else(|_| {
            let what = format!("broker {broker}");
            Err(ClientFailure::TimedOut { what, after: patience, reason: None })
        })
    }

    /// Describes a partition with its next objects from `from` on. Waits until its leader has their list.
    pub async fn remote_segments(
        &self,
        partition: &TopicPartition,
        from: Offset,
    ) -> Result<DescribedRemoteLog, ClientFailure> {
        self.call_leader(partition, |connection, leader_epoch| async move {
            let partitions = vec![RequestedRemoteLog {
                segments_from: from.0,
                max_segments: PAGE_SEGMENTS,
                ..requested(partition, leader_epoch)
            }];
            let request = DescribeRemoteLogsRequest { partitions };
            let response = connection.call_at(VERSION, &request).await?;
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let log = response.partitions.into_iter().next();
            let log = log.ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
            ClientFailure::check(log.error_code, None)?;
            if log.is_tiered && !log.is_claimed {
                let waits = "its leader does not have the list of its objects yet";
                let why = log.notices.first().map_or(waits, |notice| &**notice);
                return Err(refused(ErrorCode::LeaderNotAvailable, why));
            }
            Ok(log)
        })
        .await
    }

    /// Has the partition's leader read one object and compare its checksums.
    pub async fn verify_object(
        &self,
        partition: &TopicPartition,
        segment: &DescribedRemoteSegment,
    ) -> Result<ObjectState, ClientFailure> {
        let request = &VerifyRemoteLogRequest {
            topic: partition.topic.as_str().into(),
            partition: partition.partition.0,
            segment_id: segment.id,
            start_offset: segment.start_offset,
        };
        let verified = self.call_leader(partition, |shared, _| async move {
            let connection = self.dial_for(shared.address(), VERIFY_TIMEOUT).await?;
            let response = connection.call_at(VERSION, request).await?;
            let message = response.error_message.as_deref();
            Ok(match ClientFailure::check(response.error_code, message) {
                Ok(()) => Ok(response
                    .finding
                    .map_or(ObjectState::Sound, |it| ObjectState::Faulty(it.to_string()))),
                Err(failure) => match failure.code() {
                    Some(ErrorCode::OffsetOutOfRange) => Ok(ObjectState::Deleted),
                    // Not tried again: the broker has done that already.
                    Some(ErrorCode::KafkaStorageError) => Err(failure),
                    _ => return Err(failure),
                },
            })
        });
        verified.await?
    }

    /// Adds the leader's notices to a failure to read records that are only in remote storage: a Fetch
    /// has no place for a sentence.
    pub(super) async fn with_remote_notices(
        &self,
        partition: &TopicPartition,
        failure: ClientFailure,
    ) -> ClientFailure {
        let patience = self.options().connect_timeout;
        let logs = self.remote_logs(&[partition.clone()].into(), patience).await;
        let notices: Vec<String> = logs.unwrap_or_default().notices().map(|(_, it)| it).collect();
        match notices.is_empty() {
            true => failure,
            false => refused(ErrorCode::KafkaStorageError, &notices.join(" ")),
        }
    }
}

fn requested(partition: &TopicPartition, leader_epoch: LeaderEpoch) -> RequestedRemoteLog {
    RequestedRemoteLog {
        topic: partition.topic.as_str().into(),
        partition: partition.partition.0,
        current_leader_epoch: leader_epoch.0,
        ..Default::default()
    }
}

fn named(partition: &TopicPartition, notice: &str) -> String {
    let name = partition.to_string();
    if notice.contains(&name) { notice.to_owned() } else { format!("{name}: {notice}") }
}

fn refused(code: ErrorCode, message: &str) -> ClientFailure {
    ClientFailure::Refused { code, message: Some(message.to_owned()) }
}
