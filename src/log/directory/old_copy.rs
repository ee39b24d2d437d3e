//! Recognises a copy of a directory from before its broker's last run, such as the old disk after a move to a new
//! one (rule `unclean`). The original may still exist, so the copy's logs must not pass for those that were in sync.

use uuid::Uuid;

use super::LogDirectory;
use crate::directory::marker::{PreviousRun, REGISTRATION};
use crate::error::StorageError;
use crate::known::names::METADATA_TOPIC;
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
}

impl Attempt {
    fn text(self) -> String {
        let fields = format!("{} {}", self.after.0, self.incarnation.0.simple());
        format!("{fields} {:08x}\n", crc32c::crc32c(fields.as_bytes()))
    }

    fn parse(content: &[u8]) -> Option<Attempt> {
        let mut fields = str::from_utf8(content).ok()?.split(' ');
        let after = BrokerEpoch(fields.next()?.parse().ok()?);
        let incarnation = IncarnationId(Uuid::try_parse(fields.next()?).ok()?);
        Some(Attempt { after, incarnation }).filter(|it| it.text().as_bytes() == content)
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
        let (disk, path) = (&*self.shared.disk, self.shared.path.join(REGISTRATION));
        let noted = disk.exists(&path).then(|| disk.read(&path).ok()).flatten();
        let noted = noted.and_then(|content| Attempt::parse(&content));
        let after = last.map_or(BrokerEpoch::NONE, |last| last.broker_epoch);
        let attempt = Attempt { after, incarnation };
        if noted == Some(attempt) || last.is_some_and(|last| last.incarnation == incarnation) {
            return Ok(());
        }
        if last.is_some_and(|last| is_old(noted, self.previous_run, last)) {
            tracing::warn!(
                path = %self.path().display(),
                "this is an old copy: the broker has run with a later one of this directory. Its replicas \
                 catch up, and a partition that has no other replica in sync gets no leader"
            );
            let logs = self.all_logs();
            logs.iter()
                .filter(|log| log.topic_partition().topic.as_str() != METADATA_TOPIC)
                .filter(|log| !log.is_stand_in())
                .try_for_each(|log| log.set_stand_in_blocking(true))
                .inspect_err(|error| self.shared.go_offline(&error.to_string()))?;
        }
        let written = disk.write_atomic(&path, attempt.text().as_bytes());
        if written.is_err() && disk.exists(&path) {
            // With the earlier attempt, the next run could take the directory for an old copy.
            disk.remove_file(&path).map_err(StorageError::io("remove", &path))?;
        }
        written.map_err(StorageError::io("write", &path))
    }
}
