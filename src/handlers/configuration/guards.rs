//! The rights that requests about configurations and feature levels need.

use crate::guards::{Guarded, Needs, Verdict, take_out, whole};
use ottla_metadata::ConfigResource;
use ottla_node::security::Rights;
use ottla_protocol::messages::alter_configs::{AlterConfigsRequest, AlterConfigsResourceResponse};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResult};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResourceResponse as IncrementalResult, IncrementalAlterConfigsRequest,
};
use ottla_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use ottla_protocol::messages::update_features::UpdateFeaturesRequest;
use ottla_security::acl::Operation;
use ottla_security::acl::Operation::{AlterConfigs, DescribeConfigs};
use ottla_security::acl::ResourceType::{Cluster, Group, Topic};
use ottla_types::ErrorCode;

whole! {
    ListConfigResourcesRequest, DescribeConfigs Cluster, ClusterAuthorizationFailed;
    UpdateFeaturesRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
}

/// True if the client may do it with the configuration of a resource. Brokers, their loggers and
/// subscriptions to metrics belong to the cluster.
fn may(rights: &Rights, operation: Operation, resource_type: i8, name: &str) -> bool {
    match resource_type {
        ConfigResource::TOPIC => rights.topic(operation, name),
        ConfigResource::GROUP => rights.group(operation, name),
        _ => rights.cluster(operation),
    }
}

fn code(resource_type: i8) -> ErrorCode {
    match resource_type {
        ConfigResource::TOPIC => ErrorCode::TopicAuthorizationFailed,
        ConfigResource::GROUP => ErrorCode::GroupAuthorizationFailed,
        _ => ErrorCode::ClusterAuthorizationFailed,
    }
}

impl Guarded for DescribeConfigsRequest {
    const NEEDS: Needs =
        &[&[(DescribeConfigs, Topic), (DescribeConfigs, Group), (DescribeConfigs, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.resources, |it| {
            may(rights, DescribeConfigs, it.resource_type, &it.resource_name)
        });
        let refusals = denied.map(|it| DescribeConfigsResult {
            error_code: code(it.resource_type).code(),
            error_message: Some(code(it.resource_type).message().into()),
            resource_type: it.resource_type,
            resource_name: it.resource_name,
            configs: Vec::new(),
        });
        Verdict::adding(refusals, |response| &mut response.results)
    }
}

/// Guards the two ways to change configurations, which differ in nothing else.
macro_rules! altering {
    ($($request:ident => $result:ident;)*) => {
        $(impl Guarded for $request {
            const NEEDS: Needs =
                &[&[(AlterConfigs, Topic), (AlterConfigs, Group), (AlterConfigs, Cluster)]];

            fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
                let denied = take_out(&mut self.resources, |it| {
                    may(rights, AlterConfigs, it.resource_type, &it.resource_name)
                });
                let refusals = denied.map(|it| $result {
                    error_code: code(it.resource_type).code(),
                    error_message: Some(code(it.resource_type).message().into()),
                    resource_type: it.resource_type,
                    resource_name: it.resource_name,
                });
                Verdict::adding(refusals, |response| &mut response.responses)
            }
        })*
    };
}

altering! {
    AlterConfigsRequest => AlterConfigsResourceResponse;
    IncrementalAlterConfigsRequest => IncrementalResult;
}
