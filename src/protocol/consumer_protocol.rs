//! The subscriptions and assignments that consumers put into the classic group protocol's opaque
//! fields, when the protocol type is `consumer`: a version, then the message. A version above the
//! latest known one is read as the latest, since newer versions only add fields at the end.

use bytes::Bytes;

use crate::codec::{DecodeError, EncodeError, Message, Reader, Str, Writer};
use crate::message;

/// The protocol type of consumers.
pub const CONSUMER: &str = "consumer";

/// The latest known version of both messages.
const LATEST: i16 = 3;

message! {
    /// A member's subscription: the protocol metadata in JoinGroup.
    pub message ConsumerProtocolSubscription (flexible i16::MAX) {
        topics: Vec<Str> [0..];
        user_data: Option<Bytes> [0..];
        /// The partitions that the member owns (KIP-429).
        owned_partitions: Vec<ConsumerProtocolTopicPartitions> [1..; ignorable];
        /// The generation in which the member got these partitions; -1: none.
        generation_id: i32 [2..; ignorable] = -1;
        rack_id: Option<Str> [3..; ignorable];
    }

    /// Partitions of one topic.
    pub struct ConsumerProtocolTopicPartitions {
        topic: Str [0..];
        partitions: Vec<i32> [0..];
    }

    /// A member's assignment in SyncGroup.
    pub message ConsumerProtocolAssignment (flexible i16::MAX) {
        assigned_partitions: Vec<ConsumerProtocolTopicPartitions> [0..];
        user_data: Option<Bytes> [0..];
    }
}

/// Reads a subscription or an assignment that is preceded by its version.
///
/// # Errors
/// The bytes are not such a message, or their version is negative.
pub fn decode_versioned<M: Message>(bytes: Bytes) -> Result<M, DecodeError> {
    let (version, body) = split_version(bytes)?;
    M::decode(&mut Reader::new(body), version.min(LATEST))
}

fn split_version(bytes: Bytes) -> Result<(i16, Bytes), DecodeError> {
    match bytes.first_chunk::<2>() {
        Some(version) if i16::from_be_bytes(*version) >= 0 => {
            Ok((i16::from_be_bytes(*version), bytes.slice(2..)))
        }
        _ => Err(DecodeError::BadLength(-1)),
    }
}

/// Writes a subscription or an assignment in `version`, preceded by that version.
///
/// # Errors
/// A field has a value that `version` cannot express.
pub fn encode_versioned<M: Message>(message: &M, version: i16) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    writer.put(&version.to_be_bytes());
    message.encode(&mut writer, version)?;
    Ok(writer.into_bytes())
}
