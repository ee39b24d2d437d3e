//! Requests about delegation tokens.

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_protocol::messages::create_delegation_token::{
    CreatableRenewer, CreateDelegationTokenRequest,
};
use ottla_protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest,
};
use ottla_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use ottla_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;
use ottla_security::{principal, principal_parts};
use ottla_types::TimestampMs;

const WHAT: &str = "the delegation tokens";

/// A retry would not find a token that was removed, and so hide that brokers may still accept it.
const MAYBE_STORED: &str = "none has confirmed it in time. The change may be stored, but brokers that are cut off may \
    still accept the token: see 'ottla health', and the active controller's log for their ids";

/// A delegation token with its password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownToken {
    pub id: String,
    pub password: Vec<u8>,
    /// Such as `User:ada`.
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    pub issued_at: TimestampMs,
    pub expires_at: TimestampMs,
    pub ends_at: TimestampMs,
}

impl Cluster {
    /// Makes a token, for another user if one is named. `lasts_ms` is the longest time that it can be
    /// renewed for; -1 for the brokers' default.
    pub async fn create_token(
        &self,
        owner: Option<&str>,
        renewers: &[String],
        lasts_ms: i64,
    ) -> Result<KnownToken, ClientFailure> {
        let renewer = |name: &String| {
            let (principal_type, principal_name) = principal_parts(name);
            CreatableRenewer {
                principal_type: principal_type.into(),
                principal_name: principal_name.into(),
            }
        };
        let request = CreateDelegationTokenRequest {
            owner_principal_type: owner.map(|owner| principal_parts(owner).0.into()),
            owner_principal_name: owner.map(|owner| principal_parts(owner).1.into()),
            renewers: renewers.iter().map(renewer).collect(),
            max_lifetime_ms: lasts_ms,
        };
        self.call_any(&request, WHAT, |response| {
            ClientFailure::check(response.error_code, None)?;
            Ok(KnownToken {
                id: response.token_id.as_str().to_owned(),
                password: response.hmac.to_vec(),
                owner: principal(&response.principal_type, &response.principal_name),
                requester: principal(
                    &response.token_requester_principal_type,
                    &response.token_requester_principal_name,
                ),
                renewers: renewers.to_vec(),
                issued_at: TimestampMs(response.issue_timestamp_ms),
                expires_at: TimestampMs(response.expiry_timestamp_ms),
                ends_at: TimestampMs(response.max_timestamp_ms),
            })
        })
        .await
    }

    /// Lets the token with that password last so long from now on, and returns when it expires; -1 for
    /// the brokers' default.
    pub async fn renew_token(
        &self,
        password: &[u8],
        lasts_ms: i64,
    ) -> Result<TimestampMs, ClientFailure> {
        let hmac = password.to_vec().into();
        let request = RenewDelegationTokenRequest { hmac, renew_period_ms: lasts_ms };
        self.call_any(&request, WHAT, |response| {
            ClientFailure::check_bare(response.error_code, MAYBE_STORED)?;
            Ok(TimestampMs(response.expiry_timestamp_ms))
        })
        .await
    }

    /// Lets the token with that password expire after that time, and returns when that is; below 0 it is
    /// gone at once.
    pub async fn expire_token(
        &self,
        password: &[u8],
        lasts_ms: i64,
    ) -> Result<TimestampMs, ClientFailure> {
        let hmac = password.to_vec().into();
        let request = ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: lasts_ms };
        self.call_any(&request, WHAT, |response| {
            ClientFailure::check_bare(response.error_code, MAYBE_STORED)?;
            Ok(TimestampMs(response.expiry_timestamp_ms))
        })
        .await
    }

    /// Returns the tokens of these owners and renewers that this client may see; all if none is named.
    pub async fn describe_tokens(
        &self,
        owners: &[String],
    ) -> Result<Vec<KnownToken>, ClientFailure> {
        let owner = |name: &String| {
            let (principal_type, principal_name) = principal_parts(name);
            DescribeDelegationTokenOwner {
                principal_type: principal_type.into(),
                principal_name: principal_name.into(),
            }
        };
        let owners = (!owners.is_empty()).then(|| owners.iter().map(owner).collect());
        self.call_any(&DescribeDelegationTokenRequest { owners }, WHAT, |response| {
            ClientFailure::check(response.error_code, None)?;
            let tokens = response.tokens.iter().map(|token| {
                let renewers = token.renewers.iter();
                KnownToken {
                    id: token.token_id.as_str().to_owned(),
                    password: token.hmac.to_vec(),
                    owner: principal(&token.principal_type, &token.principal_name),
                    requester: principal(
                        &token.token_requester_principal_type,
                        &token.token_requester_principal_name,
                    ),
                    renewers: renewers
                        .map(|it| principal(&it.principal_type, &it.principal_name))
                        .collect(),
                    issued_at: TimestampMs(token.issue_timestamp),
                    expires_at: TimestampMs(token.expiry_timestamp),
                    ends_at: TimestampMs(token.max_timestamp),
                }
            });
            Ok(tokens.collect())
        })
        .await
    }
}
