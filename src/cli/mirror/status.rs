//! `status`: how far each topic and group is, what is not taken along, and what is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use crate::findings::{NOT_READY, PROBLEM, Progress, list, print};
use crate::mirror::patterns;
use crate::output::escaped;
use crate::table::Table;
use ottla_client::Cluster;
use ottla_client::mirrors::{GroupState, MirrorStatus, Phase};
use ottla_http::mirrors::{
    MirroredGroupState, MirroredTopicState, MirroredTopicView, MirrorsView, SourceView,
};
use ottla_types::text::count;
use ottla_types::text::printable;
use ottla_types::text::some_of;
use ottla_types::{Offset, PartitionId, TopicPartition};

/// The interval between looks, with `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Show how far each topic and group is, what is not migrated, and what is wrong
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    ottla mirror status --topic orders --partitions\n  \
    ottla mirror status --wait --timeout 3600 && echo caught up")]
pub(super) struct StatusArgs {
    /// Only these topics; '*' stands for any characters
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = patterns::topic)]
    topic: Vec<String>,
    /// Show the offsets of each partition too
    #[arg(long)]
    partitions: bool,
    /// Print JSON, with all partitions
    #[arg(long)]
    json: bool,
    /// First wait until the records that the source has now are here, or a partition is halted
    #[arg(long)]
    wait: bool,
    /// Give up waiting after this time (default: never)
    #[arg(long, value_name = "SECONDS", requires = "wait")]
    timeout: Option<u32>,
}

pub(super) async fn run(cluster: &Cluster, args: &StatusArgs) -> anyhow::Result<ExitCode> {
    let (status, is_timed_out) = match args.wait {
        true => wait(cluster, args).await?,
        false => (selected(cluster, args).await?, false),
    };
    let view = MirrorsView::of(&status, args.partitions || args.json);
    print(&match args.json {
        true => escaped(&serde_json::to_string_pretty(&view)?) + "\n",
        false => text(&view) + &why_behind(&status),
    })?;
    Ok(if is_timed_out {
        eprintln!("Not caught up after {} s.", args.timeout.unwrap_or_default());
        ExitCode::from(NOT_READY)
    } else if view.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(PROBLEM)
    })
}

async fn selected(cluster: &Cluster, args: &StatusArgs) -> anyhow::Result<MirrorStatus> {
    let mut status = cluster.mirror_status().await?;
    patterns::select(&mut status, &args.topic)?;
    Ok(status)
}

