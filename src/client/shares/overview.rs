//! A share group as a queue: what waits, who holds what, and why a partition stands still. Kafka's
//! brokers tell only the start offsets and the lag; Ottla's leaders tell the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::cluster::Cluster;
use crate::configs::{Resource, ResourceType};
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::shares::admin::{ShareGroupDescription, ShareMember, ShareOffset, only};
use ottla_net::client::ClientError;
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, DescribedSharePartition, RequestedSharePartition,
    SharePartitionHolder,
};
use ottla_types::{NodeId, Offset, TimestampMs, TopicName, TopicPartition};

/// The time that a leader has to answer. One that is away must not hide the others.
const PATIENCE: Duration = Duration::from_secs(3);

type Configs = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueOverview {
    pub group: ShareGroupDescription,
    /// Sorted by topic and partition.
    pub partitions: Vec<QueuePartition>,
    /// None if the group has no such topic, or this client may not read the group's configs.
    pub dead_letters: Option<DeadLetterTopic>,
    /// The pauses of `ottla.share.backoff.ms`. This and the next are unset if the configs may not be read.
    pub backoff_ms: Vec<u32>,
    /// True with `ottla.share.order=key`.
    pub orders_keys: bool,
    /// False if the group's configs could not be read.
    pub has_configs: bool,
}

/// One partition of a queue. None stands for what is not known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuePartition {
    pub partition: TopicPartition,
    pub start_offset: Option<Offset>,
    /// The offsets that are not complete.
    pub lag: Option<i64>,
    /// Those of them that no member holds.
    pub waiting: Option<i64>,
    /// The records that members hold.
    pub in_flight: Option<i64>,
    /// The records that wait or are held, and whose first delivery has failed.
    pub retrying: Option<i64>,
    /// The records that were rejected or delivered too often, since the leader loaded the partition.
    pub dead: Option<i64>,
    /// The timestamp of the oldest record that is not complete.
    pub oldest: Option<TimestampMs>,
    /// Why nothing is delivered although records wait.
    pub standstill: Option<String>,
    pub holders: Vec<Holder>,
    /// The records whose delay or back-off is not over. They are not part of the lag.
    pub sleeping: Option<i64>,
    /// The sleepers whose records were gone when they woke, since the offsets were last set.
    pub lost: Option<i64>,
    /// With `ottla.share.order=key`: the keys with most records that wait for each other.
    pub hot_keys: Vec<HotKey>,
    /// Sentences about lost sleepers, and about delays that are unreadable or longer than the retention.
    pub notices: Vec<String>,
}

/// A key whose records wait for each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HotKey {
    /// Its first 256 bytes. None if they cannot be read, or this client may not read the topic.
    pub key: Option<Bytes>,
    pub records: i64,
    /// The record for which the others wait.
    pub first_offset: Offset,
    /// The end of that record's back-off.
    pub due: Option<TimestampMs>,
}

/// A member that holds records of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub member_id: String,
    /// None if it is no longer in the group.
    pub client_id: Option<String>,
    pub host: Option<String>,
    pub records: i64,
    pub first_offset: Offset,
    /// The highest among its records.
    pub delivery_count: i16,
    /// The time until its first lock expires.
    pub lock_expires_in: Duration,
}

/// The topic to which a group's dead letters go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterTopic {
    pub topic: TopicName,
    /// True if a letter has the original's key and value.
    pub copies_record: bool,
    /// The letters in the topic, of all groups that use it. None if it does not exist or is away.
    pub records: Option<i64>,
}

impl Cluster {
    pub async fn queue_overview(&self, group_id: &str) -> Result<QueueOverview, ClientFailure> {
        let group = only(self.describe_share_groups(&[group_id.to_owned()]).await?)?;
        let offsets = self.share_offsets(group_id).await?;
        let known = offsets.into_iter().map(|(it, at)| (it.clone(), QueuePartition::new(it, at)));
        let mut partitions: BTreeMap<TopicPartition, QueuePartition> = known.collect();
        self.add_from_leaders(&group, &mut partitions).await?;
        let configs = self.group_configs(group_id).await;
        let (has_configs, configs) = (configs.is_ok(), configs.unwrap_or_default());
        let pauses = value(&configs, "ottla.share.backoff.ms").split(',');
        let backoff_ms = pauses.filter_map(|pause| pause.trim().parse().ok()).collect();
        let orders_keys = value(&configs, "ottla.share.order").eq_ignore_ascii_case("key");
        let dead_letters = self.letters_named_in(&configs).await;
        let partitions = partitions.into_values().collect();
        Ok(QueueOverview { group, partitions, dead_letters, backoff_ms, orders_keys, has_configs })
    }

