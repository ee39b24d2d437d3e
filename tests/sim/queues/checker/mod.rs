//! Judges the history of a share group. Pure: a [`History`] in, the [`Finding`]s out.
//!
//! A member knows only that a request took effect between its sending and its response. So each rule
//! complains only if no such moments explain the history.
//!
//! - `trail`: the deliveries and acknowledgements of each record, sorted for the checks
//! - `records`: records that are lost, come again, or should never have come; dead letters
//! - `locks`: who holds a record, how often, and how soon the next one gets it
//! - `times`: records that come before their time; `keys`: the order of each key
//! - `sessions`: errors, limits and waits of single requests
//! - `tests`: each anomaly, and a near miss

mod keys;
mod locks;
mod records;
mod sessions;
#[cfg(test)]
mod tests;
mod times;
mod trail;

use super::history::History;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Anomaly {
    /// A record is delivered after it was accepted, rejected or cancelled.
    Redelivered,
    /// Two members that held one record are both told that they have accepted or rejected it.
    SettledTwice,
    /// In the end a record is neither accepted nor cancelled, and has no dead letter.
    Lost,
    /// A delivered value is not the one in the log.
    Phantom,
    /// A marker or an aborted record is acquired with `read_committed`.
    Uncommitted,
    /// After a reset, delivery does not begin at the new start offset.
    WrongStart,
    /// A dead letter has no reason, or not its record's value.
    WrongDeadLetter,
    /// A record is delivered before its delay or its back-off is over, and nobody has woken it.
    Early,
    /// A record is delivered before an earlier one of its key is finished for good.
    Overtaken,
    /// Two records of one key are held at the same time.
    KeyInFlightTwice,
    /// A record is acquired while a member holds it.
    HeldTwice,
    /// A member that holds records may not acknowledge them.
    LockLost,
    /// A record is delivered more often than the limit allows.
    TooOften,
    /// A released or abandoned record does not come again in time.
    Late,
    /// More records are acquired than the mode `record_limit` allows.
    TooMany,
    /// An error that the request does not deserve, or none from a broker that does not lead.
    WrongError,
    /// A fetch goes on waiting although an acknowledgement waits behind it.
    Blocked,
    /// A request is not answered although nothing fails.
    Hung,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    pub anomaly: Anomaly,
    pub text: String,
}

#[derive(Debug, Default)]
struct Findings(Vec<Finding>);

impl Findings {
    fn add(&mut self, anomaly: Anomaly, text: String) {
        self.0.push(Finding { anomaly, text });
    }
}

/// Returns all anomalies of a history, by kind.
pub fn check(history: &History) -> Vec<Finding> {
    let mut findings = Findings::default();
    let trails = trail::gather(history);
    records::check(history, &trails, &mut findings);
    times::check(history, &trails, &mut findings);
    keys::check(history, &trails, &mut findings);
    locks::check(history, &trails, &mut findings);
    sessions::check(history, &mut findings);
    findings.0.sort_by_key(|finding| finding.anomaly);
    findings.0
}

/// Describes the first finding of each kind, one a line.
pub fn explain(findings: &[Finding]) -> String {
    let kinds = findings.chunk_by(|a, b| a.anomaly == b.anomaly);
    let line = |all: &[Finding]| format!("{:?} ({}): {}", all[0].anomaly, all.len(), all[0].text);
    kinds.map(line).collect::<Vec<_>>().join("\n")
}
