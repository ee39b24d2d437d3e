//! The state that recovery would derive from a log's batches.

use std::collections::BTreeMap;
use std::path::Path;

use crate::directory::tail::Tail;
use crate::error::StorageError;
use crate::inspect::{Piece, SegmentReader, segment_files};
use crate::known::epochs::EpochStart;
use crate::known::producers::ProducerState;
use crate::known::transactions::AbortedTransaction;
use ottla_storage::Disk;
use ottla_types::{ProducerId, TimestampMs};

/// The state derived from all batches in a log's directory.
#[derive(Debug, Clone, Default)]
pub struct Derived {
    /// The leader epochs that wrote something, oldest first.
    pub epochs: Vec<EpochStart>,
    pub producers: BTreeMap<ProducerId, ProducerState>,
    /// The aborted transactions, by their markers.
    pub aborted: Vec<AbortedTransaction>,
}

/// Derives epochs, producers and aborted transactions from the whole batches in a log's directory.
///
/// # Errors
/// A file cannot be read.
pub fn derive(disk: &dyn Disk, directory: &Path) -> Result<Derived, StorageError> {
    let mut tail = Tail::default();
    for path in segment_files(disk, directory)? {
        let mut reader = SegmentReader::open(disk, &path)?;
        while let Some(piece) = reader.next_piece()? {
            if let Piece::Batch(found) = piece
                && found.is_valid
            {
                tail.fold(&found.batch, true, TimestampMs(i64::MAX));
            }
        }
    }
    Ok(Derived {
        epochs: tail.epochs.entries().to_vec(),
        producers: tail.producers.states().clone(),
        aborted: tail.transactions.aborted().copied().collect(),
    })
}
