//! The data directories of a broker and the logs in them.

use std::collections::BTreeMap;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use ottla_protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResult};
use ottla_types::ids::by_topic;
use ottla_types::{NodeId, TopicPartition};

impl Cluster {
    /// The data directories of a broker, with all logs in them.
    pub async fn log_dirs(
        &self,
        broker: NodeId,
    ) -> Result<Vec<DescribeLogDirsResult>, ClientFailure> {
        self.retry(&format!("the log directories of broker {broker}"), || async {
            let connection = self.broker(broker).await?;
            let response = connection.call(&DescribeLogDirsRequest { topics: None }).await?;
            ClientFailure::check(response.error_code, None)?;
            Ok(response.results)
        })
        .await
    }

    /// True if all working data directories of a broker are cordoned, so that it gets no new replicas.
    pub async fn is_cordoned(&self, broker: NodeId) -> Result<bool, ClientFailure> {
        // An empty list asks for the directories, but for no logs.
        let request = DescribeLogDirsRequest { topics: Some(Vec::new()) };
        let response = self.broker(broker).await?.call(&request).await?;
        ClientFailure::check(response.error_code, None)?;
        let mut working = response.results.iter().filter(|it| it.error_code == 0).peekable();
        Ok(working.peek().is_some() && working.all(|directory| directory.is_cordoned))
    }

    /// Moves replicas of a broker to the directories that are named for them. The moves continue in
    /// the background. Returns for each replica whether its move has begun.
    pub async fn move_replicas(
        &self,
        broker: NodeId,
        to: &BTreeMap<TopicPartition, String>,
    ) -> Result<BTreeMap<TopicPartition, Result<(), ClientFailure>>, ClientFailure> {
        let mut by_path: BTreeMap<&str, Vec<&TopicPartition>> = BTreeMap::new();
        for (partition, path) in to {
            by_path.entry(path).or_default().push(partition);
        }
        let topic = |(name, partitions): (&str, _)| AlterReplicaLogDirTopic {
            name: name.into(),
            partitions,
        };
        let dir = |(path, partitions): (&str, Vec<&TopicPartition>)| AlterReplicaLogDir {
            path: path.into(),
            topics: by_topic(partitions).into_iter().map(topic).collect(),
        };
        let request = AlterReplicaLogDirsRequest { dirs: by_path.into_iter().map(dir).collect() };
        let response = self.broker(broker).await?.call(&request).await?;
        let results = response.results.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| {
                let name = TopicPartition::new(&*topic.topic_name, partition.partition_index);
                (name, ClientFailure::check(partition.error_code, None))
            })
        });
        Ok(results.collect())
    }
}
