//! The cluster's recent activity, summed over all brokers. The request is Ottla's own.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::own::describe_activity::{
    ActivityOfTopic, ActivitySample, DescribeActivityRequest, DescribeActivityResponse, LagSample,
};
use ottla_types::{Bandwidth, NodeId, PartitionId, TopicName, TopicPartition};

/// The only version of the request, which is not advertised.
const VERSION: i16 = 0;

/// The parts of the activity to fetch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ActivityWanted {
    /// Only later samples, in ms since the epoch; 0 for the whole last half hour.
    pub after_ms: i64,
    /// Also fetch the present rates and sizes of topics.
    pub with_topics: bool,
    /// The groups whose lag over time to fetch.
    pub groups: Vec<String>,
    /// Also fetch the average bandwidth of partitions.
    pub with_partitions: bool,
}

/// The brokers' activity, summed up.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClusterActivity {
    /// The time between two samples.
    pub interval_ms: i64,
    /// Rates per second, oldest first.
    pub samples: Vec<ActivitySample>,
    /// The present rates of each topic, and its size: the sum of the leaders' logs.
    pub topics: BTreeMap<TopicName, ActivityOfTopic>,
    /// The lag of each group over time, oldest first.
    pub lags: BTreeMap<String, Vec<LagSample>>,
    /// The partitions with traffic. Brokers of 0.1.0 do not tell theirs.
    pub partitions: BTreeMap<TopicPartition, Bandwidth>,
    /// The brokers that did not answer.
    pub silent: BTreeSet<NodeId>,
}

impl Cluster {
    /// Fetches the cluster's recent activity.
    ///
    /// # Errors
    /// The brokers are unknown. Brokers that do not answer are listed as silent.
    pub async fn activity(
        &self,
        wanted: &ActivityWanted,
    ) -> Result<ClusterActivity, ClientFailure> {
        let request = DescribeActivityRequest {
            after_ms: wanted.after_ms,
            with_topics: wanted.with_topics,
            groups: wanted.groups.iter().map(|group| group.as_str().into()).collect(),
            with_partitions: wanted.with_partitions,
        };
        let brokers = self.live_brokers().await?;
        let requests = brokers.keys().map(|broker| self.activity_of(*broker, &request));
        Ok(add_up(brokers.keys().copied().zip(join_all(requests).await)))
    }

    /// The average bandwidth of each partition that has any, as far as brokers tell.
    ///
    /// # Errors
    /// The brokers are unknown.
    pub async fn bandwidth(&self) -> Result<BTreeMap<TopicPartition, Bandwidth>, ClientFailure> {
        // What happened when is not wanted, so no sample is new enough.
        let wanted =
            ActivityWanted { after_ms: i64::MAX, with_partitions: true, ..Default::default() };
        Ok(self.activity(&wanted).await?.partitions)
    }

    async fn activity_of(
        &self,
        broker: NodeId,
        request: &DescribeActivityRequest,
    ) -> Option<DescribeActivityResponse> {
        let connection = self.broker(broker).await.ok()?;
        let response = connection.call_at(VERSION, request).await.ok()?;
        (response.error_code == 0).then_some(response)
    }
}

fn add_up(
    outcomes: impl IntoIterator<Item = (NodeId, Option<DescribeActivityResponse>)>,
) -> ClusterActivity {
    let mut activity = ClusterActivity::default();
    let mut samples: BTreeMap<i64, ActivitySample> = BTreeMap::new();
    let mut ends = Vec::new();
    for (broker, outcome) in outcomes {
        let Some(response) = outcome else {
            activity.silent.insert(broker);
            continue;
        };
        activity.interval_ms = response.interval_ms.into();
        ends.extend(response.samples.last().map(|sample| sample.at_ms));
        for sample in response.samples {
            let sum = samples.entry(sample.at_ms).or_default();
            sum.at_ms = sample.at_ms;
            sum.bytes_in += sample.bytes_in;
            sum.bytes_out += sample.bytes_out;
            sum.records_in += sample.records_in;
        }
        for topic in response.topics {
            let sum = activity.topics.entry(TopicName::new(&topic.name)).or_default();
            sum.name = topic.name;
            sum.bytes_in += topic.bytes_in;
            sum.bytes_out += topic.bytes_out;
            sum.records_in += topic.records_in;
            sum.size_bytes += topic.size_bytes;
        }
        for partition in response.partitions {
            let name = TopicPartition {
                topic: TopicName::new(&partition.topic),
                partition: PartitionId(partition.partition),
            };
            let sum = activity.partitions.entry(name).or_default();
            sum.written += u64::try_from(partition.bytes_in).unwrap_or_default();
            sum.read += u64::try_from(partition.bytes_out).unwrap_or_default();
        }
        for group in response.groups {
            activity.lags.insert(group.group_id.to_string(), group.lags);
        }
    }
    // Brokers take each sample at nearly the same time. If only some have the newest one, its sum
    // is incomplete.
    let (first, last) = (ends.iter().min(), ends.iter().max());
    let is_half = |at: i64| first.is_some_and(|first| at > *first) && last == Some(&at);
    activity.samples = samples.into_values().filter(|sample| !is_half(sample.at_ms)).collect();
    activity
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(
        samples: &[(i64, i64)],
        topics: &[(&str, i64)],
    ) -> Option<DescribeActivityResponse> {
        let sample = |&(at_ms, bytes_in): &(i64, i64)| ActivitySample {
            at_ms,
            bytes_in,
            ..Default::default()
        };
        let topic = |&(name, size_bytes): &(&str, i64)| ActivityOfTopic {
            name: name.into(),
            size_bytes,
            ..Default::default()
        };
        Some(DescribeActivityResponse {
            interval_ms: 5_000,
            samples: samples.iter().map(sample).collect(),
            topics: topics.iter().map(topic).collect(),
            ..Default::default()
        })
    }

    #[test]
    fn describe_activity_responses_are_summed_over_brokers() {
        let sum = add_up([
            (NodeId(1), response(&[(5, 1), (10, 2), (15, 3)], &[("a", 7), ("b", 1)])),
            (NodeId(2), None),
            (NodeId(3), response(&[(10, 20)], &[("a", 70)])),
        ]);
        let samples: Vec<_> = sum.samples.iter().map(|it| (it.at_ms, it.bytes_in)).collect();
        assert_eq!(samples, [(5, 1), (10, 22)], "of the newest only one has told");
        let sizes: Vec<_> =
            sum.topics.iter().map(|(name, it)| (name.as_str(), it.size_bytes)).collect();
        assert_eq!(sizes, [("a", 77), ("b", 1)]);
        assert_eq!((sum.interval_ms, sum.silent), (5_000, [NodeId(2)].into()));
    }
}
