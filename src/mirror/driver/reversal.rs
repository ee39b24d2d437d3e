//! Lets topics follow the cluster that has mirrored and promoted them (rule `reversal`).
//!
//! 1. They become read-only, with all partitions halted. A partition whose last batch the source has goes on by itself.
//! 2. The client is told the *tail* of each other one: the records that only this cluster has. It saves them.
//! 3. It asks for their truncation. Groups are moved back first, so that none skips the records that take their place.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};

use crate::driver::common_point::Logs;
use crate::driver::parts::{DECISION_WAIT, MirrorDriver, invalid};
use crate::driver::source_view::{Listing, SourceView, within};
use crate::driver::topics::Matching;
use crate::driver::words::sentence;
use ottla_client::groups::KeyType;
use ottla_client::groups::positions::{Position, Positions};
use ottla_client::log_offsets::LogPoint;
use ottla_client::transactions::TransactionDescription;
use ottla_client::{ClientFailure, Cluster};
use ottla_controller::machine::{AlterMirrors, ControllerRefusal, ReversedTopic};
use ottla_metadata::{Image, Truncation};
use ottla_net::server::RequestContext;
use ottla_protocol::own::alter_mirrors::{
    AbortedAtSource, AlterMirrorsRequest, AlterMirrorsResponse, DivergentTail,
};
use ottla_topic_config::TopicConfig;
use ottla_types::{
    ErrorCode, LeaderEpoch, Offset, PartitionId, TimestampMs, TopicId, TopicIdPartition,
    TopicPartition,
};

const PARTITIONS_AT_ONCE: usize = 16;
const PAUSE: Duration = Duration::from_millis(100);
const PREPARE_COMMIT: &str = "PrepareCommit";

/// For each partition, the ids of the producers whose commit lacks its marker.
type Committing = BTreeMap<TopicPartition, Vec<i64>>;

/// The topics here that the source has promoted.
#[derive(Default)]
pub(super) struct Reversal {
    topics: Vec<ReversedTopic>,
    /// Of each of their partitions, the source's offsets that came from here.
    mirrored: BTreeMap<TopicPartition, std::ops::Range<Offset>>,
}

impl Reversal {
    /// Finds them among the topics that match. They then count as mirrored.
    pub async fn of(
        image: &Image,
        (source, listing): (&SourceView, &Listing),
        matching: &mut Matching,
    ) -> Result<Reversal, String> {
        if !source.is_ottla().await? {
            return Err(
                "only an Ottla that has mirrored this cluster can be its source in a reversal"
                    .to_owned(),
            );
        }
        let status = within("its mirrors", source.cluster.mirror_status()).await?;
        let described = within("its mirrors", source.cluster.mirrored_topics()).await?;
        let (mut reversal, mut faults) = (Reversal::default(), Vec::new());
        for topic in
            matching.taken.iter().chain(&matching.mirrored).filter_map(|name| image.topic(name))
        {
            let name = &topic.name;
            let Some(described) = described.get(name) else { continue };
            let is_ours = [topic.id, TopicId::ZERO].contains(&TopicId(described.source_topic_id));
            let theirs = status
                .topics
                .get(name)
                .filter(|it| is_ours && image.cluster_id.as_deref() == Some(&it.source_cluster_id));
            let Some(theirs) = theirs else { continue };
            if theirs.partitions.values().all(|it| it.mirrored_end.is_none()) {
                faults
                    .push(format!("{name} is not promoted at the source, or has no leader there"));
                continue;
            }
            let here = image.mirrors.topics.get(&topic.id);
            let is_from_source =
                here.is_some_and(|it| Some(&it.source_cluster_id) == listing.cluster_id.as_ref());
            let source_topic_id = listing.topics.get(name).and_then(|it| it.id);
            let turn = image.mirrors.turn(topic.id);
            // The ends do not show it if nothing was written at the source, or nothing of that was copied.
            let had_last_turn = turn > described.turn
                && here
                    .is_some_and(|it| !it.is_read_only() && it.source_topic_id == source_topic_id);
            for index in topic.partitions.keys() {
                let Some(partition) = theirs.partitions.get(index) else {
                    faults.push(format!(
                        "{name}-{index} has no leader at the source; if it is missing there, add it"
                    ));
                    continue;
                };
                // A partition that was added after the promotion has none.
                let end = partition.mirrored_end.unwrap_or(Offset::ZERO);
                let ends_later = turn >= described.turn
                    && image.mirrors.mirrored_end(topic.id, *index) > Some(end);
                if is_from_source && (had_last_turn || ends_later) {
                    faults.push(format!(
                        "{name} was promoted here after it was at the source: reverse it there"
                    ));
                    break;
                }
                reversal
                    .mirrored
                    .insert(TopicPartition::new(name.clone(), index.0), partition.log_start..end);
            }
            let turn = turn.max(described.turn).saturating_add(1);
            reversal.topics.push(ReversedTopic { topic_id: topic.id, turn, source_topic_id });
        }
        if reversal.topics.is_empty() {
            faults.push("the source has promoted no topic of this cluster that matches; --from names the promoted \
                         cluster, and --bootstrap-server the one that is to follow it".to_owned());
        }
        faults.truncate(10);
        let is_reversed = |name: &mut ottla_types::TopicName| {
            reversal.mirrored.contains_key(&TopicPartition::new(name.clone(), 0))
        };
        matching.mirrored.extend(matching.taken.extract_if(.., is_reversed));
        if faults.is_empty() { Ok(reversal) } else { Err(faults.join("\n")) }
    }

