//! The records of `__share_group_state` as Kafka's tools print them. Sleepers are Ottla's own.

use bytes::Bytes;
use serde_json::{Value, json};

use ottla_coordinator::share::record::{ShareStateRecord, ShareUpdate, StoredPage};
use ottla_coordinator::share::{PAGE_RECORD_KIND, decode_record, sleeper_codec};
use ottla_record::Record;
use ottla_types::Offset;
use ottla_types::sleepers::Sleeper;

/// Formats a record as the console consumer's formatter does; `None` if it is of another kind.
pub(crate) fn message(key: Option<Bytes>, value: Option<Bytes>) -> Result<Option<Value>, String> {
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
        ShareStateRecord::Page(key, page) => (PAGE_RECORD_KIND, key, Some(page_fields(page))),
        ShareStateRecord::PageTombstone(key, _) => (PAGE_RECORD_KIND, key, None),
    };
    let mut key = json!({
        "groupId": &*key.group, "topicId": key.topic_id.to_string(), "partition": key.partition.0
    });
    if let ShareStateRecord::Page(_, page) = record {
        key["pageId"] = json!(page.header.id.0);
    } else if let ShareStateRecord::PageTombstone(_, id) = record {
        key["pageId"] = json!(id.0);
    }
    (kind, key, data)
}

fn page_fields(page: &StoredPage) -> Value {
    let mut data = json!({ "stateEpoch": page.state_epoch.0, "level": page.header.level });
    match sleeper_codec::decode_page(&page.bytes) {
        Ok(page) => data["sleepers"] = page.sleepers.iter().map(sleeper_fields).collect(),
        Err(error) => data["error"] = json!(error.to_string()),
    }
    data
}

/// What most sleepers do not have is left out.
fn sleeper_fields(sleeper: &Sleeper) -> Value {
    let mut data = json!({
        "offset": sleeper.offset.0, "due": sleeper.due.0, "deliveryCount": sleeper.delivery_count
    });
    if let Some(key) = sleeper.key {
        data["keyHash"] = json!(format!("{:016x}", key.0));
    }
    if let Some(turn) = sleeper.turn {
        data["turn"] = json!(turn.0);
    }
    if sleeper.is_dead {
        data["isDead"] = json!(true);
    }
    data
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
    if let Some(change) = &update.sleepers {
        let losses = change.losses;
        data["sleepers"] = json!({
            "writer": change.sequence.writer,
            "number": change.sequence.number,
            "removed": change.removed.iter().map(|offset| offset.0).collect::<Vec<_>>(),
            "put": change.put.iter().map(sleeper_fields).collect::<Vec<_>>(),
            "losses": { "count": losses.count, "offset": losses.offset.0, "at": losses.at.0 }
        });
    }
    data
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use ottla_coordinator::testing::{with_sleepers, written_by_kafka};

    #[test]
    fn sleepers_and_their_pages_are_printed() {
        let [update, page, tombstone] =
            with_sleepers().map(|(key, value)| message(Some(key), value).unwrap().unwrap());
        let held = json!({
            "offset": 7, "due": 0, "deliveryCount": 0, "keyHash": "0102030405060708", "turn": 3
        });
        let dead = json!({ "offset": 8, "due": 1000, "deliveryCount": 2, "isDead": true });
        let losses = json!({ "count": 1, "offset": 2, "at": 3 });
        assert_eq!(
            update["value"]["data"]["sleepers"],
            json!({ "writer": 5, "number": 6, "removed": [3, 4], "put": [held, dead], "losses": losses })
        );
        assert_eq!(
            (&page["key"]["type"], &page["key"]["data"]["pageId"]),
            (&json!(10000), &json!(9))
        );
        let last = json!({ "offset": 5, "due": 1010, "deliveryCount": 0 });
        assert_eq!(page["value"]["data"]["sleepers"][1], last);
        assert_eq!(tombstone, json!({ "key": page["key"], "value": null }));
    }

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
