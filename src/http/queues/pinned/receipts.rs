//! The receipts of the records that a pinned member has handed out.
//!
//! The brokers see one member for all its clients. If a lock ends and the record goes to another
//! client, they would take the first client's acknowledgement for the second's. Receipts tell the two apart.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::rest::error::RestError;
use ottla_types::{Monotonic, NodeId, Offset, PartitionId};

/// Names one delivery of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Receipt {
    pub node: NodeId,
    pub partition: PartitionId,
    pub offset: Offset,
    /// Random, and new with each response.
    pub token: u64,
}

impl Receipt {
    /// Reads a receipt that was sent to the node `here`.
    pub fn read(text: &str, here: NodeId) -> Result<Receipt, RestError> {
        let receipt = Receipt::parse(text).ok_or_else(|| {
            RestError::invalid(
                "this is no receipt: send the 'receipt' of a fetched record unchanged",
            )
        })?;
        if receipt.node != here {
            let message = format!(
                "node {} gave this receipt, and this is node {here}: use the base_uri that came with \
                 the record",
                receipt.node
            );
            return Err(RestError::new(42_101, message));
        }
        Ok(receipt)
    }

    fn parse(text: &str) -> Option<Receipt> {
        let mut parts = text.splitn(4, '-');
        Some(Receipt {
            node: NodeId(parts.next()?.parse().ok()?),
            partition: PartitionId(parts.next()?.parse().ok()?),
            offset: Offset(parts.next()?.parse().ok()?),
            token: u64::from_str_radix(parts.next().filter(|it| it.len() == 16)?, 16).ok()?,
        })
    }

    fn record(&self) -> (PartitionId, Offset) {
        (self.partition, self.offset)
    }
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}-{:016x}", self.node.0, self.partition.0, self.offset.0, self.token)
    }
}

/// The error for a receipt whose record is not held under it.
pub(crate) fn stale() -> RestError {
    let message = "this receipt is not valid for this group and topic: it was used already, or its lock \
                   has ended. A record that was not settled is delivered again, with a new receipt";
    RestError::new(40_904, message)
}

#[derive(Debug)]
struct Holder {
    token: u64,
    user: Arc<str>,
    locked_until: Monotonic,
}

/// The last delivery of each record that is out.
#[derive(Debug, Default)]
pub(super) struct Receipts(BTreeMap<(PartitionId, Offset), Holder>);

impl Receipts {
    /// Notes a delivery. The receipt of an earlier one is stale from now on.
    pub fn add(&mut self, receipt: &Receipt, user: &Arc<str>, locked_until: Monotonic) {
        let holder = Holder { token: receipt.token, user: Arc::clone(user), locked_until };
        self.0.insert(receipt.record(), holder);
    }

    /// Returns the end of the record's lock, if `user` may settle it with this receipt.
    pub fn check(
        &self,
        receipt: &Receipt,
        user: &str,
        now: Monotonic,
    ) -> Result<Monotonic, RestError> {
        let holder = self.holder(receipt).filter(|it| it.locked_until > now).ok_or_else(stale)?;
        if &*holder.user != user {
            let message = "another user has fetched this record, and only that user can settle it";
            return Err(RestError::new(40_301, message));
        }
        Ok(holder.locked_until)
    }

    pub fn renew(&mut self, receipt: &Receipt, locked_until: Monotonic) {
        let holder = self.0.get_mut(&receipt.record()).filter(|it| it.token == receipt.token);
        if let Some(holder) = holder {
            holder.locked_until = locked_until;
        }
    }

    /// Ends a receipt. A released record may have a new one already, which stays.
    pub fn remove(&mut self, receipt: &Receipt) {
        if self.has(receipt) {
            self.0.remove(&receipt.record());
        }
    }

    pub fn remove_expired(&mut self, now: Monotonic) {
        self.0.retain(|_, holder| holder.locked_until > now);
    }

    pub fn has(&self, receipt: &Receipt) -> bool {
        self.holder(receipt).is_some()
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    fn holder(&self, receipt: &Receipt) -> Option<&Holder> {
        self.0.get(&receipt.record()).filter(|holder| holder.token == receipt.token)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const FIRST: Receipt =
        Receipt { node: NodeId(1), partition: PartitionId(2), offset: Offset(30), token: 0xab };

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn receipt_is_read_only_whole_and_on_its_node() {
        assert_eq!(Receipt::read(&FIRST.to_string(), NodeId(1)), Ok(FIRST));
        for (text, code) in [
            ("2-2-30-00000000000000ab", 42_101),
            ("1-2-30-00000000000000a", 422),
            ("1-2-30-00000000000000ab-", 422),
            ("1-2--30-00000000000000ab", 422),
            ("1-2-30", 422),
            ("", 422),
        ] {
            assert_eq!(Receipt::read(text, NodeId(1)).map_err(|it| it.code), Err(code), "{text}");
        }
    }

    #[test]
    fn only_the_last_receipt_settles_and_only_for_its_user_while_its_lock_lasts() {
        let second = Receipt { token: 0xcd, ..FIRST };
        let mut receipts = Receipts::default();
        let check = |receipts: &Receipts, receipt: &Receipt, user: &str, now: u64| {
            receipts.check(receipt, user, at(now)).map_err(|error| error.code)
        };
        receipts.add(&FIRST, &"ada".into(), at(30));
        assert_eq!(check(&receipts, &FIRST, "ada", 29), Ok(at(30)));
        assert_eq!(check(&receipts, &FIRST, "bob", 29), Err(40_301));
        assert_eq!(check(&receipts, &FIRST, "ada", 30), Err(40_904));
        receipts.renew(&FIRST, at(50));
        assert_eq!(check(&receipts, &FIRST, "ada", 30), Ok(at(50)));

        receipts.add(&second, &"ada".into(), at(60));
        assert_eq!(check(&receipts, &FIRST, "ada", 31), Err(40_904));
        receipts.renew(&FIRST, at(99));
        receipts.remove(&FIRST);
        receipts.remove_expired(at(59));
        assert_eq!(check(&receipts, &second, "ada", 59), Ok(at(60)));
        receipts.remove_expired(at(60));
        assert_eq!(receipts.count(), 0);
    }
}
