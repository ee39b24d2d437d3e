//! Protects the API against other sites. The danger is other people's web pages, because a browser on this
//! machine lets them send requests to it, with the cookie of whoever has signed in.
//!
//! - They cannot read responses, because no response allows it (CORS), unless their name is made to
//!   resolve to this machine (DNS rebinding). So requests must address this node by a name that it
//!   has.
//! - They can send forms. So requests that change something must have a header that forms cannot
//!   send.
//!
//! Programs that use the schema registry's or the REST Proxy's API do not know that header. There a
//! browser gives itself away: it names the page's site in `Origin` with every change, and in
//! `Sec-Fetch-Site` with every request. And these APIs take no body in a type that forms can send.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;

use crate::error::ApiError;
use crate::health::is_about_health;
use crate::{programs, session};
use ottla_config::http::is_loopback;

/// The header that requests that change something must have, with any value.
const CONSOLE_HEADER: &str = "x-ottla-console";
/// Browsers tell in it whether a request comes from a page of the same site.
const SEC_FETCH_SITE: &str = "sec-fetch-site";
/// Suffixes that no public host name can have, such as those of containers and of services in
/// Kubernetes.
const PRIVATE_ENDS: [&str; 3] = [".local", ".internal", ".svc"];
/// The longest time until a response begins, including the time to receive the request's body.
const PATIENCE: Duration = Duration::from_secs(40);

/// The host names that requests to a listener may use.
#[derive(Debug, Clone)]
pub(super) struct Names {
    only_this_machine: bool,
    own: Vec<String>,
    /// The names in `ottla.http.host.names`.
    given: Vec<String>,
}

impl Names {
    /// Creates the names for the listener of `host`, bound to `address`. `own` are the node's
    /// advertised hosts, `given` the additional names from the configuration.
    pub fn new(
        (host, address): (&str, SocketAddr),
        mut own: Vec<String>,
        given: Vec<String>,
    ) -> Names {
        own.push(host.to_owned());
        Names { only_this_machine: address.ip().to_canonical().is_loopback(), own, given }
    }

    /// True if a request for `authority`, a host with or without a port, may be meant for this
    /// node. Names without a dot cannot belong to a site on the internet, and an IP address cannot
    /// be made to resolve to another one.
    fn has(&self, authority: &str) -> bool {
        let host = host_of(authority);
        is_loopback(host)
            || self.is_given(host)
            || self.own.iter().any(|own| own.eq_ignore_ascii_case(host))
            || (!self.only_this_machine && (is_private(host) || host.parse::<IpAddr>().is_ok()))
    }

    fn is_given(&self, host: &str) -> bool {
        self.given.iter().any(|given| given.eq_ignore_ascii_case(host))
    }
}

fn is_private(host: &str) -> bool {
    let host = host.to_ascii_lowercase();
    !host.contains('.') || PRIVATE_ENDS.iter().any(|end| host.ends_with(end))
}

/// Returns the host of `host:port`.
fn host_of(authority: &str) -> &str {
    match authority.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => authority.split(':').next().unwrap_or_default(),
    }
}

/// The rules for requests to a listener.
#[derive(Debug)]
pub(super) struct Rules {
    pub names: Names,
    pub is_read_only: bool,
}

impl Rules {
    fn judge(&self, method: &Method, path: &str, headers: &HeaderMap) -> Result<(), ApiError> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let host = text(header::HOST);
        if !is_about_health(path) && host.is_some_and(|host| !self.names.has(host)) {
            let host = host.unwrap_or_default();
            return Err(ApiError::new(
                StatusCode::FORBIDDEN,
                "WRONG_HOST",
                format!(
                    "this node is not known as '{host}'; ask it by its address, or name that in \
                     ottla.http.host.names"
                ),
            ));
        }
        let is_for_programs = programs::is_program_path(method, path);
        let site = headers.get(SEC_FETCH_SITE).filter(|_| is_for_programs);
        if site.is_some_and(|site| site != "same-origin" && site != "none") {
            return Err(cross_site("this API does not answer to pages of other sites"));
        }
        if method.is_safe() {
            return Ok(());
        }
        let is_same_site = match text(header::ORIGIN) {
            // Behind a proxy, the client's name for this node may differ from the proxy's.
            Some(origin) => origin.split_once("://").is_some_and(|(_, authority)| {
                Some(authority) == host || self.names.is_given(host_of(authority))
            }),
            None => !headers.contains_key(header::ORIGIN),
        };
        if !is_same_site || !(is_for_programs || headers.contains_key(CONSOLE_HEADER)) {
            return Err(cross_site(
                "what changes something must bear the header 'X-Ottla-Console: 1' and come from no \
                 other site; behind a proxy, name its host in ottla.http.host.names",
            ));
        }
        let changes = !session::is_login(method, path) && !programs::is_reading(method, path);
        if self.is_read_only && changes {
            return Err(ApiError::new(
                StatusCode::FORBIDDEN,
                "READ_ONLY",
                "this node lets nothing be changed over HTTP (ottla.http.read.only)",
            ));
        }
        Ok(())
    }
}

