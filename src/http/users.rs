//! Finds the user of each request, where access is restricted: the same users as on the Kafka listeners.
//! It decides nothing about their rights.

use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;

use crate::connection::Peer;
use crate::error::ApiError;
use crate::health::is_about_health;
use crate::node::Node;
use crate::rights::{NOT_ALLOWED, UserRights};
use crate::{assets, programs, session};
use ottla_node::audit::Origin;

/// Browsers ask their user for a name and a password when they see this.
const CHALLENGE: HeaderValue = HeaderValue::from_static("Basic realm=\"Ottla\", charset=\"UTF-8\"");

/// The console asks by itself, so its requests bring no dialog.
const QUIET: HeaderValue = HeaderValue::from_static("Bearer realm=\"Ottla\"");
const CONSOLES_API: &str = "/api/v1/";

/// Lets a request pass once its user is known. Without an authorizer nobody has to authenticate.
pub(super) async fn authenticate(
    State(node): State<Arc<Node>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    // Who signs in or out shows no more than that.
    let is_open = is_about_health(&path)
        || (method.is_safe() && assets::has(&path))
        || session::is_login(&method, &path);
    if !is_open && !path.starts_with("/metrics") && lacks_authorizer(&node) {
        let message = "the brokers have ACLs, and this controller cannot check them: set \
                       authorizer.class.name here too, or ask a broker";
        return programs::refusal(
            &method,
            &path,
            ApiError::new(StatusCode::FORBIDDEN, NOT_ALLOWED, message),
        );
    }
    let Some(authenticator) = node.authenticator.as_ref().filter(|_| !is_open) else {
        return next.run(request).await;
    };
    let shown = request.headers().get(header::AUTHORIZATION);
    let shown = shown.and_then(|shown| shown.to_str().ok()).map(str::to_owned);
    let sessions = session::ids(request.headers());
    let certified = peer.user.get().map(String::as_str);
    let address = peer.address.ip();
    let signed_on = match node.oidc.as_ref().filter(|_| shown.is_none()) {
        Some(oidc) => oidc.admit(request.headers(), address).await,
        None => None,
    };
    let admitted = match signed_on {
        Some(rights) => Ok(rights),
        None => authenticator.admit(shown.as_deref(), &sessions, certified, address).await,
    };
    let rights = match admitted {
        Ok(rights) => rights,
        Err(why) => {
            let error = ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", why);
            let mut response = programs::refusal(&method, &path, error);
            let challenge = if path.starts_with(CONSOLES_API) { QUIET } else { CHALLENGE };
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
            return response;
        }
    };
    let rights = rights.for_request(|| {
        let agent = request.headers().get(header::USER_AGENT).map(HeaderValue::as_bytes);
        let client = String::from_utf8_lossy(agent.unwrap_or_default()).into_owned();
        Origin { operation: format!("{method} {path}").into(), client, via: String::new() }
    });
    request.extensions_mut().insert(UserRights::of(rights));
    next.run(request).await
}

/// True on a controller that would show to everybody what all brokers guard.
fn lacks_authorizer(node: &Node) -> bool {
    node.authenticator.is_none()
        && !node.live.started_with().is_broker
        && !node.image().brokers.is_empty()
        && node.do_all_brokers_authorize()
}

/// Tells a user who is over a quota when to try again.
pub(super) async fn add_retry_after(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    request: Request,
    next: Next,
) -> Response {
    let mut response = next.run(request).await;
    if response.status() == StatusCode::TOO_MANY_REQUESTS {
        let seconds = node.clients.throttles(&rights).longest().as_secs() + 1;
        response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
    }
    response
}
