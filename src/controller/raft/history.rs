//! Compares the log of an only voter with those of the other members (rule `quorum`). Nobody else
//! takes part in its election, so it also wins with a disk that was restored from a snapshot. It may
//! even use a term a second time: then only their content tells the new entries from the lost ones.

use std::collections::BTreeMap;

use openraft::{EntryPayload, StorageHelper};
use parking_lot::Mutex;

use crate::raft::log_store::{LogStore, LogStoreError};
use crate::raft::state_machine::StateMachine;
use crate::raft::survey::Survey;
use crate::raft::types::{Entry, EntryMark, LogId, LogMarks, StorageError};
use ottla_types::DirectoryId;

/// This node's log, and how the members' logs have compared with it since its start.
#[derive(Debug)]
pub struct History {
    store: LogStore,
    was_only_voter: bool,
    /// True if the log had no entry when this process started.
    pub began_empty: bool,
    /// Has none for a member that has nothing which this node lacks.
    compared: Mutex<BTreeMap<DirectoryId, Option<Lack>>>,
    /// Where there are several voters, this takes the place of the comparison.
    pub survey: Survey,
}

/// An entry of another member that this node should have, and has not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lack {
    pub member: DirectoryId,
    pub entry: LogId,
    /// The term in which this node found that out.
    pub term: u64,
}

impl History {
    /// Reads whether the node in directory `itself` starts as the only voter.
    pub async fn open(
        itself: DirectoryId,
        store: &mut LogStore,
        state_machine: &mut StateMachine,
    ) -> Result<History, StorageError> {
        let members = StorageHelper::new(&mut *store, state_machine).get_membership().await?;
        let was_only_voter = members.effective().voter_ids().eq([itself]);
        let began_empty = store.last().is_none();
        let (compared, survey) = Default::default();
        Ok(History { store: store.clone(), was_only_voter, began_empty, compared, survey })
    }

    pub fn was_only_voter(&self) -> bool {
        self.was_only_voter
    }

    /// Returns the id of this node's last entry.
    pub fn last(&self) -> Option<LogId> {
        self.store.last()
    }

    /// Describes this node's log to its leader. `applied` is the last entry that it has acted on.
    pub fn marks(&self, applied: Option<LogId>) -> LogMarks {
        let mark = |log_id: LogId| {
            let entry = self.store.entry(log_id.index).ok().flatten();
            let entry = entry.filter(|entry| entry.log_id == log_id);
            EntryMark { log_id, checksum: entry.as_ref().map(checksum) }
        };
        LogMarks { applied: applied.map(mark), last: self.store.last().map(mark) }
    }

    /// True if the member must get nothing from this node before their logs are compared.
    pub fn must_compare(&self, member: DirectoryId) -> bool {
        self.was_only_voter && self.compared.lock().get(&member) != Some(&None)
    }

    /// Compares a member's log with that of this node, which leads in `term`. Returns true if the
    /// member may follow it.
    pub fn compare(
        &self,
        member: DirectoryId,
        theirs: LogMarks,
        term: u64,
    ) -> Result<bool, LogStoreError> {
        let lack = self.lacking(theirs, term)?.map(|entry| Lack { member, entry, term });
        self.compared.lock().insert(member, lack);
        Ok(lack.is_none())
    }

    /// Forgets a member that does not answer: it may come back with another log.
    pub fn forget(&self, member: DirectoryId) {
        self.compared.lock().remove(&member);
    }

    /// Returns what this node lacks of the members that answer.
    pub fn lacks(&self) -> Vec<Lack> {
        self.compared.lock().values().flatten().copied().collect()
    }

    fn lacking(&self, theirs: LogMarks, term: u64) -> Result<Option<LogId>, LogStoreError> {
        if let Some(applied) = theirs.applied
            && !self.has(applied)?
        {
            return Ok(Some(applied.log_id));
        }
        let Some(last) = theirs.last else { return Ok(None) };
        // Raft replaces an uncommitted entry, unless this node has used its id or may yet do so.
        let own = self.store.entry(last.log_id.index)?;
        let stays =
            last.log_id.leader_id.term >= term || own.is_some_and(|own| own.log_id == last.log_id);
        Ok((stays && !self.has(last)?).then_some(last.log_id))
    }

    /// True if the log has that entry, or can have had it before it was purged.
    fn has(&self, mark: EntryMark) -> Result<bool, LogStoreError> {
        let (id, last) = (mark.log_id, self.store.last());
        Ok(match self.store.entry(id.index)? {
            Some(own) => own.log_id == id && mark.checksum.is_none_or(|it| it == checksum(&own)),
            None => last.is_some_and(|last| id.index <= last.index && !contradict(id, last)),
        })
    }
}

/// True if no log can have both entries: along a log, the terms never fall.
pub fn contradict(one: LogId, other: LogId) -> bool {
    let falls =
        |from: LogId, to: LogId| from.index <= to.index && from.leader_id.term > to.leader_id.term;
    falls(one, other) || falls(other, one)
}

/// Covers the time of the decision too, as the same records may well be decided again.
fn checksum(entry: &Entry) -> u32 {
    let EntryPayload::Normal(data) = &entry.payload else { return 0 };
    let at_ms = data.occasion.as_ref().map_or(0, |occasion| occasion.at.0);
    let first = crc32c::crc32c(&at_ms.to_be_bytes());
    data.records.iter().fold(first, |crc, record| crc32c::crc32c_append(crc, record))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::log_id;

    #[test]
    fn entries_contradict_each_other_if_the_term_would_fall() {
        for (term, index, expected) in [
            (2, 10, false),
            (2, 3, false),
            (1, 9, false),
            (3, 11, false),
            (3, 10, true),
            (3, 4, true),
            (1, 10, true),
            (1, 11, true),
        ] {
            assert_eq!(contradict(log_id(2, 10), log_id(term, index)), expected, "{term}-{index}");
        }
    }
}
