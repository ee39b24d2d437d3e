//! AlterConfigs (key 33), versions 0-2: replaces the whole configuration of topics, brokers, groups
//! and subscriptions to client metrics. Keys that are not named are deleted.

use std::sync::Arc;

use crate::configuration::config_changes::{ConfigChanges, ResourceChange, SET};
use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_protocol::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResourceResponse, AlterConfigsResponse,
};

pub(crate) struct AlterConfigs {
    pub changes: Arc<ConfigChanges>,
}

impl Handler for AlterConfigs {
    type Request = AlterConfigsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterConfigsRequest>,
    ) -> Outcome<AlterConfigsResponse> {
        let Call { context, request, .. } = call;
        let requested = request.resources.iter().map(|resource| {
            let keys = resource.configs.iter().map(|config| {
                (config.name.to_string(), SET, config.value.as_deref().map(str::to_owned))
            });
            ResourceChange {
                resource_type: resource.resource_type,
                name: resource.resource_name.to_string(),
                keys: keys.collect(),
                replaces: true,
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
            AlterConfigsResponse { throttle_time_ms: 0, responses: responses.collect() }
        })
    }
}
