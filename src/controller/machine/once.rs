//! Carries out a forwarded command only once. A broker that gets no answer to a client's command
//! sends it again, perhaps to another controller, and in the meantime somebody may have undone the
//! change. So the metadata remembers which commands were carried out, and the result of each of
//! their parts.

use uuid::Uuid;

use crate::machine::{
    AlterAccess, AlterMirrors, AlteredConfig, Command, ControllerRefusal, CreatedPartitions,
    CreatedTopic, Decision, DeletedTopic, Reply, Situation, StartStandby, TopicRef, TopicSummary,
    decide,
};
use ottla_metadata::{DoneCommand, MetadataRecord};
use ottla_types::{ErrorCode, TopicId};

/// Decides a command that may arrive more than once under the same id.
pub fn decide_once(situation: &Situation<'_>, id: Uuid, command: Command) -> Decision {
    if let Some(done) = situation.image.done_command(id) {
        let reply = reply_again(situation, &command, done);
        return Decision { groups: Vec::new(), notes: Vec::new(), reply };
    }
    let mut decision = decide(situation, command);
    let done = DoneCommand { id, results: results(&decision.reply) };
    let record = MetadataRecord::CommandDone(done.into());
    // A command that changes nothing can be repeated, so it needs no record.
    if let Some(last) = decision.groups.last_mut() {
        last.push(record);
    }
    decision
}

impl Command {
    /// True if it may do harm to repeat the command after somebody else's.
    pub fn is_done_once(&self) -> bool {
        match self {
            Command::CreateTopics { validate_only, .. }
            | Command::CreatePartitions { validate_only, .. }
            | Command::UpdateFeatures { validate_only, .. } => !validate_only,
            Command::AlterConfigs(request) => !request.validate_only,
            Command::DeleteTopics { .. }
            | Command::UnregisterBroker { .. }
            | Command::AlterMirrors(
                AlterMirrors::Start { validate_only: false, .. }
                | AlterMirrors::StartStandby(StartStandby { validate_only: false, .. })
                | AlterMirrors::Seal { .. }
                | AlterMirrors::Stop { .. },
            )
            | Command::AlterAccess(
                AlterAccess::CreateAcls(_)
                | AlterAccess::DeleteAcls(_)
                | AlterAccess::Set { validate_only: false, .. },
            ) => true,
            // Commands of brokers carry epochs, by which late ones are recognized.
            _ => false,
        }
    }
}

/// Returns the result of each part of a command.
fn results(reply: &Reply) -> Vec<ErrorCode> {
    fn code<T>(result: &Result<T, ControllerRefusal>) -> ErrorCode {
        result.as_ref().err().map_or(ErrorCode::None, |refusal| refusal.code)
    }
    match reply {
        Reply::CreatedTopics(topics) => topics.iter().map(|it| code(&it.result)).collect(),
        Reply::DeletedTopics(topics) => topics.iter().map(|it| code(&it.result)).collect(),
        Reply::CreatedPartitions(topics) => topics.iter().map(|it| code(&it.result)).collect(),
        Reply::AlteredConfigs(configs) => configs.iter().map(|it| code(&it.result)).collect(),
        Reply::AlteredAccess(results) => results.iter().map(code).collect(),
        _ => Vec::new(),
    }
}

/// Returns the lost answer, as far as it was kept: of a refusal the error code, but not the
/// message.
fn reply_again(situation: &Situation<'_>, command: &Command, done: &DoneCommand) -> Reply {
    let mut results = done.results.iter().map(|code| match code {
        ErrorCode::None => Ok(()),
        code => Err(ControllerRefusal::from(*code)),
    });
    let mut next = move || results.next().unwrap_or(Ok(()));
    match command {
        Command::CreateTopics { topics, .. } => {
            let created = topics.iter().map(|topic| CreatedTopic {
                name: topic.name.clone(),
                result: next().map(|()| summary(situation, &topic.name)),
            });
            Reply::CreatedTopics(created.collect())
        }
        Command::DeleteTopics { topics } => {
            let deleted = topics.iter().map(|topic| {
                let (name, topic_id) = match topic {
                    TopicRef::Name(name) => (Some(name.clone()), TopicId::ZERO),
                    TopicRef::Id(id) => (None, *id),
                };
                DeletedTopic { name, topic_id, result: next() }
            });
            Reply::DeletedTopics(deleted.collect())
        }
        Command::CreatePartitions { topics, .. } => {
            let grown = topics
                .iter()
                .map(|topic| CreatedPartitions { topic: topic.topic.clone(), result: next() });
            Reply::CreatedPartitions(grown.collect())
        }
        Command::AlterConfigs(request) => {
            let altered = request
                .resources
                .iter()
                .map(|(resource, _)| AlteredConfig { resource: resource.clone(), result: next() });
            Reply::AlteredConfigs(altered.collect())
        }
        // The rules are gone, and were not kept.
        Command::AlterAccess(AlterAccess::DeleteAcls(filters)) => {
            Reply::DeletedAcls(vec![Vec::new(); filters.len()])
        }
        Command::AlterAccess(AlterAccess::Set { records, .. }) => {
            Reply::AlteredAccess(records.iter().map(|_| next()).collect())
        }
        _ => Reply::Done,
    }
}

/// Returns the topic as it is now; somebody may have deleted it in the meantime.
fn summary(situation: &Situation<'_>, name: &str) -> TopicSummary {
    let topic = situation.image.topic(name);
    TopicSummary {
        topic_id: topic.map_or(TopicId::ZERO, |topic| topic.id),
        num_partitions: topic
            .map_or(-1, |topic| i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)),
        replication_factor: topic
            .map_or(-1, |topic| i16::try_from(topic.replication_factor()).unwrap_or(i16::MAX)),
    }
}
