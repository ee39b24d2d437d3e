//! Operations, late writes, time and failovers at random, against a model that keeps each offset by itself.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

type Records = BTreeMap<i64, (i16, DeliveryState)>;

#[derive(Debug, Default)]
struct Model {
    state_epoch: StateEpoch,
    leader_epoch: LeaderEpoch,
    start_offset: Offset,
    records: Records,
}

impl Model {
    fn write(&mut self, write: &ShareStateWrite) -> Result<(), ErrorCode> {
        if write.leader_epoch < self.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if write.state_epoch != self.state_epoch {
            return Err(ErrorCode::FencedStateEpoch);
        }
        self.start_offset = self.start_offset.max(write.start_offset);
        for (offset, written) in write.batches.iter().flat_map(records_of) {
            let record = self.records.entry(offset).or_insert(written);
            *record = written.max(*record);
        }
        self.records = self.records.split_off(&self.start_offset.0);
        Ok(())
    }

    fn random_write(&self, random: &mut StdRng) -> ShareStateWrite {
        let start_offset = self.start_offset.plus(random.random_range(0..3));
        let count = random.random_range(0..4);
        let batch = |_| {
            let first_offset = start_offset.plus(random.random_range(0..30));
            StateBatch {
                first_offset,
                last_offset: first_offset.plus(random.random_range(0..8)),
                state: DeliveryState::from_code([0, 2, 3, 4][random.random_range(0..4)]).unwrap(),
                delivery_count: random.random_range(1..4),
            }
        };
        ShareStateWrite {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset,
            delivery_complete_count: 0,
            batches: (0..count).map(batch).collect(),
            sleepers: None,
        }
    }

    fn check(&self, read: &StoredShareState, seed: u64) {
        assert_eq!(read.state_epoch, self.state_epoch, "seed {seed}");
        assert_eq!(read.start_offset, Some(self.start_offset), "seed {seed}");
        let records: Vec<_> = read.batches.iter().flat_map(records_of).collect();
        assert_eq!(records, Vec::from_iter(self.records.clone()), "seed {seed}");
        for pair in read.batches.windows(2) {
            let [one, next] = [pair[0], pair[1]];
            let is_alike = (one.state, one.delivery_count) == (next.state, next.delivery_count);
            assert!(!is_alike || one.last_offset.plus(1) < next.first_offset, "seed {seed}");
        }
    }
}

fn records_of(batch: &StateBatch) -> impl Iterator<Item = (i64, (i16, DeliveryState))> + use<> {
    let record = (batch.delivery_count, batch.state);
    (batch.first_offset.0..=batch.last_offset.0).map(move |offset| (offset, record))
}

#[test]
fn state_equals_a_plain_model_and_the_replay_of_the_pruned_log() {
    for seed in 0..60 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut bench = Bench::new(random.random_range(0..12));
        let keys = ["a", "b", "c"].map(key);
        let mut models: [Model; 3] = Default::default();
        let mut sent: [Vec<ShareStateWrite>; 3] = Default::default();
        for key in &keys {
            bench.submit(key, initialize(0, Some(0))).unwrap();
        }
        for _ in 0..200 {
            // The last key is seldom used, and so gets cold.
            let index = [0, 0, 0, 0, 1, 1, 2][random.random_range(0..7)];
            let (key, model, sent) = (&keys[index], &mut models[index], &mut sent[index]);
            match random.random_range(0..30) {
                0 => bench.fail_over(),
                1..4 => bench.pass(INTERVAL / 2),
                4 => model.leader_epoch = model.leader_epoch.next(),
                5 | 6 => {
                    if random.random_bool(0.5) {
                        bench.submit(key, StateOperation::Delete).unwrap();
                    }
                    model.state_epoch.0 += 1;
                    (model.start_offset.0, model.records) = (3, Records::new());
                    bench.submit(key, initialize(model.state_epoch.0, Some(3))).unwrap();
                }
                7..12 if !sent.is_empty() => {
                    let late = sent[random.random_range(0..sent.len())].clone();
                    assert_eq!(model.write(&late), bench.write(key, late), "seed {seed}");
                }
                _ => {
                    let write = model.random_write(&mut random);
                    sent.push(write.clone());
                    assert_eq!(model.write(&write), bench.write(key, write), "seed {seed}");
                }
            }
            model.check(&bench.read(key, model.leader_epoch.0), seed);
        }
        for _ in 0..3 {
            bench.pass(INTERVAL);
        }
        assert_eq!(bench.kinds(), "SSS", "seed {seed}");
        bench.fail_over();
    }
}
