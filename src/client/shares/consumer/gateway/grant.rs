//! The records that one leader has locked under one lease. Whatever reaches no worker goes back at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OwnedRwLockReadGuard;

use crate::error::ClientFailure;
use crate::shares::consumer::acquired::{Acquired, Delivery};
use crate::shares::consumer::held::{self, Acknowledgement, Acknowledgements};
use crate::shares::consumer::session::{AcknowledgeFlags, Batches, Session};
use crate::shares::receipts::Receipt;
use ottla_security::lease::Lease;
use ottla_types::{Offset, TopicIdPartition};

/// What is left of a response.
pub(super) struct Room {
    pub(super) bytes: usize,
    /// Why some records could not be decoded.
    pub(super) failure: Option<ClientFailure>,
}

#[derive(Debug)]
pub(super) struct Grant {
    session: Arc<Session>,
    _counted: OwnedRwLockReadGuard<()>,
    lease: Lease,
    pub(super) lock_duration: Duration,
    undecoded: Vec<(TopicIdPartition, Acquired)>,
    /// In the order in which they were returned.
    decoded: Vec<(TopicIdPartition, Offset)>,
}

impl Grant {
    pub(super) fn new(
        (session, _counted): (Arc<Session>, OwnedRwLockReadGuard<()>),
        (lease, lock_duration): (Lease, Duration),
        undecoded: Vec<(TopicIdPartition, Acquired)>,
    ) -> Grant {
        Grant { session, _counted, lease, lock_duration, undecoded, decoded: Vec::new() }
    }

    pub(super) fn count(&self) -> usize {
        self.undecoded.iter().map(|(_, records)| records.left()).fold(0, usize::saturating_add)
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.undecoded.iter().map(|(_, records)| records.size_bytes).sum()
    }

    /// Returns the records that fit, and releases the others.
    pub(super) fn decode(&mut self, room: &mut Room) -> Vec<(Receipt, Delivery)> {
        let mut all = Vec::new();
        for (id, records) in &mut self.undecoded {
            while room.bytes > 0 {
                let next = records.next(true).unwrap_or_else(|failure| {
                    room.failure = Some(failure);
                    None
                });
                let Some(delivery) = next else { break };
                let (record, offset) = (&delivery.record, delivery.record.offset);
                let size_bytes = record.size_bytes() + size_of_val(&record.headers[..]);
                room.bytes = room.bytes.saturating_sub(size_bytes);
                self.decoded.push((*id, offset));
                all.push((
                    Receipt { id: *id, offset, proof: self.lease.proof(*id, offset) },
                    delivery,
                ));
            }
        }
        self.release_undecoded();
        all
    }

    /// Releases all but the first `count` decoded records, and returns the number that is left.
    pub(super) fn truncate(&mut self, count: usize) -> usize {
        let mut released: BTreeMap<TopicIdPartition, Acknowledgements> = BTreeMap::new();
        for (id, offset) in self.decoded.drain(count.min(self.decoded.len())..) {
            released.entry(id).or_default().insert(offset, Acknowledgement::Release);
        }
        self.release(released.iter().map(|(id, all)| (*id, held::batches(all))).collect());
        self.decoded.len()
    }

    /// Leaves the decoded records locked: a worker has them.
    pub(super) fn confirm(mut self) {
        self.decoded.clear();
    }

    fn release_undecoded(&mut self) {
        let unsent = std::mem::take(&mut self.undecoded).into_iter().map(|(id, mut records)| {
            records.release();
            (id, records.take_unsent())
        });
        self.release(unsent.filter(|(_, batches)| !batches.is_empty()).collect());
    }

    fn release(&self, batches: Batches) {
        if !batches.is_empty() {
            self.send(batches, AcknowledgeFlags { is_undelivered: true, ..Default::default() });
        }
    }

    /// If this fails, the session is over, and the leader soon frees the records.
    fn send(&self, batches: Batches, flags: AcknowledgeFlags) {
        drop(self.session.acknowledge(batches, AcknowledgeFlags { lease: self.lease.0, ..flags }));
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        self.release_undecoded();
        self.truncate(0);
        self.send(Batches::new(), AcknowledgeFlags { is_handed_out: true, ..Default::default() });
    }
}
