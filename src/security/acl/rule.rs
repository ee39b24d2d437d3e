//! One rule, and what makes it valid.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::range::AddressRange;
use super::{Operation, PatternType, Permission, ResourceType};

/// One rule: it allows or denies a principal an operation on the resources that a pattern names.
///
/// The index relies on the order of the fields: sorted rules stand together by pattern, and the
/// patterns of one type are sorted by name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acl {
    pub resource_type: ResourceType,
    pub pattern_type: PatternType,
    /// The name of the resource, or what it begins with, or [`Acl::ANY`].
    pub name: String,
    /// For example `User:ada`, or [`Acl::EVERYBODY`].
    pub principal: String,
    /// The address of the client, or a range such as `10.0.0.0/8`, or [`Acl::ANY`].
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}

impl Acl {
    /// The only name of the only cluster.
    pub const CLUSTER: &str = "kafka-cluster";
    /// As a literal name: every resource. As a host: every address.
    pub const ANY: &str = "*";
    /// The principal that stands for all, whatever their type.
    pub const EVERYBODY: &str = "User:*";

    /// Checks what Kafka checks before it accepts a new rule.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn check(&self) -> Result<(), String> {
        if self.name.is_empty() {
            return Err("The name of the resource is empty.".to_owned());
        }
        if self.resource_type == ResourceType::Cluster {
            if self.name != Self::CLUSTER {
                return Err(format!("The only name of a cluster is {}.", Self::CLUSTER));
            }
            if self.pattern_type != PatternType::Literal {
                return Err("The pattern of a cluster can only be literal.".to_owned());
            }
        }
        let operations = self.resource_type.operations();
        if self.operation != Operation::All && !operations.contains(&self.operation) {
            let titles: Vec<_> = operations.iter().map(|operation| operation.title()).collect();
            return Err(format!(
                "The operation {} does not exist for the resource type {}, only All, {}.",
                self.operation.title(),
                self.resource_type.title(),
                titles.join(", "),
            ));
        }
        if !self.principal.contains(':') {
            return Err(format!(
                "The principal {:?} is not of the form type:name, such as User:ada.",
                self.principal,
            ));
        }
        if self.host.is_empty() {
            return Err("The host is empty. Any host is written *.".to_owned());
        }
        self.check_range()
    }

    /// Checks the range of addresses, if the host is one. Rules that were stored before ranges were
    /// read may have one that is not valid: such a rule applies to nobody.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn check_range(&self) -> Result<(), String> {
        match AddressRange::is_meant(&self.host) {
            true => AddressRange::parse(&self.host).map(drop),
            false => Ok(()),
        }
    }

    /// True if the rule is about the operation. Only who is allowed more is allowed less:
    /// a client that is denied Read may still Describe.
    pub(super) fn covers(&self, operation: Operation) -> bool {
        self.operation == Operation::All
            || self.operation == operation
            || (self.permission == Permission::Allow && self.operation.implies(operation))
    }

    /// True if the pattern is the one that applies to every resource of its type.
    #[must_use]
    pub fn is_for_every_name(&self) -> bool {
        self.pattern_type == PatternType::Literal && self.name == Self::ANY
    }
}

/// Returns an address as Java writes it, and rules with it: IPv6 in full.
#[must_use]
pub fn host_of(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|part| format!("{part:x}")).join(":"),
    }
}

/// Brokers compare the text of addresses, so a rule for `::1` would never apply.
#[must_use]
pub fn written_host(host: &str) -> String {
    host.trim().parse().map_or_else(|_| host.trim().to_owned(), host_of)
}

/// True for a name: no client comes from there, since rules compare addresses.
#[must_use]
pub fn is_nowhere(host: &str) -> bool {
    host != Acl::ANY && !host.contains('/') && host.parse::<IpAddr>().is_err()
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let principal = match self.principal.as_str() {
            Self::EVERYBODY => "Everybody",
            principal => principal,
        };
        let permission = match self.permission {
            Permission::Allow => "allowed",
            Permission::Deny => "denied",
        };
        let operation = match self.operation {
            Operation::All => "every operation",
            operation => operation.title(),
        };
        write!(f, "{principal} is {permission} {operation} on ")?;
        let resource = match self.resource_type {
            ResourceType::Topic => "topic",
            ResourceType::Group => "group",
            ResourceType::Cluster => "cluster",
            ResourceType::TransactionalId => "transactional id",
            ResourceType::DelegationToken => "delegation token",
            ResourceType::User => "user",
        };
        match self.pattern_type {
            _ if self.is_for_every_name() => write!(f, "every {resource}")?,
            _ if self.resource_type == ResourceType::Cluster => f.write_str("the cluster")?,
            PatternType::Literal => write!(f, "the {resource} {:?}", self.name)?,
            PatternType::Prefixed => write!(f, "{resource}s that begin with {:?}", self.name)?,
        }
        match self.host.as_str() {
            Self::ANY => f.write_str(" from any host"),
            host => write!(f, " from {host}"),
        }
    }
}
