//! Random histories. `World::assign` checks the rules at each step; here it is checked where the
//! steps lead, and what they cost.

use std::collections::BTreeSet;

use super::world::{END, World};
use crate::group::streams::task::{Assignment, Tasks};
use ottla_types::random::next_mixed;

const SEEDS: u64 = 100;

#[derive(Clone, Copy, PartialEq)]
enum Clients {
    New,
    Old,
    Mixed,
}

struct Run {
    world: World,
    clients: Clients,
    seed: u64,
    random: u64,
}

impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("seed {}: {}", self.seed, self.world.show());
        }
    }
}

impl Run {
    fn new(seed: u64, clients: Clients) -> Run {
        let mut run = Run { world: World::default(), clients, seed, random: seed };
        let subtopologies: Vec<_> =
            (0..=run.below(4)).map(|_| (1 + run.below(9) as i32, run.below(3) > 0)).collect();
        run.world = World::new(&subtopologies);
        run.change_settings();
        (0..=run.below(4)).for_each(|_| run.start_process());
        run
    }

    fn below(&mut self, bound: usize) -> usize {
        (next_mixed(&mut self.random) % bound as u64) as usize
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> Option<T> {
        (!items.is_empty()).then(|| items[self.below(items.len())].clone())
    }

    fn change_settings(&mut self) {
        self.world.standby_replicas = self.below(4);
        self.world.warmup_replicas = [0, 1, 2, 2, 5][self.below(5)];
        self.world.rack_tags = ["zone", "cluster"].map(String::from)[..self.below(3)].to_vec();
        let (tasks, quarters) =
            (self.world.all_tasks().collect::<Vec<_>>(), [0, 0, 1, 4][self.below(4)]);
        self.world.small = tasks.into_iter().filter(|_| self.below(4) < quarters).collect();
    }

    /// Starts a process, perhaps with its old disk, or adds threads to one that runs.
    fn start_process(&mut self) {
        let (number, threads) = (self.below(7), [1, 1, 2, 3][self.below(4)]);
        let is_old = self.clients == Clients::Old || self.clients == Clients::Mixed && number < 3;
        let racks = 1 + self.seed as usize % 3;
        let instance = self.world.start(&format!("p{number}"), threads);
        instance.is_old = is_old;
        instance.rack = Some((number % racks).to_string());
        let tags = [("zone", number % 3), ("cluster", number % 2)].into_iter().take(number.max(1));
        instance.tags = tags.map(|(name, value)| (name.into(), value.to_string().into())).collect();
    }

    /// Its disk falls behind, or is lost.
    fn stop_process(&mut self) {
        let name = format!("p{}", self.below(7));
        self.world.stop(&name);
        let lag = [0, 1, 500, END][self.below(4)];
        if let Some(instance) = self.world.instances.get_mut(&name) {
            instance.disk.values_mut().for_each(|offset| *offset -= lag);
            instance.disk.retain(|_, offset| *offset > 0);
        }
    }

    fn change(&mut self) {
        match self.below(12) {
            0..=3 => self.start_process(),
            4..=6 => self.stop_process(),
            7 if !self.world.threads.is_empty() => {
                let member = self.below(self.world.threads.len());
                self.world.threads.remove(member);
            }
            8 => {
                let (index, count) = (self.below(self.world.tasks.len()), self.below(12) as i32);
                self.world.tasks.values_mut().nth(index).unwrap().count = count;
            }
            9 => self.change_settings(),
            10 => {
                let stopped = std::mem::take(&mut self.world.threads);
                stopped.iter().for_each(|thread| _ = self.world.start(&thread.process, 1));
            }
            _ => (0..2).for_each(|_| self.change()),
        }
    }

    /// Some members follow their targets, and some copies catch up.
    fn make_some_progress(&mut self) {
        for member in 0..self.world.threads.len() {
            if self.below(3) > 0 {
                self.world.follow(member);
                let target = self.world.threads[member].target.clone();
                for task in target.standby.iter().chain(&target.warmup) {
                    if self.below(2) == 0 {
                        self.world.catch_up(member, task);
                    }
                }
            }
        }
    }

    /// Lets the warm-ups catch up in any order. None may lose its destination on the way.
    fn finish_warmups(&mut self) {
        while let Some((member, task)) = self.pick(&self.world.warmups()) {
            self.make_some_progress();
            self.world.catch_up(member, &task);
            let before = self.world.warmups();
            self.world.assign();
            assert!(self.world.threads[member].target.active.contains(&task));
            for (member, task) in before {
                let target = &self.world.threads[member].target;
                assert!(target.active.contains(&task) || target.warmup.contains(&task));
            }
        }
    }
}

#[test]
fn any_history_keeps_the_rules_and_ends_in_balance_with_the_fewest_moves() {
    for seed in 0..SEEDS {
        let mut run = Run::new(seed, [Clients::New, Clients::Mixed][seed as usize % 2]);
        for _ in 0..4 {
            for _ in 0..=run.below(3) {
                run.make_some_progress();
                run.change();
                run.world.assign();
            }
            let fewest = run.world.fewest_moves();
            run.world.moves = 0;
            run.finish_warmups();
            assert_eq!(run.world.moves, fewest);
        }
    }
}

/// An orphan may go beyond a member's share, which costs a move. Nothing else may.
#[test]
fn one_change_costs_the_fewest_moves_and_at_most_one_for_each_orphan_with_state() {
    for seed in 0..SEEDS {
        let mut run = Run::new(seed, [Clients::New, Clients::Old][seed as usize % 2]);
        for _ in 0..6 {
            run.world.settle();
            run.change();
            let world = &mut run.world;
            let tasks: Tasks = world.all_tasks().collect();
            let owned: Tasks = world.in_role(|it| &it.active).into_iter().map(|it| it.1).collect();
            let orphans = tasks.difference(&owned).filter(|task| world.is_stateful(task)).count();
            let warms_up = run.clients == Clients::New && world.warmup_replicas > 0;
            let fewest = world.fewest_moves() + owned.difference(&tasks).count();
            let (moves, _) = world.cost_of_settling();
            assert!(moves <= fewest + if warms_up { orphans } else { 0 }, "{moves} > {fewest}");
        }
    }
}

fn differ_by(world: &World, count: impl Fn(&Assignment) -> usize) -> usize {
    let counts: BTreeSet<usize> = world.threads.iter().map(|it| count(&it.target)).collect();
    counts.last().unwrap() - counts.first().unwrap()
}

#[test]
fn first_assignment_spreads_every_subtopology_and_the_stateful_tasks() {
    for seed in 0..SEEDS {
        let world = &mut Run::new(seed, Clients::New).world;
        world.assign();
        for name in world.tasks.keys() {
            let count =
                |it: &Assignment| it.active.iter().filter(|it| it.subtopology == *name).count();
            assert!(differ_by(world, count) <= 1, "subtopology {name}");
        }
        assert!(
            differ_by(world, |it| it.active.iter().filter(|it| world.is_stateful(it)).count()) <= 1
        );
    }
}

#[test]
fn without_racks_no_standby_could_go_to_a_member_with_two_tasks_fewer() {
    for seed in (0..SEEDS).step_by(3) {
        let mut run = Run::new(seed, Clients::New);
        for _ in 0..6 {
            run.change();
            let world = &mut run.world;
            world.rack_tags.clear();
            world.settle();
            let load = |member: usize| world.threads[member].target.all().count();
            for (host, task) in world.in_role(|it| &it.standby) {
                let holders = world.threads.iter().enumerate();
                let others = holders.filter(|(it, thread)| {
                    *it != host && thread.target.all().any(|it| *it == task)
                });
                let taken: Vec<&String> = others.map(|(_, thread)| &thread.process).collect();
                let mut free = (0..world.threads.len())
                    .filter(|&it| !taken.contains(&&world.threads[it].process));
                assert!(free.all(|member| load(member) + 1 >= load(host)), "{task}");
            }
        }
    }
}