    pub fn topics(&self) -> Vec<ReversedTopic> {
        self.topics.clone()
    }
}

/// The id of a partition's topic, unless the partition follows its source already.
fn waiting(image: &Image, name: &TopicPartition) -> Option<TopicId> {
    let id = image.topic(&name.topic)?.id;
    let mirrored = image.mirrors.topics.get(&id).filter(|it| it.is_read_only());
    mirrored.is_none_or(|it| it.diverged.contains(&name.partition)).then_some(id)
}

impl MirrorDriver {
    /// The tails of the partitions that do not follow the source yet. They are final only if the topics are read-only.
    pub(super) async fn tails(
        &self,
        source: &SourceView,
        reversal: &Reversal,
        are_final: bool,
    ) -> Result<Vec<DivergentTail>, String> {
        let own = self.own_cluster()?;
        let (logs, committing) = match are_final {
            // In this order: once the logs take no more records, no transaction can begin in them.
            true => (self.settled_logs(reversal).await?, self.end_transactions(reversal).await?),
            false => {
                let image = self.metadata.image();
                let names = reversal
                    .mirrored
                    .keys()
                    .filter(|it| waiting(&image, it).is_some())
                    .cloned()
                    .collect();
                let offsets = |point| own.log_offsets_of_all(&names, point);
                let (starts, ends) = (
                    offsets(LogPoint::Start).await.map_err(unreadable)?,
                    offsets(LogPoint::End).await.map_err(unreadable)?,
                );
                let both = ends.into_iter().filter_map(|(name, end)| {
                    Some((name.clone(), (LeaderEpoch::NONE, *starts.get(&name)?..end)))
                });
                (both.collect(), Committing::new())
            }
        };
        let image = self.metadata.image();
        let tails = Vec::from_iter(logs.iter().filter_map(|(name, (leader_epoch, ours))| {
            let (topic, theirs) = (image.topic(&name.topic)?, reversal.mirrored.get(name)?);
            let logs = Logs { here: &own, source: &source.cluster, name };
            let committing = committing.get(name).cloned().unwrap_or_default();
            Some(async move {
                let shared = ours.start.max(theirs.start)..ours.end.min(theirs.end);
                if ours.start > theirs.end.max(theirs.start) {
                    return Err(ClientFailure::Batch(format!(
                        "{name} begins at offset {} here, and the source has records of its own from {} on. Copy out \
                         the topic's records and delete it here, or leave it out with --exclude-topic",
                        ours.start,
                        theirs.end.max(theirs.start)
                    )));
                }
                let (start, common) = match logs.common_point(shared.clone()).await? {
                    Some(common) => (common, common),
                    // Nothing shows which of the records here the source has ever had.
                    None => (ours.start, shared.start.min(shared.end).max(ours.start)),
                };
                let aborted =
                    match (theirs.start..theirs.end).contains(&common) && common < ours.end {
                        true => {
                            aborted_at(&logs, common, ottla_topic_config::is_tiered(&topic.configs))
                                .await?
                        }
                        false => Vec::new(),
                    };
                Ok::<_, ClientFailure>(DivergentTail {
                    topic: name.topic.as_str().into(),
                    topic_id: topic.id.0,
                    partition: name.partition.0,
                    leader_epoch: leader_epoch.0,
                    common_offset: common.0,
                    start_offset: start.0,
                    end_offset: ours.end.0,
                    aborted: aborted
                        .into_iter()
                        .map(|(id, first)| AbortedAtSource {
                            producer_id: id.0,
                            first_offset: first.max(ours.start).0,
                        })
                        .collect(),
                    committing,
                })
            })
        }));
        let tails = stream::iter(tails).buffered(PARTITIONS_AT_ONCE).try_collect().await;
        tails.map_err(|failure| format!("the logs cannot be compared: {failure}"))
    }

