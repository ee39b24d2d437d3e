//! URLs, endpoints and the sources of keys. Nothing here sends a request.

use super::{open_with, s3_at};
use crate::s3_settings::{endpoint, sts_endpoint};
use crate::{StoreSettings, StoreUrl};

#[test]
fn url_is_read_or_refused_with_the_way_to_write_it() {
    for (text, expected) in [
        ("s3://bucket", Ok("s3://bucket")),
        (" s3://my.bucket/a/b=1/ ", Ok("s3://my.bucket/a/b=1")),
        ("file:///mnt/old records/", Ok("file:///mnt/old records")),
        ("/mnt//old", Ok("file:///mnt/old")),
        ("", Err("neither a bucket nor an absolute path")),
        ("file://mnt/old", Err("neither a bucket nor an absolute path")),
        ("gs://bucket", Err("not supported: write s3://bucket/prefix")),
        ("https://host/bucket", Err("belongs in ottla.remote.storage.s3.endpoint")),
        ("s3://", Err("a bucket's name has")),
        ("s3://host:9000/bucket", Err("a bucket's name has")),
        ("s3://id:hu/sh@bucket", Err("keys do not belong in the URL")),
        ("s3://bucket/a//b", Err("a prefix is made of")),
        ("s3://bucket/..", Err("a prefix is made of")),
        ("s3://bucket/a?region=x", Err("a prefix is made of")),
    ] {
        match (StoreUrl::parse(text), expected) {
            (Ok(url), Ok(shown)) => {
                assert_eq!(url.to_string(), shown);
                assert_eq!(StoreUrl::parse(shown), Ok(url));
            }
            (Err(error), Err(says)) => assert!(error.contains(says), "{text}: {error}"),
            (parsed, _) => panic!("{text}: {parsed:?}"),
        }
    }
}

#[test]
fn bucket_is_named_in_the_host_at_aws_and_in_the_path_elsewhere() {
    for (bucket, given, path_style, expected) in [
        ("b", None, None, ("https://b.s3.eu-west-1.amazonaws.com", false)),
        ("b.c", None, None, ("https://s3.eu-west-1.amazonaws.com", true)),
        ("b", Some("http://store.test:9000/"), None, ("http://store.test:9000", true)),
        ("b", Some("http://[::1]:9000"), None, ("http://[::1]:9000", true)),
        ("b", Some("https://store.test"), Some(false), ("https://b.store.test", false)),
    ] {
        let settings = StoreSettings { endpoint: None, path_style, ..s3_at("", "s3://b") };
        let variable = |name: &str| given.filter(|_| name == "AWS_ENDPOINT_URL").map(String::from);
        let found = endpoint(bucket, "eu-west-1", &settings, &variable).unwrap();
        assert_eq!((found.0.as_str(), found.1), expected);
    }
}

#[test]
fn sts_is_in_the_domain_of_its_region() {
    assert_eq!(
        sts_endpoint("eu-west-1", &|_| None).unwrap(),
        "https://sts.eu-west-1.amazonaws.com"
    );
    assert_eq!(
        sts_endpoint("cn-north-1", &|_| None).unwrap(),
        "https://sts.cn-north-1.amazonaws.com.cn"
    );
}

#[test]
fn unusable_settings_are_named_without_their_secrets() {
    let keys = [("AWS_ACCESS_KEY_ID", "ID"), ("AWS_SECRET_ACCESS_KEY", "hush")];
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "aws_access_key_id=ID\nhush\n").unwrap();
    let at = |endpoint: &str| s3_at(endpoint, "s3://bucket");
    let (good, path) = (at("http://store.test"), Some(file.path().to_owned()));
    for (settings, variables, says) in [
        (good.clone(), &[][..], "there are no keys for S3: set AWS_ACCESS_KEY_ID"),
        (good.clone(), &keys[1..], "only one of AWS_ACCESS_KEY_ID and"),
        (good.clone(), &[("AWS_ACCESS_KEY_ID", "I\nD"), keys[1]], "AWS_ACCESS_KEY_ID has a line"),
        (good.clone(), &[("AWS_SHARED_CREDENTIALS_FILE", "/no/file")], "/no/file: it cannot be"),
        (good.clone(), &[("AWS_PROFILE", "own"), ("HOME", "/no")], "unset AWS_PROFILE"),
        (good.clone(), &[("AWS_ROLE_ARN", "role")], "only one of AWS_ROLE_ARN and"),
        (
            good.clone(),
            &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://keys.test")],
            "only one of",
        ),
        (
            good.clone(),
            &[("AWS_WEB_IDENTITY_TOKEN_FILE", "/no"), ("AWS_ENDPOINT_URL_STS", "http://sts.test")],
            "must be like https://host",
        ),
        (good.clone(), &[("AWS_SERVER_SIDE_ENCRYPTION", "true")], "must be AES256, aws:kms or"),
        (
            good.clone(),
            &[("AWS_SERVER_SIDE_ENCRYPTION", "AES256"), ("AWS_SSE_KMS_KEY_ID", "k")],
            "uses no key of KMS",
        ),
        (at("store.test:9000"), &keys, "must be like https://host:port"),
        (at("http://store.test:99999"), &keys, "must be like https://host:port"),
        (at("http://127.0.0.256"), &keys, "must be like https://host:port"),
        (at("https://id:hush@store.test"), &keys, "without keys"),
        (StoreSettings { path_style: Some(false), ..at("http://[::1]") }, &keys, "path.style=true"),
        (StoreSettings { region: Some("eu west".into()), ..good.clone() }, &keys, "is no region"),
        (StoreSettings { ca_file: Some("/no/ca".into()), ..good.clone() }, &keys, "/no/ca"),
        (
            StoreSettings { credentials_file: path, ..good.clone() },
            &keys,
            "it has no aws_secret_access_key in [default]",
        ),
    ] {
        let error = open_with(&settings, variables).unwrap_err();
        assert!(error.contains(says) && !error.contains("hush"), "{settings:?}: {error}");
    }
}
