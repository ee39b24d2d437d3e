//! The registration of brokers, and their removal.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::machine::directories::{DirectoryLoads, usable};
use crate::machine::draft::{Draft, cause_of, leave_isr, leave_isrs};
use crate::machine::features::share_level_in_use;
use crate::machine::fencing::current;
use crate::machine::{
    ControllerRefusal, Decision, KnownBrokers, Note, PreviousRun, RegisterBroker, Reply, Situation,
    replicas,
};
use ottla_metadata::features::{
    SHARE_VERSION, Unknown, first_unknown, known_brokers, with_known_brokers,
};
use ottla_metadata::{
    BrokerRegistration, CORDONED_LOG_DIRS, Cause, ConfigResource, Image, MetadataRecord, Partition,
};
use ottla_types::{BrokerEpoch, DirectoryId, ErrorCode, NodeId, PartitionId};

/// Registers a broker as fenced. The same incarnation keeps its epoch (rule `incarnations`). A new
/// one leaves the ISRs and, unless it lost nothing, also the sets of eligible leaders (rule
/// `unclean`).
pub(super) fn register(situation: &Situation<'_>, request: RegisterBroker) -> Decision {
    if let Err(refusal) = validate(situation, &request) {
        return Draft::default().reply(Reply::Refused(refusal));
    }
    match situation.image.broker(request.node_id) {
        Some(known) if known.incarnation == request.incarnation => {
            register_again(situation, known, request)
        }
        known => register_new(situation, known.map(|known| &**known), request),
    }
}

/// The same process registers again: an answer was lost, or a directory went offline.
fn register_again(
    situation: &Situation<'_>,
    known: &BrokerRegistration,
    request: RegisterBroker,
) -> Decision {
    let mut draft = Draft::default();
    let broker_epoch = known.broker_epoch;
    let registration = BrokerRegistration {
        fenced: known.fenced,
        in_controlled_shutdown: known.in_controlled_shutdown,
        cordoned: known.cordoned.clone(),
        features: with_known_brokers(&request.features, known_brokers(&known.features)),
        ..registration(&request, broker_epoch)
    };
    let node = request.node_id;
    let online = registration.directories.clone();
    let is_offline = |partition: &Partition| {
        partition.directory_of(node).is_some_and(|directory| !online.contains(&directory))
    };
    let cause = Cause::DirectoryOffline(node);
    leave_isrs(situation, &mut draft, node, cause, &is_offline, &is_offline);
    if registration != *known {
        let registration = Arc::new(registration);
        draft.push(MetadataRecord::Broker { registration, cause: Cause::Registered(node) });
    }
    draft.reply(Reply::Registered { broker_epoch })
}

fn register_new(
    situation: &Situation<'_>,
    known: Option<&BrokerRegistration>,
    request: RegisterBroker,
) -> Decision {
    let mut draft = Draft::default();
    let node = request.node_id;
    let previous = known.map(|known| known.broker_epoch);
    // What was cordoned stays so until the new process reports what its configuration says.
    let cordoned = known.map(|known| known.cordoned.clone()).unwrap_or_default();
    let kept: BTreeSet<DirectoryId> = request
        .directories
        .iter()
        .filter(|directory| lost_nothing(directory.previous_run, previous))
        .map(|directory| directory.id)
        .collect();
    let online: Vec<DirectoryId> = request.directories.iter().map(|d| d.id).collect();
    let usable = usable(&online, &cordoned);
    let mut loads = DirectoryLoads::of(situation.image);
    for (topic, index, partition) in situation.image.partitions() {
        let Some(directory) = partition.directory_of(node) else { continue };
        let unclean = !kept.contains(&directory);
        let left = leave_isr(situation, topic, partition, node, unclean);
        let cause = if unclean { Cause::UncleanShutdown(node) } else { Cause::Registered(node) };
        let cause = left.as_ref().map_or(cause, |outcome| cause_of(outcome, cause));
        let mut next = left.map_or_else(|| Partition::clone(partition), |left| left.partition);
        // If the broker has offline directories the log may be in one of them and come back with
        // it.
        if !online.contains(&directory) && !request.has_offline_directories {
            ottla_types::reached!("controller: a broker returns without a replica's disk");
            replicas::relocate(&mut next, node, &usable, &mut loads);
        }
        if next != **partition {
            next.partition_epoch = partition.partition_epoch.next();
            draft.push_partition(topic, index, next, cause);
        }
    }
    let broker_epoch = situation.image.next_broker_epoch();
    // It is unfenced only once it has this record, and so all before it.
    let brokers = situation.image.brokers.len() + usize::from(known.is_none());
    let features = with_known_brokers(&request.features, brokers);
    let registration =
        BrokerRegistration { cordoned, features, ..registration(&request, broker_epoch) };
    let registration = Arc::new(registration);
    draft.push(MetadataRecord::Broker { registration, cause: Cause::Registered(node) });
    draft.notes.push(Note::Fenced { node_id: node });
    draft.reply(Reply::Registered { broker_epoch })
}

