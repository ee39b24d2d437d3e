//! The findings of the rules on a pair of subschemas.

use std::borrow::Cow;

use super::verdicts::Pair;
use crate::json::text::excerpt;
use crate::{Difference, Roles};

/// How much of a value stands in a sentence.
const MOST_CHARACTERS: usize = 200;

pub(super) enum Finding<'s> {
    /// The pair is incompatible.
    Fault(Fault<'s>),
    /// A pair within this one.
    Inner {
        pair: Pair,
        at: At<'s>,
        /// Whether this pair is incompatible if the inner one is. Otherwise the inner one only
        /// explains a fault.
        counts: bool,
    },
}

pub(super) struct Fault<'s> {
    /// The kind's name in Confluent's registry.
    pub kind: &'static str,
    pub at: At<'s>,
    /// A sentence with `{place}`, `{reader}`, `{writer}`, `{new}` and `{old}`.
    pub words: &'static str,
    pub new: Cow<'s, str>,
    pub old: Cow<'s, str>,
}

/// A place, as seen from the subschema around it.
#[derive(Debug, Clone, Copy)]
pub(super) enum At<'s> {
    Here,
    Keyword(&'static str),
    Named(&'static str, &'s str),
    Numbered(&'static str, usize),
}

impl At<'_> {
    pub fn below(self, place: &str) -> String {
        match self {
            Self::Here => place.to_owned(),
            Self::Keyword(keyword) => format!("{place}/{keyword}"),
            Self::Named(keyword, name) => {
                format!("{place}/{keyword}/{}", name.replace('~', "~0").replace('/', "~1"))
            }
            Self::Numbered(keyword, number) => format!("{place}/{keyword}/{number}"),
        }
    }
}

impl Fault<'_> {
    pub fn to_difference(&self, above: &str, roles: Roles<'_>) -> Difference {
        let place = self.at.below(above);
        let (new, old) = (excerpt(&self.new, MOST_CHARACTERS), excerpt(&self.old, MOST_CHARACTERS));
        let mut message = String::new();
        for part in self.words.split_inclusive(['{', '}']) {
            message.push_str(match part {
                "place}" => &place,
                "reader}" => roles.reader,
                "writer}" => roles.writer,
                "new}" => &new,
                "old}" => &old,
                words => words.trim_end_matches('{'),
            });
        }
        Difference { kind: self.kind, place, message }
    }
}
