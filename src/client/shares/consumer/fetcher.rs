//! Acquires records, in rounds. A round first takes what the leaders have, from one after the other. If
//! that is nothing, it divides the wanted number among them and lets them wait. It fetches nothing ahead,
//! because the time of a lock runs from the fetch on.
//!
//! Whatever waits for a broker is a job of its own. So a round may be dropped, and goes on without a
//! broker that is late.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::{JoinError, JoinSet};

use crate::consumer::fetcher::{POLL_PAUSE, RESPONSE_BYTES};
use crate::error::ClientFailure;
use crate::metadata::Metadata;
use crate::shares::consumer::acquired::Acquired;
use crate::shares::consumer::held::Origin;
use crate::shares::consumer::leaders::Leaders;
use crate::shares::consumer::membership::{Membership, may_pass};
use crate::shares::consumer::session::Session;
use crate::shares::consumer::settings::AcquireMode;
use ottla_protocol::ApiKey;
use ottla_protocol::messages::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use ottla_types::{
    Monotonic, NodeId, PartitionId, TopicId, TopicIdPartition, TopicName, TopicPartition, guarded,
};

/// A job is late if it takes this much longer than it was to wait.
pub(super) const PATIENCE: Duration = Duration::from_secs(1);
/// The wait of a fetch while other leaders wait for their turn.
const SHORT_WAIT: Duration = Duration::from_millis(100);
/// The shortest time for a round that finds nothing.
const MIN_ROUND: Duration = Duration::from_millis(10);

/// The assigned partitions of one leader.
pub(super) type Led = BTreeMap<TopicIdPartition, TopicPartition>;

/// Acquired records that were not returned yet.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) records: Acquired,
    pub(super) origin: Origin,
    pub(super) session: Arc<Session>,
    pub(super) locked_until: Monotonic,
    /// From then on, a worker would have too little of the lock's time.
    pub(super) stale_at: Monotonic,
}

/// Whom a job waits for. Each has one job at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Peer {
    /// Any broker, for the metadata.
    Any,
    Leader(NodeId),
}

#[derive(Debug)]
struct Job {
    due: Monotonic,
    /// The records that it may acquire.
    promised: usize,
}

#[derive(Debug, Default)]
struct Report {
    arrivals: Vec<Arrival>,
    failures: Vec<ClientFailure>,
}

impl Report {
    fn of(outcome: Result<(), ClientFailure>) -> Self {
        Self { arrivals: Vec::new(), failures: outcome.err().into_iter().collect() }
    }
}

#[derive(Debug)]
struct Target {
    leader: NodeId,
    session: Arc<Session>,
    led: Led,
}

/// Ends the waits of fetches when it is dropped: what they acquired later would be locked for nobody.
struct Waiting(Vec<Arc<Session>>);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.iter().for_each(Session::wake);
    }
}

#[derive(Debug)]
pub(super) struct ShareFetcher {
    member: Arc<Membership>,
    leaders: Arc<Mutex<Leaders>>,
    pub(super) arrivals: VecDeque<Arrival>,
    /// An error that a poll has yet to return.
    pub(super) failure: Option<ClientFailure>,
    tasks: JoinSet<(Peer, Report)>,
    jobs: BTreeMap<Peer, Job>,
    wants_metadata: bool,
    refreshed: Option<Monotonic>,
    /// Rounds begin with the leader after this one, so that none is left out for long.
    last_leader: NodeId,
}

impl ShareFetcher {
    pub(super) fn new(member: Arc<Membership>, leaders: Arc<Mutex<Leaders>>) -> Self {
        Self {
            member,
            leaders,
            arrivals: VecDeque::new(),
            failure: None,
            tasks: JoinSet::new(),
            jobs: BTreeMap::new(),
            wants_metadata: true,
            refreshed: None,
            last_leader: NodeId::NONE,
        }
    }

    /// Tries once to acquire `wanted` records, and takes a moment if it finds none. Only a poll's
    /// first round takes from one leader after the other.
    pub(super) async fn round(&mut self, wanted: usize, deadline: Monotonic, is_first: bool) {
        let mut standing = self.member.standing.subscribe();
        let start = self.now();
        let has_waited = self.acquire(wanted, deadline, is_first).await;
        if !self.arrivals.is_empty() || self.failure.is_some() {
            return;
        }
        let pause = match has_waited && !self.wants_metadata {
            true => MIN_ROUND,
            false => self.member.options.consumer.retry_backoff.max(POLL_PAUSE),
        };
        let pause = start.plus(pause).min(deadline).since(self.now());
        let _ = tokio::time::timeout(pause, standing.changed()).await;
    }

