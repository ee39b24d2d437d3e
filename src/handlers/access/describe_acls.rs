//! DescribeAcls (key 29), versions 1-3.

use std::sync::Arc;

use super::constants::NO_AUTHORIZER;
use super::filter;
use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_metadata::MetadataSource;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};
use ottla_security::acl::Acl;
use ottla_types::ErrorCode;

pub(crate) struct DescribeAcls {
    pub metadata: Arc<dyn MetadataSource>,
    pub has_authority: bool,
}

impl Handler for DescribeAcls {
    type Request = DescribeAclsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeAclsRequest>,
    ) -> Outcome<DescribeAclsResponse> {
        let refused = |code: ErrorCode, message: String| DescribeAclsResponse {
            error_code: code.code(),
            error_message: Some(message.into()),
            ..DescribeAclsResponse::default()
        };
        if !self.has_authority {
            return Outcome::Now(refused(ErrorCode::SecurityDisabled, NO_AUTHORIZER.to_owned()));
        }
        let request = &call.request;
        let fields = filter::FilterFields {
            resource_type: request.resource_type_filter,
            pattern_type: request.pattern_type_filter,
            name: &request.resource_name_filter,
            principal: &request.principal_filter,
            host: &request.host_filter,
            operation: request.operation,
            permission: request.permission_type,
        };
        let filter = match filter::read(&fields) {
            Ok(filter) => filter,
            Err(message) => return Outcome::Now(refused(ErrorCode::InvalidRequest, message)),
        };
        let image = self.metadata.image();
        let mut resources: Vec<DescribeAclsResource> = Vec::new();
        // Sorted rules of one pattern stand together.
        for acl in image.access.acls.iter().filter(|acl| filter.matches(acl)) {
            let is_same = |last: &&mut DescribeAclsResource| is_of(last, acl);
            let described = describe(acl);
            match resources.last_mut().filter(is_same) {
                Some(last) => last.acls.push(described),
                None => resources.push(DescribeAclsResource {
                    resource_type: acl.resource_type.code(),
                    resource_name: acl.name.as_str().into(),
                    pattern_type: acl.pattern_type.code(),
                    acls: vec![described],
                }),
            }
        }
        Outcome::Now(DescribeAclsResponse { resources, ..DescribeAclsResponse::default() })
    }
}

impl Describe for DescribeAcls {
    fn estimate(&self, _: &DescribeAclsRequest, _: i16, size: &mut Estimate) {
        // All rules are looked at, whatever the filter.
        let image = self.metadata.image();
        size.add(
            image
                .access
                .acls
                .iter()
                .map(|acl| acl.name.len() + acl.principal.len() + acl.host.len()),
        );
    }
}

fn is_of(resource: &DescribeAclsResource, acl: &Acl) -> bool {
    resource.resource_type == acl.resource_type.code()
        && resource.pattern_type == acl.pattern_type.code()
        && *resource.resource_name == *acl.name
}

fn describe(acl: &Acl) -> AclDescription {
    AclDescription {
        principal: acl.principal.as_str().into(),
        host: acl.host.as_str().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}
