//! `promote`: waits until nothing is missing, has the brokers make the topics writable, and returns once
//! every leader takes producers.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use crate::findings::{NOT_READY, Progress, list, print};
use crate::mirror::patterns;
use ottla_client::mirrors::{
    CompactedEnds, Missing, Promotion, PromotionProgress, PromotionReport,
};
use ottla_client::{ClientFailure, Cluster};
use ottla_types::TopicName;
use ottla_types::text::count;
use ottla_types::text::printable;
use ottla_types::text::some_of;

/// The interval between requests.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The wait, beyond `--timeout`, for a promotion that has begun; and that for leaders afterwards.
const COMPLETION: Duration = Duration::from_secs(60);

/// Make mirrored topics writable here, once the producers at the source have stopped and everything has arrived
#[derive(Debug, Clone, Args)]
#[command(after_help = "A promotion cannot be undone.\n\n\
    Examples:\n  \
    ottla mirror promote --dry-run\n  \
    ottla mirror promote --topic 'shop.*' --timeout 300\n  \
    ottla mirror promote --now --dry-run")]
pub(super) struct PromoteArgs {
    /// Only these topics; '*' stands for any characters (default: all, and the mirror takes no new ones)
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    topic: Vec<String>,
    /// Only the topics of this source, by its cluster id or addresses
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    /// Do not wait: leave behind what is missing, and abort open transactions here
    #[arg(long)]
    now: bool,
    /// Say what is missing, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// How long to wait for what is missing
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    timeout: u32,
}

pub(super) async fn run(cluster: &Cluster, args: &PromoteArgs) -> anyhow::Result<ExitCode> {
    let report = request_until_settled(cluster, args).await?;
    if report.progress == PromotionProgress::Promoted && !args.dry_run {
        let unready = await_leaders(cluster, &report.topics).await;
        if !unready.is_empty() {
            print(&format!(
                "Promoted {}, but not every partition of {} has a leader that takes producers yet. \
                 See 'ottla topics --describe --unavailable-partitions'.\n",
                count(report.topics.len(), "topic"),
                some_of(&unready)
            ))?;
            return Ok(ExitCode::from(NOT_READY));
        }
    }
    print(&text(&report, args))?;
    Ok(match report.progress {
        PromotionProgress::Ready | PromotionProgress::Promoted => ExitCode::SUCCESS,
        PromotionProgress::Waiting | PromotionProgress::Sealing => ExitCode::from(NOT_READY),
    })
}

