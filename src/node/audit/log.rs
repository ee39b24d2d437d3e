//! Takes this node's audit events, and keeps them until the topic has them.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;

use super::gaps::{self, Past};
use super::spool::{Spool, SpoolState};
use crate::seams::Seams;
use ottla_metadata::MetadataSource;
use ottla_security::audit::{AuditEvent, Floods, Queue, Stored};
use ottla_storage::{Offload, offload};
use ottla_types::{Clock, NodeId, TimestampMs, watch};

/// The longest time that a response, or a node that stops, waits for its events to be safe.
const PATIENCE: Duration = Duration::from_secs(2);
/// How often counts are written, and the file catches up with what nobody waits for.
const TICK: Duration = Duration::from_secs(1);

pub struct AuditParts {
    pub node_id: NodeId,
    /// The metadata directory.
    pub directory: PathBuf,
    pub past: Past,
    pub metadata: Arc<dyn MetadataSource>,
}

pub struct AuditLog {
    node_id: NodeId,
    /// Tells the events of this process from those of earlier ones.
    run: u64,
    pub(super) metadata: Arc<dyn MetadataSource>,
    pub(super) clock: Arc<dyn Clock>,
    offload: Arc<dyn Offload>,
    state: Mutex<State>,
    /// Held from the reading of the queue to the end of the write, so that the newest write wins.
    spool: Mutex<Spool>,
    /// The positions of the queue.
    pub(super) queued: watch::Sender<Range<u64>>,
    /// Somebody waits for the events before this position.
    awaited: watch::Sender<u64>,
    /// The events before this position are in the file or in the topic, or the disk has refused them.
    settled: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    floods: Floods,
    queue: Queue,
    dropped: u64,
    /// The cluster has yet to show whether events of earlier runs are missing.
    is_in_doubt: bool,
    closed: Option<SpoolState>,
}

impl AuditLog {
    /// Takes over the events of the last run, and records a gap if some may be missing. Returns none if the audit
    /// log is off. Blocks on the disk.
    ///
    /// # Errors
    /// A sentence with the file's path and the fix.
    pub fn open(
        is_enabled: bool,
        parts: AuditParts,
        seams: &Seams,
    ) -> Result<Option<Arc<AuditLog>>, String> {
        let mut spool = Spool::new(Arc::clone(&seams.disk), &parts.directory);
        let found = spool.read().map_err(|error| {
            format!(
                "cannot read {}: {error}; it has audit events, so let the node's user read it",
                spool.path.display()
            )
        })?;
        if !is_enabled {
            if let Some(((_, since), events)) = found {
                tracing::warn!(
                    "the audit log is off on this node: see ottla.audit.enable and authorizer.class.name"
                );
                let since = since.unwrap_or_else(|| seams.clock.wall());
                let events: Vec<_> = events.into_iter().map(|(_, stored)| stored).collect();
                spool.replace((SpoolState::Off, since), &events, 0..0);
            }
            return Ok(None);
        }
        let (heading, events) = found.unzip();
        let why = gaps::at_start(heading.map(|(ended, _)| ended), parts.past);
        let mut state = State { is_in_doubt: why.is_none(), ..State::default() };
        events.into_iter().flatten().for_each(|(event, stored)| state.queue.push(&event, stored));
        let log = AuditLog {
            node_id: parts.node_id,
            run: seams.random.unique_bits(),
            metadata: parts.metadata,
            clock: Arc::clone(&seams.clock),
            offload: Arc::clone(&seams.offload),
            queued: watch::Sender::new(state.queue.span()),
            state: Mutex::new(state),
            spool: Mutex::new(spool),
            awaited: watch::Sender::new(0),
            settled: watch::Sender::new(0),
        };
        if let Some(why) = why {
            log.push_gap(&mut log.state.lock(), why, heading.and_then(|(_, since)| since));
        }
        log.save();
        Ok(Some(Arc::new(log)))
    }

    /// Takes what the cluster has shown about this node's earlier runs: why events of theirs may be missing.
    pub(super) fn settle_past(&self, why: Option<&str>) {
        let mut state = self.state.lock();
        if let (true, Some(why)) = (std::mem::take(&mut state.is_in_doubt), why) {
            self.push_gap(&mut state, why, None);
        }
    }

    fn push_gap(&self, state: &mut State, why: &str, since: Option<TimestampMs>) {
        let gap = AuditEvent::gap(format!("node {} {why}", self.node_id));
        let (at, repeats) = (self.clock.wall(), since.map(|since| (0, since)));
        self.push(state, AuditEvent { at, repeats, ..gap });
    }

    /// Records an event. Those that have changed nothing are counted together if they repeat. Returns its position
    /// if it is a change that was queued.
    pub fn record(&self, event: AuditEvent) -> Option<u64> {
        let is_counted = !event.result.may_have_changed();
        self.take(event, is_counted)
    }

    /// The same for a change that applications make all the time: it is counted together too.
    pub fn record_routine(&self, event: AuditEvent) -> Option<u64> {
        self.take(event, true)
    }

