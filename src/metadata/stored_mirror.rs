//! The stored form of mirrors and mirrored topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use crate::stored_messages::{RecordError, owned, text, unknown};
use crate::{Mirror, MirrorRecord, NamePatterns, SourceConnection, StandbyKind, Truncation};
use ottla_protocol::{EncodeError, Message, Reader, Str, Writer};
use ottla_types::{LeaderEpoch, Offset, PartitionId, TopicId, TopicName};

ottla_protocol::message! {
    /// A client's setting.
    pub struct StoredProperty {
        key: Str [0..];
        value: Str [0..];
    }

    /// The content of a file that a setting names.
    pub struct StoredFile {
        name: Str [0..];
        content: Bytes [0..];
    }

    /// Type 17: a mirror's whole state.
    pub message StoredMirror (flexible 0) {
        cluster_id: Str [0..];
        bootstrap_servers: Str [0..];
        properties: Vec<StoredProperty> [0..];
        files: Vec<StoredFile> [0..];
        included_topics: Vec<Str> [0..];
        excluded_topics: Vec<Str> [0..];
        included_groups: Vec<Str> [0..];
        excluded_groups: Vec<Str> [0..];
        /// -1 for the cluster's default.
        replication_factor: i16 [0..];
    }

    /// Type 18: a mirror is gone.
    pub message StoredMirrorRemoved (flexible 0) {
        cluster_id: Str [0..];
    }

    /// Type 19: a topic is mirrored. Type 23: some of its partitions have diverged.
    pub message StoredMirroredTopic (flexible 0) {
        topic_id: Uuid [0..];
        source_cluster_id: Str [0..];
        source_topic: Str [0..];
        /// Zero if the source does not tell.
        source_topic_id: Uuid [0..];
        diverged_partitions: Vec<i32> [0.., tag 0];
    }

    /// Type 20: a promotion has begun.
    pub message StoredSealed (flexible 0) {
        topics: Vec<Uuid> [0..];
        seal: i64 [0..];
        is_forced: bool [0..];
        is_last: bool [0..];
    }

    /// Type 21: a promotion was given up.
    pub message StoredResumed (flexible 0) {
        topics: Vec<Uuid> [0..];
        reason: Str [0..];
    }

    /// Where a topic's mirrored records end, by partition.
    pub struct StoredMirroredEnds {
        topic_id: Uuid [0..];
        ends: Vec<i64> [0..];
    }

    /// Type 22: topics are promoted.
    pub message StoredPromoted (flexible 0) {
        topics: Vec<StoredMirroredEnds> [0..];
    }

    /// Type 24: this cluster is a source's standby.
    pub message StoredStandby (flexible 0) {
        cluster_id: Str [0..];
        kinds: Vec<i8> [0.., tag 0];
    }

    /// The records that a reversed partition gives up.
    pub struct StoredTruncation {
        partition: i32 [0..];
        offset: i64 [0..];
        saved_end: i64 [0..];
        leader_epoch: i32 [0..];
    }

    /// Type 25: a topic is reversed.
    pub message StoredReversed (flexible 0) {
        topic_id: Uuid [0..];
        truncations: Vec<StoredTruncation> [0..];
        turn: i32 [0..];
    }
}

pub(super) fn type_id(record: &MirrorRecord) -> u32 {
    match record {
        MirrorRecord::Source(_) => 17,
        MirrorRecord::SourceRemoved { .. } => 18,
        MirrorRecord::Topic { diverged, .. } if diverged.is_empty() => 19,
        // 0.3.0 stops at this type. It would skip a tag of 19, and drop the halts from its next snapshot.
        MirrorRecord::Topic { .. } => 23,
        MirrorRecord::Sealed { .. } => 20,
        MirrorRecord::Resumed { .. } => 21,
        MirrorRecord::Promoted { .. } => 22,
        MirrorRecord::Standby { .. } => 24,
        MirrorRecord::Reversed { .. } => 25,
    }
}

pub(super) fn store(record: &MirrorRecord, w: &mut Writer) -> Result<(), EncodeError> {
    let uuids = |topics: &[TopicId]| topics.iter().map(|id| id.0).collect::<Vec<Uuid>>();
    match record {
        MirrorRecord::Source(mirror) => store_mirror(mirror).encode(w, 0),
        MirrorRecord::SourceRemoved { cluster_id } => {
            StoredMirrorRemoved { cluster_id: text(cluster_id) }.encode(w, 0)
        }
        MirrorRecord::Topic {
            topic_id,
            source_cluster_id,
            source_topic,
            source_topic_id,
            diverged,
        } => StoredMirroredTopic {
            topic_id: topic_id.0,
            source_cluster_id: text(source_cluster_id),
            source_topic: text(source_topic),
            source_topic_id: source_topic_id.unwrap_or(TopicId::ZERO).0,
            diverged_partitions: diverged.iter().map(|it| it.0).collect(),
        }
        .encode(w, 0),
        MirrorRecord::Sealed { topics, seal, is_forced, is_last } => StoredSealed {
            topics: uuids(topics),
            seal: i64::try_from(*seal).unwrap_or(i64::MAX),
            is_forced: *is_forced,
            is_last: *is_last,
        }
        .encode(w, 0),
        MirrorRecord::Resumed { topics, reason } => {
            StoredResumed { topics: uuids(topics), reason: text(reason) }.encode(w, 0)
        }
        MirrorRecord::Promoted { topics } => {
            let topics = topics.iter().map(|(id, ends)| StoredMirroredEnds {
                topic_id: id.0,
                ends: ends.iter().map(|end| end.0).collect(),
            });
            StoredPromoted { topics: topics.collect() }.encode(w, 0)
        }
        MirrorRecord::Standby { cluster_id, kinds } => {
            let kinds = kinds.iter().map(|it| *it as i8).collect();
            StoredStandby { cluster_id: text(cluster_id), kinds }.encode(w, 0)
        }
        MirrorRecord::Reversed { topic_id, turn, truncations } => {
            let truncations = truncations.iter().map(|(partition, it)| StoredTruncation {
                partition: partition.0,
                offset: it.offset.0,
                saved_end: it.saved_end.0,
                leader_epoch: it.leader_epoch.0,
            });
            StoredReversed { topic_id: topic_id.0, truncations: truncations.collect(), turn: *turn }
                .encode(w, 0)
        }
    }
}

