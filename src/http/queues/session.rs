//! One member of a share group, for all clients of one user that fetch one topic from this node.
//!
//! The group gives it partitions, which other members may not have. So it leaves the group soon after its
//! last client has gone.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::queues::receipts::{Receipt, Receipts, stale};
use crate::rest::error::RestError;
use ottla_client::ClientFailure;
use ottla_client::memory::Reservation;
use ottla_client::shares::consumer::{Acknowledgement, Delivery, ShareConsumer};
use ottla_types::random::SystemRandom;
use ottla_types::{Clock, ErrorCode, Monotonic, NodeId, Random, TopicName, TopicPartition, watch};

/// The time without a request after which a session that holds no record ends.
const UNUSED: Duration = Duration::from_secs(10);
/// The longest time that a new member waits for partitions, however short the client's wait is.
const JOINING: Duration = Duration::from_secs(5);
/// The shortest wait for records. Fetches take turns, so one without a wait would often come back empty.
const MIN_WAIT: Duration = Duration::from_millis(100);
/// The shortest wait after joining: the leaders first have to load the partitions' state.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// How long records that did not fit into a response wait for the next fetch, before other members may
/// have them.
const LEFT_OVER: Duration = Duration::from_secs(2);
/// The time between two looks at what has expired or got lost.
const TIDYING: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) struct Session {
    node: NodeId,
    topic: TopicName,
    consumer: ShareConsumer,
    clock: Arc<dyn Clock>,
    started: Monotonic,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    receipts: Receipts,
    /// Counts `receipts` towards the node's limit.
    counted: Reservation,
    unconfirmed: Vec<Unconfirmed>,
    /// The requests that are under way.
    requests: usize,
    last_used: Monotonic,
    last_fetched: Monotonic,
    is_over: bool,
}

impl State {
    fn change_receipts(&mut self, change: impl FnOnce(&mut Receipts)) {
        change(&mut self.receipts);
        self.counted.resize(self.receipts.count());
    }
}

/// The records of a response that may not reach its client.
#[derive(Debug)]
struct Unconfirmed {
    user: Arc<str>,
    receipts: Vec<Receipt>,
    written: oneshot::Receiver<()>,
}

/// Keeps a session from ending as unused while a request is under way.
#[derive(Debug)]
pub(super) struct InUse(Arc<Session>);

impl std::ops::Deref for InUse {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.0
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.requests -= 1;
        state.last_used = self.0.now();
    }
}

impl Session {
    pub fn new(
        (node, topic): (NodeId, TopicName),
        consumer: ShareConsumer,
        clock: Arc<dyn Clock>,
        counted: Reservation,
    ) -> Session {
        let started = clock.monotonic();
        let state = State {
            receipts: Receipts::default(),
            counted,
            unconfirmed: Vec::new(),
            requests: 0,
            last_used: started,
            last_fetched: started,
            is_over: false,
        };
        Session { node, topic, consumer, clock, started, state: Mutex::new(state) }
    }

    /// Begins a request. None if the session is over.
    pub fn enter(self: &Arc<Self>) -> Option<InUse> {
        let mut state = self.state.lock();
        if state.is_over {
            return None;
        }
        state.requests += 1;
        Some(InUse(Arc::clone(self)))
    }

    /// True if it has handed out one of these receipts.
    pub fn holds_any(&self, receipts: &[Receipt]) -> bool {
        let state = self.state.lock();
        receipts.iter().any(|receipt| state.receipts.has(receipt))
    }

    pub fn is_over(&self) -> bool {
        self.state.lock().is_over
    }

    /// The time for which a client holds a record. Zero before the first fetch.
    pub fn lock_duration(&self) -> Duration {
        self.consumer.lock_duration().unwrap_or_default()
    }

    /// An error that passes, and that may be why nothing arrives.
    pub fn trouble(&self) -> Option<ClientFailure> {
        self.consumer.trouble()
    }

    /// Waits for records. They are released again if the sender of `written` is dropped without a word.
    pub async fn fetch(
        &self,
        user: &Arc<str>,
        (max_records, wait): (usize, Duration),
        written: oneshot::Receiver<()>,
    ) -> Result<Vec<(Receipt, Delivery)>, RestError> {
        let deliveries = self.poll(max_records, wait).await?;
        let (token, now) = (SystemRandom.bits(), self.now());
        let locked_until = now.plus(self.lock_duration());
        let receipt = |Delivery { record, .. }: &Delivery| Receipt {
            node: self.node,
            partition: record.partition,
            offset: record.offset,
            token,
        };
        let receipts: Vec<Receipt> = deliveries.iter().map(receipt).collect();
        let fetched = receipts.iter().copied().zip(deliveries).collect();
        let mut state = self.state.lock();
        state.last_fetched = now;
        if !receipts.is_empty() {
            state.change_receipts(|all| {
                receipts.iter().for_each(|receipt| all.add(receipt, user, locked_until));
            });
            state.unconfirmed.push(Unconfirmed { user: Arc::clone(user), receipts, written });
        }
        Ok(fetched)
    }

