//! Incremental fetch sessions (KIP-227): the broker remembers which partitions a client fetches and
//! what it was last sent about each, so that requests and responses name only changes.
//!
//! A session also knows which partitions are idle, and serves only the others. So the work for a fetch follows
//! what has changed, not how many partitions there are.
//!
//! Pure bookkeeping: `now` is an argument; the handler owns the lock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_replication::{Comparison, IdleWatch};
use ottla_types::{
    ErrorCode, LeaderEpoch, Monotonic, Offset, TopicId, TopicIdPartition, TopicName, TopicPartition,
};

/// The session id that means "no session".
pub(crate) const NO_SESSION: i32 = 0;
/// The epoch that asks for a new session and sends everything.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch that ends a session, or asks for a full fetch without one.
pub(crate) const FINAL_EPOCH: i32 = -1;

/// One partition of a client's fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WantedPartition {
    /// By name, for versions before 13 and for the log.
    pub topic_partition: TopicPartition,
    /// By id; the zero id where the client fetches by name.
    pub id: TopicIdPartition,
    /// The first offset that is wanted.
    pub fetch_offset: Offset,
    /// The follower's log start offset; -1 from a consumer.
    pub log_start_offset: Offset,
    /// The epoch of the last record that the client has (rule `divergence`).
    pub last_fetched_epoch: LeaderEpoch,
    /// What else a follower has told of its log.
    pub comparison: Option<Comparison>,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: LeaderEpoch,
    /// At most this many bytes of this partition.
    pub max_bytes: i32,
    /// Its number in its session, which [`Sessions::enter`] sets; 0 without one. No number is given twice.
    pub number: usize,
}

/// The offsets that the client was last sent for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SentOffsets {
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
}

#[derive(Debug)]
struct SessionPartition {
    wanted: WantedPartition,
    sent: Option<SentOffsets>,
    /// Its place in the session's order.
    turn: u64,
    /// The time at which an idle partition is served all the same; none if it is not idle.
    idle_until: Option<Monotonic>,
    /// True if it has moved while it was served, perhaps after it was read: then it is not idle.
    has_moved: bool,
}

#[derive(Debug)]
struct Session {
    epoch: i32,
    last_used: Monotonic,
    owner: Arc<str>,
    is_replica: bool,
    /// The numbers of the partitions to serve, in their order. One that had records goes to the end.
    order: BTreeMap<u64, usize>,
    last_turn: u64,
    /// By number: a fetch looks each up several times, and names are slow to compare.
    entries: BTreeMap<usize, SessionPartition>,
    /// The name of each topic id among the entries, and the number of its entries.
    topics: BTreeMap<TopicId, (TopicName, usize)>,
    watch: Arc<IdleWatch>,
    numbers: BTreeMap<TopicPartition, usize>,
    last_number: usize,
    /// The idle partitions, by the time at which they are served all the same.
    idle: BTreeSet<(Monotonic, usize)>,
}

/// The session of one request, decided in phase one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Context {
    /// No session: the request and the response are complete.
    Sessionless,
    /// A session begins: the request and the response are complete.
    New(i32),
    /// A session goes on: the request has only changes, and the response only news.
    Incremental(i32),
}

impl Context {
    /// Returns the session id for the response.
    pub fn session_id(self) -> i32 {
        match self {
            Context::Sessionless => NO_SESSION,
            Context::New(id) | Context::Incremental(id) => id,
        }
    }
}

/// The part of a fetch request that is about its session.
#[derive(Debug)]
pub(crate) struct SessionRequest {
    /// The session, or [`NO_SESSION`].
    pub session_id: i32,
    /// Counts the session's requests, or [`INITIAL_EPOCH`] or [`FINAL_EPOCH`].
    pub epoch: i32,
    /// The principal. Ids are easy to guess, and a session names its topics.
    pub owner: Arc<str>,
    /// True if a replica asks: its session is not evicted for a consumer's.
    pub is_replica: bool,
    /// New or changed partitions.
    pub wanted: Vec<WantedPartition>,
    /// Partitions that are no longer wanted.
    pub forgotten: Vec<TopicPartition>,
}

