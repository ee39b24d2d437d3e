//! Checks the source text: floors, purity, seams, file sizes and names. Each check has a test that
//! shows it can fail.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "tidy/checks.rs"]
mod checks;
#[path = "tidy/circles.rs"]
mod circles;
#[path = "tidy/released.rs"]
mod released;
#[path = "tidy/source.rs"]
mod source;

use source::Source;

/// The rooms (top-level modules of `src`) and their floors. A room uses only rooms on lower floors.
const FLOORS: &[(&str, u8)] = &[
    ("types", 0),
    ("protocol", 1),
    ("record", 1),
    ("schema", 1),
    ("storage", 1),
    ("security", 2),
    ("meters", 2),
    ("net", 3),
    ("client", 4),
    ("log", 4),
    ("metadata", 5),
    ("controller", 6),
    ("replication", 7),
    ("coordinator", 8),
    ("broker", 9),
    ("http", 10),
    ("cli", 11),
];

/// Code without async, I/O, clocks, randomness or the order of a hash map. A path covers `path.rs`
/// and everything in `path/`.
const PURE: &[&str] = &[
    "protocol",
    "record",
    "schema",
    "security",
    "log/compact/batch",
    "log/compact/decide",
    "log/compact/hash",
    "log/compact/offset_map",
    "log/compact/range",
    "metadata",
    "controller/machine",
    "replication/leader",
    "replication/follower",
    "coordinator/group",
    "coordinator/history",
    "coordinator/transaction",
];

/// Words that let threads, clocks or randomness in past the seams, and what to use instead.
const SEAM_WORDS: &[(&str, &str)] = &[
    ("std::thread", "storage::Offload"),
    ("spawn_blocking", "storage::Offload"),
    ("block_in_place", "storage::Offload"),
    ("Instant::now", "types::Clock"),
    ("SystemTime::now", "types::Clock"),
    ("RandomState", "a BTreeMap or types::Random"),
    ("rand::rng", "types::Random"),
    ("rand::random", "types::Random"),
    ("thread_rng", "types::Random"),
];

/// The seams: the only files in which those words may stand.
const SEAMS: &[&str] = &[
    "types/clock.rs",
    "types/random.rs",
    "storage/offload.rs",
    // openraft requires a method `thread_rng`; ours draws from types::Random.
    "controller/raft/runtime.rs",
];

/// The most lines that a file may have before its tests.
const MAX_LINES: usize = 700;

/// Names that say nothing about what is inside.
const EMPTY_NAMES: &[&str] =
    &["utils", "util", "common", "helpers", "helper", "manager", "managers", "misc"];

#[test]
fn the_house_is_in_order() {
    let sources = source::read_tree(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    assert!(sources.len() > 5, "found only {} files: is this the right folder?", sources.len());
    let complaints = complaints(&sources);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn no_files_import_each_other_in_circles() {
    let sources = source::read_tree(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    let found = circles::in_circles(&sources);
    assert!(found.is_empty(), "move what they share into a file of its own: {found:#?}");
}

#[test]
fn every_rule_of_replication_has_its_tests() {
    hold_against_the_source("docs/replication.md", checks::rules);
}

#[test]
fn every_function_that_the_architecture_names_exists() {
    hold_against_the_source("ARCHITECTURE.md", checks::named_functions);
}

#[test]
fn what_releases_store_and_send_stays_as_it_was() {
    hold_against_the_source("tests/tidy/released.txt", released::changes);
}

fn hold_against_the_source(page: &str, check: fn(&str, &[Source]) -> Vec<String>) {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(root.join(page)).unwrap();
    let complaints = check(&text, &source::read_tree(&root.join("src")));
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

fn complaints(sources: &[Source]) -> Vec<String> {
    let mut all = Vec::new();
    for source in sources {
        all.extend(checks::floors(source));
        all.extend(checks::purity(source));
        all.extend(checks::seams(source));
        all.extend(checks::order(source));
        all.extend(checks::size(source));
        all.extend(checks::name(source));
        all.extend(checks::header(source));
    }
    all
}
