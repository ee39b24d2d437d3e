//! Says what an open transaction does to the readers of committed records.

use std::time::Duration;

use crate::transactions::OpenTransaction;
use ottla_types::TimestampMs;

/// Says what readers of committed records wait for in a partition.
pub fn explain(open: &OpenTransaction, now: TimestampMs) -> String {
    let OpenTransaction { partition, first_offset, producer_id, known } = open;
    let Some((id, described)) = known else {
        return format!(
            "{partition} waits at offset {first_offset} for a transaction of producer {producer_id} that no \
             coordinator knows: unless an ACL hides its transactional id, end it with ottla \
             transactions abort --topic {} --partition {} --start-offset {first_offset}",
            partition.topic, partition.partition
        );
    };
    let open_ms = described.started_at.map_or(0, |at| now.0.saturating_sub(at.0)).max(0);
    let left_ms = i64::from(described.timeout_ms).saturating_sub(open_ms).max(0);
    let end = match described.state.as_str() {
        "PrepareCommit" => "it is being committed".to_owned(),
        "PrepareAbort" => "it is being aborted".to_owned(),
        _ => format!("aborted in {} unless it ends", time(left_ms)),
    };
    let client = described.client.as_ref().map(|client| format!(" ({client})"));
    format!(
        "{partition} waits at offset {first_offset} for transaction `{id}` of producer {producer_id}{}, open for \
         {}; {end}",
        client.unwrap_or_default(),
        time(open_ms)
    )
}

fn time(ms: i64) -> String {
    let time = Duration::from_millis(u64::try_from(ms).unwrap_or(0));
    match time.as_secs() {
        0 => format!("{} ms", time.as_millis()),
        seconds @ 1..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::transactions::TransactionDescription;
    use ottla_types::{NodeId, Offset, ProducerId, ProducerIdAndEpoch, TopicPartition};

    #[test]
    fn open_transaction_is_explained_with_or_without_its_coordinator() {
        let described = TransactionDescription {
            coordinator: NodeId(1),
            producer: ProducerIdAndEpoch::new(1007, 3),
            state: "Ongoing".to_owned(),
            timeout_ms: 60_000,
            started_at: Some(TimestampMs(1_000)),
            partitions: BTreeSet::new(),
            client: Some("app-1 at 10.0.0.3".to_owned()),
        };
        let mut open = OpenTransaction {
            partition: TopicPartition::new("orders", 3),
            first_offset: Offset(4711),
            producer_id: ProducerId(1007),
            known: Some(("billing-2".to_owned(), described)),
        };
        assert_eq!(
            explain(&open, TimestampMs(43_500)),
            "orders-3 waits at offset 4711 for transaction `billing-2` of producer 1007 (app-1 at 10.0.0.3), open \
             for 42 s; \
             aborted in 17 s unless it ends"
        );
        open.known = None;
        let says = explain(&open, TimestampMs(43_500));
        assert!(says.ends_with("--topic orders --partition 3 --start-offset 4711"), "{says}");
    }
}
