//! Versions and subjects are first hidden and then forgotten, but never their ids.

use super::{Bench, compact, replay};
use crate::registry::Deleted;

#[test]
fn version_needs_a_soft_delete_before_a_permanent_delete() {
    let mut bench = Bench::play(&[
        ("delete a 1", "40401"),
        ("register a x", "version 1"),
        ("register a x y=", "version 2"),
        ("delete a 3", "40402"),
        ("delete a 1 permanently", "40407"),
        ("delete a 1", "deleted 1"),
        ("delete a 1", "40406"),
    ]);
    assert_eq!(bench.versions("a", Deleted::Hidden), "[2]");
    assert_eq!(bench.versions("a", Deleted::Negative), "[-1, 2]");
    assert_eq!(bench.versions("a", Deleted::Only), "[1]");
    // Records with its id can still be read.
    assert!(bench.registry.schema_by_id(1, None).unwrap().deleted);
    bench.go_on(&[
        ("delete a 1 permanently", "deleted 1"),
        ("delete a latest", "deleted 2"),
        ("delete a latest", "40402"),
    ]);
    assert_eq!(bench.registry.schema_by_id(1, None).unwrap_err().code, 40403);
}

#[test]
fn subject_needs_a_soft_delete_before_a_permanent_delete() {
    let mut bench = Bench::play(&[
        ("delete-subject a", "40401"),
        ("register a x", "version 1"),
        ("register a x y=", "version 2"),
        ("register b x", "version 1"),
        (r#"config a {"compatibility":"FULL"}"#, ""),
        ("delete-subject a permanently", "40405"),
        ("delete a 1", "deleted 1"),
        ("delete-subject a", "deleted [2]"),
        ("delete-subject a", "40404"),
    ]);
    assert_eq!(bench.subjects(Deleted::Hidden), "b");
    assert_eq!(bench.subjects(Deleted::Only), "a");
    assert_eq!(bench.versions("a", Deleted::Hidden), "40401");
    bench.go_on(&[("delete-subject a permanently", "deleted [1, 2]")]);
    assert_eq!(bench.subjects(Deleted::Included), "b");
    // Its settings are gone with it.
    assert_eq!(bench.registry.config(Some("a"), false).unwrap_err().code, 40408);
}

#[test]
fn soft_deleted_schema_registers_again_with_its_id_and_a_new_version() {
    let bench = Bench::play(&[
        ("register a x", "version 1 id 1"),
        ("delete-subject a", "deleted [1]"),
        ("register a x", "version 2 id 1"),
    ]);
    assert_eq!(bench.versions("a", Deleted::Included), "[2]");
}

#[test]
fn schema_ids_are_not_reused_even_after_compaction() {
    let mut bench = Bench::play(&[
        ("register a x", "version 1 id 1"),
        ("register b y", "version 1 id 2"),
        ("delete-subject b", "deleted [1]"),
        ("delete-subject b permanently", "deleted [1]"),
    ]);
    bench.registry = replay(&compact(&bench.log, false));
    bench.go_on(&[("register b y", "version 1 id 3"), ("register c x", "version 1 id 1")]);
}

#[test]
fn soft_deletes_survive_compaction() {
    let bench = Bench::play(&[
        ("register a x", "version 1"),
        ("register a x y=", "version 2"),
        ("delete-subject a", "deleted [1, 2]"),
        ("mode a IMPORT force", ""),
        ("register a z id:9 version:1", "version 1 id 9"),
        ("mode a READWRITE", ""),
        // Only version 1 is left to be hidden, but version 2 was hidden by a record with this key.
        ("delete-subject a", "deleted [1]"),
    ]);
    assert_eq!(replay(&compact(&bench.log, false)), bench.registry);
}