pub(super) fn load(kind: u32, r: &mut Reader) -> Result<MirrorRecord, RecordError> {
    let ids = |topics: Vec<Uuid>| topics.into_iter().map(TopicId).collect::<Vec<_>>();
    Ok(match kind {
        17 => MirrorRecord::Source(Arc::new(load_mirror(&StoredMirror::decode(r, 0)?))),
        18 => {
            let stored = StoredMirrorRemoved::decode(r, 0)?;
            MirrorRecord::SourceRemoved { cluster_id: owned(&stored.cluster_id) }
        }
        19 | 23 => {
            let stored = StoredMirroredTopic::decode(r, 0)?;
            let source_topic_id = TopicId(stored.source_topic_id);
            MirrorRecord::Topic {
                topic_id: TopicId(stored.topic_id),
                source_cluster_id: owned(&stored.source_cluster_id),
                source_topic: TopicName::new(&stored.source_topic),
                source_topic_id: (source_topic_id != TopicId::ZERO).then_some(source_topic_id),
                diverged: stored.diverged_partitions.into_iter().map(PartitionId).collect(),
            }
        }
        20 => {
            let StoredSealed { topics, seal, is_forced, is_last } = StoredSealed::decode(r, 0)?;
            let seal = u64::try_from(seal).map_err(|_| unknown("seal", seal))?;
            MirrorRecord::Sealed { topics: ids(topics), seal, is_forced, is_last }
        }
        21 => {
            let StoredResumed { topics, reason } = StoredResumed::decode(r, 0)?;
            MirrorRecord::Resumed { topics: ids(topics), reason: owned(&reason) }
        }
        22 => {
            let stored = StoredPromoted::decode(r, 0)?.topics.into_iter();
            let topics =
                stored.map(|it| (TopicId(it.topic_id), it.ends.into_iter().map(Offset).collect()));
            MirrorRecord::Promoted { topics: topics.collect() }
        }
        24 => {
            let stored = StoredStandby::decode(r, 0)?;
            let kinds =
                StandbyKind::ALL.into_iter().filter(|it| stored.kinds.contains(&(*it as i8)));
            MirrorRecord::Standby { cluster_id: owned(&stored.cluster_id), kinds: kinds.collect() }
        }
        25 => {
            let stored = StoredReversed::decode(r, 0)?;
            let truncations = stored.truncations.iter().map(|it| {
                let (offset, saved_end) = (Offset(it.offset), Offset(it.saved_end));
                let leader_epoch = LeaderEpoch(it.leader_epoch);
                (PartitionId(it.partition), Truncation { offset, saved_end, leader_epoch })
            });
            let truncations = Arc::new(truncations.collect());
            MirrorRecord::Reversed {
                topic_id: TopicId(stored.topic_id),
                turn: stored.turn,
                truncations,
            }
        }
        other => return Err(RecordError::UnknownType(other)),
    })
}

fn store_mirror(mirror: &Mirror) -> StoredMirror {
    let SourceConnection { bootstrap_servers, properties, files } = &mirror.connection;
    let properties =
        properties.iter().map(|(key, value)| StoredProperty { key: text(key), value: text(value) });
    let files = files.iter().map(|(name, content)| StoredFile {
        name: text(name),
        content: Bytes::copy_from_slice(content),
    });
    let texts = |names: &BTreeSet<String>| names.iter().map(|it| text(it)).collect::<Vec<Str>>();
    StoredMirror {
        cluster_id: text(&mirror.cluster_id),
        bootstrap_servers: text(bootstrap_servers),
        properties: properties.collect(),
        files: files.collect(),
        included_topics: texts(&mirror.topics.included),
        excluded_topics: texts(&mirror.topics.excluded),
        included_groups: texts(&mirror.groups.included),
        excluded_groups: texts(&mirror.groups.excluded),
        replication_factor: mirror.replication_factor.unwrap_or(-1),
    }
}

fn load_mirror(stored: &StoredMirror) -> Mirror {
    let patterns = |included: &[Str], excluded: &[Str]| NamePatterns {
        included: included.iter().map(owned).collect(),
        excluded: excluded.iter().map(owned).collect(),
    };
    let properties = stored.properties.iter().map(|it| (owned(&it.key), owned(&it.value)));
    let files = stored.files.iter().map(|it| (owned(&it.name), it.content.to_vec()));
    Mirror {
        cluster_id: owned(&stored.cluster_id),
        connection: SourceConnection {
            bootstrap_servers: owned(&stored.bootstrap_servers),
            properties: properties.collect(),
            files: files.collect(),
        },
        topics: patterns(&stored.included_topics, &stored.excluded_topics),
        groups: patterns(&stored.included_groups, &stored.excluded_groups),
        replication_factor: (stored.replication_factor != -1).then_some(stored.replication_factor),
    }
}
