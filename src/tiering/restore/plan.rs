//! Reads all that a restore would take from the store, and judges it. Nothing changes here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};

use super::history::History;
use super::{Restore, in_store, objects};
use crate::manifest::format::{Manifest, ManifestPartition, ManifestTopic, to_map};
use crate::manifest::series::Series;
use crate::producers::{ProducerReader, ProducerSources};
use ottla_client::groups::positions::{Position, Positions};
use ottla_controller::machine::{
    Command, MAX_PARTITIONS_PER_REQUEST, NewTopic, RestoreStep, RestoredTopic,
};
use ottla_metadata::topic_name::SCHEMAS;
use ottla_metadata::{Image, Origin, RestoreAbort, RestorePhase, RestoreSource, RestoredPartition};
use ottla_protocol::own::restore_cluster::{ClampedOffset, RestoredLog};
use ottla_remote_store::{Owner, Owners};
use ottla_topic_config::TopicConfig;
use ottla_types::remote::ObjectKey;
use ottla_types::text::{count, first_of, printable};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicId, TopicIdPartition, TopicPartition};

/// The lost cluster may have had more elections than its manifest and its objects show, and may yet have more.
const EPOCHS_AHEAD: i32 = 100_000;
const TOPICS_AT_ONCE: usize = 8;
const PARTITIONS_AT_ONCE: usize = 8;
/// The most names in a sentence, and the most sentences about objects.
const NAMED: usize = 20;
/// The lost cluster has lived for less than so many intervals after its last manifest, unless that was its fault.
const LIVED_INTERVALS: i64 = 3;

/// What a restore makes.
pub(super) struct Plan {
    pub source: RestoreSource,
    pub manifest: Manifest,
    /// The state that the manifest's records make.
    pub metadata: Image,
    pub topics: Vec<RestoredTopic>,
    /// By whether they are share groups.
    pub groups: BTreeMap<bool, BTreeMap<String, Positions>>,
}

/// What the store has of one partition.
#[derive(Default)]
struct Surveyed {
    start: Option<RestoredPartition>,
    log: RestoredLog,
    faults: Vec<String>,
}

/// The folders of one partition's objects, before the metadata has them.
#[derive(Debug)]
struct Origins(Vec<Origin>);

impl Owners for Origins {
    fn owner_of(&self, key: &ObjectKey) -> Option<Owner> {
        let origin = self.0.iter().find(|it| key.leader_epoch < it.until_epoch)?;
        Some(Owner { cluster_id: origin.cluster_id.clone(), has_handed_over: false })
    }
}

