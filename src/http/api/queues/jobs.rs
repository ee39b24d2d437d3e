//! The redrives that this node is making or has made lately.
//!
//! One goes on when the page that began it is closed. If the node stops first, the letters that are
//! left are still dead letters, and the next redrive finds them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::http::StatusCode;
use parking_lot::Mutex;
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::ApiError;
use crate::rights::{Right, UserRights};
use crate::visible::{HIDDEN, Visible};
use ottla_client::dead_letters::letter::{Content, LetterId, Obstacle};
use ottla_client::dead_letters::redrive::{Progress, Redrive, Watcher};
use ottla_client::dead_letters::scan::Scan;
use ottla_client::options::ProducerOptions;
use ottla_security::acl::Operation;
use ottla_types::{TopicPartition, watch};

/// The most redrives that run at the same time on one node. Each has the memory of a search.
const MAX_RUNNING: usize = 4;
/// The most that are remembered.
const MAX_KNOWN: usize = 50;
/// The most skipped letters, and the most source topics, that are named.
const MAX_NAMED: usize = 20;

/// A redrive, or a dry run of one.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub(crate) struct RedriveView {
    state: RedriveState,
    /// The reason why it failed.
    reason: Option<String>,
    is_dry_run: bool,
    /// The maximum number of dead letters per second.
    rate: u32,
    /// The number of dead letters redriven to their source topics; in a dry run, those that would be.
    sent: u64,
    skipped: u64,
    /// The first dead letters that were skipped.
    skips: Vec<SkippedLetter>,
    /// The first topics that dead letters were redriven to. Every group that consumes these topics gets them.
    topics: Vec<String>,
    /// The number of dead letters that were not searched, because their original records cannot be read.
    unsearched: u64,
    /// Partitions of the DLQ topic that were skipped, because they have no leader.
    unreadable: Vec<i32>,
    /// The total number of offsets to scan in the DLQ topic. `left_offsets` has those that remain.
    total_offsets: i64,
    left_offsets: i64,
}

impl RedriveView {
    /// For the node's log.
    pub(super) fn summary(&self) -> String {
        let RedriveView { state, reason, sent, skipped, .. } = self;
        let reason = reason.as_ref().map(|reason| format!(": {reason:?}")).unwrap_or_default();
        format!("{state:?}{reason}, {sent} dead letters redriven, {skipped} skipped")
    }
}

/// The state of a redrive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum RedriveState {
    #[default]
    Running,
    Done,
    /// A user stopped it, or a dry run reached its time limit.
    Stopped,
    Failed,
}

/// A dead letter that was not redriven.
#[derive(Debug, Clone, Serialize, ToSchema)]
struct SkippedLetter {
    letter: String,
    reason: String,
}

/// A redrive that can be watched and stopped.
#[derive(Debug)]
pub(super) struct Job {
    view: Mutex<RedriveView>,
    /// Those of the user who began it.
    rights: UserRights,
    is_unwanted: AtomicBool,
    is_over: watch::Sender<bool>,
}

impl Job {
    pub fn new(redrive: &Redrive, scan: &Scan, rights: UserRights) -> Job {
        let view = RedriveView {
            is_dry_run: !redrive.executes,
            rate: redrive.rate.get(),
            unreadable: scan.unreadable().iter().map(|it| it.0).collect(),
            total_offsets: scan.left_offsets(),
            left_offsets: scan.left_offsets(),
            ..RedriveView::default()
        };
        Job {
            view: Mutex::new(view),
            rights,
            is_unwanted: false.into(),
            is_over: watch::Sender::new(false),
        }
    }

    pub fn view(&self) -> RedriveView {
        self.view.lock().clone()
    }

    /// Its state without the names that this user may not see. Its reasons quote dead letters, so they are
    /// only for those who may read these.
    pub fn seen_by(&self, visible: &Visible) -> RedriveView {
        let mut view = self.view();
        view.topics.retain(|topic| visible.topic(topic));
        let mut reads = self.needs().iter().filter(|(operation, ..)| *operation == Operation::Read);
        let may_read = reads.all(|(operation, kind, name)| visible.allows(*operation, *kind, name));
        let reasons = view.skips.iter_mut().map(|it| &mut it.reason).chain(&mut view.reason);
        reasons.filter(|it| !may_read || !visible.text(it)).for_each(|it| HIDDEN.clone_into(it));
        view
    }

    /// The rights that it takes to run this redrive.
    pub fn needs(&self) -> &[Right] {
        self.rights.needs()
    }

    fn is_running(&self) -> bool {
        !*self.is_over.borrow()
    }

    /// Has it end, once the letters under way are noted.
    pub fn stop(&self) {
        self.is_unwanted.store(true, Ordering::Relaxed);
    }

    pub async fn ended(&self) {
        // The sender lives as long as this job.
        let _ = self.is_over.subscribe().wait_for(|is_over| *is_over).await;
    }

