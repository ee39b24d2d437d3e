//! Values of Kafka that several of these APIs use.

use std::time::Duration;

/// The longest wait for the controller, as in Kafka.
pub(super) const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(30);

/// What Kafka says of rules where there is no authorizer.
pub(super) const NO_AUTHORIZER: &str = "No Authorizer is configured on the broker";
