//! Who may connect and do what.
//!
//! - ACLs: `create_acls`, `delete_acls`, `describe_acls`; `filter`: what the last two match
//! - SCRAM: `alter_user_scram_credentials`, `describe_user_scram_credentials`
//! - quotas: `alter_client_quotas`, `describe_client_quotas`
//! - delegation tokens: `create_delegation_token`, `renew_delegation_token`,
//!   `expire_delegation_token`, `describe_delegation_token`; `tokens`: what the four share
//! - `guards`: the rights that each API needs; `constants`: values of Kafka

mod alter_client_quotas;
mod alter_user_scram_credentials;
mod constants;
mod create_acls;
mod create_delegation_token;
mod delete_acls;
mod describe_acls;
mod describe_client_quotas;
mod describe_delegation_token;
mod describe_user_scram_credentials;
mod expire_delegation_token;
mod filter;
mod guards;
mod renew_delegation_token;
mod tokens;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::parts::Parts;

use alter_client_quotas::AlterClientQuotas;
use alter_user_scram_credentials::AlterUserScramCredentials;
use create_acls::CreateAcls;
use create_delegation_token::CreateDelegationToken;
use delete_acls::DeleteAcls;
use describe_acls::DescribeAcls;
use describe_client_quotas::DescribeClientQuotas;
use describe_delegation_token::DescribeDelegationToken;
use describe_user_scram_credentials::DescribeUserScramCredentials;
use expire_delegation_token::ExpireDelegationToken;
use renew_delegation_token::RenewDelegationToken;
use tokens::Tokens;

/// Returns the rows that controllers serve as well as brokers.
pub(super) fn admin_rows(parts: &Parts) -> Vec<DispatchRow> {
    let (link, metadata) = (|| parts.link(), || parts.metadata());
    let large = &parts.large;
    let has_authority = parts.authority.is_some();
    let delegation = parts.delegation.clone();
    let clock = Arc::clone(&parts.clock);
    let tokens = Arc::new(Tokens { link: link(), metadata: metadata(), clock, delegation });
    vec![
        DispatchRow::describing(DescribeAcls { metadata: metadata(), has_authority }, large),
        DispatchRow::new(CreateAcls { link: link(), has_authority }),
        DispatchRow::new(DeleteAcls { link: link(), has_authority }).compressing(large),
        DispatchRow::describing(DescribeUserScramCredentials { metadata: metadata() }, large),
        DispatchRow::new(AlterUserScramCredentials { link: link() }),
        DispatchRow::new(CreateDelegationToken(Arc::clone(&tokens))),
        DispatchRow::new(RenewDelegationToken(Arc::clone(&tokens))),
        DispatchRow::new(ExpireDelegationToken(Arc::clone(&tokens))),
        DispatchRow::describing(DescribeDelegationToken(tokens), large),
        DispatchRow::describing(DescribeClientQuotas { metadata: metadata() }, large),
        DispatchRow::new(AlterClientQuotas { link: link() }),
    ]
}
