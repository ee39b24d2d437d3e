//! Requests about who may connect and do what: ACLs, the passwords of SCRAM, quotas.

use std::collections::BTreeMap;

use crate::cluster::Cluster;
use crate::configs;
use crate::error::ClientFailure;
use ottla_protocol::messages::alter_client_quotas::{
    AlterClientQuotasEntry, AlterClientQuotasRequest, QuotaEntity, QuotaOp,
};
use ottla_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ottla_protocol::messages::describe_acls::DescribeAclsRequest;
use ottla_protocol::messages::describe_client_quotas::{
    DescribeClientQuotasComponent, DescribeClientQuotasRequest,
};
use ottla_protocol::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, UserName,
};
use ottla_security::acl::{
    Acl, AclFilter, Facts, Operation, PatternType, Permission, ResourceType,
};
use ottla_security::quota::{Entity, Match, Named};
use ottla_security::sasl::{Mechanism, scram};
use ottla_types::Random;
use ottla_types::random::SystemRandom;

/// The number that selects all.
const ANY: i8 = 1;

/// A quota's key and its size.
pub type Quota = (String, f64);

/// A new password for a user.
pub struct NewPassword<'a> {
    pub user: &'a str,
    pub mechanism: Mechanism,
    pub password: &'a str,
    pub salt: Vec<u8>,
    pub iterations: u32,
}

/// 32 random bytes: nobody else's password has the same hash.
pub fn random_salt() -> Vec<u8> {
    (0..4).flat_map(|_| SystemRandom.bits().to_be_bytes()).collect()
}

