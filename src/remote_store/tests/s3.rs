//! What goes to an S3 server, and what is made of its responses.

use std::sync::Arc;

use rustls::pki_types::PrivatePkcs8KeyDer;

use super::scripted::Scripted;
use super::{open_with, s3_at};
use crate::progress::Progress;
use crate::{ObjectStore, StoreError, StoreSettings};

const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "ID"), ("AWS_SECRET_ACCESS_KEY", "hush")];

fn store_at(server: &Scripted) -> Arc<dyn ObjectStore> {
    open_with(&s3_at(&server.endpoint, "s3://bucket/prefix"), &KEYS).unwrap()
}

fn error_body(code: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>Why\nso.</Message><Token>hush</Token></Error>")
}

#[tokio::test]
async fn each_error_of_s3_has_its_meaning_and_takes_one_request() {
    let server = Scripted::start(None).await;
    let store = store_at(&server);
    for (status, code, says) in [
        (404, "NoSuchKey", "the store does not have it"),
        (404, "NoSuchUpload", "the store does not have it"),
        (404, "NoSuchBucket", "the store is not there: 404 NoSuchBucket: Why so"),
        (403, "AccessDenied", "the store refuses: 403 AccessDenied: Why so"),
        (409, "OperationAborted", "the store reports a conflict: 409 OperationAborted: Why so"),
        (503, "SlowDown", "the store does not answer: 503 SlowDown: Why so"),
        (307, "TemporaryRedirect", "the store does not answer: 307 TemporaryRedirect: Why so"),
        (429, "TooMany", "the store does not answer: 429 TooMany: Why so"),
        (400, "RequestTimeout", "the store does not answer: 400 RequestTimeout: Why so"),
        (507, "StorageFull", "the store refuses: 507 StorageFull: Why so"),
    ] {
        let before = server.requests().len();
        (0..8).for_each(|_| server.respond(status, "", &error_body(code)));
        for error in [
            store.begin_upload("c/k").await.unwrap_err(),
            store.upload_part("c/k", "id", 0, "part".into()).await.unwrap_err(),
            store.complete_upload("c/k", "id", vec!["tag".into()]).await.unwrap_err(),
            store.abort_upload("c/k", "id").await.unwrap_err(),
            store.size("c/k").await.unwrap_err(),
            store.read("c/k", 0..1).await.unwrap_err(),
            store.delete("c/k").await.unwrap_err(),
            store.list("c", None).await.unwrap_err(),
        ] {
            assert_eq!(error.to_string(), says);
        }
        assert_eq!(server.requests().len(), before + 8, "{code}");
    }
    assert!(server.connections() < 8, "{} connections for 80 requests", server.connections());
    assert!(!format!("{store:?} {:?}", server.requests()).contains("hush"));
}

#[tokio::test]
async fn responses_that_are_not_what_was_requested_are_errors() {
    let server = Scripted::start(None).await;
    let store = store_at(&server);
    let partial = "HTTP/1.1 206 X\r\nconnection: close\r\ncontent-range: bytes 0-3/9\r\n";
    let empty =
        |status, header| format!("HTTP/1.1 {status} X\r\n{header}content-length: 0\r\n\r\n");
    for (response, says) in [
        ("|".to_owned(), "does not answer: 127.0.0.1:"),
        ("SSH-2.0\r\n|".to_owned(), "does not answer: 127.0.0.1:"),
        (format!("{partial}content-length: 4\r\n\r\nab|"), "does not answer: 127.0.0.1:"),
        (format!("{partial}content-length: 9000000000\r\n\r\n|"), "far more than was requested"),
        (empty(200, ""), "non-partial response"),
        (empty(404, ""), "is not there: HTTP status 404 Not Found, and not in the words of S3"),
        (
            empty(301, "x-amz-bucket-region: eu-west-1\r\n"),
            "the bucket is in eu-west-1: see ottla.remote.storage.s3.region",
        ),
    ] {
        server.send(&response);
        let error = store.read("c/k", 0..4).await.unwrap_err().to_string();
        assert!(error.contains(says), "{response}: {error}");
    }
}

