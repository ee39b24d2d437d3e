//! The task of a consumer instance. Joining a group and fetching go on between the requests.
//!
//! After a response with records it rests until the client asks for more. If the group rebalanced
//! meanwhile, the client could not commit what it has just got.
//!
//! While no request waits, it drops what it has read ahead as soon as others need the memory.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use regex::bytes::RegexBuilder;
use tokio::sync::{mpsc, oneshot};

use crate::memory::pools::Memory;
use crate::rest::consumers::response::{ReadRequest, Response, Unconfirmed};
use crate::rest::consumers::settings::Settings;
use crate::rest::consumers::source::Source;
use crate::rest::embedded::Decoder;
use crate::rest::error::RestError;
use crate::rest::schemas::SchemaReader;
use crate::rights::{UserRights, on_topic};
use crate::visible::Visible;
use ottla_client::consumer::group::assigned::AssignedConsumer;
use ottla_client::consumer::group::{GroupConsumer, Subscription};
use ottla_client::groups::offsets::Offsets;
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::topic_name::is_internal;
use ottla_node::schemas::Schemas;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::{Monotonic, TopicName, TopicPartition, watch};

/// The time without a request after which an instance ends (`consumer.instance.timeout.ms`).
const UNUSED: Duration = Duration::from_secs(300);
/// The longest time for a commit.
const COMMITTING: Duration = Duration::from_secs(20);
/// The most memory for a subscription. It stays as long as its instance.
const MAX_SUBSCRIPTION_BYTES: usize = 256 << 10;
const MAX_PATTERN_BYTES: usize = 16 << 10;
/// A response that is not written after this time is taken for a slow client's.
const WRITING: Duration = Duration::from_secs(1);

/// A request to an instance.
pub(super) enum Command {
    Read(ReadRequest),
    Do(Job),
    /// End, and tell when that is done.
    Close(oneshot::Sender<()>),
}

/// Something to do with an instance that ends soon.
pub(super) type Job = Box<dyn for<'a> FnOnce(&'a mut Instance) -> BoxFuture<'a, ()> + Send>;

pub(super) struct Instance {
    cluster: Arc<Cluster>,
    memory: Arc<Memory>,
    settings: Settings,
    decoder: Decoder,
    source: Source,
    subscribed: Option<Subscribed>,
    is_resting: bool,
    /// False if it has dropped what it had read ahead, and has not fetched since.
    has_read_ahead: bool,
    unconfirmed: Option<Unconfirmed>,
    /// The reason why fetching has ended, until a client is told.
    failure: Option<RestError>,
    last_used: Monotonic,
}

/// What a client has subscribed to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subscribed {
    Topics(BTreeSet<String>),
    /// A regular expression for the whole name. Internal topics never match, nor do those that the user
    /// may not read.
    Pattern(String),
}

impl Subscribed {
    fn subscription(&self, rights: UserRights) -> Result<Subscription, RestError> {
        match self {
            Subscribed::Topics(topics) => {
                let size_bytes: usize = topics.iter().map(|it| size_of_val(it) + it.len()).sum();
                if size_bytes > MAX_SUBSCRIPTION_BYTES {
                    return Err(RestError::invalid(
                        "these are too many topics: use a topic_pattern",
                    ));
                }
                topics
                    .iter()
                    .try_for_each(|topic| rights.check(&on_topic(Operation::Read, topic)))?;
                Ok(Subscription::Topics(topics.iter().map(|it| TopicName::new(it)).collect()))
            }
            Subscribed::Pattern(pattern) if pattern.len() > MAX_PATTERN_BYTES => {
                Err(RestError::invalid(format!(
                    "topic_pattern has more than {MAX_PATTERN_BYTES} bytes"
                )))
            }
            Subscribed::Pattern(pattern) => {
                let mut builder = RegexBuilder::new(&format!("^(?:{pattern})$"));
                builder.size_limit(MAX_SUBSCRIPTION_BYTES).dfa_size_limit(MAX_SUBSCRIPTION_BYTES);
                // Topic names are ASCII, and with Unicode a single `\w` takes 50 KB.
                let pattern = builder
                    .unicode(false)
                    .build()
                    .or_else(|_| builder.unicode(true).build())
                    .map_err(|error| RestError::invalid(format!("topic_pattern: {error}")))?;
                Ok(Subscription::Matching(Arc::new(move |topic: &TopicName| {
                    pattern.is_match(topic.as_str().as_bytes())
                        && !is_internal(topic.as_str())
                        && Visible::of(&rights).allows(
                            Operation::Read,
                            ResourceType::Topic,
                            topic.as_str(),
                        )
                })))
            }
        }
    }
}

