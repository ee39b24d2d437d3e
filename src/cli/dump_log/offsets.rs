//! The records of `__consumer_offsets` as Kafka's tools print them: JSON with the record type or
//! version, and the fields.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::streams;
use ottla_coordinator::group::decode_record;
use ottla_coordinator::group::record::{GroupRecord, ShareRecord};
use ottla_coordinator::group::stored::{
    ConsumerGroupMemberMetadataValue, GroupMetadataValue, OffsetCommitValue, StoredMember,
    StoredNamedPartitions, StoredTopicPartitions,
};
use ottla_protocol::Message;
use ottla_protocol::consumer_protocol::{
    CONSUMER, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    ConsumerProtocolTopicPartitions, decode_versioned,
};
use ottla_record::Record;

/// The kind of records that one of the console consumer's formatters prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredKind {
    Offsets,
    /// Groups of the classic protocol, with their members.
    Groups,
}

/// Formats a record as those formatters do; `None` if it is of another kind.
pub(crate) fn message(
    wanted: StoredKind,
    key: Option<Bytes>,
    value: Option<Bytes>,
) -> Result<Option<Value>, String> {
    let number = |bytes: &Bytes| bytes.first_chunk().map_or(-1, |head| i16::from_be_bytes(*head));
    let kind = key.as_ref().map_or(-1, number);
    let is_wanted = match wanted {
        StoredKind::Offsets => matches!(kind, 0 | 1),
        StoredKind::Groups => kind == 2,
    };
    let Some(key) = key.filter(|_| is_wanted) else { return Ok(None) };
    let version = value.as_ref().map(number);
    let decoded = decode_record(key, value).map_err(|error| error.to_string())?;
    Ok(decoded.map(|decoded| {
        let (key, data) = fields(&decoded, version.unwrap_or(0), false);
        let value = version.map(|version| json!({ "version": version, "data": data }));
        json!({ "key": { "type": kind, "data": key }, "value": value })
    }))
}

/// Formats the key and, if there is one, the value.
pub(super) fn text(record: &Record) -> (String, Option<String>) {
    let Some(key) = record.key.clone() else {
        return (format!("Error at offset {}, skipping. It has no key", record.offset), None);
    };
    let number = |bytes: &Bytes| bytes.first_chunk().map_or(-1, |head| i16::from_be_bytes(*head));
    let kind = number(&key);
    let version = record.value.as_ref().map(number);
    match decode_record(key, record.value.clone()) {
        Ok(None | Some(GroupRecord::Foreign { .. })) => {
            (format!("Unknown record type {kind} at offset {}, skipping.", record.offset), None)
        }
        Ok(Some(decoded)) => {
            let (key, data) = fields(&decoded, version.unwrap_or(0), true);
            let key = json!({ "type": kind.to_string(), "data": key });
            let value = match version {
                Some(version) => {
                    json!({ "version": version.to_string(), "data": data }).to_string()
                }
                None => "<DELETE>".to_owned(),
            };
            (key.to_string(), Some(value))
        }
        Err(error) => (format!("Error at offset {}, skipping. {error}", record.offset), None),
    }
}

