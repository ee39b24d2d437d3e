//! The content of one file: the current one, and the one after a power failure.

use super::seeded::Seeded;
use ottla_types::TimestampMs;

/// The size of a sector, which a device writes completely or not at all.
const SECTOR_BYTES: u64 = 512;

/// One file's content.
#[derive(Debug, Clone, Default)]
pub struct FileContent {
    /// The content that the running system sees.
    pub current: Vec<u8>,
    /// The space reserved for the file.
    pub allocated_bytes: u64,
    /// The page cache has the bytes from this position on.
    pub cached_from: u64,
    /// The time of the last change, if a test has set one.
    pub modified: Option<TimestampMs>,
    /// The content at the last sync.
    durable: Vec<u8>,
    /// The changes since then, in order.
    unsynced: Vec<Change>,
}

#[derive(Debug, Clone)]
enum Change {
    Write { position: usize, bytes: Vec<u8> },
    SetLen(usize),
}

impl FileContent {
    /// Writes into the page cache.
    pub fn write(&mut self, position: usize, bytes: Vec<u8>) {
        self.change(Change::Write { position, bytes });
    }

    /// Truncates or extends the file in the page cache.
    pub fn set_len(&mut self, len: usize) {
        self.cached_from = self.cached_from.min(len as u64);
        self.change(Change::SetLen(len));
    }

    /// Drops what is synced from the page cache, for good.
    pub fn forget_cached(&mut self) {
        self.cached_from = self.durable.len().min(self.current.len()) as u64;
    }

    /// Makes all changes durable.
    pub fn sync(&mut self) {
        for change in std::mem::take(&mut self.unsynced) {
            apply(&mut self.durable, &change);
        }
    }

    /// Simulates a failed fsync on Linux: the pages count as clean, and no later sync writes them.
    pub fn fail_sync(&mut self) {
        self.unsynced.clear();
    }

    /// Simulates a power failure: each unsynced change survives, is lost or is torn.
    pub fn crash(&mut self, seeded: &mut Seeded) {
        for change in std::mem::take(&mut self.unsynced) {
            match (seeded.below(3), change) {
                (0, _) => {}
                (1, Change::Write { position, bytes }) => {
                    let kept = torn(position, bytes, seeded);
                    apply(&mut self.durable, &kept);
                }
                (_, change) => apply(&mut self.durable, &change),
            }
        }
        self.current = self.durable.clone();
    }

    fn change(&mut self, change: Change) {
        apply(&mut self.current, &change);
        self.unsynced.push(change);
    }
}

/// Keeps only the beginning of a write.
fn torn(position: usize, mut bytes: Vec<u8>, seeded: &mut Seeded) -> Change {
    let sectors = bytes.len() as u64 / SECTOR_BYTES;
    let kept = match sectors {
        // Within a sector, writes are torn too: a device with other sectors is no excuse.
        0 => seeded.below(bytes.len() as u64),
        _ => seeded.below(sectors + 1) * SECTOR_BYTES,
    };
    bytes.truncate(usize::try_from(kept).unwrap_or(usize::MAX));
    Change::Write { position, bytes }
}

fn apply(content: &mut Vec<u8>, change: &Change) {
    match change {
        Change::Write { bytes, .. } if bytes.is_empty() => {}
        Change::Write { position, bytes } => {
            let end = position + bytes.len();
            if content.len() < end {
                content.resize(end, 0);
            }
            content[*position..end].copy_from_slice(bytes);
        }
        Change::SetLen(len) => content.resize(*len, 0),
    }
}
