//! Who may do what over HTTP, where access is restricted: the same users as on the Kafka listeners.
//!
//! In the console reading takes Describe on the cluster, and on the topic or group in the path. Changing
//! takes Alter on the cluster, and an ACL that denies the change wins. Records take the rights on their
//! topic besides. Programs need only what they use.

use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use percent_encoding::percent_decode_str;

use crate::connection::Peer;
use crate::error::ApiError;
use crate::health::is_about_health;
use crate::registry::purpose::{Purpose, purpose};
use crate::rights::{Need, Right, UserRights};
use crate::{assets, programs, session};
use ottla_node::security::http_authenticator::HttpAuthenticator;
use ottla_protocol::own::SCHEMAS;
use ottla_security::acl::{Acl, Operation, ResourceType};

/// Browsers ask their user for a name and a password when they see this.
const CHALLENGE: HeaderValue = HeaderValue::from_static("Basic realm=\"Ottla\", charset=\"UTF-8\"");

/// The console asks by itself, so its requests bring no dialog.
const QUIET: HeaderValue = HeaderValue::from_static("Bearer realm=\"Ottla\"");
const CONSOLES_API: &str = "/api/v1/";

/// Lets a request pass if its user may do it. Without an `authenticator` everybody may.
pub(super) async fn admit(
    State(authenticator): State<Option<Arc<HttpAuthenticator>>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    // Who signs in or out shows no more than that.
    let is_open = is_about_health(&path)
        || (method.is_safe() && assets::has(&path))
        || (!method.is_safe() && path == session::PATH);
    let Some(authenticator) = authenticator.filter(|_| !is_open) else {
        return next.run(request).await;
    };
    let shown = request.headers().get(header::AUTHORIZATION);
    let shown = shown.and_then(|shown| shown.to_str().ok()).map(str::to_owned);
    let sessions = session::ids(request.headers());
    let certified = peer.user.get().map(String::as_str);
    let address = peer.address.ip();
    let rights = match authenticator.admit(shown.as_deref(), &sessions, certified, address).await {
        Ok(rights) => rights,
        Err(why) => {
            let error = ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", why);
            let mut response = programs::refusal(&method, &path, error);
            let challenge = if path.starts_with(CONSOLES_API) { QUIET } else { CHALLENGE };
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
            return response;
        }
    };
    let Some(parts) = parts(&path) else {
        let error = ApiError::invalid("the path is no valid UTF-8");
        return programs::refusal(&method, &path, error);
    };
    let allowed = needs(&method, &path, &parts).into_iter().map(Need::Allowed);
    let not_denied = granted_by_cluster(&method, &parts).map(Need::NotDenied);
    match UserRights::of(rights).with(allowed.chain(not_denied)) {
        Ok(admitted) => request.extensions_mut().insert(admitted),
        Err(error) => return programs::refusal(&method, &path, error),
    };
    next.run(request).await
}

/// Returns the decoded parts of a path; none if it cannot be read. The router takes an empty part for a name.
fn parts(path: &str) -> Option<Vec<String>> {
    path.split_terminator('/')
        .skip(1)
        .map(|part| Some(percent_decode_str(part).decode_utf8().ok()?.into_owned()))
        .collect()
}

/// Returns the right that a Kafka client needs, where the console takes Alter on the cluster in its place.
/// Whoever has that can create any ACL.
fn granted_by_cluster(method: &Method, parts: &[String]) -> Option<Right> {
    use Operation::{Alter, AlterConfigs, Delete, Read, Write};
    use ResourceType::{Cluster, Group, Topic};
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let (operation, resource_type, name) = match parts[..] {
        _ if method.is_safe() => return None,
        ["api", "v1", "topics", name] | ["api", "v1", "topics", name, "purge"] => {
            (Delete, Topic, name)
        }
        ["api", "v1", "topics", name, "messages"] | ["api", "v1", "copies", name] => {
            (Write, Topic, name)
        }
        ["api", "v1", "topics", name, "configs"] => (AlterConfigs, Topic, name),
        ["api", "v1", "topics", name, ..] => (Alter, Topic, name),
        ["api", "v1", "groups", id] => (Delete, Group, id),
        ["api", "v1", "groups" | "queues", id, ..] => (Read, Group, id),
        // The brokers' retention deletes records too.
        ["api", "v1", "brokers", .., "configs"] => (AlterConfigs, Cluster, Acl::CLUSTER),
        _ => return None,
    };
    Some((operation, resource_type, name.to_owned()))
}

