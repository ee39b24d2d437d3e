//! The rules for objects.

use super::finding::At;
use super::judge::Judge;
use super::rest::{self, Keyword, Rest};
use crate::json::shape::{Object, Rule, ShapeId, Shapes};

const ADDITIONAL: Keyword = Keyword(
    "additionalProperties",
    "ADDITIONAL_PROPERTIES_REMOVED",
    "ADDITIONAL_PROPERTIES_NARROWED",
);
const UNEVALUATED: Keyword = Keyword(
    "unevaluatedProperties",
    "UNEVALUATED_PROPERTIES_REMOVED",
    "UNEVALUATED_PROPERTIES_NARROWED",
);

pub(super) fn compare<'s>(judge: &mut Judge<'_, 's>, old: &'s Object, new: &'s Object) {
    for (name, subschema) in &new.properties {
        match old.properties.get(name) {
            Some(before) => {
                compare_required(judge, name, old, new);
                judge.demand(*before, *subschema, At::Named("properties", name));
            }
            None => add(judge, name, old, new),
        }
    }
    for (name, subschema) in &old.properties {
        if !new.properties.contains_key(name) {
            remove(judge, name, *subschema, new);
        }
    }
    compare_dependencies(judge, old, new);
    rest::compare(judge, &ADDITIONAL, old.additional, new.additional);
    rest::compare(judge, &UNEVALUATED, old.unevaluated, new.unevaluated);
}

fn compare_required<'s>(judge: &mut Judge<'_, 's>, name: &'s str, old: &Object, new: &Object) {
    let is_new = new.required.contains(name) && !old.required.contains(name);
    if is_new && !judge.has_default(new.properties[name]) {
        let words =
            "`{place}` is required in {reader}, has no default, and may be missing in {writer}";
        judge.fault("REQUIRED_ATTRIBUTE_ADDED", At::Named("properties", name), words, "", "");
    }
}

/// Old records may already have the property, with whatever the old schema allowed there.
fn add<'s>(judge: &mut Judge<'_, 's>, name: &'s str, old: &'s Object, new: &'s Object) {
    let (at, subschema) = (At::Named("properties", name), new.properties[name]);
    let is_required = new.required.contains(name);
    let has_default = judge.has_default(subschema);
    match rest_for(judge.sides().0, old, name) {
        Rest::Open if matches!(judge.new_shape(subschema).rule, Rule::Anything) => return,
        Rest::Open => {
            let kind = match (is_required, has_default) {
                (true, false) => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                (true, true) => "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
                (false, _) => "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
            };
            let words = "`{place}` is {new} in {reader}; {writer} does not name it, but allows \
                         any value there because it has no `additionalProperties: false`";
            return judge.fault(kind, at, words, judge.describe_new(subschema), "");
        }
        Rest::Fitting(covering) if !judge.is_compatible(covering, subschema) => {
            let kind = "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
            let words = "`{place}` is new in {reader}; {writer} does not name it, but allows \
                         other values there";
            judge.fault(kind, at, words, "", "");
            judge.hint(covering, subschema, at);
        }
        Rest::Fitting(_) | Rest::Closed => {}
    }
    if is_required && !has_default {
        let kind = "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL";
        let words = "`{place}` is required in {reader}, has no default, and is missing in {writer}";
        judge.fault(kind, at, words, "", "");
    }
}

fn remove<'s>(judge: &mut Judge<'_, 's>, name: &'s str, subschema: ShapeId, new: &'s Object) {
    let at = At::Named("properties", name);
    match rest_for(judge.sides().1, new, name) {
        Rest::Open => {}
        Rest::Closed if matches!(judge.old_shape(subschema).rule, Rule::Nothing) => {}
        Rest::Closed => {
            let kind = "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL";
            let words = "`{place}` is in {writer}, but not in {reader}, which forbids what it \
                         does not name";
            judge.fault(kind, at, words, "", "");
        }
        Rest::Fitting(covering) if !judge.is_compatible(subschema, covering) => {
            let kind = "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL";
            let words = "`{place}` is in {writer}, but not in {reader}, which allows only other \
                         values there";
            judge.fault(kind, at, words, "", "");
            judge.hint(subschema, covering, at);
        }
        Rest::Fitting(_) => {}
    }
}

/// What the object's schema says about a property that it does not name. One with patterns counts
/// as closed where none of them matches.
fn rest_for(shapes: &Shapes, object: &Object, name: &str) -> Rest {
    let text = serde_json::Value::from(name);
    if let Some(pattern) = object.patterns.iter().find(|pattern| pattern.names.is_valid(&text)) {
        return Rest::Fitting(pattern.shape);
    }
    match Rest::of_both(shapes, object.additional, object.unevaluated) {
        Rest::Open if !object.patterns.is_empty() => Rest::Closed,
        rest => rest,
    }
}

fn compare_dependencies<'s>(judge: &mut Judge<'_, 's>, old: &'s Object, new: &'s Object) {
    for (name, needs) in &new.dependent_names {
        let (kind, words) = match old.dependent_names.get(name) {
            Some(before) if needs.is_subset(before) => continue,
            Some(before) if before.is_subset(needs) => (
                "DEPENDENCY_ARRAY_EXTENDED",
                "`{place}` demands more properties in {reader} than in {writer}",
            ),
            Some(_) => (
                "DEPENDENCY_ARRAY_CHANGED",
                "`{place}` demands other properties in {reader} than in {writer}",
            ),
            None => (
                "DEPENDENCY_ARRAY_ADDED",
                "`{place}` demands other properties in {reader}, and none in {writer}",
            ),
        };
        judge.fault(kind, At::Named("dependencies", name), words, "", "");
    }
    for (name, subschema) in &new.dependent_schemas {
        let at = At::Named("dependencies", name);
        match old.dependent_schemas.get(name) {
            Some(before) => judge.demand(*before, *subschema, at),
            None => {
                let words = "`{place}` has a schema in {reader}, and none in {writer}";
                judge.fault("DEPENDENCY_SCHEMA_ADDED", at, words, "", "");
            }
        }
    }
}
