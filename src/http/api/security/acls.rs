//! Lists, creates and deletes ACLs, and explains a decision as `ottla acls --explain` does.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::error::{ApiError, Refused};
use crate::extract::{Body, Params};
use crate::node::Node;
use crate::rights::{UserRights, on_cluster};
use crate::visible::Visible;
use ottla_security::acl::{
    Acl, AclFilter, Explainer, Operation, PatternFilter, PatternType, Permission, Question,
    ResourceType, is_nowhere, written_host,
};

/// An ACL. The names are those of Kafka's tools, in any case.
#[derive(Debug, Serialize, Deserialize, ToSchema, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AclView {
    /// Such as `User:ada`, or `User:*` for everybody.
    principal: String,
    /// `Allow` or `Deny`.
    permission: String,
    /// Such as `Read`, or `All`.
    operation: String,
    /// `Topic`, `Group`, `Cluster`, `TransactionalId`, `DelegationToken` or `User`.
    resource_type: String,
    /// `Literal` or `Prefixed`.
    pattern_type: String,
    /// The resource, its prefix, or `*` for all. The cluster is `kafka-cluster`.
    name: String,
    /// An IP address, a CIDR range, or `*` for any.
    host: String,
}

/// The cluster's ACLs.
#[derive(Serialize, ToSchema)]
pub(crate) struct AclList {
    acls: Vec<AclView>,
    /// How many are left out, because they name something on which the user is denied Describe.
    hidden: usize,
    /// The operations of each resource type, besides `All`.
    operations: BTreeMap<&'static str, Vec<&'static str>>,
}

/// ACLs to create. Those that exist already stay as they are.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAcls {
    acls: Vec<AclView>,
}

/// What somebody wants to do.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AclQuestion {
    /// Such as `User:ada`.
    principal: String,
    resource_type: String,
    name: String,
    /// By default each operation of the resource type.
    operation: Option<String>,
    /// The client's IP address; by default one that no ACL names.
    host: Option<String>,
}

/// A decision for each operation.
#[derive(Serialize, ToSchema)]
pub(crate) struct AclDecisions {
    decisions: Vec<AclDecision>,
}

/// Whether an operation is allowed, and why.
#[derive(PartialEq, Serialize, ToSchema)]
struct AclDecision {
    is_allowed: bool,
    /// What `ottla acls --explain` prints.
    text: String,
}

impl From<Acl> for AclView {
    fn from(acl: Acl) -> AclView {
        AclView {
            principal: acl.principal,
            permission: acl.permission.title().to_owned(),
            operation: acl.operation.title().to_owned(),
            resource_type: acl.resource_type.title().to_owned(),
            pattern_type: acl.pattern_type.title().to_owned(),
            name: acl.name,
            host: acl.host,
        }
    }
}

/// Reads one of an ACL's enums, or lists what it can be.
macro_rules! named {
    ($kind:ident, $field:literal, $text:expr) => {
        $kind::from_name($text).ok_or_else(|| {
            let all: Vec<&str> = $kind::ALL.iter().map(|it| it.title()).collect();
            ApiError::invalid(format!("{} is one of {}", $field, all.join(", ")))
        })
    };
}

impl AclView {
    /// Takes the texts as they are, so that any stored ACL can be deleted.
    fn read(self) -> Result<Acl, ApiError> {
        Ok(Acl {
            resource_type: named!(ResourceType, "resource_type", &self.resource_type)?,
            pattern_type: named!(PatternType, "pattern_type", &self.pattern_type)?,
            operation: named!(Operation, "operation", &self.operation)?,
            permission: named!(Permission, "permission", &self.permission)?,
            name: self.name,
            principal: self.principal,
            host: self.host,
        })
    }

    /// Refuses an ACL that would apply to nobody: a Deny like that protects nothing.
    fn read_new(self) -> Result<Acl, ApiError> {
        let acl = self.read()?;
        let acl = Acl { host: written_host(&acl.host), ..acl };
        acl.check().map_err(ApiError::invalid)?;
        check_principal(&acl.principal)?;
        if acl.resource_type == ResourceType::Topic
            && acl.name.contains('*')
            && !acl.is_for_every_name()
        {
            return Err(ApiError::invalid(
                "no topic has * in its name: use the pattern Prefixed without it, or the literal * for all",
            ));
        }
        if is_nowhere(&acl.host) {
            let message = format!(
                "an ACL for the host '{}' never applies: write an IP address, or * for any",
                acl.host
            );
            return Err(ApiError::invalid(message));
        }
        Ok(acl)
    }
}

fn check_principal(principal: &str) -> Result<(), ApiError> {
    match principal
        .strip_prefix("User:")
        .is_some_and(|name| !name.is_empty() && name.trim() == name)
    {
        true => Ok(()),
        false => Err(ApiError::invalid(format!(
            "no client is '{principal}': write a principal as User:ada"
        ))),
    }
}

async fn all(node: &Node, rights: &UserRights) -> Result<Vec<Acl>, ApiError> {
    let describing = async { Ok(node.client(rights)?.describe_acls(&AclFilter::default()).await?) };
    node.decided_by_brokers(rights, &on_cluster(Operation::Describe), describing).await
}

