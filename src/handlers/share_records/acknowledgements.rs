//! Acknowledgements, as ShareFetch and ShareAcknowledge carry them. They are applied in phase one, all of a
//! partition or none, and confirmed once the share coordinator has committed them.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_metadata::share_settings::ShareSettings;
use ottla_protocol::messages::share_acknowledge::AcknowledgementBatch;
use ottla_shares::in_flight::{AcknowledgeType, Acknowledgement, ShareError};
use ottla_shares::partitions::key_of;
use ottla_shares::session::ShareSession;
use ottla_shares::{SharePartitions, Stored};
use ottla_types::{ErrorCode, Offset, TopicIdPartition};

/// The longest wait for the coordinator. It outlasts a failover, and ends before a client's patience.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// The acknowledgements of one request.
pub(super) struct Acknowledging<'a> {
    pub partitions: &'a SharePartitions,
    pub session: &'a ShareSession,
    /// The session's member, or one of its leases.
    pub holder: &'a str,
    pub settings: &'a ShareSettings,
    /// True if the request says that it renews locks.
    pub may_renew: bool,
    /// True if the request says that the records which it releases have reached no worker.
    pub is_undelivered: bool,
}

/// Acknowledgements that are applied or refused, but not stored yet. None stands for an empty list.
pub(super) struct Unconfirmed(BTreeMap<TopicIdPartition, Result<Option<Stored>, ShareError>>);

impl Acknowledging<'_> {
    pub fn apply<'b>(
        &self,
        requested: impl Iterator<Item = (TopicIdPartition, &'b [AcknowledgementBatch])>,
        check_access: impl Fn(TopicIdPartition) -> Result<(), ErrorCode>,
    ) -> Unconfirmed {
        // A partition that is named twice has one result.
        let mut by_partition: BTreeMap<TopicIdPartition, Vec<_>> = BTreeMap::new();
        requested.for_each(|(id, batches)| by_partition.entry(id).or_default().extend(batches));
        let results = by_partition.into_iter().map(|(id, batches)| match check_access(id) {
            Ok(()) => (id, self.apply_to(id, &batches)),
            Err(code) => (id, Err(code.into())),
        });
        Unconfirmed(results.collect())
    }

    fn apply_to(
        &self,
        id: TopicIdPartition,
        batches: &[&AcknowledgementBatch],
    ) -> Result<Option<Stored>, ShareError> {
        let mut acknowledgements = parse(batches, self.may_renew)
            .map_err(|message| ShareError::new(ErrorCode::InvalidRequest, message))?;
        if acknowledgements.is_empty() {
            return Ok(None);
        }
        for acknowledgement in &mut acknowledgements {
            if self.is_undelivered && acknowledgement.kind == AcknowledgeType::Release {
                acknowledgement.kind = AcknowledgeType::Undelivered;
            }
        }
        let key = key_of(&self.session.group, id);
        self.partitions.acknowledge(&key, self.holder, &acknowledgements, self.settings).map(Some)
    }
}

impl Unconfirmed {
    /// Waits until all are stored, and returns the error of each partition.
    pub async fn confirmed(self) -> BTreeMap<TopicIdPartition, Option<ShareError>> {
        let results =
            self.0.into_iter().map(|(id, applied)| async move { (id, confirmed(applied).await) });
        futures::future::join_all(results).await.into_iter().collect()
    }
}

/// Waits until what was applied is stored, and returns its error.
pub(super) async fn confirmed(applied: Result<Option<Stored>, ShareError>) -> Option<ShareError> {
    let stored = match applied {
        Ok(stored) => tokio::time::timeout(STORE_TIMEOUT, stored?).await,
        Err(error) => return Some(error),
    };
    match stored {
        Ok(Ok(result)) => result.err(),
        // The share partition was closed while it wrote.
        Ok(Err(_)) => Some(ErrorCode::NotLeaderOrFollower.into()),
        Err(_) => Some(ShareError::new(
            ErrorCode::CoordinatorNotAvailable,
            "The share coordinator has not stored the acknowledgements yet. They may still take effect, or \
             the records are delivered again.",
        )),
    }
}