#[tokio::test]
async fn completion_that_fails_behind_status_200_is_no_success() {
    let server = Scripted::start(None).await;
    for code in ["InternalError", "ServiceUnavailable"] {
        server.respond(200, "", &error_body(code));
        let completed = store_at(&server).complete_upload("c/k", "id", vec!["tag".into()]).await;
        let is_fit = matches!(&completed, Err(StoreError::Unavailable(it)) if !it.contains("hush"));
        assert!(is_fit, "{completed:?}");
    }
}

#[tokio::test]
async fn keys_in_a_file_win_over_the_environment_and_can_be_rotated() {
    let (server, file) = (Scripted::start(None).await, tempfile::NamedTempFile::new().unwrap());
    let write = |id: &str| {
        let other = "[default]\naws_access_key_id=OTHER\naws_secret_access_key=a\n";
        let own = format!("[own]\naws_access_key_id = {id}\naws_secret_access_key = b=\n");
        std::fs::write(file.path(), format!("{other}# a comment\n{own}")).unwrap();
    };
    write("FIRST");
    let settings = StoreSettings {
        credentials_file: Some(file.path().to_owned()),
        region: Some("eu-north-1".into()),
        ..s3_at(&server.endpoint, "s3://bucket/prefix")
    };
    let store = open_with(&settings, &[KEYS[0], KEYS[1], ("AWS_PROFILE", "own")]).unwrap();
    for id in ["FIRST", "SECOND"] {
        write(id);
        server.respond(204, "", "");
        store.delete("c/k").await.unwrap();
        let request = server.requests().pop().unwrap();
        assert!(request.starts_with("DELETE /bucket/prefix/c/k HTTP/1.1\r\n"), "{request}");
        assert!(request.contains(&format!("Credential={id}/")), "{request}");
        assert!(request.contains("/eu-north-1/s3/"), "{request}");
    }
    write("KEY\u{7}");
    assert!(store.delete("c/k").await.unwrap_err().to_string().contains("control character"));
}

#[tokio::test]
async fn keys_of_the_machines_role_are_fetched_once_and_their_lack_is_no_missing_object() {
    let (server, roles) = (Scripted::start(None).await, Scripted::start(None).await);
    let variables = [
        ("AWS_EC2_METADATA_SERVICE_ENDPOINT", roles.endpoint.as_str()),
        ("AWS_EC2_METADATA_DISABLED", "false"),
    ];
    let store = open_with(&s3_at(&server.endpoint, "s3://bucket"), &variables).unwrap();
    roles.respond(200, "", "session");
    roles.respond(404, "", "");
    let error = store.delete("c/k").await.unwrap_err().to_string();
    assert!(
        error.starts_with("the store refuses: no keys came from the machine's role"),
        "{error}"
    );

    let keys = r#"{"AccessKeyId": "OF-ROLE", "SecretAccessKey": "hush", "Token": "token",
        "Expiration": "2100-01-01T00:00:00Z"}"#;
    ["session", "role", keys].iter().for_each(|body| roles.respond(200, "", body));
    for _ in 0..2 {
        server.respond(204, "", "");
        store.delete("c/k").await.unwrap();
    }
    assert!(server.requests().iter().all(|request| request.contains("Credential=OF-ROLE/")));
    assert_eq!(roles.requests().len(), 5);
}

