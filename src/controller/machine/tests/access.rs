//! Access rules.

use super::*;
use crate::machine::AlterAccess;
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};

#[test]
fn create_acls_rejects_an_invalid_cidr_host() {
    let mut world = World::of(1);
    for (host, expected) in [("10.0.0.0/8", None), ("10.0.0.0/99", Some(ErrorCode::InvalidRequest))]
    {
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "t".to_owned(),
            principal: Acl::EVERYBODY.to_owned(),
            host: host.to_owned(),
            operation: Operation::Read,
            permission: Permission::Deny,
        };
        let command = Command::AlterAccess(AlterAccess::CreateAcls(vec![acl.clone()]));
        let refused = match world.run(command) {
            Reply::Refused(refusal) => Some(refusal.code),
            _ => None,
        };
        assert_eq!(refused, expected, "{host}");
        assert_eq!(world.image.access.acls.contains(&acl), expected.is_none(), "{host}");
    }
}
