//! The steps of a login. The provider sends the browser back to the console's page, which posts the response here.
//! So both steps are requests of that page, and no cookie has to pass from another site.

use std::sync::Arc;

use axum::Json;
use axum::extract::{ConnectInfo, DefaultBodyLimit, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::cookies::Cookies;
use super::provider::Unavailable;
use super::sessions::SingleSignOn;
use crate::connection::Peer;
use crate::error::{ApiError, Refused};
use crate::extract::Body;
use crate::node::Node;
use crate::session::{self, SessionView, with_cookies};
use ottla_security::bearer::{OidcLogin, is_protected};
use ottla_types::Random;
use ottla_types::random::SystemRandom;
use ottla_types::text::printable;

/// Anybody may send these requests, and they wait for the provider.
const MAX_BODY_BYTES: usize = 16 << 10;

/// Whether the console has single sign-on.
#[derive(Serialize, ToSchema)]
struct OidcView {
    /// The OpenID Connect provider; null without single sign-on.
    issuer: Option<String>,
}

/// The beginning of a login.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct OidcStart {
    /// The console's address, as it is registered at the provider.
    redirect_uri: String,
}

/// Where the browser goes next.
#[derive(Serialize, ToSchema)]
struct OidcRedirect {
    url: String,
}

/// The provider's authorization response: the parameters with which the browser came back.
#[derive(Deserialize, ToSchema)]
struct OidcCallback {
    /// As at the beginning of the login.
    redirect_uri: String,
    state: String,
    code: Option<String>,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

pub(crate) fn router() -> OpenApiRouter<Arc<Node>> {
    OpenApiRouter::new()
        .routes(routes!(show_oidc, begin_login))
        .routes(routes!(finish_login))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

/// Tells whether the console has single sign-on. It needs no authentication.
#[utoipa::path(get, path = "/api/v1/session/oidc", tag = "session", responses((status = 200, body = OidcView)))]
async fn show_oidc(State(node): State<Arc<Node>>) -> Json<OidcView> {
    Json(OidcView { issuer: node.oidc.as_ref().map(|it| it.provider.client.issuer.clone()) })
}

/// Begins a login by single sign-on.
#[utoipa::path(
    post,
    path = "/api/v1/session/oidc",
    tag = "session",
    params(("X-Ottla-Console" = String, Header)),
    request_body = OidcStart,
    responses((status = 200, body = OidcRedirect), (status = "default", body = Refused))
)]
async fn begin_login(
    State(node): State<Arc<Node>>,
    Body(start): Body<OidcStart>,
) -> Result<Response, ApiError> {
    let (oidc, cookies) = enabled(&node, &start.redirect_uri)?;
    // Asked now, so that a provider that is away is reported here, and not by the browser.
    let discovered = oidc.provider.current().await?;
    let secret: String = (0..4).map(|_| format!("{:016x}", SystemRandom.unique_bits())).collect();
    let cluster_id = oidc.cluster_id();
    let login =
        OidcLogin { client: &oidc.provider.client, cluster_id: &cluster_id, secret: &secret };
    let url = login.authorization_url(&discovered.metadata, &start.redirect_uri);
    Ok(with_cookies(cookies.begin_login(&secret), Json(OidcRedirect { url })))
}

/// Finishes a login by single sign-on, at any node, and sets the session's cookies.
#[utoipa::path(
    post,
    path = "/api/v1/session/oidc/callback",
    tag = "session",
    params(("X-Ottla-Console" = String, Header)),
    request_body = OidcCallback,
    responses((status = 200, body = SessionView), (status = "default", body = Refused))
)]
async fn finish_login(
    State(node): State<Arc<Node>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
    Body(callback): Body<OidcCallback>,
) -> Result<Response, ApiError> {
    let (oidc, cookies) = enabled(&node, &callback.redirect_uri)?;
    let (cluster_id, address) = (oidc.cluster_id(), peer.address.ip());
    let refused = |why: &str| {
        if let Some(authenticator) = &node.authenticator {
            authenticator.note_failed_login(None, address, "OIDC", why);
        }
        ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", why)
    };
    let client = &oidc.provider.client;
    let login =
        cookies.login(&headers).map(|secret| OidcLogin { client, cluster_id: &cluster_id, secret });
    let login = login.filter(|login| login.has_state(&callback.state)).ok_or_else(|| {
        refused("the state is wrong: this is not the login that this browser began last, or it took too long; log in again")
    })?;
    let code = callback.code(&client.issuer).map_err(|why| refused(&why))?;
    let token = oidc.provider.redeem(&login, code, &callback.redirect_uri).await?;
    let token = token.map_err(|why| refused(&format!("the provider gave no ID token: {why}")))?;
    let verified = oidc.verify(&login, &token).await?;
    let verified = verified.map_err(|why| refused(&format!("the ID token is refused: {why}")))?;
    let set = cookies.begin_session(login.secret, &token, oidc.time_left(&verified));
    let set = set.ok_or_else(|| {
        refused("the ID token is longer than 11 kB: have the provider put fewer claims into it")
    })?;
    // Another session of the same browser is over then. The new cookies replace its own.
    session::end_all(&node, &headers).await;
    Ok(with_cookies(set, Json(session::view(Some(&oidc.rights(verified, address))))))
}

impl OidcCallback {
    fn code(&self, issuer: &str) -> Result<&str, String> {
        // RFC 9207.
        if self.iss.as_ref().is_some_and(|named| named != issuer) {
            return Err(
                "the response is from another issuer than ottla.http.oidc.issuer.url".to_owned()
            );
        }
        self.code.as_deref().filter(|_| self.error.is_none()).ok_or_else(|| {
            let said = [&self.error, &self.error_description].into_iter().flatten();
            let said: String = said.map(|text| format!(": {:.300}", printable(text))).collect();
            format!("the provider refused the login{said}")
        })
    }
}

fn enabled<'a>(
    node: &'a Node,
    redirect_uri: &str,
) -> Result<(&'a SingleSignOn, Cookies), ApiError> {
    let oidc = node.oidc.as_ref().ok_or_else(|| {
        ApiError::invalid(format!(
            "node {} has no single sign-on: set ottla.http.oidc.client.id",
            node.id()
        ))
    })?;
    let cookies = oidc
        .cookies_of(redirect_uri.starts_with("https://"))
        .filter(|_| is_protected(redirect_uri));
    let message = "single sign-on needs the console at an https address; http is only for localhost, without ottla.http.host.names";
    Ok((oidc, cookies.ok_or_else(|| ApiError::invalid(message))?))
}

impl From<Unavailable> for ApiError {
    fn from(Unavailable(why): Unavailable) -> ApiError {
        let message = format!("the provider of single sign-on cannot be used: {why}");
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "PROVIDER_NOT_AVAILABLE", message)
    }
}
