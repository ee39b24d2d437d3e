//! Keys in a file of the format of `~/.aws/credentials`. It is read for each request, so keys can be rotated while the broker runs.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;

use super::store::StoreError;
use ottla_storage::read_text;

#[derive(Debug)]
pub(super) struct CredentialsFile {
    pub path: PathBuf,
    pub profile: String,
}

impl CredentialsFile {
    /// Reads the profile's keys. Lines before the first section belong to `default`. An error quotes nothing of the file.
    pub fn read(&self) -> Result<AwsCredential, String> {
        let text = read_text(&self.path).map_err(|error| format!("it cannot be read: {error}"))?;
        let value = |wanted: &str| {
            let mut section = "default";
            text.lines().map(str::trim).find_map(|line| {
                if let Some(name) = line.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
                    section = name.trim().trim_start_matches("profile ");
                }
                let (name, value) = line.split_once('=')?;
                let fits = section == self.profile && name.trim().eq_ignore_ascii_case(wanted);
                Some(value.trim().to_owned()).filter(|value| fits && !value.is_empty())
            })
        };
        let required = |name: &str| {
            value(name).ok_or_else(|| format!("it has no {name} in [{}]", self.profile))
        };
        let token = value("aws_session_token").map(|it| header_value("aws_session_token", &it));
        Ok(AwsCredential {
            key_id: header_value("aws_access_key_id", &required("aws_access_key_id")?)?,
            secret_key: required("aws_secret_access_key")?,
            token: token.transpose()?,
        })
    }
}

/// Trims a value. The library would panic at one that no header can hold.
pub(super) fn header_value(name: &str, value: &str) -> Result<String, String> {
    match value.trim().chars().any(char::is_control) {
        true => Err(format!("{name} has a line break or another control character in it")),
        false => Ok(value.trim().to_owned()),
    }
}

#[async_trait]
impl CredentialProvider for CredentialsFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        // It may be half written just now.
        self.read().map(Arc::new).map_err(|reason| object_store::Error::Generic {
            store: "S3",
            source: Box::new(StoreError::Unavailable(reason)),
        })
    }
}
