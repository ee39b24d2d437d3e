//! The rules for one pair of subschemas.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::finding::{At, Fault, Finding};
use super::verdicts::{Pair, Verdicts};
use super::{array, combined, limits, object};
use crate::json::shape::{Rule, Shape, ShapeId, Shapes};
use crate::json::text::excerpt;

/// What is wrong with a pair, and on which inner pairs it relies.
pub(super) fn judge<'s>(verdicts: &mut Verdicts<'s>, pair: Pair) -> Vec<Finding<'s>> {
    let mut judge = Judge { pair, verdicts, findings: Vec::new() };
    judge.compare();
    judge.findings
}

pub(super) struct Judge<'v, 's> {
    pair: Pair,
    verdicts: &'v mut Verdicts<'s>,
    findings: Vec<Finding<'s>>,
}

impl<'s> Judge<'_, 's> {
    fn compare(&mut self) {
        let (old, new) = self.verdicts.shapes(self.pair);
        if combined::is_alternative(self, old, new) {
            return;
        }
        match (&old.rule, &new.rule) {
            (Rule::Nothing, _) | (_, Rule::Anything) => {}
            (Rule::Null, Rule::Null)
            | (Rule::Boolean, Rule::Boolean)
            | (Rule::Conditional(_), Rule::Conditional(_)) => {}
            (Rule::Number { .. }, Rule::Number { .. }) | (Rule::Text { .. }, Rule::Text { .. }) => {
                limits::compare(self, old, new);
            }
            (Rule::Object(one), Rule::Object(other)) => {
                object::compare(self, one, other);
                limits::compare(self, old, new);
            }
            (Rule::Array(one), Rule::Array(other)) => {
                array::compare(self, one, other);
                limits::compare(self, old, new);
            }
            (Rule::Listed { values: old, .. }, Rule::Listed { values: new, keyword }) => {
                self.compare_values(keyword, old, new);
            }
            (Rule::Combined(old), Rule::Combined(new)) => combined::compare(self, old, new),
            (Rule::Not(old), Rule::Not(new)) => self.compare_exclusions(*old, *new),
            _ if old.is_connect_bytes && new.is_connect_bytes => {}
            _ => {
                let words = "`{place}` is {new} in {reader}, and {old} in {writer}";
                let (old_side, new_side) = self.sides();
                let (new_type, old_type) = (new_side.describe(new), old_side.describe(old));
                self.fault("TYPE_CHANGED", At::Here, words, new_type, old_type);
                combined::hint(self, old, new);
            }
        }
    }

    fn compare_values(
        &mut self,
        keyword: &'static str,
        old: &'s BTreeSet<String>,
        new: &'s BTreeSet<String>,
    ) {
        let mut missing = old.difference(new).peekable();
        if missing.peek().is_none() {
            return;
        }
        let kind = if new.is_subset(old) { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
        let some: Vec<String> = missing.by_ref().take(5).map(|value| excerpt(value, 30)).collect();
        let more = if missing.next().is_some() { ", and more" } else { "" };
        let words = "`{place}` in {reader} lacks what {writer} allows: {old}";
        self.fault(kind, At::Keyword(keyword), words, "", some.join(", ") + more);
    }

    /// What is excluded now must have been excluded before.
    fn compare_exclusions(&mut self, old: ShapeId, new: ShapeId) {
        let excluded = Pair { old: new, new: old, swapped: !self.pair.swapped };
        if !self.verdicts.is_compatible(excluded) {
            let words = "`{place}` excludes more in {reader} than in {writer}";
            self.fault("NOT_TYPE_EXTENDED", At::Keyword("not"), words, "", "");
        }
    }

    pub fn fault(
        &mut self,
        kind: &'static str,
        at: At<'s>,
        words: &'static str,
        new: impl Into<Cow<'s, str>>,
        old: impl Into<Cow<'s, str>>,
    ) {
        let (new, old) = (new.into(), old.into());
        self.findings.push(Finding::Fault(Fault { kind, at, words, new, old }));
    }

    /// The pair is compatible only if this inner one is.
    pub fn demand(&mut self, old: ShapeId, new: ShapeId, at: At<'s>) {
        let pair = Pair { old, new, swapped: self.pair.swapped };
        self.findings.push(Finding::Inner { pair, at, counts: true });
    }

    /// The inner pair may explain a fault.
    pub fn hint(&mut self, old: ShapeId, new: ShapeId, at: At<'s>) {
        let pair = Pair { old, new, swapped: self.pair.swapped };
        self.findings.push(Finding::Inner { pair, at, counts: false });
    }

    pub fn is_compatible(&mut self, old: ShapeId, new: ShapeId) -> bool {
        self.verdicts.is_compatible(Pair { old, new, swapped: self.pair.swapped })
    }

    /// The ids of the pair itself.
    pub fn ids(&self) -> (ShapeId, ShapeId) {
        (self.pair.old, self.pair.new)
    }

    pub fn old_shape(&self, id: ShapeId) -> &'s Shape {
        self.sides().0.followed(id)
    }

    pub fn new_shape(&self, id: ShapeId) -> &'s Shape {
        self.sides().1.followed(id)
    }

    /// Whether the new subschema itself has a default; that of a reference's target does not count.
    pub fn has_default(&self, id: ShapeId) -> bool {
        self.sides().1.get(id).has_default
    }

    pub fn describe_new(&self, id: ShapeId) -> Cow<'static, str> {
        self.sides().1.describe(self.new_shape(id))
    }

    /// The schemas in which the old and the new subschema stand.
    pub fn sides(&self) -> (&'s Shapes, &'s Shapes) {
        self.verdicts.sides(self.pair)
    }

    pub fn affords(&mut self, questions: usize) -> bool {
        self.verdicts.affords(questions)
    }
}