/// Returns the last status, and true if the time ran out.
async fn wait(cluster: &Cluster, args: &StatusArgs) -> anyhow::Result<(MirrorStatus, bool)> {
    let (began, progress) = (cluster.clock().monotonic(), Progress::new(cluster.clock()));
    let mut goals = Goals::default();
    loop {
        let waited = cluster.clock().monotonic().since(began);
        let status = selected(cluster, args).await?;
        if status.sources.is_empty() && status.topics.is_empty() {
            anyhow::bail!("nothing is mirrored, so there is nothing to wait for");
        }
        let Some(awaited) = goals.awaited(&status, waited) else { return Ok((status, false)) };
        if args.timeout.is_some_and(|limit| waited.as_secs() >= u64::from(limit)) {
            return Ok((status, true));
        }
        let problem = MirrorsView::of(&status, false).problems.into_iter().next();
        let problem = problem.map(|it| format!("; {}", it.sentence)).unwrap_or_default();
        progress.show(&format!("Waiting for {awaited}{problem}"));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The source's ends when they were first known. While producers write, the lag itself is never zero everywhere.
#[derive(Default)]
struct Goals(BTreeMap<TopicPartition, Offset>);

impl Goals {
    /// Says what is still to come; none if nothing is, or if waiting is in vain. What the source said before the
    /// command began, `waited` ago, sets no goal: the link may have stalled since.
    fn awaited(&mut self, status: &MirrorStatus, waited: Duration) -> Option<String> {
        let (mut records, mut unknown) = (0, 0);
        let mirrored = || status.topics.iter().filter(|(_, topic)| topic.phase != Phase::Promoted);
        for (name, topic) in mirrored() {
            for index in 0..topic.partition_count {
                let partition = topic.partitions.get(&PartitionId(index));
                if partition.is_some_and(|it| it.is_halted) {
                    return None;
                }
                let compared = partition
                    .filter(|it| it.is_compared && it.source_age.is_none_or(|age| age <= waited));
                let Some((here, there)) = compared.and_then(|it| Some((it, it.source_end?))) else {
                    unknown += 1;
                    continue;
                };
                let goal = self.0.entry(TopicPartition::new(name.clone(), index)).or_insert(there);
                records += usize::try_from(goal.0 - here.high_watermark.0).unwrap_or(0);
            }
        }
        let is_unread = status.sources.iter().any(|source| {
            let mut topics = mirrored().map(|(_, topic)| &topic.source_cluster_id);
            source.contact_age.is_none() && topics.any(|id| *id == source.cluster_id)
        });
        match (unknown, records) {
            (0, 0) => is_unread.then(|| "the source's groups".to_owned()),
            (0, _) => Some(count(records, "record")),
            _ => Some(format!("the source's answer for {}", count(unknown, "partition"))),
        }
    }
}

fn text(view: &MirrorsView) -> String {
    let problems = list("Problems", view.problems.iter().map(|it| &it.sentence));
    if view.sources.is_empty() && view.topics.is_empty() {
        return format!(
            "Nothing is mirrored. To begin: ottla mirror start --from HOST:PORT --topic '*'\n{problems}"
        );
    }
    let mut parts = Vec::new();
    let mut former: Vec<&MirroredTopicView> = view.topics.iter().collect();
    for source in &view.sources {
        let own: Vec<&MirroredTopicView>;
        (own, former) =
            former.into_iter().partition(|it| it.source_cluster_id == source.cluster_id);
        parts.push(
            heading(source)
                + &topics(&own)
                + &partitions(&own)
                + &groups(source)
                + &list("Not migrated", &source.not_taken_along)
                + &list("The last promotion was given up", &source.promotion_given_up),
        );
    }
    if !former.is_empty() {
        let tables = topics(&former) + &partitions(&former);
        parts.push(format!("From mirrors that were stopped:\n{tables}"));
    }
    parts.join("\n") + &problems
}

/// No problem in itself: offsets wait during every first copy.
fn why_behind(status: &MirrorStatus) -> String {
    let groups = status.sources.iter().flat_map(|source| &source.groups);
    let behind = groups.filter(|group| group.state == GroupState::Behind);
    let reasons: BTreeSet<&String> = behind.filter_map(|group| group.problem.as_ref()).collect();
    list("Why groups are behind", reasons)
}

fn heading(source: &SourceView) -> String {
    let heard = source.contact_age_ms.map_or_else(
        || "not heard yet".to_owned(),
        |age| format!("heard {} s ago", seconds(Some(age))),
    );
    let chosen = |included: &[String], excluded: &[String]| match (included, excluded) {
        ([], _) => "none".to_owned(),
        (_, []) => some_of(included),
        _ => format!("{} except {}", some_of(included), some_of(excluded)),
    };
    let lines = [
        format!("Source: cluster {} at {}, {heard}", source.cluster_id, source.bootstrap_servers),
        format!("New topics: {}", chosen(&source.topic_patterns, &source.excluded_topics)),
        format!("Groups: {}", chosen(&source.group_patterns, &source.excluded_groups)),
    ];
    lines.iter().map(|line| printable(line).into_owned() + "\n").collect()
}

fn topics(topics: &[&MirroredTopicView]) -> String {
    let columns = [
        ("TOPIC", 15),
        ("STATE", 10),
        ("PARTITIONS", 10),
        ("RECORDS-BEHIND", 14),
        ("SECONDS-BEHIND", 0),
    ];
    let rows = topics.iter().map(|topic| {
        let state = match topic.state {
            MirroredTopicState::Mirroring => "mirroring",
            MirroredTopicState::Halted => "halted",
            MirroredTopicState::Promoting => "promoting",
            MirroredTopicState::Promoted => "promoted",
        };
        vec![
            topic.name.clone(),
            state.to_owned(),
            topic.partition_count.to_string(),
            number(topic.records_behind),
            seconds(topic.behind_ms),
        ]
    });
    table(&columns, rows)
}

fn partitions(topics: &[&MirroredTopicView]) -> String {
    let columns = [
        ("TOPIC", 15),
        ("PARTITION", 9),
        ("LEADER", 6),
        ("START", 10),
        ("END", 10),
        ("SOURCE-START", 12),
        ("SOURCE-END", 10),
        ("MIRRORED-END", 12),
        ("SECONDS-BEHIND", 0),
    ];
    let rows = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            vec![
                topic.name.clone(),
                partition.partition.to_string(),
                partition.leader.to_string(),
                partition.start_offset.to_string(),
                partition.end_offset.to_string(),
                number(partition.source_start_offset),
                number(partition.source_end_offset),
                number(partition.mirrored_end_offset),
                seconds(partition.behind_ms),
            ]
        })
    });
    table(&columns, rows)
}

