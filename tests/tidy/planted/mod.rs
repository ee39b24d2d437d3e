//! Bugs that the simulation has to find. Each is a small change to the product's source that breaks
//! one of its rules. The source itself does not mention them.
//!
//! - [`following`], [`leading`]: replication; [`outages`]: without a controller
//! - [`logs`]: logs, and their state on the disk; [`compacting`]: compacted ones
//! - [`deciding`]: the controller and its quorum
//! - [`serving`]: answers to clients; producers, groups and topics
//! - [`transactions`]: transactions, and those who read them
//! - [`schemas`]: the schema registry
//! - [`access`]: ACLs; [`reassigning`]: reassignments
//! - [`takeover`]: Kafka's directories, and the way back; [`mirroring`]: a move from a running cluster
//! - [`queues`]: share groups; [`sleepers`]: their delays, back-off and order of keys
//! - [`tiering`]: tiered storage; [`streams`]: streams groups; [`disasters`]: restores and reversals
//! - [`plant`]: a copy of this package in which all of them can be chosen
//!
//! `scripts/planted.sh` makes the copy, and reports how many seeds it takes to find each bug.

mod access;
mod compacting;
mod deciding;
mod disasters;
mod following;
mod leading;
mod logs;
mod mirroring;
mod outages;
mod plant;
mod queues;
mod reassigning;
mod schemas;
mod serving;
mod sleepers;
mod streams;
mod takeover;
mod tiering;
mod transactions;

use std::collections::BTreeSet;

/// Stands in an edit's new text for the condition that its bug is chosen.
const PLANTED: &str = "PLANTED";

/// Bugs that show only after faults in a certain order, which few of the usual runs have.
const NEED_SCENARIOS: &[&str] = &[
    "accepts-an-old-incarnation",
    "acknowledges-schemas-that-only-it-has",
    "acknowledges-what-another-reign-replaced",
    "coordinates-before-its-log-is-committed",
    "counts-a-fetch-of-an-old-incarnation",
    "counts-a-fetch-of-an-old-reign",
    "counts-what-a-killed-process-left",
    "cuts-beyond-the-common-history",
    "does-twice-what-is-sent-twice",
    "folds-what-was-decided-on-another-image",
    "keeps-the-old-epoch-in-its-marker",
    "serves-before-it-knows-itself",
    "takes-a-change-back-that-was-made",
    "takes-an-answer-of-an-old-reign",
    "takes-an-old-answer",
    "trusts-the-page-cache",
    "vouches-for-whom-it-has-disowned",
];

/// Bugs that show only on slow disks, which few of the usual runs have.
const NEED_SLOW_DISKS: &[&str] =
    &["fetches-nothing-while-a-start-moves", "reads-old-records-on-a-worker"];

#[derive(Debug)]
struct Bug {
    /// The name by which it is chosen.
    name: &'static str,
    /// The broken behaviour, with its rule.
    breaks: &'static str,
    /// The file, a text that occurs in it once, and the replacement. Bugs may change the same
    /// function, but not the same text.
    edits: &'static [(&'static str, &'static str, &'static str)],
}

impl Bug {
    /// Returns the test whose seeds have to find it.
    fn test(&self) -> &'static str {
        let is_among = |bugs: &[Bug]| bugs.iter().any(|bug| bug.name == self.name);
        if NEED_SCENARIOS.contains(&self.name) {
            "scenarios_break_no_promise"
        } else if ["stays-in-sync-without-room", "waits-for-who-was-taken-out"].contains(&self.name)
        {
            "one_full_disk_holds_nobody_up"
        } else if NEED_SLOW_DISKS.contains(&self.name) {
            "slow_disks_cost"
        } else if self.name == "deposed-coordinator-is-confirmed" {
            "deposed_coordinators_give"
        } else if self.name == "recovers-without-waiting" {
            "unclean_recovery_waits"
        } else if self.name == "never-joins-again" {
            "voters_change_while_some_are_silent"
        } else if self.name == "unknown-replica-is-elected" {
            "replica_added_behind_a_cut"
        } else if is_among(outages::BUGS) {
            "brokers_serve_without"
        } else if is_among(takeover::BUGS) {
            "round_trips_to_kafka"
        } else if is_among(mirroring::BUGS) {
            "mirrored_topics_keep"
        } else if is_among(queues::BUGS) || is_among(sleepers::BUGS) {
            "queues_settle"
        } else if is_among(tiering::BUGS) {
            "tiered_topics_keep"
        } else if is_among(compacting::BUGS) {
            "compacted_topics_keep"
        } else if is_among(compacting::UNCLEAN_BUGS) {
            "compacted_replicas_agree"
        } else if is_among(disasters::RESTORE_BUGS) {
            "rule_restore_serves"
        } else if is_among(disasters::REVERSAL_BUGS) {
            "rule_reversal_saves"
        } else if is_among(streams::BUGS) {
            "streams_tasks_have"
        } else {
            "acknowledged_records_survive"
        }
    }
}

fn all() -> impl Iterator<Item = &'static Bug> {
    let rooms = [
        following::BUGS,
        leading::BUGS,
        outages::BUGS,
        disasters::RESTORE_BUGS,
        disasters::REVERSAL_BUGS,
        logs::BUGS,
        compacting::BUGS,
        compacting::UNCLEAN_BUGS,
        deciding::BUGS,
        serving::BUGS,
        transactions::BUGS,
        schemas::BUGS,
        access::BUGS,
        reassigning::BUGS,
        takeover::BUGS,
        mirroring::BUGS,
        queues::BUGS,
        sleepers::BUGS,
        tiering::BUGS,
        streams::BUGS,
    ];
    rooms.into_iter().flatten()
}

#[test]
fn every_bug_can_still_be_planted() {
    let mut names = BTreeSet::new();
    for bug in all() {
        assert!(names.insert(bug.name), "two bugs are called {}", bug.name);
        assert!(!bug.breaks.is_empty() && !bug.edits.is_empty(), "{}", bug.name);
        let has_condition = |(_, _, new): &(&str, &str, &str)| new.contains(PLANTED);
        assert!(bug.edits.iter().any(has_condition), "{} cannot be chosen", bug.name);
    }
    assert!(NEED_SCENARIOS.iter().all(|name| names.contains(name)));
    let changed = plant::changed_files().unwrap_or_else(|error| panic!("{error}"));
    assert!(!changed.is_empty());
}
