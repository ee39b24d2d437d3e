//! A classic group: its members, the indexes over them, and its phase.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};

use crate::group::classic::member::{Member, duration_of};
use crate::group::classic::state::State;
use crate::group::classic::trigger::Begun;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::offsets::sweep::RetentionFrom;
use ottla_protocol::consumer_protocol::CONSUMER;
use ottla_types::clock::Monotonic;
use ottla_types::machine::Now;
use ottla_types::{ErrorCode, TimestampMs};

/// The shortest rebalance. Without it, a member with a rebalance timeout of zero would cause a busy
/// loop.
const MIN_REBALANCE: Duration = Duration::from_millis(1);

/// The phase of a group, with its deadlines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::group) enum Phase {
    /// No members.
    Empty,
    /// Members join.
    Preparing {
        /// Members that have not joined by then are left behind.
        until: Monotonic,
        /// Set if the group was Empty: it then waits for further members even when all have joined.
        initial: Option<InitialDelay>,
    },
    /// The leader computes the assignment.
    Completing {
        /// Members that have not synced by then are removed.
        until: Monotonic,
    },
    /// The assignment is made.
    Stable {
        /// Members that have not synced by then are removed; none if all have synced.
        until: Option<Monotonic>,
    },
}

/// The wait of an Empty group for its first members (`group.initial.rebalance.delay.ms`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::group) struct InitialDelay {
    /// The length of this wait.
    pub delay: Duration,
    /// The most by which the wait may still be prolonged.
    pub remaining: Duration,
    /// True if a member came since this wait began.
    pub more_came: bool,
}

/// A group whose members compute the assignment. Clones are cheap: the large parts are shared.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::group) struct ClassicGroup {
    pub(super) generation: i32,
    /// E.g. `consumer`; none if nobody ever joined the group.
    pub(super) protocol_type: Option<Arc<str>>,
    /// The assignor of this generation.
    pub(super) protocol: Option<Arc<str>>,
    /// The member that computes the assignment.
    pub(super) leader: Option<MemberId>,
    pub(super) phase: Phase,
    /// The time when it entered this state, if known.
    pub(super) since: Option<TimestampMs>,
    /// Changed only through [`ClassicGroup::insert`] and [`ClassicGroup::remove`], which keep the
    /// indexes below up to date.
    members: OrdMap<MemberId, Arc<Member>>,
    /// Static members by instance id.
    statics: OrdMap<InstanceId, MemberId>,
    /// The session ends of members and pending members.
    sessions: OrdSet<(Monotonic, MemberId)>,
    /// The number of members that support each assignor.
    supported: Arc<Vec<(Arc<str>, usize)>>,
    /// The number of members with a parked JoinGroup.
    joined: usize,
    /// Members that were given an id to join with (KIP-394), and the time until which it is valid.
    pub(super) pending: OrdMap<MemberId, Monotonic>,
    /// Members of this generation that have yet to sync.
    pub(super) unsynced: OrdSet<MemberId>,
    /// The topics that the members of this generation subscribe to, if known.
    pub(super) subscribed: Option<Arc<BTreeSet<Box<str>>>>,
    /// The last assignment that the leader sent, by the members' current ids.
    pub(super) assigned: Arc<[(MemberId, Bytes)]>,
    /// The rebalance in progress.
    pub(super) begun: Option<Arc<Begun>>,
    /// True if the log holds records of this group.
    pub(super) kept: bool,
    /// True if the log says only that the group exists: no generation has begun yet.
    pub(super) announced: bool,
}

impl ClassicGroup {
    /// A new group, about to get its first member.
    pub fn new() -> Self {
        Self {
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            phase: Phase::Empty,
            since: None,
            members: OrdMap::new(),
            statics: OrdMap::new(),
            sessions: OrdSet::new(),
            supported: Arc::default(),
            joined: 0,
            pending: OrdMap::new(),
            unsynced: OrdSet::new(),
            subscribed: None,
            assigned: Arc::default(),
            begun: None,
            kept: false,
            announced: false,
        }
    }

    /// A group that only commits offsets and that nobody joined: Empty, without a protocol type.
    pub fn simple() -> Self {
        Self { kept: true, ..Self::new() }
    }

