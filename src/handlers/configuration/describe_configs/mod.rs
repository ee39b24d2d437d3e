//! DescribeConfigs (key 32), versions 1-4: topics, brokers, their loggers, groups and subscriptions
//! to client metrics, with source, synonyms, type and documentation.
//!
//! - `view`: the configured values, and the source of each
//!
//! Deviation: Kafka's keys without effect here are shown only if they were set while brokers run.
//! `min.insync.replicas` is shown as set for all brokers, as by Kafka, although it is not stored so.

mod view;

use std::io;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::{Describe, Turn};
use ottla_metadata::{ConfigMap, ConfigResource, is_sensitive, topic_name};
use ottla_net::budget::Share;
use ottla_net::compressed::compress;
use ottla_protocol::codec::{EncodeError, EncodedElements, Field, Form, Request, Str, Writer};
use ottla_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use ottla_protocol::{Estimate, LARGE_RESPONSE_BYTES};
use ottla_topic_config::Kind;
use ottla_types::ErrorCode;

use ottla_node::logging::loggers::Loggers;
use view::{ConfigSource, ConfigSynonym};
pub use view::{ConfigView, DescribedConfig};

/// The approximate size of a result with all keys; with documentation it is three times that.
const RESULT_BYTES: usize = 2 << 10;
const BROKER_RESULT_BYTES: usize = 16 << 10;

/// So much of a large response is encoded before it is compressed.
const PORTION_BYTES: usize = 512 << 10;

/// The most results that are kept for further topics with the same configuration.
const MAX_KNOWN_TOPICS: usize = 32;

/// The result for all topics for which `own` is set, if the request wants `keys` of them.
struct KnownTopic<'a> {
    own: ConfigMap,
    keys: &'a Option<Vec<Str>>,
    result: DescribeConfigsResult,
}

pub struct DescribeConfigs {
    pub configs: ConfigView,
    pub loggers: Arc<Loggers>,
}

impl Handler for DescribeConfigs {
    type Request = DescribeConfigsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeConfigsRequest>,
    ) -> Outcome<DescribeConfigsResponse> {
        let request = &call.request;
        let results = request.resources.iter().map(|it| self.result(it, request)).collect();
        Outcome::Now(DescribeConfigsResponse { throttle_time_ms: 0, results })
    }
}

impl Describe for DescribeConfigs {
    fn estimate(&self, request: &DescribeConfigsRequest, _: i16, size: &mut Estimate) {
        // All keys are looked up, whichever the request names.
        let factor = if request.include_documentation { 3 } else { 1 };
        size.add(request.resources.iter().map(|resource| match resource.resource_type {
            ConfigResource::BROKER => BROKER_RESULT_BYTES * factor,
            _ => RESULT_BYTES * factor,
        }));
    }

    async fn handle_large(
        self: Arc<Self>,
        call: Call<DescribeConfigsRequest>,
        turn: Arc<Turn>,
    ) -> Outcome<DescribeConfigsResponse> {
        match self.encode_results(&call.request, call.version, &turn.share).await {
            Ok(results) => Outcome::Encoded(DescribeConfigsResponse::default(), results),
            Err(error) => {
                Outcome::Close(format!("a DescribeConfigs response cannot be built: {error}"))
            }
        }
    }
}

impl DescribeConfigs {
    /// Encodes and compresses the results a portion at a time. Each is hundreds of times the size
    /// of its name, and the names of groups need not even exist.
    async fn encode_results(
        &self,
        request: &DescribeConfigsRequest,
        version: i16,
        share: &Arc<Share>,
    ) -> io::Result<EncodedElements> {
        let form = Form { version, flexible: version >= DescribeConfigsRequest::FLEXIBLE };
        let mut encoded = EncodedElements { count: request.resources.len(), ..Default::default() };
        let (mut known, mut total_bytes) = (Vec::new(), 0);
        let mut resources = request.resources.iter().peekable();
        while resources.peek().is_some() {
            let mut writer = Writer::new();
            while writer.len() < PORTION_BYTES
                && let Some(resource) = resources.next()
            {
                self.write_result(resource, request, &mut known, &mut writer, form)
                    .map_err(io::Error::other)?;
            }
            total_bytes += writer.len();
            if i32::try_from(total_bytes).is_err() {
                return Err(io::Error::other(EncodeError::TooLong(total_bytes)));
            }
            encoded.errors.extend(writer.errors());
            let parts = writer.into_parts();
            // A response that turns out to be small needs no room in the budget.
            let is_large = total_bytes > LARGE_RESPONSE_BYTES;
            encoded.parts.extend(if is_large { compress(parts, share)? } else { parts });
            // The large responses of other APIs are built in between.
            tokio::task::yield_now().await;
        }
        Ok(encoded)
    }

