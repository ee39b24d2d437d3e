//! The rules for `allOf`, `anyOf` and `oneOf`, and for schemas with keywords of several types.

use super::finding::At;
use super::judge::Judge;
use super::matching;
use crate::json::shape::{Combined, How, Rule, Shape, ShapeId};

/// Whether a single schema has become one of several alternatives, or one of several that all had
/// to match is what remains.
pub(super) fn is_alternative(judge: &mut Judge<'_, '_>, old: &Shape, new: &Shape) -> bool {
    let (old_id, new_id) = judge.ids();
    match (&old.rule, &new.rule) {
        (Rule::Combined(_), Rule::Combined(_)) => false,
        (_, Rule::Combined(new)) if new.parts.len() == 1 || new.how != How::All => {
            new.parts.iter().any(|part| judge.is_compatible(old_id, *part))
        }
        (Rule::Combined(old), _) if old.parts.len() == 1 || old.how == How::All => {
            old.parts.iter().any(|part| judge.is_compatible(*part, new_id))
        }
        _ => false,
    }
}

/// A single schema and several: if only one of these has its type, the difference lies there.
pub(super) fn hint<'s>(judge: &mut Judge<'_, 's>, old: &'s Shape, new: &'s Shape) {
    let (old_id, new_id) = judge.ids();
    match (&old.rule, &new.rule) {
        (_, Rule::Combined(new)) => {
            let alike = |part: &ShapeId| is_same_type(old, judge.new_shape(*part));
            if let Some((place, part)) = only(&new.parts, alike) {
                judge.hint(old_id, part, at(new, place));
            }
        }
        (Rule::Combined(old), _) => {
            let alike = |part: &ShapeId| is_same_type(judge.old_shape(*part), new);
            if let Some((_, part)) = only(&old.parts, alike) {
                judge.hint(part, new_id, At::Here);
            }
        }
        _ => {}
    }
}

pub(super) fn compare<'s>(judge: &mut Judge<'_, 's>, old: &'s Combined, new: &'s Combined) {
    if !may_become(old, new) {
        let words = "`{place}` must match {new} in {reader}, and {old} in {writer}";
        return judge.fault("COMBINED_TYPE_CHANGED", At::Here, words, count(new), count(old));
    }
    let (before, now) = (old.parts.len(), new.parts.len());
    if before < now && new.how == How::All {
        let words = "`{place}` must match more schemas at once in {reader} than in {writer}";
        judge.fault("PRODUCT_TYPE_EXTENDED", At::Here, words, "", "");
    }
    if before > now && old.how != How::All {
        let words = "`{place}` has fewer alternatives in {reader} than in {writer}";
        judge.fault("SUM_TYPE_NARROWED", At::Here, words, "", "");
    }
    let partners = matching::largest(&compatible_parts(judge, old, new), now);
    if partners.iter().flatten().count() < before.min(now) {
        let words = "`{place}` combines schemas in {writer} that have no compatible counterpart \
                     in {reader}";
        judge.fault("COMBINED_TYPE_SUBSCHEMAS_CHANGED", At::Here, words, "", "");
        hint_at_counterparts(judge, old, new, &partners);
    }
}

/// For each old part the new ones that can read it.
fn compatible_parts(judge: &mut Judge<'_, '_>, old: &Combined, new: &Combined) -> Vec<Vec<usize>> {
    let mut compatible = Vec::new();
    for part in &old.parts {
        if !judge.affords(old.parts.len().saturating_mul(new.parts.len())) {
            break;
        }
        let numbered = new.parts.iter().enumerate();
        let fitting = numbered.filter(|(_, new)| judge.is_compatible(*part, **new));
        compatible.push(fitting.map(|(place, _)| place).collect());
    }
    compatible
}

/// Compares the old parts that have no partner with the free new ones of their type, to tell what
/// differs.
fn hint_at_counterparts<'s>(
    judge: &mut Judge<'_, 's>,
    old: &'s Combined,
    new: &'s Combined,
    partners: &[Option<usize>],
) {
    let mut free: Vec<usize> =
        (0..new.parts.len()).filter(|place| !partners.contains(&Some(*place))).collect();
    for (part, _) in old.parts.iter().zip(partners).filter(|(_, partner)| partner.is_none()) {
        let is_alike = |place: &usize| {
            is_same_type(judge.old_shape(*part), judge.new_shape(new.parts[*place]))
        };
        if let Some(found) = free.iter().position(is_alike) {
            let place = free.remove(found);
            judge.hint(*part, new.parts[place], at(new, place));
        }
    }
}

fn may_become(old: &Combined, new: &Combined) -> bool {
    let (one_before, one_now) = (old.parts.len() == 1, new.parts.len() == 1);
    old.how == new.how
        || new.how == How::Any
        || (one_before && (one_now || new.how == How::One))
        || (one_now && old.how == How::All)
}

fn count(combined: &Combined) -> String {
    let how = match combined.how {
        How::All => "all",
        How::Any => "any",
        How::One => "exactly one",
    };
    format!("{how} of {} schemas", combined.parts.len())
}

fn at(combined: &Combined, place: usize) -> At<'static> {
    combined.keyword.map_or(At::Here, |keyword| At::Numbered(keyword, place))
}

fn only(parts: &[ShapeId], is_wanted: impl Fn(&ShapeId) -> bool) -> Option<(usize, ShapeId)> {
    let mut wanted = parts.iter().enumerate().filter(|(_, part)| is_wanted(part));
    let (place, part) = wanted.next()?;
    wanted.next().is_none().then_some((place, *part))
}

fn is_same_type(one: &Shape, other: &Shape) -> bool {
    std::mem::discriminant(&one.rule) == std::mem::discriminant(&other.rule)
}
