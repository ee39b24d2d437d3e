//! A schema's validator, and what it says about a record.

use jsonschema::{PatternOptions, Registry, ValidationError, Validator, uri};
use serde_json::Value;

use super::given::Given;
use super::shape::{self, Memory, Shapes};
use super::text::excerpt;
use super::{dialect, patterns};
use crate::{Invalid, Referenced};

/// How many faults of a record are told.
const MOST_FAULTS: usize = 20;

/// How many steps a pattern with look-around may try for one text.
const MOST_BACKTRACKING: usize = 50_000;

const MOST_VISITS_FOR_ALL_FAULTS: usize = 100_000;

/// Reads a schema once for comparisons and once for validation. The inner error is for a schema that
/// can be compared, but breaks a rule of its draft.
pub(super) fn compile(
    mut schema: Value,
    references: &[Referenced],
) -> Result<(Shapes, Result<Validator, Invalid>), Invalid> {
    let draft = dialect::draft(&schema);
    dialect::forgive(&mut schema);
    let given = Given::parse(references)?;
    patterns::check(given.schemas().chain([&schema]))?;
    let resource = draft.create_resource_ref(&schema);
    let base = uri::from_str(resource.id().unwrap_or_default()).map_err(Invalid::new)?;
    let registry = Registry::new()
        .retriever(given)
        .draft(draft)
        .add(base.as_str(), resource)
        .and_then(|registry| registry.prepare())
        .map_err(|error| shape::refuse("#", &error))?;
    let shapes = shape::read(registry.resolver(base), draft)?;
    let pattern_options = PatternOptions::fancy_regex().backtrack_limit(MOST_BACKTRACKING);
    let options = jsonschema::options()
        .with_draft(draft)
        .with_registry(&registry)
        .with_pattern_options(pattern_options)
        .offline();
    let validator = options.build(&schema).map_err(|error| Invalid(describe(&error)));
    Ok((shapes, validator))
}

/// Checks a record.
pub(super) fn check(shapes: &Shapes, validator: &Validator, record: &Value) -> Result<(), Invalid> {
    if shapes.visits(record, Memory::Kept).is_none() {
        return Err(Invalid::new(
            "the record is too large or too deep to be checked with its schema, whose parts refer \
             to each other in too many ways",
        ));
    }
    if validator.is_valid(record) {
        return Ok(());
    }
    let faults: Vec<_> = match shapes.visits(record, Memory::Lost) {
        Some(..=MOST_VISITS_FOR_ALL_FAULTS) => validator.iter_errors(record).collect(),
        // All faults of such a record could fill the memory.
        Some(_) => validator.validate(record).err().into_iter().collect(),
        None => {
            return Err(Invalid::new(
                "the record does not fit its schema, and is too large to say where",
            ));
        }
    };
    let more = match faults.len().saturating_sub(MOST_FAULTS) {
        0 => String::new(),
        more => format!("; and {more} more"),
    };
    let messages: Vec<String> = faults.iter().take(MOST_FAULTS).map(describe).collect();
    Err(Invalid(format!("the record does not fit its schema: {}{more}", messages.join("; "))))
}

/// Names the place, and leaves out the value there, which can be large.
fn describe(fault: &ValidationError<'_>) -> String {
    format!("`#{}`: {}", fault.instance_path(), excerpt(&fault.masked().to_string(), 300))
}
