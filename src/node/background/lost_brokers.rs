//! Helps clients over the loss of a broker.
//!
//! - A consumer that waits for a machine that has vanished hears nothing, and its own timeout is
//!   long. So each consumer that also reads here is told once to refresh its metadata.
//! - librdkafka drops a broker as soon as the metadata do not list it. If its partitions get another
//!   leader by the same answer, it may lose sight of them and look again only after a second (seen
//!   with 2.12). So it finds a lost broker on the list for a while longer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::ClientSoftware;
use ottla_types::{Clock, Monotonic, NodeId};

/// The time within which all brokers learn who leads instead.
const SPREADING: Duration = Duration::from_secs(1);

/// The time for which librdkafka finds a lost broker on the list. By then its producers know all new
/// leaders. Its consumers shall not find it there once they are told: they would keep the connection
/// on which they wait.
const LISTED_FOR: Duration = SPREADING;

/// The brokers that went out of service unannounced since this one started.
#[derive(Debug)]
pub struct LostBrokers {
    clock: Arc<dyn Clock>,
    /// The number of losses that consumers here hear of.
    losses: AtomicU64,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    /// The version of the metadata that this is from.
    version: u64,
    served: BTreeSet<NodeId>,
    lost_at: BTreeMap<NodeId, Monotonic>,
}

impl Seen {
    fn look(&mut self, image: &Image, now: Monotonic) {
        if self.version <= image.version() {
            self.version = image.version();
            self.lost_at.retain(|node, _| is_lost(image, *node));
            let lost = self.served.iter().filter(|node| is_lost(image, **node));
            self.lost_at.extend(lost.map(|node| (*node, now)));
            let served = image.brokers.values().filter(|broker| !broker.fenced);
            self.served = served.map(|broker| broker.node_id).collect();
        }
        self.lost_at.retain(|_, at| now.since(*at) < LISTED_FOR);
    }
}

impl LostBrokers {
    pub fn new(clock: Arc<dyn Clock>) -> LostBrokers {
        LostBrokers { clock, losses: AtomicU64::default(), seen: Mutex::default() }
    }

    /// Looks for losses until the node stops.
    pub async fn watch(self: Arc<Self>, metadata: Arc<dyn MetadataSource>) {
        let mut versions = metadata.subscribe();
        let mut known = BTreeSet::new();
        loop {
            versions.borrow_and_update();
            let lost = self.lately(&metadata.image());
            if !lost.is_subset(&known) {
                tokio::time::sleep(SPREADING).await;
                self.losses.fetch_add(1, Ordering::Relaxed);
            }
            known = lost;
            if versions.changed().await.is_err() {
                return;
            }
        }
    }

    /// The brokers that were lost within the last seconds.
    fn lately(&self, image: &Image) -> BTreeSet<NodeId> {
        let mut seen = self.seen.lock();
        seen.look(image, self.clock.monotonic());
        seen.lost_at.keys().copied().collect()
    }

    /// The lost brokers that this client is to find on the list.
    pub fn listed_for(&self, image: &Image, client: Option<&ClientSoftware>) -> BTreeSet<NodeId> {
        // Its bindings name it in their versions.
        let is_librdkafka =
            |it: &ClientSoftware| it.name.contains("rdkafka") || it.version.contains("rdkafka");
        if client.is_some_and(is_librdkafka) { self.lately(image) } else { BTreeSet::new() }
    }

    /// True if a broker was lost since the last call with the same `reported`, which belongs to one
    /// connection. The first call returns false.
    pub fn is_news(&self, reported: &AtomicU64) -> bool {
        let now = self.losses.load(Ordering::Relaxed) + 1;
        let before = reported.swap(now, Ordering::Relaxed);
        before != 0 && before != now
    }
}

fn is_lost(image: &Image, node: NodeId) -> bool {
    image.broker(node).is_some_and(|broker| broker.fenced && !broker.in_controlled_shutdown)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::testing as world;
    use ottla_types::clock::ManualClock;

    #[test]
    fn broker_loss_is_reported_once_to_each_earlier_connection() {
        let lost = LostBrokers::new(Arc::new(ManualClock::default()));
        let (early, late) = (AtomicU64::default(), AtomicU64::default());
        assert!(!lost.is_news(&early));
        lost.losses.fetch_add(1, Ordering::Relaxed);
        assert!(!lost.is_news(&late), "it has just come, and knows who leads");
        assert!(lost.is_news(&early));
        assert!(!lost.is_news(&early));
        lost.losses.fetch_add(2, Ordering::Relaxed);
        assert!(lost.is_news(&early) && lost.is_news(&late));
    }

    #[test]
    fn librdkafka_finds_a_lost_broker_on_the_list_for_a_while() {
        let clock = Arc::new(ManualClock::default());
        let lost = LostBrokers::new(Arc::clone(&clock) as Arc<dyn Clock>);
        let software = |name: &str, version: &str| {
            Some(ClientSoftware { name: name.to_owned(), version: version.to_owned() })
        };
        let plain = software("librdkafka", "2.12.1");
        let listed = |image: &Image, client: &Option<ClientSoftware>| -> Vec<i32> {
            lost.listed_for(image, client.as_ref()).into_iter().map(|node| node.0).collect()
        };
        let before = world::image(&[]);
        assert_eq!(listed(&before, &plain), Vec::<i32>::new(), "3 was fenced all the time");
        let mut after = Image::clone(&before);
        after.apply(&world::broker(2, true)).unwrap();
        assert_eq!(listed(&after, &plain), [2]);
        assert_eq!(listed(&after, &software("confluent-kafka-go", "2.1-librdkafka-2.1")), [2]);
        assert_eq!(listed(&after, &software("apache-kafka-java", "4.4.0")), Vec::<i32>::new());
        assert_eq!(listed(&after, &None), Vec::<i32>::new());
        clock.advance(LISTED_FOR);
        assert_eq!(listed(&after, &plain), Vec::<i32>::new());
    }
}
