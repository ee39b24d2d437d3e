//! Makes the one snapshot that all nodes get from their reports. Each node computes it by itself, so nothing
//! here may depend on the order of the reports, on a clock, or on the machine.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::to_kafka::error::ToKafkaError;
use crate::to_kafka::leaders::choose_leaders;
use crate::to_kafka::report::{Report, ReportedMetadata};
use crate::to_kafka::sleepers;
use ottla_kraft::{self as kraft, Position, Snapshot, SnapshotOptions, Voter, VoterEndpoint};
use ottla_metadata::features::{ELIGIBLE_LEADER_REPLICAS, NEWEST_METADATA_LEVEL};
use ottla_metadata::{BrokerRegistration, Cause, ConfigResource, Image, MetadataRecord};
use ottla_types::text::{first_of, printable};
use ottla_types::{LeaderEpoch, NodeId, Offset, TimestampMs};

/// The distance of the snapshot from the greatest known epoch and offset.
const ROOM: i64 = 1_000;
/// 2020-01-01, before any cluster had a metadata log.
const FIRST_ELECTION_MS: i64 = 1_577_836_800_000;
/// No cluster has had elections more often than this, on average, since then.
const ELECTION_INTERVAL_MS: i64 = 10_000;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// What people choose. It must be the same on all nodes.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The nodes that are lost for good.
    pub without: Vec<NodeId>,
    /// Kafka's `metadata.version`; none: the lowest at which nothing is lost, but not below the one that Kafka had.
    pub metadata_level: Option<i16>,
}

/// What Kafka gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// A checksum of the snapshot and the reports.
    pub id: String,
    /// The snapshot's epoch.
    pub epoch: LeaderEpoch,
    /// The offset at which Kafka's metadata log goes on.
    pub end_offset: Offset,
    pub topics: usize,
    pub partitions: usize,
    /// Sentences on what stays behind, and on what people have to do.
    pub notes: Vec<String>,
}

pub(super) struct Agreement {
    /// What the snapshot was made of.
    pub image: Image,
    pub snapshot: Snapshot,
    pub outcome: Outcome,
    options: SnapshotOptions,
    /// Of the reports.
    checksum: u32,
}

impl Agreement {
    /// True if the same reports give the snapshot `id` at some level of `metadata.version`.
    pub fn gives_at_some_level(&self, id: &str) -> bool {
        let levels = (1..=NEWEST_METADATA_LEVEL).rev();
        let snapshots = levels.map(|metadata_level| {
            let options = SnapshotOptions { metadata_level, ..self.options.clone() };
            kraft::write_snapshot(&self.image, &options)
        });
        snapshots.flatten().any(|snapshot| snapshot_id(&snapshot, self.checksum) == id)
    }
}

pub(super) fn agree(reports: &[Report], options: &Options) -> Result<Agreement, ToKafkaError> {
    let mut reports: Vec<&Report> = reports.iter().collect();
    reports.sort_by_key(|report| report.node_id);
    let (source, metadata) = greatest(&reports)?;
    let bad = |reason: String| ToKafkaError::BadReport { node: source, reason };
    let mut image = metadata.image().map_err(bad)?;
    if image.cluster_id.is_none() {
        return Err(ToKafkaError::NoMetadata);
    }
    check_topics(&image)?;
    let mut notes = check_members(&reports, metadata, &image, &options.without)?;
    let mut records = choose_leaders(&image, &reports, &mut notes)?;
    records.extend(image.brokers.values().map(|broker| fenced(broker, &reports)));
    records.extend(cluster_minimum(&image, &reports));
    for record in &records {
        image.apply(record).map_err(|error| bad(error.to_string()))?;
    }
    sleepers::check_none(&image, &reports)?;
    let written_ms = reports.iter().map(|report| report.written_ms).max().unwrap_or(0);
    let position = position(&reports, metadata, &image, written_ms);
    let is_dynamic = reports.iter().any(|report| report.has_dynamic_quorum);
    let options = SnapshotOptions {
        position,
        timestamp: TimestampMs(written_ms),
        metadata_level: choose_level(&image, &reports, options, &mut notes)?,
        voters: is_dynamic.then(|| voters(&reports, metadata)),
        features: Default::default(),
    };
    let snapshot = kraft::write_snapshot(&image, &options)?;
    notes.extend(snapshot.left_behind.iter().cloned());
    let checksum = checksum(&reports);
    let outcome = Outcome {
        id: snapshot_id(&snapshot, checksum),
        epoch: position.epoch,
        end_offset: position.end,
        topics: image.topics.len(),
        partitions: image.partitions().count(),
        notes,
    };
    Ok(Agreement { image, snapshot, outcome, options, checksum })
}