    pub fn state(&self) -> State {
        match self.phase {
            Phase::Empty => State::Empty,
            Phase::Preparing { .. } => State::PreparingRebalance,
            Phase::Completing { .. } => State::CompletingRebalance,
            Phase::Stable { .. } => State::Stable,
        }
    }

    pub(super) fn enter(&mut self, phase: Phase, now: Now) {
        let from = self.state();
        self.phase = phase;
        self.since = Some(now.wall);
        debug_assert!(from.may_become(self.state()), "{from} to {}", self.state());
    }

    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// None if nobody ever joined the group.
    pub fn protocol_type(&self) -> Option<&str> {
        self.protocol_type.as_deref()
    }

    /// The assignor of this generation.
    pub fn protocol(&self) -> Option<&str> {
        self.protocol.as_deref()
    }

    pub fn is_of_consumers(&self) -> bool {
        self.protocol_type() == Some(CONSUMER)
    }

    /// The next time at which a timeout changes the group.
    pub fn next_deadline(&self) -> Option<Monotonic> {
        let of_phase = match self.phase {
            Phase::Empty => None,
            Phase::Preparing { until, .. } | Phase::Completing { until } => Some(until),
            Phase::Stable { until } => until,
        };
        of_phase.into_iter().chain(self.next_session_end()).min()
    }

    fn next_session_end(&self) -> Option<Monotonic> {
        self.sessions.get_min().map(|(at, _)| *at)
    }

    /// Returns a member whose session has ended.
    pub(super) fn lost_member(&self, now: Monotonic) -> Option<MemberId> {
        self.sessions.get_min().filter(|(at, _)| *at <= now).map(|(_, id)| id.clone())
    }

    /// The members, ordered by id.
    pub fn members(&self) -> impl Iterator<Item = &Arc<Member>> {
        self.members.values()
    }

    pub fn size(&self) -> usize {
        self.members.len()
    }

    pub fn member(&self, id: &str) -> Option<&Arc<Member>> {
        self.members.get(id)
    }

    pub fn static_member(&self, instance: &str) -> Option<&MemberId> {
        self.statics.get(instance)
    }

    /// The number of members with a parked JoinGroup.
    pub(super) fn joined(&self) -> usize {
        self.joined
    }

    /// True if the group waits for nobody: all members have joined and no member is pending.
    pub(super) fn all_joined(&self) -> bool {
        self.joined == self.members.len() && self.pending.is_empty()
    }

    /// True if nothing is left of the group that a client could ask for.
    pub(super) fn is_forgettable(&self) -> bool {
        !self.kept && self.phase == Phase::Empty && self.pending.is_empty()
    }

    /// The longest rebalance timeout of its members.
    pub(super) fn rebalance_timeout(&self) -> Duration {
        let slowest = self.members().map(|member| member.rebalance_timeout_ms).max();
        duration_of(slowest.unwrap_or_default()).max(MIN_REBALANCE)
    }

    /// Adds a member, or replaces the one with the same id.
    pub(super) fn insert(&mut self, mut member: Member) {
        let before = self.members.get(&member.id).cloned();
        self.share_protocols(&mut member, before.as_ref());
        if let Some(before) = &before {
            self.forget_session(before);
            self.joined -= usize::from(before.join.is_some());
        }
        if before.as_ref().is_none_or(|before| before.protocols != member.protocols) {
            if let Some(before) = &before {
                self.count_protocols(before, |count| count.saturating_sub(1));
            }
            self.count_protocols(&member, |count| count + 1);
        }
        if let Some(instance) = &member.instance {
            self.statics.insert(instance.clone(), member.id.clone());
        }
        if let Some(ends) = member.session_ends {
            self.sessions.insert((ends, member.id.clone()));
        }
        self.joined += usize::from(member.join.is_some());
        self.leader.get_or_insert_with(|| member.id.clone());
        self.members.insert(member.id.clone(), Arc::new(member));
    }

