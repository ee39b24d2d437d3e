//! Errors between a tool and its cluster, in words for the user.

use std::time::Duration;

use ottla_net::client::ClientError;
use ottla_security::NOT_ENFORCED;
use ottla_types::{ErrorCode, NodeId, TopicName};

/// The beginning of a broker's message when it has waited for a quorum in vain.
pub const NEEDS_CONTROLLER: &str = "This needs a controller";

/// The reason why a request failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientFailure {
    /// None of the named brokers can be reached.
    #[error(
        "no broker can be reached: {reasons}; start one with 'ottla dev', or name another with --bootstrap-server HOST:PORT"
    )]
    Unreachable {
        /// One reason for each address.
        reasons: String,
    },
    /// A broker that the cluster named is no longer in its metadata.
    #[error("broker {0} is not available")]
    UnknownBroker(NodeId),
    /// A broker answered with an error.
    #[error("{}", refusal(*code, message.as_deref()))]
    Refused {
        code: ErrorCode,
        /// The broker's own message.
        message: Option<String>,
    },
    /// The topic does not exist, and is not being created.
    #[error("topic '{0}' does not exist; create it with 'ottla topics --create --topic {0}'")]
    NoSuchTopic(TopicName),
    /// A broker answered with an error that this version does not know.
    #[error("the broker answered with the unknown error {0}")]
    UnknownCode(i16),
    /// The brokers do not support something that the tool needs.
    #[error("the broker does not support {0}")]
    Unsupported(&'static str),
    /// This client's key store or trust store cannot be used.
    #[error("{0}")]
    Security(String),
    /// The records cannot be put into a batch, or a batch cannot be read.
    #[error("{0}")]
    Batch(String),
    /// The coordinator sent data about a group that the tool cannot use.
    #[error("{0}")]
    Group(String),
    /// All retries together took too long.
    #[error("timed out after {} ms waiting for {what}{}", after.as_millis(), reason.as_deref().map(|reason| format!(" ({reason})")).unwrap_or_default())]
    TimedOut {
        /// The thing that was awaited.
        what: String,
        /// The time that was spent.
        after: Duration,
        /// The error of the last attempt.
        reason: Option<String>,
    },
    /// The connection failed, or a response could not be decoded.
    #[error(transparent)]
    Connection(#[from] ClientError),
}

fn refusal(code: ErrorCode, message: Option<&str>) -> String {
    match message {
        Some(message) if !message.is_empty() => format!("{message} ({})", code.name()),
        _ => format!("{} ({})", code.message().trim_end_matches('.'), code.name()),
    }
}

impl ClientFailure {
    /// Turns an error code from the wire into a failure, or `Ok` if there was no error.
    pub fn check(code: i16, message: Option<&str>) -> Result<(), ClientFailure> {
        match ErrorCode::from_code(code) {
            Some(ErrorCode::None) => Ok(()),
            Some(code) => Err(ClientFailure::Refused { code, message: message.map(str::to_owned) }),
            None => Err(ClientFailure::UnknownCode(code)),
        }
    }

    /// As [`Self::check`], for a response of the controller that has no field for a message. A timeout
    /// gets one that names its likely `cause`, and is not retried.
    pub(crate) fn check_bare(code: i16, cause: &str) -> Result<(), ClientFailure> {
        let is_timeout = code == ErrorCode::RequestTimedOut.code();
        let message = is_timeout.then(|| format!("{NEEDS_CONTROLLER}, and {cause}"));
        Self::check(code, message.as_deref())
    }

    /// The error code from the broker, if that is the reason.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientFailure::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// True if the user had better hear of it now than after more attempts.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(self, ClientFailure::Unreachable { .. })
            || matches!(self, ClientFailure::Refused { message: Some(it), .. } if it.starts_with(NEEDS_CONTROLLER) || it.starts_with(NOT_ENFORCED))
    }

    /// True if another attempt may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientFailure::Refused { code, .. } => code.is_retriable(),
            ClientFailure::Connection(error) => match error {
                ClientError::Refused { .. }
                | ClientError::Unreachable { .. }
                | ClientError::Closed { .. }
                | ClientError::SignedOut { .. }
                | ClientError::Timeout { .. }
                | ClientError::TooManyInFlight(_) => true,
                ClientError::NotAdmitted { .. }
                | ClientError::OverQuota(_)
                | ClientError::Malformed { .. }
                | ClientError::UnsupportedVersion { .. }
                | ClientError::Unencodable { .. } => false,
            },
            ClientFailure::Unreachable { .. } | ClientFailure::UnknownBroker(_) => true,
            ClientFailure::UnknownCode(_)
            | ClientFailure::Unsupported(_)
            | ClientFailure::NoSuchTopic(_)
            | ClientFailure::Security(_)
            | ClientFailure::Batch(_)
            | ClientFailure::Group(_)
            | ClientFailure::TimedOut { .. } => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_shows_the_error_message_and_the_error_code_name() {
        let failure = |message: Option<&str>| ClientFailure::Refused {
            code: ErrorCode::TopicAlreadyExists,
            message: message.map(str::to_owned),
        };
        assert_eq!(
            failure(Some("Topic 'orders' already exists.")).to_string(),
            "Topic 'orders' already exists. (TOPIC_ALREADY_EXISTS)"
        );
        assert_eq!(
            failure(None).to_string(),
            "A topic with this name already exists (TOPIC_ALREADY_EXISTS)"
        );
    }
}
