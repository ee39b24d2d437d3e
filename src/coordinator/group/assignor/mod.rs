//! The server-side assignors (KIP-848), which share out a group's partitions. They are pure
//! functions of the members' subscriptions and previous assignments.
//!
//! - `partitions`: [`Partitions`], a set of partitions
//! - `uniform`: for members that all subscribe to the same topics; `mixed`: for others
//! - `range`: consecutive partitions of each topic
//! - [`moved`]: the difference of two assignments

mod mixed;
mod moved;
mod partitions;
mod range;
#[cfg(test)]
mod tests;
mod uniform;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) use moved::moved;
pub(super) use partitions::Partitions;

use crate::group::ids::MemberId;
use ottla_types::TopicId;

/// A topic with at least one subscriber.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Topic {
    pub partitions: i32,
    /// The racks of each partition's replicas; empty if brokers have no racks.
    pub racks: Vec<Vec<Arc<str>>>,
}

impl Topic {
    fn is_in_rack(&self, partition: i32, rack: Option<&str>) -> bool {
        let racks = usize::try_from(partition).ok().and_then(|index| self.racks.get(index));
        matches!((racks, rack), (Some(racks), Some(rack)) if racks.iter().any(|one| **one == *rack))
    }
}

/// A member that takes part in the assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subscriber {
    pub id: MemberId,
    pub rack: Option<Arc<str>>,
    /// The topics that it subscribes to, sorted; only those that exist.
    pub topics: Arc<[TopicId]>,
    /// Its previous assignment.
    pub before: Arc<Partitions>,
}

/// The input of an assignor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Subscriptions {
    /// The members, in an order that stays the same while they live.
    pub members: Vec<Subscriber>,
    pub topics: BTreeMap<TopicId, Topic>,
}

impl Subscriptions {
    /// True if all members subscribe to the same topics.
    fn are_alike(&self) -> bool {
        self.members.windows(2).all(|pair| {
            Arc::ptr_eq(&pair[0].topics, &pair[1].topics) || pair[0].topics == pair[1].topics
        })
    }

    /// The partitions that member `index` may keep: those it had, if it still subscribes to them
    /// and they still exist.
    fn kept(&self, index: usize) -> Partitions {
        let member = &self.members[index];
        member.before.filter(|topic, partition| {
            let exists = self
                .topics
                .get(&topic)
                .is_some_and(|known| (0..known.partitions).contains(&partition));
            exists && member.topics.binary_search(&topic).is_ok()
        })
    }
}

/// A server-side assignor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Assignor {
    /// All members get equally many partitions, and keep as many of theirs as possible.
    Uniform,
    /// Members get consecutive partitions of each topic, and the same ones of topics with equal
    /// partition counts and subscribers.
    Range,
}

impl Assignor {
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "uniform" => Some(Self::Uniform),
            "range" => Some(Self::Range),
            _ => None,
        }
    }

    /// Returns the new assignment of each member, in the members' order. Every partition of every
    /// topic goes to exactly one of its subscribers.
    pub fn assign(self, subscriptions: &Subscriptions) -> Vec<Partitions> {
        match self {
            Self::Uniform if subscriptions.are_alike() => uniform::assign(subscriptions),
            Self::Uniform => mixed::assign(subscriptions),
            Self::Range => range::assign(subscriptions),
        }
    }
}
