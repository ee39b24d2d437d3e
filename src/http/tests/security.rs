//! Tests the routes for ACLs, users and quotas. `parity` has their verdicts.

use super::revoking::with_root;
use super::users::{RESTRICTED, signed_in};
use super::*;

async fn talk_as_root(served: &Served, dialogue: &[(&str, Value, u16, &str)]) {
    for (request, body, status, says) in dialogue {
        let (found, response) = served.send_as("root", request, body).await;
        assert_eq!(found, *status, "{request} {body}: {response}");
        assert!(response.contains(says), "{request} {body}: {response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acls_are_created_explained_and_deleted_one_by_one() {
    let served = with_root().await;
    let acl = |key: &str, value: &str| {
        let mut acl = json!({
            "principal": "User:ada", "permission": "allow", "operation": "READ", "resource_type": "Topic",
            "pattern_type": "Prefixed", "name": "shop.", "host": "*",
        });
        acl[key] = value.into();
        acl
    };
    let with_valid = |key, value| json!({"acls": [acl("host", "*"), acl(key, value)]});
    let (create, none) = ("POST /api/v1/acls", Value::Null);
    let explain = "GET /api/v1/acls/explanation?principal=User:ada&resource_type=Topic&name=shop.a&operation=Read";
    let delete = "DELETE /api/v1/acls?principal=User:ada&permission=Allow&operation=Read&resource_type=Topic\
                  &pattern_type=Prefixed&name=shop.";
    talk_as_root(
        &served,
        &[
            (create, with_valid("host", "web-1"), 400, "never applies"),
            (create, with_valid("principal", "user:ada"), 400, "as User:ada"),
            (create, with_valid("name", "shop.*"), 400, "no topic has *"),
            (create, with_valid("principal", "User:"), 400, "as User:ada"),
            (create, with_valid("operation", "ClusterAction"), 400, "does not exist for"),
            (create, with_valid("pattern_type", "Match"), 400, "one of Literal, Prefixed"),
            (explain, none.clone(), 200, "may not Read"),
            (create, with_valid("host", "::1"), 204, ""),
            ("GET /api/v1/acls", none.clone(), 200, r#""host":"0:0:0:0:0:0:0:1""#),
            (explain, none.clone(), 200, "User:ada may Read"),
            // A field that is left out must not select all.
            (delete, none.clone(), 400, "missing field `host`"),
            (&format!("{delete}&host=*"), none.clone(), 204, ""),
            (explain, none.clone(), 200, "may not Read"),
            (&format!("{explain}&host=::1"), none.clone(), 200, "User:ada may Read"),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_password_replaces_the_old_one_of_each_mechanism() {
    let served = with_root().await;
    served.with_user("ada", &[]).await;
    let status = async |password| {
        served.send("GET /api/v1/session", &signed_in("ada", password), "").await.0
    };
    let (set, delete, none) = ("PUT /api/v1/users/ada", "DELETE /api/v1/users/ada", Value::Null);
    let both = r#"{"name":"ada","mechanisms":{"SCRAM-SHA-256":4096,"SCRAM-SHA-512":4096}"#;
    talk_as_root(
        &served,
        &[
            (set, json!({"password": ""}), 400, "is empty"),
            (set, json!({"password": "new"}), 204, ""),
            ("GET /api/v1/users", none.clone(), 200, both),
            // The nodes of this test do not authenticate.
            ("PUT /api/v1/users/ANONYMOUS", json!({"password": "x"}), 400, "locked out"),
            ("DELETE /api/v1/users/ANONYMOUS", none.clone(), 400, "locked out"),
        ],
    )
    .await;
    assert_eq!((status("secret").await, status("new").await), (401, 200));
    talk_as_root(&served, &[(delete, none.clone(), 204, ""), (delete, none, 404, "no SCRAM user")])
        .await;
    assert_eq!(status("new").await, 401);
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quotas_are_changed_for_names_and_defaults() {
    let served = with_root().await;
    let (change, list) = ("PATCH /api/v1/quotas", "GET /api/v1/quotas");
    let (entity, rate) =
        (json!({"user": "ada", "client-id": null}), json!({"producer_byte_rate": 1000}));
    let listed =
        r#"{"entity":{"client-id":null,"user":"ada"},"values":{"producer_byte_rate":1000.0}}"#;
    talk_as_root(
        &served,
        &[
            (change, json!({"entity": {"usr": "ada"}, "set": rate}), 400, "not 'usr'"),
            (change, json!({"entity": {}, "set": rate}), 400, "empty"),
            (change, json!({"entity": {"ip": null}, "set": rate}), 400, "producer_byte_rate"),
            (change, json!({"entity": entity, "set": rate}), 204, ""),
            (list, Value::Null, 200, listed),
            (change, json!({"entity": entity, "delete": ["producer_byte_rate"]}), 204, ""),
            (list, Value::Null, 200, r#""quotas":[]"#),
        ],
    )
    .await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_an_authorizer_changes_no_user_and_no_acl() {
    let served = Served::start().await;
    let delete = "DELETE /api/v1/acls?principal=a&permission=Deny&operation=All&resource_type=Topic\
                  &pattern_type=Literal&name=t&host=*";
    let dialogue = [
        ("PUT /api/v1/users/admin", json!({"password": "mine"})),
        ("DELETE /api/v1/users/admin", Value::Null),
        ("POST /api/v1/acls", json!({"acls": []})),
        (delete, Value::Null),
    ];
    talk(&served, &dialogue.map(|(request, body)| (request, body, 403, "nobody logs in"))).await;
    served.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_sign_on_needs_tls_and_takes_only_short_requests() {
    let oidc = "ottla.http.oidc.client.id=console\nottla.http.oidc.issuer.url=http://127.0.0.1:1\n\
                ottla.http.host.names=console.example.org\nottla.http.read.only=true\n";
    let served = Served::start_with(&format!("{RESTRICTED}{oidc}")).await;
    let (begin, finish) = ("POST /api/v1/session/oidc", "POST /api/v1/session/oidc/callback");
    let response = |code: &str| json!({"redirect_uri": "https://a", "state": "b", "code": code});
    talk(
        &served,
        &[
            (begin, json!({"redirect_uri": "http://console.example.org/"}), 400, "https address"),
            (begin, json!({"redirect_uri": "http://localhost/"}), 400, "https address"),
            (finish, response("c"), 401, "the state is wrong"),
            (finish, response(&"c".repeat(17 << 10)), 413, "too long"),
        ],
    )
    .await;
    served.stop().await;
}
