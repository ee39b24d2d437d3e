//! The small files that Kafka keeps beside its segments, as bytes. Pure. An error says what is wrong, and
//! the caller says with which file.

use std::collections::{BTreeMap, VecDeque};
use std::str::FromStr;

use bytes::{Buf, BufMut};

use crate::known::epochs::EpochStart;
use crate::known::producers::{ProducerBatch, ProducerState};
use crate::known::transactions::AbortedTransaction;
use ottla_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs, TopicPartition};

// In a data directory.
pub(crate) const LOG_START_CHECKPOINT: &str = "log-start-offset-checkpoint";
pub(crate) const RECOVERY_POINT_CHECKPOINT: &str = "recovery-point-offset-checkpoint";
pub(crate) const HIGH_WATERMARK_CHECKPOINT: &str = "replication-offset-checkpoint";
pub(crate) const CLEANER_CHECKPOINT: &str = "cleaner-offset-checkpoint";
pub(crate) const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
// In a log's folder.
pub const EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
pub(crate) const INDEX: &str = ".index";
pub(crate) const TIME_INDEX: &str = ".timeindex";
pub(crate) const TRANSACTION_INDEX: &str = ".txnindex";
pub(crate) const SNAPSHOT: &str = ".snapshot";

const SNAPSHOT_VERSION: i16 = 1;
/// The version and the checksum, which covers the rest.
const SNAPSHOT_HEADER_BYTES: usize = 6;
const PRODUCER_BYTES: usize = 46;
const ABORTED_BYTES: usize = 34;
const INDEX_ENTRY_BYTES: usize = 8;
const TIME_ENTRY_BYTES: usize = 12;

/// The name of a file that belongs to the segment, or the state, at `base`.
pub(crate) fn file_beside(base: Offset, suffix: &str) -> String {
    format!("{:020}{suffix}", base.0)
}

/// Reads a checkpoint file: the version, the number of entries, and a line for each.
fn read_lines<T>(bytes: &[u8], entry: impl Fn(&[&str]) -> Option<T>) -> Result<Vec<T>, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "it is no text")?;
    let mut lines = text.lines();
    // Kafka creates these files empty.
    let Some(version) = lines.next() else { return Ok(Vec::new()) };
    if version != "0" {
        return Err("its first line is not the version 0".to_owned());
    }
    let count: usize = lines.next().and_then(number).ok_or("its second line is no number")?;
    let read = |(index, line): (usize, &str)| {
        let words: Vec<&str> = line.split_whitespace().collect();
        entry(&words).ok_or_else(|| format!("line {} is no entry", index + 3))
    };
    let entries = lines.enumerate().map(read).collect::<Result<Vec<T>, String>>()?;
    if entries.len() != count {
        return Err(format!("it has {} entries, and says that it has {count}", entries.len()));
    }
    Ok(entries)
}

fn number<T: FromStr>(word: &str) -> Option<T> {
    word.parse().ok()
}

fn write_lines(lines: impl ExactSizeIterator<Item = String>) -> Vec<u8> {
    let mut text = format!("0\n{}\n", lines.len());
    text.extend(lines.map(|line| line + "\n"));
    text.into_bytes()
}

/// Reads one of the checkpoint files of a data directory.
pub(crate) fn read_offsets(bytes: &[u8]) -> Result<BTreeMap<TopicPartition, Offset>, String> {
    let entries = read_lines(bytes, |words| {
        let [topic, partition, offset] = *words else { return None };
        Some((TopicPartition::new(topic, number(partition)?), Offset(number(offset)?)))
    })?;
    Ok(entries.into_iter().collect())
}

pub(crate) fn write_offsets(offsets: &BTreeMap<TopicPartition, Offset>) -> Vec<u8> {
    let lines = offsets.iter();
    write_lines(lines.map(|(log, at)| format!("{} {} {}", log.topic, log.partition.0, at.0)))
}

pub fn read_epochs(bytes: &[u8]) -> Result<Vec<EpochStart>, String> {
    read_lines(bytes, |words| {
        let [epoch, start] = *words else { return None };
        Some(EpochStart {
            epoch: LeaderEpoch(number(epoch)?),
            start_offset: Offset(number(start)?),
        })
    })
}

pub(crate) fn write_epochs(epochs: &[EpochStart]) -> Vec<u8> {
    write_lines(epochs.iter().map(|entry| format!("{} {}", entry.epoch.0, entry.start_offset.0)))
}

