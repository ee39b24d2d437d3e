//! Puts events into words. All text about events that people read is made here. Times are UTC.

use std::fmt;
use std::time::Duration;

use crate::features::level_name;
use crate::timeline::{BrokerChange, Burst, Event, Fact, Whose};
use crate::{Cause, Topic};
use ottla_types::{NodeId, PartitionId, TimestampMs};

/// The most ranges of partitions to name.
const NAMED_RANGES: usize = 10;

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.describe(f)?;
        f.write_str(&self.by())
    }
}

impl Event {
    /// Describes the event in words. With `in_bursts` the last event of a burst describes the whole
    /// burst.
    pub fn sentence(&self, in_bursts: bool) -> String {
        match self.collapsed_burst().filter(|_| in_bursts) {
            Some(burst) => format!("{}{}", self.burst(burst), self.by()),
            None => self.to_string(),
        }
    }

    fn by(&self) -> String {
        self.asked_by.as_ref().map(|client| format!(", by {client}")).unwrap_or_default()
    }

    fn burst(&self, burst: &Burst) -> String {
        let Burst { events, partitions, since, names, .. } = burst;
        let partitions = Many(*partitions, "partition");
        let what = match &self.fact {
            Fact::TopicCreated { .. } => format!("topics created, with {partitions}"),
            Fact::TopicDeleted { .. } => format!("topics deleted, with {partitions}"),
            Fact::TopicGrown { .. } => format!("topics got {partitions} more"),
            Fact::Access { .. } => "changes of ACLs, users or quotas".to_owned(),
            _ => "changes of configurations".to_owned(),
        };
        let more = usize::try_from(*events).unwrap_or(usize::MAX).saturating_sub(names.len());
        let more = match &self.fact {
            _ if burst.is_named() => String::new(),
            // The same value may have changed often, so the number of others is unknown.
            Fact::Config { .. } => " and others".to_owned(),
            _ => format!(" and {more} more"),
        };
        let (span, names) = (Span(self.at, *since), names.join(", "));
        format!("{events} {what}, within {span}: {names}{more}")
    }

    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.fact {
            Fact::Controller { from, to, term } => self.controller(f, *from, *to, *term),
            Fact::Broker { node_id, change } => self.broker(f, *node_id, *change),
            Fact::TopicCreated { topic, partitions, replicas } => {
                let (partitions, replicas) =
                    (Many(*partitions, "partition"), Many(*replicas, "replica"));
                write!(f, "{topic}: created with {partitions}, {replicas} each")
            }
            Fact::TopicGrown { topic, from, to } => {
                write!(f, "{topic}: {from} → {}", Many(*to, "partition"))
            }
            Fact::TopicDeleted { topic, partitions } => {
                write!(f, "{topic}: deleted, with {}", Many(*partitions, "partition"))
            }
            Fact::Leaders { whose, from, to, epochs } => {
                let word = if matches!(whose, Whose::Partition(_)) { "leader" } else { "leaders" };
                write!(f, "{whose}: {word} {} → {}", Nodes(from), Nodes(to))?;
                self.because(f)?;
                if let Some((from, to)) = epochs {
                    write!(f, "; epoch {from} → {to}")?;
                }
                // While there is no leader, the length of the gap is unknown.
                if to.contains(&NodeId::NONE) { Ok(()) } else { self.without_leader(f, from) }
            }
            Fact::Isr { whose, left, joined, isr } => self.isr(f, whose, left, joined, isr),
            Fact::Config { resource, key, from, to } => {
                let shown = |value: &Option<String>| match value.as_deref() {
                    None => "default".to_owned(),
                    Some("") => "''".to_owned(),
                    Some(value) => value.to_owned(),
                };
                write!(f, "{resource}: {key} {} → {}", shown(from), shown(to))
            }
            Fact::Feature { name, from, to } => {
                let shown = |level| match level {
                    0 => "off".to_owned(),
                    level => level_name(name, level),
                };
                write!(f, "cluster: {name} {} → {}", shown(*from), shown(*to))
            }
            Fact::Access { change } | Fact::Balance { change } | Fact::Mirror { change } => {
                f.write_str(change)
            }
            Fact::Replicas { partition, from, to, replicas } => {
                write!(f, "{partition}: ")?;
                match (&from[..], &to[..]) {
                    ([], []) => {
                        let first = replicas.first().copied().unwrap_or(NodeId::NONE);
                        write!(f, "broker {first} is to lead it when all is well")?;
                        if let [_, heir, _, ..] = replicas[..] {
                            write!(f, ", and broker {heir} after it")?;
                        }
                    }
                    (from, []) => write!(f, "no replica any more on {}", Nodes(from))?,
                    ([], to) => write!(f, "a new replica on {}", Nodes(to))?,
                    (from, to) => write!(f, "a replica moves {} → {}", Nodes(from), Nodes(to))?,
                }
                self.because(f)
            }
        }
    }

    fn controller(
        &self,
        f: &mut fmt::Formatter<'_>,
        from: Option<NodeId>,
        to: NodeId,
        term: u64,
    ) -> fmt::Result {
        match from {
            None => write!(f, "controller: {to} elected, in term {term}"),
            Some(from) if from == to => write!(f, "controller: {to} elected again, in term {term}"),
            Some(from) => {
                write!(f, "controller: {from} → {to}, in term {term}")?;
                if self.cause == Some(Cause::ConfigChanged) {
                    return write!(f, ", as controller {from} has given up its vote");
                }
                // Nobody is elected while a majority hears the former controller.
                let Some(since) = self.since else {
                    return write!(f, ", as controller {from} was not heard any more");
                };
                let (later, since) = (Span(self.at, since), since.time_of_day());
                write!(f, ", {later} after the connection of broker {from} broke at {since}")
            }
        }
    }

    fn broker(
        &self,
        f: &mut fmt::Formatter<'_>,
        node: NodeId,
        change: BrokerChange,
    ) -> fmt::Result {
        match change {
            BrokerChange::Registered => write!(f, "broker {node}: started and registered"),
            BrokerChange::Unfenced => write!(f, "broker {node}: in service, as it has caught up"),
            BrokerChange::Fenced => {
                write!(f, "broker {node}: out of service")?;
                match self.cause {
                    Some(Cause::ControlledShutdown(_)) => f.write_str(", as it has stopped"),
                    _ => self.because(f),
                }
            }
            BrokerChange::Stopping => {
                write!(f, "broker {node}: about to stop, its leaderships have moved")
            }
            BrokerChange::DirectoryFailed => {
                write!(f, "broker {node}: a data directory has failed")
            }
            BrokerChange::Removed => write!(f, "broker {node}: removed from the cluster"),
        }
    }

    fn isr(
        &self,
        f: &mut fmt::Formatter<'_>,
        whose: &Whose,
        left: &[NodeId],
        joined: &[NodeId],
        isr: &[NodeId],
    ) -> fmt::Result {
        write!(f, "{whose}: ")?;
        let broker = |nodes: &[NodeId]| if nodes.len() == 1 { "broker" } else { "brokers" };
        if !joined.is_empty() {
            write!(f, "{} {} joined the ISR", broker(joined), Nodes(joined))?;
        }
        if !left.is_empty() {
            let and = if joined.is_empty() { "" } else { ", " };
            write!(f, "{and}{} {} left the ISR", broker(left), Nodes(left))?;
        }
        match self.cause {
            Some(Cause::IsrReported(leader)) if left.is_empty() => {
                write!(f, ", having caught up with leader {leader}")?;
            }
            Some(Cause::IsrReported(leader)) if joined.is_empty() => {
                write!(f, ", because of lag behind leader {leader}")?;
            }
            _ => self.because(f)?,
        }
        match isr {
            [] => Ok(()),
            isr => write!(f, "; in sync: {}", Nodes(isr)),
        }
    }

    fn because(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(cause) = self.cause else { return Ok(()) };
        let Some(since) = self.since else { return write!(f, ", because {cause}") };
        let (span, since) = (Span(self.at, since), since.time_of_day());
        match cause {
            Cause::ProcessDied(node) => {
                write!(f, ", because broker {node}'s connection broke at {since} ")?;
                write!(f, "and did not come back in {span}")
            }
            Cause::SessionExpired(node) => {
                write!(f, ", because broker {node} was last heard at {since}, {span} before")
            }
            Cause::Registered(node) => {
                write!(f, ", because broker {node}'s connection broke at {since} ")?;
                write!(f, "and its process started again")
            }
            Cause::UncleanShutdown(_) => {
                write!(f, ", because {cause}; its connection broke at {since}")
            }
            _ => write!(f, ", because {cause}"),
        }
    }

    /// Adds how long the partition had no leader. A broker that fell silent may have led for a
    /// while longer.
    fn without_leader(&self, f: &mut fmt::Formatter<'_>, from: &[NodeId]) -> fmt::Result {
        let Some((cause, since)) = self.cause.zip(self.since) else { return Ok(()) };
        if cause.lost_broker().is_none_or(|node| from != [node]) {
            return Ok(());
        }
        let seconds = between(since, self.at).as_secs_f64();
        match cause {
            Cause::SessionExpired(_) => write!(f, "; at most {seconds:.2} s without a leader"),
            _ => write!(f, "; {seconds:.2} s without a leader"),
        }
    }
}

