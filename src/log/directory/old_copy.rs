//! Recognises a copy of a directory from before its broker's last run, such as the old disk after a move to a new
//! one (rule `unclean`). The original may still exist, so the copy's logs must not pass for those that were in sync.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::LogDirectory;
use crate::directory::marker::{PreviousRun, REGISTRATION};
use crate::error::StorageError;
use crate::known::names::METADATA_TOPIC;
use crate::stored::format::{RegistrationAttempt, from_checked_bytes, to_checked_bytes};
use ottla_storage::offload;
use ottla_types::{BrokerEpoch, DirectoryId, IncarnationId};

/// The request of a process may be carried out after later processes have made theirs.
const MOST_INCARNATIONS: usize = 32;

/// Not [`BrokerEpoch::NONE`], which says that the broker has never registered.
const UNKNOWN: BrokerEpoch = BrokerEpoch(-2);

/// What operators are told of an old copy.
pub(super) const CONSEQUENCE: &str = "Its replicas catch up. A partition with no other replica in sync waits for an \
                                      unclean election: ask for that only on the disk with the latest records";

/// A broker's last registration, as the active controller has it. Peers send it to each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRegistration {
    pub broker_epoch: BrokerEpoch,
    pub incarnation: IncarnationId,
    pub directories: Vec<DirectoryId>,
}

impl LastRegistration {
    /// Stands for the answer of a controller of 0.3.0, which cannot be asked.
    pub fn unknown() -> Self {
        Self {
            broker_epoch: UNKNOWN,
            incarnation: IncarnationId(Uuid::nil()),
            directories: Vec::new(),
        }
    }
}

/// True if the broker has run with another copy of the directory since this one was last used.
fn is_old(
    attempt: Option<&RegistrationAttempt>,
    run: PreviousRun,
    last: &LastRegistration,
) -> bool {
    let of_run = run.known_epoch().filter(|epoch| *epoch != BrokerEpoch::NONE);
    let known = match attempt.map(|it| BrokerEpoch(it.after)) {
        Some(UNKNOWN) => of_run,
        Some(after) => Some(after),
        // Releases up to 0.3.0 note no attempts.
        None => of_run.filter(|_| matches!(run, PreviousRun::Clean { .. })),
    };
    let is_own = attempt.is_some_and(|it| it.incarnations.contains(&last.incarnation.0))
        || of_run == Some(last.broker_epoch);
    !is_own && known.is_some_and(|known| last.broker_epoch > known)
}

impl LogDirectory {
    /// Must be called before the process `incarnation` registers with this directory. If that is an old
    /// copy, its logs become stand-ins; if they cannot, the directory goes offline.
    pub fn prepare_registration_blocking(
        &self,
        incarnation: IncarnationId,
        last: Option<&LastRegistration>,
    ) -> Result<(), StorageError> {
        let noted = self.last_attempt();
        let after = match (last.map_or(BrokerEpoch::NONE, |last| last.broker_epoch), &noted) {
            (UNKNOWN, Some(noted)) => noted.after,
            (after, _) => after.0,
        };
        if noted
            .as_ref()
            .is_some_and(|it| it.after == after && it.incarnations.contains(&incarnation.0))
            || last.is_some_and(|last| last.incarnation == incarnation)
        {
            return Ok(());
        }
        let last = last.filter(|last| last.directories.contains(&self.directory_id()));
        let is_found = last.is_some_and(|last| is_old(noted.as_ref(), self.previous_run, last));
        let is_old_copy = is_found || noted.as_ref().is_some_and(|it| it.is_old_copy);
        self.is_old_copy.store(is_old_copy, Ordering::Release);
        if is_found {
            self.was_old_copy.store(true, Ordering::Release);
            tracing::warn!(
                path = %self.path().display(),
                "this is an old copy, or one was used by mistake: the broker's last run had another copy of this \
                 directory. {CONSEQUENCE}"
            );
        }
        let marked = if is_found { self.make_logs_stand_ins() } else { Ok(()) };
        let earlier =
            noted.into_iter().flat_map(|it| it.incarnations).filter(|it| *it != incarnation.0);
        let incarnations =
            [incarnation.0].into_iter().chain(earlier).take(MOST_INCARNATIONS).collect();
        let attempt = RegistrationAttempt { after, incarnations, is_old_copy };
        let Err(error) = marked.and_then(|()| self.note_attempt(&attempt)) else { return Ok(()) };
        let (disk, path) = (&*self.shared.disk, self.shared.path.join(REGISTRATION));
        if is_old_copy {
            self.shared.go_offline(&error.to_string());
        } else if disk.exists(&path) {
            // With the earlier attempt, the next run could take the directory for an old copy.
            let removed = disk.remove_file(&path).and_then(|()| disk.sync_dir(&self.shared.path));
            removed.map_err(StorageError::io("remove", &path))?;
        }
        Err(error)
    }

    /// True if this is an old copy that may lack the logs of later replicas. Theirs must be stand-ins too.
    pub fn is_old_copy(&self) -> bool {
        self.is_old_copy.load(Ordering::Acquire)
    }

    /// True if this run's registration has shown that this is an old copy.
    pub fn was_old_copy(&self) -> bool {
        self.was_old_copy.load(Ordering::Acquire)
    }

    /// Ends [`Self::is_old_copy`]. Every replica of the directory must have its log.
    pub async fn forget_old_copy(self: &Arc<Self>) -> Result<(), StorageError> {
        if !self.is_old_copy.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let directory = Arc::clone(self);
        let job = move || match directory.last_attempt() {
            Some(attempt) => {
                directory.note_attempt(&RegistrationAttempt { is_old_copy: false, ..attempt })
            }
            None => Ok(()),
        };
        offload(&*self.shared.offload, job).await?
    }

    /// Counts as an old copy from the next registration on, whatever the controller knows.
    pub(super) fn become_old_copy(&self) -> Result<(), StorageError> {
        self.make_logs_stand_ins()?;
        let none = RegistrationAttempt { after: UNKNOWN.0, ..RegistrationAttempt::default() };
        let attempt = self.last_attempt().unwrap_or(none);
        self.note_attempt(&RegistrationAttempt { is_old_copy: true, ..attempt })
    }

    fn make_logs_stand_ins(&self) -> Result<(), StorageError> {
        let logs = self.all_logs();
        logs.iter()
            .filter(|log| log.topic_partition().topic.as_str() != METADATA_TOPIC)
            .filter(|log| !log.is_stand_in())
            .try_for_each(|log| log.set_stand_in_blocking(true))
    }

    fn last_attempt(&self) -> Option<RegistrationAttempt> {
        let (disk, path) = (&*self.shared.disk, self.shared.path.join(REGISTRATION));
        from_checked_bytes(&disk.exists(&path).then(|| disk.read(&path).ok())??)
    }

    fn note_attempt(&self, attempt: &RegistrationAttempt) -> Result<(), StorageError> {
        let path = self.shared.path.join(REGISTRATION);
        let written = self.shared.disk.write_atomic(&path, &to_checked_bytes(attempt));
        written.map_err(StorageError::io("write", &path))
    }
}
