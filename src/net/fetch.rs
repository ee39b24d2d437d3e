//! Sends one GET request over HTTP, and closes the connection afterwards.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::net::secure::{ClientTls, TlsError};
use crate::net::transport::{BoxStream, HostPort, HostPortError, Network};

/// Far more than any response that is asked for here.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    pub status: u16,
    pub body: String,
}

/// The reason why a document cannot be had.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    #[error("this is no http: or https: address")]
    Scheme,
    #[error(transparent)]
    Address(#[from] HostPortError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the answer is HTTP status {0}")]
    Status(u16),
    #[error("no answer came in time")]
    TimedOut,
}

/// Returns the document at `url`. It has no timeout of its own: callers must set one. Redirections are
/// not followed.
///
/// # Errors
/// Anything but a document.
pub async fn fetch(network: &dyn Network, url: &str) -> Result<String, FetchError> {
    let (is_secure, rest) = match (url.strip_prefix("https://"), url.strip_prefix("http://")) {
        (Some(rest), _) => (true, rest),
        (None, Some(rest)) => (false, rest),
        (None, None) => return Err(FetchError::Scheme),
    };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_port = authority.rsplit(']').next().is_some_and(|rest| rest.contains(':'));
    let address: HostPort = match has_port {
        true => authority.parse()?,
        false => format!("{authority}:{}", if is_secure { 443 } else { 80 }).parse()?,
    };
    let mut stream = network.connect(&address).await?;
    if is_secure {
        stream = ClientTls::of_machine()?.connect(stream, &address).await?;
    }
    let response = exchange(stream, authority, &format!("/{path}")).await?;
    match response.status {
        200 => Ok(response.body),
        other => Err(FetchError::Status(other)),
    }
}

/// Requests `path` from the node at `address`. It has no timeout of its own: callers must set one.
///
/// # Errors
/// A network error, or `InvalidData` if the response is not HTTP.
pub async fn get(
    network: &dyn Network,
    address: &HostPort,
    path: &str,
) -> io::Result<HttpResponse> {
    let stream = network.connect(address).await?;
    exchange(stream, &address.to_string(), path).await
}

/// Asks in version 1.0, in which no response comes in chunks.
async fn exchange(mut stream: BoxStream, host: &str, path: &str) -> io::Result<HttpResponse> {
    let request = format!("GET {path} HTTP/1.0\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut response).await?;
    read(&String::from_utf8_lossy(&response))
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "what answers is not HTTP"))
}

fn read(response: &str) -> Option<HttpResponse> {
    let (head, body) = response.split_once("\r\n\r\n")?;
    let (version, status) = head.lines().next()?.split_once(' ')?;
    if !version.starts_with("HTTP/1.") {
        return None;
    }
    let status = status.split(' ').next()?.parse().ok()?;
    Some(HttpResponse { status, body: body.to_owned() })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn non_http_response_is_rejected() {
        for (text, status) in [
            ("HTTP/1.1 200 OK\r\na: b\r\n\r\n{}", Some(200)),
            ("HTTP/1.1 503\r\n\r\n", Some(503)),
            ("HTTP/1.1 200 OK\r\n", None),
            ("SSH-2.0 200\r\n\r\n", None),
            ("HTTP/1.1 x\r\n\r\n", None),
            ("", None),
        ] {
            assert_eq!(read(text).map(|response| response.status), status, "{text:?}");
        }
    }
}
