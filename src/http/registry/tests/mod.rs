//! Requests as clients send them, and the answers that they expect.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod double;

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use serde_json::{Value, json};
use tower::ServiceExt;

use self::double::InMemory;
use super::routes;
use ottla_schema::registry::{Change, NewSchema};

const NONE: Value = Value::Null;
const TYPE: (&str, &str) = ("content-type", "application/vnd.schemaregistry.v1+json");

struct Client {
    registry: Arc<InMemory>,
    router: Router,
}

impl Client {
    fn new() -> Client {
        let registry = Arc::new(InMemory::default());
        Client { router: routes(registry.clone()), registry }
    }

    /// Sends `request`, e.g. `GET /subjects`, and returns the status with the body.
    async fn send(&self, request: &str, headers: &[(&str, &str)], body: &str) -> (u16, String) {
        let (method, path) = request.split_once(' ').unwrap();
        let builder = Request::builder().method(method).uri(path);
        let builder = headers.iter().fold(builder, |it, (name, value)| it.header(*name, *value));
        let request = builder.body(Body::from(body.to_owned())).unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let kind = response.headers().get(header::CONTENT_TYPE).cloned();
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        if !body.is_empty() {
            assert_eq!(kind.unwrap(), TYPE.1);
        }
        (status, String::from_utf8(body.into()).unwrap())
    }

    /// Sends requests in turn. Each must succeed with exactly this answer.
    async fn talk(&self, headers: &[(&str, &str)], dialogue: &[(&str, Value, Value)]) {
        for (request, body, expected) in dialogue {
            let body = if body.is_null() { String::new() } else { body.to_string() };
            let (status, response) = self.send(request, headers, &body).await;
            assert_eq!(status, 200, "{request}: {response}");
            assert_eq!(serde_json::from_str::<Value>(&response).unwrap(), *expected, "{request}");
        }
    }
}

/// Old Java clients fail on members that they do not know.
#[tokio::test]
async fn old_java_clients_get_no_newer_json_fields() {
    let headers = [TYPE, ("user-agent", "Java/1.8.0_292")];
    let string = || json!({"schema": "\"string\""});
    let found = || json!({"subject": "a", "version": 1, "id": 1, "schema": "\"string\""});
    let dialogue = [
        ("GET /subjects", NONE, json!([])),
        ("POST /subjects/a/versions", string(), json!({"id": 1})),
        ("POST /subjects/a/versions", string(), json!({"id": 1})),
        ("GET /schemas/ids/1", NONE, string()),
        ("GET /schemas/ids/1?subject=a", NONE, string()),
        ("POST /subjects/a", string(), found()),
        ("GET /subjects/a/versions/latest", NONE, found()),
        ("GET /subjects/a/versions/1", NONE, found()),
        ("GET /subjects/a/versions", NONE, json!([1])),
        ("DELETE /subjects/a/versions/1", NONE, json!(1)),
        ("GET /subjects/a/versions/1?deleted=true", NONE, found()),
    ];
    Client::new().talk(&headers, &dialogue).await;
}

#[tokio::test]
async fn newer_json_fields_go_to_clients_that_accept_them() {
    let string = || json!({"schema": "\"string\""});
    let guid = "095d71cf-1255-6b9d-5e33-0ad575b3df5d";
    let content = json!({"guid": guid, "schema": "\"string\""});
    let registered = json!({"id": 1, "version": 1, "guid": guid});
    let dialogue = [
        ("POST /subjects/a/versions", string(), registered),
        ("GET /schemas/ids/1", NONE, content.clone()),
        (&format!("GET /schemas/guids/{guid}"), NONE, content),
        (&format!("GET /schemas/guids/{guid}/ids"), NONE, json!([{"context": ".", "id": 1}])),
        (
            "GET /schemas/ids/1?subject=a&fetchMaxId=true",
            NONE,
            json!({"subject": "a", "version": 1, "guid": guid, "schema": "\"string\"", "maxId": 1}),
        ),
    ];
    Client::new().talk(&[TYPE], &dialogue).await;
    let unknown = ("confluent-accept-unknown-properties", "true");
    let java = [TYPE, ("user-agent", "Java/21.0.1"), unknown];
    Client::new().talk(&java, &dialogue).await;
}

