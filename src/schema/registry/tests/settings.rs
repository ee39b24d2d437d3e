//! Configurations and modes, and where they hold.

use super::{Bench, level};
use crate::registry::Version;

#[test]
fn subject_config_overrides_context_and_global_config() {
    let mut bench = Bench::play(&[
        (r#"config * {"compatibility":"full"}"#, r#"{"compatibility":"FULL"}"#),
        (r#"config :.west: {"compatibility":"NONE"}"#, r#"{"compatibility":"NONE"}"#),
        (r#"config a {"normalize":true}"#, r#"{"normalize":true}"#),
        (r#"config :.west:a {"compatibility":"FORWARD"}"#, ""),
        (r#"config a {"compatibility":"best"}"#, "42203"),
    ]);
    for (subject, expected) in [
        ("", "FULL"),
        ("a", "FULL"),
        ("b", "FULL"),
        (":.west:a", "FORWARD"),
        (":.west:b", "NONE"),
        (":.east:b", "BACKWARD"),
    ] {
        assert_eq!(level(&bench.registry, subject), expected, "{subject}");
    }
    bench.go_on(&[
        (r#"config :.__GLOBAL: {"compatibility":"FORWARD_TRANSITIVE"}"#, ""),
        ("delete-config *", r#"{"compatibility":"FULL"}"#),
        ("delete-config b", "40401"),
    ]);
    assert_eq!(level(&bench.registry, ":.east:b"), "FORWARD_TRANSITIVE");
    assert_eq!(level(&bench.registry, "b"), "FORWARD_TRANSITIVE");
}

#[test]
fn modes_permit_or_refuse_changes() {
    Bench::play(&[
        ("register a x", "version 1"),
        ("mode a READONLY", "mode READONLY"),
        ("register a x y=", "42205 Subject a in context . is in read-only mode"),
        ("delete a 1", "42205"),
        (r#"config a {"normalize":true}"#, "42205"),
        ("register b x", "version 1"),
        ("mode * READONLY_OVERRIDE", "mode READONLY_OVERRIDE"),
        ("mode b READWRITE", "mode READWRITE"),
        ("register b x y=", "42205"),
        ("delete-mode *", "mode READONLY_OVERRIDE"),
        ("register b x y=", "version 2"),
        ("mode a none", "mode none"),
        ("register a x y=", "version 2"),
        ("mode b FORWARD", "42204"),
        ("delete-mode a", "40401"),
        ("mode :.w:a READONLY", ""),
        ("delete-mode :.w: recursive", "mode none"),
        ("register :.w:a x", "version 1"),
    ]);
}

#[test]
fn config_defaults_and_overrides_are_merged_into_metadata() {
    let mut bench = Bench::play(&[
        (r#"config a {"defaultMetadata":{"properties":{"tag":"d","owner":"me"}}}"#, ""),
        ("register a x tag:own", "version 1"),
        ("register a x tag:own", "version 1"),
        (r#"config a {"overrideMetadata":{"properties":{"owner":"you"}}}"#, ""),
        ("register a x", "version 2"),
    ]);
    let metadata = |bench: &Bench, version| {
        let version = bench.registry.version("a", Version::Number(version), false).unwrap();
        version.content.metadata.as_ref().unwrap().to_string()
    };
    assert_eq!(metadata(&bench, 1), r#"{"properties":{"tag":"own","owner":"me"}}"#);
    assert_eq!(metadata(&bench, 2), r#"{"properties":{"tag":"own","owner":"you"}}"#);
    // A request without a text changes only the metadata, and a version that is asked for is noted
    // in them.
    bench.go_on(&[("register a tag:new version:3", "version 3")]);
    assert_eq!(
        metadata(&bench, 3),
        r#"{"properties":{"tag":"new","owner":"you","confluent:version":"3"}}"#
    );
}
