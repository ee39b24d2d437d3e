//! Single sign-on for the console, by OpenID Connect. The checks are in `security::bearer`.
//!
//! - `routes`: the two steps of a login
//! - `provider`: discovery, the keys, and the token endpoint
//! - `cookies`: what the browser keeps
//! - `sessions`: whose request it is
//!
//! No node stores a session. The cookie has the ID token, and each node verifies it. So a load balancer may send
//! each request to another node, and the nodes share no secret that could forge a session.

pub(super) mod cookies;
mod provider;
pub(super) mod routes;
pub(super) mod sessions;
