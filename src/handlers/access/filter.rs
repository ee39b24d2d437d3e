//! Reads rules and filters of rules from the wire.

use ottla_protocol::codec::Str;
use ottla_security::acl::{AclFilter, Operation, PatternFilter, Permission, ResourceType};

/// The number that selects all.
const ANY: i8 = 1;

/// The fields of a filter, which two requests have.
pub(super) struct FilterFields<'a> {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub name: &'a Option<Str>,
    pub principal: &'a Option<Str>,
    pub host: &'a Option<Str>,
    pub operation: i8,
    pub permission: i8,
}

/// Reads a filter.
///
/// # Errors
/// A number means nothing.
pub(super) fn read(fields: &FilterFields<'_>) -> Result<AclFilter, String> {
    let text = |text: &Option<Str>| text.as_ref().map(|text| text.as_str().to_owned());
    Ok(AclFilter {
        resource_type: one("resource type", fields.resource_type, ResourceType::from_code)?,
        pattern: PatternFilter::from_code(fields.pattern_type)
            .ok_or_else(|| unknown("pattern type", fields.pattern_type))?,
        name: text(fields.name),
        principal: text(fields.principal),
        host: text(fields.host),
        operation: one("operation", fields.operation, Operation::from_code)?,
        permission: one("permission type", fields.permission, Permission::from_code)?,
    })
}

fn one<T>(what: &str, code: i8, find: impl Fn(i8) -> Option<T>) -> Result<Option<T>, String> {
    match code {
        ANY => Ok(None),
        code => find(code).map(Some).ok_or_else(|| unknown(what, code)),
    }
}

pub(super) fn unknown(what: &str, code: i8) -> String {
    format!("The filter contains the unknown {what} {code}")
}
