//! Refuses a node that is on its way back to Kafka.

use crate::error::TakeoverError;
use ottla_config::BrokerConfig;
use ottla_log::to_kafka::Barrier;
use ottla_storage::Disk;

/// Says how to go on with a directory that has this barrier. It follows the directory's path.
pub fn advice(barrier: Barrier) -> &'static str {
    match barrier {
        Barrier::Prepared => {
            "was prepared for Kafka, and its logs must stay as its report says: go on with \
             `ottla storage to-kafka`, or stay with Ottla by `ottla storage to-kafka --cancel`"
        }
        Barrier::Switching => {
            "is half way to Kafka: run the same `ottla storage to-kafka` again to complete it"
        }
    }
}

pub(crate) fn refuse_half_way(config: &BrokerConfig, disk: &dyn Disk) -> Result<(), TakeoverError> {
    let path = &config.metadata_log_dir;
    let refusal = match Barrier::read(disk, path) {
        Ok(None) => return Ok(()),
        Ok(Some(barrier)) => format!("{} {}", path.display(), advice(barrier)),
        Err(error) => error.to_string(),
    };
    Err(TakeoverError::Other(refusal))
}
