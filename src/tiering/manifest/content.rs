//! Asks the cluster for the content of a manifest. What does not answer stays as it was in the last one: a leader or a
//! coordinator that is away must neither hold back the rest, nor make its part vanish.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::format::{
    Manifest, ManifestGroup, ManifestOffset, ManifestPartition, ManifestRecord, ManifestSchema,
    ManifestSetting, ManifestTopic,
};
use crate::context::TieringParts;
use ottla_client::groups::KeyType;
use ottla_client::groups::positions::{PerPartition, Position};
use ottla_client::options::ConsumerOptions;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::topic_name::{SCHEMAS, is_reserved};
use ottla_metadata::{
    AccessRecord, ConfigResource, Image, MetadataRecord, RestoredPartition, Topic,
};
use ottla_protocol::Str;
use ottla_protocol::own::describe_remote_logs::{DescribedRemoteLog, EpochStart};
use ottla_types::text::first_of;
use ottla_types::{PartitionId, TopicIdPartition, TopicPartition};

const PATIENCE: Duration = Duration::from_secs(10);
/// The most names in a sentence.
const NAMED: usize = 5;

pub(super) async fn gather(parts: &TieringParts, last: &Manifest) -> Result<Manifest, String> {
    let cluster = parts.client.cluster().map_err(|it| it.to_string())?;
    let (image, config) = (parts.replicas.image(), parts.live.current());
    let written_ms = parts.clock.wall().0;
    let mut stale = Vec::new();
    let groups = groups(&cluster, &image, last, &mut stale).await;
    let topics = topics(&cluster, &image, last, &mut stale).await;
    let schemas = match image.topic(SCHEMAS) {
        None => Vec::new(),
        Some(_) => schemas(&cluster).await.unwrap_or_else(|failure| {
            stale.push(format!("the schemas could not be read: {failure}").into());
            last.schemas.clone()
        }),
    };
    let defaults = ottla_topic_config::KEYS.iter().map(|key| {
        let value =
            ottla_topic_config::resolve(key, &BTreeMap::new(), &config.topic_defaults).value;
        ManifestSetting { key: key.name.into(), value: value.into() }
    });
    Ok(Manifest {
        written_ms,
        interval_ms: config.remote.manifest_interval.as_millis().try_into().unwrap_or(i64::MAX),
        next_producer_id: image.next_producer_id.0,
        has_authorizer: config.security.access.is_some(),
        topic_defaults: defaults.collect(),
        topics,
        records: records(&image, config.remote.manifest_has_credentials)?,
        groups,
        schemas,
        stale,
    })
}

/// Leaves out all secrets but those that were asked for: tokens, mirrors and the brokers' settings.
fn records(image: &Image, has_credentials: bool) -> Result<Vec<ManifestRecord>, String> {
    let is_wanted = |record: &MetadataRecord| match record {
        MetadataRecord::Access(AccessRecord::Scram { .. }) => has_credentials,
        MetadataRecord::Access(AccessRecord::Acl { .. } | AccessRecord::Quota { .. })
        | MetadataRecord::Config { resource: ConfigResource::Group(_), .. }
        | MetadataRecord::Restore(_) => true,
        _ => false,
    };
    let wanted = image.to_records().into_iter().filter(is_wanted);
    wanted
        .map(|it| Ok(ManifestRecord { bytes: it.encode().map_err(|it| it.to_string())? }))
        .collect()
}

async fn topics(
    cluster: &Cluster,
    image: &Image,
    last: &Manifest,
    stale: &mut Vec<Str>,
) -> Vec<ManifestTopic> {
    let name_of =
        |topic: &Topic, index: &PartitionId| TopicPartition::new(topic.name.clone(), index.0);
    let topics = || image.topics.values().filter(|it| !is_reserved(&it.name));
    let names = topics().flat_map(|it| it.partitions.keys().map(|index| name_of(it, index)));
    let mut logs = cluster.remote_histories(&names.collect(), PATIENCE).await.unwrap_or_default();
    let earlier = BTreeMap::from_iter(last.topics.iter().map(|it| (it.id, &it.partitions)));
    let (mut all, mut silent) = (Vec::new(), Vec::new());
    for topic in topics() {
        let partitions = topic.partitions.keys().enumerate().map(|(at, index)| {
            let name = name_of(topic, index);
            let log = logs.partitions.remove(&name).and_then(Result::ok).map(|(_, log)| log);
            let log =
                log.filter(|it| it.topic_id == topic.id.0 && (it.is_claimed || !it.is_tiered));
            log.map(described).unwrap_or_else(|| {
                silent.push(name);
                let id = TopicIdPartition { topic_id: topic.id, partition: *index };
                let known = earlier.get(&topic.id.0).and_then(|it| it.get(at)).cloned();
                known
                    .or_else(|| image.restored.partitions.get(&id).map(|it| as_restored(it)))
                    .unwrap_or_default()
            })
        });
        let configs = topic.configs.iter();
        let configs =
            configs.map(|(key, it)| ManifestSetting { key: key.into(), value: it.into() });
        all.push(ManifestTopic {
            name: topic.name.as_str().into(),
            id: topic.id.0,
            replication_factor: topic.replication_factor().try_into().unwrap_or(i16::MAX),
            leader_epoch: topic.partitions.values().map(|it| it.leader_epoch.0).fold(0, Ord::max),
            configs: configs.collect(),
            partitions: partitions.collect(),
        });
    }
    if !silent.is_empty() {
        stale.push(format!("no leader has described {}", first_of(silent, NAMED)).into());
    }
    all
}