impl Cluster {
    pub async fn create_acls(&self, acls: &[Acl]) -> Result<(), ClientFailure> {
        let creations = acls.iter().map(|acl| AclCreation {
            resource_type: acl.resource_type.code(),
            resource_name: acl.name.as_str().into(),
            resource_pattern_type: acl.pattern_type.code(),
            principal: acl.principal.as_str().into(),
            host: acl.host.as_str().into(),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
        });
        let request = CreateAclsRequest { creations: creations.collect() };
        self.call_any(&request, "the ACLs", |response| {
            let mut results = response.results.iter();
            results
                .try_for_each(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }

    /// Returns the rules that a filter selects, sorted.
    pub async fn describe_acls(&self, filter: &AclFilter) -> Result<Vec<Acl>, ClientFailure> {
        let Fields { resource_type, name, pattern, principal, host, operation, permission } =
            Fields::of(filter);
        let request = DescribeAclsRequest {
            resource_type_filter: resource_type,
            resource_name_filter: name.map(Into::into),
            pattern_type_filter: pattern,
            principal_filter: principal.map(Into::into),
            host_filter: host.map(Into::into),
            operation,
            permission_type: permission,
        };
        self.call_any(&request, "the ACLs", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let mut acls: Vec<Acl> = Vec::new();
            for resource in &response.resources {
                let known = resource.acls.iter().filter_map(|acl| {
                    Some(Acl {
                        resource_type: ResourceType::from_code(resource.resource_type)?,
                        pattern_type: PatternType::from_code(resource.pattern_type)?,
                        name: resource.resource_name.as_str().to_owned(),
                        principal: acl.principal.as_str().to_owned(),
                        host: acl.host.as_str().to_owned(),
                        operation: Operation::from_code(acl.operation)?,
                        permission: Permission::from_code(acl.permission_type)?,
                    })
                });
                acls.extend(known);
            }
            acls.sort();
            Ok(acls)
        })
        .await
    }

    /// Adds to `rules` what else decides about access: a broker's configuration.
    pub async fn access_facts(&self, rules: Vec<Acl>) -> Result<Facts, ClientFailure> {
        let none = || ClientFailure::Unreachable { reasons: "the cluster lists none".to_owned() };
        let node = self.nodes().await?.into_keys().next().ok_or_else(none)?;
        let resource_type = configs::ResourceType::Broker;
        let resource = configs::Resource { resource_type, name: node.to_string() };
        let configs = self.describe_config(&resource).await?;
        let value = |key: &str| {
            let found = configs.iter().find(|config| config.name == key);
            found.and_then(|config| config.value.clone()).unwrap_or_default()
        };
        Ok(Facts {
            rules,
            super_users: value("super.users"),
            allows_without_rules: value("allow.everyone.if.no.acl.found") == "true",
        })
    }

    /// Removes the rules that the filters select.
    pub async fn delete_acls(&self, filters: &[AclFilter]) -> Result<(), ClientFailure> {
        let filters = filters.iter().map(|filter| {
            let fields = Fields::of(filter);
            DeleteAclsFilter {
                resource_type_filter: fields.resource_type,
                resource_name_filter: fields.name.map(Into::into),
                pattern_type_filter: fields.pattern,
                principal_filter: fields.principal.map(Into::into),
                host_filter: fields.host.map(Into::into),
                operation: fields.operation,
                permission_type: fields.permission,
            }
        });
        let request = DeleteAclsRequest { filters: filters.collect() };
        self.call_any(&request, "the ACLs", |response| {
            let mut results = response.filter_results.iter();
            results
                .try_for_each(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }

    /// Returns how users sign in with SCRAM: by mechanism, the rounds of hashing. All users if none is
    /// named.
    pub async fn describe_passwords(
        &self,
        user: Option<&str>,
    ) -> Result<BTreeMap<String, BTreeMap<Mechanism, i32>>, ClientFailure> {
        let users = user.map(|name| vec![UserName { name: name.into() }]);
        let request = DescribeUserScramCredentialsRequest { users };
        self.call_any(&request, "the users", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let mut users = BTreeMap::new();
            for result in &response.results {
                // A user without a password is not an error of the question.
                if result.error_code != 0 {
                    continue;
                }
                let credentials = result.credential_infos.iter().filter_map(|info| {
                    Some((Mechanism::from_scram_code(info.mechanism)?, info.iterations))
                });
                users.insert(result.user.as_str().to_owned(), credentials.collect());
            }
            Ok(users)
        })
        .await
    }

    /// Sets and deletes passwords of SCRAM. A password leaves this process only as a hash.
    pub async fn alter_passwords(
        &self,
        set: &[NewPassword<'_>],
        delete: &[(&str, Mechanism)],
    ) -> Result<(), ClientFailure> {
        let request = AlterUserScramCredentialsRequest {
            deletions: delete
                .iter()
                .map(|(user, mechanism)| ScramCredentialDeletion {
                    name: (*user).into(),
                    mechanism: mechanism.scram_code().unwrap_or_default(),
                })
                .collect(),
            upsertions: set
                .iter()
                .map(|new| ScramCredentialUpsertion {
                    name: new.user.into(),
                    mechanism: new.mechanism.scram_code().unwrap_or_default(),
                    iterations: i32::try_from(new.iterations).unwrap_or(i32::MAX),
                    salt: new.salt.clone().into(),
                    salted_password: scram::salted(
                        new.mechanism,
                        new.password,
                        &new.salt,
                        new.iterations,
                    )
                    .into(),
                })
                .collect(),
        };
        self.call_any(&request, "the users", |response| {
            let mut results = response.results.iter();
            results
                .try_for_each(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }

    /// Returns the quotas of the entities that fit `components`, and have no other ones if `strict`.
    pub async fn describe_quotas(
        &self,
        components: &[(&str, Match)],
        strict: bool,
    ) -> Result<Vec<(Entity, Vec<Quota>)>, ClientFailure> {
        let components = components.iter().map(|(entity_type, wanted)| {
            let (match_type, match_name) = match wanted {
                Match::Name(name) => (0, Some(name.as_str().into())),
                Match::Default => (1, None),
                Match::Any => (2, None),
            };
            DescribeClientQuotasComponent {
                entity_type: (*entity_type).into(),
                match_type,
                match_name,
            }
        });
        let request = DescribeClientQuotasRequest { components: components.collect(), strict };
        self.call_any(&request, "the quotas", |response| {
            ClientFailure::check(response.error_code, response.error_message.as_deref())?;
            let entries = response.entries.into_iter().flatten().map(|entry| {
                let mut entity = Entity::default();
                for part in &entry.entity {
                    let name = part.entity_name.as_ref();
                    let name =
                        name.map_or(Named::Default, |name| Named::Name(name.as_str().to_owned()));
                    match part.entity_type.as_str() {
                        "user" => entity.user = Some(name),
                        "client-id" => entity.client_id = Some(name),
                        _ => entity.ip = Some(name),
                    }
                }
                let values = entry.values.iter().map(|it| (it.key.as_str().to_owned(), it.value));
                (entity, values.collect())
            });
            Ok(entries.collect())
        })
        .await
    }

    /// Sets quotas of an entity, and removes others.
    pub async fn alter_quotas(
        &self,
        entity: &Entity,
        set: &BTreeMap<String, f64>,
        delete: &[String],
    ) -> Result<(), ClientFailure> {
        let set = set.iter().map(|(key, value)| (key, *value, false));
        let removed = delete.iter().map(|key| (key, 0.0, true));
        let ops = set.chain(removed).map(|(key, value, remove)| QuotaOp {
            key: key.as_str().into(),
            value,
            remove,
        });
        let entity = entity.parts().map(|(entity_type, part)| QuotaEntity {
            entity_type: entity_type.into(),
            entity_name: part.name().map(Into::into),
        });
        let entry = AlterClientQuotasEntry { entity: entity.collect(), ops: ops.collect() };
        let request = AlterClientQuotasRequest { entries: vec![entry], validate_only: false };
        self.call_any(&request, "the quotas", |response| {
            let mut results = response.entries.iter();
            results
                .try_for_each(|it| ClientFailure::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }
}

/// A filter as the wire has it.
struct Fields<'a> {
    resource_type: i8,
    name: Option<&'a str>,
    pattern: i8,
    principal: Option<&'a str>,
    host: Option<&'a str>,
    operation: i8,
    permission: i8,
}

impl Fields<'_> {
    fn of(filter: &AclFilter) -> Fields<'_> {
        Fields {
            resource_type: filter.resource_type.map_or(ANY, ResourceType::code),
            name: filter.name.as_deref(),
            pattern: filter.pattern.code(),
            principal: filter.principal.as_deref(),
            host: filter.host.as_deref(),
            operation: filter.operation.map_or(ANY, Operation::code),
            permission: filter.permission.map_or(ANY, Permission::code),
        }
    }
}