/// Reads a snapshot of the producers. It has only the last batch of each.
pub(crate) fn read_producers(bytes: &[u8]) -> Result<BTreeMap<ProducerId, ProducerState>, String> {
    let (mut header, mut rest) = bytes
        .split_at_checked(SNAPSHOT_HEADER_BYTES)
        .filter(|(_, rest)| rest.len() >= 4)
        .ok_or("it is cut off")?;
    let version = header.get_i16();
    if version != SNAPSHOT_VERSION {
        return Err(format!("its version is {version}"));
    }
    if header.get_u32() != crc32c::crc32c(rest) {
        return Err("its checksum is wrong".to_owned());
    }
    let count = rest.get_u32();
    if u64::from(count) * PRODUCER_BYTES as u64 != rest.len() as u64 {
        return Err(format!("{} bytes are not {count} producers", rest.len()));
    }
    Ok(rest.as_chunks::<PRODUCER_BYTES>().0.iter().map(|entry| read_producer(entry)).collect())
}

fn read_producer(mut entry: &[u8]) -> (ProducerId, ProducerState) {
    let (id, epoch) = (ProducerId(entry.get_i64()), ProducerEpoch(entry.get_i16()));
    let (last_sequence, last_offset, delta) = (entry.get_i32(), entry.get_i64(), entry.get_i32());
    let timestamp = TimestampMs(entry.get_i64());
    let (coordinator_epoch, transaction_start) = (entry.get_i32(), entry.get_i64());
    let batch = (last_offset >= 0).then(|| ProducerBatch {
        // Sequence numbers wrap from `i32::MAX` to 0. Coordinators write without any.
        base_sequence: if last_sequence < 0 {
            -1
        } else {
            last_sequence.wrapping_sub(delta) & i32::MAX
        },
        last_sequence,
        base_offset: Offset(last_offset.saturating_sub(i64::from(delta))),
        last_offset: Offset(last_offset),
        timestamp,
    });
    // The snapshot does not say where a producer began. Too low an offset costs only a read of the
    // headers when the log is cut.
    let is_first =
        |batch: &ProducerBatch| batch.base_sequence == 0 && epoch.0 == 0 && coordinator_epoch < 0;
    let state = ProducerState {
        epoch,
        batches: batch.into_iter().collect::<VecDeque<_>>(),
        last_seen: timestamp,
        coordinator_epoch,
        transaction_start: (transaction_start >= 0).then_some(Offset(transaction_start)),
        first_offset: batch.filter(is_first).map_or(Offset::ZERO, |batch| batch.base_offset),
    };
    (id, state)
}

pub(crate) fn write_producers(producers: &BTreeMap<ProducerId, ProducerState>) -> Vec<u8> {
    let mut entries = Vec::with_capacity(4 + producers.len() * PRODUCER_BYTES);
    entries.put_i32(i32::try_from(producers.len()).unwrap_or(i32::MAX));
    for (id, state) in producers {
        let last = state.batches.back();
        let delta = last.map_or(0, |batch| batch.last_offset.since(batch.base_offset));
        entries.put_i64(id.0);
        entries.put_i16(state.epoch.0);
        entries.put_i32(last.map_or(-1, |batch| batch.last_sequence));
        entries.put_i64(last.map_or(-1, |batch| batch.last_offset.0));
        entries.put_i32(i32::try_from(delta).unwrap_or(i32::MAX));
        entries.put_i64(state.last_seen.0);
        entries.put_i32(state.coordinator_epoch);
        entries.put_i64(state.transaction_start.map_or(-1, |offset| offset.0));
    }
    let mut bytes = Vec::with_capacity(SNAPSHOT_HEADER_BYTES + entries.len());
    bytes.put_i16(SNAPSHOT_VERSION);
    bytes.put_u32(crc32c::crc32c(&entries));
    bytes.extend(entries);
    bytes
}

/// Reads the index of the transactions that a segment's markers aborted.
pub(crate) fn read_aborted(bytes: &[u8]) -> Result<Vec<AbortedTransaction>, String> {
    let (entries, []) = bytes.as_chunks::<ABORTED_BYTES>() else {
        return Err("it is cut off".to_owned());
    };
    let read = |entry: &[u8; ABORTED_BYTES]| {
        let mut entry = &entry[..];
        match entry.get_i16() {
            0 => Ok(AbortedTransaction {
                producer_id: ProducerId(entry.get_i64()),
                first_offset: Offset(entry.get_i64()),
                last_offset: Offset(entry.get_i64()),
                last_stable_offset: Offset(entry.get_i64()),
            }),
            version => Err(format!("an entry has the version {version}")),
        }
    };
    entries.iter().map(read).collect()
}

