//! How often each family of faults comes in a run.

use ottla_types::Random;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    Kill,
    KillWithin,
    Power,
    PowerWithin,
    Detach,
    Pause,
    Cut,
    CutControllers,
    NoQuorum,
    Dns,
    Reset,
    Vanish,
    Delay,
    Distance,
    Stall,
    Wall,
    SlowDisk,
    FailedSync,
    FullDisk,
    Rot,
    NewDisks,
    OldDisks,
    LostFiles,
    WallClock,
    Drift,
}

const USUAL: [(Family, u64); 25] = [
    (Family::Kill, 8),
    (Family::KillWithin, 8),
    (Family::Power, 4),
    (Family::PowerWithin, 8),
    (Family::Detach, 4),
    (Family::Pause, 8),
    (Family::Cut, 12),
    (Family::CutControllers, 8),
    (Family::NoQuorum, 2),
    (Family::Dns, 4),
    (Family::Reset, 4),
    (Family::Vanish, 0),
    (Family::Delay, 8),
    (Family::Distance, 8),
    (Family::Stall, 20),
    (Family::Wall, 4),
    (Family::SlowDisk, 4),
    (Family::FailedSync, 4),
    (Family::FullDisk, 4),
    (Family::Rot, 4),
    (Family::NewDisks, 1),
    (Family::OldDisks, 0),
    (Family::LostFiles, 0),
    (Family::WallClock, 4),
    (Family::Drift, 3),
];

/// The families that come at all, with their weights.
#[derive(Debug, Clone)]
pub struct Weights<F = Family>(Vec<(F, u64)>);

impl Weights {
    pub fn usual() -> Weights {
        Weights::of(&USUAL)
    }

    /// Only faults that no process ends with. A restart would mend much.
    pub fn of_silence() -> Weights {
        Weights(vec![(Family::Cut, 1), (Family::CutControllers, 1), (Family::Pause, 1)])
    }

    /// For a topic with `min.insync.replicas=1`, which promises nothing if a machine loses data.
    pub fn without_losses() -> Weights {
        use Family::{
            Cut, CutControllers, Delay, Distance, Dns, Drift, Kill, Pause, Reset, Stall, Wall,
        };
        let families =
            [Kill, Pause, Cut, CutControllers, Dns, Reset, Delay, Distance, Stall, Wall, Drift];
        Weights(families.map(|family| (family, 1)).to_vec())
    }

    /// Faults that make one replica lead while the other is away.
    pub fn of_crashes() -> Weights {
        use Family::{Cut, Kill, KillWithin, Pause, PowerWithin};
        Weights(vec![(Kill, 4), (KillWithin, 2), (PowerWithin, 1), (Cut, 1), (Pause, 1)])
    }

    /// Faults that take old records from a replica, among others that let the ISR be whole at times.
    pub fn of_old_records() -> Weights {
        let losses = [
            Family::OldDisks,
            Family::LostFiles,
            Family::Rot,
            Family::KillWithin,
            Family::PowerWithin,
        ];
        Weights(losses.map(|family| (family, 1)).into_iter().chain([(Family::Reset, 14)]).collect())
    }

    /// Nothing may rot once a machine has lost files, so repairs need runs of their own.
    pub fn of_rot() -> Weights {
        Weights(vec![(Family::Rot, 8), (Family::KillWithin, 1), (Family::Reset, 3)])
    }

    pub fn drawn(random: &dyn Random) -> Weights {
        Weights::drawn_from(&USUAL, random)
    }
}

impl<F: Copy + PartialEq> Weights<F> {
    pub fn of(usual: &[(F, u64)]) -> Self {
        Weights(usual.iter().copied().filter(|(_, weight)| *weight > 0).collect())
    }

    /// Leaves out most families or few. A run with few reaches states that the others would prevent.
    pub fn drawn_from(usual: &[(F, u64)], random: &dyn Random) -> Self {
        let tenths = 1 + random.below(9);
        let chosen = usual.iter().filter(|_| random.below(10) < tenths);
        let weights: Vec<_> = chosen.map(|(family, _)| (*family, 1 << random.below(5))).collect();
        if weights.is_empty() { Weights::of(usual) } else { Weights(weights) }
    }

    pub fn has(&self, family: F) -> bool {
        self.0.iter().any(|(known, _)| *known == family)
    }

    pub fn draw(&self, random: &dyn Random) -> F {
        let mut lot = random.below(self.0.iter().map(|(_, weight)| weight).sum());
        let is_drawn = |(_, weight): &&(F, u64)| {
            let is_drawn = lot < *weight;
            lot = lot.saturating_sub(*weight);
            is_drawn
        };
        self.0.iter().find(is_drawn).unwrap().0
    }
}
