//! Sets of rules, each with requests and what becomes of them.

use super::*;

/// Describes a ruling by one word. A wish is written `User:ada 10.0.0.7 Read Topic orders`.
fn ruling(rules: &[&str], request: &str) -> &'static str {
    let words: Vec<&str> = request.split(' ').collect();
    let [principal, host, operation, resource_type, name] = words[..] else { panic!("{request}") };
    let operation = Operation::from_name(operation).expect(request);
    let resource_type = ResourceType::from_name(resource_type).expect(request);
    let request = AccessRequest { principal, host, operation, resource_type, name };
    match AclIndex::new(&acls(rules)).rule(&request) {
        Ruling::Allowed(_) => "allowed",
        Ruling::Denied(_) => "denied",
        Ruling::NotAllowed => "not allowed",
        Ruling::NoRules => "no rules",
    }
}

#[test]
fn single_acl_allows_denies_or_ignores_a_request() {
    for (rule, request, expected) in [
        // The client
        ("allow User:ada * Read Topic Literal t", "User:ada h Read Topic t", "allowed"),
        ("allow User:ada * Read Topic Literal t", "User:bob h Read Topic t", "not allowed"),
        ("allow User:* * Read Topic Literal t", "User:bob h Read Topic t", "allowed"),
        ("allow User:ada h Read Topic Literal t", "User:ada h Read Topic t", "allowed"),
        ("allow User:ada h Read Topic Literal t", "User:ada i Read Topic t", "not allowed"),
        // The resource
        ("allow User:ada * Read Topic Literal t", "User:ada h Read Topic tt", "no rules"),
        ("allow User:ada * Read Topic Literal t", "User:ada h Read Group t", "no rules"),
        ("allow User:ada * Read Topic Literal *", "User:ada h Read Topic t", "allowed"),
        ("allow User:ada * Read Topic Literal *", "User:bob h Read Topic t", "not allowed"),
        ("allow User:ada * Read Topic Prefixed t", "User:ada h Read Topic t", "allowed"),
        ("allow User:ada * Read Topic Prefixed t", "User:ada h Read Topic tt", "allowed"),
        ("allow User:ada * Read Topic Prefixed tt", "User:ada h Read Topic t", "no rules"),
        ("allow User:ada * Read Topic Prefixed *", "User:ada h Read Topic t", "no rules"),
        // The operation
        ("allow User:ada * All Topic Literal t", "User:ada h Write Topic t", "allowed"),
        ("allow User:ada * Read Topic Literal t", "User:ada h Describe Topic t", "allowed"),
        ("allow User:ada * Write Topic Literal t", "User:ada h Describe Topic t", "allowed"),
        ("allow User:ada * Delete Topic Literal t", "User:ada h Describe Topic t", "allowed"),
        ("allow User:ada * Alter Topic Literal t", "User:ada h Describe Topic t", "allowed"),
        ("allow User:ada * Create Topic Literal t", "User:ada h Describe Topic t", "not allowed"),
        ("allow User:ada * Describe Topic Literal t", "User:ada h Read Topic t", "not allowed"),
        (
            "allow User:ada * AlterConfigs Topic Literal t",
            "User:ada h DescribeConfigs Topic t",
            "allowed",
        ),
        (
            "allow User:ada * Alter Topic Literal t",
            "User:ada h DescribeConfigs Topic t",
            "not allowed",
        ),
        ("deny User:ada * Read Topic Literal t", "User:ada h Read Topic t", "denied"),
        ("deny User:ada * Read Topic Literal t", "User:ada h Describe Topic t", "not allowed"),
        ("deny User:ada * All Topic Literal t", "User:ada h Describe Topic t", "denied"),
    ] {
        assert_eq!(ruling(&[rule], request), expected, "{rule} / {request}");
    }
    assert_eq!(ruling(&[], "User:ada h Read Topic t"), "no rules");
}

#[test]
fn deny_acl_wins_over_allow_for_every_pattern() {
    const PATTERNS: [&str; 5] = [
        "Literal shop.orders",
        "Literal *",
        "Prefixed s",
        "Prefixed shop.",
        "Prefixed shop.orders",
    ];
    for allowed in PATTERNS {
        for denied in PATTERNS {
            for client in ["User:ada *", "User:ada h", "User:* *", "User:* h"] {
                let rules = [
                    &*format!("allow User:ada h Read Topic {allowed}"),
                    &*format!("deny {client} Read Topic {denied}"),
                ];
                assert_eq!(ruling(&rules, "User:ada h Read Topic shop.orders"), "denied");
                assert_eq!(ruling(&rules, "User:ada h Describe Topic shop.orders"), "allowed");
            }
        }
    }
}

#[test]
fn authorize_by_resource_type_allows_unless_a_deny_dominates() {
    for (expected, rules) in [
        (false, &[][..]),
        (true, &["allow User:ada * Write Topic Literal t"]),
        (true, &["allow User:* h All Topic Prefixed t"]),
        (false, &["allow User:ada i Write Topic Literal t"]),
        (false, &["allow User:ada * Read Topic Literal t"]),
        (false, &["allow User:ada * Write Group Literal t"]),
        (false, &["allow User:ada * Write Topic Literal t", "deny User:* * All Topic Literal *"]),
        (
            false,
            &["allow User:ada * Write Topic Literal t", "deny User:ada * Write Topic Literal t"],
        ),
        (
            false,
            &["allow User:ada * Write Topic Literal to", "deny User:* * Write Topic Prefixed t"],
        ),
        (
            false,
            &["allow User:ada * Write Topic Prefixed t", "deny User:* * Write Topic Prefixed t"],
        ),
        // These deny only a part of what is allowed, or something else.
        (true, &["allow User:ada * Write Topic Prefixed t", "deny User:* * Write Topic Literal t"]),
        (
            true,
            &["allow User:ada * Write Topic Prefixed t", "deny User:* * Write Topic Prefixed to"],
        ),
        (true, &["allow User:ada * Write Topic Literal *", "deny User:* * Write Topic Prefixed t"]),
        (
            true,
            &["allow User:ada * Write Topic Literal t", "deny User:bob * Write Topic Literal *"],
        ),
        (true, &["allow User:ada * Write Topic Literal t", "deny User:ada * Read Topic Literal *"]),
    ] {
        let index = AclIndex::new(&acls(rules));
        let allowed =
            index.allows_somewhere("User:ada", "h", Operation::Write, ResourceType::Topic);
        assert_eq!(allowed, expected, "{rules:?}");
        assert_eq!((index.len(), index.is_empty()), (rules.len(), rules.is_empty()));
    }
}

#[test]
fn duplicate_acl_is_indexed_once() {
    let rules = acls(&["allow User:ada * Write Topic Literal t"; 2]);
    assert_eq!(AclIndex::new(&rules).len(), 1);
}
