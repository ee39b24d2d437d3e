//! One entry of the audit log.

use std::fmt;
use std::net::IpAddr;

use ottla_types::text::printable;
use ottla_types::{ErrorCode, TimestampMs};

/// The most bytes of a name. Clients choose them.
const MAX_NAME_BYTES: usize = 512;
const MAX_DETAILS_BYTES: usize = 16 << 10;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Category {
    /// A request, made or refused.
    #[default]
    Request,
    Login,
    /// Events may be missing.
    Gap,
}

/// OCSF's kinds of API activity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    Create,
    Read,
    Update,
    Delete,
    #[default]
    Other,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuditResult {
    Success,
    /// An ACL is missing.
    Denied,
    Failure,
    /// The change may have been made: the request timed out, or its client left.
    #[default]
    Unknown,
}

impl AuditResult {
    pub const ALL: [AuditResult; 4] = [Self::Success, Self::Denied, Self::Failure, Self::Unknown];

    pub fn name(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Denied => "denied",
            Self::Failure => "failure",
            Self::Unknown => "unknown",
        }
    }

    /// What an error code says about a change.
    pub fn of(code: ErrorCode) -> AuditResult {
        use ErrorCode::*;
        match code {
            None => Self::Success,
            ClusterAuthorizationFailed
            | DelegationTokenAuthorizationFailed
            | GroupAuthorizationFailed
            | TopicAuthorizationFailed
            | TransactionalIdAuthorizationFailed => Self::Denied,
            // A write that was not confirmed may still be committed.
            CoordinatorNotAvailable
            | KafkaStorageError
            | NotController
            | NotCoordinator
            | NotEnoughReplicasAfterAppend
            | NotLeaderOrFollower
            | RequestTimedOut
            | UnknownServerError => Self::Unknown,
            _ => Self::Failure,
        }
    }

    /// False if nothing was changed, for certain.
    pub fn may_have_changed(self) -> bool {
        matches!(self, Self::Success | Self::Unknown)
    }
}

impl std::str::FromStr for AuditResult {
    type Err = String;

    fn from_str(name: &str) -> Result<AuditResult, String> {
        let found = Self::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(name));
        found.ok_or_else(|| "a result is success, denied, failure or unknown".to_owned())
    }
}

/// Who did it. What is not known is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Actor {
    /// Such as `User:ada`. In a failed login it is only what the client claimed.
    pub principal: String,
    pub address: Option<IpAddr>,
    /// The client id, or the `User-Agent` of HTTP.
    pub client: String,
    /// The node that sent the request for a user of HTTP.
    pub via: String,
}

/// What is not known, or does not apply, is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditEvent {
    pub category: Category,
    pub actor: Actor,
    /// The API, the HTTP route, or the mechanism of a login.
    pub operation: String,
    pub activity: Activity,
    /// What was asked for, such as `delete`.
    pub action: String,
    /// Such as `Topic`.
    pub resource_type: String,
    pub resource: String,
    pub result: AuditResult,
    /// Kafka's name of the error.
    pub error: String,
    pub details: String,
    pub at: TimestampMs,
    /// None for a single event. Else how many it stands for, and the time of the first. The rest is the last one's.
    /// A gap of unknown size stands for 0.
    pub repeats: Option<(u64, TimestampMs)>,
}

impl AuditEvent {
    /// A login that has failed for `reason`. `user` is the name that the client gave, if any.
    pub fn failed_login(user: Option<&str>, actor: Actor, mechanism: &str, reason: &str) -> Self {
        let principal = user.map(|user| format!("User:{user}")).unwrap_or_default();
        AuditEvent {
            category: Category::Login,
            actor: Actor { principal, ..actor },
            operation: mechanism.to_owned(),
            action: "log in".to_owned(),
            result: AuditResult::Failure,
            details: reason.to_owned(),
            ..AuditEvent::default()
        }
    }

    pub fn gap(details: String) -> AuditEvent {
        let (operation, action) = ("Gap".to_owned(), "gap in the audit log".to_owned());
        AuditEvent { category: Category::Gap, operation, action, details, ..AuditEvent::default() }
    }

