//! Subscriptions and assignments in the form that members of the classic protocol exchange.

use bytes::Bytes;

use crate::group::assignor::Partitions;
use ottla_metadata::Image;
use ottla_protocol::Str;
use ottla_protocol::codec::DecodeError;
use ottla_protocol::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartitions,
    decode_versioned, encode_versioned,
};

/// The latest version in which assignments are written.
const LATEST_ASSIGNMENT: i16 = 3;

/// Decodes a classic member's subscription.
pub(super) fn subscription_of(
    metadata: Bytes,
) -> Result<ConsumerProtocolSubscription, DecodeError> {
    decode_versioned(metadata)
}

/// Converts topic names to ids. Leaves out topics that do not exist.
pub(super) fn by_id(topics: &[ConsumerProtocolTopicPartitions], image: &Image) -> Partitions {
    Partitions::of(
        topics.iter().filter_map(|one| Some((image.topic(&one.topic)?.id, one.partitions.clone()))),
    )
}

/// Encodes an assignment for a classic member, in the version of its subscription.
pub(super) fn encoded(assigned: &Partitions, subscription: &Bytes, image: &Image) -> Bytes {
    let version = subscription.first_chunk::<2>().map_or(0, |bytes| i16::from_be_bytes(*bytes));
    let assigned_partitions = by_name(assigned, image);
    let assignment = ConsumerProtocolAssignment { assigned_partitions, user_data: None };
    encode_versioned(&assignment, version.clamp(0, LATEST_ASSIGNMENT)).unwrap_or_default()
}

/// Converts topic ids to names. Leaves out topics that no longer exist.
pub(super) fn by_name(
    partitions: &Partitions,
    image: &Image,
) -> Vec<ConsumerProtocolTopicPartitions> {
    let topics = partitions.topics().filter_map(|(topic, partitions)| {
        let topic = Str::from(image.topic_name(topic)?.as_str());
        Some(ConsumerProtocolTopicPartitions { topic, partitions: partitions.to_vec() })
    });
    topics.collect()
}
