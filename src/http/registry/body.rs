//! The JSON in a request.

use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, StatusCode, header};
use serde::de::DeserializeOwned;

use super::reply::RegistryRefusal;

/// The largest body. JSON may need six bytes for a character, and a schema may have 1 MiB.
pub(super) const MAX_BODY_BYTES: usize = 8 << 20;

/// The object in a request's body.
#[derive(Debug)]
pub(super) struct Body<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = RegistryRefusal;

    async fn from_request(request: Request, state: &S) -> Result<Body<T>, RegistryRefusal> {
        if !may_be_json(request.headers()) {
            let message = "send the body as 'Content-Type: application/vnd.schemaregistry.v1+json'";
            return Err(RegistryRefusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
        }
        let bytes = Bytes::from_request(request, state).await;
        let bytes = bytes.map_err(|rejection| match rejection.status() {
            status @ StatusCode::PAYLOAD_TOO_LARGE => RegistryRefusal::new(
                status,
                format!("the request has more than {MAX_BODY_BYTES} bytes"),
            ),
            status => RegistryRefusal::new(status, rejection.body_text()),
        })?;
        // Serde would also take a list of the members' values.
        if bytes.trim_ascii_start().first() != Some(&b'{') {
            return Err(RegistryRefusal::invalid("the body of this request must be a JSON object"));
        }
        let read = serde_json::from_slice(&bytes);
        read.map(Body)
            .map_err(|error| RegistryRefusal::invalid(format!("the body is wrong: {error}")))
    }
}

/// True if the type is one for JSON, or says nothing. Web pages can send the types of forms to
/// other sites without asking first, so these must never be taken.
fn may_be_json(headers: &HeaderMap) -> bool {
    let Some(kind) = headers.get(header::CONTENT_TYPE) else { return true };
    let kind = kind.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim();
    let kind = kind.to_ascii_lowercase();
    kind.strip_prefix("application/")
        .is_some_and(|kind| kind == "json" || kind.ends_with("+json") || kind == "octet-stream")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn html_form_content_types_are_refused() {
        for (kind, is_taken) in [
            ("application/vnd.schemaregistry.v1+json", true),
            ("application/vnd.schemaregistry+json", true),
            ("Application/JSON; charset=utf-8", true),
            ("application/octet-stream", true),
            ("text/plain", false),
            ("text/plain; application/json", false),
            ("application/x-www-form-urlencoded", false),
            ("multipart/form-data; boundary=x", false),
            ("", false),
        ] {
            let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, kind.parse().unwrap())]);
            assert_eq!(may_be_json(&headers), is_taken, "{kind}");
        }
        assert!(may_be_json(&HeaderMap::new()));
    }
}
