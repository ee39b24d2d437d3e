//! The lane of the partitions that only fetch and append. They stay in one fetch session, and the leader mentions only
//! those with news. So neither side does anything for the others, however many there are.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use super::Peers;
use super::lane::{CompletedFetch, Lane};
use super::member::Member;
use super::request::PartitionFetch;
use super::session::Session;
use crate::partition::Partition;
use ottla_protocol::messages::fetch::FetchResponse;
use ottla_types::{
    ErrorCode, Monotonic, NodeId, PartitionId, TopicId, TopicIdPartition, TopicName,
};

/// In the time of a long poll, one partition in so many is looked at: something may have changed on this side alone.
const CHECKED_SHARE: usize = 16;

/// A partition that waits for news, and the fetch that the leader knows of it.
struct Waiting {
    fetch: PartitionFetch,
    member: Member,
}

/// See the module's documentation.
#[derive(Default)]
pub(super) struct SessionLane {
    pub(super) lane: Lane,
    session: Session,
    waiting: BTreeMap<TopicIdPartition, Waiting>,
    /// The partitions that have left since the last fetch.
    left: BTreeMap<TopicIdPartition, TopicName>,
    completes_soon: bool,
    checked_to: Option<TopicIdPartition>,
    checked_at: Monotonic,
    /// The time when all were last looked at, while a disk is full.
    all_checked_at: Option<Monotonic>,
}

impl SessionLane {
    pub(super) fn is_free(&self) -> bool {
        self.lane.is_free()
    }

    /// True if partitions that have settled should wait for the end of the fetch under way, and then join.
    pub(super) fn completes_soon(&self) -> bool {
        self.completes_soon && !self.is_free()
    }

    /// True if a partition waits here with what it would fetch now. If it would fetch something else, it leaves.
    pub(super) fn keeps(&mut self, partition: &Partition) -> bool {
        let id = id_of(partition);
        let Some(waiting) = self.waiting.get(&id) else { return false };
        let keeps = waiting.is_current();
        if !keeps && let Some((fetch, _)) = self.leave(id) {
            fetch.partition.fetch_lost(&fetch.params, false);
        }
        keeps
    }

    fn leave(&mut self, id: TopicIdPartition) -> Option<(PartitionFetch, Member)> {
        let Waiting { fetch, member } = self.waiting.remove(&id)?;
        self.left.insert(id, fetch.partition.topic_partition().topic.clone());
        Some((fetch, member))
    }

    /// Sends the next fetch, with `joining` beside those that wait already. If more partitions would join,
    /// `joining_wait` is the longest that they may have to wait for that.
    pub(super) fn launch(
        &mut self,
        peers: &Arc<Peers>,
        leader: NodeId,
        joining: Vec<(PartitionFetch, Member)>,
        joining_wait: Option<Duration>,
    ) {
        let mut named = Vec::with_capacity(joining.len());
        for (fetch, member) in joining {
            let id = id_of(&fetch.partition);
            self.left.remove(&id);
            named.push(fetch.clone());
            self.waiting.insert(id, Waiting { fetch, member });
        }
        if self.waiting.is_empty() {
            return;
        }
        if self.session.is_new() {
            named = self.waiting.values().map(|waiting| waiting.fetch.clone()).collect();
        }
        let left = std::mem::take(&mut self.left);
        let session_fields =
            self.session.next(named.iter().map(PartitionFetch::session_entry), left);
        self.completes_soon = joining_wait.is_some();
        let longest = peers.context.options.fetch_wait_max;
        let max_wait = joining_wait.map_or(longest, |wait| wait.min(longest));
        self.lane.launch_with(peers, leader, named, session_fields, max_wait);
    }

