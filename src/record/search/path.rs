//! Paths into JSON: `customer.name`, `$.items[0].sku`, `items[*].sku`, `a["b.c"]`, `..city`.
//!
//! Values are compared as they are written. A parsed number would lose digits.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::SearchError;

/// As deep as JSON is parsed elsewhere.
const MAX_DEPTH: usize = 127;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    /// A member. In a list it is an index, from the end if negative; or else that member of each item.
    Name(String),
    /// Each item or member.
    Each,
    /// The value itself, and everything in it.
    Anywhere,
}

#[derive(Debug, Clone)]
pub(super) struct Path(Vec<Step>);

impl Path {
    pub fn parse(path: &str) -> Result<Path, SearchError> {
        let fault = |reason| SearchError::Path { path: path.to_owned(), reason };
        let (mut steps, mut rest) = (Vec::new(), path.trim());
        // `$oid` is a name.
        if rest == "$" || rest.starts_with("$.") || rest.starts_with("$[") {
            rest = &rest[1..];
        }
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix("..") {
                if steps.contains(&Step::Anywhere) {
                    return Err(fault("it has '..' twice"));
                }
                steps.push(Step::Anywhere);
                rest = after;
            } else if let Some(after) = rest.strip_prefix('.') {
                rest = after;
            } else {
                let (step, after) = step(rest).map_err(fault)?;
                steps.push(step);
                rest = after;
            }
        }
        Ok(Path(steps))
    }

    /// A name that every value with this path has.
    pub fn name(&self) -> Option<&str> {
        self.0.iter().find_map(|step| match step {
            Step::Name(name) if name.parse::<isize>().is_err() => Some(name.as_str()),
            _ => None,
        })
    }

    /// True if a step looks like the name that Avro's JSON gives to a branch of a union.
    pub fn may_name_branch(&self) -> bool {
        const TYPES: [&str; 9] =
            ["boolean", "int", "long", "float", "double", "bytes", "string", "array", "map"];
        let is_type = |name: &str| {
            TYPES.contains(&name) || name.contains('.') || name.starts_with(char::is_uppercase)
        };
        self.0.iter().skip(1).any(|step| matches!(step, Step::Name(name) if is_type(name)))
    }

    /// True if the path leads to a value in `json` whose text passes the test.
    pub fn any(&self, json: &[u8], test: &mut dyn FnMut(&str) -> bool) -> bool {
        serde_json::from_slice(json).is_ok_and(|value| follow(&self.0, value, 0, test))
    }
}

fn step(path: &str) -> Result<(Step, &str), &'static str> {
    let plain = |name: &str| if name == "*" { Step::Each } else { Step::Name(name.to_owned()) };
    let Some(inner) = path.strip_prefix('[') else {
        let (name, rest) = path.split_at(path.find(['.', '[', ']']).unwrap_or(path.len()));
        return if name.is_empty() { Err("a ']' has no '['") } else { Ok((plain(name), rest)) };
    };
    if let Some(quote) = inner.chars().next().filter(|it| matches!(it, '"' | '\'')) {
        let (name, rest) = inner[1..].split_once(quote).ok_or("a quote is not closed")?;
        let rest = rest.strip_prefix(']').ok_or("a ']' must follow a quoted name")?;
        return Ok((Step::Name(name.to_owned()), rest));
    }
    let (name, rest) = inner.split_once(']').ok_or("a '[' is not closed")?;
    match name.trim() {
        "" => Ok((Step::Each, rest)),
        name if name.contains(['?', '(', ':', ',']) => {
            Err("filters, slices and unions are not supported")
        }
        name => Ok((plain(name), rest)),
    }
}

fn follow(
    steps: &[Step],
    value: &RawValue,
    depth: usize,
    test: &mut dyn FnMut(&str) -> bool,
) -> bool {
    let Some((step, rest)) = steps.split_first() else { return test(value.get()) };
    // Each item gets its own turn below. A name would be looked for in all of them here too.
    let is_left_to_items = value.get().starts_with('[')
        && matches!(rest.first(), Some(Step::Name(name)) if name.parse::<isize>().is_err());
    if *step == Step::Anywhere && !is_left_to_items && follow(rest, value, depth, test) {
        return true;
    }
    let (mut members, mut items) = (BTreeMap::<String, &RawValue>::new(), Vec::<&RawValue>::new());
    match value.get().as_bytes() {
        _ if depth == MAX_DEPTH => {}
        [b'{', ..] => members = serde_json::from_str(value.get()).unwrap_or_default(),
        [b'[', ..] => items = serde_json::from_str(value.get()).unwrap_or_default(),
        _ => {}
    }
    let mut go = |steps, value: &&RawValue| follow(steps, value, depth + 1, test);
    match step {
        Step::Each => members.values().chain(&items).any(|it| go(rest, it)),
        Step::Anywhere => members.values().chain(&items).any(|it| go(steps, it)),
        Step::Name(name) => match (members.get(name), name.parse::<isize>()) {
            (Some(member), _) => go(rest, member),
            (None, Ok(index)) => {
                let from = if index < 0 { items.len() } else { 0 };
                from.checked_add_signed(index)
                    .and_then(|at| items.get(at))
                    .is_some_and(|it| go(rest, it))
            }
            (None, Err(_)) => items.iter().any(|it| go(steps, it)),
        },
    }
}
