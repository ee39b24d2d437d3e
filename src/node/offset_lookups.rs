//! What a log has at given offsets: the time of the next record, for lag in seconds, and the outcome of a record's
//! transaction. Blocks.

use ottla_log::{Log, ReadError, ReadMode};
use ottla_protocol::own::offset_lookups::{ABORTED, COMMITTED, LATER, NO_RECORD, OPEN, UNKNOWN};
use ottla_record::{Batch, BatchHeader, Records, batches};
use ottla_types::Offset;

/// What one request may read. The client asks for the rest again.
const BUDGET_BYTES: usize = 32 << 20;
/// What a lookup costs at least.
const LOOKUP_BYTES: usize = 4 << 10;
/// The first record of a batch that unpacks to more stands for all of them.
const MAX_UNPACKED_BYTES: usize = 4 << 20;

/// The lookups of one request.
#[derive(Debug, Default)]
pub struct Lookups {
    used_bytes: usize,
    /// One download at a time: the offsets of abandoned groups must not flush the cache.
    is_loading: bool,
}

impl Lookups {
    /// For each offset, the timestamp of the first record from there on that is not aborted.
    pub fn timestamps(&mut self, log: &Log, offsets: &[i64]) -> Vec<i64> {
        let each =
            offsets.iter().map(|at| self.answer(log, Offset(*at), |it, at| it.timestamp(log, at)));
        each.collect()
    }

    /// For each offset, the outcome of its record's transaction.
    pub fn outcomes(&mut self, log: &Log, offsets: &[i64]) -> Vec<i64> {
        // First: a transaction that is not open now is among the aborted ones from now on, or never.
        let open = log.open_transactions();
        let first_open = open.iter().map(|(_, first)| *first).min();
        let mut last: Option<Batch> = None;
        let mut outcome = |lookups: &mut Lookups, at: Offset| {
            let aborted = log.aborted_transactions(ReadMode::Blocking, at, at.plus(1))?;
            if aborted.is_empty() && first_open.is_none_or(|first| at < first) {
                return Ok(COMMITTED);
            }
            let has = |batch: &Batch| {
                (batch.header.base_offset..batch.header.next_offset()).contains(&at)
            };
            if !last.as_ref().is_some_and(has) {
                last = lookups.batch(log, at)?.filter(has);
            }
            let Some(Batch { header, .. }) = &last else { return Ok(UNKNOWN) };
            Ok(match header.producer_id {
                _ if !header.is_transactional() => COMMITTED,
                id if aborted.iter().any(|it| it.producer_id == id) => ABORTED,
                id if open.iter().any(|(other, first)| *other == id && *first <= at) => OPEN,
                _ => COMMITTED,
            })
        };
        let each = offsets.iter().map(|at| {
            let answer = self.answer(log, Offset(*at), |it, at| match outcome(it, at) {
                // The store may answer next time, or the next leader.
                Err(ReadError::Remote(_)) => Ok(LATER),
                found => found,
            });
            // Afterwards: the log forgets an aborted transaction with its records.
            if Offset(*at) < log.log_start_offset() { UNKNOWN } else { answer }
        });
        each.collect()
    }

    fn answer(
        &mut self,
        log: &Log,
        at: Offset,
        find: impl FnOnce(&mut Lookups, Offset) -> Result<i64, ReadError>,
    ) -> i64 {
        let at = at.max(log.log_start_offset());
        if at >= log.high_watermark() {
            return NO_RECORD;
        }
        if self.used_bytes >= BUDGET_BYTES || (self.is_loading && at < log.local_log_start_offset())
        {
            return LATER;
        }
        self.used_bytes += LOOKUP_BYTES;
        find(self, at).unwrap_or_else(|error| match error {
            ReadError::Loading { .. } => {
                self.is_loading = true;
                LATER
            }
            _ => UNKNOWN,
        })
    }

    fn timestamp(&mut self, log: &Log, mut at: Offset) -> Result<i64, ReadError> {
        let most = self.used_bytes + BUDGET_BYTES;
        while self.used_bytes < most {
            let Some(batch) = self.batch(log, at)? else { return Ok(NO_RECORD) };
            let (header, from) = (&batch.header, at);
            at = header.next_offset();
            if header.is_control() || is_aborted(log, header)? {
                continue;
            }
            let content = batch.content(MAX_UNPACKED_BYTES);
            self.used_bytes += content.as_ref().map_or(MAX_UNPACKED_BYTES, |it| it.len());
            let found = match content.and_then(|content| Records::new(header.clone(), content)) {
                Ok(records) => records
                    .map_while(Result::ok)
                    .find(|it| it.offset >= from)
                    .map(|it| it.timestamp),
                Err(_) => Some(header.base_timestamp.min(header.max_timestamp)),
            };
            if let Some(timestamp) = found {
                return Ok(timestamp.0.max(UNKNOWN));
            }
        }
        Ok(UNKNOWN)
    }

    /// The batch that holds `at`, or the next one.
    fn batch(&mut self, log: &Log, at: Offset) -> Result<Option<Batch>, ReadError> {
        let slice = log.read(at, log.high_watermark(), 1, true)?;
        self.used_bytes += slice.records.len().max(LOOKUP_BYTES);
        Ok(batches(&slice.records).next().and_then(Result::ok))
    }
}

fn is_aborted(log: &Log, header: &BatchHeader) -> Result<bool, ReadError> {
    let aborted =
        || log.aborted_transactions(ReadMode::Blocking, header.base_offset, header.next_offset());
    Ok(header.is_transactional()
        && aborted()?.iter().any(|it| it.producer_id == header.producer_id))
}
