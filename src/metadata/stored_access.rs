//! The stored form of ACLs, credentials, quotas and delegation tokens.

use bytes::Bytes;

use crate::stored_messages::{
    RecordError, StoredAcl, StoredCredential, StoredNotice, StoredQuota, StoredQuotaPart,
    StoredScram, StoredToken, StoredTokenState, owned, text, unknown,
};
use crate::{AccessRecord, Limit, Token};
use ottla_protocol::{EncodeError, Message, Reader, Writer};
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_security::sasl::{Mechanism, ScramCredential};
use ottla_types::TimestampMs;

pub(super) fn store(record: &AccessRecord, w: &mut Writer) -> Result<(), EncodeError> {
    match record {
        AccessRecord::Acl { acl, is_there } => StoredAcl {
            resource_type: acl.resource_type.code(),
            pattern_type: acl.pattern_type.code(),
            resource_name: text(&acl.name),
            principal: text(&acl.principal),
            host: text(&acl.host),
            operation: acl.operation.code(),
            permission: acl.permission.code(),
            is_there: *is_there,
        }
        .encode(w, 0),
        AccessRecord::Scram { user, mechanism, credential } => StoredScram {
            user: text(user),
            mechanism: mechanism.scram_code().unwrap_or_default(),
            credential: credential.as_ref().map(|credential| StoredCredential {
                salt: credential.salt.clone().into(),
                stored_key: credential.stored_key.clone().into(),
                server_key: credential.server_key.clone().into(),
                iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
            }),
        }
        .encode(w, 0),
        AccessRecord::Quota { entity, quantity, limit } => StoredQuota {
            entity: entity
                .parts()
                .map(|(entity_type, part)| StoredQuotaPart {
                    entity_type: text(entity_type),
                    name: part.name().map(text),
                })
                .collect(),
            key: text(quantity.name()),
            limit: limit.map_or(0.0, |limit| limit.0),
            is_there: limit.is_some(),
        }
        .encode(w, 0),
        AccessRecord::Token { id, token } => StoredToken {
            id: text(id),
            state: token.as_ref().map(|token| StoredTokenState {
                owner: text(&token.owner),
                requester: text(&token.requester),
                renewers: token.renewers.iter().map(|renewer| text(renewer)).collect(),
                issued_at: token.issued_at.0,
                expires_at: token.expires_at.0,
                ends_at: token.ends_at.0,
            }),
        }
        .encode(w, 0),
        AccessRecord::Notice(notice) => StoredNotice { text: text(notice) }.encode(w, 0),
    }
}

pub(super) fn load(kind: u32, r: &mut Reader) -> Result<AccessRecord, RecordError> {
    match kind {
        11 => {
            let stored = StoredAcl::decode(r, 0)?;
            let code = |what, code: i8| unknown(what, i64::from(code));
            let acl = Acl {
                resource_type: ResourceType::from_code(stored.resource_type)
                    .ok_or_else(|| code("resource type", stored.resource_type))?,
                pattern_type: PatternType::from_code(stored.pattern_type)
                    .ok_or_else(|| code("pattern type", stored.pattern_type))?,
                name: owned(&stored.resource_name),
                principal: owned(&stored.principal),
                host: owned(&stored.host),
                operation: Operation::from_code(stored.operation)
                    .ok_or_else(|| code("operation", stored.operation))?,
                permission: Permission::from_code(stored.permission)
                    .ok_or_else(|| code("permission", stored.permission))?,
            };
            Ok(AccessRecord::Acl { acl, is_there: stored.is_there })
        }
        12 => {
            let stored = StoredScram::decode(r, 0)?;
            let mechanism = Mechanism::from_scram_code(stored.mechanism)
                .ok_or_else(|| unknown("mechanism", i64::from(stored.mechanism)))?;
            let bytes = |bytes: Bytes| bytes.to_vec();
            let credential = stored.credential.map(|credential| ScramCredential {
                salt: bytes(credential.salt),
                stored_key: bytes(credential.stored_key),
                server_key: bytes(credential.server_key),
                iterations: credential.iterations.unsigned_abs(),
            });
            Ok(AccessRecord::Scram { user: owned(&stored.user), mechanism, credential })
        }
        13 => {
            let stored = StoredQuota::decode(r, 0)?;
            let mut entity = Entity::default();
            for part in stored.entity {
                let name = part.name.map_or(Named::Default, |name| Named::Name(owned(&name)));
                match part.entity_type.as_str() {
                    "user" => entity.user = Some(name),
                    "client-id" => entity.client_id = Some(name),
                    "ip" => entity.ip = Some(name),
                    _ => return Err(unknown("type of a quota's entity", -1)),
                }
            }
            let quantity =
                Quantity::from_name(&stored.key).ok_or_else(|| unknown("kind of quota", -1))?;
            let limit = stored.is_there.then_some(Limit(stored.limit));
            Ok(AccessRecord::Quota { entity, quantity, limit })
        }
        14 => {
            let stored = StoredToken::decode(r, 0)?;
            let token = stored.state.map(|state| Token {
                owner: owned(&state.owner),
                requester: owned(&state.requester),
                renewers: state.renewers.iter().map(owned).collect(),
                issued_at: TimestampMs(state.issued_at),
                expires_at: TimestampMs(state.expires_at),
                ends_at: TimestampMs(state.ends_at),
            });
            Ok(AccessRecord::Token { id: owned(&stored.id), token })
        }
        _ => Ok(AccessRecord::Notice(owned(&StoredNotice::decode(r, 0)?.text))),
    }
}
