//! `--describe`: a row for each partition and for each broker, or with `--objects` for each object.

use std::process::ExitCode;

use anyhow::{Context, bail};
use serde_json::{Value, json};

use crate::findings::{PROBLEM, list, print};
use crate::output::json_text;
use crate::table::Table;
use ottla_client::Cluster;
use ottla_client::remote_logs::RemoteLogs;
use ottla_protocol::own::describe_remote_logs::DescribedRemoteLog;
use ottla_types::text::count;
use ottla_types::text::size;
use ottla_types::{Offset, TopicId, TopicIdPartition};

/// Prints the tables. `if_none` stands in the place of the first if that has no rows.
pub(super) fn run(logs: &RemoteLogs, if_none: &str, as_json: bool) -> anyhow::Result<ExitCode> {
    let notices: Vec<String> = logs.notices().map(|(_, notice)| notice).collect();
    let unknown = logs.partitions.iter();
    let unknown: Vec<String> =
        unknown.filter_map(|(name, it)| Some(format!("{name}: {}", it.as_ref().err()?))).collect();
    let mut text = match logs.partitions.is_empty() {
        true => format!("Nothing to show: {if_none}.\n"),
        false => partitions(logs).to_string().trim_start().to_owned(),
    };
    if !logs.stores.is_empty() {
        text += &format!("\nRequests since each broker's start, for all topics:{}", stores(logs));
    }
    text += &list("Leftovers", leftovers(logs));
    text += &list("Problems", &notices);
    text += &list("Not known", &unknown);
    print(&if as_json { json_text(&to_json(logs, &notices)) } else { text })?;
    if !notices.is_empty() {
        return Ok(ExitCode::from(PROBLEM));
    }
    if !unknown.is_empty() {
        bail!("{} could not be described", count(unknown.len(), "partition"));
    }
    Ok(ExitCode::SUCCESS)
}

fn to_json(logs: &RemoteLogs, problems: &[String]) -> Value {
    let partitions = logs.partitions.iter().map(|(name, described)| match described {
        Err(failure) => json!({"topic": name.topic, "partition": name.partition, "error": failure.to_string()}),
        Ok((leader, log)) => {
            let remote = |number: i64| (log.is_claimed || !log.is_tiered).then_some(number);
            json!({
                "topic": name.topic, "partition": name.partition, "leader": leader, "log_start_offset": log.log_start_offset,
                "local_start_offset": log.local_start_offset, "log_end_offset": log.log_end_offset, "local_bytes": log.local_bytes,
                "remote_end_offset": remote(log.tiered_end_offset), "objects": remote(log.objects),
                "remote_bytes": remote(log.remote_bytes), "pending_bytes": remote(log.pending_bytes),
                "deleting_objects": log.deleting_objects, "diverged_objects": log.diverged_objects,
            })
        }
    });
    let stores = logs.stores.iter().map(|(broker, (url, it))| {
        json!({
            "broker": broker, "url": url, "puts": it.puts, "gets": it.gets, "heads": it.heads, "lists": it.lists, "deletes": it.deletes,
            "failed": it.failed, "uploaded_bytes": it.uploaded_bytes, "downloaded_bytes": it.downloaded_bytes, "cached_bytes": it.cache_bytes,
        })
    });
    json!({"partitions": Value::from_iter(partitions), "stores": Value::from_iter(stores), "problems": problems})
}

fn partitions(logs: &RemoteLogs) -> Table {
    let mut table = Table::new(&[
        ("TOPIC", 15),
        ("PARTITION", 9),
        ("LEADER", 6),
        ("REMOTE-OFFSETS", 14),
        ("OBJECTS", 7),
        ("REMOTE-SIZE", 11),
        ("LOCAL-OFFSETS", 13),
        ("LOCAL-SIZE", 10),
        ("TO-UPLOAD", 0),
    ]);
    for (name, described) in &logs.partitions {
        let mut cells = vec![name.topic.to_string(), name.partition.to_string()];
        match described {
            Ok((leader, log)) => cells.extend([leader.to_string()].into_iter().chain(tiers(log))),
            Err(_) => cells.resize(9, "?".to_owned()),
        }
        table.row(cells);
    }
    table
}

fn tiers(log: &DescribedRemoteLog) -> [String; 6] {
    let remote =
        |cell: String| if log.is_claimed || !log.is_tiered { cell } else { "?".to_owned() };
    [
        remote(offsets(log.log_start_offset, log.tiered_end_offset)),
        remote(log.objects.to_string()),
        remote(bytes(log.remote_bytes)),
        offsets(log.local_start_offset, log.log_end_offset),
        bytes(log.local_bytes),
        remote(if log.pending_segments > 0 { bytes(log.pending_bytes) } else { "-".to_owned() }),
    ]
}