    /// Returns true if leaders were asked to wait.
    async fn acquire(&mut self, wanted: usize, deadline: Monotonic, is_first: bool) -> bool {
        self.prepare().await;
        let targets = self.targets();
        let is_throttled = !self.member.cluster.throttle_time(ApiKey::ShareFetch).is_zero();
        if !self.arrivals.is_empty() || targets.is_empty() || is_throttled {
            return false;
        }
        let memory = self.member.options.consumer.memory.clone();
        let _reservation = match &memory {
            Some(memory) => {
                let limit = deadline.since(self.now()).max(PATIENCE);
                let reserving = memory.fetched.reserve(RESPONSE_BYTES);
                let Ok(reserved) = tokio::time::timeout(limit, reserving).await else {
                    return false;
                };
                Some(reserved)
            }
            None => None,
        };
        let long_poll = memory.as_ref().map(|memory| memory.long_polls.try_acquire());
        let may_wait = !matches!(long_poll, Some(Err(_)));
        if !may_wait || self.now() >= deadline || (is_first && targets.len() > 1) {
            self.sweep(targets, wanted).await;
        }
        may_wait && self.arrivals.is_empty() && self.wait(wanted, deadline).await
    }

    async fn sweep(&mut self, targets: Vec<Target>, wanted: usize) {
        let first = targets.first().map(|target| target.leader);
        for target in targets {
            let budget = self.budget(wanted);
            if budget == 0 || self.has_enough_bytes() {
                break;
            }
            self.fetch(target, budget, Duration::ZERO);
            while self.collect_next().await {}
        }
        self.last_leader = first.unwrap_or(self.last_leader);
    }

    /// Lets the leaders wait for records, until the first one answers. False if none can be asked.
    async fn wait(&mut self, wanted: usize, deadline: Monotonic) -> bool {
        let (mut targets, budget) = (self.targets(), self.budget(wanted));
        let mut wait = deadline.since(self.now()).min(self.member.options.consumer.fetch_max_wait);
        if targets.len() > budget {
            wait = wait.min(SHORT_WAIT);
        }
        targets.truncate(budget);
        if targets.is_empty() || wait.is_zero() {
            return false;
        }
        let waiting = Waiting(targets.iter().map(|target| Arc::clone(&target.session)).collect());
        let count = targets.len();
        for (index, target) in targets.into_iter().enumerate() {
            self.last_leader = target.leader;
            self.fetch(target, budget / count + usize::from(index < budget % count), wait);
        }
        self.collect_next().await;
        drop(waiting);
        while self.collect_next().await {}
        true
    }

    /// The number of records that may still be acquired.
    fn budget(&self, wanted: usize) -> usize {
        let is_exact = self.member.options.acquire_mode == AcquireMode::RecordLimit;
        let promised = self.jobs.values().filter(|_| is_exact).map(|job| job.promised);
        let arrived = self.arrivals.iter().map(|arrival| arrival.records.left());
        promised.chain(arrived).fold(wanted, usize::saturating_sub)
    }

    fn has_enough_bytes(&self) -> bool {
        let options = &self.member.options;
        let size_bytes: usize = self.arrivals.iter().map(|it| it.records.size_bytes).sum();
        let is_short = options.consumer.memory.as_ref().is_some_and(|it| it.fetched.is_full());
        size_bytes > 0 && (size_bytes >= options.max_poll_bytes || is_short)
    }

    /// Sees to the metadata, and to a session with each leader.
    async fn prepare(&mut self) {
        self.leaders.lock().trouble = None;
        self.collect_finished();
        // A leader that is late may have been replaced.
        self.wants_metadata |= !self.jobs.is_empty();
        self.by_leader();
        self.refresh_if_wanted();
        while self.collect_next().await {}
        let by_leader = self.by_leader();
        self.end_needless_sessions(&by_leader);
        for leader in by_leader.into_keys() {
            let has_session = self.leaders.lock().sessions.contains_key(&leader);
            if !has_session && !self.jobs.contains_key(&Peer::Leader(leader)) {
                self.connect(leader);
            }
        }
        while self.collect_next().await {}
    }

