//! Who may do what. The rules are those of the committed metadata, arranged anew whenever they have
//! changed, and read without a lock.

use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use crate::audit::{AuditLog, Origin};
use crate::security::Notices;
use crate::security::refusals::{Refusals, Refused};
use ottla_config::BrokerConfig;
use ottla_config::security::{AccessConfig, principal_of};
use ottla_metadata::topic_name::GROUP_HISTORY;
use ottla_metadata::{Access, Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_security::acl::{
    AccessRequest, Acl, AclIndex, Operation, Permission, ResourceType, Ruling, host_of,
};
use ottla_security::audit::{Activity, Actor, AuditEvent};
use ottla_types::{Clock, ErrorCode, TopicId, TopicName};

/// Keeps the rules of access.
pub struct Authority {
    config: AccessConfig,
    inter_broker_listener: String,
    /// This node's principal at other brokers, if its configuration tells.
    own_principal: Option<String>,
    metadata: Arc<dyn MetadataSource>,
    clock: Arc<dyn Clock>,
    arranged: ArcSwap<Arranged>,
    arranging: Mutex<()>,
    refusals: Refusals,
    notices: Arc<Notices>,
    audit: Option<Arc<AuditLog>>,
}

#[derive(Default)]
struct Arranged {
    rules: AclIndex,
    source: Arc<Access>,
}

impl Authority {
    pub fn new(
        config: AccessConfig,
        metadata: Arc<dyn MetadataSource>,
        clock: Arc<dyn Clock>,
        notices: Arc<Notices>,
    ) -> Authority {
        Authority {
            config,
            inter_broker_listener: String::new(),
            own_principal: None,
            metadata,
            clock,
            arranged: ArcSwap::default(),
            arranging: Mutex::default(),
            refusals: Refusals::new(Arc::clone(&notices)),
            notices,
            audit: None,
        }
    }

    /// Records refusals and failed logins there.
    #[must_use]
    pub fn with_audit(self, audit: Option<Arc<AuditLog>>) -> Authority {
        Authority { audit, ..self }
    }

    pub fn audit(&self) -> Option<&Arc<AuditLog>> {
        self.audit.as_ref()
    }

    /// Takes from a node's configuration how to recognise nodes that are no super users.
    #[must_use]
    pub fn of_node(self, config: &BrokerConfig) -> Authority {
        let own_principal = principal_of(&config.security.to_brokers);
        let inter_broker_listener = config.listeners.inter_broker.clone();
        Authority { inter_broker_listener, own_principal, ..self }
    }

    /// Returns what a client may do.
    pub fn rights(self: &Arc<Self>, context: &RequestContext) -> Rights {
        self.rights_of(Arc::clone(&context.principal), context.peer.ip())
    }

    pub fn rights_of(self: &Arc<Self>, principal: Arc<str>, address: IpAddr) -> Rights {
        let image = self.metadata.image();
        Rights {
            arranged: self.arranged(&image.access),
            is_super: self.config.super_users.contains(&*principal),
            authority: Arc::clone(self),
            principal,
            address,
            host: host_of(address).into(),
            image,
            is_authenticated: None,
            is_signed_in: None,
            origin: None,
            held_denial: None,
        }
    }

    fn arranged(&self, access: &Arc<Access>) -> Arc<Arranged> {
        let present = self.arranged.load_full();
        if Arc::ptr_eq(&present.source, access) {
            return present;
        }
        let _turn = self.arranging.lock();
        let present = self.arranged.load_full();
        if Arc::ptr_eq(&present.source, access) {
            return present;
        }
        // Quotas and passwords stand beside the rules, and change too.
        let rules = match present.source.acls == access.acls {
            true => present.rules.clone(),
            false => {
                self.warn_of_ranges(&present.source, access);
                AclIndex::new(access.acls.iter())
            }
        };
        let next = Arc::new(Arranged { rules, source: Arc::clone(access) });
        self.arranged.store(Arc::clone(&next));
        next
    }

    /// Names the new rules that apply to nobody, since their range of addresses is not valid. Only
    /// 0.2.0 took such rules.
    fn warn_of_ranges(&self, known: &Access, access: &Access) {
        let new = access.acls.iter().filter(|acl| !known.acls.contains(*acl));
        for (acl, mistake) in new.filter_map(|acl| Some((acl, acl.check_range().err()?))) {
            let text = format!("a rule applies to nobody: {acl}. {mistake}");
            tracing::warn!("{text}; replace it (ottla acls --remove, then --add)");
            self.notices.post(&text);
        }
    }
}

/// What one client may do, by the rules of the moment in which its request came.
#[derive(Clone)]
pub struct Rights {
    authority: Arc<Authority>,
    arranged: Arc<Arranged>,
    is_super: bool,
    principal: Arc<str>,
    address: IpAddr,
    host: Arc<str>,
    image: Arc<Image>,
    is_authenticated: Option<Condition>,
    is_signed_in: Option<Condition>,
    origin: Option<Arc<Origin>>,
    /// If set, it takes the first denial, and the audit log gets none.
    held_denial: Option<Arc<OnceLock<AuditEvent>>>,
}

type Condition = Arc<dyn Fn() -> bool + Send + Sync>;

impl fmt::Debug for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Rights").field(&self.principal).finish()
    }
}

