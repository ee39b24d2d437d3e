//! DescribeDelegationToken (key 41), versions 1 to 3. Its guard takes out the tokens that the client may
//! not see.

use std::sync::Arc;

use super::tokens::Tokens;
use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use ottla_security::{principal, principal_parts};

/// The approximate size of a token with its principals.
const TOKEN_BYTES: usize = 200;

pub(crate) struct DescribeDelegationToken(pub Arc<Tokens>);

impl Handler for DescribeDelegationToken {
    type Request = DescribeDelegationTokenRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeDelegationTokenRequest>,
    ) -> Outcome<DescribeDelegationTokenResponse> {
        let delegation = match self.0.open_to(&call.context) {
            Ok(delegation) => delegation,
            Err(code) => {
                return Outcome::Now(DescribeDelegationTokenResponse {
                    error_code: code.code(),
                    ..DescribeDelegationTokenResponse::default()
                });
            }
        };
        let requested_owners: Option<Vec<String>> = call.request.owners.map(|owners| {
            let names = owners.iter();
            names.map(|it| principal(&it.principal_type, &it.principal_name)).collect()
        });
        let image = self.0.metadata.image();
        let tokens = image.access.tokens.iter().filter(|(_, token)| {
            requested_owners.as_ref().is_none_or(|requested_owners| {
                requested_owners.iter().any(|owner| token.is_of(owner))
            })
        });
        let tokens = tokens.map(|(id, token)| {
            let (owner_type, owner) = principal_parts(&token.owner);
            let (requester_type, requester) = principal_parts(&token.requester);
            let renewers = token.renewers.iter().map(|renewer| principal_parts(renewer));
            DescribedDelegationToken {
                principal_type: owner_type.into(),
                principal_name: owner.into(),
                token_requester_principal_type: requester_type.into(),
                token_requester_principal_name: requester.into(),
                issue_timestamp: token.issued_at.0,
                expiry_timestamp: token.expires_at.0,
                max_timestamp: token.ends_at.0,
                token_id: id.as_str().into(),
                hmac: delegation.password(id).into(),
                renewers: renewers
                    .map(|(principal_type, name)| DescribedDelegationTokenRenewer {
                        principal_type: principal_type.into(),
                        principal_name: name.into(),
                    })
                    .collect(),
            }
        });
        Outcome::Now(DescribeDelegationTokenResponse {
            tokens: tokens.collect(),
            ..DescribeDelegationTokenResponse::default()
        })
    }
}

impl Describe for DescribeDelegationToken {
    fn estimate(&self, _: &DescribeDelegationTokenRequest, _: i16, size: &mut Estimate) {
        size.add([self.0.metadata.image().access.tokens.len() * TOKEN_BYTES]);
    }
}