/// The partitions that a request asks for now.
#[derive(Debug)]
pub(crate) struct Entered {
    pub context: Context,
    /// The partitions to serve, in their order.
    pub wanted: Vec<WantedPartition>,
    /// Watches the idle partitions, if the session lets any be idle.
    pub idle: Option<Arc<IdleWatch>>,
}

/// All sessions of this broker, at most `slots`.
#[derive(Debug)]
pub(crate) struct Sessions {
    slots: usize,
    next_id: i32,
    sessions: BTreeMap<i32, Session>,
}

/// A session that was unused for this long ends. A client that comes back begins another.
const EXPIRES_AFTER: Duration = Duration::from_secs(120);

/// The longest time for which a partition is idle. Its reader then hears of what woke nobody, such as a new log start.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// A consumer's session with fewer partitions serves all of them each time: watching them would save nothing.
const WATCHED_FROM: usize = 16;

impl Sessions {
    /// Room for `slots` sessions (`max.incremental.fetch.session.cache.slots`), numbered from
    /// `first_id`, which is random so that a restarted broker's ids differ.
    pub fn new(slots: usize, first_id: i32) -> Sessions {
        Sessions { slots, next_id: first_id.max(1), sessions: BTreeMap::new() }
    }

    /// Applies a request to its session. Returns the partitions to serve now, in their order.
    ///
    /// # Errors
    /// FETCH_SESSION_ID_NOT_FOUND or INVALID_FETCH_SESSION_EPOCH: the client starts a new session.
    pub fn enter(
        &mut self,
        mut session_request: SessionRequest,
        now: Monotonic,
    ) -> Result<Entered, ErrorCode> {
        let is_own = |session: &Session| session.owner == session_request.owner;
        if session_request.epoch == INITIAL_EPOCH || session_request.epoch == FINAL_EPOCH {
            if self.sessions.get(&session_request.session_id).is_some_and(is_own) {
                self.sessions.remove(&session_request.session_id);
            }
            let opened = if session_request.epoch == FINAL_EPOCH {
                None
            } else {
                self.open(&mut session_request, now)
            };
            let context = opened.map_or(Context::Sessionless, Context::New);
            let idle = opened.and_then(|id| self.sessions.get(&id)?.idle_watch());
            return Ok(Entered { context, wanted: session_request.wanted, idle });
        }
        let session = self.sessions.get_mut(&session_request.session_id);
        let session = session
            .filter(|session| is_own(session) && session.is_replica == session_request.is_replica);
        let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != session_request.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        session.epoch = next_epoch(session.epoch);
        session.last_used = now;
        for topic_partition in &session_request.forgotten {
            session.forget(topic_partition);
        }
        for wanted in session_request.wanted {
            session.put(wanted);
        }
        session.end_idleness(now);
        let served = session.order.values().filter_map(|number| session.entries.get(number));
        let mut wanted = Vec::with_capacity(session.order.len());
        wanted.extend(served.map(|entry| entry.wanted.clone()));
        let context = Context::Incremental(session_request.session_id);
        Ok(Entered { context, wanted, idle: session.idle_watch() })
    }

    /// The name under which a session has this partition. The metadata no longer knows that of a deleted topic.
    pub fn name_of(&self, session: i32, id: TopicIdPartition) -> Option<TopicPartition> {
        let session = self.sessions.get(&session)?;
        let (topic, _) = session.topics.get(&id.topic_id)?;
        let name = TopicPartition { topic: topic.clone(), partition: id.partition };
        (session.entries.get(session.numbers.get(&name)?)?.wanted.id == id).then_some(name)
    }

    /// Ends the sessions that their clients have abandoned.
    pub fn expire(&mut self, now: Monotonic) {
        self.sessions.retain(|_, session| {
            // A long poll holds the watch, and needs its session to hear of idle partitions.
            if Arc::strong_count(&session.watch) > 1 {
                session.last_used = now;
            }
            now.since(session.last_used) <= EXPIRES_AFTER
        });
    }