pub(crate) fn write_aborted(aborted: &[AbortedTransaction]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(aborted.len() * ABORTED_BYTES);
    for entry in aborted {
        bytes.put_i16(0);
        bytes.put_i64(entry.producer_id.0);
        for offset in [entry.first_offset, entry.last_offset, entry.last_stable_offset] {
            bytes.put_i64(offset.0);
        }
    }
    bytes
}

/// Returns the entries of an index, without the zeros that Kafka reserves behind them.
fn index_entries<const N: usize>(bytes: &[u8]) -> Result<&[[u8; N]], String> {
    let (entries, []) = bytes.as_chunks::<N>() else { return Err("it is cut off".to_owned()) };
    let used = entries.iter().rposition(|entry| *entry != [0; N]).map_or(0, |last| last + 1);
    Ok(&entries[..used])
}

fn offset_in(base: Offset, relative: u32) -> Offset {
    Offset(base.0.saturating_add(i64::from(relative)))
}

/// Reads a segment's index: for some appends an offset of their last batch, and the position of their first batch.
pub(super) fn read_index(bytes: &[u8], base: Offset) -> Result<Vec<(Offset, u64)>, String> {
    let read = |entry: &[u8; INDEX_ENTRY_BYTES]| {
        let mut entry = &entry[..];
        (offset_in(base, entry.get_u32()), u64::from(entry.get_u32()))
    };
    let entries: Vec<_> = index_entries(bytes)?.iter().map(read).collect();
    let rise = entries.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1);
    if rise { Ok(entries) } else { Err("its entries do not rise".to_owned()) }
}

/// Reads a segment's time index: the largest timestamp so far, and an offset of the batch that has it. Kafka
/// adds an entry with each of the index, and when it seals the segment, if that timestamp has risen.
pub(super) fn read_time_index(
    bytes: &[u8],
    base: Offset,
) -> Result<Vec<(TimestampMs, Offset)>, String> {
    let read = |entry: &[u8; TIME_ENTRY_BYTES]| {
        let mut entry = &entry[..];
        (TimestampMs(entry.get_i64()), offset_in(base, entry.get_u32()))
    };
    let entries: Vec<_> = index_entries(bytes)?.iter().map(read).collect();
    let rise = entries.is_sorted_by(|a, b| a.0 < b.0 && a.1 <= b.1);
    if rise { Ok(entries) } else { Err("its entries do not rise".to_owned()) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn kafkas_checkpoint_files_are_read_and_written() {
        let text = b"0\n2\na.b 10 0\norders 3 77\n";
        let offsets = read_offsets(text).unwrap();
        assert_eq!(offsets[&TopicPartition::new("orders", 3)], Offset(77));
        assert_eq!(write_offsets(&offsets), text);
        let text = b"0\n2\n0 0\n4 19\n";
        let epochs = read_epochs(text).unwrap();
        assert_eq!(epochs[1], EpochStart { epoch: LeaderEpoch(4), start_offset: Offset(19) });
        assert_eq!(write_epochs(&epochs), text);
        assert_eq!(read_offsets(b""), Ok(BTreeMap::new()));
        for (text, problem) in [
            (&b"1\n0\n"[..], "version"),
            (b"0\n", "second line"),
            (b"0\n2\na 1 5\n", "says that it has 2"),
            (b"0\n1\na 1\n", "line 3"),
            (b"\xff", "no text"),
        ] {
            assert!(read_offsets(text).unwrap_err().contains(problem), "{problem}");
        }
    }

    #[test]
    fn kafkas_producer_snapshot_keeps_wrapped_sequences_and_shows_any_damage() {
        let batch = ProducerBatch {
            base_sequence: i32::MAX - 1,
            last_sequence: 2,
            base_offset: Offset(10),
            last_offset: Offset(14),
            timestamp: TimestampMs(5),
        };
        let writing = ProducerState {
            epoch: ProducerEpoch(3),
            batches: [batch].into(),
            last_seen: TimestampMs(5),
            coordinator_epoch: 2,
            transaction_start: Some(Offset(8)),
            first_offset: Offset::ZERO,
        };
        let fenced =
            ProducerState { batches: [].into(), transaction_start: None, ..writing.clone() };
        let producers = BTreeMap::from([(ProducerId(7), writing), (ProducerId(9), fenced)]);
        let bytes = write_producers(&producers);
        assert_eq!(read_producers(&bytes), Ok(producers));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert!(read_producers(&damaged).is_err(), "changed at {at}");
            assert!(read_producers(&bytes[..at]).is_err(), "cut at {at}");
        }
    }
}
