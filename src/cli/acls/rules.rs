//! Reads the flags as rules, as filters and as questions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;

use super::args::AclsArgs;
use ottla_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, Question, ResourceType,
    written_host,
};

/// Resources that the flags name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) resource_type: ResourceType,
    pub(super) pattern: PatternFilter,
    pub(super) name: String,
}

impl Target {
    /// Selects every rule for them.
    pub(super) fn filter(&self) -> AclFilter {
        AclFilter {
            resource_type: Some(self.resource_type),
            pattern: self.pattern,
            name: Some(self.name.clone()),
            ..AclFilter::default()
        }
    }
}

/// Who may or may not do what, and from where.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AccessEntry {
    pub(super) principal: String,
    pub(super) host: String,
    pub(super) operation: Operation,
    pub(super) permission: Permission,
}

impl AccessEntry {
    pub(super) fn of(acl: &Acl) -> AccessEntry {
        AccessEntry {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission,
        }
    }
}

impl AclsArgs {
    /// The resources that the flags name, each once.
    fn targets(&self) -> BTreeSet<Target> {
        let literal = PatternFilter::Exactly(PatternType::Literal);
        let pattern = self.resource_pattern_type.unwrap_or(literal);
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = named.into_iter().flat_map(|(resource_type, names)| {
            names.iter().map(move |name| Target {
                resource_type,
                pattern,
                name: name.trim().to_owned(),
            })
        });
        named.chain(self.cluster.then(cluster)).collect()
    }

    /// What the flags say about each resource: the operations that are named, or those of the roles.
    pub(super) fn operations(&self) -> anyhow::Result<BTreeMap<Target, BTreeSet<Operation>>> {
        use Operation::{All, Create, Describe, IdempotentWrite, Read, Write};
        let mut operations: BTreeMap<Target, BTreeSet<Operation>> = BTreeMap::new();
        let named: &[Operation] = if self.operation.is_empty() { &[All] } else { &self.operation };
        for target in self.targets() {
            let of_producer: &[Operation] = match target.resource_type {
                ResourceType::Topic => &[Write, Describe, Create],
                ResourceType::TransactionalId => &[Write, Describe],
                _ => &[],
            };
            let of_consumer: &[Operation] = match target.resource_type {
                ResourceType::Topic => &[Read, Describe],
                ResourceType::Group => &[Read],
                _ => &[],
            };
            let parts = [
                (!self.producer && !self.consumer, named),
                (self.producer, of_producer),
                (self.consumer, of_consumer),
            ];
            let parts = parts.into_iter().filter(|(counts, _)| *counts);
            let all: BTreeSet<Operation> = parts.flat_map(|(_, part)| part).copied().collect();
            check(target.resource_type, &all)?;
            if !all.is_empty() {
                operations.insert(target, all);
            }
        }
        if self.idempotent {
            operations.entry(cluster()).or_default().insert(IdempotentWrite);
        }
        if operations.is_empty() {
            bail!(
                "You must provide at least one resource: --topic <topic> or --cluster or --group \
                 <group> or --delegation-token <Delegation Token ID>"
            );
        }
        Ok(operations)
    }

    /// One entry for every principal, host and operation.
    fn entries(&self, operations: &BTreeSet<Operation>) -> BTreeSet<AccessEntry> {
        let sides = [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ];
        let mut entries = BTreeSet::new();
        for (permission, principals, hosts) in sides {
            let hosts = match hosts.is_empty() {
                true => vec![Acl::ANY.to_owned()],
                false => hosts.iter().map(|host| written_host(host)).collect(),
            };
            for (principal, host) in
                principals.iter().flat_map(|it| hosts.iter().map(move |host| (it, host)))
            {
                entries.extend(operations.iter().map(|operation| AccessEntry {
                    principal: principal.clone(),
                    host: host.clone(),
                    operation: *operation,
                    permission,
                }));
            }
        }
        entries
    }