    /// Serves the partitions with these numbers again, as they have moved. Returns those that were idle.
    pub fn wake(&mut self, session: i32, moved: &[usize]) -> Vec<WantedPartition> {
        let Some(session) = self.sessions.get_mut(&session) else { return Vec::new() };
        let mut woken = Vec::with_capacity(moved.len());
        for number in moved {
            match session.wake(*number) {
                Some(wanted) => woken.push(wanted.clone()),
                None => session.note_moved(*number),
            }
        }
        woken
    }

    /// False if a later request has removed the partition with this number, or has ended the session.
    pub fn contains(&self, session: i32, number: usize) -> bool {
        self.sessions.get(&session).is_some_and(|session| session.entries.contains_key(&number))
    }

    /// Notes that a partition is watched and has nothing new for the reader.
    pub fn mark_idle(&mut self, session: i32, number: usize, now: Monotonic) {
        if let Some(session) = self.sessions.get_mut(&session) {
            session.mark_idle(number, now);
        }
    }

    fn open(&mut self, session_request: &mut SessionRequest, now: Monotonic) -> Option<i32> {
        if session_request.wanted.is_empty() {
            return None;
        }
        if self.sessions.len() >= self.slots {
            let evicted = self.evictable(session_request, now)?;
            self.sessions.remove(&evicted);
        }
        while self.sessions.contains_key(&self.next_id) {
            self.next_id = next_epoch(self.next_id);
        }
        let id = self.next_id;
        self.next_id = next_epoch(id);
        let mut session = Session {
            epoch: next_epoch(INITIAL_EPOCH),
            last_used: now,
            owner: Arc::clone(&session_request.owner),
            is_replica: session_request.is_replica,
            order: BTreeMap::new(),
            last_turn: 0,
            entries: BTreeMap::new(),
            topics: BTreeMap::new(),
            watch: Arc::new(IdleWatch::new(session_request.is_replica)),
            numbers: BTreeMap::new(),
            last_number: 0,
            idle: BTreeSet::new(),
        };
        for wanted in &mut session_request.wanted {
            wanted.number = session.put(wanted.clone());
        }
        self.sessions.insert(id, session);
        Some(id)
    }

    /// Returns a session that may be evicted: one that was unused for two minutes, a consumer's for
    /// a replica, or a smaller one for a larger (KIP-227).
    fn evictable(&self, session_request: &SessionRequest, now: Monotonic) -> Option<i32> {
        let stale = |session: &Session| now.since(session.last_used) > EXPIRES_AFTER;
        let oldest = self.sessions.iter().min_by_key(|(_, session)| session.last_used)?;
        if stale(oldest.1) {
            return Some(*oldest.0);
        }
        let smallest = self
            .sessions
            .iter()
            .filter(|(_, session)| !session.is_replica)
            .min_by_key(|(_, session)| session.entries.len())?;
        (session_request.is_replica || smallest.1.entries.len() < session_request.wanted.len())
            .then_some(*smallest.0)
    }

    /// True if an incremental response has to include this partition: it has records or an error, or
    /// its offsets have changed since they were last sent. Remembers what is sent now.
    pub fn is_news(
        &mut self,
        session: i32,
        number: usize,
        sent: SentOffsets,
        has_records: bool,
        has_error: bool,
    ) -> bool {
        let Some(session) = self.sessions.get_mut(&session) else { return true };
        let Some(entry) = session.entries.get_mut(&number) else { return has_records || has_error };
        let news = has_records || has_error || entry.sent != Some(sent);
        // An error is repeated until it is gone, and the first response after it is news too.
        entry.sent = (!has_error).then_some(sent);
        if has_records {
            session.last_turn += 1;
            let before = std::mem::replace(&mut entry.turn, session.last_turn);
            session.order.remove(&before);
            session.order.insert(session.last_turn, number);
        }
        news
    }
}