    /// Waits for the fetch under way, or for ever if there is none. Returns the partitions that no longer wait with it:
    /// those with news, or all if the leader has said something about all. The future may be dropped.
    pub(super) async fn completion(&mut self) -> (CompletedFetch, Vec<Member>) {
        let completed = self.lane.completion().await;
        let response = completed.response.as_ref().ok();
        let response = response.filter(|response| response.error_code == ErrorCode::None.code());
        match response {
            Some(response) => self.session.on_response(response.session_id),
            None => self.session.begin_anew(),
        }
        let back = match response {
            Some(response) if completed.is_incremental => self.mentioned(response),
            Some(_) | None => self.waiting.keys().copied().collect(),
        };
        let mut left = (Vec::with_capacity(back.len()), Vec::with_capacity(back.len()));
        left.extend(back.into_iter().filter_map(|id| self.leave(id)));
        let (fetches, members) = left;
        (CompletedFetch { fetches: Arc::new(fetches), ..completed }, members)
    }

    /// The partitions of which an answer tells something, in its order.
    fn mentioned(&self, response: &FetchResponse) -> Vec<TopicIdPartition> {
        let mut mentioned = Vec::new();
        for topic in &response.responses {
            // Before version 13 topics have names only.
            let by_name = || {
                let mut topics = self.waiting.iter().map(|(id, waiting)| (id.topic_id, waiting));
                topics.find(|(_, waiting)| {
                    *waiting.fetch.partition.topic_partition().topic == *topic.topic
                })
            };
            let topic_id = match topic.topic_id.is_nil() {
                true => by_name().map(|(topic_id, _)| topic_id),
                false => Some(TopicId(topic.topic_id)),
            };
            let Some(topic_id) = topic_id else { continue };
            let partitions = topic.partitions.iter().map(|data| PartitionId(data.partition_index));
            mentioned.extend(partitions.map(|partition| TopicIdPartition { topic_id, partition }));
        }
        mentioned
    }

    /// Takes out what should no longer wait, as something has changed on this side: a few partitions are looked at each
    /// time, and all now and then while a disk is full. A replica without room must not seem to keep up.
    pub(super) fn check(&mut self, peers: &Peers) -> Vec<Member> {
        let (now, wait) = (peers.context.clock.monotonic(), peers.context.options.fetch_wait_max);
        let is_any_full = peers.is_any_directory_full();
        self.all_checked_at.take_if(|at| !is_any_full || now.since(*at) >= wait / 2);
        let checks_all = is_any_full && self.all_checked_at.is_none();
        if checks_all {
            self.all_checked_at = Some(now);
        }
        let passed = now.since(std::mem::replace(&mut self.checked_at, now)).as_millis().max(1);
        // By time, or each partition that wakes would cost a look at thousands.
        let fetches = (wait.as_millis() / passed).max(1);
        let count = match checks_all {
            true => self.waiting.len(),
            false => {
                self.waiting.len().div_ceil(CHECKED_SHARE * usize::try_from(fetches).unwrap_or(1))
            }
        };
        let from = self.checked_to.take().map_or(Bound::Unbounded, Bound::Excluded);
        let from = if checks_all { Bound::Unbounded } else { from };
        let mut changed = Vec::new();
        for (id, waiting) in self.waiting.range((from, Bound::Unbounded)).take(count) {
            self.checked_to = Some(*id);
            if !waiting.is_current() || waiting.fetch.partition.lacks_room() {
                changed.push(*id);
            }
        }
        if self.checked_to.as_ref() == self.waiting.last_key_value().map(|(id, _)| id) {
            self.checked_to = None;
        }
        let left = changed.into_iter().filter_map(|id| self.leave(id));
        let withdrawn = left.map(|(fetch, member)| {
            fetch.partition.fetch_lost(&fetch.params, false);
            member
        });
        withdrawn.collect()
    }

    /// Begins a new session, as the leader's state of the old one may be wrong.
    pub(super) fn begin_session_anew(&mut self) {
        self.session.begin_anew();
    }
}

impl Waiting {
    fn is_current(&self) -> bool {
        self.fetch.partition.waits_for(&self.fetch.params)
    }
}

fn id_of(partition: &Partition) -> TopicIdPartition {
    let partition_id = partition.topic_partition().partition;
    TopicIdPartition { topic_id: partition.topic_id(), partition: partition_id }
}
