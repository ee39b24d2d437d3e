//! Begins a promotion once everything is ready for it, and stops a mirror.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::driver::groups::Groups;
use crate::driver::parts::{DECISION_WAIT, MirrorDriver, invalid};
use crate::driver::readiness::{Lacks, SourceState};
use crate::driver::source_view::{SourceView, topics_from};
use crate::driver::standby::warnings_at_failover;
use crate::driver::topics::{Matching, takes_more_topics};
use crate::driver::words::{list, sentence};
use ottla_client::mirrors::{GroupState, MirrorStatus, Missing, PromotionProgress, SourceStatus};
use ottla_controller::machine::{AlterMirrors, ControllerRefusal};
use ottla_metadata::{Image, Mirror, MirrorPhase, MirroredTopic, NamePatterns, Topic};
use ottla_net::server::RequestContext;
use ottla_protocol::Str;
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, AlterMirrorsResponse, AlteredMirroredTopic, MissingForPromotion,
};
use ottla_types::TopicId;

/// The time for which the source's partitions must not grow.
const STILL: Duration = Duration::from_secs(1);
/// The time that a forced promotion gives the source, which may be gone.
const FORCED_PATIENCE: Duration = Duration::from_secs(5);

/// The topics of one source that a request would seal.
struct Candidates<'a> {
    mirror: &'a Mirror,
    topics: Vec<(&'a Topic, &'a MirroredTopic)>,
}

/// What a look at both clusters has found.
#[derive(Default)]
struct Verdict {
    missing: Vec<Missing>,
    warnings: Vec<String>,
}

impl Verdict {
    fn add(&mut self, sentence: Option<String>, is_lasting: bool) {
        self.missing.extend(sentence.map(|sentence| Missing { sentence, is_lasting }));
    }
}

impl MirrorDriver {
    /// Seals the topics of a request if they are ready, and tells how far their promotion is.
    ///
    /// # Errors
    /// There is no such source or topic, or the controller refuses.
    pub async fn promote(
        &self,
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let image = self.metadata.image();
        let chosen = chosen_topics(&image, request).map_err(invalid)?;
        let candidates = candidates(&image, &chosen, request.is_forced);
        if request.is_forced {
            self.check_no_commit_waits(&chosen).await.map_err(invalid)?;
        }
        let mut verdict = Verdict::default();
        for of_source in &candidates {
            self.judge(&image, of_source, request, &mut verdict).await;
        }
        let is_read_only = chosen.iter().any(|topic| image.mirrors.is_read_only(*topic));
        let is_sealing = candidates.is_empty() && is_read_only;
        if request.topics.is_empty() && !is_sealing {
            for mirror in chosen_sources(&image, request.source.as_deref()).map_err(invalid)? {
                self.judge_promoted(&image, mirror, request.is_forced, &mut verdict).await;
            }
        }
        let mut progress = PromotionProgress::Sealing;
        if !verdict.missing.is_empty() && !request.is_forced {
            progress = PromotionProgress::Waiting;
        } else if candidates.is_empty() {
            if !is_read_only {
                progress = PromotionProgress::Promoted;
            }
        } else if request.validate_only {
            progress = PromotionProgress::Ready;
        } else {
            self.seal(&candidates, request, context).await?;
        }
        Ok(response(&image, &chosen, progress, verdict))
    }

    /// Has the controller forget a source.
    ///
    /// # Errors
    /// There is no such source, or it has topics that are not promoted.
    pub async fn stop(
        &self,
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let image = self.metadata.image();
        let id = match &chosen_sources(&image, request.source.as_deref()).map_err(invalid)?[..] {
            [only] => only.cluster_id.clone(),
            [] => return Err(invalid("this cluster mirrors no other")),
            _ => {
                return Err(invalid(format!(
                    "name one of the sources with --source: {}",
                    sources(&image)
                )));
            }
        };
        if !request.validate_only {
            self.submit(AlterMirrors::Stop { source_cluster_id: id.clone() }, Some(context))
                .await?;
            self.link
                .await_image(DECISION_WAIT, |image| !image.mirrors.sources.contains_key(&id))
                .await;
        }
        Ok(AlterMirrorsResponse { source_cluster_id: id.into(), ..Default::default() })
    }