/// Partitions of a topic with their present leader, and the event that made it the leader, if it is
/// kept.
pub(super) struct Leads<'a> {
    pub(super) topic: &'a Topic,
    pub(super) partitions: &'a [PartitionId],
    /// [`NodeId::NONE`] if there is none.
    pub(super) leader: NodeId,
    pub(super) reason: Option<&'a Event>,
}

impl fmt::Display for Leads<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Leads { topic, partitions, leader, reason } = self;
        let alone = match partitions {
            [one] => topic.partition(*one),
            _ => None,
        };
        match partitions {
            [one] => write!(f, "{}-{one}: ", topic.name)?,
            several => write!(f, "{}, partitions {}: ", topic.name, Ranges(several))?,
        }
        match *leader {
            NodeId::NONE => f.write_str("no leader now")?,
            leader => write!(f, "leader {leader} now")?,
        }
        if let Some(event) = reason {
            write!(f, ", since {} {}", event.at.date(), event.at.time_of_day())?;
            match &event.fact {
                Fact::Leaders { .. } => event.because(f)?,
                Fact::TopicGrown { .. } => f.write_str(", when the partition was added")?,
                _ => f.write_str(", when the topic was created")?,
            }
        }
        match alone {
            Some(partition) => write!(f, "; in sync: {}", Nodes(&partition.isr)),
            None => Ok(()),
        }
    }
}