#[tokio::test]
async fn every_registry_resource_returns_the_expected_json() {
    let record = |field: &str| {
        let fields = format!("{{\"name\":\"{field}\",\"type\":\"int\"}}");
        json!({"schema": format!("{{\"type\":\"record\",\"name\":\"R\",\"fields\":[{fields}]}}")})
    };
    let client = Client::new();
    for subject in ["a", "b"] {
        let request = format!("POST /subjects/{subject}/versions?normalize=False");
        assert_eq!(client.send(&request, &[TYPE], &record("x").to_string()).await.0, 200);
    }
    let versions = json!([{"subject": "a", "version": 1}, {"subject": "b", "version": 1}]);
    let level = |name: &str| json!({"compatibility": name});
    let shown = |name: &str| json!({"compatibilityLevel": name});
    let mode = |name: &str| json!({"mode": name});
    let clusters =
        json!({"kafka-cluster": "a-cluster", "schema-registry-cluster": "schema-registry"});
    let compatible = "POST /compatibility/subjects/a/versions";
    let dialogue = [
        ("GET /subjects?offset=1&limit=-1", NONE, json!(["b"])),
        ("GET /subjects?subjectPrefix=a", NONE, json!(["a"])),
        ("GET /schemas/types", NONE, json!(["JSON", "PROTOBUF", "AVRO"])),
        ("GET /schemas/ids/1/subjects", NONE, json!(["a", "b"])),
        ("GET /schemas/ids/1/versions", NONE, versions),
        ("GET /subjects/a/versions/1/referencedby", NONE, json!([])),
        ("GET /contexts", NONE, json!(["."])),
        (&format!("{compatible}/latest"), record("x"), json!({"is_compatible": true})),
        (&format!("{compatible}/latest"), record("y"), json!({"is_compatible": false})),
        // The Java client writes this slash.
        (&format!("{compatible}/?verbose=false"), record("y"), json!({"is_compatible": false})),
        ("GET /config", NONE, shown("BACKWARD")),
        ("PUT /config/a", level("FULL"), level("FULL")),
        ("GET /config/a", NONE, shown("FULL")),
        ("GET /config/b?defaultToGlobal=true", NONE, shown("BACKWARD")),
        ("DELETE /config/a", NONE, shown("FULL")),
        ("GET /mode", NONE, mode("READWRITE")),
        ("PUT /mode/a?force=False", mode("READONLY"), mode("READONLY")),
        ("GET /mode/a", NONE, mode("READONLY")),
        ("DELETE /mode/a", NONE, mode("READONLY")),
        ("DELETE /subjects/a", NONE, json!([1])),
        ("GET /subjects?deletedOnly=true", NONE, json!(["a"])),
        ("GET /subjects/a/versions?deletedAsNegative=true&deleted=true", NONE, json!([-1])),
        ("DELETE /subjects/a?permanent=true", NONE, json!([1])),
        ("GET /v1/metadata/id", NONE, json!({"scope": {"path": [], "clusters": clusters}})),
        ("GET /v1/metadata/version", NONE, json!({"version": env!("CARGO_PKG_VERSION")})),
    ];
    client.talk(&[TYPE], &dialogue).await;
    let text = client.send("GET /schemas/ids/1/schema", &[], "").await.1;
    assert_eq!(text, record("x")["schema"].as_str().unwrap());
    assert_eq!(client.send("GET /subjects/b/versions/1/schema", &[], "").await.1, text);
}

