//! `audit`: the events of the audit log, one per line, the newest last. Not one of Kafka's tools.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::IpAddr;
use std::ops::Range;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::Args;

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::output::{self, escaped};
use crate::timeline::line;
use ottla_client::audit::AuditRecord;
use ottla_client::options::ConsumerOptions;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_metadata::topic_name::AUDIT;
use ottla_security::audit::{AuditFilter, AuditResult, Category};
use ottla_types::datetime::parse_datetime;
use ottla_types::{ErrorCode, Offset, TimestampMs};

/// The interval at which `--follow` asks for new events.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The most ids that are remembered, to print an event once that a node has sent twice.
const MAX_SEEN: usize = 100_000;

/// List who changed what, who was refused, and whose login failed
#[derive(Debug, Clone, Args)]
pub struct AuditArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,
    /// Only principals that contain this text
    #[arg(long, alias = "user", value_name = "TEXT")]
    principal: Option<String>,
    /// Only clients at this IP address
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// Only APIs, HTTP routes and login mechanisms that contain this text, such as DeleteTopics
    #[arg(long, value_name = "TEXT")]
    operation: Option<String>,
    /// Only topics, groups, users and other resources whose name contains this text
    #[arg(long, value_name = "TEXT")]
    resource: Option<String>,
    /// Only this result: success, denied, failure or unknown
    #[arg(long)]
    result: Option<AuditResult>,
    /// Only events from this time on: YYYY-MM-DD or YYYY-MM-DDTHH:mm:SS, in UTC unless it names a zone
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<TimestampMs>,
    /// Only events up to this time
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "follow")]
    until: Option<TimestampMs>,
    /// List only the newest COUNT events
    #[arg(long, value_name = "COUNT", default_value_t = 50)]
    limit: usize,
    /// Print each event as it is stored: a line of OCSF JSON
    #[arg(long)]
    json: bool,
    /// Do not end, and print new events as they happen
    #[arg(long, short)]
    follow: bool,
}

/// Prints the newest events, and with `--follow` those to come.
pub(super) async fn run(args: AuditArgs) -> anyhow::Result<ExitCode> {
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let reading = ConsumerOptions::from_properties(&properties)?;
    let cluster =
        connect(ClusterOptions::from_properties(&servers, "ottla-audit", &properties)?).await?;
    let AuditArgs { principal, address, operation, resource, result, since, until, .. } = args;
    let filter = AuditFilter { principal, address, operation, resource, result, since, until };
    let mut reader = Reader { cluster: &cluster, filter, reading, seen: BTreeSet::new() };
    let span = explained(cluster.audit_span(&reader.filter).await)?;
    if span.is_none() {
        eprintln!(
            "WARN there is no audit log yet. It begins with the first event, once all brokers have \
             authorizer.class.name"
        );
    }
    let span = span.unwrap_or(Offset::ZERO..Offset::ZERO);
    let mut next = span.end;
    let newest = explained(reader.newest(span, args.limit).await)?;
    if !args.follow && newest.is_empty() {
        eprintln!("No event matches.");
    } else if !args.follow && newest.len() == args.limit {
        eprintln!("These are the newest {} events; --limit lists more.", args.limit);
    }
    print(&newest, args.json)?;
    if !args.follow {
        return Ok(ExitCode::SUCCESS);
    }
    let mut is_lost = false;
    loop {
        match reader.after(next).await {
            Ok((_, end)) if end == next => tokio::time::sleep(POLL_INTERVAL).await,
            Ok((records, end)) => {
                (next, is_lost) = (end, false);
                print(&records, args.json)?;
            }
            Err(failure) if is_denial(&failure) => return explained(Err(failure)),
            Err(failure) => {
                if !std::mem::replace(&mut is_lost, true) {
                    eprintln!("WARN {failure}; still trying");
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
}

struct Reader<'a> {
    cluster: &'a Cluster,
    filter: AuditFilter,
    reading: ConsumerOptions,
    seen: BTreeSet<String>,
}

impl Reader<'_> {
    /// Returns the newest events of `span`, the oldest first.
    async fn newest(
        &mut self,
        span: Range<Offset>,
        limit: usize,
    ) -> Result<Vec<AuditRecord>, ClientFailure> {
        let (mut all, mut before) = (Vec::new(), Some(span.end));
        while let Some(end) = before.filter(|_| all.len() < limit) {
            let wanted = limit - all.len();
            let page = self
                .cluster
                .audit_page(span.start..end, &self.filter, wanted, &self.reading)
                .await?;
            all.extend(self.unseen(page.records));
            before = page.before;
        }
        all.reverse();
        Ok(all)
    }

    /// Returns some events from `next` on, and the offset to go on at.
    async fn after(&mut self, next: Offset) -> Result<(Vec<AuditRecord>, Offset), ClientFailure> {
        let Some(span) = self.cluster.audit_span(&AuditFilter::default()).await? else {
            return Ok((Vec::new(), next));
        };
        let span = next.max(span.start)..span.end;
        let (records, next) = self.cluster.audit_records(span, &self.filter, &self.reading).await?;
        Ok((self.unseen(records), next))
    }

    fn unseen(&mut self, mut records: Vec<AuditRecord>) -> Vec<AuditRecord> {
        if self.seen.len() > MAX_SEEN {
            self.seen.clear();
        }
        records.retain(|record| self.seen.insert(record.stored.uid.clone()));
        records
    }
}

/// Also takes a date alone, and a time as this tool prints it.
fn parse_time(text: &str) -> Result<TimestampMs, String> {
    let text = text.trim_end_matches(" UTC").replacen(' ', "T", 1);
    parse_datetime(&if text.contains('T') { text } else { text + "T00:00:00" })
}

fn is_denial(failure: &ClientFailure) -> bool {
    failure.code() == Some(ErrorCode::TopicAuthorizationFailed)
}

fn explained<T>(read: Result<T, ClientFailure>) -> anyhow::Result<T> {
    match read.as_ref().is_err_and(is_denial) {
        true => read.with_context(|| {
            format!("the audit log requires the permission Read on the topic {AUDIT}")
        }),
        false => read.context("cannot read the audit log"),
    }
}

fn print(records: &[AuditRecord], as_json: bool) -> std::io::Result<()> {
    let mut out = output::stdout();
    for AuditRecord { stored, json, .. } in records {
        let event = &stored.event;
        let result = if event.category == Category::Gap { "GAP" } else { event.result.name() };
        match as_json {
            true => writeln!(out, "{}", escaped(json))?,
            false => writeln!(out, "{}", line(event.at, &format!("{result:7}  {event}")))?,
        }
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn time_is_taken_as_it_is_printed() {
        for text in ["1970-01-02", "1970-01-02 00:00:00.000 UTC", "1970-01-02T01:00:00+01:00"] {
            assert_eq!(parse_time(text), Ok(TimestampMs(86_400_000)), "{text}");
        }
        assert!(parse_time("1h").is_err());
    }
}