/// Partitions in order, shown as `0-2, 5`.
struct Ranges<'a>(&'a [PartitionId]);

impl fmt::Display for Ranges<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut named = 0;
        for (index, range) in self.0.chunk_by(|one, next| next.0 == one.0 + 1).enumerate() {
            if index == NAMED_RANGES {
                return write!(f, " and {} more", self.0.len() - named);
            }
            named += range.len();
            f.write_str(if index == 0 { "" } else { ", " })?;
            match range {
                [first, .., last] => write!(f, "{first}-{last}")?,
                those => those.iter().try_for_each(|one| write!(f, "{one}"))?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for Whose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition(partition) => write!(f, "{partition}"),
            Self::Topic { topic, partitions } => {
                write!(f, "{topic}, {}", Many(*partitions, "partition"))
            }
            Self::Many { topics, partitions } => {
                write!(f, "{} of {}", Many(*partitions, "partition"), Many(*topics, "topic"))
            }
        }
    }
}

/// A number with its noun.
struct Many(u32, &'static str);

impl fmt::Display for Many {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", self.0, self.1, if self.0 == 1 { "" } else { "s" })
    }
}

struct Nodes<'a>(&'a [NodeId]);

impl fmt::Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.0.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { ", " })?;
            match *node {
                NodeId::NONE => f.write_str("none")?,
                node => write!(f, "{node}")?,
            }
        }
        Ok(())
    }
}

/// The time from the second moment to the first.
struct Span(TimestampMs, TimestampMs);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let span = between(self.1, self.0);
        match span.as_millis() {
            ms @ 0..1000 => write!(f, "{ms} ms"),
            _ => write!(f, "{:.1} s", span.as_secs_f64()),
        }
    }
}

/// The time from `since` to `at`; zero if the wall clock went back in between.
fn between(since: TimestampMs, at: TimestampMs) -> Duration {
    Duration::from_millis(u64::try_from(at.0.saturating_sub(since.0)).unwrap_or(0))
}
