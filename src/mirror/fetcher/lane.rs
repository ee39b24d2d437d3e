//! Fetches all partitions that one broker of the source leads, over one link. While a response is
//! appended, the next one is on its way; so a lane holds two responses at most.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use tokio::sync::Notify;

use super::led::{LedPartition, Round, Ticket};
use super::progress::Step;
use crate::brokers::SourceBrokers;
use crate::link::{FetchedAll, Link, MAX_WAIT, Route, Wanted};
use ottla_net::HostPort;
use ottla_replication::{ListOffset, SourceRecords};
use ottla_types::{Clock, ExponentialBackoff, Monotonic, watch};

const MIN_RESPONSE_BYTES: usize = 64 << 10;
const FIRST_RESPONSE_BYTES: usize = 1 << 20;
const MAX_RESPONSE_BYTES: usize = 16 << 20;
/// The limit on one response of each lane of a source, taken together.
const ALL_RESPONSES_BYTES: usize = 64 << 20;
/// Responses are sized to take about this long. So each partition has its turn soon on a slow link too,
/// and little is lost with a connection.
const RESPONSE_TIME: Duration = Duration::from_secs(2);
/// A comparison needs only one batch, and most are smaller than this.
const COMPARED_BYTES: usize = 32 << 10;
/// The number of partitions that append at a time.
const APPENDS_AT_A_TIME: usize = 8;
/// The time between two questions for the logs' starts, where fetches do not tell them.
const STARTS_INTERVAL: Duration = Duration::from_secs(2);
/// The pause before a new connection. It doubles while none works.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(50, 2_000);

/// The work of one lane.
#[derive(Clone, Default)]
pub struct Assignment {
    pub partitions: Arc<Vec<Arc<LedPartition>>>,
    /// The number of lanes to the same source.
    pub lanes: usize,
}

pub struct Lane {
    pub address: HostPort,
    pub brokers: Arc<SourceBrokers>,
    pub assignment: watch::Receiver<Assignment>,
    /// Notified if leaders may have moved.
    pub wants_routes: Arc<Notify>,
    pub clock: Arc<dyn Clock>,
}

/// What a lane keeps from one round to the next.
struct Rounds {
    number: u64,
    max_bytes: usize,
    /// Fetched, and not yet appended.
    pending: Vec<(Ticket, SourceRecords)>,
    starts_due: Monotonic,
    /// The last error, while no round has succeeded since.
    failure: Option<String>,
}

/// One partition in the next request.
struct Planned {
    ticket: Ticket,
    served_in: u64,
    is_small: bool,
}

