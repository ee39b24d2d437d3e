//! The limits of a server on connections and request memory, and their current use.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};

use crate::output::LargeReads;
use crate::pace::Pace;
use crate::stopwatch::Stopwatch;
use ottla_meters::Requests;
use ottla_security::quota::{Meter, Quotas};
use ottla_types::{Clock, Monotonic};

/// Requests up to this size need no share of `queued.max.request.bytes`: a follower's Fetch must
/// not wait behind the produce requests that wait for that follower.
pub const FREE_REQUEST_BYTES: usize = 64 << 10;

/// The most addresses whose rates are known at one time.
const MAX_RATES: usize = 10_000;

/// The bytes for which one permit of the semaphore stands.
const PERMIT_BYTES: usize = 1 << 10;

/// The limits of a server, named after Kafka's configuration keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerLimits {
    /// The maximum size of a request.
    pub socket_request_max_bytes: usize,
    /// The maximum total size of the requests being read or handled; none: no limit.
    pub queued_max_request_bytes: Option<usize>,
    /// The maximum memory for large responses that are not sent yet.
    pub queued_max_response_bytes: usize,
    /// The maximum time that a connection may be silent; none: no limit.
    pub connections_max_idle: Option<Duration>,
    /// The maximum number of connections.
    pub max_connections: usize,
    /// The maximum number of new connections a second.
    pub max_connection_creation_rate: usize,
    /// The maximum number of connections from one address.
    pub max_connections_per_ip: usize,
    /// Other limits for single addresses.
    pub max_connections_per_ip_overrides: BTreeMap<IpAddr, usize>,
}

impl Default for ServerLimits {
    fn default() -> Self {
        Self {
            socket_request_max_bytes: 100 << 20,
            queued_max_request_bytes: Some(256 << 20),
            queued_max_response_bytes: 32 << 20,
            connections_max_idle: Some(Duration::from_secs(600)),
            max_connections: i32::MAX as usize,
            max_connection_creation_rate: i32::MAX as usize,
            max_connections_per_ip: i32::MAX as usize,
            max_connections_per_ip_overrides: BTreeMap::new(),
        }
    }
}

/// The reason why a connection is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionRefusal {
    /// `max.connections.per.ip` is reached.
    PerIp(usize),
    /// The address opens connections faster than its quota allows. It is told after that time.
    TooFast(Duration),
}

impl fmt::Display for ConnectionRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConnectionRefusal::PerIp(limit) => {
                write!(f, "its address has {limit} connections (max.connections.per.ip)")
            }
            ConnectionRefusal::TooFast(_) => {
                f.write_str("its address opens connections too fast (its connection_creation_rate)")
            }
        }
    }
}

/// The way in which a listener's connections count towards the broker-wide limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// They wait until there is room (`max.connections`) and the rate allows them.
    Limited,
    /// They are accepted at once. If there are then too many connections, the least recently used
    /// limited ones are closed. For brokers, if clients have their own listener.
    Exempt,
    /// They are accepted at once and not counted with the others: controllers.
    Apart,
}

/// The reason why a connection has to make room for others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Eviction {
    /// There were too many connections, and this was the least recently used.
    #[error("there are too many connections (max.connections)")]
    TooManyConnections,
    /// Its large response holds memory that another one waits for.
    #[error(
        "its client reads a large response too slowly, and others wait for the memory \
         (ottla.queued.max.response.bytes)"
    )]
    SlowReader,
}

/// A connection that has a slot.
#[derive(Debug)]
struct Taken {
    class: Class,
    last_used: Arc<AtomicU64>,
    /// Tells the connection to end; none once that is done.
    evict: Option<oneshot::Sender<Eviction>>,
}

#[derive(Debug, Default)]
struct Taking {
    connections: BTreeMap<u64, Taken>,
    /// The number of connections by address. The key is true for [`Class::Apart`], which is counted
    /// separately.
    per_ip: BTreeMap<(bool, IpAddr), usize>,
    pace: Pace,
    /// The rates of addresses with a quota.
    rates: BTreeMap<IpAddr, Meter>,
    next_connection_id: u64,
}

