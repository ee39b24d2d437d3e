//! Tests when the schema registry acknowledges a change.

use std::sync::Arc;
use std::time::Duration;

use super::world::{Node, seams};
use ottla_metadata::topic_name::SCHEMAS;
use ottla_node::seams::Seams;
use ottla_record::BatchBuilder;
use ottla_schema::registry::Change;
use ottla_storage::{MemoryDisk, ThreadOffload};
use ottla_types::{Offset, TopicPartition};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_flush_messages_1_a_known_schema_is_acknowledged_only_after_the_sync() {
    let (disk, device) = (MemoryDisk::new(), Arc::new(tokio::sync::Mutex::new(())));
    let offload = Arc::new(ThreadOffload::start("test", 4).unwrap());
    let seams = Seams { disk: Arc::new(disk.clone()), offload, ..seams() };
    let node = Node::start_with(seams, "log.flush.interval.messages=1\n").await;
    let register = || {
        let schema = serde_json::from_str(r#"{"schema": "\"int\""}"#).unwrap();
        let subject = "orders-value".to_owned();
        let change = Change::Register { subject, schema, normalize: false, force: false };
        node.server().schemas().change(change)
    };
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
