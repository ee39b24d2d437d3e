//! Checks whether a producer's records are fit for the log, by the rules of Kafka's LogValidator.
//! Pure. The batch is not changed and its records are not decoded: their frames are walked over in
//! place. Compressed records are decompressed for that, but stay compressed in the batch.

use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::batches::frames::{Frame, walk};
use crate::batches::unpacking::unpack_at_most;
use crate::error::{InvalidBatch, RecordError};
use crate::known::verification::VerificationGuard;
use ottla_record::header_rule;
use ottla_record::{
    Batch, BatchHeader, Compression, RecordError as FormatError, TimestampType, raw_records,
};
use ottla_topic_config::TopicConfig;
use ottla_types::{ErrorCode, ProducerId, TimestampMs};

/// The most bad records that one answer names.
const RECORD_ERRORS_NAMED: usize = 100;

/// One item for each batch of an append: nearly always there is one.
pub type Few<T> = SmallVec<[T; 1]>;

/// The sender of appended records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A producer: everything is checked.
    Client,
    /// A transactional producer. Its transaction is open here, or its coordinator has confirmed that
    /// it includes the partition, under this guard (KIP-890).
    Transaction(Option<VerificationGuard>),
    /// A coordinator of this broker: it may append control records, and more than one batch.
    Coordinator,
    /// The coordinator of a transaction, which ends it with a marker.
    Marker {
        /// True if the marker's epoch is above that of the transaction's records.
        raises_epoch: bool,
    },
    /// The leader of the metadata quorum: as a coordinator, but it sets the timestamps itself.
    RaftLeader,
}

impl AppendOrigin {
    fn is_client(self) -> bool {
        match self {
            AppendOrigin::Client | AppendOrigin::Transaction(_) => true,
            AppendOrigin::Coordinator | AppendOrigin::Marker { .. } | AppendOrigin::RaftLeader => {
                false
            }
        }
    }
}

/// A batch that has passed validation.
#[derive(Debug, Clone)]
pub struct ValidBatch {
    /// Its header as it came.
    pub header: BatchHeader,
    /// The whole batch, header included.
    pub bytes: Bytes,
    /// The timestamp to write, if the topic uses the broker's time.
    pub append_time: Option<TimestampMs>,
    /// The largest timestamp of the records, if the header had a wrong one.
    pub corrected_max_timestamp: Option<TimestampMs>,
    /// The longest time that retention has to keep one of the records. None if no header flags any.
    pub needed_for: Option<Duration>,
}

/// Checks `records` against the format and the topic's configuration. No batch may unpack to more than `unpacked_bytes`.
pub fn validate(
    records: Bytes,
    origin: AppendOrigin,
    config: &TopicConfig,
    now: TimestampMs,
    unpacked_bytes: usize,
) -> Result<Few<ValidBatch>, InvalidBatch> {
    let total_bytes = records.len();
    let mut valid = Few::new();
    let mut rest = records;
    while !rest.is_empty() {
        if origin.is_client() && !valid.is_empty() {
            return Err(invalid_record(
                "Produce requests are only allowed to contain exactly one record batch per partition",
            ));
        }
        let header = BatchHeader::parse(&rest).map_err(|error| format_error(&error))?;
        let size = header.size_bytes();
        if size > rest.len() {
            let message =
                format!("Record batch of {size} bytes is cut off after {} bytes", rest.len());
            return Err(InvalidBatch::new(ErrorCode::CorruptMessage, message));
        }
        let batch = Batch { header, bytes: rest.split_to(size) };
        valid.push(validate_batch(batch, origin, config, now, unpacked_bytes)?);
    }
    if valid.is_empty() {
        return Err(invalid_record(
            "Produce requests must have at least one record batch per partition",
        ));
    }
    if u64::try_from(total_bytes).unwrap_or(u64::MAX) > config.segment_bytes {
        let message = format!(
            "Record batch list of {total_bytes} bytes exceeds the maximum configured segment size of {}",
            config.segment_bytes
        );
        return Err(InvalidBatch::new(ErrorCode::RecordListTooLarge, message));
    }
    Ok(valid)
}

