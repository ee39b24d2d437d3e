//! Copies a topic's records in a background task of this node.
//!
//! The task continues when the page that started it is closed. It always ends: the range to copy is
//! fixed at the start, and reads and writes that keep failing are given up after a time. While it
//! runs, it commits its progress as a consumer group. If the node stops before the copy is
//! complete, the group remains, so that the copy is not mistaken for a complete one.
//!
//! Settings that reject or delete records by their age, size or key would spoil the copy. The new
//! topic gets them when the copy is complete.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::FusedFuture;

use crate::api::copy_list::{CopyStatus, OneCopy};
use crate::error::ApiError;
use crate::node::Node;
use crate::rights::{Right, UserRights};
use ottla_client::configs::{Resource, ResourceType};
use ottla_client::copying::Copying;
use ottla_client::groups::offsets::{Committed, Offsets};
use ottla_client::options::{ConsumerOptions, ProducerOptions};
use ottla_client::{ClientFailure, Cluster};
use ottla_record::Compression;
use ottla_security::acl::{self, Operation};
use ottla_types::{LeaderEpoch, NodeId, TopicId, TopicPartition, watch};

/// The interval at which progress is committed.
const NOTES: Duration = Duration::from_secs(1);
/// The longest time that writing a record may take.
const PATIENCE: Duration = Duration::from_secs(120);
/// The most bytes that are written but not yet acknowledged. No record can be longer.
const BUFFER_BYTES: usize = 64 << 20;
const BATCH_BYTES: usize = 256 << 10;

/// The new topic's settings while it is being filled, so that it accepts and keeps every record
/// unchanged.
const WHILE_FILLED: [(&str, &str); 7] = [
    ("cleanup.policy", "delete"),
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
    ("max.message.bytes", "2147483647"),
    ("message.timestamp.type", "CreateTime"),
    ("message.timestamp.before.max.ms", "9223372036854775807"),
    ("message.timestamp.after.max.ms", "9223372036854775807"),
];

/// The settings for a topic while it is filled with the records of a topic that has `own` settings.
pub(super) fn while_filled(own: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let open = WHILE_FILLED.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    own.clone().into_iter().chain(open).collect()
}

/// The changes that restore the `own` settings: values to set, and keys to delete.
fn once_filled(own: &BTreeMap<String, String>) -> (BTreeMap<String, String>, Vec<String>) {
    let keys = WHILE_FILLED.iter().map(|(key, _)| (*key).to_owned());
    let (set, deleted): (Vec<String>, Vec<String>) = keys.partition(|key| own.contains_key(key));
    let set = set.into_iter().filter_map(|key| own.get_key_value(&key));
    (set.map(|(key, value)| (key.clone(), value.clone())).collect(), deleted)
}

/// The consumer group that records the progress of `node` with its copy to the topic `to`.
pub(super) fn trace(node: NodeId, to: &str) -> String {
    format!("ottla-copy-by-{node}-to-{to}")
}

/// The right to give the new topic its own settings in the end.
pub(super) fn need_to_settle(to: &str) -> [Right; 1] {
    [(Operation::AlterConfigs, acl::ResourceType::Topic, to.to_owned())]
}

impl OneCopy {
    /// Starts a copy, which lasts only as long as `rights` do.
    pub(super) fn begin(
        node: &Arc<Node>,
        rights: UserRights,
        copying: Copying,
        target: TopicId,
        own_configs: Arc<BTreeMap<String, String>>,
    ) -> Arc<OneCopy> {
        let copy = Arc::new(OneCopy {
            copying,
            target,
            own_configs,
            is_unwanted: watch::Sender::new(false),
            status: watch::Sender::new(CopyStatus::Running),
        });
        node.copies.add(Arc::clone(&copy));
        let (node, task, rights) = (Arc::clone(node), Arc::clone(&copy), rights.for_job());
        // Not joined: the task ends by itself, as the head of this file says, and reports its
        // result.
        tokio::spawn(async move {
            let ended = AssertUnwindSafe(task.run(&node, &rights)).catch_unwind().await;
            let ended = ended.unwrap_or_else(|_| {
                Some(CopyStatus::Failed("the copying itself has failed; see the node's log".into()))
            });
            let copied = task.copying.copied();
            match ended {
                Some(status) => {
                    tracing::info!(from = %copied.from, to = %copied.to, "a copy has ended: {status:?}");
                    task.status.send_replace(status);
                }
                None => tracing::warn!(
                    "the copy of {} to {} ends with this node before everything is copied",
                    copied.from,
                    copied.to
                ),
            }
        });
        copy
    }

