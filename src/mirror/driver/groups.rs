//! Copies the committed offsets of a source's groups, and where its share groups have their first unfinished records.
//!
//! An offset is never ahead of the records that are here: a consumer would find it out of range, and jump. Nor is
//! it ahead of those in other partitions (`held`). The coordinators here decide which groups are in use, and left
//! alone (`coordinator::group::offsets::mirrored`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::driver::held::{Held, Offsets, coming, limit_of};
use crate::driver::parts::MirrorDriver;
use crate::driver::source_view::{Listing, SourceView, topics_from, within};
use crate::driver::words::sentence;
use ottla_client::groups::PerGroup;
use ottla_client::groups::listing::AnyGroup;
use ottla_client::groups::positions::{PerPartition, Position, Positions};
use ottla_client::mirrors::{GroupState, MirrorStatus};
use ottla_client::{ClientFailure, Cluster};
use ottla_metadata::{Image, Mirror, MirrorPhase, NamePatterns};
use ottla_protocol::own::describe_mirrors::DescribedMirroredGroup;
use ottla_types::{ErrorCode, Monotonic, Offset, TopicId, TopicName, TopicPartition};

/// The time after which unchanged offsets are sent again: somebody may have deleted them here.
const RESEND: Duration = Duration::from_secs(30);
/// The time for which an error that may pass is not reported. Coordinators move, and load their groups.
const PASSING: Duration = Duration::from_secs(10);
/// The most groups that are asked for at once, so that each step ends within its time.
const GROUPS_PER_STEP: usize = 500;
/// The longest wait for the coordinators here.
const PATIENCE: Duration = Duration::from_secs(20);
/// The longest wait for the list of the groups here. The next round tries again.
const LIST_PATIENCE: Duration = Duration::from_secs(1);

/// How far offsets may go in each mirrored partition. None while that is not known.
type Limits = BTreeMap<TopicPartition, (TopicId, Option<Offset>)>;

/// What the driver remembers of a source's groups.
#[derive(Debug, Default)]
pub(super) struct Groups {
    by_id: BTreeMap<String, Group>,
    /// The patterns for which the groups of this cluster were looked through.
    recalled_for: Option<NamePatterns>,
    held: Option<Held>,
    /// What `held` waits for.
    wait: Option<String>,
    /// True if this cluster has no share groups.
    skips_shares: bool,
}

#[derive(Debug, Default)]
struct Group {
    is_share: bool,
    /// True if the source's last list has it.
    is_listed: bool,
    /// True if it is known only from this cluster. The source may never have had it.
    is_guessed: bool,
    /// True if the source neither lists it nor has offsets of it.
    is_gone: bool,
    is_active_at_source: bool,
    /// Its latest positions in mirrored partitions.
    at_source: Positions,
    /// What the coordinator here has answered for last.
    sent: BTreeMap<TopicPartition, Sent>,
    /// The error since the last success.
    failure: Option<Failure>,
}

#[derive(Debug)]
struct Sent {
    topic_id: TopicId,
    position: Position,
    at: Monotonic,
    is_in_use: bool,
}

#[derive(Debug)]
struct Failure {
    reason: String,
    /// From this time on it is reported.
    lasts_at: Monotonic,
}

/// The offsets that a promotion brings along: only stable ones will do, and all are sent.
pub(super) struct LastOffsets<'a> {
    pub topics: BTreeSet<TopicName>,
    /// It has the ends that their leaders have reported.
    pub status: &'a MirrorStatus,
    /// Kept from one attempt to the next.
    pub held: &'a mut Option<Held>,
}

/// One pass through the groups.
struct Pass<'a> {
    cluster_id: &'a str,
    status: &'a MirrorStatus,
    limits: Limits,
    /// The offsets whose records have all arrived. None while they wait.
    released: Option<Offsets>,
    is_last: bool,
    version: i64,
    now: Monotonic,
}

