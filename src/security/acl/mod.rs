//! Who may do what: Kafka's access control lists, ruled on as its `StandardAuthorizer` does.
//!
//! - `kinds`: the types of resources, patterns, operations and permissions, with Kafka's numbers
//! - `rule`: one rule, and what makes it valid
//! - `filter`: selects rules to list or to delete
//! - `range`: ranges of addresses
//! - `clients`: finds the rules that apply to a client
//! - `patterns`: finds the patterns that apply to the name of a resource
//! - `index`: rules on what a client wants to do
//! - `explain`: says in words which rule decides

mod clients;
mod explain;
mod filter;
mod index;
mod kinds;
mod patterns;
mod range;
mod rule;
#[cfg(test)]
mod tests;

pub use explain::{AclExplanation, Explainer, Facts, Question};
pub use filter::{AclFilter, PatternFilter};
pub use index::{AccessRequest, AclIndex, Ruling};
pub use kinds::{Operation, PatternType, Permission, ResourceType};
pub use rule::{Acl, host_of, is_nowhere, written_host};
