//! The audit events of ACLs, users, quotas and delegation tokens.

use super::recorder::{Code, Codes, Recorder, joined};
use super::recording::Audited;
use ottla_protocol::codec::Str;
use ottla_protocol::messages::alter_client_quotas::AlterClientQuotasRequest;
use ottla_protocol::messages::alter_user_scram_credentials::AlterUserScramCredentialsRequest;
use ottla_protocol::messages::create_acls::CreateAclsRequest;
use ottla_protocol::messages::create_delegation_token::CreateDelegationTokenRequest;
use ottla_protocol::messages::delete_acls::DeleteAclsRequest;
use ottla_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use ottla_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;
use ottla_security::acl::{Operation, PatternType, Permission, ResourceType};
use ottla_security::audit::Activity::{self, Create, Delete, Update};
use ottla_security::sasl::Mechanism;
use ottla_types::ErrorCode;

const TOKEN: &str = "DelegationToken";
/// What a filter leaves open.
const ANY: &str = "Any";

/// An ACL or a filter, as on the wire.
struct AclFields<'a> {
    resource: (i8, i8, &'a str),
    principal: &'a str,
    host: &'a str,
    operation: i8,
    permission: i8,
}

impl AclFields<'_> {
    fn record(&self, action: (Activity, &str), code: Code, recorder: &mut Recorder) {
        let AclFields { resource: (resource_type, pattern_type, name), principal, host, .. } =
            *self;
        let details = format!(
            "{} {} for {principal:?} from {host:?}, pattern {}",
            Permission::from_code(self.permission).map_or(ANY, Permission::title),
            Operation::from_code(self.operation).map_or(ANY, Operation::title),
            PatternType::from_code(pattern_type).map_or(ANY, PatternType::title),
        );
        let resource_type = ResourceType::from_code(resource_type).map_or(ANY, ResourceType::title);
        recorder.record(action, (resource_type, name), details, code);
    }
}

impl Audited for CreateAclsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        for (index, acl) in self.creations.iter().enumerate() {
            let fields = AclFields {
                resource: (acl.resource_type, acl.resource_pattern_type, &acl.resource_name),
                principal: &acl.principal,
                host: &acl.host,
                operation: acl.operation,
                permission: acl.permission_type,
            };
            let code = response.and_then(|it| it.results.get(index)).map(|it| it.error_code);
            fields.record((Create, "create an ACL on"), code, recorder);
        }
    }
}

impl Audited for DeleteAclsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        fn or_any(text: &Option<Str>) -> &str {
            text.as_deref().unwrap_or(ANY)
        }
        for (index, filter) in self.filters.iter().enumerate() {
            let result = response.and_then(|it| it.filter_results.get(index));
            for acl in result.iter().flat_map(|it| &it.matching_acls) {
                let fields = AclFields {
                    resource: (acl.resource_type, acl.pattern_type, &acl.resource_name),
                    principal: &acl.principal,
                    host: &acl.host,
                    operation: acl.operation,
                    permission: acl.permission_type,
                };
                fields.record((Delete, "delete an ACL on"), Some(acl.error_code), recorder);
            }
            if result.is_some_and(|it| !it.matching_acls.is_empty()) {
                continue;
            }
            let name = or_any(&filter.resource_name_filter);
            let fields = AclFields {
                resource: (filter.resource_type_filter, filter.pattern_type_filter, name),
                principal: or_any(&filter.principal_filter),
                host: or_any(&filter.host_filter),
                operation: filter.operation,
                permission: filter.permission_type,
            };
            let code = result.map(|it| it.error_code);
            let action =
                if code == Some(0) { "find no ACL to delete on" } else { "delete ACLs on" };
            fields.record((Delete, action), code, recorder);
        }
    }
}

impl Audited for AlterUserScramCredentialsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.results);
        let codes = Codes::new(0, results.map(|it| (&*it.user, 0, it.error_code)));
        let deleted = self
            .deletions
            .iter()
            .map(|it| ((Delete, "delete the password of"), &it.name, it.mechanism));
        let set = self
            .upsertions
            .iter()
            .map(|it| ((Update, "set the password of"), &it.name, it.mechanism));
        for (action, user, mechanism) in deleted.chain(set) {
            let mechanism = Mechanism::from_scram_code(mechanism).map_or("", Mechanism::name);
            recorder.record(action, ("User", user), mechanism.to_owned(), codes.of(user, 0));
        }
    }
}

/// Such as `client-id=<default>, user=ada`.
fn entity<'a>(parts: impl Iterator<Item = (&'a Str, &'a Option<Str>)>) -> String {
    let parts =
        parts.map(|(kind, name)| format!("{}={}", &**kind, name.as_deref().unwrap_or("<default>")));
    joined(parts.collect::<std::collections::BTreeSet<_>>())
}

impl Audited for AlterClientQuotasRequest {
    fn is_change(&self) -> bool {
        !self.validate_only
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.entries).map(|entry| {
            (
                entity(entry.entity.iter().map(|it| (&it.entity_type, &it.entity_name))),
                0,
                entry.error_code,
            )
        });
        let codes = Codes::new(0, results);
        for entry in &self.entries {
            let name = entity(entry.entity.iter().map(|it| (&it.entity_type, &it.entity_name)));
            let changes = entry.ops.iter().map(|it| match it.remove {
                true => format!("{} deleted", &*it.key),
                false => format!("{}={}", &*it.key, it.value),
            });
            recorder.record(
                (Update, "alter"),
                ("Quota", &name),
                joined(changes),
                codes.of(&name, 0),
            );
        }
    }
}

impl Audited for CreateDelegationTokenRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let owner = self
            .owner_principal_name
            .iter()
            .filter(|it| !it.is_empty())
            .map(|it| format!("owner {:?}", &**it));
        let renewers = self.renewers.iter().map(|it| format!("renewer {:?}", &*it.principal_name));
        let (id, code) = (response.map_or("", |it| &it.token_id), response.map(|it| it.error_code));
        recorder.record((Create, "create"), (TOKEN, id), joined(owner.chain(renewers)), code);
    }
}

impl Audited for RenewDelegationTokenRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let code = response.map(|it| it.error_code);
        record_token((Update, "renew"), (&self.hmac, self.renew_period_ms), code, recorder);
    }
}

impl Audited for ExpireDelegationTokenRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let code = response.map(|it| it.error_code);
        record_token((Delete, "expire"), (&self.hmac, self.expiry_time_period_ms), code, recorder);
    }
}

fn record_token(
    action: (Activity, &str),
    (password, period_ms): (&[u8], i64),
    code: Code,
    recorder: &mut Recorder,
) {
    let id = recorder.token(password);
    // Anybody may send a password of no token, and that changes nothing.
    let code = code.or(id.is_empty().then_some(ErrorCode::DelegationTokenNotFound.code()));
    recorder.record(action, (TOKEN, &id), format!("period_ms={period_ms}"), code);
}