enum Event {
    Command(Option<Command>),
    Filled(Result<(), ClientFailure>),
    /// The response is due, or interrupted.
    Due,
    /// Others wait for memory.
    Pressure,
    Unused,
    Stopping,
}

impl Instance {
    pub fn new(
        cluster: Arc<Cluster>,
        schemas: Arc<Schemas>,
        memory: Arc<Memory>,
        settings: Settings,
    ) -> Instance {
        Instance {
            last_used: cluster.clock().monotonic(),
            cluster,
            memory,
            decoder: Decoder { format: settings.format, schemas: SchemaReader::new(schemas) },
            settings,
            source: Source::Nothing,
            subscribed: None,
            is_resting: false,
            has_read_ahead: false,
            unconfirmed: None,
            failure: None,
        }
    }

    fn now(&self) -> Monotonic {
        self.cluster.clock().monotonic()
    }

    /// Runs until it is closed, nobody uses it any more, or the node stops.
    pub async fn run(
        mut self,
        mut commands: mpsc::Receiver<Command>,
        mut stopping: watch::Receiver<bool>,
    ) {
        let mut response: Option<Response> = None;
        let closed = loop {
            match self.event(&mut response, &mut commands, &mut stopping).await {
                Event::Command(Some(command)) => {
                    self.last_used = self.now();
                    if !matches!(command, Command::Read(_))
                        && let Some(unsent) = response.as_mut().filter(|it| !it.is_empty())
                    {
                        // The command may commit or move the positions, and the client has not seen these records.
                        self.rewind(&unsent.clear()).await;
                    }
                    if !matches!(command, Command::Do(_)) {
                        // The older request has waited long enough.
                        self.send(response.take());
                    }
                    self.confirm().await;
                    match command {
                        Command::Read(request) => response = self.begin(request),
                        Command::Do(job) => job(&mut self).await,
                        Command::Close(closed) => {
                            self.source.settle();
                            break Some(closed);
                        }
                    }
                }
                // Records may be ready for long, and other tasks need the thread too.
                Event::Filled(Ok(())) => tokio::task::yield_now().await,
                Event::Filled(Err(failure)) => self.fail(failure, &mut response).await,
                Event::Due => self.send(response.take()),
                Event::Pressure => self.release_memory(),
                Event::Command(None) | Event::Unused | Event::Stopping => break None,
            }
            response = self.collect(response).await;
        };
        commands.close();
        self.send(response);
        self.source.close().await;
        // The client may not have waited for it.
        let _ = closed.map(|closed| closed.send(()));
    }

