//! Kafka's metadata on all voters: whether its election finds the snapshot of the way back, and the logs
//! that a run of Kafka leaves. A majority has what was committed. The others lag, or have a longer log
//! that was never committed.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ottla_record::{BatchBuilder, batches};
use ottla_storage::Disk;
use ottla_types::{LeaderEpoch, Offset, Random, TimestampMs};
use uuid::Uuid;

use super::Failure;
use crate::round_trip::files::Files;
use crate::world::clock::EPOCH_MS;
use crate::world::machine::Machine;

const FOLDER: &str = "/data/__cluster_metadata-0";

/// The kinds of metadata records.
const REMOVE_TOPIC: u8 = 9;
const PRODUCER_IDS: u8 = 15;
const NO_OP: u8 = 20;
const BEGIN_TRANSACTION: u8 = 23;
const ABORT_TRANSACTION: u8 = 25;

/// The number of producer ids in a block.
const BLOCK: i64 = 1_000;

/// The end of a voter's metadata. The greater one wins an election.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    epoch: i32,
    end: i64,
}

impl Position {
    /// Returns the end of the metadata in those files; none if they have none.
    pub fn of(files: &Files) -> Option<Position> {
        let segments = files.named(Path::new(FOLDER), "log");
        let all = segments.into_iter().flat_map(|(_, bytes)| batches(bytes).flatten());
        let logged = all.map(|batch| Position {
            epoch: batch.header.partition_leader_epoch.0,
            end: batch.header.next_offset().0,
        });
        logged.chain(Snapshot::newest(files).map(|snapshot| snapshot.position)).max()
    }
}

/// A snapshot of the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    position: Position,
    bytes: Bytes,
}

impl Snapshot {
    fn newest(files: &Files) -> Option<Snapshot> {
        let (name, bytes) = files.named(Path::new(FOLDER), "checkpoint").pop()?;
        let (end, epoch) = name.split_once('-')?;
        let position = Position { epoch: epoch.parse().ok()?, end: end.parse().ok()? };
        Some(Snapshot { position, bytes: bytes.clone() })
    }

    /// Returns the snapshot that all voters have after the way back. `old` are the ends of Kafka's
    /// metadata before it: a voter that is left out still has its own, and must not win with it.
    pub fn elected(voters: &[Files], old: &[Position]) -> Result<Snapshot, Failure> {
        let first = voters.first().and_then(Snapshot::newest).ok_or("n1 has no snapshot")?;
        let new = first.position;
        for (files, id) in voters.iter().zip(1..) {
            if Snapshot::newest(files).as_ref() != Some(&first) {
                return Err(format!("n{id} has another snapshot for Kafka than n1").into());
            }
            if let Some(end) = Position::of(files).filter(|end| *end != new) {
                return Err(
                    format!("n{id} has a log up to {end:?} beside a snapshot at {new:?}").into()
                );
            }
        }
        match old.iter().find(|old| old.epoch >= new.epoch || old.end > new.end) {
            Some(old) => {
                Err(format!("an old log up to {old:?} outvotes Kafka's snapshot at {new:?}").into())
            }
            None => Ok(first),
        }
    }

    /// Returns the first producer id that Kafka would give out.
    fn next_producer_id(&self) -> Result<i64, Failure> {
        let mut next = 0;
        for batch in batches(&self.bytes) {
            let batch = batch?;
            batch.verify_crc()?;
            let records = if batch.header.is_control() { Vec::new() } else { batch.records()? };
            for value in records.into_iter().filter_map(|record| record.value) {
                // After the frame come a broker's id and its epoch.
                if let [1, PRODUCER_IDS, 0, fields @ ..] = &value[..] {
                    let id = fields.get(12..20).ok_or("a record of producer ids is too short")?;
                    next = i64::from_be_bytes(id.try_into()?);
                }
            }
        }
        Ok(next)
    }
}

/// A metadata log that follows a snapshot.
#[derive(Debug, Clone)]
struct MetadataLog {
    position: Position,
    bytes: Vec<u8>,
}

impl MetadataLog {
    /// Begins the epoch of a new leader.
    fn elect(&mut self, leader: i32, voters: u8) -> Result<(), Failure> {
        self.position.epoch += 1;
        let ids = (1..=voters).flat_map(|id| [0, 0, 0, id, 0]);
        let all: Vec<u8> = std::iter::once(voters + 1).chain(ids).collect();
        // The version, the leader, the voters, those that have elected it, and no tagged fields.
        let change = [&[0, 0][..], &leader.to_be_bytes(), &all[..], &all[..], &[0]].concat();
        self.append(self.batch().control(), Some(&[0, 0, 0, 2]), &change)
    }