/// The most ranges of one partition. No window has as many records.
const MAX_RANGES: usize = 100_000;

/// Turns the batches of one partition into ranges of one type each.
fn parse(
    batches: &[&AcknowledgementBatch],
    may_renew: bool,
) -> Result<Vec<Acknowledgement>, String> {
    let mut parsed: Vec<Acknowledgement> = Vec::new();
    for AcknowledgementBatch { first_offset, last_offset, acknowledge_types } in batches {
        let (first, last) = (*first_offset, *last_offset);
        let invalid = |fault: &str| format!("The acknowledgement of {first} to {last} {fault}.");
        if first < 0 || last < first || last == i64::MAX {
            return Err(invalid("names no offsets"));
        }
        if parsed.last().is_some_and(|before| before.offsets.end.0 > first) {
            return Err(invalid("does not begin behind the one before it"));
        }
        let records = last - first + 1;
        let each = match acknowledge_types.len() {
            1 => records,
            count if i64::try_from(count) == Ok(records) => 1,
            _ => return Err(invalid("needs one type, or one for each offset")),
        };
        let mut at = Offset(first);
        for code in acknowledge_types {
            let kind = AcknowledgeType::from_code(*code)
                .ok_or_else(|| invalid(&format!("has the unknown type {code}")))?;
            if kind == AcknowledgeType::Renew && !may_renew {
                return Err(invalid("renews locks in a request without IsRenewAck"));
            }
            let end = at.plus(each);
            match parsed.last_mut().filter(|it| (it.offsets.end, it.kind) == (at, kind)) {
                Some(before) => before.offsets.end = end,
                None => parsed.push(Acknowledgement { offsets: at..end, kind }),
            }
            if parsed.len() > MAX_RANGES {
                return Err(invalid("names more records than a member can hold"));
            }
            at = end;
        }
    }
    Ok(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// First offset, last offset, types.
    type Batches<'a> = &'a [(i64, i64, &'a [i8])];

    fn parsed(batches: Batches<'_>) -> Result<Vec<(i64, i64, i8)>, String> {
        let batches: Vec<AcknowledgementBatch> = batches
            .iter()
            .map(|&(first_offset, last_offset, types)| AcknowledgementBatch {
                first_offset,
                last_offset,
                acknowledge_types: types.to_vec(),
            })
            .collect();
        let parsed = parse(&batches.iter().collect::<Vec<_>>(), false)?;
        Ok(parsed.iter().map(|it| (it.offsets.start.0, it.offsets.end.0, it.kind as i8)).collect())
    }

    #[test]
    fn acknowledgement_batches_become_ranges_of_one_type() {
        let batches: Batches<'_> = &[(0, 4, &[1]), (5, 8, &[1, 2, 2, 0]), (20, 20, &[0])];
        assert_eq!(parsed(batches), Ok(vec![(0, 6, 1), (6, 8, 2), (8, 9, 0), (20, 21, 0)]));
    }

    #[test]
    fn malformed_acknowledgement_batches_are_refused_with_a_sentence() {
        let cases: [(Batches<'_>, &str); 8] = [
            (&[(5, 4, &[1])], "names no offsets"),
            (&[(i64::MIN, 4, &[1])], "names no offsets"),
            (&[(0, i64::MAX, &[1])], "names no offsets"),
            (&[(0, 4, &[1]), (4, 5, &[1])], "does not begin behind"),
            (&[(0, 4, &[])], "needs one type"),
            (&[(0, 4, &[1, 1])], "needs one type"),
            (&[(0, 0, &[5])], "unknown type 5"),
            (&[(0, 0, &[4])], "without IsRenewAck"),
        ];
        for (batches, fault) in cases {
            let result = parsed(batches);
            assert!(result.as_ref().is_err_and(|it| it.contains(fault)), "{batches:?}: {result:?}");
        }
    }
}
