//! Follows the leaders of one source, and keeps a lane to each that has partitions for this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet};

use super::lane::{Assignment, Lane};
use super::led::LedPartition;
use super::progress::Halt;
use crate::brokers::{NoRoute, Routes, SourceBrokers, Sources};
use ottla_metadata::Mirror;
use ottla_net::HostPort;
use ottla_types::{ExponentialBackoff, TopicName, watch};

/// The time between two looks at the leaders if nothing calls for one. A lane whose broker has vanished
/// reports that only after its timeout.
const INTERVAL: Duration = Duration::from_secs(3);
/// The least time between two looks. It doubles while each is followed by a call for the next.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(20, 1_000);

pub struct Router {
    pub mirror: Arc<Mirror>,
    pub sources: Arc<Sources>,
    pub partitions: watch::Receiver<Arc<Vec<Arc<LedPartition>>>>,
}

#[derive(Default)]
struct Lanes {
    by_address: BTreeMap<HostPort, (watch::Sender<Assignment>, AbortHandle)>,
    tasks: JoinSet<()>,
    wants_routes: Arc<Notify>,
}

impl Router {
    /// Runs until the task is aborted. Its lanes end with it.
    pub async fn run(mut self) {
        let mut lanes = Lanes::default();
        let mut backoff = BACKOFF;
        let mut failure = None;
        loop {
            let partitions = Arc::clone(&self.partitions.borrow_and_update());
            match self.route(&partitions, &mut lanes).await {
                Ok(()) => failure = None,
                Err(reason) => {
                    self.fail(&partitions, &reason, failure.as_ref());
                    failure = Some(reason);
                    lanes.wants_routes.notify_one();
                }
            }
            tokio::time::sleep(backoff.next_pause()).await;
            tokio::select! {
                biased;
                Ok(()) = self.partitions.changed() => backoff.reset(),
                () = lanes.wants_routes.notified() => {}
                () = tokio::time::sleep(INTERVAL) => backoff.reset(),
            }
        }
    }

    fn fail(&self, partitions: &[Arc<LedPartition>], reason: &str, before: Option<&String>) {
        if before.is_none_or(|before| before != reason) {
            tracing::warn!(source = %self.mirror.cluster_id, "mirroring waits: {reason}");
        }
        for led in partitions {
            let mut progress = led.progress.lock();
            if !progress.is_compared {
                progress.show(Some(reason.to_owned()));
            }
        }
    }

    async fn route(
        &self,
        partitions: &[Arc<LedPartition>],
        lanes: &mut Lanes,
    ) -> Result<(), String> {
        let brokers = self.sources.of(&self.mirror).await?;
        let topics: BTreeSet<TopicName> =
            partitions.iter().map(|led| led.topic.source_topic.clone()).collect();
        let routes = brokers.routes(&Vec::from_iter(topics)).await?;
        let mut by_address: BTreeMap<HostPort, Vec<Arc<LedPartition>>> = BTreeMap::new();
        for led in partitions {
            if let Some(address) = self.place(led, &routes, &lanes.wants_routes) {
                by_address.entry(address).or_default().push(Arc::clone(led));
            }
        }
        self.assign(by_address, &brokers, lanes);
        Ok(())
    }

    /// Gives a partition its route, and returns the broker from which it is fetched.
    fn place(&self, led: &LedPartition, routes: &Routes, again: &Notify) -> Option<HostPort> {
        let now = self.sources.seams.clock.monotonic();
        let found = routes.find(&led.topic, led.partition.topic_partition().partition);
        let mut progress = led.progress.lock();
        match found {
            Ok(route) => progress.set_route(route, now),
            Err(reason) => {
                progress.lose_route();
                match reason {
                    NoRoute::NoLeader => {
                        progress.wait(now, || reason.to_string());
                        again.notify_one();
                    }
                    NoRoute::Deleted | NoRoute::Refused(_) => {
                        progress.fail(now, &reason.to_string())
                    }
                    NoRoute::MadeAgain(_) => {
                        led.halt(&mut progress, Halt::MadeAgain, &reason.to_string());
                    }
                }
            }
        }
        progress.route.as_ref().map(|route| route.address.clone())
    }

    fn assign(
        &self,
        wanted: BTreeMap<HostPort, Vec<Arc<LedPartition>>>,
        brokers: &Arc<SourceBrokers>,
        lanes: &mut Lanes,
    ) {
        reap(&mut lanes.tasks);
        lanes.by_address.retain(|address, (_, task)| {
            let stays = wanted.contains_key(address) && !task.is_finished();
            if !stays {
                task.abort();
            }
            stays
        });
        let count = wanted.len();
        for (address, partitions) in wanted {
            let assignment = Assignment { partitions: Arc::new(partitions), lanes: count };
            if let Some((sender, _)) = lanes.by_address.get(&address) {
                sender.send_replace(assignment);
                continue;
            }
            let (sender, assignment) = watch::channel(assignment);
            let lane = Lane {
                address: address.clone(),
                brokers: Arc::clone(brokers),
                assignment,
                wants_routes: Arc::clone(&lanes.wants_routes),
                clock: Arc::clone(&self.sources.seams.clock),
            };
            lanes.by_address.insert(address, (sender, lanes.tasks.spawn(lane.run())));
        }
    }
}

/// Collects the tasks that have ended. Their owners start those again that have panicked.
pub fn reap(tasks: &mut JoinSet<()>) {
    while let Some(ended) = tasks.try_join_next() {
        if let Err(error) = ended
            && error.is_panic()
        {
            tracing::error!(%error, "a task of the mirror fetcher has failed");
        }
    }
}
