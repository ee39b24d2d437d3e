//! Joins events into bursts: if one client makes thousands of like changes within a short time, the
//! timeline shows them in one line.

use crate::timeline::{Event, FEW, Fact, Timeline};
use ottla_types::TimestampMs;

/// The longest pause between two events of a burst.
const LONGEST_PAUSE_MS: i64 = 10_000;

/// The longest burst. One that goes on for longer is shown in several lines.
const LONGEST_MS: i64 = 600_000;

/// The number of newest events searched for the one that a new event continues.
const NEAR: usize = 50;

/// The most names that a burst keeps.
const NAMED: usize = 3;

/// An event's place in a burst of events that one client caused.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum InBurst {
    /// The event is in no burst, or in one so small that each event is shown.
    #[default]
    No,
    /// A later event stands for it.
    Counted,
    /// It is the last one, and stands for the whole burst.
    Last(Box<Burst>),
}

/// Events of one kind that one client caused within a short time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Burst {
    /// The time of the first event.
    pub since: TimestampMs,
    /// The number of events.
    pub events: u32,
    /// The number of partitions that they are about.
    pub partitions: u32,
    /// The subjects of the first events, each once.
    pub names: Vec<String>,
    /// The ids of the first events, while each event is still shown by itself.
    pub first_ids: Vec<i64>,
}

impl Burst {
    fn of(event: &Event) -> Burst {
        let none = Burst {
            since: event.at,
            events: 0,
            partitions: 0,
            names: Vec::new(),
            first_ids: Vec::new(),
        };
        none.with(event)
    }

    fn with(mut self, event: &Event) -> Burst {
        let partitions = match &event.fact {
            Fact::TopicCreated { partitions, .. } | Fact::TopicDeleted { partitions, .. } => {
                *partitions
            }
            Fact::TopicGrown { from, to, .. } => to.saturating_sub(*from),
            _ => 0,
        };
        self.events = self.events.saturating_add(1);
        self.partitions = self.partitions.saturating_add(partitions);
        let name = match &event.fact {
            Fact::Config { resource, key, .. } => format!("{key} of {resource}"),
            Fact::Access { change } => change.clone(),
            _ => event.topic().map(ToString::to_string).unwrap_or_default(),
        };
        if self.names.len() < NAMED && !self.names.contains(&name) {
            self.names.push(name);
        }
        if self.is_collapsed() {
            self.first_ids.clear();
        } else {
            self.first_ids.push(event.id);
        }
        self
    }

    /// True if `names` is complete.
    pub(super) fn is_named(&self) -> bool {
        self.names.len() < NAMED
    }

    /// True if there are so many events that one line stands for all.
    pub fn is_collapsed(&self) -> bool {
        usize::try_from(self.events).is_ok_and(|events| events > FEW)
    }
}

impl Event {
    /// The burst to show in the event's place, if there is one.
    pub fn collapsed_burst(&self) -> Option<&Burst> {
        match &self.burst {
            InBurst::Last(burst) if burst.is_collapsed() => Some(burst),
            _ => None,
        }
    }

    fn goes_on_from(&self, before: &Event) -> bool {
        let is_one_of_many = matches!(
            self.fact,
            Fact::TopicCreated { .. }
                | Fact::TopicGrown { .. }
                | Fact::TopicDeleted { .. }
                | Fact::Config { .. }
                | Fact::Access { .. }
        );
        is_one_of_many
            && std::mem::discriminant(&self.fact) == std::mem::discriminant(&before.fact)
            && self.asked_by == before.asked_by
            && self.at.0.saturating_sub(before.at.0).abs() <= LONGEST_PAUSE_MS
    }
}

impl Timeline {
    /// Joins the event to the burst that it continues, if there is one. It takes the place of the
    /// burst's last event.
    pub(super) fn join_burst(&mut self, event: &mut Event) {
        let before = self.newest_first().take(NEAR).find(|before| event.goes_on_from(before));
        let Some((id, burst)) = before.map(|before| match &before.burst {
            InBurst::Last(burst) => (before.id, Burst::clone(burst)),
            InBurst::No | InBurst::Counted => (before.id, Burst::of(before)),
        }) else {
            return;
        };
        if event.at.0.saturating_sub(burst.since.0) > LONGEST_MS {
            return;
        }
        let first = burst.first_ids.clone();
        let burst = burst.with(event);
        let is_collapsed = burst.is_collapsed();
        event.burst = InBurst::Last(Box::new(burst));
        if is_collapsed {
            // If each event was shown by itself until now, `first` already ends with `id`.
            let counted = first.into_iter().chain([id]);
            counted.for_each(|id| self.change(id, |event| event.burst = InBurst::Counted));
        } else {
            self.change(id, |event| event.burst = InBurst::No);
        }
    }
}
