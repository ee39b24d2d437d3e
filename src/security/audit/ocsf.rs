//! The stored form of an event: JSON by the Open Cybersecurity Schema Framework. A request is an API Activity, a
//! login an Authentication, and a gap a Base Event.

use serde_json::{Value, json};

use super::event::{Activity, Actor, AuditEvent, AuditResult, Category};
use ottla_types::{NodeId, TimestampMs};

const OCSF_VERSION: &str = "1.3.0";
const API_ACTIVITY: i64 = 6003;
const AUTHENTICATION: i64 = 3002;
const OTHER: i64 = 99;
const DENIED: &str = "Denied";

const ACTIVITIES: [(Activity, i64, &str); 4] = [
    (Activity::Create, 1, "Create"),
    (Activity::Read, 2, "Read"),
    (Activity::Update, 3, "Update"),
    (Activity::Delete, 4, "Delete"),
];

/// An event as the topic has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The same in each copy of an event that was sent twice.
    pub uid: String,
    /// The node that saw it.
    pub node_id: NodeId,
    /// Empty while the node does not know it.
    pub cluster_id: String,
    pub event: AuditEvent,
}

impl Stored {
    pub fn encode(&self) -> String {
        let (event, actor) = (&self.event, &self.event.actor);
        let known = ACTIVITIES.iter().find(|(it, ..)| *it == event.activity);
        let activity = known.map_or((OTHER, "Other"), |(_, id, name)| (*id, *name));
        let (class, class_name, category_name, (activity_id, activity_name)) = match event.category
        {
            Category::Request => (API_ACTIVITY, "API Activity", "Application Activity", activity),
            Category::Login => {
                (AUTHENTICATION, "Authentication", "Identity & Access Management", (1, "Logon"))
            }
            Category::Gap => (0, "Base Event", "Uncategorized", (OTHER, "Gap")),
        };
        let (status_id, status) = match event.result {
            AuditResult::Success => (1, "Success"),
            AuditResult::Denied | AuditResult::Failure => (2, "Failure"),
            AuditResult::Unknown => (0, "Unknown"),
        };
        let (severity_id, severity) = match (event.category, event.result) {
            (Category::Gap, _) => (4, "High"),
            (Category::Login, _) | (_, AuditResult::Denied) => (2, "Low"),
            (Category::Request, _) => (1, "Informational"),
        };
        let (count, first) = event.repeats.unzip();
        let mut json = json!({
            "time": event.at.0,
            "message": event.to_string(),
            "class_uid": class, "class_name": class_name,
            "category_uid": class / 1000, "category_name": category_name,
            "activity_id": activity_id, "activity_name": activity_name,
            "type_uid": class * 100 + activity_id,
            "severity_id": severity_id, "severity": severity,
            "status_id": status_id, "status": status,
            "status_code": event.error, "status_detail": event.details,
            "count": count.filter(|it| *it > 0), "start_time": first.map(|it| it.0), "end_time": first.map(|_| event.at.0),
            "src_endpoint": {"ip": actor.address},
            "metadata": {
                "version": OCSF_VERSION, "uid": self.uid, "tenant_uid": self.cluster_id,
                "product": {"name": "Ottla", "vendor_name": "Ottla", "version": env!("CARGO_PKG_VERSION")},
            },
            "unmapped": {"node_id": self.node_id.0, "action": event.action},
        });
        match event.category {
            Category::Request => {
                let decision = (event.result == AuditResult::Denied).then_some(DENIED);
                json["actor"] = json!({
                    "user": {"name": actor.principal}, "app_name": actor.client, "invoked_by": actor.via,
                    "authorizations": [{"decision": decision}],
                });
                json["api"] = json!({"operation": event.operation});
            }
            Category::Login => {
                json["actor"] = json!({"app_name": actor.client});
                json["service"] = json!({"name": "Ottla"});
                json["auth_protocol_id"] = OTHER.into();
                json["auth_protocol"] = event.operation.as_str().into();
            }
            Category::Gap => {}
        }
        remove_empty(&mut json);
        // OCSF requires these, and a client may have left them empty.
        match event.category {
            Category::Request if event.resource_type.is_empty() => {}
            Category::Request => {
                json["resources"] = json!([{"type": event.resource_type, "name": event.resource}]);
            }
            Category::Login => json["user"] = json!({"name": actor.principal}),
            Category::Gap => {}
        }
        json.to_string()
    }

