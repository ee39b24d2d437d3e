//! The ACLs of a request's user, by this node's copy of the brokers' authorizer. Brokers decide on what is
//! sent to them. Routes ask here for what no broker sees: the local metadata, records that were fetched
//! already, and the start of a job that must not fail half-way.
//!
//! Whatever outlasts a moment asks [`UserRights::current`] before each step.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;

use crate::error::ApiError;
use ottla_node::security::Rights;
use ottla_protocol::own::SCHEMAS;
use ottla_security::ANONYMOUS;
use ottla_security::acl::{Acl, Operation, ResourceType};
use ottla_types::ErrorCode;

pub(super) const NOT_ALLOWED: &str = "NOT_ALLOWED";

/// An operation on a resource.
pub(super) type Right = (Operation, ResourceType, String);

/// What a client needs to do `operation` with a topic: first it has to find the leaders.
pub(super) fn on_topic(operation: Operation, name: &str) -> [Right; 2] {
    [operation, Operation::Describe].map(|it| (it, ResourceType::Topic, name.to_owned()))
}

/// The same for a group and its coordinator.
pub(super) fn on_group(operation: Operation, id: &str) -> [Right; 2] {
    [operation, Operation::Describe].map(|it| (it, ResourceType::Group, id.to_owned()))
}

pub(super) fn on_cluster(operation: Operation) -> [Right; 1] {
    [(operation, ResourceType::Cluster, Acl::CLUSTER.to_owned())]
}

/// What the user of a request may do.
#[derive(Debug, Clone, Default)]
pub(super) struct UserRights {
    /// None if the cluster has no authorizer.
    rights: Option<Rights>,
    /// What must hold for as long as the request or its job lasts.
    needs: Arc<[Right]>,
}

impl UserRights {
    pub fn of(rights: Rights) -> UserRights {
        UserRights { rights: Some(rights), needs: Arc::default() }
    }

    pub fn rights(&self) -> Option<&Rights> {
        self.rights.as_ref()
    }

    /// Such as `User:ada`.
    pub fn principal(&self) -> &str {
        self.rights().map_or(ANONYMOUS, Rights::principal)
    }

    pub fn needs(&self) -> &[Right] {
        &self.needs
    }

    /// Checks `needs`, and keeps them for [`UserRights::current`].
    pub fn with(self, needs: impl IntoIterator<Item = Right>) -> Result<UserRights, ApiError> {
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
    pub fn check(&self, needs: &[Right]) -> Result<(), ApiError> {
        needs.iter().try_for_each(|(operation, kind, name)| self.require(*operation, *kind, name))
    }

    /// Fails unless the ACLs allow it by now.
    pub fn require(
        &self,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), ApiError> {
        let Some(rights) = self.rights().map(Rights::current) else { return Ok(()) };
        // The second call logs the refusal.
        match allows(&rights, operation, resource_type, name)
            || rights.may(operation, resource_type, name)
        {
            true => Ok(()),
            false => Err(forbidden(operation, resource_type, name)),
        }
    }

    /// Fails on a node without an authorizer. Its clients are unknown, and brokers may take them for the node.
    pub fn require_login(&self) -> Result<(), ApiError> {
        let message = "nobody logs in at this node, so it changes no user and no ACL: set authorizer.class.name, \
                       or use ottla configs and ottla acls";
        self.rights().map(drop).ok_or_else(|| ApiError::kafka(ErrorCode::SecurityDisabled, message))
    }

    /// Writing with a schema needs no right to read the registry, but a denial counts: the request may name any
    /// subject or id, and the answer tells of it.
    pub fn refuse_denied_schemas(&self) -> Result<(), ApiError> {
        let current = self.current()?;
        match current
            .rights()
            .is_some_and(|it| it.is_denied(Operation::Read, ResourceType::Topic, SCHEMAS))
        {
            true => current.require_read(SCHEMAS),
            false => Ok(()),
        }
    }

    pub fn require_read(&self, topic: &str) -> Result<(), ApiError> {
        self.require(Operation::Read, ResourceType::Topic, topic)
    }

    /// Turns a denial into one that names the first of `acls` that the user lacks. Kafka's errors name none.
    pub fn naming_missing(&self, acls: &[Right], error: ApiError) -> ApiError {
        let is_denial = error.code == NOT_ALLOWED || error.code.ends_with("_AUTHORIZATION_FAILED");
        let Some(rights) = self.rights().filter(|_| is_denial).map(Rights::current) else {
            return error;
        };
        let missing =
            acls.iter().find(|(operation, kind, name)| !allows(&rights, *operation, *kind, name));
        missing.map_or(error, |(operation, kind, name)| forbidden(*operation, *kind, name))
    }
}

/// Create on the cluster counts for every topic.
fn allows(rights: &Rights, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
    rights.sees(operation, resource_type, name)
        || (operation == Operation::Create && rights.sees_cluster(operation))
}

/// Admits only users with Describe on the cluster, to routes that show its inner state.
pub(super) struct ClusterViewer;

impl<S: Send + Sync> FromRequestParts<S> for ClusterViewer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<ClusterViewer, ApiError> {
        let Ok(rights) = UserRights::from_request_parts(parts, state).await;
        rights.check(&on_cluster(Operation::Describe)).map(|()| ClusterViewer)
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
    let message = format!("that requires the permission {operation} on the {resource_type} {name}");
    ApiError::new(StatusCode::FORBIDDEN, NOT_ALLOWED, message)
}
