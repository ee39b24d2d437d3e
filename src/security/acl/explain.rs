//! Says which ACL decides, and the command that would change it.

use std::collections::BTreeSet;

use super::{
    AccessRequest, Acl, AclIndex, Operation, PatternType, Permission, ResourceType, Ruling,
};
use ottla_types::text::printable;

/// All that decides about access.
pub struct Facts {
    pub rules: Vec<Acl>,
    /// `super.users` of the brokers.
    pub super_users: String,
    /// `allow.everyone.if.no.acl.found` of the brokers.
    pub allows_without_rules: bool,
}

/// What somebody wants to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    pub principal: String,
    /// None for an address that no rule names.
    pub host: Option<String>,
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub name: String,
}

impl Question {
    fn access_request<'a>(&'a self, host: &'a str) -> AccessRequest<'a> {
        let Question { principal, operation, resource_type, name, .. } = self;
        AccessRequest {
            principal,
            host,
            operation: *operation,
            resource_type: *resource_type,
            name,
        }
    }

    /// The rule that would allow it, from any address.
    fn missing_rule(&self) -> Acl {
        Acl {
            resource_type: self.resource_type,
            pattern_type: PatternType::Literal,
            name: self.name.clone(),
            principal: self.principal.clone(),
            host: Acl::ANY.to_owned(),
            operation: self.operation,
            permission: Permission::Allow,
        }
    }

    fn resource(&self) -> String {
        match self.resource_type {
            ResourceType::Cluster => "the cluster".to_owned(),
            other => {
                let words = other.name().replace('_', " ").to_lowercase();
                format!("the {words} {:?}", self.name)
            }
        }
    }
}

/// An answer in plain words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AclExplanation {
    pub is_allowed: bool,
    pub text: String,
}

/// Answers questions. `connection` ends the commands that it proposes, so that they work as typed.
pub struct Explainer<'a> {
    facts: &'a Facts,
    index: AclIndex,
    connection: &'a [String],
}

impl<'a> Explainer<'a> {
    #[must_use]
    pub fn new(facts: &'a Facts, connection: &'a [String]) -> Self {
        Self { facts, index: AclIndex::new(&facts.rules), connection }
    }

    #[must_use]
    pub fn answer(&self, question: &Question) -> AclExplanation {
        let facts = self.facts;
        if facts.super_users.split(';').any(|user| user.trim() == question.principal) {
            let principal = printable(&question.principal);
            let text =
                format!("{principal} may do everything: it is one of the brokers' super.users.");
            return AclExplanation { is_allowed: true, text };
        }
        let host = question.host.as_deref().unwrap_or(Acl::ANY);
        let ruling = self.index.rule(&question.access_request(host));
        let is_allowed = self.is_allowed(ruling);
        let mut why = match ruling {
            Ruling::Allowed(rule) => format!("{}.", printable(&rule.to_string())),
            Ruling::Denied(rule) => format!(
                "{}, whatever other ACLs allow. To remove that ACL:\n  {}",
                printable(&rule.to_string()),
                self.command("--remove", rule)
            ),
            Ruling::NoRules if is_allowed => {
                "there is no ACL for it, and allow.everyone.if.no.acl.found is true.".to_owned()
            }
            Ruling::NoRules | Ruling::NotAllowed => {
                let unless = match facts.allows_without_rules {
                    true => ", and allow.everyone.if.no.acl.found counts only where there are none",
                    false => "",
                };
                let command = self.command("--add", &question.missing_rule());
                format!("no ACL allows it{unless}. To add one:\n  {command}")
            }
        };
        if let Some(host) = self.exception(question, is_allowed) {
            let host = printable(host);
            why += &format!("\nFrom {host} the answer is another: --host {host} explains it.");
        }
        answer(question, is_allowed, &why)
    }

    fn is_allowed(&self, ruling: Ruling<'_>) -> bool {
        match ruling {
            Ruling::Allowed(_) => true,
            Ruling::Denied(_) | Ruling::NotAllowed => false,
            Ruling::NoRules => self.facts.allows_without_rules,
        }
    }

    /// An address from which the answer would be another, if the question names none.
    fn exception(&self, question: &Question, is_allowed: bool) -> Option<&str> {
        if question.host.is_some() {
            return None;
        }
        let hosts: BTreeSet<&str> =
            self.facts.rules.iter().map(|rule| rule.host.as_str()).collect();
        let differs = |host: &&str| {
            self.is_allowed(self.index.rule(&question.access_request(host))) != is_allowed
        };
        hosts.into_iter().find(differs)
    }

    /// The command that adds or removes a rule.
    fn command(&self, action: &str, rule: &Acl) -> String {
        let (principal, host) = match rule.permission {
            Permission::Allow => ("--allow-principal", "--allow-host"),
            Permission::Deny => ("--deny-principal", "--deny-host"),
        };
        let mut words = vec!["ottla", "acls", action, principal, &rule.principal];
        if rule.host != Acl::ANY {
            words.extend([host, &rule.host]);
        }
        words.extend(["--operation", rule.operation.title()]);
        match rule.resource_type {
            ResourceType::Topic => words.extend(["--topic", &rule.name]),
            ResourceType::Group => words.extend(["--group", &rule.name]),
            ResourceType::Cluster => words.push("--cluster"),
            ResourceType::TransactionalId => words.extend(["--transactional-id", &rule.name]),
            ResourceType::DelegationToken => words.extend(["--delegation-token", &rule.name]),
            ResourceType::User => words.extend(["--user-principal", &rule.name]),
        }
        if rule.pattern_type == PatternType::Prefixed {
            words.extend(["--resource-pattern-type", "prefixed"]);
        }
        words.extend(self.connection.iter().map(String::as_str));
        let words: Vec<String> = words.into_iter().map(quoted).collect();
        printable(&words.join(" ")).into_owned()
    }
}

fn answer(question: &Question, is_allowed: bool, why: &str) -> AclExplanation {
    let not = if is_allowed { "" } else { " not" };
    let text = format!(
        "{} may{not} {} {}: {why}",
        printable(&question.principal),
        question.operation.title(),
        question.resource()
    );
    AclExplanation { is_allowed, text }
}

/// Quotes a word for a shell.
fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-+:@,=".contains(letter);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}
