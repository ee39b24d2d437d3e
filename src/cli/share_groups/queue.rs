//! `--describe --queue`: what waits or sleeps, who holds what, what is dead, and why a partition stands
//! still.

use crate::consumer_groups::describe::or_missing;
use crate::share_groups::times::{between, span};
use crate::table::table;
use ottla_client::shares::overview::QueueOverview;
use ottla_types::TimestampMs;
use ottla_types::text::{printable, shell_option};

pub(super) fn text(queue: &QueueOverview, now: TimestampMs, is_verbose: bool) -> String {
    let group = printable(&queue.group.group_id);
    if queue.partitions.is_empty() {
        return format!("\nShare group '{group}' has no offset information.\n");
    }
    let mut text = partitions(queue, now, is_verbose) + &holders(queue, is_verbose);
    text += &hot_keys(queue, now);
    let mut notes = Vec::new();
    for it in &queue.partitions {
        let all = it.standstill.iter().chain(&it.notices);
        notes.extend(all.map(|note| format!("{}: {}\n", it.partition, printable(note))));
    }
    if !notes.is_empty() {
        text += &format!("\n{}", notes.concat());
    }
    match &queue.dead_letters {
        Some(letters) => {
            let topic = printable(&letters.topic);
            text += &match letters.records {
                Some(count) => format!(
                    "\nDead letters in topic {topic}: {count}; 'ottla dlq list {}' shows this group's.\n",
                    shell_option("--group", &queue.group.group_id)
                ),
                None => format!(
                    "\nDead letters go to topic {topic}, which does not exist or is away.\n"
                ),
            };
        }
        None if queue.partitions.iter().any(|it| it.dead.is_some_and(|dead| dead > 0)) => {
            text += match queue.has_configs {
                true => {
                    "\nDead records are skipped. The group's config errors.deadletterqueue.topic.name keeps them.\n"
                }
                false => {
                    "\nThe group's configs, which say where dead records go, could not be read. That takes DescribeConfigs on the group.\n"
                }
            };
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
        ("SLEEPING", 9),
        ("DEAD", 7),
        ("LOST", 5),
        ("OLDEST", 0),
    ];
    let rows = queue.partitions.iter().map(|it| {
        [
            queue.group.group_id.clone(),
            it.partition.topic.to_string(),
            it.partition.partition.to_string(),
            or_missing(it.start_offset),
            or_missing(it.waiting),
            or_missing(it.in_flight),
            or_missing(it.retrying),
            or_missing(it.sleeping),
            or_missing(it.dead),
            or_missing(it.lost),
            or_missing(it.oldest.map(|at| between(at, now))),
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

fn hot_keys(queue: &QueueOverview, now: TimestampMs) -> String {
    let columns = [
        ("PARTITION", 15),
        ("RECORDS", 8),
        ("FIRST-OFFSET", 13),
        ("BACK-OFF-ENDS-IN", 17),
        ("HOT-KEY", 0),
    ];
    let mut rows = Vec::new();
    for partition in &queue.partitions {
        rows.extend(partition.hot_keys.iter().map(|hot| {
            [
                partition.partition.to_string(),
                hot.records.to_string(),
                hot.first_offset.to_string(),
                or_missing(hot.due.map(|due| between(now, due))),
                or_missing(hot.key.as_deref().map(key_text)),
            ]
        }));
    }
    if rows.is_empty() {
        return String::new();
    }
    table(columns, rows, &[])
}

/// Producers choose keys. So a key stays in its line, and in quotes it cannot pass for anything else.
fn key_text(key: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in key.utf8_chunks() {
        text.extend(chunk.valid().escape_debug());
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text + "\""
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;

    use super::*;
    use ottla_client::groups::Coordinator;
    use ottla_client::shares::admin::ShareGroupDescription;
    use ottla_client::shares::overview::{DeadLetterTopic, Holder, HotKey, QueuePartition};
    use ottla_net::transport::HostPort;
    use ottla_types::{NodeId, Offset, TopicPartition};

    #[test]
    fn queue_shows_its_holders_hot_keys_notices_and_dead_letters() {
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
            sleeping: Some(5),
            lost: Some(2),
            hot_keys: vec![HotKey {
                key: Some(Bytes::from_static(b"gr\xc3\xbcn\n\x1b[2J\xff")),
                records: 6,
                first_offset: Offset(2),
                due: Some(TimestampMs(189_000)),
            }],
            notices: vec!["Two are lost.".to_owned()],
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
        let queue = QueueOverview {
            group,
            partitions: vec![partition],
            dead_letters: Some(letters),
            backoff_ms: Vec::new(),
            orders_keys: true,
            has_configs: true,
        };
        for has_configs in [true, false] {
            let queue = QueueOverview { dead_letters: None, has_configs, ..queue.clone() };
            assert_eq!(text(&queue, TimestampMs(0), false).contains("are skipped"), has_configs);
        }
        let text = text(&queue, TimestampMs(180_000), false);
        let lines = text.lines().filter(|line| !line.is_empty());
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            lines.map(words).collect::<Vec<_>>(),
            [
                "GROUP TOPIC PARTITION WAITING IN-FLIGHT RETRYING SLEEPING DEAD LOST OLDEST",
                "g jobs 0 7 3 - 5 1 2 3min",
                "HELD-BY HOST PARTITION RECORDS FIRST-OFFSET DELIVERY LOCK-ENDS-IN",
                "worker\u{fffd}[2J /10.0.0.7 jobs-0 3 4 2 12s",
                "PARTITION RECORDS FIRST-OFFSET BACK-OFF-ENDS-IN HOT-KEY",
                r#"jobs-0 6 2 9s "grün\n\u{1b}[2J\xff""#,
                "jobs-0: All\u{fffd}locks are taken.",
                "jobs-0: Two are lost.",
                "Dead letters in topic dlq.g: 1; 'ottla dlq list --group g' shows this group's.",
            ]
        );
    }
}
