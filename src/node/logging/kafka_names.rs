//! Kafka's names of loggers, for runbooks and tools that know them. Each is another name for the part of
//! Ottla that does the work of Kafka's class or package.

/// Kafka's name, and Ottla's target.
pub const KAFKA_NAMES: &[(&str, &str)] = &[
    ("kafka", "ottla"),
    ("kafka.cluster.Partition", "ottla::replication::partition"),
    ("kafka.cluster.Replica", "ottla::replication::partition"),
    ("kafka.coordinator.group", "ottla::coordinator"),
    ("kafka.log", "ottla::log"),
    ("kafka.log.LogCleaner", "ottla::broker::background::cleaner"),
    ("kafka.log.LogManager", "ottla::log::directory"),
    ("kafka.network", "ottla::net"),
    ("kafka.network.SocketServer", "ottla::net::server"),
    ("kafka.server", "ottla::broker"),
    ("kafka.server.ControllerServer", "ottla::controller"),
    ("kafka.server.KafkaApis", "ottla::broker::handlers"),
    ("kafka.server.KafkaRequestHandler", "ottla::broker::handlers::dispatch"),
    ("kafka.server.ReplicaFetcherThread", "ottla::replication::fetcher"),
    ("kafka.server.ReplicaManager", "ottla::replication"),
    ("org.apache.kafka", "ottla"),
    ("org.apache.kafka.controller", "ottla::controller"),
    ("org.apache.kafka.coordinator.group", "ottla::coordinator"),
    ("org.apache.kafka.raft", "ottla::controller::raft"),
    ("org.apache.kafka.storage.internals.log", "ottla::log"),
    ("org.apache.kafka.storage.internals.log.LogCleaner", "ottla::broker::background::cleaner"),
    ("state.change.logger", "ottla::replication::partition::roles"),
];

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::logging::targets::CRATES;

    #[test]
    fn every_kafka_logger_name_maps_to_an_existing_module() {
        let exists = |target: &str, (name, public): &(&str, &str)| {
            let module = target.strip_prefix(public)?.replace("::", "/");
            let path = PathBuf::from(format!("../{}{module}", name.strip_prefix("ottla_")?));
            (path.is_dir() || path.with_extension("rs").is_file()).then_some(())
        };
        for (name, target) in KAFKA_NAMES.iter().filter(|(_, target)| *target != "ottla") {
            let is_there = CRATES.iter().any(|known| exists(target, known).is_some());
            assert!(is_there, "{name}: nothing logs as {target}");
        }
        assert!(KAFKA_NAMES.windows(2).all(|pair| pair[0].0 < pair[1].0), "sorted by name");
    }
}
