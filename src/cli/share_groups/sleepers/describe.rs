//! `--describe --sleepers`: what sleeps until when, in sum and for one record.

use crate::consumer_groups::describe::or_missing;
use crate::share_groups::sleepers::args::{Shown, partitions};
use crate::share_groups::times::{between, moment, until};
use crate::table::table;
use ottla_client::shares::sleepers::{
    PartitionSleepers, RecordSleep, SleeperOverview, SleeperSums, SleepingRecord,
};
use ottla_client::{ClientFailure, Cluster};
use ottla_types::text::printable;
use ottla_types::{Offset, TimestampMs, TopicPartition};

/// Returns the text, and whether all leaders have answered.
pub(in crate::share_groups) async fn text(
    cluster: &Cluster,
    group: &str,
    shown: &Shown,
) -> Result<(String, bool), ClientFailure> {
    match shown {
        Shown::Sums(topic, most) => {
            let partitions = partitions(cluster, group, topic.as_ref()).await?;
            let found = cluster.describe_sleepers(group, &partitions, None, *most).await?;
            Ok((overview(group, &found), found.partitions.iter().all(|it| it.failure.is_none())))
        }
        Shown::Record(topic, offset) => {
            let mut text = String::new();
            for partition in partitions(cluster, group, Some(topic)).await? {
                let sleep = cluster.sleep_of(group, &partition, *offset).await?;
                text += &format!("{}\n", printable(&sentence(group, &partition, *offset, &sleep)));
            }
            Ok((text, true))
        }
    }
}

/// Says whether one record sleeps.
pub(in crate::share_groups) fn sentence(
    group: &str,
    partition: &TopicPartition,
    offset: Offset,
    sleep: &RecordSleep,
) -> String {
    let name = format!("Offset {offset} of {partition}");
    match sleep {
        RecordSleep::Sleeps { record, now } => format!("{name} {}", sleeps(group, record, *now)),
        RecordSleep::DoesNotSleep => format!(
            "{name} is not delayed in group '{group}': it waits only for its turn, a member holds \
             it, or it is done."
        ),
        RecordSleep::NotReached { unread_offset } => format!(
            "{name} is not delayed yet: group '{group}' has not come to the records from offset \
             {unread_offset} on. If it has a delay, the group will keep to it."
        ),
        RecordSleep::BeyondEnd { end } => {
            format!("{name} does not exist: the next record gets offset {end}.")
        }
    }
}

fn sleeps(group: &str, record: &SleepingRecord, now: TimestampMs) -> String {
    let due = record.place.due;
    let state = match due > now {
        true => {
            format!("is delayed in group '{group}' until {}, in {}", moment(due), between(now, due))
        }
        false => format!("is due in group '{group}' since {}, and waits its turn", moment(due)),
    };
    let cause = match record.delivery_count {
        0 => "It has a delay.".to_owned(),
        failed => format!("It has a back-off, because delivery {failed} failed."),
    };
    let key = if record.holds_key { " The later records of its key wait for it." } else { "" };
    format!("{state}. {cause}{key}")
}

fn overview(group: &str, found: &SleeperOverview) -> String {
    if found.partitions.is_empty() {
        return format!("\nShare group '{}' has no offset information.\n", printable(group));
    }
    let mut text = sums(group, found) + &next(found);
    let mut notes: Vec<String> = Vec::new();
    if found.has_more && !found.next.is_empty() {
        let all = found.sums.due() + found.sums.sleeping();
        let listed = found.next.len();
        notes
            .push(format!("These are the next {listed} of {all}. --max-delayed lists up to 1000."));
    }
    notes.extend(found.partitions.iter().flat_map(notes_of));
    if !notes.is_empty() {
        text.push('\n');
        text.extend(notes.iter().map(|note| format!("{}\n", printable(note))));
    }
    text
}

fn sums(group: &str, found: &SleeperOverview) -> String {
    let columns = [
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("DUE", 7),
        ("IN-1MIN", 8),
        ("IN-1H", 7),
        ("IN-1D", 7),
        ("IN-7D", 7),
        ("LATER", 7),
        ("LOST", 5),
        ("LAST-IN", 0),
    ];
    let row = |topic: &str, partition: String, sums: Option<&SleeperSums>| {
        let count = |span: usize| or_missing(sums.map(|it| it.counts[span]));
        [
            group.to_owned(),
            topic.to_owned(),
            partition,
            count(0),
            count(1),
            count(2),
            count(3),
            count(4),
            count(5),
            or_missing(sums.map(|it| it.lost)),
            or_missing(sums.and_then(|it| it.last_due).map(|due| until(found.now, due))),
        ]
    };
    let rows = found.partitions.iter().map(|it| {
        let sums = it.failure.is_none().then_some(&it.sums);
        row(it.partition.topic.as_str(), it.partition.partition.to_string(), sums)
    });
    // No topic can have this name.
    let all = (found.partitions.len() > 1).then(|| row("(all)", "-".to_owned(), Some(&found.sums)));
    table(columns, rows.chain(all), &[])
}