impl RegisterBroker {
    /// True if this process has everything that the registered one had.
    pub(crate) fn is_lossless_restart(&self, image: &Image) -> bool {
        image.broker(self.node_id).is_some_and(|known| {
            let kept = self
                .directories
                .iter()
                .filter(|it| lost_nothing(it.previous_run, Some(known.broker_epoch)));
            known.directories.iter().all(|id| kept.clone().any(|it| it.id == *id))
        })
    }
}

/// Rule `unclean`. A marker of another registration says nothing about the last one.
fn lost_nothing(run: PreviousRun, previous: Option<BrokerEpoch>) -> bool {
    match run {
        PreviousRun::Clean { broker_epoch } | PreviousRun::ProcessDied { broker_epoch } => {
            Some(broker_epoch) == previous
        }
        PreviousRun::Unclean | PreviousRun::Fresh => false,
    }
}

fn registration(request: &RegisterBroker, broker_epoch: BrokerEpoch) -> BrokerRegistration {
    BrokerRegistration {
        node_id: request.node_id,
        broker_epoch,
        incarnation: request.incarnation,
        endpoints: request.endpoints.clone(),
        rack: request.rack.clone(),
        fenced: true,
        in_controlled_shutdown: false,
        directories: request.directories.iter().map(|directory| directory.id).collect(),
        has_offline_directories: request.has_offline_directories,
        cordoned: Vec::new(),
        features: request.features.clone(),
    }
}

fn validate(situation: &Situation<'_>, request: &RegisterBroker) -> Result<(), ControllerRefusal> {
    let image = situation.image;
    let node = request.node_id;
    match (&request.cluster_id, image.cluster_id.as_deref()) {
        // The broker has the new id of a copied cluster whose metadata still has the old one.
        (Some(theirs), Some(ours))
            if situation
                .options
                .copied
                .as_ref()
                .is_some_and(|(former, id)| id == theirs && former == ours) => {}
        (Some(theirs), Some(ours)) if theirs != ours => {
            let message = format!("Expected cluster ID {ours}, but got cluster ID {theirs}");
            return Err(ControllerRefusal::new(ErrorCode::InconsistentClusterId, message));
        }
        // A voter's directory is bound to the cluster before the first record contains the
        // cluster's id.
        (Some(_), None) => {
            let message = "The cluster is still being formed";
            return Err(ControllerRefusal::new(ErrorCode::NotController, message));
        }
        (Some(_), Some(_)) | (None, _) => {}
    }
    if let Some(known) = image.broker(node)
        && known.incarnation != request.incarnation
        && situation.liveness.is_live(node, known.broker_epoch)
        // A broker that has shut down in order is gone, even if its session has not ended.
        && !(known.fenced && known.in_controlled_shutdown)
    {
        ottla_types::reached!("controller: a second process of a live broker is refused");
        let message = "Another broker is registered with that broker id. If the broker was recently \
                       restarted this should self-resolve once the controller finds the old process dead.";
        return Err(ControllerRefusal::new(ErrorCode::DuplicateBrokerRegistration, message));
    }
    let invalid =
        |message: String| Err(ControllerRefusal::new(ErrorCode::InvalidRegistration, message));
    if node.0 < 0 {
        return invalid(format!("Broker ID {node} is negative"));
    }
    if request.endpoints.is_empty() {
        return invalid("No listeners found for broker".to_owned());
    }
    if request.directories.is_empty() {
        return invalid("No directories found in request".to_owned());
    }
    let mut seen = BTreeSet::new();
    for directory in &request.directories {
        if !seen.insert(directory.id) {
            return invalid(format!("Directory {} is listed twice", directory.id));
        }
        let other =
            image.brokers.values().find(|b| b.node_id != node && b.has_directory(directory.id));
        if let Some(other) = other {
            let (id, other) = (directory.id, other.node_id);
            return invalid(format!(
                "Broker {node} cannot register directory {id}: it belongs to broker {other}"
            ));
        }
    }
    check_features(image, request)
}

