//! CreateDelegationToken (key 38), versions 1 to 3.

use std::sync::Arc;
use std::time::Duration;

use super::tokens::Tokens;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{AlterAccess, NewToken};
use ottla_protocol::messages::create_delegation_token::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use ottla_security::{principal, principal_parts};
use ottla_types::ErrorCode;

pub(crate) struct CreateDelegationToken(pub Arc<Tokens>);

impl Handler for CreateDelegationToken {
    type Request = CreateDelegationTokenRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<CreateDelegationTokenRequest>,
    ) -> Outcome<CreateDelegationTokenResponse> {
        Outcome::later(async move {
            let requester = call.context.principal.to_string();
            let owner = owner(&call.request).unwrap_or_else(|| requester.clone());
            let made = self.make(&call, owner.clone()).await;
            made.unwrap_or_else(|code| refusal(code, &owner, &requester))
        })
    }
}

impl CreateDelegationToken {
    async fn make(
        &self,
        call: &Call<CreateDelegationTokenRequest>,
        owner: String,
    ) -> Result<CreateDelegationTokenResponse, ErrorCode> {
        let delegation = self.0.open_to(&call.context)?;
        let mut principals = vec![owner.clone()];
        principals.extend(
            call.request
                .renewers
                .iter()
                .map(|renewer| principal(&renewer.principal_type, &renewer.principal_name)),
        );
        if !principals.iter().all(|principal| principal.starts_with("User:")) {
            return Err(ErrorCode::InvalidPrincipalType);
        }
        let most = delegation.config.lasts_at_most;
        let requested_ms = u64::try_from(call.request.max_lifetime_ms).ok().filter(|ms| *ms > 0);
        let new = NewToken {
            owner,
            requester: call.context.principal.to_string(),
            renewers: principals.split_off(1),
            lasts: delegation.config.lasts,
            lasts_at_most: requested_ms.map_or(most, |ms| Duration::from_millis(ms).min(most)),
        };
        let (id, token) = self.0.alter(AlterAccess::CreateToken(new), &call.context).await?;
        Ok(CreateDelegationTokenResponse {
            issue_timestamp_ms: token.issued_at.0,
            expiry_timestamp_ms: token.expires_at.0,
            max_timestamp_ms: token.ends_at.0,
            hmac: delegation.password(&id).into(),
            token_id: id.into(),
            ..refusal(ErrorCode::None, &token.owner, &token.requester)
        })
    }
}

/// Returns the owner that a request names, if it names one.
pub(super) fn owner(request: &CreateDelegationTokenRequest) -> Option<String> {
    let name = request.owner_principal_name.as_deref().filter(|name| !name.is_empty())?;
    Some(principal(request.owner_principal_type.as_deref().unwrap_or_default(), name))
}

/// Returns an answer without a token.
pub(super) fn refusal(
    code: ErrorCode,
    owner: &str,
    requester: &str,
) -> CreateDelegationTokenResponse {
    let ((owner_type, owner), (requester_type, requester)) =
        (principal_parts(owner), principal_parts(requester));
    CreateDelegationTokenResponse {
        error_code: code.code(),
        principal_type: owner_type.into(),
        principal_name: owner.into(),
        token_requester_principal_type: requester_type.into(),
        token_requester_principal_name: requester.into(),
        issue_timestamp_ms: -1,
        expiry_timestamp_ms: -1,
        max_timestamp_ms: -1,
        ..CreateDelegationTokenResponse::default()
    }
}
