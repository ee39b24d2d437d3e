//! One member of a share group, for all clients of one user that fetch one topic from this node.
//!
//! The offsets of a group with members cannot be reset. So it leaves soon after its last client has gone.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::queues::pinned::{self, Pinned};
use crate::queues::receipts;
use crate::rest::error::RestError;
use ottla_client::ClientFailure;
use ottla_client::shares::consumer::Delivery;
use ottla_client::shares::consumer::gateway::{Handover, Leased, ShareGateway};
use ottla_types::{Clock, ErrorCode, Monotonic, watch};

/// The time without a request after which a session ends, unless a client holds one of its records.
const UNUSED: Duration = Duration::from_secs(10);
/// The longest time that a new member waits for partitions, however short the client's wait is.
const JOINING: Duration = Duration::from_secs(5);
/// The shortest wait for records. The leaders have to be asked even if the client does not want to wait.
const MIN_WAIT: Duration = Duration::from_millis(100);
/// The shortest wait after joining: the leaders first have to load the partitions' state.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// A request that has waited for longer may be abandoned, behind a load balancer that keeps its connection open.
const FRESH: Duration = Duration::from_secs(1);
/// The time between two looks at what has expired or got lost.
const TIDYING: Duration = Duration::from_millis(250);
/// The time between two questions to the leaders whether an unused session still has records out.
const DESCRIBE_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) enum Member {
    Gateway(ShareGateway),
    Pinned(Box<Pinned>),
}

/// The records for one response.
pub(super) struct Fetched<'a> {
    /// With their receipts.
    pub records: Vec<(String, Delivery)>,
    pub lock_duration: Duration,
    pub locks: Locks<'a>,
}

