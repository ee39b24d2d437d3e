//! Says why a schema cannot be read: walks through all pairs of types that fail, and writes a
//! sentence for each fault.

use std::collections::BTreeSet;

use super::rules::{Fault, Needs, Pair, Step, needs};
use super::verdict::Verdict;
use crate::avro::path::excerpt;
use crate::avro::types::{Kind, Types};
use crate::{Difference, Roles};

/// The most differences in a report.
const MAX_DIFFERENCES: usize = 100;
/// The text after which a report ends. Types that are nested by name can lie very deep.
const MAX_TEXT_BYTES: usize = 256 * 1024;
/// The last steps of a path that a sentence shows.
const MAX_STEPS_SHOWN: usize = 12;

/// The differences behind a verdict.
pub fn report(
    verdict: &Verdict,
    reader: &Types,
    writer: &Types,
    roles: Roles<'_>,
) -> Vec<Difference> {
    let mut report =
        Report { reader, writer, roles, visits: vec![], differences: vec![], text_bytes: 0 };
    let mut seen = BTreeSet::new();
    let mut open: Vec<(Pair, Option<(usize, Step)>)> =
        verdict.root().map(|pair| (pair, None)).into_iter().collect();
    while let Some((pair, origin)) = open.pop() {
        if report.is_full() {
            break;
        }
        // Only records can contain themselves, and what is wrong within one is told once.
        let is_record = matches!(reader.kind(pair.reader), Kind::Record(_));
        if is_record && !seen.insert(pair) {
            continue;
        }
        let visit = report.visits.len();
        report.visits.push(Visit { pair, origin });
        let parts = match needs(reader, writer, pair) {
            Needs::All(faults, parts) => {
                faults.iter().for_each(|fault| report.add_fault(visit, fault));
                parts
            }
            Needs::Any(parts) => {
                // A type that contains itself fails for another reason than that.
                if parts.is_empty() || !parts.iter().all(|(_, pair)| report.is_within(visit, *pair))
                {
                    report.add_missing_branch(visit);
                }
                parts
            }
        };
        let failing = parts.into_iter().rev().filter(|(_, pair)| verdict.fails(*pair));
        open.extend(failing.map(|(step, pair)| (pair, Some((visit, step)))));
    }
    report.differences
}

/// A pair that fails, and how the walk came to it.
struct Visit {
    pair: Pair,
    /// The visit before, and the step from there.
    origin: Option<(usize, Step)>,
}

struct Report<'a> {
    reader: &'a Types,
    writer: &'a Types,
    roles: Roles<'a>,
    visits: Vec<Visit>,
    differences: Vec<Difference>,
    text_bytes: usize,
}

