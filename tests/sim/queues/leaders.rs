//! Watches who leads the group's partitions, and since when the cluster is calm. Workers are not told the
//! leader epoch in which they acquire a record, but the checker has to know it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_metadata::Image;
use ottla_types::Offset;

use super::history::{Ahead, Reign};
use super::logs::Archive;
use crate::workload::TOPIC;
use crate::world::machine::Machine;

/// The time that brokers get to load their state and find each other, once the cluster is whole.
const SETTLING: Duration = Duration::from_millis(500);

/// A delayed record whose object could not be read is read again after this time.
const UNREADABLE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct Leaders {
    /// Those that last end at `Duration::MAX`.
    pub reigns: Vec<Reign>,
    /// Node, partition and time at which a replica was elected, and had yet to store its epoch.
    pub elected: BTreeSet<(i32, i32, Duration)>,
    /// The highest log start that any leader has had, by partition.
    pub log_starts: BTreeMap<i32, Offset>,
    /// The same for the ends of the logs.
    pub log_ends: BTreeMap<i32, Offset>,
    pub archives: BTreeMap<i32, Archive>,
    /// The sum of all leader epochs in the cluster: it changes with each election.
    epochs: i64,
    pub calm_since: Duration,
}

impl Leaders {
    /// Notes the reigns that have begun or ended in the last step.
    pub fn look(&mut self, machines: &[Arc<Machine>], now: Duration) {
        let mut present = Vec::new();
        for machine in machines {
            let Some(server) = machine.server() else { continue };
            for replica in server.replicas().map(|all| all.online()).unwrap_or_default() {
                let place = replica.topic_partition();
                if place.topic.as_str() != TOPIC {
                    continue;
                }
                self.archives.entry(place.partition.0).or_default().learn(&replica.log());
                let (node, partition) = (machine.id, place.partition.0);
                let Some(epoch) = replica.leadership_epoch() else {
                    let is_elected = replica.describe().role == "elected";
                    self.elected.extend(is_elected.then_some((node, partition, now)));
                    continue;
                };
                let ahead = machine.skew.ahead_ms(now);
                let (until, ahead_ms) = (Duration::MAX, Ahead { least: ahead, most: ahead });
                present.push(Reign { node, partition, epoch, from: now, until, ahead_ms });
                let start = self.log_starts.entry(partition).or_default();
                *start = replica.log().log_start_offset().max(*start);
                let end = self.log_ends.entry(partition).or_default();
                *end = replica.log().log_end_offset().max(*end);
            }
        }
        for reign in self.reigns.iter_mut().filter(|reign| reign.until == Duration::MAX) {
            let name = |it: &Reign| (it.node, it.partition, it.epoch);
            match present.iter().position(|it| name(it) == name(reign)) {
                Some(at) => {
                    let (before, seen) = (reign.ahead_ms, present.remove(at).ahead_ms);
                    let (least, most) = (before.least.min(seen.least), before.most.max(seen.most));
                    reign.ahead_ms = Ahead { least, most };
                }
                None => reign.until = now,
            }
        }
        self.reigns.extend(present);
    }

    /// Puts the calm off unless the cluster is whole and no leader has changed. `image` is none while faults
    /// go on.
    pub fn look_for_calm(
        &mut self,
        machines: &[Arc<Machine>],
        image: Option<&Image>,
        lacked_objects: bool,
        now: Duration,
    ) {
        let partitions = || image.into_iter().flat_map(|image| image.partitions()).map(|it| it.2);
        let epochs = partitions().map(|partition| i64::from(partition.leader_epoch.0)).sum();
        let is_calm = std::mem::replace(&mut self.epochs, epochs) == epochs
            && image.is_some()
            && partitions().all(|it| it.leader.is_some() && it.isr.len() == it.replicas.len())
            && machines.iter().all(|machine| machine.registration().is_some());
        let mut may_fail_reads = !is_calm && lacked_objects;
        for machine in machines {
            // A node cannot tell a lost read from a slow one before its time limit.
            may_fail_reads |= Arc::strong_count(&machine.lost_reads) > 1;
            may_fail_reads |= machine.has_failed_read.swap(false, Ordering::Relaxed);
        }
        if !is_calm || may_fail_reads {
            let since = now + SETTLING + UNREADABLE * u32::from(may_fail_reads);
            self.calm_since = self.calm_since.max(since);
        }
    }
}
