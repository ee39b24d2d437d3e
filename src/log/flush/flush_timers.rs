//! Timers for syncs due to `flush.ms`.

use std::collections::BTreeMap;
use std::sync::Weak;

use parking_lot::Mutex;
use tokio::sync::Notify;

use ottla_types::Monotonic;

/// The logs with unsynced records whose `flush.ms` is running; each at most once.
#[derive(Debug)]
pub(crate) struct FlushTimers<L> {
    by_time: Mutex<ByTime<L>>,
    pub(super) added: Notify,
}

#[derive(Debug)]
struct ByTime<L> {
    next_number: u64,
    timers: BTreeMap<(Monotonic, u64), Weak<L>>,
}

impl<L> Default for FlushTimers<L> {
    fn default() -> Self {
        let by_time = ByTime { next_number: 0, timers: BTreeMap::new() };
        Self { by_time: Mutex::new(by_time), added: Notify::new() }
    }
}

impl<L> FlushTimers<L> {
    /// Schedules a sync of the log at `due`.
    pub(crate) fn add(&self, due: Monotonic, log: Weak<L>) {
        let is_first = {
            let mut by_time = self.by_time.lock();
            let number = by_time.next_number;
            by_time.next_number += 1;
            by_time.timers.insert((due, number), log);
            by_time.timers.keys().next() == Some(&(due, number))
        };
        if is_first {
            self.added.notify_one();
        }
    }

    /// Takes out the logs whose time has come. Also returns the time of the next one.
    pub(crate) fn take_due(&self, now: Monotonic) -> (Vec<Weak<L>>, Option<Monotonic>) {
        let mut by_time = self.by_time.lock();
        let later = by_time.timers.split_off(&(now, u64::MAX));
        let due = std::mem::replace(&mut by_time.timers, later);
        (due.into_values().collect(), by_time.timers.keys().next().map(|(due, _)| *due))
    }
}
