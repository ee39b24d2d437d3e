//! Whether this node is a broker, a controller, or both.

use super::review::Review;

pub(super) const ROLES: &str = "process.roles";

/// `process.roles`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Roles {
    pub(super) is_broker: bool,
    pub(super) is_controller: bool,
}

/// Reads `process.roles`. If it is not set, the node is checked as if it had both roles.
pub(super) fn read(review: &mut Review<'_>) -> Roles {
    let roles = review.values.list(ROLES);
    if roles.is_empty() {
        let mut message = "process.roles is not set; say broker, controller, or, for a node that \
             is both, process.roles=broker,controller"
            .to_owned();
        if review.values.ignored.iter().any(|key| key == "zookeeper.connect") {
            message += "; for a single broker from ZooKeeper's time, --kafka-environment fills in \
                 what this file lacks";
        }
        review.wrong(&[ROLES], message);
    }
    let has = |role| roles.is_empty() || roles.contains(&role);
    Roles { is_broker: has("broker"), is_controller: has("controller") }
}
