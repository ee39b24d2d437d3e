//! AlterClientQuotas (key 49), versions 0-1: sets and removes quotas (KIP-546).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// The changes.
    pub request AlterClientQuotasRequest: ApiKey::AlterClientQuotas, (0..=1, flexible 1) => AlterClientQuotasResponse {
        entries: Vec<AlterClientQuotasEntry> [0..];
        /// True to only validate the request, without changing anything.
        validate_only: bool [0..];
    }

    /// One entity's changes.
    pub struct AlterClientQuotasEntry {
        entity: Vec<QuotaEntity> [0..];
        ops: Vec<QuotaOp> [0..];
    }

    /// A component of an entity; without a name it is the default.
    pub struct QuotaEntity {
        entity_type: Str [0..];
        entity_name: Option<Str> [0..];
    }

    /// The change of one quota.
    pub struct QuotaOp {
        key: Str [0..];
        value: f64 [0..];
        remove: bool [0..];
    }

    /// The results, in the order of the request.
    pub message AlterClientQuotasResponse (flexible 1) {
        throttle_time_ms: i32 [0..];
        entries: Vec<AlteredQuotaEntry> [0..];
    }

    /// One entity's result.
    pub struct AlteredQuotaEntry {
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        entity: Vec<AlteredQuotaEntity> [0..];
    }

    /// A component of an entity.
    pub struct AlteredQuotaEntity {
        entity_type: Str [0..];
        entity_name: Option<Str> [0..];
    }
}
