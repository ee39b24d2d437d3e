//! The rules of schema resolution for one pair of types. As in Avro's library for Java, logical
//! types do not count, and a name matches without its namespace.

use crate::avro::types::{Fixed, Kind, Named, Primitive, Record, Symbols, TypeId, Types};

/// A type of the reader, and the type of the writer that it has to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pair {
    pub reader: TypeId,
    pub writer: TypeId,
}

/// A step from a pair to one of its parts.
#[derive(Debug, Clone, Copy)]
pub enum Step {
    /// The field at this place in the reader's record.
    Field(usize),
    Items,
    Values,
    /// The branch at this place in the reader's union.
    Branch(usize),
    /// The branch at this place in the writer's union.
    WrittenBranch(usize),
}

/// Why a pair fails by itself, whatever its parts say.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    Type,
    Name,
    Size,
    /// Symbols of the writer, by their places, that the reader does not know.
    Symbols(Vec<usize>),
    /// The reader's field is not written, and has no default.
    NoDefault(usize),
    /// The writer has several fields that match the reader's field by name and alias.
    Ambiguous(usize),
}

/// What a pair needs.
#[derive(Debug)]
pub enum Needs {
    /// No fault, and all of the parts.
    All(Vec<Fault>, Vec<(Step, Pair)>),
    /// One of the branches of the reader's union. The others have no chance.
    Any(Vec<(Step, Pair)>),
}

/// Applies the rules to one pair.
pub fn needs(reader: &Types, writer: &Types, pair: Pair) -> Needs {
    let part = |step, reader, writer| (step, Pair { reader, writer });
    match (reader.kind(pair.reader), writer.kind(pair.writer)) {
        (_, Kind::Union(branches)) => {
            let branches = branches.iter().enumerate();
            let parts =
                branches.map(|(index, id)| part(Step::WrittenBranch(index), pair.reader, *id));
            Needs::All(vec![], parts.collect())
        }
        (Kind::Union(branches), written) => {
            let branches = branches.iter().enumerate();
            let candidates = branches.filter(|(_, id)| has_chance(reader.kind(**id), written));
            let parts = candidates.map(|(index, id)| part(Step::Branch(index), *id, pair.writer));
            Needs::Any(parts.collect())
        }
        (Kind::Array(read), Kind::Array(written)) => {
            Needs::All(vec![], vec![part(Step::Items, *read, *written)])
        }
        (Kind::Map(read), Kind::Map(written)) => {
            Needs::All(vec![], vec![part(Step::Values, *read, *written)])
        }
        (Kind::Record(read), Kind::Record(written)) => record_needs(read, written),
        (Kind::Enum(read), Kind::Enum(written)) => Needs::All(enum_faults(read, written), vec![]),
        (Kind::Fixed(read), Kind::Fixed(written)) => {
            Needs::All(fixed_faults(read, written), vec![])
        }
        (Kind::Primitive(read), Kind::Primitive(written)) if is_promotion(*read, *written) => {
            Needs::All(vec![], vec![])
        }
        _ => Needs::All(vec![Fault::Type], vec![]),
    }
}

/// How many names have to be looked at to apply the rules to this type.
pub fn effort(types: &Types, id: TypeId) -> usize {
    let aliases = |id: &TypeId| types.kind(*id).named().map_or(0, |named| named.aliases.len());
    match types.kind(id) {
        Kind::Union(branches) => branches.iter().map(|branch| 1 + aliases(branch)).sum(),
        Kind::Record(record) => record.fields.iter().map(|field| 1 + field.aliases.len()).sum(),
        Kind::Enum(symbols) => symbols.symbols.len(),
        Kind::Primitive(_) | Kind::Array(_) | Kind::Map(_) | Kind::Fixed(_) => 1,
    }
}

/// True if a branch may be able to read the type, as far as can be told without its parts.
fn has_chance(read: &Kind, written: &Kind) -> bool {
    match (read, written) {
        (Kind::Array(_), Kind::Array(_)) | (Kind::Map(_), Kind::Map(_)) => true,
        (Kind::Record(_), Kind::Record(_))
        | (Kind::Enum(_), Kind::Enum(_))
        | (Kind::Fixed(_), Kind::Fixed(_)) => match (read.named(), written.named()) {
            (Some(read), Some(written)) => is_same_name(read, written),
            _ => false,
        },
        (Kind::Primitive(read), Kind::Primitive(written)) => is_promotion(*read, *written),
        _ => false,
    }
}

/// True if values of `written` can be read as `read`.
fn is_promotion(read: Primitive, written: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    read == written
        || matches!(
            (read, written),
            (Long, Int)
                | (Float, Int | Long)
                | (Double, Int | Long | Float)
                | (Bytes, String)
                | (String, Bytes)
        )
}

fn is_same_name(read: &Named, written: &Named) -> bool {
    let is_meant = |alias: &String| written.name.is_meant_by(alias, read.name.namespace());
    read.name.simple() == written.name.simple() || read.aliases.iter().any(is_meant)
}

fn name_fault(read: &Named, written: &Named) -> Vec<Fault> {
    if is_same_name(read, written) { vec![] } else { vec![Fault::Name] }
}

fn record_needs(read: &Record, written: &Record) -> Needs {
    let mut faults = name_fault(&read.named, &written.named);
    let mut parts = vec![];
    for (index, field) in read.fields.iter().enumerate() {
        let by_alias = field.aliases.iter().filter(|alias| **alias != field.name);
        let names = std::iter::once(&field.name).chain(by_alias);
        let mut matches = names.filter_map(|name| written.field(name));
        match (matches.next(), matches.next()) {
            (Some(_), Some(_)) => faults.push(Fault::Ambiguous(index)),
            (Some(found), None) => {
                let pair = Pair { reader: field.type_id, writer: found.type_id };
                parts.push((Step::Field(index), pair));
            }
            (None, _) if field.default.is_none() => faults.push(Fault::NoDefault(index)),
            (None, _) => {}
        }
    }
    Needs::All(faults, parts)
}

fn enum_faults(read: &Symbols, written: &Symbols) -> Vec<Fault> {
    let mut faults = name_fault(&read.named, &written.named);
    if read.default.is_none() {
        let symbols = written.symbols.iter().enumerate();
        let unknown = symbols.filter(|(_, symbol)| !read.positions.contains_key(*symbol));
        let unknown: Vec<usize> = unknown.map(|(index, _)| index).collect();
        if !unknown.is_empty() {
            faults.push(Fault::Symbols(unknown));
        }
    }
    faults
}

fn fixed_faults(read: &Fixed, written: &Fixed) -> Vec<Fault> {
    let mut faults = name_fault(&read.named, &written.named);
    if read.size_bytes != written.size_bytes {
        faults.push(Fault::Size);
    }
    faults
}
