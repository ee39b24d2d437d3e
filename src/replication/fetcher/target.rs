//! One leader node: the partitions to fetch from it, and the task that does so.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Peers;
use super::disk_work::{DiskWork, Ended};
use super::lane::{CompletedFetch, FetchError, Lane};
use super::member::{Member, QUIET_AFTER};
use super::request::{Matched, PartitionFetch, match_response};
use super::session_lane::SessionLane;
use crate::follower::Cut;
use crate::partition::{Followed, Partition};
use ottla_types::{Clock, ErrorCode, ExponentialBackoff, Monotonic, NodeId, TopicPartition};

/// Partitions that are new, or come back from disk work, cannot wait for the long poll of the [`SessionLane`]. They use
/// whichever of these lanes is free, without a session, until they have settled.
const PLAIN_LANES: [usize; 2] = [0, 1];
/// Replicas that catch up have a lane of their own while others are in sync. Clients wait for these.
const CATCH_UP_LANE: usize = 2;
/// The leader answers at once while a follower's log starts before its own. So partitions whose start is moving do not
/// share a lane with others.
const MOVING_START_LANE: usize = 3;
/// If such a partition finds no records, it pauses for as long as it has had none, within these limits.
const MOVING_START_PAUSE: (Duration, Duration) =
    (Duration::from_millis(1), Duration::from_millis(50));

/// The lane that brought an answer.
#[derive(Clone, Copy)]
enum From {
    Session,
    Lane(usize),
}

/// A fetch that has waited for this long has found nothing. It may be given up for partitions that
/// have just come to this leader and find no lane free.
const PARKED_AFTER: Duration = Duration::from_millis(10);
/// The pause after the leader could not be reached, doubled each time.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(20, 1_000);
/// After appending this much at once, the task lets others on its worker run.
const YIELD_AFTER_BYTES: usize = 256 * 1024;
/// A replica that is not in sync catches up while it gets as much at a time.
const MUCH_BYTES: usize = 64 * 1024;
/// A turn takes about a microsecond for each member. Partitions that arrive one by one wait so long for each, and share the
/// next turn. With a turn for each of them the cost would be quadratic.
const REST_PER_MEMBER: Duration = Duration::from_micros(4);
/// Timers are no finer.
const SHORTEST_REST: Duration = Duration::from_millis(1);

/// A leader node and the partitions that follow it here.
pub(super) struct Target {
    leader: NodeId,
    clock: Arc<dyn Clock>,
    /// All but those that wait in the session lane. Each turn looks at these.
    members: Mutex<BTreeMap<TopicPartition, Member>>,
    /// Members from the next turn on. They have a lock of their own, or applying metadata would wait for the turns.
    added: Mutex<BTreeMap<TopicPartition, Member>>,
    changed: Notify,
    try_again: AtomicBool,
}

impl Target {
    pub(super) fn new(leader: NodeId, clock: Arc<dyn Clock>) -> Self {
        Self {
            leader,
            clock,
            members: Mutex::default(),
            added: Mutex::default(),
            changed: Notify::new(),
            try_again: AtomicBool::new(false),
        }
    }

    pub(super) fn add(&self, partition: Arc<Partition>) {
        let name = partition.topic_partition().clone();
        self.added.lock().insert(name, Member::new(partition, self.clock.monotonic()));
        self.changed.notify_one();
    }

    pub(super) fn try_again(&self) {
        self.try_again.store(true, Ordering::Release);
        self.changed.notify_one();
    }

    /// The time for which arriving partitions wait after a turn.
    fn rest(&self) -> Option<Duration> {
        let members = u32::try_from(self.members.lock().len()).unwrap_or(u32::MAX);
        Some(REST_PER_MEMBER * members).filter(|rest| *rest >= SHORTEST_REST)
    }

    /// Waits until partitions have arrived, or a pause is to end.
    async fn changed(&self) {
        if let Some(rest) = self.rest() {
            tokio::time::sleep(rest).await;
        }
        self.changed.notified().await;
    }

