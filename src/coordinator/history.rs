//! The stored form of rebalances: records of a compacted internal topic, [`GROUP_HISTORY`]. It is
//! separate from `__consumer_offsets`, which stays exactly as in Kafka. A record's key is the group
//! and a slot, the generation modulo [`SLOTS`], so compaction keeps a group's last rebalances. No
//! I/O.

use bytes::Bytes;

use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance::{Moved, Rebalance, RebalanceCause};
use ottla_metadata::topic_name::GROUP_HISTORY;
use ottla_protocol::codec::Str;
use ottla_protocol::message;
use ottla_protocol::{DecodeError, EncodeError, Message, Reader, Writer};
use ottla_types::{TimestampMs, TopicPartition};

/// The number of rebalances that are kept for each group.
pub const SLOTS: i32 = 50;

/// The most moved partitions that are listed by name, so that a record always fits into its topic.
const MOVED_NAMED: usize = 2_000;

/// The version in which both messages are written.
const VERSION: i16 = 0;

message! {
    /// The group and the slot of a rebalance.
    pub message HistoryKey (flexible 0) {
        group: Str [0..];
        slot: i32 [0..];
    }

    /// A rebalance.
    pub message HistoryValue (flexible 0) {
        at_ms: i64 [0..];
        took_ms: i64 [0..];
        generation: i32 [0..];
        /// The cause's number: see `number`.
        cause: i8 [0..];
        member: Option<Str> [0..];
        client_id: Str [0..];
        client_host: Str [0..];
        reason: Str [0..];
        members: i32 [0..];
        /// The number of moved partitions; only the first ones are listed.
        moved_total: i32 [0..];
        moved: Vec<HistoryMoved> [0..];
    }

    /// A partition that changed its owner.
    pub struct HistoryMoved {
        topic: Str [0..];
        partition: i32 [0..];
        from: Option<Str> [0..];
        to: Option<Str> [0..];
    }
}

macro_rules! causes {
    ($($number:literal $cause:ident;)*) => {
        /// The stored number of a cause. The match is exhaustive, so no cause can be forgotten.
        fn number(cause: RebalanceCause) -> i8 {
            match cause {
                $(RebalanceCause::$cause => $number,)*
            }
        }

        fn cause_of(number: i8) -> Option<RebalanceCause> {
            match number {
                $($number => Some(RebalanceCause::$cause),)*
                _ => None,
            }
        }

        #[cfg(test)]
        const CAUSES: &[(i8, RebalanceCause)] = &[$(($number, RebalanceCause::$cause)),*];
    };
}

// Only ever add to this list: the numbers are on disks.
causes! {
    0 MemberJoined;
    1 MemberLeft;
    2 SessionTimedOut;
    3 PollTimedOut;
    4 RebalanceTimedOut;
    5 SubscriptionChanged;
    6 PartitionsChanged;
    7 LeaderRejoined;
    8 CoordinatorMoved;
    9 ProtocolChanged;
    10 MemberRemoved;
    11 MemberRejoined;
    12 WarmedUp;
    13 ConfigChanged;
}

/// The reason why a record cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// Its bytes are damaged.
    #[error("a record of {GROUP_HISTORY} cannot be read: {0}")]
    Damaged(#[from] DecodeError),
    /// It was written by a later version.
    #[error("a record of {GROUP_HISTORY} is of version {0}, which this version does not know")]
    UnknownVersion(i16),
    /// Its cause was added in a later version.
    #[error("a record of {GROUP_HISTORY} names cause {0}, which this version does not know")]
    UnknownCause(i8),
}

/// Returns the key and the value for a rebalance.
///
/// # Errors
/// A name is too long to encode.
pub fn encode(rebalance: &Rebalance) -> Result<(Bytes, Bytes), EncodeError> {
    let key = HistoryKey {
        group: (&*rebalance.group).into(),
        slot: rebalance.generation.rem_euclid(SLOTS),
    };
    let moved = rebalance.moved.iter().take(MOVED_NAMED).map(|moved| HistoryMoved {
        topic: moved.partition.topic.as_str().into(),
        partition: moved.partition.partition.0,
        from: moved.from.as_deref().map(Into::into),
        to: moved.to.as_deref().map(Into::into),
    });
    let value = HistoryValue {
        at_ms: rebalance.at.0,
        took_ms: rebalance.took_ms,
        generation: rebalance.generation,
        cause: number(rebalance.cause),
        member: rebalance.member.as_deref().map(Into::into),
        client_id: rebalance.client_id.as_str().into(),
        client_host: rebalance.client_host.as_str().into(),
        reason: rebalance.reason.as_str().into(),
        members: i32::try_from(rebalance.members).unwrap_or(i32::MAX),
        moved_total: i32::try_from(rebalance.moved.len()).unwrap_or(i32::MAX),
        moved: moved.collect(),
    };
    Ok((versioned(&key)?, versioned(&value)?))
}

/// A rebalance that was read from the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remembered {
    /// If very many partitions moved, it lists only the first ones.
    pub rebalance: Rebalance,
    /// The number of partitions that moved.
    pub moved_total: usize,
}