    fn end_needless_sessions(&self, by_leader: &BTreeMap<NodeId, Led>) {
        let mut leaders = self.leaders.lock();
        leaders.held.forget_expired(self.now());
        for (leader, session) in leaders.sessions.clone() {
            let has_records = leaders.held.has_any_of(leader)
                || self.arrivals.iter().any(|arrival| arrival.origin.leader == leader);
            let is_late = self.jobs.contains_key(&Peer::Leader(leader));
            let is_needed = by_leader.contains_key(&leader) || (has_records && !is_late);
            if session.is_over() || !is_needed {
                leaders.abandon(leader);
            }
        }
    }

    /// Sorts the assigned partitions by their leaders, and notes if one is not known.
    fn by_leader(&mut self) -> BTreeMap<NodeId, Led> {
        let (by_leader, is_complete) = by_leader(&self.member);
        self.wants_metadata |= !is_complete;
        by_leader
    }

    /// The leaders that can be asked now, in the order of their turns.
    fn targets(&mut self) -> Vec<Target> {
        let by_leader = self.by_leader();
        let leaders = self.leaders.lock();
        let mut all: Vec<Target> = by_leader
            .into_iter()
            .filter(|(leader, _)| !self.jobs.contains_key(&Peer::Leader(*leader)))
            .filter_map(|(leader, led)| {
                let session = leaders.sessions.get(&leader).filter(|it| !it.is_over())?;
                Some(Target { leader, session: Arc::clone(session), led })
            })
            .collect();
        all.sort_by_key(|target| target.leader <= self.last_leader);
        all
    }

    fn refresh_if_wanted(&mut self) {
        let (now, member) = (self.now(), Arc::clone(&self.member));
        let backoff = member.options.consumer.retry_backoff;
        let is_fresh = self.refreshed.is_some_and(|at| now.since(at) < backoff);
        if !self.wants_metadata || is_fresh || self.jobs.contains_key(&Peer::Any) {
            return;
        }
        (self.wants_metadata, self.refreshed) = (false, Some(now));
        self.start(Peer::Any, Duration::ZERO, 0, async move {
            let topics: Vec<TopicName> = member.options.topics.iter().cloned().collect();
            let refreshed = member.cluster.refresh(Some(&topics), member.options.creates_topics);
            Report::of(refreshed.await.map(drop))
        });
    }

    fn connect(&mut self, leader: NodeId) {
        let (member, leaders) = (Arc::clone(&self.member), Arc::clone(&self.leaders));
        self.start(Peer::Leader(leader), Duration::ZERO, 0, async move {
            Report::of(member.cluster.own_connection(leader).await.map(|connection| {
                let session = Session::new(connection, &member.options.group_id, &member.member_id);
                let mut leaders = leaders.lock();
                if !leaders.is_closed {
                    leaders.sessions.insert(leader, session);
                }
            }))
        });
    }

    fn fetch(&mut self, target: Target, count: usize, wait: Duration) {
        let options = &self.member.options;
        let max_records = i32::try_from(count).unwrap_or(i32::MAX);
        let max_poll_bytes = i32::try_from(options.max_poll_bytes).unwrap_or(i32::MAX);
        let limits = ShareFetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: options.consumer.fetch_min_bytes,
            max_bytes: options.consumer.fetch_max_bytes.min(max_poll_bytes).max(1),
            max_records,
            batch_size: max_records,
            share_acquire_mode: options.acquire_mode as i8,
            ..Default::default()
        };
        let sent = target.session.fetch(target.led.keys().copied().collect(), limits);
        let (member, leaders) = (Arc::clone(&self.member), Arc::clone(&self.leaders));
        self.start(Peer::Leader(target.leader), wait, count, async move {
            match async { sent?.await }.await {
                Ok(response) => report(&member, &leaders, &target, response),
                Err(failure) => Report::of(Err(failure)),
            }
        });
    }

    fn start(
        &mut self,
        peer: Peer,
        wait: Duration,
        promised: usize,
        work: impl Future<Output = Report> + Send + 'static,
    ) {
        self.jobs.insert(peer, Job { due: self.now().plus(wait).plus(PATIENCE), promised });
        self.tasks.spawn(async move { (peer, work.await) });
    }

    /// Takes over what jobs have brought since their round ended.
    pub(super) fn collect_finished(&mut self) {
        while let Some(finished) = self.tasks.try_join_next() {
            self.collect(finished);
        }
    }

    /// Waits for the next job to end. False if there is none, or all are late.
    async fn collect_next(&mut self) -> bool {
        let now = self.now();
        let due = self.jobs.values().map(|job| job.due).max().filter(|due| *due > now);
        let Some(due) = due else { return false };
        let finished = tokio::time::timeout(due.since(now), self.tasks.join_next()).await;
        let Ok(Some(finished)) = finished else { return false };
        self.collect(finished);
        true
    }

    fn collect(&mut self, finished: Result<(Peer, Report), JoinError>) {
        let (peer, report) = match finished {
            Ok(finished) => finished,
            Err(error) => {
                return self.member.end(ClientFailure::Batch(format!("fetching failed: {error}")));
            }
        };
        self.jobs.remove(&peer);
        self.arrivals.extend(report.arrivals);
        for failure in report.failures {
            self.wants_metadata = true;
            match may_pass(&failure) {
                true => self.leaders.lock().trouble = Some(failure),
                false => self.failure = Some(failure),
            }
        }
    }

    fn now(&self) -> Monotonic {
        self.member.cluster.clock().monotonic()
    }
}

