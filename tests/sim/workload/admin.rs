//! An administrator.

use std::time::Duration;

use ottla::protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla::types::ErrorCode;

use super::{Surroundings, TOPIC};
use crate::tiering::plan::TieringPlan;

/// Creates the topic that clients write and read, and tries until that has been done.
pub async fn create(around: Surroundings) -> turmoil::Result {
    let mut client = around.client("admin");
    loop {
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: around.plan.partitions,
            replication_factor: if around.plan.is_unclean() { 2 } else { 3 },
            configs: configs(&around),
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 2_000, ..Default::default() };
        let address = client.any();
        if let Ok(answer) = client.ask(&address, &request).await {
            let code =
                answer.topics.first().and_then(|topic| ErrorCode::from_code(topic.error_code));
            around.trace.note("admin", format_args!("creates {TOPIC}: {code:?}"));
            if matches!(code, Some(ErrorCode::None | ErrorCode::TopicAlreadyExists)) {
                return Ok(());
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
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