    async fn seal(
        &self,
        candidates: &[Candidates<'_>],
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<(), ControllerRefusal> {
        let all = candidates.iter().flat_map(|of_source| &of_source.topics);
        let before: Vec<(TopicId, MirrorPhase)> =
            all.map(|(topic, it)| (topic.id, it.phase.clone())).collect();
        let topics = before.iter().map(|(id, _)| *id).collect();
        let seal = AlterMirrors::Seal {
            topics,
            is_forced: request.is_forced,
            is_last: request.topics.is_empty(),
        };
        self.submit(seal, Some(context)).await?;
        // The next request shall not look at the source again. The wait is short, because topics that are
        // mirrored again look as before.
        let has_changed = |image: &Image| {
            before.iter().any(|(id, phase)| image.mirrors.phase(*id) != Some(phase))
        };
        self.link.await_image(STILL, has_changed).await;
        Ok(())
    }

    async fn judge(
        &self,
        image: &Image,
        candidates: &Candidates<'_>,
        request: &AlterMirrorsRequest,
        verdict: &mut Verdict,
    ) {
        let (Candidates { mirror, topics }, is_forced) = (candidates, request.is_forced);
        let seen = self.look_at_source(candidates, is_forced).await;
        // After the source's ends, so that what was on its way has a chance to be here.
        let status = self.status().await.unwrap_or_else(|reason| {
            verdict.warnings.push(reason);
            MirrorStatus::default()
        });
        let compacted = topics.iter().map(|(topic, _)| topic).filter(|topic| {
            topic.configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
        });
        verdict.warnings.extend(sentence(
            "compacted topics, which are compared with the source for missed tombstones before the promotion, but not with --now or by a command of 0.3.0",
            compacted.map(|topic| &topic.name),
            "",
        ));
        let state = seen.as_ref().ok().map(|(_, state)| state);
        verdict.missing.extend(Lacks::of(topics, &status, state).sentences(is_forced));
        if let Some(source) = status.sources.iter().find(|it| it.cluster_id == mirror.cluster_id) {
            judge_groups(source, is_forced, verdict);
        }
        if image.mirrors.is_standby_of(&mirror.cluster_id) {
            if is_forced {
                verdict.warnings.extend(warnings_at_failover(image, &mirror.cluster_id));
            } else if let Ok((view, _)) = &seen {
                // The last round before the promotion would fail for these.
                match self.removed_by_standby(view, mirror, true).await {
                    Ok(held) => verdict.add(held.refuse("; ").err(), true),
                    Err(reason) => verdict.add(Some(reason), false),
                }
            }
        }
        match seen {
            Err(reason) if is_forced => {
                verdict.add(
                    Some(format!(
                        "what the source has got since its last answer is left behind: {reason}"
                    )),
                    false,
                );
            }
            Err(reason) => verdict
                .add(Some(format!("{reason}; if it is gone for good, promote with --now")), false),
            Ok((view, state)) => {
                if request.topics.is_empty() {
                    judge_other_topics(
                        &Matching::of(image, mirror, &state.listing),
                        is_forced,
                        verdict,
                    );
                }
                if verdict.missing.is_empty() && !is_forced {
                    let moved =
                        self.look_again(&view, candidates, &state, request.validate_only).await;
                    verdict.add(moved.err(), false);
                } else if verdict.missing.is_empty() && !request.validate_only {
                    // The last offsets that are known to stand for nothing that is left behind.
                    let mut groups = Groups::default();
                    let copied = self.copy_groups((&view, *mirror), &mut groups, None);
                    let _ = tokio::time::timeout(FORCED_PATIENCE, copied).await;
                }
            }
        }
    }

    /// A source whose topics here were all promoted by name may have others that the mirror is still to take.
    async fn judge_promoted(
        &self,
        image: &Image,
        mirror: &Mirror,
        is_forced: bool,
        verdict: &mut Verdict,
    ) {
        let topics = topics_from(image, &mirror.cluster_id);
        if !takes_more_topics(mirror)
            || topics.iter().any(|(topic, _)| image.mirrors.is_read_only(topic.id))
        {
            return;
        }
        match self.look_at_source(&Candidates { mirror, topics: Vec::new() }, is_forced).await {
            Ok((_, state)) => judge_other_topics(&Matching::of(image, mirror, &state.listing), is_forced, verdict),
            // It may be shut down, which must not hold up other sources.
            Err(reason) => verdict.warnings.push(format!(
                "source {} may have topics that are not here: {reason}; if it is gone for good, run 'ottla mirror stop'",
                mirror.cluster_id
            )),
        }
    }

    async fn look_at_source(
        &self,
        candidates: &Candidates<'_>,
        is_forced: bool,
    ) -> Result<(SourceView, SourceState), String> {
        let view = self.view_of(&candidates.mirror.connection).await?;
        let state = view.state(&candidates.mirror.cluster_id, &candidates.topics);
        let state = match is_forced {
            true => tokio::time::timeout(FORCED_PATIENCE, state).await,
            false => Ok(state.await),
        };
        let silent =
            |_| format!("the source has not answered within {} s", FORCED_PATIENCE.as_secs());
        let state = state.map_err(silent)??;
        Ok((view, state))
    }

    /// Waits a moment, and fails if the source has got records meanwhile. Settings follow it for the last time.
    async fn look_again(
        &self,
        view: &SourceView,
        Candidates { mirror, topics }: &Candidates<'_>,
        before: &SourceState,
        validate_only: bool,
    ) -> Result<(), String> {
        if !validate_only {
            self.follow_topics(view, mirror, &before.listing).await?;
        }
        tokio::time::sleep(STILL).await;
        let now = view.state(&mirror.cluster_id, topics).await?;
        let moved = before.ends.iter().filter(|(name, ends)| now.ends.get(*name) != Some(*ends));
        let moved = moved.map(|(name, _)| name);
        sentence("producers still write at the source", moved, "; stop them first")
            .map_or(Ok(()), Err)
    }
}

/// The sources that `name` stands for: a cluster id, or addresses as the mirror has them. All without a name.
fn chosen_sources<'a>(
    image: &'a Image,
    name: Option<&str>,
) -> Result<Vec<&'a Arc<Mirror>>, String> {
    let is_named = |mirror: &&Arc<Mirror>| {
        name.is_none_or(|name| {
            mirror.cluster_id == name || mirror.connection.bootstrap_servers == name
        })
    };
    let chosen: Vec<_> = image.mirrors.sources.values().filter(is_named).collect();
    match name {
        Some(name) if chosen.is_empty() => {
            Err(format!("there is no source '{name}'; the sources are: {}", sources(image)))
        }
        _ => Ok(chosen),
    }
}

