//! The rights that requests about ACLs, passwords, quotas and delegation tokens need. Everybody who
//! is authenticated may have tokens of their own.

use super::alter_client_quotas::entry_result;
use super::create_delegation_token::{owner, refusal};
use crate::guards::{Guarded, Needs, Verdict, open_to_all, whole};
use ottla_node::security::Rights;
use ottla_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse,
};
use ottla_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
};
use ottla_protocol::messages::create_acls::{
    AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};
use ottla_protocol::messages::create_delegation_token::CreateDelegationTokenRequest;
use ottla_protocol::messages::delete_acls::{
    DeleteAclsFilterResult, DeleteAclsRequest, DeleteAclsResponse,
};
use ottla_protocol::messages::describe_acls::DescribeAclsRequest;
use ottla_protocol::messages::describe_client_quotas::DescribeClientQuotasRequest;
use ottla_protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribedDelegationToken,
};
use ottla_protocol::messages::describe_user_scram_credentials::DescribeUserScramCredentialsRequest;
use ottla_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use ottla_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;
use ottla_security::acl::Operation::{Alter, AlterConfigs, CreateTokens, Describe, DescribeTokens};
use ottla_security::acl::ResourceType::{Cluster, DelegationToken, User};
use ottla_security::principal;
use ottla_types::ErrorCode;

const DENIED: ErrorCode = ErrorCode::ClusterAuthorizationFailed;
/// The right to change who may do what.
const ALTER: Needs = &[&[(Alter, Cluster)]];

whole! {
    DescribeAclsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
    DescribeUserScramCredentialsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
    DescribeClientQuotasRequest, DescribeConfigs Cluster, ClusterAuthorizationFailed + error_message;
}

impl Guarded for CreateAclsRequest {
    const NEEDS: Needs = ALTER;

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(Alter), || {
            let result = || AclCreationResult {
                error_code: DENIED.code(),
                error_message: Some(DENIED.message().into()),
            };
            let results = self.creations.iter().map(|_| result()).collect();
            CreateAclsResponse { throttle_time_ms: 0, results }
        })
    }
}

impl Guarded for DeleteAclsRequest {
    const NEEDS: Needs = ALTER;

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(Alter), || {
            let result = || DeleteAclsFilterResult {
                error_code: DENIED.code(),
                error_message: Some(DENIED.message().into()),
                matching_acls: Vec::new(),
            };
            let filter_results = self.filters.iter().map(|_| result()).collect();
            DeleteAclsResponse { throttle_time_ms: 0, filter_results }
        })
    }
}

impl Guarded for AlterUserScramCredentialsRequest {
    const NEEDS: Needs = ALTER;

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(Alter), || {
            let deleted = self.deletions.iter().map(|it| &it.name);
            let mut users: Vec<_> =
                deleted.chain(self.upsertions.iter().map(|it| &it.name)).cloned().collect();
            users.sort_by(|one, other| one.as_str().cmp(other.as_str()));
            users.dedup();
            let results = users.into_iter().map(|user| AlterUserScramCredentialsResult {
                user,
                error_code: DENIED.code(),
                error_message: Some(DENIED.message().into()),
            });
            AlterUserScramCredentialsResponse { throttle_time_ms: 0, results: results.collect() }
        })
    }
}

impl Guarded for AlterClientQuotasRequest {
    const NEEDS: Needs = &[&[(AlterConfigs, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(AlterConfigs), || {
            let entries = self.entries.iter().map(|entry| entry_result(entry, Some(DENIED.into())));
            AlterClientQuotasResponse { throttle_time_ms: 0, entries: entries.collect() }
        })
    }
}

// The controller knows whose token it is.
open_to_all! { RenewDelegationTokenRequest ExpireDelegationTokenRequest }

impl Guarded for CreateDelegationTokenRequest {
    /// For the tokens of others.
    const NEEDS: Needs = &[&[(CreateTokens, User)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let requester = rights.principal();
        let other = owner(self).filter(|owner| owner != requester);
        let may = other.as_ref().is_none_or(|owner| rights.may(CreateTokens, User, owner));
        Verdict::of(may, || {
            let code = ErrorCode::DelegationTokenAuthorizationFailed;
            refusal(code, other.as_deref().unwrap_or(requester), requester)
        })
    }
}

impl Guarded for DescribeDelegationTokenRequest {
    /// For the tokens of others, which are left out without it.
    const NEEDS: Needs = &[&[(Describe, DelegationToken), (DescribeTokens, User)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            response.tokens.retain(|token| sees(&rights, token));
        })
    }
}

fn sees(rights: &Rights, token: &DescribedDelegationToken) -> bool {
    let owner = principal(&token.principal_type, &token.principal_name);
    let mut renewers = token.renewers.iter();
    let is_own = owner == rights.principal()
        || renewers
            .any(|it| principal(&it.principal_type, &it.principal_name) == rights.principal());
    is_own
        || rights.sees(Describe, DelegationToken, &token.token_id)
        || rights.sees(DescribeTokens, User, &owner)
}