impl Report<'_> {
    fn is_full(&self) -> bool {
        self.differences.len() >= MAX_DIFFERENCES || self.text_bytes >= MAX_TEXT_BYTES
    }

    fn add(&mut self, kind: &'static str, place: String, message: String) {
        if !self.is_full() {
            self.text_bytes += place.len() + message.len();
            self.differences.push(Difference { kind, place, message });
        }
    }

    fn add_missing_branch(&mut self, visit: usize) {
        let written = excerpt(self.writer.kind(self.visits[visit].pair.writer).label());
        let Roles { reader, writer } = self.roles;
        let message = format!(
            "{}{writer} can write {written}, which no branch of the union in {reader} can read",
            self.prefix(visit)
        );
        self.add("MISSING_UNION_BRANCH", self.pointer(visit, ""), message);
    }

    fn add_fault(&mut self, visit: usize, fault: &Fault) {
        let Roles { reader, writer } = self.roles;
        let Pair { reader: read, writer: written } = self.visits[visit].pair;
        let (read, written) = (self.reader.kind(read), self.writer.kind(written));
        let (name, written_name) = (excerpt(read.label()), excerpt(written.label()));
        let prefix = self.prefix(visit);
        let (kind, end, message) = match fault {
            Fault::Type => (
                "TYPE_MISMATCH",
                String::new(),
                format!("{prefix}{reader} expects {name}, but {writer} can write {written_name}"),
            ),
            Fault::Name => (
                "NAME_MISMATCH",
                "name".to_owned(),
                format!(
                    "{prefix}the type is called {name} in {reader}, but {written_name} in {writer}, \
                     which is none of its aliases"
                ),
            ),
            Fault::Size => (
                "FIXED_SIZE_MISMATCH",
                "size".to_owned(),
                format!(
                    "{prefix}{name} has the size {} in {reader}, but {} in {writer}",
                    size_bytes(read),
                    size_bytes(written)
                ),
            ),
            Fault::Symbols(symbols) => (
                "MISSING_ENUM_SYMBOLS",
                "symbols".to_owned(),
                format!(
                    "{prefix}{name} has no default in {reader} and lacks symbols of {writer}: {}",
                    symbol_names(written, symbols)
                ),
            ),
            Fault::NoDefault(index) => (
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                format!("fields/{index}"),
                format!(
                    "field `{}` has no default in {reader} and is missing in {writer}",
                    self.names(visit, Some(*index))
                ),
            ),
            Fault::Ambiguous(index) => (
                "NAME_MISMATCH",
                format!("fields/{index}"),
                format!(
                    "field `{}` of {reader} stands for several fields of {writer}, by its name and \
                     its aliases",
                    self.names(visit, Some(*index))
                ),
            ),
        };
        self.add(kind, self.pointer(visit, &end), message);
    }

    /// Begins a sentence about a visited pair.
    fn prefix(&self, visit: usize) -> String {
        let names = self.names(visit, None);
        if names.is_empty() { names } else { format!("field `{names}`: ") }
    }

    /// The way to a visited pair, the last step first.
    fn steps_back(&self, visit: usize) -> impl Iterator<Item = (&Visit, Step)> {
        let mut origin = self.visits[visit].origin;
        std::iter::from_fn(move || {
            let (before, step) = origin?;
            origin = self.visits[before].origin;
            Some((&self.visits[before], step))
        })
    }

    /// True if the walk is still within this pair.
    fn is_within(&self, visit: usize, pair: Pair) -> bool {
        self.steps_back(visit).any(|(before, _)| before.pair == pair)
    }

    /// The names of the fields on the way, as in `order.items[].price`, with one more field at the
    /// end.
    fn names(&self, visit: usize, field: Option<usize>) -> String {
        let end = field.map(|index| self.field_name(self.visits[visit].pair, index));
        let mut names: Vec<String> = self
            .steps_back(visit)
            .filter_map(|(before, step)| match step {
                Step::Field(index) => Some(self.field_name(before.pair, index)),
                Step::Items => Some("[]".to_owned()),
                Step::Values => Some("{}".to_owned()),
                Step::Branch(_) | Step::WrittenBranch(_) => None,
            })
            .take(MAX_STEPS_SHOWN)
            .collect();
        if names.len() == MAX_STEPS_SHOWN {
            names.push("…".to_owned());
        }
        names.reverse();
        names.extend(end);
        let text = names.concat();
        text.strip_prefix('.').map_or(text.clone(), str::to_owned)
    }

    fn field_name(&self, pair: Pair, index: usize) -> String {
        match self.reader.kind(pair.reader) {
            Kind::Record(record) => format!(".{}", record.fields[index].name),
            _ => String::new(),
        }
    }

    /// The place in the reader's schema as a JSON pointer, as the registry's clients know it.
    fn pointer(&self, visit: usize, end: &str) -> String {
        let mut parts = vec![];
        let mut is_in_branch = false;
        for (_, step) in self.steps_back(visit) {
            match step {
                Step::Field(index) => parts.push(format!("fields/{index}/type")),
                Step::Items => parts.push("items".to_owned()),
                Step::Values => parts.push("values".to_owned()),
                Step::Branch(index) => parts.push(index.to_string()),
                // Only where the reader has no branch for it.
                Step::WrittenBranch(index) if !is_in_branch => parts.push(index.to_string()),
                Step::WrittenBranch(_) => {}
            }
            is_in_branch = matches!(step, Step::Branch(_));
        }
        parts.reverse();
        parts.extend(Some(end.to_owned()).filter(|end| !end.is_empty()));
        format!("/{}", parts.join("/"))
    }
}

fn size_bytes(kind: &Kind) -> usize {
    if let Kind::Fixed(fixed) = kind { fixed.size_bytes } else { 0 }
}

/// The first symbols at these places, and how many more there are.
fn symbol_names(kind: &Kind, places: &[usize]) -> String {
    const MAX_NAMES: usize = 10;
    let Kind::Enum(symbols) = kind else { return String::new() };
    let names = places.iter().take(MAX_NAMES).map(|place| excerpt(&symbols.symbols[*place]));
    let names = names.collect::<Vec<_>>().join(", ");
    match places.len().saturating_sub(MAX_NAMES) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
