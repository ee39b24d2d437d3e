//! Where a new share group begins.

use std::sync::Arc;

use parking_lot::Mutex;

use super::sleeper_queue::{Queue, TOPIC};
use super::world::seams;
use ottla_node::seams::Seams;
use ottla_record::BatchBuilder;
use ottla_replication::Partition;
use ottla_storage::Offload;
use ottla_types::{Offset, TimestampMs};

/// Produces one record right after the next search by time.
#[derive(Debug, Default)]
struct ProducesAfterSearch(Mutex<Option<(Arc<Partition>, TimestampMs)>>);

impl Offload for ProducesAfterSearch {
    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        job();
    }

    fn run_bulk(&self, job: Box<dyn FnOnce() + Send>) {
        job();
        let Some((partition, now)) = self.0.lock().take() else { return };
        let mut batch = BatchBuilder::new(Offset::ZERO);
        batch.push(now, None, Some(b"job"), &[]).unwrap();
        partition.produce(batch.build().unwrap(), 1).unwrap();
    }
}

#[tokio::test]
async fn share_group_that_starts_by_duration_gets_a_record_that_comes_during_its_search() {
    let offload = Arc::<ProducesAfterSearch>::default();
    let queue =
        Queue::start_with(Seams { offload: Arc::clone(&offload) as _, ..seams() }, "").await;
    queue.produce(&[("old", 0, 1)]).await;
    queue.move_clock(4 * 60_000);
    *offload.0.lock() = Some((queue.partition(TOPIC).unwrap(), TimestampMs(queue.now_ms())));
    queue.start_anew_at("by_duration:PT3M").await;
    assert_eq!(queue.member("worker").await.fetch(1).await.acquired, [(1, 1, 1)]);
    queue.node.stop().await;
}