    /// The dead-letter topic that a group's configs name.
    pub async fn dead_letter_topic(
        &self,
        group: &str,
    ) -> Result<Option<DeadLetterTopic>, ClientFailure> {
        Ok(self.letters_named_in(&self.group_configs(group).await?).await)
    }

    async fn group_configs(&self, group: &str) -> Result<Configs, ClientFailure> {
        let resource = Resource { resource_type: ResourceType::Group, name: group.to_owned() };
        let configs = self.describe_config(&resource).await?.into_iter();
        Ok(configs.filter_map(|config| Some((config.name, config.value?))).collect())
    }

    async fn letters_named_in(&self, configs: &Configs) -> Option<DeadLetterTopic> {
        let topic = TopicName::new(value(configs, "errors.deadletterqueue.topic.name"));
        if topic.is_empty() {
            return None;
        }
        let copies_record = value(configs, "errors.deadletterqueue.copy.record.enable")
            .eq_ignore_ascii_case("true");
        let records = self.count_offsets(&topic).await;
        Some(DeadLetterTopic { topic, copies_record, records })
    }

    async fn count_offsets(&self, topic: &TopicName) -> Option<i64> {
        let metadata = self.refresh(Some(std::slice::from_ref(topic)), false).await.ok()?;
        let indexes = metadata.topics.get(topic).filter(|it| it.error.is_none())?.partitions.keys();
        let all: BTreeSet<_> = indexes.map(|it| TopicPartition::new(topic.clone(), it.0)).collect();
        let starts = self.log_offsets_now(&all, LogPoint::Start, PATIENCE).await;
        let ends = self.log_offsets_now(&all, LogPoint::End, PATIENCE).await;
        all.iter().map(|it| Some(ends.get(it)?.since(*starts.get(it)?))).sum()
    }

    async fn add_from_leaders(
        &self,
        group: &ShareGroupDescription,
        partitions: &mut BTreeMap<TopicPartition, QueuePartition>,
    ) -> Result<(), ClientFailure> {
        let names: BTreeSet<TopicPartition> = partitions.keys().cloned().collect();
        let (by_leader, leaderless) = self.by_leader(&names).await?;
        let mut calls = Vec::new();
        for (leader, led) in by_leader {
            let led: Vec<TopicPartition> = led.into_iter().map(|(it, _)| it).collect();
            let requested = led.iter().filter_map(|it| partitions.get(it));
            let request = DescribeSharePartitionsRequest {
                group_id: group.group_id.as_str().into(),
                partitions: requested.map(QueuePartition::requested).collect(),
            };
            calls.push(async move { (leader, led, self.describe_at(leader, request).await) });
        }
        let mut reasons: Vec<(TopicPartition, String)> =
            leaderless.into_iter().map(|it| (it, "The partition has no leader.".into())).collect();
        for (leader, led, outcome) in futures::future::join_all(calls).await {
            match outcome {
                Ok(described) => {
                    for one in &described {
                        let name = TopicPartition::new(one.topic.as_str(), one.partition);
                        if let Some(partition) = partitions.get_mut(&name) {
                            partition.add(one, &group.members);
                        }
                    }
                }
                Err(failure) => {
                    let reason = format!("Its leader, broker {leader}, does not tell: {failure}.");
                    reasons.extend(led.into_iter().map(|it| (it, reason.clone())));
                }
            }
        }
        for (name, reason) in reasons {
            partitions.entry(name).and_modify(|partition| partition.standstill = Some(reason));
        }
        Ok(())
    }

    /// Returns nothing from a broker that is not Ottla.
    pub(super) async fn describe_at(
        &self,
        leader: NodeId,
        request: DescribeSharePartitionsRequest,
    ) -> Result<Vec<DescribedSharePartition>, ClientFailure> {
        let call = async {
            let response = match self.broker(leader).await?.call_at(0, &request).await {
                // Kafka closes a connection at a request that it does not know.
                Err(ClientError::Closed { .. }) => return Ok(Vec::new()),
                response => response?,
            };
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            Ok(response.partitions)
        };
        tokio::time::timeout(PATIENCE, call).await.unwrap_or_else(|_| {
            Err(ClientFailure::TimedOut { what: "it".to_owned(), after: PATIENCE, reason: None })
        })
    }
}

