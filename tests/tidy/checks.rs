//! The checks. Each takes one file and returns its complaints, as `src/path:line: what to do`.

use std::collections::BTreeSet;

use crate::source::{Source, block_length};
use crate::{EMPTY_NAMES, LAYERS, MAX_LINES, PURE, SEAM_WORDS, SEAMS};

fn layer_of(name: &str) -> Option<u8> {
    LAYERS.iter().find(|(known, _)| *known == name).map(|(_, layer)| *layer)
}

/// A crate depends only on crates in lower layers, for its tests too.
pub fn layers(name: &str, manifest: &str) -> Vec<String> {
    let Some(layer) = layer_of(name) else {
        return vec![format!("src/{name} has no layer: give it one in tests/tidy")];
    };
    let used =
        manifest.lines().filter_map(|line| line.strip_prefix("ottla-")?.split(['.', ' ']).next());
    used.filter(|used| layer_of(&used.replace('-', "_")).is_none_or(|other| other >= layer))
        .map(|used| format!("src/{name}/Cargo.toml: ottla-{used} is in no layer below {layer}"))
        .collect()
}

/// The first word of each branch of `a::b, c::{d, e}, f}`.
fn heads_of_group(group: &str) -> impl Iterator<Item = String> {
    let mut heads = Vec::new();
    let (mut open, mut start) = (0_usize, 0);
    for (at, c) in group.char_indices() {
        match c {
            '{' => open += 1,
            '}' | ',' if open == 0 => {
                heads.push(word(group[start..at].trim_start()).to_owned());
                start = at + 1;
                if c == '}' {
                    break;
                }
            }
            '}' => open -= 1,
            _ => {}
        }
    }
    heads.into_iter()
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn word(text: &str) -> &str {
    text.split(|c| !is_word(c)).next().unwrap_or_default()
}

fn line_of(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count() + 1
}

/// Finds `phrase` as whole words.
fn places(text: &str, phrase: &str) -> Vec<usize> {
    text.match_indices(phrase)
        .filter(|(at, _)| {
            let before = text[..*at].chars().next_back();
            let after = text[at + phrase.len()..].chars().next();
            let starts_word = phrase.starts_with(is_word);
            let ends_word = phrase.ends_with(is_word);
            !(starts_word && before.is_some_and(is_word) || ends_word && after.is_some_and(is_word))
        })
        .map(|(at, _)| at)
        .collect()
}

/// Words that a pure module must not use, and what each brings in.
const IMPURE: &[(&str, &str)] = &[
    ("async", "async"),
    (".await", "async"),
    ("tokio::", "tokio"),
    ("std::fs", "I/O"),
    ("std::io", "I/O"),
    ("TcpStream", "I/O"),
    ("TcpListener", "I/O"),
    ("UdpSocket", "I/O"),
    ("std::env", "the environment"),
    ("Instant", "a clock"),
    ("SystemTime", "a clock"),
    ("dyn Clock", "a clock"),
    ("dyn Random", "randomness"),
    ("rand::", "randomness"),
    ("Uuid::new_v4", "randomness"),
];

/// Codecs write into memory through these traits: no device is behind them in a pure module.
const IN_MEMORY: &[&str] = &[
    "std::io::Read",
    "std::io::Write",
    "std::io::Cursor",
    "std::io::Error",
    "std::io::Result",
    "std::io::{Read",
    "std::io::{Write",
    "std::io::{self",
    "std::io::{Cursor",
    "std::io;",
];

/// Pure modules have no async, no I/O, no clock, no randomness and iterate over no hash map.
pub fn purity(source: &Source) -> Vec<String> {
    if !PURE.iter().any(|place| source.is_in(place)) {
        return Vec::new();
    }
    let text = &source.shipped;
    let mut complaints = Vec::new();
    for (phrase, what) in IMPURE {
        for at in places(text, phrase) {
            let here = &text[at..];
            if !IN_MEMORY.iter().any(|allowed| here.starts_with(allowed)) {
                complaints.push(format!(
                    "src/{}:{}: a pure module does without {what}: '{phrase}' (take it as an argument, \
                     or leave it to the shell)",
                    source.path,
                    line_of(text, at)
                ));
            }
        }
    }
    complaints.extend(hash_order(source));
    complaints
}

/// Finds loops over anything that this file declares as a HashMap or HashSet.
fn hash_order(source: &Source) -> Vec<String> {
    let text = &source.shipped;
    let mut complaints = Vec::new();
    for name in hash_names(text) {
        for at in places(text, &name) {
            let after = &text[at + name.len()..].trim_start();
            let iterated = [
                ".iter(",
                ".iter_mut(",
                ".into_iter(",
                ".keys(",
                ".values(",
                ".values_mut(",
                ".into_keys(",
                ".into_values(",
                ".drain(",
            ]
            .iter()
            .any(|call| after.starts_with(call));
            let before = text[..at].trim_end_matches("self.").trim_end_matches(['&', ' ']);
            let before = before.strip_suffix("&mut").unwrap_or(before).trim_end();
            let looped = before.ends_with(" in") && after.starts_with('{');
            if iterated || looped {
                complaints.push(format!(
                    "src/{}:{}: the order of the hash map '{name}' must not be seen: use a BTreeMap",
                    source.path,
                    line_of(text, at)
                ));
            }
        }
    }
    complaints
}

/// Names declared as `name: HashMap<` or bound by `name = HashMap::`.
fn hash_names(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    for kind in ["HashMap", "HashSet"] {
        for at in places(text, kind) {
            let before = text[..at]
                .trim_end_matches("collections::")
                .trim_end_matches("std::")
                .trim_end_matches("mut ")
                .trim_end_matches(['&', ' ']);
            if let Some(before) = before.strip_suffix([':', '=']) {
                let before = before.trim_end();
                let start = before.rfind(|c| !is_word(c)).map_or(0, |at| at + 1);
                names.push(before[start..].to_owned());
            }
        }
    }
    names.retain(|name| !name.is_empty());
    names.sort();
    names.dedup();
    names
}

/// The tools print through `cli/output.rs`, which keeps clients' control characters from the terminal.
pub fn output(source: &Source) -> Vec<String> {
    if !source.is_in("cli") || source.path == "cli/output.rs" {
        return Vec::new();
    }
    let is_written =
        |at: &usize| !source.shipped[*at + "io::stdout()".len()..].starts_with(".is_terminal");
    let raw = places(&source.shipped, "io::stdout()").into_iter().filter(is_written);
    raw.map(|at| {
        format!("src/{}:{}: use output::stdout()", source.path, line_of(&source.shipped, at))
    })
    .collect()
}

/// Threads, clocks and randomness come in through the seams only.
pub fn seams(source: &Source) -> Vec<String> {
    if SEAMS.contains(&source.path.as_str()) {
        return Vec::new();
    }
    let mut complaints = Vec::new();
    for (phrase, instead) in SEAM_WORDS {
        for at in places(&source.shipped, phrase) {
            complaints.push(format!(
                "src/{}:{}: '{phrase}' stands only in the seams: use {instead}",
                source.path,
                line_of(&source.shipped, at)
            ));
        }
    }
    complaints
}

/// Nothing may happen in tokio's random order: `select!` has to say `biased`, and `types::watch`
/// replaces tokio's. The command line's tools and their client are exempt.
pub fn order(source: &Source) -> Vec<String> {
    if source.is_in("cli") || source.is_in("client") || source.is_in("types/watch") {
        return Vec::new();
    }
    let text = &source.shipped;
    let mut complaints = Vec::new();
    for at in places(text, "select!") {
        let inside = text[at + "select!".len()..].trim_start_matches([' ', '{', '\n']);
        if !inside.starts_with("biased;") {
            complaints.push((at, "'select!' without 'biased;' takes a branch at random"));
        }
    }
    for at in places(text, "tokio::sync::") {
        let rest = &text[at + "tokio::sync::".len()..];
        let names: Vec<String> = match rest.strip_prefix('{') {
            Some(group) => heads_of_group(group).collect(),
            None => vec![word(rest).to_owned()],
        };
        if names.iter().any(|name| name == "watch") {
            complaints.push((at, "tokio's 'watch' wakes in random order: use types::watch"));
        }
    }
    let complaint = |(at, what)| format!("src/{}:{}: {what}", source.path, line_of(text, at));
    complaints.into_iter().map(complaint).collect()
}

/// Limits the length of a file before its tests.
pub fn size(source: &Source) -> Vec<String> {
    let lines = source.raw.lines().take_while(|line| line.trim() != "#[cfg(test)]").count();
    if lines <= MAX_LINES || source.shipped.trim().is_empty() {
        return Vec::new();
    }
    vec![format!(
        "src/{}:{lines}: {lines} lines before the tests, {MAX_LINES} at most: split it by meaning",
        source.path
    )]
}

/// Refuses file and folder names that say nothing about the contents.
pub fn name(source: &Source) -> Vec<String> {
    source
        .path
        .split('/')
        .map(|part| part.strip_suffix(".rs").unwrap_or(part))
        .filter(|stem| EMPTY_NAMES.contains(stem))
        .map(|stem| {
            format!("src/{}:1: '{stem}' says nothing: name it for what is inside", source.path)
        })
        .collect()
}

/// A module has to open with its layout, and a request handler with its behaviour and deviations.
pub fn header(source: &Source) -> Vec<String> {
    let handler = source.is_in("handlers") && !source.shipped.trim().is_empty();
    let opens_module = source.path.ends_with("mod.rs") || source.path.ends_with("lib.rs");
    if !(handler || opens_module) || source.raw.starts_with("//! ") {
        return Vec::new();
    }
    vec![format!(
        "src/{}:1: open it with a `//!` header: {}",
        source.path,
        if opens_module { "the layout of the module" } else { "versions, behaviour, deviations" }
    )]
}

/// Each rule in docs/replication.md has a test that begins with its name, and the sources mention
/// no other rule.
pub fn rules(manual: &str, sources: &[Source]) -> Vec<String> {
    let known: BTreeSet<&str> =
        manual.lines().filter_map(|line| line.strip_prefix("### ")).map(str::trim).collect();
    let (mut tested, mut complaints) = (BTreeSet::new(), Vec::new());
    for source in sources {
        let mut check = |at: usize, rule: &str| {
            if !known.contains(rule) {
                let line = line_of(&source.raw, at);
                let path = &source.path;
                complaints
                    .push(format!("src/{path}:{line}: docs/replication.md has no rule '{rule}'"));
            }
        };
        for (at, _) in source.code.match_indices("fn rule_") {
            let name = word(&source.code[at + "fn rule_".len()..]);
            let rule = name.split('_').next().unwrap_or_default();
            check(at, rule);
            tested.insert(rule);
        }
        for start in ["rule `", "Rule `"] {
            for (at, _) in source.raw.match_indices(start) {
                check(at, word(&source.raw[at + start.len()..]));
            }
        }
    }
    let untested = known.iter().filter(|rule| !tested.contains(**rule));
    complaints.extend(
        untested.map(|rule| format!("docs/replication.md: no test is named rule_{rule}_...")),
    );
    complaints
}

/// Every function that a page names, as `path/file.rs::function` or
/// `path/file.rs::Type::method`, is in that file.
pub fn named_functions(guide: &str, sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (at, _) in guide.match_indices(".rs::") {
        let (before, after) = guide.split_at(at + ".rs".len());
        let path = before.rsplit(|c| !is_word(c) && !"/.".contains(c)).next().unwrap_or_default();
        let name = after.split(|c| !is_word(c) && c != ':').next().unwrap_or_default();
        let name = name.trim_matches(':');
        let file = sources.iter().find(|source| source.path == path);
        if !file.is_some_and(|file| has_function(&file.shipped, name)) {
            let line = line_of(guide, at);
            complaints.push(format!("line {line}: src/{path} has no function '{name}'"));
        }
    }
    complaints
}

/// The same for the `//!` head of each file: the features' chapters are there.
pub fn named_functions_in_heads(sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for source in sources {
        let head: Vec<&str> = source.raw.lines().take_while(|it| it.starts_with("//!")).collect();
        for complaint in named_functions(&head.join("\n"), sources) {
            complaints.push(format!("src/{}, {complaint}", source.path));
        }
    }
    complaints
}

/// True if `code` has the function `name` outside of any block, or the method `name` in an `impl`
/// of its type.
fn has_function(code: &str, name: &str) -> bool {
    let Some((owner, method)) = name.rsplit_once("::") else {
        let defined = format!("fn {name}");
        return code.lines().any(|line| {
            !line.starts_with(char::is_whitespace) && !places(line, &defined).is_empty()
        });
    };
    let defined = format!("fn {method}");
    places(code, "impl").into_iter().any(|at| {
        let Some((head, _)) = code[at..].split_once('{') else { return false };
        let body = &code[at + head.len()..];
        let body = &body[..block_length(body)];
        let implementor = head.rsplit(" for ").next().unwrap_or(head);
        !places(implementor, owner).is_empty() && !places(body, &defined).is_empty()
    })
}

/// Counts the complaints of `check` about `text` at `path`.
#[cfg(test)]
fn count(check: fn(&Source) -> Vec<String>, path: &str, text: &str) -> usize {
    check(&Source::new(path, text)).len()
}

#[test]
fn rules_are_known_and_tested() {
    let manual = "## A\n### acks\ntext\n### lag\n";
    for (text, complaints) in [
        ("fn rule_acks_one() {} fn rule_lag_two() {} // rule `lag`", 0),
        ("fn rule_acks_one() {}", 1),
        ("fn rule_acks_one() {} fn rule_lag_two() {} fn rule_9_three() {}", 1),
        ("fn rule_acks_one() {} fn rule_lag_two() {}\n/// Rule `lags`: it does", 1),
    ] {
        assert_eq!(rules(manual, &[Source::new("net/x.rs", text)]).len(), complaints, "{text}");
    }
}

#[test]
fn functions_that_do_not_exist_are_found() {
    let text = "async fn run() {}\nimpl<T> Log<T> {\n    pub fn read(&self) {}\n}\n\
                impl Handler for Fetch {\n    fn handle() {}\n}\n// fn gone() {}";
    let sources = [Source::new("log/x.rs", text)];
    for (guide, complaints) in [
        ("`log/x.rs::run`, `log/x.rs::Log::read` and `log/x.rs::Fetch::handle`", 0),
        ("`log/x.rs` and `log::x`", 0),
        ("`log/x.rs::runs`", 1),
        ("`log/x.rs::gone`", 1),
        ("`log/x.rs::read`", 1),
        ("`log/x.rs::Log::handle`", 1),
        ("`log/x.rs::Handler::handle`", 1),
        ("`log/y.rs::run`\n| `x.rs::run` |", 2),
    ] {
        assert_eq!(named_functions(guide, &sources).len(), complaints, "{guide}");
    }
}

#[test]
fn functions_that_a_head_names_are_looked_for() {
    for (text, complaints) in [
        ("//! See `log/x.rs::run`.\nfn run() {}", 0),
        ("//! A log.\n//! See `log/x.rs::gone`.\nfn run() {}", 1),
        ("//! A log.\nfn run() {}\n// `log/x.rs::gone`", 0),
    ] {
        let sources = [Source::new("log/x.rs", text)];
        assert_eq!(named_functions_in_heads(&sources).len(), complaints, "{text}");
    }
}

#[test]
fn crate_depends_only_on_lower_layers() {
    for (name, manifest, complaints) in [
        ("net", "name = \"ottla-net\"\nottla-types.workspace = true\nbytes.workspace = true", 0),
        ("log", "ottla-topic-config.workspace = true", 0),
        ("net", "ottla-log.workspace = true\nottla-broker = { workspace = true }", 2),
        ("protocol", "ottla-record.workspace = true", 1),
        ("net", "ottla-cellar.workspace = true", 1),
        ("cellar", "", 1),
    ] {
        assert_eq!(layers(name, manifest).len(), complaints, "{name}: {manifest}");
    }
}

#[test]
fn pure_modules_stay_pure() {
    for (text, complaints) in [
        ("async fn a() {}", 1),
        ("fn a() { b.await }", 1),
        ("use tokio::time::sleep;", 1),
        ("use std::fs::File;", 1),
        ("use std::io::Write;", 0),
        ("std::io::stdin()", 1),
        ("use std::net::IpAddr;", 0),
        ("use std::net::TcpStream;", 1),
        ("use std::time::Instant;", 1),
        ("struct InstantCoffee;", 0),
        ("rand::random()", 1),
        ("fn operand() {}", 0),
        ("// async", 0),
        ("#[cfg(test)]\nmod tests { async fn a() {} }", 0),
        ("struct A { b: HashMap<u8, u8> } fn c(a: &A) { a.b.get(&1); }", 0),
        ("struct A { b: HashMap<u8, u8> } fn c(a: &A) { a.b.iter(); }", 1),
        ("fn a() { let b = HashMap::new(); for c in &b {} }", 1),
        ("fn a(b: &std::collections::HashSet<u8>) { for c in b {} }", 1),
        ("struct A { b: HashMap<u8, u8> } fn c(&self) { for d in &self.b {} }", 1),
        ("struct A { b: HashMap<u8, u8> } fn c(a: &A) { a.b\n    .values() }", 1),
    ] {
        assert_eq!(count(purity, "metadata/x.rs", text), complaints, "{text}");
    }
    assert_eq!(count(purity, "net/x.rs", "async fn a() {}"), 0);
    assert_eq!(count(purity, "controller/machine/x.rs", "async fn a() {}"), 1);
}

#[test]
fn threads_and_clocks_stay_in_the_seams() {
    for (path, text, complaints) in [
        ("net/x.rs", "std::thread::spawn(f)", 1),
        ("net/x.rs", "tokio::task::spawn_blocking(f)", 1),
        ("net/x.rs", "tokio::time::Instant::now()", 1),
        ("net/x.rs", "SystemTime::now()", 1),
        ("net/x.rs", "RandomState::new()", 1),
        ("net/x.rs", "tokio::time::sleep(d)", 0),
        ("types/clock.rs", "SystemTime::now()", 0),
        ("net/x.rs", "#[cfg(test)]\nmod tests { fn a() { Instant::now(); } }", 0),
    ] {
        assert_eq!(count(seams, path, text), complaints, "{path}: {text}");
    }
}

#[test]
fn tools_print_only_through_their_filter() {
    assert_eq!(
        count(output, "cli/x.rs", "fn a() { io::stdout().write(b); io::stdout().is_terminal() }"),
        1
    );
    assert_eq!(count(output, "cli/output.rs", "fn a() { io::stdout() }"), 0);
}

#[test]
fn long_files_are_noticed() {
    let long = "fn a() {}\n".repeat(MAX_LINES + 1);
    assert_eq!(count(size, "net/x.rs", &long), 1);
    assert_eq!(count(size, "net/x.rs", &long[10..]), 0);
    assert_eq!(count(size, "net/x.rs", &format!("fn a() {{}}\n#[cfg(test)]\n{long}")), 0);
    assert_eq!(count(size, "net/tests.rs", &long), 0);
}

#[test]
fn empty_names_are_noticed() {
    for (path, complaints) in
        [("net/utils.rs", 1), ("net/helpers/mod.rs", 1), ("common.rs", 1), ("net/transport.rs", 0)]
    {
        assert_eq!(count(name, path, ""), complaints, "{path}");
    }
}

#[test]
fn modules_and_handlers_open_with_a_header() {
    for (path, text, complaints) in [
        ("net/mod.rs", "mod x;", 1),
        ("net/mod.rs", "//! Layout.\nmod x;", 0),
        ("handlers/records/produce.rs", "fn a() {}", 1),
        ("handlers/records/produce.rs", "//! Produce 3-13.\nfn a() {}", 0),
        ("net/x.rs", "fn a() {}", 0),
    ] {
        assert_eq!(count(header, path, text), complaints, "{path}: {text}");
    }
}

#[test]
fn nothing_happens_in_random_order() {
    for (path, text, complaints) in [
        ("net/x.rs", "tokio::select! { biased; a = b => {} }", 0),
        ("net/x.rs", "tokio::select! {\n    biased;\n    a = b => {} }", 0),
        ("net/x.rs", "tokio::select! { a = b => {} }", 1),
        ("cli/x.rs", "tokio::select! { a = b => {} }", 0),
        ("net/x.rs", "use tokio::sync::{Notify, watch};", 1),
        ("net/x.rs", "use tokio::sync::watch;", 1),
        ("net/x.rs", "use tokio::sync::{Notify, mpsc};", 0),
        ("net/x.rs", "use crate::types::watch;", 0),
    ] {
        assert_eq!(count(order, path, text), complaints, "{path}: {text}");
    }
}