    async fn poll(&self, max_records: usize, wait: Duration) -> Result<Vec<Delivery>, RestError> {
        let deadline = self.now().plus(wait);
        let mut min_wait = MIN_WAIT;
        loop {
            if let Err(failure) = self.consumer.joined().await {
                // The next request joins anew: the reason may be gone by then.
                let error = self.error(failure);
                self.state.lock().is_over = true;
                return Err(error);
            }
            let is_joining =
                self.now().since(self.started) < JOINING && self.consumer.assignment().is_empty();
            let wait = if is_joining { MIN_WAIT } else { deadline.since(self.now()).max(min_wait) };
            let polled = self.consumer.poll(max_records, wait).await;
            let deliveries = polled.map_err(|failure| self.error(failure))?;
            if !is_joining || !deliveries.is_empty() {
                return Ok(deliveries);
            }
            min_wait = FIRST_WAIT;
        }
    }

    /// Acknowledges records for `user`, and returns the outcome of each.
    pub async fn settle(
        &self,
        user: &str,
        receipts: &[Receipt],
        acknowledgement: Acknowledgement,
    ) -> Vec<Result<(), RestError>> {
        let now = self.now();
        let mut outcomes = Vec::with_capacity(receipts.len());
        // In one commit a lost lock fails its whole partition. Locks that began together are lost together.
        let mut by_lock: BTreeMap<Monotonic, Vec<(usize, Receipt)>> = BTreeMap::new();
        for (index, receipt) in receipts.iter().enumerate() {
            let checked = self.state.lock().receipts.check(receipt, user, now);
            outcomes
                .push(checked.map(|end| by_lock.entry(end).or_default().push((index, *receipt))));
        }
        let mut commits = Vec::new();
        for together in by_lock.into_values() {
            commits.push(self.commit(together, acknowledgement));
        }
        for (index, error) in join_all(commits).await.into_iter().flatten() {
            outcomes[index] = Err(error);
        }
        outcomes
    }

    /// Releases records that were fetched for `user`, and that no response has brought there.
    pub async fn release_undelivered(&self, user: &str, receipts: &[Receipt]) {
        let (now, mut records) = (self.now(), Vec::new());
        self.state.lock().change_receipts(|all| {
            for receipt in receipts {
                if all.check(receipt, user, now).is_ok() {
                    all.remove(receipt);
                    records.push((self.partition(receipt), receipt.offset));
                }
            }
        });
        self.consumer.release_undelivered(records).await;
    }

    /// Returns the failures, each with the number that stands beside its receipt.
    async fn commit(
        &self,
        receipts: Vec<(usize, Receipt)>,
        acknowledgement: Acknowledgement,
    ) -> Vec<(usize, RestError)> {
        let records: Vec<_> = receipts
            .iter()
            .map(|(_, receipt)| (self.partition(receipt), receipt.offset, acknowledgement))
            .collect();
        let outcomes = self.consumer.commit(records).await;
        let locked_until = self.now().plus(self.lock_duration());
        let mut failures = Vec::new();
        for (index, receipt) in receipts {
            match outcomes.get(&self.partition(&receipt)) {
                Some(Ok(())) => self.state.lock().change_receipts(|all| match acknowledgement {
                    Acknowledgement::Renew => all.renew(&receipt, locked_until),
                    _ => all.remove(&receipt),
                }),
                Some(Err(failure)) => failures.push((index, self.error(failure.clone()))),
                None => failures.push((index, stale())),
            }
        }
        failures
    }

    /// Tidies up until the session is over or the node stops. Then it releases what is held.
    pub async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let tidying = async {
            while !self.is_over() {
                tokio::time::sleep(TIDYING).await;
                for Unconfirmed { user, receipts, .. } in self.tidy() {
                    self.release_undelivered(&user, &receipts).await;
                }
            }
        };
        let stopped = async {
            // An error means that the node is gone, which also counts as a stop.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        };
        tokio::select! {
            biased;
            () = stopped => {}
            () = tidying => {}
        }
        self.end();
        self.consumer.close().await;
        self.consumer.release_memory();
    }

    /// Returns the responses that have not reached their clients.
    fn tidy(&self) -> Vec<Unconfirmed> {
        let (now, mut lost) = (self.now(), Vec::new());
        let mut state = self.state.lock();
        if !state.unconfirmed.is_empty() {
            // A client cannot fetch again before it has the response.
            state.last_fetched = now;
        }
        for mut response in std::mem::take(&mut state.unconfirmed) {
            match response.written.try_recv() {
                Ok(()) => {}
                Err(TryRecvError::Empty) => state.unconfirmed.push(response),
                Err(TryRecvError::Closed) => lost.push(response),
            }
        }
        state.change_receipts(|all| all.remove_expired(now));
        let is_unused = state.requests == 0 && now.since(state.last_used) >= UNUSED;
        if is_unused && state.receipts.count() == 0 {
            state.is_over = true;
        }
        if now.since(state.last_fetched) >= LEFT_OVER {
            self.consumer.release_memory();
        } else {
            self.consumer.release_stale();
        }
        lost
    }

    fn end(&self) {
        let mut state = self.state.lock();
        state.is_over = true;
        state.change_receipts(|all| *all = Receipts::default());
    }

    fn error(&self, failure: ClientFailure) -> RestError {
        match failure.code() {
            Some(ErrorCode::InvalidRecordState) => stale(),
            Some(ErrorCode::GroupIdNotFound) => RestError::new(
                40_903,
                "a group of another kind has this id: a queue needs one of its own",
            ),
            None if self.is_over() => RestError::new(
                50_302,
                "this node has left the group: try again, or ask another node",
            ),
            _ => failure.into(),
        }
    }

    fn partition(&self, receipt: &Receipt) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: receipt.partition }
    }

    fn now(&self) -> Monotonic {
        self.clock.monotonic()
    }
}
