//! DescribeUserScramCredentials (key 50), version 0.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_metadata::MetadataSource;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use ottla_types::ErrorCode;

/// The approximate size of a user's result.
const USER_BYTES: usize = 64;

pub(crate) struct DescribeUserScramCredentials {
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for DescribeUserScramCredentials {
    type Request = DescribeUserScramCredentialsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeUserScramCredentialsRequest>,
    ) -> Outcome<DescribeUserScramCredentialsResponse> {
        let image = self.metadata.image();
        let mut known: BTreeMap<&str, Vec<CredentialInfo>> = BTreeMap::new();
        for ((user, mechanism), credential) in &image.access.credentials {
            known.entry(user).or_default().push(CredentialInfo {
                mechanism: mechanism.scram_code().unwrap_or_default(),
                iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
            });
        }
        let requested = call.request.users.as_deref().unwrap_or_default();
        let names: Vec<&str> = match requested {
            [] => known.keys().copied().collect(),
            requested => requested.iter().map(|user| user.name.as_str()).collect(),
        };
        let (mut seen, mut twice) = (BTreeSet::new(), BTreeSet::new());
        for name in &names {
            if !seen.insert(*name) {
                twice.insert(*name);
            }
        }
        let results = seen.iter().map(|name| {
            let refused = |code: ErrorCode, message: String| DescribeUserScramCredentialsResult {
                user: (*name).into(),
                error_code: code.code(),
                error_message: Some(message.into()),
                credential_infos: Vec::new(),
            };
            match known.get(name) {
                _ if twice.contains(name) => refused(
                    ErrorCode::DuplicateResource,
                    format!("Cannot describe SCRAM credentials for the same user twice in a single request: {name}"),
                ),
                Some(credentials) => DescribeUserScramCredentialsResult {
                    user: (*name).into(),
                    credential_infos: credentials.clone(),
                    ..DescribeUserScramCredentialsResult::default()
                },
                None => refused(
                    ErrorCode::ResourceNotFound,
                    format!("Attempt to describe a user credential that does not exist: {name}"),
                ),
            }
        });
        Outcome::Now(DescribeUserScramCredentialsResponse {
            results: results.collect(),
            ..DescribeUserScramCredentialsResponse::default()
        })
    }
}

impl Describe for DescribeUserScramCredentials {
    fn estimate(&self, request: &DescribeUserScramCredentialsRequest, _: i16, size: &mut Estimate) {
        let users = self.metadata.image().access.credentials.len();
        size.add(
            [users, request.users.as_ref().map_or(0, Vec::len)].map(|count| count * USER_BYTES),
        );
    }
}