impl Taking {
    /// True if there is no room for a limited connection.
    fn is_full(&self, limit: usize) -> bool {
        let counted = |taken: &&Taken| taken.class != Class::Apart;
        self.connections.len() >= limit
            && self.connections.values().filter(counted).count() >= limit
    }

    /// Tells limited connections to end, the least recently used first, until the limit is kept.
    fn shed(&mut self, limit: usize) {
        if self.connections.len() <= limit {
            return;
        }
        let stays = |taken: &&Taken| taken.class != Class::Apart && taken.evict.is_some();
        let excess = self.connections.values().filter(stays).count().saturating_sub(limit);
        for _ in 0..excess {
            let limited = self.connections.values_mut();
            let limited = limited.filter(|it| it.class == Class::Limited && it.evict.is_some());
            let Some(least) = limited.min_by_key(|it| it.last_used.load(Ordering::Relaxed)) else {
                return;
            };
            if let Some(evict) = least.evict.take() {
                // A connection that is already ending does not listen.
                let _ = evict.send(Eviction::TooManyConnections);
            }
        }
    }
}

/// The limits of one server and their use by all its listeners.
#[derive(Debug)]
pub struct Admission {
    limits: ArcSwap<ServerLimits>,
    clock: Arc<dyn Clock>,
    taking: Mutex<Taking>,
    quotas: ArcSwap<Quotas>,
    /// Notified when a slot is free again or the limits change.
    changed: Notify,
    requests: Arc<Requests>,
    request_bytes: Option<(Arc<Semaphore>, usize)>,
    pub(super) large_reads: LargeReads,
}

impl Admission {
    pub fn new(limits: ServerLimits, clock: Arc<dyn Clock>) -> Arc<Self> {
        let request_bytes = limits.queued_max_request_bytes.map(|bytes| {
            let permits = (bytes / PERMIT_BYTES).clamp(1, (u32::MAX >> 4) as usize);
            (Arc::new(Semaphore::new(permits)), permits)
        });
        Arc::new(Self {
            limits: ArcSwap::from_pointee(limits),
            clock,
            taking: Mutex::default(),
            quotas: ArcSwap::default(),
            changed: Notify::new(),
            requests: Arc::default(),
            request_bytes,
            large_reads: LargeReads::default(),
        })
    }

    pub fn limits(&self) -> Arc<ServerLimits> {
        self.limits.load_full()
    }

    /// Changes the limits on connections, and tells the least recently used of those in excess to
    /// end. The limits on requests stay as they were at the start.
    pub fn set_limits(&self, limits: ServerLimits) {
        let made = self.limits();
        let max_connections = limits.max_connections;
        self.limits.store(Arc::new(ServerLimits {
            socket_request_max_bytes: made.socket_request_max_bytes,
            queued_max_request_bytes: made.queued_max_request_bytes,
            queued_max_response_bytes: made.queued_max_response_bytes,
            connections_max_idle: made.connections_max_idle,
            ..limits
        }));
        self.taking.lock().shed(max_connections);
        self.changed.notify_waiters();
    }

