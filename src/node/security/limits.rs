//! How much clients may use: keeps a meter for each quota, and tells how long a client has to rest.
//!
//! As in Kafka a client over its quota gets its answer at once, with the time that it has to wait, and
//! nothing more is read from it until then. `throttled` remembers those clients.

mod throttled;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::security::notices::Notices;
use ottla_metadata::{Access, Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_protocol::ApiKey;
use ottla_security::quota::{Bucket, Key, Meter, Quantity, Quotas};
use ottla_types::{Clock, Monotonic, TopicId};
use throttled::Throttled;
pub(crate) use throttled::Throttling;

/// Meters that were not used for so long are forgotten: they would begin anew anyway.
const FORGOTTEN: Duration = Duration::from_secs(20);
/// Once there are so many meters, the old ones are looked for.
const MANY_METERS: usize = 1_000;
/// The time between two looks for clients that have begun or ceased to be throttled.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

pub struct Limits {
    clock: Arc<dyn Clock>,
    quotas: ArcSwap<Quotas>,
    meters: Mutex<BTreeMap<Key, Used>>,
    /// For partitions that are created and deleted, which come in bursts.
    buckets: Mutex<BTreeMap<Key, Bucket>>,
    throttled: Mutex<Throttled>,
    metadata: Arc<dyn MetadataSource>,
}

#[derive(Default)]
struct Used {
    meter: Meter,
    last: Monotonic,
}

/// One request of a client for which there may be quotas.
pub struct Charge {
    limits: Arc<Limits>,
    user: Arc<str>,
    client_id: String,
    api: ApiKey,
    request_bytes: usize,
    begun: Monotonic,
    /// The time to rest for partitions that were created and deleted, in milliseconds.
    rest_ms: AtomicU64,
}

impl Limits {
    pub fn new(clock: Arc<dyn Clock>, metadata: Arc<dyn MetadataSource>) -> Limits {
        Limits {
            clock,
            quotas: ArcSwap::default(),
            meters: Mutex::default(),
            buckets: Mutex::default(),
            throttled: Mutex::default(),
            metadata,
        }
    }

    /// Follows the cluster's quotas until the node stops, and hands them on to `also`.
    pub async fn follow(self: Arc<Self>, also: impl Fn(Arc<Quotas>) + Send) {
        let mut versions = self.metadata.subscribe();
        let mut seen = Arc::<Access>::default();
        loop {
            versions.borrow_and_update();
            let image = self.metadata.image();
            if seen.quotas != image.access.quotas {
                let quotas = Arc::new(quotas(&image));
                self.quotas.store(Arc::clone(&quotas));
                also(quotas);
            }
            seen = Arc::clone(&image.access);
            if versions.changed().await.is_err() {
                return;
            }
        }
    }

    /// Tells the log and the timeline of throttled clients, until the node stops.
    pub async fn report(self: Arc<Self>, notices: Arc<Notices>) {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            let reports = self.throttled.lock().reports(self.clock.monotonic());
            for report in reports {
                tracing::info!("{}", report.sentence);
                if report.is_for_timeline {
                    notices.post(&report.sentence);
                }
            }
        }
    }

    /// Returns how much each kind of quota throttles.
    pub fn throttling(&self) -> Vec<Throttling> {
        self.throttled.lock().by_quota()
    }

    /// Begins to count a request. None if there are no quotas at all.
    pub fn begin(
        self: &Arc<Self>,
        context: &RequestContext,
        api: ApiKey,
        request_bytes: usize,
    ) -> Option<Charge> {
        if self.quotas.load().is_empty() {
            return None;
        }
        Some(Charge {
            limits: Arc::clone(self),
            user: Arc::clone(&context.principal),
            client_id: context.client_id.clone().unwrap_or_default(),
            api,
            request_bytes,
            begun: self.clock.monotonic(),
            rest_ms: AtomicU64::new(0),
        })
    }

    fn quota(&self, charge: &Charge, quantity: Quantity) -> Option<(Key, f64)> {
        let user = charge.user.strip_prefix("User:").unwrap_or(&charge.user);
        self.quotas.load().limit(quantity, user, &charge.client_id)
    }

    fn note(&self, charge: &Charge, quantity: Quantity, amount: f64, now: Monotonic) -> Duration {
        let Some((key, limit)) = self.quota(charge, quantity) else { return Duration::ZERO };
        let mut meters = self.meters.lock();
        if meters.len() >= MANY_METERS && !meters.contains_key(&key) {
            meters.retain(|_, used| now.since(used.last) < FORGOTTEN);
        }
        let used = meters.entry(key).or_default();
        used.last = now;
        used.meter.record(now.0, amount);
        let pause = match quantity {
            Quantity::RequestPercentage => used.meter.bounded_throttle(now.0, limit),
            _ => used.meter.throttle(now.0, limit),
        };
        drop(meters);
        self.note_pause(charge, (quantity, limit), pause);
        pause
    }

    fn note_pause(&self, charge: &Charge, quota: (Quantity, f64), pause: Duration) {
        if !pause.is_zero() {
            let (client, now) = ((&*charge.user, &*charge.client_id), self.clock.monotonic());
            self.throttled.lock().note(client, quota, now, pause);
        }
    }
}