    fn take(&self, event: AuditEvent, is_counted: bool) -> Option<u64> {
        let mut event = AuditEvent { at: self.clock.wall(), ..event }.clipped();
        let mut state = self.state.lock();
        if is_counted {
            event = state.floods.admit(event, self.clock.monotonic())?;
        }
        let is_change = event.result.may_have_changed();
        self.push_if_room(&mut state, event).filter(|_| is_change)
    }

    fn push_if_room(&self, state: &mut State, event: AuditEvent) -> Option<u64> {
        if state.queue.admits(&event) {
            return Some(self.push(state, event));
        }
        state.dropped += event.count();
        log_change(&event);
        None
    }

    fn push(&self, state: &mut State, event: AuditEvent) -> u64 {
        log_change(&event);
        let (node_id, position) = (self.node_id, state.queue.span().end);
        let uid = format!("{node_id}-{:016x}-{position}", self.run);
        let cluster_id = self.metadata.image().cluster_id.as_deref().unwrap_or_default().to_owned();
        let stored = Stored { uid, node_id, cluster_id, event };
        state.queue.push(&stored.event, stored.encode().into());
        self.queued.send_replace(state.queue.span());
        position
    }

    /// Waits until the event at `position` would outlast a crash. A disk that fails or hangs stops no change.
    pub async fn until_durable(&self, position: u64) {
        raise(&self.awaited, position + 1);
        let mut settled = self.settled.subscribe();
        let _ = timeout(PATIENCE, settled.wait_for(|end| *end > position)).await;
    }

    /// The number of events that wait for the topic, and of those that this process has dropped.
    pub fn queued_and_dropped(&self) -> (u64, u64) {
        let state = self.state.lock();
        (state.queue.span().end - state.queue.span().start, state.dropped)
    }

    pub(super) fn oldest(&self, most_bytes: usize) -> Vec<Arc<str>> {
        self.state.lock().queue.read(0, most_bytes)
    }

    /// Forgets the oldest events, which the topic has committed.
    pub(super) fn remove_oldest(&self, count: usize) {
        let mut state = self.state.lock();
        state.queue.remove_first(count);
        self.queued.send_replace(state.queue.span());
        raise(&self.settled, state.queue.span().start);
    }

    /// Writes counts and gaps when they are due, and keeps the file current. Runs until the node stops.
    pub async fn keep(self: Arc<Self>) {
        let (mut awaited, mut saved) = (self.awaited.subscribe(), None);
        loop {
            awaited.borrow_and_update();
            let span = self.push_counts(false);
            let is_same =
                |saved: &Range<u64>| span == *saved || (span.is_empty() && saved.is_empty());
            if !saved.as_ref().is_some_and(is_same) {
                saved = self.save_off_thread().await;
            }
            let _ = timeout(TICK, awaited.changed()).await;
        }
    }

    /// Queues the counts that are due, or all. Returns the positions of the queue.
    fn push_counts(&self, are_all: bool) -> Range<u64> {
        let (mut state, now) = (self.state.lock(), self.clock.monotonic());
        let due = if are_all { state.floods.take_all() } else { state.floods.take_due(now) };
        for event in due {
            self.push_if_room(&mut state, event);
        }
        if (are_all || state.queue.has_room())
            && let Some(gap) = state.queue.take_gap()
        {
            self.push(&mut state, gap);
        }
        state.queue.span()
    }

    /// Gives the topic a moment to take all events, as this node may never start again.
    pub async fn drain(&self) {
        let (end, mut queued) = (self.push_counts(true).end, self.queued.subscribe());
        let _ = timeout(PATIENCE, queued.wait_for(|span| span.start >= end)).await;
    }

    /// Leaves the rest to the next start. No request may come after it.
    pub async fn flush(self: &Arc<Self>) {
        self.push_counts(true);
        self.save_off_thread().await;
    }

    /// Notes that nothing is missing up to this clean shutdown of the metadata directory. Follows [`Self::flush`].
    pub async fn close(self: &Arc<Self>, shutdown_id: Option<u64>) {
        {
            let mut state = self.state.lock();
            state.closed = Some(SpoolState::Closed(shutdown_id.filter(|_| !state.is_in_doubt)));
        }
        self.save_off_thread().await;
    }

    async fn save_off_thread(self: &Arc<Self>) -> Option<Range<u64>> {
        let log = Arc::clone(self);
        offload(&*self.offload, move || log.save()).await.ok()?
    }