impl QueuePartition {
    /// A partition as far as the group's coordinator knows it.
    pub fn new(partition: TopicPartition, offset: ShareOffset) -> Self {
        Self {
            partition,
            start_offset: offset.start_offset,
            lag: offset.lag,
            waiting: None,
            in_flight: None,
            retrying: None,
            dead: None,
            oldest: None,
            standstill: None,
            holders: Vec::new(),
            sleeping: offset.start_offset.map(|_| offset.sleeping),
            lost: offset.start_offset.map(|_| offset.lost),
            hot_keys: Vec::new(),
            notices: Vec::new(),
        }
    }

    fn requested(&self) -> RequestedSharePartition {
        RequestedSharePartition {
            topic: self.partition.topic.as_str().into(),
            partition: self.partition.partition.0,
            start_offset: self.start_offset.unwrap_or(Offset::UNKNOWN).0,
            lag: self.lag.unwrap_or(0),
        }
    }

    /// Adds what the leader says.
    fn add(&mut self, described: &DescribedSharePartition, members: &[ShareMember]) {
        if let Err(failure) = ClientFailure::check(described.error_code, None) {
            self.standstill = Some(format!("Its leader does not tell: {failure}."));
            return;
        }
        let known = |number: i64| (number >= 0).then_some(number);
        let is_unread = described.sessions == 0;
        self.start_offset = known(described.start_offset).map(Offset).or(self.start_offset);
        self.waiting = known(described.waiting).or(self.lag.filter(|_| is_unread));
        self.in_flight = known(described.in_flight).or(is_unread.then_some(0));
        self.retrying = known(described.retrying);
        self.dead = known(described.dead);
        self.oldest = known(described.oldest_timestamp).map(TimestampMs);
        self.standstill = described.standstill.as_deref().map(str::to_owned);
        self.holders = described.holders.iter().map(|it| holder(it, members)).collect();
        self.sleeping = known(described.sleeping).or(self.sleeping);
        let hot_keys = described.hot_keys.iter().map(|it| HotKey {
            // A slice would keep the whole response.
            key: it.key.as_deref().map(Bytes::copy_from_slice),
            records: it.records,
            first_offset: Offset(it.first_offset),
            due: known(it.due_ms).map(TimestampMs),
        });
        self.hot_keys = hot_keys.collect();
        self.notices = described.notices.iter().map(ToString::to_string).collect();
    }
}

/// Empty for a config that is not set.
fn value<'a>(configs: &'a Configs, key: &str) -> &'a str {
    configs.get(key).map_or("", |value| value.trim())
}

fn holder(holder: &SharePartitionHolder, members: &[ShareMember]) -> Holder {
    let member = members.iter().find(|member| member.member_id == holder.member_id.as_str());
    let expires_in_ms = u64::try_from(holder.lock_expires_in_ms).unwrap_or(0);
    Holder {
        member_id: holder.member_id.to_string(),
        client_id: member.map(|member| member.client_id.clone()),
        host: member.map(|member| member.host.clone()),
        records: holder.records,
        first_offset: Offset(holder.first_offset),
        delivery_count: holder.delivery_count,
        lock_expires_in: Duration::from_millis(expires_in_ms),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_is_what_waits_only_where_nobody_fetches() {
        let read =
            DescribedSharePartition { sessions: 2, waiting: 7, in_flight: 3, ..Default::default() };
        let moved = DescribedSharePartition { error_code: 6, ..Default::default() };
        for (described, expected) in [
            (DescribedSharePartition::default(), (Some(10), Some(0), false)),
            (read, (Some(7), Some(3), false)),
            (moved, (None, None, true)),
        ] {
            let offset = ShareOffset { lag: Some(10), ..ShareOffset::default() };
            let mut one = QueuePartition::new(TopicPartition::new("jobs", 0), offset);
            one.add(&described, &[]);
            assert_eq!((one.waiting, one.in_flight, one.standstill.is_some()), expected);
        }
    }
}