fn check_features(image: &Image, request: &RegisterBroker) -> Result<(), ControllerRefusal> {
    let mut levels = image.features.clone();
    levels.extend(share_level_in_use(image).map(|level| (SHARE_VERSION.to_owned(), level)));
    let Some(Unknown { name, level, min, max }) = first_unknown(&request.features, &levels) else {
        return Ok(());
    };
    let message = format!(
        "Unable to register because the broker does not support finalized version {level} of \
         {name}. The broker wants a version between {min} and {max}, inclusive."
    );
    Err(ControllerRefusal::new(ErrorCode::UnsupportedVersion, message))
}

/// Stores how many brokers `node` knows, so that a later controller finds it too (rule `revocation`). No metadata that
/// it may apply from then on has fewer.
pub(super) fn report_known(situation: &Situation<'_>, report: KnownBrokers) -> Decision {
    let (mut draft, image) = (Draft::default(), situation.image);
    let known = match current(situation, report.node_id, report.broker_epoch) {
        Ok(known) => known,
        Err(refusal) => return draft.reply(refusal),
    };
    // A new broker may hide that another was unregistered since the report. The broker will see that, and report again.
    if report.next_broker_epoch == image.next_broker_epoch() {
        let count = report.count.min(image.brokers.len());
        set_known(&mut draft, known, count, Cause::Registered(known.node_id));
    }
    draft.reply(Reply::Done)
}

fn set_known(draft: &mut Draft, broker: &BrokerRegistration, count: usize, cause: Cause) {
    let features = with_known_brokers(&broker.features, count);
    if features != broker.features {
        let registration = Arc::new(BrokerRegistration { features, ..broker.clone() });
        draft.push(MetadataRecord::Broker { registration, cause });
    }
}

/// Removes a broker for good, so that nothing waits for it any more.
pub(super) fn unregister(situation: &Situation<'_>, node: NodeId) -> Decision {
    let mut draft = Draft::default();
    let Some(known) = situation.image.broker(node) else {
        let message = format!("Broker ID {node} is not currently registered");
        return draft.reply(Reply::refused(ErrorCode::BrokerIdNotRegistered, message));
    };
    leave_isrs(situation, &mut draft, node, Cause::Unregistered(node), &|_| true, &|_| true);
    // The others count with one less as soon as they apply this, and may be cut off before they can report that.
    for other in situation.image.brokers.values().filter(|it| it.node_id != node) {
        let count = known_brokers(&other.features).min(situation.image.brokers.len() - 1);
        set_known(&mut draft, other, count, Cause::Unregistered(node));
    }
    draft.push(MetadataRecord::BrokerRemoved { node_id: node, broker_epoch: known.broker_epoch });
    // A broker is cordoned before it is removed. Another one that gets its id is not.
    let resource = ConfigResource::Broker(node);
    let configs = situation.image.config(&resource);
    if configs.is_some_and(|configs| configs.contains_key(CORDONED_LOG_DIRS)) {
        let key = CORDONED_LOG_DIRS.to_owned();
        draft.push(MetadataRecord::Config { resource, key, value: None });
    }
    draft.notes.push(Note::Fenced { node_id: node });
    draft.reply(Reply::Done)
}

/// Returns the offline partitions of which `node` has to report its log end
/// ([`super::Command::ReportLogEnds`]). A replica that was no longer in sync may still have records
/// that the replicas in sync have lost.
pub fn awaits_log_end(
    image: &Image,
    node: NodeId,
) -> impl Iterator<Item = (&ottla_metadata::Topic, PartitionId, &Arc<Partition>)> {
    image
        .partitions()
        .filter(move |(_, _, partition)| partition.compares_log_of(node))
        .map(|(topic, index, partition)| (&**topic, index, partition))
}
