//! Clients that create topics under few names, write to them, read them and delete them again.

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::metadata::MetadataRequest;
use ottla_types::{ErrorCode, Offset, Random};

use super::Surroundings;
use super::admin::configs;
use super::consumer::Reader;
use super::produce::{self, Author, Batch};
use super::recorder::OperationIndex;
use crate::checker::history::{Acks, Action, Outcome, Process, TopicAnswer};
use crate::client::Client;

/// The topics that come and go.
const NAMES: [&str; 2] = ["brief-0", "brief-1"];

/// The longest pause between two actions, in milliseconds.
const PAUSE_MS: u64 = 60;

/// The time that creating or deleting a topic may take, in milliseconds.
const TIMEOUT_MS: i32 = 1_500;

struct Founder {
    name: String,
    process: Process,
    around: Surroundings,
    random: Arc<dyn Random>,
    client: Client,
    author: Author,
}

/// Runs such a client until `until`.
pub async fn run(around: Surroundings, number: u32, until: Duration) -> turmoil::Result {
    let name = format!("t{number}");
    let random = around.random(&name);
    let trace = Arc::clone(&around.trace);
    let mut founder = Founder {
        process: around.recorder.process(&name),
        author: Author::new(&around, &name, 100 + number, &random),
        client: around.client(&name),
        random,
        name,
        around,
    };
    for turn in (0..).take_while(|_| trace.now() < until) {
        let topic = NAMES[usize::try_from(founder.random.below(2))?];
        match founder.random.below(16) {
            0 | 1 => founder.create(topic).await,
            2 => founder.delete(topic).await,
            3 => founder.list().await,
            // Release 0.1.0 does not know which commands it has carried out.
            4 | 5 if !founder.around.plan.raises => founder.create_once(turn).await?,
            4..12 => founder.write(topic).await?,
            _ => founder.read(topic).await?,
        }
        let pause = Duration::from_millis(founder.random.below(PAUSE_MS));
        tokio::time::sleep(pause).await;
    }
    Ok(())
}

impl Founder {
    async fn create(&mut self, name: &'static str) {
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 3,
            configs: configs(&self.around),
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let outcome = Outcome::Unknown;
        let action = Action::CreateTopic { name: name.to_owned(), outcome };
        let place = self.around.recorder.begin(self.process, action);
        let address = self.client.any();
        let answer = self.client.ask(&address, &request).await;
        let answered = answer.ok().and_then(|answer| answer.topics.into_iter().next());
        let Some(code) = answered.map(|topic| ErrorCode::from_code(topic.error_code)) else {
            return;
        };
        self.around.trace.note(&self.name, format_args!("creates {name}: {code:?}"));
        self.record_outcome(place, code, ErrorCode::TopicAlreadyExists);
    }