fn sources(image: &Image) -> String {
    let all = image.mirrors.sources.values();
    match list(all.map(|it| format!("{} ({})", it.cluster_id, it.connection.bootstrap_servers))) {
        none if none.is_empty() => "none".to_owned(),
        some => some,
    }
}

/// The topics that a request is about, promoted ones too.
fn chosen_topics(
    image: &Image,
    request: &AlterMirrorsRequest,
) -> Result<BTreeSet<TopicId>, String> {
    let sources = chosen_sources(image, request.source.as_deref())?;
    let mut all: Vec<(TopicId, &str)> = Vec::new();
    for (id, mirrored) in &image.mirrors.topics {
        if request.source.is_none()
            || sources.iter().any(|it| it.cluster_id == mirrored.source_cluster_id)
        {
            all.extend(image.topic_name(*id).map(|name| (*id, name.as_str())));
        }
    }
    if all.is_empty() {
        return Err(
            "no topic is mirrored here; 'ottla mirror start' begins to mirror some".to_owned()
        );
    }
    let patterns = |included: &[Str]| NamePatterns {
        included: included.iter().map(ToString::to_string).collect(),
        excluded: BTreeSet::new(),
    };
    let unmatched = request.topics.iter().filter(|pattern| {
        let alone = patterns(std::slice::from_ref(*pattern));
        !all.iter().any(|(_, name)| alone.matches(name))
    });
    if let Some(refusal) =
        sentence("no mirrored topic matches", unmatched, "; 'ottla mirror status' lists them")
    {
        return Err(refusal);
    }
    let wanted = patterns(&request.topics);
    Ok(all
        .into_iter()
        .filter(|(_, name)| request.topics.is_empty() || wanted.matches(name))
        .map(|(id, _)| id)
        .collect())
}

/// Those of the `chosen` topics whose promotion has not begun in the way that is asked for.
fn candidates<'a>(
    image: &'a Image,
    chosen: &BTreeSet<TopicId>,
    is_forced: bool,
) -> Vec<Candidates<'a>> {
    let of_sources = image.mirrors.sources.values().filter_map(|mirror| {
        let mut topics = topics_from(image, &mirror.cluster_id);
        topics.retain(|(topic, mirrored)| {
            chosen.contains(&topic.id)
                && match mirrored.phase {
                    MirrorPhase::Mirroring => true,
                    MirrorPhase::Sealing { is_forced: was_forced, .. } => is_forced && !was_forced,
                    MirrorPhase::Promoted { .. } => false,
                }
        });
        (!topics.is_empty()).then_some(Candidates { mirror, topics })
    });
    of_sources.collect()
}

