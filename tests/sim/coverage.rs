//! Sums the product's coverage marks (`ottla_types::reached!`) over seeds, and names those that none has reached.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

const MARK: &str = "ottla_types::reached!(";

/// For each mark in the source, the number of seeds that have reached it, and the first of them.
#[derive(Debug, Default)]
pub struct Coverage(BTreeMap<String, Option<(u64, u64)>>);

impl Coverage {
    /// Adds the marks that no seed has reached.
    pub fn with_all_of_source(self) -> Coverage {
        Coverage(marks_in_source().into_iter().map(|name| (name, None)).chain(self.0).collect())
    }

    pub fn add(&mut self, seed: u64, marks: &BTreeSet<&str>) {
        for name in marks {
            let (count, first) =
                self.0.entry((*name).to_owned()).or_default().get_or_insert((0, seed));
            (*count, *first) = (*count + 1, seed.min(*first));
        }
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} of {} coverage marks were reached",
            self.0.values().flatten().count(),
            self.0.len()
        )?;
        let mut marks: Vec<_> = self.0.iter().collect();
        marks.sort_by_key(|(_, reached)| std::cmp::Reverse(reached.map(|(count, _)| count)));
        marks.into_iter().try_for_each(|(name, reached)| match reached {
            Some((count, first)) => writeln!(f, "{count:>7}  {name} (seed {first})"),
            None => writeln!(f, "  never  {name}"),
        })
    }
}

fn marks_in_source() -> Vec<String> {
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../../src")];
    let mut names = Vec::new();
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == "rs") {
                let text = std::fs::read_to_string(&path).unwrap();
                let name = |rest: &str| rest.split('"').nth(1).unwrap().to_owned();
                names.extend(text.split(MARK).skip(1).map(name));
            }
        }
    }
    names
}

#[test]
fn each_coverage_mark_has_a_name_of_its_own() {
    let mut names = marks_in_source();
    assert!(!names.is_empty());
    names.sort();
    let twins: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
    assert!(twins.is_empty(), "{twins:?}");
}

#[test]
fn report_counts_seeds_and_ends_with_the_marks_that_none_has_reached() {
    let mut coverage = Coverage(["a", "b", "c"].map(|name| (name.to_owned(), None)).into());
    coverage.add(8, &["b", "c"].into());
    coverage.add(7, &["c"].into());
    let expected = "2 of 3 coverage marks were reached\n      2  c (seed 7)\n      1  b (seed 8)\n  never  a\n";
    assert_eq!(coverage.to_string(), expected);
}
