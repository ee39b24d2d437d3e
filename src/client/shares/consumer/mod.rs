//! A member of a share group. It acquires records from the leaders of its partitions, and says what
//! became of each.
//!
//! - [`ShareConsumer`]: polls, commits, closes
//! - `membership`: the heartbeats; `settings`: the options
//! - `fetcher`: acquires records from all leaders; `acquired`: picks them from a response
//! - `session`: the requests to one leader; `leaders`: all sessions, and commits
//! - `held`: the records that may be acknowledged
//! - [`gateway`]: another kind of member, which fetches for workers that acknowledge elsewhere

mod acquired;
mod fetcher;
pub mod gateway;
mod held;
mod leaders;
mod membership;
mod session;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
pub use acquired::Delivery;
use fetcher::{Arrival, ShareFetcher};
pub use held::Acknowledgement;
use held::{Acknowledgements, Locks};
use leaders::Leaders;
pub use leaders::Outcomes;
use membership::Membership;
use ottla_types::{Monotonic, Offset, Random, TopicPartition};
use session::AcknowledgeFlags;
pub use settings::{AcquireMode, ShareOptions};

/// The longest time for releasing records, and again for leaving the group.
const CLOSING: Duration = Duration::from_secs(5);

/// A member of a share group. If it is dropped, its connections end and the leaders release its records.
#[derive(Debug)]
pub struct ShareConsumer {
    member: Arc<Membership>,
    heartbeats: Mutex<JoinSet<()>>,
    leaders: Arc<Mutex<Leaders>>,
    /// Its lock is the turn to poll.
    fetcher: tokio::sync::Mutex<ShareFetcher>,
}

impl ShareConsumer {
    /// Begins to join the group.
    pub fn start(cluster: Arc<Cluster>, options: ShareOptions, random: &dyn Random) -> Self {
        let member = Arc::new(Membership::new(cluster, options, random, false));
        let mut heartbeats = JoinSet::new();
        heartbeats.spawn(Arc::clone(&member).run());
        let leaders = Arc::default();
        let fetcher = ShareFetcher::new(Arc::clone(&member), Arc::clone(&leaders));
        Self { member, heartbeats: Mutex::new(heartbeats), leaders, fetcher: fetcher.into() }
    }

    pub fn member_id(&self) -> &str {
        &self.member.member_id
    }

    /// Its partitions. It learns the names of their topics when it polls.
    pub fn assignment(&self) -> BTreeSet<TopicPartition> {
        let (metadata, topics) = (self.member.cluster.metadata(), &self.member.options.topics);
        let ids = self.member.standing.borrow().assignment.clone();
        ids.into_iter().filter_map(|id| Some(fetcher::locate(&metadata, topics, id)?.0)).collect()
    }

    pub fn has_partitions(&self) -> bool {
        self.member.has_partitions()
    }

    /// The time for which a record is its own. None before the first fetch.
    pub fn lock_duration(&self) -> Option<Duration> {
        self.leaders.lock().lock_duration
    }

    /// The number of records that it has returned and that can still be acknowledged.
    pub fn held(&self) -> usize {
        let mut leaders = self.leaders.lock();
        leaders.held.forget_expired(self.now());
        leaders.held.count()
    }

    /// An error after which it goes on trying, and which may be why polls return nothing.
    pub fn trouble(&self) -> Option<ClientFailure> {
        let of_heartbeats = self.member.standing.borrow().trouble.clone();
        of_heartbeats.or_else(|| self.leaders.lock().trouble.clone())
    }

    /// Waits until the coordinator has taken it into the group.
    pub async fn joined(&self) -> Result<(), ClientFailure> {
        self.member.joined().await
    }

    /// Returns up to `max_records` records as soon as there are any, or none after `wait`. A broker
    /// that is late may add a few seconds. May be dropped: what it has acquired goes to the next poll.
    pub async fn poll(
        &self,
        max_records: usize,
        wait: Duration,
    ) -> Result<Vec<Delivery>, ClientFailure> {
        let deadline = self.now().plus(wait);
        let turn = tokio::time::timeout(wait, self.fetcher.lock()).await;
        let Ok(mut fetcher) = turn else { return Ok(Vec::new()) };
        let mut is_first = true;
        loop {
            self.member.check()?;
            if max_records == 0 {
                return Ok(Vec::new());
            }
            if !fetcher.arrivals.is_empty() {
                let deliveries = self.deliver(&mut fetcher, max_records).await;
                if !deliveries.is_empty() {
                    return Ok(deliveries);
                }
            } else if let Some(failure) = fetcher.failure.take() {
                return Err(failure);
            } else if is_first || self.now() < deadline {
                fetcher.round(max_records, deadline, is_first).await;
                is_first = false;
            } else {
                return Ok(Vec::new());
            }
        }
    }

