//! The bytes of a manifest: `OTLM`, the version, the message, and a CRC-32C of all that. No I/O.

use std::collections::BTreeMap;

use bytes::Bytes;
use uuid::Uuid;

use ottla_metadata::{Image, MetadataRecord};
use ottla_protocol::own::describe_remote_logs::EpochStart;
use ottla_protocol::{EncodeError, Message, Reader, Str, Writer};

const MAGIC: &[u8] = b"OTLM";
const VERSION: i16 = 0;

ottla_protocol::message! {
    /// A key of a configuration, with its value.
    pub struct ManifestSetting {
        key: Str [0..];
        value: Str [0..];
    }

    /// A partition, as its leader has described it.
    pub struct ManifestPartition {
        /// That leader's epoch; -1 if none has answered.
        leader_epoch: i32 [0..] = -1;
        log_start: i64 [0..];
        /// Objects had all records from the log start up to here.
        tiered_end: i64 [0..];
        log_end: i64 [0..];
        /// The largest timestamp in the first object; -1 if there was none.
        oldest_ms: i64 [0..] = -1;
        /// Empty unless the topic is tiered.
        epochs: Vec<EpochStart> [0..];
    }

    /// A topic, tiered or not.
    pub struct ManifestTopic {
        name: Str [0..];
        id: Uuid [0..];
        replication_factor: i16 [0..];
        /// The highest of its partitions.
        leader_epoch: i32 [0..];
        configs: Vec<ManifestSetting> [0..];
        partitions: Vec<ManifestPartition> [0..];
    }

    /// A committed offset, or the first unfinished record of a share group.
    pub struct ManifestOffset {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        offset: i64 [0..];
        metadata: Str [0..];
    }

    /// A group that has offsets.
    pub struct ManifestGroup {
        id: Str [0..];
        is_share: bool [0..];
        offsets: Vec<ManifestOffset> [0..];
    }

    /// A record of `_schemas`.
    pub struct ManifestSchema {
        key: Option<Bytes> [0..];
        value: Option<Bytes> [0..];
    }

    /// A record of the metadata, in its stored form.
    pub struct ManifestRecord {
        bytes: Bytes [0..];
    }

    /// A cluster at one moment.
    pub message Manifest (flexible 0) {
        written_ms: i64 [0..];
        /// The time after which the next one is due.
        interval_ms: i64 [0..];
        next_producer_id: i64 [0..];
        has_authorizer: bool [0..];
        /// The value of each key for a topic that does not set it.
        topic_defaults: Vec<ManifestSetting> [0..];
        topics: Vec<ManifestTopic> [0..];
        /// ACLs, quotas, credentials, the settings of groups, and an earlier restore.
        records: Vec<ManifestRecord> [0..];
        groups: Vec<ManifestGroup> [0..];
        schemas: Vec<ManifestSchema> [0..];
        /// What could not be read, and is as in the manifest before. A sentence each.
        stale: Vec<Str> [0..];
    }
}

impl Manifest {
    pub fn to_bytes(&self) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        writer.put(MAGIC);
        writer.put(&VERSION.to_be_bytes());
        self.encode(&mut writer, VERSION)?;
        let mut bytes = writer.into_bytes().to_vec();
        bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
        Ok(bytes.into())
    }

    /// The error is the end of a sentence.
    pub fn from_bytes(bytes: &Bytes) -> Result<Manifest, String> {
        let (content, crc) = bytes.split_last_chunk().ok_or("it is empty")?;
        let rest = content.strip_prefix(MAGIC).ok_or("it does not begin as a manifest does")?;
        if crc32c::crc32c(content) != u32::from_be_bytes(*crc) {
            return Err("its checksum is wrong".to_owned());
        }
        let Some(body) = rest.strip_prefix(&VERSION.to_be_bytes()) else {
            return Err("a later release has written it: restore with that one".to_owned());
        };
        let mut reader = Reader::new(bytes.slice_ref(body));
        let manifest = Manifest::decode(&mut reader, VERSION).map_err(|it| it.to_string())?;
        manifest.metadata().map(|_| manifest)
    }

    /// The state that its records make.
    pub fn metadata(&self) -> Result<Image, String> {
        let records = self.records.iter().map(|it| MetadataRecord::decode(it.bytes.clone()));
        let records: Vec<_> = records.collect::<Result<_, _>>().map_err(|it| it.to_string())?;
        Image::from_records(&records).map_err(|it| it.to_string())
    }
}

pub fn to_map(settings: &[ManifestSetting]) -> BTreeMap<String, String> {
    settings.iter().map(|it| (it.key.to_string(), it.value.to_string())).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn manifest_is_read_back_and_any_damage_is_noticed() {
        let partitions = vec![ManifestPartition { log_end: 7, ..Default::default() }];
        let topics = vec![ManifestTopic { name: "t".into(), partitions, ..Default::default() }];
        let manifest = Manifest { written_ms: 5, topics, ..Default::default() };
        let bytes = manifest.to_bytes().unwrap();
        assert_eq!(Manifest::from_bytes(&bytes), Ok(manifest));
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1;
            assert!(Manifest::from_bytes(&flipped.into()).is_err(), "flipped at {at}");
            assert!(Manifest::from_bytes(&bytes.slice(..at)).is_err(), "cut at {at}");
        }
    }
}