impl Restore<'_> {
    pub(super) async fn plan(
        &mut self,
        series: Series,
        manifest: Manifest,
    ) -> Result<Plan, String> {
        let (source, metadata) = (series.source.clone(), manifest.metadata()?);
        let mut plan =
            Plan { source, manifest, metadata, topics: Vec::new(), groups: BTreeMap::new() };
        // A cluster that is not empty hears that before the objects are read.
        self.check(&plan).await?;
        let surveys =
            Vec::from_iter(plan.manifest.topics.iter().map(|it| self.survey(&plan, &series, it)));
        let surveys: Vec<_> = stream::iter(surveys).buffered(TOPICS_AT_ONCE).try_collect().await?;
        let mut faults = Vec::new();
        for (topic, partitions) in surveys {
            plan.topics.push(topic);
            for Surveyed { log, faults: more, .. } in partitions {
                let had_records = log.start_offset < log.end_offset
                    || log.lost_start_offset < log.lost_end_offset;
                self.response.partitions.extend(had_records.then_some(log));
                faults.extend(more);
            }
        }
        plan.groups = self.groups(&plan);
        self.describe(&plan, &series).await?;
        if faults.len() > NAMED {
            let more = faults.split_off(NAMED).len();
            faults.push(format!("and {more} more like these"));
        }
        if !faults.is_empty() && !self.request.allows_missing {
            faults.push(
                "put the objects back, or give their records up with --allow-missing".to_owned(),
            );
            return Err(faults.join("\n"));
        }
        if !faults.is_empty() {
            faults.push(
                "consumers wait at a gap until `ottla delete-records` moves the log start past it"
                    .to_owned(),
            );
        }
        faults.into_iter().for_each(|fault| self.warn(fault));
        if self.context.parts.replicas.image().restored.phase() == Some(RestorePhase::Begun) {
            self.warn("an earlier restore has begun, and is not finished".to_owned());
        }
        self.check(&plan).await.map(|()| plan)
    }

    /// Fails if this cluster cannot take the topics, the schemas, the groups or the ACLs.
    async fn check(&self, plan: &Plan) -> Result<(), String> {
        let image = self.context.parts.replicas.image();
        let mut steps: Vec<Vec<NewTopic>> = vec![Vec::new()];
        let mut partitions = 0;
        for RestoredTopic { topic, .. } in &plan.topics {
            partitions += i64::from(topic.num_partitions);
            if partitions > MAX_PARTITIONS_PER_REQUEST {
                partitions = topic.num_partitions.into();
                steps.push(Vec::new());
            }
            steps.last_mut().into_iter().for_each(|step| step.push(topic.clone()));
        }
        for topics in steps {
            self.submit(Command::Restore(RestoreStep::Check {
                source: plan.source.clone(),
                topics,
            }))
            .await?;
        }
        if image.restored.state.is_none() && image.topic(SCHEMAS).is_some() {
            let span = async { self.context.parts.client.cluster()?.span_of_schemas().await };
            if !span.await.map_err(|it| it.to_string())?.is_empty() {
                return Err("this cluster is not empty: it has schemas, whose ids the restored records would \
                            take for their own. Restore into a new cluster"
                    .to_owned());
            }
        }
        if image.restored.state.is_none() {
            let listed = async { self.context.parts.client.cluster()?.list_all_groups().await };
            let listed = listed.await.map_err(|it| it.to_string())?;
            let is_restored =
                |id| plan.groups.values().any(|groups| groups.contains_key::<str>(id));
            let busy = Vec::from_iter(
                listed.iter().filter(|it| it.state != "Empty" && is_restored(&it.group_id)),
            );
            if !busy.is_empty() {
                return Err(format!(
                    "this cluster is not empty: the groups {} have members, which would begin without their \
                     offsets. Stop them until the restore is done",
                    first_of(busy.iter().map(|it| printable(&it.group_id)), NAMED)
                ));
            }
        }
        match image.broker_without_authorizer() {
            Some(broker) if plan.manifest.has_authorizer && !self.request.allows_no_authorizer => {
                Err(format!(
                    "the lost cluster had an authorizer, and broker {broker} has none: everybody could read the \
                 restored topics. Set authorizer.class.name, or accept that with --allow-no-authorizer"
                ))
            }
            Some(_) | None => Ok(()),
        }
    }

    async fn survey(
        &self,
        plan: &Plan,
        series: &Series,
        topic: &ManifestTopic,
    ) -> Result<(RestoredTopic, Vec<Surveyed>), String> {
        let (id, configs) = (TopicId(topic.id), self.configs_of(&plan.manifest, topic));
        let config =
            TopicConfig::resolve(&configs, &self.context.parts.live.current().topic_defaults);
        let mut known = topic.partitions.clone();
        if config.remote.is_enabled {
            let folders =
                series.bucket.list_all(&ObjectKey::topic_folder(id)).await.map_err(in_store)?.1;
            let added = folders.iter().filter_map(|it| it.rsplit('/').next()?.parse::<u16>().ok());
            known.resize(
                added.map(|it| usize::from(it) + 1).fold(known.len(), Ord::max),
                Default::default(),
            );
        }
        let Some(leader_epoch) = topic.leader_epoch.checked_add(EPOCHS_AHEAD).map(LeaderEpoch)
        else {
            return Err(format!("topic {} has used up its leader epochs", topic.name));
        };
        let origin = Origin {
            cluster_id: plan.source.cluster_id.clone(),
            until_epoch: LeaderEpoch(leader_epoch.0 - 1),
        };
        let surveys = Vec::from_iter((0..).zip(&known).map(|(index, known)| {
            let name = TopicPartition::new(&*topic.name, index);
            self.survey_partition(plan, (name, id), known, &config, &origin)
        }));
        let mut partitions: Vec<_> =
            stream::iter(surveys).buffered(PARTITIONS_AT_ONCE).try_collect().await?;
        let starts = (0..)
            .zip(&mut partitions)
            .filter_map(|(at, it)| Some((PartitionId(at), it.start.take()?)));
        let starts = starts.collect();
        let topic = NewTopic {
            name: topic.name.to_string(),
            num_partitions: known.len().try_into().unwrap_or(i32::MAX),
            replication_factor: match self.request.replication_factor {
                -1 => topic.replication_factor,
                factor => factor,
            },
            assignments: Vec::new(),
            configs: configs.into_iter().map(|(key, value)| (key, Some(value))).collect(),
        };
        Ok((RestoredTopic { topic, id, leader_epoch, starts }, partitions))
    }

    /// The values in effect count: a retention that the lost brokers gave all topics must not become seven days.
    fn configs_of(&self, manifest: &Manifest, topic: &ManifestTopic) -> BTreeMap<String, String> {
        let here = &self.context.parts.live.current().topic_defaults;
        let mut configs = to_map(&manifest.topic_defaults);
        configs.retain(|name, value| {
            let key = ottla_topic_config::key(name);
            key.is_some_and(|key| {
                ottla_topic_config::resolve(key, &BTreeMap::new(), here).value != *value
            })
        });
        configs.extend(to_map(&topic.configs));
        // They name the lost brokers.
        configs.retain(|name, _| !name.ends_with(".throttled.replicas"));
        configs
    }

    async fn survey_partition(
        &self,
        plan: &Plan,
        (name, topic_id): (TopicPartition, TopicId),
        known: &ManifestPartition,
        config: &TopicConfig,
        origin: &Origin,
    ) -> Result<Surveyed, String> {
        let log = RestoredLog {
            topic: name.topic.as_str().into(),
            partition: name.partition.0,
            is_tiered: config.remote.is_enabled,
            lost_start_offset: known.log_start,
            lost_end_offset: known.log_end,
            newest_ms: -1,
            ..Default::default()
        };
        let mut surveyed = Surveyed { log, ..Surveyed::default() };
        if name.topic.as_str() == SCHEMAS {
            // Its records are in the manifest.
            (surveyed.log.lost_start_offset, surveyed.log.lost_end_offset) = (0, 0);
        }
        if !config.remote.is_enabled {
            return Ok(surveyed);
        }
        let id = TopicIdPartition { topic_id, partition: name.partition };
        let earlier = plan.metadata.restored.partitions.get(&id);
        let origins =
            Vec::from_iter(earlier.iter().flat_map(|it| &it.origins).chain([origin]).cloned());
        let is_needed = |key: &ObjectKey| key.next_offset.0 > known.log_start;
        let found = objects::find(self.context, id, &origins, is_needed).await.map_err(in_store)?;
        let history =
            History::of(known, found.segments, may_have_expired(&plan.manifest, known, config));
        if !history.missing.is_empty() {
            let missing =
                history.missing.iter().map(|it| format!("{} to {}", it.start, it.end.plus(-1)));
            surveyed
                .faults
                .push(format!("no object has the offsets {} of {name}", first_of(missing, 3)));
        }
        surveyed.faults.extend(found.damaged);
        let (log_start, end) = (history.offsets.start, history.offsets.end);
        let earlier = earlier.iter().flat_map(|it| &it.aborted);
        let mut aborted = Vec::from_iter(
            earlier.filter(|it| history.offsets.contains(&it.marker_offset)).copied(),
        );
        aborted
            .extend(self.open_transactions(id, (&history, &origins), &mut surveyed.faults).await?);
        let (epochs, restored_at) = (history.epochs, self.context.parts.clock.wall());
        let start = RestoredPartition { log_start, end, epochs, origins, aborted, restored_at };
        // An earlier attempt may have made it, while the lost cluster still uploaded.
        let image = self.context.parts.replicas.image();
        let made = image.partition(&name).and(image.restored.partitions.get(&id));
        let start = made.map_or(start, |it| RestoredPartition::clone(it));
        let log = &mut surveyed.log;
        (log.start_offset, log.end_offset, log.lost_start_offset) =
            (start.log_start.0, start.end.0, start.end.0);
        log.aborted = start.open().len().try_into().unwrap_or(i32::MAX);
        for object in history.inventory.starting_at(log_start) {
            log.objects += 1;
            log.size_bytes += i64::try_from(object.segment.size_bytes()).unwrap_or(0);
            log.newest_ms = log.newest_ms.max(object.segment.max_timestamp.0);
        }
        surveyed.start = (start.end > Offset::ZERO).then_some(start);
        Ok(surveyed)
    }

    /// The lost cluster had decided them. But some of their records may not have been uploaded.
    async fn open_transactions(
        &self,
        partition: TopicIdPartition,
        (history, origins): (&History, &[Origin]),
        faults: &mut Vec<String>,
    ) -> Result<Vec<RestoreAbort>, String> {
        let (parts, end) = (&self.context.parts, history.offsets.end);
        let mut sources = ProducerSources::at(end);
        while let Some(object) = sources.wanted().and_then(|it| history.inventory.at(it)) {
            sources.add(object.segment.clone());
        }
        let origin = parts.bucket.of_cluster("");
        origin.set_owners(Arc::new(Origins(origins.to_vec())));
        let reader = ProducerReader {
            bucket: &origin,
            offload: &*parts.offload,
            partition,
            log: None,
            is_same_log: false,
        };
        let producers = match reader.read(&sources).await {
            Ok(producers) => producers,
            Err(unreadable) if unreadable.is_lost() => {
                faults.push(format!("the open transactions cannot be read from {unreadable}"));
                return Ok(Vec::new());
            }
            Err(unreadable) => return Err(unreadable.to_string()),
        };
        let open = producers
            .states
            .iter()
            .filter_map(|(id, it)| Some((*id, it.epoch, it.transaction_start?)));
        let aborts = (0..).zip(open).map(|(index, (producer_id, producer_epoch, first_offset))| {
            RestoreAbort {
                producer_id,
                producer_epoch,
                first_offset,
                marker_offset: end.plus(index),
            }
        });
        Ok(aborts.collect())
    }

    /// Returns the groups' offsets within the restored logs. One beyond the end would skip the records that come next.
    fn groups(&mut self, plan: &Plan) -> BTreeMap<bool, BTreeMap<String, Positions>> {
        let topics = BTreeMap::from_iter(plan.topics.iter().map(|it| (it.id.0, it)));
        let mut groups: BTreeMap<bool, BTreeMap<String, Positions>> = BTreeMap::new();
        for (group, stored) in
            plan.manifest.groups.iter().flat_map(|it| it.offsets.iter().map(move |one| (it, one)))
        {
            let Some(topic) = topics.get(&stored.topic_id) else { continue };
            if stored.partition >= topic.topic.num_partitions {
                continue;
            }
            let start = topic.starts.binary_search_by_key(&stored.partition, |(index, _)| index.0);
            let (first, end) = start
                .map_or((0, 0), |at| (topic.starts[at].1.log_start.0, topic.starts[at].1.end.0));
            if stored.offset > end {
                self.response.clamped.push(ClampedOffset {
                    group_id: group.id.clone(),
                    topic: (&topic.topic.name).into(),
                    partition: stored.partition,
                    committed_offset: stored.offset,
                    restored_offset: end,
                });
            }
            let position = Position {
                offset: Offset(stored.offset.clamp(first, end)),
                metadata: stored.metadata.to_string(),
            };
            let name = TopicPartition::new(topic.topic.name.as_str(), stored.partition);
            groups
                .entry(group.is_share)
                .or_default()
                .entry(group.id.to_string())
                .or_default()
                .insert(name, position);
        }
        groups
    }

    async fn describe(&mut self, plan: &Plan, series: &Series) -> Result<(), String> {
        let (manifest, access) = (&plan.manifest, &plan.metadata.access);
        let users = BTreeSet::from_iter(access.credentials.keys().map(|(user, _)| user));
        let contents = [
            count(manifest.topics.len(), "topic"),
            count(manifest.groups.len(), "group"),
            count(manifest.schemas.len(), "schema record"),
            count(access.acls.len(), "ACL"),
            count(access.quotas.len(), "quota"),
            count(users.len(), "user"),
        ];
        self.response.contents = contents.map(Into::into).into();
        manifest.stale.iter().for_each(|it| {
            self.warn(format!("parts of the manifest are older than it says: {it}"))
        });
        let is_tiered = |it: &&ManifestTopic| ottla_topic_config::is_tiered(&to_map(&it.configs));
        let tiered =
            BTreeSet::from_iter(manifest.topics.iter().filter(is_tiered).map(|it| TopicId(it.id)));
        let mut folders = series.bucket.list_all("").await.map_err(in_store)?.1;
        folders.retain(|it| {
            ottla_types::ids::uuid_from_base64(it).is_ok_and(|id| !tiered.contains(&TopicId(id)))
        });
        if !folders.is_empty() {
            self.warn(format!(
                "the manifest has no tiered topic for the folders {}, so they are left alone: their topics were \
                 deleted, or tiered after it was written",
                first_of(folders, NAMED)
            ));
        }
        if seems_alive(manifest, self.context.parts.clock.wall().0) {
            self.warn("the manifest is new, so its cluster may still run. Its retention then deletes objects that \
                       this cluster reads".to_owned());
        }
        Ok(())
    }
}

pub(super) fn seems_alive(manifest: &Manifest, now_ms: i64) -> bool {
    now_ms < last_moment(manifest)
}

fn last_moment(manifest: &Manifest) -> i64 {
    manifest.written_ms.saturating_add(manifest.interval_ms.saturating_mul(LIVED_INTERVALS))
}

fn may_have_expired(manifest: &Manifest, known: &ManifestPartition, config: &TopicConfig) -> bool {
    let oldest_ms = if known.oldest_ms < 0 { manifest.written_ms } else { known.oldest_ms };
    let is_old = |kept: std::time::Duration| {
        oldest_ms.saturating_add(kept.as_millis().try_into().unwrap_or(i64::MAX))
            < last_moment(manifest)
    };
    config.retention_bytes.is_some() || config.deleted_after().is_some_and(is_old)
}