    /// Creates a topic whose name nobody has used, and deletes it.
    async fn create_once(&mut self, turn: u32) -> Result<(), String> {
        let name = format!("once-{}-{turn}", self.name);
        let topic = CreatableTopic {
            name: name.as_str().into(),
            num_partitions: 1,
            replication_factor: 3,
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let response = self.client.ask(&self.client.any(), &request).await;
        if response.is_ok_and(|it| it.topics[0].error_code == ErrorCode::TopicAlreadyExists.code())
        {
            return Err(format!("{name} was asked for once, and is said to exist already"));
        }
        let topics = vec![DeleteTopicState { name: Some(name.into()), ..Default::default() }];
        let request = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
        // The topic may as well stay.
        _ = self.client.ask(&self.client.any(), &request).await;
        Ok(())
    }

    async fn delete(&mut self, name: &'static str) {
        let topic = DeleteTopicState { name: Some(name.into()), ..Default::default() };
        let request = DeleteTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let outcome = Outcome::Unknown;
        let action = Action::DeleteTopic { name: name.to_owned(), outcome };
        let place = self.around.recorder.begin(self.process, action);
        let address = self.client.any();
        let answer = self.client.ask(&address, &request).await;
        let answered = answer.ok().and_then(|answer| answer.responses.into_iter().next());
        let Some(code) = answered.map(|topic| ErrorCode::from_code(topic.error_code)) else {
            return;
        };
        self.around.trace.note(&self.name, format_args!("deletes {name}: {code:?}"));
        self.record_outcome(place, code, ErrorCode::UnknownTopicOrPartition);
    }

    /// Records the outcome of a creation or a deletion; `needless` is the error for nothing to do.
    fn record_outcome(&self, place: OperationIndex, code: Option<ErrorCode>, needless: ErrorCode) {
        self.around.recorder.answered();
        self.around.recorder.end(place, |action| {
            if let Action::CreateTopic { outcome, .. } | Action::DeleteTopic { outcome, .. } =
                action
            {
                *outcome = changed(code, needless);
            }
        });
    }

    /// Lists the topics that some broker knows.
    async fn list(&mut self) {
        let action = Action::ListTopics { current: false, outcome: Outcome::Unknown };
        let place = self.around.recorder.begin(self.process, action);
        let request = MetadataRequest { topics: None, ..Default::default() };
        let address = self.client.any();
        let Ok(answer) = self.client.ask(&address, &request).await else { return };
        let names = answer.topics.into_iter().filter_map(|topic| topic.name);
        let ours = names.filter(|name| NAMES.contains(&name.as_str()));
        let ours = ours.map(|name| name.to_string()).collect();
        self.around.recorder.answered();
        self.around.recorder.end(place, |action| {
            if let Action::ListTopics { outcome, .. } = action {
                *outcome = Outcome::Acknowledged(ours);
            }
        });
    }

    async fn write(&mut self, name: &'static str) -> turmoil::Result {
        let Some((topic_id, address)) = self.client.leader(name, 0).await else { return Ok(()) };
        let (values, places) = self.author.write(&self.around, topic_id, 0, Acks::All, None);
        let count = i64::try_from(values.len())?;
        let batch = Batch { partition: 0, values, sequence: None };
        let request =
            produce::request(&self.around, topic_id, Acks::All, std::slice::from_ref(&batch))?;
        let outcome = match self.client.ask(&address, &request).await {
            Ok(answer) => match produce::answer(&answer, 0) {
                Ok(base_offset) => {
                    let last = base_offset.plus(count - 1);
                    self.around.responses.acknowledged(&address, topic_id, 0, last.0);
                    self.around.recorder.answered();
                    Outcome::Acknowledged(base_offset)
                }
                Err(error) if produce::is_refusal(error) => Outcome::Failed,
                Err(_) => Outcome::Unknown,
            },
            Err(_) => Outcome::Unknown,
        };
        if outcome.acknowledged().is_none() {
            self.client.forget(name);
        }
        for (place, nth) in places.into_iter().zip(0..) {
            self.around.recorder.sent(place, outcome.clone().map(|base| Some(base.plus(nth))));
        }
        Ok(())
    }

    /// Reads the first records of the topic.
    async fn read(&mut self, name: &'static str) -> turmoil::Result {
        let Some((topic_id, address)) = self.client.leader(name, 0).await else { return Ok(()) };
        let process = self.around.recorder.process(&format!("{}-{name}", self.name));
        let mut reader = Reader::new(self.around.clone(), process, name, 0, Offset::ZERO);
        reader.assign(topic_id);
        reader.poll(&mut self.client, topic_id, &address).await
    }
}

/// Returns the outcome of a creation or a deletion.
fn changed(code: Option<ErrorCode>, needless: ErrorCode) -> Outcome<TopicAnswer> {
    match code {
        Some(ErrorCode::None) => Outcome::Acknowledged(TopicAnswer::Done),
        Some(code) if code == needless => Outcome::Acknowledged(TopicAnswer::NothingToDo),
        // There are too few brokers for the replicas.
        Some(ErrorCode::InvalidReplicationFactor) => Outcome::Failed,
        // A controller that is deposed cannot say what becomes of it.
        _ => Outcome::Unknown,
    }
}
