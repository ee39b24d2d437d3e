//! Rules on what a client wants to do.

use std::collections::BTreeMap;
use std::ops::Range;

use super::clients::{Applying, Client, Clients};
use super::patterns::Patterns;
use super::{Acl, Operation, PatternType, Permission, ResourceType};

/// What a client wants to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AccessRequest<'a> {
    /// For example `User:ada`.
    pub principal: &'a str,
    /// The address of the client, written as in the rules. For a range, only those rules apply that
    /// apply to all of it.
    pub host: &'a str,
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub name: &'a str,
}

/// What the rules say about a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ruling<'a> {
    /// This rule allows it, and none denies it.
    Allowed(&'a Acl),
    /// This rule denies it, whatever others allow.
    Denied(&'a Acl),
    /// Rules apply to the resource, but none allows this.
    NotAllowed,
    /// No rule applies to the resource at all, whatever its principal, host or operation.
    NoRules,
}

/// Rules, arranged to be asked quickly.
#[derive(Debug, Clone, Default)]
pub struct AclIndex {
    /// Each rule once, with the number of its client. Those of one pattern stand together, sorted
    /// by that number.
    rules: Vec<(Client, Acl)>,
    clients: Clients,
    patterns: BTreeMap<ResourceType, Patterns>,
    /// The positions of the rules that allow something, sorted by resource type and client.
    allowing: Vec<(ResourceType, Client, usize)>,
}

impl AclIndex {
    /// Arranges the rules. It takes less time if they are sorted already.
    #[must_use]
    pub fn new<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Self {
        let mut sorted: Vec<&Acl> = acls.into_iter().collect();
        sorted.sort();
        sorted.dedup();
        let mut index = Self { rules: Vec::with_capacity(sorted.len()), ..Self::default() };
        for rules in sorted.chunk_by(|one, next| {
            (one.resource_type, one.pattern_type, &one.name)
                == (next.resource_type, next.pattern_type, &next.name)
        }) {
            index.push_pattern(rules);
        }
        index.clients.arrange();
        let numbered = index.rules.iter().enumerate();
        index.allowing = numbered
            .filter(|(_, (_, rule))| rule.permission == Permission::Allow)
            .map(|(position, (client, rule))| (rule.resource_type, *client, position))
            .collect();
        index.allowing.sort_unstable();
        index
    }

    /// Adds the rules of one pattern.
    fn push_pattern(&mut self, rules: &[&Acl]) {
        let Some(first) = rules.first() else { return };
        let mut numbered: Vec<(Client, &Acl)> =
            rules.iter().map(|rule| (self.clients.add(rule), *rule)).collect();
        numbered.sort_by_key(|(client, _)| *client);
        let start = self.rules.len();
        self.rules.extend(numbered.into_iter().map(|(client, rule)| (client, rule.clone())));
        let patterns = self.patterns.entry(first.resource_type).or_default();
        patterns.push(first, start..self.rules.len());
    }

    /// Rules on a request.
    #[must_use]
    pub fn rule(&self, request: &AccessRequest<'_>) -> Ruling<'_> {
        let Some(patterns) = self.patterns.get(&request.resource_type) else {
            return Ruling::NoRules;
        };
        let clients = self.clients.applying(request.principal, request.host);
        let mut ruling = Ruling::NoRules;
        for rules in patterns.applying(request.name) {
            match (self.decisive(rules, &clients, request.operation), ruling) {
                (Some(rule), _) if rule.permission == Permission::Deny => {
                    return Ruling::Denied(rule);
                }
                (_, Ruling::Allowed(_)) => {}
                (Some(rule), _) => ruling = Ruling::Allowed(rule),
                (None, _) => ruling = Ruling::NotAllowed,
            }
        }
        ruling
    }

    /// True if no rule tells these hosts apart.
    pub fn are_alike(&self, hosts: [&str; 2]) -> bool {
        self.clients.are_alike(hosts)
    }

    /// True if the client may do it with at least one resource of that type (KIP-679).
    ///
    /// A rule that allows it counts unless another denies it for all that the first is about: the
    /// same literal name, a prefix that its name begins with, or every resource.
    #[must_use]
    pub fn allows_somewhere(
        &self,
        principal: &str,
        host: &str,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let Some(patterns) = self.patterns.get(&resource_type) else { return false };
        let clients = self.clients.applying(principal, host);
        let denies = |rules: &Range<usize>| {
            self.decisive(rules, &clients, operation)
                .is_some_and(|rule| rule.permission == Permission::Deny)
        };
        let is_dominated = |rule: &Acl| {
            rule.pattern_type == PatternType::Literal
                && patterns.literal(&rule.name).is_some_and(denies)
                || patterns.prefixes(&rule.name).any(denies)
        };
        !patterns.every.as_ref().is_some_and(denies)
            && clients
                .numbers()
                .flat_map(|client| self.allowing(resource_type, client))
                .filter(|rule| rule.covers(operation))
                .any(|rule| rule.is_for_every_name() || !is_dominated(rule))
    }

    /// True if there are no rules.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// The number of different rules.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rules.len()
    }

    /// The rule of a pattern that decides about the clients and the operation: one that denies it,
    /// or else one that allows it.
    fn decisive(
        &self,
        rules: &Range<usize>,
        clients: &Applying<'_>,
        operation: Operation,
    ) -> Option<&Acl> {
        let rules = self.rules.get(rules.clone()).unwrap_or_default();
        let mut allowing = None;
        for client in clients.numbers() {
            let start = rules.partition_point(|(other, _)| *other < client);
            let of_client = rules.iter().skip(start).take_while(|(other, _)| *other == client);
            for (_, rule) in of_client.filter(|(_, rule)| rule.covers(operation)) {
                match rule.permission {
                    Permission::Deny => return Some(rule),
                    Permission::Allow => allowing = allowing.or(Some(rule)),
                }
            }
        }
        allowing
    }

    /// The rules that allow a client something.
    fn allowing(&self, resource_type: ResourceType, client: Client) -> impl Iterator<Item = &Acl> {
        let start = self.allowing.partition_point(|(other_type, other, _)| {
            (*other_type, *other) < (resource_type, client)
        });
        self.allowing
            .iter()
            .skip(start)
            .take_while(move |(other_type, other, _)| {
                (*other_type, *other) == (resource_type, client)
            })
            .filter_map(|(_, _, position)| self.rules.get(*position))
            .map(|(_, rule)| rule)
    }
}