    /// Appends one result. Most topics have the same few configurations, and to describe one takes
    /// many times as long as to encode it. So the first are kept in `known`.
    fn write_result<'a>(
        &self,
        resource: &'a DescribeConfigsResource,
        request: &DescribeConfigsRequest,
        known: &mut Vec<KnownTopic<'a>>,
        writer: &mut Writer,
        form: Form,
    ) -> Result<(), EncodeError> {
        let is_topic = resource.resource_type == ConfigResource::TOPIC;
        let Some(own) =
            is_topic.then(|| self.configs.set_for_topic(&resource.resource_name)).flatten()
        else {
            return self.result(resource, request).write(writer, form);
        };
        let keys = &resource.configuration_keys;
        if let Some(same) = known.iter_mut().find(|it| it.own == own && it.keys == keys) {
            same.result.resource_name = resource.resource_name.clone();
            return same.result.write(writer, form);
        }
        let result = result_of(resource, request, Ok(self.configs.topic_with(&own)));
        result.write(writer, form)?;
        if known.len() < MAX_KNOWN_TOPICS {
            known.push(KnownTopic { own, keys, result });
        }
        Ok(())
    }

    fn result(
        &self,
        resource: &DescribeConfigsResource,
        request: &DescribeConfigsRequest,
    ) -> DescribeConfigsResult {
        result_of(resource, request, self.look_up(resource))
    }

    fn look_up(
        &self,
        resource: &DescribeConfigsResource,
    ) -> Result<Vec<DescribedConfig>, (ErrorCode, String)> {
        let name = &*resource.resource_name;
        let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
        match resource.resource_type {
            ConfigResource::TOPIC => {
                topic_name::validate(name)
                    .map_err(|why| (ErrorCode::InvalidTopicException, why))?;
                let unknown = ErrorCode::UnknownTopicOrPartition;
                self.configs
                    .topic(name)
                    .ok_or_else(|| (unknown, format!("Topic '{name}' does not exist.")))
            }
            ConfigResource::BROKER if name.is_empty() => Ok(self.configs.default_broker()),
            ConfigResource::BROKER => self.broker(name),
            ConfigResource::GROUP if name.is_empty() => {
                invalid("Group name must not be empty".to_owned())
            }
            ConfigResource::GROUP => Ok(self.configs.group(name)),
            ConfigResource::CLIENT_METRICS if name.is_empty() => {
                invalid("Client metrics subscription name must not be empty".to_owned())
            }
            ConfigResource::CLIENT_METRICS => Ok(self.configs.client_metrics(name)),
            ConfigResource::BROKER_LOGGER if name.is_empty() => {
                invalid("Broker id must not be empty".to_owned())
            }
            ConfigResource::BROKER_LOGGER => self.loggers_of(name),
            other => invalid(format!("Unsupported resource type: {other}")),
        }
    }

    fn loggers_of(&self, name: &str) -> Result<Vec<DescribedConfig>, (ErrorCode, String)> {
        let own = self.configs.node_id().0;
        match name.parse::<i32>() {
            Ok(node) if node == own => {
                let loggers = self.loggers.all().into_iter();
                Ok(loggers.map(|(name, level)| view::logger(name, level)).collect())
            }
            Ok(_) => {
                let why = format!("Unexpected broker id, expected {own} but received {name}");
                Err((ErrorCode::InvalidRequest, why))
            }
            Err(_) => {
                let why = format!("Broker id must be an integer, but it is: {name}");
                Err((ErrorCode::InvalidRequest, why))
            }
        }
    }

    fn broker(&self, name: &str) -> Result<Vec<DescribedConfig>, (ErrorCode, String)> {
        let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
        let own = self.configs.node_id().0;
        match name.parse::<i32>() {
            Ok(node) if node == own => Ok(self.configs.broker()),
            Ok(_) => invalid(format!(
                "Unexpected broker id, expected {own} or empty string, but received {name}"
            )),
            Err(_) => invalid(format!("Broker id must be an integer, but it is: {name}")),
        }
    }
}

fn result_of(
    resource: &DescribeConfigsResource,
    request: &DescribeConfigsRequest,
    found: Result<Vec<DescribedConfig>, (ErrorCode, String)>,
) -> DescribeConfigsResult {
    let (error, message, found) = match found {
        Ok(found) => (ErrorCode::None, None, found),
        Err((error, message)) => (error, Some(message), Vec::new()),
    };
    let wanted = |config: &DescribedConfig| match &resource.configuration_keys {
        Some(keys) if !keys.is_empty() => keys.iter().any(|key| **key == *config.name),
        _ => true,
    };
    let configs = found.into_iter().filter(wanted);
    DescribeConfigsResult {
        error_code: error.code(),
        error_message: message.map(Into::into),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        configs: configs.map(|config| on_the_wire(config, request)).collect(),
    }
}

fn on_the_wire(
    config: DescribedConfig,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResourceResult {
    let config_source = config.source().number();
    let is_secret = match config.kind {
        Some(kind) => kind == Kind::Secret,
        None => is_sensitive(&config.name),
    };
    let shown = |value: Option<String>| value.filter(|_| !is_secret).map(Into::into);
    // As in Kafka, the level of a logger has a source and no synonyms.
    let is_reported = |synonym: &ConfigSynonym| {
        request.include_synonyms && synonym.source != ConfigSource::BrokerLogger
    };
    let synonyms = config.synonyms.into_iter().filter(is_reported);
    DescribeConfigsResourceResult {
        name: config.name.into(),
        value: shown(config.value),
        read_only: config.read_only,
        config_source,
        is_sensitive: is_secret,
        synonyms: synonyms
            .map(|synonym| DescribeConfigsSynonym {
                name: synonym.name.into(),
                value: shown(synonym.value),
                source: synonym.source.number(),
            })
            .collect(),
        config_type: config.kind.map_or(0, type_number),
        documentation: request.include_documentation.then(|| config.doc.into()),
    }
}

/// Returns Kafka's number for the type of a value.
fn type_number(kind: Kind) -> i8 {
    match kind {
        Kind::Boolean => 1,
        Kind::Text(_) | Kind::Name(_) | Kind::Beginning | Kind::Pauses => 2,
        Kind::Int(..) | Kind::IntOr(..) => 3,
        Kind::Long(..) => 5,
        Kind::Double(..) => 6,
        Kind::List(_) | Kind::Replicas => 7,
        Kind::Secret => 9,
    }
}
