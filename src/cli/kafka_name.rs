//! Support for calling tools by Kafka's names, `ottla kafka-topics`, as `scripts/kafka` does.
//! Scripts that do so look for Kafka's messages on the stream where Kafka writes them, and abort if
//! a tool fails where Kafka's succeeds. Called by its own name, `ottla topics`, a tool writes
//! errors to stderr only.

use std::ffi::OsStr;

use ottla_client::ClientFailure;
use ottla_types::ErrorCode;

/// The release of Kafka whose tools are imitated.
const KAFKA: &str = "4.4.0";

/// True if this process was called by the name of one of Kafka's tools.
pub(super) fn is_used() -> bool {
    std::env::args_os().nth(1).is_some_and(|name| is_kafkas(&name))
}

/// True if a command has the name of one of Kafka's tools.
fn is_kafkas(name: &OsStr) -> bool {
    name.to_string_lossy().starts_with("kafka-")
}

/// The output of `--version` when called by Kafka's name: scripts compare its first word.
pub(super) fn version() -> String {
    format!("{KAFKA} (Ottla {})", env!("CARGO_PKG_VERSION"))
}

/// Formats a failure as Java does.
pub(super) fn as_java_has_it(failure: &ClientFailure) -> String {
    let words = words_of(failure);
    match code_of(failure) {
        Some(code) => format!("org.apache.kafka.common.errors.{}: {words}", code.exception()),
        None => words,
    }
}

/// The name of Kafka's exception for an error, if Kafka's brokers have a code for it.
pub(super) fn exception(error: &anyhow::Error) -> Option<String> {
    let mut failures = error.chain().filter_map(|cause| cause.downcast_ref::<ClientFailure>());
    failures.find_map(|failure| Some(code_of(failure)?.exception()))
}

/// The error code that Kafka's brokers would send.
fn code_of(failure: &ClientFailure) -> Option<ErrorCode> {
    match failure {
        ClientFailure::NoSuchTopic(_) => Some(ErrorCode::UnknownTopicOrPartition),
        other => other.code(),
    }
}

/// The broker's message, or the whole error if it does not come from a broker.
pub(super) fn words(error: &anyhow::Error) -> String {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<ClientFailure>());
    let refused = causes.find(|failure| code_of(failure).is_some());
    refused.map_or_else(|| format!("{error:#}"), words_of)
}

/// The same for a `ClientFailure`.
pub(super) fn words_of(failure: &ClientFailure) -> String {
    match (failure, code_of(failure)) {
        (ClientFailure::Refused { message: Some(message), .. }, _) => message.clone(),
        (_, Some(code)) => code.message().to_owned(),
        (other, None) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kafka_script_names_are_recognised() {
        for (name, is_one) in [("kafka-topics", true), ("topics", false), ("--version", false)] {
            assert_eq!(is_kafkas(OsStr::new(name)), is_one, "{name}");
        }
        assert!(version().starts_with("4.4.0 "));
    }

    #[test]
    fn broker_error_is_printed_as_kafkas_java_exception() {
        let message = Some("Topic 'orders' already exists.".to_owned());
        let refused = ClientFailure::Refused { code: ErrorCode::TopicAlreadyExists, message };
        assert_eq!(
            as_java_has_it(&refused),
            "org.apache.kafka.common.errors.TopicExistsException: Topic 'orders' already exists."
        );
        let refused = anyhow::Error::from(refused).context("cannot create it");
        assert_eq!(words(&refused), "Topic 'orders' already exists.");
        assert_eq!(exception(&refused).as_deref(), Some("TopicExistsException"));
        let missing = ClientFailure::NoSuchTopic("orders".into());
        assert_eq!(
            as_java_has_it(&missing),
            "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: This server does not \
             host this topic-partition."
        );
        let own = anyhow::anyhow!("--topic is missing");
        assert_eq!((words(&own).as_str(), exception(&own)), ("--topic is missing", None));
    }
}
