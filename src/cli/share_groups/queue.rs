//! `--describe --queue`: what waits, who holds what, what is dead, and why a partition stands still.

use std::time::Duration;

use crate::cli::consumer_groups::describe::or_missing;
use crate::cli::share_groups::describe::table;
use crate::client::shares::overview::QueueOverview;
use crate::types::TimestampMs;
use crate::types::text::printable;

pub(super) fn text(queue: &QueueOverview, now: TimestampMs, is_verbose: bool) -> String {
    let group = printable(&queue.group.group_id);
    if queue.partitions.is_empty() {
        return format!("\nShare group '{group}' has no offset information.\n");
    }
    let mut text = partitions(queue, now, is_verbose) + &holders(queue, is_verbose);
    let standstills = queue.partitions.iter().filter_map(|it| {
        Some(format!("{}: {}\n", it.partition, printable(it.standstill.as_deref()?)))
    });
    let standstills: String = standstills.collect();
    if !standstills.is_empty() {
        text += &format!("\n{standstills}");
    }
    match &queue.dead_letters {
        Some(letters) => {
            let topic = printable(&letters.topic);
            text += &match letters.records {
                Some(count) => format!(
                    "\nDead letters in topic {topic}: {count}; 'ottla dlq list --group {group}' shows this group's.\n"
                ),
                None => format!(
                    "\nDead letters go to topic {topic}, which does not exist or is away.\n"
                ),
            };
        }
        None if queue.partitions.iter().any(|it| it.dead.is_some_and(|dead| dead > 0)) => {
            text += "\nDead records are skipped. The group's config errors.deadletterqueue.topic.name keeps them.\n";
        }
        None => {}
    }
    text
}

fn partitions(queue: &QueueOverview, now: TimestampMs, is_verbose: bool) -> String {
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("START-OFFSET", 13),
        ("WAITING", 10),
        ("IN-FLIGHT", 10),
        ("RETRYING", 9),
        ("DEAD", 7),
        ("OLDEST", 0),
    ];
    let age = |at: TimestampMs| u64::try_from(now.0.saturating_sub(at.0)).unwrap_or(0);
    let rows = queue.partitions.iter().map(|it| {
        [
            queue.group.group_id.clone(),
            it.partition.topic.to_string(),
            it.partition.partition.to_string(),
            or_missing(it.start_offset),
            or_missing(it.waiting),
            or_missing(it.in_flight),
            or_missing(it.retrying),
            or_missing(it.dead),
            or_missing(it.oldest.map(|at| span(Duration::from_millis(age(at))))),
        ]
    });
    table(columns, rows, if is_verbose { &[] } else { &["START-OFFSET"] })
}

fn holders(queue: &QueueOverview, is_verbose: bool) -> String {
    let columns = [
        ("HELD-BY", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("PARTITION", 10),
        ("RECORDS", 8),
        ("FIRST-OFFSET", 13),
        ("DELIVERY", 9),
        ("LOCK-ENDS-IN", 0),
    ];
    let mut rows = Vec::new();
    for partition in &queue.partitions {
        rows.extend(partition.holders.iter().map(|holder| {
            [
                holder.client_id.clone().unwrap_or_else(|| holder.member_id.clone()),
                holder.member_id.clone(),
                or_missing(holder.host.as_ref()),
                partition.partition.to_string(),
                holder.records.to_string(),
                holder.first_offset.to_string(),
                holder.delivery_count.to_string(),
                span(holder.lock_expires_in),
            ]
        }));
    }
    if rows.is_empty() {
        return String::new();
    }
    table(columns, rows, if is_verbose { &[] } else { &["CONSUMER-ID"] })
}

/// A time in one word, so that scripts can split the columns at spaces.
fn span(time: Duration) -> String {
    match time.as_secs() {
        0 => format!("{}ms", time.as_millis()),
        seconds @ 1..120 => format!("{seconds}s"),
        seconds @ 120..7_200 => format!("{}min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::groups::Coordinator;
    use crate::client::shares::admin::ShareGroupDescription;
    use crate::client::shares::overview::{DeadLetterTopic, Holder, QueuePartition};
    use crate::net::transport::HostPort;
    use crate::types::{NodeId, Offset, TopicPartition};

    #[test]
    fn queue_shows_its_holders_its_standstills_and_its_dead_letters() {
        let holder = Holder {
            member_id: "m".to_owned(),
            client_id: Some("worker\x1b[2J".to_owned()),
            host: Some("/10.0.0.7".to_owned()),
            records: 3,
            first_offset: Offset(4),
            delivery_count: 2,
            lock_expires_in: Duration::from_secs(12),
        };
        let partition = QueuePartition {
            partition: TopicPartition::new("jobs", 0),
            start_offset: Some(Offset(4)),
            lag: Some(10),
            waiting: Some(7),
            in_flight: Some(3),
            retrying: None,
            dead: Some(1),
            oldest: Some(TimestampMs(0)),
            standstill: Some("All\nlocks are taken.".to_owned()),
            holders: vec![holder],
        };
        let group = ShareGroupDescription {
            group_id: "g".to_owned(),
            state: "Stable".to_owned(),
            assignor: "simple".to_owned(),
            group_epoch: 1,
            assignment_epoch: 1,
            members: Vec::new(),
            coordinator: Coordinator { node: NodeId(1), address: HostPort::new("a", 9092) },
        };
        let letters =
            DeadLetterTopic { topic: "dlq.g".into(), copies_record: false, records: Some(1) };
        let queue =
            QueueOverview { group, partitions: vec![partition], dead_letters: Some(letters) };
        let text = text(&queue, TimestampMs(180_000), false);
        let lines = text.lines().filter(|line| !line.is_empty());
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            lines.map(words).collect::<Vec<_>>(),
            [
                "GROUP TOPIC PARTITION WAITING IN-FLIGHT RETRYING DEAD OLDEST",
                "g jobs 0 7 3 - 1 3min",
                "HELD-BY HOST PARTITION RECORDS FIRST-OFFSET DELIVERY LOCK-ENDS-IN",
                "worker\u{fffd}[2J /10.0.0.7 jobs-0 3 4 2 12s",
                "jobs-0: All\u{fffd}locks are taken.",
                "Dead letters in topic dlq.g: 1; 'ottla dlq list --group g' shows this group's.",
            ]
        );
    }
}
