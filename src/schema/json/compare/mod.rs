//! Whether what was written with one schema can be read with another.
//!
//! The rules, the names of their kinds, and the verdicts are those of Confluent's registry:
//!
//! - A schema that allows properties that it does not name is *open*; with `additionalProperties:
//!   false` it is *closed*; with a schema for them it is in between. A property may be added to a
//!   schema that was not open, and removed from one that is open now.
//! - Alternatives may be added to `anyOf` and `oneOf`, and removed from `allOf`. The others need a
//!   counterpart each.
//! - `format`, `propertyNames`, `if`, the schema in `contains`, and `required` names without a
//!   property of their own are not compared. So a change there can make old records invalid.
//! - It differs in two points, where the specification leaves no doubt: `{}` means the same as
//!   `true`, and `const` the same as an `enum` with one value.
//!
//! This file walks through the pairs of subschemas that are not compatible, and reports why.
//!
//! - [`verdicts`]: decides which pairs are compatible
//! - [`judge`]: the rules for one pair; [`finding`]: what they find
//! - [`limits`]: the rules for texts and numbers; [`object`], [`array`](mod@array): for those;
//!   [`rest`]: for properties and items that a schema does not name
//! - [`combined`]: the rules for `allOf`, `anyOf` and `oneOf`; [`matching`]: pairs their alternatives

mod array;
mod combined;
mod finding;
mod judge;
mod limits;
mod matching;
mod object;
mod rest;
mod verdicts;

use std::collections::BTreeSet;

use super::shape::Shapes;
use crate::{Difference, Roles};
use finding::Finding;
use verdicts::{Pair, Verdicts};

/// How many differences are told.
const MOST_DIFFERENCES: usize = 100;

/// How many pairs are looked at to find their places.
const MOST_PLACES: usize = 10_000;

/// Why `reader` cannot read what `writer` allows.
pub(super) fn differences(writer: &Shapes, reader: &Shapes, roles: Roles<'_>) -> Vec<Difference> {
    let root = Pair { old: Shapes::ROOT, new: Shapes::ROOT, swapped: false };
    let mut verdicts = Verdicts::new(writer, reader);
    match verdicts.settle(root) {
        Ok(true) => Vec::new(),
        Ok(false) => explain(&mut verdicts, root, roles),
        Err(_) => vec![too_large(roles)],
    }
}

enum Step {
    Enter(Pair, String),
    Leave(Pair),
}

/// Follows the incompatible pairs from the root. A pair that contains itself is not followed twice.
fn explain(verdicts: &mut Verdicts<'_>, root: Pair, roles: Roles<'_>) -> Vec<Difference> {
    let mut differences: Vec<Difference> = Vec::new();
    let mut above = BTreeSet::new();
    let mut steps = vec![Step::Enter(root, "#".to_owned())];
    for _ in 0..MOST_PLACES {
        let (pair, place) = match steps.pop() {
            Some(Step::Enter(pair, place)) if above.insert(pair) => (pair, place),
            Some(Step::Enter(..)) => continue,
            Some(Step::Leave(pair)) => {
                above.remove(&pair);
                continue;
            }
            None => break,
        };
        steps.push(Step::Leave(pair));
        let mut inner = Vec::new();
        let findings = judge::judge(verdicts, pair);
        if verdicts.is_exhausted() {
            break;
        }
        for finding in findings {
            match finding {
                Finding::Fault(fault) => differences.push(fault.to_difference(&place, roles)),
                // It may not have been judged yet: one fault was enough for the verdict.
                Finding::Inner { pair, at, .. } if matches!(verdicts.settle(pair), Ok(false)) => {
                    inner.push(Step::Enter(pair, at.below(&place)));
                }
                Finding::Inner { .. } => {}
            }
        }
        steps.extend(inner.into_iter().rev());
        if differences.len() >= MOST_DIFFERENCES {
            differences.truncate(MOST_DIFFERENCES);
            break;
        }
    }
    if differences.is_empty() { vec![too_large(roles)] } else { differences }
}

fn too_large(roles: Roles<'_>) -> Difference {
    Difference {
        kind: "COMPARISON_TOO_LARGE",
        place: "#".to_owned(),
        message: format!(
            "`#` is too large to compare in {} and {}: combine fewer schemas in `anyOf`, `oneOf` \
             and `allOf`, or nest them less deeply",
            roles.reader, roles.writer
        ),
    }
}
