//! Runs whole clusters in one process, with a simulated network, simulated disks, clocks and random
//! numbers. A seed always gives the same history.
//!
//! - [`world`]: machines, network, clocks, and the nodes on them
//! - [`workload`]: the clients
//! - [`checker`]: checks the histories of clients for the anomalies that Jepsen names
//! - [`faults`]: the faults
//! - [`round_trip`]: to Kafka and back, with crashes on the way
//! - [`mirror`]: a move from another cluster, with faults on both sides
//! - [`queues`]: a share group whose workers stall and die
//! - [`streams`]: a Kafka Streams application whose instances come and go
//! - [`tiering`]: topics whose old records lie in an object store that fails too
//! - [`disasters`]: a lost cluster is restored, or its standby takes over and hands back
//! - [`quorum_outage`]: brokers that go on without a controller
//! - [`invariants`]: conditions that must hold at every moment
//! - [`outage`]: the others serve while a minority keeps its faults; [`leaks`]: deleted topics leave nothing behind
//! - [`options`]: what a run is about; [`swarm`]: runs that mix all of it
//! - [`run`]: one seed from beginning to end; [`ending`]: the recovery, and the final contents of
//!   the logs
//! - [`seeds`]: many seeds, and the report of a failure; [`coverage`]: the rare branches that they reach
//! - [`trace`]: the timeline; [`panics`]: tasks that panic; [`stalls`]: tasks that never wait
//!
//! Two things do not follow from the seed by themselves. If a member cannot be reached, openraft
//! waits for the end of a pause or for news, and if both come at once it takes one at random: tokio
//! draws that from the seed only with `--cfg tokio_unstable`, which `.cargo/config.toml` sets. And
//! tokio drops a dead machine's tasks in an order that depends on what else runs in the process. So
//! their connections are taken from them first, and the timeline ignores them meanwhile.
//!
//! `OTTLA_SIM_SEED=n cargo test --locked --test sim` plays one seed again;
//! `OTTLA_SIM_TIMELINE=path` writes its timeline there, and `OTTLA_SIM_LOG=ottla=debug` makes it
//! say more. `OTTLA_SIM_SEEDS=n` runs n seeds and `OTTLA_SIM_MINUTES=n` as many as fit, from `OTTLA_SIM_FROM` on; with `OTTLA_SIM_STOP=1` no
//! seed begins after a failure. `OTTLA_SIM_EVERY_STEP=1` crashes round trips at every call to a disk.
//! `OTTLA_SIM_TWICE=1` plays each seed twice, and compares the timelines. See `scripts/sim.sh`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod checker;
// The checker's tests are here, since `tests/cluster` uses the checker, too, for real processes.
#[path = "checker/tests/mod.rs"]
mod checker_tests;
mod client;
mod coverage;
mod disasters;
mod ending;
mod faults;
mod invariants;
mod leaks;
mod mirror;
mod options;
mod outage;
mod panics;
mod queues;
mod quorum_outage;
mod round_trip;
mod run;
mod seeds;
mod stalls;
mod streams;
mod swarm;
mod tiering;
mod trace;
mod workload;
mod world;

use options::Options;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of seeds that `acknowledged_records_survive_faults` runs. `same_seed_gives_the_same_history` takes the next two.
const SEEDS: u64 = 6;

#[test]
fn same_seed_gives_the_same_history() {
    panics::watch();
    let options = Options::of(seeds::only().unwrap_or(seeds::first() + SEEDS));
    // The first run has the process for itself, the second goes on beside a third.
    let once = run::run(&options);
    let (again, beside) = std::thread::scope(|scope| {
        let beside = scope.spawn(|| run::run(&Options::of(options.seed + 1)));
        (run::run(&options), beside.join().unwrap())
    });
    for (seed, outcome) in [(options.seed, &once), (options.seed + 1, &beside)] {
        let report = || seeds::report("acknowledged_records_survive_faults", seed, outcome);
        assert!(outcome.complaint.is_none(), "{}", report());
    }
    if let Some(parting) = seeds::parting(&once, &again) {
        panic!("{parting}");
    }
    assert!(once.operations > 100, "only {} operations", once.operations);
}

#[test]
fn acknowledged_records_survive_faults() {
    seeds::run_all(Options::of, SEEDS);
}

#[test]
fn scenarios_break_no_promise() {
    seeds::run_all(Options::scenarios, 1);
}

#[test]
fn deposed_coordinators_give_no_stale_answers() {
    seeds::run_all(Options::deposed_coordinators, 1);
}

#[test]
fn unclean_recovery_waits_for_the_last_in_sync_replicas() {
    seeds::run_all(Options::unclean_recoveries, 1);
}

#[test]
fn brokers_serve_without_a_quorum_and_never_behind_a_successor() {
    seeds::run_all(Options::quorum_outages, 2);
}

#[test]
fn replica_added_behind_a_cut_is_not_elected() {
    seeds::run_all(Options::healing_behind_a_cut, 1);
}

#[test]
fn one_full_disk_holds_nobody_up() {
    seeds::run_all(Options::full_disk, 1);
}

#[test]
fn large_segments_are_recovered_with_their_index() {
    seeds::run_all(Options::large_segments, 1);
}

#[test]
fn voters_change_while_some_are_silent() {
    seeds::run_all(Options::voter_changes, 1);
}

#[test]
fn swarm_keeps_every_promise() {
    seeds::run_all(swarm::options, 3);
}

#[test]
fn no_live_broker_is_fenced() {
    seeds::run_all(Options::steady, 1);
}

#[test]
fn slow_disks_cost_no_election_no_fencing_and_no_commit_waits() {
    seeds::run_all(Options::slow_disks, 1);
}

#[test]
fn round_trips_to_kafka_lose_nothing() {
    seeds::run_all(Options::round_trips, 1);
}

#[test]
fn mirrored_topics_keep_their_offsets() {
    seeds::run_all(Options::mirror, 2);
}

#[test]
fn queues_settle_each_record_once() {
    seeds::run_all(Options::queues, 3);
}

#[test]
fn streams_tasks_have_one_owner() {
    seeds::run_all(Options::streams, 1);
}

#[test]
fn tiered_topics_keep_their_records() {
    seeds::run_all(Options::tiering, 2);
}

#[test]
fn compacted_topics_keep_the_last_values() {
    seeds::run_all(Options::compaction, 2);
}

#[test]
fn compacted_replicas_agree_after_unclean_elections() {
    seeds::run_all(Options::unclean_compaction, 2);
}

#[test]
fn rule_restore_serves_every_uploaded_record() {
    seeds::run_all(|seed| disasters::Drill::Restore.options(seed), 2);
}

#[test]
fn rule_reversal_saves_what_it_truncates() {
    seeds::run_all(|seed| disasters::Drill::Failback.options(seed), 2);
}
