//! The controller's decisions. They are pure functions: image, liveness, time and a seed in;
//! records, notes and a reply out. Nothing changes until the records are committed and applied.
//!
//! - `command`, `mirror_command`, `reply`: requests to the controller and its answers, as sent between nodes
//! - `situation`: the whole input of a decision besides the command
//! - `brokers`, `fencing`: a broker's registration, life, death and shutdown (rules `unclean` and
//!   `incarnations`)
//! - `access`: ACLs, credentials and quotas; `tokens`: delegation tokens
//! - `alter_configs`: configuration changes at run time
//! - `alter_partition`: ISR changes that leaders report (rule `reports`)
//! - `create_topics`, `topics`: topics are created, deleted and extended; `replicas`: where their
//!   replicas are
//! - `reassign`: replicas move to other brokers; [`balancing`]: the cluster does so by itself
//! - `directories`: failed, full and cordoned data directories, and where replicas really lie (KIP-858)
//! - `mirrors`: mirrors of other clusters, and the promotion of their topics
//! - `restore`: an empty cluster gets the topics of a lost one
//! - `remote_topic`: what may not be done to `__remote_log_metadata`; `audit_topic`: to `__ottla_audit`
//! - `features`: the feature levels of the cluster; `tiering`: which topics may be tiered
//! - `once`: clients' commands are carried out once, however often they are sent
//! - `elect_leaders`: elections on request, and the return of preferred leaders
//! - `tick`: work that is due as time passes; `recovery`: leaders for lost partitions, from their `candidates`
//! - `partial_log`: what a candidate has left behind a loss
//! - `first_leaders`: the first leaders of partitions that were taken over from Kafka
//! - `decision`: the consequences of a command; `draft`: a decision under construction; `settings`: the settings that elections depend on
//!
//! # Changes of `min.insync.replicas`
//!
//! These need care, because eligible leader replicas (ELR) depend on the minimum (rule `eligible`).
//!
//! - If the minimum falls to the number of replicas in sync, the same decision removes the eligible leaders, and does
//!   so first. From then on records are acknowledged that these do not have.
//! - If the minimum rises, a leader may learn of a smaller ISR before it learns of the new minimum. So the eligible
//!   leaders are sent with every ISR, also in the response to AlterPartition, and a leader commits nothing while there
//!   are any.
//! - The brokers' files may name different minima. Only the active controller's counts, and the entry holds the result.
//!   A new controller removes, within a second, the eligible leaders that its own file does not ask for.

mod access;
mod alter_configs;
mod alter_partition;
mod audit_topic;
pub mod balancing;
mod brokers;
mod candidates;
mod command;
mod create_topics;
mod decision;
mod directories;
mod draft;
mod elect_leaders;
mod features;
mod fencing;
mod first_leaders;
mod mirror_command;
mod mirrors;
mod once;
mod partial_log;
mod reassign;
mod recovery;
mod remote_topic;
mod replicas;
mod reply;
mod restore;
mod settings;
mod situation;
#[cfg(test)]
mod tests;
mod tick;
mod tiering;
mod tokens;
mod topics;

use std::sync::Arc;

use crate::machine::draft::Draft;
use ottla_metadata::features::{BALANCE_IS_STORED, METADATA_VERSION};
use ottla_metadata::{Balancing, MetadataRecord};
use ottla_types::{BrokerEpoch, ErrorCode, NodeId, ProducerId};

pub use alter_configs::altered_configs;
pub use brokers::awaits_log_end;
pub use command::{
    AlterAccess, AlterConfigs, AlterPartition, AlterPartitionItem, AssignedDirectory, BalanceStep,
    Command, ConfigChange, ConfigOperation, ElectionType, FeatureUpdate, FeatureUpdateKind,
    FenceCause, IsrMember, KnownBrokers, LogEnd, NewPartitions, NewReplicas, NewToken, NewTopic,
    OwnMove, PreviousRun, RegisterBroker, RegisteredDirectory, RestoreStep, RestoredTopic,
    TopicAssignment, TopicRef,
};
pub use create_topics::MAX_PARTITIONS_PER_REQUEST;
pub use decision::{Decision, MAX_PARTITION_CHANGES};
pub use directories::is_dispensable;
pub use first_leaders::awaited_brokers;
pub use mirror_command::{
    AlterMirrors, DivergenceReport, FollowedTopic, NewMirroredTopic, ReversedTopic, SealedEnd,
    StartStandby,
};
pub use once::decide_once;
pub use partial_log::PartialLog;
pub use reply::{
    AlteredConfig, AlteredPartition, ControllerRefusal, CreatedPartitions, CreatedTopic,
    DeletedTopic, ElectedLeader, ReassignedPartition, Reply, TopicSummary,
};
use situation::PRODUCER_ID_BLOCK;
pub use situation::{Liveness, LogEnds, Members, Note, Options, ReportedLogEnd, Situation};

