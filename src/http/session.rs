//! People sign in to the console once, and a cookie then tells who they are. Scripts cannot read it, and
//! browsers send it with requests of the console's own pages only.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::connection::Peer;
use crate::error::{ApiError, Refused};
use crate::extract::Body;
use crate::node::Node;
use crate::oidc::cookies::{self, SECURE};
use crate::rights::UserRights;
use ottla_metadata::topic_name::AUDIT;
use ottla_node::security::Rights;
use ottla_node::security::http_authenticator::{HttpCredentials, SESSION};
use ottla_security::acl::{Operation, ResourceType};

const PATH: &str = "/api/v1/session";
/// The beginning of the cookies' names. A port follows, since browsers keep only one set of cookies for all
/// ports of a host.
const NAME: &str = "ottla-";

/// The current user of the console.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct SessionView {
    /// Null if authentication is off: everybody may do everything.
    user: Option<String>,
    /// True if the user may change the cluster.
    may_change: bool,
    /// True if the user may change some topic, group or configuration.
    may_change_resources: bool,
    /// True if the user has Describe on the cluster.
    may_describe_cluster: bool,
    /// True if the user has Read on `__ottla_audit`.
    may_read_audit_log: bool,
}

/// Credentials: a username and password, or a bearer token.
#[derive(Deserialize, ToSchema)]
pub(super) struct SignIn {
    user: Option<String>,
    password: Option<String>,
    token: Option<String>,
}

pub(super) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::from(Router::new()).routes(routes!(show, sign_in, sign_out))
}

/// True for the requests that log in or out. They need no user, and change nothing in the cluster.
pub(super) fn is_login(method: &Method, path: &str) -> bool {
    match path.strip_prefix(PATH) {
        Some("") => !method.is_safe(),
        rest => matches!(rest, Some("/oidc" | "/oidc/callback")),
    }
}

pub(super) fn view(rights: Option<&Rights>) -> SessionView {
    SessionView {
        user: rights.map(|rights| rights.principal().trim_start_matches("User:").to_owned()),
        may_change: rights.is_none_or(|rights| rights.sees_cluster(Operation::Alter)),
        may_change_resources: rights.is_none_or(may_change_resources),
        may_describe_cluster: rights.is_none_or(|rights| rights.sees_cluster(Operation::Describe)),
        may_read_audit_log: rights
            .is_none_or(|rights| rights.sees(Operation::Read, ResourceType::Topic, AUDIT)),
    }
}

/// The console hides its buttons from a user who could use none of them.
fn may_change_resources(rights: &Rights) -> bool {
    use Operation::{Alter, AlterConfigs, Create, Delete, Read, Write};
    let somewhere = |kind, operations: &[Operation]| {
        operations.iter().any(|it| rights.may_somewhere(*it, kind))
    };
    somewhere(ResourceType::Topic, &[Create, Write, Delete, Alter, AlterConfigs])
        || somewhere(ResourceType::Group, &[Read, Delete])
        || somewhere(ResourceType::Cluster, &[Create, AlterConfigs])
}

/// Shows the current user of the console.
#[utoipa::path(
    get,
    path = "/api/v1/session",
    tag = "session",
    responses((status = 200, body = SessionView), (status = 401, body = Refused))
)]
async fn show(rights: UserRights) -> Json<SessionView> {
    Json(view(rights.rights()))
}

