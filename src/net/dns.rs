//! A network that shares DNS lookups. Nodes try a lost peer many times a second, and give each attempt less time than a slow
//! name server needs. So a lookup outlives its callers, and the last good answer serves while DNS is slow or down.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::transport::{BoxStream, HostPort, Listener, Network};
use ottla_types::{Clock, ExponentialBackoff, Monotonic, watch};

/// How every message about a lookup begins.
pub const LOOKUP_OF: &str = "the DNS lookup of";

/// An answer is used for this long. A restarted pod has a new address.
const FRESH: Duration = Duration::from_secs(1);

/// The pause after a failed lookup.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(100, 1_000);

/// A lookup that takes longer is not waited for, if there is an earlier answer.
const REFRESH_WAIT: Duration = Duration::from_millis(100);

/// Connects over another network, to the addresses that it has looked up there.
#[derive(Debug)]
pub struct CachingNetwork {
    inner: Arc<dyn Network>,
    clock: Arc<dyn Clock>,
    /// Only the configuration and the metadata name hosts, which bounds it.
    names: Mutex<BTreeMap<String, watch::Sender<Name>>>,
}

#[derive(Debug, Default)]
struct Name {
    /// None until the first lookup has ended.
    addresses: Option<Result<Vec<String>, String>>,
    lookup_began: Option<Monotonic>,
    next_lookup: Monotonic,
    failures: u32,
}

impl Name {
    /// Returns true if a lookup is due, and notes that it begins.
    fn begin_lookup(&mut self, now: Monotonic) -> bool {
        let is_due = self.lookup_began.is_none() && now >= self.next_lookup;
        self.lookup_began = self.lookup_began.or(is_due.then_some(now));
        is_due
    }

    fn end_lookup(&mut self, host: &str, found: io::Result<Vec<String>>, now: Monotonic) {
        self.lookup_began = None;
        let error = match found {
            Ok(addresses) => {
                (self.addresses, self.failures) = (Some(Ok(addresses)), 0);
                self.next_lookup = now.plus(FRESH);
                return;
            }
            Err(error) => error,
        };
        // The address of a name that is gone may be another machine's by now.
        if error.kind() == io::ErrorKind::NotFound || !matches!(self.addresses, Some(Ok(_))) {
            self.addresses = Some(Err(format!("{LOOKUP_OF} {host} fails: {error}")));
        } else if self.failures == 0 {
            tracing::warn!("{LOOKUP_OF} {host} fails, so its last address is used: {error}");
        }
        self.failures = self.failures.saturating_add(1);
        self.next_lookup = now.plus(BACKOFF.pause_after(self.failures));
    }
}

impl CachingNetwork {
    pub fn new(inner: Arc<dyn Network>, clock: Arc<dyn Clock>) -> Self {
        Self { inner, clock, names: Mutex::default() }
    }

    async fn addresses(&self, host: &str, refresh_wait: Duration) -> io::Result<Vec<String>> {
        if host.parse::<IpAddr>().is_ok() {
            return Ok(vec![host.to_owned()]);
        }
        let now = self.clock.monotonic();
        let mut name = self.refresh_if_due(host, now);
        let running = name.borrow().lookup_began.map(|began| now.since(began));
        if let Some(left) = running.and_then(|it| refresh_wait.checked_sub(it)) {
            let _ = tokio::time::timeout(left, name.wait_for(|it| it.lookup_began.is_none())).await;
        }
        let known = name.wait_for(|it| it.addresses.is_some()).await;
        let addresses = known.ok().and_then(|it| it.addresses.clone());
        addresses.unwrap_or(Ok(Vec::new())).map_err(io::Error::other)
    }