impl Session {
    fn idle_watch(&self) -> Option<Arc<IdleWatch>> {
        let watches =
            self.is_replica || self.entries.len() >= WATCHED_FROM || !self.idle.is_empty();
        watches.then(|| Arc::clone(&self.watch))
    }

    fn forget(&mut self, topic_partition: &TopicPartition) {
        let Some(number) = self.numbers.remove(topic_partition) else { return };
        let Some(entry) = self.entries.remove(&number) else { return };
        release_topic(&mut self.topics, entry.wanted.id.topic_id);
        self.order.remove(&entry.turn);
        self.watch.forget(number);
        if let Some(until) = entry.idle_until {
            self.idle.remove(&(until, number));
        }
    }

    /// Ends the idleness of partitions that have moved, or that were idle for long enough.
    fn end_idleness(&mut self, now: Monotonic) {
        for number in self.watch.take_moved() {
            self.wake(number);
        }
        while let Some((_, number)) = self.idle.first().copied().filter(|(until, _)| *until <= now)
        {
            self.wake(number);
        }
        // Only by the error of a partition does a consumer hear that this broker is out of service, or another one lost.
        if let Some((_, number)) = self.idle.first().copied()
            && self.order.is_empty()
            && !self.is_replica
        {
            self.wake(number);
        }
    }

    /// Serves an idle partition again, and returns it.
    fn wake(&mut self, number: usize) -> Option<&WantedPartition> {
        let entry = self.entries.get_mut(&number)?;
        let until = entry.idle_until.take()?;
        self.idle.remove(&(until, number));
        self.order.insert(entry.turn, number);
        Some(&entry.wanted)
    }

    fn note_moved(&mut self, number: usize) {
        if let Some(entry) = self.entries.get_mut(&number) {
            entry.has_moved = true;
        }
    }

    fn mark_idle(&mut self, number: usize, now: Monotonic) {
        let Some(entry) = self.entries.get_mut(&number) else { return };
        let has_moved = std::mem::take(&mut entry.has_moved);
        if entry.idle_until.is_none() && !has_moved {
            // The times differ, so that not all partitions are served in one fetch.
            let share = u32::try_from(number % 64).unwrap_or(0);
            let until = now.plus(IDLE_MAX / 2 + IDLE_MAX / 128 * share);
            entry.idle_until = Some(until);
            self.idle.insert((until, number));
            self.order.remove(&entry.turn);
        }
    }

    /// Adds or changes a partition, and returns its number.
    fn put(&mut self, mut wanted: WantedPartition) -> usize {
        let known = self.numbers.get(&wanted.topic_partition).copied();
        let number = known.unwrap_or(self.last_number + 1);
        wanted.number = number;
        self.wake(number);
        let topic = self.topics.entry(wanted.id.topic_id);
        topic.or_insert_with(|| (wanted.topic_partition.topic.clone(), 0)).1 += 1;
        match self.entries.get_mut(&number) {
            Some(entry) => {
                release_topic(&mut self.topics, entry.wanted.id.topic_id);
                // Another topic, or a reader that has reached another leader epoch: it may have
                // dropped what it was sent before.
                if entry.wanted.id != wanted.id
                    || entry.wanted.current_leader_epoch != wanted.current_leader_epoch
                {
                    entry.sent = None;
                }
                // This request reads it after that move.
                (entry.wanted, entry.has_moved) = (wanted, false);
            }
            None => {
                self.last_turn += 1;
                self.last_number = number;
                let turn = self.last_turn;
                self.order.insert(turn, number);
                self.numbers.insert(wanted.topic_partition.clone(), number);
                let entry = SessionPartition {
                    wanted,
                    sent: None,
                    turn,
                    idle_until: None,
                    has_moved: false,
                };
                self.entries.insert(number, entry);
            }
        }
        number
    }
}