    /// Returns a slot for a connection from `ip`, which counts until it is dropped. Waits until
    /// the rate allows another connection and there is room, and then refuses a connection over
    /// `max.connections.per.ip`.
    pub async fn admit(
        self: &Arc<Self>,
        ip: IpAddr,
        class: Class,
    ) -> Result<ConnectionSlot, ConnectionRefusal> {
        // On a dual-stack listener an IPv4 client has a mapped IPv6 address.
        let ip = ip.to_canonical();
        if class == Class::Limited {
            self.keep_quota(ip)?;
            self.keep_pace().await;
        }
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if let Some(admitted) = self.try_admit(ip, class) {
                return admitted;
            }
            changed.await;
        }
    }

    /// Sets the rates at which addresses may open connections.
    pub fn set_quotas(&self, quotas: Arc<Quotas>) {
        self.quotas.store(quotas);
        self.taking.lock().rates.clear();
    }

    /// Refuses a connection from an address that is over its quota.
    fn keep_quota(&self, ip: IpAddr) -> Result<(), ConnectionRefusal> {
        let quotas = self.quotas.load();
        let Some(rate) = quotas.connection_rate(ip) else { return Ok(()) };
        let now = self.clock.monotonic().0;
        let mut taking = self.taking.lock();
        if taking.rates.len() >= MAX_RATES && !taking.rates.contains_key(&ip) {
            taking.rates.clear();
        }
        let meter = taking.rates.entry(ip).or_default();
        meter.record(now, 1.0);
        match meter.bounded_throttle(now, rate) {
            Duration::ZERO => Ok(()),
            wait => {
                meter.record(now, -1.0);
                Err(ConnectionRefusal::TooFast(wait))
            }
        }
    }

    /// Waits until the rate allows the new connection.
    async fn keep_pace(&self) {
        let rate = || self.limits.load().max_connection_creation_rate;
        self.taking.lock().pace.note(rate(), self.clock.monotonic());
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            let wait = self.taking.lock().pace.wait(rate(), self.clock.monotonic());
            match wait {
                Some(Duration::ZERO) => return,
                Some(wait) => tokio::select! {
                    biased;
                    () = tokio::time::sleep(wait) => {}
                    () = changed => {}
                },
                None => changed.await,
            }
        }
    }

    /// Returns none if there is no room now.
    fn try_admit(
        self: &Arc<Self>,
        ip: IpAddr,
        class: Class,
    ) -> Option<Result<ConnectionSlot, ConnectionRefusal>> {
        let limits = self.limits.load();
        let per_ip = limits.max_connections_per_ip_overrides.get(&ip);
        let per_ip = *per_ip.unwrap_or(&limits.max_connections_per_ip);
        let mut taking = self.taking.lock();
        if class == Class::Limited && taking.is_full(limits.max_connections) {
            return None;
        }
        let key = (class == Class::Apart, ip);
        let of_ip = taking.per_ip.get(&key).copied().unwrap_or_default();
        if of_ip >= per_ip {
            return Some(Err(ConnectionRefusal::PerIp(per_ip)));
        }
        taking.per_ip.insert(key, of_ip + 1);
        taking.next_connection_id += 1;
        let connection_id = taking.next_connection_id;
        let (evict, evicted) = oneshot::channel();
        let last_used = Arc::new(AtomicU64::new(millis(self.clock.monotonic())));
        let taken = Taken { class, last_used: Arc::clone(&last_used), evict: Some(evict) };
        taking.connections.insert(connection_id, taken);
        taking.shed(limits.max_connections);
        drop(taking);
        let admission = Arc::clone(self);
        Some(Ok(ConnectionSlot { admission, key, connection_id, last_used, evicted }))
    }

    /// Tells a connection to end. Returns false if it is ending already.
    pub fn evict(&self, connection_id: u64, reason: Eviction) -> bool {
        let mut taking = self.taking.lock();
        let evict = taking.connections.get_mut(&connection_id).and_then(|taken| taken.evict.take());
        evict.is_some_and(|evict| evict.send(reason).is_ok())
    }

    /// True if a limited connection would have to wait for room now.
    pub fn is_full(&self) -> bool {
        self.taking.lock().is_full(self.limits.load().max_connections)
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.taking.lock().connections.len()
    }

    /// The number of connections since the start.
    pub fn connections_so_far(&self) -> u64 {
        self.taking.lock().next_connection_id
    }

    /// The counters of all connections' requests.
    pub fn requests(&self) -> &Arc<Requests> {
        &self.requests
    }

    /// Returns a stopwatch for the requests of one connection.
    pub fn stopwatch(&self, connection_id: u64) -> Stopwatch {
        Stopwatch::new(Arc::clone(&self.clock), Arc::clone(&self.requests), connection_id)
    }

    /// Returns a future of the share that a request of `bytes` needs before more of it is read, or
    /// none if it needs no share. A request larger than the whole limit waits until it is alone.
    pub fn share(&self, bytes: usize) -> Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>> {
        let (semaphore, permits) = self.request_bytes.as_ref()?;
        if bytes <= FREE_REQUEST_BYTES {
            return None;
        }
        let wanted = u32::try_from(bytes.div_ceil(PERMIT_BYTES).min(*permits)).unwrap_or(u32::MAX);
        let semaphore = Arc::clone(semaphore);
        // The semaphore is never closed, so the permit always comes in the end.
        Some(Box::pin(async move { semaphore.acquire_many_owned(wanted).await.ok() }))
    }
}

