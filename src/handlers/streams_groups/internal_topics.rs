//! Creates the repartition and changelog topics of streams groups, with the rights and the quota of the
//! member whose heartbeat finds them missing.
//!
//! Every heartbeat of every member finds them missing. So a group has one attempt at a time, with a pause
//! after it. Meanwhile its members and those who describe it get the last failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;

use crate::topics::create_topics::new_topic;
use crate::topics::guards::may_create_topic;
use ottla_controller::machine::{ControllerRefusal, MAX_PARTITIONS_PER_REQUEST, Reply};
use ottla_coordinator::group::ids::GroupId;
use ottla_metadata::MetadataSource;
use ottla_net::server::RequestContext;
use ottla_node::auto_create::CREATION_WAIT;
use ottla_node::controller_link::ControllerLink;
use ottla_node::security::{Limits, Rights};
use ottla_protocol::messages::create_topics::CreatableTopic;
use ottla_protocol::{ApiKey, Str};
use ottla_types::text::first_of;
use ottla_types::{ErrorCode, Monotonic};

/// The time from the start of one attempt to the next. The first has ended by then.
const PAUSE: Duration = CREATION_WAIT.saturating_mul(2);
/// The most groups whose attempts are remembered. Beyond it the oldest is forgotten.
const MAX_GROUPS: usize = 1_000;
/// The most topics that a failure names, as in Kafka.
const NAMED_TOPICS: usize = 3;
/// The most bytes that are quoted of a text that a client can make long.
const QUOTED_BYTES: usize = 500;

pub(super) struct InternalTopics {
    link: Arc<ControllerLink>,
    metadata: Arc<dyn MetadataSource>,
    limits: Arc<Limits>,
    attempts: Mutex<Attempts>,
}

/// Why topics of a group were not created.
#[derive(Debug, Clone, PartialEq)]
struct Failure {
    /// One of the topics. The failure is over once it exists, or the group does not need it.
    topic: String,
    /// For the members' status, in Kafka's form.
    detail: String,
    /// For those who describe the group.
    sentence: String,
}

#[derive(Debug, Default)]
struct Attempt {
    /// None if no member has had the right to create the topics.
    began_at: Option<Monotonic>,
    failure: Option<Failure>,
}

/// The last attempt of each group.
#[derive(Debug, Default)]
struct Attempts(BTreeMap<GroupId, Attempt>);

impl Attempts {
    fn of(&mut self, group: &GroupId) -> &mut Attempt {
        if self.0.len() >= MAX_GROUPS && !self.0.contains_key(group) {
            let oldest = self.0.iter().min_by_key(|(_, attempt)| attempt.began_at);
            if let Some(oldest) = oldest.map(|(group, _)| group.clone()) {
                self.0.remove(&oldest);
            }
        }
        self.0.entry(group.clone()).or_default()
    }

    /// True if the caller is to make an attempt.
    fn begin(&mut self, group: &GroupId, now: Monotonic) -> bool {
        let attempt = self.of(group);
        let is_due = attempt.began_at.is_none_or(|began_at| now.since(began_at) >= PAUSE);
        if is_due {
            attempt.began_at = Some(now);
        }
        is_due
    }

    fn failure(&self, group: &str) -> Option<Failure> {
        self.0.get(group)?.failure.clone()
    }
}

impl InternalTopics {
    pub fn new(
        link: Arc<ControllerLink>,
        metadata: Arc<dyn MetadataSource>,
        limits: Arc<Limits>,
    ) -> Self {
        Self { link, metadata, limits, attempts: Mutex::default() }
    }

    /// Creates the missing `topics` of `group`, unless that has just been tried. Returns what the
    /// member's status is to say about a failure.
    pub async fn create(
        &self,
        group: &GroupId,
        topics: &[CreatableTopic],
        context: &RequestContext,
        rights: Option<&Rights>,
    ) -> Option<String> {
        if topics.is_empty() {
            return None;
        }
        // This begins no pause, so that the member does not hold up one that has the right.
        if let Some(failure) = rights.and_then(|rights| unauthorized(topics, rights)) {
            return self.note(group, Some(failure));
        }
        if !self.attempts.lock().begin(group, self.link.now()) {
            let failure = self.attempts.lock().failure(group)?;
            let is_missing = topics.iter().any(|topic| *topic.name == *failure.topic);
            return is_missing.then_some(failure.detail);
        }
        // The ACLs may be old (rule `revocation`). A later heartbeat tries again.
        if let Some(rights) = rights
            && (timeout(CREATION_WAIT, self.link.catch_up()).await != Ok(true)
                || unauthorized(topics, &rights.current()).is_some())
        {
            return None;
        }
        let refused = self.submit(group, first_request(topics), context).await;
        self.note(group, not_created(&refused))
    }

