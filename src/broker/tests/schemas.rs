//! Tests when the schema registry acknowledges a change.

use std::sync::Arc;
use std::time::Duration;

use super::mirrors::{Side, mirror};
use super::world::{Node, seams};
use ottla_client::mirrors::Promotion;
use ottla_metadata::topic_name::SCHEMAS;
use ottla_node::schemas::Decider;
use ottla_node::seams::Seams;
use ottla_record::BatchBuilder;
use ottla_schema::registry::Change;
use ottla_storage::testing::{Held, HeldOffload};
use ottla_storage::{MemoryDisk, ThreadOffload};
use ottla_types::testing::until;
use ottla_types::{Offset, TopicPartition};

fn registration(subject: &str) -> Change {
    let schema = serde_json::from_str(r#"{"schema": "\"int\""}"#).unwrap();
    Change::Register { subject: subject.to_owned(), schema, normalize: false, force: false }
}

#[tokio::test]
async fn schema_that_the_log_has_lost_is_written_again() {
    let node = Node::start_with(seams(), "").await;
    let register = |subject| node.server().schemas().change(registration(subject));
    register("kept-value").await.unwrap();
    let replicas = node.server().replicas().unwrap();
    let log = replicas.partition(&TopicPartition::new(SCHEMAS, 0)).unwrap().log();
    let kept = log.log_end_offset();
    register("lost-value").await.unwrap();
    // The view is then ahead of the log, as after an unclean election.
    log.truncate_to_blocking(kept).unwrap();
    let written = async {
        until("the schema's record", async || (log.log_end_offset() > kept).then_some(())).await;
        // The leader knows nothing of the truncation, and takes this offset for committed already.
        log.set_high_watermark(log.log_end_offset());
    };
    tokio::join!(register("lost-value"), written).0.unwrap();
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_flush_messages_1_a_known_schema_is_acknowledged_only_after_the_sync() {
    let (disk, device) = (MemoryDisk::new(), Arc::new(tokio::sync::Mutex::new(())));
    let offload = Arc::new(ThreadOffload::start("test", 4).unwrap());
    let seams = Seams { disk: Arc::new(disk.clone()), offload, ..seams() };
    let node = Node::start_with(seams, "log.flush.interval.messages=1\n").await;
    let register = || node.server().schemas().change(registration("orders-value"));
    let known = register().await.unwrap();

    let replicas = node.server().replicas().unwrap();
    let partition = replicas.partition(&TopicPartition::new(SCHEMAS, 0)).unwrap();
    let folder = partition.log().path().to_owned();
    let stalled = Arc::clone(&device).lock_owned().await;
    disk.on_device_wait(move |_, path| {
        if path.starts_with(&folder) {
            drop(device.blocking_lock());
        }
    });
    // As the record of an attempt that has timed out.
    let mut batch = BatchBuilder::new(Offset::ZERO);
    batch.push(node.seams.clock.wall(), Some(br#"{"keytype":"NOOP"}"#), None, &[]).unwrap();
    let end = partition.produce(batch.build().unwrap(), 1).unwrap().next_offset;

    let mut retry = Box::pin(register());
    let early = tokio::time::timeout(Duration::from_millis(300), &mut retry).await;
    drop(stalled);
    assert!(early.is_err(), "acknowledged while the disk stalled");
    assert_eq!(retry.await.unwrap(), known);
    assert_eq!(partition.log().flushed_offset(), end);
    node.stop().await;
}

#[tokio::test]
async fn schema_that_was_decided_before_a_forced_promotion_is_not_written_after_it() {
    let (switch, offload) = (Arc::default(), Arc::<HeldOffload>::default());
    let seams = Seams { offload: Arc::<HeldOffload>::clone(&offload), ..Side::seams(&switch, "1") };
    let here = Side::start_on(seams, &switch, "1", "").await;
    let source = Side::start(&switch, "2", "").await;
    source.node.server().schemas().change(registration("known-value")).await.unwrap();
    here.client.start_mirror(&mirror("2:9092", &[SCHEMAS])).await.unwrap();
    let (schemas, replicas) =
        (here.node.server().schemas(), here.node.server().replicas().unwrap());
    here.caught_up(SCHEMAS, source.client.span_of_schemas().await.unwrap().end.0).await;
    schemas.change(registration("known-value")).await.unwrap();

    let decider =
        Decider::new(Arc::clone(schemas), Arc::clone(replicas), here.node.seams.clock.clone());
    let mut late = Box::pin(decider.decide(registration("late-value")));
    // No other task runs between these lines.
    offload.hold(Held::All);
    assert!(futures::poll!(&mut late).is_pending());
    let decision = offload.take().pop().unwrap();
    here.promote(&Promotion { is_forced: true, ..Promotion::default() }).await;
    decision();
    let refusal = late.await.unwrap().0.unwrap_err();
    assert!(refusal.message.contains("mirrored from another cluster"), "{refusal}");
    tokio::join!(biased; here.node.stop(), source.node.stop());
}