    async fn event(
        &mut self,
        response: &mut Option<Response>,
        commands: &mut mpsc::Receiver<Command>,
        stopping: &mut watch::Receiver<bool>,
    ) -> Event {
        let Instance {
            source,
            settings,
            cluster,
            memory,
            last_used,
            is_resting,
            has_read_ahead,
            ..
        } = self;
        let may_fill = response.is_some() || !(*is_resting || source.peek().is_some());
        *has_read_ahead |= may_fill;
        let filling = async {
            match may_fill {
                true => source.fill().await,
                false => std::future::pending().await,
            }
        };
        tokio::pin!(filling);
        loop {
            let now = cluster.clock().monotonic();
            let due = response.as_ref().map_or(last_used.plus(UNUSED), Response::due);
            let is_reading = response.is_some();
            let interrupted = async {
                match response.as_mut() {
                    Some(response) => response.interrupted().await,
                    None => std::future::pending().await,
                }
            };
            let pressure = memory.pressure.high();
            let stopped = async {
                // An error means that the node is gone, which also counts as a stop.
                let _ = stopping.wait_for(|stopping| *stopping).await;
            };
            tokio::select! {
                           biased;
                           command = commands.recv() => match command {
                               // Dropping `filling` would begin a join of the group anew.
                               Some(Command::Read(request)) if may_fill && !is_reading => {
                                   *last_used = now;
                                   *response = Some(Response::begin(request, now, settings, memory));
                               }
                               command => return Event::Command(command),
                           },
                           () = stopped => return Event::Stopping,
                           outcome = &mut filling => return Event::Filled(outcome),
                           () = pressure, if !may_fill && *has_read_ahead => return Event::Pressure,
            () = interrupted => {
                               if response.take_if(|it| it.is_empty()).is_none() {
                                   return Event::Due;
                               }
                           }
                           () = tokio::time::sleep(due.since(now)) => match response.take_if(|it| it.is_empty()) {
                               Some(response) => {
                                   *last_used = cluster.clock().monotonic();
                                   response.send();
                               }
                               None if is_reading => return Event::Due,
                               None => return Event::Unused,
                           },
                       }
        }
    }

    /// Begins a response. The client has handled the records of the one before.
    fn begin(&mut self, request: ReadRequest) -> Option<Response> {
        let response = Response::begin(request, self.now(), &self.settings, &self.memory);
        if let Some(failure) = self.failure.take() {
            response.fail(failure);
            return None;
        }
        self.source.settle();
        self.is_resting = false;
        Some(response)
    }

    /// Puts the records that are ready into the response, and sends it if it is full.
    async fn collect(&mut self, response: Option<Response>) -> Option<Response> {
        let mut response = response?;
        let now = self.now();
        match response.take(&mut self.source, &mut self.decoder, now).await {
            Ok(false) => return Some(response),
            Ok(true) => self.send(Some(response)),
            Err(error) => {
                self.is_resting = true;
                response.fail(error);
            }
        }
        None
    }

    fn send(&mut self, response: Option<Response>) {
        let Some(response) = response else { return };
        self.last_used = self.now();
        self.is_resting = !response.is_empty();
        self.unconfirmed = response.send();
    }

    /// Waits for the outcome of the last response. If it was not written, its records are next again.
    async fn confirm(&mut self) {
        let Some(Unconfirmed { firsts, mut written }) = self.unconfirmed.take() else { return };
        let outcome = match tokio::time::timeout(WRITING, &mut written).await {
            Ok(outcome) => outcome,
            Err(_) => {
                self.release_memory();
                // The pressure ends the connection if its client has given up on it.
                self.memory.pressure.during(written).await
            }
        };
        if outcome.is_err() {
            self.rewind(&firsts).await;
        }
    }

    /// Fetches anew, from `firsts` on in those partitions. The next request for records is told of a failure.
    async fn rewind(&mut self, firsts: &Offsets) {
        if let Err(failure) = self.source.seek(firsts).await {
            self.failure = Some(failure.into());
        }
    }

    fn release_memory(&mut self) {
        self.source.release_memory();
        (self.has_read_ahead, self.is_resting) = (false, true);
    }

    /// Tells the client why fetching has ended. The next request but one tries it again.
    async fn fail(&mut self, failure: ClientFailure, response: &mut Option<Response>) {
        let error = RestError::from(failure);
        match response.take() {
            Some(empty) if empty.is_empty() => empty.fail(error),
            response => {
                self.send(response);
                self.failure = Some(error);
            }
        }
        self.is_resting = true;
        self.rewind(&Offsets::new()).await;
    }

