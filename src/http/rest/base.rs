//! The URLs in responses.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use std::convert::Infallible;
use std::sync::Arc;

use crate::node::Node;
use ottla_config::http::is_loopback;
use ottla_net::HostPort;

/// The beginning of a URL that leads to this node, such as `http://localhost:8080`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BaseUrl(String);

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
        Ok(base_url(&parts.headers, (&node.http_listeners(), node.has_tls()), &own, &given))
    }
}

/// Clients keep the name by which they reach this node: behind a port mapping or a proxy, no other
/// may work. But a name that is not this node's own may be shared by several nodes, such as that of
/// a service in Kubernetes; then the node's advertised name takes its place. That never leads a
/// client from TLS to a listener without it: the client would send its password there.
fn base_url(
    headers: &HeaderMap,
    (listeners, has_tls): (&[HostPort], bool),
    own: &[String],
    given: &[String],
) -> BaseUrl {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let scheme = |has_tls: bool| if has_tls { "https" } else { "http" };
    let client_has_tls = forwarded_tls(headers).unwrap_or(has_tls);
    let authority = text(header::HOST.as_str()).unwrap_or_default();
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    let is_own = is_loopback(host)
        || authority.starts_with('[')
        || host.parse::<std::net::IpAddr>().is_ok()
        || own.iter().chain(given).any(|own| own.eq_ignore_ascii_case(host));
    let mut reachable = listeners.iter().filter(|it| !is_loopback(&it.host) && it.port != 0);
    BaseUrl(match (own.first(), reachable.next()) {
        (Some(own), Some(listener)) if !is_own && (has_tls || !client_has_tls) => {
            format!("{}://{}", scheme(has_tls), HostPort::new(own.clone(), listener.port))
        }
        _ => format!("{}://{authority}", scheme(client_has_tls)),
    })
}

/// Whether the client has reached a proxy by TLS; none if no proxy says so. Each further proxy appends to
/// these headers.
fn forwarded_tls(headers: &HeaderMap) -> Option<bool> {
    let first = |name: &str| headers.get(name)?.to_str().ok()?.split(',').next();
    let pairs =
        first("forwarded").unwrap_or_default().split(';').filter_map(|it| it.split_once('='));
    let standard = pairs.filter(|(key, _)| key.trim().eq_ignore_ascii_case("proto"));
    let schemes = standard.map(|(_, scheme)| scheme).chain(first("x-forwarded-proto"));
    schemes.map(|it| it.trim().trim_matches('"').eq_ignore_ascii_case("https")).max()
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
            assert_eq!(base_url(&headers, (&listeners, false), &own, &given).0, expected, "{host}");
        }
    }

    #[test]
    fn base_url_keeps_a_client_on_tls() {
        let (listeners, own) = ([HostPort::new("", 8081)], ["node-1".to_owned()]);
        let given = ["proxy".to_owned()];
        let proto = |schemes| Some(("x-forwarded-proto", schemes));
        for (has_tls, host, forwarded, expected) in [
            (true, "127.0.0.1:8081", None, "https://127.0.0.1:8081"),
            (true, "service:443", None, "https://node-1:8081"),
            (true, "proxy", proto("http"), "http://proxy"),
            (false, "proxy", proto("https, http"), "https://proxy"),
            (
                false,
                "proxy",
                Some(("forwarded", "for=10.0.0.1;Proto=https, proto=http")),
                "https://proxy",
            ),
            (false, "service", proto("https"), "https://service"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().unwrap());
            if let Some((name, value)) = forwarded {
                headers.insert(name, value.parse().unwrap());
            }
            let base = base_url(&headers, (&listeners, has_tls), &own, &given);
            assert_eq!(base.0, expected, "{host} {forwarded:?}");
        }
    }

    #[test]
    fn url_path_segments_are_percent_encoded() {
        let base = BaseUrl("http://a".to_owned());
        assert_eq!(base.with(&["consumers", "a/b ü"]), "http://a/consumers/a%2Fb%20%C3%BC");
    }
}
