//! Transactions: what clients, leaders and tools ask their coordinator, and what a coordinator asks
//! the leaders.
//!
//! - from producers, in order: `init_producer_id`, `add_partitions_to_txn`, `add_offsets_to_txn`,
//!   `txn_offset_commit`, `end_txn`
//! - from tools: `list_transactions`, `describe_transactions`
//! - to leaders: `write_txn_markers`, `describe_producers`
//! - `guards`: the rights that each API needs
//! - `client`: the client's name; `fencing`: the error for a fenced producer, by version

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod client;
mod describe_producers;
mod describe_transactions;
mod end_txn;
mod fencing;
mod guards;
mod init_producer_id;
mod list_transactions;
mod txn_offset_commit;
mod write_txn_markers;

use std::sync::Arc;

use tokio::task::JoinSet;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;
use ottla_node::producer_ids::ProducerIds;

use add_offsets_to_txn::AddOffsetsToTxn;
use add_partitions_to_txn::AddPartitionsToTxn;
use describe_producers::DescribeProducers;
use describe_transactions::DescribeTransactions;
use end_txn::EndTxn;
use init_producer_id::InitProducerId;
use list_transactions::ListTransactions;
use txn_offset_commit::TxnOffsetCommit;
use write_txn_markers::WriteTxnMarkers;

/// Returns the rows that only brokers serve.
pub(super) fn rows(
    parts: &Parts,
    work: &BrokerWork<'_>,
    tasks: &mut JoinSet<()>,
) -> Vec<DispatchRow> {
    let metadata = || parts.metadata();
    let transactions = || Arc::clone(&work.transaction_services.transactions);
    let producer_ids = Arc::new(ProducerIds::new(parts.link(), metadata()));
    let producer_ids = || Arc::clone(&producer_ids);
    tasks.spawn(producer_ids().prefetch(Arc::clone(work.lifecycle)));
    let large = &parts.large;
    let of_coordinator = vec![
        DispatchRow::new(InitProducerId {
            producer_ids: producer_ids(),
            transactions: transactions(),
        }),
        DispatchRow::new(AddPartitionsToTxn { transactions: transactions(), metadata: metadata() }),
        DispatchRow::new(AddOffsetsToTxn {
            transactions: transactions(),
            groups: Arc::clone(work.groups),
            auto_create: parts.auto_create(),
        }),
        DispatchRow::new(EndTxn { transactions: transactions(), producer_ids: producer_ids() }),
        DispatchRow::describing(ListTransactions { transactions: transactions() }, large),
        DispatchRow::describing(DescribeTransactions { transactions: transactions() }, large),
    ];
    let of_groups_coordinator = vec![DispatchRow::new(TxnOffsetCommit {
        groups: Arc::clone(work.groups),
        replicas: Arc::clone(&work.transaction_services.markers.replicas),
        metadata: metadata(),
        enrolment: Arc::clone(&work.transaction_services.enrolment),
    })];
    let mut rows = vec![
        DispatchRow::describing(DescribeProducers { replicas: Arc::clone(work.replicas) }, large),
        DispatchRow::new(WriteTxnMarkers { markers: work.transaction_services.markers.clone() }),
    ];
    rows.extend(after_takeover(work.transaction_services.transactions.shards(), of_coordinator));
    rows.extend(after_takeover(work.groups.shards(), of_groups_coordinator));
    while_leading(work, rows)
}
