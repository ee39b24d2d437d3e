//! DescribeClientQuotas (key 48), versions 0-1: the quotas of users, client ids and addresses (KIP-546).

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Selects entities.
    pub request DescribeClientQuotasRequest: ApiKey::DescribeClientQuotas, (0..=1, flexible 1) => DescribeClientQuotasResponse {
        components: Vec<DescribeClientQuotasComponent> [0..];
        /// True to leave out entities with other components than these.
        strict: bool [0..];
    }

    /// One component of an entity: 0 with this name, 1 the default, 2 any.
    pub struct DescribeClientQuotasComponent {
        entity_type: Str [0..];
        match_type: i8 [0..];
        match_name: Option<Str> [0..];
    }

    /// The quotas.
    pub message DescribeClientQuotasResponse (flexible 1) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        entries: Option<Vec<DescribeClientQuotasEntry>> [0..];
    }

    /// One entity's quotas.
    pub struct DescribeClientQuotasEntry {
        entity: Vec<DescribedQuotaEntity> [0..];
        values: Vec<QuotaValue> [0..];
    }

    /// A component of an entity; without a name it is the default.
    pub struct DescribedQuotaEntity {
        entity_type: Str [0..];
        entity_name: Option<Str> [0..];
    }

    /// One quota.
    pub struct QuotaValue {
        key: Str [0..];
        value: f64 [0..];
    }
}
