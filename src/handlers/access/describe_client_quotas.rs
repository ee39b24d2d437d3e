//! DescribeClientQuotas (key 48), versions 0-1.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_metadata::MetadataSource;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_client_quotas::{
    DescribeClientQuotasComponent, DescribeClientQuotasEntry, DescribeClientQuotasRequest,
    DescribeClientQuotasResponse, DescribedQuotaEntity, QuotaValue,
};
use ottla_security::quota::{Entity, Filter, Match};
use ottla_types::ErrorCode;

/// The approximate size of a quota with its entity.
const QUOTA_BYTES: usize = 80;

pub(crate) struct DescribeClientQuotas {
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for DescribeClientQuotas {
    type Request = DescribeClientQuotasRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeClientQuotasRequest>,
    ) -> Outcome<DescribeClientQuotasResponse> {
        let filter = match read(&call.request) {
            Ok(filter) => filter,
            Err((code, message)) => {
                return Outcome::Now(DescribeClientQuotasResponse {
                    error_code: code.code(),
                    error_message: Some(message.into()),
                    ..DescribeClientQuotasResponse::default()
                });
            }
        };
        let image = self.metadata.image();
        let mut entries: BTreeMap<&Entity, Vec<QuotaValue>> = BTreeMap::new();
        let wanted = image.access.quotas.iter().filter(|((entity, _), _)| filter.matches(entity));
        for ((entity, quantity), limit) in wanted {
            let value = QuotaValue { key: quantity.name().into(), value: limit.0 };
            entries.entry(entity).or_default().push(value);
        }
        let entries = entries.into_iter().map(|(entity, values)| DescribeClientQuotasEntry {
            entity: entity
                .parts()
                .map(|(entity_type, part)| DescribedQuotaEntity {
                    entity_type: entity_type.into(),
                    entity_name: part.name().map(Into::into),
                })
                .collect(),
            values,
        });
        Outcome::Now(DescribeClientQuotasResponse {
            entries: Some(entries.collect()),
            ..DescribeClientQuotasResponse::default()
        })
    }
}

impl Describe for DescribeClientQuotas {
    fn estimate(&self, _: &DescribeClientQuotasRequest, _: i16, size: &mut Estimate) {
        size.add([self.metadata.image().access.quotas.len() * QUOTA_BYTES]);
    }
}

fn read(request: &DescribeClientQuotasRequest) -> Result<Filter, (ErrorCode, String)> {
    let invalid = |message: String| (ErrorCode::InvalidRequest, message);
    let mut filter = Filter { strict: request.strict, ..Filter::default() };
    for component in &request.components {
        let entity_type = component.entity_type.as_str();
        let part = match entity_type {
            "user" => &mut filter.user,
            "client-id" => &mut filter.client_id,
            "ip" => &mut filter.ip,
            "" => return Err(invalid("Unexpected empty filter component entity type".to_owned())),
            other => {
                let message = format!("Custom entity type '{other}' not supported");
                return Err((ErrorCode::UnsupportedVersion, message));
            }
        };
        if part.is_some() {
            return Err(invalid(format!("Duplicate {entity_type} filter component entity type")));
        }
        *part = Some(read_match(component).map_err(invalid)?);
    }
    filter.check().map_err(invalid)?;
    Ok(filter)
}

fn read_match(component: &DescribeClientQuotasComponent) -> Result<Match, String> {
    match (component.match_type, &component.match_name) {
        (0, Some(name)) => Ok(Match::Name(name.as_str().to_owned())),
        (0, None) => {
            Err("Request specified MATCH_TYPE_EXACT, but set matchEntity to null".to_owned())
        }
        (1, None) => Ok(Match::Default),
        (2, None) => Ok(Match::Any),
        (1 | 2, Some(_)) => {
            Err("Request specified a match type without a name, but set one".to_owned())
        }
        (other, _) => Err(format!("Unexpected match type {other}")),
    }
}