    /// The rules to add.
    pub(super) fn added(&self) -> anyhow::Result<Vec<Acl>> {
        let mut added = Vec::new();
        for (target, operations) in self.operations()? {
            let PatternFilter::Exactly(pattern_type) = target.pattern else {
                let name = target.pattern.name();
                bail!(
                    "A '--resource-pattern-type' value of '{name}' is not valid when adding acls; use \
                     literal or prefixed"
                );
            };
            added.extend(self.entries(&operations).into_iter().map(|entry| Acl {
                resource_type: target.resource_type,
                pattern_type,
                name: target.name.clone(),
                principal: entry.principal,
                host: entry.host,
                operation: entry.operation,
                permission: entry.permission,
            }));
        }
        added.iter().try_for_each(|acl| acl.check().map_err(anyhow::Error::msg))?;
        Ok(added)
    }

    /// The rules to remove from each resource; all if none is named.
    pub(super) fn removed(&self) -> anyhow::Result<Vec<(Target, BTreeSet<AccessEntry>)>> {
        let operations = self.operations()?.into_iter();
        Ok(operations.map(|(target, of_it)| (target, self.entries(&of_it))).collect())
    }

    /// What to explain. Without an operation, all that exist for the resource.
    pub(super) fn questions(&self) -> anyhow::Result<Vec<Question>> {
        let mut questions = Vec::new();
        for (target, operations) in self.operations()? {
            let all = operations.contains(&Operation::All);
            let listed: Vec<Operation> = operations.into_iter().collect();
            let operations = if all { target.resource_type.operations() } else { &listed };
            questions.extend(self.principal.iter().flat_map(|principal| {
                operations.iter().map(|operation| Question {
                    principal: principal.clone(),
                    host: self.host.as_deref().map(written_host),
                    operation: *operation,
                    resource_type: target.resource_type,
                    name: target.name.clone(),
                })
            }));
        }
        Ok(questions)
    }

    /// What to list.
    pub(super) fn listed(&self) -> Vec<AclFilter> {
        let targets = self.targets();
        if targets.is_empty() {
            let pattern = self.resource_pattern_type.unwrap_or_default();
            return vec![AclFilter { pattern, ..AclFilter::default() }];
        }
        targets.iter().map(Target::filter).collect()
    }
}

fn cluster() -> Target {
    Target {
        resource_type: ResourceType::Cluster,
        pattern: PatternFilter::Exactly(PatternType::Literal),
        name: Acl::CLUSTER.to_owned(),
    }
}

