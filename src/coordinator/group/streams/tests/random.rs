//! Threads that behave like the 4.4 client come and go, lose responses, and open tasks late, while the
//! coordinator fails over. No task is ever open twice, a compacted log gives the same group, and left
//! alone the group becomes stable and balanced.

use std::collections::{BTreeMap, BTreeSet};

use super::world::*;
use crate::group::encoding::{decode, encode};
use crate::group::streams::state::StreamsGroup;
use crate::group::tests::Bench;
use ottla_protocol::messages::streams_group_heartbeat::StreamsTaskIds;
use ottla_types::random::next_mixed;

const TASKS: usize = 7;
const THREADS: [&str; 5] = ["a1", "a2", "b1", "b2", "c1"];
const END: i64 = 100_000;

/// The active, standby and warm-up tasks.
type Roles = [Vec<i32>; 3];

#[derive(Default)]
struct Thread {
    epoch: i32,
    /// The last assignment that it got.
    received: Roles,
    open: Roles,
    /// The tasks that it last listed; none after an error.
    sent: Option<Roles>,
}

struct Run {
    world: World,
    seed: u64,
    random: u64,
    threads: BTreeMap<&'static str, Thread>,
}

impl Run {
    fn below(&mut self, bound: usize) -> usize {
        (next_mixed(&mut self.random) % bound as u64) as usize
    }

    fn heartbeat(&mut self, id: &'static str, loses_response: bool) {
        let offset = [0, END][self.below(2)];
        let thread = self.threads.entry(id).or_default();
        let open = &thread.open;
        let request = match thread.epoch {
            0 => join(id),
            epoch if thread.sent.as_ref() == Some(open) => beat(id, epoch),
            epoch => owning(id, epoch, [&open[0], &open[1], &open[2]]),
        };
        let copies: Vec<_> = open[1..].iter().flatten().map(|&task| (task, offset, END)).collect();
        let response = self.world.heartbeat(reporting(request, &copies));
        thread.sent = (!loses_response).then(|| open.clone());
        if loses_response {
            return;
        }
        if response.error_code != 0 {
            *thread = Thread::default();
            return;
        }
        thread.epoch = response.member_epoch;
        let partitions = |list: Vec<StreamsTaskIds>| list.into_iter().flat_map(|it| it.partitions);
        if let [Some(active), Some(standby), Some(warmup)] =
            [response.active_tasks, response.standby_tasks, response.warmup_tasks]
        {
            thread.received = [active, standby, warmup].map(|list| partitions(list).collect());
        }
    }

    fn open_tasks(&mut self, id: &str) {
        if let Some(thread) = self.threads.get_mut(id) {
            thread.open = thread.received.clone();
        }
        let (mut active, mut in_process) = (BTreeSet::new(), BTreeSet::new());
        for (id, thread) in &self.threads {
            let seed = self.seed;
            assert!(
                thread.open[0].iter().all(|task| active.insert(task)),
                "seed {seed}: two owners"
            );
            let mut all = thread.open.iter().flatten();
            assert!(all.all(|task| in_process.insert((&id[..1], task))), "seed {seed}: one folder");
        }
    }

    fn step(&mut self) {
        let id = THREADS[self.below(THREADS.len())];
        match self.below(40) {
            0 if self.threads.remove(id).is_some() => drop(self.world.says(beat(id, -1))),
            1 => {
                self.world.fail_over();
                self.threads.values_mut().for_each(|thread| thread.sent = None);
            }
            2 => {
                let standbys = self.below(3).to_string();
                self.world.set("streams.num.standby.replicas", &standbys);
            }
            3..=5 => self.heartbeat(id, true),
            6..=17 => self.open_tasks(id),
            _ => self.heartbeat(id, false),
        }
    }
}

/// The group after compaction, a trip through the stored form, and a replay.
fn compacted(world: &World) -> StreamsGroup {
    let stored: Vec<_> = world.bench.log.iter().map(encode).collect();
    let mut keys = BTreeSet::new();
    let mut last: Vec<_> =
        stored.into_iter().rev().filter(|it| keys.insert(it.0.clone())).collect();
    last.reverse();
    let log: Vec<_> =
        last.into_iter().map(|(key, value)| decode(key, value).unwrap().unwrap()).collect();
    group_of(&Bench::replaying(at_once(), &log).machine).unwrap().clone()
}

#[test]
fn random_histories_never_open_a_task_twice_and_end_in_balance() {
    for seed in 0..40 {
        let mut run =
            Run { world: World::new(TASKS as i32), seed, random: seed, threads: BTreeMap::new() };
        (0..300).for_each(|_| run.step());
        for id in THREADS.into_iter().cycle().take(THREADS.len() * 60) {
            run.heartbeat(id, false);
            run.open_tasks(id);
        }
        let (group, replayed) = (run.world.group(), compacted(&run.world));
        assert_eq!((group.state_name(), group.warmups().len()), ("Stable", 0), "seed {seed}");
        let loads: Vec<usize> = run.threads.values().map(|thread| thread.open[0].len()).collect();
        assert_eq!(loads.iter().sum::<usize>(), TASKS, "seed {seed}");
        assert!(loads.iter().all(|load| (1..=2).contains(load)), "seed {seed}: {loads:?}");
        let durable = |group: &StreamsGroup| {
            let members = group.members.clone().into_iter();
            let members: Vec<_> =
                members.map(|(id, it)| (id, it.metadata, it.target, it.current)).collect();
            (group.epoch, group.target_epoch, group.inputs.clone(), group.topology.clone(), members)
        };
        assert_eq!(durable(&replayed), durable(group), "seed {seed}");
    }
}
