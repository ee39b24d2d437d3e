//! Schemas that refer to others.

use super::{Bench, schema};
use crate::registry::{Page, Version};

#[test]
fn referenced_versions_cannot_be_deleted() {
    let mut bench = Bench::play(&[
        ("register money x name:Money", "version 1 id 1"),
        ("register order a needs:Money@money/1", "version 1 id 2"),
        (
            "delete money 1",
            "42206 One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=money,version=1}.",
        ),
        ("delete-subject money", "42206"),
        ("delete order 1", "deleted 1"),
        ("delete money 1", "deleted 1"),
        ("delete money 1 permanently", "42206"),
        (
            "register other needs:Money@money/1",
            "42201 Invalid schema: it refers to version 1 of subject \"money\", which is deleted",
        ),
    ]);
    let referring = |deleted| {
        bench.registry.referenced_by("money", Version::Number(1), deleted, Page::default()).unwrap()
    };
    assert_eq!((referring(false), referring(true)), (vec![], vec![2]));
    bench.go_on(&[
        ("delete order 1 permanently", "deleted 1"),
        ("delete money 1 permanently", "deleted 1"),
    ]);
}

#[test]
fn transitive_references_are_resolved() {
    let mut bench = Bench::play(&[
        ("register a x name:A", "version 1"),
        ("register b needs:A@a/1 name:B", "version 1"),
        ("register c needs:B@b/-1 name:C", "version 1"),
    ]);
    let c = bench.registry.version("c", Version::Latest, false).unwrap();
    assert_eq!(c.content.references[0].version, 1, "the latest version has a number");
    assert!(bench.registry.parse(&c).is_ok());
    bench.go_on(&[
        ("register c needs:B@b/1 name:C", "version 1"),
        ("register d needs:B@b/2", "42201"),
    ]);
}

#[test]
fn lookup_finds_a_schema_with_inlined_references() {
    let mut bench = Bench::play(&[
        ("register money x name:Money", "version 1 id 1"),
        ("register order a needs:Money@money/1", "version 1 id 2"),
        ("register order a b= needs:Money@money/1", "version 2 id 3"),
    ]);
    let money = r#"{"type":"record","name":"Money","fields":[{"name":"x","type":"string"}]}"#;
    let mut written_out = schema("a needs:Money@money/1");
    written_out.references = None;
    written_out.schema = written_out
        .schema
        .map(|text| text.replace(r#""type":"Money""#, &format!(r#""type":{money}"#)));
    let found = bench.registry.lookup("order", &written_out, false, false).unwrap();
    assert_eq!((found.version, found.id), (1, 2));
    assert_eq!(bench.register("order", written_out), "version 1 id 2");
}

#[test]
fn reference_loops_are_refused() {
    // Only an import can make one.
    let text = |version: i32, target: &str, name: &str| {
        format!("register {name} needs:{target}@{}/1 name:{name} id:{version} version:1", target)
    };
    let mut bench = Bench::play(&[
        ("mode * IMPORT", "mode IMPORT"),
        ("register A x name:A id:1 version:1", "version 1"),
    ]);
    bench.go_on(&[
        (&text(2, "A", "B"), "version 1"),
        (&text(3, "B", "A"), "42201 Invalid schema: the references form a loop"),
    ]);
}