/// Reads a rebalance from a record.
///
/// # Errors
/// See [`HistoryError`].
pub fn decode(key: Bytes, value: Bytes) -> Result<Remembered, HistoryError> {
    let key: HistoryKey = unversioned(key)?;
    let value: HistoryValue = unversioned(value)?;
    let cause = cause_of(value.cause).ok_or(HistoryError::UnknownCause(value.cause))?;
    let moved = value.moved.iter().map(|moved| Moved {
        partition: TopicPartition::new(&*moved.topic, moved.partition),
        from: moved.from.as_deref().map(MemberId::from),
        to: moved.to.as_deref().map(MemberId::from),
    });
    let rebalance = Rebalance {
        group: GroupId::from(&*key.group),
        at: TimestampMs(value.at_ms),
        took_ms: value.took_ms,
        generation: value.generation,
        cause,
        member: value.member.as_deref().map(MemberId::from),
        client_id: value.client_id.to_string(),
        client_host: value.client_host.to_string(),
        reason: value.reason.to_string(),
        members: usize::try_from(value.members).unwrap_or(0),
        moved: moved.collect(),
    };
    Ok(Remembered { rebalance, moved_total: usize::try_from(value.moved_total).unwrap_or(0) })
}

fn versioned<M: Message>(message: &M) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    writer.put(&VERSION.to_be_bytes());
    message.encode(&mut writer, VERSION)?;
    Ok(writer.into_bytes())
}

fn unversioned<M: Message>(bytes: Bytes) -> Result<M, HistoryError> {
    let mut reader = Reader::new(bytes);
    match reader.i16()? {
        VERSION => {
            let message = M::decode(&mut reader, VERSION)?;
            reader.finish()?;
            Ok(message)
        }
        later => Err(HistoryError::UnknownVersion(later)),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn rebalance(cause: RebalanceCause) -> Rebalance {
        Rebalance {
            group: "g".into(),
            at: TimestampMs(1_700_000_000_000),
            took_ms: 12,
            generation: 57,
            cause,
            member: Some("m-1".into()),
            client_id: "c".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            reason: "it was time".to_owned(),
            members: 2,
            moved: vec![Moved {
                partition: TopicPartition::new("orders", 3),
                from: None,
                to: Some("m-2".into()),
            }],
        }
    }

    #[test]
    fn rebalance_record_round_trips_for_every_cause() {
        for (stored, cause) in CAUSES {
            assert_eq!(number(*cause), *stored);
            let (key, value) = encode(&rebalance(*cause)).unwrap();
            let remembered = Remembered { rebalance: rebalance(*cause), moved_total: 1 };
            assert_eq!(decode(key, value), Ok(remembered));
        }
    }

    #[test]
    fn rebalance_record_names_only_the_first_moved_partitions() {
        let mut many = rebalance(RebalanceCause::PartitionsChanged);
        many.moved = vec![many.moved[0].clone(); 100_000];
        let (key, value) = encode(&many).unwrap();
        assert!(value.len() < 500_000, "{}", value.len());
        let read = decode(key, value).unwrap();
        assert_eq!((read.moved_total, read.rebalance.moved.len()), (100_000, MOVED_NAMED));
    }

    #[test]
    fn rebalance_history_uses_fifty_keys_per_group() {
        let key = |generation| {
            let rebalance = Rebalance { generation, ..rebalance(RebalanceCause::MemberLeft) };
            encode(&rebalance).unwrap().0
        };
        assert_eq!(key(7), key(57));
        let keys: std::collections::BTreeSet<Bytes> = (0..500).map(key).collect();
        assert_eq!(keys.len(), 50);
    }

    /// The format is on disks, so it must never change.
    #[test]
    fn rebalance_record_matches_golden_bytes() {
        let (key, value) = encode(&rebalance(RebalanceCause::SessionTimedOut)).unwrap();
        assert_eq!(&key[..], [0, 0, 2, b'g', 0, 0, 0, 7, 0]);
        #[rustfmt::skip]
        let expected: &[u8] = &[
            0, 0,                                              // version
            0, 0, 1, 0x8b, 0xcf, 0xe5, 0x68, 0,                // at
            0, 0, 0, 0, 0, 0, 0, 12,                           // took
            0, 0, 0, 57,                                       // generation
            2,                                                 // cause
            4, b'm', b'-', b'1',                               // member
            2, b'c',                                           // client id
            11, b'/', b'1', b'2', b'7', b'.', b'0', b'.', b'0', b'.', b'1',
            12, b'i', b't', b' ', b'w', b'a', b's', b' ', b't', b'i', b'm', b'e',
            0, 0, 0, 2,                                        // members
            0, 0, 0, 1,                                        // moved in all
            2,                                                 // one moved
            7, b'o', b'r', b'd', b'e', b'r', b's',
            0, 0, 0, 3,                                        // partition
            0,                                                 // from nobody
            4, b'm', b'-', b'2',                               // to
            0, 0,                                              // no tags
        ];
        assert_eq!(&value[..], expected);
    }

    #[test]
    fn unknown_or_truncated_rebalance_record_is_an_error() {
        let (key, value) = encode(&rebalance(RebalanceCause::MemberLeft)).unwrap();
        let mut later = value.to_vec();
        later[1] = 9;
        let unknown = decode(key.clone(), later.into());
        assert_eq!(unknown, Err(HistoryError::UnknownVersion(9)));
        let mut strange = value.to_vec();
        strange[22] = 99;
        assert_eq!(decode(key.clone(), strange.into()), Err(HistoryError::UnknownCause(99)));
        for cut in 0..value.len() {
            assert!(decode(key.clone(), value.slice(..cut)).is_err(), "{cut}");
        }
    }
}
