//! The kinds of faults.

use std::sync::Arc;
use std::time::Duration;

use ottla_types::Random;

use super::weights::Family;
use crate::workload::Surroundings;
use crate::world::machine::Machine;
use crate::world::network::DnsFault;
use crate::world::stall::{Load, Stall, Which};

/// The ports of brokers and controllers, as in `world::node`.
pub const BROKER: u16 = 9092;
pub const CONTROLLER: u16 = 9093;

/// A fault. Machines are named by their number, both ends of a link by their names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// The process dies and is started again.
    Killed(i32),
    /// The process dies at its n-th call to the disk from now.
    KilledWithin(i32, u64),
    /// The process stands still.
    Paused(i32),
    /// The power fails and comes back; unsynced writes are kept, lost or torn.
    WithoutPower(i32),
    /// The power fails at its n-th call to the disk from now.
    WithoutPowerWithin(i32, u64),
    /// The volume is detached, and attached again: the process dies, and unsynced writes are kept,
    /// lost or torn, but the machine runs on.
    Detached(i32),
    /// The machine comes back with empty disks.
    DisksReplaced(i32),
    /// The machine comes back with a snapshot of its disks from early in the run.
    DisksRestored(i32),
    /// The machine comes back without its catalog, some files of a partition, or both. The random number selects them.
    FilesLost(i32, u64),
    /// A bit flips in a sealed segment. The random number selects it.
    Rotten(i32, u64),
    /// Links (from, to) let nothing through, or nothing of that service. Everything arrives later.
    Cut(Vec<(String, String)>, Option<u16>),
    /// The machine connects to others, but nobody can connect to it, or to that service of it.
    Walled(i32, Option<u16>),
    /// The machine's name server fails.
    Dns(i32, DnsFault),
    /// Data on some connections is held back while others go on.
    Stalled(Stall),
    /// Every connection between the two ends, and the data under way on it.
    Reset(String, String),
    /// The clients on that machine lose their connections, and no broker is told.
    Vanished(String),
    /// Messages between the two arrive only at the end of the fault.
    Delayed(String, String),
    /// Each message between the two takes up to so many milliseconds, as over a long distance.
    Far(String, String, u64),
    /// Blocking work is delayed by at most this time.
    SlowDisk(i32, Duration),
    /// The same, except for the quorum's work, which has threads of its own.
    BusyThreads(i32, Duration),
    /// The n-th sync from now fails, and the data that it was for is lost.
    FailedSync(i32, u64),
    /// Nothing more fits on the disk.
    FullDisk(i32),
    /// The wall clock jumps by so many milliseconds, and back.
    WallClock(i32, i64),
    /// Both clocks are too fast or too slow, in parts per million.
    Drift(i32, i64),
}

