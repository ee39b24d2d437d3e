//! What Kafka would answer to a consumer and an administrator who may do everything.

use ottla_protocol::Str;
use ottla_protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use ottla_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResourceResult, DescribeConfigsResponse,
    DescribeConfigsResult,
};
use ottla_protocol::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup,
};
use ottla_protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse, PartitionData,
};
use ottla_protocol::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use ottla_protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use ottla_protocol::messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchResponse, OffsetFetchResponseGroup,
    OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use ottla_types::{ErrorCode, Offset};

use super::{BROKERS, COMPACTED, MACHINE, Source, SourcePartition, SourceTopic, port};
use crate::workload::consumer::{EARLIEST, LATEST};

const CLUSTER_ID: &str = "c291cmNlLW9mLXRoZS1zaQ";

/// The bits of all operations from READ to IDEMPOTENT_WRITE.
const ALL_OPERATIONS: i32 = 0b1_1111_1111_1000;

/// The resource type of topics, and the source of a topic's own settings.
const A_TOPIC: i8 = 2;
const OF_THE_TOPIC: i8 = 1;

/// The lag keeps the cluster under test from compacting: its replicas are compared batch by batch.
const COMPACTED_CONFIGS: [(&str, &str); 2] =
    [("cleanup.policy", "compact"), ("min.compaction.lag.ms", "86400000")];
const OTHER_CONFIGS: [(&str, &str); 2] =
    [("cleanup.policy", "delete"), ("retention.ms", "2592000000")];

/// Comes with every committed offset. The cluster under test has never had it.
const COMMITTED_EPOCH: i32 = 77;

/// One broker, at one request.
pub struct Responder<'a> {
    pub source: &'a Source,
    pub broker: i32,
    pub version: i16,
}