fn stores(logs: &RemoteLogs) -> Table {
    let mut table = Table::new(&[
        ("BROKER", 6),
        ("PUT", 6),
        ("GET", 6),
        ("HEAD", 6),
        ("LIST", 6),
        ("DELETE", 6),
        ("FAILED", 6),
        ("UPLOADED", 10),
        ("DOWNLOADED", 10),
        ("CACHED", 10),
        ("STORE", 0),
    ]);
    for (broker, (url, it)) in &logs.stores {
        let mut cells = vec![broker.to_string()];
        let requests = [it.puts, it.gets, it.heads, it.lists, it.deletes, it.failed];
        cells.extend(requests.map(|number| number.to_string()));
        cells.extend([it.uploaded_bytes, it.downloaded_bytes, it.cache_bytes].map(bytes));
        cells.push(url.clone());
        table.row(cells);
    }
    table
}

/// Sentences about objects that are stored, but not read.
fn leftovers(logs: &RemoteLogs) -> Vec<String> {
    let objects = |number: i64| count(usize::try_from(number).unwrap_or(0), "object");
    let mut sentences = Vec::new();
    for (name, described) in &logs.partitions {
        let Ok((_, log)) = described else { continue };
        if log.deleting_objects > 0 {
            let (objects, size) = (objects(log.deleting_objects), bytes(log.deleting_bytes));
            sentences.push(format!("{name}: {objects} ({size}) being deleted"));
        }
        if log.diverged_objects > 0 {
            let objects = objects(log.diverged_objects);
            let cause = "as after an unclean election or a failback";
            sentences.push(format!("{name}: {objects} not read, {cause}"));
        }
    }
    sentences
}

/// Prints a row for each object that can be read. Its key is relative to the cluster's folder in the store.
pub(super) async fn objects(
    cluster: &Cluster,
    logs: &RemoteLogs,
    as_json: bool,
) -> anyhow::Result<ExitCode> {
    let columns = [("TOPIC", 15), ("PARTITION", 9), ("OFFSETS", 15), ("BYTES", 10), ("KEY", 0)];
    let (mut table, mut values) = (Table::new(&columns), Vec::new());
    for name in logs.partitions.keys() {
        let mut from = Some(Offset::ZERO);
        while let Some(offset) = from {
            let page = cluster.remote_segments(name, offset).await;
            let page = page.with_context(|| format!("cannot list the objects of {name}"))?;
            let partition =
                TopicIdPartition { topic_id: TopicId(page.topic_id), partition: name.partition };
            for described in &page.segments {
                let segment = described.to_segment();
                if as_json {
                    values.push(json!({
                        "topic": name.topic, "partition": name.partition, "start_offset": described.start_offset,
                        "end_offset": described.until, "bytes": segment.size_bytes(), "key": segment.key(partition).to_string(),
                    }));
                    continue;
                }
                table.row(vec![
                    name.topic.to_string(),
                    name.partition.to_string(),
                    offsets(described.start_offset, described.until),
                    segment.size_bytes().to_string(),
                    segment.key(partition).to_string(),
                ]);
            }
            from = page.next_page();
        }
    }
    print(if as_json { json_text(&values.into()) } else { table.to_string() }.trim_start())?;
    Ok(ExitCode::SUCCESS)
}

/// The first and the last offset below `end`.
fn offsets(start: i64, end: i64) -> String {
    if start < end { format!("{start}-{}", end - 1) } else { "-".to_owned() }
}

fn bytes(number: i64) -> String {
    size(u64::try_from(number).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiers_have_last_offsets_and_nothing_remote_is_claimed_before_the_leader_knows_it() {
        let log = DescribedRemoteLog {
            is_tiered: true,
            is_claimed: true,
            log_start_offset: 5,
            local_start_offset: 20,
            tiered_end_offset: 30,
            log_end_offset: 42,
            objects: 2,
            remote_bytes: 2048,
            local_bytes: 100,
            ..Default::default()
        };
        assert_eq!(tiers(&log), ["5-29", "2", "2.0 KiB", "20-41", "100 bytes", "-"]);
        let unclaimed = DescribedRemoteLog { is_claimed: false, ..log.clone() };
        assert_eq!(tiers(&unclaimed), ["?", "?", "?", "20-41", "100 bytes", "?"]);
        assert_eq!(tiers(&DescribedRemoteLog { tiered_end_offset: 5, ..log })[0], "-");
    }
}
