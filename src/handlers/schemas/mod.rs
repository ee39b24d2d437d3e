//! The schema registry.
//!
//! - `alter_schemas`: changes, which the leader of the registry's topic decides
//! - `guards`: the rights that they need

mod alter_schemas;
mod guards;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use ottla_node::schemas::Decider;

use alter_schemas::AlterSchemas;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let (schemas, replicas) = (Arc::clone(work.schemas), Arc::clone(work.replicas));
    let rows = vec![DispatchRow::new(AlterSchemas {
        decider: Decider::new(schemas, replicas, Arc::clone(&parts.clock)),
        metadata: parts.metadata(),
        auto_create: parts.auto_create(),
    })];
    while_leading(work, rows)
}
