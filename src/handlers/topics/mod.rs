//! Requests that create, change, delete and describe topics. Read `metadata` first: every client
//! begins with it. The controller decides about changes; responses come from this broker's image.
//!
//! - `create_topics`, `create_partitions`, `delete_topics`, `describe_topic_partitions`
//! - `elect_leaders`, `alter_partition_reassignments`, `list_partition_reassignments`
//! - `guards`: the rights that each API needs; `mutation_quota`: limits on partitions that are
//!   created and deleted

mod alter_partition_reassignments;
mod create_partitions;
pub(super) mod create_topics;
mod delete_topics;
pub mod describe_topic_partitions;
mod elect_leaders;
pub(super) mod guards;
mod list_partition_reassignments;
pub mod metadata;
mod mutation_quota;

use std::sync::Arc;

use crate::configuration::describe_configs::ConfigView;
use crate::dispatch::DispatchRow;
use crate::parts::{BrokerWork, Parts};
use ottla_node::auto_create::AutoCreate;

use alter_partition_reassignments::AlterPartitionReassignments;
use create_partitions::CreatePartitions;
use create_topics::CreateTopics;
use delete_topics::DeleteTopics;
use describe_topic_partitions::DescribeTopicPartitions;
use elect_leaders::ElectLeaders;
use list_partition_reassignments::ListPartitionReassignments;
use metadata::Metadata;

/// Returns the rows that controllers serve as well as brokers.
pub(super) fn admin_rows(parts: &Parts) -> Vec<DispatchRow> {
    let configs = ConfigView::new(parts.metadata(), parts.live.clone());
    let link = || parts.link();
    let large = &parts.large;
    vec![
        DispatchRow::new(CreateTopics { link: link(), configs }).compressing(large),
        DispatchRow::new(DeleteTopics { link: link(), enabled: parts.config.delete_topics }),
        DispatchRow::new(CreatePartitions { link: link() }),
        DispatchRow::new(ElectLeaders { link: link() }).compressing(large),
        DispatchRow::new(AlterPartitionReassignments { link: link() }),
        DispatchRow::describing(ListPartitionReassignments { metadata: parts.metadata() }, large),
    ]
}

/// Returns the rows that only brokers serve.
pub(super) fn rows(
    parts: &Parts,
    work: &BrokerWork<'_>,
    auto_create: AutoCreate,
) -> Vec<DispatchRow> {
    let large = &parts.large;
    let metadata = Metadata {
        node_id: parts.config.node_id,
        metadata: parts.metadata(),
        replicas: Arc::clone(work.replicas),
        controller: Arc::clone(&parts.controller),
        auto_create,
        lost_brokers: Arc::clone(&parts.lost_brokers),
    };
    vec![
        DispatchRow::describing(metadata, large),
        DispatchRow::describing(DescribeTopicPartitions { metadata: parts.metadata() }, large),
    ]
}
