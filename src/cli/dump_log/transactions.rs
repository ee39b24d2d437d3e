//! The records of `__transaction_state` as Kafka's tools print them.

use bytes::Bytes;
use serde_json::{Map, Value, json};

use ottla_coordinator::transaction::{Transaction, decode_record};
use ottla_record::Record;
use ottla_types::ProducerId;
use ottla_types::ids::by_topic;

/// Formats a record as the console consumer's formatter does; `None` if it is of another kind.
pub(crate) fn message(key: Option<Bytes>, value: Option<Bytes>) -> Result<Option<Value>, String> {
    let Some(key) = key else { return Ok(None) };
    let version = value.as_ref().map(version);
    let decoded = decode_record(key, value).map_err(|error| error.to_string())?;
    Ok(decoded.map(|decoded| {
        let data = decoded.value.as_ref().map(fields);
        let value = version.map(|version| json!({ "version": version, "data": data }));
        json!({ "key": { "type": 0, "data": { "transactionalId": &*decoded.id } }, "value": value })
    }))
}

/// Formats the key and, if there is one, the value.
pub(super) fn text(record: &Record) -> (String, Option<String>) {
    let at = record.offset;
    let Some(key) = record.key.clone() else {
        return (format!("Error at offset {at}, skipping. It has no key"), None);
    };
    let version = record.value.as_ref().map(version);
    match decode_record(key, record.value.clone()) {
        Ok(Some(decoded)) => {
            let key = json!({ "type": "0", "data": { "transactionalId": &*decoded.id } });
            let value = match (version, &decoded.value) {
                (Some(version), Some(value)) => {
                    json!({ "version": version.to_string(), "data": fields(value) }).to_string()
                }
                _ => "<DELETE>".to_owned(),
            };
            (key.to_string(), Some(value))
        }
        Ok(None) => (format!("Unknown record type at offset {at}, skipping."), None),
        Err(error) => (format!("Error at offset {at}, skipping. {error}"), None),
    }
}

fn version(value: &Bytes) -> i16 {
    value.first_chunk().map_or(-1, |head| i16::from_be_bytes(*head))
}

/// The fields in Kafka's order. Those that only newer records have are left out at their defaults.
fn fields(transaction: &Transaction) -> Value {
    let topics = by_topic(&transaction.partitions).into_iter();
    let topics: Vec<Value> = topics
        .map(|(topic, partitions)| json!({ "topic": topic, "partitionIds": partitions }))
        .collect();
    let has_list = transaction.state != ottla_coordinator::transaction::State::Empty;
    let mut fields = Map::new();
    let mut set = |name: &str, value: Value| _ = fields.insert(name.to_owned(), value);
    set("producerId", json!(transaction.producer.id.0));
    if transaction.previous_id != ProducerId::NONE {
        set("previousProducerId", json!(transaction.previous_id.0));
    }
    if transaction.next_id != ProducerId::NONE {
        set("nextProducerId", json!(transaction.next_id.0));
    }
    set("producerEpoch", json!(transaction.producer.epoch.0));
    set("transactionTimeoutMs", json!(transaction.timeout_ms));
    set("transactionStatus", json!(transaction.state.name()));
    set("transactionPartitions", if has_list { json!(topics) } else { Value::Null });
    set("transactionLastUpdateTimestampMs", json!(transaction.updated_at.0));
    set("transactionStartTimestampMs", json!(transaction.started_at.0));
    if transaction.raises_epoch {
        set("clientTransactionVersion", json!(2));
    }
    Value::Object(fields)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// The line is from Kafka 4.4's own tool, for these bytes.
    #[test]
    fn transaction_log_json_matches_kafka() {
        let key = Bytes::from_static(b"\0\0\0\x07billing");
        let mut value = vec![0; 10];
        value.extend([0, 0, 0, 0, 0xea, 0x60, 0, 0xff, 0xff, 0xff, 0xff]);
        value.extend(1_797_917_110_794_i64.to_be_bytes());
        value.extend((-1_i64).to_be_bytes());
        let says = message(Some(key), Some(value.into())).unwrap().unwrap();
        let expected = r#"{"key":{"type":0,"data":{"transactionalId":"billing"}},"value":{"version":0,"data":{"producerId":0,"producerEpoch":0,"transactionTimeoutMs":60000,"transactionStatus":"Empty","transactionPartitions":null,"transactionLastUpdateTimestampMs":1797917110794,"transactionStartTimestampMs":-1}}}"#;
        assert_eq!(says, serde_json::from_str::<Value>(expected).unwrap());
    }
}
