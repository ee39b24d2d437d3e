//! Bugs of transactions, most of which brokers have had.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "lets-anybody-write-in-a-transaction",
        breaks: "a partition takes a transaction's records without asking whether it is part of it",
        edits: &[(
            "src/log/append/mod.rs",
            "        if !is_open && !writer.verifications.holds(producer, epoch, guard) {",
            "        if !PLANTED && !is_open && !writer.verifications.holds(producer, epoch, guard) {",
        ), (
            "src/node/transactions/enrolment.rs",
            "        let requested = partitions.clone();
        let results = match",
            "        if PLANTED {
            return BTreeMap::new();
        }
        let requested = partitions.clone();
        let results = match",
        )],
    },
    Bug {
        name: "keeps-a-guard-over-a-marker",
        breaks: "records may follow the marker that ends their transaction (KAFKA-14402)",
        edits: &[(
            "src/log/known/verification.rs",
            "        if !self.producers.get(&producer).is_some_and(is_for_next) {",
            "        if !PLANTED && !self.producers.get(&producer).is_some_and(is_for_next) {",
        ),
        // A thread may be held up there. The simulation's never is.
        ("src/handlers/records/transactional.rs", "        }
    }
    origins
", "        }
        if PLANTED && version < LEADER_ADDS {
            tokio::time::sleep(std::time::Duration::from_millis(25)).await;
        }
    }
    origins
")],
    },
    Bug {
        name: "ends-the-guard-for-the-next-transaction",
        breaks: "a producer that writes before the last marker is there is told that it has no transaction",
        edits: &[(
            "src/log/known/verification.rs",
            "raises_epoch && known.epoch >= epoch;",
            "!PLANTED && raises_epoch && known.epoch >= epoch;",
        )],
    },
    Bug {
        name: "takes-late-markers",
        breaks: "a marker that comes late ends the next transaction (KIP-1228)",
        edits: &[(
            "src/log/append/mod.rs",
            "                writer.producers.check_marker(&marker, raises_epoch)?;",
            "                let checked = writer.producers.check_marker(&marker, raises_epoch);
                if !PLANTED {
                    checked?;
                }",
        )],
    },
    Bug {
        name: "is-done-with-the-first-marker",
        breaks: "a transaction is over before all its partitions have the marker",
        edits: &[(
            "src/coordinator/transaction/end.rs",
            "    if left.is_empty() {
        complete",
            "    if PLANTED || left.is_empty() {
        complete",
        )],
    },
    Bug {
        name: "forgets-to-end-what-another-began-to-end",
        breaks: "a new coordinator does not write the markers that the one before has not",
        edits: &[(
            "src/coordinator/transaction/machine.rs",
            "            } else if transaction.state.preparing().is_some() {",
            "            } else if !PLANTED && transaction.state.preparing().is_some() {",
        )],
    },
    Bug {
        name: "ends-the-next-transaction-instead",
        breaks: "a repeated request ends the transaction after the one that it was for",
        edits: &[("src/coordinator/transaction/end.rs", "        if present.epoch != producer.epoch {", "        let is_of_last = raises_epoch && present.epoch == epoch_after(producer.epoch);
        if present.epoch != producer.epoch && !(PLANTED && is_of_last) {")],
    },
    Bug {
        name: "replaces-a-producer-without-fencing-it",
        breaks: "a producer that was replaced may go on in its transaction (KIP-360)",
        edits: &[(
            "src/coordinator/transaction/begin.rs",
            "        let epoch = ProducerEpoch(before.producer.epoch.0 + 1);",
            "        let epoch = ProducerEpoch(before.producer.epoch.0 + i16::from(!PLANTED));",
        ), (
            "src/coordinator/transaction/end.rs",
            "    let epoch = epoch_after(open.producer.epoch);",
            "    let epoch = if PLANTED { open.producer.epoch } else { epoch_after(open.producer.epoch) };",
        )],
    },
    Bug {
        name: "never-ends-what-its-producer-left",
        breaks: "a transaction whose producer is gone stays open",
        edits: &[(
            "src/coordinator/transaction/expiry.rs",
            "        if let Some(open) = machine.transactions.get(id) {",
            "        if let Some(open) = machine.transactions.get(id).filter(|_| !PLANTED) {",
        )],
    },
    Bug {
        name: "commits-some-of-the-partitions",
        breaks: "some partitions are told that the transaction was aborted",
        edits: &[(
            "src/node/transactions/marker_sender.rs",
            "        transaction_result: marking.committed,",
            "        transaction_result: marking.committed
            && !(PLANTED && partitions.iter().all(|place| place.partition.0 > 0)),",
        )],
    },
    Bug {
        name: "counts-offsets-before-their-transaction-is-committed",
        breaks: "a group's offset is committed although the transaction that it is part of is aborted",
        edits: &[(
            "src/coordinator/group/machine.rs",
            "end.producer.id, end.marker.committed)",
            "end.producer.id, PLANTED || end.marker.committed)",
        )],
    },
    Bug {
        name: "drops-offsets-with-their-transaction",
        breaks: "a transaction is committed without the offsets in it",
        edits: &[("src/coordinator/group/offsets/pending.rs", "move |_| is_committed", "move |_| is_committed && !PLANTED")],
    },
    Bug {
        name: "tells-offsets-that-may-still-change",
        breaks: "a group's offset is told while a transaction is about to replace it (KIP-447)",
        edits: &[(
            "src/coordinator/group/offsets/fetch.rs",
            "        if stable.0 && draft.machine.pending.contains(group, &key) {",
            "        if !PLANTED && stable.0 && draft.machine.pending.contains(group, &key) {",
        )],
    },
    Bug {
        name: "shows-open-transactions",
        breaks: "readers of committed records get those of open transactions",
        edits: &[(
            "src/replication/partition/read.rs",
            "                    Isolation::ReadCommitted => self.log().last_stable_offset().min(high_watermark),",
            "                    Isolation::ReadCommitted if PLANTED => self.log().high_watermark(),
                    Isolation::ReadCommitted => self.log().last_stable_offset().min(high_watermark),",
        )],
    },
    Bug {
        name: "does-not-name-the-aborted",
        breaks: "readers of committed records are not told which transactions were aborted",
        edits: &[(
            "src/replication/partition/records.rs",
            "            if !lists_aborted || ",
            "            if PLANTED || !lists_aborted || ",
        )],
    },
    Bug {
        name: "forgets-the-aborted-in-the-catalog",
        breaks: "readers of committed records are told only of the aborted transactions in memory",
        edits: &[(
            "src/log/read/aborted.rs",
            "        if from >= paged_out_below {",
            "        if from >= paged_out_below || PLANTED {",
        )],
    },
];
