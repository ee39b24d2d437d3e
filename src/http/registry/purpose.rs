//! Which requests are for the registry, and which of them change something. The guard asks this,
//! because registry clients do not send the console's header.

use axum::http::Method;

/// The first parts of the registry's paths.
const ROOTS: [&str; 7] =
    ["associations", "compatibility", "config", "contexts", "mode", "schemas", "subjects"];

/// What a request to the registry does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Read,
    Change,
}

/// What a request does; none if it is not for the registry.
pub(crate) fn purpose(method: &Method, path: &str) -> Option<Purpose> {
    // The router takes an empty part for a name, so it counts here too.
    let parts: Vec<&str> = path.split_terminator('/').skip(1).collect();
    if !parts.first().is_some_and(|root| ROOTS.contains(root)) && !path.starts_with("/v1/metadata/")
    {
        return None;
    }
    let within_context = match parts[..] {
        ["contexts", _, ref rest @ ..] => rest,
        ref all => all,
    };
    // Schemas are too long for a URL, so questions about one are asked with POST.
    let is_question =
        method == Method::POST && matches!(within_context, ["subjects", _] | ["compatibility", ..]);
    match method.is_safe() || is_question {
        true => Some(Purpose::Read),
        false => Some(Purpose::Change),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registry_requests_are_classified_as_reads_or_changes() {
        let (read, change) = (Some(Purpose::Read), Some(Purpose::Change));
        for (method, path, expected) in [
            (Method::GET, "/subjects", read),
            (Method::GET, "/v1/metadata/id", read),
            (Method::POST, "/subjects/a", read),
            (Method::POST, "/subjects/a/", read),
            (Method::POST, "/contexts/.b/subjects/a", read),
            (Method::POST, "/compatibility/subjects/a/versions/1", read),
            (Method::POST, "/subjects/a/versions", change),
            (Method::POST, "/contexts/.b/subjects/a/versions", change),
            (Method::POST, "/contexts//subjects/subjects/versions", change),
            (Method::POST, "/subjects//versions", change),
            (Method::DELETE, "/subjects/a", change),
            (Method::DELETE, "/contexts/.b", change),
            (Method::PUT, "/config", change),
            (Method::PUT, "/mode/a", change),
            (Method::POST, "/associations", change),
            (Method::GET, "/", None),
            (Method::POST, "/api/v1/topics", None),
            (Method::GET, "/configs.js", None),
        ] {
            assert_eq!(purpose(&method, path), expected, "{method} {path}");
        }
    }
}
