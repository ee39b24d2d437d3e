//! Finds batches and aborted transactions below the local log start, in the chunks that remote storage gives.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::error::ReadError;
use crate::known::transactions::AbortedTransaction;
use crate::partition_log::Log;
use crate::tiered::reads::RemoteChunk;
use ottla_types::Offset;

impl Log {
    /// The chunk that holds `offset`.
    pub(crate) fn remote_chunk(&self, offset: Offset) -> Result<RemoteChunk, ReadError> {
        let chunk = self.remote_reads().ok_or(ReadError::Loading { offset })?.chunk(offset)?;
        if chunk.next_offset <= offset {
            let name = &self.topic_partition;
            return Err(ReadError::Remote(format!(
                "Remote storage gave no records of {name} for offset {offset}."
            )));
        }
        Ok(chunk)
    }

    /// Lets the cache know when a read of `offsets` has finished its chunk.
    pub(crate) fn note_read(&self, offsets: Range<Offset>) {
        if offsets.start < self.local_log_start_offset()
            && let Some(reads) = self.remote_reads()
        {
            reads.note_read_until(offsets.end);
        }
    }

    /// Turns the failure to read a chunk's file into [`ReadError::Remote`]: it says nothing about this log's own files.
    pub(crate) fn blame_chunk(&self, offset: Offset, error: ReadError) -> ReadError {
        if let Some(reads) = self.remote_reads() {
            reads.discard(offset);
        }
        let name = &self.topic_partition;
        ReadError::Remote(format!(
            "The cached copy of the remote records of {name} at offset {offset} cannot be read: {error}."
        ))
    }

    /// Adds the aborted transactions with records in `offsets`, as far as those lie below the local log start, to `local`.
    pub(crate) fn with_remote_aborted(
        &self,
        offsets: Range<Offset>,
        local: Vec<AbortedTransaction>,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let end = offsets.end.min(self.local_log_start_offset());
        let mut next = offsets.start.max(self.log_start_offset());
        if next >= end {
            return Ok(local);
        }
        let mut found: BTreeMap<Offset, AbortedTransaction> =
            local.into_iter().map(|aborted| (aborted.last_offset, aborted)).collect();
        while next < end {
            let chunk = self.remote_chunk(next)?;
            let is_within = |aborted: &&AbortedTransaction| {
                aborted.first_offset < offsets.end && aborted.last_offset >= offsets.start
            };
            for aborted in chunk.aborted.iter().filter(is_within) {
                // A log that has read its producers anew knows only the local part of a transaction.
                let known = found.entry(aborted.last_offset).or_insert(*aborted);
                known.first_offset = known.first_offset.min(aborted.first_offset);
            }
            next = chunk.next_offset;
        }
        Ok(found.into_values().collect())
    }
}
