//! Producers that are about to write their first records of a transaction. Before that the
//! partition's leader asks the transaction's coordinator whether the partition is part of it. The
//! answer is true only until a marker is written here that may end that very transaction: records
//! behind it would stay open for ever (KIP-890). Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_types::{Monotonic, ProducerEpoch, ProducerId};

/// A guard that nobody has asked for since then belongs to a request that was given up. The wall clock does not count:
/// a step of it would end the guard of a waiting request, whose client takes the refusal as fatal.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(600);

/// Allows the first append of one transaction, until a marker is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationGuard {
    issuer: u64,
    number: u64,
}

#[derive(Debug)]
struct Verifying {
    epoch: ProducerEpoch,
    guard: VerificationGuard,
    since: Monotonic,
}

/// The guards of one log.
#[derive(Debug)]
pub(crate) struct Verifications {
    /// Differs from that of every other log in the process.
    issuer: u64,
    producers: BTreeMap<ProducerId, Verifying>,
    last: u64,
}

impl Verifications {
    pub fn new(issuer: u64) -> Self {
        Self { issuer, producers: BTreeMap::new(), last: 0 }
    }

    /// False for a guard of the log that the partition had before it was moved or reassigned.
    pub fn has_issued(&self, guard: VerificationGuard) -> bool {
        guard.issuer == self.issuer
    }

    /// Returns the guard of a producer, which all its requests share. A late request with an older
    /// epoch gets one that does not hold.
    pub fn begin(
        &mut self,
        producer: ProducerId,
        epoch: ProducerEpoch,
        now: Monotonic,
    ) -> VerificationGuard {
        if let Some(known) = self.producers.get_mut(&producer).filter(|known| known.epoch == epoch)
        {
            known.since = now;
            return known.guard;
        }
        self.last += 1;
        let guard = VerificationGuard { issuer: self.issuer, number: self.last };
        if self.producers.get(&producer).is_none_or(|known| known.epoch < epoch) {
            self.producers.insert(producer, Verifying { epoch, guard, since: now });
        }
        guard
    }

    /// True if no marker of the producer was written since the guard was given out.
    pub fn holds(
        &self,
        producer: ProducerId,
        epoch: ProducerEpoch,
        guard: Option<VerificationGuard>,
    ) -> bool {
        let known = self.producers.get(&producer);
        known.is_some_and(|known| known.epoch == epoch && Some(known.guard) == guard)
    }

    /// Notes that a marker was written: it ends the guard for a transaction that it may have ended.
    /// If each transaction has an epoch of its own (`raises_epoch`), the marker has that of the next
    /// one. Its producer may have asked for a guard already, and waited for this very marker.
    pub fn note_marker(&mut self, producer: ProducerId, epoch: ProducerEpoch, raises_epoch: bool) {
        let is_for_next = |known: &Verifying| raises_epoch && known.epoch >= epoch;
        if !self.producers.get(&producer).is_some_and(is_for_next) {
            self.end(producer);
        }
    }

    /// Ends the guard of a producer: its transaction is open here.
    pub fn end(&mut self, producer: ProducerId) {
        self.producers.remove(&producer);
    }

    /// Ends the guards that nobody has used for long.
    pub fn expire(&mut self, now: Monotonic) {
        self.producers.retain(|_, known| now.since(known.since) < FORGOTTEN_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verification_guard_holds_for_one_epoch_until_a_marker_is_written() {
        let (producer, epoch, now) = (ProducerId(7), ProducerEpoch(3), Monotonic::default());
        let mut verifications = Verifications::new(0);
        assert!(!verifications.holds(producer, epoch, None));
        let guard = verifications.begin(producer, epoch, now);
        assert_eq!(verifications.begin(producer, epoch, now), guard, "for both of two requests");
        assert!(verifications.holds(producer, epoch, Some(guard)));
        assert!(!verifications.holds(producer, ProducerEpoch(4), Some(guard)));
        assert!(!verifications.holds(producer, epoch, None));
        let late = verifications.begin(producer, ProducerEpoch(2), now);
        assert!(!verifications.holds(producer, ProducerEpoch(2), Some(late)));
        assert!(verifications.holds(producer, epoch, Some(guard)), "the later epoch keeps its own");
        verifications.note_marker(producer, epoch, true);
        assert!(
            verifications.holds(producer, epoch, Some(guard)),
            "it ended the transaction before"
        );
        verifications.note_marker(producer, epoch, false);
        assert!(!verifications.holds(producer, epoch, Some(guard)), "its transaction may be over");
        let next = verifications.begin(producer, epoch, now);
        assert_ne!(next, guard);
        verifications.note_marker(producer, ProducerEpoch(4), true);
        assert!(!verifications.holds(producer, epoch, Some(next)), "its transaction is over");
        let next = verifications.begin(producer, epoch, now);
        let after = |millis| now.plus(Duration::from_millis(millis));
        verifications.expire(after(599_999));
        assert!(verifications.holds(producer, epoch, Some(next)));
        assert_eq!(verifications.begin(producer, epoch, after(599_999)), next);
        verifications.expire(after(1_199_998));
        assert!(verifications.holds(producer, epoch, Some(next)), "the second request waits");
        verifications.expire(after(1_199_999));
        assert!(!verifications.holds(producer, epoch, Some(next)));
    }
}
