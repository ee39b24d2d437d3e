//! The rights that changes of the schema registry need.

use crate::guards::{Guarded, Needs, Verdict};
use ottla_node::security::Rights;
use ottla_protocol::own::SCHEMAS;
use ottla_protocol::own::alter_schemas::{AlterSchemasRequest, AlterSchemasResponse};
use ottla_security::acl::Operation::{Describe, Write};
use ottla_security::acl::ResourceType::Topic;
use ottla_types::ErrorCode;

impl Guarded for AlterSchemasRequest {
    const NEEDS: Needs = &[&[(Write, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        // Without a change it only asks how far the registry is.
        let operation = if self.change.is_some() { Write } else { Describe };
        Verdict::of(rights.topic(operation, SCHEMAS), || {
            let code = ErrorCode::TopicAuthorizationFailed;
            AlterSchemasResponse {
                error_code: code.code(),
                error_message: Some(code.message().into()),
                ..Default::default()
            }
        })
    }
}
