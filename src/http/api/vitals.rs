//! Problems that the metadata does not show: controllers that do not answer, disks that are nearly
//! full, clocks that are wrong, mirrors and uploads that get no further.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;

use crate::api::attention::{Attention, Severity};
use ottla_client::log_sizes::LogSizes;
use ottla_controller::clocks::{AheadMs, WRONG_CLOCK_ADVICE};
use ottla_log::kept_bytes;
use ottla_protocol::messages::describe_quorum::ReplicaState;
use ottla_types::{Monotonic, NodeId};

/// The time between two checks. They only run while somebody uses the console.
const INTERVAL: Duration = Duration::from_secs(5);
/// The longest time that a controller may be silent towards the active one. Normally they
/// communicate several times a second.
const SILENCE_MS: i64 = 10_000;
/// A disk with less free space than this percentage is nearly full.
const ROOM_PERCENT: u64 = 5;
/// Brokers whose times differ by this much have different clocks: a time may be some seconds old.
const WRONG_CLOCK_MS: u64 = 30_000;

/// The result of the last check.
#[derive(Debug, Default)]
pub(crate) struct Vitals(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    /// The time of the last check.
    at: Option<Monotonic>,
    attention: Vec<Attention>,
    /// The problems of mirrors and of remote storage.
    of_transfers: Vec<Attention>,
    /// Rises with each change of `attention` or `of_transfers`.
    version: u64,
    /// Controllers that the active one has never heard from. After an election these are all
    /// others, so only controllers that are in this set twice in a row are reported.
    unheard: BTreeSet<NodeId>,
}

impl Vitals {
    /// The problems that need attention.
    pub(super) fn attention(&self) -> Vec<Attention> {
        let seen = self.0.lock();
        seen.attention.iter().chain(&seen.of_transfers).cloned().collect()
    }

    /// Takes over the problems of mirrors and of remote storage, which take longer to find than the others.
    pub(super) fn take_transfers(&self, attention: Vec<Attention>) {
        let mut seen = self.0.lock();
        if attention != seen.of_transfers {
            seen.of_transfers = attention;
            seen.version += 1;
        }
    }

    /// A number that changes with the problems.
    pub(super) fn version(&self) -> u64 {
        self.0.lock().version
    }

    /// Returns true, and counts as a check, if one is due.
    pub(super) fn begin(&self, now: Monotonic) -> bool {
        let mut seen = self.0.lock();
        if seen.at.is_some_and(|at| now.since(at) < INTERVAL) {
            return false;
        }
        seen.at = Some(now);
        true
    }

    /// Takes over the findings of a check.
    pub(super) fn take(
        &self,
        voters: &[ReplicaState],
        fenced: &BTreeSet<NodeId>,
        sizes: &LogSizes,
        clocks_ms: &BTreeMap<NodeId, i64>,
    ) {
        self.0.lock().take(voters, fenced, sizes, wrong_clocks(clocks_ms));
    }
}

impl Seen {
    fn take(
        &mut self,
        voters: &[ReplicaState],
        fenced: &BTreeSet<NodeId>,
        sizes: &LogSizes,
        clocks: Vec<Attention>,
    ) {
        let mut attention = self.silent_controllers(voters, fenced);
        attention.extend(clocks);
        attention.extend(sizes.disks().filter_map(|(node, disk)| {
            let path = &disk.path;
            if disk.usable_bytes < kept_bytes(disk.total_bytes) {
                let free_mb = disk.usable_bytes as f64 / 1e6;
                return Some(Attention::of_broker(node, format!(
                    "Broker {node} is full: it has {free_mb:.1} MB left for {path} and takes no records there. \
                     Its leaders move to other in-sync replicas. Delete records or topics, shorten retention or add disk space."
                )));
            }
            let is_nearly_full = disk.usable_bytes < disk.total_bytes / 100 * ROOM_PERCENT;
            is_nearly_full.then(|| {
                let free_gb = disk.usable_bytes as f64 / 1e9;
                warning(format!(
                    "Broker {node} has {free_gb:.1} GB left for {path}: once that is full, nothing can \
                     be written to its logs there. Shorten retention, add disk space or move replicas."
                ))
            })
        }));
        if attention != self.attention {
            self.attention = attention;
            self.version += 1;
        }
    }

    /// Finds controllers that do not answer. Those that are also fenced brokers are left out,
    /// because they are already reported as brokers.
    fn silent_controllers(
        &mut self,
        voters: &[ReplicaState],
        fenced: &BTreeSet<NodeId>,
    ) -> Vec<Attention> {
        // The active controller always hears from itself. Without one, nothing is known.
        let now = voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(-1);
        if now < 0 {
            self.unheard.clear();
            return Vec::new();
        }
        let never = voters.iter().filter(|voter| voter.last_fetch_timestamp < 0);
        let unheard = never.map(|voter| NodeId(voter.replica_id)).collect();
        let before = std::mem::replace(&mut self.unheard, unheard);
        let is_silent = |voter: &&ReplicaState| match voter.last_fetch_timestamp {
            ..0 => before.contains(&NodeId(voter.replica_id)),
            at => now - at > SILENCE_MS,
        };
        let silent: Vec<NodeId> =
            voters.iter().filter(is_silent).map(|voter| NodeId(voter.replica_id)).collect();
        let (count, left) = (voters.len(), voters.len() - silent.len());
        let warnings = silent.into_iter().filter(|node| !fenced.contains(node)).map(|node| {
            warning(format!(
                "Controller {node} does not answer: {left} of {count} are left, and {} are needed to \
                 change anything.",
                count / 2 + 1
            ))
        });
        warnings.collect()
    }
}