fn validate_batch(
    batch: Batch,
    origin: AppendOrigin,
    config: &TopicConfig,
    now: TimestampMs,
    unpacked_bytes: usize,
) -> Result<ValidBatch, InvalidBatch> {
    if batch.bytes.len() > config.max_message_bytes {
        let message = format!(
            "The record batch size is {} bytes which exceeds the maximum configured value of {}",
            batch.bytes.len(),
            config.max_message_bytes
        );
        if origin.is_client() {
            return Err(InvalidBatch::new(ErrorCode::MessageTooLarge, message));
        }
    }
    batch.verify_crc().map_err(|error| format_error(&error))?;
    validate_header(&batch.header, origin, config)?;
    let append_time = match config.timestamp_type {
        TimestampType::LogAppendTime if origin != AppendOrigin::RaftLeader => Some(now),
        TimestampType::LogAppendTime | TimestampType::CreateTime => None,
    };
    let (seen, needed_for) =
        validate_records(&batch, origin, config, append_time, now, unpacked_bytes)?;
    let Batch { header, bytes } = batch;
    let corrected_max_timestamp =
        (append_time.is_none() && seen != header.max_timestamp).then_some(seen);
    Ok(ValidBatch { header, bytes, append_time, corrected_max_timestamp, needed_for })
}

fn validate_header(
    header: &BatchHeader,
    origin: AppendOrigin,
    config: &TopicConfig,
) -> Result<(), InvalidBatch> {
    let in_offsets = i64::from(header.last_offset_delta) + 1;
    if in_offsets <= 0 {
        let last = header.last_offset_delta;
        return Err(invalid_record(format!("Batch has an invalid offset range: [0, {last}]")));
    }
    if header.record_count <= 0 {
        let count = header.record_count;
        return Err(invalid_record(format!("Invalid reported count for record batch: {count}")));
    }
    if in_offsets != i64::from(header.record_count) {
        return Err(invalid_record(format!(
            "Inconsistent batch offset range [0, {}] and count of records {}",
            header.last_offset_delta, header.record_count
        )));
    }
    if !origin.is_client() {
        return Ok(());
    }
    if header.base_offset.0 != 0 {
        return Err(invalid_record(format!(
            "The baseOffset of the record batch in the append should be 0, but it is {}",
            header.base_offset
        )));
    }
    if header.is_control() {
        return Err(invalid_record("Clients are not allowed to write control records"));
    }
    if header.producer_id != ProducerId::NONE && header.base_sequence < 0 {
        return Err(invalid_record(format!(
            "Invalid sequence number {} in record batch with producerId {}",
            header.base_sequence, header.producer_id
        )));
    }
    if header.is_transactional() && !matches!(origin, AppendOrigin::Transaction(_)) {
        let message = "Transactional records need a transaction that includes the partition";
        return Err(InvalidBatch::new(ErrorCode::InvalidTxnState, message));
    }
    if config.timestamp_type == TimestampType::CreateTime
        && header.timestamp_type() == TimestampType::LogAppendTime
    {
        let message = "Producer should not set timestamp type to LogAppendTime";
        return Err(InvalidBatch::new(ErrorCode::InvalidTimestamp, message));
    }
    Ok(())
}

/// Checks the records and returns their largest timestamp, and [`ValidBatch::needed_for`].
fn validate_records(
    batch: &Batch,
    origin: AppendOrigin,
    config: &TopicConfig,
    append_time: Option<TimestampMs>,
    now: TimestampMs,
    unpacked_bytes: usize,
) -> Result<(TimestampMs, Option<Duration>), InvalidBatch> {
    let header = &batch.header;
    let decompressed;
    let mut check = RecordCheck::new(header, origin, config, now);
    let payload = match header.compression().map_err(|error| format_error(&error))? {
        Compression::None => &batch.bytes[ottla_record::HEADER_BYTES..],
        codec => {
            let packed = &batch.bytes[ottla_record::HEADER_BYTES..];
            decompressed =
                unpack_at_most(unpacked_bytes, |limit_bytes| codec.decompress(packed, limit_bytes))
                    .map_err(|error| format_error(&error))?;
            if origin.is_client() {
                check.max_bytes = config.max_decompressed_message_bytes;
            }
            &decompressed.content[..]
        }
    };
    let is_flagged =
        walk(payload, header.record_count, |frame| check.record(frame)).map_err(invalid_record)?;
    let mut needed_for = None;
    if is_flagged {
        let (longest, faults) = check_flagged(header, payload, append_time, now);
        for fault in faults.into_iter().filter(|_| origin.is_client()) {
            check.refuse(ErrorCode::InvalidRecord, fault.batch_index, fault.message);
            check.has_invalid_header = true;
        }
        needed_for = Some(longest);
    }
    Ok((check.verdict()?, needed_for))
}

/// Returns the longest time for which a record is needed, and the first records with invalid headers. This
/// is a walk of its own, so that batches without flagged records pay nothing for it.
#[inline(never)]
fn check_flagged(
    header: &BatchHeader,
    payload: &[u8],
    append_time: Option<TimestampMs>,
    now: TimestampMs,
) -> (Duration, Vec<RecordError>) {
    let (mut longest, mut faults) = (Duration::ZERO, Vec::new());
    for (batch_index, record) in (0..).zip(raw_records(payload).flatten()) {
        let timestamp = append_time.unwrap_or_else(|| record.timestamp(header));
        match header_rule::needed_for(&record, timestamp, now) {
            Ok(needed_for) => longest = longest.max(needed_for),
            Err(error) if faults.len() < RECORD_ERRORS_NAMED => {
                faults.push(RecordError { batch_index, message: error.to_string() });
            }
            Err(_) => {}
        }
    }
    (longest, faults)
}