    /// Says why one of `topics`, those of the group's topology, is still missing.
    pub fn problem<'a>(
        &self,
        group: &str,
        mut topics: impl Iterator<Item = &'a Str>,
    ) -> Option<String> {
        let Failure { topic, sentence, .. } = self.attempts.lock().failure(group)?;
        let is_missing = self.metadata.image().topic(&topic).is_none();
        (is_missing && topics.any(|name| **name == *topic)).then_some(sentence)
    }

    /// Remembers how an attempt has ended, and returns the failure's detail.
    fn note(&self, group: &GroupId, failure: Option<Failure>) -> Option<String> {
        let before =
            std::mem::replace(&mut self.attempts.lock().of(group).failure, failure.clone());
        let failure = failure?;
        if before.is_none_or(|before| before.topic != failure.topic) {
            tracing::warn!(group = &**group, "{}", failure.sentence);
        }
        Some(failure.detail)
    }

    /// Returns the topics that were not created, each with the reason.
    async fn submit(
        &self,
        group: &GroupId,
        topics: &[CreatableTopic],
        context: &RequestContext,
    ) -> Vec<(String, ControllerRefusal)> {
        let charge = self.limits.begin(context, ApiKey::CreateTopics, 0);
        let (within, beyond): (Vec<_>, Vec<_>) = topics.iter().partition(|topic| {
            charge.as_ref().is_none_or(|charge| charge.changes(topic.num_partitions.max(1), true))
        });
        let all = |topics: &[&CreatableTopic], refusal: ControllerRefusal| -> Vec<_> {
            topics.iter().map(|topic| (topic.name.to_string(), refusal.clone())).collect()
        };
        let throttled = all(&beyond, ErrorCode::ThrottlingQuotaExceeded.into());
        if within.is_empty() {
            return throttled;
        }
        let topics = within.iter().copied().map(new_topic).collect();
        let request = (ApiKey::StreamsGroupHeartbeat, context);
        let mut refused = match self.link.create_on_first_use(topics, request, CREATION_WAIT).await
        {
            Ok(Reply::CreatedTopics(results)) => {
                let refused = results.into_iter().filter_map(|created| match created.result {
                    Ok(_) => {
                        let (group, topic) = (&**group, created.name);
                        tracing::info!(
                            group,
                            topic,
                            "created an internal topic of a streams group"
                        );
                        None
                    }
                    Err(refusal) if refusal.code == ErrorCode::TopicAlreadyExists => None,
                    Err(refusal) => Some((created.name, refusal)),
                });
                refused.collect()
            }
            Ok(Reply::Refused(refusal)) => all(&within, refusal),
            Ok(_) => all(&within, ErrorCode::UnknownServerError.into()),
            Err(error) => all(&within, error.into()),
        };
        refused.extend(throttled);
        refused
    }
}

/// As many of `topics` as the controller creates at once, and at least one. Later attempts create the rest.
fn first_request(topics: &[CreatableTopic]) -> &[CreatableTopic] {
    let mut partitions = 0;
    let fitting = topics.iter().take_while(|topic| {
        partitions += i64::from(topic.num_partitions);
        partitions <= MAX_PARTITIONS_PER_REQUEST
    });
    &topics[..fitting.count().max(1).min(topics.len())]
}

/// As in Kafka, a member that may not create all of the topics creates none.
fn unauthorized(topics: &[CreatableTopic], rights: &Rights) -> Option<Failure> {
    let names = topics.iter().map(|topic| &topic.name);
    let denied: Vec<&Str> = names.filter(|name| !may_create_topic(rights, name)).collect();
    let topic = denied.first()?.to_string();
    let (names, principal) = (first_of(denied, NAMED_TOPICS), rights.principal());
    Some(Failure {
        topic,
        detail: format!("Unauthorized to CREATE on topics {names}."),
        sentence: format!(
            "{principal} may not create the internal topics {names}. Allow it to Create them, or \
             create them yourself."
        ),
    })
}

fn not_created(refused: &[(String, ControllerRefusal)]) -> Option<Failure> {
    let (topic, first) = refused.first()?;
    let reasons = refused.iter().map(|(name, it)| format!("{name} ({})", cut(&it.message)));
    Some(Failure {
        topic: topic.clone(),
        detail: format!("Creation failed: {}.", first_of(reasons, NAMED_TOPICS)),
        sentence: format!(
            "The internal topic {topic} cannot be created: {}.{}",
            cut(&first.message).trim_end_matches('.'),
            mend(first.code)
        ),
    })
}

/// What to do about a refusal, as a sentence that follows another.
fn mend(error: ErrorCode) -> &'static str {
    match error {
        ErrorCode::InvalidReplicationFactor => {
            " Add brokers, or lower the application's replication.factor."
        }
        ErrorCode::InvalidConfig => " Correct the application's settings for its topics.",
        ErrorCode::ThrottlingQuotaExceeded => {
            " Wait, or raise the application's controller_mutation_rate."
        }
        _ => "",
    }
}

/// The start of a text that a client can make long.
pub(super) fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(QUOTED_BYTES)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_group_has_one_attempt_in_a_pause_and_few_groups_are_remembered() {
        let mut attempts = Attempts::default();
        let at = |time| Monotonic::default().plus(time);
        let (group, other) = (GroupId::from("g"), GroupId::from("h"));
        assert!(attempts.begin(&group, at(Duration::ZERO)));
        assert!(!attempts.begin(&group, at(PAUSE / 2)));
        assert!(attempts.begin(&other, at(PAUSE / 2)));
        assert!(attempts.begin(&group, at(PAUSE)));
        for number in 1..MAX_GROUPS {
            assert!(attempts.begin(&GroupId::from(&*number.to_string()), at(PAUSE)));
        }
        assert_eq!(attempts.0.len(), MAX_GROUPS);
        assert!(attempts.0.contains_key(&group) && !attempts.0.contains_key(&other));
    }

    #[test]
    fn one_request_has_no_more_partitions_than_the_controller_creates_at_once() {
        let cases: [(&[i32], usize); 4] =
            [(&[], 0), (&[5_000, 5_000], 2), (&[5_000, 5_000, 1], 2), (&[10_001, 1], 1)];
        for (counts, expected) in cases {
            let topic = |&num_partitions| CreatableTopic { num_partitions, ..Default::default() };
            let topics: Vec<_> = counts.iter().map(topic).collect();
            assert_eq!(first_request(&topics).len(), expected, "{counts:?}");
        }
    }
}
