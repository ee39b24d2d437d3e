//! What a user may see of topics, groups and transactional ids. The node knows them all, so every route
//! that lists them asks here. `tests/visible.rs` walks the routes for one that does not.

use std::convert::Infallible;
use std::sync::OnceLock;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use crate::error::ApiError;
use crate::rights::UserRights;
use ottla_node::security::Rights;
use ottla_security::acl::{Acl, Operation, PatternType, ResourceType};

/// One user's view, by the ACLs of one moment.
#[derive(Clone)]
pub(super) struct Visible {
    /// None if the cluster has no authorizer.
    rights: Option<Rights>,
    /// The patterns on which the user is denied Describe. Finding them takes a walk over all ACLs.
    denied: OnceLock<Vec<(PatternType, String)>>,
}

impl Visible {
    pub fn of(rights: &UserRights) -> Visible {
        Visible { rights: rights.rights().map(Rights::current), denied: OnceLock::new() }
    }

    fn find_denied(&self) -> Vec<(PatternType, String)> {
        let kinds = [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId];
        let denied = self.rights.iter().flat_map(|it| it.denials(Operation::Describe));
        let denied = denied.filter(|acl| kinds.contains(&acl.resource_type));
        denied.map(|acl| (acl.pattern_type, acl.name.clone())).collect()
    }

    /// True if a Kafka client of this user would be allowed it.
    pub fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.rights.as_ref().is_none_or(|it| it.sees(operation, resource_type, name))
    }

    pub fn cluster(&self) -> bool {
        self.allows(Operation::Describe, ResourceType::Cluster, Acl::CLUSTER)
    }

    pub fn topic(&self, name: &str) -> bool {
        self.allows(Operation::Describe, ResourceType::Topic, name)
    }

    /// The size and the traffic of a topic. Whoever may read it could add them up.
    pub fn size_of(&self, topic: &str) -> bool {
        self.cluster() || self.allows(Operation::Read, ResourceType::Topic, topic)
    }

    pub fn group(&self, id: &str) -> bool {
        self.allows(Operation::Describe, ResourceType::Group, id)
    }

    pub fn transaction(&self, id: &str) -> bool {
        self.allows(Operation::Describe, ResourceType::TransactionalId, id)
    }

    /// True if an ACL denies Describe, as opposed to none allowing it.
    pub fn is_denied(&self, resource_type: ResourceType, name: &str) -> bool {
        self.rights
            .as_ref()
            .is_some_and(|it| it.is_denied(Operation::Describe, resource_type, name))
    }

    /// False if free text may name something that the user is denied. Nothing marks the names in it, so
    /// this errs towards hiding.
    pub fn text(&self, text: &str) -> bool {
        let denied = self.denied.get_or_init(|| self.find_denied());
        !denied.iter().any(|(pattern, name)| mentions(text, *pattern, name))
    }

    /// The same error, without the name of a `topic` that the user has not given and may not see.
    pub fn about_topic(&self, topic: &str, error: ApiError) -> ApiError {
        match self.topic(topic) {
            true => error,
            false => ApiError { message: HIDDEN.to_owned(), ..error },
        }
    }

    /// The same error, with another sentence if its own cannot be shown.
    pub fn error(&self, error: ApiError) -> ApiError {
        match self.text(&error.message) {
            true => error,
            false => ApiError { message: HIDDEN.to_owned(), ..error },
        }
    }
}

/// Stands for a sentence that cannot be left out.
pub(super) const HIDDEN: &str =
    "it concerns a topic or group that requires the permission Describe";

/// True if a word of `text` matches the pattern. Any punctuation may end a name, as in `orders-0`.
fn mentions(text: &str, pattern: PatternType, name: &str) -> bool {
    let is_literal = pattern == PatternType::Literal;
    let is_at = |at: usize| {
        text[at..].strip_prefix(name).is_some_and(|rest| {
            !text[..at].ends_with(char::is_alphanumeric)
                && (!is_literal || !rest.starts_with(char::is_alphanumeric))
        })
    };
    (is_literal && name == Acl::ANY) || text.char_indices().any(|(at, _)| is_at(at))
}

impl<S: Send + Sync> FromRequestParts<S> for Visible {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Visible, Infallible> {
        Ok(Visible::of(&UserRights::from_request_parts(parts, state).await?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_mentions_a_name_only_at_the_start_of_a_word() {
        use PatternType::{Literal, Prefixed};
        for (text, pattern, name, expected) in [
            ("pay", Literal, "pay", true),
            ("né: 'pay-0' has no leader", Literal, "pay", true),
            ("payroll and repay", Literal, "pay", false),
            ("payroll", Prefixed, "pay", true),
            ("repay", Prefixed, "pay", false),
            ("anything", Literal, "*", true),
        ] {
            assert_eq!(mentions(text, pattern, name), expected, "{text}: {name}");
        }
    }
}