/// The groups that the mirror's patterns name without a `*`.
pub(super) fn named_in_full(mirror: &Mirror) -> Vec<&String> {
    let patterns = &mirror.groups;
    patterns.included.iter().filter(|id| !id.contains('*') && patterns.matches(id)).collect()
}

fn is_being_forced(image: &Image, source: &str) -> bool {
    let mut topics = image.mirrors.topics_of(source);
    topics.any(|(_, it)| matches!(it.phase, MirrorPhase::Sealing { is_forced: true, .. }))
}

impl MirrorDriver {
    /// Copies the offsets that have changed, or else the `last` ones.
    ///
    /// # Errors
    /// The source or this cluster does not answer, or the `last` offsets have to wait. What goes wrong with
    /// single groups is noted in `groups`.
    pub(super) async fn copy_groups(
        &self,
        (source, mirror): (&SourceView, &Mirror),
        groups: &mut Groups,
        mut last: Option<LastOffsets<'_>>,
    ) -> Result<(), String> {
        if mirror.groups.included.is_subset(&mirror.groups.excluded) {
            *groups = Groups::default();
            return Ok(());
        }
        let (image, id, is_last) = (self.metadata.image(), &mirror.cluster_id, last.is_some());
        let listed = match is_last {
            true => source.groups_of_all_coordinators(id).await?,
            false => source.groups().await?,
        };
        self.recall_groups(mirror, groups).await;
        groups.skips_shares = image.share_version() == 0;
        let ids = groups.take_listed(mirror, listed);
        if ids.is_empty() {
            groups.held = None;
            return Ok(());
        }
        let mut found = BTreeMap::new();
        for some in ids.chunks(GROUPS_PER_STEP) {
            let some = BTreeSet::from_iter(some.to_vec());
            let positions = groups.positions_in(&source.cluster, some, is_last);
            found.extend(within("the offsets of its groups", positions).await?);
        }
        // A share group does not know whether it was used here since. So its offsets come only until the promotion.
        let is_due = |name: &TopicPartition| {
            image.topic(&name.topic).is_some_and(|it| image.mirrors.is_read_only(it.id))
        };
        for (_, positions) in found.iter_mut().filter(|(id, _)| groups.is_share(id)) {
            positions.iter_mut().for_each(|it| it.retain(|name, _| is_due(name)));
        }
        // Only now: the offsets may stand for results in a topic that is new.
        let listing = source.list(id).await?;
        let mirrored = topics_from(&image, id).into_iter().filter(|(_, it)| it.is_read_only());
        let names = mirrored.map(|(_, it)| &it.source_topic);
        let unlisted = Vec::from_iter(names.filter(|it| !listing.topics.contains_key(*it)));
        let hidden = source.first_hidden(&unlisted).await?;
        let limits_by = |status: &MirrorStatus| {
            let mut limits = limits(&image, id, &listing, status);
            limits.retain(|it, _| last.as_ref().is_none_or(|last| last.topics.contains(&it.topic)));
            limits
        };
        let (mirrored, now) = (limits_by(&MirrorStatus::default()), self.clock.monotonic());
        let of_last = last.as_ref().map(|last| limits_by(last.status));
        let latest = groups.take_found(found, &mirrored, now, is_last);

        let slot = last.as_mut().map_or(&mut groups.held, |last| &mut *last.held);
        let coming = coming(&image, mirror, &listing);
        slot.take_if(|held| held.is_outdated(&image));
        let held = slot.get_or_insert_with(|| {
            let topics = mirrored.values().map(|(topic_id, _)| *topic_id).collect();
            Held::new(latest.clone(), topics, &coming)
        });
        // Where the source does not tell, the markers are awaited.
        if let Ok(partitions) = source.without_commit(&held.blocked_by_transactions()).await {
            held.note_without_commit(&partitions);
        }
        let ends = source.ends(&held.awaited(&coming)).await?;
        let status =
            if coming.is_empty() { MirrorStatus::default() } else { self.status().await? };
        let mut wait = held.waits_for(id, &ends, &status);
        if let Some(name) = hidden {
            // This reading does not know where that topic ended.
            *slot = None;
            wait = Some(format!(
                "offsets wait for the records of {name}, which the source's user may not describe: allow \
                 that, or delete the topic here"
            ));
        }
        let pass = Pass {
            cluster_id: id,
            status: &status,
            limits: of_last.unwrap_or_else(|| limits(&image, id, &listing, &status)),
            released: slot.take_if(|_| wait.is_none()).map(|held| held.offsets),
            is_last,
            version: i64::try_from(image.version()).unwrap_or(i64::MAX),
            now,
        };
        if is_last && pass.released.is_some() {
            // Older offsets must not overtake these.
            groups.held = None;
        }
        groups.wait.clone_from(&wait);
        for some in Vec::from_iter(&latest).chunks(GROUPS_PER_STEP) {
            self.copy_some(&pass, some, groups).await?;
        }
        if is_last && groups.failures().is_none() && !groups.have(&latest, &pass) {
            return Err(wait.unwrap_or_else(|| "groups have new offsets at the source".to_owned()));
        }
        Ok(())
    }

