//! Limits the time for which unsent responses keep segments that have left their logs. An open file keeps its space without
//! its name, so a client that stops reading would hold up retention and compaction.

use std::fmt::Debug;
use std::io;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::segment::Segment;
use ottla_types::{Monotonic, Source};

/// The least time that a response has after its segment has left the log. By default clients give up by then.
const GRACE: Duration = Duration::from_secs(30);

/// A response's hold on a segment of a log of the type `L`.
#[derive(Debug)]
struct Lease<L> {
    /// None once the lease has ended.
    source: Mutex<Option<Arc<dyn Source>>>,
    log: Weak<L>,
    segment: Weak<Segment>,
    grace: Duration,
    /// The time at which the segment was first missed in the log.
    missed_at: OnceLock<Monotonic>,
}

/// The leases on the segments of one directory.
#[derive(Debug)]
pub(crate) struct Leases<L>(Mutex<Vec<Weak<Lease<L>>>>);

impl<L> Default for Leases<L> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<L: Debug + Send + Sync + 'static> Leases<L> {
    /// Wraps a source that holds `segment`. Once that has left `log`, it can still be read for at least `delay`.
    pub(crate) fn grant(
        &self,
        source: Arc<dyn Source>,
        log: Weak<L>,
        segment: Weak<Segment>,
        delay: Duration,
    ) -> Arc<dyn Source> {
        let (source, grace) = (Mutex::new(Some(source)), delay.max(GRACE));
        let lease = Arc::new(Lease { source, log, segment, grace, missed_at: OnceLock::new() });
        let mut leases = self.0.lock();
        if leases.len() == leases.capacity() {
            leases.retain(|it| it.strong_count() > 0);
        }
        leases.push(Arc::downgrade(&lease));
        lease
    }

    /// Ends the leases whose time is over. A full disk leaves them no time. `has` tells if a log has a segment.
    pub(crate) fn expire(
        &self,
        now: Monotonic,
        is_full: bool,
        has: impl Fn(&L, &Weak<Segment>) -> bool,
    ) {
        let leases: Vec<Arc<Lease<L>>> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        for lease in leases {
            if lease.log.upgrade().is_some_and(|log| has(&log, &lease.segment)) {
                continue;
            }
            if is_full || now.since(*lease.missed_at.get_or_init(|| now)) >= lease.grace {
                let source = lease.source.lock().take();
                // Not under the lock: closing a large file takes long.
                drop(source);
            }
        }
    }
}

impl<L: Debug + Send + Sync + 'static> Source for Lease<L> {
    fn read(self: Arc<Self>, at: usize, length: usize) -> BoxFuture<'static, io::Result<Bytes>> {
        let source = self.source.lock().clone();
        match source {
            Some(source) => source.read(at, length),
            None => {
                let error = io::Error::other("the records were deleted while they were being sent");
                std::future::ready(Err(error)).boxed()
            }
        }
    }
}
