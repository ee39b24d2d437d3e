//! The hash from which a schema's GUID is made. It is computed as in other registries, so that a
//! schema has the same GUID everywhere.

use std::collections::{BTreeMap, BTreeSet};

use md5::Context;
use uuid::Uuid;

use super::reference::Reference;
use crate::document::Document;

/// Begins metadata and rule sets, so that an empty one differs from none.
const PRESENT: [u8; 1] = [1];

pub(super) fn fingerprint(
    schema: &str,
    references: &[Reference],
    metadata: Option<&Document>,
    rule_set: Option<&Document>,
) -> Uuid {
    let mut hash = Context::new();
    hash.consume(schema);
    for reference in references {
        hash.consume(reference.name.as_ref());
        hash.consume(reference.subject.as_ref());
        hash.consume(reference.version.to_be_bytes());
    }
    if let Some(metadata) = metadata {
        hash.consume(PRESENT);
        add_metadata(&mut hash, metadata);
    }
    if let Some(rule_set) = rule_set {
        hash.consume(PRESENT);
        add_rule_set(&mut hash, rule_set);
    }
    Uuid::from_bytes(hash.finalize().into())
}

fn add_metadata(hash: &mut Context, metadata: &Document) {
    for (tagged, tags) in sorted_members(metadata.get("tags")) {
        hash.consume(tagged);
        add_set(hash, Some(tags));
    }
    add_map(hash, metadata.get("properties"));
    add_set(hash, metadata.get("sensitive"));
}

fn add_rule_set(hash: &mut Context, rule_set: &Document) {
    for kind in ["migrationRules", "domainRules", "encodingRules"] {
        if let Some(Document::List(rules)) = rule_set.get(kind) {
            rules.iter().for_each(|rule| add_rule(hash, rule));
        }
    }
    add_text(hash, rule_set.get("enableAt"), "");
}

fn add_rule(hash: &mut Context, rule: &Document) {
    for (name, default) in
        [("name", ""), ("doc", ""), ("kind", "TRANSFORM"), ("mode", "WRITEREAD"), ("type", "")]
    {
        add_text(hash, rule.get(name), default);
    }
    add_set(hash, rule.get("tags"));
    add_map(hash, rule.get("params"));
    for name in ["expr", "onSuccess", "onFailure"] {
        add_text(hash, rule.get(name), "");
    }
    if rule.get("disabled") == Some(&Document::Bool(true)) {
        hash.consume(PRESENT);
    }
}

fn add_text(hash: &mut Context, value: Option<&Document>, default: &str) {
    hash.consume(value.and_then(text).as_deref().unwrap_or(default));
}

fn add_map(hash: &mut Context, map: Option<&Document>) {
    for (name, value) in sorted_members(map) {
        hash.consume(name);
        add_text(hash, Some(value), "");
    }
}

fn add_set(hash: &mut Context, set: Option<&Document>) {
    if let Some(Document::List(items)) = set {
        for item in items.iter().filter_map(text).collect::<BTreeSet<_>>() {
            hash.consume(item);
        }
    }
}

fn sorted_members(object: Option<&Document>) -> BTreeMap<&str, &Document> {
    match object {
        Some(Document::Object(members)) => {
            members.iter().map(|(name, value)| (name.as_str(), value)).collect()
        }
        _ => BTreeMap::new(),
    }
}

/// The value as text. Other registries also take numbers and truth values where text belongs.
fn text(value: &Document) -> Option<String> {
    match value {
        Document::Text(text) => Some(text.clone()),
        Document::Number(_) | Document::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn fingerprint_is_the_md5_of_all_parts_in_a_fixed_order() {
        let reference = Reference { name: "n".into(), subject: "s".into(), version: 2 };
        let metadata = Document::parse(
            r#"{"sensitive":["z","y"],"properties":{"b":"2","a":"1"},"tags":{"f":["t2","t1"]}}"#,
        );
        let rules = Document::parse(
            r#"{"domainRules":[{"name":"r","type":"CEL","expr":"x","disabled":true}]}"#,
        );
        let hashed = b"textns\0\0\0\x02\x01ft1t2a1b2yz\x01rTRANSFORMWRITEREADCELx\x01";
        assert_eq!(
            fingerprint("text", &[reference], Some(&metadata.unwrap()), Some(&rules.unwrap())),
            Uuid::from_bytes(md5::compute(hashed).into())
        );
    }

    #[test]
    fn fingerprint_of_plain_text_matches_the_md5_test_vector() {
        assert_eq!(
            fingerprint("message digest", &[], None, None).simple().to_string(),
            "f96b697d7cb7938d525a2f31aaf161d0"
        );
    }
}
