//! The ACLs of a request's user. The node reads and writes as itself, so the brokers check nothing for
//! that user: a route that finds a topic or a group elsewhere than in its path has to check it here.
//! Whatever outlasts a moment asks [`UserRights::current`] before each step.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;

use crate::error::ApiError;
use ottla_node::security::Rights;
use ottla_security::acl::{Acl, Operation, ResourceType};

/// An operation on a resource.
pub(super) type Right = (Operation, ResourceType, String);

/// A condition of a request.
#[derive(Debug, Clone)]
pub(super) enum Need {
    Allowed(Right),
    /// For what the console grants with a right on the cluster.
    NotDenied(Right),
}

/// What the user of a request may do.
#[derive(Debug, Clone, Default)]
pub(super) struct UserRights {
    /// None if the cluster has no authorizer.
    rights: Option<Rights>,
    /// What must hold for as long as the request or its job lasts.
    needs: Arc<[Need]>,
}

impl UserRights {
    pub fn of(rights: Rights) -> UserRights {
        UserRights { rights: Some(rights), needs: Arc::default() }
    }

    pub fn rights(&self) -> Option<&Rights> {
        self.rights.as_ref()
    }

    /// Checks `needs`, and keeps them for [`UserRights::current`].
    pub fn with(self, needs: impl IntoIterator<Item = Need>) -> Result<UserRights, ApiError> {
        let needs = self.needs.iter().cloned().chain(needs).collect();
        UserRights { needs, ..self }.checked()
    }

    /// The rights of this moment. Fails if the request would not be admitted any more.
    pub fn current(&self) -> Result<UserRights, ApiError> {
        let ended =
            |message: &str| ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message);
        if self.rights().is_some_and(|it| !it.is_authenticated()) {
            return Err(ended("the user was deleted, or the password has changed"));
        }
        if self.rights().is_some_and(|it| !it.is_signed_in()) {
            return Err(ended("the session has ended, or the token has expired"));
        }
        let rights = self.rights().map(Rights::current);
        UserRights { rights, needs: Arc::clone(&self.needs) }.checked()
    }

    /// For a job that hands out no records. It needs its user's rights, but not the session or the token.
    pub fn for_job(self) -> UserRights {
        UserRights { rights: self.rights.map(Rights::beyond_session), needs: self.needs }
    }

    fn checked(self) -> Result<UserRights, ApiError> {
        self.check(&self.needs)?;
        Ok(self)
    }

    /// Fails unless `needs` hold by now, whatever became of the request's other needs.
    pub fn check(&self, needs: &[Need]) -> Result<(), ApiError> {
        needs.iter().try_for_each(|need| match need {
            Need::Allowed((operation, kind, name)) => self.require(*operation, *kind, name),
            Need::NotDenied((operation, kind, name)) => {
                self.require_not_denied(*operation, *kind, name)
            }
        })
    }

    /// Fails unless the ACLs allow it by now.
    pub fn require(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ApiError> {
        match self.rights().is_none_or(|it| it.current().may(operation, resource_type, name)) {
            true => Ok(()),
            false => Err(forbidden(operation, resource_type, name)),
        }
    }

    pub fn require_read(&self, topic: &str) -> Result<(), ApiError> {
        self.require(Operation::Read, ResourceType::Topic, topic)
    }

    /// Fails if an ACL denies it. This is for what the console grants with Alter on the cluster.
    pub fn require_not_denied(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ApiError> {
        match self.rights().is_some_and(|it| it.current().is_denied(operation, resource_type, name))
        {
            true => self.require(operation, resource_type, name),
            false => Ok(()),
        }
    }

    /// Fails if an ACL denies Create on the topic, or on the cluster unless the topic's own ACLs allow it.
    pub fn require_create_not_denied(&self, topic: &str) -> Result<(), ApiError> {
        let create = Operation::Create;
        self.require_not_denied(create, ResourceType::Topic, topic)?;
        match self.rights().is_none_or(|it| it.current().sees(create, ResourceType::Topic, topic)) {
            true => Ok(()),
            false => self.require_not_denied(create, ResourceType::Cluster, Acl::CLUSTER),
        }
    }

    pub fn may_create_topic(&self, topic: &str) -> bool {
        let create = Operation::Create;
        self.rights().is_none_or(|it| it.sees_cluster(create) || it.topic(create, topic))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for UserRights {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<UserRights, Infallible> {
        Ok(parts.extensions.get::<UserRights>().cloned().unwrap_or_default())
    }
}

fn forbidden(operation: Operation, resource_type: ResourceType, name: &str) -> ApiError {
    let (operation, resource_type) = (operation.title(), resource_type.title());
    let message = format!("that takes the right {operation} on the {resource_type} {name}");
    ApiError::new(StatusCode::FORBIDDEN, "NOT_ALLOWED", message)
}