fn millis(at: Monotonic) -> u64 {
    u64::try_from(at.0.as_millis()).unwrap_or(u64::MAX)
}

/// A connection's slot within the limits, given back on drop.
#[derive(Debug)]
pub struct ConnectionSlot {
    admission: Arc<Admission>,
    key: (bool, IpAddr),
    /// The connection's id.
    pub connection_id: u64,
    last_used: Arc<AtomicU64>,
    evicted: oneshot::Receiver<Eviction>,
}

impl ConnectionSlot {
    /// Notes that the connection was just used.
    pub fn note_use(&self) {
        self.last_used.store(millis(self.admission.clock.monotonic()), Ordering::Relaxed);
    }

    /// Waits until the connection has to end to make room. Must not be called again after that.
    pub async fn evicted(&mut self) -> Eviction {
        match (&mut self.evicted).await {
            Ok(reason) => reason,
            // The sender was dropped without a message.
            Err(_) => std::future::pending().await,
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut taking = self.admission.taking.lock();
        taking.connections.remove(&self.connection_id);
        if let Some(of_ip) = taking.per_ip.get_mut(&self.key) {
            *of_ip -= 1;
            if *of_ip == 0 {
                taking.per_ip.remove(&self.key);
            }
        }
        drop(taking);
        self.admission.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use futures::FutureExt;

    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::{ManualClock, SystemClock};

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn of(limits: ServerLimits) -> Arc<Admission> {
        Admission::new(limits, Arc::new(ManualClock::at(TimestampMs(0))))
    }

    /// Returns the result if there is one at once; none: the connection waits.
    fn admit(
        admission: &Arc<Admission>,
        from: &str,
    ) -> Option<Result<ConnectionSlot, ConnectionRefusal>> {
        admission.admit(ip(from), Class::Limited).now_or_never()
    }

    fn taken(admission: &Arc<Admission>, from: &str) -> ConnectionSlot {
        admit(admission, from).expect("no room").expect("refused")
    }

    fn is_evicted(slot: &mut ConnectionSlot) -> bool {
        slot.evicted().now_or_never().is_some()
    }

    #[test]
    fn connections_are_limited_in_total_and_per_ip() {
        let admission = of(ServerLimits {
            max_connections: 3,
            max_connections_per_ip: 1,
            max_connections_per_ip_overrides: [(ip("10.0.0.2"), 2)].into(),
            ..ServerLimits::default()
        });
        let first = taken(&admission, "10.0.0.1");
        let refused = |from| admit(&admission, from).expect("no room").unwrap_err();
        assert_eq!(refused("10.0.0.1"), ConnectionRefusal::PerIp(1));
        assert_eq!(refused("::ffff:10.0.0.1"), ConnectionRefusal::PerIp(1));
        let _second = taken(&admission, "10.0.0.2");
        let _third = taken(&admission, "10.0.0.2");
        let mut waiting = Box::pin(admission.admit(ip("10.0.0.3"), Class::Limited));
        assert!((&mut waiting).now_or_never().is_none(), "accepted when there is room");
        drop(first);
        let fourth = waiting.now_or_never().expect("there is room").unwrap();
        assert_eq!((fourth.connection_id, admission.connections()), (4, 3));
    }

    #[test]
    fn lowering_max_connections_evicts_least_recently_used_and_raising_admits() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let admission = Admission::new(ServerLimits::default(), Arc::clone(&clock) as _);
        let mut slots: Vec<ConnectionSlot> = (0..3)
            .map(|_| {
                clock.advance(Duration::from_secs(1));
                taken(&admission, "10.0.0.1")
            })
            .collect();
        clock.advance(Duration::from_secs(1));
        slots[0].note_use();
        let limits = |max_connections| ServerLimits {
            max_connections,
            queued_max_request_bytes: None,
            ..ServerLimits::default()
        };
        admission.set_limits(limits(2));
        let evicted: Vec<bool> = slots.iter_mut().map(is_evicted).collect();
        assert_eq!(evicted, [false, true, false]);
        assert!(admission.share(1 << 20).is_some(), "as it was made");
        let mut waiting = Box::pin(admission.admit(ip("10.0.0.1"), Class::Limited));
        assert!((&mut waiting).now_or_never().is_none());
        admission.set_limits(limits(4));
        assert!(waiting.now_or_never().expect("there is room").is_ok());
    }

    #[test]
    fn exempt_connection_evicts_the_least_recently_used_limited_one() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let limits = ServerLimits { max_connections: 2, ..ServerLimits::default() };
        let admission = Admission::new(limits, Arc::clone(&clock) as _);
        let exempt = || admission.admit(ip("10.0.0.9"), Class::Exempt).now_or_never();
        let mut of_broker = exempt().expect("never waits").unwrap();
        clock.advance(Duration::from_secs(1));
        let mut of_client = taken(&admission, "10.0.0.1");
        assert!(admit(&admission, "10.0.0.1").is_none());
        let mut second = exempt().expect("never waits").unwrap();
        assert!(is_evicted(&mut of_client));
        let mut third = exempt().expect("never waits").unwrap();
        assert!(![&mut of_broker, &mut second, &mut third].into_iter().any(is_evicted));
        let apart = admission.admit(ip("10.0.0.9"), Class::Apart).now_or_never();
        let mut apart = apart.expect("never waits").unwrap();
        assert!(!is_evicted(&mut apart));
        drop(of_client);
        drop(second);
        assert!(admit(&admission, "10.0.0.1").is_none(), "brokers have all the room there is");
        drop(third);
        assert!(admit(&admission, "10.0.0.1").is_some(), "controllers take none of it");
    }

