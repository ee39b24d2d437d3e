//! The kinds, and single rules: their text and what makes them valid.

use super::*;

/// The numbers and names of one kind lead back to it.
macro_rules! assert_found_again {
    ($kind:ident, $codes:expr) => {
        assert_eq!($kind::ALL.iter().map(|kind| kind.code()).collect::<Vec<_>>(), $codes);
        for kind in $kind::ALL.iter().copied() {
            assert_eq!($kind::from_code(kind.code()), Some(kind));
            for name in [kind.name(), kind.title(), &kind.name().to_lowercase()] {
                assert_eq!($kind::from_name(name), Some(kind), "{name}");
            }
        }
        assert_eq!(($kind::from_code(0), $kind::from_name("")), (None, None));
    };
}

#[test]
fn acl_enums_are_found_by_code_and_name() {
    assert_found_again!(ResourceType, (2..=7).collect::<Vec<i8>>());
    assert_found_again!(PatternType, [3, 4]);
    assert_found_again!(Operation, (2..=15).collect::<Vec<i8>>());
    assert_found_again!(Permission, [2, 3]);
    assert_eq!(Operation::DescribeConfigs.name(), "DESCRIBE_CONFIGS");
    assert_eq!(Operation::DescribeConfigs.title(), "DescribeConfigs");
}

#[test]
fn acl_is_displayed_as_a_sentence() {
    for (line, expected) in [
        (
            "allow User:ada * Read Topic Prefixed shop.",
            r#"User:ada is allowed Read on topics that begin with "shop." from any host"#,
        ),
        (
            "deny User:* 10.0.0.7 All Group Literal billing",
            r#"Everybody is denied every operation on the group "billing" from 10.0.0.7"#,
        ),
        (
            "allow User:ada * Write TransactionalId Literal *",
            "User:ada is allowed Write on every transactional id from any host",
        ),
        (
            "allow User:ada * Alter Cluster Literal kafka-cluster",
            "User:ada is allowed Alter on the cluster from any host",
        ),
    ] {
        assert_eq!(acl(line).to_string(), expected);
    }
}

#[test]
fn invalid_acl_is_refused_with_the_reason() {
    for (line, mistake) in [
        ("allow User:ada * Read Topic Literal orders", None),
        ("allow User:ada * All User Literal User:bob", None),
        ("allow User:* * TwoPhaseCommit TransactionalId Prefixed shop", None),
        ("allow User:ada * Alter Cluster Literal kafka-cluster", None),
        ("allow User:ada * Read Topic Literal ", Some("name of the resource is empty")),
        ("allow User:ada * Alter Cluster Literal *", Some("kafka-cluster")),
        ("allow User:ada * Alter Cluster Prefixed kafka-cluster", Some("only be literal")),
        ("allow User:ada * Write Group Literal billing", Some("Write does not exist")),
        ("allow ada * Read Topic Literal orders", Some("type:name")),
        ("deny User:ada 10.0.0.0/8 Read Topic Literal orders", None),
        ("deny User:ada 10.0.0.0/99 Read Topic Literal orders", Some("from 0 to 32")),
        ("deny User:ada  Read Topic Literal orders", Some("host is empty")),
    ] {
        match (acl(line).check(), mistake) {
            (Ok(()), None) => {}
            (Err(sentence), Some(part)) => assert!(sentence.contains(part), "{line}: {sentence}"),
            (checked, _) => panic!("{line}: {checked:?}"),
        }
    }
}