/// Repeats the request until it is done, in vain, or out of time. Returns the last report.
async fn request_until_settled(
    cluster: &Cluster,
    args: &PromoteArgs,
) -> anyhow::Result<PromotionReport> {
    let promotion = Promotion {
        source: args.source.clone(),
        topics: args.topic.clone(),
        is_forced: args.now,
        is_dry_run: args.dry_run,
    };
    let (began, progress) = (cluster.clock().monotonic(), Progress::new(cluster.clock()));
    let mut warned = BTreeSet::new();
    let mut comparison_time = Duration::ZERO;
    loop {
        let time = &mut comparison_time;
        let report = cluster
            .promote_compared(&promotion, |ends| compare(cluster, ends, &progress, time))
            .await;
        let report = report.inspect_err(|failure| progress.around(|| say_if_unknown(failure)))?;
        for warning in report.warnings.iter().filter(|it| warned.insert((*it).clone())) {
            progress.around(|| eprintln!("WARN {}", printable(warning)));
        }
        if args.now && !args.dry_run && report.progress != PromotionProgress::Waiting {
            // Only the response that begins it has this list, so it must not wait for the end.
            progress.around(|| print(&missing("Left behind or aborted", &report)))?;
        }
        let waited = cluster.clock().monotonic().since(began).saturating_sub(comparison_time);
        if is_settled(&report, args, waited) {
            return Ok(report);
        }
        progress.show(&match (report.progress, &report.missing[..]) {
            (PromotionProgress::Waiting, [only]) => format!("Waiting: {}", only.sentence),
            (PromotionProgress::Waiting, [first, more @ ..]) => {
                format!("Waiting: {} (and {} more)", first.sentence, more.len())
            }
            _ => "The leaders agree on where the mirrored records end".to_owned(),
        });
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Looks for missed tombstones, and adds the time that this takes to `time`.
async fn compare(
    cluster: &Cluster,
    ends: CompactedEnds,
    progress: &Progress,
    time: &mut Duration,
) -> Vec<Missing> {
    let began = cluster.clock().monotonic();
    let missing =
        cluster.compare_compacted(&ends, usize::MAX, &|text: &str| progress.show(text)).await;
    *time += cluster.clock().monotonic().since(began);
    missing
}

/// Without a response nobody knows whether the request was carried out.
fn say_if_unknown(failure: &ClientFailure) {
    if failure.code().is_none() && !matches!(failure, ClientFailure::Unsupported(_)) {
        eprintln!("WARN A promotion may have begun: 'ottla mirror status' shows it");
    }
}

fn is_settled(report: &PromotionReport, args: &PromoteArgs, waited: Duration) -> bool {
    let timeout = Duration::from_secs(args.timeout.into());
    match report.progress {
        _ if args.dry_run => true,
        PromotionProgress::Ready | PromotionProgress::Promoted => true,
        PromotionProgress::Sealing => waited >= timeout + COMPLETION,
        PromotionProgress::Waiting => {
            waited >= timeout || report.missing.iter().any(|missing| missing.is_lasting)
        }
    }
}

/// Waits until every leader knows of the promotion. Returns the topics for which that took too long.
async fn await_leaders(cluster: &Cluster, topics: &[TopicName]) -> Vec<String> {
    let (began, progress) = (cluster.clock().monotonic(), Progress::new(cluster.clock()));
    loop {
        let status = cluster.mirror_status().await.ok();
        // A topic that is not listed was deleted meanwhile.
        let is_ready = |name: &TopicName| {
            let known = status.as_ref().map(|status| status.topics.get(name));
            known.is_some_and(|topic| topic.is_none_or(|topic| topic.is_writable()))
        };
        let unready: Vec<String> =
            topics.iter().filter(|name| !is_ready(name)).map(ToString::to_string).collect();
        if unready.is_empty() || cluster.clock().monotonic().since(began) >= COMPLETION {
            return unready;
        }
        progress.show(&format!("Waiting for the leaders of {}", some_of(&unready)));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn missing(heading: &str, report: &PromotionReport) -> String {
    let text = list(heading, report.missing.iter().map(|missing| &missing.sentence));
    text.strip_prefix('\n').map(|text| format!("{text}\n")).unwrap_or_default()
}

fn text(report: &PromotionReport, args: &PromoteArgs) -> String {
    let names: Vec<String> = report.topics.iter().map(ToString::to_string).collect();
    let topics = match names.is_empty() {
        true => "no topics".to_owned(),
        false => format!("{}: {}", count(names.len(), "topic"), some_of(&names)),
    };
    match report.progress {
        PromotionProgress::Promoted if args.dry_run => format!("Promoted already, {topics}.\n"),
        PromotionProgress::Promoted => format!("Promoted {topics}. Producers may write here.\n"),
        PromotionProgress::Ready => {
            let lost = missing("Would be left behind or aborted", report);
            format!("{lost}Ready to promote {topics}. Nothing has changed.\n")
        }
        PromotionProgress::Sealing => {
            "The promotion has begun, and goes on without this command. Run it again to wait for the end.\n"
                .to_owned()
        }
        PromotionProgress::Waiting => {
            let advice = match report.missing.iter().any(|missing| missing.is_lasting) {
                true => "Waiting does not fix all of this.",
                false => "Stop the producers at the source, see that it can be reached, and run this again.",
            };
            let missing = missing("Missing", report);
            format!("{missing}Nothing was promoted. {advice} --now goes ahead without what is missing.\n")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn promotion_that_has_begun_is_awaited_beyond_the_timeout_and_a_lasting_fault_is_not() {
        use PromotionProgress::{Promoted, Sealing, Waiting};
        for (progress, is_lasting, dry_run, waited_s, expected) in [
            (Waiting, false, false, 9, false),
            (Waiting, false, false, 10, true),
            (Waiting, true, false, 0, true),
            (Waiting, false, true, 0, true),
            (Sealing, true, false, 69, false),
            (Sealing, false, false, 70, true),
            (Promoted, false, false, 0, true),
        ] {
            let missing = vec![Missing { sentence: String::new(), is_lasting }];
            let report = PromotionReport { progress, topics: vec![], missing, warnings: vec![] };
            let args =
                PromoteArgs { topic: vec![], source: None, now: false, dry_run, timeout: 10 };
            let settled = is_settled(&report, &args, Duration::from_secs(waited_s));
            assert_eq!(settled, expected, "{progress:?} after {waited_s} s");
        }
    }
}
