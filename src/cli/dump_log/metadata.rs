//! The entries of the metadata log and its snapshots, as text.

use std::io::{Read, Write};
use std::path::Path;

use bytes::Bytes;
use openraft::EntryPayload;

use ottla_controller::raft::{entry, snapshot};
use ottla_kraft as kraft;
use ottla_metadata::{MetadataRecord, MirrorRecord};
use ottla_record::{Batch, BatchHeader, HEADER_BYTES, Record};

/// The records in an entry of the metadata log, as text; or one record of Kafka's metadata log.
pub(super) fn lines(batch: &Batch, stored: &Record) -> Vec<String> {
    // Ottla's entries have a key, and Kafka's records have none.
    let kafkas = stored.value.clone().filter(|_| stored.key.is_none()).and_then(kraft::record_text);
    if let Some(text) = kafkas {
        return vec![text];
    }
    let entry = match entry::decode(batch) {
        Ok(entry) => entry,
        Err(error) => return vec![format!("cannot be read: {error}")],
    };
    match entry.payload {
        EntryPayload::Blank => vec!["a new leader's first entry".to_owned()],
        EntryPayload::Membership(membership) => vec![format!("{membership:?}")],
        EntryPayload::Normal(data) => data.records.into_iter().map(record).collect(),
    }
}

/// True for an entry with the passwords and keys for a mirror's source.
pub(super) fn has_mirror_secrets(batch: &Batch) -> bool {
    if batch.header.record_count != 1 {
        return false;
    }
    let Ok(EntryPayload::Normal(data)) = entry::decode(batch).map(|it| it.payload) else {
        return false;
    };
    let mut records = data.records.into_iter().map(MetadataRecord::decode);
    records.any(|it| matches!(it, Ok(MetadataRecord::Mirror(MirrorRecord::Source(_)))))
}

fn record(bytes: Bytes) -> String {
    match MetadataRecord::decode(bytes) {
        Ok(record) => format!("{record:?}"),
        Err(error) => format!("cannot be read: {error}"),
    }
}

/// Where a snapshot ends, if it is Kafka's: that consists of batches, as a segment does.
pub(super) fn kafkas_snapshot(path: &Path) -> Option<kraft::Position> {
    let mut head = [0; HEADER_BYTES];
    std::fs::File::open(path).ok()?.read_exact(&mut head).ok()?;
    BatchHeader::parse(&head).ok().filter(|header| header.base_offset.0 == 0)?;
    kraft::snapshot_position(path.file_name()?.to_str()?)
}

/// Prints a snapshot of the metadata: its end offset, its epoch and its records.
pub(super) fn dump_snapshot(path: &Path, out: &mut impl Write) -> anyhow::Result<()> {
    let bytes = Bytes::from(std::fs::read(path)?);
    match snapshot::inspect(&bytes) {
        Ok((meta, records)) => {
            let end = meta.last_log_id.map_or(0, |id| id.index + 1);
            let term = meta.last_log_id.map_or(0, |id| id.leader_id.term);
            writeln!(out, "Snapshot end offset: {end}, epoch: {term}")?;
            for bytes in records {
                writeln!(out, "| payload: {}", record(bytes))?;
            }
        }
        Err(error) => writeln!(out, "| cannot be read: {error}")?,
    }
    Ok(())
}
