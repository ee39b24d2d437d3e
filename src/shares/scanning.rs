//! Reads ahead of the window, for the records that have to leave it. The log knows from which offset on no
//! record has a delay, so a group without an order of keys reads nothing there.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;

use super::acquire::{log_batches, skip_removed};
use super::context::ShareContext;
use super::notices::retention_ms;
use super::partition::{SharePartition, rules};
use crate::in_flight::{DelayFaults, Scan};
use ottla_log::{AbortedTransaction, unpack};
use ottla_metadata::share_settings::ShareSettings;
use ottla_record::batches;
use ottla_storage::offload_bulk;
use ottla_types::{ErrorCode, Offset, TimestampMs};

/// About the most that one scan reads, and that it unpacks.
const READ_BYTES: usize = 1 << 20;
const UNPACKED_BYTES: usize = 8 << 20;
/// No scan begins while so many sleepers wait for their write.
const MAX_UNWRITTEN: usize = 10_000;
/// The pause after a failed scan.
const PAUSE: Duration = Duration::from_millis(200);

impl ShareContext {
    /// Scans whenever the share partition needs it.
    pub(super) async fn keep_scanning(&self, partition: &SharePartition) -> Infallible {
        loop {
            let scanned = self.scan_once(partition).await;
            let has_more = scanned == Ok(true);
            partition.state().scan_error = scanned.err();
            if has_more {
                // Nothing else need wait in this loop, and the other parts of the task must get their turns.
                tokio::task::yield_now().await;
                continue;
            }
            partition.scans_ended.notify_waiters();
            match scanned {
                Ok(_) => partition.wake_scanning.notified().await,
                Err(_) => sleep(PAUSE).await,
            }
        }
    }

    /// Returns false if there is nothing to scan now.
    async fn scan_once(&self, partition: &SharePartition) -> Result<bool, ErrorCode> {
        let settings = self.settings(&partition.key.group);
        // The settings may have changed, and left a scan without use.
        partition.change(&mut partition.state(), &settings, |_| ());
        let Some(from) = partition.scan_offset(&settings) else { return Ok(false) };
        let stored = {
            let mut state = partition.state();
            let is_behind =
                state.queue.as_ref().is_some_and(|it| it.sleepers.unwritten() > MAX_UNWRITTEN);
            is_behind.then(|| partition.once_stored(&mut state))
        };
        if let Some(stored) = stored {
            return Ok(matches!(stored.await, Ok(Ok(()))));
        }
        let turn = self.scans.acquire().await;
        let read = self.read(partition, from, READ_BYTES, None, &settings).await;
        if !read.error.is_none() {
            return skip_removed(partition, from, read.error, &settings);
        }
        if let Some(offset) = read.loading {
            drop(turn);
            partition.replica.until_loaded(offset).await;
            return Ok(true);
        }
        if read.records.is_empty() {
            return Ok(false);
        }
        let (scan, now) = (Scan::new(from, settings.orders_keys), self.clock.wall());
        let aborted = read.aborted.unwrap_or_default();
        let job = move || scan_batches(scan, &read.records, &aborted, now);
        let scanned = offload_bulk(&*self.offload, job).await;
        let (scan, faults) = scanned.map_err(|_| ErrorCode::UnknownServerError)?;
        if scan.end == from {
            return Err(ErrorCode::CorruptMessage);
        }
        self.note_faults(partition, faults);
        partition.change(&mut partition.state(), &settings, |queue| queue.add_scan(scan));
        Ok(true)
    }

    fn note_faults(&self, partition: &SharePartition, faults: DelayFaults) {
        let (group, name) = (&*partition.key.group, partition.replica.topic_partition());
        let config = partition.replica.log().config();
        let mut state = partition.state();
        state.notices.unusable_count += faults.unusable;
        if let Some((offset, error)) = faults.last_unusable {
            let notice = format!("The record at offset {offset} was not delayed. {error}");
            if state.notices.unusable.is_none() {
                tracing::warn!(group, partition = %name, "{notice}");
            }
            state.notices.unusable = Some(notice);
        }
        let kept_ms = retention_ms(&config).unwrap_or(i64::MAX);
        if let Some(longest) = faults.longest.filter(|(_, delay_ms)| *delay_ms > kept_ms) {
            state.notices.beyond_retention = Some(longest);
        }
    }
}

impl SharePartition {
    /// The offset from which records have to be scanned now.
    pub(super) fn scan_offset(&self, settings: &ShareSettings) -> Option<Offset> {
        let ends = self.ends(settings);
        let state = self.state();
        let queue = state.queue.as_ref().filter(|_| state.closed.is_none())?;
        queue.scan_offset(ends.delays, rules(settings)).filter(|from| *from < ends.readable)
    }
}

fn scan_batches(
    mut scan: Scan,
    records: &Bytes,
    aborted: &[AbortedTransaction],
    now: TimestampMs,
) -> (Scan, DelayFaults) {
    let (mut faults, mut unpacked_bytes) = (DelayFaults::default(), 0);
    for batch in batches(records).map_while(Result::ok) {
        if scan.is_full() || unpacked_bytes >= UNPACKED_BYTES {
            break;
        }
        if log_batches([&batch.header], aborted).all(|it| it.is_deliverable) {
            let unpacked = unpack(|limit_bytes| batch.content(limit_bytes)).ok();
            let content = unpacked.as_ref().map(|it| &it.content[..]);
            unpacked_bytes += content.map_or(0, <[u8]>::len);
            scan.add(&batch.header, content, now, &mut faults);
        } else {
            scan.skip_to(batch.header.next_offset());
        }
    }
    (scan, faults)
}