    /// Adds the groups that an earlier driver may have copied: the source may list them no longer.
    async fn recall_groups(&self, mirror: &Mirror, groups: &mut Groups) {
        if groups.recalled_for.as_ref() == Some(&mirror.groups) {
            return;
        }
        let Ok(own) = self.own_cluster() else { return };
        let Ok(Ok(here)) = tokio::time::timeout(LIST_PATIENCE, own.list_all_groups()).await else {
            return;
        };
        // One with members here gets no offsets anyway.
        for group in here.into_iter().filter(|it| it.state == "Empty" && !it.is_share()) {
            let guessed = Group { is_guessed: true, ..Group::default() };
            groups.by_id.entry(group.group_id).or_insert(guessed);
        }
        groups.recalled_for = Some(mirror.groups.clone());
    }

    /// Sends what is safe of the `latest` offsets.
    async fn copy_some(
        &self,
        pass: &Pass<'_>,
        latest: &[(&String, &Positions)],
        groups: &mut Groups,
    ) -> Result<(), String> {
        let own = self.own_cluster()?;
        let due_of =
            |group: &Group, positions| group.plan(positions, &pass.limits, pass.now, pass.is_last);
        let waiting = latest.iter().filter(|(id, latest)| {
            let is_due = |group| !due_of(group, (*latest).clone()).is_empty();
            pass.released.is_none() && groups.by_id.get(*id).is_some_and(is_due)
        });
        let waiting: BTreeSet<String> = waiting.map(|(id, _)| (*id).clone()).collect();
        let here = tokio::time::timeout(PATIENCE, groups.positions_in(&own, waiting, false)).await;
        let here = here.map_err(|_| "the coordinators of groups here do not answer".to_owned())?;
        let mut here = here.map_err(|failure| format!("offsets cannot be read here: {failure}"))?;
        // Only now: the offsets may be those of a transaction that was aborted here meanwhile.
        let image = self.metadata.image();
        if is_being_forced(&image, pass.cluster_id) {
            return match pass.is_last {
                true => Err("a forced promotion is under way".to_owned()),
                false => Ok(()),
            };
        }
        let Some(mirror) = image.mirrors.sources.get(pass.cluster_id) else { return Ok(()) };
        let mut due = BTreeMap::new();
        for &(id, latest) in latest.iter().filter(|(id, _)| mirror.groups.matches(id)) {
            let Some(group) = groups.by_id.get_mut(id) else { continue };
            let safe = match (&pass.released, here.remove(id)) {
                (Some(released), _) => Ok(released.get(id).cloned().unwrap_or_default()),
                (None, Some(here)) => here.and_then(|here| meanwhile(latest, here, pass.status)),
                (None, None) => Ok(Positions::new()),
            };
            match safe.map(|safe| due_of(group, not_beyond(safe, latest))) {
                Ok(positions) if positions.is_empty() => group.failure = None,
                Ok(positions) => {
                    due.insert(id.clone(), positions);
                }
                Err(failure) => group.fail("its offsets cannot be read here", &failure, pass.now),
            }
        }
        let committing =
            own.set_positions_of_any(due.clone(), |id| groups.is_share(id), pass.version);
        let committed = tokio::time::timeout(PATIENCE, committing).await;
        let committed =
            committed.map_err(|_| "the coordinators of groups here do not answer".to_owned())?;
        for (id, outcomes) in
            committed.map_err(|failure| format!("offsets cannot be committed here: {failure}"))?
        {
            let (Some(group), Some(positions)) = (groups.by_id.get_mut(&id), due.remove(&id))
            else {
                continue;
            };
            match outcomes
                .and_then(|outcomes| group.settle(positions, outcomes, &pass.limits, pass.now))
            {
                Ok(()) => group.failure = None,
                Err(failure) => {
                    group.fail("its offsets cannot be committed here", &failure, pass.now)
                }
            }
        }
        Ok(())
    }
}