impl Rights {
    /// The same rights, for a client whose credentials count only while both of these say so.
    pub(super) fn lasting_while(
        self,
        is_authenticated: impl Fn() -> bool + Send + Sync + 'static,
        is_signed_in: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Rights {
        Rights {
            is_authenticated: Some(Arc::new(is_authenticated)),
            is_signed_in: Some(Arc::new(is_signed_in)),
            ..self
        }
    }

    /// The same rights, for work that goes on after its session or token has ended.
    #[must_use]
    pub fn beyond_session(self) -> Rights {
        Rights { is_signed_in: None, ..self }
    }

    /// The same rights, whose audit events name this request.
    #[must_use]
    pub fn for_request(mut self, origin: impl FnOnce() -> Origin) -> Rights {
        if self.authority.audit.is_some() {
            self.origin = Some(Arc::new(origin()));
        }
        self
    }

    /// The same rights, for a caller that puts their denials into the audit log itself. It finds the first in `held`.
    #[must_use]
    pub fn holding_denial(&self, held: Arc<OnceLock<AuditEvent>>) -> Rights {
        Rights { held_denial: Some(held), ..self.clone() }
    }

    /// An event that says who asks, and no more.
    pub fn audit_event(&self) -> AuditEvent {
        let Origin { operation, client, via } = self.origin.as_deref().cloned().unwrap_or_default();
        let principal = self.principal.to_string();
        let actor = Actor { principal, address: Some(self.address), client, via };
        AuditEvent { actor, operation: operation.into_owned(), ..AuditEvent::default() }
    }

    /// False once the session or the token of an HTTP request has ended.
    pub fn is_signed_in(&self) -> bool {
        self.is_signed_in.as_ref().is_none_or(|is_so| is_so())
    }

    /// False once the user of an HTTP request was deleted, or has another password.
    pub fn is_authenticated(&self) -> bool {
        self.is_authenticated.as_ref().is_none_or(|is_so| is_so())
    }

    /// True if the client of `context` counts as a node, and so may act for other principals. No ACL alone
    /// makes it one: an administrator could then put any name on a change.
    pub fn is_node(&self, context: &RequestContext) -> bool {
        let Authority { inter_broker_listener, own_principal, .. } = &*self.authority;
        let is_broker = *context.listener == **inter_broker_listener
            && own_principal.as_deref() == Some(self.principal())
            && self.sees_cluster(Operation::ClusterAction);
        !context.is_delegated && (self.is_super || is_broker)
    }

    /// True if the client would have the same rights at `address`.
    pub fn are_same_at(&self, address: IpAddr) -> bool {
        self.arranged.rules.are_alike([&self.host, &host_of(address)])
    }

    /// True if the client may do it. A refusal is logged.
    pub fn may(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let may = self.sees(operation, resource_type, name);
        // Ottla's own tools ask for that topic whenever they list topics.
        let is_listing = || operation == Operation::Describe && name == GROUP_HISTORY;
        if !may && !is_listing() {
            let denial = || self.denial(operation, resource_type, name);
            if let Some(held) = &self.held_denial {
                held.get_or_init(denial);
            } else if let Some(audit) = &self.authority.audit {
                audit.record(denial());
            }
            let refused = Refused {
                principal: Arc::clone(&self.principal),
                operation,
                resource_type,
                name: name.to_owned(),
            };
            self.authority.refusals.note(refused, &self.host, self.authority.clock.monotonic());
        }
        may
    }

    fn denial(&self, operation: Operation, resource_type: ResourceType, name: &str) -> AuditEvent {
        use Operation::*;
        let activity = match operation {
            Create | CreateTokens => Activity::Create,
            Describe | DescribeConfigs | DescribeTokens | Read => Activity::Read,
            Alter | AlterConfigs | IdempotentWrite | Write => Activity::Update,
            Delete => Activity::Delete,
            All | ClusterAction | TwoPhaseCommit => Activity::Other,
        };
        let event = AuditEvent {
            activity,
            action: operation.title().to_owned(),
            resource_type: resource_type.title().to_owned(),
            resource: name.to_owned(),
            ..self.audit_event()
        };
        event.ended_with(match resource_type {
            ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
        })
    }

    /// As [`Rights::may`], for lists that leave out what a client may not see: nothing is refused.
    pub fn sees(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.is_super
            || match self.ruling(operation, resource_type, name) {
                Ruling::Allowed(_) => true,
                Ruling::Denied(_) | Ruling::NotAllowed => false,
                Ruling::NoRules => self.authority.config.allows_without_rules,
            }
    }

    /// True if a rule denies it, as opposed to none allowing it.
    pub fn is_denied(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        !self.is_super && matches!(self.ruling(operation, resource_type, name), Ruling::Denied(_))
    }

    /// The denying rules on whose names the client is denied `operation`.
    pub fn denials(&self, operation: Operation) -> impl Iterator<Item = &Acl> {
        self.image.access.acls.iter().filter(move |acl| {
            acl.permission == Permission::Deny
                && self.is_denied(operation, acl.resource_type, &acl.name)
        })
    }

    fn ruling(&self, operation: Operation, resource_type: ResourceType, name: &str) -> Ruling<'_> {
        self.arranged.rules.rule(&AccessRequest {
            principal: &self.principal,
            host: &self.host,
            operation,
            resource_type,
            name,
        })
    }

