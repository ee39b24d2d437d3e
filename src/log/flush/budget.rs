//! Chooses the logs that a directory's checkpoint syncs. A sync costs the device several operations and a page,
//! however little is new, so syncs go by bytes and age, within a budget. Pure.

use std::time::Duration;

use ottla_types::{Monotonic, RateLimiter};

/// The default of `ottla.log.syncs.per.second`.
pub(crate) const DEFAULT_SYNCS_PER_SECOND: u32 = 40;
/// So many bytes cost a device more than their sync, which the budget therefore does not hold back. This bounds what
/// recovery reads of a log.
const MANY_BYTES: u64 = 512 << 10;
/// Linux writes a file back after this time anyway, so a sync adds no write.
const OLD: Duration = Duration::from_secs(30);
/// The share of the budget for logs that are not due yet. It keeps a quiet disk synced.
const EARLY_SHARE: f64 = 0.1;
/// The seconds of the whole budget that a quiet disk saves up for them.
const EARLY_BURST: f64 = 5.0;

/// The records of a log behind its recovery point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unsynced {
    pub(crate) since: Monotonic,
    pub(crate) size_bytes: u64,
    /// Compaction and repairs wait for a sealed segment.
    pub(crate) has_sealed: bool,
}

#[derive(Debug)]
pub(crate) struct SyncBudget {
    per_second: f64,
    /// Count the syncs of logs that are due, and of any log.
    due: RateLimiter,
    early: RateLimiter,
}

impl SyncBudget {
    pub(crate) fn new(per_second: u32) -> SyncBudget {
        let per_second = f64::from(per_second);
        SyncBudget { per_second, due: RateLimiter::default(), early: RateLimiter::default() }
    }

    /// Returns the logs to sync now, and those that wait. Those with a sealed segment go first, then the oldest.
    pub(crate) fn choose<T>(
        &mut self,
        mut logs: Vec<(Unsynced, T)>,
        now: Monotonic,
    ) -> [Vec<T>; 2] {
        let rate = self.per_second;
        let is_due = |it: &Unsynced| it.has_sealed || now.since(it.since) >= OLD;
        logs.sort_by_key(|(it, _)| (!it.has_sealed, it.since));
        let [mut chosen, mut waiting] = [Vec::new(), Vec::new()];
        for (unsynced, log) in logs {
            let is_chosen = unsynced.size_bytes >= MANY_BYTES
                || (is_due(&unsynced)
                    && take(&mut self.due, rate * (1.0 - EARLY_SHARE), rate + 1.0, now))
                || take(&mut self.early, rate * EARLY_SHARE, rate * EARLY_BURST, now);
            if is_chosen { &mut chosen } else { &mut waiting }.push(log);
        }
        [chosen, waiting]
    }
}

/// Counts one sync, unless more than `burst` would be owed then.
fn take(limiter: &mut RateLimiter, rate: f64, burst: f64, now: Monotonic) -> bool {
    let is_left = limiter.throttle_time(rate, burst - 1.0, now).is_zero();
    if is_left {
        limiter.record(1.0, rate, now);
    }
    is_left
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the syncs a second, and the longest wait in seconds, of logs that get these bytes every half second.
    fn steady(logs: usize, size_bytes: u64) -> (u64, u64) {
        let mut budget = SyncBudget::new(DEFAULT_SYNCS_PER_SECOND);
        let (mut all, mut syncs, mut longest) = (vec![None; logs], 0, 0);
        for tick in 0..2_400 {
            let now = Monotonic(Duration::from_millis(500 * tick));
            let empty = Unsynced { since: now, size_bytes: 0, has_sealed: false };
            let grown = all.iter_mut().map(|it: &mut Option<Unsynced>| {
                let unsynced = it.get_or_insert(empty);
                unsynced.size_bytes += size_bytes;
                *unsynced
            });
            let [chosen, _] = budget.choose(grown.zip(0..).collect(), now);
            for unsynced in chosen.into_iter().filter_map(|index: usize| all[index].take()) {
                if tick >= 1_200 {
                    syncs += 1;
                    longest = now.since(unsynced.since).as_secs().max(longest);
                }
            }
        }
        (syncs / 600, longest)
    }

    #[test]
    fn syncs_go_by_bytes_and_age_within_the_budget() {
        assert_eq!(steady(2, 50), (4, 0), "a quiet disk is synced at once");
        assert_eq!(steady(200, 50), (6, 30), "no more often than the kernel writes");
        let (syncs, longest) = steady(4_000, 50);
        assert!(syncs <= 40 && (99..=101).contains(&longest), "{syncs} {longest}");
        assert_eq!(steady(200, MANY_BYTES), (400, 0), "recovery stays quick");
    }

    #[test]
    fn sealed_segment_goes_before_older_records() {
        let (mut budget, now) = (SyncBudget::new(1), Monotonic(OLD));
        let old = Unsynced { since: Monotonic(Duration::ZERO), size_bytes: 1, has_sealed: false };
        let mut logs = vec![(old, "old"); 100];
        logs.push((Unsynced { since: now, has_sealed: true, ..old }, "sealed"));
        let [chosen, _] = budget.choose(logs, now);
        assert_eq!(chosen, [&["sealed"][..], &["old"; 6]].concat());
    }
}
