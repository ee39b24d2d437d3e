//! The settings of a consumer instance, by the names that clients give them.

use std::time::Duration;

use serde::Deserialize;

use crate::rest::error::RestError;
use crate::rest::media::Format;
use ottla_client::consumer::group::GroupOptions;
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;

/// The longest name of an instance.
const MAX_NAME_BYTES: usize = 255;
/// The range of `fetch.min.bytes`; -1 stands for no minimum.
const MIN_BYTES: std::ops::RangeInclusive<i64> = -1..=10_000_000;
const DEFAULT_PATIENCE_MS: u64 = 1_000;

/// A consumer instance to create.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct NewInstance {
    /// An older way to give the name.
    id: Option<String>,
    name: Option<String>,
    format: Option<String>,
    #[serde(rename = "auto.offset.reset")]
    reset: Option<String>,
    #[serde(rename = "auto.commit.enable", alias = "enable.auto.commit")]
    auto_commit: Option<Plain>,
    #[serde(rename = "fetch.min.bytes", alias = "responseMinBytes")]
    min_bytes: Option<Plain>,
    #[serde(rename = "consumer.request.timeout.ms", alias = "requestWaitMs")]
    patience_ms: Option<Plain>,
    #[serde(rename = "isolation.level")]
    isolation: Option<String>,
}

/// A value that clients write as text or as what it is.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Plain {
    Text(String),
    Bool(bool),
    Number(i64),
}

impl Plain {
    fn text(&self) -> String {
        match self {
            Plain::Text(text) => text.clone(),
            Plain::Bool(value) => value.to_string(),
            Plain::Number(number) => number.to_string(),
        }
    }

    fn parse<T: std::str::FromStr>(&self, key: &str) -> Result<T, RestError> {
        let text = self.text();
        text.parse().map_err(|_| wrong(format!("{key}: '{text}' is no valid value")))
    }
}

/// The settings of a consumer instance.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub format: Format,
    pub reading: ConsumerOptions,
    pub group: GroupOptions,
    /// The bytes that a request waits for; none to return what there is.
    pub min_bytes: Option<usize>,
    /// The longest time that a request waits, if it does not say.
    pub patience: Duration,
}

fn wrong(reason: impl std::fmt::Display) -> RestError {
    RestError::new(42_204, format!("invalid configuration of a consumer: {reason}"))
}

impl NewInstance {
    /// The name that the client has chosen.
    pub fn name(&self) -> Result<Option<String>, RestError> {
        let name = self.id.as_ref().or(self.name.as_ref()).filter(|name| !name.is_empty());
        match name {
            Some(name) if name.len() > MAX_NAME_BYTES => {
                Err(wrong(format!("a name has at most {MAX_NAME_BYTES} bytes")))
            }
            name => Ok(name.cloned()),
        }
    }

    /// `node` has the limits that all consumers of this node keep.
    pub fn settings(&self, group: &str, node: &ConsumerOptions) -> Result<Settings, RestError> {
        let format = self.format.as_deref().unwrap_or("binary");
        let format =
            Format::named(format).filter(|format| *format != Format::Text).ok_or_else(|| {
                wrong(format!(
                    "format: '{format}' is none of binary, json, avro, jsonschema, protobuf"
                ))
            })?;
        let auto_commit: bool =
            self.auto_commit.as_ref().map_or(Ok(true), |it| it.parse("auto.commit.enable"))?;
        let mut pairs = vec![format!("enable.auto.commit={auto_commit}")];
        pairs.extend(self.reset.iter().map(|reset| format!("auto.offset.reset={reset}")));
        pairs.extend(self.isolation.iter().map(|level| format!("isolation.level={level}")));
        let properties = Properties::from_pairs(&pairs).map_err(wrong)?;
        let key = "fetch.min.bytes";
        let min_bytes: i64 = self.min_bytes.as_ref().map_or(Ok(-1), |it| it.parse(key))?;
        if !MIN_BYTES.contains(&min_bytes) {
            return Err(wrong(format!("{key}: {min_bytes} is not in {MIN_BYTES:?}")));
        }
        let patience_ms = self.patience_ms.as_ref();
        let patience_ms = patience_ms
            .map_or(Ok(DEFAULT_PATIENCE_MS), |it| it.parse("consumer.request.timeout.ms"))?;
        Ok(Settings {
            format,
            reading: ConsumerOptions {
                fetch_max_bytes: node.fetch_max_bytes,
                max_partition_fetch_bytes: node.max_partition_fetch_bytes,
                memory: node.memory.clone(),
                ..ConsumerOptions::from_properties(&properties).map_err(wrong)?
            },
            group: GroupOptions::from_properties(group, &properties).map_err(wrong)?,
            min_bytes: usize::try_from(min_bytes).ok(),
            patience: Duration::from_millis(patience_ms),
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_client::options::Reset;

    fn defaults() -> ConsumerOptions {
        ConsumerOptions::from_properties(&Properties::default()).unwrap()
    }

    #[test]
    fn instance_settings_accept_strings_and_typed_values() {
        for json in [
            r#"{"format": "JSON", "auto.offset.reset": "earliest", "auto.commit.enable": "false",
                "fetch.min.bytes": "7", "consumer.request.timeout.ms": 50}"#,
            r#"{"format": "json", "auto.offset.reset": "earliest", "enable.auto.commit": false,
                "fetch.min.bytes": 7, "consumer.request.timeout.ms": "50"}"#,
        ] {
            let settings = serde_json::from_str::<NewInstance>(json)
                .unwrap()
                .settings("g", &defaults())
                .unwrap();
            assert_eq!((settings.format, settings.reading.reset), (Format::Json, Reset::Earliest));
            assert_eq!(settings.group.auto_commit_interval, None);
            assert_eq!(
                (settings.min_bytes, settings.patience),
                (Some(7), Duration::from_millis(50))
            );
        }
    }

    #[test]
    fn invalid_instance_setting_is_named_in_the_error() {
        for (json, code, says) in [
            (r#"{"format": "xml"}"#, 42_204, "'xml'"),
            (r#"{"format": "string"}"#, 42_204, "'string'"),
            (r#"{"auto.offset.reset": "middle"}"#, 42_204, "auto.offset.reset"),
            (r#"{"auto.commit.enable": "yes"}"#, 42_204, "auto.commit.enable"),
            (r#"{"fetch.min.bytes": -2}"#, 42_204, "fetch.min.bytes"),
            (r#"{"consumer.request.timeout.ms": -1}"#, 42_204, "consumer.request.timeout.ms"),
        ] {
            let new: NewInstance = serde_json::from_str(json).unwrap();
            let error = new.settings("g", &defaults()).unwrap_err();
            assert_eq!(error.code, code, "{json}");
            assert!(error.message.contains(says), "{json}: {}", error.message);
        }
        assert!(serde_json::from_str::<NewInstance>(r#"{"group": "g"}"#).is_err());
    }
}
