//! The keys of streams groups, together.
//!
//! Release 0.2.0 took them with any value and ignored them. A file that it took must still start,
//! so a wrong value there is a remark, not a fault.

use std::time::Duration;

use crate::groups::{bounded, in_time, is_protocol_on, note_if_beyond};
use crate::review::Review;
use ottla_metadata::group_config::distinct_names;
use ottla_metadata::streams_settings::StreamsDefaults;
use ottla_types::NodeId;

const STREAMS: &str = "group.streams.";

pub(super) fn read(review: &mut Review<'_>, node_id: NodeId) -> StreamsDefaults {
    let [session, heartbeat, assignment] =
        ["session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"]
            .map(|name| bounded(review, STREAMS, name, Duration::from_millis));
    let offsets =
        ["group.streams.task.offset.interval.ms", "group.streams.min.task.offset.interval.ms"];
    let [task_offset_interval, min_task_offset_interval] = offsets.map(|key| review.millis(key));
    note_if_beyond(review, task_offset_interval < min_task_offset_interval, "greater", offsets);
    let [standby_replicas, max_standby_replicas] = replicas(review, "standby");
    let [warmup_replicas, max_warmup_replicas] = replicas(review, "warmup");
    StreamsDefaults {
        node_id,
        is_allowed: is_protocol_on(review, "streams"),
        max_size: review.number("group.streams.max.size"),
        stores_descriptions: review.values.is_true("ottla.streams.topology.description.enable"),
        session_timeout: session.0,
        session_timeouts: session.1,
        heartbeat_interval: in_time(review, STREAMS, heartbeat.0, session.0),
        heartbeat_intervals: heartbeat.1,
        assignment_interval: assignment.0,
        assignment_intervals: assignment.1,
        initial_rebalance_delay: review.millis("group.streams.initial.rebalance.delay.ms"),
        task_offset_interval,
        min_task_offset_interval,
        standby_replicas,
        max_standby_replicas,
        warmup_replicas,
        max_warmup_replicas,
        acceptable_recovery_lag: review.number("group.streams.acceptable.recovery.lag"),
        rack_tags: rack_tags(review),
    }
}

/// Reads how many copies of that kind groups have, and the most that they may choose.
fn replicas(review: &mut Review<'_>, kind: &str) -> [usize; 2] {
    let keys = ["num", "max"].map(|word| format!("{STREAMS}{word}.{kind}.replicas"));
    let keys = keys.each_ref().map(String::as_str);
    let [count, most] = keys.map(|key| review.number(key));
    note_if_beyond(review, count > most, "less", keys);
    [count, most]
}

fn rack_tags(review: &mut Review<'_>) -> Vec<String> {
    let key = "group.streams.rack.aware.assignment.tags";
    let given = review.values.get(key).unwrap_or_default();
    let tags = distinct_names(given);
    if !given.is_empty() && given.split(',').count() > tags.len() {
        let used = tags.join(",");
        let message =
            format!("{key} must not contain empty or duplicate tag keys; used is: {used}");
        review.out_of_bounds(&[key], message);
    }
    tags
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::combined_node_with as load;

    #[test]
    fn streams_key_defaults_equal_those_of_the_coordinator() {
        let config = load("");
        let defaults = StreamsDefaults { node_id: NodeId(1), ..StreamsDefaults::default() };
        assert_eq!((config.groups.group.streams, config.remarks), (defaults, Vec::new()));
    }

    #[test]
    fn every_streams_key_is_read() {
        let lines = [
            "max.size=1",
            "min.heartbeat.interval.ms=2",
            "heartbeat.interval.ms=3",
            "max.heartbeat.interval.ms=4",
            "min.session.timeout.ms=5",
            "session.timeout.ms=6",
            "max.session.timeout.ms=7",
            "min.assignment.interval.ms=8",
            "assignment.interval.ms=9",
            "max.assignment.interval.ms=10",
            "initial.rebalance.delay.ms=11",
            "min.task.offset.interval.ms=12",
            "task.offset.interval.ms=13",
            "num.standby.replicas=14",
            "max.standby.replicas=15",
            "num.warmup.replicas=16",
            "max.warmup.replicas=17",
            "acceptable.recovery.lag=18",
            "rack.aware.assignment.tags=zone, host",
            "assignors=org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor",
        ];
        let config = load(&format!(
            "{STREAMS}{}\nottla.streams.topology.description.enable=false\n\
             group.coordinator.rebalance.protocols=classic,consumer",
            lines.join(&format!("\n{STREAMS}"))
        ));
        let millis = Duration::from_millis;
        let expected = StreamsDefaults {
            node_id: NodeId(1),
            is_allowed: false,
            max_size: 1,
            stores_descriptions: false,
            heartbeat_interval: millis(3),
            heartbeat_intervals: millis(2)..=millis(4),
            session_timeout: millis(6),
            session_timeouts: millis(5)..=millis(7),
            assignment_interval: millis(9),
            assignment_intervals: millis(8)..=millis(10),
            initial_rebalance_delay: millis(11),
            min_task_offset_interval: millis(12),
            task_offset_interval: millis(13),
            standby_replicas: 14,
            max_standby_replicas: 15,
            warmup_replicas: 16,
            max_warmup_replicas: 17,
            acceptable_recovery_lag: 18,
            rack_tags: vec!["zone".to_owned(), "host".to_owned()],
        };
        assert_eq!((config.groups.group.streams, config.remarks), (expected, Vec::new()));
    }

    #[test]
    fn file_with_wrong_streams_keys_starts_with_a_remark() {
        for (line, says) in [
            ("max.size=0", "at least 1; the default is used: 2147483647"),
            ("num.standby.replicas=some", "the default is used: 0"),
            ("assignors=com.example.Mine,sticky", "the default is used: sticky"),
            ("session.timeout.ms=10000", "greater than or equal to group.streams.min.session."),
            ("num.standby.replicas=3", "less than or equal to group.streams.max.standby."),
            ("max.warmup.replicas=1", "less than or equal to group.streams.max.warmup."),
            ("task.offset.interval.ms=1", "greater than or equal to group.streams.min.task."),
            ("rack.aware.assignment.tags=a,b,a", "duplicate tag keys; used is: a,b"),
            ("rack.aware.assignment.tags=a,,b", "duplicate tag keys; used is: a,b"),
        ] {
            let remarks = load(&format!("{STREAMS}{line}")).remarks;
            assert!(remarks.len() == 1 && remarks[0].contains(says), "{line}: {remarks:?}");
        }
        let hasty =
            load("group.streams.min.session.timeout.ms=1\ngroup.streams.session.timeout.ms=3000");
        assert_eq!(hasty.groups.group.streams.heartbeat_interval, Duration::from_secs(1));
        let plug_in = "group.streams.topology.description.plugin.class";
        let config = load(&format!("{plug_in}=com.example.Store"));
        assert_eq!(config.values.ignored, [plug_in]);
        assert!(config.groups.group.streams.stores_descriptions);
    }
}
