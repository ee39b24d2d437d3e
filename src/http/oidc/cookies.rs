//! The cookies of a login and of its session. Scripts cannot read them, and other sites cannot have them sent.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, header};

/// Browsers take cookies with this beginning only by TLS and only for one host.
pub(crate) const SECURE: &str = "__Host-";
/// Browsers drop a cookie of more than 4,096 bytes, and say nothing.
const PART_BYTES: usize = 3_800;
const PARTS: [&str; 3] = ["0", "1", "2"];
const LOGIN: &str = "login";
/// The time that somebody may take at the provider.
const LOGIN_LASTS: Duration = Duration::from_secs(30 * 60);

/// The names and values of a request's cookies.
pub(crate) fn shown(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    cookies.flat_map(|value| value.split(';')).filter_map(|it| it.trim().split_once('='))
}

/// The value of `Set-Cookie`. None if a header cannot hold it.
pub(crate) fn set(name: &str, value: &str, lasts: Duration) -> Option<HeaderValue> {
    let (lasts_s, ends) = (lasts.as_secs(), if name.starts_with(SECURE) { "; Secure" } else { "" });
    let text =
        format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict; Max-Age={lasts_s}{ends}");
    HeaderValue::from_str(&text).ok()
}

/// One cluster's cookies, for pages with TLS or without.
pub(super) struct Cookies {
    prefix: String,
}

impl Cookies {
    /// The names have no port, since a load balancer may rewrite the `Host` for each node.
    pub fn new(cluster_id: &str, has_tls: bool) -> Cookies {
        let (secure, cluster) =
            (if has_tls { SECURE } else { "" }, crc32c::crc32c(cluster_id.as_bytes()));
        Cookies { prefix: format!("{secure}ottla-oidc-{cluster:08x}-") }
    }

    fn get<'a>(&self, headers: &'a HeaderMap, part: &str) -> Option<&'a str> {
        let found = shown(headers).find(|(name, _)| name.strip_prefix(&self.prefix) == Some(part));
        found.map(|(_, value)| value)
    }

    fn set(&self, part: &str, value: &str, lasts: Duration) -> Option<HeaderValue> {
        set(&format!("{}{part}", self.prefix), value, lasts)
    }

    /// The secret of a login that has begun.
    pub fn login<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        self.get(headers, LOGIN)
    }

    pub fn begin_login(&self, secret: &str) -> Option<HeaderValue> {
        self.set(LOGIN, secret, LOGIN_LASTS)
    }

    /// The secret and the ID token of a session.
    pub fn session(&self, headers: &HeaderMap) -> Option<(String, String)> {
        let whole: String = PARTS.iter().map_while(|part| self.get(headers, part)).collect();
        whole.split_once('.').map(|(secret, token)| (secret.to_owned(), token.to_owned()))
    }

    /// Replaces the login and any earlier session. None if the token is too long.
    pub fn begin_session(
        &self,
        secret: &str,
        token: &str,
        lasts: Duration,
    ) -> Option<Vec<HeaderValue>> {
        let whole = format!("{secret}.{token}");
        let mut chunks = whole.as_bytes().chunks(PART_BYTES);
        let mut all = vec![self.set(LOGIN, "", Duration::ZERO)?];
        for part in PARTS {
            all.push(match chunks.next() {
                Some(chunk) => self.set(part, str::from_utf8(chunk).ok()?, lasts)?,
                None => self.set(part, "", Duration::ZERO)?,
            });
        }
        chunks.next().is_none().then_some(all)
    }

    /// Removes those that the request has.
    pub fn remove(&self, headers: &HeaderMap) -> Vec<HeaderValue> {
        let present = PARTS.into_iter().chain([LOGIN]).filter(|it| self.get(headers, it).is_some());
        present.filter_map(|part| self.set(part, "", Duration::ZERO)).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn long_token_is_split_over_cookies_that_a_browser_keeps() {
        let cookies = Cookies::new("cluster", true);
        for length in [10, PART_BYTES - 2, PART_BYTES - 1, 3 * PART_BYTES - 2] {
            let token = "t".repeat(length);
            let mut headers = HeaderMap::new();
            for cookie in cookies.begin_session("s", &token, LOGIN_LASTS).unwrap() {
                let cookie = cookie.to_str().unwrap();
                assert!(cookie.len() < 4_096 && cookie.ends_with("; Secure"), "{cookie}");
                if !cookie.contains("Max-Age=0") {
                    headers
                        .append(header::COOKIE, cookie.split(';').next().unwrap().parse().unwrap());
                }
            }
            assert_eq!(cookies.session(&headers), Some(("s".to_owned(), token)));
            assert_eq!(Cookies::new("other", true).session(&headers), None);
        }
        assert_eq!(cookies.begin_session("s", &"t".repeat(3 * PART_BYTES), LOGIN_LASTS), None);
    }
}
