//! The URLs in responses.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use std::convert::Infallible;
use std::sync::Arc;

use crate::broker::config::http::is_loopback;
use crate::http::node::Node;
use crate::net::HostPort;

/// The beginning of a URL that leads to this node, such as `http://localhost:8080`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::http) struct BaseUrl(String);

impl BaseUrl {
    /// Joins the parts of a path to it.
    pub fn with(&self, parts: &[&str]) -> String {
        parts.iter().fold(self.0.clone(), |url, part| format!("{url}/{}", escaped(part)))
    }
}

impl FromRequestParts<Arc<Node>> for BaseUrl {
    type Rejection = Infallible;

    async fn from_request_parts(
        parts: &mut Parts,
        node: &Arc<Node>,
    ) -> Result<BaseUrl, Infallible> {
        let (own, given) = (node.own_hosts(), node.host_names());
        Ok(base_url(&parts.headers, &node.http_listeners(), &own, &given))
    }
}

/// Clients keep the name by which they reach this node: behind a port mapping or a proxy, no other
/// may work. But a name that is not this node's own may be shared by several nodes, such as that of
/// a service in Kubernetes; then the node's advertised name takes its place.
fn base_url(
    headers: &HeaderMap,
    listeners: &[HostPort],
    own: &[String],
    given: &[String],
) -> BaseUrl {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let scheme = match text("x-forwarded-proto") {
        Some(scheme) if scheme.eq_ignore_ascii_case("https") => "https",
        _ => "http",
    };
    let authority = text(header::HOST.as_str()).unwrap_or_default();
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    let is_own = is_loopback(host)
        || authority.starts_with('[')
        || host.parse::<std::net::IpAddr>().is_ok()
        || own.iter().chain(given).any(|own| own.eq_ignore_ascii_case(host));
    let mut reachable = listeners.iter().filter(|it| !is_loopback(&it.host) && it.port != 0);
    BaseUrl(match (own.first(), reachable.next()) {
        (Some(own), Some(listener)) if !is_own => {
            format!("http://{}", HostPort::new(own.clone(), listener.port))
        }
        _ => format!("{scheme}://{authority}"),
    })
}

/// Escapes what may not stand in a part of a path.
fn escaped(part: &str) -> String {
    let escape = |byte: u8| match byte {
        b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    part.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn base_url_points_to_the_responding_node() {
        let listeners = [HostPort::new("127.0.0.1", 8080), HostPort::new("", 8081)];
        let own = ["ottla-1.ottla.example.svc".to_owned()];
        let given = ["proxy.example.org".to_owned()];
        for (host, proto, expected) in [
            ("localhost:18080", None, "http://localhost:18080"),
            ("10.0.0.7:8080", None, "http://10.0.0.7:8080"),
            ("[::1]:8080", None, "http://[::1]:8080"),
            ("Ottla-1.ottla.example.svc:80", None, "http://Ottla-1.ottla.example.svc:80"),
            ("proxy.example.org", Some("https"), "https://proxy.example.org"),
            ("ottla:8080", None, "http://ottla-1.ottla.example.svc:8081"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().unwrap());
            if let Some(proto) = proto {
                headers.insert("x-forwarded-proto", proto.parse().unwrap());
            }
            assert_eq!(base_url(&headers, &listeners, &own, &given).0, expected, "{host}");
        }
    }

    #[test]
    fn url_path_segments_are_percent_encoded() {
        let base = BaseUrl("http://a".to_owned());
        assert_eq!(base.with(&["consumers", "a/b ü"]), "http://a/consumers/a%2Fb%20%C3%BC");
    }
}
