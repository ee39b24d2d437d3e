//! The events of the cluster, in order, with their causes. They are part of the image, and so the
//! same on every node.
//!
//! - `event`: the facts of an event; `sentence`: the same in words, and `access` for who may do what
//! - `balance`: what the cluster does to balance and heal itself; `voters`: changes of the quorum;
//!   `mirror`: changes of mirrors
//! - `observe`: finds the events in an entry's records; `burst`: joins the many like changes of one
//!   client
//! - `keep`: drops old events
//! - `query`: queries, and the present leaders of a topic; `redact`: what a user may see of an event
//! - `stored`: the form of events in snapshots and in the protocol
//!
//! # From an entry to its events
//!
//! 1. Each entry of the metadata log holds its `Occasion`: when it was decided, by which controller, and for which
//!    client, if any. For brokers that are found dead or silent it also holds the time of the last sign of life. All
//!    nodes note when connections break, because the next controller has to tell since when the last one is gone.
//! 2. When a node applies an entry, it compares the records with the image before them, and adds the changes as events.
//!    The first entry of a term names the new controller. A controller that has nothing to decide writes an entry just
//!    for this.
//! 3. Large changes are summed up. If one cause changes more than ten partitions in one entry, each topic with more
//!    than three of them gets a single event. If it changes more than ten topics, there is one event for all, with the
//!    numbers. That event also keeps what happened to each partition. If one client changes many topics within a short
//!    time, the last event stands for all of them, with their number.
//! 4. About 10,000 events are kept. Each kind has its own share: controllers and brokers, elections, planned moves,
//!    ISRs, deletions, configurations, new topics, and topics changed in bursts. The head of `keep` says which events
//!    go first.
//! 5. Every snapshot has the events. There they grow only by tagged fields, which earlier releases skip.
//! 6. An event becomes a sentence only when somebody asks for it.

mod access;
mod balance;
mod burst;
mod event;
mod keep;
#[cfg(test)]
mod kept_tests;
mod mirror;
mod observe;
mod query;
mod redact;
#[cfg(test)]
mod released_tests;
mod sentence;
mod stored;
#[cfg(test)]
mod tests;
mod voters;

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

pub use burst::{Burst, InBurst};
pub use event::{BrokerChange, Event, Fact, Touched, Whose};
pub use mirror::MIRROR_NOTICE;
pub(super) use observe::Observed;
pub use query::{Existence, TimelinePage, TimelineQuery};
pub use voters::{Voters, lost_vote, voter_changes};

use crate::Cause;
use keep::Tally;
use observe::News;
use ottla_types::{NodeId, TimestampMs, TopicName};

/// Up to this many changes with one cause have an event or a line each. More are summed up.
const FEW: usize = 10;

/// The circumstances of an entry's decision: the time, the controller, and the last signs of lost
/// brokers. They are stored with the entry, so that no node uses its own clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occasion {
    /// The time, by the controller's clock.
    pub at: TimestampMs,
    pub controller: NodeId,
    /// When brokers that are found dead or silent were last known to live.
    pub last_signs: Vec<LastSign>,
    /// The client that asked for it, as `adminclient-1 at 10.0.0.5`; none if the cluster acts by
    /// itself.
    pub asked_by: Option<String>,
}

/// The time at which a broker was last known to live: its connection broke, or its last heartbeat
/// came.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastSign {
    pub node_id: NodeId,
    /// The time, by the controller's clock.
    pub at: TimestampMs,
}

/// The events that are kept. Cheap to clone, like the image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timeline {
    events: OrdMap<i64, Arc<Event>>,
    tally: Tally,
    /// The last controller that decided something, and its term.
    controller: Option<(NodeId, u64)>,
}

impl Timeline {
    /// A timeline with these events, but for those that there is no room for.
    pub(super) fn of(
        controller: Option<(NodeId, u64)>,
        events: impl IntoIterator<Item = Event>,
    ) -> Timeline {
        let mut timeline = Timeline { controller, ..Timeline::default() };
        events.into_iter().for_each(|event| timeline.insert(event));
        timeline.thin();
        timeline
    }

