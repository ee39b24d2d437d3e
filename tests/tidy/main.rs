//! Checks the source text: layers, purity, seams, file sizes and names. Each check has a test that
//! shows it can fail.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod checks;
mod circles;
mod names;
mod pages;
mod planted;
mod released;
mod source;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use source::Source;

/// The crates in `src`, and their layers. A crate depends only on crates in lower layers.
const LAYERS: &[(&str, u8)] = &[
    ("types", 0),
    ("protocol", 1),
    ("record", 1),
    ("schema", 1),
    ("storage", 1),
    ("security", 2),
    ("meters", 2),
    ("topic_config", 2),
    ("net", 3),
    ("client", 4),
    ("log", 4),
    ("remote_store", 4),
    ("metadata", 5),
    ("controller", 6),
    ("kraft", 6),
    ("replication", 7),
    ("coordinator", 8),
    ("config", 9),
    ("node", 10),
    ("mirror", 11),
    ("shares", 11),
    ("takeover", 11),
    ("tiering", 11),
    ("handlers", 12),
    ("broker", 13),
    ("http", 14),
    ("cli", 15),
];

/// Code without async, I/O, clocks, randomness or the order of a hash map. A path covers `path.rs`
/// and everything in `path/`.
const PURE: &[&str] = &[
    "protocol",
    "record",
    "schema",
    "security",
    "topic_config",
    "log/compact/batch",
    "log/compact/decide",
    "log/compact/hash",
    "log/compact/mapped",
    "log/compact/offset_map",
    "log/compact/range",
    "log/object/footer",
    "log/object/snapshot",
    "metadata",
    "kraft",
    "controller/machine",
    "replication/leader",
    "replication/follower",
    "shares/in_flight",
    "coordinator/group",
    "coordinator/history",
    "coordinator/remote",
    "coordinator/share",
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
    "storage/unused_memory.rs",
    "remote_store/threads.rs",
    // openraft requires a method `thread_rng`; ours draws from types::Random.
    "controller/raft/runtime.rs",
];

/// The most lines that a file may have before its tests.
const MAX_LINES: usize = 700;

/// Names that say nothing about what is inside.
const EMPTY_NAMES: &[&str] =
    &["utils", "util", "common", "helpers", "helper", "manager", "managers", "misc"];

/// Words that nobody would search for, and what to say instead. They may stand in comments, but in no name.
const PRIVATE_WORDS: &[(&str, &str)] = &[
    ("asked", "request, requested, or the value's own subject"),
    ("asking", "request, caller"),
    ("told", "response, message, reported"),
    ("office", "leadership"),
    ("road", "path"),
    ("roads", "paths"),
    ("visitor", "session, user"),
    ("visitors", "sessions, users"),
    ("transacting", "transaction"),
];

/// Names with such a word that are not ours to change: two are released, in messages and in what `dump-log` prints; one is serde's.
const FIXED_NAMES: &[&str] = &["asked_by", "ToldBurst", "Visitor"];

/// Names that are too little for a type: they have stood for many.
const TYPES_WITHOUT_SUBJECT: &[&str] = &["Answer", "Place", "Refusal"];

/// Folders whose files may import each other in a circle, and why.
const NATURAL_CIRCLES: &[(&str, &str)] = &[
    ("schema/json/compare", "the rules for a schema call the rules for its subschemas"),
    ("schema/json/shape", "reading an object or an array reads its subschemas"),
    (
        "schema/protobuf",
        "messages have fields whose types are messages; an option's value holds values",
    ),
];

#[test]
fn layers_purity_seams_sizes_and_headers_hold() {
    let sources = read_folder("src");
    assert!(sources.len() > 5, "found only {} files: is this the right folder?", sources.len());
    let complaints = complaints(&sources);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn no_files_import_each_other_in_circles() {
    let sources = read_folder("src");
    let complaints = circles::complaints(&sources, NATURAL_CIRCLES);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn every_mod_rs_lists_its_files() {
    let sources = read_folder("src");
    let complaints = names::unlisted_files(&sources);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn names_use_the_words_of_the_field() {
    let mut complaints = Vec::new();
    for folder in ["src", "tests", "benches", "fuzz/src"] {
        let sources = read_folder(folder);
        complaints
            .extend(sources.iter().flat_map(names::private).map(|it| format!("{folder}/{it}")));
    }
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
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
fn every_function_that_a_head_names_exists() {
    let complaints = checks::named_functions_in_heads(&read_folder("src"));
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn every_function_that_the_list_of_deletions_names_exists() {
    hold_against_the_source("docs/deletion.md", checks::named_functions);
}

#[test]
fn architecture_lists_the_crates_by_layer() {
    hold_against_the_source("ARCHITECTURE.md", |guide, _| pages::layers(guide));
}

#[test]
fn files_and_tests_that_the_readme_and_extending_md_name_exist() {
    for page in ["README.md", "docs/extending.md"] {
        hold_against_the_source(page, |page, sources| {
            pages::named_files_and_tests(page, sources, &read_folder("tests"))
        });
    }
}

#[test]
fn what_releases_store_and_send_stays_as_it_was() {
    hold_against_the_source("tests/tidy/released.txt", released::changes);
}

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Reads it once for all tests: that takes longer than most checks.
fn read_folder(folder: &'static str) -> Arc<[Source]> {
    static READ: Mutex<BTreeMap<&str, Arc<[Source]>>> = Mutex::new(BTreeMap::new());
    let read = || source::read_tree(&root().join(folder)).into();
    Arc::clone(READ.lock().unwrap().entry(folder).or_insert_with(read))
}

fn hold_against_the_source(page: &str, check: fn(&str, &[Source]) -> Vec<String>) {
    let text = std::fs::read_to_string(root().join(page)).unwrap();
    let complaints = check(&text, &read_folder("src"));
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

fn complaints(sources: &[Source]) -> Vec<String> {
    let mut all = Vec::new();
    for source in sources {
        if let Some(name) = source.path.strip_suffix("/lib.rs") {
            let manifest =
                std::fs::read_to_string(root().join("src").join(name).join("Cargo.toml"));
            all.extend(checks::layers(name, &manifest.unwrap()));
        }
        all.extend(checks::purity(source));
        all.extend(checks::seams(source));
        all.extend(checks::output(source));
        all.extend(checks::order(source));
        all.extend(checks::size(source));
        all.extend(checks::name(source));
        all.extend(checks::header(source));
    }
    all
}
