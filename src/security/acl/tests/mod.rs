//! One file for each question: what is a valid rule, which addresses are in a range, what does a filter select, what do rules say
//! about a request, and does the index say the same as a plain reading of generated rules?

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod filters;
mod generated;
mod ranges;
mod rules;
mod rulings;

use super::*;

/// Reads a rule such as `allow User:ada * Read Topic Prefixed shop.`
fn acl(line: &str) -> Acl {
    let words: Vec<&str> = line.split(' ').collect();
    let [permission, principal, host, operation, resource_type, pattern_type, name] = words[..]
    else {
        panic!("{line}")
    };
    Acl {
        resource_type: ResourceType::from_name(resource_type).expect(line),
        pattern_type: PatternType::from_name(pattern_type).expect(line),
        name: name.to_owned(),
        principal: principal.to_owned(),
        host: host.to_owned(),
        operation: Operation::from_name(operation).expect(line),
        permission: Permission::from_name(permission).expect(line),
    }
}

fn acls(lines: &[&str]) -> Vec<Acl> {
    lines.iter().map(|line| acl(line)).collect()
}
