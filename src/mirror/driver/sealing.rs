//! The driver completes a promotion: it collects the ends from the leaders, copies the groups' offsets once
//! more, looks whether the source has moved, and has the controller store the ends. A forced promotion ends
//! the copying of offsets instead.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use crate::driver::groups::{Groups, LastOffsets};
use crate::driver::held::Held;
use crate::driver::parts::MirrorDriver;
use crate::driver::readiness::{Lack, Lacks, SourceState, partitions_of};
use crate::driver::source_view::{SourceView, topics_from};
use crate::driver::words::sentence;
use ottla_client::mirrors::MirrorStatus;
use ottla_controller::machine::{AlterMirrors, SealedEnd};
use ottla_metadata::{Image, Mirror, MirrorPhase, MirroredTopic, NamePatterns, Topic};

/// The longest that topics stay sealed, unless they are forced.
const SEALED_AT_MOST: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// A promotion that is under way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Seal {
    id: u64,
    is_forced: bool,
}

/// A source that the driver follows.
pub(super) struct Followed {
    pub cluster_id: String,
    /// The error is about the settings of its connection.
    pub view: Result<SourceView, String>,
    /// Held while offsets are copied, so that older ones do not overtake newer ones.
    pub groups: Mutex<Groups>,
}

/// Why an attempt has not ended a promotion.
enum Obstacle {
    Passing(String),
    /// The topics have to be mirrored again first.
    Lasting(String),
}

impl From<String> for Obstacle {
    fn from(reason: String) -> Self {
        Obstacle::Passing(reason)
    }
}

/// The promotions of a source's topics that are under way.
pub(super) fn seals(image: &Image, source: &str) -> BTreeSet<Seal> {
    image.mirrors.topics_of(source).filter_map(|(_, topic)| seal_of(topic)).collect()
}

fn seal_of(topic: &MirroredTopic) -> Option<Seal> {
    match topic.phase {
        MirrorPhase::Sealing { seal, is_forced } => Some(Seal { id: seal, is_forced }),
        MirrorPhase::Mirroring | MirrorPhase::Promoted { .. } => None,
    }
}

impl SourceView {
    /// Asks for everything that the promotion of `topics` depends on.
    pub(super) async fn state(
        &self,
        cluster_id: &str,
        topics: &[(&Topic, &MirroredTopic)],
    ) -> Result<SourceState, String> {
        let listing = self.list(cluster_id).await?;
        let mut present = topics.to_vec();
        present.retain(|(_, mirrored)| listing.original_of(mirrored).is_some());
        let ends = self.ends(&partitions_of(&present)).await?;
        Ok(SourceState { listing, ends })
    }
}