    /// Takes partitions back that have left the session lane.
    fn take_back(&self, members: Vec<Member>) {
        let mut all = self.members.lock();
        for member in members {
            // If there is another one, it was added since.
            all.entry(member.partition.topic_partition().clone()).or_insert(member);
        }
    }

    /// Finds the partitions that could fetch now, by their lanes, those that must be synced
    /// first, and the end of the next pause. Drops partitions that follow another leader, or wait in the session lane.
    fn due(&self, session: &mut SessionLane, disk_work: &DiskWork) -> Due {
        let mut due = Due::default();
        let added = std::mem::take(&mut *self.added.lock());
        let (now, mut members) = (self.clock.monotonic(), self.members.lock());
        members.extend(added);
        due.settled.reserve(members.len());
        members.retain(|name, member| {
            let partition = &member.partition;
            if partition.followed_leader() != Some(self.leader) {
                return false;
            }
            if session.keeps(partition) {
                return false;
            }
            due.is_any_in_sync |= partition.is_in_sync();
            if disk_work.holds(name) {
                member.unsettled_at = now;
            } else if !partition.may_fetch() {
                if member.is_settled(now) && partition.is_fetching() {
                    due.joining_wait = earlier(due.joining_wait, Some(member.joining_wait(now)));
                }
                let wait = partition.pause_left();
                due.next_pause_end = earlier(due.next_pause_end, wait.map(|wait| now.plus(wait)));
            } else if let Some(throttle_time) = partition.catch_up_throttle_time() {
                due.next_pause_end = earlier(due.next_pause_end, Some(now.plus(throttle_time)));
            } else if !partition.is_synced_to_report() {
                member.unsettled_at = now;
                due.unsynced.push(Arc::clone(partition));
            } else if member.catches_up && !partition.is_in_sync() {
                due.behind.push(Arc::clone(partition));
            } else if let Some(not_before) = disk_work.moves_start_of(name) {
                member.unsettled_at = now;
                match now < not_before {
                    true => due.next_pause_end = earlier(due.next_pause_end, Some(not_before)),
                    false => due.moving_start.push(Arc::clone(partition)),
                }
            } else if member.is_settled(now) {
                due.settled.push(Arc::clone(partition));
            } else {
                due.unsettled.push(Arc::clone(partition));
            }
            true
        });
        if !disk_work.has_room_to_catch_up() {
            due.behind.clear();
        }
        due
    }

    /// Notes how much a partition has got at once.
    fn note_size(&self, name: &TopicPartition, bytes: usize) {
        if let Some(member) = self.members.lock().get_mut(name) {
            member.catches_up = bytes >= MUCH_BYTES;
        }
    }

    /// Removes partitions that will wait in the session lane.
    fn hand_over(&self, partitions: &[Arc<Partition>]) -> Vec<(PartitionFetch, Member)> {
        let mut members = self.members.lock();
        let mut handed = Vec::with_capacity(partitions.len());
        handed.extend(partitions.iter().filter_map(|partition| {
            let params = partition.next_fetch(self.leader)?;
            let member = members.remove(partition.topic_partition())?;
            Some((PartitionFetch { partition: Arc::clone(partition), params }, member))
        }));
        handed
    }

    /// The time for which a partition has had no new records.
    fn quiet_for(&self, name: &TopicPartition) -> Duration {
        let active_at = self.members.lock().get(name).map(|member| member.active_at);
        active_at.map_or(Duration::ZERO, |at| self.clock.monotonic().since(at))
    }

    fn note_active(&self, name: &TopicPartition) {
        if let Some(member) = self.members.lock().get_mut(name) {
            member.active_at = self.clock.monotonic();
        }
    }

    fn unsettle(&self, name: &TopicPartition) {
        if let Some(member) = self.members.lock().get_mut(name) {
            member.unsettled_at = self.clock.monotonic();
        }
    }
}

