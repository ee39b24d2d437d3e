//! Compares the index with a plain reading of all rules, over generated rules and requests.

use super::*;

/// Draws numbers from a seed (xorshift).
struct Numbers(u64);

impl Numbers {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        choices[(self.0 >> 33) as usize % choices.len()]
    }

    /// Few letters make many names that begin with each other.
    fn name(&mut self) -> String {
        let length = self.pick(&[1, 1, 2, 2, 3, 4, 5]);
        (0..length).map(|_| self.pick(&['a', 'a', 'b', 'é', '*'])).collect()
    }

    fn rule(&mut self) -> Acl {
        Acl {
            resource_type: self.pick(&TYPES),
            pattern_type: self.pick(PatternType::ALL),
            name: self.name(),
            principal: self.pick(&["User:ada", "User:bob", "User:eve", "User:*"]).to_owned(),
            host: self.pick(&HOSTS).to_owned(),
            operation: self.pick(&OPERATIONS),
            permission: self.pick(&[Permission::Allow, Permission::Allow, Permission::Deny]),
        }
    }
}

/// Ranges in ranges, one of them in two spellings, and one that is not valid.
const HOSTS: [&str; 10] = [
    "*",
    "10.0.0.7",
    "10.0.0.8",
    "10.0.0.0/29",
    "10.0.0.5/29",
    "10.0.0.0/30",
    "10.0.0.7/32",
    "10.0.0.0/8",
    "0.0.0.0/0",
    "10.0.0.0/99",
];
const CLIENTS: [&str; 4] = ["10.0.0.3", "10.0.0.7", "10.0.0.8", "11.0.0.0"];

/// Reads ranges another way than the index does: by the number of equal bits.
fn is_from(host: &str, client: &str) -> bool {
    let bits = |address: &str| address.parse::<std::net::Ipv4Addr>().unwrap().to_bits();
    match host.split_once('/') {
        None => host == "*" || host == client,
        Some((_, "99")) => false,
        Some((first, length)) => {
            (bits(first) ^ bits(client)).leading_zeros() >= length.parse().unwrap()
        }
    }
}

const TYPES: [ResourceType; 2] = [ResourceType::Topic, ResourceType::Group];
const OPERATIONS: [Operation; 5] = [
    Operation::All,
    Operation::Read,
    Operation::Describe,
    Operation::AlterConfigs,
    Operation::DescribeConfigs,
];

fn is_about_client(rule: &Acl, request: &AccessRequest<'_>) -> bool {
    let operations = match (request.operation, rule.permission) {
        (Operation::Describe, Permission::Allow) => vec![Operation::Read, Operation::Describe],
        (Operation::DescribeConfigs, Permission::Allow) => {
            vec![Operation::AlterConfigs, Operation::DescribeConfigs]
        }
        (operation, _) => vec![operation],
    };
    [request.principal, "User:*"].contains(&&*rule.principal)
        && is_from(&rule.host, request.host)
        && (rule.operation == Operation::All || operations.contains(&rule.operation))
}

fn is_about_name(rule: &Acl, request: &AccessRequest<'_>) -> bool {
    rule.resource_type == request.resource_type
        && match rule.pattern_type {
            PatternType::Literal => rule.name == "*" || rule.name == request.name,
            PatternType::Prefixed => request.name.starts_with(&rule.name),
        }
}

fn assert_same_ruling(rules: &[Acl], index: &AclIndex, request: &AccessRequest<'_>) {
    let applying: Vec<&Acl> = rules.iter().filter(|rule| is_about_name(rule, request)).collect();
    let says = |permission| {
        applying.iter().any(|rule| rule.permission == permission && is_about_client(rule, request))
    };
    let (denied, allowed) = (says(Permission::Deny), says(Permission::Allow));
    let same = match index.rule(request) {
        Ruling::Denied(rule) => {
            denied && applying.contains(&rule) && rule.permission == Permission::Deny
        }
        Ruling::Allowed(rule) => {
            !denied && applying.contains(&rule) && rule.permission == Permission::Allow
        }
        Ruling::NotAllowed => !denied && !allowed && !applying.is_empty(),
        Ruling::NoRules => applying.is_empty(),
    };
    assert!(same, "{request:?}: {:?} of {applying:?}", index.rule(request));
}

fn is_allowed_somewhere(rules: &[Acl], request: &AccessRequest<'_>) -> bool {
    let about_client = |permission| {
        rules.iter().filter(move |rule| {
            rule.resource_type == request.resource_type
                && rule.permission == permission
                && is_about_client(rule, request)
        })
    };
    let every = (PatternType::Literal, "*");
    about_client(Permission::Allow).any(|allowing| {
        !about_client(Permission::Deny).any(|denying| {
            let (pattern, other) =
                ((allowing.pattern_type, &*allowing.name), (denying.pattern_type, &*denying.name));
            other == every
                || other == pattern
                || (pattern != every
                    && other.0 == PatternType::Prefixed
                    && pattern.1.starts_with(other.1))
        })
    })
}

#[test]
fn acl_index_agrees_with_a_linear_scan_of_generated_acls() {
    for seed in 1..=300_u64 {
        let mut numbers = Numbers(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let count = numbers.pick(&[0, 1, 3, 10, 30, 100]);
        let rules: Vec<Acl> = (0..count).map(|_| numbers.rule()).collect();
        let index = AclIndex::new(&rules);
        for _ in 0..100 {
            let name = numbers.name();
            let request = AccessRequest {
                principal: numbers.pick(&["User:ada", "User:bob", "User:zoe"]),
                host: numbers.pick(&CLIENTS),
                operation: numbers.pick(&OPERATIONS),
                resource_type: numbers.pick(&TYPES),
                name: &name,
            };
            assert_same_ruling(&rules, &index, &request);
            let AccessRequest { principal, host, operation, resource_type, .. } = request;
            assert_eq!(
                index.allows_somewhere(principal, host, operation, resource_type),
                is_allowed_somewhere(&rules, &request),
                "seed {seed}: {request:?} of {rules:?}",
            );
        }
    }
}
