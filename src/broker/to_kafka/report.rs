//! What one stopped node knows: its metadata, and where its logs end. People carry it to the other nodes as
//! a file: a line with a checksum, then JSON.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use ottla_controller::MemberNode;
use ottla_controller::stopped::StoppedMetadata;
use ottla_log::to_kafka::LogEnd;
use ottla_metadata::{Image, MetadataRecord, MirrorRecord};
use ottla_types::{BrokerEpoch, DirectoryId, LeaderEpoch, NodeId, Offset, PartitionId, TopicId};

const HEADING: &str = "ottla storage to-kafka, report of version 1";

/// One node's report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub node_id: NodeId,
    pub(super) cluster_id: String,
    /// Milliseconds since 1970.
    pub(super) written_ms: i64,
    /// The metadata directory first.
    pub(super) directories: Vec<ReportedDirectory>,
    /// The first of `controller.listener.names`.
    pub(super) controller_listener: String,
    /// Where others reach the node, if it is a controller.
    pub(super) controller: Option<MemberNode>,
    /// True if its configuration has bootstrap servers, and no voters.
    pub(super) has_dynamic_quorum: bool,
    /// The default in its configuration.
    pub(super) min_insync_replicas: i32,
    /// The last epoch and the end of the metadata log that Kafka left here.
    pub(super) kafkas_log: Option<(LeaderEpoch, Offset)>,
    /// Kafka's `metadata.version` when this node was taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) kafkas_level: Option<i16>,
    pub(super) metadata: Option<ReportedMetadata>,
    /// Its replicas of `__share_group_state` that have sleepers, or cannot be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) share_states: Vec<ReportedShareState>,
}

/// A replica of `__share_group_state`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ReportedShareState {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// An error says why its log cannot be read.
    pub sleepers: Result<Vec<ReportedSleepers>, String>,
}

/// The sleepers of one share partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ReportedSleepers {
    pub group: String,
    pub topic_id: TopicId,
    pub partition: PartitionId,
    pub count: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ReportedDirectory {
    pub id: DirectoryId,
    /// True if it is one of `log.dirs`.
    pub is_for_logs: bool,
    /// The registration under which its logs have lost nothing.
    pub intact_epoch: Option<BrokerEpoch>,
    pub logs: Vec<LogEnd>,
}

/// See [`StoppedMetadata`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ReportedMetadata {
    pub term: u64,
    pub index: u64,
    pub committed_index: u64,
    pub voters: Vec<BTreeSet<DirectoryId>>,
    pub members: Vec<(DirectoryId, MemberNode)>,
    /// The records of the image, each in base64.
    pub records: Vec<String>,
}

impl Report {
    /// Returns the content of its file.
    pub fn encode(&self) -> Vec<u8> {
        // Nothing in it can fail to be JSON, and `decode` would refuse an empty body.
        let body = serde_json::to_vec(self).unwrap_or_default();
        [format!("{HEADING}, {:08x}\n", crc32c::crc32c(&body)).into_bytes(), body].concat()
    }

    /// Reads the content of a file.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub fn decode(bytes: &[u8]) -> Result<Report, String> {
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        let (line, body) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let Some(checksum) = line.strip_prefix(format!("{HEADING}, ").as_bytes()) else {
            return Err(
                "it is no report that this release of `ottla storage to-kafka` wrote".into()
            );
        };
        if checksum.trim_ascii() != format!("{:08x}", crc32c::crc32c(body.trim_ascii())).as_bytes()
        {
            return Err("it is cut off or was changed".to_owned());
        }
        serde_json::from_slice(body).map_err(|error| format!("it cannot be read: {error}"))
    }

    /// The id of the metadata directory, by which the quorum knows the node.
    pub(super) fn member_id(&self) -> Option<DirectoryId> {
        self.directories.first().map(|directory| directory.id)
    }
}

/// People copy reports between machines, and Kafka has no use for the passwords of mirrors.
fn without_secrets(mut record: MetadataRecord) -> MetadataRecord {
    if let MetadataRecord::Mirror(MirrorRecord::Source(mirror)) = &mut record {
        let connection = &mut Arc::make_mut(mirror).connection;
        connection.properties.clear();
        connection.files.clear();
    }
    record
}

impl ReportedMetadata {
    pub fn of(metadata: StoppedMetadata) -> Result<ReportedMetadata, String> {
        let encode = |record: &MetadataRecord| record.encode().map(|bytes| STANDARD.encode(bytes));
        let records = metadata.image.to_records().into_iter().map(without_secrets);
        let records: Result<Vec<_>, _> = records.map(|record| encode(&record)).collect();
        Ok(ReportedMetadata {
            term: metadata.term,
            index: metadata.index,
            committed_index: metadata.committed_index,
            voters: metadata.voters,
            members: metadata.members.into_iter().collect(),
            records: records.map_err(|error| error.to_string())?,
        })
    }

    pub fn image(&self) -> Result<Image, String> {
        let mut image = Image::default();
        for text in &self.records {
            let bytes = STANDARD.decode(text).map_err(|error| error.to_string())?;
            let record = MetadataRecord::decode(Bytes::from(bytes));
            let record = record.map_err(|error| error.to_string())?;
            image.apply(&record).map_err(|error| error.to_string())?;
        }
        Ok(image)
    }
}
