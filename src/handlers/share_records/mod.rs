//! The requests by which members of share groups get records and acknowledge them. Only the leader of a
//! partition answers. Read `share_fetch` first.
//!
//! - `share_acknowledge`: acknowledgements without a fetch; `acknowledgements`: what both APIs do with them
//! - `acknowledge_receipts`: Ottla's own acknowledgements without a session
//! - `member`: checks who sends a request, and tells it of new leaders
//! - `describe_share_partitions`: Ottla's own view of what is in flight
//! - `sleepers`: Ottla's own requests about records that wait for a time
//! - `guards`: the rights that each API needs

mod acknowledge_receipts;
mod acknowledgements;
mod describe_share_partitions;
mod guards;
mod member;
mod share_acknowledge;
mod share_fetch;
mod sleepers;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};

use acknowledge_receipts::AcknowledgeReceipts;
use describe_share_partitions::DescribeSharePartitions;
use share_acknowledge::ShareAcknowledge;
use share_fetch::ShareFetchHandler;
use sleepers::{AlterSleepers, DescribeSleepers};

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let partitions = || Arc::clone(&work.shares.partitions);
    let rows = vec![
        DispatchRow::new(ShareFetchHandler {
            partitions: partitions(),
            metadata: parts.metadata(),
            clock: Arc::clone(&parts.clock),
            max_bytes: parts.config.fetch_max_bytes,
        }),
        DispatchRow::new(ShareAcknowledge { partitions: partitions(), metadata: parts.metadata() }),
        DispatchRow::new(AcknowledgeReceipts {
            partitions: partitions(),
            metadata: parts.metadata(),
        }),
        DispatchRow::new(DescribeSharePartitions { partitions: partitions() }),
        DispatchRow::new(DescribeSleepers { partitions: partitions() }),
        DispatchRow::new(AlterSleepers { partitions: partitions() }),
    ];
    while_leading(work, rows)
}
