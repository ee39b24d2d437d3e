//! Carries a plan out. Each step may be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::plan::Plan;
use super::{DECISION_WAIT, Restore};
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::groups::positions::Positions;
use ottla_client::options::ProducerOptions;
use ottla_client::producer::{Delivery, Producer, ProducerRecord};
use ottla_client::properties::Properties;
use ottla_client::{ClientFailure, Cluster};
use ottla_controller::machine::{AlterAccess, Command, RestoreStep, RestoredTopic};
use ottla_metadata::topic_name::SCHEMAS;
use ottla_metadata::{AccessRecord, MetadataRecord, RestorePhase};
use ottla_types::{ErrorCode, PartitionId, ProducerId, TopicName, TopicPartition};

/// The lost cluster may have given out more ids since its manifest, and their producers may still run.
const PRODUCER_IDS_AHEAD: i64 = 1 << 24;
/// The most changes of access, and the most groups, in one request.
const AT_ONCE: usize = 1_000;
/// The longest time without progress in which leaders and coordinators are waited for.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(200);

impl Restore<'_> {
    pub(super) async fn carry_out(&mut self, plan: &Plan) -> Result<(), String> {
        let cluster = self.context.parts.client.cluster().map_err(|it| it.to_string())?;
        let source = plan.source.clone();
        let next_producer_id =
            ProducerId(plan.manifest.next_producer_id.saturating_add(PRODUCER_IDS_AHEAD));
        self.submit(Command::Restore(RestoreStep::Begin { source, next_producer_id })).await?;
        ottla_types::reached!("tiering: a restore begins");
        // Before any record can be read, and before anybody can register a schema for one.
        self.restore_access(plan).await?;
        let (schemas, others): (Vec<_>, Vec<_>) =
            plan.topics.iter().partition(|it| it.topic.name == SCHEMAS);
        if let Some(topic) = schemas.first() {
            if self.context.parts.replicas.image().topic(SCHEMAS).is_none() {
                self.create(&[topic]).await?;
            }
            let written = write_schemas(&cluster, plan).await;
            written.map_err(|failure| format!("the schemas cannot be written: {failure}"))?;
        }
        self.create(&others).await?;
        for (group, configs) in plan.metadata.configured() {
            let resource = Resource { resource_type: ResourceType::Group, name: group.name() };
            let altered = cluster.alter_config(&resource, configs, &[]).await;
            altered.map_err(|it| {
                format!("the settings of group {} are refused: {it}", resource.name)
            })?;
        }
        for (is_share, groups) in &plan.groups {
            for some in Vec::from_iter(groups.clone()).chunks(AT_ONCE) {
                self.set_offsets(&cluster, some.iter().cloned().collect(), *is_share).await?;
            }
        }
        self.submit(Command::Restore(RestoreStep::Reach(RestorePhase::Finished))).await?;
        tracing::info!(source = plan.source.cluster_id, "this cluster is restored from the store");
        self.await_leaders(&cluster, plan).await;
        Ok(())
    }

    /// Users that exist here keep their passwords: the brokers and the operator are among them.
    async fn restore_access(&self, plan: &Plan) -> Result<(), String> {
        let here = Arc::clone(&self.context.parts.replicas.image().access);
        let users = BTreeSet::from_iter(here.credentials.keys().map(|(user, _)| user));
        let (mut acls, mut others) = (Vec::new(), Vec::new());
        for record in plan.metadata.to_records() {
            match record {
                MetadataRecord::Access(AccessRecord::Acl { acl, .. }) => acls.push(acl),
                MetadataRecord::Access(AccessRecord::Scram { user, .. })
                    if users.contains(&user) => {}
                MetadataRecord::Access(record) => others.push(record),
                _ => {}
            }
        }
        let acls = acls.chunks(AT_ONCE).map(|some| AlterAccess::CreateAcls(some.to_vec()));
        let others = others.chunks(AT_ONCE);
        let others =
            others.map(|some| AlterAccess::Set { records: some.to_vec(), validate_only: false });
        for change in Vec::from_iter(acls.chain(others)) {
            self.submit(Command::AlterAccess(change)).await?;
        }
        Ok(())
    }

    async fn create(&self, topics: &[&RestoredTopic]) -> Result<(), String> {
        for topic in topics {
            self.submit(Command::Restore(RestoreStep::Topic((*topic).clone()))).await?;
        }
        let has_all = |image: &ottla_metadata::Image| {
            topics.iter().all(|it| image.topic_by_id(it.id).is_some() || image.has_deleted(it.id))
        };
        self.link.await_image(DECISION_WAIT, has_all).await;
        Ok(())
    }

    async fn set_offsets(
        &self,
        cluster: &Cluster,
        mut due: BTreeMap<String, Positions>,
        is_share: bool,
    ) -> Result<(), String> {
        let parts = &self.context.parts;
        let (mut deadline, mut reason) = (parts.clock.monotonic().plus(PATIENCE), String::new());
        loop {
            let image = parts.replicas.image();
            // The operator has deleted the others since an earlier attempt.
            due.values_mut().for_each(|it| it.retain(|name, _| image.partition(name).is_some()));
            due.retain(|_, positions| !positions.is_empty());
            if due.is_empty() {
                return Ok(());
            } else if parts.clock.monotonic() >= deadline {
                return Err(format!("the offsets of groups cannot be set: {reason}"));
            }
            let version = image.version().try_into().unwrap_or(i64::MAX);
            let outcomes = cluster.set_positions_of_any(due.clone(), |_| is_share, version).await;
            let outcomes = outcomes.inspect_err(|it| reason = it.to_string()).unwrap_or_default();
            for (id, outcome) in outcomes {
                let outcome = outcome.and_then(|it| it.into_values().try_for_each(|it| it));
                match outcome {
                    Ok(()) => {
                        due.remove(&id);
                        deadline = parts.clock.monotonic().plus(PATIENCE);
                    }
                    Err(failure) if failure.code() == Some(ErrorCode::NonEmptyGroup) => {
                        return Err(format!(
                            "group {id} is in use here already, without its offsets: stop its members, and delete it"
                        ));
                    }
                    Err(failure) => reason = format!("{id}: {failure}"),
                }
            }
            if !due.is_empty() {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Waits until the records can be read.
    async fn await_leaders(&mut self, cluster: &Cluster, plan: &Plan) {
        let names = plan.topics.iter().flat_map(|it| {
            it.starts.iter().map(|(index, _)| TopicPartition::new(it.topic.name.as_str(), index.0))
        });
        let (mut awaited, clock) = (BTreeSet::from_iter(names), &self.context.parts.clock);
        let mut deadline = clock.monotonic().plus(PATIENCE);
        while clock.monotonic() < deadline {
            let logs = cluster.remote_logs(&awaited, DECISION_WAIT).await.unwrap_or_default();
            for (name, log) in logs.partitions {
                if log.is_ok_and(|(_, it)| it.is_claimed) && awaited.remove(&name) {
                    deadline = clock.monotonic().plus(PATIENCE);
                }
            }
            if awaited.is_empty() {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
        let names = ottla_types::text::first_of(awaited, 5);
        self.warn(format!("the leaders of {names} still read their objects' footers: see `ottla remote --describe`"));
    }
}

/// A second attempt writes all records again, which leads to the same registry.
async fn write_schemas(cluster: &Arc<Cluster>, plan: &Plan) -> Result<(), ClientFailure> {
    let options = ProducerOptions::from_properties(&Properties::default());
    let options = options.map_err(|it| ClientFailure::Batch(it.to_string()))?;
    let options =
        ProducerOptions { max_request_size_bytes: options.buffer_memory_bytes, ..options };
    let failure = Arc::new(Mutex::new(None));
    let noted = Arc::clone(&failure);
    let sink = move |Delivery { outcome, .. }| {
        if let Err(failure) = outcome {
            noted.lock().get_or_insert(failure);
        }
    };
    let (mut producer, topic) =
        (Producer::new(Arc::clone(cluster), options, Box::new(sink)), TopicName::new(SCHEMAS));
    for schema in &plan.manifest.schemas {
        let (partition, key, value) =
            (Some(PartitionId(0)), schema.key.clone(), schema.value.clone());
        let record = ProducerRecord {
            partition,
            timestamp: None,
            key,
            value,
            headers: Vec::new(),
            token: 0,
        };
        producer.send(&topic, record).await?;
    }
    producer.close().await;
    failure.lock().take().map_or(Ok(()), Err)
}