impl Responder<'_> {
    pub fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        let topics = match &request.topics {
            None => self.source.topics.keys().map(|name| self.topic_metadata(name)).collect(),
            Some(topics) => {
                let names = topics.iter().map(|topic| topic.name.as_deref().unwrap_or_default());
                names.map(|name| self.topic_metadata(name)).collect()
            }
        };
        let broker = |node_id| MetadataResponseBroker {
            node_id,
            host: MACHINE.into(),
            port: port(node_id).into(),
            rack: None,
        };
        MetadataResponse {
            brokers: self.source.live_brokers().map(broker).collect(),
            cluster_id: Some(CLUSTER_ID.into()),
            controller_id: self.broker,
            topics,
            cluster_authorized_operations: ALL_OPERATIONS,
            ..Default::default()
        }
    }

    fn topic_metadata(&self, name: &str) -> MetadataResponseTopic {
        let named = MetadataResponseTopic { name: Some(name.into()), ..Default::default() };
        let Some(topic) = self.source.topics.get(name) else {
            let error_code = ErrorCode::UnknownTopicOrPartition.code();
            return MetadataResponseTopic { error_code, ..named };
        };
        let partitions = topic.partitions.iter().zip(0..).map(|(partition, partition_index)| {
            MetadataResponsePartition {
                partition_index,
                leader_id: partition.leader,
                leader_epoch: partition.log.epoch.0,
                replica_nodes: BROKERS.to_vec(),
                isr_nodes: self.source.live_brokers().collect(),
                ..Default::default()
            }
        });
        MetadataResponseTopic {
            topic_id: topic.id,
            partitions: partitions.collect(),
            topic_authorized_operations: ALL_OPERATIONS,
            ..named
        }
    }

    pub fn describe_cluster(&self, _: &DescribeClusterRequest) -> DescribeClusterResponse {
        let broker = |broker_id| DescribeClusterBroker {
            broker_id,
            host: MACHINE.into(),
            port: port(broker_id).into(),
            ..Default::default()
        };
        DescribeClusterResponse {
            cluster_id: CLUSTER_ID.into(),
            controller_id: self.broker,
            brokers: self.source.live_brokers().map(broker).collect(),
            cluster_authorized_operations: ALL_OPERATIONS,
            ..Default::default()
        }
    }

    /// Declines every session, and reads uncommitted records only.
    pub fn fetch(&self, request: &FetchRequest) -> FetchResponse {
        assert_eq!(request.isolation_level, 0, "the mirror has to fetch open transactions, too");
        let responses = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|wanted| {
                let data = self.read(topic, wanted).unwrap_or_else(|error| PartitionData {
                    error_code: error.code(),
                    high_watermark: -1,
                    ..Default::default()
                });
                PartitionData { partition_index: wanted.partition, ..data }
            });
            let partitions = partitions.collect();
            FetchableTopicResponse {
                topic: topic.topic.clone(),
                topic_id: topic.topic_id,
                partitions,
            }
        });
        FetchResponse { responses: responses.collect(), ..Default::default() }
    }

    fn read(
        &self,
        topic: &FetchTopic,
        wanted: &FetchPartition,
    ) -> Result<PartitionData, ErrorCode> {
        let topics = &self.source.topics;
        let topic = match self.version {
            ..13 => topics.get(topic.topic.as_str()),
            _ => {
                let found = topics.values().find(|known| known.id == topic.topic_id);
                Some(found.ok_or(ErrorCode::UnknownTopicId)?)
            }
        };
        let partition = self.led(topic, wanted.partition, wanted.current_leader_epoch)?;
        let (log, from) = (&partition.log, Offset(wanted.fetch_offset));
        // Beyond the high watermark there is no error, only beyond the log.
        if !(log.start..=log.end).contains(&from) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let to = partition.stale_high_watermark(self.source.trace.now()).unwrap_or(log.end);
        let limit_bytes = usize::try_from(wanted.partition_max_bytes).unwrap();
        Ok(PartitionData {
            high_watermark: to.0,
            last_stable_offset: log.last_stable().min(to).0,
            log_start_offset: log.start.0,
            records: Some(log.read(from, to, limit_bytes.min(self.source.plan.fetch_bytes)).into()),
            ..Default::default()
        })
    }

    pub fn list_offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|wanted| {
                let found = self.list_offset(&topic.name, wanted, request.isolation_level == 1);
                ListOffsetsPartitionResponse {
                    partition_index: wanted.partition_index,
                    error_code: found.err().map_or(0, |error| error.code()),
                    offset: found.map_or(-1, |offset| offset.0),
                    ..Default::default()
                }
            });
            ListOffsetsTopicResponse { name: topic.name.clone(), partitions: partitions.collect() }
        });
        ListOffsetsResponse { topics: topics.collect(), ..Default::default() }
    }

    fn list_offset(
        &self,
        topic: &str,
        wanted: &ListOffsetsPartition,
        is_committed: bool,
    ) -> Result<Offset, ErrorCode> {
        let topic = self.source.topics.get(topic);
        let partition = self.led(topic, wanted.partition_index, wanted.current_leader_epoch)?;
        let is_stale = partition.stale_high_watermark(self.source.trace.now()).is_some();
        match wanted.timestamp {
            EARLIEST => Ok(partition.log.start),
            // KIP-207.
            _ if is_stale && self.version < 5 => Err(ErrorCode::LeaderNotAvailable),
            _ if is_stale => Err(ErrorCode::OffsetNotAvailable),
            LATEST if is_committed => Ok(partition.log.last_stable()),
            LATEST => Ok(partition.log.end),
            other => panic!("the source cannot look up timestamp {other}"),
        }
    }

    /// Returns the partition if this broker leads it, in that leader epoch if one is named.
    fn led<'t>(
        &self,
        topic: Option<&'t SourceTopic>,
        index: i32,
        leader_epoch: i32,
    ) -> Result<&'t SourcePartition, ErrorCode> {
        let partition = topic.and_then(|topic| topic.partitions.get(usize::try_from(index).ok()?));
        let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        match leader_epoch {
            0.. if leader_epoch < partition.log.epoch.0 => Err(ErrorCode::FencedLeaderEpoch),
            0.. if leader_epoch > partition.log.epoch.0 => Err(ErrorCode::UnknownLeaderEpoch),
            _ if partition.leader != self.broker => Err(ErrorCode::NotLeaderOrFollower),
            _ => Ok(partition),
        }
    }

    pub fn describe_configs(&self, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
        let config = |&(name, value): &(&str, &str)| DescribeConfigsResourceResult {
            name: name.into(),
            value: Some(value.into()),
            config_source: OF_THE_TOPIC,
            ..Default::default()
        };
        let results = request.resources.iter().map(|resource| {
            let configs: &[_] = match (resource.resource_type, resource.resource_name.as_str()) {
                (A_TOPIC, COMPACTED) => &COMPACTED_CONFIGS,
                (A_TOPIC, _) => &OTHER_CONFIGS,
                _ => &[],
            };
            DescribeConfigsResult {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                configs: configs.iter().map(config).collect(),
                ..Default::default()
            }
        });
        DescribeConfigsResponse { results: results.collect(), ..Default::default() }
    }

    pub fn find_coordinator(&self, request: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        let find = |key: &Str| {
            let node_id = self.coordinator(key);
            let (key, host, port) = (key.clone(), MACHINE.into(), port(node_id).into());
            Coordinator { key, node_id, host, port, ..Default::default() }
        };
        if self.version < 4 {
            let Coordinator { node_id, host, port, .. } = find(&request.key);
            return FindCoordinatorResponse { node_id, host, port, ..Default::default() };
        }
        let coordinators = request.coordinator_keys.iter().map(find).collect();
        FindCoordinatorResponse { coordinators, ..Default::default() }
    }

    pub fn list_groups(&self, _: &ListGroupsRequest) -> ListGroupsResponse {
        let here = self.source.groups.keys().filter(|group| self.coordinator(group) == self.broker);
        let groups = here.map(|group| ListedGroup {
            group_id: (*group).into(),
            protocol_type: "consumer".into(),
            group_state: "Empty".into(),
            group_type: "classic".into(),
        });
        ListGroupsResponse { groups: groups.collect(), ..Default::default() }
    }

    pub fn describe_groups(&self, request: &DescribeGroupsRequest) -> DescribeGroupsResponse {
        let groups = request.groups.iter().map(|group| DescribedGroup {
            error_code: self.coordinator_error(group),
            group_id: group.clone(),
            group_state: "Empty".into(),
            protocol_type: "consumer".into(),
            authorized_operations: ALL_OPERATIONS,
            ..Default::default()
        });
        DescribeGroupsResponse { groups: groups.collect(), ..Default::default() }
    }

    /// Answers with all offsets of a group, whichever were named.
    pub fn offset_fetch(&self, request: &OffsetFetchRequest) -> OffsetFetchResponse {
        if self.version >= 8 {
            let groups = request.groups.iter().map(|group| self.offsets_of(&group.group_id));
            return OffsetFetchResponse { groups: groups.collect(), ..Default::default() };
        }
        let group = self.offsets_of(&request.group_id);
        let partition = |it: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
            partition_index: it.partition_index,
            committed_offset: it.committed_offset,
            committed_leader_epoch: it.committed_leader_epoch,
            metadata: it.metadata,
            error_code: it.error_code,
        };
        let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
            name: topic.name,
            partitions: topic.partitions.into_iter().map(partition).collect(),
        });
        let (topics, error_code) = (topics.collect(), group.error_code);
        OffsetFetchResponse { topics, error_code, ..Default::default() }
    }

    fn offsets_of(&self, group: &Str) -> OffsetFetchResponseGroup {
        let error_code = self.coordinator_error(group);
        let offsets = self.source.groups.get(group.as_str()).filter(|_| error_code == 0);
        let topics = self.source.topics.keys().map(|name| {
            let of_topic = offsets.into_iter().flatten().filter(|((topic, _), _)| topic == name);
            let partitions = of_topic.map(|((_, index), offset)| OffsetFetchResponsePartitions {
                partition_index: i32::try_from(*index).unwrap(),
                committed_offset: offset.0,
                committed_leader_epoch: COMMITTED_EPOCH,
                metadata: Some(MACHINE.into()),
                error_code: 0,
            });
            let partitions = partitions.collect();
            OffsetFetchResponseTopics { name: (*name).into(), partitions, ..Default::default() }
        });
        let topics = topics.filter(|topic| !topic.partitions.is_empty()).collect();
        OffsetFetchResponseGroup { group_id: group.clone(), topics, error_code }
    }

    /// Groups move while a broker is down.
    fn coordinator(&self, group: &str) -> i32 {
        let live: Vec<_> = self.source.live_brokers().collect();
        live[group.len() % live.len()]
    }

    fn coordinator_error(&self, group: &str) -> i16 {
        if self.coordinator(group) == self.broker { 0 } else { ErrorCode::NotCoordinator.code() }
    }
}