    /// Returns the positions that the file has; none if the disk has refused them.
    fn save(&self) -> Option<Range<u64>> {
        let mut spool = self.spool.lock();
        let state = self.state.lock();
        let (span, closed) = (state.queue.span(), state.closed);
        // While the topic is away the queue only grows, and may get large.
        let kept = spool.span.clone().filter(|saved| saved.start == span.start && closed.is_none());
        let events = state.queue.read(kept.as_ref().map_or(0, |it| it.end), usize::MAX);
        // A crash loses what is only counted, so its gap begins there.
        let counted = [state.floods.counting_since(), state.queue.missing_since()];
        let since = counted.into_iter().flatten().fold(self.clock.wall(), Ord::min);
        drop(state);
        match kept {
            Some(_) if events.is_empty() => {}
            Some(_) => spool.append(&events, span.clone()),
            None => {
                spool.replace((closed.unwrap_or(SpoolState::Open), since), &events, span.clone());
            }
        }
        raise(&self.settled, span.end);
        spool.span.clone()
    }
}

fn raise(position: &watch::Sender<u64>, to: u64) {
    position.send_if_modified(|now| to > std::mem::replace(now, to.max(*now)));
}

/// Refusals and failed logins have lines of their own.
fn log_change(event: &AuditEvent) {
    if event.result.may_have_changed() {
        tracing::info!("audit: {event}");
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::testing::seams;
    use ottla_metadata::testing::Seen;
    use ottla_security::audit::{AuditResult, Category};
    use ottla_storage::{Disk, MemoryDisk};

    const SPOOL: &str = "/ottla-audit-spool";

    fn open(disk: &MemoryDisk, is_enabled: bool) -> Option<Arc<AuditLog>> {
        let (node_id, metadata) = (NodeId(1), Arc::new(Seen::default()));
        let past = Past { has_run: false, shutdown_id: Some(7) };
        let parts = AuditParts { node_id, directory: "/".into(), past, metadata };
        AuditLog::open(is_enabled, parts, &Seams { disk: Arc::new(disk.clone()), ..seams() })
            .unwrap()
    }

    fn event(resource: &str, result: AuditResult) -> AuditEvent {
        AuditEvent {
            resource_type: "Topic".to_owned(),
            resource: resource.to_owned(),
            result,
            ..AuditEvent::default()
        }
    }

    /// The resource of each event, with its count; for a gap, its reason.
    fn queued(log: &AuditLog) -> Vec<String> {
        let events = log
            .oldest(usize::MAX)
            .into_iter()
            .map(|it| Stored::decode(it.as_bytes()).unwrap().event);
        let text = |it: AuditEvent| match it.category {
            Category::Gap => format!("{} {:.21}", it.count(), it.details),
            _ => format!("{} {}", it.count(), it.resource),
        };
        events.map(text).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn change_that_was_waited_for_outlasts_a_power_failure_and_a_gap_follows() {
        for seed in 0..20 {
            let disk = MemoryDisk::new();
            let log = open(&disk, true).unwrap();
            let _keeping = tokio::task::JoinSet::from_iter([Arc::clone(&log).keep()]);
            for name in ["a", "b"] {
                let before = tokio::time::Instant::now();
                log.until_durable(log.record(event(name, AuditResult::Success)).unwrap()).await;
                assert!(before.elapsed().is_zero(), "it waits for no tick");
            }
            let found = queued(&open(&disk.crash(seed), true).unwrap());
            assert_eq!(found, ["1 a", "1 b", "0 node 1 did not stop i"]);
        }
    }

    #[tokio::test]
    async fn orderly_stop_keeps_the_counts_and_leaves_no_gap() {
        let disk = MemoryDisk::new();
        let log = open(&disk, true).unwrap();
        for _ in 0..5 {
            log.record(event("a", AuditResult::Denied));
        }
        log.remove_oldest(1);
        log.flush().await;
        log.close(Some(7)).await;
        let in_doubt = queued(&open(&disk.copy(), true).unwrap());
        assert_eq!(in_doubt, ["4 a", "0 node 1 may have run w"]);
        log.settle_past(None);
        log.close(Some(7)).await;
        assert_eq!(queued(&open(&disk.copy(), true).unwrap()), ["4 a"]);

        let (off, damaged) = (disk.copy(), disk.copy());
        assert!(open(&off, false).is_none());
        assert_eq!(queued(&open(&off, true).unwrap()), ["4 a", "0 node 1 has run withou"]);
        let text = [disk.read(SPOOL.as_ref()).unwrap(), b"{\"cut".to_vec()].concat();
        damaged.write_atomic(SPOOL.as_ref(), &text).unwrap();
        assert_eq!(queued(&open(&damaged, true).unwrap()), ["4 a", "0 node 1 found its file"]);
    }

    #[test]
    fn events_that_do_not_fit_become_a_gap_once_there_is_room() {
        let log = open(&MemoryDisk::new(), true).unwrap();
        let large = AuditEvent { details: "x".repeat(16_000), ..event("a", AuditResult::Success) };
        let kept = (0..1_500).filter_map(|_| log.record(large.clone())).count();
        assert_eq!(log.queued_and_dropped(), (kept as u64, 1_500 - kept as u64));
        log.remove_oldest(kept);
        log.push_counts(false);
        assert_eq!(queued(&log), [format!("{} the node's queue was ", 1_500 - kept)]);
    }
}
