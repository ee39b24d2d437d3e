//! The rights that changes of the schema registry need.

use crate::broker::handlers::guards::{Guarded, Needs, Verdict};
use crate::broker::security::Rights;
use crate::protocol::own::SCHEMAS;
use crate::protocol::own::alter_schemas::{AlterSchemasRequest, AlterSchemasResponse};
use crate::security::acl::Operation::{Describe, Write};
use crate::security::acl::ResourceType::Topic;
use crate::types::ErrorCode;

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
