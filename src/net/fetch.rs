//! Sends one request over HTTP/1.1, by hyper, and closes the connection afterwards.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::io;
use std::pin::Pin;

use hyper::body::{Body, Incoming};
use hyper::header::{ACCEPT, AUTHORIZATION, CONNECTION, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;

use crate::secure::tls::{ClientTls, TlsError};
use crate::transport::{BoxStream, HostPort, HostPortError, Network};
use ottla_security::tls::TlsSettings;

/// Far more than any response that is asked for here.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
const JSON: &str = "application/json";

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
    #[error(
        "the answer is a redirection (HTTP status {0}), which is not followed: write the address \
         that it leads to"
    )]
    Redirection(u16),
    #[error("no answer came in time")]
    TimedOut,
}

/// Returns the JSON document at `url`. It has no timeout of its own: callers must set one.
///
/// # Errors
/// Anything but a document.
pub async fn fetch(network: &dyn Network, url: &str) -> Result<String, FetchError> {
    let (stream, request) = open(network, url, None).await?;
    let response = exchange(stream, request.header(ACCEPT, JSON), String::new()).await?;
    match response.status {
        200 => Ok(response.body),
        status @ 300..400 => Err(FetchError::Redirection(status)),
        other => Err(FetchError::Status(other)),
    }
}

/// Sends an encoded form to `url`. It has no timeout of its own: callers must set one.
///
/// # Errors
/// There is no response.
pub async fn post_form(
    network: &dyn Network,
    url: &str,
    tls: &TlsSettings,
    authorization: Option<String>,
    form: String,
) -> Result<HttpResponse, FetchError> {
    let (stream, request) = open(network, url, Some(tls)).await?;
    let mut request = request
        .method(Method::POST)
        .header(ACCEPT, JSON)
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    if let Some(authorization) = authorization {
        request = request.header(AUTHORIZATION, authorization);
    }
    Ok(exchange(stream, request, form).await?)
}

/// Requests the JSON document at `url` with a bearer token. It has no timeout of its own: callers must set one.
///
/// # Errors
/// There is no response.
pub async fn get_with_token(
    network: &dyn Network,
    url: &str,
    tls: &TlsSettings,
    token: &str,
) -> Result<HttpResponse, FetchError> {
    let (stream, request) = open(network, url, Some(tls)).await?;
    let request = request.header(ACCEPT, JSON).header(AUTHORIZATION, format!("Bearer {token}"));
    Ok(exchange(stream, request, String::new()).await?)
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
    exchange(stream, request_for(&address.to_string(), path), String::new()).await
}

/// Connects to the host of `url`, and begins the request for it. Without settings of TLS the machine's
/// authorities are trusted.
async fn open(
    network: &dyn Network,
    url: &str,
    tls: Option<&TlsSettings>,
) -> Result<(BoxStream, Builder), FetchError> {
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
        let tls = match tls {
            Some(settings) => ClientTls::load_after(None, settings, 0)?,
            None => ClientTls::of_machine()?,
        };
        stream = tls.connect(stream, &address).await?;
    }
    Ok((stream, request_for(authority, &format!("/{path}"))))
}

fn request_for(host: &str, path: &str) -> Builder {
    // Some firewalls refuse requests that name no program.
    let program = concat!("ottla/", env!("CARGO_PKG_VERSION"));
    let request = Request::builder().uri(path).header(HOST, host);
    request.header(USER_AGENT, program).header(CONNECTION, "close")
}

async fn exchange(stream: BoxStream, request: Builder, body: String) -> io::Result<HttpResponse> {
    let request = request.body(body).map_err(io::Error::other)?;
    let handshake = hyper::client::conn::http1::handshake::<_, String>(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(failure)?;
    let carrying = async move {
        // Its error reaches the request or the body.
        let _ = connection.await;
        pending::<Infallible>().await
    };
    let responding = async move {
        let response = sender.send_request(request).await.map_err(failure)?;
        let status = response.status().as_u16();
        read_body(response.into_body()).await.map(|body| HttpResponse { status, body })
    };
    tokio::select! {
        biased;
        response = responding => response,
        never = carrying => match never {},
    }
}

async fn read_body(mut body: Incoming) -> io::Result<String> {
    let mut bytes = Vec::new();
    while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
        let Ok(data) = frame.map_err(failure)?.into_data() else { continue };
        if bytes.len() + data.len() > MAX_RESPONSE_BYTES {
            let reason = format!("the answer is longer than {} MiB", MAX_RESPONSE_BYTES >> 20);
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        bytes.extend_from_slice(&data);
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn failure(error: hyper::Error) -> io::Error {
    if error.is_parse() {
        return io::Error::new(io::ErrorKind::InvalidData, "what answers is not HTTP");
    }
    let cause = std::error::Error::source(&error).map_or(error.to_string(), ToString::to_string);
    io::Error::other(format!("the answer broke off: {cause}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

    use super::*;
    use crate::testing::responding;
    use crate::transport::TcpNetwork;

    #[tokio::test]
    async fn document_is_fetched_by_http_1_1_in_any_framing() {
        let endless = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(MAX_RESPONSE_BYTES + 1));
        for (response, expected) in [
            ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", Ok("{}")),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n",
                Ok("{}"),
            ),
            ("HTTP/1.0 200 OK\r\n\r\n{}", Ok("{}")),
            ("HTTP/1.1 503 No\r\n\r\n", Err("the answer is HTTP status 503")),
            ("HTTP/1.1 302 Found\r\nLocation: /a\r\n\r\n", Err("the answer is a redirection")),
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n{}", Err("the answer broke off")),
            ("", Err("the answer broke off")),
            ("SSH-2.0 200\r\n\r\n", Err("what answers is not HTTP")),
            (endless.as_str(), Err("the answer is longer than 1 MiB")),
        ] {
            let (url, server) = responding(vec![response.to_owned()]).await;
            match (fetch(&TcpNetwork, &format!("{url}/keys?a=b")).await, expected) {
                (Ok(document), Ok(expected)) => assert_eq!(document, expected),
                (Err(error), Err(said)) => assert!(error.to_string().starts_with(said), "{error}"),
                (fetched, _) => panic!("{response:.60}: {fetched:?}"),
            }
            let request = server.await.unwrap().remove(0);
            let host = url.trim_start_matches("http://");
            let beginning = format!("GET /keys?a=b HTTP/1.1\r\nhost: {host}\r\n");
            assert!(request.starts_with(&beginning), "{request}");
        }
    }
}