    fn write(&mut self, kind: u8, fields: &[u8]) -> Result<(), Failure> {
        self.append(self.batch(), None, &[&[1, kind, 0][..], fields, &[0]].concat())
    }

    fn batch(&self) -> BatchBuilder {
        BatchBuilder::new(Offset(self.position.end)).leader_epoch(LeaderEpoch(self.position.epoch))
    }

    fn append(
        &mut self,
        mut batch: BatchBuilder,
        key: Option<&[u8]>,
        value: &[u8],
    ) -> Result<(), Failure> {
        batch.push(TimestampMs(EPOCH_MS), key, Some(value), &[])?;
        self.bytes.extend_from_slice(&batch.build()?);
        self.position.end += 1;
        Ok(())
    }
}

/// Lets Kafka's quorum run on `snapshot`. Whatever it does not commit deletes `topic`. Returns the
/// producer ids that it has given out.
pub fn run(
    voters: &[Arc<Machine>],
    snapshot: &Snapshot,
    topic: Uuid,
    random: &dyn Random,
) -> Result<Range<i64>, Failure> {
    // Kafka runs for long: Ottla's own terms and offsets must not pass Kafka's by chance.
    let Position { epoch, end } = snapshot.position;
    let begin = Position { epoch: epoch + 1_000, end: end + 1_000_000 };
    let first_id = snapshot.next_producer_id()?;
    let ids = first_id..first_id + BLOCK;
    let [lagging, deposed, committed, ahead] =
        logs(begin, voters.len().try_into()?, topic, ids.end)?;
    let first = usize::try_from(random.below(voters.len() as u64))?;
    for (nth, machine) in voters.iter().cycle().skip(first).take(voters.len()).enumerate() {
        let log = match (nth <= voters.len() / 2, random.below(3) == 0) {
            (true, true) => &ahead,
            (true, false) => &committed,
            (false, true) => &lagging,
            (false, false) => &deposed,
        };
        machine.trace.note(&machine.name, format_args!("Kafka has metadata to {:?}", log.position));
        store(machine, snapshot, begin, log)?;
    }
    Ok(ids)
}

/// Returns four logs from `begin` on: one that lags; the longest, of a leader that was deposed; one
/// with all that is committed; and one that goes on into a transaction that never ends.
fn logs(
    begin: Position,
    voters: u8,
    topic: Uuid,
    next_id: i64,
) -> Result<[MetadataLog; 4], Failure> {
    let mut lagging = MetadataLog { position: begin, bytes: Vec::new() };
    lagging.elect(1, voters)?;
    let mut deposed = lagging.clone();
    deposed.write(REMOVE_TOPIC, topic.as_bytes())?;
    (0..20).try_for_each(|_| deposed.write(NO_OP, &[]))?;
    let mut committed = lagging.clone();
    committed.elect(2, voters)?;
    committed.write(BEGIN_TRANSACTION, &[])?;
    committed.write(REMOVE_TOPIC, topic.as_bytes())?;
    committed.write(ABORT_TRANSACTION, &[])?;
    let block = [&1_i32.to_be_bytes()[..], &1_i64.to_be_bytes(), &next_id.to_be_bytes()].concat();
    committed.write(PRODUCER_IDS, &block)?;
    let mut ahead = committed.clone();
    ahead.write(BEGIN_TRANSACTION, &[])?;
    ahead.write(REMOVE_TOPIC, topic.as_bytes())?;
    Ok([lagging, deposed, committed, ahead])
}

/// Replaces a voter's metadata: the same state as a snapshot at `begin`, and `log` after it.
fn store(
    machine: &Machine,
    snapshot: &Snapshot,
    begin: Position,
    log: &MetadataLog,
) -> Result<(), Failure> {
    let (disk, folder) = (machine.disk(), Path::new(FOLDER));
    for entry in disk.list(folder)?.iter().filter(|entry| entry.name.starts_with('0')) {
        disk.remove_file(&folder.join(&entry.name))?;
    }
    let Position { epoch, end } = begin;
    disk.write_atomic(&folder.join(format!("{end:020}-{epoch:010}.checkpoint")), &snapshot.bytes)?;
    disk.write_atomic(&folder.join(format!("{end:020}.log")), &log.bytes)?;
    let state = format!(
        "{{\"clusterId\":\"\",\"leaderId\":-1,\"leaderEpoch\":{},\"votedId\":-1,\
         \"appliedOffset\":0,\"currentVoters\":[],\"data_version\":0}}",
        log.position.epoch
    );
    Ok(disk.write_atomic(&folder.join("quorum-state"), state.as_bytes())?)
}
