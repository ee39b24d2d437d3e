//! Checks the committed offsets of groups. Each is a register, and only the member that has a log
//! may write its offset.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_types::Offset;

use super::history::{Action, Group, History, Log, Outcome, Process};
use super::report::{Anomaly, Report};

pub fn check(history: &History, report: &mut Report) {
    for ((_, log), register) in registers(history) {
        for read in &register.reads {
            register.judge(log, read, report);
        }
    }
    fenced(history, report);
}

/// One commit that took effect, or may have.
struct Write {
    place: usize,
    invoked: Duration,
    /// `Duration::MAX` if nobody was told.
    completed: Duration,
    value: Offset,
}

/// A committed offset that a member was told.
struct Read {
    place: usize,
    invoked: Duration,
    completed: Duration,
    value: Option<Offset>,
}

/// The commits and reads of one log's offset in one group.
#[derive(Default)]
struct Register {
    writes: Vec<Write>,
    reads: Vec<Read>,
}

fn registers(history: &History) -> BTreeMap<(Group, Log), Register> {
    let mut all: BTreeMap<_, Register> = BTreeMap::new();
    for (place, operation) in history.operations.iter().enumerate() {
        let invoked = operation.invoked;
        match &operation.action {
            Action::CommitOffset { group, log, next, outcome } if *outcome != Outcome::Failed => {
                let completed = match outcome {
                    Outcome::Acknowledged(()) => operation.completed,
                    Outcome::Unknown | Outcome::Failed => Duration::MAX,
                };
                let write = Write { place, invoked, completed, value: *next };
                all.entry((*group, *log)).or_default().writes.push(write);
            }
            Action::FetchOffset { group, log, outcome: Outcome::Acknowledged(value) } => {
                let read = Read { place, invoked, completed: operation.completed, value: *value };
                all.entry((*group, *log)).or_default().reads.push(read);
            }
            _ => {}
        }
    }
    all
}

impl Register {
    /// Returns the time by which the write had certainly taken effect: it was acknowledged, or a
    /// member read a value that no other write has.
    fn certain(&self, write: &Write) -> Duration {
        let is_alone = self.writes.iter().filter(|other| other.value == write.value).count() == 1;
        let seen = self.reads.iter().filter(|read| is_alone && read.value == Some(write.value));
        seen.map(|read| read.completed).min().unwrap_or(Duration::MAX).min(write.completed)
    }

    /// The offset that is read must have been written, and not replaced before the read began.
    fn judge(&self, log: Log, read: &Read, report: &mut Report) {
        let newer = self
            .writes
            .iter()
            .filter(|write| read.value != Some(write.value) && self.certain(write) < read.invoked)
            .max_by_key(|write| write.invoked);
        let replaced =
            |write: &Write| newer.is_some_and(|newer| self.certain(write) < newer.invoked);
        let is_explained = match read.value {
            None => newer.is_none(),
            Some(value) => self.writes.iter().any(|write| {
                write.value == value && write.invoked < read.completed && !replaced(write)
            }),
        };
        if !is_explained {
            let places: Vec<usize> =
                newer.map(|newer| newer.place).into_iter().chain([read.place]).collect();
            report.add(Anomaly::StaleOffset, None, &places, || {
                let fetched = read.value.map_or("nothing".to_owned(), |value| value.to_string());
                let newest = newer.map_or("nothing".to_owned(), |newer| newer.value.to_string());
                format!("{fetched} is said to be committed of {log}, and {newest} was")
            });
        }
    }
}

/// A member that was given a log.
struct Owner {
    /// The operation that says so.
    place: usize,
    member: Process,
    /// The group's epoch.
    epoch: i32,
    /// The time since which the member knows.
    since: Duration,
}

/// A member must not commit for a log that the group has since given to another.
fn fenced(history: &History, report: &mut Report) {
    let mut given: BTreeMap<(Group, Log), Vec<Owner>> = BTreeMap::new();
    for (place, operation) in history.operations.iter().enumerate() {
        let member = operation.process;
        match &operation.action {
            Action::Own { group, epoch, logs } => {
                for log in logs {
                    let since = operation.completed;
                    let owner = Owner { place, member, epoch: *epoch, since };
                    given.entry((*group, *log)).or_default().push(owner);
                }
            }
            Action::CommitOffset { group, log, outcome: Outcome::Acknowledged(()), .. } => {
                let owners = given.get(&(*group, *log)).map_or(&[][..], Vec::as_slice);
                let known = || owners.iter().filter(|owner| owner.since < operation.invoked);
                let own = known().filter(|owner| owner.member == member);
                let Some(own) = own.map(|owner| owner.epoch).max() else { continue };
                let later = known().find(|owner| owner.member != member && owner.epoch > own);
                if let Some(later) = later {
                    report.add(Anomaly::FencedCommit, None, &[later.place, place], || {
                        let epoch = later.epoch;
                        format!(
                            "{log} was committed by a member that had it in epoch {own}; another \
                             had been given it in {epoch}"
                        )
                    });
                }
            }
            _ => {}
        }
    }
}
