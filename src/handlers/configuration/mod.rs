//! Requests that read and change configurations while the cluster runs. Read `config_changes`
//! first: both ways of changing configurations share it. A broker checks its own keys; the
//! controller checks the rest.
//!
//! - `alter_configs`, `incremental_alter_configs`: changes; `update_features`: feature levels
//! - `describe_configs`, `list_config_resources`: what is set
//! - `guards`: the rights that each API needs

mod alter_configs;
mod config_changes;
pub mod describe_configs;
mod guards;
mod incremental_alter_configs;
pub mod list_config_resources;
mod update_features;

use std::sync::Arc;

use crate::cluster::describe_cluster::EndpointType;
use crate::dispatch::DispatchRow;
use crate::parts::Parts;

use alter_configs::AlterConfigs;
use config_changes::ConfigChanges;
use describe_configs::{ConfigView, DescribeConfigs};
use incremental_alter_configs::IncrementalAlterConfigs;
use list_config_resources::ListConfigResources;
use update_features::UpdateFeatures;

/// Returns the rows that controllers serve as well as brokers.
pub(super) fn admin_rows(parts: &Parts, endpoint_type: EndpointType) -> Vec<DispatchRow> {
    let configs = ConfigView::new(parts.metadata(), parts.live.clone());
    let loggers = || Arc::clone(&parts.loggers);
    let large = &parts.large;
    let changes = Arc::new(ConfigChanges {
        link: parts.link(),
        live: parts.live.clone(),
        metadata: parts.metadata(),
        loggers: loggers(),
        cordons: parts.cordons.clone(),
        names_others: endpoint_type == EndpointType::Controller,
    });
    vec![
        DispatchRow::new(UpdateFeatures { link: parts.link() }),
        DispatchRow::describing(DescribeConfigs { configs, loggers: loggers() }, large),
        DispatchRow::new(AlterConfigs { changes: Arc::clone(&changes) }),
        DispatchRow::new(IncrementalAlterConfigs { changes }),
        DispatchRow::describing(ListConfigResources { metadata: parts.metadata() }, large),
    ]
}