#[derive(Default)]
struct Due {
    settled: Vec<Arc<Partition>>,
    unsettled: Vec<Arc<Partition>>,
    /// Those that catch up.
    behind: Vec<Arc<Partition>>,
    moving_start: Vec<Arc<Partition>>,
    is_any_in_sync: bool,
    /// Set if settled partitions are in other lanes than the session's.
    joining_wait: Option<Duration>,
    unsynced: Vec<Arc<Partition>>,
    next_pause_end: Option<Monotonic>,
}

fn earlier<T: Ord>(one: Option<T>, other: Option<T>) -> Option<T> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}

/// Fetches from one leader node until the future is dropped.
pub(super) async fn run(target: Arc<Target>, peers: Arc<Peers>) {
    let mut fetching = Fetching::new(target, peers);
    loop {
        fetching.turn().await;
    }
}

struct Fetching {
    target: Arc<Target>,
    peers: Arc<Peers>,
    session: SessionLane,
    lanes: [Lane; 4],
    disk_work: DiskWork,
    failures: u32,
    not_before: Option<Monotonic>,
    rotation: usize,
    /// The time when a replica that is in sync last had new records.
    in_sync_active_at: Option<Monotonic>,
}

impl Fetching {
    fn new(target: Arc<Target>, peers: Arc<Peers>) -> Self {
        Self {
            target,
            peers,
            session: SessionLane::default(),
            lanes: [
                Lane::default(),
                Lane::default(),
                Lane::in_small_portions(),
                Lane::in_small_portions(),
            ],
            disk_work: DiskWork::default(),
            failures: 0,
            not_before: None,
            rotation: 0,
            in_sync_active_at: None,
        }
    }

    /// Sends all fetches that can be sent, then waits for one event.
    async fn turn(&mut self) {
        if self.target.try_again.swap(false, Ordering::AcqRel) {
            self.failures = 0;
            self.not_before = None;
        }
        let wake_at = self.send_off();
        let target = Arc::clone(&self.target);
        let mut pause = pin!(sleep(wake_at.map(|wake_at| wake_at.since(self.now()))));
        let mut changed = pin!(target.changed());
        let (from, completed) = loop {
            let [first, second, behind, moving_start] = &mut self.lanes;
            tokio::select! {
                biased;
                ended = self.disk_work.ended() => {
                    // Retention or a failover gives thousands of logs a job each. They come back like arriving partitions.
                    let is_of_one_log = !matches!(ended, Ended::Appended(_));
                    self.go_on_after(ended);
                    if !is_of_one_log || target.rest().is_none() {
                        return;
                    }
                    target.changed.notify_one();
                }
                done = first.completion() => break (From::Lane(PLAIN_LANES[0]), done),
                done = second.completion() => break (From::Lane(PLAIN_LANES[1]), done),
                (done, members) = self.session.completion() => {
                    target.take_back(members);
                    target.take_back(self.session.check(&self.peers));
                    break (From::Session, done);
                }
                done = behind.completion() => break (From::Lane(CATCH_UP_LANE), done),
                done = moving_start.completion() => break (From::Lane(MOVING_START_LANE), done),
                () = &mut changed => return,
                () = &mut pause => return,
            }
        };
        match &completed.response {
            Ok(_) => self.take(from, completed).await,
            Err(error) => self.unreachable(&completed.fetches, error),
        }
    }

    fn now(&self) -> Monotonic {
        self.peers.context.clock.monotonic()
    }

