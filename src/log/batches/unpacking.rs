//! Limits the memory that producers' batches take together when they are decompressed: a few KiB
//! may unpack to hundreds of MiB, and many such batches may come at once. It takes seconds too, so the async workers, which also send
//! the heartbeats, unpack only small batches.

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;

use ottla_record::RecordError;
use ottla_storage::{Offload, OffloadError, offload};

/// The most that a batch may unpack to.
const MAX_UNPACKED_BYTES: usize = 256 << 20;

/// Batches that unpack to more than this take turns; the others are unpacked side by side.
const UNPACKED_AT_ONCE_BYTES: usize = 16 << 20;

/// The most that is unpacked on an async worker. It is enough for the default batches of Java and librdkafka.
pub const UNPACKED_ON_WORKER_BYTES: usize = 1 << 20;

static TURN: Mutex<()> = Mutex::new(());

/// Jobs that wait for the turn must leave most threads to the flushes.
static OFFLOADED: Semaphore = Semaphore::const_new(4);

/// Runs a job that unpacks more than [`UNPACKED_ON_WORKER_BYTES`].
pub async fn offload_unpacking<T: Send + 'static>(
    threads: &dyn Offload,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, OffloadError> {
    let permit = OFFLOADED.acquire().await;
    offload(threads, move || (job(), permit).0).await
}

/// The unpacked content. If it is large, it holds its turn until it is dropped.
#[derive(Debug)]
pub struct Unpacked<T> {
    pub content: T,
    _turn: Option<MutexGuard<'static, ()>>,
}

/// Calls `within` with the most bytes that may come out. Content that turns out to be large is
/// unpacked again once this process holds no other large content.
pub fn unpack<T>(
    within: impl Fn(usize) -> Result<T, RecordError>,
) -> Result<Unpacked<T>, RecordError> {
    unpack_at_most(usize::MAX, within)
}

/// As [`unpack`], with a lower limit. Below 16 MiB it never waits.
pub(crate) fn unpack_at_most<T>(
    limit_bytes: usize,
    within: impl Fn(usize) -> Result<T, RecordError>,
) -> Result<Unpacked<T>, RecordError> {
    match within(UNPACKED_AT_ONCE_BYTES.min(limit_bytes)) {
        Err(RecordError::TooLarge { .. }) if limit_bytes > UNPACKED_AT_ONCE_BYTES => {
            let turn = TURN.lock();
            Ok(Unpacked {
                content: within(MAX_UNPACKED_BYTES.min(limit_bytes))?,
                _turn: Some(turn),
            })
        }
        unpacked => Ok(Unpacked { content: unpacked?, _turn: None }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

    use super::*;
    use ottla_record::Compression;

    #[test]
    fn large_batches_decompress_one_at_a_time_and_small_ones_do_not_wait() {
        let packed = |bytes: usize| Compression::Zstd.compress(&vec![0; bytes]).unwrap();
        let (small, large) = (packed(1000), packed(UNPACKED_AT_ONCE_BYTES + 1));
        let unpacked = |packed: &[u8]| unpack(|limit| Compression::Zstd.decompress(packed, limit));
        let first = unpacked(&large).unwrap();
        assert_eq!(first.content.len(), UNPACKED_AT_ONCE_BYTES + 1);
        assert!(TURN.is_locked());
        assert_eq!(unpacked(&small).unwrap().content.len(), 1000);
        // Another large batch gets the turn once the first is dropped.
        let second = std::sync::atomic::AtomicBool::new(false);
        let second_is_done = || second.load(std::sync::atomic::Ordering::SeqCst);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                assert!(unpacked(&large).is_ok());
                second.store(true, std::sync::atomic::Ordering::SeqCst);
            });
            assert!(!second_is_done());
            drop(first);
        });
        assert!(second_is_done());
    }

    #[test]
    fn oversized_or_corrupt_decompression_is_refused_and_releases_its_turn() {
        let refused = unpack(|limit_bytes| Err::<(), _>(RecordError::TooLarge { limit_bytes }));
        let limit_bytes = MAX_UNPACKED_BYTES;
        assert_eq!(refused.unwrap_err(), RecordError::TooLarge { limit_bytes });
        let broken = unpack(|_| Err::<(), _>(RecordError::Invalid("it is broken")));
        assert_eq!(broken.unwrap_err(), RecordError::Invalid("it is broken"));
        assert!(unpack(Ok).is_ok());
    }
}
