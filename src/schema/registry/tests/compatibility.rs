//! The seven levels.

use super::{Bench, schema};
use crate::registry::{CompatibilityLevel, Version};

/// May the schema come after versions with the fields `a b=` and `a`?
#[test]
fn each_compatibility_level_checks_its_directions() {
    for (level, new, fits) in [
        ("NONE", "z", true),
        // Reads version 2, which has only `a`, but not the other way round.
        ("BACKWARD", "a", true),
        ("BACKWARD", "c= d=", true),
        ("BACKWARD", "a b", false),
        ("BACKWARD_TRANSITIVE", "a b", false),
        // Version 2 reads it if it has `a`.
        ("FORWARD", "a b", true),
        ("FORWARD", "c=", false),
        ("FULL", "a c=", true),
        ("FULL", "c=", false),
        ("FULL", "a c", false),
        ("FULL_TRANSITIVE", "a c=", true),
    ] {
        let mut bench =
            Bench::play(&[("register s a b=", "version 1"), ("register s a", "version 2")]);
        bench.go_on(&[(&format!(r#"config s {{"compatibility":"{level}"}}"#), "")]);
        let outcome = bench.change(&format!("register s tag:new {new}"));
        assert_eq!(outcome.starts_with("version 3"), fits, "{level} {new}: {outcome}");
    }
}

#[test]
fn only_transitive_levels_look_beyond_the_latest_version() {
    for level in CompatibilityLevel::ALL {
        let mut bench = Bench::play(&[
            (r#"config * {"compatibility":"NONE"}"#, ""),
            ("register s x", "version 1"),
            ("register s x y", "version 2"),
            (&format!(r#"config * {{"compatibility":"{}"}}"#, level.name()), ""),
        ]);
        // It reads version 2, but not version 1; and both read it.
        let outcome = bench.change("register s x y z=");
        let looks_at_first = matches!(
            level,
            CompatibilityLevel::BackwardTransitive | CompatibilityLevel::FullTransitive
        );
        assert_eq!(outcome.starts_with("40901"), looks_at_first, "{}: {outcome}", level.name());
        assert_eq!(outcome.contains("missing in version 1"), looks_at_first, "{outcome}");
        assert!(bench.change("register s x y z= force").starts_with("version 3"));
    }
}

#[test]
fn verbose_compatibility_test_returns_the_reasons() {
    let bench = Bench::play(&[("register s a", "version 1"), ("register s a b=", "version 2")]);
    let test = |version, words, verbose| match bench.registry.test_compatibility(
        "s",
        version,
        &schema(words),
        false,
        verbose,
    ) {
        Ok(answer) => serde_json::to_string(&answer).unwrap(),
        Err(error) => error.code.to_string(),
    };
    for (version, words, verbose, expected) in [
        (None, "a c=", false, r#"{"is_compatible":true}"#),
        (None, "a c=", true, r#"{"is_compatible":true,"messages":[]}"#),
        (Some(Version::Latest), "c", false, r#"{"is_compatible":false}"#),
        (
            Some(Version::Number(1)),
            "b",
            true,
            "missing in version 1 (READER_FIELD_MISSING_DEFAULT_VALUE)",
        ),
        (Some(Version::Number(3)), "b", true, "40402"),
        (None, "", false, "42201"),
        (None, "", true, r#"{"is_compatible":false,"messages":["Invalid schema: Empty schema"]}"#),
    ] {
        let answer = test(version, words, verbose);
        assert!(answer.contains(expected), "{version:?} {words}: {answer}");
    }
    let new = bench.registry.test_compatibility("new", None, &schema("a"), false, false).unwrap();
    assert!(new.is_compatible);
}

#[test]
fn compatibility_is_checked_within_a_compatibility_group() {
    Bench::play(&[
        (r#"config s {"compatibilityGroup":"tag"}"#, ""),
        ("register s a tag:1", "version 1"),
        ("register s b tag:2", "version 2"),
        ("register s a c tag:1", "40901"),
        ("register s a c= tag:1", "version 3"),
    ]);
}
