//! Starts, supervises and stops the background tasks of the replicas. The two that report to the
//! controller are here too.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use super::fetcher::Fetchers;
use super::isr_changes::UnderWay;
use super::partition::{Partition, Proposed};
use super::replicas::Replicas;

/// The pause between two reports of the replicas' directories to the controller.
const REPORT_AGAIN: Duration = Duration::from_secs(1);

impl Replicas {
    /// Begins to follow the metadata. A second call does nothing.
    pub fn start(self: &Arc<Self>) {
        let Some(proposals) = self.proposed.lock().take() else { return };
        let fetchers = Fetchers::new(Arc::clone(&self.peers));
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(self).follow_metadata(Arc::clone(&fetchers)));
        tasks.spawn(Arc::clone(self).serve_isrs(proposals));
        tasks.spawn(Arc::clone(self).watch_directories());
        tasks.spawn(Arc::clone(self).report_misplaced());
        tasks.spawn(Arc::clone(self).move_replicas());
        tasks.spawn(Arc::clone(self).mend_what_is_reported());
        tasks.spawn(Arc::clone(self).follow_log_starts_without_room());
        tasks.spawn(fetchers.run());
        tasks.spawn(Arc::clone(self).poll_brokers());
        let context = Arc::clone(&self.context);
        tasks.spawn(async move { context.unsynced.run().await });
        *self.supervisor.lock() = Some(tokio::spawn(Arc::clone(self).supervise(tasks)));
    }

    async fn supervise(self: Arc<Self>, mut tasks: JoinSet<()>) {
        let mut stopping = self.stopping.subscribe();
        tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => {}
            ended = tasks.join_next() => {
                let reason = match ended {
                    Some(Err(error)) => format!("a task of the replicas has failed: {error}"),
                    Some(Ok(())) | None => "a task of the replicas has ended".to_owned(),
                };
                tracing::error!(reason);
                self.failure.send_replace(Some(reason));
            }
        }
        tasks.shutdown().await;
    }

    /// Stops following, fetching and proposing; the replicas answer as closed.
    pub async fn stop(&self) {
        self.stopping.send_replace(true);
        let supervisor = self.supervisor.lock().take();
        if let Some(supervisor) = supervisor
            && let Err(error) = supervisor.await
        {
            tracing::error!(%error, "the replicas did not stop cleanly");
        }
        for partition in self.online() {
            partition.close();
        }
    }

    /// Returns the reason once a task of the replicas has failed. The node must stop then.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure.subscribe();
        loop {
            if let Some(reason) = failure.borrow_and_update().clone() {
                return reason;
            }
            if failure.changed().await.is_err() {
                return "the replicas are gone".to_owned();
            }
        }
    }

    /// Reports replicas that lie elsewhere than the metadata says, until the metadata is right.
    async fn report_misplaced(self: Arc<Self>) {
        loop {
            let misplaced = self.misplaced.all();
            if misplaced.is_empty() {
                self.misplaced.changed().await;
                continue;
            }
            if let Err(error) = self.alter_isr.assign_directories(misplaced).await {
                tracing::debug!(%error, "the controller was not told where replicas lie");
            }
            // A replica is taken off the list when the metadata has its directory.
            let again = tokio::time::timeout(REPORT_AGAIN, self.misplaced.changed());
            again.await.unwrap_or_default();
        }
    }

    /// Sends proposals to the controller, and looks for lagging members of ISRs.
    async fn serve_isrs(self: Arc<Self>, mut proposals: mpsc::UnboundedReceiver<Proposed>) {
        let mut under_way = UnderWay::default();
        let period = self.context.options.lag_max / 2;
        let mut shrinks = tokio::time::interval(period.max(Duration::from_millis(1)));
        shrinks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                proposed = proposals.recv() => match proposed {
                    Some((partition, proposal)) => {
                        under_way.put(partition, proposal, Arc::clone(&self.alter_isr));
                    }
                    None => return,
                },
                () = under_way.drive() => {}
                _ = shrinks.tick() => {
                    self.online().iter().for_each(Partition::shrink_isr);
                }
            }
        }
    }
}
