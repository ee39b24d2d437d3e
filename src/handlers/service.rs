//! The service behind a listener: finds the row of a request in the dispatch table, and refuses
//! requests that have none.
//!
//! A broker's listener serves every API, a controller's only those for administration. Peers of the
//! quorum are known by their first bytes. They use the controller's listener, or the broker's if
//! the node is no controller.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::cluster::api_versions::ApiVersions;
use crate::dispatch::{Bounds, DispatchRow};
use ottla_controller::Controller;
use ottla_controller::peer::MAGIC;
use ottla_net::BoxStream;
use ottla_net::requester::Requester;
use ottla_net::server::{Handled, LoginFailure, RequestContext, Service, ServiceResponse};
use ottla_node::audit::{AuditLog, Origin, actor_of};
use ottla_node::gate::Gate;
use ottla_node::security::{Authority, Limits};
use ottla_protocol::ApiKey;
use ottla_protocol::header::{RequestHeader, encode_unsupported_api_versions};
use ottla_security::acl::Operation;
use ottla_security::audit::{Actor, AuditEvent};
use ottla_types::ErrorCode;

/// The APIs of one kind of listener.
pub struct KafkaService {
    entries: BTreeMap<i16, DispatchRow>,
    api_versions: Arc<ApiVersions>,
    /// None if everybody may do everything.
    authority: Option<Arc<Authority>>,
    limits: Arc<Limits>,
}

impl KafkaService {
    /// Serves `entries`. `api_versions` answers ApiVersions requests of unknown versions.
    pub fn new(
        entries: Vec<DispatchRow>,
        api_versions: Arc<ApiVersions>,
        authority: Option<Arc<Authority>>,
        limits: Arc<Limits>,
    ) -> KafkaService {
        let mut by_key = BTreeMap::new();
        for entry in entries {
            let api = entry.api;
            let other = by_key.insert(api.code(), entry);
            assert!(other.is_none(), "{api:?} stands in the table twice");
        }
        KafkaService { entries: by_key, api_versions, authority, limits }
    }

    fn entry(&self, api_key: i16) -> Option<&DispatchRow> {
        self.entries.get(&api_key)
    }

    fn audit(&self) -> Option<&Arc<AuditLog>> {
        self.authority.as_ref()?.audit()
    }

    fn refuse(&self, header: &RequestHeader) -> Handled {
        let (key, version) = (header.api_key, header.api_version);
        if key == ApiKey::ApiVersions as i16 {
            let served = self.api_versions.response(0);
            return Handled::Now(
                match encode_unsupported_api_versions(header.correlation_id, served) {
                    Ok(parts) => ServiceResponse::Frame(parts),
                    Err(error) => {
                        ServiceResponse::Close(format!("what is served cannot be told: {error}"))
                    }
                },
            );
        }
        let reason = match (ApiKey::from_i16(key), self.entry(key)) {
            (None, _) => format!("no API has the key {key}"),
            (Some(api), None) => format!("{api:?} (key {key}) is not served on this listener"),
            (Some(api), Some(entry)) => format!(
                "{api:?} (key {key}) is served in versions {} to {}, not in {version}",
                entry.advertised.start(),
                entry.advertised.end(),
            ),
        };
        Handled::Now(ServiceResponse::Close(reason))
    }
}

