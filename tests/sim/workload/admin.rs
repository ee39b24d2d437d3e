//! An administrator.

use std::time::Duration;

use ottla_protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_types::ErrorCode;

use super::{Surroundings, TOPIC};
use crate::client::{Client, all_well};
use crate::tiering::plan::TieringPlan;

/// Creates the topic that clients write and read.
pub async fn create(around: Surroundings) -> turmoil::Result {
    create_topic(&around, TOPIC).await;
    Ok(())
}

/// Creates a topic like it, and tries until that has been done.
pub async fn create_topic(around: &Surroundings, name: &str) {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: around.plan.partitions,
        replication_factor: if around.plan.is_unclean() { 2 } else { 3 },
        // A changelog's first batches are larger than a tiered topic's segments.
        configs: if name == TOPIC { configs(around) } else { Vec::new() },
        ..Default::default()
    };
    insist_on(around, &topic).await;
}

/// Creates a topic, and tries until that has been done.
pub async fn insist_on(around: &Surroundings, topic: &CreatableTopic) {
    let (mut client, name) = (around.client("admin"), &topic.name);
    let request = CreateTopicsRequest {
        topics: vec![topic.clone()],
        timeout_ms: 2_000,
        ..Default::default()
    };
    loop {
        let address = client.any();
        if let Ok(answer) = client.ask(&address, &request).await {
            let code =
                answer.topics.first().and_then(|topic| ErrorCode::from_code(topic.error_code));
            around.trace.note("admin", format_args!("creates {name}: {code:?}"));
            if matches!(code, Some(ErrorCode::None | ErrorCode::TopicAlreadyExists)) {
                return;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Sets keys in the configuration of a resource.
pub async fn configure(
    client: &mut Client,
    resource_type: i8,
    name: &str,
    config: &[(&str, String)],
) -> Result<(), String> {
    let set = |(name, value): (&str, String)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let configs = config.iter().cloned().map(set).collect();
    let resource = AlterConfigsResource { resource_type, resource_name: name.into(), configs };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response = client.ask(&client.any(), &request).await.map_err(|it| it.to_string())?;
    all_well(response.responses.iter().map(|resource| resource.error_code))
}

/// Returns the configuration of all new topics. In some runs everything is on the disk before it is
/// acknowledged.
pub fn configs(around: &Surroundings) -> Vec<CreatableTopicConfig> {
    let flushed = around.flush.then(|| ("flush.messages", "1".to_owned()));
    let tiered = around.plan.tiering.iter().flat_map(TieringPlan::topic_config);
    let config = |(name, value): (&str, String)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.as_str().into()),
    };
    flushed.into_iter().chain(tiered).map(config).collect()
}
