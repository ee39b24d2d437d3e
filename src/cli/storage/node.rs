//! The flags that name the node whose directories are meant.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;

use crate::broker::{load, load_in_container};
use ottla_config::BrokerConfig;

#[derive(Debug, Clone, Args)]
pub(crate) struct NodeArgs {
    /// The node's server.properties
    #[arg(long, short = 'c', value_name = "FILE")]
    config: Option<PathBuf>,
    /// Replaces one key of that file; may be given several times
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
}

impl NodeArgs {
    /// Loads the node's configuration.
    pub fn load(&self, has_kafka_environment: bool) -> anyhow::Result<BrokerConfig> {
        load_node(self.config.as_deref(), &self.overrides, has_kafka_environment)
    }
}

/// Loads the configuration that those flags name.
pub(super) fn load_node(
    path: Option<&Path>,
    overrides: &[String],
    has_kafka_environment: bool,
) -> anyhow::Result<BrokerConfig> {
    if has_kafka_environment {
        // Scripts name the file that Kafka's images write from the environment.
        return load_in_container(path.filter(|path| path.exists()), overrides);
    }
    load(path.context("--config is missing: name the node's server.properties")?, overrides)
}

/// Returns each of a node's directories once.
pub(super) fn directories(config: &BrokerConfig) -> Vec<PathBuf> {
    let mut paths = config.log_dirs.clone();
    if !paths.contains(&config.metadata_log_dir) {
        paths.push(config.metadata_log_dir.clone());
    }
    paths
}