    /// Names the records before the `tails` that the source has deleted. A mirror deletes them too. Those that are past
    /// the retention here were due anyway.
    pub(super) async fn removed_heads(
        &self,
        reversal: &Reversal,
        tails: &[DivergentTail],
    ) -> Result<Vec<String>, String> {
        let (own, image, config) =
            (self.own_cluster()?, self.metadata.image(), self.live.current());
        let mut by_retention: BTreeMap<_, BTreeMap<TopicPartition, Offset>> = BTreeMap::new();
        for tail in tails {
            let name = TopicPartition::new(&*tail.topic, tail.partition);
            let Some((topic, theirs)) = image.topic(&name.topic).zip(reversal.mirrored.get(&name))
            else {
                continue;
            };
            let end = theirs.start.min(Offset(tail.start_offset));
            if end > Offset::ZERO {
                let kept = TopicConfig::resolve(&topic.configs, &config.topic_defaults);
                by_retention.entry(kept.deleted_after()).or_default().insert(name, end);
            }
        }
        let mut heads = Vec::new();
        for (retention, ends) in by_retention {
            let point = retention.map_or(LogPoint::Start, |it| {
                let kept_ms = it.as_millis().try_into().unwrap_or(i64::MAX);
                LogPoint::At(TimestampMs(self.clock.wall().0.saturating_sub(kept_ms)))
            });
            let starts = own.log_offsets_of_all(&ends.keys().cloned().collect(), point).await;
            for (name, start) in starts.map_err(unreadable)? {
                if let Some(end) = ends.get(&name).filter(|end| start < **end) {
                    heads.push(format!("{name} (offsets {start} to {})", end.plus(-1)));
                }
            }
        }
        Ok(heads)
    }

    /// Aborts the open transactions: a producer must not hear that records are committed which are about to be truncated.
    /// Waits for the commits that are under way, or returns them if a read-only partition holds them up.
    pub(super) async fn end_transactions(&self, reversal: &Reversal) -> Result<Committing, String> {
        let (own, image) = (self.own_cluster()?, self.metadata.image());
        let is_writable = |it: &TopicPartition| {
            image.topic(&it.topic).is_some_and(|topic| !image.mirrors.is_read_only(topic.id))
        };
        let ended = async {
            let mut committing = Committing::new();
            for (id, mut described) in unfinished_transactions(&own).await? {
                described.partitions.retain(|it| reversal.mirrored.contains_key(it));
                if described.state == PREPARE_COMMIT
                    && !described.partitions.iter().any(is_writable)
                {
                    for name in described.partitions {
                        committing.entry(name).or_default().push(described.producer.id.0);
                    }
                } else if !described.partitions.is_empty() {
                    own.terminate_transaction(&id).await?;
                }
            }
            Ok::<_, ClientFailure>(committing)
        };
        ended.await.map_err(|it| {
            format!("the open transactions here cannot be ended: {it}; run the command again")
        })
    }

