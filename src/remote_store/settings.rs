//! Where the store is, and how it is reached.

use std::fmt;
use std::path::PathBuf;

const FORMS: &str = "write s3://bucket/prefix, or file:///path for a folder";

/// The place of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreUrl {
    Folder(PathBuf),
    /// The prefix may be empty, and has no slash at either end.
    S3 {
        bucket: String,
        prefix: String,
    },
}

/// The settings of a store. All but the URL are for S3; what is none there comes from AWS's environment variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreSettings {
    pub url: StoreUrl,
    pub region: Option<String>,
    /// The server, such as `https://s3.example.org:9000`. None is AWS.
    pub endpoint: Option<String>,
    /// True to name the bucket in the path, false in the host name. None: in the path, except at AWS.
    pub path_style: Option<bool>,
    /// A file in the format of `~/.aws/credentials`.
    pub credentials_file: Option<PathBuf>,
    /// The authorities that are trusted in the place of the machine's, as PEM.
    pub ca_file: Option<PathBuf>,
}

impl StoreSettings {
    pub fn new(url: StoreUrl) -> Self {
        Self {
            url,
            region: None,
            endpoint: None,
            path_style: None,
            credentials_file: None,
            ca_file: None,
        }
    }
}

impl StoreUrl {
    /// Reads `s3://bucket/prefix`, `file:///path` or an absolute path.
    ///
    /// # Errors
    /// What is wrong with it. The text does not quote the URL, which may hold a secret by mistake.
    pub fn parse(text: &str) -> Result<Self, String> {
        match text.trim().split_once("://") {
            Some(("s3", rest)) => Self::parse_s3(rest),
            Some(("file", path)) => Self::parse_folder(path),
            None => Self::parse_folder(text.trim()),
            Some(("http" | "https", _)) => Err(format!(
                "the server's address belongs in ottla.remote.storage.s3.endpoint; here {FORMS}"
            )),
            Some(_) => Err(format!("this kind of store is not supported: {FORMS}")),
        }
    }

    fn parse_folder(path: &str) -> Result<Self, String> {
        match path.starts_with('/') {
            true => Ok(Self::Folder(PathBuf::from(path).components().collect())),
            false => Err(format!("this is neither a bucket nor an absolute path: {FORMS}")),
        }
    }

    fn parse_s3(rest: &str) -> Result<Self, String> {
        if rest.contains('@') {
            return Err("keys do not belong in the URL: set AWS_ACCESS_KEY_ID and \
                        AWS_SECRET_ACCESS_KEY, or ottla.remote.storage.s3.credentials.file"
                .into());
        }
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_name = |name: &str, others: &str| {
            !matches!(name, "" | "." | "..")
                && name.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it))
        };
        if !is_name(bucket, ".-_") {
            return Err("a bucket's name has letters, digits, dots and hyphens; a server and its \
                        port belong in ottla.remote.storage.s3.endpoint"
                .into());
        }
        if !prefix.is_empty() && !prefix.split('/').all(|name| is_name(name, ".-_=")) {
            return Err("a prefix is made of names with letters, digits and any of . - _ =, with \
                        one slash between them"
                .into());
        }
        Ok(Self::S3 { bucket: bucket.into(), prefix: prefix.into() })
    }
}

impl fmt::Display for StoreUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => write!(f, "file://{}", path.display()),
            Self::S3 { bucket, prefix } if prefix.is_empty() => write!(f, "s3://{bucket}"),
            Self::S3 { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}
