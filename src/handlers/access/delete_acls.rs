//! DeleteAcls (key 31), versions 1-3.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::constants::{CONTROLLER_TIMEOUT, NO_AUTHORIZER};
use super::filter;
use crate::dispatch::{Call, Handler, Outcome};
use ottla_controller::machine::{AlterAccess, Command, ControllerRefusal, Reply};
use ottla_metadata::Image;
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest,
    DeleteAclsResponse,
};
use ottla_security::acl::{Acl, AclFilter};
use ottla_types::ErrorCode;

pub(crate) struct DeleteAcls {
    pub link: Arc<ControllerLink>,
    pub has_authority: bool,
}

impl Handler for DeleteAcls {
    type Request = DeleteAclsRequest;

    async fn handle(self: Arc<Self>, call: Call<DeleteAclsRequest>) -> Outcome<DeleteAclsResponse> {
        let read: Vec<Result<AclFilter, ControllerRefusal>> = match self.has_authority {
            true => call.request.filters.iter().map(read).collect(),
            false => {
                let refusal = || ControllerRefusal::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER);
                call.request.filters.iter().map(|_| Err(refusal())).collect()
            }
        };
        Outcome::later(async move {
            let filters = read.iter().filter_map(|read| read.clone().ok()).collect();
            let deleted = self.delete(filters, &call).await;
            let mut deleted = deleted.map(Vec::into_iter);
            let results = read.into_iter().map(|read| {
                let selected = read.and_then(|_| match &mut deleted {
                    Ok(deleted) => Ok(deleted.next().unwrap_or_default()),
                    Err(refusal) => Err(refusal.clone()),
                });
                match selected {
                    Ok(acls) => DeleteAclsFilterResult {
                        matching_acls: acls.iter().map(deleted_acl).collect(),
                        ..DeleteAclsFilterResult::default()
                    },
                    Err(refusal) => DeleteAclsFilterResult {
                        error_code: refusal.code.code(),
                        error_message: Some(refusal.message.into()),
                        matching_acls: Vec::new(),
                    },
                }
            });
            DeleteAclsResponse { throttle_time_ms: 0, filter_results: results.collect() }
        })
    }
}

impl DeleteAcls {
    async fn delete(
        &self,
        filters: Vec<AclFilter>,
        call: &Call<DeleteAclsRequest>,
    ) -> Result<Vec<Vec<Acl>>, ControllerRefusal> {
        if filters.is_empty() {
            return Ok(Vec::new());
        }
        let command = Command::AlterAccess(AlterAccess::DeleteAcls(filters));
        match self.link.submit(command, &call.context, CONTROLLER_TIMEOUT).await? {
            Reply::DeletedAcls(deleted) => {
                let gone: BTreeSet<&Acl> = deleted.iter().flatten().collect();
                let are_gone =
                    |image: &Image| !gone.iter().any(|acl| image.access.acls.contains(*acl));
                self.link.await_image(CONTROLLER_TIMEOUT, are_gone).await;
                Ok(deleted)
            }
            Reply::Refused(refusal) => Err(refusal),
            _ => Err(ErrorCode::UnknownServerError.into()),
        }
    }
}

fn read(fields: &DeleteAclsFilter) -> Result<AclFilter, ControllerRefusal> {
    let fields = filter::FilterFields {
        resource_type: fields.resource_type_filter,
        pattern_type: fields.pattern_type_filter,
        name: &fields.resource_name_filter,
        principal: &fields.principal_filter,
        host: &fields.host_filter,
        operation: fields.operation,
        permission: fields.permission_type,
    };
    filter::read(&fields)
        .map_err(|message| ControllerRefusal::new(ErrorCode::InvalidRequest, message))
}

fn deleted_acl(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        resource_type: acl.resource_type.code(),
        resource_name: acl.name.as_str().into(),
        pattern_type: acl.pattern_type.code(),
        principal: acl.principal.as_str().into(),
        host: acl.host.as_str().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
        ..DeleteAclsMatchingAcl::default()
    }
}
