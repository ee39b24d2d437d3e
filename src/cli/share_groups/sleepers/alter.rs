//! `--wake` and `--cancel`. The group may have members.

use std::io::Write;
use std::process::ExitCode;

use anyhow::{anyhow, bail};

use crate::consumer_groups::exit_code;
use crate::output;
use crate::share_groups::sleepers::args::{Wanted, partitions};
use crate::share_groups::sleepers::describe::sentence;
use crate::table::table;
use ottla_client::Cluster;
use ottla_client::shares::sleepers::{
    AlteredSleepers, RecordSleep, SleeperAction, SleeperChange, SleeperChoice,
};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, Offset};

pub(in crate::share_groups) async fn run(
    cluster: &Cluster,
    group: &str,
    Wanted { topic, change }: &Wanted,
) -> anyhow::Result<ExitCode> {
    let partitions = partitions(cluster, group, Some(topic)).await;
    let partitions = partitions.map_err(|failure| match failure.code() {
        Some(ErrorCode::GroupIdNotFound) => anyhow!("Share group '{group}' does not exist."),
        _ => anyhow::Error::from(failure),
    })?;
    let altered = cluster.alter_sleepers(group, &partitions, change).await?;
    let named = match &change.choice {
        SleeperChoice::Named(offsets) => offsets.first(),
        SleeperChoice::All | SleeperChoice::Found(_) => None,
    };
    let text = match (named, &altered[..]) {
        (Some(offset), [done]) => one_record(cluster, group, change, done, *offset).await?,
        _ => summary(group, change, &altered),
    };
    output::stdout().write_all(text.as_bytes())?;
    for done in &altered {
        if let Some(failure) = &done.failure {
            let line = format!("{} is not finished: {failure}", done.partition);
            eprintln!("Error: {}; the same command goes on with the rest", printable(&line));
        }
    }
    Ok(exit_code(altered.iter().all(|done| done.failure.is_none())))
}

/// Fails unless the record is altered, or is due when it should be woken.
async fn one_record(
    cluster: &Cluster,
    group: &str,
    change: &SleeperChange,
    done: &AlteredSleepers,
    offset: Offset,
) -> anyhow::Result<String> {
    let partition = &done.partition;
    if let Some(failure) = &done.failure {
        return Err(failure.clone().into());
    }
    if done.count > 0 {
        let line = format!("{} offset {offset} of {partition} in group '{group}'.", verb(change));
        return Ok(format!("{}\n", printable(&line)));
    }
    let sleep = cluster.sleep_of(group, partition, offset).await?;
    let line = printable(&sentence(group, partition, offset, &sleep)).into_owned();
    match sleep {
        RecordSleep::Sleeps { record, now }
            if change.action == SleeperAction::Wake && record.place.due <= now =>
        {
            Ok(line + "\n")
        }
        RecordSleep::Sleeps { .. } => bail!("{line} It was delayed just now: try again."),
        _ => bail!("{line}"),
    }
}

fn verb(change: &SleeperChange) -> &'static str {
    match (change.action, change.executes) {
        (SleeperAction::Wake, true) => "Woke",
        (SleeperAction::Wake, false) => "Would wake",
        (SleeperAction::Cancel, true) => "Cancelled",
        (SleeperAction::Cancel, false) => "Would cancel",
    }
}

fn summary(group: &str, change: &SleeperChange, altered: &[AlteredSleepers]) -> String {
    let columns = [("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("SLEEPERS", 0)];
    let rows = altered.iter().map(|done| {
        [
            group.to_owned(),
            done.partition.topic.to_string(),
            done.partition.partition.to_string(),
            match (done.count, &done.failure) {
                (0, Some(_)) => "-".to_owned(),
                (count, _) => count.to_string(),
            },
        ]
    });
    let count: i64 = altered.iter().map(|done| done.count).sum();
    let plural = if count == 1 { "" } else { "s" };
    let mut text = table(columns, rows, &[]);
    text += &format!("\n{} {count} delayed record{plural}.\n", verb(change));
    for AlteredSleepers { partition, unread_offset, .. } in altered {
        if let Some(offset) = unread_offset {
            text += &format!(
                "{partition}: The group has not come to the records from offset {offset} on. They are \
                 left out, and keep their delays.\n"
            );
        }
    }
    if count > 0 && !change.executes {
        if change.action == SleeperAction::Cancel {
            text += "The group never gets a cancelled record, and writes no dead letter for it.\n";
        }
        text += "Nothing was changed. Add --execute to do it.\n";
    }
    text
}
