//! Errors of requests to another broker.

use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::requester::OverQuota;
use crate::transport::HostPort;
use ottla_protocol::ApiKey;

/// The reason why a request to a broker failed. Errors that the broker reports are in its
/// responses.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The host answers but nothing listens there: the process is not running.
    #[error("{address} refuses connections: nobody listens there")]
    Refused {
        /// The broker's address.
        address: HostPort,
    },
    /// The address cannot be resolved or reached.
    #[error("{address} cannot be reached: {reason}")]
    Unreachable {
        /// The broker's address.
        address: HostPort,
        /// The system's error.
        reason: String,
    },
    /// The broker does not let this client in, or is not the one that the client trusts.
    #[error("no connection to {address}: {reason}")]
    NotAdmitted {
        /// The broker's address.
        address: HostPort,
        /// The reason, with the setting to check.
        reason: String,
    },
    /// The connection ended. The request may or may not have been carried out.
    #[error("the connection to {address} ended: {reason}")]
    Closed {
        /// The broker's address.
        address: HostPort,
        /// The reason for its end.
        reason: String,
    },
    /// The client is not signed in any more. The server lives. The request may or may not have been
    /// carried out.
    #[error("the connection to {address} ended: {reason}")]
    SignedOut {
        /// The broker's address.
        address: HostPort,
        /// The reason for its end.
        reason: String,
    },
    /// No response came in time. The request may or may not have been carried out.
    #[error("{address}: {what} took more than {after:?}")]
    Timeout {
        /// The broker's address.
        address: HostPort,
        /// The request.
        what: String,
        /// The timeout.
        after: Duration,
    },
    /// The response violates the protocol.
    #[error("{address} answered what cannot be read: {reason}")]
    Malformed {
        /// The broker's address.
        address: HostPort,
        /// The violation.
        reason: String,
    },
    /// The two sides have no version of the API in common.
    #[error("{}", no_common_version(*api, theirs.as_ref(), ours))]
    UnsupportedVersion {
        /// The API.
        api: ApiKey,
        /// The versions that the broker supports; none if it does not support the API.
        theirs: Option<RangeInclusive<i16>>,
        /// The versions that this client supports.
        ours: RangeInclusive<i16>,
    },
    /// The request has a value that its version cannot express.
    #[error("a {api:?} request cannot be written in version {version}: {reason}")]
    Unencodable {
        /// The API.
        api: ApiKey,
        /// The version.
        version: i16,
        /// The encoder's error.
        reason: String,
    },
    /// Too many requests are unanswered.
    #[error("{0} requests are unanswered on this connection")]
    TooManyInFlight(usize),
    /// The request was not sent.
    #[error(transparent)]
    OverQuota(#[from] OverQuota),
}

fn no_common_version(
    api: ApiKey,
    theirs: Option<&RangeInclusive<i16>>,
    ours: &RangeInclusive<i16>,
) -> String {
    match theirs {
        Some(theirs) => {
            format!("{api:?} is asked here in versions {ours:?}, and served there in {theirs:?}")
        }
        None => format!(
            "{api:?} is not served there; if that is a controller's listener, ask a broker's"
        ),
    }
}

impl ClientError {
    /// Converts an error of connecting.
    pub(super) fn from_dialling(address: &HostPort, error: &io::Error) -> Self {
        let address = address.clone();
        match error.kind() {
            io::ErrorKind::ConnectionRefused => ClientError::Refused { address },
            io::ErrorKind::PermissionDenied => {
                ClientError::NotAdmitted { address, reason: error.to_string() }
            }
            _ => ClientError::Unreachable { address, reason: error.to_string() },
        }
    }
}
