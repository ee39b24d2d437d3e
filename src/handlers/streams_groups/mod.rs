//! Requests about streams groups (KIP-1071) that go to the group's coordinator.
//! `coordinator::group::streams` decides about the groups; nothing here does. While `streams.version`
//! is 0, or `group.coordinator.rebalance.protocols` lacks `streams`, all are answered with
//! UNSUPPORTED_VERSION.
//!
//! - `streams_group_heartbeat`, `streams_group_describe`, `streams_group_topology_description_update`
//! - `internal_topics`: creates the repartition and changelog topics of a group
//! - `changelog_ends`: measures changelogs for warm-up tasks
//! - `level`: stores `streams.version`; `switches`: whether streams groups are served
//! - `guards`: the rights that each API needs

mod changelog_ends;
mod guards;
mod internal_topics;
mod level;
mod streams_group_describe;
mod streams_group_heartbeat;
mod streams_group_topology_description_update;
mod switches;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use crate::takeover_wait::after_takeover;

use changelog_ends::Changelogs;
use internal_topics::InternalTopics;
use level::StreamsLevel;
use streams_group_describe::StreamsGroupDescribe;
use streams_group_heartbeat::StreamsGroupHeartbeat;
use streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdate;
use switches::Switches;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let groups = || Arc::clone(work.groups);
    let switches = || Switches { config: Arc::clone(&parts.config), metadata: parts.metadata() };
    let internal_topics =
        Arc::new(InternalTopics::new(parts.link(), parts.metadata(), Arc::clone(&parts.limits)));
    let heartbeat = StreamsGroupHeartbeat {
        groups: groups(),
        switches: switches(),
        level: StreamsLevel::new(parts.link(), parts.metadata()),
        internal_topics: Arc::clone(&internal_topics),
        changelogs: Changelogs {
            groups: groups(),
            replicas: Arc::clone(work.replicas),
            state: Arc::clone(&work.shares.state),
            tasks: parking_lot::Mutex::default(),
        },
    };
    let describe = StreamsGroupDescribe { groups: groups(), switches: switches(), internal_topics };
    let update = StreamsGroupTopologyDescriptionUpdate { groups: groups(), switches: switches() };
    let rows = vec![
        // The partitions by endpoint grow with the whole group.
        DispatchRow::new(heartbeat).compressing(&parts.large),
        DispatchRow::describing(describe, &parts.large),
        DispatchRow::new(update),
    ];
    while_leading(work, after_takeover(work.groups.shards(), rows))
}
