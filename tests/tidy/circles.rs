//! Finds files that import each other in a circle: they can only be understood together.

use std::collections::{BTreeMap, BTreeSet};

use crate::source::Source;

/// Complains of each circle that is not listed in `natural`, and of each entry of that list that is in no circle. An entry is
/// a folder, or a file, that holds all files of a circle.
pub fn complaints(sources: &[Source], natural: &[(&str, &str)]) -> Vec<String> {
    let circles = circles(sources);
    let holds = |place: &str, circle: &BTreeSet<&str>| {
        let is_inside = |path: &&str| Source::new(path, "").is_in(place);
        circle.iter().all(is_inside)
    };
    let unknown = circles.iter().filter(|circle| !natural.iter().any(|it| holds(it.0, circle)));
    let unknown = unknown.map(|circle| {
        format!("{circle:?} import each other: move what they share into a file of its own")
    });
    let stale = natural.iter().filter(|it| !circles.iter().any(|circle| holds(it.0, circle)));
    unknown.chain(stale.map(|it| format!("src/{} has no circle: unlist it", it.0))).collect()
}

/// Returns the groups of files that import each other, directly or through others.
fn circles(sources: &[Source]) -> BTreeSet<BTreeSet<&str>> {
    let files: BTreeMap<String, &str> =
        sources.iter().map(|source| (module(&source.path), source.path.as_str())).collect();
    let imports: BTreeMap<&str, BTreeSet<&str>> = sources
        .iter()
        .map(|source| {
            let paths = paths(&module(&source.path), &source.shipped);
            let used = paths.into_iter().filter_map(|path| file(&files, &path));
            (source.path.as_str(), used.filter(|used| *used != source.path).collect())
        })
        .collect();
    let reached = |start| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![start]);
        while let Some(path) = next.pop() {
            next.extend(imports[path].iter().filter(|it| seen.insert(**it)));
        }
        (start, seen)
    };
    let reached: BTreeMap<&str, BTreeSet<&str>> = imports.keys().copied().map(reached).collect();
    let circle_of = |start: &&str| -> BTreeSet<&str> {
        reached[start].iter().copied().filter(|other| reached[other].contains(start)).collect()
    };
    reached.keys().map(circle_of).filter(|circle| !circle.is_empty()).collect()
}

/// `log/append/mod.rs` is `log::append`.
fn module(path: &str) -> String {
    let path = path.strip_suffix(".rs").unwrap_or(path);
    path.strip_suffix("/mod").or(path.strip_suffix("/lib")).unwrap_or(path).replace('/', "::")
}

/// Returns the file that defines `path`, which may end in an item of that file.
fn file<'a>(files: &BTreeMap<String, &'a str>, path: &str) -> Option<&'a str> {
    let mut module = path;
    loop {
        if let Some(file) = files.get(module) {
            return Some(file);
        }
        module = module.rsplit_once("::")?.0;
    }
}

/// Returns every path behind `crate::` or `super::` in the text of `module`, from the crate's name on. Each name of a group
/// stands by itself.
fn paths(module: &str, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (at, start) in text.match_indices("crate::") {
        spread(module.split("::").next().unwrap_or(module), &text[at + start.len()..], &mut found);
    }
    for (at, _) in text.match_indices("super::").filter(|(at, _)| !text[..*at].ends_with("::")) {
        let (mut parent, mut rest) = (module, &text[at..]);
        while let Some(after) = rest.strip_prefix("super::") {
            (parent, rest) = (parent.rsplit_once("::").map_or("", |it| it.0), after);
        }
        spread(parent, rest, &mut found);
    }
    found
}

/// Adds the paths that `text` begins with to `found`, each behind `before`. Returns the rest of
/// `text`.
fn spread<'a>(before: &str, text: &'a str, found: &mut Vec<String>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = spread(before, rest, found).trim_start();
            match rest.strip_prefix(',') {
                Some(next) if next.trim_start().starts_with('}') => rest = next.trim_start(),
                Some(next) => rest = next,
                None => return rest.strip_prefix('}').unwrap_or(rest),
            }
            if let Some(rest) = rest.strip_prefix('}') {
                return rest;
            }
        }
    }
    let end = text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    let path = if before.is_empty() { name.to_owned() } else { format!("{before}::{name}") };
    match rest.strip_prefix("::") {
        Some(rest) if !name.is_empty() => spread(&path, rest, found),
        _ => {
            found.push(path);
            rest
        }
    }
}

#[test]
fn groups_are_spread() {
    let text = "use crate::a::{b, c::{D, e::F}, self}; crate::g::h(); use crate::{i, j::K};";
    let expected = ["a::b", "a::c::D", "a::c::e::F", "a::self", "g::h", "i", "j::K"];
    assert_eq!(paths("x::y", text), expected.map(|path| format!("x::{path}")));
}

#[test]
fn super_paths_are_resolved_from_the_module() {
    let text = "use super::{b::B, C}; super::super::d::e();";
    assert_eq!(paths("room::a::x", text), ["room::a::b::B", "room::a::C", "room::d::e"]);
}

#[test]
fn circles_are_found() {
    let source = |path, text| Source::new(path, text);
    let sources = [
        source("a/lib.rs", "mod b; pub use b::B;"),
        source("a/b.rs", "use crate::{c::C, d};"),
        source("a/c.rs", "use super::b::B;"),
        source("a/d.rs", "#[cfg(test)]\nmod tests { use crate::b::B; }"),
        source("a/e.rs", "use crate::b::B;"),
    ];
    assert_eq!(circles(&sources), BTreeSet::from([BTreeSet::from(["a/b.rs", "a/c.rs"])]));
    for (natural, count) in [(&[][..], 1), (&[("a", "")], 0), (&[("a/b", "")], 2)] {
        assert_eq!(complaints(&sources, natural).len(), count, "{natural:?}");
    }
}
