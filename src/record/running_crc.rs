//! Verifies the checksums of batches that are never held whole.

use crate::{BatchHeader, CRC_FROM, HEADER_BYTES, RecordError};

/// The state between the pieces of consecutive batches.
#[derive(Debug, Default)]
pub struct RunningCrc {
    /// As much of the present batch's header as has passed.
    head: Vec<u8>,
    /// The bytes of that batch that are still to come behind its header.
    left_bytes: usize,
    stored: u32,
    /// None for a batch that is not verified.
    computed: Option<u32>,
}

impl RunningCrc {
    /// Takes the next piece, and fails if a batch ends in it whose checksum is wrong. Batches that begin in a trusted piece are
    /// not verified.
    pub fn pass(&mut self, mut piece: &[u8], is_trusted: bool) -> Result<(), RecordError> {
        while !piece.is_empty() {
            if self.head.len() < HEADER_BYTES {
                let (head, rest) = piece.split_at(piece.len().min(HEADER_BYTES - self.head.len()));
                self.head.extend_from_slice(head);
                piece = rest;
                if self.head.len() < HEADER_BYTES {
                    break;
                }
                let header = BatchHeader::parse(&self.head)?;
                self.left_bytes = header.size_bytes().saturating_sub(HEADER_BYTES);
                self.stored = header.crc;
                self.computed = (!is_trusted).then(|| crc32c::crc32c(&self.head[CRC_FROM..]));
            }
            let (body, rest) = piece.split_at(piece.len().min(self.left_bytes));
            self.computed = self.computed.map(|crc| crc32c::crc32c_append(crc, body));
            (self.left_bytes, piece) = (self.left_bytes - body.len(), rest);
            if self.left_bytes == 0 {
                self.head.clear();
                if let Some(computed) = self.computed.filter(|computed| *computed != self.stored) {
                    return Err(RecordError::Checksum { stored: self.stored, computed });
                }
            }
        }
        Ok(())
    }

    /// Fails unless the last piece has ended with a batch.
    pub fn end(&self) -> Result<(), RecordError> {
        match self.head.len() {
            0 => Ok(()),
            available_bytes => Err(RecordError::Incomplete {
                needed_bytes: HEADER_BYTES + self.left_bytes,
                available_bytes,
            }),
        }
    }
}