fn described(log: DescribedRemoteLog) -> ManifestPartition {
    ManifestPartition {
        leader_epoch: log.leader_epoch,
        log_start: log.log_start_offset,
        tiered_end: log.tiered_end_offset.max(log.log_start_offset),
        log_end: log.log_end_offset,
        oldest_ms: log.segments.first().map_or(-1, |it| it.max_timestamp),
        epochs: if log.is_tiered { log.epochs } else { Vec::new() },
    }
}

fn as_restored(restored: &RestoredPartition) -> ManifestPartition {
    let epochs = [&restored.epochs[..], &[(restored.marker_epoch(), restored.end)]].concat();
    ManifestPartition {
        leader_epoch: restored.marker_epoch().0,
        log_start: restored.log_start.0,
        tiered_end: restored.end.0,
        log_end: restored.end.0,
        oldest_ms: -1,
        epochs: EpochStart::from_pairs(&epochs),
    }
}

async fn groups(
    cluster: &Cluster,
    image: &Image,
    last: &Manifest,
    stale: &mut Vec<Str>,
) -> Vec<ManifestGroup> {
    let mut all = BTreeMap::from_iter(last.groups.iter().map(|it| (it.id.to_string(), it.clone())));
    let listed =
        match cluster.list_from_all_coordinators(KeyType::Group, cluster.list_all_groups()).await {
            Ok(listed) => {
                let ids = BTreeSet::from_iter(listed.entries.iter().map(|it| &it.group_id));
                all.retain(|id, _| ids.contains(id));
                listed.entries
            }
            Err(failure) => {
                stale.push(format!("some groups could not be listed: {failure}").into());
                cluster.list_all_groups().await.unwrap_or_default()
            }
        };
    let mut silent = Vec::new();
    for is_share in [false, true] {
        let ids = listed.iter().filter(|it| it.is_share() == is_share);
        let ids = BTreeSet::from_iter(ids.map(|it| it.group_id.clone()));
        let found = cluster.positions_of_any(ids.clone(), |_| is_share, false);
        let mut found = found.await.unwrap_or_default();
        for id in ids {
            match found.remove(&id).and_then(|it| offsets(image, it.ok()?)) {
                None => silent.push(id),
                Some(offsets) if offsets.is_empty() => _ = all.remove(&id),
                Some(offsets) => {
                    _ = all.insert(id.clone(), ManifestGroup { id: id.into(), is_share, offsets })
                }
            }
        }
    }
    if !silent.is_empty() {
        stale.push(
            format!("no coordinator has told the offsets of {}", first_of(silent, NAMED)).into(),
        );
    }
    all.into_values().collect()
}

/// None if one is an error.
fn offsets(image: &Image, found: PerPartition<Position>) -> Option<Vec<ManifestOffset>> {
    let known =
        found.into_iter().filter_map(|(name, it)| Some((image.topic(&name.topic)?.id, name, it)));
    let offsets = known.map(|(topic_id, name, position)| {
        let Position { offset, metadata } = position.ok()?;
        let (topic_id, partition) = (topic_id.0, name.partition.0);
        Some(ManifestOffset { topic_id, partition, offset: offset.0, metadata: metadata.into() })
    });
    offsets.collect()
}

async fn schemas(cluster: &Cluster) -> Result<Vec<ManifestSchema>, ClientFailure> {
    let (span, mut all) = (cluster.span_of_schemas().await?, Vec::new());
    let take = |record: ottla_client::consumed::ConsumedRecord| {
        all.push(ManifestSchema { key: record.key, value: record.value });
        std::ops::ControlFlow::Continue(())
    };
    let (partition, end) = (TopicPartition::new(SCHEMAS, 0), span.end);
    match cluster.visit_records(&partition, span, &ConsumerOptions::default(), take).await? < end {
        true => Err(ClientFailure::Batch("its leader has not committed all records".to_owned())),
        false => Ok(all),
    }
}
