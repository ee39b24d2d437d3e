//! Makes all disks slow, and checks that nothing waits for them which need not: no async worker, no heartbeat, no commit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_types::Offset;
use parking_lot::Mutex;

use super::PartitionKey;
use crate::world::machine::Machine;
use crate::world::offload::Latencies;

const LATENCIES: Latencies =
    Latencies { read: Duration::from_millis(100), sync: Duration::from_millis(200) };

/// The cluster and its topics are there by then.
const SLOW_FROM: Duration = Duration::from_secs(3);

/// The state of the check.
#[derive(Debug, Default)]
pub struct SlowDisks {
    /// The term in which the disks became slow.
    term: Option<u64>,
    blocked: Arc<Mutex<Option<String>>>,
    /// The end of each leader's log that is not committed yet, and the time at which it was seen first.
    uncommitted: BTreeMap<PartitionKey, (Offset, Duration)>,
}

impl SlowDisks {
    /// Checks the nodes. `term` is the newest one with an active controller.
    ///
    /// # Errors
    /// A worker or a commit has waited for a disk, or another controller was elected.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        term: u64,
        now: Duration,
    ) -> Result<(), String> {
        if now < SLOW_FROM {
            return Ok(());
        }
        if self.term.is_none() {
            machines.iter().for_each(|machine| machine.fix_latencies(LATENCIES, &self.blocked));
        }
        if *self.term.get_or_insert(term) != term {
            return Err(format!("slow disks have cost an election: the term is {term}"));
        }
        if let Some(complaint) = self.blocked.lock().take() {
            return Err(complaint);
        }
        let servers = machines.iter().filter_map(|machine| machine.server());
        for partition in servers.filter_map(|server| Some(server.replicas()?.online())).flatten() {
            let log = partition.log();
            let committed = log.high_watermark();
            // Old records have left the page cache.
            let sealed = log.sealed_segments();
            sealed
                .iter()
                .filter(|it| it.next_offset() <= committed)
                .for_each(|it| it.forget_cached());
            // The first commit waits until all replicas have their logs.
            if partition.leading_epoch().is_err() || committed == Offset::ZERO {
                continue;
            }
            let key = (partition.topic_id(), partition.topic_partition().partition);
            let (end, since) = *self.uncommitted.entry(key).or_insert((log.log_end_offset(), now));
            if committed >= end {
                self.uncommitted.remove(&key);
            } else if now - since >= LATENCIES.read {
                let name = partition.topic_partition();
                return Err(format!(
                    "{name}: offset {end} is not committed after {:?}",
                    now - since
                ));
            }
        }
        Ok(())
    }
}