fn snapshot_id(snapshot: &Snapshot, reports_checksum: u32) -> String {
    format!("{:08x}", crc32c::crc32c(&snapshot.bytes[..]) ^ reports_checksum)
}

/// Returns Kafka's `metadata.version`, and adds a note on it.
fn choose_level(
    image: &Image,
    reports: &[&Report],
    options: &Options,
    notes: &mut Vec<String>,
) -> Result<i16, ToKafkaError> {
    let before = reports.iter().filter_map(|report| report.kafkas_level).max().unwrap_or(0);
    let level = options.metadata_level.unwrap_or_else(|| kraft::lossless_level(image).max(before));
    let name = kraft::level_name(level);
    // One that allows counts too: with `allow.everyone.if.no.acl.found`, it is what keeps others out.
    if let Some((acl, needed)) = kraft::acl_above(image, level) {
        let acl = printable(&acl.to_string()).into_owned();
        return Err(ToKafkaError::AclNeedsLevel {
            acl,
            needed: kraft::level_name(needed),
            level: name,
        });
    }
    notes.push(format!("Kafka gets metadata.version {name}: no older release starts on it."));
    if level < before {
        notes.push(format!("That is lower than the {} that it had.", kraft::level_name(before)));
    }
    Ok(level)
}

/// Checks that no topic is tiered, or still mirrored.
pub(super) fn check_topics(image: &Image) -> Result<(), ToKafkaError> {
    let tiered = first_of(image.tiered_topics().map(|topic| &topic.name), 10);
    if !tiered.is_empty() {
        return Err(ToKafkaError::Tiered(tiered));
    }
    let mirrored = image.topics.values().filter(|topic| image.mirrors.is_read_only(topic.id));
    let names = first_of(mirrored.map(|topic| &topic.name), 10);
    if names.is_empty() { Ok(()) } else { Err(ToKafkaError::Mirrored(names)) }
}

fn checksum(reports: &[&Report]) -> u32 {
    // Without what release 0.3.0 skips, so that it names the same snapshot by the same id.
    let known = reports.iter().map(|&report| Report { kafkas_level: None, ..report.clone() });
    known.fold(0, |sum, report| crc32c::crc32c_append(sum, &report.encode()))
}

/// Returns the metadata that would win an election among these nodes, and whose it is.
fn greatest<'a>(reports: &[&'a Report]) -> Result<(NodeId, &'a ReportedMetadata), ToKafkaError> {
    for pair in reports.windows(2) {
        let (one, other) = (pair[0], pair[1]);
        if one.cluster_id != other.cluster_id {
            let (ours, theirs) = (one.cluster_id.clone(), other.cluster_id.clone());
            return Err(ToKafkaError::TwoClusters(one.node_id, ours, other.node_id, theirs));
        }
        if one.node_id == other.node_id {
            return Err(ToKafkaError::Twice(one.node_id));
        }
    }
    let all = || reports.iter().filter_map(|it| Some((it.node_id, it.metadata.as_ref()?)));
    let greatest = all().max_by_key(|(_, metadata)| (metadata.term, metadata.index));
    let (source, metadata) = greatest.ok_or(ToKafkaError::NoMetadata)?;
    match all().find(|(_, other)| other.committed_index > metadata.index) {
        Some((node, _)) => Err(ToKafkaError::Contradiction(node, source)),
        None => Ok((source, metadata)),
    }
}

/// Checks that every member is here or was given up, and that a majority of the voters is here. Returns
/// a sentence for each member that is not.
fn check_members(
    reports: &[&Report],
    metadata: &ReportedMetadata,
    image: &Image,
    without: &[NodeId],
) -> Result<Vec<String>, ToKafkaError> {
    let in_quorum = metadata.members.iter().map(|(_, node)| node.node_id);
    let members: BTreeSet<NodeId> = in_quorum.chain(image.brokers.keys().copied()).collect();
    let here: BTreeSet<NodeId> = reports.iter().map(|report| report.node_id).collect();
    if let Some(&node) = without.iter().find(|node| here.contains(node)) {
        return Err(ToKafkaError::Twice(node));
    }
    let (lost, missing): (Vec<NodeId>, Vec<NodeId>) =
        members.difference(&here).copied().partition(|node| without.contains(node));
    if !missing.is_empty() {
        return Err(ToKafkaError::Missing(listed(missing)));
    }
    for voters in &metadata.voters {
        // A node with a new disk has none of the votes of its old one.
        let votes = |report: &&&Report| report.member_id().is_some_and(|id| voters.contains(&id));
        if reports.iter().filter(votes).count() * 2 <= voters.len() {
            let nodes = metadata.members.iter().filter(|(id, _)| voters.contains(id));
            let nodes: BTreeSet<NodeId> = nodes.map(|(_, node)| node.node_id).collect();
            return Err(ToKafkaError::NoMajority { voters: listed(nodes) });
        }
    }
    if let Some(&node) = here.iter().chain(without).find(|node| !members.contains(node)) {
        return Err(ToKafkaError::NoMember(node));
    }
    let note = |node: &NodeId| {
        format!(
            "Node {node} is left out. Never start it on its old disks: empty them, and format them with \
             Kafka's tool."
        )
    };
    Ok(lost.iter().map(note).collect())
}

