//! The keys of the HTTP listeners. Without an authorizer everybody may do everything there, so an address
//! that other machines can reach is refused unless `ottla.http.allow.anonymous` is set. With one, such
//! an address has to speak TLS, as passwords pass.

use std::net::IpAddr;

use super::review::Review;
use super::security::lookup::of_listener;
use ottla_net::HostPort;
use ottla_security::tls::TlsSettings;

const LISTENERS: &str = "ottla.http.listeners";
const ALLOW_ANONYMOUS: &str = "ottla.http.allow.anonymous";
const HOST_NAMES: &str = "ottla.http.host.names";

/// The settings of the HTTP listeners.
#[derive(Debug, Clone, PartialEq)]
pub struct HttpConfig {
    /// `ottla.http.listeners`; empty: there are none.
    pub listeners: Vec<HostPort>,
    /// True if the listeners are the default. Then the node starts even if the address is taken:
    /// several nodes may run on one machine, and nobody asked for this listener.
    pub is_default: bool,
    /// `ottla.http.read.only`
    pub is_read_only: bool,
    /// `ottla.http.host.names`: other names of the node, such as the one that a proxy before it
    /// uses.
    pub host_names: Vec<String>,
    /// The key store of `https` addresses.
    pub tls: Option<TlsSettings>,
}

/// Who may come from other machines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RemoteAccess {
    Local,
    Users,
    All,
}

pub(super) fn read(review: &mut Review<'_>, has_authorizer: bool) -> HttpConfig {
    let values = review.values;
    let remote_access = match (values.is_true(ALLOW_ANONYMOUS), has_authorizer) {
        (true, _) => RemoteAccess::All,
        (false, true) => RemoteAccess::Users,
        (false, false) => RemoteAccess::Local,
    };
    let listeners = review.items(LISTENERS, |item| listener(item, remote_access));
    let is_secure = |item: &&str| item.trim().starts_with("https://");
    let secure = values.list(LISTENERS).iter().filter(|item| is_secure(item)).count();
    if secure > 0 && secure < listeners.len() {
        review
            .wrong(&[LISTENERS], format!("{LISTENERS}: use https for all addresses, or for none"));
    }
    let tls = match secure {
        0 => None,
        _ => tls(review),
    };
    for (index, address) in listeners.iter().enumerate() {
        if address.port != 0 && listeners[..index].contains(address) {
            review.wrong(&[LISTENERS], format!("{LISTENERS}: {address} is there twice"));
        }
    }
    HttpConfig {
        listeners,
        is_default: values.explicit(LISTENERS).is_none(),
        is_read_only: values.is_true("ottla.http.read.only"),
        host_names: review.items(HOST_NAMES, host_name),
        tls,
    }
}

/// Reads the key store: `listener.name.http.ssl.keystore.location`, or that of all listeners.
fn tls(review: &mut Review<'_>) -> Option<TlsSettings> {
    match TlsSettings::read(&of_listener(review.values, "http")) {
        Ok(tls) if tls.key_store.is_some() => Some(tls),
        Ok(_) => {
            review.wrong(&[LISTENERS], format!("{LISTENERS}: https needs ssl.keystore.location"));
            None
        }
        Err(fault) => {
            review.wrong(&[&fault.key, LISTENERS], format!("{LISTENERS}: https: {fault}"));
            None
        }
    }
}

fn listener(item: &str, remote_access: RemoteAccess) -> Result<HostPort, String> {
    let address = parse_address(item)?;
    let is_secure = item.trim().starts_with("https://");
    match remote_access {
        _ if is_loopback(&address.host) => Ok(address),
        RemoteAccess::All => Ok(address),
        RemoteAccess::Users if is_secure => Ok(address),
        RemoteAccess::Users => Err(format!(
            "other machines reach {address}, and passwords would pass in clear text; write it as \
             https://{address}"
        )),
        RemoteAccess::Local => Err(format!(
            "other machines reach {address}, and whoever reaches it may read and change \
             everything; use 127.0.0.1, or say {ALLOW_ANONYMOUS}=true if that is meant"
        )),
    }
}

fn host_name(name: &str) -> Result<String, String> {
    match name.contains([':', '/', '*']) {
        false => Ok(name.to_owned()),
        true => Err(format!("'{name}' is no host's name; leave out scheme, port and path")),
    }
}