impl Lane {
    /// Fetches until the task is aborted.
    pub async fn run(mut self) {
        let mut rounds = Rounds {
            number: 0,
            max_bytes: FIRST_RESPONSE_BYTES,
            pending: Vec::new(),
            starts_due: self.clock.monotonic(),
            failure: None,
        };
        let mut backoff = BACKOFF;
        loop {
            let Err(reason) = self.use_one_link(&mut rounds).await;
            rounds.pending.clear();
            if rounds.failure.as_ref() != Some(&reason) {
                tracing::warn!(broker = %self.address, "mirroring waits: {reason}");
            }
            if rounds.failure.is_none() {
                backoff.reset();
            }
            let now = self.clock.monotonic();
            self.for_each_own(|led| led.progress.lock().fail(now, &reason));
            rounds.failure = Some(reason);
            self.wants_routes.notify_one();
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    fn is_own(&self, route: Option<&Route>) -> bool {
        route.is_some_and(|route| route.address == self.address)
    }

    fn for_each_own(&self, act: impl Fn(&LedPartition)) {
        let partitions = Arc::clone(&self.assignment.borrow().partitions);
        let own = partitions.iter().filter(|led| self.is_own(led.progress.lock().route.as_ref()));
        own.for_each(|led| act(led));
    }

    async fn use_one_link(&mut self, rounds: &mut Rounds) -> Result<Infallible, String> {
        let link = self.brokers.connect(&self.address).await?;
        // The broker may have restarted with less than it had.
        self.for_each_own(|led| led.progress.lock().restart());
        loop {
            self.round(&link, rounds).await?;
        }
    }

    async fn round(&mut self, link: &Link, rounds: &mut Rounds) -> Result<(), String> {
        let assignment = self.assignment.borrow_and_update().clone();
        let (planned, max_wait) = self.plan(&assignment);
        let pending = std::mem::take(&mut rounds.pending);
        if planned.is_empty() {
            append(pending).await;
            // Without its router the lane is about to be aborted.
            if let Ok(Err(_)) = tokio::time::timeout(max_wait, self.assignment.changed()).await {
                std::future::pending::<()>().await;
            }
            return Ok(());
        }
        let are_starts_due = !link.tells_log_start() && self.clock.monotonic() >= rounds.starts_due;
        let locates =
            |it: &&Planned| are_starts_due || matches!(it.ticket.step, Step::Locate { .. });
        let locating: Vec<&Ticket> = planned.iter().filter(locates).map(|it| &it.ticket).collect();
        if !locating.is_empty() {
            append(pending).await;
            self.locate(link, &locating).await?;
            if are_starts_due {
                rounds.starts_due = self.clock.monotonic().plus(STARTS_INTERVAL);
            }
            return Ok(());
        }
        let fetching = self.fetch(link, &planned, rounds.max_bytes, max_wait);
        let (fetched, ()) = futures::future::join(fetching, append(pending)).await;
        let (response, took) = fetched?;
        if rounds.failure.take().is_some() {
            tracing::info!(broker = %self.address, "mirroring goes on");
        }
        rounds.number += 1;
        rounds.max_bytes = resized(rounds.max_bytes, response.size_bytes, took, assignment.lanes);
        let throttle = response.throttle;
        self.take_in(link, planned, response, rounds).await;
        if !throttle.is_zero() {
            let pending = std::mem::take(&mut rounds.pending);
            futures::future::join(append(pending), tokio::time::sleep(throttle)).await;
        }
        Ok(())
    }

    /// Returns the partitions for the next request, those that have waited longest first, and the time
    /// until another one wants to be in a request.
    fn plan(&self, assignment: &Assignment) -> (Vec<Planned>, Duration) {
        let now = self.clock.monotonic();
        let (mut planned, mut max_wait) = (Vec::new(), MAX_WAIT);
        for led in assignment.partitions.iter() {
            let position = led.partition.mirror_position();
            let mut progress = led.progress.lock();
            let Some(route) = progress.route.clone().filter(|it| self.is_own(Some(it))) else {
                continue;
            };
            match position {
                _ if now < progress.not_before => {}
                Ok(position) if position.has_room || !matches!(progress.step, Step::Copy { .. }) => {
                    if progress.step == Step::Compare && position.log_start >= position.log_end {
                        progress.step = Step::Probe;
                    }
                    let (generation, step) = (progress.generation, progress.step);
                    let (led, log_end) = (Arc::clone(led), position.log_end);
                    let is_small = !matches!(step, Step::Copy { .. }) && !progress.is_starved;
                    let ticket = Ticket { led, generation, route, step, log_end };
                    planned.push(Planned { ticket, served_in: progress.served_in, is_small });
                    continue;
                }
                Ok(_) => progress.wait(now, || {
                    "this cluster takes no more records: a disk is full, or too few replicas are in \
                     sync"
                        .to_owned()
                }),
                Err(error) => {
                    progress.restart();
                    progress.wait(now, || error.to_string());
                }
            }
            max_wait = max_wait.min(progress.not_before.since(now));
        }
        // A comparison or a probe is answered at once, so that copying begins.
        if planned.iter().any(|it| !matches!(it.ticket.step, Step::Copy { .. })) {
            max_wait = Duration::ZERO;
        }
        planned.sort_by_key(|it| it.served_in);
        (planned, max_wait)
    }

    async fn locate(&self, link: &Link, tickets: &[&Ticket]) -> Result<(), String> {
        let routes: Vec<&Route> = tickets.iter().map(|ticket| &ticket.route).collect();
        let starts = link.list_offsets(&routes, ListOffset::EARLIEST).await?;
        for (ticket, start) in tickets.iter().zip(starts) {
            match start {
                Ok(start) => ticket.located(start, link.tells_of_elections(&ticket.route)),
                Err(code) => ticket.refused(code, &self.wants_routes),
            }
        }
        Ok(())
    }

    /// Returns the response, and the time that it took.
    async fn fetch(
        &self,
        link: &Link,
        planned: &[Planned],
        max_bytes: usize,
        max_wait: Duration,
    ) -> Result<(FetchedAll, Duration), String> {
        // Several partitions share a large response. A small one would only be cut within their batches.
        let share_bytes = (max_bytes / 4).max(max_bytes.min(FIRST_RESPONSE_BYTES));
        let mut wanted = Vec::with_capacity(planned.len());
        for Planned { ticket, is_small, .. } in planned {
            let max_bytes = if *is_small { COMPARED_BYTES } else { share_bytes };
            wanted.push(Wanted { route: &ticket.route, offset: ticket.offset(), max_bytes });
        }
        let began = self.clock.monotonic();
        let response = link.fetch(&wanted, max_bytes, max_wait).await?;
        Ok((response, self.clock.monotonic().since(began)))
    }

    async fn take_in(
        &self,
        link: &Link,
        planned: Vec<Planned>,
        response: FetchedAll,
        rounds: &mut Rounds,
    ) {
        let has_records = response.size_bytes > 0;
        for (Planned { ticket, .. }, part) in planned.into_iter().zip(response.partitions) {
            let tells_of_elections = link.tells_of_elections(&ticket.route);
            let round = Round { number: rounds.number, has_records, tells_of_elections };
            match part {
                Some(Ok(fetched)) => {
                    if let Some(records) = ticket.fetched(fetched, round).await
                        && let Some(records) = ticket.with_lost_markers(link, records).await
                    {
                        rounds.pending.push((ticket, records));
                    }
                }
                Some(Err(code)) => ticket.refused(code, &self.wants_routes),
                None => ticket.led.progress.lock().wait(self.clock.monotonic(), || {
                    "the source leaves the partition out of its responses, as it does for a client \
                     that is over its quota"
                        .to_owned()
                }),
            }
        }
    }
}

async fn append(pending: Vec<(Ticket, SourceRecords)>) {
    let appending = futures::stream::iter(pending);
    let append = |(ticket, records): (Ticket, SourceRecords)| async move {
        ticket.append(&records).await;
    };
    appending.for_each_concurrent(APPENDS_AT_A_TIME, append).await;
}

/// Returns the limit on the next response, after one of `size_bytes` under the limit `max_bytes`.
fn resized(max_bytes: usize, size_bytes: usize, took: Duration, lanes: usize) -> usize {
    let wanted = if took > RESPONSE_TIME {
        max_bytes / 2
    } else if took < RESPONSE_TIME / 2 && size_bytes > max_bytes / 8 {
        max_bytes * 2
    } else {
        max_bytes
    };
    wanted.min(MAX_RESPONSE_BYTES).min(ALL_RESPONSES_BYTES / lanes.max(1)).max(MIN_RESPONSE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_grow_on_a_quick_link_and_shrink_on_a_slow_one() {
        const MIB: usize = 1 << 20;
        for (max_bytes, size_bytes, took_ms, lanes, expected) in [
            (MIB, MIB, 10, 1, 2 * MIB),
            (MIB, 100, 10, 1, MIB),
            (MIB, MIB, 1_500, 1, MIB),
            (MIB, MIB, 3_000, 1, MIB / 2),
            (MIN_RESPONSE_BYTES, MIB, 60_000, 1, MIN_RESPONSE_BYTES),
            (16 * MIB, 16 * MIB, 10, 1, 16 * MIB),
            (16 * MIB, 16 * MIB, 10, 32, 2 * MIB),
        ] {
            let took = Duration::from_millis(took_ms);
            assert_eq!(resized(max_bytes, size_bytes, took, lanes), expected, "{took:?}");
        }
    }
}