/// Logs in: authenticates the user, and sets a session cookie for 8 hours.
#[utoipa::path(
    post,
    path = "/api/v1/session",
    tag = "session",
    params(("X-Ottla-Console" = String, Header)),
    request_body = SignIn,
    responses((status = 200, body = SessionView), (status = "default", body = Refused))
)]
async fn sign_in(
    State(node): State<Arc<Node>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
    Body(proof): Body<SignIn>,
) -> Result<Response, ApiError> {
    let Some(authenticator) = &node.authenticator else {
        let message = "nobody needs to log in here: the brokers have no authorizer.class.name";
        return Err(ApiError::invalid(message));
    };
    let shown = match proof {
        SignIn { user: Some(user), password: Some(password), token: None } => {
            HttpCredentials::Password { user, password }
        }
        SignIn { user: None, password: None, token: Some(token) } => HttpCredentials::Token(token),
        _ => return Err(ApiError::invalid("send user and password, or a token")),
    };
    let (id, rights) = authenticator
        .sign_in(shown, peer.address.ip())
        .await
        .map_err(|why| ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", why))?;
    // Another session of the same browser is over then.
    let mut set = end_all(&node, &headers).await;
    set.push(cookie(&headers, &id, SESSION)?);
    Ok(with_cookies(set, Json(view(Some(&rights)))))
}

/// Logs out.
#[utoipa::path(
    delete,
    path = "/api/v1/session",
    tag = "session",
    params(("X-Ottla-Console" = String, Header)),
    responses((status = 204), (status = "default", body = Refused))
)]
async fn sign_out(State(node): State<Arc<Node>>, headers: HeaderMap) -> Result<Response, ApiError> {
    let mut set = end_all(&node, &headers).await;
    set.push(cookie(&headers, "", Duration::ZERO)?);
    Ok(with_cookies(set, StatusCode::NO_CONTENT))
}

/// Ends the sessions that a browser shows. Returns what removes the cookies of single sign-on.
pub(super) async fn end_all(node: &Node, headers: &HeaderMap) -> Vec<HeaderValue> {
    if let Some(authenticator) = &node.authenticator {
        ids(headers).into_iter().for_each(|id| authenticator.sign_out(id));
    }
    match &node.oidc {
        Some(oidc) => oidc.end(headers).await,
        None => Vec::new(),
    }
}

pub(super) fn with_cookies(
    cookies: impl IntoIterator<Item = HeaderValue>,
    response: impl IntoResponse,
) -> Response {
    let cookies = cookies.into_iter().map(|cookie| (header::SET_COOKIE, cookie));
    (AppendHeaders(cookies), response).into_response()
}

/// Returns the port by which the browser knows this node.
fn port(headers: &HeaderMap) -> &str {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let port = host.rsplit_once(':').map_or("", |(_, port)| port);
    if port.bytes().all(|byte| byte.is_ascii_digit()) { port } else { "" }
}

fn cookie(headers: &HeaderMap, id: &str, lasts: Duration) -> Result<HeaderValue, ApiError> {
    let port = port(headers);
    // The browser's own word counts, as a proxy may speak TLS for this node.
    let origin = headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
    let begins = if origin.is_some_and(|it| it.starts_with("https://")) { SECURE } else { "" };
    cookies::set(&format!("{begins}{NAME}{port}"), id, lasts)
        .ok_or_else(|| ApiError::invalid("the Host header is wrong"))
}

/// Returns the sessions that a browser shows.
pub(super) fn ids(headers: &HeaderMap) -> Vec<&str> {
    let port = port(headers);
    let own = cookies::shown(headers).filter(|(name, _)| {
        name.strip_prefix(SECURE).unwrap_or(name).strip_prefix(NAME) == Some(port)
    });
    own.map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn session_cookie_is_per_port_and_http_only() {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, "localhost:8080".parse().unwrap());
        let plain = cookie(&headers, "x", Duration::ZERO).unwrap();
        assert_eq!(plain, "ottla-8080=x; Path=/; HttpOnly; SameSite=Strict; Max-Age=0");
        headers.insert(header::ORIGIN, "https://localhost:8080".parse().unwrap());
        let secure = cookie(&headers, "x", Duration::ZERO).unwrap();
        let expected = "__Host-ottla-8080=x; Path=/; HttpOnly; SameSite=Strict; Max-Age=0; Secure";
        assert_eq!(secure, expected);
        let all = "ottla-8081=a; ottla-8080=b;__Host-ottla-8080=c; x; other=d";
        headers.insert(header::COOKIE, all.parse().unwrap());
        assert_eq!(ids(&headers), ["b", "c"]);
    }
}
