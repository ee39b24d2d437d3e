//! Appends as a leader: records are validated outside of any lock, then placed and written under
//! the writer's lock, with one write for all that came at the same time.

use std::cell::RefCell;
use std::io::IoSlice;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use smallvec::{SmallVec, smallvec};

use crate::append::extent::{Extent, Filled};
use crate::append::{AppendInfo, check_producer};
use crate::batches::recompress::recompress;
use crate::batches::stamp::{Head, stamp};
use crate::batches::unpacking::{UNPACKED_ON_WORKER_BYTES, offload_unpacking};
use crate::batches::validate::{AppendOrigin, Few, ValidBatch, validate};
use crate::error::{AppendError, StorageError};
use crate::known::producers::ProducerBatch;
use crate::partition_log::{Log, Writer};
use crate::together::rounds::Round;
use ottla_record::{BatchHeader, Compression, HEADER_BYTES};
use ottla_topic_config::TopicConfig;
use ottla_types::{LeaderEpoch, Offset, ProducerId, TimestampMs};

/// Up to this size, a batch is copied behind its new header, so that both are written from one
/// place.
pub const COPIED_BYTES: usize = 2 << 10;
/// The most bytes that one write takes from batches that came at the same time.
const WRITTEN_AT_ONCE_BYTES: u64 = 256 << 10;
/// After a batch that took longer to unpack, other tasks get the worker.
const UNPACKED_WITHOUT_YIELDING: Duration = Duration::from_micros(200);