/// The state of a walk over the records of one batch.
struct RecordCheck<'a> {
    header: &'a BatchHeader,
    key_required: bool,
    max_bytes: usize,
    earliest: i64,
    latest: i64,
    max_timestamp: TimestampMs,
    index: i32,
    code: ErrorCode,
    errors: Vec<RecordError>,
    has_invalid_header: bool,
}

impl<'a> RecordCheck<'a> {
    fn new(
        header: &'a BatchHeader,
        origin: AppendOrigin,
        config: &TopicConfig,
        now: TimestampMs,
    ) -> Self {
        let bounded = origin.is_client() && config.timestamp_type == TimestampType::CreateTime;
        let bound = |limit: Option<Duration>| {
            limit.filter(|_| bounded).and_then(|limit| i64::try_from(limit.as_millis()).ok())
        };
        Self {
            header,
            key_required: origin.is_client() && config.cleanup_compact,
            max_bytes: usize::MAX,
            earliest: bound(config.timestamp_before_max)
                .map_or(i64::MIN, |before| now.0.saturating_sub(before)),
            latest: bound(config.timestamp_after_max)
                .map_or(i64::MAX, |after| now.0.saturating_add(after)),
            max_timestamp: TimestampMs::NONE,
            index: 0,
            code: ErrorCode::None,
            errors: Vec::new(),
            has_invalid_header: false,
        }
    }

    #[inline(always)]
    fn record(&mut self, frame: Frame) -> Result<(), String> {
        let index = self.index;
        self.index += 1;
        if frame.offset_delta != index {
            return Err(format!(
                "Inner record {index} has offset delta {}: offsets must be contiguous",
                frame.offset_delta
            ));
        }
        let timestamp = match self.header.timestamp_type() {
            TimestampType::LogAppendTime => self.header.max_timestamp,
            TimestampType::CreateTime => {
                TimestampMs(self.header.base_timestamp.0.wrapping_add(frame.timestamp_delta))
            }
        };
        self.max_timestamp = self.max_timestamp.max(timestamp);
        if frame.size_bytes > self.max_bytes {
            let (size, most) = (frame.size_bytes, self.max_bytes);
            let message = format!(
                "The record has {size} bytes uncompressed, and max.decompressed.message.bytes is {most}"
            );
            self.refuse(ErrorCode::InvalidRecord, index, message);
        }
        if self.key_required && !frame.has_key {
            let message = "Compacted topic cannot accept message without key".to_owned();
            self.refuse(ErrorCode::InvalidRecord, index, message);
        } else if timestamp != TimestampMs::NONE
            && !(self.earliest..=self.latest).contains(&timestamp.0)
        {
            let message = format!(
                "Timestamp {timestamp} of message with offset {index} is out of range. \
                 The timestamp should be within [{}, {}]",
                self.earliest, self.latest
            );
            self.refuse(ErrorCode::InvalidTimestamp, index, message);
        }
        Ok(())
    }

    fn refuse(&mut self, code: ErrorCode, batch_index: i32, message: String) {
        if self.code.is_none() {
            self.code = code;
        }
        if self.errors.len() < RECORD_ERRORS_NAMED {
            self.errors.push(RecordError { batch_index, message });
        }
    }

    fn verdict(self) -> Result<TimestampMs, InvalidBatch> {
        if self.code.is_none() {
            return Ok(self.max_timestamp);
        }
        let first: Vec<&str> = self.errors.iter().take(3).map(|e| e.message.as_str()).collect();
        let message = match self.code {
            // The errors of the records say more.
            ErrorCode::InvalidTimestamp => {
                "One or more records have been rejected due to invalid timestamp".to_owned()
            }
            _ => format!(
                "One or more records have been rejected due to {} record errors in total, and only \
                 showing the first three errors at most: {}",
                self.errors.len(),
                first.join("; ")
            ),
        };
        let Self { code, errors: record_errors, has_invalid_header, .. } = self;
        Err(InvalidBatch { code, message, record_errors, has_faulty_delay: has_invalid_header })
    }
}

fn invalid_record(message: impl Into<String>) -> InvalidBatch {
    InvalidBatch::new(ErrorCode::InvalidRecord, message)
}

pub(crate) fn format_error(error: &FormatError) -> InvalidBatch {
    InvalidBatch::new(error.error_code(), error.to_string())
}
