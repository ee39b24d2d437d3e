//! Makes the library's S3 client from the settings and from AWS's environment variables. A setting wins over a variable.

use std::path::PathBuf;
use std::sync::Arc;

use hyper::Uri;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder};

use super::connector::Connector;
use super::credentials_file::{CredentialsFile, header_value};
use super::settings::StoreSettings;
use ottla_net::secure::ClientTls;
use ottla_security::tls::TlsSettings;

/// Looks up an environment variable. An empty one is none.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

const HOW_TO_GIVE_KEYS: &str =
    "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ottla.remote.storage.s3.credentials.file";

/// The variables that the library gets as they are. Others of its own would change what a request means.
const PASSED_ON: &[&str] = &[
    "AWS_ACCESS_KEY_ID",
    "AWS_CHECKSUM_ALGORITHM",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_ENDPOINT_URL_STS",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SESSION_TOKEN",
    "AWS_SSE_BUCKET_KEY_ENABLED",
    "AWS_SSE_KMS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];

/// Returns the client, and the source of its keys in words.
pub(super) fn client(
    bucket: &str,
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<(AmazonS3, String), String> {
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_http_connector(Connector::new(own_authorities(settings, environment)?))
        // `Bucket` retries, and counts each attempt.
        .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
        // Not every store has DeleteObjects.
        .with_disable_bulk_delete(true);
    for name in PASSED_ON {
        if let (Some(value), Ok(key)) = (environment(name), name.to_ascii_lowercase().parse()) {
            builder = builder.with_config(key, header_value(name, &value)?);
        }
    }
    let region = settings.region.clone().or_else(|| environment("AWS_REGION"));
    let region = region.or_else(|| environment("AWS_DEFAULT_REGION"));
    let region = region.unwrap_or_else(|| "us-east-1".into());
    let (endpoint, is_path_style) = endpoint(bucket, &region, settings, environment)?;
    let builder = builder
        .with_region(region)
        .with_endpoint(endpoint)
        .with_virtual_hosted_style_request(!is_path_style);
    let (builder, source) = with_keys(builder, settings, environment)?;
    Ok((builder.build().map_err(|error| error.to_string())?, source))
}

/// The address to which requests go, and whether the bucket is still to be added as a path.
pub(super) fn endpoint(
    bucket: &str,
    region: &str,
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<(String, bool), String> {
    if region.is_empty()
        || !region.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it))
    {
        return Err(format!("{region:?} is no region: write one like eu-central-1"));
    }
    let given = settings.endpoint.clone().or_else(|| environment("AWS_ENDPOINT_URL_S3"));
    let given = given.or_else(|| environment("AWS_ENDPOINT_URL"));
    // AWS's certificates do not cover a bucket with dots in a host name.
    let is_path_style = settings.path_style.unwrap_or(given.is_some() || bucket.contains('.'));
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    let server = given.unwrap_or_else(|| format!("https://s3.{region}.{domain}"));
    let unusable = || {
        "the endpoint (ottla.remote.storage.s3.endpoint or AWS_ENDPOINT_URL) must be like \
         https://host:port or http://host:port, without keys"
            .to_owned()
    };
    let uri: Uri = server.trim().parse().map_err(|_| unusable())?;
    let (Some(scheme @ ("http" | "https")), Some(host), Some(authority), None) =
        (uri.scheme_str(), uri.host(), uri.authority(), uri.query())
    else {
        return Err(unusable());
    };
    let has_only_host_and_port = authority.as_str() == host
        || uri.port_u16().is_some_and(|port| authority.as_str() == format!("{host}:{port}"));
    let is_address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok();
    // The library panics at a host that ends in a number and is no address.
    let is_name = host.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it))
        && host
            .trim_end_matches('.')
            .rsplit('.')
            .next()
            .is_some_and(|last| !last.chars().all(|it| it.is_ascii_digit()));
    if !has_only_host_and_port || !(is_address || is_name) {
        return Err(unusable());
    }
    if is_address && !is_path_style {
        return Err("an endpoint that is an IP address needs \
                    ottla.remote.storage.s3.path.style=true"
            .into());
    }
    let before_host = if is_path_style { String::new() } else { format!("{bucket}.") };
    let path = uri.path().trim_end_matches('/');
    Ok((format!("{scheme}://{before_host}{authority}{path}"), is_path_style))
}

/// Chooses the source of the keys. For the roles, the order is the library's.
fn with_keys(
    builder: AmazonS3Builder,
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
    let has = |name: &str| environment(name).is_some();
    let (has_id, has_secret) = (has("AWS_ACCESS_KEY_ID"), has("AWS_SECRET_ACCESS_KEY"));
    let shared = environment("AWS_SHARED_CREDENTIALS_FILE").filter(|_| !has_id && !has_secret);
    if let Some(path) = settings.credentials_file.clone().or(shared.map(PathBuf::from)) {
        let source = path.display().to_string();
        let profile = environment("AWS_PROFILE").unwrap_or_else(|| "default".into());
        let file = CredentialsFile { path, profile };
        file.read().map_err(|reason| format!("no keys came from {source}: {reason}"))?;
        return Ok((builder.with_credentials(Arc::new(file)), source));
    }
    let source = if has_id != has_secret {
        return Err("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set".into());
    } else if has_id {
        "the environment"
    } else if has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN") {
        "the role in AWS_ROLE_ARN"
    } else if has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
        || has("AWS_CONTAINER_CREDENTIALS_FULL_URI")
            && has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")
    {
        "the container's role"
    } else {
        return with_role_of_machine(builder, environment);
    };
    Ok((builder, source.into()))
}

fn with_role_of_machine(
    mut builder: AmazonS3Builder,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
    if environment("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true")) {
        return Err(format!("there are no keys for S3: {HOW_TO_GIVE_KEYS}"));
    }
    if let Some(endpoint) = environment("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
        builder = builder.with_metadata_endpoint(endpoint.trim_end_matches('/'));
    }
    Ok((builder, format!("the machine's role (without one, {HOW_TO_GIVE_KEYS})")))
}

fn own_authorities(
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<Option<ClientTls>, String> {
    let path = settings.ca_file.as_ref().map(|path| path.display().to_string());
    let Some(path) = path.or_else(|| environment("AWS_CA_BUNDLE")) else { return Ok(None) };
    let tls = TlsSettings::read(&|key| match key {
        "ssl.truststore.location" => Some(path.clone()),
        "ssl.truststore.type" => Some("PEM".into()),
        _ => None,
    });
    let tls = tls.map_err(|error| error.to_string())?;
    ClientTls::load_after(None, &tls, 0).map(Some).map_err(|error| error.to_string())
}
