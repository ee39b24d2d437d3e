//! DescribeActivity (key 10003), version 0: a broker's recent throughput, for the console. Each
//! broker knows only its own part.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

message! {
    /// Asks for a broker's recent activity.
    pub request DescribeActivityRequest: ApiKey::DescribeActivity, (0..=0, flexible 0) => DescribeActivityResponse {
        /// Only samples taken after this time, in ms since the epoch; 0: all of the last half hour.
        after_ms: i64 [0..];
        /// True to include the present rates and sizes of topics.
        with_topics: bool [0..];
        /// The groups whose lag over time is wanted.
        groups: Vec<Str> [0..];
        /// True to include the average throughput of partitions.
        with_partitions: bool [0.., tag 0];
    }

    /// A broker's recent activity.
    pub message DescribeActivityResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        /// The time between two samples.
        interval_ms: i32 [0..];
        /// Oldest first; their times are multiples of the interval.
        samples: Vec<ActivitySample> [0..];
        /// The topics that have a replica on the broker.
        topics: Vec<ActivityOfTopic> [0..];
        /// The wanted groups that the broker coordinates.
        groups: Vec<ActivityOfGroup> [0..];
        /// The partitions with traffic on the broker.
        partitions: Vec<ActivityOfPartition> [0.., tag 0];
    }

    /// The rates in the interval that ended at `at_ms`.
    pub struct ActivitySample {
        /// The time, in ms since the epoch.
        at_ms: i64 [0..];
        /// Bytes a second from producers.
        bytes_in: i64 [0..];
        /// Bytes a second to consumers.
        bytes_out: i64 [0..];
        /// Records a second from producers.
        records_in: i64 [0..];
    }

    /// One topic's present rates and size.
    pub struct ActivityOfTopic {
        name: Str [0..];
        /// Bytes a second from producers.
        bytes_in: i64 [0..];
        /// Bytes a second to consumers.
        bytes_out: i64 [0..];
        /// Records a second from producers.
        records_in: i64 [0..];
        /// The size of the logs that the broker leads, so that the sum over all brokers counts each
        /// partition once.
        size_bytes: i64 [0..];
    }

    /// One partition's throughput, on average of about the last half hour.
    pub struct ActivityOfPartition {
        topic: Str [0..];
        partition: i32 [0..];
        /// Bytes a second from producers.
        bytes_in: i64 [0..];
        /// Bytes a second to consumers.
        bytes_out: i64 [0..];
    }

    /// One group's lag over time.
    pub struct ActivityOfGroup {
        group_id: Str [0..];
        /// One sample for each minute of the last hour, oldest first.
        lags: Vec<LagSample> [0..];
    }

    /// A group's lag at one time.
    pub struct LagSample {
        /// The time, in ms since the epoch.
        at_ms: i64 [0..];
        /// The number of records that the group had yet to read.
        records: i64 [0..];
    }
}
