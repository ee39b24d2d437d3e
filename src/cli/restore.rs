//! `restore`: an empty cluster takes the topics, records and offsets that a lost one has left in its store. Kafka has no
//! such tool. A broker does the work, so this process needs no keys for the store.

use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::findings::{list, print};
use crate::output::json_text;
use crate::table::Table;
use ottla_client::ClusterOptions;
use ottla_protocol::own::restore_cluster::{
    RestoreClusterRequest, RestoreClusterResponse, RestoredLog,
};
use ottla_types::TimestampMs;
use ottla_types::text::{count, printable, size};

/// Restore an empty cluster from the object storage of a lost one: tiered records, topics, schemas, ACLs, quotas and offsets
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Start the new brokers with the lost cluster's ottla.remote.storage.url, and another cluster id. If \
    the command is interrupted, run it again."
)]
pub struct RestoreArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// The store, as in ottla.remote.storage.url
    #[arg(long, value_name = "URL", required_unless_present = "hand_over")]
    from: Option<String>,
    /// The lost cluster's id, if the store has several
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster: Option<String>,
    /// Say what is there and how old it is, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// The number of replicas of every topic (default: as in the lost cluster)
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Go on without the records of missing or corrupt objects, and with an earlier manifest if the newest is corrupt
    #[arg(long)]
    allow_missing: bool,
    /// Go on although the lost cluster had an authorizer and this one has none
    #[arg(long)]
    allow_no_authorizer: bool,
    /// After a restore: the lost cluster is gone for good, and this one may delete its objects by retention
    #[arg(long, conflicts_with_all = ["cluster", "replication_factor", "allow_missing", "allow_no_authorizer", "json"])]
    hand_over: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: RestoreArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let cluster =
        connect(ClusterOptions::from_properties(&servers, "ottla-restore", &properties)?).await?;
    let request = RestoreClusterRequest {
        url: args.from.clone().unwrap_or_default().into(),
        cluster: args.cluster.as_ref().map(Into::into),
        validate_only: args.dry_run,
        hands_over: args.hand_over,
        allows_missing: args.allow_missing,
        allows_no_authorizer: args.allow_no_authorizer,
        replication_factor: args.replication_factor.unwrap_or(-1),
    };
    let response = cluster.restore(&request).await?;
    let is_refused = response.error_code != 0;
    if args.json && !is_refused {
        print(&json_text(&to_json(&response)))?;
    } else if !args.json && !response.contents.is_empty() {
        print(&report(&response, cluster.clock().wall()))?;
    }
    response.warnings.iter().for_each(|warning| eprintln!("WARN {}", printable(warning)));
    if is_refused {
        let faults = response.error_message.as_deref().unwrap_or("the broker refuses");
        faults.lines().for_each(|line| eprintln!("Error: {}", printable(line)));
        return Ok(ExitCode::FAILURE);
    }
    if !args.json {
        print(&outcome(&args, &response))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn outcome(args: &RestoreArgs, response: &RestoreClusterResponse) -> String {
    let id = printable(&response.cluster_id);
    match (args.hand_over, response.was_done, args.dry_run) {
        (true, false, true) => format!(
            "No other cluster seems to use the objects of cluster {id}. Nothing has changed.\n"
        ),
        (true, ..) => format!(
            "The objects of cluster {id} are this cluster's now: its retention deletes them.\n"
        ),
        (false, true, _) => {
            format!("This cluster is restored from cluster {id} already. Nothing has changed.\n")
        }
        (false, false, true) => {
            "\nNothing has changed. Run it without --dry-run to restore.\n".to_owned()
        }
        (false, false, false) => format!(
            "\nRestored. Start the applications now. No object of cluster {id} is deleted until you run 'ottla restore --hand-over'.\n"
        ),
    }
}

fn report(response: &RestoreClusterResponse, now: TimestampMs) -> String {
    let contents = Vec::from_iter(response.contents.iter().map(|it| &**it)).join(", ");
    let mut text = format!(
        "Cluster {}\nManifest: {}, {} s old, with {}\n\n",
        printable(&response.cluster_id),
        time(response.manifest_ms),
        (now.0 - response.manifest_ms).max(0) / 1000,
        printable(&contents),
    );
    let mut table = Table::new(&[
        ("TOPIC", 15),
        ("PARTITION", 9),
        ("RESTORED-OFFSETS", 16),
        ("OBJECTS", 7),
        ("SIZE", 10),
        ("NEWEST-RECORD", 23),
        ("ABORTED", 7),
        ("NOT-UPLOADED", 0),
    ]);
    for log in &response.partitions {
        let lost = offsets(log.lost_start_offset, log.lost_end_offset);
        table.row(vec![
            log.topic.to_string(),
            log.partition.to_string(),
            offsets(log.start_offset, log.end_offset),
            log.objects.to_string(),
            size(log.size_bytes.unsigned_abs()),
            time(log.newest_ms),
            log.aborted.to_string(),
            if log.is_tiered { lost } else { format!("{lost} (not tiered)") },
        ]);
    }
    text += &table.to_string();
    let lost: i64 = response
        .partitions
        .iter()
        .map(|it| (it.lost_end_offset - it.lost_start_offset).max(0))
        .sum();
    text += &format!(
        "\nNot uploaded: {} when the manifest was written, and whatever was written after these.\n",
        count(lost.try_into().unwrap_or(usize::MAX), "offset")
    );
    let clamped = response.clamped.iter().map(|it| {
        format!(
            "{} in {}-{}: from {} to {}",
            it.group_id, it.topic, it.partition, it.committed_offset, it.restored_offset
        )
    });
    text + &list("Offsets of groups that are clamped to the restored end", clamped)
}

fn offsets(start: i64, end: i64) -> String {
    if start < end { format!("{start}-{}", end - 1) } else { "-".to_owned() }
}

fn time(ms: i64) -> String {
    let at = TimestampMs(ms);
    if ms < 0 { "-".to_owned() } else { format!("{} {} UTC", at.date(), &at.time_of_day()[..8]) }
}

fn to_json(response: &RestoreClusterResponse) -> Value {
    let partition = |it: &RestoredLog| {
        json!({
            "topic": &*it.topic,
            "partition": it.partition,
            "is_tiered": it.is_tiered,
            "start_offset": it.start_offset,
            "end_offset": it.end_offset,
            "not_uploaded_start_offset": it.lost_start_offset,
            "not_uploaded_end_offset": it.lost_end_offset.max(it.lost_start_offset),
            "objects": it.objects,
            "size_bytes": it.size_bytes,
            "newest_timestamp_ms": (it.newest_ms >= 0).then_some(it.newest_ms),
            "aborted_transactions": it.aborted,
        })
    };
    let clamped = response.clamped.iter().map(|it| {
        json!({
            "group": &*it.group_id,
            "topic": &*it.topic,
            "partition": it.partition,
            "committed_offset": it.committed_offset,
            "restored_offset": it.restored_offset,
        })
    });
    json!({
        "cluster_id": &*response.cluster_id,
        "was_restored_before": response.was_done,
        "manifest_timestamp_ms": (!response.was_done).then_some(response.manifest_ms),
        "partitions": Vec::from_iter(response.partitions.iter().map(partition)),
        "clamped_offsets": Vec::from_iter(clamped),
        "warnings": Vec::from_iter(response.warnings.iter().map(|it| &**it)),
    })
}
