//! What brokers ask the coordinators of share partitions: InitializeShareGroupState (key 83, version 0),
//! ReadShareGroupState (84, version 0), WriteShareGroupState (85, versions 0-1), DeleteShareGroupState
//! (86, version 0) and ReadShareGroupStateSummary (87, versions 0-1).
//!
//! Deviations:
//!
//! - An initialization that is repeated in its state epoch keeps what was written since.
//! - A write with a higher state epoch than the stored one is fenced too.
//! - Batches that make no sense, too many of them, and an empty group id get INVALID_REQUEST.
//! - Tagged fields from 10000 on carry sleepers. With `page_ids`, a read returns those pages instead.
//!
//! The five APIs differ only in what they say about each partition, so they have one handler.
//!
//! - `handler`: that handler; `apis`: each API's partitions as operations, and their results
//! - `guards`: the right that they need

mod apis;
mod guards;
mod handler;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;
use ottla_protocol::messages::{
    delete_share_group_state::DeleteShareGroupStateRequest,
    initialize_share_group_state::InitializeShareGroupStateRequest,
    read_share_group_state::ReadShareGroupStateRequest,
    read_share_group_state_summary::ReadShareGroupStateSummaryRequest,
    write_share_group_state::WriteShareGroupStateRequest,
};

use handler::row;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let coordinator = &work.shares.coordinator;
    let rows = vec![
        row::<InitializeShareGroupStateRequest>(coordinator),
        row::<ReadShareGroupStateRequest>(coordinator).compressing(&parts.large),
        row::<WriteShareGroupStateRequest>(coordinator),
        row::<DeleteShareGroupStateRequest>(coordinator),
        row::<ReadShareGroupStateSummaryRequest>(coordinator),
    ];
    while_leading(work, after_takeover(coordinator.shards(), rows))
}
