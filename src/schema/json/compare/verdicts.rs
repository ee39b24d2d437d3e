//! Which pairs of subschemas are compatible.
//!
//! A type may contain itself, so whether a pair is compatible can depend on the same pair. All
//! pairs count as compatible until a rule says otherwise. When a pair turns out to be incompatible,
//! the pairs that relied on it are judged again. That ends, because no pair ever becomes compatible
//! again.

use std::collections::{BTreeMap, VecDeque};

use super::finding::Finding;
use super::judge::judge;
use crate::json::shape::{Rule, Shape, ShapeId, Shapes};

/// What was written with the old subschema shall be read with the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pair {
    pub old: ShapeId,
    pub new: ShapeId,
    /// Within `not` the reader's subschema is the old one.
    pub swapped: bool,
}

/// More work than a comparison may cost.
#[derive(Debug)]
pub(super) struct TooLarge;

const MOST_PAIRS: usize = 300_000;
const MOST_QUESTIONS: usize = 2_000_000;

pub(super) struct Verdicts<'s> {
    writer: &'s Shapes,
    reader: &'s Shapes,
    numbers: BTreeMap<Pair, usize>,
    entries: Vec<Entry>,
    /// The pairs to judge, by their numbers.
    waiting: VecDeque<usize>,
    /// The pair that is being judged.
    current: usize,
    questions: usize,
}

struct Entry {
    pair: Pair,
    is_compatible: bool,
    is_waiting: bool,
    /// The pairs whose verdict relied on this one.
    relying: Vec<usize>,
}

impl<'s> Verdicts<'s> {
    pub fn new(writer: &'s Shapes, reader: &'s Shapes) -> Self {
        let (numbers, entries, waiting) = (BTreeMap::new(), Vec::new(), VecDeque::new());
        Self { writer, reader, numbers, entries, waiting, current: 0, questions: 0 }
    }

    /// Both shapes of a pair, with references followed.
    pub fn shapes(&self, pair: Pair) -> (&'s Shape, &'s Shape) {
        let (old, new) = self.sides(pair);
        (old.followed(pair.old), new.followed(pair.new))
    }

    /// The schema of the pair's old subschema, and that of its new one.
    pub fn sides(&self, pair: Pair) -> (&'s Shapes, &'s Shapes) {
        if pair.swapped { (self.reader, self.writer) } else { (self.writer, self.reader) }
    }

    /// Judges the pair, and all on which its verdict relies.
    pub fn settle(&mut self, root: Pair) -> Result<bool, TooLarge> {
        let root = self.number(root);
        while let Some(current) = self.waiting.pop_front() {
            self.current = current;
            self.entries[current].is_waiting = false;
            let holds = self.holds(self.entries[current].pair);
            if self.is_exhausted() {
                return Err(TooLarge);
            }
            if !holds && self.entries[current].is_compatible {
                self.entries[current].is_compatible = false;
                for relying in std::mem::take(&mut self.entries[current].relying) {
                    self.judge_again(relying);
                }
            }
        }
        Ok(self.entries[root].is_compatible)
    }

    /// Whether the pair is compatible, as far as is known.
    pub fn is_compatible(&mut self, pair: Pair) -> bool {
        self.questions = self.questions.saturating_add(1);
        if !has_inner_pairs(self.shapes(pair)) {
            return self.holds(pair);
        }
        let number = self.number(pair);
        if self.entries[number].is_compatible {
            self.entries[number].relying.push(self.current);
        }
        self.entries[number].is_compatible
    }

    /// Whether the comparison has cost too much. What the rules say is then worth nothing.
    pub fn is_exhausted(&self) -> bool {
        self.questions > MOST_QUESTIONS || self.entries.len() > MOST_PAIRS
    }

    /// Whether so many more questions may be asked. If not, the comparison is over.
    pub fn affords(&mut self, questions: usize) -> bool {
        if questions > MOST_QUESTIONS {
            self.questions = usize::MAX;
        }
        !self.is_exhausted()
    }

    /// References to the same subschemas make the same pair.
    fn number(&mut self, pair: Pair) -> usize {
        let (old, new) = self.sides(pair);
        let pair = Pair { old: old.end_of(pair.old), new: new.end_of(pair.new), ..pair };
        if let Some(number) = self.numbers.get(&pair) {
            return *number;
        }
        let number = self.entries.len();
        self.numbers.insert(pair, number);
        let relying = Vec::new();
        self.entries.push(Entry { pair, is_compatible: true, is_waiting: true, relying });
        self.waiting.push_back(number);
        number
    }

    fn judge_again(&mut self, number: usize) {
        let entry = &mut self.entries[number];
        if entry.is_compatible && !entry.is_waiting {
            entry.is_waiting = true;
            self.waiting.push_back(number);
        }
    }

    /// Looks at the cheap pairs first: they often make it needless to judge the others.
    fn holds(&mut self, pair: Pair) -> bool {
        let mut inner = Vec::new();
        for finding in judge(self, pair) {
            match finding {
                Finding::Fault(_) => return false,
                Finding::Inner { pair, counts: true, .. } => inner.push(pair),
                Finding::Inner { .. } => {}
            }
        }
        let (costly, cheap): (Vec<_>, Vec<_>) =
            inner.into_iter().partition(|pair| has_inner_pairs(self.shapes(*pair)));
        cheap.into_iter().chain(costly).all(|pair| self.is_compatible(pair))
    }
}

/// Whether the verdict on two shapes can rely on others.
fn has_inner_pairs((old, new): (&Shape, &Shape)) -> bool {
    matches!(
        (&old.rule, &new.rule),
        (Rule::Combined(_), _)
            | (_, Rule::Combined(_))
            | (Rule::Object(_), Rule::Object(_))
            | (Rule::Array(_), Rule::Array(_))
            | (Rule::Not(_), Rule::Not(_))
    )
}
