//! Writes of sleepers, late ones, resets, relocations and failovers at random, against a plain model.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

#[derive(Debug, Default)]
struct Model {
    state_epoch: i32,
    start_offset: i64,
    sequence: WriteSequence,
    loose: BTreeMap<Offset, Sleeper>,
    pages: BTreeMap<PageId, SleeperPage>,
    losses: SleeperLosses,
    /// All writes since the last deletion. Any of them may arrive again, or for the first time.
    sent: Vec<ShareStateWrite>,
}

impl Model {
    fn write(&mut self, write: &ShareStateWrite) -> Result<(), ErrorCode> {
        let sleepers = write.sleepers.as_deref().unwrap();
        let is_next = sleepers.sequence.number == self.sequence.number + 1;
        if write.state_epoch.0 != self.state_epoch
            || !(is_next || sleepers.sequence == self.sequence)
        {
            return Err(ErrorCode::FencedStateEpoch);
        }
        if is_next {
            self.start_offset = self.start_offset.max(write.start_offset.0);
            (self.sequence, self.losses) = (sleepers.sequence, sleepers.losses);
            self.loose.retain(|offset, _| !sleepers.removed.contains(offset));
            self.loose.extend(sleepers.put.iter().map(|it| (it.offset, *it)));
            self.pages.retain(|id, _| !sleepers.removed_pages.contains(id));
            self.pages.extend(sleepers.added_pages.iter().map(|it| (it.header.id, it.clone())));
        }
        Ok(())
    }

    fn random_write(&self, random: &mut StdRng) -> ShareStateWrite {
        let writer = i64::try_from(self.sent.len()).unwrap();
        let sequence = WriteSequence { writer, number: self.sequence.number + 1 };
        let mut write = SleeperWrite { sequence, losses: self.losses, ..SleeperWrite::default() };
        write.losses.count += random.random_range(0..2_i64);
        for _ in 0..random.random_range(0..4) {
            write.removed.push(Offset(random.random_range(0..12)));
            write.put.push(Sleeper {
                delivery_count: random.random_range(0..20),
                key: random.random_bool(0.5).then(|| KeyHash(random.random())),
                turn: random.random::<bool>().then(|| Turn(random.random())),
                is_dead: random.random(),
                ..sleeper(random.random_range(0..12), random.random_range(0..3))
            });
        }
        for id in (0..6).map(PageId) {
            let is_removed = random.random_bool(0.04);
            write.removed_pages.extend(is_removed.then_some(id));
            if random.random_bool(0.2) && (is_removed || !self.pages.contains_key(&id)) {
                write.added_pages.push(page(
                    id.0,
                    random.random_range(0..9999),
                    random.random_range(1..6),
                ));
            }
        }
        let (state_epoch, sleepers) = (StateEpoch(self.state_epoch), Some(Box::new(write)));
        ShareStateWrite { state_epoch, sleepers, ..change(self.start_offset + 1, "") }
    }

    fn check(&self, bench: &mut Bench, key: &SharePartitionKey) {
        let expected = StoredSleepers {
            sequence: self.sequence,
            loose: self.loose.values().copied().collect(),
            pages: self.pages.values().map(|page| page.header).collect(),
            losses: self.losses,
        };
        let read = bench.read(key, 0);
        assert_eq!(
            sleeper_codec::decode_stored(&sleeper_codec::encode_stored(&read.sleepers)),
            Ok(expected)
        );
        assert_eq!(read.start_offset, Some(Offset(self.start_offset)));
        let ids: Vec<i64> = self.pages.keys().map(|id| id.0).collect();
        let pages = bench.read_pages(key, (0, self.state_epoch), &ids).unwrap();
        assert!(pages.iter().eq(self.pages.values()));
    }

    fn step(&mut self, bench: &mut Bench, key: &SharePartitionKey, random: &mut StdRng) {
        match random.random_range(0..60) {
            0 | 1 => bench.fail_over(),
            2..10 => bench.pass(INTERVAL / 2),
            10..16 => _ = bench.relocate(),
            16 => {
                let sent = std::mem::take(&mut self.sent);
                *self = Model { state_epoch: self.state_epoch + 1, sent, ..Model::default() };
            }
            // A group of the same name may get the same epoch.
            17 => {
                bench.submit(key, StateOperation::Delete).unwrap();
                *self = Model { state_epoch: self.state_epoch, ..Model::default() };
            }
            18 | 19 => self.start_offset += 1,
            20..30 if !self.sent.is_empty() => {
                let back = random.random_range(0..self.sent.len().min(4));
                let late = self.sent[self.sent.len() - 1 - back].clone();
                assert_eq!(self.write(&late), bench.write(key, late));
            }
            _ => {
                let write = self.random_write(random);
                self.sent.push(write.clone());
                if random.random_bool(0.9) {
                    assert_eq!(self.write(&write), bench.write(key, write));
                }
            }
        }
        // It changes something only where the model was reset, deleted or moved.
        bench.submit(key, initialize(self.state_epoch, Some(self.start_offset))).unwrap();
    }
}

#[test]
fn sleepers_equal_a_plain_model_and_the_replay_from_every_start() {
    let mut relocations = 0;
    for seed in 0..20 {
        println!("seed {seed}");
        let mut random = StdRng::seed_from_u64(seed);
        let mut bench = Bench::new(random.random_range(0..12));
        let keys = ["a", "b", "c"].map(key);
        let mut models: [Model; 3] = Default::default();
        for key in &keys {
            bench.submit(key, initialize(0, Some(0))).unwrap();
        }
        for step in 1..=240 {
            // The last key is seldom used, and so gets cold.
            let index = [0, 0, 0, 0, 1, 1, 2][random.random_range(0..7)];
            let was_relocating = bench.relocation.is_some();
            models[index].step(&mut bench, &keys[index], &mut random);
            relocations += usize::from(was_relocating && bench.relocation.is_none());
            models[index].check(&mut bench, &keys[index]);
            // A replica's log may begin anywhere before the leader's.
            if step == 60 + seed * 4 {
                let first_needed = usize::try_from(bench.machine.first_needed().0).unwrap();
                (0..=first_needed).for_each(|start| _ = bench.replay(start));
            }
        }
        bench.settle(4);
        let (settled, kinds) = (bench.log.len(), bench.kinds());
        bench.fail_over();
        bench.settle(2);
        assert_eq!(bench.log.len(), settled, "an idle log rests");
        let live: usize = models.iter().map(|model| model.pages.len()).sum();
        assert!(kinds.len() <= 3 + 3 * live, "{kinds} for {live} pages");
        keys.iter().zip(&models).for_each(|(key, model)| model.check(&mut bench, key));
    }
    assert!(relocations > 20, "{relocations}");
}