/// Where a group stands while its `latest` offsets wait: where it stood, but not before the start of the log.
/// Without an offset in range it would go by `auto.offset.reset`, and might skip every record.
fn meanwhile(
    latest: &Positions,
    mut here: PerPartition<Position>,
    status: &MirrorStatus,
) -> Result<Positions, ClientFailure> {
    let mut positions = Positions::new();
    for (name, position) in latest {
        let led = status.topics.get(&name.topic).and_then(|it| it.partitions.get(&name.partition));
        let Some(start) = led.map(|it| it.log_start) else { continue };
        let stood = here.remove(name).transpose()?.filter(|it| it.offset >= start);
        let first = || Position { offset: start, ..position.clone() };
        positions.insert(name.clone(), stood.unwrap_or_else(first));
    }
    Ok(positions)
}

/// Takes over at once what the source has reset or deleted since: going back skips nothing.
fn not_beyond(safe: Positions, latest: &Positions) -> Positions {
    let lesser = safe.into_iter().filter_map(|(name, safe)| {
        let latest = latest.get(&name)?;
        Some((name, if latest.offset <= safe.offset { latest.clone() } else { safe }))
    });
    lesser.collect()
}

impl Groups {
    fn is_share(&self, id: &str) -> bool {
        self.by_id.get(id).is_some_and(|it| it.is_share)
    }

    /// Reads the positions of groups of both kinds.
    async fn positions_in(
        &self,
        cluster: &Cluster,
        ids: BTreeSet<String>,
        require_stable: bool,
    ) -> Result<PerGroup<PerPartition<Position>>, ClientFailure> {
        cluster.positions_of_any(ids, |id| self.is_share(id), require_stable).await
    }

    /// Notes the source's groups, and returns those to copy. A list lacks the groups whose coordinator is
    /// changing, and some services list only those with members. So a group that is named in full is always
    /// copied, and one that was listed for as long as it has offsets.
    fn take_listed(&mut self, mirror: &Mirror, listed: Vec<AnyGroup>) -> Vec<String> {
        self.by_id.retain(|id, group| !group.is_gone && mirror.groups.matches(id));
        for group in self.by_id.values_mut() {
            (group.is_listed, group.is_active_at_source) = (false, false);
        }
        for id in named_in_full(mirror) {
            self.by_id.entry(id.clone()).or_default().is_guessed = false;
        }
        for listed in listed {
            let is_share = listed.is_share();
            if !mirror.groups.matches(&listed.group_id) || (is_share && self.skips_shares) {
                self.by_id.remove(&listed.group_id);
                continue;
            }
            let group = self.by_id.entry(listed.group_id).or_default();
            (group.is_listed, group.is_guessed, group.is_share) = (true, false, is_share);
            group.is_active_at_source = !matches!(listed.state.as_str(), "" | "Empty" | "Dead");
        }
        self.by_id.keys().cloned().collect()
    }

