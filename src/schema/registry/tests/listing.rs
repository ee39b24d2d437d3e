//! Lists with prefixes, pages and filters.

use super::Bench;
use crate::registry::{Deleted, Page, SchemaFilter, SubjectVersion};

fn bench() -> Bench {
    Bench::play(&[
        ("register orders x", ""),
        ("register orders x y=", ""),
        ("register payments x", ""),
        ("register :.west:orders x", ""),
        ("register :.west-1:orders x", ""),
        ("register old x", ""),
        ("delete-subject old", ""),
    ])
}

#[test]
fn subjects_are_listed_by_prefix() {
    let registry = bench().registry;
    for (prefix, listed) in [
        (None, ":.west-1:orders :.west:orders orders payments"),
        (Some(":*:"), ":.west-1:orders :.west:orders orders payments"),
        (Some(":*:o"), ":.west-1:orders :.west:orders orders"),
        (Some(""), "orders payments"),
        (Some("p"), "payments"),
        (Some(":.west:"), ":.west:orders"),
        (Some(":.west:p"), ""),
    ] {
        let subjects = registry.subjects(prefix, Deleted::Hidden, Page::default());
        assert_eq!(subjects.join(" "), listed, "{prefix:?}");
    }
    let page = Page { offset: 1, limit: Some(2) };
    assert_eq!(registry.subjects(Some(""), Deleted::Included, page).join(" "), "orders payments");
    let contexts = registry.contexts(None, Page::default());
    assert_eq!(contexts.join(" "), ". .west .west-1");
}

#[test]
fn schemas_are_listed_with_their_versions() {
    let registry = bench().registry;
    let listed = |filter: &SchemaFilter| {
        let schemas = registry.schemas(filter, Page::default());
        schemas
            .iter()
            .map(|s| format!("{} {}", s.subject, s.version))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let filter = SchemaFilter { prefix: Some(String::new()), ..SchemaFilter::default() };
    assert_eq!(listed(&filter), "orders 1, orders 2, payments 1");
    assert_eq!(
        listed(&SchemaFilter { latest_only: true, ..filter.clone() }),
        "orders 2, payments 1"
    );
    assert_eq!(listed(&SchemaFilter { deleted: Deleted::Only, ..filter.clone() }), "old 1");
    assert_eq!(listed(&SchemaFilter { rule_type: Some("CEL".to_owned()), ..filter }), "");
}

#[test]
fn schema_id_lists_its_subjects_and_versions() {
    let registry = bench().registry;
    let versions = registry.versions_of_id(1, None, false, Page::default()).unwrap();
    let expected = ["orders", "payments"]
        .map(|subject| SubjectVersion { subject: subject.into(), version: 1 });
    assert_eq!(versions, expected);
    let subjects = registry.subjects_of_id(1, None, true, Page::default()).unwrap();
    assert_eq!(subjects.join(" "), "old orders payments");
    assert_eq!(registry.subjects_of_id(9, None, true, Page::default()).unwrap_err().code, 40403);
}