/// Sorts the assigned partitions by their leaders. False if one of those is not known.
pub(super) fn by_leader(member: &Membership) -> (BTreeMap<NodeId, Led>, bool) {
    let metadata = member.cluster.metadata();
    let (mut by_leader, mut is_complete) = (BTreeMap::<NodeId, Led>::new(), true);
    let assignment = member.standing.borrow().assignment.clone();
    for id in assignment {
        match locate(&metadata, &member.options.topics, id) {
            Some((partition, Some(leader))) => {
                by_leader.entry(leader).or_default().insert(id, partition);
            }
            _ => is_complete = false,
        }
    }
    (by_leader, is_complete)
}

/// Finds a partition's name and its leader.
pub(super) fn locate(
    metadata: &Metadata,
    topics: &BTreeSet<TopicName>,
    id: TopicIdPartition,
) -> Option<(TopicPartition, Option<NodeId>)> {
    let mut known = topics.iter().filter_map(|name| metadata.topics.get_key_value(name));
    let (name, topic) = known.find(|(_, topic)| topic.id == id.topic_id)?;
    let leader = topic.partitions.get(&id.partition).and_then(|partition| partition.leader);
    Some((TopicPartition { topic: name.clone(), partition: id.partition }, leader))
}

fn report(
    member: &Membership,
    leaders: &Mutex<Leaders>,
    target: &Target,
    response: ShareFetchResponse,
) -> Report {
    let duration = leaders.lock().note_lock_duration(response.acquisition_lock_timeout_ms);
    let now = member.cluster.clock().monotonic();
    let failures = failures_in(&response).collect();
    let arrivals = acquired_in(response, member).into_iter().map(|(id, records)| Arrival {
        records,
        origin: Origin { leader: target.leader, id },
        session: Arc::clone(&target.session),
        locked_until: now.plus(duration),
        stale_at: now.plus(duration / 4),
    });
    Report { arrivals: arrivals.collect(), failures }
}

pub(super) fn failures_in(response: &ShareFetchResponse) -> impl Iterator<Item = ClientFailure> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions
        .filter_map(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()).err())
}

pub(super) fn acquired_in(
    response: ShareFetchResponse,
    member: &Membership,
) -> Vec<(TopicIdPartition, Acquired)> {
    let (metadata, options) = (member.cluster.metadata(), &member.options.consumer);
    // All records are slices of one frame, and keep all of it in memory.
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let size_bytes = partitions.filter_map(|it| it.records.as_ref()).map(|it| it.held.len()).sum();
    let charge = Arc::new(options.memory.as_ref().map(|it| it.fetched.charge(size_bytes)));
    let mut all = Vec::new();
    for topic in response.responses {
        for data in topic.partitions.into_iter().filter(|it| !it.acquired_records.is_empty()) {
            let partition = PartitionId(data.partition_index);
            let id = TopicIdPartition { topic_id: TopicId(topic.topic_id), partition };
            // Its topic was deleted meanwhile.
            let Some((name, _)) = locate(&metadata, &member.options.topics, id) else { continue };
            let records = guarded(data.records.unwrap_or_default().held, Arc::clone(&charge));
            all.push((id, Acquired::new(name, records, data.acquired_records, options)));
        }
    }
    all
}
