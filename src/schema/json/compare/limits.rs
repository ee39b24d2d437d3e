//! The rules for texts and numbers, and for everything that a number limits.

use std::cmp::Ordering;

use serde_json::Number;

use super::finding::At;
use super::judge::Judge;
use crate::json::shape::{Rule, Shape};

/// A keyword that limits a value, with the kinds for "it is new" and "it is stricter".
struct Limit {
    keyword: &'static str,
    /// The order of the new limit and the old one that makes the new one stricter.
    stricter: Ordering,
    added: &'static str,
    changed: &'static str,
}

const fn most(keyword: &'static str, added: &'static str, changed: &'static str) -> Limit {
    Limit { keyword, stricter: Ordering::Less, added, changed }
}

const fn least(keyword: &'static str, added: &'static str, changed: &'static str) -> Limit {
    Limit { keyword, stricter: Ordering::Greater, added, changed }
}

const LIMITS: [Limit; 12] = [
    most("maxLength", "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    least("minLength", "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
    most("maximum", "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    least("minimum", "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    most("exclusiveMaximum", "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    least("exclusiveMinimum", "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
    most("maxProperties", "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
    least("minProperties", "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
    most("maxItems", "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    least("minItems", "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    most("maxContains", "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"),
    least("minContains", "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"),
];

const NEW: &str = "`{place}` is {new} in {reader}, and missing in {writer}";
const CHANGED: &str = "`{place}` is {new} in {reader}, and {old} in {writer}";

/// Compares two shapes of the same type.
pub(super) fn compare<'s>(judge: &mut Judge<'_, 's>, old: &'s Shape, new: &'s Shape) {
    for Limit { keyword, stricter, added, changed } in LIMITS {
        let at = At::Keyword(keyword);
        match (old.limits.get(keyword), new.limits.get(keyword)) {
            (None, Some(now)) => judge.fault(added, at, NEW, now.to_string(), ""),
            (Some(before), Some(now)) if order(now, before) == stricter => {
                judge.fault(changed, at, CHANGED, now.to_string(), before.to_string());
            }
            _ => {}
        }
    }
    match (&old.rule, &new.rule) {
        (Rule::Text { pattern: old }, Rule::Text { pattern: Some(new) })
            if old.as_ref() != Some(new) =>
        {
            let at = At::Keyword("pattern");
            match old {
                None => judge.fault("PATTERN_ADDED", at, NEW, new, ""),
                Some(old) => judge.fault("PATTERN_CHANGED", at, CHANGED, new, old),
            }
        }
        (
            Rule::Number { integer: old_integer, multiple_of: old },
            Rule::Number { integer: new_integer, multiple_of: new },
        ) => {
            compare_multiples(judge, old.as_ref(), new.as_ref());
            if *new_integer && !old_integer {
                let words = "`{place}` is an integer in {reader}, and any number in {writer}";
                judge.fault("TYPE_NARROWED", At::Here, words, "", "");
            }
        }
        _ => {}
    }
}

fn compare_multiples(judge: &mut Judge<'_, '_>, old: Option<&Number>, new: Option<&Number>) {
    let at = At::Keyword("multipleOf");
    match (old, new) {
        (None, Some(new)) => judge.fault("MULTIPLE_OF_ADDED", at, NEW, new.to_string(), ""),
        (Some(old), Some(new)) if !is_multiple(old, new) => {
            let kind =
                if is_multiple(new, old) { "MULTIPLE_OF_EXPANDED" } else { "MULTIPLE_OF_CHANGED" };
            judge.fault(kind, at, CHANGED, new.to_string(), old.to_string());
        }
        _ => {}
    }
}

fn order(one: &Number, other: &Number) -> Ordering {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => one.cmp(&other),
        _ => one.as_f64().partial_cmp(&other.as_f64()).unwrap_or(Ordering::Equal),
    }
}

/// Whether a number is a multiple of another, with the digits as they are written: 0.3 is one of
/// 0.1.
fn is_multiple(number: &Number, of: &Number) -> bool {
    let (Some((number, number_scale)), Some((of, of_scale))) = (digits(number), digits(of)) else {
        return false;
    };
    let scale = number_scale.max(of_scale);
    let whole = |digits: i128, own: u32| digits.checked_mul(10_i128.checked_pow(scale - own)?);
    match (whole(number, number_scale), whole(of, of_scale)) {
        (Some(number), Some(of)) => number.checked_rem(of) == Some(0),
        _ => false,
    }
}

/// The number without its decimal point, and how many digits stand behind that.
fn digits(number: &Number) -> Option<(i128, u32)> {
    let text = number.to_string();
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((&text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = i64::try_from(fraction.len()).ok()? - exponent.parse::<i64>().ok()?;
    match u32::try_from(scale) {
        Ok(scale) => Some((digits, scale)),
        Err(_) => Some((digits.checked_mul(10_i128.checked_pow(u32::try_from(-scale).ok()?)?)?, 0)),
    }
}
