//! This broker's part of the mirrors' status.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::PartitionStatus;
use crate::driver::parts::{Findings, MirrorDriver, driver_of};
use crate::driver::words::sentence;
use ottla_client::mirrors::Phase;
use ottla_metadata::{Image, Mirror, MirrorPhase, Topic};
use ottla_protocol::Str;
use ottla_protocol::own::describe_mirrors::{
    DescribeMirrorsResponse, DescribedMirroredPartition, DescribedMirroredTopic, DescribedSource,
};
use ottla_types::{Monotonic, Offset, TopicId, TopicPartition};

impl MirrorDriver {
    pub fn describe(&self, sources_only: bool) -> DescribeMirrorsResponse {
        let (image, now) = (self.metadata.image(), self.clock.monotonic());
        let sources = image.mirrors.sources.values().map(|mirror| {
            let findings = self.findings.lock();
            let found = findings.get(&mirror.cluster_id).filter(|_| !sources_only);
            source(mirror, found.unwrap_or(&Findings::default()), now)
        });
        DescribeMirrorsResponse {
            metadata_version: i64::try_from(image.version()).unwrap_or(i64::MAX),
            driver_id: driver_of(&image).map_or(-1, |node| node.0),
            sources: sources.collect(),
            topics: if sources_only { Vec::new() } else { self.describe_topics(&image) },
            ..Default::default()
        }
    }

    fn describe_topics(&self, image: &Image) -> Vec<DescribedMirroredTopic> {
        let mut fetched: BTreeMap<TopicId, Vec<DescribedMirroredPartition>> = BTreeMap::new();
        for status in self.fetcher.statuses() {
            let set_aside = self.fetcher.describe_set_aside(&status.topic_partition);
            fetched.entry(status.topic_id).or_default().push(fetched_partition(&status, set_aside));
        }
        let topics = image.mirrors.topics.iter().filter_map(|(id, mirrored)| {
            let topic = image.topic_by_id(*id)?;
            let phase = match mirrored.phase {
                MirrorPhase::Mirroring => Phase::Mirroring,
                MirrorPhase::Sealing { is_forced: false, .. } => Phase::Sealing,
                MirrorPhase::Sealing { is_forced: true, .. } => Phase::SealingByForce,
                MirrorPhase::Promoted { .. } => Phase::Promoted,
            };
            Some(DescribedMirroredTopic {
                name: topic.name.as_str().into(),
                source_cluster_id: (&mirrored.source_cluster_id).into(),
                source_topic_id: mirrored.source_topic_id.unwrap_or(TopicId::ZERO).0,
                turn: image.mirrors.turn(*id),
                phase: phase as i8,
                partition_count: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
                partitions: match phase == Phase::Promoted {
                    true => self.promoted_partitions(image, topic),
                    false => fetched.remove(id).unwrap_or_default(),
                },
            })
        });
        topics.collect()
    }

    fn promoted_partitions(&self, image: &Image, topic: &Topic) -> Vec<DescribedMirroredPartition> {
        let led = topic.partitions.keys().filter_map(|index| {
            let partition =
                self.replicas.partition(&TopicPartition::new(topic.name.clone(), index.0)).ok()?;
            let (leader_epoch, log) = (partition.leadership_epoch()?, partition.log());
            Some(DescribedMirroredPartition {
                partition: index.0,
                leader_epoch: leader_epoch.0,
                log_start_offset: log.log_start_offset().0,
                last_stable_offset: log.last_stable_offset().0,
                high_watermark: log.high_watermark().0,
                log_end_offset: log.log_end_offset().0,
                mirrored_end: offset(image.mirrors.mirrored_end(topic.id, *index)),
                is_writable: !partition.is_read_only(),
                ..Default::default()
            })
        });
        led.collect()
    }
}

fn source(mirror: &Mirror, findings: &Findings, now: Monotonic) -> DescribedSource {
    let names = |names: &BTreeSet<String>| names.iter().map(Str::from).collect();
    DescribedSource {
        cluster_id: (&mirror.cluster_id).into(),
        bootstrap_servers: (&mirror.connection.bootstrap_servers).into(),
        topic_patterns: names(&mirror.topics.included),
        excluded_topics: names(&mirror.topics.excluded),
        group_patterns: names(&mirror.groups.included),
        excluded_groups: names(&mirror.groups.excluded),
        contact_age_ms: millis(findings.contact.map(|at| now.since(at))),
        problems: findings
            .problems
            .iter()
            .chain(&findings.standby_problem)
            .chain(&findings.after_promotion)
            .map(Into::into)
            .collect(),
        not_taken_along: findings
            .settings_left
            .iter()
            .chain(&findings.others_left)
            .chain(&sentence(
                "topics that are not mirrored",
                findings.unmirrored.iter().flatten(),
                "",
            ))
            .map(Into::into)
            .collect(),
        groups: findings.groups.clone(),
        last_resumption: findings.last_resumption.as_ref().map(Into::into),
    }
}

fn fetched_partition(
    status: &PartitionStatus,
    set_aside: Option<String>,
) -> DescribedMirroredPartition {
    let (source, sealed) = (status.source.as_ref(), status.sealed.as_ref());
    let missed = status.missed.as_ref().map(|missed| {
        format!(
            "the source deleted offsets {} to {} before they were here",
            missed.start,
            missed.end.plus(-1)
        )
    });
    let problem = status.problem.as_ref().map(|it| it.text.clone()).or(missed);
    // The files matter most when the source is gone.
    let problem = problem.into_iter().chain(set_aside).reduce(|one, next| format!("{one}; {next}"));
    DescribedMirroredPartition {
        partition: status.topic_partition.partition.0,
        leader_epoch: status.leader_epoch.0,
        log_start_offset: status.log_start.0,
        last_stable_offset: status.last_stable.0,
        high_watermark: status.high_watermark.0,
        log_end_offset: status.log_end.0,
        source_start_offset: offset(source.map(|it| it.start)),
        source_stable_offset: offset(source.map(|it| it.last_stable)),
        source_end_offset: offset(source.map(|it| it.end)),
        behind_ms: millis(status.behind),
        problem: problem.map(Into::into),
        is_halted: status.problem.as_ref().is_some_and(|problem| problem.is_halted),
        is_compared: status.is_compared,
        seal: sealed.and_then(|it| i64::try_from(it.seal).ok()).unwrap_or(-1),
        mirrored_end: offset(sealed.map(|it| it.end)),
        is_writable: false,
        source_age_ms: millis(status.heard_ago),
    }
}

fn offset(known: Option<Offset>) -> i64 {
    known.map_or(-1, |offset| offset.0)
}

fn millis(known: Option<Duration>) -> i64 {
    known.map_or(-1, |time| i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
}
