//! DescribeActivity (key 10003), version 0, Ottla's own and not advertised: this broker's recent
//! traffic, and the lag of its groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::{Describe, keep_first};
use crate::topics::metadata::topic_bytes;
use ottla_node::activity::{Activity, INTERVAL};
use ottla_protocol::Estimate;
use ottla_protocol::own::describe_activity::{
    ActivityOfGroup, ActivityOfPartition, ActivityOfTopic, DescribeActivityRequest,
    DescribeActivityResponse,
};
use ottla_replication::Replicas;
use ottla_types::TopicName;

/// The approximate size of the samples of a group's lag.
const GROUP_BYTES: usize = 4 << 10;

pub(crate) struct DescribeActivity {
    pub activity: Arc<Activity>,
    /// For the sizes of topics.
    pub replicas: Arc<Replicas>,
}

impl Handler for DescribeActivity {
    type Request = DescribeActivityRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeActivityRequest>,
    ) -> Outcome<DescribeActivityResponse> {
        let request = call.request;
        let groups = request.groups.into_iter().filter_map(|group_id| {
            let lags = self.activity.lags(&group_id)?;
            Some(ActivityOfGroup { group_id, lags })
        });
        Outcome::Now(DescribeActivityResponse {
            interval_ms: i32::try_from(INTERVAL.as_millis()).unwrap_or(i32::MAX),
            samples: self.activity.samples(request.after_ms),
            topics: if request.with_topics { self.topics() } else { Vec::new() },
            groups: groups.collect(),
            partitions: if request.with_partitions { self.partitions() } else { Vec::new() },
            ..DescribeActivityResponse::default()
        })
    }
}

impl Describe for DescribeActivity {
    fn estimate(&self, request: &DescribeActivityRequest, _: i16, size: &mut Estimate) {
        size.add([request.groups.len() * GROUP_BYTES]);
        if request.with_topics || request.with_partitions {
            size.add(self.replicas.image().topics.values().map(topic_bytes));
        }
    }

    fn drop_repeats(request: &mut DescribeActivityRequest) {
        keep_first(&mut request.groups, Clone::clone);
    }
}

impl DescribeActivity {
    fn partitions(&self) -> Vec<ActivityOfPartition> {
        let saturated = |bytes| i64::try_from(bytes).unwrap_or(i64::MAX);
        let busy = self.activity.busy_partitions().into_iter();
        busy.map(|(name, bandwidth)| ActivityOfPartition {
            topic: name.topic.as_str().into(),
            partition: name.partition.0,
            bytes_in: saturated(bandwidth.written),
            bytes_out: saturated(bandwidth.read),
        })
        .collect()
    }

    fn topics(&self) -> Vec<ActivityOfTopic> {
        let mut sizes: BTreeMap<TopicName, u64> = BTreeMap::new();
        for partition in self.replicas.online() {
            let is_led = partition.leading_epoch().is_ok();
            let size = if is_led { partition.log().size_bytes() } else { 0 };
            *sizes.entry(partition.topic_partition().topic.clone()).or_default() += size;
        }
        let rates: BTreeMap<_, _> = self.activity.topics().into_iter().collect();
        let described = sizes.into_iter().map(|(topic, size)| {
            // A topic that was created since the last sample has no rates yet.
            let rates = rates.get(&topic).copied().unwrap_or_default();
            ActivityOfTopic {
                name: topic.as_str().into(),
                bytes_in: rates.bytes_in,
                bytes_out: rates.bytes_out,
                records_in: rates.records_in,
                size_bytes: i64::try_from(size).unwrap_or(i64::MAX),
            }
        });
        described.collect()
    }
}