fn judge_groups(source: &SourceStatus, is_forced: bool, verdict: &mut Verdict) {
    let failed = source.groups.iter().filter(|group| group.state == GroupState::Failed);
    let failed =
        failed.map(|it| format!("{} ({})", it.group_id, it.problem.as_deref().unwrap_or_default()));
    let mend = if is_forced {
        ""
    } else {
        "; fix that, or leave them out with 'ottla mirror start --exclude-group'"
    };
    verdict.add(sentence("groups whose offsets cannot be copied", failed, mend), false);
    let ids = |is_meant: fn(GroupState, bool) -> bool| {
        let meant =
            source.groups.iter().filter(move |it| is_meant(it.state, it.is_active_at_source));
        meant.map(|group| &group.group_id)
    };
    verdict.warnings.extend(sentence(
        "groups that still have members at the source",
        ids(|state, is_active| is_active && state != GroupState::InUseHere),
        "; stop those before they start here: their offsets follow until then",
    ));
    verdict.warnings.extend(sentence(
        "groups that have members at the source and are in use here too, so they may read records twice",
        ids(|state, is_active| is_active && state == GroupState::InUseHere),
        "",
    ));
    verdict.warnings.extend(sentence(
        "groups that were used here keep their offsets, and do not get the source's",
        ids(|state, is_active| !is_active && state == GroupState::InUseHere),
        "; if that was only a trial, delete them here and wait until they are copied",
    ));
    let patterns = &source.group_patterns;
    if patterns.iter().all(|it| source.excluded_groups.contains(it)) {
        verdict.warnings.extend(sentence(
            "no offsets are copied, because these groups are excluded, as they are after --now",
            patterns,
            "; 'ottla mirror start --group' includes them again",
        ));
    } else if is_forced {
        verdict.warnings.push("--now ends the copying of all groups' offsets".to_owned());
    }
    let given_up = source
        .last_resumption
        .as_ref()
        .map(|why| format!("the last promotion was given up: {why}"));
    verdict.warnings.extend(given_up);
}

/// After the promotion of all its topics a mirror takes no more, so none may be missing.
fn judge_other_topics(matching: &Matching, is_forced: bool, verdict: &mut Verdict) {
    if is_forced {
        verdict.add(
            sentence("topics that are left behind", matching.new.iter().chain(&matching.taken), ""),
            false,
        );
    } else {
        verdict.add(matching.conflict(), true);
        verdict.add(sentence("topics that are not here yet", &matching.new, ""), false);
    }
}

fn response(
    image: &Image,
    chosen: &BTreeSet<TopicId>,
    progress: PromotionProgress,
    verdict: Verdict,
) -> AlterMirrorsResponse {
    let topics = image.topics.values().filter(|topic| chosen.contains(&topic.id));
    let topics = topics.map(|topic| AlteredMirroredTopic {
        name: topic.name.as_str().into(),
        partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        ..Default::default()
    });
    let missing = verdict.missing.into_iter().map(|Missing { sentence, is_lasting }| {
        MissingForPromotion { sentence: sentence.into(), is_lasting }
    });
    AlterMirrorsResponse {
        topics: topics.collect(),
        progress: progress as i8,
        missing: missing.collect(),
        warnings: verdict.warnings.into_iter().map(Into::into).collect(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::mirrors::GroupStatus;

    #[test]
    fn group_that_was_used_here_is_named_although_it_has_stopped_at_the_source() {
        let group = |id: &str, state: GroupState| GroupStatus {
            group_id: id.to_owned(),
            state,
            partitions: 1,
            is_active_at_source: false,
            problem: None,
        };
        let groups = vec![group("tried", GroupState::InUseHere), group("b", GroupState::Copied)];
        let mut verdict = Verdict::default();
        judge_groups(&SourceStatus { groups, ..Default::default() }, false, &mut verdict);
        assert!(verdict.missing.is_empty());
        assert_eq!(verdict.warnings.len(), 1);
        assert!(verdict.warnings[0].contains("source's: tried;"), "{:?}", verdict.warnings);
    }
}