fn check(resource_type: ResourceType, operations: &BTreeSet<Operation>) -> anyhow::Result<()> {
    let supported = resource_type.operations();
    let is_there = |it: &Operation| *it == Operation::All || supported.contains(it);
    if operations.iter().all(is_there) {
        return Ok(());
    }
    let names: Vec<&str> = supported.iter().map(|operation| operation.name()).collect();
    let resource_type = resource_type.name();
    bail!("ResourceType {resource_type} only supports operations [ALL, {}]", names.join(", "))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::super::args::tests::args;
    use super::*;
    use ottla_security::acl::is_nowhere;

    #[test]
    fn kafka_documentation_commands_create_the_same_acls() {
        for (line, expected) in [
            (
                "--allow-principal User:Bob --allow-principal User:Alice --allow-host 198.51.100.0 \
                 --operation Read --operation Write --topic Test-topic",
                &[
                    "User:Alice is allowed Read on the topic \"Test-topic\" from 198.51.100.0",
                    "User:Alice is allowed Write on the topic \"Test-topic\" from 198.51.100.0",
                    "User:Bob is allowed Read on the topic \"Test-topic\" from 198.51.100.0",
                    "User:Bob is allowed Write on the topic \"Test-topic\" from 198.51.100.0",
                ][..],
            ),
            (
                "--allow-principal User:* --allow-host * --deny-principal User:BadBob --deny-host \
                 198.51.100.3 --operation Read --topic Test-topic",
                &[
                    "Everybody is allowed Read on the topic \"Test-topic\" from any host",
                    "User:BadBob is denied Read on the topic \"Test-topic\" from 198.51.100.3",
                ],
            ),
            (
                "--allow-principal User:Jane --producer --topic Test- --resource-pattern-type prefixed \
                 --idempotent",
                &[
                    "User:Jane is allowed Create on topics that begin with \"Test-\" from any host",
                    "User:Jane is allowed Describe on topics that begin with \"Test-\" from any host",
                    "User:Jane is allowed IdempotentWrite on the cluster from any host",
                    "User:Jane is allowed Write on topics that begin with \"Test-\" from any host",
                ],
            ),
            (
                "--allow-principal User:Bob --consumer --topic * --group Group-1",
                &[
                    "User:Bob is allowed Describe on every topic from any host",
                    "User:Bob is allowed Read on every topic from any host",
                    "User:Bob is allowed Read on the group \"Group-1\" from any host",
                ],
            ),
            (
                "--allow-principal User:a --cluster --allow-host ::1",
                &["User:a is allowed every operation on the cluster from 0:0:0:0:0:0:0:1"],
            ),
            (
                "--allow-principal User:a --operation CreateTokens --user-principal User:b",
                &["User:a is allowed CreateTokens on the user \"User:b\" from any host"],
            ),
        ] {
            let args = args(&format!("--add {line}"));
            args.action().unwrap();
            let mut said: Vec<String> =
                args.added().unwrap().iter().map(ToString::to_string).collect();
            said.sort();
            assert_eq!(said, expected, "{line}");
        }
    }

    #[test]
    fn acl_hosts_are_normalised_and_host_names_match_nothing() {
        for (host, written, nowhere) in [
            ("*", "*", false),
            ("10.0.0.7", "10.0.0.7", false),
            ("::ffff:10.0.0.7", "10.0.0.7", false),
            ("2001:db8::a", "2001:db8:0:0:0:0:0:a", false),
            ("web1", "web1", true),
            ("10.0.0.0/8", "10.0.0.0/8", false),
            ("2001:db8::/32", "2001:db8::/32", false),
        ] {
            assert_eq!(
                (written_host(host).as_str(), is_nowhere(&written_host(host))),
                (written, nowhere)
            );
        }
    }

    #[test]
    fn invalid_acls_are_refused() {
        for (line, says) in [
            ("--operation Read", "at least one resource"),
            ("--operation ClusterAction --topic t", "TOPIC only supports operations [ALL, READ"),
            (
                "--topic t --resource-pattern-type match",
                "value of 'MATCH' is not valid when adding",
            ),
            ("--topic t --allow-host 10.0.0.0/99", "Invalid CIDR notation '10.0.0.0/99'"),
        ] {
            let args = args(&format!("--add --allow-principal User:a {line}"));
            let error = args.added().unwrap_err().to_string();
            assert!(error.contains(says), "{line}: {error}");
        }
    }

    #[test]
    fn list_and_remove_build_filters_from_the_flags_of_add() {
        let all = args("--list").listed();
        assert_eq!(all, [AclFilter::default()]);
        let some = args("--list --topic t --group g --resource-pattern-type match").listed();
        let names: Vec<_> = some.iter().map(|it| (it.resource_type, it.pattern)).collect();
        let matching = PatternFilter::Match;
        let types = [Some(ResourceType::Topic), Some(ResourceType::Group)];
        assert_eq!(names, types.map(|resource_type| (resource_type, matching)));

        let whole = args("--remove --topic t").removed().unwrap();
        assert!(
            matches!(&whole[..], [(target, entries)] if target.name == "t" && entries.is_empty())
        );
        let some = args("--remove --topic t --allow-principal User:a --operation Read");
        let removed = some.removed().unwrap();
        let entry = removed[0].1.first().unwrap();
        assert_eq!((entry.host.as_str(), entry.operation), ("*", Operation::Read));
    }
}
