//! Warns if the topic that a tool reads or writes does not exist. Brokers create it silently, even
//! if its name is only mistyped.

use std::time::Duration;

use ottla_client::{ClientFailure, Cluster, Metadata, TopicMetadata};
use ottla_metadata::topic_name;
use ottla_types::{ErrorCode, TopicName};

/// The user is told after this time that no broker creates the topic.
const CREATION: Duration = Duration::from_secs(2);

/// Finds `topic`. If it does not exist, it is created if `may_create` and the brokers allow it.
/// Otherwise this waits, at most `patience`: somebody may be about to create it.
pub(super) async fn find(
    cluster: &Cluster,
    topic: &TopicName,
    may_create: bool,
    patience: Duration,
) -> Result<TopicMetadata, ClientFailure> {
    if let Err(message) = topic_name::validate(topic) {
        let (code, message) = (ErrorCode::InvalidTopicException, Some(message));
        return Err(ClientFailure::Refused { code, message });
    }
    let seen = cluster.refresh(Some(std::slice::from_ref(topic)), false);
    let seen = tokio::time::timeout(patience, seen).await;
    let is_missing = seen.is_ok_and(|seen| seen.is_ok_and(|seen| is_missing(&seen, topic)));
    let found = async {
        let found = cluster.topic(topic, may_create);
        if is_missing && may_create { created(topic, found).await } else { found.await }
    };
    match tokio::time::timeout(patience, found).await {
        Ok(Ok(found)) => Ok(found),
        Ok(Err(failure)) if failure.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
            Err(failure)
        }
        Ok(Err(_)) => Err(ClientFailure::NoSuchTopic(topic.clone())),
        Err(_) if is_missing => Err(ClientFailure::NoSuchTopic(topic.clone())),
        Err(_) => Err(ClientFailure::TimedOut {
            what: format!("topic {topic} in metadata"),
            after: patience,
            reason: None,
        }),
    }
}

fn is_missing(seen: &Metadata, topic: &TopicName) -> bool {
    let found = seen.topics.get(topic);
    found.is_some_and(|found| found.error == Some(ErrorCode::UnknownTopicOrPartition))
}

/// Warns of a missing topic, whether it is created or not.
async fn created(
    topic: &TopicName,
    found: impl Future<Output = Result<TopicMetadata, ClientFailure>>,
) -> Result<TopicMetadata, ClientFailure> {
    tokio::pin!(found);
    let created = tokio::select! {
        biased;
        created = &mut found => created?,
        () = tokio::time::sleep(CREATION) => {
            eprintln!(
                "WARN topic '{topic}' does not exist, and the brokers do not create it: waiting for \
                 it; create it with 'ottla topics --create --topic {topic}'"
            );
            found.await?
        }
    };
    let count = created.partitions.len();
    let partitions = if count == 1 { "partition" } else { "partitions" };
    eprintln!("WARN topic '{topic}' did not exist: it was created with {count} {partitions}");
    Ok(created)
}
