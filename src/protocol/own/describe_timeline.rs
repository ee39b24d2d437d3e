//! DescribeTimeline (key 10002), version 0: the events in the cluster, in order, with their causes.
//! Every broker answers from its own copy of the metadata; all copies have the same events. Tagged
//! fields were added later: clients that do not know them skip them.

use crate::ApiKey;
use crate::codec::Str;
use crate::message;

/// The [`TimelineEvent::kind`] for a created topic.
pub const TOPIC_CREATED: i8 = 8;
/// The [`TimelineEvent::kind`] for a deleted topic.
pub const TOPIC_DELETED: i8 = 10;

message! {
    /// Asks for a part of the timeline.
    pub request DescribeTimelineRequest: ApiKey::DescribeTimeline, (0..=0, flexible 0) => DescribeTimelineResponse {
        /// Only events older than this one; -1: from the newest on.
        before_id: i64 [0..] = -1;
        /// Only events newer than this one, the oldest first; -1: the newest first.
        after_id: i64 [0..] = -1;
        /// The maximum number of events.
        limit: i32 [0..] = 200;
        /// Only events about this topic, each reduced to its effect on this topic; null: all.
        topic: Option<Str> [0..];
        /// True to merge what one client did to many topics within a short time into one event. It
        /// has the id of the last of the merged events.
        in_bursts: bool [0.., tag 0];
    }

    /// A part of the timeline.
    pub message DescribeTimelineResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        error_message: Option<Str> [0..];
        events: Vec<DescribedEvent> [0..];
        /// True if more events match the request.
        has_more: bool [0..];
        /// The state of the requested topic. 1: it exists, 2: it was deleted, 3: neither it nor an
        /// event about it is known. 0: no topic was requested, or the broker does not say.
        topic_state: i8 [0.., tag 0];
        /// The present leaders of the requested topic, since when and why, in words. Times in it
        /// are UTC.
        leaders_now: Vec<Str> [0.., tag 1];
    }

    /// An event, as data and in words.
    pub struct DescribedEvent {
        /// The event in words. Times in it are UTC.
        sentence: Str [0..];
        /// The data behind the sentence.
        facts: TimelineEvent [0..];
    }

    /// The data of one event. Fields that do not apply to its kind have their defaults. Snapshots
    /// of the metadata also hold events in this form.
    pub struct TimelineEvent {
        /// Increases from event to event.
        id: i64 [0..];
        /// The time of the controller's decision, by the controller's clock.
        at_ms: i64 [0..];
        /// 1: a new active controller; a broker 2: registered, 3: came into service, 4: went out of
        /// service, 5: asked to stop, 6: lost a data directory, 7: was removed; a topic 8: was
        /// created, 9: got more partitions, 10: was deleted; 11: new leaders; 12: a changed ISR;
        /// 13: a changed configuration; 14: a changed feature level; 15: who may do what has changed, or
        /// somebody was refused something; 16: the cluster itself moves a replica; 17: it has begun or
        /// ceased to balance or heal itself.
        kind: i8 [0..];
        /// The cause, by its number in the metadata; -1: not known.
        cause: i16 [0..] = -1;
        /// The broker that caused the event; -1: none.
        cause_node: i32 [0..] = -1;
        /// The time when that broker was last heard from, or its connection broke; -1: not known.
        since_ms: i64 [0.., tag 0] = -1;
        /// The client that requested it; null: none, or not known.
        asked_by: Option<Str> [0.., tag 16];
        /// The topic, if there is only one.
        topic: Option<Str> [0.., tag 1];
        /// The partition, if there is only one.
        partition: i32 [0.., tag 2] = -1;
        /// The number of topics, if there are several.
        topics: i32 [0.., tag 3];
        /// The number of partitions, if there are several.
        partitions: i32 [0.., tag 4];
        /// The former leaders, the replicas that left the ISR, or those that are given up; -1 among
        /// leaders: no leader.
        from_nodes: Vec<i32> [0.., tag 5];
        /// The new leaders, the replicas that joined the ISR, or those that are made; -1 among leaders:
        /// no leader.
        to_nodes: Vec<i32> [0.., tag 6];
        /// The new ISR, if there is only one partition. If replicas move: all of them.
        isr: Vec<i32> [0.., tag 7];
        /// The former leader epoch, number of partitions, or feature level.
        from_number: i64 [0.., tag 8] = -1;
        /// The new leader epoch, controller term, number of partitions or of replicas, or feature
        /// level.
        to_number: i64 [0.., tag 9] = -1;
        /// The broker or controller that the event is about; -1: none.
        node_id: i32 [0.., tag 15] = -1;
        /// The type of the configured resource, by Kafka's number.
        resource_type: i8 [0.., tag 10];
        /// The name of the configured resource; empty: all brokers.
        resource_name: Option<Str> [0.., tag 11];
        /// The configuration key, or the feature.
        key: Option<Str> [0.., tag 12];
        /// The former value; null: the default.
        from_value: Option<Str> [0.., tag 13];
        /// The new value; null: the default. Of who may do what, and of balancing: the change in words.
        to_value: Option<Str> [0.., tag 14];
        /// The partitions, if there are several. Only in snapshots.
        touched: Vec<TouchedPartition> [0.., tag 17];
        /// True if this event is merged into a later one. Only in snapshots.
        is_in_burst: bool [0.., tag 18];
        /// The events merged into this one, including itself.
        burst: Option<ToldBurst> [0.., tag 19];
    }

    /// The effect on one partition of an event about several.
    pub struct TouchedPartition {
        topic: Str [0..];
        partition: i32 [0..];
        /// The former leader, or the replica that left the ISR; -1: none.
        from_node: i32 [0..];
        /// The new leader, or the replica that joined the ISR; -1: none.
        to_node: i32 [0..];
    }

    /// Events of one kind that one client caused within a short time.
    pub struct ToldBurst {
        /// The time of the first event.
        since_ms: i64 [0..];
        /// The number of events.
        events: i32 [0..];
        /// The number of partitions affected.
        partitions: i32 [0..];
        /// The names of the first things affected.
        names: Vec<Str> [0..];
        /// The ids of the first events, while there are still too few to merge.
        first_ids: Vec<i64> [0..];
    }
}