    #[tokio::test(start_paused = true)]
    async fn connection_creation_rate_delays_limited_but_not_exempt_connections() {
        let limits = |max_connection_creation_rate| ServerLimits {
            max_connection_creation_rate,
            ..ServerLimits::default()
        };
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let admission = Admission::new(limits(2), Arc::clone(&clock));
        let mut slots: Vec<ConnectionSlot> =
            (0..20).map(|_| taken(&admission, "10.0.0.1")).collect();
        let begin = clock.monotonic();
        for _ in 0..4 {
            slots.push(admission.admit(ip("10.0.0.1"), Class::Limited).await.unwrap());
        }
        let took = clock.monotonic().since(begin);
        let two_seconds = Duration::from_millis(1_990)..Duration::from_millis(2_100);
        assert!(two_seconds.contains(&took), "4 at 2 a second took {took:?}");
        assert!(admission.admit(ip("10.0.0.1"), Class::Exempt).now_or_never().is_some());
        let mut waiting = Box::pin(admission.admit(ip("10.0.0.1"), Class::Limited));
        assert!((&mut waiting).now_or_never().is_none());
        admission.set_limits(limits(1_000));
        assert!(waiting.now_or_never().expect("the limit was raised").is_ok());
    }

    #[test]
    fn request_waits_for_queued_max_request_bytes_and_oversized_one_runs_alone() {
        let admission =
            of(ServerLimits { queued_max_request_bytes: Some(1 << 20), ..ServerLimits::default() });
        let share = |bytes| admission.share(bytes).unwrap();
        assert!(admission.share(FREE_REQUEST_BYTES).is_none());
        let first = share(600 << 10).now_or_never().unwrap();
        let mut second = share(600 << 10);
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        let second = second.now_or_never().unwrap();
        let mut huge = share(50 << 20);
        assert!((&mut huge).now_or_never().is_none());
        drop(second);
        assert!(huge.now_or_never().unwrap().is_some());
    }

    #[test]
    fn requests_need_no_share_without_queued_max_request_bytes() {
        let limits = ServerLimits { queued_max_request_bytes: None, ..ServerLimits::default() };
        assert!(of(limits).share(usize::MAX).is_none());
    }
}
