//! The memory that a schema's regular expressions need.
//!
//! A few characters can demand a lot of it: `[^a]{999}` becomes a thousand steps of a kilobyte
//! each. So the steps are counted before anything is compiled.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Invalid;

const MOST_STEPS: usize = 50_000;

/// Refuses schemas whose patterns need too much memory together.
pub(super) fn check<'s>(schemas: impl Iterator<Item = &'s Value>) -> Result<(), Invalid> {
    let mut patterns = BTreeSet::new();
    schemas.for_each(|schema| collect(schema, &mut patterns));
    let steps = patterns.into_iter().map(steps).fold(0, usize::saturating_add);
    if steps > MOST_STEPS {
        return Err(Invalid::new(
            "the patterns of the schema need too much memory: use fewer of them, or limit a text \
             with `maxLength` instead of a repetition like `{999}`",
        ));
    }
    Ok(())
}

fn collect<'s>(schema: &'s Value, patterns: &mut BTreeSet<&'s str>) {
    match schema {
        Value::Object(keywords) => {
            patterns.extend(keywords.get("pattern").and_then(Value::as_str));
            let by_pattern = keywords.get("patternProperties").and_then(Value::as_object);
            patterns.extend(by_pattern.into_iter().flat_map(|own| own.keys().map(String::as_str)));
            keywords.values().for_each(|inner| collect(inner, patterns));
        }
        Value::Array(schemas) => schemas.iter().for_each(|inner| collect(inner, patterns)),
        _ => {}
    }
}

/// A group's steps, and those of its last part, which a repetition multiplies.
#[derive(Default)]
struct Group {
    all: usize,
    last: usize,
}

impl Group {
    fn add(&mut self, steps: usize) {
        self.all = self.all.saturating_add(steps);
        self.last = steps;
    }
}

fn steps(pattern: &str) -> usize {
    let (mut outer, mut group) = (Vec::new(), Group::default());
    let mut rest = pattern.chars();
    while let Some(character) = rest.next() {
        match character {
            '\\' => group.add(rest.next().map_or(0, |_| 1)),
            '[' => group.add(class(&mut rest)),
            '(' => outer.push(std::mem::take(&mut group)),
            ')' => {
                let inner = std::mem::replace(&mut group, outer.pop().unwrap_or_default());
                group.add(inner.all);
            }
            '{' => {
                let bounds: String =
                    rest.by_ref().take_while(|character| *character != '}').collect();
                let most = bounds.split(',').filter_map(|bound| bound.trim().parse().ok()).max();
                let more = group.last.saturating_mul(most.unwrap_or(1_usize).saturating_sub(1));
                group.all = group.all.saturating_add(more);
                group.last = group.last.saturating_add(more);
            }
            _ => group.add(1),
        }
    }
    outer.into_iter().fold(group.all, |sum, group| sum.saturating_add(group.all))
}

/// A class like `[^a-z]`, whose ranges count too.
fn class(rest: &mut std::str::Chars<'_>) -> usize {
    let mut length = 1;
    while let Some(character) = rest.next().filter(|character| *character != ']') {
        length += 1;
        if character == '\\' {
            rest.next();
        }
    }
    length / 4 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_regex_repetitions_multiply_the_step_count() {
        for (pattern, expected) in [
            ("abc", 3),
            ("a{3}b{2,5}", 8),
            ("(ab{2}){10}", 30),
            (r"[a\]]\d{9}", 10),
            ("((a{1000}){1000}){1000}", 1_000_000_000),
            ("(((", 0),
            ("a{18446744073709551615}{9}", usize::MAX),
        ] {
            assert_eq!(steps(pattern), expected, "{pattern}");
        }
    }
}
