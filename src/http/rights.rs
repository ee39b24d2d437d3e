//! The ACLs of a request's user. The node reads and writes as itself, so the brokers check nothing for
//! that user: a route that finds a topic or a group elsewhere than in its path has to check it here.

use std::convert::Infallible;
use std::fmt;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;

use crate::error::ApiError;
use ottla_node::security::Rights;
use ottla_security::acl::{Operation, ResourceType};

/// What the user of a request may do. None if the cluster has no authorizer.
#[derive(Clone)]
pub(super) struct UserRights(pub Option<Rights>);

impl UserRights {
    /// Fails unless the ACLs allow it.
    pub fn require(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ApiError> {
        match self.0.as_ref().is_none_or(|it| it.may(operation, resource_type, name)) {
            true => Ok(()),
            false => Err(forbidden(operation, resource_type, name)),
        }
    }

    pub fn require_read(&self, topic: &str) -> Result<(), ApiError> {
        self.require(Operation::Read, ResourceType::Topic, topic)
    }

    /// The same by the ACLs of this moment, for a request that has waited for records.
    pub fn require_read_still(&self, topic: &str) -> Result<(), ApiError> {
        UserRights(self.0.as_ref().map(Rights::current)).require_read(topic)
    }

    /// Fails if an ACL denies it. This is for what the console grants with Alter on the cluster.
    pub fn require_not_denied(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ApiError> {
        match self.0.as_ref().is_some_and(|it| it.is_denied(operation, resource_type, name)) {
            true => self.require(operation, resource_type, name),
            false => Ok(()),
        }
    }

    /// True if the ACLs allow it by now. For lists and patterns, which leave out the other topics.
    pub fn sees_topic(&self, operation: Operation, topic: &str) -> bool {
        self.0.as_ref().is_none_or(|it| it.current().sees(operation, ResourceType::Topic, topic))
    }

    pub fn may_create_topic(&self, topic: &str) -> bool {
        let create = Operation::Create;
        self.0.as_ref().is_none_or(|it| it.sees_cluster(create) || it.topic(create, topic))
    }
}

impl fmt::Debug for UserRights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("UserRights").field(&self.0.as_ref().map(Rights::principal)).finish()
    }
}

impl<S: Send + Sync> FromRequestParts<S> for UserRights {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<UserRights, Infallible> {
        Ok(UserRights(parts.extensions.get::<Rights>().cloned()))
    }
}

fn forbidden(operation: Operation, resource_type: ResourceType, name: &str) -> ApiError {
    let (operation, resource_type) = (operation.title(), resource_type.title());
    let message = format!("that takes the right {operation} on the {resource_type} {name}");
    ApiError::new(StatusCode::FORBIDDEN, "NOT_ALLOWED", message)
}
