//! A consumer's sessions and what it holds in them. Polls and commits share this, so a commit never
//! waits for a poll.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::error::ClientFailure;
use crate::shares::consumer::held::{self, Acknowledgement, Acknowledgements, Held, Locks, Origin};
use crate::shares::consumer::session::{self, AcknowledgeFlags, Batches, Session};
use ottla_protocol::messages::share_acknowledge::ShareAcknowledgeResponse;
use ottla_types::{Clock, NodeId, TopicIdPartition, TopicPartition};

/// Kafka's default, until a leader has named the group's.
const DEFAULT_LOCK: Duration = Duration::from_secs(30);

/// A result for each partition.
pub type Outcomes = BTreeMap<TopicPartition, Result<(), ClientFailure>>;

#[derive(Debug, Default)]
pub(super) struct Leaders {
    pub(super) sessions: BTreeMap<NodeId, Arc<Session>>,
    pub(super) held: Held,
    pub(super) lock_duration: Option<Duration>,
    /// An error in the last round of fetches, after which they go on.
    pub(super) trouble: Option<ClientFailure>,
    /// True once no session may begin.
    pub(super) is_closed: bool,
}

impl Leaders {
    /// Notes the duration of locks in a response, and returns it.
    pub(super) fn note_lock_duration(&mut self, duration_ms: i32) -> Duration {
        let named = u64::try_from(duration_ms).ok().filter(|ms| *ms > 0);
        self.lock_duration = named.map(Duration::from_millis).or(self.lock_duration);
        self.lock_duration.unwrap_or(DEFAULT_LOCK)
    }

    pub(super) fn abandon(&mut self, leader: NodeId) {
        if let Some(session) = self.sessions.remove(&leader) {
            session.abandon();
        }
        self.held.forget_leader(leader);
    }
}

/// One partition's part of a commit.
struct Part {
    partition: TopicPartition,
    origin: Origin,
    acknowledgements: Acknowledgements,
    taken: Locks,
}

/// Sends each leader the acknowledgements for its records.
pub(super) async fn commit(
    leaders: &Mutex<Leaders>,
    clock: &dyn Clock,
    all: BTreeMap<TopicPartition, Acknowledgements>,
    is_undelivered: bool,
) -> Outcomes {
    let mut outcomes = Outcomes::new();
    let mut by_leader: BTreeMap<NodeId, (Option<Arc<Session>>, Vec<Part>)> = BTreeMap::new();
    for (partition, acknowledgements) in all {
        let mut leaders = leaders.lock();
        // Taken out before they are sent: a released record may be back before the response.
        match leaders.held.take(&partition, &acknowledgements, clock.monotonic()) {
            Ok((origin, taken)) => {
                let session = leaders.sessions.get(&origin.leader).cloned();
                let (_, parts) = by_leader.entry(origin.leader).or_insert((session, Vec::new()));
                parts.push(Part { partition, origin, acknowledgements, taken });
            }
            Err(failure) => drop(outcomes.insert(partition, Err(failure))),
        }
    }
    let calls = by_leader.into_values().map(|(session, parts)| async move {
        let response = send(session.as_ref(), &parts, is_undelivered).await;
        let mut leaders = leaders.lock();
        let duration_ms = response.as_ref().map_or(0, |it| it.acquisition_lock_timeout_ms);
        let until = clock.monotonic().plus(leaders.note_lock_duration(duration_ms));
        let is_alive = session.is_some_and(|session| !session.is_over());
        let mut outcomes = Outcomes::new();
        for Part { partition, origin, acknowledgements, taken } in parts {
            let response = response.as_ref().map_err(ClientFailure::clone);
            let outcome = response.and_then(|response| outcome_of(response, origin.id));
            match &outcome {
                Ok(()) => leaders.held.renew(&partition, &acknowledgements, until),
                Err(_) if is_alive => leaders.held.restore(&partition, origin, taken),
                Err(_) => {}
            }
            outcomes.insert(partition, outcome);
        }
        outcomes
    });
    outcomes.extend(futures::future::join_all(calls).await.into_iter().flatten());
    outcomes
}

async fn send(
    session: Option<&Arc<Session>>,
    parts: &[Part],
    is_undelivered: bool,
) -> Result<ShareAcknowledgeResponse, ClientFailure> {
    let is_renew_ack = parts
        .iter()
        .any(|part| part.acknowledgements.values().any(|it| *it == Acknowledgement::Renew));
    let batches: Batches =
        parts.iter().map(|part| (part.origin.id, held::batches(&part.acknowledgements))).collect();
    let flags = AcknowledgeFlags { is_renew_ack, is_undelivered, ..AcknowledgeFlags::default() };
    session.ok_or_else(session::over)?.acknowledge(batches, flags)?.await
}

fn outcome_of(
    response: &ShareAcknowledgeResponse,
    id: TopicIdPartition,
) -> Result<(), ClientFailure> {
    let topics = response.responses.iter().filter(|topic| topic.topic_id == id.topic_id.0);
    let mut partitions = topics.flat_map(|topic| &topic.partitions);
    let found = partitions.find(|partition| partition.partition_index == id.partition.0);
    let found = found.ok_or(ClientFailure::Unsupported("an answer for this partition"))?;
    ClientFailure::check(found.error_code, found.error_message.as_deref())
}