    /// What the same client may do by the rules of this moment.
    pub fn current(&self) -> Rights {
        let image = self.authority.metadata.image();
        Rights { arranged: self.authority.arranged(&image.access), image, ..self.clone() }
    }

    /// True if the client may do it with some resource of that type.
    pub fn may_somewhere(&self, operation: Operation, resource_type: ResourceType) -> bool {
        self.is_super
            || self.authority.config.allows_without_rules
            || self.arranged.rules.allows_somewhere(
                &self.principal,
                &self.host,
                operation,
                resource_type,
            )
    }

    /// Who the client is, such as `User:ada`.
    pub fn principal(&self) -> &str {
        &self.principal
    }

    pub fn address(&self) -> IpAddr {
        self.address
    }

    pub fn topic(&self, operation: Operation, name: &str) -> bool {
        self.may(operation, ResourceType::Topic, name)
    }

    pub fn group(&self, operation: Operation, name: &str) -> bool {
        self.may(operation, ResourceType::Group, name)
    }

    pub fn transaction(&self, operation: Operation, id: &str) -> bool {
        self.may(operation, ResourceType::TransactionalId, id)
    }

    pub fn cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, Acl::CLUSTER)
    }

    /// As [`Rights::cluster`], without a trace.
    pub fn sees_cluster(&self, operation: Operation) -> bool {
        self.sees(operation, ResourceType::Cluster, Acl::CLUSTER)
    }

    /// Returns the topic with that id.
    pub fn topic_name(&self, id: uuid::Uuid) -> Option<&TopicName> {
        self.image.topic_name(TopicId(id))
    }

    /// The ACLs, users and tokens of the same moment.
    pub fn access(&self) -> &Access {
        &self.image.access
    }

    pub fn has_topic(&self, name: &str) -> bool {
        self.image.topic(name).is_some()
    }

    /// The set of operations that the client may do with a resource, as answers carry it: bit n stands
    /// for the operation numbered n.
    pub fn operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let all = resource_type.operations().iter();
        let allowed = all.filter(|operation| self.sees(**operation, resource_type, name));
        allowed.fold(0, |set, operation| set | (1 << operation.code()))
    }

    /// The same for the cluster: none for those who may not describe it.
    pub fn cluster_operations(&self) -> i32 {
        match self.sees_cluster(Operation::Describe) {
            true => self.operations(ResourceType::Cluster, Acl::CLUSTER),
            false => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn acl_host_addresses_are_formatted_as_in_java() {
        for (address, written) in [
            ("127.0.0.1", "127.0.0.1"),
            ("::ffff:10.0.0.7", "10.0.0.7"),
            ("::1", "0:0:0:0:0:0:0:1"),
            ("2001:db8::a", "2001:db8:0:0:0:0:0:a"),
        ] {
            assert_eq!(host_of(address.parse().unwrap()), written);
        }
    }
}
