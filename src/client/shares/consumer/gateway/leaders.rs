//! The leaders of a gateway's partitions. Each has a share session, and a task that waits there for records.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, RwLock};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::grant::Grant;
use crate::error::ClientFailure;
use crate::shares::consumer::fetcher::{Led, PATIENCE, acquired_in, by_leader, failures_in};
use crate::shares::consumer::membership::{Membership, may_pass};
use crate::shares::consumer::session::{Session, over};
use crate::shares::consumer::settings::AcquireMode;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use ottla_security::lease::Lease;
use ottla_types::{ErrorCode, ExponentialBackoff, NodeId, TopicName};

/// The longest wait at a leader. It looks at its pending leases only when a wait begins or ends.
const WAIT: Duration = Duration::from_millis(250);
/// The pauses between waits that end early and bring nothing.
const BACKOFF: ExponentialBackoff =
    ExponentialBackoff::new(Duration::from_millis(1), Duration::from_millis(50));

#[derive(Debug)]
pub(super) struct Leader {
    node: NodeId,
    state: Mutex<State>,
    /// Wakes its task.
    ran_out: Notify,
}

#[derive(Debug, Default)]
struct State {
    led: Led,
    session: Option<Arc<Session>>,
    has_records: bool,
    /// True if its records were taken since the last wait, by a fetch of this gateway or by anybody else.
    were_taken: bool,
    /// The error of the last request.
    failure: Option<ClientFailure>,
}

impl Leader {
    /// No further fetch goes there until it has answered.
    pub(super) fn note_late(&self) {
        let message = Some(format!("broker {} does not answer", self.node));
        let mut state = self.state.lock();
        state.failure = Some(ClientFailure::Refused { code: ErrorCode::RequestTimedOut, message });
        state.has_records = false;
        self.ran_out.notify_one();
    }
}

#[derive(Debug)]
pub(super) struct Leaders {
    member: Arc<Membership>,
    /// For the waits, which lock nothing.
    empty_lease: Lease,
    all: Mutex<BTreeMap<NodeId, Arc<Leader>>>,
    /// Why the leader of some partition is not known.
    unknown: Mutex<Option<ClientFailure>>,
    /// Each fetch begins with another leader.
    turns: AtomicUsize,
    wants_metadata: Notify,
    /// Wakes one fetch. If that leaves records, the next is woken.
    pub(super) records_came: Notify,
    /// Each grant holds it for reading.
    pub(super) grants: Arc<RwLock<()>>,
}

impl Leaders {
    pub(super) fn new(member: Arc<Membership>, empty_lease: Lease) -> Leaders {
        Leaders {
            member,
            empty_lease,
            all: Mutex::default(),
            unknown: Mutex::default(),
            turns: AtomicUsize::new(0),
            wants_metadata: Notify::new(),
            records_came: Notify::new(),
            grants: Arc::default(),
        }
    }

    pub(super) fn have_records(&self) -> bool {
        self.all.lock().values().any(|leader| leader.state.lock().has_records)
    }

    /// The leaders that have records, in the order in which to ask them.
    pub(super) fn with_records(&self) -> Vec<Arc<Leader>> {
        let mut all: Vec<_> = self.all.lock().values().cloned().collect();
        all.retain(|leader| leader.state.lock().has_records);
        let turn = self.turns.fetch_add(1, Ordering::Relaxed).checked_rem(all.len());
        all.rotate_left(turn.unwrap_or(0));
        all
    }

    pub(super) fn trouble(&self) -> Option<ClientFailure> {
        self.failure(|_| true).or_else(|| self.unknown.lock().clone())
    }

    /// An error that will not pass by itself.
    pub(super) fn refusal(&self) -> Option<ClientFailure> {
        self.failure(|failure| !may_pass(failure))
    }

    fn failure(&self, counts: impl Fn(&ClientFailure) -> bool) -> Option<ClientFailure> {
        self.all
            .lock()
            .values()
            .find_map(|leader| leader.state.lock().failure.clone().filter(&counts))
    }

    pub(super) async fn finish_sessions(&self) {
        let all = std::mem::take(&mut *self.all.lock());
        let sessions = all.values().filter_map(|leader| leader.state.lock().session.take());
        futures::future::join_all(sessions.map(|session| session.finish()).collect::<Vec<_>>())
            .await;
    }

    /// Keeps one task for each leader, until the gateway has left its group.
    pub(super) async fn follow(self: Arc<Self>) {
        let Membership { cluster, options, .. } = &*self.member;
        let topics: Vec<TopicName> = options.topics.iter().cloned().collect();
        let (mut tasks, mut handles) = (JoinSet::new(), BTreeMap::new());
        let mut standing = self.member.standing.subscribe();
        while self.member.check().is_ok() {
            let refreshed = cluster.refresh(Some(&topics), false).await;
            let (by_leader, is_complete) = by_leader(&self.member);
            let leaderless =
                ClientFailure::Refused { code: ErrorCode::LeaderNotAvailable, message: None };
            *self.unknown.lock() = (!is_complete).then(|| refreshed.err().unwrap_or(leaderless));
            self.update(by_leader, &mut tasks, &mut handles);
            if is_complete {
                tokio::select! {
                    biased;
                    _ = standing.changed() => continue,
                    () = self.wants_metadata.notified() => {}
                }
            }
            sleep(options.consumer.retry_backoff).await;
        }
    }

