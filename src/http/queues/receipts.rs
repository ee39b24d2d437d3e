//! The text of receipts, and how any node settles them. A node knows nothing about the receipts that it gave: only
//! the leader of a record can tell whether one is valid.
//!
//! The text is `TOPIC ID.PARTITION.OFFSET.PROOF.CHECKSUM`. The checksum only tells a garbled one from a stale one.

use crate::rest::error::RestError;
use ottla_client::shares::consumer::Acknowledgement;
use ottla_client::shares::receipts::Receipt;
use ottla_client::{ClientFailure, Cluster};
use ottla_types::ids::{uuid_from_base64, uuid_to_base64};
use ottla_types::{ErrorCode, Offset, PartitionId, TopicId, TopicIdPartition, TopicName};

pub(super) fn text(Receipt { id, offset, proof }: &Receipt) -> String {
    let (topic_id, proof) = (uuid_to_base64(id.topic_id.0), uuid_to_base64(*proof));
    let body = format!("{topic_id}.{}.{}.{proof}", id.partition.0, offset.0);
    format!("{body}.{}", checksum(&body))
}

pub(super) fn parse(text: &str) -> Option<Receipt> {
    let (body, _) = text.rsplit_once('.').filter(|(body, sum)| checksum(body) == *sum)?;
    let mut parts = body.splitn(4, '.');
    let topic_id = TopicId(uuid_from_base64(parts.next()?).ok()?);
    let id = TopicIdPartition { topic_id, partition: PartitionId(parts.next()?.parse().ok()?) };
    let offset = Offset(parts.next()?.parse().ok()?);
    Some(Receipt { id, offset, proof: uuid_from_base64(parts.next()?).ok()? })
}

fn checksum(body: &str) -> String {
    format!("{:08x}", crc32c::crc32c(body.as_bytes()))
}

/// Returns the outcome of each receipt. `cluster` is the user's client.
pub(super) async fn settle(
    cluster: &Cluster,
    (group, topic): (&str, &str),
    receipts: &[Receipt],
    acknowledgement: Acknowledgement,
) -> Vec<Result<(), RestError>> {
    let topic = TopicName::new(topic);
    let outcomes = cluster.acknowledge_receipts((group, &topic), receipts, acknowledgement).await;
    outcomes.into_iter().map(|outcome| outcome.map_err(error)).collect()
}

fn error(failure: ClientFailure) -> RestError {
    match failure {
        ClientFailure::Refused { code: ErrorCode::InvalidRecordState, message: Some(reason) } => {
            let message = format!(
                "this receipt is not valid: {reason}. A record that was not settled is delivered again, with a new receipt"
            );
            RestError::new(40_904, message)
        }
        failure => failure.into(),
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn receipt_is_read_only_whole_and_unchanged() {
        let id =
            TopicIdPartition { topic_id: TopicId(Uuid::from_u128(7)), partition: PartitionId(2) };
        let receipt = Receipt { id, offset: Offset(30), proof: Uuid::max() };
        let text = text(&receipt);
        assert_eq!(parse(&text), Some(receipt));
        for at in 0..text.len() {
            let other = if &text[at..=at] == "1" { "2" } else { "1" };
            assert_eq!(parse(&[&text[..at], other, &text[at + 1..]].concat()), None, "{at}");
            assert_eq!(parse(&text[..at]), None, "{at}");
        }
    }
}
