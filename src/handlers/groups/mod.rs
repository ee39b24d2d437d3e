//! Requests from group members, and requests for committed offsets. Read `find_coordinator` first:
//! every group has one broker that answers for it. `coordinator::group` decides about groups;
//! nothing here does.
//!
//! - classic groups: `join_group`, `sync_group`, `heartbeat`, `leave_group`, `describe_groups`
//! - consumer groups (KIP-848): `consumer_group_heartbeat`, `consumer_group_describe`;
//!   `consumer_protocol`: whether they are served
//! - all kinds, share and streams groups too: `list_groups`, `delete_groups`
//! - offsets: `offset_commit`, `offset_fetch`, `offset_delete`
//! - `guards`, `offset_fetch_guard`: the rights that each API needs
//! - `lookup`: the caller and the topics of a request

mod consumer_group_describe;
mod consumer_group_heartbeat;
mod consumer_protocol;
mod delete_groups;
mod describe_groups;
mod find_coordinator;
mod guards;
mod heartbeat;
mod join_group;
mod leave_group;
mod list_groups;
pub(super) mod lookup;
pub(super) mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_fetch_guard;
mod sync_group;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;
use ottla_node::auto_create::AutoCreate;

use consumer_group_describe::ConsumerGroupDescribe;
use consumer_group_heartbeat::ConsumerGroupHeartbeat;
use consumer_protocol::ConsumerProtocol;
use delete_groups::DeleteGroups;
use describe_groups::DescribeGroups;
use find_coordinator::FindCoordinator;
use heartbeat::Heartbeat;
use join_group::JoinGroup;
use leave_group::LeaveGroup;
use list_groups::ListGroups;
use offset_commit::OffsetCommit;
use offset_delete::OffsetDelete;
use offset_fetch::OffsetFetch;
use sync_group::SyncGroup;

/// Returns the rows that only brokers serve.
pub(super) fn rows(
    parts: &Parts,
    work: &BrokerWork<'_>,
    auto_create: AutoCreate,
) -> Vec<DispatchRow> {
    let metadata = || parts.metadata();
    let groups = || Arc::clone(work.groups);
    let large = &parts.large;
    let protocol = ConsumerProtocol {
        is_configured: parts.config.groups.has_consumer_protocol,
        metadata: metadata(),
    };
    let of_coordinator = vec![
        DispatchRow::new(JoinGroup { groups: groups() }).compressing(large),
        DispatchRow::new(SyncGroup { groups: groups() }).compressing(large),
        DispatchRow::new(Heartbeat { groups: groups() }),
        DispatchRow::new(LeaveGroup { groups: groups() }),
        DispatchRow::new(OffsetCommit { groups: groups(), metadata: metadata() }),
        DispatchRow::describing(OffsetFetch { groups: groups(), metadata: metadata() }, large),
        DispatchRow::new(OffsetDelete { groups: groups(), metadata: metadata() }),
        DispatchRow::describing(ListGroups { groups: groups() }, large),
        DispatchRow::describing(DescribeGroups { groups: groups() }, large),
        DispatchRow::new(DeleteGroups { groups: groups() }),
        DispatchRow::new(ConsumerGroupHeartbeat { groups: groups(), protocol: protocol.clone() }),
        DispatchRow::describing(ConsumerGroupDescribe { groups: groups(), protocol }, large),
    ];
    let of_coordinator = after_takeover(work.groups.shards(), of_coordinator);
    let mut rows = while_leading(work, of_coordinator);
    // Every broker answers this one.
    let find_coordinator = FindCoordinator {
        metadata: metadata(),
        replicas: Arc::clone(work.replicas),
        groups: groups(),
        transactions: Arc::clone(&work.transaction_services.transactions),
        auto_create,
    };
    rows.push(DispatchRow::new(find_coordinator).compressing(large));
    rows
}
