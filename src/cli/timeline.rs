//! `timeline`: the events in the cluster, one per line, the newest last. Not one of Kafka's tools.

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use serde_json::json;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, escaped};
use ottla_client::timeline::{Follower, TimelinePage, TimelinePart, TimelineTopicState};
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_protocol::own::describe_timeline::DescribedEvent;
use ottla_types::TimestampMs;
use ottla_types::text::printable;

/// The interval at which `--follow` asks for new events.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The most events in one request.
const PAGE: usize = 500;

/// List what happened in the cluster, and why: elections, ISRs, brokers, topics, configurations
#[derive(Debug, Clone, Args)]
pub struct TimelineArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Only what concerns this topic; ends with who leads it now
    #[arg(long)]
    topic: Option<String>,
    /// List only the newest COUNT events
    #[arg(long, value_name = "COUNT", default_value_t = 50)]
    limit: usize,
    /// Print each event as a line of JSON
    #[arg(long)]
    json: bool,
    /// Do not end, and print new events as they happen
    #[arg(long, short)]
    follow: bool,
}

/// Prints the newest events, and with `--follow` those to come.
pub(super) async fn run(args: TimelineArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options = ClusterOptions::from_properties(&servers, "ottla-timeline", &properties)?;
    let cluster = connect(options).await?;
    let topic = args.topic.as_deref();
    let fetched = newest(&cluster, args.limit, topic).await.context(
        "no timeline: only brokers of Ottla keep one, and it takes Describe on the cluster",
    )?;
    if let Some(topic) = topic.filter(|_| fetched.topic == TimelineTopicState::Unknown) {
        let missing =
            format!("Topic '{topic}' does not exist, and no event that is kept is about it");
        if !args.follow {
            bail!(missing);
        }
        eprintln!("WARN {missing}; waiting for it");
    }
    let mut last = fetched.events.last().map_or(0, |event| event.facts.id);
    let now = cluster.clock().wall();
    let leaders =
        fetched.leaders_now.iter().filter(|_| !args.json).map(|sentence| line(now, sentence));
    print(lines(&fetched.events, args.json).chain(leaders))?;
    if !args.follow {
        return Ok(ExitCode::SUCCESS);
    }
    if args.limit == 0 {
        last = newest(&cluster, 1, topic).await?.events.last().map_or(0, |event| event.facts.id);
    }
    let (mut follower, mut is_lost) = (Follower::after(last), false);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        match follower.poll(&cluster, page(PAGE), topic).await {
            Ok(events) => {
                is_lost = false;
                print(lines(&events, args.json))?;
            }
            Err(failure) => {
                if !std::mem::replace(&mut is_lost, true) {
                    eprintln!("WARN {failure}; still trying");
                }
            }
        }
    }
}

/// Fetches the newest events, sorted from old to new, and the state of the topic.
async fn newest(
    cluster: &Cluster,
    limit: usize,
    topic: Option<&str>,
) -> Result<TimelinePage, ClientFailure> {
    let (mut all, mut part) = (TimelinePage::default(), TimelinePart::Newest);
    loop {
        let fetched = cluster.timeline(part, page(limit - all.events.len()), topic).await?;
        all.events.extend(fetched.events);
        (all.topic, all.leaders_now) = (fetched.topic, fetched.leaders_now);
        match all.events.last() {
            Some(oldest) if fetched.has_more && all.events.len() < limit => {
                part = TimelinePart::Before(oldest.facts.id);
            }
            _ => break,
        }
    }
    all.events.reverse();
    Ok(all)
}

fn page(wanted: usize) -> i32 {
    i32::try_from(wanted.min(PAGE)).unwrap_or(i32::MAX)
}

fn print(lines: impl Iterator<Item = String>) -> anyhow::Result<()> {
    let mut out = output::stdout();
    for line in lines {
        writeln!(out, "{line}")?;
    }
    out.flush()?;
    Ok(())
}

fn lines(events: &[DescribedEvent], as_json: bool) -> impl Iterator<Item = String> + '_ {
    events.iter().map(move |DescribedEvent { facts, sentence }| match as_json {
        true => escaped(
            &json!({"id": facts.id, "time_ms": facts.at_ms, "text": &**sentence}).to_string(),
        ),
        false => line(TimestampMs(facts.at_ms), sentence),
    })
}

/// Times are in UTC, like those in the sentences, which are the same for every reader.
pub(super) fn line(at: TimestampMs, sentence: &str) -> String {
    format!("{} {} UTC  {}", at.date(), at.time_of_day(), printable(sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_line_has_utc_time_and_printable_sentence() {
        let at = TimestampMs(1_709_208_184_530);
        assert_eq!(line(at, "t: deleted"), "2024-02-29 12:03:04.530 UTC  t: deleted");
        assert_eq!(line(at, "a\nb"), "2024-02-29 12:03:04.530 UTC  a\u{fffd}b");
    }
}