    fn refresh_if_due(&self, host: &str, now: Monotonic) -> watch::Receiver<Name> {
        let unknown = || watch::Sender::new(Name::default());
        let name = self.names.lock().entry(host.to_owned()).or_insert_with(unknown).clone();
        let receiver = name.subscribe();
        if name.send_if_modified(|it| it.begin_lookup(now)) {
            let (inner, clock) = (Arc::clone(&self.inner), Arc::clone(&self.clock));
            let host = host.to_owned();
            // It ends with the resolver's own time limit.
            tokio::spawn(async move {
                let found = inner.resolve(&host).await;
                name.send_modify(|it| it.end_lookup(&host, found, clock.monotonic()));
            });
        }
        receiver
    }

    /// Tries the host's addresses in turn. Returns the first success, or the last error.
    async fn at_any<T>(
        &self,
        address: &HostPort,
        refresh_wait: Duration,
        attempt: for<'a> fn(&'a dyn Network, &'a HostPort) -> BoxFuture<'a, io::Result<T>>,
    ) -> io::Result<T> {
        let mut last_error = io::Error::other("DNS has no address for it");
        for host in self.addresses(&address.host, refresh_wait).await? {
            match attempt(&*self.inner, &HostPort::new(host, address.port)).await {
                Ok(done) => return Ok(done),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }
}

impl Network for CachingNetwork {
    fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(self.at_any(address, REFRESH_WAIT, |network, address| network.connect(address)))
    }

    /// Waits for no newer address: a slow name server must not pass for a silent machine.
    fn probe<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(self.at_any(address, Duration::ZERO, |network, address| network.probe(address)))
    }

    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(self.addresses(host, REFRESH_WAIT))
    }

    fn bind<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.inner.bind(address)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use tokio::time::{sleep, timeout};

    use super::*;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    const SLOW: Duration = Duration::from_secs(5);

    /// Gives its responses from last to first, each after its delay. One lookup too many panics.
    #[derive(Debug)]
    struct NameServer(Mutex<Vec<(Duration, Result<&'static str, io::ErrorKind>)>>);

    impl Network for NameServer {
        fn connect<'a>(&'a self, address: &'a HostPort) -> BoxFuture<'a, io::Result<BoxStream>> {
            Box::pin(async move { Err(io::Error::other(format!("dialled {}", address.host))) })
        }

        fn resolve<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
            let (delay, found) = self.0.lock().pop().unwrap();
            Box::pin(async move {
                sleep(delay).await;
                Ok(vec![found?.to_owned()])
            })
        }

        fn bind<'a>(&'a self, _: &'a HostPort) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
            Box::pin(std::future::pending())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lookups_are_shared_outlive_their_callers_and_keep_the_last_good_answer() {
        let server = Arc::new(NameServer(Mutex::new(vec![
            (Duration::ZERO, Ok("10.0.0.3")),
            (Duration::ZERO, Err(io::ErrorKind::NotFound)),
            (Duration::ZERO, Err(io::ErrorKind::TimedOut)),
            (SLOW, Ok("10.0.0.2")),
            (SLOW, Ok("10.0.0.1")),
        ])));
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let network = CachingNetwork::new(server.clone(), clock.clone());
        let attempt = async || {
            let result = timeout(SLOW / 3, network.connect(&HostPort::new("peer", 1))).await;
            result.map_or("timed out".to_owned(), |it| it.err().unwrap().to_string())
        };
        assert_eq!([attempt().await, attempt().await], ["timed out"; 2]);
        sleep(SLOW).await;
        assert_eq!(attempt().await, "dialled 10.0.0.1");

        clock.advance(FRESH);
        assert_eq!(attempt().await, "dialled 10.0.0.1", "DNS is slow");
        sleep(SLOW).await;
        clock.advance(FRESH);
        assert_eq!(attempt().await, "dialled 10.0.0.2", "DNS is down");

        clock.advance(FRESH);
        for _ in 0..100 {
            assert!(
                attempt().await.starts_with("the DNS lookup of peer fails"),
                "the name is gone"
            );
        }
        clock.advance(BACKOFF.longest());
        assert_eq!(attempt().await, "dialled 10.0.0.3");
    }
}
