//! Settings of the share coordinator, under Kafka's names.

use std::time::Duration;

/// Settings of the share coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareStateConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: u32,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`
    pub cold_snapshot_interval: Duration,
    /// `share.coordinator.state.topic.prune.interval.ms`
    pub prune_interval: Duration,
}

impl Default for ShareStateConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            updates_per_snapshot: 500,
            cold_snapshot_interval: Duration::from_secs(300),
            prune_interval: Duration::from_secs(300),
        }
    }
}
