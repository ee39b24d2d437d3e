//! The records of streams groups as Kafka's tools print them. Like them it leaves out tagged fields that
//! have their defaults.

use serde_json::{Value, json};

use ottla_coordinator::group::record::StreamsRecord;
use ottla_coordinator::group::stored_streams::{
    StoredTaskIds, StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataValue,
    StreamsGroupMetadataValue,
};
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_heartbeat::{
    StreamsKeyValue, StreamsSubtopology, StreamsTaskIds, StreamsTopicInfo,
};

/// The fields of key and value. A tombstone's value is null.
pub(super) fn fields(group: &str, record: &StreamsRecord) -> (Value, Value) {
    let (member, value) = match record {
        StreamsRecord::Epoch(value) => (None, value.as_ref().map(epoch)),
        StreamsRecord::Topology(value) => (
            None,
            value.as_ref().map(|it| {
                json!({ "epoch": it.epoch, "subtopologies": each(&it.subtopologies, subtopology) })
            }),
        ),
        StreamsRecord::Member(id, value) => (Some(id), value.as_ref().map(member)),
        StreamsRecord::TargetEpoch(value) => (
            None,
            value.as_ref().map(|it| {
                let mut fields = json!({ "assignmentEpoch": it.assignment_epoch });
                add_unless(&mut fields, "assignmentTimestamp", it.assignment_timestamp, 0);
                fields
            }),
        ),
        StreamsRecord::Target(id, value) => (
            Some(id),
            value.as_ref().map(|it| {
                json!({
                    "activeTasks": each(&it.active_tasks, tasks),
                    "standbyTasks": each(&it.standby_tasks, tasks),
                    "warmupTasks": each(&it.warmup_tasks, tasks)
                })
            }),
        ),
        StreamsRecord::Current(id, value) => (Some(id), value.as_ref().map(current)),
    };
    let mut key = json!({ "groupId": group });
    add_unless(&mut key, "memberId", member.map(|id| &**id), None);
    (key, value.unwrap_or_default())
}

fn add_unless<T: Into<Value> + PartialEq>(fields: &mut Value, name: &str, value: T, default: T) {
    if value != default {
        fields[name] = value.into();
    }
}

fn each<T>(all: &[T], show: impl Fn(&T) -> Value) -> Value {
    all.iter().map(show).collect()
}

fn names(all: &[Str]) -> Value {
    all.iter().map(Str::as_str).collect()
}

fn pair(it: &StreamsKeyValue) -> Value {
    json!({ "key": &*it.key, "value": &*it.value })
}

fn tasks(it: &StreamsTaskIds) -> Value {
    json!({ "subtopologyId": &*it.subtopology_id, "partitions": it.partitions })
}

fn epoch(value: &StreamsGroupMetadataValue) -> Value {
    let mut fields = json!({ "epoch": value.epoch, "metadataHash": value.metadata_hash });
    add_unless(&mut fields, "validatedTopologyEpoch", value.validated_topology_epoch, -1);
    let configs = value.last_assignment_configs.as_ref().map(|all| each(all, pair));
    add_unless(&mut fields, "lastAssignmentConfigs", configs, None);
    for (name, epoch) in [
        ("storedDescriptionTopologyEpoch", value.stored_description_topology_epoch),
        ("failedDescriptionTopologyEpoch", value.failed_description_topology_epoch),
    ] {
        add_unless(&mut fields, name, epoch, -1);
    }
    fields
}

fn member(value: &StreamsGroupMemberMetadataValue) -> Value {
    let endpoint = value.user_endpoint.as_ref();
    json!({
        "instanceId": value.instance_id.as_deref(),
        "rackId": value.rack_id.as_deref(),
        "clientId": &*value.client_id,
        "clientHost": &*value.client_host,
        "rebalanceTimeoutMs": value.rebalance_timeout_ms,
        "topologyEpoch": value.topology_epoch,
        "processId": &*value.process_id,
        "userEndpoint": endpoint.map(|it| json!({ "host": &*it.host, "port": it.port })),
        "clientTags": each(&value.client_tags, pair)
    })
}

fn current(value: &StreamsGroupCurrentMemberAssignmentValue) -> Value {
    let tasks = |it: &StoredTaskIds| {
        let mut fields =
            json!({ "subtopologyId": &*it.subtopology_id, "partitions": it.partitions });
        add_unless(&mut fields, "assignmentEpochs", it.assignment_epochs.as_deref(), None);
        fields
    };
    json!({
        "memberEpoch": value.member_epoch,
        "previousMemberEpoch": value.previous_member_epoch,
        "state": value.state,
        "activeTasks": each(&value.active_tasks, tasks),
        "standbyTasks": each(&value.standby_tasks, tasks),
        "warmupTasks": each(&value.warmup_tasks, tasks),
        "activeTasksPendingRevocation": each(&value.active_tasks_pending_revocation, tasks),
        "standbyTasksPendingRevocation": each(&value.standby_tasks_pending_revocation, tasks),
        "warmupTasksPendingRevocation": each(&value.warmup_tasks_pending_revocation, tasks)
    })
}

fn subtopology(value: &StreamsSubtopology) -> Value {
    let topic = |it: &StreamsTopicInfo| {
        json!({
            "name": &*it.name,
            "partitions": it.partitions,
            "replicationFactor": it.replication_factor,
            "topicConfigs": each(&it.topic_configs, pair)
        })
    };
    let copartition_groups = each(&value.copartition_groups, |it| {
        json!({
            "sourceTopics": it.source_topics,
            "sourceTopicRegex": it.source_topic_regex,
            "repartitionSourceTopics": it.repartition_source_topics
        })
    });
    json!({
        "subtopologyId": &*value.subtopology_id,
        "sourceTopics": names(&value.source_topics),
        "sourceTopicRegex": names(&value.source_topic_regex),
        "stateChangelogTopics": each(&value.state_changelog_topics, topic),
        "repartitionSinkTopics": names(&value.repartition_sink_topics),
        "repartitionSourceTopics": each(&value.repartition_source_topics, topic),
        "copartitionGroups": copartition_groups
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]

    use super::*;
    use ottla_coordinator::group::decode_record;
    use ottla_coordinator::group::record::GroupRecord;
    use ottla_coordinator::testing::kafkas_streams_records;

    #[test]
    fn records_of_streams_groups_are_printed_as_by_kafka() {
        for (key, value, json) in kafkas_streams_records() {
            let has_member = key.ends_with(b"m1");
            let Some(GroupRecord::Streams { group, record }) =
                decode_record(key, Some(value)).unwrap()
            else {
                panic!("{json} is not read")
            };
            let (key, value) = fields(&group, &record);
            assert_eq!(value, serde_json::from_str::<Value>(json).unwrap());
            let member = if has_member { r#","memberId":"m1""# } else { "" };
            assert_eq!(key.to_string(), format!(r#"{{"groupId":"g"{member}}}"#));
        }
    }
}
