//! Schemas as text, and as descriptors.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::{Schema, proto3, referenced, schema};

const ORDER: &str = r#"// A comment.
syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import 'confluent/meta.proto';
option java_package = "com.shop"; option (confluent.file_meta).doc = 'it''s';
message Order {
  string id=1; // A comment.
  reserved "old", "older"; reserved 7, 9 to 11, 100 to max;
  Line line = 3 [deprecated=true, json_name="l"];
  google.protobuf.Timestamp at = 2;
  map<string,Line> more = 4;
  oneof payment { string card = 6; int32 cash = 5 [(confluent.field_meta) = {tags: ["PII" "!"] doc:"é"}]; }
  message Line { optional int32 count = 1; }
  enum State { OPEN = 0; CLOSED = 1; }
}
service Shop { rpc Buy(Order) returns (stream Order.Line); }
"#;

const CANONICAL: &str = r#"syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "com.shop";
option (confluent.file_meta).doc = "its";

message Order {
  reserved "old", "older";
  reserved 7, 9 to 11, 100 to max;

  string id = 1;
  Line line = 3 [
    deprecated = true,
    json_name = "l"
  ];
  google.protobuf.Timestamp at = 2;
  map<string, Line> more = 4;

  oneof payment {
    string card = 6;
    int32 cash = 5 [(confluent.field_meta) = {
      tags: [
        "PII!"
      ],
      doc: "é"
    }];
  }

  message Line {
    optional int32 count = 1;
  }
  enum State {
    OPEN = 0;
    CLOSED = 1;
  }
}

service Shop {
  rpc Buy (Order) returns (stream Order.Line);
}
"#;

const NORMALIZED: &str = r#"syntax = "proto3";
package shop;

import "confluent/meta.proto";
import "google/protobuf/timestamp.proto";

option (confluent.file_meta) = {
  doc: "its"
};
option java_package = "com.shop";

message Order {
  reserved 7;
  reserved 9 to 11;
  reserved 100 to max;
  reserved "old";
  reserved "older";

  string id = 1;
  .google.protobuf.Timestamp at = 2;
  .shop.Order.Line line = 3 [
    deprecated = true,
    json_name = "l"
  ];
  map<string, .shop.Order.Line> more = 4;

  oneof payment {
    int32 cash = 5 [(confluent.field_meta) = {
      doc: "é",
      tags: "PII!"
    }];
    string card = 6;
  }

  message Line {
    optional int32 count = 1;
  }
  enum State {
    OPEN = 0;
    CLOSED = 1;
  }
}

service Shop {
  rpc Buy (.shop.Order) returns (stream .shop.Order.Line);
}
"#;

#[test]
fn texts_have_the_layout_of_other_registries() {
    let order = schema(ORDER);
    assert_eq!(order.canonical(), CANONICAL);
    assert_eq!(order.normalized(), NORMALIZED);
    assert_eq!(schema(CANONICAL).canonical(), CANONICAL);
    assert_eq!(schema(NORMALIZED).normalized(), NORMALIZED);
    assert_eq!(order.record_name().as_deref(), Some("shop.Order"));
}

#[test]
fn printed_schema_parses_back_to_the_same_schema() {
    for text in [
        "",
        "message A {}",
        "syntax = \"proto2\"; message A { required string a = 1 [default = \"a\\\"\\n\\\\\"]; }",
        "message A { optional bytes a = 1 [default = \"\\377\\\"\"]; optional double b = 2 [default = -inf]; }",
        "message A { extensions 100 to 200, 300; extend A { optional int32 x = 100; } }",
        "message A { repeated group G = 1 { optional int32 a = 1; } message B {} }",
        "enum E { option allow_alias = true; reserved -5 to -1, 7 to max; A = 1; B = 1 [deprecated = true]; }",
        "import \"google/protobuf/any.proto\"; import public \"google/protobuf/empty.proto\"; \
            import \"google/protobuf/any.proto\";",
    ] {
        let first = schema(text);
        let again = schema(&first.canonical());
        assert_eq!(again.canonical(), first.canonical(), "{text}");
        assert_eq!(again.normalized(), first.normalized(), "{text}");
        assert_eq!(schema(&first.normalized()).normalized(), first.normalized(), "{text}");
        assert_eq!(schema(&first.serialized()).normalized(), first.normalized(), "{text}");
    }
}