fn groups(source: &SourceView) -> String {
    let rows = source.groups.iter().map(|group| {
        let state = match group.state {
            MirroredGroupState::Copied => "copied",
            MirroredGroupState::Behind => "behind",
            MirroredGroupState::InUseHere => "in-use-here",
            MirroredGroupState::Failed => "failed",
        };
        let is_active = if group.active_at_source { "yes" } else { "no" };
        let partitions = group.partitions.to_string();
        vec![group.group_id.clone(), state.to_owned(), partitions, is_active.to_owned()]
    });
    table(&[("GROUP", 15), ("OFFSETS", 10), ("PARTITIONS", 10), ("ACTIVE-AT-SOURCE", 0)], rows)
}

/// A table; nothing if it has no rows.
fn table(columns: &[(&'static str, usize)], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut rows = rows.peekable();
    if rows.peek().is_none() {
        return String::new();
    }
    let mut table = Table::new(columns);
    rows.for_each(|row| table.row(row));
    table.to_string()
}

fn number(value: Option<i64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn seconds(ms: Option<u64>) -> String {
    ms.map_or_else(|| "-".to_owned(), |ms| format!("{}.{}", ms / 1000, ms % 1000 / 100))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::mirrors::GroupStatus;
    use ottla_http::testing::{mirroring, orders};
    use ottla_types::NodeId;

    #[test]
    fn silent_broker_is_named_although_nothing_is_mirrored() {
        let status = MirrorStatus { silent: [NodeId(3)].into(), ..Default::default() };
        let printed = text(&MirrorsView::of(&status, false));
        assert!(printed.contains("broker 3: no answer"), "{printed}");
    }

    #[test]
    fn status_shows_topics_groups_and_what_is_not_taken_along() {
        let mut status = mirroring(&[(10, 25), (7, 9)]);
        status.sources[0].not_taken_along.push("3 ACLs".to_owned());
        status.sources[0].groups.push(GroupStatus {
            group_id: "bill\x1bing".to_owned(),
            state: GroupState::Behind,
            partitions: 2,
            is_active_at_source: true,
            problem: None,
        });
        assert_eq!(
            text(&MirrorsView::of(&status, false)),
            "Source: cluster old at kafka:9092, heard 1.0 s ago\nNew topics: *\nGroups: *\n\n\
             TOPIC           STATE      PARTITIONS RECORDS-BEHIND SECONDS-BEHIND\n\
             orders          mirroring  2          17             1.5\n\n\
             GROUP           OFFSETS    PARTITIONS ACTIVE-AT-SOURCE\n\
             bill\u{fffd}ing        behind     2          yes\n\n\
             Not migrated:\n  - 3 ACLs\n"
        );
    }

    #[test]
    fn wait_ends_at_the_ends_that_the_source_had_first_though_it_grows() {
        let mut goals = Goals::default();
        for (ends, awaited) in [
            ([(0, 10), (5, 5)], Some("10 records")),
            ([(9, 20), (5, 8)], Some("1 record")),
            ([(12, 30), (5, 9)], None),
        ] {
            assert_eq!(
                goals.awaited(&mirroring(&ends), Duration::ZERO).as_deref(),
                awaited,
                "{ends:?}"
            );
        }
    }

    #[test]
    fn wait_takes_no_goal_from_an_answer_that_is_older_than_the_command() {
        let (mut status, second) = (mirroring(&[(5, 5)]), Duration::from_secs(1));
        orders(&mut status).partitions.values_mut().for_each(|it| it.source_age = Some(second));
        assert!(Goals::default().awaited(&status, second / 2).is_some());
        assert_eq!(Goals::default().awaited(&status, second), None);
    }

    #[test]
    fn wait_trusts_no_partition_that_is_not_compared_and_ends_at_a_halted_one() {
        let mut status = mirroring(&[(5, 5)]);
        orders(&mut status).partitions.values_mut().for_each(|it| it.is_compared = false);
        let awaited = Goals::default().awaited(&status, Duration::ZERO);
        assert_eq!(awaited.as_deref(), Some("the source's answer for 1 partition"));
        orders(&mut status).partitions.values_mut().for_each(|it| it.is_halted = true);
        assert_eq!(Goals::default().awaited(&status, Duration::ZERO), None);
    }
}