    /// Fills the free lanes. Returns the time to look again if nothing happens before.
    fn send_off(&mut self) -> Option<Monotonic> {
        let now = self.now();
        if self.not_before.is_some_and(|until| until > now) {
            return self.not_before;
        }
        if !self.disk_work.has_room() {
            return None;
        }
        let mut due = self.target.due(&mut self.session, &self.disk_work);
        let is_any_awaited = self.in_sync_active_at.is_some_and(|at| now.since(at) < QUIET_AFTER);
        if !due.is_any_in_sync && !is_any_awaited {
            due.unsettled.append(&mut due.behind);
        }
        for partition in due.unsynced.drain(..) {
            self.disk_work.sync(partition);
        }
        for (lane, partitions) in
            [(CATCH_UP_LANE, &due.behind), (MOVING_START_LANE, &due.moving_start)]
        {
            if self.lanes[lane].is_free() {
                self.launch(lane, partitions);
            }
        }
        let free = PLAIN_LANES.into_iter().find(|lane| self.lanes[*lane].is_free());
        if self.session.is_free() {
            let joining = self.target.hand_over(&due.settled);
            let rest = self.target.rest().unwrap_or_default();
            let joining_wait = due.joining_wait.map(|wait| wait.max(rest));
            self.session.launch(&self.peers, self.target.leader, joining, joining_wait);
        } else if !self.session.completes_soon() {
            due.unsettled.append(&mut due.settled);
        }
        match free {
            _ if due.unsettled.is_empty() => due.next_pause_end,
            Some(lane) => {
                self.launch(lane, &due.unsettled);
                due.next_pause_end
            }
            None => self.make_room(now, due.next_pause_end),
        }
    }

    /// Frees a lane for partitions that have come to this leader while all lanes wait in long
    /// polls.
    fn make_room(&mut self, now: Monotonic, wake_at: Option<Monotonic>) -> Option<Monotonic> {
        let [first, second] = PLAIN_LANES.map(|lane| self.lanes[lane].busy_since());
        let lane = if first <= second { PLAIN_LANES[0] } else { PLAIN_LANES[1] };
        let parked_at = self.lanes[lane].busy_since().map(|since| since.plus(PARKED_AFTER));
        if parked_at.is_some_and(|parked_at| parked_at > now) {
            return earlier(parked_at, wake_at);
        }
        self.lanes[lane].abandon();
        self.send_off()
    }

    fn launch(&mut self, lane: usize, partitions: &[Arc<Partition>]) {
        let leader = self.target.leader;
        let mut fetches: Vec<PartitionFetch> = partitions
            .iter()
            .filter_map(|partition| {
                let params = partition.next_fetch(leader)?;
                Some(PartitionFetch { partition: Arc::clone(partition), params })
            })
            .collect();
        if fetches.is_empty() {
            return;
        }
        let begin = self.rotation % fetches.len();
        fetches.rotate_left(begin);
        self.lanes[lane].launch(&self.peers, leader, fetches);
    }

    fn unreachable(&mut self, fetches: &[PartitionFetch], error: &FetchError) {
        for fetch in fetches {
            fetch.partition.fetch_lost(&fetch.params, false);
        }
        if error.suggests_dead_leader() {
            self.suspect();
        }
        if matches!(error, FetchError::Silent(_)) {
            // A cut has hit the other connections too. Each would take as long to find that out.
            self.lanes.iter_mut().chain([&mut self.session.lane]).for_each(Lane::close_if_idle);
        }
        if self.failures == 0 {
            tracing::warn!(leader = %self.target.leader, %error, "cannot fetch from the leader");
        }
        self.failures += 1;
        self.not_before = Some(self.now().plus(BACKOFF.pause_after(self.failures)));
    }

    fn suspect(&self) {
        let (leader, image) = (self.target.leader, self.peers.metadata.image());
        if let Some(broker) = image.broker(leader) {
            self.peers.context.suspects.suspect(leader, broker.broker_epoch, self.now());
        }
    }

    fn lane(&mut self, from: From) -> &mut Lane {
        match from {
            From::Session => &mut self.session.lane,
            From::Lane(lane) => &mut self.lanes[lane],
        }
    }