#[test]
fn confluent_field_meta_option_needs_no_import() {
    let text = "message A { optional int32 a = 1 [(confluent.field_meta) = { params: { key: \"scale\" } }]; }";
    let annotated = schema(text);
    assert!(!annotated.canonical().contains("import"));
    assert!(
        schema(&annotated.serialized()).canonical().contains("import \"confluent/meta.proto\";")
    );
}

#[test]
fn serialized_descriptor_parses_like_its_text() {
    let order = schema(ORDER);
    let sent = schema(&order.serialized());
    assert_eq!(sent.normalized(), NORMALIZED);
    assert_eq!(schema(&sent.canonical()).canonical(), sent.canonical());
    // Maps stay messages: the clients that send descriptors count them among the nested messages.
    assert!(sent.canonical().contains("    option map_entry = true;"), "{}", sent.canonical());
    assert!(sent.canonical().contains("  repeated .shop.Order.MoreEntry more = 4;"));
}

#[test]
fn imports_are_found_among_the_references_and_the_known_files() {
    let leaf =
        referenced("leaf.proto", "syntax = \"proto3\"; package l; message Leaf { int32 a = 1; }");
    let inner = referenced("inner.proto", "import public \"leaf.proto\";");
    let middle =
        referenced("middle.proto", &BASE64_STANDARD.encode(b"\x1a\x0binner.proto\x50\x00"));
    let text = "import \"middle.proto\"; message A { optional l.Leaf leaf = 1; }";
    assert!(Schema::parse(text, &[leaf.clone(), inner.clone(), middle]).is_ok());
    let error = Schema::parse(text, &[leaf, inner]).unwrap_err().to_string();
    assert!(error.starts_with("it imports `middle.proto`, which is not among"), "{error}");

    for (file, name) in [
        ("google/type/money", "google.type.Money"),
        ("google/type/month", "google.type.Month"),
        ("google/type/datetime", "google.type.DateTime"),
        ("google/type/phone_number", "google.type.PhoneNumber"),
        ("google/type/color", "google.type.Color"),
        ("google/protobuf/struct", "google.protobuf.Value"),
        ("confluent/type/decimal", "confluent.type.Decimal"),
        ("confluent/meta", "confluent.Meta"),
    ] {
        proto3(&format!("import \"{file}.proto\"; message A {{ {name} a = 1; }}"));
    }
}

#[test]
fn file_with_only_a_public_import_has_the_imported_messages() {
    let inner = referenced("b.proto", "package b; message B { optional int32 a = 1; }");
    let outer = Schema::parse("import public \"b.proto\";", &[inner]).unwrap();
    assert_eq!(outer.record_name().as_deref(), Some("b.B"));
    assert_eq!(outer.decode(&outer.encode("{\"a\": 5}").unwrap()).unwrap(), "{\"a\":5}");
}

#[test]
fn an_import_that_only_options_need_may_be_missing() {
    let text = |least: i32| {
        format!(
            "syntax = \"proto3\"; package shop; import \"validate/validate.proto\"; import \"unused.proto\"; \
             message Order {{ option (validate.disabled) = true; \
             string id = 1 [deprecated = true, (validate.rules).string.min_len = {least}]; }}"
        )
    };
    let order = schema(&text(1));
    for written in [order.canonical(), order.normalized()] {
        for part in ["validate/validate.proto", "(validate.disabled) = true", "min_len = 1"] {
            assert!(written.contains(part), "{part}: {written}");
        }
    }
    assert_eq!(schema(&order.normalized()).normalized(), order.normalized());
    assert_ne!(schema(&text(2)).normalized(), order.normalized());
    assert_eq!(order.decode(&order.encode("{\"id\":\"a\"}").unwrap()).unwrap(), "{\"id\":\"a\"}");
}