    /// Notes what was `found` at the source, and returns the positions in `mirrored` partitions.
    fn take_found(
        &mut self,
        found: BTreeMap<String, Result<PerPartition<Position>, ClientFailure>>,
        mirrored: &Limits,
        now: Monotonic,
        is_last: bool,
    ) -> Offsets {
        let mut latest = Offsets::new();
        for (id, found) in found {
            let Some(group) = self.by_id.get_mut(&id) else { continue };
            match found.and_then(|found| group.take_found(found, mirrored, is_last)) {
                Ok(positions) => {
                    latest.insert(id, positions);
                }
                Err(failure) if group.is_unknown_at_source(&failure) => {
                    *group = Group { is_gone: true, ..Group::default() }
                }
                Err(failure) => group.fail("the source does not tell its offsets", &failure, now),
            }
        }
        latest
    }

    /// True if each of the `latest` offsets is here, or one that the pass has released in its place.
    fn have(&self, latest: &Offsets, pass: &Pass<'_>) -> bool {
        latest.iter().all(|(id, positions)| {
            let released = pass.released.as_ref().and_then(|it| it.get(id));
            positions.iter().all(|(name, position)| {
                let sent = self.by_id.get(id).and_then(|group| group.sent.get(name));
                let limit = pass.limits.get(name).and_then(|(_, limit)| *limit);
                let due = limit.map_or(position.offset, |limit| limit.min(position.offset));
                released.is_some_and(|it| it.contains_key(name))
                    || sent.is_some_and(|it| it.is_in_use || it.position.offset == due)
            })
        })
    }

    /// Says which groups the last pass has failed for, if it has for any.
    pub fn failures(&self) -> Option<String> {
        let failed = self
            .by_id
            .iter()
            .filter_map(|(id, group)| Some(format!("{id} ({})", group.failure.as_ref()?.reason)));
        sentence("the offsets of groups are not copied", failed, "")
    }

    /// The groups that have offsets in mirrored topics, or may have.
    pub fn describe(&self, now: Monotonic) -> Vec<DescribedMirroredGroup> {
        let described = self.by_id.iter().filter_map(|(id, group)| {
            let state = group.state(now);
            let wait = self.wait.as_ref().filter(|_| state == GroupState::Behind);
            (!group.at_source.is_empty() || state == GroupState::Failed).then(|| {
                DescribedMirroredGroup {
                    group_id: id.into(),
                    state: state as i8,
                    partitions: i32::try_from(group.at_source.len()).unwrap_or(i32::MAX),
                    is_active_at_source: group.is_active_at_source,
                    problem: group.failure.as_ref().map(|it| &it.reason).or(wait).map(Into::into),
                }
            })
        });
        described.collect()
    }
}

impl Group {
    /// A user who may describe only some groups is refused for all others, whether they exist or not.
    fn is_unknown_at_source(&self, failure: &ClientFailure) -> bool {
        failure.code() == Some(ErrorCode::GroupIdNotFound)
            || (self.is_guessed && failure.code() == Some(ErrorCode::GroupAuthorizationFailed))
    }

    /// Returns those of the positions `found` at the source that are in `mirrored` partitions. `is_last`: these
    /// are only some topics.
    fn take_found(
        &mut self,
        found: PerPartition<Position>,
        mirrored: &Limits,
        is_last: bool,
    ) -> Result<Positions, ClientFailure> {
        if !is_last {
            self.sent.retain(|partition, sent| {
                let topic_id = mirrored.get(partition).map(|(topic_id, _)| *topic_id);
                found.contains_key(partition) && topic_id == Some(sent.topic_id)
            });
            self.is_gone = !self.is_listed && found.is_empty();
        }
        let found = found.into_iter().filter(|(partition, _)| mirrored.contains_key(partition));
        let positions = found.map(|(partition, position)| Ok((partition, position?)));
        let positions = positions.collect::<Result<Positions, ClientFailure>>()?;
        if !is_last {
            self.at_source.clear();
        }
        self.at_source.extend(positions.clone());
        Ok(positions)
    }

