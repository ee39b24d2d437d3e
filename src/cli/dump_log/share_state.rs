//! The records of `__share_group_state` as Kafka's tools print them.

use bytes::Bytes;
use serde_json::{Value, json};

use crate::coordinator::share::decode_record;
use crate::coordinator::share::record::{ShareStateRecord, ShareUpdate};
use crate::record::Record;
use crate::types::Offset;

/// Formats a record as the console consumer's formatter does; `None` if it is of another kind.
pub(in crate::cli) fn message(
    key: Option<Bytes>,
    value: Option<Bytes>,
) -> Result<Option<Value>, String> {
    let Some(key) = key else { return Ok(None) };
    let decoded = decode_record(key, value).map_err(|error| error.to_string())?;
    Ok(decoded.map(|decoded| {
        let (kind, key, data) = fields(&decoded);
        let value = data.map(|data| json!({ "version": 0, "data": data }));
        json!({ "key": { "type": kind, "data": key }, "value": value })
    }))
}

/// Formats the key and, if there is one, the value.
pub(super) fn text(record: &Record) -> (String, Option<String>) {
    let at = record.offset;
    let Some(key) = record.key.clone() else {
        return (format!("Error at offset {at}, skipping. It has no key"), None);
    };
    match decode_record(key, record.value.clone()) {
        Ok(Some(decoded)) => {
            let (kind, key, data) = fields(&decoded);
            let key = json!({ "type": kind.to_string(), "data": key });
            let value = data.map(|data| json!({ "version": "0", "data": data }).to_string());
            (key.to_string(), Some(value.unwrap_or_else(|| "<DELETE>".to_owned())))
        }
        Ok(None) => (format!("Unknown record type at offset {at}, skipping."), None),
        Err(error) => (format!("Error at offset {at}, skipping. {error}"), None),
    }
}

/// Returns the record's type, the fields of its key, and those of its value.
fn fields(record: &ShareStateRecord) -> (i16, Value, Option<Value>) {
    let (kind, key, data) = match record {
        ShareStateRecord::Snapshot(key, snapshot) => {
            let mut data = update_fields(&snapshot.content);
            data["stateEpoch"] = json!(snapshot.state_epoch.0);
            data["createTimestamp"] = json!(snapshot.created_at.0);
            data["writeTimestamp"] = json!(snapshot.written_at.0);
            (0, key, Some(data))
        }
        ShareStateRecord::Update(key, update) => (1, key, Some(update_fields(update))),
        ShareStateRecord::Tombstone(key) => (0, key, None),
    };
    let key = json!({
        "groupId": &*key.group, "topicId": key.topic_id.to_string(), "partition": key.partition.0
    });
    (kind, key, data)
}

fn update_fields(update: &ShareUpdate) -> Value {
    let batches = update.batches.iter().map(|batch| {
        json!({
            "firstOffset": batch.first_offset.0,
            "lastOffset": batch.last_offset.0,
            "deliveryState": batch.state.code(),
            "deliveryCount": batch.delivery_count
        })
    });
    let mut data = json!({
        "snapshotEpoch": update.snapshot_epoch,
        "leaderEpoch": update.leader_epoch.0,
        "startOffset": update.start_offset.unwrap_or(Offset::UNKNOWN).0,
        "stateBatches": batches.collect::<Vec<_>>()
    });
    // A tagged field is left out at its default.
    if update.delivery_complete_count != -1 {
        data["deliveryCompleteCount"] = json!(update.delivery_complete_count);
    }
    data
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::coordinator::share::tests::encoding::written_by_kafka;

    /// The lines are from Kafka 4.4's own formatter, for these bytes.
    #[test]
    fn share_group_state_json_matches_kafka() {
        let lines = [
            r#"{"key":{"type":0,"data":KEY},"value":{"version":0,"data":{"snapshotEpoch":4,"stateEpoch":3,"leaderEpoch":7,"startOffset":9,"deliveryCompleteCount":5,"createTimestamp":1700000000000,"writeTimestamp":1700000300000,"stateBatches":BATCHES}}}"#,
            r#"{"key":{"type":1,"data":KEY},"value":{"version":0,"data":{"snapshotEpoch":4,"leaderEpoch":7,"startOffset":9,"deliveryCompleteCount":5,"stateBatches":BATCHES}}}"#,
            r#"{"key":{"type":0,"data":KEY},"value":{"version":0,"data":{"snapshotEpoch":0,"stateEpoch":1,"leaderEpoch":0,"startOffset":-1,"createTimestamp":1700000000000,"writeTimestamp":1700000000000,"stateBatches":[]}}}"#,
            r#"{"key":{"type":0,"data":KEY},"value":null}"#,
        ];
        let key_json = r#"{"groupId":"a:b","topicId":"AAAAAAAAAAAAAAAAAAAATQ","partition":2}"#;
        let batches = r#"[{"firstOffset":10,"lastOffset":14,"deliveryState":2,"deliveryCount":1},{"firstOffset":16,"lastOffset":16,"deliveryState":3,"deliveryCount":5}]"#;
        for ((key, value), line) in written_by_kafka().into_iter().zip(lines) {
            let line = line.replace("KEY", key_json).replace("BATCHES", batches);
            let expected: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(message(Some(key), value), Ok(Some(expected)));
        }
    }
}