impl Kind {
    /// Draws a fault on that machine.
    pub fn draw(
        family: Family,
        random: &dyn Random,
        machine: &Machine,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) -> Kind {
        let below = |bound: u64| usize::try_from(random.below(bound)).unwrap_or(0);
        let id = machine.id;
        let other = || {
            let others = others(machine, machines, around);
            others[below(others.len() as u64)].clone()
        };
        match family {
            Family::Kill => Kind::Killed(id),
            Family::KillWithin => Kind::KilledWithin(id, 1 + random.below(60)),
            Family::Power => Kind::WithoutPower(id),
            Family::Detach => Kind::Detached(id),
            Family::PowerWithin => Kind::WithoutPowerWithin(id, 1 + random.below(60)),
            Family::Pause => Kind::Paused(id),
            Family::Cut => Kind::Cut(cut(random, machine, machines, around), None),
            // Brokers go on with each other, and some of them without a controller.
            Family::CutControllers => {
                Kind::Cut(cut(random, machine, machines, around), Some(CONTROLLER))
            }
            Family::NoQuorum => Kind::no_quorum(around.nodes),
            Family::Dns => {
                let (slow, node) = (
                    Duration::from_millis([150, 2_500][below(2)]),
                    &machines[below(machines.len() as u64)].name,
                );
                let faults = [
                    DnsFault::Slow(slow),
                    DnsFault::Down,
                    DnsFault::Unknown(node.clone()),
                    DnsFault::Stale(node.clone()),
                ];
                Kind::Dns(id, faults[below(4)].clone())
            }
            Family::Reset => Kind::Reset(machine.name.clone(), other()),
            Family::Vanish => {
                Kind::Vanished(around.clients[below(around.clients.len() as u64)].clone())
            }
            Family::Delay => Kind::Delayed(machine.name.clone(), other()),
            Family::Distance => Kind::Far(machine.name.clone(), other(), [20, 60, 150][below(3)]),
            Family::Stall => {
                let (here, there) = (machine.name.clone(), other());
                let (from, to) = if below(2) == 0 { (here, there) } else { (there, here) };
                let (load, which) = (Load::Everything, Which::Half(random.below(u64::MAX)));
                Kind::Stalled(Stall { from, to, load, which })
            }
            Family::SlowDisk => Kind::SlowDisk(id, Duration::from_millis([5, 50, 400][below(3)])),
            Family::Wall => Kind::Walled(id, [None, Some(CONTROLLER)][below(2)]),
            Family::FailedSync => Kind::FailedSync(id, 1 + random.below(20)),
            Family::FullDisk => Kind::FullDisk(id),
            Family::Rot => Kind::Rotten(id, random.below(u64::MAX)),
            Family::NewDisks => Kind::DisksReplaced(id),
            Family::OldDisks => Kind::DisksRestored(id),
            Family::LostFiles => Kind::FilesLost(id, random.below(u64::MAX)),
            Family::WallClock => {
                Kind::WallClock(id, [-3_600_000, -1_500, 1_500, 3_600_000][below(4)])
            }
            Family::Drift => Kind::Drift(id, [-20_000, -500, 500, 20_000][below(4)]),
        }
    }

    /// No node reaches the controller of another, while the brokers reach each other.
    pub fn no_quorum(nodes: i32) -> Kind {
        Kind::cut_where(nodes, Some(CONTROLLER), |from, to| from != to)
    }

    /// Cuts the links between those nodes that `is_cut` names.
    pub fn cut_where(nodes: i32, service: Option<u16>, is_cut: impl Fn(i32, i32) -> bool) -> Kind {
        let links = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
        let cut = links.filter(|(from, to)| is_cut(*from, *to));
        Kind::Cut(cut.map(|(from, to)| (format!("n{from}"), format!("n{to}"))).collect(), service)
    }

    /// Draws a fault that kills no process, and ends before a session does.
    pub fn draw_steady(random: &dyn Random, machine: &Machine, machines: &[Arc<Machine>]) -> Kind {
        let others: Vec<_> = machines.iter().filter(|other| other.id != machine.id).collect();
        let below = |bound: usize| usize::try_from(random.below(bound as u64)).unwrap_or(0);
        let (id, other) = (machine.id, others[below(others.len())].name.clone());
        match random.below(8) {
            0..3 => Kind::Paused(id),
            3 => Kind::Delayed(machine.name.clone(), other),
            4 => Kind::Far(machine.name.clone(), other, 150),
            5 => Kind::SlowDisk(id, Duration::from_millis(400)),
            6 => Kind::BusyThreads(id, Duration::from_millis(400)),
            _ => Kind::WallClock(id, [-3_600_000, 3_600_000][below(2)]),
        }
    }