    /// Returns those of `positions` that are to be sent. `is_last`: all are.
    fn plan(
        &self,
        positions: Positions,
        limits: &Limits,
        now: Monotonic,
        is_last: bool,
    ) -> Positions {
        let mut due = Positions::new();
        for (partition, position) in positions {
            let Some(&(topic_id, limit)) = limits.get(&partition) else { continue };
            let sent = self.sent.get(&partition).filter(|sent| sent.topic_id == topic_id);
            // A new leader's high watermark may be below one that was seen before. The records are there.
            let reached = sent.filter(|_| !is_last).map(|sent| sent.position.offset);
            let Some(limit) = limit.max(reached) else { continue };
            let position = Position { offset: position.offset.min(limit), ..position };
            let is_settled = |sent: &Sent| {
                (sent.is_in_use || sent.position == position) && now.since(sent.at) < RESEND
            };
            if is_last || !sent.is_some_and(is_settled) {
                due.insert(partition, position);
            }
        }
        due
    }

    /// Notes what the coordinator has answered for `positions`. Returns the first error.
    fn settle(
        &mut self,
        positions: Positions,
        mut outcomes: PerPartition<()>,
        limits: &Limits,
        now: Monotonic,
    ) -> Result<(), ClientFailure> {
        let mut first_error = None;
        for (partition, position) in positions {
            let outcome = outcomes.remove(&partition);
            let is_in_use = match outcome
                .unwrap_or(Err(ClientFailure::Unsupported("an answer for every partition")))
            {
                Ok(()) => false,
                Err(failure) if failure.code() == Some(ErrorCode::NonEmptyGroup) => true,
                Err(failure) => {
                    first_error.get_or_insert(failure);
                    continue;
                }
            };
            if let Some(&(topic_id, _)) = limits.get(&partition) {
                self.sent.insert(partition, Sent { topic_id, position, at: now, is_in_use });
            }
        }
        first_error.map_or(Ok(()), Err)
    }

    fn fail(&mut self, what: &str, failure: &ClientFailure, now: Monotonic) {
        let may_pass =
            failure.is_retriable() || failure.code() == Some(ErrorCode::StaleMemberEpoch);
        let lasts_at = if may_pass { now.plus(PASSING) } else { now };
        let lasts_at =
            self.failure.as_ref().map_or(lasts_at, |earlier| earlier.lasts_at.min(lasts_at));
        let reason = match failure.code() {
            Some(ErrorCode::GroupAuthorizationFailed) => {
                "the source's user lacks DESCRIBE on it".to_owned()
            }
            Some(ErrorCode::OffsetMetadataTooLarge) => {
                "the metadata of its offsets are longer than offset.metadata.max.bytes allows here"
                    .to_owned()
            }
            _ => format!("{what}: {failure}"),
        };
        self.failure = Some(Failure { reason, lasts_at });
    }

    fn state(&self, now: Monotonic) -> GroupState {
        let is_here = |(partition, position): (&TopicPartition, &Position)| {
            self.sent.get(partition).is_some_and(|sent| sent.position == *position)
        };
        match &self.failure {
            Some(failure) if failure.lasts_at <= now => GroupState::Failed,
            _ if self.sent.values().any(|sent| sent.is_in_use) => GroupState::InUseHere,
            None if self.at_source.iter().all(is_here) => GroupState::Copied,
            _ => GroupState::Behind,
        }
    }
}

