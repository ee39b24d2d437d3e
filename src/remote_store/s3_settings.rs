//! Makes the library's S3 client from the settings and from AWS's environment variables. A setting wins over a variable.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hyper::Uri;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};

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
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SESSION_TOKEN",
    "AWS_SSE_BUCKET_KEY_ENABLED",
    "AWS_SSE_KMS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];

/// Returns the client's builder, and the source of its keys in words.
pub(super) fn builder(
    bucket: &str,
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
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
    let builder = with_encryption(builder, environment)?
        .with_config(AmazonS3ConfigKey::StsEndpoint, sts_endpoint(&region, environment)?)
        .with_region(region)
        .with_endpoint(endpoint)
        .with_virtual_hosted_style_request(!is_path_style);
    with_keys(builder, settings, environment)
}

/// The library would ignore a key without a kind of encryption.
fn with_encryption(
    builder: AmazonS3Builder,
    environment: Environment<'_>,
) -> Result<AmazonS3Builder, String> {
    let key = environment("AWS_SSE_KMS_KEY_ID")
        .map(|it| header_value("AWS_SSE_KMS_KEY_ID", &it))
        .transpose()?;
    match (environment("AWS_SERVER_SIDE_ENCRYPTION").as_deref().map(str::trim), key) {
        (None, Some(key)) => Ok(builder.with_sse_kms_encryption(key)),
        (Some("AES256"), Some(_)) => {
            Err("AWS_SERVER_SIDE_ENCRYPTION=AES256 uses no key of KMS: set it to aws:kms, \
                 or unset AWS_SSE_KMS_KEY_ID"
                .into())
        }
        (None | Some("AES256" | "aws:kms" | "aws:kms:dsse"), _) => Ok(builder),
        (Some(_), _) => {
            Err("AWS_SERVER_SIDE_ENCRYPTION must be AES256, aws:kms or aws:kms:dsse".into())
        }
    }
}

/// The service that gives keys for a web identity's token.
pub(super) fn sts_endpoint(region: &str, environment: Environment<'_>) -> Result<String, String> {
    let is_used = environment("AWS_WEB_IDENTITY_TOKEN_FILE").is_some();
    match environment("AWS_ENDPOINT_URL_STS").filter(|_| is_used) {
        None => Ok(format!("https://sts.{region}.{}", domain_of(region))),
        Some(given)
            if given.trim().parse().is_ok_and(|it: Uri| it.scheme_str() == Some("https")) =>
        {
            Ok(given.trim().to_owned())
        }
        Some(_) => Err(
            "AWS_ENDPOINT_URL_STS must be like https://host: the token and the keys go through it"
                .into(),
        ),
    }
}

fn domain_of(region: &str) -> &'static str {
    if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" }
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
    let server = given.unwrap_or_else(|| format!("https://s3.{region}.{}", domain_of(region)));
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

/// Chooses the source of the keys. For the roles, the order is the library's. One that is named by halves is refused:
/// the next might have other rights.
fn with_keys(
    builder: AmazonS3Builder,
    settings: &StoreSettings,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
    let has_both = |one: &str, other: &str| match (environment(one), environment(other)) {
        (Some(_), None) | (None, Some(_)) => Err(format!("only one of {one} and {other} is set")),
        (one, _) => Ok(one.is_some()),
    };
    let source = if let Some(path) = &settings.credentials_file {
        return with_file(builder, path.clone(), environment);
    } else if has_both("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")? {
        "the environment"
    } else if let Some(path) = environment("AWS_SHARED_CREDENTIALS_FILE") {
        return with_file(builder, path.into(), environment);
    } else if has_both("AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE")? {
        "the role in AWS_ROLE_ARN"
    } else if environment("AWS_PROFILE").is_some() {
        let home = environment("HOME")
            .ok_or("AWS_PROFILE is set, but neither HOME nor AWS_SHARED_CREDENTIALS_FILE")?;
        return with_file(builder, Path::new(&home).join(".aws/credentials"), environment)
            .map_err(|reason| format!("{reason}; to use a role instead, unset AWS_PROFILE"));
    } else if environment("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").is_some()
        || has_both("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")?
    {
        "the container's role"
    } else {
        return with_role_of_machine(builder, environment);
    };
    Ok((builder, source.into()))
}

fn with_file(
    builder: AmazonS3Builder,
    path: PathBuf,
    environment: Environment<'_>,
) -> Result<(AmazonS3Builder, String), String> {
    let source = path.display().to_string();
    let file = CredentialsFile {
        path,
        profile: environment("AWS_PROFILE").unwrap_or_else(|| "default".into()),
    };
    file.read().map_err(|reason| format!("no keys came from {source}: {reason}"))?;
    Ok((builder.with_credentials(Arc::new(file)), source))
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
