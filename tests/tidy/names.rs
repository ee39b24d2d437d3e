//! Checks that things can be found: names use the field's words, and each `mod.rs` lists its files.

use crate::source::Source;
use crate::{FIXED_NAMES, PRIVATE_WORDS, TYPES_WITHOUT_SUBJECT};

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|name| !name.is_empty())
}

/// Splits a name in snake case or camel case into its words, in lower case.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for (before, c) in "_".chars().chain(name.chars()).zip(name.chars()) {
        if before.is_lowercase() && c.is_uppercase() {
            spaced.push('_');
        }
        spaced.push(c.to_ascii_lowercase());
    }
    spaced.split('_').map(str::to_owned).collect()
}

/// Finds names with a private word, the file's own name too, and types whose name lacks a subject.
pub fn private(source: &Source) -> Vec<String> {
    let mut complaints = Vec::new();
    for (number, line) in [source.path.as_str()].into_iter().chain(source.code.lines()).enumerate()
    {
        let at = || format!("{}:{}", source.path, number.max(1));
        let mut before = "";
        for name in identifiers(line).filter(|name| !FIXED_NAMES.contains(name)) {
            for word in words(name) {
                if let Some((_, instead)) = PRIVATE_WORDS.iter().find(|it| it.0 == word) {
                    complaints.push(format!("{}: '{name}': say {instead}", at()));
                }
            }
            let is_type = ["struct", "enum", "type", "trait"].contains(&before);
            if is_type && TYPES_WITHOUT_SUBJECT.contains(&name) {
                complaints.push(format!("{}: '{name}' of what? Name its subject", at()));
            }
            before = name;
        }
    }
    complaints
}

/// The header of a `mod.rs` names each file and folder beside it, in backticks. Tests need not be named, nor Kafka's messages:
/// their files have the names of the APIs.
pub fn unlisted_files(sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    let shipped: Vec<_> = sources.iter().filter(|it| !it.shipped.trim().is_empty()).collect();
    for source in sources {
        let Some(folder) = source
            .path
            .strip_suffix("mod.rs")
            .or(source.path.strip_suffix("lib.rs").filter(|it| !it.is_empty()))
        else {
            continue;
        };
        let header: Vec<&str> = source.raw.lines().map_while(|it| it.strip_prefix("//!")).collect();
        let header = header.concat();
        if folder == "protocol/messages/" {
            continue;
        }
        let listed: Vec<&str> =
            header.split('`').skip(1).step_by(2).flat_map(identifiers).collect();
        for other in &shipped {
            let Some(name) = other.path.strip_prefix(folder) else { continue };
            let name = name.strip_suffix("/mod.rs").or(name.strip_suffix(".rs")).unwrap_or(name);
            if !["mod", "lib"].contains(&name) && !name.contains('/') && !listed.contains(&name) {
                complaints
                    .push(format!("src/{}:1: the header does not list `{name}`", source.path));
            }
        }
    }
    complaints
}

#[test]
fn private_words_are_found_in_names_only() {
    for (path, text, count) in [
        ("x.rs", "let asked = 1; // asked", 1),
        ("x.rs", "fn in_office() {} struct WasTold; const ROAD_MS: u8 = 1;", 3),
        ("x.rs", "let masked = \"asked\"; let broad = 1;", 0),
        ("x.rs", "struct Place; enum ConnectionRefusal {} let a: Refusal;", 1),
        ("a/visitors.rs", "", 1),
    ] {
        assert_eq!(private(&Source::new(path, text)).len(), count, "{path}: {text}");
    }
}

#[test]
fn files_missing_from_a_header_are_found() {
    for (header, count) in [
        ("//! - `b`, [`c`]: both", 0),
        ("//! - `b`, and c\nmod c; // `c`", 1),
        ("//! The room.", 2),
    ] {
        let files = ["a/b.rs", "a/c/mod.rs", "a/b_tests.rs", "d.rs"];
        let mut sources = Vec::from(files.map(|path| Source::new(path, "fn f() {}")));
        sources.push(Source::new("a/mod.rs", header));
        assert_eq!(unlisted_files(&sources).len(), count, "{header}");
    }
}