    /// None for a record that is no event.
    pub fn decode(bytes: &[u8]) -> Option<Stored> {
        let json: Value = serde_json::from_slice(bytes).ok()?;
        let text = |path| json.pointer(path).and_then(Value::as_str).unwrap_or_default().to_owned();
        let number = |path| json.pointer(path).and_then(Value::as_i64);
        let (category, operation, principal) = match number("/class_uid")? {
            API_ACTIVITY => (Category::Request, text("/api/operation"), text("/actor/user/name")),
            AUTHENTICATION => (Category::Login, text("/auth_protocol"), text("/user/name")),
            _ => (Category::Gap, text("/activity_name"), String::new()),
        };
        let activity = ACTIVITIES.iter().find(|(_, id, _)| Some(*id) == number("/activity_id"));
        let activity = activity.filter(|_| category == Category::Request);
        let event = AuditEvent {
            category,
            actor: Actor {
                principal,
                address: text("/src_endpoint/ip").parse().ok(),
                client: text("/actor/app_name"),
                via: text("/actor/invoked_by"),
            },
            operation,
            activity: activity.map_or(Activity::Other, |(it, ..)| *it),
            action: text("/unmapped/action"),
            resource_type: text("/resources/0/type"),
            resource: text("/resources/0/name"),
            result: match number("/status_id")? {
                1 => AuditResult::Success,
                2 if text("/actor/authorizations/0/decision") == DENIED => AuditResult::Denied,
                2 => AuditResult::Failure,
                _ => AuditResult::Unknown,
            },
            error: text("/status_code"),
            details: text("/status_detail"),
            at: TimestampMs(number("/time")?),
            repeats: number("/start_time")
                .map(|it| (json["count"].as_u64().unwrap_or(0), TimestampMs(it))),
        };
        let node_id = NodeId(number("/unmapped/node_id")?.try_into().ok()?);
        let (uid, cluster_id) = (text("/metadata/uid"), text("/metadata/tenant_uid"));
        Some(Stored { uid, node_id, cluster_id, event })
    }
}

/// OCSF leaves out what is not known. Returns false if nothing is left.
fn remove_empty(json: &mut Value) -> bool {
    match json {
        Value::Null => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => {
            items.retain_mut(remove_empty);
            !items.is_empty()
        }
        Value::Object(members) => {
            members.retain(|_, member| remove_empty(member));
            !members.is_empty()
        }
        Value::Bool(_) | Value::Number(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::tests::deletion;
    use super::*;
    use ottla_types::ErrorCode;

    #[test]
    fn each_kind_of_event_is_read_as_it_was_written() {
        let actor = Actor { via: "User:node".to_owned(), ..deletion("ada", "t").actor };
        for event in [
            AuditEvent { actor, details: "a\n\"".to_owned(), ..deletion("ada", "t") },
            deletion("ada", "").ended_with(ErrorCode::TopicAuthorizationFailed),
            deletion("ada", "t").ended_with(ErrorCode::PolicyViolation),
            deletion("ada", "t").ended_with(ErrorCode::RequestTimedOut),
            AuditEvent::failed_login(Some("eve"), deletion("", "").actor, "PLAIN", "wrong"),
            AuditEvent::default(),
            AuditEvent {
                repeats: Some((0, TimestampMs(3))),
                ..AuditEvent::gap("crash".to_owned())
            },
            AuditEvent::failed_login(None, Actor::default(), "TLS", "no certificate"),
            AuditEvent { repeats: Some((7, TimestampMs(3))), ..AuditEvent::gap("full".to_owned()) },
        ] {
            let (uid, cluster_id) = ("1-a-1".to_owned(), "c".to_owned());
            let stored = Stored { uid, node_id: NodeId(1), cluster_id, event };
            assert_eq!(Stored::decode(stored.encode().as_bytes()), Some(stored));
        }
        assert_eq!(Stored::decode(b"{}"), None);
    }
}