impl Charge {
    /// Counts the request's time from now on: waiting in a queue is no work.
    pub fn begin_again(&mut self) {
        self.begun = self.limits.clock.monotonic();
    }

    /// Counts the time that the request has taken until now, on a thread or waiting for a disk.
    pub fn worked(&self) -> Duration {
        let now = self.limits.clock.monotonic();
        let percent = now.since(self.begun).as_secs_f64() * 100.0;
        self.limits.note(self, Quantity::RequestPercentage, percent, now)
    }

    /// Counts the response, and returns the client's throttle time.
    pub fn answered(&self, response_bytes: usize, worked: Duration) -> Duration {
        let now = self.limits.clock.monotonic();
        let of_bytes = match self.api {
            ApiKey::Produce => {
                let amount = self.request_bytes as f64;
                self.limits.note(self, Quantity::ProducerByteRate, amount, now)
            }
            ApiKey::Fetch | ApiKey::ShareFetch | ApiKey::SearchRecords => {
                self.limits.note(self, Quantity::ConsumerByteRate, response_bytes as f64, now)
            }
            _ => Duration::ZERO,
        };
        let of_changes = Duration::from_millis(self.rest_ms.load(Ordering::Relaxed));
        of_bytes.max(worked).max(of_changes)
    }

    /// Counts partitions that are to be created or deleted. Returns false if the client is over its
    /// quota, and knows the error for that.
    pub fn changes(&self, partitions: i32, knows_error: bool) -> bool {
        let Some((key, limit)) = self.limits.quota(self, Quantity::ControllerMutationRate) else {
            return true;
        };
        let now = self.limits.clock.monotonic().0;
        let mut buckets = self.limits.buckets.lock();
        if buckets.len() >= MANY_METERS && !buckets.contains_key(&key) {
            buckets.clear();
        }
        let bucket = buckets.entry(key).or_default();
        let amount = f64::from(partitions);
        let rest = match knows_error {
            true => bucket.try_record(now, amount, limit).err(),
            false => {
                bucket.record(now, amount, limit);
                Some(bucket.throttle(now, limit)).filter(|rest| !rest.is_zero())
            }
        };
        drop(buckets);
        let quota = (Quantity::ControllerMutationRate, limit);
        self.limits.note_pause(self, quota, rest.unwrap_or_default());
        let rest_ms = rest.map_or(0, |rest| u64::try_from(rest.as_millis()).unwrap_or(u64::MAX));
        self.rest_ms.fetch_max(rest_ms, Ordering::Relaxed);
        rest.is_none() || !knows_error
    }

    /// The number of partitions that a topic has now.
    pub fn partitions_of(&self, topic: &str) -> i32 {
        let image = self.limits.metadata.image();
        let count = image.topic(topic).map_or(0, |topic| topic.partitions.len());
        i32::try_from(count).unwrap_or(i32::MAX)
    }

    /// The name of the topic with that id; empty if there is none.
    pub fn name_of(&self, id: Uuid) -> String {
        let image = self.limits.metadata.image();
        image.topic_name(TopicId(id)).map(|name| name.as_str().to_owned()).unwrap_or_default()
    }
}

fn quotas(image: &Image) -> Quotas {
    let set = image.access.quotas.iter();
    set.map(|((entity, quantity), limit)| (entity.clone(), *quantity, limit.0)).collect()
}