/// The fields of key and value, without those that the record's version lacks. `opens_members` also
/// decodes the subscriptions and assignments of members of classic groups.
fn fields(record: &GroupRecord, version: i16, opens_members: bool) -> (Value, Value) {
    match record {
        GroupRecord::Offset { group, partition, value, .. } => (
            json!({
                "group": &**group, "topic": &*partition.topic, "partition": partition.partition.0
            }),
            value.as_ref().map_or(Value::Null, |value| offset(value, version)),
        ),
        // Markers have no record of their own, and the values of foreign records are not read.
        GroupRecord::TransactionEnded(_) | GroupRecord::Foreign { .. } => {
            (Value::Null, Value::Null)
        }
        GroupRecord::Classic { group, value } => (
            json!({ "group": &**group }),
            value.as_ref().map_or(Value::Null, |value| classic(value, version, opens_members)),
        ),
        GroupRecord::Consumer { group, value } => (
            json!({ "groupId": &**group }),
            json!(value.as_ref().map(|value| json!({
                "epoch": value.epoch, "metadataHash": value.metadata_hash
            }))),
        ),
        GroupRecord::Member { group, member, value } => (
            json!({ "groupId": &**group, "memberId": &**member }),
            json!(value.as_ref().map(member_metadata)),
        ),
        GroupRecord::TargetEpoch { group, value } => (
            json!({ "groupId": &**group }),
            json!(value.as_ref().map(|value| json!({
                "assignmentEpoch": value.assignment_epoch,
                "assignmentTimestamp": value.assignment_timestamp
            }))),
        ),
        GroupRecord::Target { group, member, value } => (
            json!({ "groupId": &**group, "memberId": &**member }),
            json!(value.as_ref().map(|value| json!({
                "topicPartitions": topic_partitions(&value.topic_partitions)
            }))),
        ),
        GroupRecord::Current { group, member, value } => (
            json!({ "groupId": &**group, "memberId": &**member }),
            json!(value.as_ref().map(|value| json!({
                "memberEpoch": value.member_epoch,
                "previousMemberEpoch": value.previous_member_epoch,
                "state": value.state,
                "assignedPartitions": topic_partitions(&value.assigned_partitions),
                "partitionsPendingRevocation":
                    topic_partitions(&value.partitions_pending_revocation)
            }))),
        ),
        GroupRecord::Regex { group, regex, value } => (
            json!({ "groupId": &**group, "regularExpression": regex }),
            json!(value.as_ref().map(|value| json!({
                "topics": texts(&value.topics),
                "version": value.version,
                "timestamp": value.timestamp
            }))),
        ),
        GroupRecord::Share { group, record } => {
            let key = match record {
                ShareRecord::Member(member, _)
                | ShareRecord::Target(member, _)
                | ShareRecord::Current(member, _) => {
                    json!({ "groupId": &**group, "memberId": &**member })
                }
                _ => json!({ "groupId": &**group }),
            };
            (key, share_value(record).unwrap_or_default())
        }
        GroupRecord::Streams { group, record } => streams::fields(group, record),
        GroupRecord::DeletedShareEpoch(epoch) => {
            (json!({}), json!({ "deletedShareGroupEpoch": epoch }))
        }
    }
}

/// The fields of a record of a share group; none for a tombstone.
fn share_value(record: &ShareRecord) -> Option<Value> {
    let id = |uuid| ottla_types::TopicId(uuid).to_string();
    let named = |topics: &[StoredNamedPartitions]| -> Vec<Value> {
        let topic = |it: &StoredNamedPartitions| {
            let (id, name) = (id(it.topic_id), &*it.topic_name);
            json!({ "topicId": id, "topicName": name, "partitions": it.partitions })
        };
        topics.iter().map(topic).collect()
    };
    match record {
        ShareRecord::Member(_, value) => value.as_ref().map(|value| {
            json!({
                "rackId": value.rack_id.as_deref(),
                "clientId": &*value.client_id,
                "clientHost": &*value.client_host,
                "subscribedTopicNames": texts(&value.subscribed_topic_names)
            })
        }),
        ShareRecord::Epoch(value) => value.as_ref().map(|it| {
            let mut fields = json!({ "epoch": it.epoch, "metadataHash": it.metadata_hash });
            if it.deleted_epoch != 0 {
                fields["deletedEpoch"] = json!(it.deleted_epoch);
            }
            fields
        }),
        ShareRecord::TargetEpoch(value) => value.as_ref().map(|value| {
            json!({
                "assignmentEpoch": value.assignment_epoch,
                "assignmentTimestamp": value.assignment_timestamp
            })
        }),
        ShareRecord::Target(_, value) => value
            .as_ref()
            .map(|value| json!({ "topicPartitions": topic_partitions(&value.topic_partitions) })),
        ShareRecord::Current(_, value) => value.as_ref().map(|value| {
            json!({
                "memberEpoch": value.member_epoch,
                "previousMemberEpoch": value.previous_member_epoch,
                "state": value.state,
                "assignedPartitions": topic_partitions(&value.assigned_partitions)
            })
        }),
        ShareRecord::Partitions(value) => value.as_ref().map(|value| {
            let deleting = value.deleting_topics.iter();
            let deleting = deleting
                .map(|it| json!({ "topicId": id(it.topic_id), "topicName": &*it.topic_name }));
            json!({
                "initializingTopics": named(&value.initializing_topics),
                "initializedTopics": named(&value.initialized_topics),
                "deletingTopics": deleting.collect::<Vec<Value>>()
            })
        }),
    }
}

fn texts<T: AsRef<str>>(all: &[T]) -> Vec<&str> {
    all.iter().map(AsRef::as_ref).collect()
}

