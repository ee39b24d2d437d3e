//! Verifies some or all logs of this broker on demand. Damage is mended, and clients can follow the
//! progress.
//!
//! One verification runs at a time; a few may wait, and a few finished ones are remembered.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::background::mending::{Mender, Pace, verify};
use ottla_log::{Finding, Log, LogDirectory};
use ottla_replication::MendOutcome;
use ottla_storage::Offload;
use ottla_types::{ErrorCode, Offset, PartitionId, TopicName, TopicPartition};

/// The most verifications that are remembered, finished ones included.
const MAX_KNOWN: usize = 8;
/// The most findings that are reported of one verification.
const MAX_REPORTED: usize = 10_000;
/// Mending may have to wait for a checkpoint or for its turn: it is tried this often, with this
/// pause.
const MEND_ATTEMPTS: usize = 20;
const MEND_PAUSE: Duration = Duration::from_millis(500);

/// The logs to verify: `None` for all, else partitions by topic; a topic without any means all of
/// its partitions.
pub type Scope = Option<BTreeMap<TopicName, Vec<PartitionId>>>;

/// The state of damage that was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// It is being mended.
    Found,
    /// It is mended.
    Mended,
    /// It could not be mended, for this reason.
    Damaged(String),
}

/// Damage that was found.
#[derive(Debug, Clone)]
pub struct Reported {
    pub log_dir: String,
    pub topic_partition: TopicPartition,
    pub finding: Finding,
    pub state: State,
}

/// The progress of a verification.
#[derive(Debug, Clone)]
pub struct Progress {
    pub id: i64,
    /// The size of the logs when it began.
    pub total_bytes: u64,
    pub verified_bytes: u64,
    pub verified_segments: u64,
    pub is_done: bool,
    pub findings: Vec<Reported>,
}

/// The reason why a request is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerificationRefusal {
    #[error("verification {0} is not known here: the broker was restarted, or it was long ago")]
    Unknown(i64),
    #[error("{MAX_KNOWN} verifications wait already: try again when one is over")]
    TooMany,
}

impl VerificationRefusal {
    /// Returns the error code for the wire.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            VerificationRefusal::Unknown(_) | VerificationRefusal::TooMany => {
                ErrorCode::InvalidRequest
            }
        }
    }
}

#[derive(Debug)]
struct Job {
    id: i64,
    scope: Scope,
    pace: Pace,
    total_bytes: u64,
    verified_bytes: AtomicU64,
    verified_segments: AtomicU64,
    is_done: AtomicBool,
    findings: Mutex<Vec<Reported>>,
}

impl Job {
    fn progress(&self) -> Progress {
        Progress {
            id: self.id,
            total_bytes: self.total_bytes,
            is_done: self.is_done.load(Ordering::Acquire),
            verified_bytes: self.verified_bytes.load(Ordering::Acquire),
            verified_segments: self.verified_segments.load(Ordering::Acquire),
            findings: self.findings.lock().clone(),
        }
    }
}

fn is_meant(scope: &Scope, topic_partition: &TopicPartition) -> bool {
    scope.as_ref().is_none_or(|topics| {
        topics.get(&topic_partition.topic).is_some_and(|partitions| {
            partitions.is_empty() || partitions.contains(&topic_partition.partition)
        })
    })
}

/// The verifications of one broker.
pub struct Verifications {
    directories: Vec<Arc<LogDirectory>>,
    mender: Arc<dyn Mender>,
    offload: Arc<dyn Offload>,
    next_id: AtomicI64,
    /// Oldest first.
    known: Mutex<VecDeque<Arc<Job>>>,
    begun: Notify,
}

impl Verifications {
    /// Starts with none. Ids begin at `first_id`, so that they differ from those of an earlier run
    /// of this broker.
    pub fn new(
        directories: Vec<Arc<LogDirectory>>,
        mender: Arc<dyn Mender>,
        offload: Arc<dyn Offload>,
        first_id: i64,
    ) -> Arc<Self> {
        Arc::new(Self {
            directories,
            mender,
            offload,
            next_id: AtomicI64::new(first_id),
            known: Mutex::default(),
            begun: Notify::new(),
        })
    }