    /// Fails if a forced promotion of these topics would abort records that are committed, and not saved.
    pub(super) async fn check_no_commit_waits(
        &self,
        topics: &BTreeSet<TopicId>,
    ) -> Result<(), String> {
        let image = self.metadata.image();
        let is_halted = |id: &&TopicId| {
            image.mirrors.is_reversing(**id)
                && image.mirrors.topics.get(*id).is_some_and(|it| !it.diverged.is_empty())
        };
        let halted = BTreeSet::from_iter(topics.iter().filter(is_halted));
        if halted.is_empty() {
            return Ok(());
        }
        let found = unfinished_transactions(&*self.own_cluster()?).await;
        let found = found.map_err(|it| format!("the transactions here cannot be listed: {it}"))?;
        let committed = found.into_iter().filter(|(_, it)| it.state == PREPARE_COMMIT);
        let mut names = BTreeSet::from_iter(committed.flat_map(|(_, it)| it.partitions));
        names.retain(|it| waiting(&image, it).is_some_and(|id| halted.contains(&id)));
        let advice = "; finish 'ottla mirror reverse'. If its source is gone, copy out their records with \
                      --isolation-level read_uncommitted, and delete the topics";
        sentence(
            "partitions with committed transactions that the promotion would abort",
            names,
            advice,
        )
        .map_or(Ok(()), Err)
    }

    /// Waits until the leader of each halted partition has committed all its records.
    async fn settled_logs(
        &self,
        reversal: &Reversal,
    ) -> Result<BTreeMap<TopicPartition, (LeaderEpoch, std::ops::Range<Offset>)>, String> {
        let deadline = self.clock.monotonic().plus(DECISION_WAIT);
        self.link.catch_up().await;
        loop {
            let (image, status) = (self.metadata.image(), self.status().await?);
            let (mut logs, mut unsettled) = (BTreeMap::new(), Vec::new());
            for name in reversal.mirrored.keys().filter(|it| waiting(&image, it).is_some()) {
                let led = status
                    .topics
                    .get(&name.topic)
                    .and_then(|it| it.partitions.get(&name.partition));
                let epoch = image.partition(name).map(|it| it.leader_epoch);
                match led.filter(|it| {
                    it.is_halted
                        && Some(it.leader_epoch) == epoch
                        && it.high_watermark == it.log_end
                }) {
                    Some(led) => {
                        _ = logs
                            .insert(name.clone(), (led.leader_epoch, led.log_start..led.log_end))
                    }
                    None => unsettled.push(name),
                }
            }
            let advice =
                "; the topics are read-only: bring their replicas back, and run the command again";
            match sentence(
                "partitions without a leader, or with too few replicas in sync",
                unsettled,
                advice,
            ) {
                None => return Ok(logs),
                Some(reason) if self.clock.monotonic() >= deadline => return Err(reason),
                Some(_) => tokio::time::sleep(PAUSE).await,
            }
        }
    }

    /// Drops the tails that the client has saved. Those of an earlier leader are skipped: the client asks again.
    ///
    /// # Errors
    /// A group that has read them has members, or a coordinator does not answer.
    pub async fn truncate(
        &self,
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        self.link.catch_up().await;
        let image = self.metadata.image();
        let (mut partitions, mut cuts) = (Vec::new(), BTreeMap::new());
        for tail in &request.tails {
            let (name, topic_id) =
                (TopicPartition::new(&*tail.topic, tail.partition), TopicId(tail.topic_id));
            let (offset, saved_end) = (Offset(tail.common_offset), Offset(tail.end_offset));
            let leader_epoch = LeaderEpoch(tail.leader_epoch);
            if waiting(&image, &name) == Some(topic_id)
                && image.mirrors.is_reversing(topic_id)
                && image.partition(&name).is_some_and(|it| it.leader_epoch == leader_epoch)
            {
                let id = TopicIdPartition { topic_id, partition: PartitionId(tail.partition) };
                partitions.push((id, Truncation { offset, saved_end, leader_epoch }));
                cuts.extend((offset < saved_end).then_some((name, offset)));
            }
        }
        if !request.validate_only {
            let own = self.own_cluster().map_err(invalid)?;
            let version = image.version().try_into().unwrap_or(i64::MAX);
            move_groups_back(&own, &cuts, version).await.map_err(|it| invalid(it.to_string()))?;
            self.submit(AlterMirrors::Truncate { partitions }, Some(context)).await?;
        }
        Ok(AlterMirrorsResponse::default())
    }
}

