//! Shows the producers that a topic's partitions remember.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::topic::topic_partitions;
use crate::error::{ApiError, Refused};
use crate::extract::Named;
use crate::node::Node;
use crate::rights::UserRights;
use crate::visible::Visible;
use ottla_client::transactions::Producers;
use ottla_types::ProducerId;

/// The producers of a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ProducerList {
    /// Idempotent and transactional producers, by partition. Other producers are not tracked.
    producers: Vec<Producer>,
    /// The partitions whose leader did not answer.
    not_known: Vec<i32>,
}

/// A producer's state on the leader of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
struct Producer {
    partition: i32,
    producer_id: i64,
    producer_epoch: i32,
    /// The transactional id, if a coordinator knows the producer.
    transactional_id: Option<String>,
    /// The sequence number of its last message; null if only its transaction marker is left.
    last_sequence: Option<i32>,
    /// The time of its last message, in milliseconds since the epoch.
    last_at_ms: Option<i64>,
    /// The first offset of its open transaction.
    open_since_offset: Option<i64>,
}

/// Shows the producers that have written to a topic recently.
#[utoipa::path(
    get,
    path = "/api/v1/topics/{name}/producers",
    tag = "topics",
    params(("name" = String, Path)),
    responses((status = 200, body = ProducerList), (status = "default", body = Refused))
)]
pub(super) async fn of_topic(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
    Named(name): Named<String>,
) -> Result<Json<ProducerList>, ApiError> {
    rights.require_read(&name)?;
    let partitions = topic_partitions(&*node.known_topic(&rights, &name)?);
    let described = node.client(&rights)?.describe_producers(&partitions, None).await?;
    let ids: BTreeSet<i64> =
        described.values().flatten().flatten().map(|producer| producer.producer_id).collect();
    let ids: Vec<ProducerId> = ids.into_iter().map(ProducerId).collect();
    // No ids would ask for the transactions of all producers.
    let listed = match ids.is_empty() {
        true => Vec::new(),
        false => node.own_client()?.list_transactions(&ids, None, None).await?,
    };
    let names = listed
        .into_iter()
        .filter(|it| visible.transaction(&it.id))
        .map(|it| (it.producer_id, it.id))
        .collect();
    Ok(Json(list(described, &names)))
}

fn list(described: Producers, names: &BTreeMap<ProducerId, String>) -> ProducerList {
    let mut list = ProducerList { producers: Vec::new(), not_known: Vec::new() };
    for (topic_partition, producers) in described {
        let partition = topic_partition.partition.0;
        let Ok(producers) = producers else {
            list.not_known.push(partition);
            continue;
        };
        list.producers.extend(producers.into_iter().map(|it| Producer {
            partition,
            producer_id: it.producer_id,
            producer_epoch: it.producer_epoch,
            transactional_id: names.get(&ProducerId(it.producer_id)).cloned(),
            last_sequence: (it.last_sequence >= 0).then_some(it.last_sequence),
            last_at_ms: (it.last_timestamp >= 0).then_some(it.last_timestamp),
            open_since_offset:
                (it.current_txn_start_offset >= 0).then_some(it.current_txn_start_offset),
        }));
    }
    list
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_client::ClientFailure;
    use ottla_protocol::messages::describe_producers::DescribedProducer;
    use ottla_types::TopicPartition;

    #[test]
    fn producer_list_has_null_for_absent_values_and_names_failed_partitions() {
        let marked = DescribedProducer {
            producer_id: 7,
            producer_epoch: 2,
            last_sequence: -1,
            last_timestamp: 50,
            current_txn_start_offset: -1,
            ..Default::default()
        };
        let open = DescribedProducer {
            producer_id: 8,
            last_sequence: 3,
            last_timestamp: -1,
            current_txn_start_offset: 0,
            ..Default::default()
        };
        let described = Producers::from([
            (TopicPartition::new("orders", 0), Ok(vec![marked, open])),
            (TopicPartition::new("orders", 1), Err(ClientFailure::Unsupported("a test"))),
        ]);
        let list = list(described, &BTreeMap::from([(ProducerId(8), "billing".to_owned())]));
        assert_eq!(list.not_known, [1]);
        let listed: Vec<_> = list
            .producers
            .iter()
            .map(|it| {
                (
                    it.transactional_id.as_deref(),
                    it.last_sequence,
                    it.last_at_ms,
                    it.open_since_offset,
                )
            })
            .collect();
        assert_eq!(
            listed,
            [(None, None, Some(50), None), (Some("billing"), Some(3), None, Some(0))]
        );
    }
}