    /// Begins a verification, at `rate` bytes per second if that is given.
    pub fn begin(&self, scope: Scope, rate: Option<u64>) -> Result<Progress, VerificationRefusal> {
        let logs = self.logs(&scope);
        let bytes = |(_, log): &(String, Arc<Log>)| log.size_bytes();
        let mut known = self.known.lock();
        if known.len() >= MAX_KNOWN {
            let over = known.iter().position(|job| job.is_done.load(Ordering::Acquire));
            known.remove(over.ok_or(VerificationRefusal::TooMany)?);
        }
        let job = Arc::new(Job {
            id: self.next_id.fetch_add(1, Ordering::Relaxed),
            total_bytes: logs.iter().map(bytes).sum(),
            scope,
            pace: Pace(rate),
            verified_bytes: AtomicU64::new(0),
            verified_segments: AtomicU64::new(0),
            is_done: AtomicBool::new(false),
            findings: Mutex::default(),
        });
        known.push_back(Arc::clone(&job));
        drop(known);
        self.begun.notify_one();
        Ok(job.progress())
    }

    /// Returns the progress of a verification.
    pub fn progress(&self, id: i64) -> Result<Progress, VerificationRefusal> {
        let known = self.known.lock();
        let job = known.iter().find(|job| job.id == id).ok_or(VerificationRefusal::Unknown(id))?;
        Ok(job.progress())
    }

    /// Runs the verifications, one after another, until the node stops.
    pub async fn run(self: Arc<Self>) {
        loop {
            let next = {
                let known = self.known.lock();
                known.iter().find(|job| !job.is_done.load(Ordering::Acquire)).cloned()
            };
            match next {
                Some(job) => self.perform(&job).await,
                None => self.begun.notified().await,
            }
        }
    }

    fn logs(&self, scope: &Scope) -> Vec<(String, Arc<Log>)> {
        let directories = self.directories.iter();
        directories
            .filter(|directory| !directory.is_offline())
            .flat_map(|directory| {
                let name = directory.named_path().display().to_string();
                directory.logs().into_iter().map(move |log| (name.clone(), log))
            })
            .filter(|(_, log)| is_meant(scope, log.topic_partition()))
            .collect()
    }

    async fn perform(&self, job: &Job) {
        tracing::info!(id = job.id, bytes = job.total_bytes, "a verification begins");
        let mut before = 0;
        for (log_dir, log) in self.logs(&job.scope) {
            for base in log.segments_to_verify() {
                self.segment(job, &log_dir, &log, base, before).await;
                before = job.verified_bytes.load(Ordering::Acquire);
            }
        }
        job.is_done.store(true, Ordering::Release);
        let (bytes, found) = (before, job.findings.lock().len());
        tracing::info!(id = job.id, bytes, found, "a verification is over");
    }

    async fn segment(&self, job: &Job, log_dir: &str, log: &Arc<Log>, base: Offset, before: u64) {
        let progress = |bytes| job.verified_bytes.store(before + bytes, Ordering::Release);
        let pace = || std::future::ready(job.pace);
        let found = verify(&*self.offload, log, base, pace, progress).await;
        job.verified_segments.fetch_add(1, Ordering::AcqRel);
        let findings = found.unwrap_or_default();
        if findings.is_empty() {
            return;
        }
        let first = {
            let mut kept = job.findings.lock();
            let first = kept.len();
            let room = MAX_REPORTED.saturating_sub(first);
            kept.extend(findings.into_iter().take(room).map(|finding| Reported {
                log_dir: log_dir.to_owned(),
                topic_partition: log.topic_partition().clone(),
                finding,
                state: State::Found,
            }));
            first
        };
        let state = self.mend(log, base).await;
        for reported in &mut job.findings.lock()[first..] {
            reported.state = state.clone();
        }
    }

    async fn mend(&self, log: &Arc<Log>, base: Offset) -> State {
        let mut obstacle = "no other broker has a replica of it".to_owned();
        for _ in 0..MEND_ATTEMPTS {
            let mends = self.mender.mend(Arc::clone(log)).await;
            match mends.into_iter().find(|mend| mend.segment == base).map(|mend| mend.outcome) {
                // Another task may have mended it first.
                None if !log.segments_to_mend().contains(&base) => return State::Mended,
                None => return State::Damaged(obstacle),
                Some(MendOutcome::Sound | MendOutcome::Mended { .. }) => return State::Mended,
                Some(MendOutcome::Failed(reason)) => return State::Damaged(reason),
                Some(MendOutcome::NotYet(reason)) => obstacle = reason,
            }
            tokio::time::sleep(MEND_PAUSE).await;
        }
        State::Damaged(obstacle)
    }
}