/// Returns the rights that a request takes. `parts` are those of its path.
fn needs(method: &Method, path: &str, parts: &[String]) -> Vec<Right> {
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let topic = |operation, name: &str| (operation, ResourceType::Topic, name.to_owned());
    let cluster = |operation| (operation, ResourceType::Cluster, Acl::CLUSTER.to_owned());
    let group = |operation, id: &str| (operation, ResourceType::Group, id.to_owned());
    let (reads, sees) = (method.is_safe(), cluster(Operation::Describe));
    if let Some(purpose) = purpose(method, path) {
        let operation = if purpose == Purpose::Read { Operation::Read } else { Operation::Write };
        return vec![topic(operation, SCHEMAS)];
    }
    match parts[..] {
        // Records that programs produce.
        ["topics", name] | ["topics", name, "partitions", _] if !reads => {
            vec![topic(Operation::Write, name)]
        }
        ["v3", "clusters", _, "topics", name, "records"] => vec![topic(Operation::Write, name)],
        // An instance says only later which topics it reads. Its routes check each of them.
        ["consumers", id, ..] => vec![group(Operation::Read, id), topic(Operation::Read, Acl::ANY)],
        ["queues", id, name, ..] => vec![group(Operation::Read, id), topic(Operation::Read, name)],
        ["api", "v1", "brokers", .., "configs"] if reads => {
            vec![sees, cluster(Operation::DescribeConfigs)]
        }
        // What the console shows of a topic, beside its place in the cluster.
        ["api", "v1", "topics", name, what, ..] if reads => {
            let own = [sees, topic(Operation::Read, name), topic(Operation::Describe, name)];
            let schemas = (what == "schemas").then(|| topic(Operation::Read, SCHEMAS));
            own.into_iter().chain(schemas).collect()
        }
        ["api", "v1", "topics" | "copies", name]
        | ["api", "v1", "plans", "topics", name]
        | ["topics", name, ..]
            if reads =>
        {
            vec![sees, topic(Operation::Describe, name)]
        }
        ["api", "v1", "queues", id, "sleepers", name, ..] if reads => {
            vec![sees, group(Operation::Describe, id), topic(Operation::Describe, name)]
        }
        ["api", "v1", "groups" | "queues", id, ..] if reads => {
            vec![sees, group(Operation::Describe, id)]
        }
        // Whoever has signed in may know who he is.
        ["api", "v1", "session"] => Vec::new(),
        _ if reads => vec![sees],
        _ => vec![cluster(Operation::Alter)],
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn each_route_requires_its_acl_operations() {
        for (method, path, expected) in [
            (Method::GET, "/api/v1/session", ""),
            (Method::GET, "/metrics", "Describe kafka-cluster"),
            (Method::GET, "/metrics/jmx", "Describe kafka-cluster"),
            (Method::GET, "/api/v1/topics", "Describe kafka-cluster"),
            (
                Method::GET,
                "/api/v1/topics/t/messages",
                "Describe kafka-cluster, Read t, Describe t",
            ),
            (Method::GET, "/api/v1/topics/t", "Describe kafka-cluster, Describe t"),
            (Method::GET, "/topics/t/partitions", "Describe kafka-cluster, Describe t"),
            (Method::GET, "/api/v1/queues/g/letters", "Describe kafka-cluster, Describe g"),
            (
                Method::GET,
                "/api/v1/topics/%6Frders/tail",
                "Describe kafka-cluster, Read orders, Describe orders",
            ),
            (Method::POST, "/api/v1/topics/t/purge", "Alter kafka-cluster"),
            (Method::POST, "/topics/t", "Write t"),
            (Method::POST, "/topics/t/", "Write t"),
            (Method::POST, "/queues//t/fetch", "Read , Read t"),
            (Method::POST, "/contexts//subjects/subjects/versions", "Write _schemas"),
            (Method::POST, "/topics/t/partitions/0", "Write t"),
            (Method::POST, "/v3/clusters/c/topics/t/records", "Write t"),
            (Method::GET, "/consumers/g/instances/i/records", "Read g, Read *"),
            (Method::POST, "/queues/a%2Fb/t/fetch", "Read a/b, Read t"),
            (Method::GET, "/subjects", "Read _schemas"),
            (Method::POST, "/subjects/s/versions", "Write _schemas"),
            (Method::POST, "/anything", "Alter kafka-cluster"),
        ] {
            let needs = needs(&method, path, &parts(path).unwrap());
            let needs = needs.iter().map(|(right, _, name)| format!("{} {name}", right.title()));
            assert_eq!(needs.collect::<Vec<_>>().join(", "), expected, "{method} {path}");
        }
        assert!(parts("/topics/%ff").is_none());
    }
}
