//! Runs many seeds on all cores, and reports failures.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::checker::report::{Allowed, Anomaly, Report};
use crate::coverage::Coverage;
use crate::options::Options;
use crate::panics;
use crate::run::{self, Outcome};
use crate::stalls;

/// The lines of the timeline that a failure shows; the rest is written on demand.
const SHOWN_LINES: usize = 120;

/// Fewer seeds say little about coverage.
const COVERAGE_FROM: u64 = 50;

/// The number of words without digits by which complaints are told apart.
const KIND_WORDS: usize = 9;

/// Returns the seed that was asked for by itself, if any.
pub fn only() -> Option<u64> {
    number("OTTLA_SIM_SEED")
}

pub fn first() -> u64 {
    only().or(number("OTTLA_SIM_FROM")).unwrap_or(1)
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable}={text} is not a number")))
}

/// Runs every seed that was asked for, or as many as `usually`, and panics with the first failure.
/// With `OTTLA_SIM_STOP` no seed begins after a failure. With `OTTLA_SIM_TWICE` each is played again.
pub fn run_all(options: fn(u64) -> Options, usually: u64) {
    panics::watch();
    // The thread has the name of the test.
    let thread = std::thread::current();
    let test = thread.name().unwrap_or_default();
    let limit = number("OTTLA_SIM_MINUTES").map(|minutes| Duration::from_secs(minutes * 60));
    let count = match only() {
        Some(_) => 1,
        None => {
            number("OTTLA_SIM_SEEDS").unwrap_or(if limit.is_some() { u64::MAX } else { usually })
        }
    };
    let (coverage, played) = (Mutex::new(Coverage::default()), AtomicU64::new(0));
    let (from, next) = (first(), AtomicU64::new(0));
    let (failures, operations) = (Mutex::new(BTreeMap::new()), AtomicU64::new(0));
    let stops = std::env::var_os("OTTLA_SIM_STOP").is_some();
    let is_twice = std::env::var_os("OTTLA_SIM_TWICE").is_some();
    let (allowed, simulated) = (Mutex::new(Totals::new()), Mutex::new(Duration::ZERO));
    let (began, cpu) = (Instant::now(), AtomicU64::new(0));
    std::thread::scope(|scope| {
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..threads.min(usize::try_from(count).unwrap_or(1)) {
            scope.spawn(|| {
                while limit.is_none_or(|limit| began.elapsed() < limit) {
                    let seed = from + next.fetch_add(1, Ordering::Relaxed);
                    if seed - from >= count || (stops && !failures.lock().is_empty()) {
                        break;
                    }
                    played.fetch_add(1, Ordering::Relaxed);
                    let before = cpu_ns();
                    let _watched = stalls::watch(command(test, seed));
                    let mut outcome = run::run(&options(seed));
                    if is_twice && outcome.complaint.is_none() {
                        outcome.complaint = parting(&outcome, &run::run(&options(seed)));
                    }
                    cpu.fetch_add(cpu_ns() - before, Ordering::Relaxed);
                    operations.fetch_add(outcome.operations, Ordering::Relaxed);
                    *simulated.lock() += outcome.simulated;
                    println!("{}", summary(seed, &outcome));
                    add(&mut allowed.lock(), &outcome.report);
                    coverage.lock().add(seed, &outcome.marks);
                    if count == 1
                        && let Ok(path) = std::env::var("OTTLA_SIM_TIMELINE")
                    {
                        std::fs::write(&path, outcome.lines.join("\n")).unwrap();
                    }
                    if let Some(complaint) = &outcome.complaint {
                        let failure = (complaint.clone(), report(test, seed, &outcome));
                        failures.lock().insert(seed, failure);
                    }
                }
            });
        }
    });
    let (seconds, count) = (began.elapsed().as_secs_f64(), played.into_inner());
    if count >= COVERAGE_FROM {
        print!("{}", coverage.into_inner().with_all_of_source());
    }
    for ((anomaly, why), count) in allowed.into_inner() {
        println!("{anomaly:?}: {count}, allowed ({why:?})");
    }
    let (operations, cpu) = (operations.into_inner(), cpu.into_inner() as f64 / 1e9);
    println!(
        "{count} seeds from {from} on, {:.2} simulated hours, {operations} operations in {seconds:.1} s, {:.0} per second of \
         {cpu:.1} s of CPU time",
        simulated.into_inner().as_secs_f64() / 3_600.0,
        operations as f64 / cpu
    );
    let failures = failures.into_inner();
    if let Some((_, first)) = failures.values().next() {
        let kinds =
            by_kind(test, failures.iter().map(|(seed, (complaint, _))| (*seed, &**complaint)));
        panic!("the first failure:\n{first}\n{} of {count} seeds failed:\n{kinds}", failures.len());
    }
}

