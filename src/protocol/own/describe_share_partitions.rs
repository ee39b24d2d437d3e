//! DescribeSharePartitions (key 10009), version 0: what a share group has in flight, as the leaders of
//! its partitions see it. Kafka's APIs tell only the start offset and the lag.

use bytes::Bytes;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks a broker about partitions that it leads.
    pub request DescribeSharePartitionsRequest: ApiKey::DescribeSharePartitions, (0..=0, flexible 0) => DescribeSharePartitionsResponse {
        group_id: Str [0..];
        partitions: Vec<RequestedSharePartition> [0..];
    }

    /// One partition.
    pub struct RequestedSharePartition {
        topic: Str [0..];
        partition: i32 [0..];
        /// From DescribeShareGroupOffsets; -1: none. The leader knows it only while members fetch.
        start_offset: i64 [0..] = -1;
        /// From there too. It includes the sleepers that are due, which lie before the start offset.
        lag: i64 [0.., tag 0];
    }

    /// The partitions, in the order of the request.
    pub message DescribeSharePartitionsResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        partitions: Vec<DescribedSharePartition> [0..];
    }

    /// A share partition on its leader. -1 stands for what is not known.
    pub struct DescribedSharePartition {
        topic: Str [0..];
        partition: i32 [0..];
        error_code: i16 [0..];
        /// The number of members that fetch from it. Without any the counts below are -1, and the lag is
        /// what waits.
        sessions: i32 [0..];
        start_offset: i64 [0..] = -1;
        high_watermark: i64 [0..] = -1;
        /// The offsets that no member holds and that are not complete. Includes `retrying`.
        waiting: i64 [0..] = -1;
        /// The records that members hold.
        in_flight: i64 [0..] = -1;
        /// The records that wait or are held, and whose first delivery has failed.
        retrying: i64 [0..] = -1;
        /// The records that were rejected or delivered too often, since the leader loaded the partition.
        dead: i64 [0..] = -1;
        /// The timestamp of the batch with the oldest record that is not complete.
        oldest_timestamp: i64 [0..] = -1;
        /// Why the partition delivers nothing although records wait, and the mend; null if it does.
        standstill: Option<Str> [0..];
        /// The members that hold records: at most 100, those with the lowest offsets.
        holders: Vec<SharePartitionHolder> [0..];
        /// The records whose delay or back-off is not over. They are not part of `waiting`.
        sleeping: i64 [0..] = -1;
        /// With `ottla.share.order=key`: the keys with most records that wait for each other, at most 5.
        hot_keys: Vec<HotKey> [0..];
        /// Sentences about lost sleepers, and about delays that are unreadable or longer than the retention.
        notices: Vec<Str> [0..];
    }

    /// A key whose records wait for each other.
    pub struct HotKey {
        /// Its first 256 bytes; null if they cannot be read, or the caller may not read the topic.
        key: Option<Bytes> [0..];
        records: i64 [0..];
        /// The record for which the others wait.
        first_offset: i64 [0..];
        /// The end of that record's back-off; -1 if it has none.
        due_ms: i64 [0..] = -1;
    }

    /// A member that holds records.
    pub struct SharePartitionHolder {
        member_id: Str [0..];
        records: i64 [0..];
        first_offset: i64 [0..];
        /// The highest delivery count among them.
        delivery_count: i16 [0..];
        /// The time until its first lock expires.
        lock_expires_in_ms: i64 [0..];
    }
}
