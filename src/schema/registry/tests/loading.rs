//! Loading is quick because it parses no schema, and equal schemas take their memory once.

use std::sync::Arc;

use super::{Bench, Version};

#[test]
fn equal_schemas_share_one_allocation() {
    let bench =
        Bench::play(&[("register a x", ""), ("register b x", ""), ("register :.w:c x", "")]);
    let content =
        |subject| bench.registry.version(subject, Version::Latest, false).unwrap().content;
    assert!(Arc::ptr_eq(&content("a"), &content("b")));
    assert!(Arc::ptr_eq(&content("a"), &content(":.w:c")));
}