/// Leaves out topics that the source has made again: its groups' offsets are about other records.
fn limits(image: &Image, source: &str, listing: &Listing, status: &MirrorStatus) -> Limits {
    let mut limits = Limits::new();
    for (topic, mirrored) in topics_from(image, source) {
        if listing.original_of(mirrored).is_none() {
            continue;
        }
        for partition in topic.partitions.keys() {
            let limit = match mirrored.phase {
                MirrorPhase::Promoted { .. } => image.mirrors.mirrored_end(topic.id, *partition),
                MirrorPhase::Mirroring | MirrorPhase::Sealing { .. } => {
                    let status =
                        status.topics.get(&topic.name).and_then(|it| it.partitions.get(partition));
                    status.and_then(limit_of)
                }
            };
            limits.insert(TopicPartition::new(topic.name.clone(), partition.0), (topic.id, limit));
        }
    }
    limits
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    /// One round for t-0, with the coordinator's `answer`. Returns the offset that was sent.
    fn round(
        group: &mut Group,
        (seconds, offset, limit): (u64, i64, Option<i64>),
        answer: ErrorCode,
    ) -> Option<i64> {
        let partition = TopicPartition::new("t", 0);
        let limits = Limits::from([(partition.clone(), (TopicId::ZERO, limit.map(Offset)))]);
        let position = || Ok(Position { offset: Offset(offset), metadata: String::new() });
        let found =
            [(partition.clone(), position()), (TopicPartition::new("unmirrored", 0), position())];
        let latest = group.take_found(found.into(), &limits, false).unwrap();
        let due = group.plan(latest, &limits, at(seconds), false);
        let sent = due.values().map(|position| position.offset.0).next();
        let outcomes = [(partition, ClientFailure::check(answer.code(), None))];
        match group.settle(due, outcomes.into(), &limits, at(seconds)) {
            Ok(()) => group.failure = None,
            Err(failure) => group.fail("refused", &failure, at(seconds)),
        }
        sent
    }

    #[test]
    fn offsets_are_sent_when_they_change_and_never_ahead_of_the_records() {
        use GroupState::{Behind, Copied, Failed, InUseHere};
        let (ok, loading) = (ErrorCode::None, ErrorCode::CoordinatorLoadInProgress);
        let mut group = Group::default();
        for (step, answer, sent, state) in [
            ((0, 9, None), ok, None, Behind),
            ((1, 9, Some(5)), ok, Some(5), Behind),
            // Another leader, with a lower high watermark for the moment.
            ((2, 9, Some(3)), ok, None, Behind),
            ((3, 9, Some(20)), ok, Some(9), Copied),
            ((4, 9, Some(20)), ok, None, Copied),
            // Somebody has reset the group at the source.
            ((5, 2, Some(20)), ok, Some(2), Copied),
            ((35, 2, Some(20)), ok, Some(2), Copied),
            ((36, 7, Some(20)), loading, Some(7), Behind),
            ((46, 7, Some(20)), loading, Some(7), Failed),
            ((47, 7, Some(20)), ErrorCode::NonEmptyGroup, Some(7), InUseHere),
            ((48, 8, Some(20)), ok, None, InUseHere),
            // Somebody has deleted the group here.
            ((77, 8, Some(20)), ok, Some(8), Copied),
        ] {
            let outcome =
                (round(&mut group, step, answer), group.state(at(step.0)), group.at_source.len());
            assert_eq!(outcome, (sent, state, 1), "{step:?}");
        }
    }

    #[test]
    fn unlisted_group_is_copied_if_it_is_named_and_else_while_it_has_offsets() {
        let mirror = Mirror {
            cluster_id: "old".to_owned(),
            connection: ottla_metadata::SourceConnection {
                bootstrap_servers: String::new(),
                properties: BTreeMap::new(),
                files: BTreeMap::new(),
            },
            topics: NamePatterns::default(),
            groups: NamePatterns {
                included: ["b*", "named", "unwanted"].map(str::to_owned).into(),
                excluded: ["unwanted".to_owned()].into(),
            },
            replication_factor: None,
        };
        let listed = AnyGroup {
            group_id: "billing".to_owned(),
            group_type: String::new(),
            protocol: String::new(),
            state: "Stable".to_owned(),
        };
        let mut groups = Groups::default();
        assert_eq!(groups.take_listed(&mirror, vec![listed]), ["billing", "named"]);
        assert_eq!(groups.take_listed(&mirror, Vec::new()), ["billing", "named"]);
        for group in groups.by_id.values_mut() {
            group.take_found(PerPartition::new(), &Limits::new(), false).unwrap();
        }
        assert_eq!(groups.take_listed(&mirror, Vec::new()), ["named"]);
    }
}