    /// The last controller that decided something, and its term.
    pub fn controller(&self) -> Option<(NodeId, u64)> {
        self.controller
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &Arc<Event>> {
        self.events.values().rev()
    }

    /// The time of the newest event; 0 if there is none.
    pub fn newest_time(&self) -> TimestampMs {
        self.newest_first().next().map_or(TimestampMs(0), |event| event.at)
    }

    /// The deleted topics, with the ids of the events, the newest first.
    pub fn deletions(&self) -> impl Iterator<Item = (i64, &TopicName)> {
        self.newest_first().filter_map(|event| match &event.fact {
            Fact::TopicDeleted { topic, .. } => Some((event.id, topic)),
            _ => None,
        })
    }

    /// The events newer than the one with that id, the oldest first.
    pub fn after(&self, id: i64) -> impl Iterator<Item = &Arc<Event>> {
        self.events.range(id.saturating_add(1)..).map(|(_, event)| event)
    }

    /// Adds the events of an entry that was decided in `term`. Returns true if there are any.
    pub(super) fn add_events(
        &mut self,
        observed: Observed,
        occasion: &Occasion,
        term: u64,
    ) -> bool {
        let mut news = observed.into_news();
        let before = self.controller.replace((occasion.controller, term));
        if before.is_none_or(|(_, known)| known != term) {
            let from = before.map(|(node, _)| node);
            let fact = Fact::Controller { from, to: occasion.controller, term };
            let has_lost_vote = |news: &News| match (&news.fact, from) {
                (Fact::Access { change }, Some(from)) => voters::is_lost_vote(change, from),
                _ => false,
            };
            // The nearest cause that all releases can read in a snapshot.
            let cause = news.iter().any(has_lost_vote).then_some(Cause::ConfigChanged);
            news.insert(0, News { cause, fact, touched: Vec::new() });
        }
        let is_any = !news.is_empty();
        for News { cause, fact, touched } in news {
            let newest = self.newest_first().next().map_or(0, |event| event.id);
            let about = match &fact {
                Fact::Controller { from, .. } => *from,
                _ => cause.and_then(Cause::lost_broker),
            };
            let sign = occasion.last_signs.iter().find(|sign| Some(sign.node_id) == about);
            let (id, since) = (newest.saturating_add(1), sign.map(|sign| sign.at));
            // A change with a cause of its own only happened to be decided together with a client's
            // request.
            let is_requested = cause.is_none() && !matches!(fact, Fact::Controller { .. });
            let asked_by = occasion.asked_by.clone().filter(|_| is_requested);
            let (at, burst) = (occasion.at, InBurst::No);
            let mut event = Event { id, at, cause, since, asked_by, fact, touched, burst };
            self.join_burst(&mut event);
            self.insert(event);
        }
        self.thin();
        is_any
    }

    /// The events that nodes at that metadata level do not know.
    pub(super) fn beyond(&self, level: i16) -> impl Iterator<Item = &Arc<Event>> {
        self.events.values().filter(move |event| event.since_level() > level)
    }

    /// Drops the events that nodes at that metadata level do not know.
    pub(super) fn limit_to(&mut self, level: i16) {
        for id in self.beyond(level).map(|event| event.id).collect::<Vec<_>>() {
            self.remove(id);
        }
    }

    fn insert(&mut self, event: Event) {
        self.tally.add(&event);
        self.events.insert(event.id, Arc::new(event));
    }

    fn remove(&mut self, id: i64) {
        if let Some(event) = self.events.remove(&id) {
            self.tally.remove(&event);
        }
    }

    fn change(&mut self, id: i64, change: impl FnOnce(&mut Event)) {
        if let Some(event) = self.events.get_mut(&id) {
            self.tally.remove(event);
            change(Arc::make_mut(event));
            self.tally.add(event);
        }
    }
}