    /// The same event with the outcome that a client was told.
    #[must_use]
    pub fn ended_with(self, code: ErrorCode) -> AuditEvent {
        let error = if code.is_none() { "" } else { code.name() }.to_owned();
        AuditEvent { result: AuditResult::of(code), error, ..self }
    }

    /// Bounds all that clients choose.
    #[must_use]
    pub fn clipped(mut self) -> AuditEvent {
        let Actor { principal, address, client, via } = &mut self.actor;
        *address = address.map(|it| it.to_canonical());
        for name in [principal, client, via, &mut self.operation, &mut self.resource] {
            clip(name, MAX_NAME_BYTES);
        }
        clip(&mut self.action, 4 * MAX_NAME_BYTES);
        clip(&mut self.details, MAX_DETAILS_BYTES);
        self
    }

    pub fn count(&self) -> u64 {
        self.repeats.map_or(1, |(count, _)| count)
    }
}

pub(super) fn clip(text: &mut String, most_bytes: usize) {
    if text.len() > most_bytes {
        let end = (0..=most_bytes).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        *text = format!("{}…", &text[..end]);
    }
}

/// One line that is safe for a terminal. Names are quoted, so that none can pass for the rest of the line.
impl fmt::Display for AuditEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Actor { principal, address, client, .. } = &self.actor;
        let is_plain = |it: char| it.is_ascii_alphanumeric() || ":@._-=,".contains(it);
        if let Some(address) = address {
            match principal.as_str() {
                "" => f.write_str("a client")?,
                plain if plain.chars().all(is_plain) => f.write_str(plain)?,
                other => write!(f, "{other:?}")?,
            }
            write!(f, " from {address}")?;
            if !client.is_empty() {
                write!(f, " (client {client:?})")?;
            }
            f.write_str(": ")?;
        }
        f.write_str(&printable(&self.action))?;
        if !self.resource_type.is_empty() {
            write!(f, " {} {:?}", printable(&self.resource_type), self.resource)?;
        }
        if self.category != Category::Gap {
            write!(f, " by {}", printable(&self.operation))?;
        }
        if !self.error.is_empty() {
            write!(f, ": {}", printable(&self.error))?;
        }
        if let Some((count, first)) = self.repeats {
            let since = format!("since {} {} UTC", first.date(), first.time_of_day());
            match (count, self.category) {
                (0, _) => write!(f, " {since}")?,
                (_, Category::Gap) => write!(f, ", {count} missing {since}")?,
                (1, _) => {}
                _ => write!(f, ", {count} times {since}")?,
            }
        }
        if !self.details.is_empty() {
            write!(f, "; {}", printable(&self.details))?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn deletion(user: &str, topic: &str) -> AuditEvent {
        let actor = Actor {
            principal: format!("User:{user}"),
            address: Some([10, 0, 0, 7].into()),
            client: "admin".to_owned(),
            via: String::new(),
        };
        let event = AuditEvent {
            actor,
            operation: "DeleteTopics".to_owned(),
            activity: Activity::Delete,
            action: "delete".to_owned(),
            resource_type: "Topic".to_owned(),
            resource: topic.to_owned(),
            ..AuditEvent::default()
        };
        event.ended_with(ErrorCode::None)
    }

    #[test]
    fn sentence_names_who_did_what() {
        let event = deletion("ada", "t").ended_with(ErrorCode::TopicAuthorizationFailed);
        assert_eq!(
            AuditEvent { repeats: Some((3, TimestampMs(0))), ..event }.to_string(),
            "User:ada from 10.0.0.7 (client \"admin\"): delete Topic \"t\" by DeleteTopics: \
             TOPIC_AUTHORIZATION_FAILED, 3 times since 1970-01-01 00:00:00.000 UTC"
        );
    }

    #[test]
    fn names_stay_text_and_bounded() {
        let name = format!("x from 1.1.1.1:\n\u{1b}[2J\u{202e}{}", "ä".repeat(100_000));
        let event = AuditEvent { details: name.clone(), ..deletion(&name, &name) }.clipped();
        let sentence = event.to_string();
        assert_eq!(printable(&sentence), sentence);
        assert!(sentence.starts_with("\"User:x from") && sentence.len() < 20_000, "{sentence}");
    }
}
