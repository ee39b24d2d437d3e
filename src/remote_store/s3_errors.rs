//! What the errors of S3 mean.

use std::error::Error;

use hyper::StatusCode;

use super::store::StoreError;

/// The most characters of a server's own words that are passed on.
const LONGEST_TEXT: usize = 300;

/// The meaning of a response that reports no success. `region` is the bucket's, if the response names it.
pub(super) fn of_response(status: StatusCode, body: &str, region: Option<&str>) -> StoreError {
    // Only these two: the rest may repeat the request, with its session token.
    let (code, message) = (element(body, "Code"), element(body, "Message"));
    let mut text = match (&code, message) {
        (Some(code), Some(message)) => format!("{} {code}: {message}", status.as_u16()),
        (Some(code), None) => format!("{} {code}", status.as_u16()),
        (None, _) => format!("HTTP status {status}"),
    };
    let region = region.map(printable).or_else(|| element(body, "Region"));
    if let (301 | 307 | 400, Some(region)) = (status.as_u16(), region) {
        text += &format!(" (the bucket is in {region}: see ottla.remote.storage.s3.region)");
    }
    match (status.as_u16(), code.as_deref()) {
        (_, Some("NoSuchBucket")) => StoreError::NoBucket(text),
        (404, Some(_)) => StoreError::NotFound,
        // A proxy without a route says this too. Taken for a missing object, it would count as a deletion.
        (404, None) => StoreError::NoBucket(format!("{text}, and not in the words of S3")),
        (409, _) => StoreError::Conflict(text),
        (501 | 507, _) => StoreError::Refused(text),
        // AWS redirects for a while after a bucket was created.
        (307 | 408 | 429 | 500.., _) | (_, Some("RequestTimeout" | "SlowDown" | "Throttling")) => {
            StoreError::Unavailable(text)
        }
        _ => StoreError::Refused(text),
    }
}

/// The error that the connector has put into one of the library's. Any other is an answer that could not be read.
pub(super) fn of_library(error: &object_store::Error) -> StoreError {
    let causes = || std::iter::successors(Some(error as &dyn Error), |&cause| cause.source());
    causes().find_map(|cause| cause.downcast_ref::<StoreError>()).cloned().unwrap_or_else(|| {
        let innermost = causes().last().map(ToString::to_string).unwrap_or_default();
        // A completion can fail after the status 200 was sent.
        let code = element(&innermost, "Code");
        StoreError::Unavailable(code.unwrap_or_else(|| printable(&innermost)))
    })
}

/// The error for a source of keys that has given none.
pub(super) fn without_keys(source: &str, error: &object_store::Error) -> StoreError {
    let sentence = |reason: &str| format!("no keys came from {source}: {reason}");
    match of_library(error) {
        StoreError::Unavailable(reason) | StoreError::Conflict(reason) => {
            StoreError::Unavailable(sentence(&reason))
        }
        StoreError::Refused(reason) => StoreError::Refused(sentence(&reason)),
        StoreError::NotFound | StoreError::NoBucket(_) => {
            StoreError::Refused(sentence("it has none (HTTP status 404)"))
        }
    }
}

fn element(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    let text = rest.split_once('<')?.0.replace("&apos;", "'").replace("&#39;", "'");
    Some(printable(text.replace("&quot;", "\"").trim().trim_end_matches('.')))
}

fn printable(text: &str) -> String {
    text.chars().map(|it| if it.is_control() { ' ' } else { it }).take(LONGEST_TEXT).collect()
}