#[allow(clippy::needless_pass_by_value)] // as `map_err` wants it
fn unreadable(failure: ClientFailure) -> String {
    format!("the logs here cannot be read: {failure}")
}

/// The transactions that are open, or committed without all their markers.
async fn unfinished_transactions(
    own: &Cluster,
) -> Result<Vec<(String, TransactionDescription)>, ClientFailure> {
    let list = || {
        own.list_from_all_coordinators(KeyType::Transaction, own.list_transactions(&[], None, None))
    };
    let mut all = Vec::new();
    for listed in own.retry("the transactions", list).await?.entries {
        if matches!(&*listed.state, "Ongoing" | PREPARE_COMMIT) {
            let described = own.describe_transaction(&listed.id).await?;
            all.push((listed.id, described));
        }
    }
    Ok(all)
}

/// Returns the transactions that are open at `common`, and that the source has aborted.
async fn aborted_at(
    logs: &Logs<'_>,
    common: Offset,
    is_tiered: bool,
) -> Result<Vec<(ottla_types::ProducerId, Offset)>, ClientFailure> {
    let mut aborted = logs.source.read_batches(logs.name, common, true).await?.aborted;
    aborted.retain(|(_, first)| *first < common);
    if is_tiered && !aborted.is_empty() {
        let names = [logs.name.clone()].into();
        let uploaded = logs.here.log_offsets_of_all(&names, LogPoint::PendingUpload).await?;
        for &(producer, first) in
            aborted.iter().filter(|(_, first)| Some(first) < uploaded.get(logs.name))
        {
            // The list may also have a later transaction of that producer.
            let here = logs.here.read_batches(logs.name, first, true).await?.aborted;
            if !here.contains(&(producer, first)) {
                return Err(ClientFailure::Batch(format!(
                    "an object of {} has a committed transaction at offset {first}, which the source has aborted. \
                     Copy out the topic's last records and delete it here, or leave it out with --exclude-topic",
                    logs.name
                )));
            }
        }
    }
    Ok(aborted)
}

/// Lets no group stand beyond a cut. A share group also forgets which records it has finished there.
async fn move_groups_back(
    own: &Cluster,
    cuts: &BTreeMap<TopicPartition, Offset>,
    version: i64,
) -> Result<(), ClientFailure> {
    let attempt = || async {
        let listed =
            own.list_from_all_coordinators(KeyType::Group, own.list_all_groups()).await?.entries;
        let kinds = BTreeMap::from_iter(listed.iter().map(|it| (&*it.group_id, it.is_share())));
        let is_share = |id: &str| kinds.get(id) == Some(&true);
        let ids = listed.iter().map(|it| it.group_id.clone()).collect();
        let mut due: BTreeMap<String, Positions> = BTreeMap::new();
        for (id, positions) in own.positions_of_any(ids, is_share, false).await? {
            for (name, position) in positions? {
                let Some(&cut) = cuts.get(&name) else { continue };
                let position = position?;
                if is_share(&id) || position.offset > cut {
                    let position = Position { offset: position.offset.min(cut), ..position };
                    due.entry(id.clone()).or_default().insert(name, position);
                }
            }
        }
        for (id, outcomes) in own.set_positions_of_any(due, is_share, version).await? {
            outcomes?.into_values().try_for_each(|it| it).map_err(|failure| match failure.code() {
                Some(ErrorCode::NonEmptyGroup) => ClientFailure::Group(format!(
                    "group {id} has members here, and may have read records that are to be truncated: stop \
                     them, and run the command again"
                )),
                _ => failure,
            })?;
        }
        Ok(())
    };
    if cuts.is_empty() { Ok(()) } else { own.retry("the groups' offsets", attempt).await }
}