    /// Runs the copy and returns its final state; none if the node stops first.
    async fn run(&self, node: &Node, rights: &UserRights) -> Option<CopyStatus> {
        // The group with the progress is the node's own bookkeeping.
        let (cluster, own) = match (node.client(rights), node.own_client()) {
            (Ok(cluster), Ok(own)) => (cluster, own),
            (Err(failure), _) | (_, Err(failure)) => {
                return Some(CopyStatus::Failed(failure.to_string()));
            }
        };
        let reading = ConsumerOptions { is_read_committed: true, ..node.reading.clone() };
        let (mut unwanted, mut stopping) =
            (self.is_unwanted.subscribe(), node.stopping.subscribe());
        let is_over = watch::Sender::new(false);
        let mut traces = std::pin::pin!(self.leave_traces(node, &own, is_over.subscribe()).fuse());
        let ended = tokio::select! {
            biased;
            () = until(&mut stopping) => return None,
            () = until(&mut unwanted) => CopyStatus::Stopped,
            error = revoked(node, rights) => CopyStatus::Failed(error.message),
            () = &mut traces => {
                CopyStatus::Failed("the new topic was deleted".to_owned())
            }
            copied = self.copying.run(&cluster, &reading, writing(&node.writing)) => match copied {
                Ok(()) => CopyStatus::Done,
                Err(failure) => CopyStatus::Failed(rights.naming_missing(rights.needs(), failure.into()).message),
            }
        };
        // A commit that is under way could arrive after the group's deletion, and bring it back.
        is_over.send_replace(true);
        if !traces.is_terminated() {
            traces.await;
        }
        let to = self.copying.copied().to.as_str();
        let group = trace(node.id(), to);
        if let Err(error) = rights.check(&need_to_settle(to)) {
            // The group stays, so that another user can end the copy like one that was cut off.
            return Some(CopyStatus::Failed(error.message));
        }
        let settled = match node.image().topic_by_id(self.target) {
            Some(topic) => settle(&cluster, topic.name.as_str(), &self.own_configs).await,
            None => Ok(()),
        };
        if let Err(failure) = own.delete_groups(std::slice::from_ref(&group)).await {
            tracing::warn!(group, "the trace of a copy stays: {failure}");
        }
        Some(match (ended, settled) {
            (CopyStatus::Done, Err(failure)) => CopyStatus::Failed(format!(
                "all records are copied, but the topic's configuration is not: {}",
                ApiError::from(failure).message
            )),
            (ended, _) => ended,
        })
    }

    /// Commits the progress again and again, until the copy is over or the new topic is deleted.
    async fn leave_traces(
        &self,
        node: &Node,
        cluster: &Cluster,
        mut is_over: watch::Receiver<bool>,
    ) {
        let copied = self.copying.copied();
        let group = trace(node.id(), copied.to.as_str());
        let mut noted = None;
        while node.image().topic_by_id(self.target).is_some() {
            let progress = self.copying.progress();
            if noted.as_ref() != Some(&progress) {
                let offsets: Offsets = copied
                    .spans
                    .iter()
                    .map(|(&partition, span)| {
                        let offset =
                            progress.reached.get(&partition).copied().unwrap_or(span.start);
                        let topic_partition =
                            TopicPartition { topic: copied.from.clone(), partition };
                        (topic_partition, Committed { offset, leader_epoch: LeaderEpoch(-1) })
                    })
                    .collect();
                match cluster.commit_offsets(&group, &offsets).await {
                    Ok(()) => noted = Some(progress),
                    Err(failure) => {
                        tracing::warn!(group, "it is not noted how far a copy is: {failure}")
                    }
                }
            }
            if tokio::time::timeout(NOTES, until(&mut is_over)).await.is_ok() {
                return;
            }
        }
    }
}

/// Waits until the user loses a right that the copy takes. ACLs and passwords change only with the metadata.
async fn revoked(node: &Node, rights: &UserRights) -> ApiError {
    let mut versions = node.metadata.subscribe();
    loop {
        versions.borrow_and_update();
        if let Err(error) = rights.current() {
            return error;
        }
        if versions.changed().await.is_err() {
            // The node stops, and the copy with it.
            return std::future::pending().await;
        }
    }
}

async fn until(is_so: &mut watch::Receiver<bool>) {
    // An error means that the sender is gone, which counts as true.
    let _ = is_so.wait_for(|it| *it).await;
}

/// Replaces the settings that the new topic had while it was filled by its `own` settings.
pub(super) async fn settle(
    cluster: &Cluster,
    topic: &str,
    own: &BTreeMap<String, String>,
) -> Result<(), ClientFailure> {
    let resource = Resource { resource_type: ResourceType::Topic, name: topic.to_owned() };
    let (set, delete) = once_filled(own);
    cluster.alter_config(&resource, &set, &delete).await
}

fn writing(options: &ProducerOptions) -> ProducerOptions {
    ProducerOptions {
        // A compressed topic must not take many times the space in its copy.
        compression: Compression::Lz4,
        batch_size_bytes: BATCH_BYTES,
        max_request_size_bytes: BUFFER_BYTES,
        buffer_memory_bytes: BUFFER_BYTES,
        delivery_timeout: PATIENCE,
        // Longer than the delivery timeout, so that a lost batch is reported, and not the full
        // buffer behind it.
        max_block: PATIENCE * 2,
        ..options.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finished_topic_copy_has_the_configs_of_its_source() {
        let map = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        for own in [
            map(&[]),
            map(&[("cleanup.policy", "compact"), ("segment.bytes", "1000000")]),
            map(&[("retention.ms", "5"), ("message.timestamp.type", "LogAppendTime")]),
        ] {
            let mut configs = while_filled(&own);
            assert_eq!(configs["cleanup.policy"], "delete");
            assert_eq!(configs["retention.ms"], "-1");
            let (set, deleted) = once_filled(&own);
            configs.retain(|key, _| !deleted.contains(key));
            configs.extend(set);
            assert_eq!(configs, own);
        }
    }
}
