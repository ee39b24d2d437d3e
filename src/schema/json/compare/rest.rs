//! The demands on properties or items that a schema does not name.

use super::finding::At;
use super::judge::Judge;
use crate::json::shape::{Rule, ShapeId, Shapes};

#[derive(Debug, Clone, Copy)]
pub(super) enum Rest {
    /// They may be there, with any value.
    Open,
    Closed,
    /// They may be there, with values that fit this subschema.
    Fitting(ShapeId),
}

impl Rest {
    pub fn of(shapes: &Shapes, subschema: Option<ShapeId>) -> Self {
        match subschema.map(|id| (id, &shapes.followed(id).rule)) {
            None | Some((_, Rule::Anything)) => Self::Open,
            Some((_, Rule::Nothing)) => Self::Closed,
            Some((id, _)) => Self::Fitting(id),
        }
    }

    /// What `additional…` and `unevaluated…` say together.
    pub fn of_both(
        shapes: &Shapes,
        additional: Option<ShapeId>,
        unevaluated: Option<ShapeId>,
    ) -> Self {
        match Self::of(shapes, additional) {
            Self::Open => Self::of(shapes, unevaluated),
            rest => rest,
        }
    }
}

/// The keyword for the rest, with the kinds for "all are forbidden now" and "some are forbidden
/// now".
pub(super) struct Keyword(pub &'static str, pub &'static str, pub &'static str);

pub(super) fn compare(
    judge: &mut Judge<'_, '_>,
    keyword: &Keyword,
    old: Option<ShapeId>,
    new: Option<ShapeId>,
) {
    let Keyword(name, removed, narrowed) = *keyword;
    let (old_side, new_side) = judge.sides();
    match (Rest::of(old_side, old), Rest::of(new_side, new)) {
        (Rest::Closed, _) | (_, Rest::Open) => {}
        (_, Rest::Closed) => {
            judge.fault(
                removed,
                At::Keyword(name),
                "`{place}` is false in {reader}, and not in {writer}",
                "",
                "",
            );
        }
        (Rest::Open, Rest::Fitting(_)) => {
            let words = "`{place}` allows only some values in {reader}, and any in {writer}";
            judge.fault(narrowed, At::Keyword(name), words, "", "");
        }
        (Rest::Fitting(old), Rest::Fitting(new)) => judge.demand(old, new, At::Keyword(name)),
    }
}
