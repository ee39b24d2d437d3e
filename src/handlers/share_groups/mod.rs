//! Requests about share groups (KIP-932) that go to the group's coordinator.
//! `coordinator::group::share` decides about the groups; nothing here does. While `share.version` is
//! 0, all are answered with UNSUPPORTED_VERSION.
//!
//! - members: `share_group_heartbeat`, `share_group_describe`
//! - offsets: `describe_share_group_offsets`, `alter_share_group_offsets`,
//!   `delete_share_group_offsets`
//! - `guards`: the rights that each API needs

mod alter_share_group_offsets;
mod delete_share_group_offsets;
mod describe_share_group_offsets;
mod guards;
mod share_group_describe;
mod share_group_heartbeat;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;

use alter_share_group_offsets::AlterShareGroupOffsets;
use delete_share_group_offsets::DeleteShareGroupOffsets;
use describe_share_group_offsets::DescribeShareGroupOffsets;
use share_group_describe::ShareGroupDescribe;
use share_group_heartbeat::ShareGroupHeartbeat;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let metadata = || parts.metadata();
    let groups = || Arc::clone(work.groups);
    let large = &parts.large;
    let describe_offsets = DescribeShareGroupOffsets {
        groups: groups(),
        metadata: metadata(),
        state: Arc::clone(&work.shares.state),
        replicas: Arc::clone(work.replicas),
    };
    let alter_offsets = AlterShareGroupOffsets {
        groups: groups(),
        metadata: metadata(),
        state: Arc::clone(&work.shares.state),
    };
    let rows = vec![
        DispatchRow::new(ShareGroupHeartbeat { groups: groups(), metadata: metadata() }),
        DispatchRow::describing(
            ShareGroupDescribe { groups: groups(), metadata: metadata() },
            large,
        ),
        DispatchRow::describing(describe_offsets, large),
        DispatchRow::new(alter_offsets).compressing(large),
        DispatchRow::new(DeleteShareGroupOffsets { groups: groups(), metadata: metadata() })
            .compressing(large),
    ];
    while_leading(work, after_takeover(work.groups.shards(), rows))
}
