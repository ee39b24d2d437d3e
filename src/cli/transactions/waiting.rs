//! `waiting`: says in a sentence for each partition which transaction holds back the readers of
//! committed records, since when, and until when at most.

use std::collections::BTreeSet;

use anyhow::ensure;
use clap::Args;
use serde_json::json;

use crate::output::json_text;
use ottla_client::Cluster;
use ottla_client::waiting;
use ottla_types::text::printable;
use ottla_types::{TimestampMs, TopicName, TopicPartition};

#[derive(Debug, Clone, Args)]
pub struct WaitingArgs {
    /// Only this topic; all but internal ones otherwise
    #[arg(long)]
    topic: Option<String>,
}

pub(super) async fn explain(
    cluster: &Cluster,
    args: &WaitingArgs,
    now: TimestampMs,
    as_json: bool,
) -> anyhow::Result<String> {
    let topics: Vec<TopicName> = match &args.topic {
        Some(topic) => vec![TopicName::new(topic)],
        None => {
            let all = cluster.list_topics().await?.into_keys();
            all.filter(|topic| !topic.starts_with("__")).collect()
        }
    };
    let mut partitions = BTreeSet::new();
    for topic in topics {
        let known = cluster.topic(&topic, false).await?;
        partitions.extend(
            known
                .partitions
                .keys()
                .map(|&partition| TopicPartition { topic: topic.clone(), partition }),
        );
    }
    let open = cluster.holding_back(&partitions).await?;
    for (partition, producers) in cluster.describe_producers(&partitions, None).await? {
        let Err(failure) = producers else { continue };
        let doubt = format!("cannot tell whether a transaction is open in {partition}: {failure}");
        ensure!(!open.is_empty(), doubt);
        eprintln!("WARN {doubt}");
    }
    if as_json {
        let values = open.iter().map(|it| {
            json!({
                "topic": it.partition.topic, "partition": it.partition.partition, "first_offset": it.first_offset,
                "producer_id": it.producer_id, "transactional_id": it.known.as_ref().map(|(id, _)| id), "text": waiting::explain(it, now),
            })
        });
        return Ok(json_text(&values.collect()));
    }
    if open.is_empty() {
        return Ok("Nobody waits: no transaction is open.\n".to_owned());
    }
    let lines = open
        .iter()
        .map(|transaction| format!("{}\n", printable(&waiting::explain(transaction, now))));
    Ok(lines.collect())
}
