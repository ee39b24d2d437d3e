//! The rules for arrays. The first items of a tuple have a schema each, like the properties of an
//! object.

use super::finding::At;
use super::judge::Judge;
use super::rest::{self, Keyword, Rest};
use crate::json::shape::{Array, Rule, ShapeId};

const ADDITIONAL: Keyword =
    Keyword("additionalItems", "ADDITIONAL_ITEMS_REMOVED", "ADDITIONAL_ITEMS_NARROWED");
const UNEVALUATED: Keyword =
    Keyword("unevaluatedItems", "UNEVALUATED_ITEMS_REMOVED", "UNEVALUATED_ITEMS_NARROWED");

pub(super) fn compare<'s>(judge: &mut Judge<'_, 's>, old: &'s Array, new: &'s Array) {
    compare_every(judge, old.every, new.every);
    for (place, (old, new)) in old.first.iter().zip(&new.first).enumerate() {
        judge.demand(*old, *new, At::Numbered("items", place));
    }
    for (place, subschema) in old.first.iter().enumerate().skip(new.first.len()) {
        remove(judge, *subschema, new, At::Numbered("items", place));
    }
    for (place, subschema) in new.first.iter().enumerate().skip(old.first.len()) {
        add(judge, *subschema, old, At::Numbered("items", place));
    }
    rest::compare(judge, &ADDITIONAL, old.additional, new.additional);
    rest::compare(judge, &UNEVALUATED, old.unevaluated, new.unevaluated);
    if new.unique && !old.unique {
        let words = "`{place}` is true in {reader}, and not in {writer}";
        judge.fault("UNIQUE_ITEMS_ADDED", At::Keyword("uniqueItems"), words, "", "");
    }
}

fn compare_every(judge: &mut Judge<'_, '_>, old: Option<ShapeId>, new: Option<ShapeId>) {
    let at = At::Keyword("items");
    match (old, new) {
        (Some(old), Some(new)) => judge.demand(old, new, at),
        (None, Some(new)) if !matches!(judge.new_shape(new).rule, Rule::Anything) => {
            let words = "`{place}` is {new} in {reader}, and of any type in {writer}";
            judge.fault("SCHEMA_ADDED", at, words, judge.describe_new(new), "");
        }
        _ => {}
    }
}

fn add<'s>(judge: &mut Judge<'_, 's>, subschema: ShapeId, old: &Array, at: At<'s>) {
    match Rest::of_both(judge.sides().0, old.additional, old.unevaluated) {
        Rest::Open if !matches!(judge.new_shape(subschema).rule, Rule::Anything) => {
            let words = "`{place}` is {new} in {reader}, and of any type in {writer}";
            let kind = "ITEM_ADDED_TO_OPEN_CONTENT_MODEL";
            judge.fault(kind, at, words, judge.describe_new(subschema), "");
        }
        Rest::Fitting(covering) if !judge.is_compatible(covering, subschema) => {
            let kind = "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
            let words = "`{place}` is new in {reader}; {writer} does not name it, but allows \
                         other values there";
            judge.fault(kind, at, words, "", "");
            judge.hint(covering, subschema, at);
        }
        _ => {}
    }
}

fn remove<'s>(judge: &mut Judge<'_, 's>, subschema: ShapeId, new: &Array, at: At<'s>) {
    match Rest::of_both(judge.sides().1, new.additional, new.unevaluated) {
        Rest::Closed if !matches!(judge.old_shape(subschema).rule, Rule::Nothing) => {
            let kind = "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL";
            let words =
                "`{place}` is in {writer}, but not in {reader}, which forbids further items";
            judge.fault(kind, at, words, "", "");
        }
        Rest::Fitting(covering) if !judge.is_compatible(subschema, covering) => {
            let kind = "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
            let words = "`{place}` is in {writer}, but not in {reader}, which allows only other \
                         values there";
            judge.fault(kind, at, words, "", "");
            judge.hint(subschema, covering, at);
        }
        _ => {}
    }
}
