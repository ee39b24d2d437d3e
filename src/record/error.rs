//! Errors of batches and records, with the protocol's codes for them.

use ottla_types::ErrorCode;

/// The reason why a batch or its records cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The bytes end before the batch does: at the end of a fetch, or of a file that a crash cut
    /// off.
    #[error("the batch needs {needed_bytes} bytes, there are {available_bytes}")]
    Incomplete {
        /// The size needed: that of the header, or of the whole batch once its length is known.
        needed_bytes: usize,
        /// The number of bytes available.
        available_bytes: usize,
    },
    /// The length field has an impossible value.
    #[error("a batch cannot be {0} bytes long behind its length field")]
    InvalidLength(i32),
    /// Format 0 or 1, from before Kafka 0.11.
    #[error("record format {0} is not supported: only version 2 is")]
    OldFormat(i8),
    /// An unknown format.
    #[error("unknown record format {0}")]
    UnknownFormat(i8),
    /// The checksum does not match the content.
    #[error("the checksum is {computed:#010x}, the batch says {stored:#010x}")]
    Checksum {
        /// The checksum in the batch.
        stored: u32,
        /// The checksum of the content.
        computed: u32,
    },
    /// An unknown codec number.
    #[error("unknown compression type {0}")]
    UnknownCompression(u8),
    /// The codec cannot unpack the records.
    #[error("{codec} records cannot be unpacked: {reason}")]
    Decompression {
        codec: &'static str,
        /// The codec's error.
        reason: String,
    },
    /// The codec cannot pack the records.
    #[error("records cannot be packed with {codec}: {reason}")]
    Compression {
        codec: &'static str,
        /// The codec's error.
        reason: String,
    },
    /// The records unpack to more than the caller allows.
    #[error("the records unpack to more than {limit_bytes} bytes")]
    TooLarge {
        /// The caller's limit.
        limit_bytes: usize,
    },
    /// The records violate the format.
    #[error("invalid record: {0}")]
    Invalid(&'static str),
}

impl RecordError {
    /// Returns the protocol's code for the error.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            RecordError::Incomplete { .. }
            | RecordError::InvalidLength(_)
            | RecordError::UnknownFormat(_)
            | RecordError::Checksum { .. }
            | RecordError::Decompression { .. } => ErrorCode::CorruptMessage,
            RecordError::OldFormat(_) => ErrorCode::UnsupportedForMessageFormat,
            RecordError::UnknownCompression(_) => ErrorCode::UnsupportedCompressionType,
            RecordError::Compression { .. }
            | RecordError::TooLarge { .. }
            | RecordError::Invalid(_) => ErrorCode::InvalidRecord,
        }
    }
}