impl KafkaService {
    fn handle(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled> {
        let entry = self.entry(header.api_key);
        match entry.filter(|entry| entry.advertised.contains(&header.api_version)) {
            Some(entry) => match self.bounds(context, entry.api, body.len()) {
                Ok((context, bounds)) => entry.run(context, header, body, bounds),
                Err(closed) => std::future::ready(Handled::Now(closed)).boxed(),
            },
            None => std::future::ready(self.refuse(&header)).boxed(),
        }
    }

    /// Returns whose request it is, with their ACLs and quotas. A claim to speak for somebody else is
    /// checked each time: it may have been made before the client authenticated.
    fn bounds(
        &self,
        mut context: Arc<RequestContext>,
        api: ApiKey,
        request_bytes: usize,
    ) -> Result<(Arc<RequestContext>, Bounds), ServiceResponse> {
        let rights_of = |context: &RequestContext, via: String| {
            let client = || context.client_id.clone().unwrap_or_default();
            let origin = || Origin { operation: api.name().into(), client: client(), via };
            Some(self.authority.as_ref()?.rights(context).for_request(origin))
        };
        let mut rights = rights_of(&context, String::new());
        match (context.requester.get(), &rights) {
            // Without an authorizer anybody may remove a quota anyway.
            (Some(Requester::Cluster), own)
                if own.as_ref().is_none_or(|it| it.is_node(&context)) =>
            {
                return Ok((context, Bounds { rights, charge: None }));
            }
            (Some(Requester::User { principal, address }), Some(own)) => {
                if !own.is_node(&context) {
                    let client = &context.principal;
                    let reason = format!("{client:?} is no node, and may not act for another user");
                    if let Some(audit) = self.audit() {
                        let (resource_type, resource) = ("User".to_owned(), principal.to_string());
                        let action = "act for".to_owned();
                        let event =
                            AuditEvent { action, resource_type, resource, ..own.audit_event() };
                        audit.record(event.ended_with(ErrorCode::ClusterAuthorizationFailed));
                    }
                    return Err(ServiceResponse::Close(reason));
                }
                let via =
                    format!("{} from {}", context.principal, context.peer.ip().to_canonical());
                context = Arc::new(RequestContext {
                    principal: Arc::clone(principal),
                    peer: SocketAddr::new(*address, context.peer.port()),
                    is_delegated: true,
                    ..RequestContext::clone(&context)
                });
                rights = rights_of(&context, via);
            }
            _ => {}
        }
        let charge = self.limits.begin(&context, api, request_bytes);
        Ok((context, Bounds { rights, charge }))
    }
}

/// A listener's service: Kafka's protocol behind a gate, and peers of the quorum if it serves them.
pub struct NodeService {
    kafka: Arc<KafkaService>,
    gate: Gate,
    peers: Option<Arc<Controller>>,
}

impl NodeService {
    /// Serves `kafka` once `gate` is open, and peers at any time if `peers` is given.
    pub fn new(kafka: KafkaService, gate: Gate, peers: Option<Arc<Controller>>) -> NodeService {
        NodeService { kafka: Arc::new(kafka), gate, peers }
    }
}

impl Service for NodeService {
    fn handle(
        &self,
        context: Arc<RequestContext>,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Handled> {
        if self.gate.is_open() {
            return self.kafka.handle(context, header, body);
        }
        let (kafka, passed) = (Arc::clone(&self.kafka), self.gate.passed());
        async move {
            if !passed.await {
                return Handled::Now(ServiceResponse::Close("the broker stops".to_owned()));
            }
            kafka.handle(context, header, body).await
        }
        .boxed()
    }

    fn login_failed(&self, context: &RequestContext, failure: &LoginFailure) {
        if let Some(audit) = self.kafka.audit() {
            let LoginFailure { user, mechanism, client_id, reason } = failure;
            let actor =
                Actor { client: client_id.clone().unwrap_or_default(), ..actor_of(context) };
            audit.record(AuditEvent::failed_login(user.as_deref(), actor, mechanism, reason));
        }
    }

    fn peer_magic(&self) -> Option<&'static [u8]> {
        self.peers.as_ref().map(|_| &MAGIC[..])
    }

    fn serve_peer(
        &self,
        stream: BoxStream,
        peer: SocketAddr,
        principal: &str,
    ) -> BoxFuture<'static, ()> {
        let origin = || Origin { operation: "Quorum".into(), ..Origin::default() };
        if let Some(authority) = &self.kafka.authority
            && !authority
                .rights_of(principal.into(), peer.ip())
                .for_request(origin)
                .cluster(Operation::ClusterAction)
        {
            // The line about the missing right says who it was.
            return std::future::ready(()).boxed();
        }
        match self.peers.clone() {
            Some(controller) => async move { controller.accept_peer(stream).await }.boxed(),
            None => std::future::ready(()).boxed(),
        }
    }
}