    /// Returns the longest random part of its duration, in milliseconds. Another 50 are always
    /// added.
    pub fn longest_ms(&self) -> u64 {
        match self {
            Kind::Killed(_) | Kind::KilledWithin(..) | Kind::FullDisk(_) => 3_000,
            Kind::WithoutPower(_)
            | Kind::Detached(_)
            | Kind::WithoutPowerWithin(..)
            | Kind::DisksReplaced(_)
            | Kind::DisksRestored(_)
            | Kind::FilesLost(..)
            | Kind::SlowDisk(..)
            | Kind::BusyThreads(..)
            | Kind::Stalled(_) => 4_000,
            Kind::Cut(..) | Kind::Walled(..) | Kind::Paused(_) | Kind::Far(..) => 5_000,
            Kind::Delayed(..) => 600,
            Kind::Reset(..) | Kind::Vanished(_) | Kind::FailedSync(..) | Kind::Rotten(..) => 1,
            Kind::WallClock(..) | Kind::Drift(..) | Kind::Dns(..) => 6_000,
        }
    }

    /// Returns the node that does not run while it lasts.
    pub fn takes_down(&self) -> Option<i32> {
        match self {
            Kind::Killed(id)
            | Kind::KilledWithin(id, _)
            | Kind::WithoutPower(id)
            | Kind::Detached(id)
            | Kind::WithoutPowerWithin(id, _)
            | Kind::DisksReplaced(id)
            | Kind::DisksRestored(id)
            | Kind::FilesLost(id, _) => Some(*id),
            _ => None,
        }
    }

    /// True if it lasts, and is that node's alone. One broken link is not: the cluster may go on with either end.
    pub fn is_confined_to(&self, machine: &Machine, machines: &[Arc<Machine>]) -> bool {
        let is_node = |name: &String| machines.iter().any(|it| it.name == *name);
        let is_its_link =
            |a: &String, b: &String| [a, b].contains(&&machine.name) && is_node(a) && is_node(b);
        match self {
            Kind::Cut(links, _) => {
                let is_cut =
                    |it: &Arc<Machine>| links.iter().any(|(a, b)| [a, b].contains(&&it.name));
                links.iter().all(|(from, to)| is_its_link(from, to)) && machines.iter().all(is_cut)
            }
            Kind::Far(a, b, _) => is_its_link(a, b),
            Kind::Paused(id)
            | Kind::Walled(id, _)
            | Kind::SlowDisk(id, _)
            | Kind::FullDisk(id)
            | Kind::WallClock(id, _)
            | Kind::Drift(id, _) => *id == machine.id,
            _ => self.takes_down() == Some(machine.id),
        }
    }

    /// Returns the node that may lose unsynced writes, or more.
    pub fn loses(&self) -> Option<i32> {
        match self {
            Kind::WithoutPower(id)
            | Kind::Detached(id)
            | Kind::WithoutPowerWithin(id, _)
            | Kind::FailedSync(id, _)
            | Kind::DisksReplaced(id)
            | Kind::DisksRestored(id)
            | Kind::FilesLost(id, _) => Some(*id),
            _ => None,
        }
    }
}

/// Returns the names of all machines but that one, with those of the clients.
fn others(machine: &Machine, machines: &[Arc<Machine>], around: &Surroundings) -> Vec<String> {
    let names = machines.iter().map(|other| other.name.clone()).chain(around.clients.clone());
    names.filter(|name| *name != machine.name).collect()
}

/// Draws a network partition. It separates the machine from all others, from the nodes or from one
/// other, in both directions or one.
fn cut(
    random: &dyn Random,
    machine: &Machine,
    machines: &[Arc<Machine>],
    around: &Surroundings,
) -> Vec<(String, String)> {
    let mut others = others(machine, machines, around);
    match random.below(3) {
        // From the nodes, but not from the clients.
        0 => others.retain(|name| machines.iter().any(|machine| machine.name == *name)),
        1 => {
            let one = usize::try_from(random.below(others.len() as u64)).unwrap_or(0);
            others = vec![others.swap_remove(one)];
        }
        _ => {}
    }
    let ways = random.below(4);
    let mut links = Vec::new();
    for other in others {
        if ways != 1 {
            links.push((machine.name.clone(), other.clone()));
        }
        if ways != 2 {
            links.push((other, machine.name.clone()));
        }
    }
    links
}
