//! Finds the partitions of a share group, and asks their leaders about sleepers.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::shares::admin::only;
use ottla_net::client::ClientError;
use ottla_protocol::Request;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// Kafka closes a connection at a request that it does not know. A leader that stops does so only once.
const MAX_CLOSINGS: u32 = 3;

impl Cluster {
    /// The partitions that a share group reads: all, those of `topic`, or the named ones of it.
    ///
    /// # Errors
    /// GROUP_ID_NOT_FOUND, and UNKNOWN_TOPIC_OR_PARTITION for what the group does not read.
    pub async fn share_partitions(
        &self,
        group: &str,
        topic: Option<&TopicName>,
        named: Option<&[PartitionId]>,
    ) -> Result<BTreeSet<TopicPartition>, ClientFailure> {
        // A group that does not exist would only have no offsets.
        only(self.describe_share_groups(&[group.to_owned()]).await?)?;
        let mut all: BTreeSet<_> = self.share_offsets(group).await?.into_keys().collect();
        let Some(topic) = topic else { return Ok(all) };
        let unread = |what: String| {
            let message = format!("share group '{group}' does not read {what}");
            refused(ErrorCode::UnknownTopicOrPartition, message)
        };
        all.retain(|it| it.topic == *topic);
        if all.is_empty() {
            return Err(unread(format!("a topic '{topic}'")));
        }
        let Some(named) = named else { return Ok(all) };
        let named: BTreeSet<_> =
            named.iter().map(|it| TopicPartition::new(topic.clone(), it.0)).collect();
        if let Some(missing) = named.difference(&all).next() {
            return Err(unread(format!("a partition {missing}")));
        }
        Ok(named)
    }

    /// Puts `partitions` into one row for each leader. A leader answers a connection's requests about
    /// sleepers one after the other, so more at once would only time out.
    pub(super) async fn rows_of_leaders(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<Vec<TopicPartition>>, ClientFailure> {
        let (by_leader, leaderless) = self.by_leader(partitions).await?;
        let led = by_leader.into_values().map(|led| led.into_iter().map(|(it, _)| it).collect());
        // These wait for a leader side by side.
        Ok(led.chain(leaderless.into_iter().map(|it| vec![it])).collect())
    }

    /// Sends a request to a partition's leader, and follows it when it moves. `check` finds the
    /// error in a response.
    pub(super) async fn call_about_sleepers<R: Request>(
        &self,
        partition: &TopicPartition,
        request: &R,
        check: fn(&R::Response) -> Result<(), ClientFailure>,
    ) -> Result<R::Response, ClientFailure> {
        self.topic(&partition.topic, false).await?;
        let closings = AtomicU32::new(0);
        let closings = &closings;
        self.call_leader(partition, |connection, _| async move {
            let outcome = connection.call_at(0, request).await;
            if !matches!(outcome, Err(ClientError::Closed { .. })) {
                closings.store(0, Ordering::Relaxed);
            } else if closings.fetch_add(1, Ordering::Relaxed) >= MAX_CLOSINGS {
                return Err(ClientFailure::Unsupported(
                    "delayed records: it closes the connection",
                ));
            }
            let response = outcome?;
            check(&response).map(|()| response)
        })
        .await
    }
}

pub(super) fn refused(code: ErrorCode, message: String) -> ClientFailure {
    ClientFailure::Refused { code, message: Some(message) }
}

/// Reads an offset of a response, where -1 stands for none.
pub(super) fn known_offset(offset: i64) -> Option<Offset> {
    (offset >= 0).then_some(Offset(offset))
}