#[tokio::test]
async fn subject_paths_accept_escaped_names_and_contexts() {
    let client = Client::new();
    for path in [
        "/subjects/a%2Fb%20c/versions",
        "/subjects/%C3%A9t%C3%A9/versions",
        "/subjects/:.west:a/versions",
        "/contexts/east/subjects/a/versions",
        "/contexts/:.east:/subjects/:.west:b/versions",
    ] {
        let (status, response) =
            client.send(&format!("POST {path}"), &[], r#"{"schema":"\"int\""}"#).await;
        assert_eq!(status, 200, "{path}: {response}");
    }
    let config = || json!({"compatibility": "NONE"});
    let dialogue = [
        ("GET /subjects?subjectPrefix=", NONE, json!(["a/b c", "été"])),
        ("GET /contexts/.east/subjects", NONE, json!([":.east:a"])),
        ("GET /contexts/.west/subjects?subjectPrefix=b", NONE, json!([":.west:b"])),
        ("GET /contexts/west/schemas/ids/1/subjects", NONE, json!([":.west:a", ":.west:b"])),
        ("PUT /contexts/west/config", config(), config()),
        ("GET /config/:.west:", NONE, json!({"compatibilityLevel": "NONE"})),
        ("GET /config", NONE, json!({"compatibilityLevel": "BACKWARD"})),
        ("DELETE /contexts/east/subjects/a", NONE, json!([1])),
        ("DELETE /contexts/east/subjects/a?permanent=true", NONE, json!([1])),
    ];
    client.talk(&[TYPE], &dialogue).await;
    assert_eq!(client.send("DELETE /contexts/.east", &[], "").await, (204, String::new()));
}

/// Clients remember the answer in place of the schema that they sent.
#[tokio::test]
async fn register_response_includes_default_metadata() {
    let client = Client::new();
    let metadata = r#"{"properties":{"owner":"sales"}}"#;
    let config = format!("{{\"defaultMetadata\":{metadata}}}");
    assert_eq!(client.send("PUT /config/a", &[TYPE], &config).await.0, 200);
    let request = "POST /subjects/a/versions";
    let response = client.send(request, &[TYPE], r#"{"schema":"\"int\""}"#).await.1;
    let expected = format!("\"metadata\":{metadata},\"schema\":\"\\\"int\\\"\"");
    assert!(response.contains(&expected), "{response}");
}

/// The JavaScript and Python clients for Protobuf send and read nothing else.
#[tokio::test]
async fn protobuf_schema_can_be_requested_as_a_serialized_descriptor() {
    let client = Client::new();
    let text = "syntax = \"proto3\";\n\nmessage A {\n  int32 x = 1;\n}\n";
    let schema = |text: &str| json!({"schemaType": "PROTOBUF", "schema": text}).to_string();
    assert_eq!(client.send("POST /subjects/a/versions", &[TYPE], &schema(text)).await.0, 200);
    let request = "GET /subjects/a/versions/1/schema?format=serialized";
    let (status, descriptor) = client.send(request, &[], "").await;
    assert_eq!(status, 200, "{descriptor}");
    assert_ne!(descriptor, text);
    // It is the same schema.
    let found = client.send("POST /subjects/a", &[TYPE], &schema(&descriptor)).await.1;
    assert!(found.contains("\"id\":1,"), "{found}");
    // A format that the language does not have gives the usual text.
    let resolved = client.send("GET /schemas/ids/1/schema?format=resolved", &[], "").await.1;
    assert_eq!(resolved, text);
}

#[tokio::test]
async fn schema_just_registered_on_another_node_is_found() {
    let client = Client::new();
    assert_eq!(client.send("GET /schemas/ids/1", &[], "").await.0, 404);
    let schema = NewSchema { schema: Some("\"int\"".to_owned()), ..NewSchema::default() };
    let subject = "a".to_owned();
    let register = Change::Register { subject, schema, normalize: false, force: false };
    client.registry.change_elsewhere(register).unwrap();
    assert_eq!(client.send("GET /schemas/ids/1", &[], "").await.0, 200);
}

#[tokio::test]
async fn registry_errors_have_the_expected_status_and_error_code() {
    let client = Client::new();
    let string = r#"{"schema":"\"string\""}"#;
    assert_eq!(client.send("POST /subjects/a/versions", &[TYPE], string).await.0, 200);
    let form = ("content-type", "text/plain");
    let long = format!("{{\"schema\":\"{}\"}}", " ".repeat(8 << 20));
    let register = "POST /subjects/a/versions";
    for (request, header, body, status, code) in [
        ("GET /schemas/ids/7", TYPE, "", 404, 40403),
        ("GET /schemas/ids/one", TYPE, "", 404, 404),
        ("GET /subjects/b/versions", TYPE, "", 404, 40401),
        ("GET /subjects/a/versions/7", TYPE, "", 404, 40402),
        ("GET /subjects/a/versions/first", TYPE, "", 422, 42202),
        ("POST /subjects/a", TYPE, r#"{"schema":"\"int\""}"#, 404, 40403),
        (register, TYPE, r#"{"schema":"\"int\""}"#, 409, 40901),
        (register, TYPE, r#"{"schema":"{"}"#, 422, 42201),
        (register, TYPE, r#"{"schema":"<a/>","schemaType":"XML"}"#, 422, 42201),
        (register, TYPE, r#"{"schema":"#, 400, 400),
        (register, TYPE, r#"{"schema":7}"#, 400, 400),
        (register, TYPE, r#"["\"string\""]"#, 400, 400),
        (register, TYPE, "", 400, 400),
        (register, TYPE, &long, 413, 413),
        (register, form, string, 415, 415),
        ("PUT /config", TYPE, r#"{"compatibility":"SOME"}"#, 422, 42203),
        ("PUT /mode", TYPE, r#"{"mode":"SOME"}"#, 422, 42204),
        ("PUT /mode", TYPE, "{}", 422, 42204),
        ("GET /config/a", TYPE, "", 404, 40408),
        ("GET /mode/a", TYPE, "", 404, 40409),
        ("GET /subjects?deleted=maybe", TYPE, "", 400, 400),
        ("GET /subjects?limit=few", TYPE, "", 400, 400),
        ("GET /subjects?offset=-1", TYPE, "", 400, 400),
        ("GET /subjects/%FF/versions", TYPE, "", 400, 400),
        ("GET /contexts/a:b/subjects", TYPE, "", 400, 400),
        ("PATCH /subjects", TYPE, "", 405, 405),
        ("GET /associations/resources/-/orders?resourceType=topic", TYPE, "", 404, 404),
        ("POST /associations", TYPE, "{}", 404, 404),
        ("POST /associations:batchGet", TYPE, "{}", 404, 404),
    ] {
        let (found, response) = client.send(request, &[header], body).await;
        let error: Value = serde_json::from_str(&response).unwrap();
        assert_eq!((found, &error["error_code"]), (status, &json!(code)), "{request}: {response}");
        assert!(error["message"].as_str().unwrap().len() > 10, "{request}: {response}");
    }
}