    /// Runs it, and notes how it ended. It also stops once `is_cut_off` says so, and fails once its user
    /// has lost a right that it takes.
    pub async fn run(
        &self,
        (redrive, mut scan): (Redrive, Scan),
        writing: &ProducerOptions,
        is_cut_off: impl Fn() -> bool + Send,
    ) -> Result<(), ApiError> {
        let mut watching = Watching { job: self, is_cut_off, revoked: None };
        let ended = redrive.run(&mut scan, writing, &mut watching).await.map_err(ApiError::from);
        let revoked = watching.revoked.filter(|_| scan.position().is_some());
        let ended = revoked.map_or(ended, Err);
        // A broker may notice a revocation first.
        let ended = ended.map_err(|error| self.rights.naming_missing(self.needs(), error));
        self.view.lock().unsearched = scan.unsearched();
        match &ended {
            Ok(_) if scan.position().is_none() => self.end(RedriveState::Done, None),
            Ok(_) => self.end(RedriveState::Stopped, None),
            Err(error) => self.end(RedriveState::Failed, Some(error.message.clone())),
        }
        ended.map(|_| ())
    }

    pub fn end(&self, state: RedriveState, reason: Option<String>) {
        let mut view = self.view.lock();
        (view.state, view.reason) = (state, reason);
        drop(view);
        self.is_over.send_replace(true);
    }
}

struct Watching<'a, F> {
    job: &'a Job,
    is_cut_off: F,
    revoked: Option<ApiError>,
}

impl<F: Fn() -> bool + Send> Watcher for Watching<'_, F> {
    fn sending(&mut self, _id: LetterId, source: &TopicPartition, _content: &Content) {
        let topics = &mut self.job.view.lock().topics;
        if topics.len() < MAX_NAMED && !topics.iter().any(|it| it == source.topic.as_str()) {
            topics.push(source.topic.to_string());
        }
    }

    fn skipped(&mut self, id: LetterId, obstacle: &Obstacle) {
        let skips = &mut self.job.view.lock().skips;
        if skips.len() < MAX_NAMED {
            skips.push(SkippedLetter { letter: id.to_string(), reason: obstacle.to_string() });
        }
    }

    fn goes_on(&mut self, Progress { sent, skipped, left_offsets }: Progress) -> bool {
        let mut view = self.job.view.lock();
        (view.sent, view.skipped, view.left_offsets) = (sent, skipped, left_offsets);
        drop(view);
        self.revoked = self.revoked.take().or_else(|| self.job.rights.current().err());
        self.revoked.is_none()
            && !self.job.is_unwanted.load(Ordering::Relaxed)
            && !(self.is_cut_off)()
    }
}

/// The last redrive of each share group.
#[derive(Debug, Default)]
pub(crate) struct Redrives(Mutex<BTreeMap<String, Arc<Job>>>);

impl Redrives {
    pub(super) fn find(&self, group: &str) -> Option<Arc<Job>> {
        self.0.lock().get(group).cloned()
    }

    /// Fails if the group has one running, which would send the same letters, or if too many run.
    pub(super) fn add(&self, group: &str, job: &Arc<Job>) -> Result<(), ApiError> {
        let mut jobs = self.0.lock();
        if jobs.get(group).is_some_and(|it| it.is_running()) {
            let message =
                format!("dead letters of '{group}' are being redriven: wait, or stop that");
            return Err(ApiError::new(StatusCode::CONFLICT, "REDRIVE_IN_PROGRESS", message));
        }
        if jobs.values().filter(|it| it.is_running()).count() >= MAX_RUNNING {
            let message =
                format!("this node is making {MAX_RUNNING} redrives: wait, or ask another node");
            return Err(ApiError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "TOO_MANY_REDRIVES",
                message,
            ));
        }
        if jobs.len() >= MAX_KNOWN {
            jobs.retain(|_, it| it.is_running());
        }
        jobs.insert(group.to_owned(), Arc::clone(job));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn one_redrive_runs_for_each_group_and_few_on_a_node() {
        let redrives = Redrives::default();
        let add = |group: &str| {
            let (is_unwanted, is_over) = (false.into(), watch::Sender::new(false));
            let job = Arc::new(Job {
                view: Mutex::default(),
                rights: UserRights::default(),
                is_unwanted,
                is_over,
            });
            redrives.add(group, &job).map_err(|error| error.code)
        };
        let end = |group: &str| redrives.find(group).unwrap().end(RedriveState::Done, None);
        assert_eq!(["a", "b", "c", "d"].map(add), [Ok(()); 4]);
        assert_eq!(["a", "e"].map(add), [Err("REDRIVE_IN_PROGRESS"), Err("TOO_MANY_REDRIVES")]);
        end("a");
        for index in 0..3 * MAX_KNOWN {
            add(&index.to_string()).unwrap();
            end(&index.to_string());
        }
        assert!(redrives.0.lock().len() <= MAX_KNOWN);
        assert_eq!(["b", "a"].map(add), [Err("REDRIVE_IN_PROGRESS"), Ok(())]);
    }
}
