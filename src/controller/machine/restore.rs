//! An empty cluster gets the topics of a lost one (rule `restore`). A broker has read the store before it asks. Every
//! step may come twice.

use std::sync::Arc;

use crate::machine::decision::Groups;
use crate::machine::features::lacking_node;
use crate::machine::{
    ControllerRefusal, Decision, NewPartitions, NewTopic, RestoreStep, RestoredTopic, Situation,
    create_topics, topics,
};
use ottla_metadata::features::{REMOTE_VERSION, RESTORES_ARE_STORED};
use ottla_metadata::{
    Image, MetadataRecord, RestorePhase, RestoreRecord, RestoreSource, RestoreState, topic_name,
};
use ottla_types::text::{first_of, printable};
use ottla_types::{BrokerEpoch, ErrorCode, NodeId, ProducerId, TopicIdPartition};

pub(super) fn take(situation: &Situation<'_>, step: RestoreStep) -> Decision {
    Decision::of(match step {
        RestoreStep::Check { source, mut topics } => {
            topics.retain(|it| situation.image.topic(&it.name).is_none());
            let begun = begin(situation, source, ProducerId(0));
            begun.and_then(|_| create(situation, topics, true))
        }
        RestoreStep::Begin { source, next_producer_id } => {
            begin(situation, source, next_producer_id)
        }
        RestoreStep::Topic(topic) => restore_topic(situation, topic),
        RestoreStep::Reach(phase) => reach(situation.image, phase),
    })
}

fn begin(
    situation: &Situation<'_>,
    source: RestoreSource,
    next_producer_id: ProducerId,
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    if let Some(state) = &image.restored.state {
        return match state.source == source {
            true => Ok(Vec::new()),
            false => Err(invalid(format!(
                "This cluster is restored from cluster {} already: start another with empty disks.",
                printable(&state.source.cluster_id)
            ))),
        };
    }
    // The broker has looked whether there are schemas.
    let is_users = |name: &&str| !topic_name::is_reserved(name) && *name != topic_name::SCHEMAS;
    let existing = Vec::from_iter(image.topics.keys().map(|it| it.as_str()).filter(is_users));
    if !existing.is_empty() {
        return Err(invalid(format!(
            "This cluster is not empty: it has the topics {}. Restore into a new cluster, and keep \
             applications away from it until that is done.",
            first_of(existing, 10)
        )));
    }
    if let Some(why) = lacking_node(situation, REMOTE_VERSION, RESTORES_ARE_STORED) {
        let message =
            format!("A restore needs {REMOTE_VERSION}={RESTORES_ARE_STORED} on every node. {why}.");
        return Err(ControllerRefusal::new(ErrorCode::UnsupportedVersion, message));
    }
    let level =
        MetadataRecord::Feature { name: REMOTE_VERSION.to_owned(), level: RESTORES_ARE_STORED };
    let (node_id, broker_epoch) = (NodeId::NONE, BrokerEpoch::NONE);
    let next_producer_id = next_producer_id.max(image.next_producer_id);
    let ids = MetadataRecord::ProducerIds { node_id, broker_epoch, next_producer_id };
    Ok(vec![vec![level, ids, state_record(image, source, RestorePhase::Begun)]])
}

fn restore_topic(
    situation: &Situation<'_>,
    RestoredTopic { topic, id, leader_epoch, starts }: RestoredTopic,
) -> Result<Groups, ControllerRefusal> {
    let image = situation.image;
    if image.restored.phase() != Some(RestorePhase::Begun) {
        return Err(invalid("No restore is under way.".to_owned()));
    }
    let existing = image.topic_by_id(id).map(|it| it.partitions.len());
    if image.has_deleted(id) || existing >= usize::try_from(topic.num_partitions).ok() {
        return Ok(Vec::new());
    }
    let mut groups = Groups::new();
    for (partition, start) in starts {
        if image.topic_by_id(id).is_none_or(|it| it.partition(partition).is_none()) {
            let id = TopicIdPartition { topic_id: id, partition };
            groups
                .push(vec![MetadataRecord::Restore(RestoreRecord::Partition(id, Arc::new(start)))]);
        }
    }
    let mut created = match existing {
        // A large topic takes several entries, and the controller has failed between two.
        Some(_) => grow(situation, &topic)?,
        None => create(situation, vec![topic], false)?,
    };
    for record in created.iter_mut().flatten() {
        match record {
            MetadataRecord::Topic { topic_id, .. } => *topic_id = id,
            MetadataRecord::Partition { topic_id, state, .. } => {
                *topic_id = id;
                Arc::make_mut(state).leader_epoch = leader_epoch;
            }
            _ => {}
        }
    }
    groups.append(&mut created);
    Ok(groups)
}

fn create(
    situation: &Situation<'_>,
    topics: Vec<NewTopic>,
    validate_only: bool,
) -> Result<Groups, ControllerRefusal> {
    create_topics::create(situation, topics, validate_only, None).whole(about)
}

fn grow(situation: &Situation<'_>, topic: &NewTopic) -> Result<Groups, ControllerRefusal> {
    let (topic, count) = (topic.name.clone(), topic.num_partitions);
    let grown = vec![NewPartitions { topic, count, assignments: None }];
    topics::grow(situation, grown, topics::Grower::Client, false).whole(about)
}

fn about(topic: &str, refusal: ControllerRefusal) -> ControllerRefusal {
    let advice = match refusal.code {
        ErrorCode::TopicAlreadyExists => {
            " An application has created it meanwhile: delete it here."
        }
        ErrorCode::InvalidReplicationFactor => " Start more brokers, or use --replication-factor.",
        _ => "",
    };
    let message = format!("Topic {topic} cannot be restored: {}{advice}", refusal.message);
    ControllerRefusal::new(refusal.code, printable(&message))
}

fn reach(image: &Image, phase: RestorePhase) -> Result<Groups, ControllerRefusal> {
    let is_ours = image.restored.is_handed_over_to(image.cluster_id.as_deref());
    match &image.restored.state {
        None => Err(invalid("This cluster was not restored.".to_owned())),
        Some(state) if state.phase >= phase && (phase != RestorePhase::HandedOver || is_ours) => {
            Ok(Vec::new())
        }
        Some(state) if state.phase == RestorePhase::Begun && phase != RestorePhase::Finished => {
            Err(invalid("The restore is not finished: run it again first.".to_owned()))
        }
        Some(state) => Ok(vec![vec![state_record(image, state.source.clone(), phase)]]),
    }
}

fn state_record(image: &Image, source: RestoreSource, phase: RestorePhase) -> MetadataRecord {
    let reached_by = image.cluster_id.as_deref().unwrap_or_default().to_owned();
    MetadataRecord::Restore(RestoreRecord::State(RestoreState { source, phase, reached_by }))
}

fn invalid(message: String) -> ControllerRefusal {
    ControllerRefusal::new(ErrorCode::InvalidRequest, message)
}
