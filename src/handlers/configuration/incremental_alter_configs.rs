//! IncrementalAlterConfigs (key 44), versions 0-1: changes single keys of topics, brokers, their
//! loggers, groups and subscriptions to client metrics. A broker changes its own keys only, and the
//! defaults of all brokers.

use std::sync::Arc;

use crate::configuration::config_changes::{ConfigChanges, ResourceChange};
use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};

pub(crate) struct IncrementalAlterConfigs {
    pub changes: Arc<ConfigChanges>,
}

impl Handler for IncrementalAlterConfigs {
    type Request = IncrementalAlterConfigsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<IncrementalAlterConfigsRequest>,
    ) -> Outcome<IncrementalAlterConfigsResponse> {
        let Call { context, request, .. } = call;
        let requested = request.resources.iter().map(|resource| {
            let keys = resource.configs.iter().map(|config| {
                let value = config.value.as_deref().map(str::to_owned);
                (config.name.to_string(), config.config_operation, value)
            });
            ResourceChange {
                resource_type: resource.resource_type,
                name: resource.resource_name.to_string(),
                keys: keys.collect(),
                replaces: false,
            }
        });
        let requested: Vec<ResourceChange> = requested.collect();
        Outcome::later(async move {
            let results = self.changes.alter(requested, request.validate_only, &context).await;
            let responses = request.resources.into_iter().zip(results).map(|(resource, result)| {
                let (error_code, error_message) = code_and_message(result);
                AlterConfigsResourceResponse {
                    error_code,
                    error_message,
                    resource_type: resource.resource_type,
                    resource_name: resource.resource_name,
                }
            });
            IncrementalAlterConfigsResponse { throttle_time_ms: 0, responses: responses.collect() }
        })
    }
}
