//! Random members, operators, topics, failing jobs, late requests and failovers. No member has a partition without
//! state, only an operator takes progress away, no offset outlives its deletion, a replay of the log gives the same
//! group, also after compaction, and left alone the members read everything.

use std::collections::{BTreeMap, BTreeSet};

use super::world::*;
use crate::group::GroupConfig;
use crate::group::share::job::JobOutcome;
use crate::group::tests::Bench;
use ottla_types::random::next_mixed;
use ottla_types::{TopicId, TopicIdPartition};

const TOPICS: [&str; 3] = ["t", "u", "v"];
const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// The offset of all resets. Members that begin at 0 do not get that far.
const FAR: i64 = 1_000;

struct Run {
    world: World,
    seed: u64,
    random: u64,
    /// The epoch that each member believes to have.
    epochs: BTreeMap<&'static str, i32>,
    /// The start offsets that members have reached, and that no operator has touched since.
    progress: BTreeMap<TopicIdPartition, i64>,
    /// The topics that were reset since their offsets were last deleted.
    reset: BTreeSet<TopicId>,
    /// Jobs that are done and not yet reported.
    outcomes: Vec<JobOutcome>,
}

impl Run {
    fn below(&mut self, bound: usize) -> usize {
        (next_mixed(&mut self.random) % bound as u64) as usize
    }

    fn heartbeat(&mut self, member: &'static str, topics: Option<&[&str]>) {
        let request = match (self.epochs.get(member), topics) {
            (Some(&epoch), None) => beat(member, epoch),
            (epoch, topics) => subscribe(member, *epoch.unwrap_or(&0), topics.unwrap_or(&TOPICS)),
        };
        let response = self.world.heartbeat(request);
        match response.error_code {
            0 => self.epochs.insert(member, response.member_epoch),
            _ => self.epochs.remove(member),
        };
    }

    /// The members make progress in all their partitions.
    fn consume(&mut self) {
        let members = self.world.group().map(|group| group.members.clone()).unwrap_or_default();
        for one in members.values().flat_map(|member| member.assigned.iter()) {
            if self.world.image.topic_by_id(one.topic_id).is_some() {
                let state = self.world.states.get_mut(&one);
                let (epoch, start) =
                    state.unwrap_or_else(|| panic!("seed {}: no state", self.seed));
                let may_skip = self.reset.contains(&one.topic_id);
                assert!(may_skip || *start < Some(FAR), "seed {}: records are skipped", self.seed);
                self.progress.insert(one, *start.insert(start.unwrap_or(0) + 1));
                self.world.sent.push((one, Request::Write(*epoch, *start)));
            }
        }
    }

    /// An operator's request that is parked may change `topic`, or all topics.
    fn operate(&mut self, topic: &str) {
        let id = self.world.image.topic(topic).map(|topic| topic.id);
        let kind = self.below(3);
        let (request, touched): (_, Option<TopicId>) = match kind {
            0 => (self.world.alter(&[(topic, 0, FAR)]), id),
            1 => (self.world.delete_offsets(&[topic]), id),
            _ => (self.world.delete_group(), None),
        };
        if self.world.errors(request).is_none() {
            self.progress.retain(|one, _| touched.is_some_and(|id| id != one.topic_id));
            self.reset.retain(|topic| touched.is_some_and(|id| id != *topic));
            self.reset.extend(id.filter(|_| kind == 0));
        }
    }

    /// Delivers about half of all earlier requests, so that each meets many states.
    fn deliver_late(&mut self) {
        for (one, request) in self.world.sent.clone() {
            if self.below(2) == 0 {
                self.world.receive(one, request);
            }
        }
    }

    fn step(&mut self) {
        let (member, topic) = (MEMBERS[self.below(3)], TOPICS[self.below(3)]);
        let count = self.world.image.topic(topic).map_or(0, |topic| topic.partitions.len());
        match self.below(30) {
            0..=3 => self.heartbeat(member, None),
            4 => self.heartbeat(member, Some(&[topic])),
            5 => drop(self.world.says(beat(member, -1))),
            6 => self.leave_all(),
            7..=9 => self.operate(topic),
            10 if count > 2 => {
                let id = self.world.partition(topic, 0).topic_id;
                self.progress.retain(|one, _| one.topic_id != id);
                self.world.delete_topic(topic);
            }
            10 | 11 => self.world.topic(topic, count as i32 + 1),
            12 => self.world.fail_over(),
            13 => {
                let seconds = [1, 1, 30][self.below(3)];
                self.world.bench.pass(seconds * SECOND);
            }
            14..=16 => {
                let successes = [0, 1, 2, usize::MAX, usize::MAX][self.below(5)];
                let job = self.world.next_job();
                self.outcomes.extend(job.map(|job| self.world.carry_out(job, successes)));
            }
            17..=19 => self.report_all(),
            20 => {
                self.world.bench.log = self.world.bench.compacted();
                self.world.fail_over();
            }
            // An operator who prepares the group, so that the request is not refused.
            21..=23 => {
                self.leave_all();
                self.report_all();
                self.world.work();
                self.operate(topic);
            }
            24 | 25 => {
                self.report_all();
                self.world.work();
            }
            _ => self.deliver_late(),
        }
    }

    fn leave_all(&mut self) {
        MEMBERS.iter().for_each(|member| drop(self.world.says(beat(member, -1))));
        self.epochs.clear();
    }

    fn report_all(&mut self) {
        for outcome in std::mem::take(&mut self.outcomes) {
            self.world.report(outcome);
        }
    }

    fn check_progress(&self) {
        for (one, start) in &self.progress {
            let stored = self.world.states.get(one).and_then(|(_, start)| *start);
            assert_eq!(stored, Some(*start), "seed {}: {one:?}", self.seed);
        }
    }

    fn settle(&mut self) {
        self.report_all();
        for _ in 0..5 {
            self.world.work();
            self.world.bench.pass(SECOND);
            MEMBERS.iter().for_each(|&member| self.heartbeat(member, Some(&TOPICS)));
        }
        let members = self.world.group().unwrap().members.values();
        let read: BTreeSet<_> = members.flat_map(|member| member.assigned.iter()).collect();
        let count: usize = self.world.image.topics.values().map(|it| it.partitions.len()).sum();
        assert_eq!(read.len(), count, "seed {}", self.seed);
        assert!(self.world.bench.parked.is_empty(), "seed {}", self.seed);
    }
}

#[test]
fn random_histories_keep_progress_and_replay_to_the_same_group() {
    for seed in 0..300 {
        let config = if seed % 2 == 0 { at_once() } else { GroupConfig::default() };
        let world = World::with(config.clone(), &[("t", 2)]);
        let (epochs, progress, reset, outcomes) = Default::default();
        let mut run = Run { world, seed, random: seed, epochs, progress, reset, outcomes };
        for step in 0..300 {
            run.step();
            run.check_progress();
            run.consume();
            if step % 50 == 49 {
                let bench = &run.world.bench;
                let compacted = Bench::replaying(config.clone(), &bench.compacted()).machine;
                assert_eq!(durable(&bench.replayed()), durable(&bench.machine), "seed {seed}");
                assert_eq!(durable(&compacted), durable(&bench.machine), "seed {seed}");
            }
        }
        run.settle();
        run.check_progress();
    }
}