fn next(found: &SleeperOverview) -> String {
    if found.next.is_empty() {
        return String::new();
    }
    let columns = [
        ("DUE-AT", 25),
        ("IN", 7),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("OFFSET", 10),
        ("CAUSE", 9),
        ("DELIVERIES", 11),
        ("HOLDS-KEY", 0),
    ];
    let rows = found.next.iter().map(|it| {
        [
            moment(it.place.due),
            until(found.now, it.place.due),
            it.place.partition.topic.to_string(),
            it.place.partition.partition.to_string(),
            it.place.offset.to_string(),
            if it.delivery_count == 0 { "delay" } else { "back-off" }.to_owned(),
            it.delivery_count.to_string(),
            if it.holds_key { "yes" } else { "no" }.to_owned(),
        ]
    });
    table(columns, rows, &[])
}

fn notes_of(one: &PartitionSleepers) -> Vec<String> {
    let failure = one.failure.as_ref().map(|it| format!("Its leader does not tell: {it}."));
    let unread = one.unread_offset.map(|offset| {
        format!(
            "The group has not come to the records from offset {offset} on. Their delays are not \
             counted yet."
        )
    });
    let notes = failure.iter().chain(&unread).chain(&one.notices);
    notes.map(|note| format!("{}: {note}", one.partition)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::shares::sleepers::SleeperPlace;
    use ottla_types::NodeId;

    const NOW: TimestampMs = TimestampMs(60_000);

    fn record(due_ms: i64, delivery_count: i16) -> SleepingRecord {
        let partition = TopicPartition::new("jobs", 0);
        let place = SleeperPlace { due: TimestampMs(due_ms), partition, offset: Offset(7) };
        SleepingRecord { place, delivery_count, holds_key: delivery_count > 0 }
    }

    #[test]
    fn overview_has_sums_the_next_sleepers_and_what_is_not_counted() {
        let last_due = Some(TimestampMs(864_060_000));
        let sums = SleeperSums { counts: [1, 2, 3, 4, 5, 6], first_due: None, last_due, lost: 7 };
        let known = PartitionSleepers {
            partition: TopicPartition::new("jobs", 0),
            sums,
            unread_offset: Some(Offset(90)),
            notices: vec!["A \x1b[2J notice.".to_owned()],
            failure: None,
        };
        let away = PartitionSleepers {
            partition: TopicPartition::new("jobs", 1),
            sums: SleeperSums::default(),
            unread_offset: None,
            notices: Vec::new(),
            failure: Some(ClientFailure::UnknownBroker(NodeId(2))),
        };
        let (partitions, next) = (vec![known, away], vec![record(60_000, 0), record(72_000, 2)]);
        let found = SleeperOverview { now: NOW, sums, partitions, next, has_more: true };
        let text = overview("g", &found);
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            text.lines().filter(|line| !line.is_empty()).map(words).collect::<Vec<_>>(),
            [
                "GROUP TOPIC PARTITION DUE IN-1MIN IN-1H IN-1D IN-7D LATER LOST LAST-IN",
                "g jobs 0 1 2 3 4 5 6 7 10d",
                "g jobs 1 - - - - - - - -",
                "g (all) - 1 2 3 4 5 6 7 10d",
                "DUE-AT IN TOPIC PARTITION OFFSET CAUSE DELIVERIES HOLDS-KEY",
                "1970-01-01T00:01:00.000Z due jobs 0 7 delay 0 no",
                "1970-01-01T00:01:12.000Z 12s jobs 0 7 back-off 2 yes",
                "These are the next 2 of 21. --max-delayed lists up to 1000.",
                "jobs-0: The group has not come to the records from offset 90 on. Their delays are not counted yet.",
                "jobs-0: A \u{fffd}[2J notice.",
                "jobs-1: Its leader does not tell: broker 2 is not available.",
            ]
        );
    }

    #[test]
    fn one_record_gets_a_plain_answer() {
        let sleeps = |record| RecordSleep::Sleeps { record, now: NOW };
        for (sleep, says) in [
            (sleeps(record(72_000, 0)), "until 1970-01-01T00:01:12.000Z, in 12s. It has a delay."),
            (sleeps(record(1, 2)), "its turn. It has a back-off, because delivery 2 failed. The"),
            (RecordSleep::DoesNotSleep, "Offset 7 of jobs-0 is not delayed in group 'g'"),
            (RecordSleep::NotReached { unread_offset: Offset(5) }, "the records from offset 5 on"),
            (RecordSleep::BeyondEnd { end: Offset(3) }, "the next record gets offset 3."),
        ] {
            let text = sentence("g", &TopicPartition::new("jobs", 0), Offset(7), &sleep);
            assert!(text.contains(says), "{text}");
        }
    }
}
