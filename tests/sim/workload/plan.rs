//! The work of the clients in a run, drawn from its seed.

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use super::extras::Extras;
use super::member::Protocol;
use super::transactional::Generation;
use crate::tiering::plan::TieringPlan;

/// The way in which a producer sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sending {
    /// Each record once, with acks 0, 1 or all at random.
    Once,
    /// Again and again until it is acknowledged, with sequence numbers.
    Idempotent,
}

#[derive(Debug, Clone)]
pub struct Plan {
    pub partitions: i32,
    pub producers: Vec<Sending>,
    /// The number of consumers that read each partition.
    pub readers: u32,
    /// Consumers that read in groups: all of one protocol are one group.
    pub members: Vec<Protocol>,
    /// The producers with transactions.
    pub transactional: Vec<Generation>,
    /// The epoch with which their transactional ids begin.
    pub first_epoch: i16,
    /// The sequence number with which each epoch of a producer begins.
    pub first_sequence: i32,
    /// True if a producer's batches arrive out of order, and from its last epoch.
    pub disorders: bool,
    /// True if a client commits offsets, fetches them, and deletes their group.
    pub keeps_offsets: bool,
    /// True if clients write to a compacted topic too.
    pub compacts: bool,
    /// True if that topic loses records in unclean elections.
    pub loses_values: bool,
    /// The number of clients that create topics, use them and delete them.
    pub founders: u32,
    /// True if a client changes the topic's configuration and deletes its oldest records.
    pub upkeep: bool,
    /// True if a client gives leadership back to the preferred replicas time and again.
    pub moves: bool,
    /// True if a client raises the metadata's level, and lowers it.
    pub raises: bool,
    /// The number of clients that register schemas.
    pub schemas: u32,
    /// True if a client gives partitions other replicas.
    pub reassigns: bool,
    /// The longest pause between two such requests.
    pub reassign_pause_ms: u64,
    /// True if a client makes and removes ACLs.
    pub rules: bool,
    /// True if a client changes the quorum's voters.
    pub votes: bool,
    /// True if the cluster goes to Kafka and back. A client asks for one producer id after the other then.
    pub visits_kafka: bool,
    /// The factor by which producers pause longer than usual.
    pub leisure: u64,
    /// The size of a header that only makes each record larger.
    pub padding_bytes: usize,
    pub extras: Extras,
    /// The tiers, if the clients' topics have two.
    pub tiering: Option<TieringPlan>,
}

impl Plan {
    /// Draws the plan of a seed.
    pub fn of(seed: u64) -> Plan {
        let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x71a9));
        let partitions = 1 + i32::try_from(random.below(4)).unwrap_or(0);
        let producers = (0..1 + random.below(3)).map(|_| match random.below(3) {
            0 => Sending::Once,
            _ => Sending::Idempotent,
        });
        let producers = producers.collect();
        let readers = if partitions > 2 { 1 } else { 2 };
        let members = match random.below(5) {
            0 | 1 => Vec::new(),
            2 => vec![Protocol::Classic; 3],
            3 => vec![Protocol::Consumer; 3],
            _ => vec![Protocol::Classic, Protocol::Classic, Protocol::Consumer, Protocol::Consumer],
        };
        let founders = [0, 0, 1, 2][usize::try_from(random.below(4)).unwrap_or(0)];
        let upkeep = random.below(3) == 0;
        let moves = random.below(2) == 0;
        let raises = false;
        let transactional = transactional(seed);
        Plan {
            partitions,
            producers,
            readers,
            members,
            transactional,
            first_epoch: [0, i16::MAX - 1 - random.below(12) as i16]
                [usize::from(random.below(4) == 0)],
            first_sequence: first_sequence(seed),
            disorders: random.below(3) == 0,
            keeps_offsets: random.below(3) == 0,
            founders,
            upkeep,
            moves,
            raises,
            schemas: if mix(seed ^ 0x5c4e).is_multiple_of(3) { 2 } else { 0 },
            reassigns: mix(seed ^ 0x5ea5).is_multiple_of(3),
            reassign_pause_ms: 1_000,
            rules: mix(seed ^ 0xac1) % 4 == 1,
            votes: mix(seed ^ 0x70fe).is_multiple_of(4),
            visits_kafka: false,
            compacts: false,
            loses_values: false,
            leisure: 1,
            padding_bytes: 0,
            extras: Extras::default(),
            tiering: None,
        }
    }

    /// Returns the sequence number that follows so many records of a producer's epoch.
    pub fn sequence(&self, records: i32) -> i32 {
        self.first_sequence.wrapping_add(records) & i32::MAX
    }

    /// Returns a plan with one partition and one consumer.
    pub fn quiet() -> Plan {
        Plan {
            partitions: 1,
            producers: Vec::new(),
            readers: 1,
            members: Vec::new(),
            transactional: Vec::new(),
            first_epoch: 0,
            first_sequence: 0,
            disorders: false,
            keeps_offsets: false,
            founders: 0,
            upkeep: false,
            moves: false,
            raises: false,
            schemas: 0,
            reassigns: false,
            reassign_pause_ms: 1_000,
            rules: false,
            votes: false,
            visits_kafka: false,
            compacts: false,
            loses_values: false,
            leisure: 1,
            padding_bytes: 0,
            extras: Extras::default(),
            tiering: None,
        }
    }

    /// True if clients write to the compacted topic alone.
    pub fn only_compacts(&self) -> bool {
        self.compacts && self.producers.is_empty()
    }

    /// True if the clients' topic loses committed records in unclean elections.
    pub fn is_unclean(&self) -> bool {
        self.tiering.is_some_and(|tiering| tiering.is_unclean)
    }

    /// Adds what scenarios of faults need: records that are acknowledged by the leader alone, a reader of
    /// offsets, and leaders that come back to their places.
    pub fn follow_scripts(&mut self) {
        self.producers = vec![Sending::Once, Sending::Idempotent];
        (self.moves, self.keeps_offsets) = (true, true);
    }
}

fn transactional(seed: u64) -> Vec<Generation> {
    let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x7a5c));
    match random.below(5) {
        0 | 1 => Vec::new(),
        2 => vec![Generation::Old],
        3 => vec![Generation::New],
        _ => vec![Generation::New, Generation::Old],
    }
}

/// In every fourth run the sequence numbers wrap: within a transaction, or after many batches.
fn first_sequence(seed: u64) -> i32 {
    let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x5e90));
    match random.below(8) {
        0 => i32::MAX - random.below(8) as i32,
        1 => i32::MAX - random.below(300) as i32,
        _ => 0,
    }
}
