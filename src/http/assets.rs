//! The console's files, embedded as they are in `console/`, so that nothing needs to be built or
//! installed.

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use crate::node::Node;

/// Allows no content, scripts or requests from or to other sites, and no embedding in other pages.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
                      font-src 'self'; connect-src 'self'; manifest-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

/// A file of the console.
struct Asset {
    name: &'static str,
    content: &'static [u8],
}

macro_rules! assets {
    ($($name:literal),* $(,)?) => {
        static ASSETS: &[Asset] = &[
            $(Asset { name: $name, content: include_bytes!(concat!("console/", $name)) }),*
        ];
    };
}

assets![
    "acls.js",
    "api.js",
    "audit.js",
    "base.css",
    "brokers.js",
    "chart.js",
    "cluster.js",
    "configs.js",
    "copying.js",
    "dialog.js",
    "dom.js",
    "export.js",
    "format.js",
    "found.js",
    "fresh.js",
    "group.js",
    "groups.js",
    "icon.svg",
    "import.js",
    "index.html",
    "jump.js",
    "keys.js",
    "letters.js",
    "live.js",
    "long.js",
    "main.js",
    "messages.js",
    "mirrors.js",
    "moving.js",
    "notices.js",
    "overview.js",
    "partitions.js",
    "parts.css",
    "produce.js",
    "producers.js",
    "promotion.js",
    "purge.js",
    "queue.js",
    "queues.js",
    "quotas.js",
    "readers.js",
    "reading.js",
    "record.js",
    "redrive.js",
    "register.js",
    "reset.js",
    "router.js",
    "schemas.js",
    "security.js",
    "seeking.js",
    "session.js",
    "shell.js",
    "signin.js",
    "sleepers.js",
    "storage.js",
    "story.js",
    "streams.js",
    "table.js",
    "theme.js",
    "timeline.js",
    "topic.js",
    "topics.js",
    "users.js",
    "waking.js",
];

/// True for the console's files. Everybody may have them: they show nothing of the cluster.
pub(super) fn has(path: &str) -> bool {
    path == "/" || ASSETS.iter().any(|asset| path.strip_prefix('/') == Some(asset.name))
}

/// Serves the console's files by name, and its page at `/`.
pub(super) fn router() -> Router<Arc<Node>> {
    #[cfg(debug_assertions)]
    if let Some(folder) = std::env::var_os("OTTLA_CONSOLE") {
        return from_folder(folder.into());
    }
    ASSETS.iter().fold(Router::new(), |router, asset| {
        let tag = format!("\"{:08x}-{:x}\"", crc32c::crc32c(asset.content), asset.content.len());
        let handler = move |headers: HeaderMap| {
            let response = respond(asset.name, asset.content, &tag, &headers);
            async move { response }
        };
        let router = match asset.name {
            "index.html" => router.route("/", get(handler.clone())),
            _ => router,
        };
        router.route(&format!("/{}", asset.name), get(handler))
    })
}

/// Serves the current files from a folder, for developing the console. Only in debug builds.
#[cfg(debug_assertions)]
fn from_folder(folder: std::path::PathBuf) -> Router<Arc<Node>> {
    let read = async |folder: std::path::PathBuf, name: &str| {
        let is_inside = !name.split('/').any(|part| part == "..");
        match tokio::fs::read(folder.join(name)).await {
            Ok(content) if is_inside => respond(name, &content, "\"\"", &HeaderMap::new()),
            _ => StatusCode::NOT_FOUND.into_response(),
        }
    };
    let root = folder.clone();
    let page = move || async move { read(root, "index.html").await };
    let file = move |axum::extract::Path(name): axum::extract::Path<String>| async move {
        read(folder, &name).await
    };
    Router::new().route("/", get(page)).route("/{*name}", get(file))
}

fn respond(name: &str, content: &[u8], tag: &str, request_headers: &HeaderMap) -> Response {
    let headers = [
        (header::ETAG, tag),
        // Browsers ask each time, and nearly always get a 304. After an upgrade, they get the new
        // files at once.
        (header::CACHE_CONTROL, "no-cache"),
        (header::CONTENT_TYPE, content_type(name)),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    let known = request_headers.get(header::IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let is_known = known.is_some_and(|known| {
        known.split(',').any(|one| one.trim().trim_start_matches("W/") == tag)
    });
    match is_known {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, content.to_vec()).into_response(),
    }
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("woff2") => "font/woff2",
        Some("webmanifest") => "application/manifest+json",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn every_console_asset_is_served_with_its_content_type() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/console");
        let mut there: Vec<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        let mut served: Vec<&str> = ASSETS.iter().map(|asset| asset.name).collect();
        there.sort_unstable();
        served.sort_unstable();
        assert_eq!(there, served);
        for name in served {
            assert_ne!(content_type(name), "application/octet-stream", "{name}");
        }
    }

    #[test]
    fn matching_etag_returns_not_modified() {
        for (known, status) in
            [(None, 200), (Some("\"1\""), 304), (Some("\"0\", W/\"1\""), 304), (Some("\"2\""), 200)]
        {
            let mut headers = HeaderMap::new();
            if let Some(known) = known {
                headers.insert(header::IF_NONE_MATCH, known.parse().unwrap());
            }
            assert_eq!(
                respond("a.js", b"x", "\"1\"", &headers).status().as_u16(),
                status,
                "{known:?}"
            );
        }
    }
}