    /// Lets members with equal subscriptions keep one copy. Only a few are compared: mostly all
    /// are equal, or those of one client id, which are neighbours.
    fn share_protocols(&self, member: &mut Member, before: Option<&Arc<Member>>) {
        if before.is_some_and(|before| Arc::ptr_eq(&before.protocols, &member.protocols)) {
            return;
        }
        let neighbours = [self.members.get_prev(&member.id), self.members.get_next(&member.id)];
        let others = neighbours.into_iter().flatten().map(|(_, other)| other);
        let mut others = others.chain(self.leader.as_deref().and_then(|id| self.member(id)));
        if let Some(equal) = others.find(|other| other.protocols == member.protocols) {
            member.protocols = Arc::clone(&equal.protocols);
        }
    }

    /// Removes a member or a pending member. If it was the leader, another member becomes leader.
    pub(super) fn remove(&mut self, id: &str) -> Option<Arc<Member>> {
        self.remove_pending(id);
        self.unsynced.remove(id);
        let member = self.members.remove(id)?;
        self.forget_session(&member);
        self.joined -= usize::from(member.join.is_some());
        self.count_protocols(&member, |count| count.saturating_sub(1));
        if let Some(instance) = &member.instance {
            self.statics.remove(instance);
        }
        if self.leader.as_deref() == Some(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    pub(super) fn change(&mut self, id: &str, change: impl FnOnce(&mut Member)) {
        if let Some(member) = self.members.get(id) {
            let mut member = Member::clone(member);
            change(&mut member);
            self.insert(member);
        }
    }

    /// Adds a pending member, which has until `ends` to join with the id that it was given.
    pub(super) fn insert_pending(&mut self, id: MemberId, ends: Monotonic) {
        self.sessions.insert((ends, id.clone()));
        self.pending.insert(id, ends);
    }

    /// Removes a pending member, because it joined or because its time is over. Returns false if
    /// there is none.
    pub(super) fn remove_pending(&mut self, id: &str) -> bool {
        match self.pending.remove_with_key(id) {
            Some((id, ends)) => self.sessions.remove(&(ends, id)).is_some(),
            None => false,
        }
    }

    /// Restarts a member's session timeout.
    pub(super) fn keep_alive(&mut self, id: &str, now: Now) {
        self.change(id, |member| {
            member.session_ends = Some(now.monotonic.plus(member.session_timeout()));
        });
    }

    /// Notes that a member has sent its SyncGroup.
    pub(super) fn has_synced(&mut self, id: &str) {
        self.unsynced.remove(id);
        if let Phase::Stable { until } = &mut self.phase
            && self.unsynced.is_empty()
        {
            *until = None;
        }
    }

    fn forget_session(&mut self, member: &Member) {
        if let Some(ends) = member.session_ends {
            self.sessions.remove(&(ends, member.id.clone()));
        }
    }

    fn count_protocols(&mut self, member: &Member, change: impl Fn(usize) -> usize) {
        let supported = Arc::make_mut(&mut self.supported);
        for protocol in member.protocols.iter() {
            match supported.iter_mut().find(|(name, _)| *name == protocol.name) {
                Some((_, count)) => *count = change(*count),
                None => supported.push((protocol.name.clone(), change(0))),
            }
        }
        supported.retain(|(_, count)| *count > 0);
    }

    /// True if a member with this protocol type and these assignors may join: the type is the
    /// group's, and all members support one of the assignors.
    pub(super) fn supports(&self, protocol_type: &str, names: &[&str]) -> bool {
        if self.phase == Phase::Empty {
            return !protocol_type.is_empty() && !names.is_empty();
        }
        let by_all = |name: &str| {
            let found = self.supported.iter().find(|(supported, _)| **supported == *name);
            found.map_or(0, |(_, count)| *count) == self.members.len()
        };
        self.protocol_type() == Some(protocol_type) && names.iter().any(|name| by_all(name))
    }

    /// Returns the assignor with the most votes among those that all members support. A tie goes to
    /// the first by name.
    pub(super) fn vote(&self) -> Option<Arc<str>> {
        let by_all = self.supported.iter().filter(|(_, count)| *count == self.members.len());
        let candidates: BTreeSet<Arc<str>> = by_all.map(|(name, _)| name.clone()).collect();
        let mut votes: Vec<(Arc<str>, usize)> =
            candidates.iter().map(|name| (name.clone(), 0)).collect();
        for name in self.members().filter_map(|member| member.vote(&candidates)) {
            if let Ok(at) = votes.binary_search_by(|(candidate, _)| candidate.cmp(&name)) {
                votes[at].1 += 1;
            }
        }
        let most = votes.iter().map(|(_, count)| *count).max()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| name)
    }

    /// Keeps the leader if it has joined, or else elects a member that has.
    ///
    /// Returns false if no member has joined.
    pub(super) fn elect_joined_leader(&mut self) -> bool {
        let has_joined = |member: &Arc<Member>| member.join.is_some();
        let leader = self.leader.as_ref().and_then(|id| self.members.get(id));
        if leader.is_some_and(has_joined) {
            return true;
        }
        let joined =
            self.members().find(|member| has_joined(member)).map(|member| member.id.clone());
        match joined {
            Some(joined) => {
                self.leader = Some(joined);
                true
            }
            None => false,
        }
    }

    /// Checks that `id` is a member, as Kafka does for every request.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID; FENCED_INSTANCE_ID if another member has taken the instance id over.
    pub(super) fn check_member(&self, id: &str, instance: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            match self.statics.get(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(member) if **member != *id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(id) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Checks that a member may commit offsets now, in Kafka's order of checks.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, or REBALANCE_IN_PROGRESS for a
    /// member that has joined but has no assignment yet.
    pub fn check_commit(
        &self,
        member: &str,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<(), ErrorCode> {
        if generation < 0 && self.phase == Phase::Empty {
            return Ok(());
        }
        if generation >= 0 || !member.is_empty() || instance.is_some() {
            self.check_member(member, instance)?;
            if generation != self.generation {
                return Err(ErrorCode::IllegalGeneration);
            }
        } else if self.phase != Phase::Empty {
            return Err(ErrorCode::UnknownMemberId);
        }
        match self.phase {
            Phase::Completing { .. } => Err(ErrorCode::RebalanceInProgress),
            Phase::Empty | Phase::Preparing { .. } | Phase::Stable { .. } => Ok(()),
        }
    }

    /// Checks that single offsets may be deleted now.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP if it has members that are not consumers.
    pub fn check_delete_offsets(&self) -> Result<(), ErrorCode> {
        match self.phase {
            Phase::Empty => Ok(()),
            _ if self.is_of_consumers() => Ok(()),
            Phase::Preparing { .. } | Phase::Completing { .. } | Phase::Stable { .. } => {
                Err(ErrorCode::NonEmptyGroup)
            }
        }
    }

    /// The start of its offsets' retention (KIP-211). Without a protocol type it is the commit; for
    /// an Empty group, the time when it became Empty; for a Stable group of consumers, the commit,
    /// for topics that it does not subscribe to. Otherwise offsets never expire.
    pub fn retention_from(&self) -> RetentionFrom {
        match self.phase {
            _ if self.protocol_type.is_none() => RetentionFrom::Commit,
            Phase::Empty => self.since.map_or(RetentionFrom::Commit, RetentionFrom::Time),
            Phase::Stable { .. } if self.is_of_consumers() && self.subscribed.is_some() => {
                RetentionFrom::Commit
            }
            Phase::Preparing { .. } | Phase::Completing { .. } | Phase::Stable { .. } => {
                RetentionFrom::Never
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.phase == Phase::Empty
    }

    /// True if the group exists only for its offsets.
    pub fn was_never_joined(&self) -> bool {
        self.protocol_type.is_none() && self.is_empty()
    }

    /// True if a member subscribes to `topic`. If subscriptions are unknown, true for any group of
    /// consumers.
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed {
            Some(topics) => topics.contains(topic),
            None => self.is_of_consumers(),
        }
    }

    /// Asserts that the indexes of sessions and of supported assignors are exactly these.
    #[cfg(test)]
    pub(super) fn assert_indexed(
        &self,
        sessions: &BTreeSet<(Monotonic, MemberId)>,
        supported: &std::collections::BTreeMap<&str, usize>,
    ) {
        assert_eq!(&self.sessions.iter().cloned().collect::<BTreeSet<_>>(), sessions);
        let counted = self.supported.iter().map(|(name, count)| (&**name, *count));
        assert_eq!(&counted.collect::<std::collections::BTreeMap<_, _>>(), supported);
    }
}
