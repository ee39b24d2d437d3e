//! The audit events of topics, their partitions and their records.

use uuid::Uuid;

use super::configs::setting;
use super::recorder::{Codes, Recorder, TOPIC, joined};
use super::recording::Audited;
use ottla_metadata::ConfigResource;
use ottla_protocol::messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use ottla_protocol::messages::alter_replica_log_dirs::AlterReplicaLogDirsRequest;
use ottla_protocol::messages::create_partitions::CreatePartitionsRequest;
use ottla_protocol::messages::create_topics::CreateTopicsRequest;
use ottla_protocol::messages::delete_records::DeleteRecordsRequest;
use ottla_protocol::messages::delete_topics::DeleteTopicsRequest;
use ottla_protocol::messages::elect_leaders::ElectLeadersRequest;
use ottla_protocol::messages::write_txn_markers::WriteTxnMarkersRequest;
use ottla_security::acl::Acl;
use ottla_security::audit::Activity::{Create, Delete, Update};

impl Audited for CreateTopicsRequest {
    fn is_change(&self) -> bool {
        !self.validate_only
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.topics);
        let codes = Codes::new(0, results.map(|it| (&*it.name, 0, it.error_code)));
        for topic in &self.topics {
            let numbers = [
                (
                    "partitions",
                    topic.num_partitions.max(topic.assignments.len().try_into().unwrap_or(0)),
                ),
                ("replicas", topic.replication_factor.into()),
            ];
            let numbers =
                numbers.iter().filter(|(_, it)| *it > 0).map(|(name, it)| format!("{name}={it}"));
            let configs = topic.configs.iter();
            let configs = configs
                .map(|it| setting(ConfigResource::TOPIC, &it.name, "=", it.value.as_deref()));
            let (details, code) = (joined(numbers.chain(configs)), codes.of(&topic.name, 0));
            recorder.record((Create, "create"), (TOPIC, &topic.name), details, code);
        }
    }
}

impl Audited for DeleteTopicsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let name = |name: Option<&str>, id| recorder.topic(name.unwrap_or_default(), id);
        let results = response.iter().flat_map(|it| &it.responses);
        let results =
            results.map(|it| (name(it.name.as_deref(), it.topic_id), Some(it.error_code)));
        let named = self.topic_names.iter().map(|it| (name(Some(it), Uuid::nil()), None));
        let others = self.topics.iter().map(|it| (name(it.name.as_deref(), it.topic_id), None));
        let topics: Vec<_> = match response {
            Some(_) => results.collect(),
            None => named.chain(others).collect(),
        };
        for (topic, code) in topics {
            recorder.record((Delete, "delete"), (TOPIC, &topic), String::new(), code);
        }
    }
}

impl Audited for CreatePartitionsRequest {
    fn is_change(&self) -> bool {
        !self.validate_only
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.results);
        let codes = Codes::new(0, results.map(|it| (&*it.name, 0, it.error_code)));
        for topic in &self.topics {
            let (details, code) = (format!("partitions={}", topic.count), codes.of(&topic.name, 0));
            recorder.record((Update, "add partitions to"), (TOPIC, &topic.name), details, code);
        }
    }
}

impl Audited for DeleteRecordsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.topics).flat_map(|topic| {
            topic.partitions.iter().map(|it| (&*topic.name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(0, results);
        for topic in &self.topics {
            // Kafka Streams purges these every 30 seconds.
            recorder.is_routine = topic.name.ends_with("-repartition");
            let partitions = topic.partitions.iter().map(|it| match it.offset {
                -1 => (it.partition_index, " up to its end".to_owned()),
                offset => (it.partition_index, format!(" before offset {offset}")),
            });
            let (details, code) = codes.of_partitions(&topic.name, partitions);
            recorder.record((Delete, "delete records of"), (TOPIC, &topic.name), details, code);
        }
    }
}

impl Audited for AlterPartitionReassignmentsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.responses).flat_map(|topic| {
            topic.partitions.iter().map(|it| (&*topic.name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(response.map_or(0, |it| it.error_code), results);
        for topic in &self.topics {
            let partitions = topic.partitions.iter().map(|it| match &it.replicas {
                Some(replicas) => (it.partition_index, format!(" to {replicas:?}")),
                None => (it.partition_index, " cancelled".to_owned()),
            });
            let (details, code) = codes.of_partitions(&topic.name, partitions);
            recorder.record((Update, "reassign"), (TOPIC, &topic.name), details, code);
        }
    }
}

impl Audited for AlterReplicaLogDirsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.results).flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|it| (&*topic.topic_name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(0, results);
        for (dir, topic) in
            self.dirs.iter().flat_map(|dir| dir.topics.iter().map(move |it| (dir, it)))
        {
            let partitions = topic.partitions.iter().map(|index| (*index, String::new()));
            let (partitions, code) = codes.of_partitions(&topic.name, partitions);
            let details = format!("to {:.1000}: {partitions}", &*dir.path);
            recorder.record((Update, "move replicas of"), (TOPIC, &topic.name), details, code);
        }
    }
}

impl Audited for ElectLeadersRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        // Version 0 cannot say so for all partitions.
        if recorder.was_denied() && self.topic_partitions.is_none() {
            return;
        }
        let action = match self.election_type {
            0 => (Update, "elect preferred leaders of"),
            _ => (Update, "elect unclean leaders of"),
        };
        let elected = || response.iter().flat_map(|it| &it.replica_election_results);
        let results = elected().flat_map(|topic| {
            topic.partition_result.iter().map(|it| (&*topic.topic, it.partition_id, it.error_code))
        });
        let codes = Codes::new(response.map_or(0, |it| it.error_code), results);
        let topics: Vec<(&str, Vec<i32>)> = match &self.topic_partitions {
            Some(topics) => topics.iter().map(|it| (&*it.topic, it.partitions.clone())).collect(),
            None => {
                let code = response.filter(|_| recorder.version > 0).map(|it| it.error_code);
                recorder.record(action, ("Cluster", Acl::CLUSTER), String::new(), code);
                let indexes = elected()
                    .map(|it| it.partition_result.iter().map(|it| it.partition_id).collect());
                elected().map(|it| &*it.topic).zip(indexes).collect()
            }
        };
        for (topic, indexes) in topics.into_iter().filter(|(_, indexes)| !indexes.is_empty()) {
            let partitions = indexes.into_iter().map(|index| (index, String::new()));
            let (details, code) = codes.of_partitions(topic, partitions);
            recorder.record(action, (TOPIC, topic), details, code);
        }
    }
}

/// Coordinators send these all the time. From anybody else they end a hanging transaction.
impl Audited for WriteTxnMarkersRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        recorder.is_routine = true;
        let topics = response.iter().flat_map(|it| &it.markers).flat_map(|it| &it.topics);
        let results = topics.flat_map(|topic| {
            topic.partitions.iter().map(|it| (&*topic.name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(0, results);
        for marker in &self.markers {
            let verb = if marker.transaction_result { "commit" } else { "abort" };
            let action = format!("{verb} a transaction of producer {} in", marker.producer_id);
            for topic in &marker.topics {
                let partitions =
                    topic.partition_indexes.iter().map(|index| (*index, String::new()));
                let (details, code) = codes.of_partitions(&topic.name, partitions);
                recorder.record((Update, &action), (TOPIC, &topic.name), details, code);
            }
        }
    }
}
