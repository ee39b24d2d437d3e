//! Tests that a user is the same over HTTP as on a Kafka listener.
//!
//! - `acls`: every route in `routes.txt` gives the verdict of its Kafka requests, under drawn ACLs
//! - `quotas`: both count towards the same quotas, and the cluster's own work towards none
//! - `forwarding`: only nodes act for others, and with their addresses
//! - `kafka`: the Kafka side

mod acls;
mod forwarding;
mod kafka;
mod quotas;

use super::queues::SMALL;
use super::revoking::Open;
use super::users::{RESTRICTED, signed_in};
use super::*;

/// Starts a node with a SASL listener, and the super users `root` and `admin`.
async fn start(settings: &str) -> Served {
    let restricted = RESTRICTED.replace("ANONYMOUS", "ANONYMOUS;User:root;User:admin");
    let served = Served::start_with(&format!("{SMALL}{restricted}{}{settings}", kafka::SASL)).await;
    served.with_user("root", &[]).await;
    served.with_user("admin", &[]).await;
    served
}

/// Returns the status and the whole response; of a stream that may last long, its beginning.
async fn send(served: &Served, user: &str, request: &str, body: &str) -> (u16, String) {
    let is_export = request.ends_with("/export?format=csv");
    let response = if is_export || request.ends_with("/tail") || request.ends_with("/events") {
        let mut open = Open::begin(served, user, request, "").await;
        let head = open.until("\r\n\r\n").await;
        match head.contains("200 OK") {
            true if is_export => open.until("Z,").await,
            true => head,
            false => open.until("}}").await,
        }
    } else {
        let kind = match request {
            _ if request.contains(" /topics/") => "vnd.kafka.json.v2+json",
            _ if request.contains(" /consumers/") => "vnd.kafka.v2+json",
            _ => "json",
        };
        let user = signed_in(user, "secret");
        let headers = format!("{user}X-Ottla-Console: 1\r\nContent-Type: application/{kind}\r\n");
        String::from_utf8_lossy(&served.exchange(request, &headers, body).await).into_owned()
    };
    (response[9..12].parse().unwrap(), response)
}

fn cluster_id(served: &Served) -> String {
    served.broker.server().controller().metadata().image().cluster_id.as_deref().unwrap().to_owned()
}