    async fn take(&mut self, from: From, completed: CompletedFetch) {
        let CompletedFetch { fetches, is_incremental, response: Ok(response) } = completed else {
            return;
        };
        self.failures = 0;
        self.peers.context.suspects.clear(self.target.leader);
        if response.error_code != ErrorCode::None.code() {
            let error =
                ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
            let leader = self.target.leader;
            match error {
                // A leader that was restarted knows no session, so another one is begun. The same holds if a request
                // names a topic that the leader has deleted, or does not know yet.
                ErrorCode::FetchSessionIdNotFound
                | ErrorCode::InvalidFetchSessionEpoch
                | ErrorCode::FetchSessionTopicIdError => {
                    tracing::debug!(%leader, %error, "the leader has ended the session");
                }
                _ => tracing::warn!(%leader, %error, "the leader refused the fetch"),
            }
        }
        // No pause for partitions that an incremental response does not mention: they are
        // unchanged, or the session has ended and is begun anew at once.
        let pauses = !is_incremental;
        let is_session_refused = matches!(from, From::Session) && response.session_id == 0;
        let mut size_bytes = 0;
        let Matched { by_partition, has_unrequested } = match_response(&fetches, response);
        if has_unrequested {
            self.session.begin_session_anew();
        }
        let (mut catching_up, mut closed) = (Vec::new(), Vec::new());
        for (fetch, followed_records) in fetches.iter().zip(by_partition) {
            let partition = &fetch.partition;
            let Some(followed_records) = followed_records else {
                partition.fetch_lost(&fetch.params, pauses);
                continue;
            };
            let length = followed_records.records.len();
            size_bytes += length;
            if is_session_refused && length > 0 {
                // Without a session nobody rotates the partitions of that lane, and the first would starve the others.
                self.target.unsettle(partition.topic_partition());
            }
            if !partition.is_in_sync() {
                self.target.note_size(partition.topic_partition(), length);
            }
            if length >= MUCH_BYTES && !partition.is_in_sync() {
                // A write to a file that is being synced may take as long as the sync.
                catching_up.push((fetch.clone(), followed_records));
            } else if length > 0 && !partition.log().is_open_for_append() {
                closed.push((fetch.clone(), followed_records));
            } else {
                self.take_one(from, fetch, partition.followed(&fetch.params, followed_records))
                    .await;
                if length >= YIELD_AFTER_BYTES {
                    tokio::task::yield_now().await;
                }
            }
        }
        self.disk_work.append(&self.peers, catching_up, true);
        self.disk_work.append(&self.peers, closed, false);
        let max_bytes = self.lane(from).portion.max_bytes(&self.peers.context.options);
        if size_bytes >= max_bytes as usize / 2 {
            // The response was full, so the next fetch begins with another partition.
            self.rotation = self.rotation.wrapping_add(1);
        }
    }

    async fn take_one(&mut self, from: From, fetch: &PartitionFetch, mut next: Followed) {
        if next == Followed::Locate {
            let node = self.peers.context.node;
            let bounds = self.lane(from).locate(node, fetch).await;
            next = fetch.partition.located(fetch.params.leader_epoch, bounds);
        }
        self.go_on(fetch, next);
    }

    /// Takes a partition's next step after an answer.
    fn go_on(&mut self, fetch: &PartitionFetch, next: Followed) {
        let partition = &fetch.partition;
        let name = partition.topic_partition();
        if matches!(
            next,
            Followed::Done { appended: true } | Followed::AdvanceStart { appended: true, .. }
        ) {
            self.target.note_active(name);
            if partition.is_in_sync() {
                self.in_sync_active_at = Some(self.now());
            }
        }
        match next {
            Followed::Done { .. } => {}
            Followed::AdvanceStart { appended, log_start } => {
                let (shortest, longest) = MOVING_START_PAUSE;
                let pause = match appended {
                    true => Duration::ZERO,
                    false => self.target.quiet_for(name).clamp(shortest, longest),
                };
                let not_before = self.now().plus(pause);
                self.disk_work.move_start(&self.peers, partition, log_start, not_before);
            }
            Followed::BeginWith(first) => self.disk_work.begin_with(partition, first),
            Followed::PrepareToCopy(source) => {
                self.disk_work.prepare_to_copy(&self.peers, partition, source);
            }
            Followed::Cut(cut) => {
                // The next fetch may have the same position. The session would keep the old basis then (rule `cuts`).
                if cut == Cut::To(fetch.params.position.fetch_offset) {
                    self.session.begin_session_anew();
                }
                self.disk_work.cut(&self.peers, partition, cut);
            }
            Followed::Restore => self.disk_work.restore(&self.peers, self.target.leader, fetch),
            // An answer with records has no such error. The next one will tell.
            Followed::Locate => {
                _ = partition.located(fetch.params.leader_epoch, Err(ErrorCode::OffsetOutOfRange));
            }
        }
    }

