//! Filters, each with the rules it selects.

use super::*;

#[test]
fn pattern_filters_are_found_by_code_and_name() {
    for (code, name, filter) in [
        (1, "any", PatternFilter::Any),
        (2, "Match", PatternFilter::Match),
        (3, "LITERAL", PatternFilter::Exactly(PatternType::Literal)),
        (4, "Prefixed", PatternFilter::Exactly(PatternType::Prefixed)),
    ] {
        assert_eq!((filter.code(), PatternFilter::from_code(code)), (code, Some(filter)));
        assert_eq!(PatternFilter::from_name(name), Some(filter));
    }
    assert_eq!(PatternFilter::from_code(0), None);
}

#[test]
fn acl_filter_selects_by_pattern_type_and_name() {
    use PatternFilter::{Any, Exactly, Match};
    const PATTERNS: [(PatternType, &str); 6] = [
        (PatternType::Literal, "shop"),
        (PatternType::Prefixed, "shop"),
        (PatternType::Literal, "shop.orders"),
        (PatternType::Prefixed, "shop.orders"),
        (PatternType::Literal, "*"),
        (PatternType::Prefixed, "*"),
    ];
    for (pattern, name, expected) in [
        (Any, None, vec![0, 1, 2, 3, 4, 5]),
        (Match, None, vec![0, 1, 2, 3, 4, 5]),
        (Exactly(PatternType::Literal), None, vec![0, 2, 4]),
        (Exactly(PatternType::Prefixed), None, vec![1, 3, 5]),
        (Any, Some("shop"), vec![0, 1]),
        (Match, Some("shop"), vec![0, 1, 4]),
        (Match, Some("shop.orders"), vec![1, 2, 3, 4]),
        (Match, Some("*"), vec![4, 5]),
        (Match, Some("other"), vec![4]),
        (Exactly(PatternType::Literal), Some("shop"), vec![0]),
        (Exactly(PatternType::Prefixed), Some("shop.orders"), vec![3]),
        (Exactly(PatternType::Literal), Some("*"), vec![4]),
    ] {
        let filter = AclFilter { pattern, name: name.map(str::to_owned), ..Default::default() };
        let selected: Vec<usize> = (0..PATTERNS.len())
            .filter(|&number| {
                let (pattern_type, name) = PATTERNS[number];
                let rule = acl("allow User:ada * Read Topic Literal orders");
                filter.matches(&Acl { pattern_type, name: name.to_owned(), ..rule })
            })
            .collect();
        assert_eq!(selected, expected, "{pattern:?} {name:?}");
    }
}

#[test]
fn acl_filter_compares_other_fields_literally() {
    let rule = acl("allow User:ada 10.0.0.7 Read Topic Literal orders");
    let any = AclFilter::default();
    let text = |text: &str| Some(text.to_owned());
    for (filter, expected) in [
        (AclFilter { resource_type: Some(ResourceType::Topic), ..any.clone() }, true),
        (AclFilter { resource_type: Some(ResourceType::Group), ..any.clone() }, false),
        (AclFilter { principal: text("User:ada"), ..any.clone() }, true),
        (AclFilter { principal: text("User:*"), ..any.clone() }, false),
        (AclFilter { host: text("10.0.0.7"), ..any.clone() }, true),
        (AclFilter { host: text("*"), ..any.clone() }, false),
        (AclFilter { operation: Some(Operation::Read), ..any.clone() }, true),
        (AclFilter { operation: Some(Operation::All), ..any.clone() }, false),
        (AclFilter { operation: Some(Operation::Describe), ..any.clone() }, false),
        (AclFilter { permission: Some(Permission::Allow), ..any.clone() }, true),
        (AclFilter { permission: Some(Permission::Deny), ..any }, false),
    ] {
        assert_eq!(filter.matches(&rule), expected, "{filter:?}");
    }
}