fn release_topic(topics: &mut BTreeMap<TopicId, (TopicName, usize)>, id: TopicId) {
    match topics.get_mut(&id) {
        Some((_, count)) if *count > 1 => *count -= 1,
        Some(_) | None => _ = topics.remove(&id),
    }
}

/// Counts 1, 2, ..., i32::MAX, 1, ...
fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use ottla_types::PartitionId;

    fn wanted(partition: i32, offset: i64) -> WantedPartition {
        WantedPartition {
            topic_partition: TopicPartition::new("t", partition),
            id: TopicIdPartition { topic_id: TopicId::ZERO, partition: PartitionId(partition) },
            fetch_offset: Offset(offset),
            log_start_offset: Offset::UNKNOWN,
            last_fetched_epoch: LeaderEpoch::NONE,
            comparison: None,
            current_leader_epoch: LeaderEpoch::NONE,
            max_bytes: 1000,
            number: 0,
        }
    }

    /// The number that a partition gets if its session began with the partitions from 0 on.
    fn number(partition: i32) -> usize {
        usize::try_from(partition).unwrap() + 1
    }

    fn numbered(partition: i32, offset: i64) -> WantedPartition {
        WantedPartition { number: number(partition), ..wanted(partition, offset) }
    }

    fn session_request(
        session_id: i32,
        epoch: i32,
        wanted: Vec<WantedPartition>,
    ) -> SessionRequest {
        SessionRequest {
            session_id,
            epoch,
            owner: "User:ada".into(),
            is_replica: false,
            wanted,
            forgotten: Vec::new(),
        }
    }

    fn sent(high_watermark: i64) -> SentOffsets {
        SentOffsets { high_watermark: Offset(high_watermark), log_start_offset: Offset(0) }
    }

    #[test]
    fn another_principal_can_neither_use_nor_end_a_fetch_session() {
        let (mut sessions, now) = (Sessions::new(10, 7), Monotonic::default());
        sessions.enter(session_request(0, INITIAL_EPOCH, vec![wanted(0, 0)]), now).unwrap();
        let of_eve = |epoch| SessionRequest {
            owner: "User:eve".into(),
            ..session_request(7, epoch, vec![])
        };
        assert_eq!(sessions.enter(of_eve(1), now).unwrap_err(), ErrorCode::FetchSessionIdNotFound);
        sessions.enter(of_eve(FINAL_EPOCH), now).unwrap();
        assert_eq!(sessions.enter(session_request(7, 1, vec![]), now).unwrap().wanted.len(), 1);
    }

    #[test]
    fn fetch_session_keeps_partitions_until_they_are_forgotten() {
        let mut sessions = Sessions::new(10, 7);
        let now = Monotonic::default();
        let entered = sessions
            .enter(session_request(0, INITIAL_EPOCH, vec![wanted(0, 0), wanted(1, 0)]), now)
            .unwrap();
        assert_eq!(entered.context, Context::New(7));
        assert_eq!(entered.wanted, vec![numbered(0, 0), numbered(1, 0)]);

        let entered = sessions.enter(session_request(7, 1, vec![wanted(1, 5)]), now).unwrap();
        assert_eq!(entered.context, Context::Incremental(7));
        assert_eq!(entered.wanted, vec![numbered(0, 0), numbered(1, 5)]);

        let mut forget = session_request(7, 2, vec![]);
        forget.forgotten = vec![TopicPartition::new("t", 0)];
        assert_eq!(sessions.enter(forget, now).unwrap().wanted, vec![numbered(1, 5)]);

        // A long poll from before must not change what is known of it now.
        let again = sessions.enter(session_request(7, 3, vec![wanted(0, 9)]), now).unwrap();
        assert_eq!(again.wanted[1], WantedPartition { number: 3, ..wanted(0, 9) });
        assert!(sessions.contains(7, 3) && !sessions.contains(7, number(0)));
    }

    #[test]
    fn fetch_session_knows_the_name_of_a_topic_id_only_while_it_has_its_partitions() {
        let (mut sessions, now) = (Sessions::new(10, 1), Monotonic::default());
        let of = |topic, index| {
            let mut it = wanted(index, 0);
            it.id.topic_id = TopicId(uuid::Uuid::from_u128(topic));
            it
        };
        sessions.enter(session_request(0, INITIAL_EPOCH, vec![of(7, 0), of(7, 1)]), now).unwrap();
        sessions.enter(session_request(1, 1, vec![of(8, 0), of(7, 1)]), now).unwrap();
        assert_eq!(sessions.name_of(1, of(7, 0).id), None, "a re-created topic has that name now");
        let forgotten = Vec::from_iter(sessions.name_of(1, of(7, 1).id));
        sessions.enter(SessionRequest { forgotten, ..session_request(1, 2, vec![]) }, now).unwrap();
        assert_eq!(Vec::from_iter(sessions.sessions[&1].topics.keys()), [&of(8, 0).id.topic_id]);
    }

    #[test]
    fn fetch_session_refuses_wrong_ids_and_epochs_and_ends_at_the_final_epoch() {
        let mut sessions = Sessions::new(10, 1);
        let now = Monotonic::default();
        sessions.enter(session_request(0, INITIAL_EPOCH, vec![wanted(0, 0)]), now).unwrap();
        let unknown = sessions.enter(session_request(9, 1, vec![]), now).unwrap_err();
        assert_eq!(unknown, ErrorCode::FetchSessionIdNotFound);
        let early = sessions.enter(session_request(1, 2, vec![]), now).unwrap_err();
        assert_eq!(early, ErrorCode::InvalidFetchSessionEpoch);
        let entered = sessions.enter(session_request(1, FINAL_EPOCH, vec![]), now).unwrap();
        assert_eq!(entered.context, Context::Sessionless);
        let ended = sessions.enter(session_request(1, 1, vec![]), now).unwrap_err();
        assert_eq!(ended, ErrorCode::FetchSessionIdNotFound);
    }

    #[test]
    fn incremental_fetch_response_has_only_changed_partitions() {
        let mut sessions = Sessions::new(10, 1);
        let first = session_request(0, INITIAL_EPOCH, vec![wanted(0, 0)]);
        sessions.enter(first, Monotonic::default()).unwrap();
        let mut news =
            |hw, records, error| sessions.is_news(1, number(0), sent(hw), records, error);
        assert!(news(5, false, false), "never told before");
        assert!(!news(5, false, false), "told already");
        assert!(news(6, false, false), "the high watermark has moved");
        assert!(news(6, true, false), "records");
        assert!(news(6, false, true), "an error");
        assert!(news(6, false, false), "the error is gone");
    }

    #[test]
    fn full_fetch_session_cache_evicts_for_replicas_and_after_two_minutes() {
        let mut sessions = Sessions::new(1, 1);
        let now = Monotonic::default();
        let full = || session_request(0, INITIAL_EPOCH, vec![wanted(0, 0)]);
        assert_eq!(sessions.enter(full(), now).unwrap().context, Context::New(1));
        assert_eq!(sessions.enter(full(), now).unwrap().context, Context::Sessionless);
        let mut replica = full();
        replica.is_replica = true;
        assert_eq!(sessions.enter(replica, now).unwrap().context, Context::New(2));
        assert_eq!(sessions.enter(full(), now).unwrap().context, Context::Sessionless);
        let later = now.plus(EXPIRES_AFTER * 2);
        assert_eq!(sessions.enter(full(), later).unwrap().context, Context::New(3));
    }

    /// A replica's session 1 with partitions 0 to 2, of which 0 and 1 are idle since second 0.
    fn with_idle() -> Sessions {
        let mut sessions = Sessions::new(10, 1);
        let mut first =
            session_request(0, INITIAL_EPOCH, (0..3).map(|index| wanted(index, 0)).collect());
        first.is_replica = true;
        let entered = sessions.enter(first, Monotonic::default()).unwrap();
        assert!(entered.idle.is_some());
        for index in 0..2 {
            sessions.mark_idle(1, number(index), Monotonic::default());
        }
        sessions
    }

    fn served(
        sessions: &mut Sessions,
        epoch: i32,
        changed: Vec<WantedPartition>,
        second: u64,
    ) -> Vec<i32> {
        let now = Monotonic(Duration::from_secs(second));
        let is_replica = sessions.sessions[&1].is_replica;
        let entered = sessions
            .enter(SessionRequest { is_replica, ..session_request(1, epoch, changed) }, now)
            .unwrap();
        entered.wanted.iter().map(|wanted| wanted.topic_partition.partition.0).collect()
    }

    #[test]
    fn idle_partitions_are_served_again_when_they_move_change_or_time_out() {
        let mut sessions = with_idle();
        assert_eq!(served(&mut sessions, 1, vec![], 1), [2]);
        assert_eq!(served(&mut sessions, 2, vec![wanted(1, 5)], 1), [1, 2], "it is wanted anew");
        sessions.sessions[&1].watch.note_moved(number(0));
        assert_eq!(served(&mut sessions, 3, vec![], 1), [0, 1, 2], "it has moved");

        let mut sessions = with_idle();
        assert_eq!(served(&mut sessions, 1, vec![], 2), [2]);
        assert_eq!(served(&mut sessions, 2, vec![], 60), [0, 1, 2], "they have rested for long");
    }

    #[test]
    fn fetch_session_expires_unless_it_is_used_or_a_request_waits_in_it() {
        let at = |seconds| Monotonic::default().plus(Duration::from_secs(seconds));
        let mut sessions = Sessions::new(10, 1);
        let mut open = || {
            let request = session_request(0, INITIAL_EPOCH, vec![wanted(0, 0)]);
            sessions.enter(SessionRequest { is_replica: true, ..request }, at(0)).unwrap()
        };
        drop((open(), open()));
        let _waiting = open();
        let used = SessionRequest { is_replica: true, ..session_request(2, 1, vec![]) };
        sessions.enter(used, at(100)).unwrap();
        sessions.expire(at(121));
        assert_eq!(sessions.sessions.keys().copied().collect::<Vec<_>>(), [2, 3]);
    }

    #[test]
    fn consumer_cannot_use_the_fetch_session_of_a_replica() {
        let refused =
            with_idle().enter(session_request(1, 1, vec![]), Monotonic::default()).unwrap_err();
        assert_eq!(refused, ErrorCode::FetchSessionIdNotFound);
    }

    #[test]
    fn a_large_consumer_session_serves_one_of_its_idle_partitions() {
        let (mut sessions, now) = (Sessions::new(10, 1), Monotonic::default());
        let all = |count| (0..count).map(|index| wanted(index, 0)).collect();
        assert!(
            sessions
                .enter(session_request(0, INITIAL_EPOCH, all(100)), now)
                .unwrap()
                .idle
                .is_some()
        );
        assert!(
            sessions.enter(session_request(0, INITIAL_EPOCH, all(3)), now).unwrap().idle.is_none()
        );
        (0..100).for_each(|index| sessions.mark_idle(1, number(index), now));
        assert_eq!(served(&mut sessions, 1, vec![wanted(7, 5)], 0), [7]);
        sessions.mark_idle(1, number(7), now);
        assert_eq!(served(&mut sessions, 2, vec![], 0).len(), 1);
    }

    #[test]
    fn partition_that_moves_while_it_is_served_does_not_become_idle() {
        let mut sessions = with_idle();
        let number = number(0);
        assert_eq!(sessions.wake(1, &[number]), [numbered(0, 0)]);
        assert_eq!(sessions.wake(1, &[number]), [], "it is served already");
        sessions.mark_idle(1, number, Monotonic::default());
        assert_eq!(served(&mut sessions, 1, vec![], 0), [0, 2]);
        sessions.mark_idle(1, number, Monotonic::default());
        assert_eq!(served(&mut sessions, 2, vec![], 0), [2]);
    }
}