/// Lists the ACLs.
#[utoipa::path(
    get,
    path = "/api/v1/acls",
    tag = "security",
    responses((status = 200, body = AclList), (status = "default", body = Refused))
)]
pub(crate) async fn list_acls(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    visible: Visible,
) -> Result<Json<AclList>, ApiError> {
    let all = all(&node, &rights).await?;
    let (shown, hidden): (Vec<Acl>, Vec<Acl>) = all
        .into_iter()
        .partition(|acl| acl.name == Acl::ANY || !visible.is_denied(acl.resource_type, &acl.name));
    let titles = |kind: &ResourceType| kind.operations().iter().map(|it| it.title()).collect();
    Ok(Json(AclList {
        acls: shown.into_iter().map(Into::into).collect(),
        hidden: hidden.len(),
        operations: ResourceType::ALL.iter().map(|kind| (kind.title(), titles(kind))).collect(),
    }))
}

/// Creates ACLs. If one is not valid, none is created.
#[utoipa::path(
    post,
    path = "/api/v1/acls",
    tag = "security",
    params(("X-Ottla-Console" = String, Header)),
    request_body = NewAcls,
    responses((status = 204), (status = "default", body = Refused))
)]
pub(crate) async fn create_acls(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Body(new): Body<NewAcls>,
) -> Result<StatusCode, ApiError> {
    rights.require_login()?;
    let acls: Vec<Acl> = new.acls.into_iter().map(AclView::read_new).collect::<Result<_, _>>()?;
    if acls.is_empty() {
        return Err(ApiError::invalid("name at least one ACL, with its operation"));
    }
    let creating = async { Ok(node.client(&rights)?.create_acls(&acls).await?) };
    node.decided_by_brokers(&rights, &on_cluster(Operation::Alter), creating).await?;
    node.until(|image| acls.iter().all(|acl| image.access.acls.contains(acl))).await;
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes exactly one ACL, if it exists.
#[utoipa::path(
    delete,
    path = "/api/v1/acls",
    tag = "security",
    params(("X-Ottla-Console" = String, Header), AclView),
    responses((status = 204), (status = "default", body = Refused))
)]
pub(crate) async fn delete_acl(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Params(view): Params<AclView>,
) -> Result<StatusCode, ApiError> {
    rights.require_login()?;
    let acl = view.read()?;
    let filter = AclFilter {
        resource_type: Some(acl.resource_type),
        pattern: PatternFilter::Exactly(acl.pattern_type),
        name: Some(acl.name.clone()),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    };
    let deleting = async { Ok(node.client(&rights)?.delete_acls(&[filter]).await?) };
    node.decided_by_brokers(&rights, &on_cluster(Operation::Alter), deleting).await?;
    node.until(|image| !image.access.acls.contains(&acl)).await;
    Ok(StatusCode::NO_CONTENT)
}

/// Tells whether a principal may do something, and which ACL or setting decides.
#[utoipa::path(
    get,
    path = "/api/v1/acls/explanation",
    tag = "security",
    params(AclQuestion),
    responses((status = 200, body = AclDecisions), (status = "default", body = Refused))
)]
pub(crate) async fn explain_acls(
    State(node): State<Arc<Node>>,
    rights: UserRights,
    Params(question): Params<AclQuestion>,
) -> Result<Json<AclDecisions>, ApiError> {
    let questions = question.read()?;
    let rules = all(&node, &rights).await?;
    let describing = async { Ok(node.client(&rights)?.access_facts(rules).await?) };
    let acls = on_cluster(Operation::DescribeConfigs);
    let facts = node.decided_by_brokers(&rights, &acls, describing).await?;
    let explainer = Explainer::new(&facts, &[]);
    let answers = questions.iter().map(|question| explainer.answer(question));
    let mut decisions: Vec<_> =
        answers.map(|it| AclDecision { is_allowed: it.is_allowed, text: it.text }).collect();
    // Of a super user there is only one thing to say.
    decisions.dedup();
    Ok(Json(AclDecisions { decisions }))
}

impl AclQuestion {
    fn read(self) -> Result<Vec<Question>, ApiError> {
        let resource_type = named!(ResourceType, "resource_type", &self.resource_type)?;
        let operation = named!(Operation, "operation", self.operation.as_deref().unwrap_or("All"))?;
        let host = self.host.as_deref().map(written_host);
        let acl = Acl {
            resource_type,
            pattern_type: PatternType::Literal,
            name: self.name,
            principal: self.principal,
            host: Acl::ANY.to_owned(),
            operation,
            permission: Permission::Allow,
        };
        acl.check().map_err(ApiError::invalid)?;
        check_principal(&acl.principal)?;
        if host.as_deref().is_some_and(is_nowhere) {
            return Err(ApiError::invalid("write the host as an IP address"));
        }
        let operations = resource_type.operations().iter();
        let wanted = operations.filter(|it| [**it, Operation::All].contains(&operation));
        let question = |operation: &Operation| Question {
            principal: acl.principal.clone(),
            host: host.clone(),
            operation: *operation,
            resource_type,
            name: acl.name.clone(),
        };
        Ok(wanted.map(question).collect())
    }
}
