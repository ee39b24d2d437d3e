//! The member of a share group for a cluster with brokers of 0.3.0, which know no leases. It holds the locks
//! itself, so only this node can settle its records. The group gives it partitions, which other members may not have.
//!
//! - `receipts`: who may settle which record

pub(super) mod receipts;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::rest::error::RestError;
use ottla_client::ClientFailure;
use ottla_client::memory::Reservation;
use ottla_client::shares::consumer::{Acknowledgement, Delivery, ShareConsumer};
use ottla_types::random::SystemRandom;
use ottla_types::{Clock, ErrorCode, Monotonic, NodeId, Random, TopicName, TopicPartition};
use receipts::{Receipt, Receipts, stale};

/// How long records that did not fit into a response wait for the next fetch, before other members may
/// have them.
const LEFT_OVER: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Pinned {
    node: NodeId,
    topic: TopicName,
    pub consumer: ShareConsumer,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    receipts: Receipts,
    /// Counts `receipts` towards the node's limit.
    counted: Reservation,
    unconfirmed: Vec<Unconfirmed>,
    last_fetched: Monotonic,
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

impl Pinned {
    pub fn new(
        (node, topic): (NodeId, TopicName),
        consumer: ShareConsumer,
        clock: Arc<dyn Clock>,
        counted: Reservation,
    ) -> Pinned {
        let (receipts, last_fetched) = (Receipts::default(), clock.monotonic());
        let state = State { receipts, counted, unconfirmed: Vec::new(), last_fetched };
        Pinned { node, topic, consumer, clock, state: Mutex::new(state) }
    }

    /// True if it has handed out one of these receipts.
    pub fn holds_any(&self, receipts: &[Receipt]) -> bool {
        let state = self.state.lock();
        receipts.iter().any(|receipt| state.receipts.has(receipt))
    }

    pub fn has_records_out(&self) -> bool {
        self.state.lock().receipts.count() > 0
    }

    /// The time for which a client holds a record. Zero before the first fetch.
    pub fn lock_duration(&self) -> Duration {
        self.consumer.lock_duration().unwrap_or_default()
    }

    /// Gives each record a receipt. They are released again if the sender of `written` is dropped without a word.
    pub fn give_receipts(
        &self,
        user: &Arc<str>,
        deliveries: Vec<Delivery>,
        written: oneshot::Receiver<()>,
    ) -> Vec<(Receipt, Delivery)> {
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
        fetched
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
                Some(Err(failure)) => failures.push((index, error(failure.clone()))),
                None => failures.push((index, stale())),
            }
        }
        failures
    }

    /// Releases what has not reached its client, and forgets what has expired.
    pub async fn tidy(&self) {
        for Unconfirmed { user, receipts, .. } in self.take_lost() {
            self.release_undelivered(&user, &receipts).await;
        }
    }

    /// Releases what is held, and leaves the group.
    pub async fn close(&self) {
        self.state.lock().change_receipts(|all| *all = Receipts::default());
        self.consumer.close().await;
        self.consumer.release_memory();
    }

    /// Returns the responses that have not reached their clients.
    fn take_lost(&self) -> Vec<Unconfirmed> {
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
        if now.since(state.last_fetched) >= LEFT_OVER {
            self.consumer.release_memory();
        } else {
            self.consumer.release_stale();
        }
        lost
    }

    fn partition(&self, receipt: &Receipt) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: receipt.partition }
    }

    fn now(&self) -> Monotonic {
        self.clock.monotonic()
    }
}

fn error(failure: ClientFailure) -> RestError {
    match failure.code() {
        Some(ErrorCode::InvalidRecordState) => stale(),
        _ => failure.into(),
    }
}
