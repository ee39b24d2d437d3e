//! Recognises a copy of a directory from before its broker's last run, such as the old disk after a move to a new
//! one (rule `unclean`). The original may still exist, so the copy's logs must not pass for those that were in sync.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use uuid::Uuid;

use super::LogDirectory;
use crate::directory::marker::{PreviousRun, REGISTRATION};
use crate::error::StorageError;
use crate::known::names::METADATA_TOPIC;
use ottla_storage::offload;
use ottla_types::{BrokerEpoch, IncarnationId};

/// A broker's last registration, as the active controller has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastRegistration {
    pub broker_epoch: BrokerEpoch,
    pub incarnation: IncarnationId,
    /// True if it lists the directory in question.
    pub has_directory: bool,
}

/// A process that was about to register with a directory. It may have died before it learned its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Attempt {
    /// The registration before it.
    after: BrokerEpoch,
    incarnation: IncarnationId,
    /// See [`LogDirectory::is_old_copy`].
    is_old_copy: bool,
}

impl Attempt {
    fn text(self) -> String {
        let fields =
            format!("{} {} {}", self.after.0, self.incarnation.0.simple(), self.is_old_copy);
        format!("{fields} {:08x}\n", crc32c::crc32c(fields.as_bytes()))
    }

    fn parse(content: &[u8]) -> Option<Attempt> {
        let mut fields = str::from_utf8(content).ok()?.split(' ');
        let after = BrokerEpoch(fields.next()?.parse().ok()?);
        let incarnation = IncarnationId(Uuid::try_parse(fields.next()?).ok()?);
        let is_old_copy = fields.next()?.parse().ok()?;
        Some(Attempt { after, incarnation, is_old_copy })
            .filter(|it| it.text().as_bytes() == content)
    }
}

/// True if the broker has run with another copy of the directory since this one was last used.
fn is_old(attempt: Option<Attempt>, run: PreviousRun, last: LastRegistration) -> bool {
    let is_later = match (attempt, run) {
        (Some(it), _) => last.broker_epoch > it.after && last.incarnation != it.incarnation,
        // Releases up to 0.3.0 note no attempts.
        (None, PreviousRun::Clean { broker_epoch }) => {
            broker_epoch != BrokerEpoch::NONE && last.broker_epoch > broker_epoch
        }
        (None, _) => false,
    };
    is_later && last.has_directory && run.known_epoch() != Some(last.broker_epoch)
}

impl LogDirectory {
    /// Must be called before the process `incarnation` registers with this directory. If that is an old
    /// copy, its logs become stand-ins; if they cannot, the directory goes offline.
    pub fn prepare_registration_blocking(
        &self,
        incarnation: IncarnationId,
        last: Option<LastRegistration>,
    ) -> Result<(), StorageError> {
        let noted = self.last_attempt();
        let after = last.map_or(BrokerEpoch::NONE, |last| last.broker_epoch);
        if noted.is_some_and(|it| (it.after, it.incarnation) == (after, incarnation))
            || last.is_some_and(|last| last.incarnation == incarnation)
        {
            return Ok(());
        }
        let is_found = last.is_some_and(|last| is_old(noted, self.previous_run, last));
        let is_old_copy = is_found || noted.is_some_and(|it| it.is_old_copy);
        self.is_old_copy.store(is_old_copy, Ordering::Release);
        let marked = if is_found { self.make_logs_stand_ins() } else { Ok(()) };
        let attempt = Attempt { after, incarnation, is_old_copy };
        let Err(error) = marked.and_then(|()| self.note_attempt(attempt)) else { return Ok(()) };
        let (disk, path) = (&*self.shared.disk, self.shared.path.join(REGISTRATION));
        if is_old_copy {
            self.shared.go_offline(&error.to_string());
        } else if disk.exists(&path) {
            // With the earlier attempt, the next run could take the directory for an old copy.
            disk.remove_file(&path).map_err(StorageError::io("remove", &path))?;
        }
        Err(error)
    }

    /// True if this is an old copy that may lack the logs of later replicas. Theirs must be stand-ins too.
    pub fn is_old_copy(&self) -> bool {
        self.is_old_copy.load(Ordering::Acquire)
    }

    /// Ends [`Self::is_old_copy`]. Every replica of the directory must have its log.
    pub async fn forget_old_copy(self: &Arc<Self>) -> Result<(), StorageError> {
        if !self.is_old_copy.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let directory = Arc::clone(self);
        let job = move || match directory.last_attempt() {
            Some(attempt) => directory.note_attempt(Attempt { is_old_copy: false, ..attempt }),
            None => Ok(()),
        };
        offload(&*self.shared.offload, job).await?
    }

    fn make_logs_stand_ins(&self) -> Result<(), StorageError> {
        tracing::warn!(
            path = %self.path().display(),
            "this is an old copy, or one was used by mistake: the broker's last run had another copy of this \
             directory. Its replicas catch up. A partition with no other replica in sync waits for an unclean \
             election: ask for that only on the disk with the latest records"
        );
        let logs = self.all_logs();
        logs.iter()
            .filter(|log| log.topic_partition().topic.as_str() != METADATA_TOPIC)
            .filter(|log| !log.is_stand_in())
            .try_for_each(|log| log.set_stand_in_blocking(true))
    }

    fn last_attempt(&self) -> Option<Attempt> {
        let (disk, path) = (&*self.shared.disk, self.shared.path.join(REGISTRATION));
        Attempt::parse(&disk.exists(&path).then(|| disk.read(&path).ok())??)
    }

    fn note_attempt(&self, attempt: Attempt) -> Result<(), StorageError> {
        let path = self.shared.path.join(REGISTRATION);
        let written = self.shared.disk.write_atomic(&path, attempt.text().as_bytes());
        written.map_err(StorageError::io("write", &path))
    }
}
