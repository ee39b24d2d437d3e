//! Queries of the timeline: a part of it, the events of one topic, and that topic's present
//! leaders.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::timeline::sentence::Leads;
use crate::timeline::{Event, FEW, Fact, InBurst, Timeline, Whose};
use crate::{Image, Topic};
use ottla_types::{LeaderEpoch, NodeId, PartitionId};

/// A query of the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimelineQuery<'a> {
    /// Only events older than the one with this id.
    pub before: Option<i64>,
    /// Only events newer than the one with this id, the oldest first.
    pub after: Option<i64>,
    /// Only events about this topic, reduced to it.
    pub topic: Option<&'a str>,
    /// True to show a burst of one client's changes as one event. The events of a topic are never
    /// joined so.
    pub in_bursts: bool,
    /// The most events to return.
    pub limit: usize,
}

/// A part of the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelinePage {
    /// The events, the newest first unless `after` was given.
    pub events: Vec<Arc<Event>>,
    /// True if more events match the query.
    pub has_more: bool,
}

/// The state of a topic name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Existence {
    /// There is a topic of this name.
    Exists,
    /// There was one: there are events about it.
    WasDeleted,
    /// There is none, and there are no events about one.
    Unheard,
}

impl Image {
    /// Finds the events that match a query.
    pub fn events(&self, query: &TimelineQuery<'_>) -> TimelinePage {
        let TimelineQuery { before, after, topic, in_bursts, limit } = *query;
        let is_meant = |event: &Arc<Event>| {
            before.is_none_or(|id| event.id < id) && after.is_none_or(|id| event.id > id)
        };
        let take = |events: &mut dyn Iterator<Item = Arc<Event>>| {
            events.filter(is_meant).take(limit.saturating_add(1)).collect()
        };
        let is_shown = |event: &&Arc<Event>| !in_bursts || event.burst != InBurst::Counted;
        let mut events: Vec<Arc<Event>> = match (topic, after) {
            (Some(topic), None) => take(&mut self.topic_events(topic).into_iter()),
            (Some(topic), Some(_)) => take(&mut self.topic_events(topic).into_iter().rev()),
            (None, None) => {
                let events = self.timeline.before(before.unwrap_or(i64::MAX));
                take(&mut events.filter(is_shown).cloned())
            }
            (None, Some(after)) => take(&mut self.timeline.after(after).filter(is_shown).cloned()),
        };
        let has_more = events.len() > limit;
        events.truncate(limit);
        TimelinePage { events, has_more }
    }

    /// Tells if there is or was a topic of that name.
    pub fn existence(&self, topic: &str) -> Existence {
        if self.topic(topic).is_some() {
            Existence::Exists
        } else if self.topic_events(topic).is_empty() {
            Existence::Unheard
        } else {
            Existence::WasDeleted
        }
    }

    /// True if a topic of that name was deleted, as far as the events go back.
    pub fn had_another(&self, topic: &str) -> bool {
        self.timeline.deletions().any(|(_, deleted)| deleted.as_str() == topic)
    }

    /// The events of a topic, the newest first, reduced to it. An event whose partitions are no
    /// longer known may have concerned the topic while it existed, and is included.
    fn topic_events(&self, topic: &str) -> Vec<Arc<Event>> {
        let mut is_there = self.topic(topic).is_some();
        let mut events = Vec::new();
        for event in self.timeline.newest_first() {
            if event.is_vague() && !is_there {
                continue;
            }
            let Some(event) = event.of_topic(topic) else { continue };
            match &event.fact {
                Fact::TopicCreated { .. } => is_there = false,
                Fact::TopicDeleted { .. } => is_there = true,
                _ => {}
            }
            events.push(Arc::new(event));
        }
        events
    }

    /// Describes the present leaders of a topic's partitions, since when they lead and why.
    /// Partitions that have all this in common share a sentence.
    pub fn leaders_now(&self, topic: &str) -> Vec<String> {
        let Some(topic) = self.topic(topic) else { return Vec::new() };
        let mut rows: BTreeMap<(Option<i64>, NodeId), Vec<PartitionId>> = BTreeMap::new();
        let reasons = self.reasons(topic);
        for (partition, state) in &topic.partitions {
            let leader = state.leader.unwrap_or(NodeId::NONE);
            let reason = reasons.get(partition).and_then(Option::as_ref).map(|event| event.id);
            rows.entry((reason, leader)).or_default().push(*partition);
        }
        if rows.len() > FEW {
            let all = std::mem::take(&mut rows);
            for ((_, leader), partitions) in all {
                rows.entry((None, leader)).or_default().extend(partitions);
            }
        }
        let mut rows: Vec<_> = rows.into_iter().collect();
        rows.iter_mut().for_each(|(_, partitions)| partitions.sort_unstable());
        rows.sort_by(|(_, one), (_, other)| one.cmp(other));
        let sentences = rows.iter().map(|((reason, leader), partitions)| {
            let reason = reason.and_then(|id| self.timeline.event(id)).map(|event| &**event);
            Leads { topic, partitions, leader: *leader, reason }.to_string()
        });
        sentences.collect()
    }

    /// For each partition the event that gave it its present leader, if that event is kept.
    fn reasons(&self, topic: &Topic) -> BTreeMap<PartitionId, Option<Arc<Event>>> {
        let mut reasons = BTreeMap::new();
        for event in self.topic_events(&topic.name) {
            let those: Vec<PartitionId> = match &event.fact {
                Fact::Leaders { whose: Whose::Partition(place), .. } => vec![place.partition],
                // The partitions of this event are no longer known, so older events may not be the
                // reason.
                Fact::Leaders { .. } if event.touched.is_empty() => break,
                Fact::Leaders { .. } => {
                    event.touched.iter().map(|one| one.partition.partition).collect()
                }
                Fact::TopicCreated { .. } | Fact::TopicGrown { .. } => {
                    topic.partitions.keys().copied().collect()
                }
                Fact::TopicDeleted { .. } => break,
                Fact::Isr { .. } | Fact::Config { .. } | Fact::Replicas { .. } => continue,
                Fact::Controller { .. }
                | Fact::Broker { .. }
                | Fact::Feature { .. }
                | Fact::Access { .. }
                | Fact::Balance { .. }
                | Fact::Mirror { .. } => continue,
            };
            for partition in those {
                let Some(state) = topic.partition(partition) else { continue };
                let leader = state.leader.unwrap_or(NodeId::NONE);
                let explains = match &event.fact {
                    Fact::Leaders { to, .. } => to.contains(&leader),
                    Fact::TopicGrown { from, .. } if i64::from(partition.0) < i64::from(*from) => {
                        continue;
                    }
                    // Partitions with a later epoch had other leaders since, whose events are not
                    // kept.
                    _ => state.leader_epoch == LeaderEpoch(0),
                };
                reasons.entry(partition).or_insert_with(|| explains.then(|| Arc::clone(&event)));
            }
        }
        reasons
    }
}

impl Timeline {
    fn before(&self, id: i64) -> impl Iterator<Item = &Arc<Event>> {
        self.events.range(..id).rev().map(|(_, event)| event)
    }

    fn event(&self, id: i64) -> Option<&Arc<Event>> {
        self.events.get(&id)
    }
}
