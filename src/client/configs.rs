//! Requests about configs: values with their sources, changes, and the resources that have any.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use ottla_net::client::BrokerClient;
use ottla_protocol::Request;
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_protocol::messages::list_config_resources::ListConfigResourcesRequest;
use ottla_types::{ErrorCode, NodeId};

/// Kafka's number for the operation "set".
const SET: i8 = 0;
/// Kafka's number for the operation "delete".
const DELETE: i8 = 1;

/// The type of a resource with configs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceType {
    Topic,
    /// A broker; without a name, all brokers.
    Broker,
    /// The loggers of a broker.
    BrokerLogger,
    /// A subscription to clients' metrics.
    ClientMetrics,
    Group,
}

impl ResourceType {
    pub fn number(self) -> i8 {
        match self {
            ResourceType::Topic => 2,
            ResourceType::Broker => 4,
            ResourceType::BrokerLogger => 8,
            ResourceType::ClientMetrics => 16,
            ResourceType::Group => 32,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resource {
    pub resource_type: ResourceType,
    /// Empty for the default of all brokers.
    pub name: String,
}

/// The source of a value, by Kafka's numbers and names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfigSource(pub i8);

impl fmt::Display for ConfigSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            1 => "DYNAMIC_TOPIC_CONFIG",
            2 => "DYNAMIC_BROKER_CONFIG",
            3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            4 => "STATIC_BROKER_CONFIG",
            5 => "DEFAULT_CONFIG",
            6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
            7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
            8 => "DYNAMIC_GROUP_CONFIG",
            _ => "UNKNOWN",
        })
    }
}

/// A possible value of a key. Each one overrides those after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Synonym {
    /// The key that sets this value.
    pub name: String,
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// A config key of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConfig {
    pub name: String,
    /// None if it is a secret or not set.
    pub value: Option<String>,
    pub source: ConfigSource,
    /// True if the value is a secret.
    pub is_sensitive: bool,
    /// True if it cannot be changed while the brokers run.
    pub is_read_only: bool,
    /// Kafka's number of its type.
    pub config_type: i8,
    /// The description of the key, if the broker sent one.
    pub documentation: Option<String>,
    /// All values that are set for the key, in the order of their precedence.
    pub synonyms: Vec<Synonym>,
}

impl Cluster {
    /// The configs of a resource, sorted by name.
    pub async fn describe_config(
        &self,
        resource: &Resource,
    ) -> Result<Vec<DescribedConfig>, ClientFailure> {
        let request = DescribeConfigsRequest {
            resources: vec![DescribeConfigsResource {
                resource_type: resource.resource_type.number(),
                resource_name: resource.name.as_str().into(),
                configuration_keys: None,
            }],
            include_synonyms: true,
            include_documentation: true,
        };
        self.call_owner(resource, &request, "the configuration", |response| {
            let mut found = BTreeMap::new();
            for result in response.results {
                ClientFailure::check(result.error_code, result.error_message.as_deref())?;
                for config in result.configs {
                    let synonyms = config.synonyms.into_iter().map(|synonym| Synonym {
                        name: synonym.name.to_string(),
                        value: synonym.value.as_deref().map(str::to_owned),
                        source: ConfigSource(synonym.source),
                    });
                    let described = DescribedConfig {
                        name: config.name.to_string(),
                        value: config.value.as_deref().map(str::to_owned),
                        source: ConfigSource(config.config_source),
                        is_sensitive: config.is_sensitive,
                        is_read_only: config.read_only,
                        config_type: config.config_type,
                        documentation: config.documentation.as_deref().map(str::to_owned),
                        synonyms: synonyms.collect(),
                    };
                    found.insert(described.name.clone(), described);
                }
            }
            Ok(found.into_values().collect())
        })
        .await
    }

    /// Sets and deletes keys of one resource: all of them or none.
    pub async fn alter_config(
        &self,
        resource: &Resource,
        set: &BTreeMap<String, String>,
        delete: &[String],
    ) -> Result<(), ClientFailure> {
        let deleted = delete.iter().map(|name| AlterableConfig {
            name: name.as_str().into(),
            config_operation: DELETE,
            value: None,
        });
        let added = set.iter().map(|(name, value)| AlterableConfig {
            name: name.as_str().into(),
            config_operation: SET,
            value: Some(value.as_str().into()),
        });
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: resource.resource_type.number(),
                resource_name: resource.name.as_str().into(),
                configs: deleted.chain(added).collect(),
            }],
            validate_only: false,
        };
        self.call_owner(resource, &request, "the change of the configuration", |response| {
            response.responses.iter().try_for_each(|result| {
                ClientFailure::check(result.error_code, result.error_message.as_deref())
            })
        })
        .await
    }

    /// The names of the resources of one type that have configs or may have some.
    pub async fn list_config_resources(
        &self,
        resource_type: ResourceType,
    ) -> Result<Vec<String>, ClientFailure> {
        let number = resource_type.number();
        let request = ListConfigResourcesRequest { resource_types: vec![number] };
        self.call_any(&request, "the list of resources", |response| {
            ClientFailure::check(response.error_code, None)?;
            let resources = response.config_resources.into_iter();
            let of_type = resources.filter(|resource| resource.resource_type == number);
            Ok(of_type.map(|resource| resource.resource_name.to_string()).collect())
        })
        .await
    }

    /// Sends a request about a broker or controller to that node itself, and others to any node.
    async fn call_owner<R: Request, T>(
        &self,
        resource: &Resource,
        request: &R,
        what: &str,
        check: impl Fn(R::Response) -> Result<T, ClientFailure>,
    ) -> Result<T, ClientFailure> {
        self.retry(what, || async {
            match check(self.owner(resource).await?.call(request).await?) {
                // Waiting does not help here: a topic that is to be configured should exist
                // already.
                Err(refused) if refused.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                    Ok(Err(refused))
                }
                outcome => outcome.map(Ok),
            }
        })
        .await?
    }

    async fn owner(&self, resource: &Resource) -> Result<Arc<BrokerClient>, ClientFailure> {
        let node = match resource.resource_type {
            ResourceType::Broker | ResourceType::BrokerLogger => {
                resource.name.parse().ok().map(NodeId)
            }
            ResourceType::Topic | ResourceType::ClientMetrics | ResourceType::Group => None,
        };
        match node {
            Some(node) => self.node(node).await,
            None => self.any().await,
        }
    }
}