#[tokio::test]
async fn server_with_tls_is_trusted_only_by_its_authority() {
    let made = [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".into()]).unwrap());
    let key = PrivatePkcs8KeyDer::from(made[0].signing_key.serialize_der());
    #[allow(deprecated)] // It warns that ring has no post-quantum algorithms.
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![made[0].cert.der().clone()], key.into()).unwrap();
    let server = Scripted::start(Some(Arc::new(config).into())).await;
    server.respond(204, "", "");
    let mut outcomes = Vec::new();
    for trusted in &made {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), trusted.cert.pem()).unwrap();
        let ca_file = Some(file.path().to_owned());
        let settings = StoreSettings { ca_file, ..s3_at(&server.endpoint, "s3://bucket") };
        outcomes.push(open_with(&settings, &KEYS).unwrap().delete("c/k").await);
    }
    let is_fit = matches!(&outcomes[..], [Ok(()), Err(StoreError::Refused(text))]
        if text.starts_with("TLS with 127.0.0.1:"));
    assert!(is_fit, "{outcomes:?}");
}

const BEGUN: &str =
    "<InitiateMultipartUploadResult><UploadId>id</UploadId></InitiateMultipartUploadResult>";

#[tokio::test]
async fn key_of_kms_alone_turns_on_its_encryption() {
    let server = Scripted::start(None).await;
    let variables = [KEYS[0], KEYS[1], ("AWS_SSE_KMS_KEY_ID", "mine")];
    let store = open_with(&s3_at(&server.endpoint, "s3://bucket"), &variables).unwrap();
    server.respond(200, "", BEGUN);
    store.begin_upload("c/k").await.unwrap();
    let request = server.requests().remove(0);
    for header in ["encryption: aws:kms\r\n", "encryption-aws-kms-key-id: mine\r\n"] {
        assert!(request.contains(&format!("x-amz-server-side-{header}")), "{request}");
    }
}

#[tokio::test]
async fn profile_alone_is_read_from_the_home_directory() {
    let (server, home) = (Scripted::start(None).await, tempfile::tempdir().unwrap());
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    let keys = "[own]\naws_access_key_id=OWN\naws_secret_access_key=a\n";
    std::fs::write(home.path().join(".aws/credentials"), keys).unwrap();
    let variables = [("AWS_PROFILE", "own"), ("HOME", home.path().to_str().unwrap())];
    let store = open_with(&s3_at(&server.endpoint, "s3://bucket"), &variables).unwrap();
    server.respond(204, "", "");
    store.delete("c/k").await.unwrap();
    assert!(server.requests()[0].contains("Credential=OWN/"));
}

#[tokio::test]
async fn uploads_get_checksums_once_object_lock_has_demanded_them() {
    let server = Scripted::start(None).await;
    let store = store_at(&server);
    let demand = "<Error><Code>InvalidRequest</Code><Message>Content-MD5 OR x-amz-checksum- HTTP header is \
                  required for Put Part requests with Object Lock parameters</Message></Error>";
    for (status, body) in [(400, demand), (200, "")] {
        server.respond(200, "", BEGUN);
        server.respond(status, "etag: tag\r\n", body);
        store.begin_upload("c/k").await.unwrap();
        assert_eq!(store.upload_part("c/k", "id", 0, "part".into()).await.is_ok(), status == 200);
    }
    let sums =
        Vec::from_iter(server.requests().iter().map(|it| it.contains("\r\nx-amz-checksum-")));
    assert_eq!(sums, [false, false, true, true]);
}

#[tokio::test]
async fn transfers_report_their_progress_in_both_directions() {
    let (server, folder) = (Scripted::start(None).await, tempfile::tempdir().unwrap());
    let (s3, folder, bytes) =
        (store_at(&server), super::folder_at(folder.path()), &[b'x'; 200_000]);
    folder.prepare().await.unwrap();
    super::put(&*folder, "c/k", bytes).await;
    server.respond(206, "content-range: bytes 0-199999/200000\r\n", str::from_utf8(bytes).unwrap());
    server.respond(200, "etag: tag\r\n", "");
    let progress = Progress::default();
    for store in [&s3, &folder] {
        let read = progress.clone().during(store.read("c/k", 0..200_000)).await.unwrap();
        assert_eq!((read == bytes[..], progress.take()), (true, bytes.len()));
    }
    progress.clone().during(s3.upload_part("c/k", "id", 0, bytes[..].into())).await.unwrap();
    assert_eq!(progress.take(), bytes.len());
}