thread_local! {
    static COPIED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Validated records that have no place in the log yet.
#[derive(Debug)]
pub struct Prepared {
    /// Never empty.
    batches: Few<ValidBatch>,
    origin: AppendOrigin,
    at: TimestampMs,
    /// The offset that the first record must get, if that matters.
    expected: Option<Offset>,
}

impl Prepared {
    /// Has the append refused unless the log still ends at `end`.
    pub fn expecting(self, end: Offset) -> Self {
        Self { expected: Some(end), ..self }
    }

    /// Returns the batch if it is the only one, as from a producer.
    fn only(&self) -> Option<&ValidBatch> {
        if let [only] = &self.batches[..] { Some(only) } else { None }
    }

    fn headers(&self) -> impl Iterator<Item = &BatchHeader> {
        self.batches.iter().map(|batch| &batch.header)
    }

    /// The result, once it is appended.
    fn info(&self) -> AppendInfo {
        let Extent { last_offset, max_timestamp, .. } = Extent::of(self.headers());
        AppendInfo {
            base_offset: self.batches[0].header.base_offset,
            last_offset,
            next_offset: last_offset.plus(1),
            log_append_time: self.batches[0].append_time,
            max_timestamp,
            duplicate: false,
        }
    }
}

/// Batches for one write.
struct Run {
    log_end: Offset,
    /// The producers of these batches.
    producers: SmallVec<[ProducerId; 1]>,
    heads: Few<Head>,
    size_bytes: u64,
}

impl Run {
    fn begin(log_end: Offset) -> Self {
        Self { log_end, producers: SmallVec::new(), heads: Few::new(), size_bytes: 0 }
    }

    /// Places `prepared` behind the others.
    fn place(&mut self, prepared: &mut Prepared, epoch: LeaderEpoch) -> Extent {
        let mut next_offset = self.log_end;
        for batch in &mut prepared.batches {
            self.heads.push(stamp(batch, next_offset, epoch));
            next_offset = batch.header.next_offset();
        }
        Extent::of(prepared.headers())
    }

    /// Accepts the batches that were placed last.
    fn take(&mut self, prepared: &Prepared, extent: &Extent) {
        let producers = prepared.headers().map(|header| header.producer_id);
        self.producers.extend(producers.filter(|id| *id != ProducerId::NONE));
        self.log_end = extent.next_offset();
        self.size_bytes += extent.size_bytes;
    }
}

impl Log {
    /// Validates `records`, gives them the next offsets and `epoch`, and appends them to the page
    /// cache. `epoch` must not be older than the latest that the log has seen; a newer one begins
    /// here (but see [`Log::assign_epoch`], rule `reigns`).
    pub fn append_as_leader(
        &self,
        records: Bytes,
        epoch: LeaderEpoch,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, AppendError> {
        let prepared = self.prepare(records, origin)?;
        let result = self.append_prepared(smallvec![prepared], epoch).pop();
        result.unwrap_or_else(|| Err(self.refused()))
    }

    /// Validates records for [`Log::append_prepared`] to this log.
    pub fn prepare(&self, records: Bytes, origin: AppendOrigin) -> Result<Prepared, AppendError> {
        self.prepare_within(records, origin, usize::MAX)
    }

    /// As [`Log::prepare`], for an async worker. Batches that are large when unpacked go to another thread.
    pub async fn prepare_or_offload(
        self: &Arc<Self>,
        records: Bytes,
        origin: AppendOrigin,
    ) -> Result<Prepared, AppendError> {
        let is_packed = BatchHeader::parse(&records)
            .and_then(|it| it.compression())
            .is_ok_and(|it| it != Compression::None);
        if !is_packed && self.config.load().compression.is_none() {
            return self.prepare(records, origin);
        }
        let began = self.shared.clock.monotonic();
        if records.len() <= UNPACKED_ON_WORKER_BYTES
            && let Ok(prepared) =
                self.prepare_within(records.clone(), origin, UNPACKED_ON_WORKER_BYTES)
        {
            // One request can have thousands of batches.
            match self.shared.clock.monotonic().since(began) > UNPACKED_WITHOUT_YIELDING {
                true => tokio::task::yield_now().await,
                false => tokio::task::consume_budget().await,
            }
            return Ok(prepared);
        }
        // A batch that has failed for another reason fails there again.
        let log = Arc::clone(self);
        let prepared =
            offload_unpacking(&*self.shared.offload, move || log.prepare(records, origin));
        Box::pin(prepared).await.map_err(StorageError::from)?
    }

    fn prepare_within(
        &self,
        records: Bytes,
        origin: AppendOrigin,
        unpacked_bytes: usize,
    ) -> Result<Prepared, AppendError> {
        self.check_appendable()?;
        let config = self.config.load();
        let at = self.shared.clock.stamp_time();
        let mut batches = validate(records, origin, &config, at, unpacked_bytes)
            .inspect_err(|invalid| self.warn_of_invalid_header(invalid))?;
        if let Some(codec) = config.compression {
            recompress(&mut batches, codec, &config)?;
        }
        Ok(Prepared { batches, origin, at, expected: None })
    }

    /// As [`Log::append_as_leader`], for prepared records of several callers. They are appended in
    /// order, and each gets its own answer, as if it had come alone. A failed write fails all that
    /// it would have written.
    pub fn append_prepared(
        &self,
        mut round: Round<Prepared>,
        epoch: LeaderEpoch,
    ) -> Round<Result<AppendInfo, AppendError>> {
        let config = self.config.load();
        let mut results = Round::new();
        let mut writer = self.writer.lock();
        while results.len() < round.len() {
            let rest = &mut round[results.len()..];
            match self.append_run(&mut writer, &config, rest, epoch) {
                Ok(Appended::Run(count)) => {
                    results.extend(rest[..count].iter().map(|prepared| Ok(prepared.info())));
                }
                Ok(Appended::Before(info)) => results.push(Ok(info)),
                Err((error, count)) => {
                    let again = (1..count).map(|_| Err(self.same_again(&error)));
                    let again: Round<_> = again.collect();
                    results.push(Err(error));
                    results.extend(again);
                }
            }
        }
        drop(writer);
        if results.iter().any(|result| result.as_ref().is_ok_and(|info| !info.duplicate)) {
            self.flush_where_due(&config, self.log_end_offset());
        }
        results
    }

    /// Appends the first of `rest`, and as many behind it as one write can take. An error comes
    /// with the number of requests that it is for.
    fn append_run(
        &self,
        writer: &mut Writer,
        config: &TopicConfig,
        rest: &mut [Prepared],
        epoch: LeaderEpoch,
    ) -> Result<Appended, (AppendError, usize)> {
        let for_one = |error: AppendError| (error, 1);
        self.check_appendable().map_err(|error| for_one(error.into()))?;
        if let Some(current) = self.latest_epoch().filter(|&current| current > epoch) {
            return Err(for_one(AppendError::StaleEpoch { got: epoch, current }));
        }
        self.fill_to_mirrored_end(writer, epoch).map_err(for_one)?;
        let log_end = self.log_end_offset();
        if let Some(got) = rest[0].expected.filter(|expected| *expected != log_end) {
            return Err(for_one(AppendError::OffsetGap { expected: log_end, got }));
        }
        let before = check_prepared(writer, &rest[0]);
        let before = before.inspect_err(|error| tracing::debug!(%error, "refused"));
        if let Some(before) = before.map_err(for_one)? {
            return Ok(Appended::Before(before));
        }
        let mut run = Run::begin(log_end);
        let extent = run.place(&mut rest[0], epoch);
        let active = self.ready(writer, config, &extent).map_err(for_one)?;
        let mut filled = Filled::of(active.segment());
        run.take(&rest[0], &extent);
        filled.add(&extent);
        let mut count = 1;
        while let Some(next) = rest.get_mut(count)
            && self.may_join(writer, &run, next)
        {
            let extent = run.place(next, epoch);
            if self.must_roll(writer, &filled, config, &extent) {
                run.heads.pop();
                break;
            }
            run.take(next, &extent);
            filled.add(&extent);
            count += 1;
        }
        let taken = &rest[..count];
        let batches = taken.iter().flat_map(|prepared| &prepared.batches);
        with_parts(&run.heads, batches.clone(), |parts| self.write(active.segment(), parts))
            .map_err(|error| (error, count))?;
        for batch in batches.clone() {
            if let Some(needed_for) = batch.needed_for {
                self.raise_flagged_end(batch.header.next_offset());
                self.warn_of_short_retention(config, needed_for);
            }
        }
        let published = batches.map(|batch| (&batch.header, &batch.bytes));
        self.publish_all(writer, active.segment(), epoch, published, taken[0].at);
        for prepared in taken {
            if let AppendOrigin::Marker { raises_epoch } = prepared.origin {
                let BatchHeader { producer_id, producer_epoch, .. } = prepared.batches[0].header;
                writer.verifications.note_marker(producer_id, producer_epoch, raises_epoch);
            }
        }
        self.set_log_end(run.log_end);
        self.note_change();
        Ok(Appended::Run(count))
    }

    /// True if one write may take `next` together with `run`. A producer's next batch needs another
    /// write, since it can be checked only once the one before is published.
    fn may_join(&self, writer: &Writer, run: &Run, next: &Prepared) -> bool {
        let Some(only) = next.only() else { return false };
        next.expected.is_none()
            && !run.producers.contains(&only.header.producer_id)
            && run.size_bytes + only.bytes.len() as u64 <= WRITTEN_AT_ONCE_BYTES
            && matches!(check_prepared(writer, next), Ok(None))
    }

    fn same_again(&self, error: &AppendError) -> AppendError {
        match error {
            AppendError::Storage(StorageError::DiskFull(path)) => {
                StorageError::DiskFull(path.clone()).into()
            }
            _ => StorageError::Poisoned(error.to_string()).into(),
        }
    }

    fn refused(&self) -> AppendError {
        StorageError::Poisoned("nothing was appended".to_owned()).into()
    }
}

/// The outcome for the first waiting requests.
enum Appended {
    /// So many were appended together.
    Run(usize),
    /// The first was in the log already.
    Before(AppendInfo),
}

/// Calls `write` with the parts to write: each batch with its new header. Small batches are copied
/// to one place, which costs less than having the system gather parts.
fn with_parts<'a, T>(
    heads: &[Head],
    batches: impl Iterator<Item = &'a ValidBatch> + Clone,
    write: impl FnOnce(&[IoSlice<'_>]) -> T,
) -> T {
    if batches.clone().all(|batch| batch.bytes.len() <= COPIED_BYTES) {
        return COPIED.with_borrow_mut(|copied| {
            copied.clear();
            for (head, batch) in heads.iter().zip(batches) {
                copied.extend_from_slice(head);
                copied.extend_from_slice(&batch.bytes[HEADER_BYTES..]);
            }
            write(&[IoSlice::new(copied)])
        });
    }
    let mut parts: SmallVec<[IoSlice<'_>; 2]> = SmallVec::with_capacity(heads.len() * 2);
    for (head, batch) in heads.iter().zip(batches) {
        parts.push(IoSlice::new(head));
        parts.push(IoSlice::new(&batch.bytes[HEADER_BYTES..]));
    }
    write(&parts)
}

/// Returns the original's place if the producer has sent the batch before. Fails if it is out of
/// order.
fn check_prepared(writer: &Writer, prepared: &Prepared) -> Result<Option<AppendInfo>, AppendError> {
    let Some(batch) = prepared.only() else { return Ok(None) };
    let original = check_producer(writer, &batch.header, &batch.bytes, prepared.origin)?;
    Ok(original.map(|original| duplicate_of(original, batch)))
}

fn duplicate_of(original: ProducerBatch, batch: &ValidBatch) -> AppendInfo {
    AppendInfo {
        base_offset: original.base_offset,
        last_offset: original.last_offset,
        next_offset: original.last_offset.plus(1),
        log_append_time: batch.append_time.map(|_| original.timestamp),
        max_timestamp: original.timestamp,
        duplicate: true,
    }
}