    /// Acknowledges records, also while a poll waits. In each partition all succeed, or none. If a
    /// connection has failed, nobody knows which.
    pub fn commit<I: IntoIterator<Item = (TopicPartition, Offset, Acknowledgement)>>(
        &self,
        acknowledgements: I,
    ) -> impl Future<Output = Outcomes> + Send + use<'_, I> {
        let mut all: BTreeMap<TopicPartition, Acknowledgements> = BTreeMap::new();
        for (partition, offset, acknowledgement) in acknowledgements {
            all.entry(partition).or_default().insert(offset, acknowledgement);
        }
        leaders::commit(&self.leaders, &**self.member.cluster.clock(), all, false)
    }

    /// Releases records that a poll has returned, and that have reached no worker. Ottla counts no delivery
    /// for them. If that fails, their locks expire.
    pub async fn release_undelivered(&self, records: Vec<(TopicPartition, Offset)>) {
        let mut all: BTreeMap<TopicPartition, Acknowledgements> = BTreeMap::new();
        for (partition, offset) in records {
            all.entry(partition).or_default().insert(offset, Acknowledgement::Release);
        }
        leaders::commit(&self.leaders, &**self.member.cluster.clock(), all, true).await;
    }

    /// Releases the records that were acquired but not returned, unless a poll is under way. Ottla counts no
    /// delivery for them.
    pub fn release_memory(&self) {
        let Ok(mut fetcher) = self.fetcher.try_lock() else { return };
        release_arrivals(&mut fetcher, |_| true);
    }

    /// Does the same with those that have waited for a quarter of their lock's time. If the lock expired, that
    /// would count as a delivery.
    pub fn release_stale(&self) {
        let Ok(mut fetcher) = self.fetcher.try_lock() else { return };
        release_arrivals(&mut fetcher, |it| it.stale_at <= self.now());
    }

    /// Releases the records that it holds, and leaves the group.
    pub async fn close(&self) {
        // The end of a session counts a delivery for all that it has acquired.
        self.release_memory();
        let sessions = {
            let mut leaders = self.leaders.lock();
            if leaders.is_closed {
                return;
            }
            std::mem::replace(&mut *leaders, Leaders { is_closed: true, ..Leaders::default() })
                .sessions
        };
        self.member.end(ClientFailure::Group("the share consumer is closed".to_owned()));
        let finished: Vec<_> = sessions.values().map(|session| session.finish()).collect();
        let _ = tokio::time::timeout(CLOSING, futures::future::join_all(finished)).await;
        let mut heartbeats = std::mem::take(&mut *self.heartbeats.lock());
        heartbeats.shutdown().await;
        let _ = tokio::time::timeout(CLOSING, self.member.leave()).await;
    }

    /// Decodes records that have arrived. Once it has the memory for that, it does not wait again.
    async fn deliver(&self, fetcher: &mut ShareFetcher, max_records: usize) -> Vec<Delivery> {
        let is_in_batch = fetcher.arrivals.front().is_some_and(|it| it.records.has_open_batch());
        let memory = self.member.options.consumer.memory.as_ref();
        let turn = match memory {
            Some(memory) if !is_in_batch => {
                let reserving = async {
                    let turn = memory.pressure.during(memory.unpacking.reserve(1)).await;
                    (turn, memory.unpacked.reserve(1).await)
                };
                let patience = fetcher.arrivals.front().map(|it| it.stale_at.since(self.now()));
                let reserved = tokio::time::timeout(patience.unwrap_or_default(), reserving).await;
                if reserved.is_err() {
                    release_arrivals(fetcher, |_| true);
                    return Vec::new();
                }
                reserved.ok()
            }
            _ => None,
        };
        let may_unpack = memory.is_none() || turn.is_some();
        let (mut deliveries, mut size_bytes) = (Vec::new(), 0);
        let max_bytes = self.member.options.max_poll_bytes.max(1);
        while let Some(mut arrival) = fetcher.arrivals.pop_front() {
            // Another member may have these records by now.
            if arrival.session.is_over() || arrival.locked_until <= self.now() {
                continue;
            }
            let mut locks = Locks::new();
            while deliveries.len() < max_records && size_bytes < max_bytes {
                let next = arrival.records.next(may_unpack).unwrap_or_else(|failure| {
                    fetcher.failure = Some(failure);
                    None
                });
                let Some(delivery) = next else { break };
                let record = &delivery.record;
                size_bytes += record.size_bytes() + size_of_val(&record.headers[..]);
                locks.insert(record.offset, arrival.locked_until);
                deliveries.push(delivery);
            }
            self.leaders.lock().held.add(arrival.records.partition(), arrival.origin, locks);
            send_unsent(&mut arrival);
            if arrival.records.left() > 0 {
                fetcher.arrivals.push_front(arrival);
                break;
            }
        }
        deliveries
    }

    fn now(&self) -> Monotonic {
        self.member.cluster.clock().monotonic()
    }
}

fn release_arrivals(fetcher: &mut ShareFetcher, is_chosen: impl Fn(&Arrival) -> bool) {
    fetcher.collect_finished();
    for mut arrival in std::mem::take(&mut fetcher.arrivals) {
        if is_chosen(&arrival) {
            arrival.records.release();
            send_unsent(&mut arrival);
        } else {
            fetcher.arrivals.push_back(arrival);
        }
    }
}

/// Acknowledges gaps and what no poll returns. If that fails, their locks expire and they come again.
fn send_unsent(arrival: &mut Arrival) {
    let batches = arrival.records.take_unsent();
    if !batches.is_empty() {
        let flags = AcknowledgeFlags { is_undelivered: true, ..AcknowledgeFlags::default() };
        drop(arrival.session.acknowledge([(arrival.origin.id, batches)].into(), flags));
    }
}