    fn go_on_after(&mut self, ended: Ended) {
        match ended {
            Ended::Appended(appended) => {
                appended.into_iter().for_each(|(fetch, next)| self.go_on(&fetch, next));
            }
            Ended::Changed(partition) => self.target.note_active(&partition),
            // In a new session the leader reports its log start again.
            Ended::StartMoved { has_failed: true, .. } => self.session.begin_session_anew(),
            Ended::StartMoved { has_failed: false, .. } => {}
        }
    }
}

async fn sleep(time: Option<Duration>) {
    match time {
        Some(time) => tokio::time::sleep(time).await,
        None => futures::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use futures::FutureExt;

    use super::*;
    use crate::tests::cluster::{Cluster, eventually, settings};

    /// Enough members for a target to rest after a turn.
    const MANY: usize = 300;

    /// Returns a second fetcher of node 2, without members, and partitions for it. It sends nothing, because the node's
    /// own fetcher has them all under way.
    async fn idle_fetcher() -> (Cluster, Fetching, Vec<Arc<Partition>>) {
        let mut cluster = Cluster::start(2, settings(1)).await;
        let names: Vec<_> =
            (0..MANY + 100).map(|it| TopicPartition::new(&*format!("t{it}"), 0)).collect();
        names.iter().for_each(|name| _ = cluster.create(&name.topic, &[1, 2]));
        let replicas = Arc::clone(&cluster.node(2).replicas);
        let is_fetching = |name| replicas.partition(name).is_ok_and(|it| it.is_fetching());
        eventually("the fetches", || names.iter().all(is_fetching)).await;
        let target = Target::new(NodeId(1), Arc::clone(&replicas.peers.context.clock));
        let fetching = Fetching::new(Arc::new(target), Arc::clone(&replicas.peers));
        (cluster, fetching, names.iter().map(|name| replicas.partition(name).unwrap()).collect())
    }

    /// Takes turns until one waits, and returns how many have ended. No timer fires meanwhile, however slow the machine is.
    fn turns(fetching: &mut Fetching) -> usize {
        let turn = || tokio::task::coop::unconstrained(fetching.turn()).now_or_never();
        std::iter::from_fn(turn).count()
    }

    async fn until_a_turn_ends(fetching: &mut Fetching) {
        tokio::time::timeout(Duration::from_secs(20), fetching.turn()).await.unwrap();
    }

    #[tokio::test]
    async fn partitions_that_arrive_one_by_one_share_a_turn() {
        let (_cluster, mut fetching, partitions) = idle_fetcher().await;
        let ended: Vec<usize> = partitions
            .into_iter()
            .map(|partition| {
                fetching.target.add(partition);
                turns(&mut fetching)
            })
            .collect();
        assert_eq!(ended[0], 1, "a few do not wait");
        assert_eq!(ended[MANY..].iter().sum::<usize>(), 0);
        until_a_turn_ends(&mut fetching).await;
    }

    #[tokio::test]
    async fn partitions_whose_disk_work_ends_one_by_one_share_a_turn() {
        let (_cluster, mut fetching, partitions) = idle_fetcher().await;
        partitions.iter().for_each(|partition| fetching.target.add(Arc::clone(partition)));
        until_a_turn_ends(&mut fetching).await;
        // Their logs are empty, so each sync ends at once.
        partitions.iter().for_each(|partition| fetching.disk_work.sync(Arc::clone(partition)));
        assert_eq!(turns(&mut fetching), 0);
        assert!(!partitions.iter().any(|it| fetching.disk_work.holds(it.topic_partition())));
        until_a_turn_ends(&mut fetching).await;
    }
}
