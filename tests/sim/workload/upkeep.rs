//! Looks after the topic that clients write and read: changes its configuration, and deletes its
//! oldest records.

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_types::{ErrorCode, Offset, Random};

use super::consumer::{LATEST, end_of_log};
use super::{Surroundings, TOPIC};
use crate::checker::history::{Action, Outcome, Process};
use crate::client::Client;

/// The longest pause between two actions, in milliseconds.
const PAUSE_MS: u64 = 700;

/// The time for which a deletion waits for all replicas, in milliseconds.
const TIMEOUT_MS: i32 = 1_500;

/// The resource type of topics.
pub const A_TOPIC: i8 = 2;

/// The operations on a key.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The keys that are changed, and their new values. Acknowledged records are always on two machines
/// at least.
const CHANGES: [(&str, Option<&str>); 12] = [
    ("min.insync.replicas", Some("3")),
    ("min.insync.replicas", Some("2")),
    ("min.insync.replicas", None),
    ("compression.type", Some("zstd")),
    ("compression.type", Some("gzip")),
    ("compression.type", None),
    ("message.timestamp.type", Some("LogAppendTime")),
    ("message.timestamp.type", None),
    ("segment.ms", Some("700")),
    ("segment.ms", None),
    ("max.message.bytes", Some("100000")),
    ("max.message.bytes", None),
];

struct Janitor {
    name: &'static str,
    process: Process,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
}

/// Runs the client until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let name = "janitor";
    let mut janitor = Janitor {
        name,
        process: around.recorder.process(name),
        random: around.random(name),
        client: around.client(name),
        around,
    };
    while janitor.around.trace.now() < until {
        match janitor.random.below(2) {
            0 => janitor.change().await?,
            _ => janitor.delete().await,
        }
        let pause = Duration::from_millis(janitor.random.below(PAUSE_MS));
        tokio::time::sleep(pause).await;
    }
    Ok(())
}

impl Janitor {
    async fn change(&mut self) -> turmoil::Result {
        let (key, value) = CHANGES[usize::try_from(self.random.below(CHANGES.len() as u64))?];
        let config = AlterableConfig {
            name: key.into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.map(Into::into),
        };
        let resource = AlterConfigsResource {
            resource_type: A_TOPIC,
            resource_name: TOPIC.into(),
            configs: vec![config],
        };
        let request =
            IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let address = self.client.any();
        let Ok(answer) = self.client.ask(&address, &request).await else { return Ok(()) };
        let codes = answer.responses.iter().map(|one| ErrorCode::from_code(one.error_code));
        let codes: Vec<_> = codes.collect();
        self.around.trace.note(self.name, format_args!("sets {key} to {value:?}: {codes:?}"));
        self.around.recorder.answered();
        Ok(())
    }

    /// Deletes some of the oldest records. The others stay, so that the final read can check them.
    async fn delete(&mut self) {
        let partition = self.around.some_partition(&*self.random);
        let Some((topic_id, leader)) = self.client.leader(TOPIC, partition).await else { return };
        let end = end_of_log(&mut self.client, &leader, TOPIC, partition, LATEST).await;
        let Some(end) = end else { return self.client.forget(TOPIC) };
        let chosen = self.random.below((end.0.unsigned_abs() / 4).max(1));
        let before = Offset(i64::try_from(chosen).unwrap_or(0));
        let log = self.around.recorder.log(topic_id, partition);
        let action = Action::DeleteRecords { log, before, outcome: Outcome::Unknown };
        let place = self.around.recorder.begin(self.process, action);
        let wanted = DeleteRecordsPartition { partition_index: partition, offset: before.0 };
        let topic = DeleteRecordsTopic { name: TOPIC.into(), partitions: vec![wanted] };
        let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS };
        let answer = self.client.ask(&leader, &request).await;
        let answered = answer
            .ok()
            .and_then(|answer| answer.topics.into_iter().flat_map(|topic| topic.partitions).next());
        let Some(answered) = answered else { return self.client.forget(TOPIC) };
        let code = ErrorCode::from_code(answered.error_code);
        let what = format_args!("deletes {TOPIC}-{partition} before {before}: {code:?}");
        self.around.trace.note(self.name, what);
        if code == Some(ErrorCode::None) {
            self.around.recorder.answered();
            self.around.recorder.end(place, |action| {
                if let Action::DeleteRecords { outcome, .. } = action {
                    *outcome = Outcome::Acknowledged(Offset(answered.low_watermark));
                }
            });
        } else {
            self.client.forget(TOPIC);
        }
    }
}