impl MirrorDriver {
    /// Promotes the topics of `seal`, or has them mirrored again.
    pub(super) async fn complete(&self, source: &Followed, seal: Seal) {
        self.note(&source.cluster_id, |findings| findings.last_resumption = None);
        if seal.is_forced {
            while self.attempt(source, seal, &mut None).await.is_err() {
                tokio::time::sleep(PAUSE).await;
            }
            return;
        }
        let mut last = "the source or a broker here is slow to answer".to_owned();
        let attempts = async {
            let mut held = None;
            loop {
                match self.attempt(source, seal, &mut held).await {
                    Ok(()) => return None,
                    Err(Obstacle::Lasting(reason)) => return Some(reason),
                    Err(Obstacle::Passing(reason)) => last = reason,
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let outcome = tokio::time::timeout(SEALED_AT_MOST, attempts).await;
        let too_long =
            |_| Some(format!("it took more than {} s: {last}", SEALED_AT_MOST.as_secs()));
        if let Some(reason) = outcome.unwrap_or_else(too_long) {
            self.resume(&source.cluster_id, seal, reason).await;
        }
    }

    async fn attempt(
        &self,
        source: &Followed,
        seal: Seal,
        held: &mut Option<Held>,
    ) -> Result<(), Obstacle> {
        let image = self.metadata.image();
        let mut topics = topics_from(&image, &source.cluster_id);
        topics.retain(|(_, mirrored)| seal_of(mirrored) == Some(seal));
        let status = self.status().await?;
        // A transaction has begun at the source, so its leader here will not report an end.
        let lacks = Lacks::of(&topics, &status, None);
        if !seal.is_forced && lacks.kinds().any(|lack| lack == Lack::OpenHere) {
            return check(&lacks);
        }
        let ends = sealed_ends(&topics, &status, seal)?;
        if seal.is_forced {
            self.exclude_groups(&source.cluster_id, seal).await?;
        } else {
            let names = topics.iter().map(|(topic, _)| topic.name.clone()).collect();
            let last = LastOffsets { topics: names, status: &status, held };
            let copied = self.copy_last_offsets(source, last).await;
            let view = source.view.as_ref().map_err(Clone::clone)?;
            let state = view.state(&source.cluster_id, &topics).await?;
            check(&Lacks::of(&topics, &status, Some(&state)))?;
            // Only now: they would wait in vain for what the source has got since the seal.
            copied?;
            self.follow_access(view, &source.cluster_id).await?;
        }
        let promoted = self.submit(AlterMirrors::Promote { seal: seal.id, ends }, None).await;
        promoted.map_err(|refusal| Obstacle::Passing(refusal.message))
    }

    /// Ends the copying of offsets. What groups commit at the source from now on may stand for results that
    /// were aborted here, or left behind: here they would skip the inputs.
    async fn exclude_groups(&self, source: &str, seal: Seal) -> Result<(), String> {
        let image = self.metadata.image();
        let is_due = |it: &&Arc<Mirror>| {
            !it.groups.included.is_subset(&it.groups.excluded)
                && seals(&image, source).contains(&seal)
        };
        let Some(known) = image.mirrors.sources.get(source).filter(is_due) else { return Ok(()) };
        // In the same words, so that `start --group` takes each back.
        let excluded = known.groups.included.clone();
        let mirror = Mirror {
            topics: NamePatterns::default(),
            groups: NamePatterns { included: BTreeSet::new(), excluded },
            ..Mirror::clone(known)
        };
        let change = AlterMirrors::Start { mirror, topics: Vec::new(), validate_only: false };
        self.submit(change, None).await.map_err(|refusal| refusal.message)
    }

    async fn copy_last_offsets(
        &self,
        source: &Followed,
        last: LastOffsets<'_>,
    ) -> Result<(), String> {
        let view = source.view.as_ref().map_err(Clone::clone)?;
        let Some(mirror) = self.metadata.image().mirrors.sources.get(&source.cluster_id).cloned()
        else {
            return Ok(());
        };
        let mut groups = source.groups.lock().await;
        self.copy_groups((view, &*mirror), &mut groups, Some(last)).await?;
        groups.failures().map_or(Ok(()), Err)
    }

    async fn resume(&self, source: &str, seal: Seal, reason: String) {
        tracing::warn!(
            source,
            "a promotion is given up, and its topics are mirrored again: {reason}"
        );
        self.note(source, |findings| findings.last_resumption = Some(reason.clone()));
        while self
            .submit(AlterMirrors::Resume { seal: seal.id, reason: reason.clone() }, None)
            .await
            .is_err()
        {
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// The ends that the present leaders report for this seal.
fn sealed_ends(
    topics: &[(&Topic, &MirroredTopic)],
    status: &MirrorStatus,
    seal: Seal,
) -> Result<Vec<SealedEnd>, String> {
    let (mut ends, mut awaited) = (Vec::new(), Vec::new());
    for (topic, _) in topics {
        for (index, partition) in &topic.partitions {
            let leader_epoch = partition.leader_epoch;
            let report = status.topics.get(&topic.name).and_then(|it| it.partitions.get(index));
            let report =
                report.filter(|it| it.seal == Some(seal.id) && it.leader_epoch == leader_epoch);
            match report.and_then(|it| it.mirrored_end) {
                Some(end) => ends.push(SealedEnd {
                    topic_id: topic.id,
                    partition: *index,
                    leader_epoch,
                    end,
                }),
                None => awaited.push(format!("{}-{index}", topic.name)),
            }
        }
    }
    sentence("partitions whose leaders here have not told their ends", awaited, "")
        .map_or(Ok(ends), Err)
}

fn check(lacks: &Lacks) -> Result<(), Obstacle> {
    let sentences: Vec<String> = lacks.sentences(false).into_iter().map(|it| it.sentence).collect();
    match sentences.join("; ") {
        reason if reason.is_empty() => Ok(()),
        reason if lacks.kinds().any(Lack::needs_mirroring) => Err(Obstacle::Lasting(reason)),
        reason => Err(Obstacle::Passing(reason)),
    }
}
