//! `--describe --history`: a group's last rebalances and their causes, read from the topic in which
//! the brokers record them.

use std::io::Write;
use std::process::ExitCode;

use serde_json::{Value, json};

use crate::output::{self, print_json};
use crate::perf::format_time;
use crate::table::Table;
use ottla_client::options::ConsumerOptions;
use ottla_client::properties::Properties;
use ottla_client::{ClientFailure, Cluster};
use ottla_coordinator::group::rebalance::Moved;
use ottla_coordinator::history::Remembered;
use ottla_node::history::rebalances::rebalances;
use ottla_types::text::printable;

/// Shows each group's rebalances, the oldest first. Deleted groups have a history too.
pub(crate) async fn run(
    cluster: &Cluster,
    groups: &[String],
    is_verbose: bool,
    as_json: bool,
) -> anyhow::Result<ExitCode> {
    let options = ConsumerOptions::from_properties(&Properties::default())?;
    let (mut code, mut values) = (ExitCode::SUCCESS, Vec::new());
    for group in groups {
        let wait = cluster.options().api_timeout;
        let reading = rebalances(cluster, group, &options);
        let remembered =
            tokio::time::timeout(wait, reading).await.map_err(|_| ClientFailure::TimedOut {
                what: format!("the history of group '{group}'"),
                after: wait,
                reason: None,
            })??;
        if remembered.is_empty() {
            eprintln!("Error: no rebalance of group '{}' is remembered.", printable(group));
            code = ExitCode::FAILURE;
        } else if as_json {
            values.extend(remembered.iter().map(to_json));
        } else {
            output::stdout().write_all(text(&remembered, is_verbose).as_bytes())?;
        }
    }
    if as_json {
        print_json(&values.into())?;
    }
    Ok(code)
}

fn to_json(Remembered { rebalance: it, moved_total }: &Remembered) -> Value {
    let moved = it.moved.iter().map(|Moved { partition, from, to }| {
        let [from, to] = [from, to].map(|member| member.as_ref().map(ToString::to_string));
        json!({"topic": partition.topic, "partition": partition.partition, "from": from, "to": to})
    });
    json!({
        "group": it.group.to_string(), "time_ms": it.at, "generation": it.generation, "took_ms": it.took_ms, "members": it.members,
        "cause": it.sentence(), "moved_count": moved_total, "moved": Value::from_iter(moved),
    })
}

fn text(remembered: &[Remembered], is_verbose: bool) -> String {
    let mut table = Table::new(&[
        ("GROUP", 15),
        ("TIME (UTC)", 23),
        ("GENERATION", 10),
        ("TOOK-MS", 7),
        ("MEMBERS", 7),
        ("MOVED", 5),
        ("CAUSE", 0),
    ]);
    for Remembered { rebalance, moved_total } in remembered {
        table.row(vec![
            rebalance.group.to_string(),
            format_time(rebalance.at),
            rebalance.generation.to_string(),
            rebalance.took_ms.to_string(),
            rebalance.members.to_string(),
            moved_total.to_string(),
            rebalance.sentence(),
        ]);
        if is_verbose {
            rebalance.moved.iter().for_each(|moved| table.detail(&movement(moved)));
            if *moved_total > rebalance.moved.len() {
                table.detail(&format!("and {} more", moved_total - rebalance.moved.len()));
            }
        }
    }
    table.to_string()
}

/// Formats a move as `orders-3: from a to b`.
fn movement(moved: &Moved) -> String {
    let name = |member: &Option<_>| match member {
        Some(member) => format!("{member}"),
        None => "nobody".to_owned(),
    };
    let Moved { partition, from, to } = moved;
    let (from, to): (String, String) = (name(from), name(to));
    format!("{partition}: from {from} to {to}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_coordinator::group::rebalance::{Rebalance, RebalanceCause};
    use ottla_types::{TimestampMs, TopicPartition};

    fn remembered(cause: RebalanceCause, reason: &str) -> Remembered {
        let rebalance = Rebalance {
            group: "g".into(),
            at: TimestampMs(1_700_000_000_123),
            took_ms: 12,
            generation: 7,
            cause,
            member: Some("c-1".into()),
            client_id: "c".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            reason: reason.to_owned(),
            members: 2,
            moved: vec![Moved {
                partition: TopicPartition::new("orders", 3),
                from: None,
                to: Some("c-1".into()),
            }],
        };
        Remembered { rebalance, moved_total: 5 }
    }

    #[test]
    fn history_table_has_a_row_with_the_cause_per_rebalance() {
        let rows = [remembered(RebalanceCause::MemberLeft, "it was time")];
        assert_eq!(
            text(&rows, false),
            "\nGROUP           TIME (UTC)              GENERATION TOOK-MS MEMBERS MOVED CAUSE\n\
             g               2023-11-14 22:13:20:123 7          12      2       5     \
             member c-1 at /127.0.0.1 left: it was time\n"
        );
        let verbose = text(&rows, true);
        assert!(
            verbose.contains("\n    orders-3: from nobody to c-1\n    and 4 more\n"),
            "{verbose}"
        );
    }
}