/// Lists failures whose complaints begin with the same words, each with the command that plays the first again.
fn by_kind<'a>(test: &str, failures: impl Iterator<Item = (u64, &'a str)>) -> String {
    let mut kinds: BTreeMap<Vec<&str>, (&str, Vec<u64>)> = BTreeMap::new();
    for (seed, complaint) in failures {
        let line = complaint.lines().next().unwrap_or_default();
        let words = line.split(' ').filter(|word| !word.contains(|it: char| it.is_ascii_digit()));
        kinds.entry(words.take(KIND_WORDS).collect()).or_insert((line, Vec::new())).1.push(seed);
    }
    let listed = |(line, seeds): (&str, Vec<u64>)| {
        format!("\n{line}\n  seeds {seeds:?}\n  {}\n", command(test, seeds[0]))
    };
    kinds.into_values().map(listed).collect()
}

fn command(test: &str, seed: u64) -> String {
    let modes = [("OTTLA_SIM_EVERY_STEP", " --every-step"), ("OTTLA_SIM_TWICE", " --twice")];
    let set = modes.into_iter().filter(|(variable, _)| std::env::var_os(variable).is_some());
    let flags: String = set.map(|(_, flag)| flag).collect();
    format!("./scripts/sim.sh --test {test} --seed {seed}{flags}")
}

#[test]
fn failures_that_differ_only_in_numbers_are_one_kind() {
    let failures =
        [(4, "n1: orders-0 ends at 7"), (5, "LostWrite: 3\nmore"), (9, "n2: orders-1 ends at 80")];
    let expected = "\nLostWrite: 3\n  seeds [5]\n  ./scripts/sim.sh --test t --seed 5\n\
                    \nn1: orders-0 ends at 7\n  seeds [4, 9]\n  ./scripts/sim.sh --test t --seed 4\n";
    assert_eq!(by_kind("t", failures.into_iter()), expected);
}

/// Says where two runs of one seed begin to differ, if they do.
pub fn parting(once: &Outcome, again: &Outcome) -> Option<String> {
    let length = once.lines.len().max(again.lines.len());
    let at = (0..length).find(|at| once.lines.get(*at) != again.lines.get(*at))?;
    let before = once.lines[at.saturating_sub(20)..at].join("\n");
    let [first, second] =
        [once, again].map(|it| it.lines.get(at).map_or("its end", String::as_str));
    Some(format!(
        "the second run parts from the first:\n{before}\nfirst:  {first}\nsecond: {second}"
    ))
}

/// The allowed anomalies, with their counts.
type Totals = BTreeMap<(Anomaly, Allowed), usize>;

fn add(totals: &mut Totals, report: &Report) {
    for ((anomaly, allowed), count) in &report.counts {
        if let Some(why) = allowed {
            *totals.entry((*anomaly, *why)).or_default() += count;
        }
    }
}

/// Returns the CPU time that this thread has taken so far, in nanoseconds.
fn cpu_ns() -> u64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    text.split_whitespace().next().and_then(|first| first.parse().ok()).unwrap_or(0)
}

fn summary(seed: u64, outcome: &Outcome) -> String {
    let verdict = outcome.complaint.as_deref().unwrap_or("ok");
    let verdict = verdict.lines().next().unwrap_or_default();
    let simulated = outcome.simulated.as_secs_f64();
    let counts = outcome.counts.iter().map(|(what, count)| format!("{count} {what}, "));
    let (counts, operations) = (counts.collect::<String>(), outcome.operations);
    format!("seed {seed}: {simulated:.1} s simulated, {counts}{operations} operations: {verdict}")
}

/// Describes a failed seed: its complaint, how to play it again, and the end of its timeline.
pub fn report(test: &str, seed: u64, outcome: &Outcome) -> String {
    let lines = &outcome.lines;
    let from = lines.len().saturating_sub(SHOWN_LINES);
    format!(
        "seed {seed}: {}\n\nplay it again:\n  {}\n\nthe end of its timeline, after {from} lines:\n{}\n",
        outcome.complaint.as_deref().unwrap_or("ok"),
        command(test, seed),
        lines[from..].join("\n")
    )
}