/// True if only this machine can reach `host`.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

/// Parses an address, `http://host:port` or `host:port`, without a path.
///
/// # Errors
/// A sentence that says what is wrong.
pub fn parse_address(text: &str) -> Result<HostPort, String> {
    let text = text.trim();
    let rest = text.strip_prefix("http://").or(text.strip_prefix("https://")).unwrap_or(text);
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    if rest.contains('/') {
        return Err(format!("'{text}' has a path; write it as http://host:port"));
    }
    rest.parse().map_err(|error| format!("{error}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn http_address_parses_with_and_without_a_scheme() {
        for (text, expected) in [
            ("http://127.0.0.1:8080", Some(("127.0.0.1", 8080))),
            ("http://localhost:80/", Some(("localhost", 80))),
            ("[::1]:1", Some(("::1", 1))),
            (":8080", Some(("", 8080))),
            ("https://a:1", Some(("a", 1))),
            ("http://a:1/b", None),
            ("http://a", None),
            ("a:99999", None),
        ] {
            let expected = expected.map(|(host, port)| HostPort::new(host, port));
            assert_eq!(parse_address(text).ok(), expected, "{text}");
        }
    }

    #[test]
    fn http_host_names_with_a_scheme_are_refused() {
        let read = |text: &str| {
            Review::of(text, |review| read(review, false)).map(|config| config.host_names)
        };
        let names = read("ottla.http.host.names=console.example.org, ottla.example.org").unwrap();
        assert_eq!(names, ["console.example.org", "ottla.example.org"]);
        assert!(read("").unwrap().is_empty());
        let refused = read("ottla.http.host.names=https://a.example.org").unwrap_err().to_string();
        assert!(refused.contains("leave out scheme"), "{refused}");
    }

    #[test]
    fn remote_http_listener_with_an_authorizer_needs_https() {
        let key = "ssl.keystore.location=/k.pem";
        for (text, says) in [
            ("ottla.http.listeners=http://:8080", Some("write it as https://:8080")),
            (&*format!("ottla.http.listeners=https://:8080\n{key}"), None),
            ("ottla.http.listeners=https://:8080", Some("needs ssl.keystore.location")),
            (
                &*format!("ottla.http.listeners=https://:8080,http://localhost:1\n{key}"),
                Some("https for all"),
            ),
        ] {
            let read = Review::of(text, |review| read(review, true));
            let error = read.err().map(|error| error.to_string());
            match says {
                None => assert_eq!(error, None),
                Some(says) => {
                    assert!(error.as_ref().is_some_and(|it| it.contains(says)), "{error:?}")
                }
            }
        }
    }

    #[test]
    fn remote_http_listener_without_an_authorizer_needs_allow_anonymous() {
        let local = || HostPort::new("127.0.0.1", 8080);
        for (text, expected) in [
            ("", Ok((vec![local(), HostPort::new("127.0.0.1", 8081)], true))),
            ("ottla.http.listeners=", Ok((vec![], true))),
            ("ottla.http.listeners=http://127.0.0.1:8080", Ok((vec![local()], false))),
            (
                "ottla.http.listeners=localhost:0,[::1]:0,localhost:0",
                Ok((
                    ["localhost", "::1", "localhost"].map(|host| HostPort::new(host, 0)).to_vec(),
                    false,
                )),
            ),
            ("ottla.http.listeners=127.0.0.1:1,127.0.0.1:1", Err("twice")),
            ("ottla.http.listeners=:8080", Err("ottla.http.allow.anonymous=true")),
            ("ottla.http.listeners=0.0.0.0:8080", Err("ottla.http.allow.anonymous=true")),
            ("ottla.http.listeners=my-host:8080", Err("ottla.http.allow.anonymous=true")),
            (
                "ottla.http.listeners=:8080\nottla.http.allow.anonymous=true",
                Ok((vec![HostPort::new("", 8080)], false)),
            ),
        ] {
            match (Review::of(text, |review| read(review, false)), expected) {
                (Ok(config), Ok((listeners, is_default))) => {
                    assert_eq!((config.listeners, config.is_default), (listeners, is_default));
                }
                (Err(error), Err(says)) => assert!(error.to_string().contains(says), "{error}"),
                (found, _) => panic!("{text}: {found:?}"),
            }
        }
    }
}