/// Decides one command. Changes nothing itself: the shell commits the records, applies them and the
/// notes, and only then answers.
pub fn decide(situation: &Situation<'_>, command: Command) -> Decision {
    match command {
        Command::FormCluster { cluster_id } => form(situation, cluster_id),
        Command::RegisterBroker(request) => brokers::register(situation, request),
        Command::UnfenceBroker { node_id, broker_epoch } => {
            fencing::unfence(situation, node_id, broker_epoch)
        }
        Command::FenceBroker { node_id, broker_epoch, cause } => {
            fencing::fence(situation, node_id, broker_epoch, cause)
        }
        Command::BeginControlledShutdown { node_id, broker_epoch } => {
            fencing::begin_shutdown(situation, node_id, broker_epoch)
        }
        Command::CompleteControlledShutdown { node_id, broker_epoch } => {
            fencing::complete_shutdown(situation, node_id, broker_epoch)
        }
        Command::UnregisterBroker { node_id } => brokers::unregister(situation, node_id),
        Command::AlterPartition(request) => alter_partition::alter(situation, request),
        Command::CreateTopics { topics, validate_only } => {
            create_topics::create(situation, topics, validate_only, Some(situation.now.wall))
        }
        Command::DeleteTopics { topics } => topics::delete(situation, topics),
        Command::CreatePartitions { topics, validate_only } => {
            topics::grow(situation, topics, topics::Grower::Client, validate_only)
        }
        Command::ElectLeaders { election, partitions } => {
            elect_leaders::elect(situation, election, partitions)
        }
        Command::AllocateProducerIds { node_id, broker_epoch } => {
            allocate_producer_ids(situation, node_id, broker_epoch)
        }
        Command::ReportLogEnds { node_id, broker_epoch, logs } => {
            let logs = logs.into_iter().map(|log| (log, None)).collect();
            recovery::report(situation, node_id, broker_epoch, logs)
        }
        Command::ReportPartialLogs { node_id, broker_epoch, logs } => {
            recovery::report(situation, node_id, broker_epoch, logs)
        }
        Command::DirectoriesOffline { node_id, broker_epoch, directories } => {
            directories::offline(situation, node_id, broker_epoch, &directories)
        }
        Command::AssignDirectories { node_id, broker_epoch, replicas } => {
            directories::assign(situation, node_id, broker_epoch, &replicas)
        }
        Command::Tick => tick::tick(situation),
        Command::AlterConfigs(request) => alter_configs::alter(situation, request),
        Command::UpdateFeatures { updates, validate_only } => {
            features::update(situation, updates, validate_only)
        }
        Command::LeaveIsrs { node_id, broker_epoch, directories } => {
            directories::leave(situation, node_id, broker_epoch, &directories)
        }
        Command::AlterAccess(change) => access::alter(situation, change),
        Command::ReassignPartitions { partitions, may_change_factor } => {
            reassign::reassign(situation, partitions, may_change_factor)
        }
        Command::CordonDirectories { node_id, broker_epoch, directories } => {
            directories::cordon(situation, node_id, broker_epoch, directories)
        }
        Command::ReportKnownBrokers(report) => brokers::report_known(situation, report),
        Command::Balance(step) => balancing::take(situation, step),
        Command::AlterMirrors(change) => mirrors::alter(situation, change),
        Command::Restore(step) => restore::take(situation, step),
    }
}

fn form(situation: &Situation<'_>, cluster_id: String) -> Decision {
    let mut draft = Draft::default();
    match situation.image.cluster_id.as_deref() {
        Some(known) if known != cluster_id => {
            let message = format!("The cluster was formed as {known}, not as {cluster_id}");
            return draft.reply(Reply::refused(ErrorCode::InconsistentClusterId, message));
        }
        Some(_) => {}
        None => {
            draft.push(MetadataRecord::ClusterFormed { cluster_id });
            let features = features::initial(situation);
            let balances = features
                .iter()
                .any(|(name, level)| name == METADATA_VERSION && *level >= BALANCE_IS_STORED);
            for (name, level) in features {
                draft.push(MetadataRecord::Feature { name, level });
            }
            if balances {
                let balancing = Balancing { by_default: true, ..Balancing::default() };
                draft.push(MetadataRecord::Balancing(Arc::new(balancing)));
            }
        }
    }
    draft.reply(Reply::Done)
}

fn allocate_producer_ids(
    situation: &Situation<'_>,
    node_id: NodeId,
    broker_epoch: BrokerEpoch,
) -> Decision {
    let mut draft = Draft::default();
    if let Err(refusal) = fencing::current(situation, node_id, broker_epoch) {
        return draft.reply(refusal);
    }
    let floor =
        situation.image.least_producer_id().max(ProducerId(situation.liveness.producer_id_floor));
    let first = situation.image.next_producer_id.max(floor);
    let Some(next) = first.0.checked_add(i64::from(PRODUCER_ID_BLOCK)) else {
        let message = "All producer ids were given out";
        return draft.reply(Reply::refused(ErrorCode::UnknownServerError, message));
    };
    let next_producer_id = ProducerId(next);
    draft.push(MetadataRecord::ProducerIds { node_id, broker_epoch, next_producer_id });
    draft.reply(Reply::ProducerIds { first, count: PRODUCER_ID_BLOCK })
}
