//! Schemas, and records that are read by them.

use bytes::Bytes;
use ottla::schema::registry::{Record, Registry};
use ottla::schema::{Parsed, Roles, Rules, SchemaType};

use super::{block, blocks};

const TYPES: [SchemaType; 3] = [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf];

/// Two schemas of one language, and a record of the first. What a schema reads from bytes it has to
/// be able to write.
pub fn schemas(data: &Bytes) {
    let mut rest = data.clone();
    if rest.is_empty() {
        return;
    }
    let language = TYPES[usize::from(rest.split_to(1)[0]) % TYPES.len()];
    let mut schema = || {
        let text = block(&mut rest)?;
        let text = std::str::from_utf8(&text).ok()?;
        let registered = Parsed::parse(language, text, &[], Rules::Registered).ok();
        let is_new = Parsed::parse(language, text, &[], Rules::New).is_ok();
        assert!(registered.is_some() || !is_new, "only a new schema may be so: {text}");
        registered
    };
    let Some(first) = schema() else { return };
    let again = Parsed::parse(language, &first.canonical(), &[], Rules::Registered);
    assert!(again.is_ok(), "the stored text is no schema: {:?}", again.err());
    let _ = first.normalized();
    if let Some(second) = schema() {
        let _ = second.cannot_read(&first, Roles { reader: "the new one", writer: "the old one" });
    }
    let Some(record) = block(&mut rest) else { return };
    // JSON is shown as it was written, whether it fits or not.
    if let (Ok(json), false) = (first.decode(&record), language == SchemaType::Json) {
        let written = first.encode(&json);
        assert!(written.is_ok(), "{json} cannot be written: {:?}", written.err());
    }
}

pub fn schema_seeds() -> Vec<Vec<u8>> {
    let avro = r#"{"type":"record","name":"a.Order","fields":[{"name":"id","type":"long"},
        {"name":"price","type":["null","double"],"default":null},
        {"name":"lines","type":{"type":"array","items":"string"},"default":[]}]}"#;
    let json = r##"{"type":"object","properties":{"id":{"type":"integer"},"a":{"$ref":"#/$defs/a"}},
        "required":["id"],"$defs":{"a":{"enum":["x","y"]}}}"##;
    let protobuf = "syntax = \"proto3\"; package shop; message Order { int64 id = 1; \
                    oneof paid { string card = 2; bool cash = 3; } map<string, int32> n = 4; }";
    let seed = |language: u8, old: &str, new: &str, record: &[u8]| {
        let mut seed = vec![language];
        seed.extend(blocks([old.as_bytes(), new.as_bytes(), record]));
        seed
    };
    vec![
        seed(0, avro, &avro.replace("long", "int"), &[2, 2, 0, 0, 0, 0, 0, 0, 0, 0, 2, 2, b'a', 0]),
        seed(0, r#""string""#, r#""bytes""#, b"\x04ab"),
        seed(1, json, &json.replace("integer", "number"), br#"{"id":1,"a":"x"}"#),
        seed(2, protobuf, &protobuf.replace("int64", "string"), &[0, 8, 1, 24, 1]),
    ]
}

/// Stored records of the registry's topic, as any writer may have left them.
pub fn registry(data: &Bytes) {
    let (mut rest, mut registry) = (data.clone(), Registry::default());
    while let Some(key) = block(&mut rest) {
        let value = block(&mut rest).filter(|value| !value.is_empty());
        let record = Record { key, value };
        let _ = registry.apply(&record);
    }
}

pub fn registry_seeds() -> Vec<Vec<u8>> {
    let parts: [&[u8]; 8] = [
        br#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#,
        br#"{"subject":"a","version":1,"id":1,"schema":"\"string\"","deleted":false}"#,
        br#"{"keytype":"CONFIG","subject":"a","magic":0}"#,
        br#"{"subject":"a","compatibilityLevel":"FULL"}"#,
        br#"{"keytype":"MODE","subject":null,"magic":0}"#,
        br#"{"mode":"IMPORT"}"#,
        br#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#,
        br#"{"subject":"a","version":1}"#,
    ];
    vec![blocks(parts)]
}
