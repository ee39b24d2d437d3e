//! AlterReplicaLogDirs (key 34), versions 1-2: moves replicas between the log directories of this
//! broker, in the background. DescribeLogDirs shows their progress.
//!
//! Without a replica of the partition on this broker the answer is an error, and the broker remembers
//! the directory for a replica that comes later, until it stops.

use std::path::Path;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
};
use ottla_replication::Replicas;
use ottla_types::{ErrorCode, TopicName, TopicPartition};

pub(crate) struct AlterReplicaLogDirs {
    pub replicas: Arc<Replicas>,
}

impl Handler for AlterReplicaLogDirs {
    type Request = AlterReplicaLogDirsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterReplicaLogDirsRequest>,
    ) -> Outcome<AlterReplicaLogDirsResponse> {
        Outcome::later(async move {
            let mut results = Vec::new();
            for directory in &call.request.dirs {
                self.move_to(directory, &mut results).await;
            }
            AlterReplicaLogDirsResponse { throttle_time_ms: 0, results }
        })
    }
}

impl AlterReplicaLogDirs {
    async fn move_to(
        &self,
        directory: &AlterReplicaLogDir,
        results: &mut Vec<AlterReplicaLogDirTopicResult>,
    ) {
        let to = Path::new(&*directory.path);
        for topic in &directory.topics {
            let name = TopicName::new(&topic.name);
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for &partition in &topic.partitions {
                let topic_partition = TopicPartition::new(name.clone(), partition);
                let result = self.replicas.alter_directory(&topic_partition, to).await;
                let error = result.err().unwrap_or(ErrorCode::None);
                partitions.push(AlterReplicaLogDirPartitionResult {
                    partition_index: partition,
                    error_code: error.code(),
                });
            }
            // A topic is answered once, whichever directories its replicas go to.
            match results.iter_mut().find(|known| known.topic_name == topic.name) {
                Some(known) => known.partitions.append(&mut partitions),
                None => results.push(AlterReplicaLogDirTopicResult {
                    topic_name: topic.name.clone(),
                    partitions,
                }),
            }
        }
    }
}
