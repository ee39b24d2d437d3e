//! CreateAcls (key 30), versions 1-3.

use std::sync::Arc;

use super::constants::{CONTROLLER_TIMEOUT, NO_AUTHORIZER};
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{AlterAccess, Command, ControllerRefusal, Reply};
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::ErrorCode;

pub(crate) struct CreateAcls {
    pub link: Arc<ControllerLink>,
    pub has_authority: bool,
}

impl Handler for CreateAcls {
    type Request = CreateAclsRequest;

    async fn handle(self: Arc<Self>, call: Call<CreateAclsRequest>) -> Outcome<CreateAclsResponse> {
        let read: Vec<Result<Acl, ControllerRefusal>> =
            call.request.creations.iter().map(read).collect();
        let read: Vec<Result<Acl, ControllerRefusal>> = match self.has_authority {
            true => read,
            false => {
                let refusal = || ControllerRefusal::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER);
                read.iter().map(|_| Err(refusal())).collect()
            }
        };
        Outcome::later(async move {
            let acls: Vec<Acl> = read.iter().filter_map(|read| read.clone().ok()).collect();
            let done = match acls.is_empty() {
                true => Ok(()),
                false => self.create(acls, &call).await,
            };
            let results = read.into_iter().map(|read| match read.and(done.clone()) {
                Ok(()) => AclCreationResult::default(),
                Err(refusal) => AclCreationResult {
                    error_code: refusal.code.code(),
                    error_message: Some(refusal.message.into()),
                },
            });
            CreateAclsResponse { throttle_time_ms: 0, results: results.collect() }
        })
    }
}

impl CreateAcls {
    async fn create(
        &self,
        acls: Vec<Acl>,
        call: &Call<CreateAclsRequest>,
    ) -> Result<(), ControllerRefusal> {
        let command = Command::AlterAccess(AlterAccess::CreateAcls(acls.clone()));
        match self.link.submit(command, &call.context, CONTROLLER_TIMEOUT).await? {
            Reply::Refused(refusal) => Err(refusal),
            _ => {
                let is_there =
                    |acl: &Acl, image: &ottla_metadata::Image| image.access.acls.contains(acl);
                let all =
                    |image: &ottla_metadata::Image| acls.iter().all(|acl| is_there(acl, image));
                self.link.await_image(CONTROLLER_TIMEOUT, all).await;
                Ok(())
            }
        }
    }
}

fn read(creation: &AclCreation) -> Result<Acl, ControllerRefusal> {
    let invalid = |message: String| ControllerRefusal::new(ErrorCode::InvalidRequest, message);
    let unknown = |what: &str, code: i8| invalid(format!("An ACL has the unknown {what} {code}"));
    let acl = Acl {
        resource_type: ResourceType::from_code(creation.resource_type)
            .ok_or_else(|| unknown("resource type", creation.resource_type))?,
        pattern_type: PatternType::from_code(creation.resource_pattern_type)
            .ok_or_else(|| unknown("pattern type", creation.resource_pattern_type))?,
        name: creation.resource_name.as_str().to_owned(),
        principal: creation.principal.as_str().to_owned(),
        host: creation.host.as_str().to_owned(),
        operation: Operation::from_code(creation.operation)
            .ok_or_else(|| unknown("operation", creation.operation))?,
        permission: Permission::from_code(creation.permission_type)
            .ok_or_else(|| unknown("permission type", creation.permission_type))?,
    };
    acl.check().map_err(invalid)?;
    Ok(acl)
}