/// The locks of fetched records, until they are handed over.
pub(super) enum Locks<'a> {
    Leased(&'a ShareGateway, Handover, oneshot::Receiver<()>),
    Pinned(&'a Pinned, Vec<pinned::receipts::Receipt>),
}

impl Locks<'_> {
    /// Says that the response has the first `count` records, and releases the others.
    pub async fn hand_over(self, user: &str, count: usize) {
        match self {
            Locks::Leased(gateway, mut handover, written) => {
                handover.truncate(count);
                gateway.hand_over(handover, written);
            }
            Locks::Pinned(pinned, receipts) => {
                pinned.release_undelivered(user, receipts.get(count..).unwrap_or_default()).await;
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct Session {
    member: Member,
    clock: Arc<dyn Clock>,
    started: Monotonic,
    usage: Mutex<Usage>,
}

#[derive(Debug)]
struct Usage {
    /// The requests that are under way.
    requests: usize,
    last_used: Monotonic,
    is_over: bool,
}

impl Usage {
    fn is_unused(&self, now: Monotonic) -> bool {
        self.requests == 0 && now.since(self.last_used) >= UNUSED
    }
}

/// Keeps a session from ending as unused while a request is under way.
#[derive(Debug)]
pub(super) struct InUse(Arc<Session>);

impl std::ops::Deref for InUse {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.0
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        let mut usage = self.0.usage.lock();
        usage.requests -= 1;
        usage.last_used = self.0.now();
    }
}

impl Session {
    pub fn new(member: Member, clock: Arc<dyn Clock>) -> Session {
        let started = clock.monotonic();
        let usage = Mutex::new(Usage { requests: 0, last_used: started, is_over: false });
        Session { member, clock, started, usage }
    }

    /// Begins a request. None if the session is over.
    pub fn enter(self: &Arc<Self>) -> Option<InUse> {
        let mut usage = self.usage.lock();
        if usage.is_over {
            return None;
        }
        usage.requests += 1;
        Some(InUse(Arc::clone(self)))
    }

    pub fn is_over(&self) -> bool {
        self.usage.lock().is_over
    }

    pub fn pinned(&self) -> Option<&Pinned> {
        match &self.member {
            Member::Gateway(_) => None,
            Member::Pinned(pinned) => Some(pinned),
        }
    }

    /// An error that passes, and that may be why nothing arrives.
    pub fn trouble(&self) -> Option<ClientFailure> {
        match &self.member {
            Member::Gateway(gateway) => gateway.trouble(),
            Member::Pinned(pinned) => pinned.consumer.trouble(),
        }
    }

    /// Waits for records. They are released again if the sender of `written` is dropped without a word.
    ///
    /// A record's last delivery goes only to a fresh request, so that none dies of abandoned ones. Any other ends
    /// without records then, and its worker comes again.
    pub async fn fetch(
        &self,
        user: &Arc<str>,
        (max_records, wait): (usize, Duration),
        delivery_count_limit: i16,
        written: oneshot::Receiver<()>,
    ) -> Result<Fetched<'_>, RestError> {
        let deadline = self.now().plus(wait);
        let min_wait = if self.join().await? { FIRST_WAIT } else { MIN_WAIT };
        let wait = deadline.since(self.now()).max(min_wait);
        match &self.member {
            Member::Gateway(gateway) => {
                let Leased { mut records, lock_duration, handover, waited } =
                    gateway.fetch(max_records, wait).await.map_err(|it| self.error(it))?;
                if waited > FRESH
                    && records.iter().any(|(_, it)| it.delivery_count >= delivery_count_limit)
                {
                    records.clear();
                }
                let records = records.into_iter().map(|(it, record)| (receipts::text(&it), record));
                Ok(Fetched {
                    records: records.collect(),
                    lock_duration,
                    locks: Locks::Leased(gateway, handover, written),
                })
            }
            Member::Pinned(pinned) => {
                let polled =
                    pinned.consumer.poll(max_records, wait).await.map_err(|it| self.error(it))?;
                let records = pinned.give_receipts(user, polled, written);
                let locks =
                    Locks::Pinned(pinned, records.iter().map(|(receipt, _)| *receipt).collect());
                let records = records.into_iter().map(|(it, record)| (it.to_string(), record));
                Ok(Fetched {
                    records: records.collect(),
                    lock_duration: pinned.lock_duration(),
                    locks,
                })
            }
        }
    }

    /// Waits until a new member has partitions. Returns true if they are new.
    async fn join(&self) -> Result<bool, RestError> {
        let mut has_waited = false;
        loop {
            let (joined, has_partitions) = match &self.member {
                Member::Gateway(it) => (it.joined().await, it.has_partitions()),
                Member::Pinned(it) => (it.consumer.joined().await, it.consumer.has_partitions()),
            };
            if let Err(failure) = joined {
                // The next request joins anew: the reason may be gone by then.
                let error = self.error(failure);
                self.usage.lock().is_over = true;
                return Err(error);
            }
            let age = self.now().since(self.started);
            if has_partitions || age >= JOINING {
                return Ok(has_waited || age < FIRST_WAIT);
            }
            has_waited = true;
            tokio::time::sleep(MIN_WAIT / 4).await;
        }
    }

    /// Runs until the session is unused or the node stops. Then it leaves the group.
    pub async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let stopped = async {
            // An error means that the node is gone, which also counts as a stop.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        };
        tokio::select! {
            biased;
            () = stopped => self.usage.lock().is_over = true,
            () = self.until_over() => {}
        }
        match &self.member {
            Member::Gateway(gateway) => gateway.close().await,
            Member::Pinned(pinned) => pinned.close().await,
        }
    }

    async fn until_over(&self) {
        while !self.is_over() {
            tokio::time::sleep(TIDYING).await;
            let is_unused = self.usage.lock().is_unused(self.now());
            let is_needed = match &self.member {
                Member::Gateway(gateway) if is_unused && gateway.has_records_out().await => {
                    tokio::time::sleep(DESCRIBE_PAUSE).await;
                    true
                }
                Member::Gateway(_) => !is_unused,
                Member::Pinned(pinned) => {
                    pinned.tidy().await;
                    pinned.has_records_out()
                }
            };
            let mut usage = self.usage.lock();
            usage.is_over |= !is_needed && usage.is_unused(self.now());
        }
    }

    fn error(&self, failure: ClientFailure) -> RestError {
        match failure.code() {
            Some(ErrorCode::GroupIdNotFound) => RestError::new(
                40_903,
                "a group of another kind has this id: a queue needs one of its own",
            ),
            None if self.is_over() => RestError::new(
                50_302,
                "this node has left the group: try again, or ask another node",
            ),
            _ => failure.into(),
        }
    }

    fn now(&self) -> Monotonic {
        self.clock.monotonic()
    }
}