    fn update(
        self: &Arc<Self>,
        by_leader: BTreeMap<NodeId, Led>,
        tasks: &mut JoinSet<()>,
        handles: &mut BTreeMap<NodeId, AbortHandle>,
    ) {
        let mut all = self.all.lock();
        all.retain(|node, _| by_leader.contains_key(node));
        handles
            .extract_if(.., |node, _| !all.contains_key(node))
            .for_each(|(_, task)| task.abort());
        while tasks.try_join_next().is_some() {}
        for (node, led) in by_leader {
            let new = || Arc::new(Leader { node, state: Mutex::default(), ran_out: Notify::new() });
            let leader = all.entry(node).or_insert_with(new);
            leader.state.lock().led = led;
            let watching = || tasks.spawn(Arc::clone(self).watch(Arc::clone(leader)));
            handles.entry(node).or_insert_with(watching);
        }
    }

    /// Waits at a leader whenever it is not known to have records.
    async fn watch(self: Arc<Self>, leader: Arc<Leader>) {
        let (cluster, mut backoff) = (&self.member.cluster, BACKOFF);
        loop {
            cluster.wait_for_throttle(ApiKey::ShareFetch).await;
            let (began, mut waiting) = (cluster.clock().monotonic(), pin!(self.wait_at(&leader)));
            let outcome = loop {
                if let Ok(outcome) = timeout(WAIT + PATIENCE, &mut waiting).await {
                    break outcome;
                }
                // It may have been replaced.
                leader.note_late();
                self.wants_metadata.notify_one();
            };
            self.note(&leader, outcome.as_ref(), true);
            let has_waited = cluster.clock().monotonic().since(began) >= WAIT;
            while leader.state.lock().has_records {
                leader.ran_out.notified().await;
            }
            if std::mem::take(&mut leader.state.lock().were_taken) || has_waited {
                backoff.reset();
            } else {
                sleep(backoff.next_pause()).await;
            }
        }
    }

    async fn wait_at(&self, leader: &Leader) -> Result<ShareFetchResponse, ClientFailure> {
        let known = leader.state.lock().session.clone().filter(|session| !session.is_over());
        let session = match known {
            Some(session) => session,
            None => {
                let Membership { cluster, options, member_id, .. } = &*self.member;
                let connection = cluster.own_connection(leader.node).await?;
                let session = Session::new(connection, &options.group_id, member_id);
                Arc::clone(leader.state.lock().session.insert(session))
            }
        };
        self.send(leader, &session, self.empty_lease, (0, WAIT)).await
    }

    /// Locks up to `wanted` records, without waiting for any.
    pub(super) async fn acquire(
        self: Arc<Self>,
        leader: Arc<Leader>,
        lease: Lease,
        wanted: usize,
    ) -> Option<Grant> {
        let counted = Arc::clone(&self.grants).try_read_owned().ok()?;
        let session = leader.state.lock().session.clone();
        let acquiring = async {
            let session = session.ok_or_else(over)?;
            let response = self.send(&leader, &session, lease, (wanted, Duration::ZERO)).await?;
            Ok((session, response))
        };
        let outcome: Result<_, ClientFailure> = acquiring.await;
        let response = outcome.as_ref().map(|(_, response)| response);
        let has_delivered = response.is_ok_and(|it| {
            it.responses
                .iter()
                .flat_map(|it| &it.partitions)
                .any(|it| !it.acquired_records.is_empty())
        });
        leader.state.lock().were_taken |= has_delivered || response.is_ok_and(|it| !it.has_more);
        // It may have records that it cannot read now. Then its task goes on, with pauses.
        self.note(&leader, response, has_delivered);
        let (session, response) = outcome.ok().filter(|_| has_delivered)?;
        let lock_ms = u64::try_from(response.acquisition_lock_timeout_ms).unwrap_or(0);
        Some(Grant::new(
            (session, counted),
            (lease, Duration::from_millis(lock_ms)),
            acquired_in(response, &self.member),
        ))
    }

    async fn send(
        &self,
        leader: &Leader,
        session: &Arc<Session>,
        lease: Lease,
        (count, wait): (usize, Duration),
    ) -> Result<ShareFetchResponse, ClientFailure> {
        let max_records = i32::try_from(count).unwrap_or(i32::MAX);
        let limits = ShareFetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: self.member.options.consumer.fetch_max_bytes.max(1),
            max_records,
            batch_size: max_records,
            share_acquire_mode: AcquireMode::RecordLimit as i8,
            lease: lease.0,
            ..Default::default()
        };
        let partitions = leader.state.lock().led.keys().copied().collect();
        session.fetch(partitions, limits)?.await
    }

    /// Notes what a leader has answered, and wakes whoever goes on.
    fn note(
        &self,
        leader: &Leader,
        outcome: Result<&ShareFetchResponse, &ClientFailure>,
        may_have_more: bool,
    ) {
        let failure = outcome.map_or_else(|it| Some(it.clone()), |it| failures_in(it).next());
        if failure.is_some() {
            self.wants_metadata.notify_one();
        }
        let mut state = leader.state.lock();
        state.failure = failure;
        state.has_records = may_have_more && outcome.is_ok_and(|response| response.has_more);
        match state.has_records {
            true => self.records_came.notify_one(),
            false => leader.ran_out.notify_one(),
        }
    }
}