fn offset(value: &OffsetCommitValue, version: i16) -> Value {
    let mut fields = Map::new();
    fields.insert("offset".to_owned(), json!(value.offset));
    if version >= 3 {
        fields.insert("leaderEpoch".to_owned(), json!(value.leader_epoch));
    }
    fields.insert("metadata".to_owned(), json!(&*value.metadata));
    fields.insert("commitTimestamp".to_owned(), json!(value.commit_timestamp));
    if version == 1 {
        fields.insert("expireTimestamp".to_owned(), json!(value.expire_timestamp));
    }
    if !value.topic_id.is_nil() {
        let id = ottla_types::TopicId(value.topic_id).to_string();
        fields.insert("topicId".to_owned(), json!(id));
    }
    Value::Object(fields)
}

fn classic(value: &GroupMetadataValue, version: i16, opens_members: bool) -> Value {
    let is_consumer = opens_members && &*value.protocol_type == CONSUMER;
    let members: Vec<Value> =
        value.members.iter().map(|member| classic_member(member, version, is_consumer)).collect();
    let mut fields = Map::new();
    fields.insert("protocolType".to_owned(), json!(&*value.protocol_type));
    fields.insert("generation".to_owned(), json!(value.generation));
    fields.insert("protocol".to_owned(), json!(value.protocol.as_deref()));
    fields.insert("leader".to_owned(), json!(value.leader.as_deref()));
    if version >= 2 {
        let timestamp = value.current_state_timestamp;
        fields.insert("currentStateTimestamp".to_owned(), json!(timestamp));
    }
    fields.insert("members".to_owned(), Value::Array(members));
    Value::Object(fields)
}

fn classic_member(member: &StoredMember, version: i16, is_consumer: bool) -> Value {
    let mut fields = Map::new();
    fields.insert("memberId".to_owned(), json!(&*member.member_id));
    if version >= 3 {
        let instance = member.group_instance_id.as_deref();
        fields.insert("groupInstanceId".to_owned(), json!(instance));
    }
    fields.insert("clientId".to_owned(), json!(&*member.client_id));
    fields.insert("clientHost".to_owned(), json!(&*member.client_host));
    if version >= 1 {
        fields.insert("rebalanceTimeout".to_owned(), json!(member.rebalance_timeout));
    }
    fields.insert("sessionTimeout".to_owned(), json!(member.session_timeout));
    // Subscriptions and assignments of consumers can be decoded. Those of other members have a
    // format that only they know.
    let subscription = opaque(&member.subscription, is_consumer, subscription);
    fields.insert("subscription".to_owned(), subscription);
    fields.insert("assignment".to_owned(), opaque(&member.assignment, is_consumer, assignment));
    Value::Object(fields)
}

fn opaque<M: Message>(bytes: &Bytes, is_consumer: bool, show: fn(&M) -> Value) -> Value {
    let decoded = is_consumer.then(|| decode_versioned::<M>(bytes.clone()).ok()).flatten();
    decoded.map_or_else(|| json!(STANDARD.encode(bytes)), |message| show(&message))
}

fn subscription(value: &ConsumerProtocolSubscription) -> Value {
    json!({
        "topics": texts(&value.topics),
        "userData": value.user_data.as_ref().map(|bytes| STANDARD.encode(bytes)),
        "ownedPartitions": named_partitions(&value.owned_partitions),
        "generationId": value.generation_id,
        "rackId": value.rack_id.as_deref()
    })
}

fn assignment(value: &ConsumerProtocolAssignment) -> Value {
    json!({
        "assignedPartitions": named_partitions(&value.assigned_partitions),
        "userData": value.user_data.as_ref().map(|bytes| STANDARD.encode(bytes))
    })
}

fn named_partitions(all: &[ConsumerProtocolTopicPartitions]) -> Vec<Value> {
    all.iter().map(|one| json!({ "topic": &*one.topic, "partitions": one.partitions })).collect()
}

fn topic_partitions(all: &[StoredTopicPartitions]) -> Vec<Value> {
    all.iter()
        .map(|one| {
            let id = ottla_types::TopicId(one.topic_id).to_string();
            json!({ "topicId": id, "partitions": one.partitions })
        })
        .collect()
}

fn member_metadata(value: &ConsumerGroupMemberMetadataValue) -> Value {
    json!({
        "instanceId": value.instance_id.as_deref(),
        "rackId": value.rack_id.as_deref(),
        "clientId": &*value.client_id,
        "clientHost": &*value.client_host,
        "subscribedTopicNames": texts(&value.subscribed_topic_names),
        "subscribedTopicRegex": value.subscribed_topic_regex.as_deref(),
        "rebalanceTimeoutMs": value.rebalance_timeout_ms,
        "serverAssignor": value.server_assignor.as_deref(),
        "isClassic": value.classic_member_metadata.is_some()
    })
}
