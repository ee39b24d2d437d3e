//! Record batches, version 2, byte for byte as in Kafka. Does no I/O. Every length and count is
//! checked before it is used.
//!
//! - `header`: the 61 bytes at the start of every batch
//! - `batch`: one batch, and an iterator over many
//! - `running_crc`: verifies batches that pass in pieces
//! - `compression`: the four codecs in Kafka's framings, with a limit on the unpacked size
//! - `decode`, `varint`: the records in a batch
//! - `builder`: creates batches
//! - `assign`: writes a leader's offset and epoch into a finished batch
//! - `control`: the records that mark the ends of transactions
//! - `raw`, `retain`: undecoded records, and the batch that compaction leaves of them
//! - [`delay`]: the headers that delay a record for share groups
//! - [`header_rule`]: what a log asks about a record's headers
//! - `search`: finds records by their content
//! - `error`: errors of batches and records

mod assign;
mod batch;
mod builder;
#[cfg(test)]
mod byte_tests;
mod compression;
mod control;
mod decode;
pub mod delay;
mod error;
mod header;
pub mod header_rule;
#[cfg(test)]
mod oracle_tests;
mod raw;
mod retain;
mod running_crc;
mod search;
pub mod varint;

pub use assign::assign;
pub use batch::{Batch, Batches, MAX_DECOMPRESSED_BYTES, batches, verify_crc};
pub use builder::BatchBuilder;
pub use compression::Compression;
pub use control::{ControlType, EndTransactionMarker, TransactionEnd};
pub use decode::{Header, Record, Records};
pub use error::RecordError;
pub use header::{BatchHeader, BatchSpan, CRC_FROM, HEADER_BYTES, TimestampType};
pub use raw::{RawRecord, RawRecords, raw_records};
pub use retain::{Retained, emptied};
pub use running_crc::RunningCrc;
pub use search::{Decode, Search, SearchError, SearchIn, SearchQuery};