/// Finds the brokers whose clocks differ from the one that most agree with. Of equally many, the
/// later time counts: clocks that stood still or were reset are behind.
fn wrong_clocks(clocks_ms: &BTreeMap<NodeId, i64>) -> Vec<Attention> {
    let agrees = |one: i64, other: i64| one.abs_diff(other) < WRONG_CLOCK_MS;
    let followers = |time: i64| clocks_ms.values().filter(|other| agrees(time, **other)).count();
    let common = clocks_ms.iter().max_by_key(|(_, time)| (followers(**time), **time));
    let Some((witness, &common)) = common else { return Vec::new() };
    let others = match followers(common) {
        1 => format!("that of broker {witness}"),
        _ => "those of the others".to_owned(),
    };
    let wrong = clocks_ms.iter().filter(|(_, time)| !agrees(common, **time));
    let warnings = wrong.map(|(node, time)| {
        let ahead = AheadMs(time.saturating_sub(common));
        warning(format!("The clock of broker {node} is {ahead} {others}. {WRONG_CLOCK_ADVICE}."))
    });
    warnings.collect()
}

fn warning(sentence: String) -> Attention {
    Attention::new(Severity::Warning, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::log_sizes::Disk;

    fn voters(heard: [i64; 3]) -> Vec<ReplicaState> {
        let voter = |(replica_id, last_fetch_timestamp)| ReplicaState {
            replica_id,
            last_fetch_timestamp,
            ..Default::default()
        };
        (1..).zip(heard).map(voter).collect()
    }

    #[test]
    fn unresponsive_controller_is_reported_only_once_certain() {
        let mut seen = Seen::default();
        for (heard, fenced, expected) in [
            ([100_000, -1, 99_000], None, None),
            ([105_000, 104_900, 94_000], None, Some("Controller 3 does not answer: 2 of 3")),
            ([110_000, 109_900, 94_000], Some(3), None),
            ([115_000, -1, 114_000], None, None),
            ([120_000, -1, 119_000], None, Some("Controller 2 does not answer: 2 of 3")),
            ([-1, -1, -1], None, None),
            ([-1, -1, -1], None, None),
        ] {
            let fenced = fenced.into_iter().map(NodeId).collect();
            seen.take(&voters(heard), &fenced, &LogSizes::default(), Vec::new());
            let found = seen.attention.first().map(|it| it.sentence.as_str());
            assert_eq!(found.is_some(), expected.is_some(), "{heard:?}: {found:?}");
            assert!(
                found.unwrap_or_default().starts_with(expected.unwrap_or_default()),
                "{found:?}"
            );
        }
        seen.take(&[], &BTreeSet::new(), &LogSizes::default(), Vec::new());
        assert!(seen.attention.is_empty(), "nobody tells");
    }

    #[test]
    fn clock_that_differs_from_most_others_is_reported() {
        const NOW: i64 = 1_800_000_000_000;
        const HOUR: i64 = 3_600_000;
        for (times, expected) in [
            (&[][..], None),
            (&[NOW, NOW - 10_000, NOW], None),
            (&[NOW - 2 * HOUR, NOW, NOW], Some("1 is 2 h 0 min behind those of the others.")),
            (&[NOW, NOW, NOW + HOUR], Some("3 is 1 h 0 min ahead of those of the others.")),
            (&[NOW, NOW - 2 * HOUR], Some("2 is 2 h 0 min behind that of broker 1.")),
        ] {
            let found = wrong_clocks(&(1..).map(NodeId).zip(times.iter().copied()).collect());
            assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
            for (found, expected) in found.iter().zip(expected) {
                assert!(found.sentence.contains(expected), "{found:?}");
            }
        }
    }

    #[test]
    fn low_disk_space_is_reported_before_the_disk_is_full() {
        let mut seen = Seen::default();
        for (usable_bytes, version, said) in [
            (60 << 30, 0, None),
            (40 << 30, 1, Some("Broker 2 has 42.9 GB left for /data: ")),
            (40 << 30, 1, Some("Broker 2 has 42.9 GB left for /data: ")),
            (9 << 20, 2, Some("Broker 2 is full: it has 9.4 MB left for /data ")),
            (60 << 30, 3, None),
        ] {
            let disk = Disk { path: "/data".to_owned(), total_bytes: 1000 << 30, usable_bytes };
            seen.take(&[], &BTreeSet::new(), &LogSizes::of_disk(NodeId(2), disk), Vec::new());
            assert_eq!(seen.version, version, "{usable_bytes}");
            let sentence = seen.attention.first().map(|it| it.sentence.as_str());
            assert_eq!(sentence.is_some(), said.is_some(), "{sentence:?}");
            assert!(sentence.unwrap_or_default().starts_with(said.unwrap_or_default()));
        }
    }
}