    /// Joins the group to read topics.
    pub async fn subscribe(
        &mut self,
        request: Subscribed,
        rights: UserRights,
    ) -> Result<(), RestError> {
        let subscription = request.subscription(rights)?;
        if matches!(self.source, Source::Assigned(_)) {
            return Err(exclusive());
        }
        if self.subscribed.as_ref() == Some(&request) {
            return Ok(());
        }
        self.stop_reading().await;
        let Settings { reading, group, .. } = self.settings.clone();
        let consumer = GroupConsumer::new(Arc::clone(&self.cluster), reading, group, subscription);
        self.source = Source::Member(Box::new(consumer));
        self.subscribed = Some(request);
        Ok(())
    }

    /// The topics that it has subscribed to.
    pub fn subscription(&self) -> Vec<String> {
        match (&self.subscribed, &self.source) {
            (Some(Subscribed::Topics(topics)), _) => topics.iter().cloned().collect(),
            (Some(Subscribed::Pattern(_)), Source::Member(consumer)) => {
                consumer.topics().iter().map(|topic| topic.as_str().to_owned()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Reads these partitions, without joining the group. Those that it reads already keep their positions.
    pub async fn assign(&mut self, partitions: BTreeSet<TopicPartition>) -> Result<(), RestError> {
        if matches!(self.source, Source::Member(_)) {
            return Err(exclusive());
        }
        let mut source = Source::Nothing;
        if !partitions.is_empty() {
            // As in Kafka. Without a committed offset they would skip to their ends.
            let mut kept = self.positions();
            kept.retain(|partition, _| partitions.contains(partition));
            let Settings { reading, group, .. } = self.settings.clone();
            let cluster = Arc::clone(&self.cluster);
            let mut consumer =
                AssignedConsumer::start(cluster, reading, &group, partitions).await?;
            consumer.seek(&kept).await?;
            source = Source::Assigned(Box::new(consumer));
        }
        self.stop_reading().await;
        self.source = source;
        Ok(())
    }

    /// Commits, and leaves the group.
    pub async fn stop_reading(&mut self) {
        self.subscribed = None;
        self.is_resting = false;
        self.failure = None;
        self.source.settle();
        std::mem::replace(&mut self.source, Source::Nothing).close().await;
    }

    /// The next record to return from each partition that it reads.
    pub fn positions(&self) -> Offsets {
        self.source.positions()
    }

    /// Goes on at other positions.
    pub async fn seek(&mut self, to: Offsets) -> Result<(), RestError> {
        let positions = self.positions();
        if let Some(other) = to.keys().find(|partition| !positions.contains_key(partition)) {
            let message = format!("{other} is not assigned to this consumer instance now");
            return Err(RestError::new(40_903, message));
        }
        self.is_resting = false;
        self.failure = None;
        Ok(self.source.seek(&to).await?)
    }

    /// Commits offsets, or if there are none all that it has returned.
    pub async fn commit(
        &mut self,
        offsets: Option<Offsets>,
        rights: UserRights,
    ) -> Result<(), RestError> {
        let offsets = offsets.unwrap_or_else(|| self.positions());
        offsets.keys().try_for_each(|it| rights.check(&on_topic(Operation::Read, &it.topic)))?;
        if offsets.is_empty() {
            return Ok(());
        }
        let committing = async {
            match &mut self.source {
                Source::Member(consumer) => consumer.commit_offsets(&offsets).await,
                Source::Assigned(consumer) => consumer.commit_offsets(&offsets).await,
                Source::Nothing => {
                    self.cluster.commit_offsets(&self.settings.group.group_id, &offsets).await
                }
            }
        };
        match tokio::time::timeout(COMMITTING, committing).await {
            Ok(outcome) => Ok(outcome?),
            Err(_) => Err(RestError::new(50_003, "the group's coordinator does not answer")),
        }
    }
}

fn exclusive() -> RestError {
    let message =
        "a consumer instance has either a subscription or an assignment: end the one first";
    RestError::new(40_903, message)
}
