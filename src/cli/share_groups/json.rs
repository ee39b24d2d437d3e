//! `--describe --json`.

use serde_json::{Value, json};

use crate::group_json;
use crate::share_groups::args::View;
use crate::share_groups::sleepers::args::{Shown, partitions};
use crate::share_groups::sleepers::describe::sentence;
use ottla_client::shares::admin::ShareGroupDescription;
use ottla_client::shares::overview::QueuePartition;
use ottla_client::shares::sleepers::RecordSleep;
use ottla_client::{ClientFailure, Cluster};

/// Returns the group with what `view` adds to it, and false if a part of that is missing.
pub(super) async fn describe(
    cluster: &Cluster,
    group: &ShareGroupDescription,
    view: &View,
) -> Result<(Value, bool), ClientFailure> {
    let (id, mut value, mut is_whole) = (&group.group_id, group_json::share_group(group), true);
    match view {
        View::Members | View::State => {}
        View::Offsets => {
            let offsets = cluster.share_offsets(id).await?.into_iter().map(|(name, it)| {
                json!({
                    "topic": name.topic, "partition": name.partition, "start_offset": it.start_offset,
                    "leader_epoch": it.leader_epoch, "lag": it.lag,
                })
            });
            value["offsets"] = offsets.collect();
        }
        View::Queue => {
            let queue = cluster.queue_overview(id).await?;
            value["partitions"] = queue.partitions.iter().map(of_queue).collect();
            value["dead_letters"] = json!(
                queue.dead_letters.map(|it| json!({"topic": it.topic, "records": it.records}))
            );
        }
        View::Sleepers(Shown::Sums(topic, most)) => {
            let wanted = partitions(cluster, id, topic.as_ref()).await?;
            let found = cluster.describe_sleepers(id, &wanted, None, *most).await?;
            is_whole = found.partitions.iter().all(|it| it.failure.is_none());
            let sums = found.partitions.iter().map(|it| {
                let sums = it.failure.is_none().then_some(&it.sums);
                json!({
                    "topic": it.partition.topic, "partition": it.partition.partition, "due": sums.map(|it| it.due()),
                    "delayed": sums.map(|it| it.sleeping()), "lost": sums.map(|it| it.lost), "last_due_ms": it.sums.last_due,
                    "unread_offset": it.unread_offset, "notices": it.notices, "error": it.failure.as_ref().map(ToString::to_string),
                })
            });
            let next = found.next.iter().map(|it| {
                json!({
                    "topic": it.place.partition.topic, "partition": it.place.partition.partition, "offset": it.place.offset,
                    "due_ms": it.place.due, "deliveries": it.delivery_count, "holds_key": it.holds_key,
                })
            });
            (value["partitions"], value["next"], value["has_more"]) =
                (sums.collect(), next.collect(), found.has_more.into());
        }
        View::Sleepers(Shown::Record(topic, offset)) => {
            let mut records = Vec::new();
            for name in partitions(cluster, id, Some(topic)).await? {
                let sleep = cluster.sleep_of(id, &name, *offset).await?;
                let due = if let RecordSleep::Sleeps { record, .. } = &sleep {
                    Some(record.place.due)
                } else {
                    None
                };
                let text = sentence(id, &name, *offset, &sleep);
                records.push(json!({"topic": name.topic, "partition": name.partition, "offset": offset, "due_ms": due, "text": text}));
            }
            value["records"] = records.into();
        }
    }
    Ok((value, is_whole))
}

fn of_queue(it: &QueuePartition) -> Value {
    let holders = it.holders.iter().map(|it| {
        json!({
            "member_id": it.member_id, "client_id": it.client_id, "host": it.host, "records": it.records,
            "first_offset": it.first_offset, "deliveries": it.delivery_count, "lock_ends_in_ms": it.lock_expires_in.as_millis(),
        })
    });
    let hot_keys = it.hot_keys.iter().map(|it| {
        json!({"key": crate::dlq::data_json(it.key.as_deref()), "records": it.records, "first_offset": it.first_offset, "due_ms": it.due})
    });
    json!({
        "topic": it.partition.topic, "partition": it.partition.partition, "start_offset": it.start_offset, "waiting": it.waiting,
        "in_flight": it.in_flight, "retrying": it.retrying, "delayed": it.sleeping, "dead": it.dead, "lost": it.lost,
        "oldest_ms": it.oldest, "holders": Value::from_iter(holders), "hot_keys": Value::from_iter(hot_keys),
        "notices": Vec::from_iter(it.standstill.iter().chain(&it.notices)),
    })
}