fn listed(nodes: impl IntoIterator<Item = NodeId>) -> String {
    nodes.into_iter().map(|node| node.to_string()).collect::<Vec<_>>().join(", ")
}

/// Returns the broker's registration as Kafka has it after a stop. Its epoch stays: the marker of a clean
/// shutdown names it.
fn fenced(broker: &BrokerRegistration, reports: &[&Report]) -> MetadataRecord {
    let mut next =
        BrokerRegistration { fenced: true, in_controlled_shutdown: false, ..broker.clone() };
    if let Some(report) = reports.iter().find(|report| report.node_id == broker.node_id) {
        let directories = report.directories.iter().filter(|directory| directory.is_for_logs);
        next.directories = directories.map(|directory| directory.id).collect();
        next.cordoned.retain(|id| next.directories.contains(id));
    }
    MetadataRecord::Broker { registration: Arc::new(next), cause: Cause::Snapshot }
}

/// With eligible leaders, Kafka's controller must know the brokers' minimum. Kafka puts it into the metadata
/// when it switches the feature on, which it will not do here.
fn cluster_minimum(image: &Image, reports: &[&Report]) -> Option<MetadataRecord> {
    let resource = ConfigResource::DefaultBroker;
    let is_set = image.config(&resource).is_some_and(|it| it.contains_key(MIN_INSYNC_REPLICAS));
    let minimum = reports.iter().map(|report| report.min_insync_replicas).max()?;
    let (key, value) = (MIN_INSYNC_REPLICAS.to_owned(), Some(minimum.to_string()));
    let is_needed = !is_set && image.feature_level(ELIGIBLE_LEADER_REPLICAS) > 0;
    is_needed.then_some(MetadataRecord::Config { resource, key, value })
}

/// Returns a position above every log that Kafka ever had in this cluster: if somebody starts a node on such a
/// log, it must lose every election. Those logs may be deleted or out of reach, so the time is a bound too.
fn position(
    reports: &[&Report],
    metadata: &ReportedMetadata,
    image: &Image,
    written_ms: i64,
) -> Position {
    let old = || reports.iter().filter_map(|report| report.kafkas_log);
    let by_time = written_ms.saturating_sub(FIRST_ELECTION_MS) / ELECTION_INTERVAL_MS;
    let epoch = old().map(|(epoch, _)| i64::from(epoch.0)).fold(by_time.max(0), i64::max) + ROOM;
    let ours = i64::try_from(metadata.index).unwrap_or(i64::MAX).max(image.next_broker_epoch().0);
    let end = old().map(|(_, end)| end.0).fold(ours, i64::max).saturating_add(ROOM);
    Position { epoch: LeaderEpoch(i32::try_from(epoch).unwrap_or(i32::MAX)), end: Offset(end) }
}

/// Returns the voters of a dynamic quorum, with the disks and addresses that their nodes have now.
fn voters(reports: &[&Report], metadata: &ReportedMetadata) -> Vec<Voter> {
    let newest = metadata.voters.last();
    let members =
        metadata.members.iter().filter(|(id, _)| newest.is_some_and(|it| it.contains(id)));
    let mut voters: Vec<Voter> = Vec::new();
    for (directory, member) in members {
        let own = reports.iter().find(|report| report.node_id == member.node_id);
        let address = own.and_then(|report| report.controller.as_ref()).unwrap_or(member);
        let listener = own.or(reports.first()).map(|report| report.controller_listener.clone());
        let (listener, host) = (listener.unwrap_or_default(), address.host.clone());
        voters.push(Voter {
            node_id: member.node_id,
            directory: own.and_then(|report| report.member_id()).unwrap_or(*directory),
            endpoints: vec![VoterEndpoint { listener, host, port: address.port }],
        });
    }
    voters.sort_by_key(|voter| voter.node_id);
    voters.dedup_by_key(|voter| voter.node_id);
    voters
}