fn cross_site(message: &str) -> ApiError {
    ApiError::new(StatusCode::FORBIDDEN, "CROSS_SITE", message)
}

/// Rejects requests that the rules do not allow, and limits the time until a response begins.
pub(super) async fn guard(
    State(rules): State<Arc<Rules>>,
    request: Request,
    next: Next,
) -> Response {
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    if let Err(error) = rules.judge(&method, &path, request.headers()) {
        return programs::refusal(&method, &path, error);
    }
    tokio::time::timeout(PATIENCE, next.run(request)).await.unwrap_or_else(|_| {
        let message = format!("no answer in {} s", PATIENCE.as_secs());
        let error = ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "REQUEST_TIMED_OUT", message);
        programs::refusal(&method, &path, error)
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use axum::http::{HeaderName, HeaderValue};

    use super::*;

    fn names(host: &str, address: &str) -> Names {
        let own = vec!["broker-1.example.org".to_owned()];
        let given = vec!["Console.example.org".to_owned()];
        Names::new((host, address.parse().unwrap()), own, given)
    }

    #[test]
    fn host_header_must_name_the_listener() {
        let here = names("127.0.0.1", "127.0.0.1:8080");
        let everywhere = names("", "[::]:8080");
        for (authority, to_this_machine, to_others) in [
            ("localhost:8080", true, true),
            ("LOCALHOST", true, true),
            ("127.0.0.1:1", true, true),
            ("[::1]:8080", true, true),
            ("broker-1.example.org:80", true, true),
            ("console.example.org", true, true),
            ("10.0.0.7:8080", false, true),
            ("ottla-1:8080", false, true),
            ("ottla-1.kafka.svc.Cluster.local:8080", false, true),
            ("evil.example.org:8080", false, false),
            ("localhost.evil.example.org", false, false),
        ] {
            assert_eq!(here.has(authority), to_this_machine, "{authority}, loopback");
            assert_eq!(everywhere.has(authority), to_others, "{authority}, everywhere");
        }
    }

    #[test]
    fn guard_refuses_cross_site_and_read_only_changes() {
        let console = ("x-ottla-console", "1");
        let host = ("host", "localhost:8080");
        for (method, headers, read_only, expected) in [
            (Method::GET, vec![host], true, None),
            (Method::GET, vec![("host", "evil.example.org")], false, Some("WRONG_HOST")),
            (Method::POST, vec![host], false, Some("CROSS_SITE")),
            (Method::POST, vec![host, console], false, None),
            (Method::POST, vec![host, console], true, Some("READ_ONLY")),
            (Method::DELETE, vec![host, console], true, Some("READ_ONLY")),
            (Method::PATCH, vec![host, console, ("origin", "http://localhost:8080")], false, None),
            (
                Method::POST,
                vec![host, console, ("origin", "http://localhost:3000")],
                false,
                Some("CROSS_SITE"),
            ),
            (Method::POST, vec![host, console, ("origin", "null")], false, Some("CROSS_SITE")),
            // A proxy uses the node's own name.
            (
                Method::POST,
                vec![host, console, ("origin", "https://console.example.org")],
                false,
                None,
            ),
        ] {
            let rules =
                Rules { names: names("127.0.0.1", "127.0.0.1:8080"), is_read_only: read_only };
            let map: HeaderMap = headers
                .iter()
                .map(|(name, value)| {
                    (HeaderName::from_static(name), HeaderValue::from_static(value))
                })
                .collect();
            let judged = rules.judge(&method, "/api/v1/topics", &map).err().map(|it| it.code);
            assert_eq!(judged, expected, "{method} {headers:?}");
        }
    }
}
