//! What the leaders of tiered partitions ask their coordinators.
//!
//! - `remote_log_metadata`: the handler
//! - `guards`: the right that it needs

mod guards;
mod remote_log_metadata;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;

use remote_log_metadata::RemoteLogMetadata;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let coordinator = &work.remote.coordinator;
    let handler = RemoteLogMetadata { coordinator: Arc::clone(coordinator) };
    let rows = vec![DispatchRow::new(handler).compressing(&parts.large)];
    while_leading(work, after_takeover(coordinator.shards(), rows))
}
