//! What an audit event says about the request that caused it.

use std::borrow::Cow;

use ottla_net::server::RequestContext;
use ottla_security::audit::Actor;

/// The request that a client's rights are checked for.
#[derive(Debug, Clone, Default)]
pub struct Origin {
    /// The API, or the HTTP route.
    pub operation: Cow<'static, str>,
    /// As in [`Actor`].
    pub client: String,
    pub via: String,
}

pub fn actor_of(context: &RequestContext) -> Actor {
    Actor {
        principal: context.principal.to_string(),
        address: Some(context.peer.ip()),
        client: context.client_id.clone().unwrap_or_default(),
        via: String::new(),
    }
}
