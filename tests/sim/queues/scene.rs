//! What the workers, the operator and the checks share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_types::Offset;
use parking_lot::Mutex;

use super::history::{Exchange, History, Reply, Request};
use super::plan::QueuePlan;
use crate::trace::Trace;

/// The time between two looks of a client that waits for its turn.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub struct Scene {
    pub plan: QueuePlan,
    pub progress: Mutex<Progress>,
    trace: Arc<Trace>,
    /// The history so far, and the time of its last entry.
    history: Mutex<(History, Duration)>,
}

#[derive(Debug, Default)]
pub struct Progress {
    /// True once all nodes know the group's configuration. Without it a leader begins at its log's end.
    pub is_configured: bool,
    /// True while the workers stay away, and nothing fails, for a reset.
    pub is_resetting: bool,
    /// True once the faults are over. Workers no longer stall or die then.
    pub is_ending: bool,
    /// True once the cluster is calm and the group has nothing left to do, so that fetches have to wait.
    pub is_idle: bool,
    /// The number of acknowledgements that were sent behind such a fetch.
    pub interruptions: u32,
    /// The partitions that were added to the topic. Workers look for one only once it has records.
    pub added_partitions: i32,
    /// The members that are at work.
    pub members: u32,
    /// The numbers that members and sessions have taken.
    numbers: u32,
    /// True while a crowd is being written.
    pub is_crowd_growing: bool,
    /// The highest log end that any leader has had, by partition.
    pub log_ends: BTreeMap<i32, Offset>,
    /// The group's state after the faults and the reset, as far as it is known.
    pub standings: BTreeMap<i32, Standing>,
    /// The last reason why the operator could not go on.
    pub operator_waits_for: String,
}

/// How far the group has come in one partition, as its share coordinator says.
#[derive(Debug, Clone, Copy)]
pub struct Standing {
    pub start_offset: Offset,
    /// The records before it that are not finished.
    pub sleepers: i64,
}

impl Scene {
    pub fn new(plan: QueuePlan, trace: &Arc<Trace>) -> Scene {
        let history = History { settings: plan.settings, ..History::default() };
        let history = Mutex::new((history, Duration::ZERO));
        Scene { plan, progress: Mutex::default(), trace: Arc::clone(trace), history }
    }

    pub fn is(&self, is_so: impl Fn(&Progress) -> bool) -> bool {
        is_so(&self.progress.lock())
    }

    /// Waits until `is_so`. The run's own limits end a wait that is too long.
    pub async fn until(&self, is_so: impl Fn(&Progress) -> bool) {
        while !self.is(&is_so) {
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    pub fn log_end(&self, partition: i32) -> Offset {
        self.progress.lock().log_ends.get(&partition).copied().unwrap_or_default()
    }

    /// Returns a number that no other member or session has.
    pub fn number(&self) -> u32 {
        let mut progress = self.progress.lock();
        progress.numbers += 1;
        progress.numbers
    }

    /// Changes the history. Each call gets a later time: within one step, later by a nanosecond.
    pub fn record<T>(&self, change: impl FnOnce(&mut History, Duration) -> T) -> T {
        let (history, last) = &mut *self.history.lock();
        *last = self.trace.now().max(*last + Duration::from_nanos(1));
        change(history, *last)
    }

    /// Adds a request that is sent now, and returns its index. It counts as lost until `end`.
    pub fn begin(&self, member: u32, node: i32, session: u32, request: Request) -> usize {
        self.record(|history, invoked| {
            let (completed, reply) = (Duration::MAX, Reply::Lost);
            let exchange = Exchange { member, node, session, invoked, completed, request, reply };
            history.exchanges.push(exchange);
            history.exchanges.len() - 1
        })
    }

    pub fn end(&self, index: usize, reply: Reply) {
        self.record(|history, now| {
            let exchange = &mut history.exchanges[index];
            if matches!(reply, Reply::Answered(_)) {
                exchange.completed = now;
            }
            exchange.reply = reply;
        });
    }
}
