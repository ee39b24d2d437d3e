//! The pure state of a partition's leader: the followers' progress, the ISR and its changes, the
//! high watermark, and the acknowledgement of acks=all (see `docs/replication.md`: what is
//! committed). Its inputs are fetches, metadata, answers and the time. Its outputs are a new high
//! watermark and proposals to the controller.
//!
//! - [`isr`]: the ISR with its pending change
//! - [`progress`]: one follower's progress

pub mod isr;
pub mod progress;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_types::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Offset, PartitionEpoch};

pub use isr::{IsrConfirmed, IsrMember, IsrProposal, IsrState, ProposalId};
pub use progress::FollowerProgress;

/// After a refusal that takes a proposal back, the next one waits this long or for new metadata.
/// Otherwise a follower that fetches a thousand times a second would cause as many proposals.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_millis(250);

/// A partition's registration in the metadata, as far as replication needs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignment {
    pub replicas: BTreeSet<NodeId>,
    /// The number of replicas that a reassignment adds.
    pub adding: usize,
    /// The in-sync replicas.
    pub isr: BTreeSet<NodeId>,
    /// The eligible leaders outside the ISR. If there are any, the controller considers the ISR too
    /// small to commit anything (KIP-966).
    pub elr: BTreeSet<NodeId>,
    /// The replicas whose data directory is offline.
    pub offline: BTreeSet<NodeId>,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The registration's version.
    pub partition_epoch: PartitionEpoch,
}

/// The part of a broker's registration that decides if it may join an ISR (rule `joining`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerStanding {
    /// Its incarnation.
    pub broker_epoch: BrokerEpoch,
    /// True if the broker is neither fenced nor shutting down.
    pub is_active: bool,
}

/// Every registered broker's standing.
pub type Standings = BTreeMap<NodeId, BrokerStanding>;

/// The circumstances of a leader's decision.
#[derive(Debug, Clone, Copy)]
pub struct Circumstances<'a> {
    /// The end of the leader's own log.
    pub log_end: Offset,
    pub now: Monotonic,
    pub standings: &'a Standings,
}

/// One partition's part of a follower's fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerFetch {
    /// The follower.
    pub node: NodeId,
    /// Its incarnation (KIP-903).
    pub broker_epoch: BrokerEpoch,
    /// The follower has everything below this offset.
    pub fetch_offset: Offset,
    /// The start of the follower's log.
    pub log_start: Offset,
    /// The time when the fetch came. While it waits for records, it is handled again and again.
    pub since: Monotonic,
}

/// The results of a fetch or of the controller's answer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Progressed {
    /// The high watermark, if it rose.
    pub high_watermark: Option<Offset>,
    /// A change of the ISR for the controller to decide.
    pub proposal: Option<IsrProposal>,
}

/// The effect of the controller's answer to a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// Confirmed; the high watermark may have risen (KAFKA-13091).
    Confirmed(Progressed),
    /// Taken back: the ISR is as it was before.
    Reverted,
    /// Refused for a reason that new metadata will explain; the change stays pending until then.
    AwaitsMetadata,
    /// Not decided: send the same proposal again after a pause.
    Retry,
    /// The state has changed since the proposal, so the answer no longer matters.
    Ignored,
}

/// The state of a partition's leader during one leader epoch.
#[derive(Debug, Clone)]
pub struct LeaderState {
    local: NodeId,
    leader_epoch: LeaderEpoch,
    epoch_start: Offset,
    partition_epoch: PartitionEpoch,
    followers: BTreeMap<NodeId, FollowerProgress>,
    offline: BTreeSet<NodeId>,
    isr: IsrState,
    /// The eligible leaders, of the same version as `isr`.
    elr: BTreeSet<NodeId>,
    /// The ISR, the ELR and the last known ELR, by the latest metadata.
    last_in_sync: Vec<NodeId>,
    high_watermark: Offset,
    /// The end of what this node has synced, if only that counts (rule `acks`).
    synced_end: Option<Offset>,
    /// No deletion beyond this offset has been acknowledged.
    deleted_below: Offset,
    min_isr: usize,
    /// Replicas that a reassignment adds: they do not count yet.
    adding: usize,
    lag_max: Duration,
    next_proposal: u64,
    /// An earlier attempt at the pending proposal may have succeeded.
    outcome_unknown: bool,
    no_expand_before: Monotonic,
    /// True while no change of the ISR is proposed (rule `outage`).
    is_frozen: bool,
}

/// The state at the beginning of a leader epoch.
#[derive(Debug, Clone, Copy)]
pub struct LeadershipStart<'a> {
    pub local: NodeId,
    /// The registration that makes it leader.
    pub assignment: &'a Assignment,
    /// The log end at which the leader epoch was made durable (rule `reigns`).
    pub epoch_start: Offset,
    /// The log's high watermark.
    pub high_watermark: Offset,
    /// `min.insync.replicas` as configured.
    pub min_isr: usize,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
}

impl LeaderState {
    /// Begins a leader epoch: nothing is known yet of the followers' logs (rule `stale`).
    pub fn new(start: LeadershipStart<'_>, now: Monotonic) -> Self {
        let LeadershipStart { local, assignment, epoch_start, high_watermark, min_isr, lag_max } =
            start;
        let followers = assignment
            .replicas
            .iter()
            .filter(|node| **node != local)
            .map(|node| (*node, FollowerProgress::unknown(assignment.isr.contains(node), now)))
            .collect();
        Self {
            local,
            leader_epoch: assignment.leader_epoch,
            epoch_start,
            partition_epoch: assignment.partition_epoch,
            followers,
            offline: assignment.offline.clone(),
            isr: IsrState::Committed { isr: assignment.isr.clone() },
            elr: assignment.elr.clone(),
            last_in_sync: Vec::new(),
            high_watermark,
            synced_end: None,
            deleted_below: Offset::ZERO,
            min_isr,
            adding: assignment.adding,
            lag_max,
            next_proposal: 0,
            outcome_unknown: false,
            no_expand_before: Monotonic::default(),
            is_frozen: false,
        }
    }

    /// Applies newer metadata of the same leader epoch, which settles a pending change. Older
    /// metadata is ignored (rule `stale`). Progress is kept. Returns true if anything was applied.
    ///
    /// The same version may come twice, first in the answer to a proposal and then as metadata. The
    /// ISR is already known then, but not the replicas, which the answer does not contain.
    pub fn update(&mut self, assignment: &Assignment, now: Monotonic) -> bool {
        if assignment.leader_epoch != self.leader_epoch
            || assignment.partition_epoch < self.partition_epoch
        {
            return false;
        }
        if assignment.partition_epoch > self.partition_epoch {
            self.partition_epoch = assignment.partition_epoch;
            for node in self.isr.committed().difference(&assignment.isr) {
                if let Some(progress) = self.followers.get_mut(node) {
                    progress.leave_isr(now);
                }
            }
            self.isr = IsrState::Committed { isr: assignment.isr.clone() };
            self.elr.clone_from(&assignment.elr);
            self.no_expand_before = now;
        }
        self.offline.clone_from(&assignment.offline);
        self.adding = assignment.adding;
        self.followers.retain(|node, _| assignment.replicas.contains(node));
        for node in assignment.replicas.iter().filter(|node| **node != self.local) {
            let in_isr = assignment.isr.contains(node);
            self.followers.entry(*node).or_insert_with(|| FollowerProgress::unknown(in_isr, now));
        }
        true
    }

    /// Sets the replicas whose data directories are offline.
    pub fn set_offline(&mut self, offline: BTreeSet<NodeId>) {
        self.offline = offline;
    }

    /// Notes that a deletion up to `offset` may be acknowledged. A follower must start there to join the ISR (rule
    /// `deletion`). The leader's own log start would not do: it may move faster than a follower can follow.
    pub(crate) fn note_deleted_below(&mut self, offset: Offset) {
        self.deleted_below = self.deleted_below.max(offset);
    }

    pub(crate) fn set_last_in_sync(&mut self, replicas: &[NodeId]) {
        replicas.clone_into(&mut self.last_in_sync);
    }

    pub(crate) fn set_synced_end(&mut self, synced_end: Option<Offset>) {
        self.synced_end = synced_end;
    }

    pub(crate) fn set_frozen(&mut self, is_frozen: bool) {
        self.is_frozen = is_frozen;
    }

    pub fn set_min_isr(&mut self, min_isr: usize) {
        self.min_isr = min_isr;
    }

    /// True if everything below `end` is committed, and every replica that may be elected has shown in this leader epoch
    /// that its log ends there. The high watermark alone does not tell: a follower may hold more from an earlier leader
    /// (rule `promotion`).
    pub fn all_end_at(&self, end: Offset) -> bool {
        let ends_there = |node: &NodeId| {
            *node == self.local || self.followers.get(node).is_some_and(|it| it.log_end() == end)
        };
        self.high_watermark >= end
            && self.check_acks_all().is_ok()
            && self.isr.committed().iter().all(ends_there)
    }

    /// Handles a follower's fetch. Call it only if the fetch has our leader epoch and the
    /// follower's log does not diverge: any other fetch is no progress (rule `divergence`,
    /// KAFKA-13141).
    pub fn follower_fetched(
        &mut self,
        fetch: FollowerFetch,
        around: Circumstances<'_>,
    ) -> Result<Progressed, ErrorCode> {
        self.check_incarnation(fetch, around.standings)?;
        // The fetch has our leader epoch. If we do not know its sender as a replica, its metadata
        // is newer.
        let progress = self.followers.get_mut(&fetch.node).ok_or(ErrorCode::UnknownLeaderEpoch)?;
        if progress.has_left_since(fetch.since) {
            return Ok(Progressed::default());
        }
        progress.fetched(
            fetch.fetch_offset,
            fetch.log_start,
            fetch.broker_epoch,
            around.log_end,
            around.now,
        );
        let proposal = self.propose_expand(fetch.node, around);
        Ok(Progressed { high_watermark: self.advance(around), proposal })
    }

    /// Rejects a fetch of an incarnation that is known to have ended (rule `joining`, KAFKA-14139).
    fn check_incarnation(
        &self,
        fetch: FollowerFetch,
        standings: &Standings,
    ) -> Result<(), ErrorCode> {
        let registered = standings.get(&fetch.node).map(|standing| standing.broker_epoch);
        let seen = self.followers.get(&fetch.node).and_then(FollowerProgress::broker_epoch);
        if registered.max(seen).is_some_and(|newest| fetch.broker_epoch < newest) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(())
    }

    /// Proposes to add `node` to the ISR if it may join (rule `joining`).
    fn propose_expand(&mut self, node: NodeId, around: Circumstances<'_>) -> Option<IsrProposal> {
        let IsrState::Committed { isr } = &self.isr else { return None };
        let in_sync =
            self.followers.get(&node)?.log_end() >= self.high_watermark.max(self.epoch_start);
        let starts_earlier =
            (Offset::ZERO..self.deleted_below).contains(&self.followers.get(&node)?.log_start());
        if isr.contains(&node)
            || starts_earlier
            || !in_sync
            || !self.is_eligible(node, around.standings)
            || around.now < self.no_expand_before
            || self.is_frozen
        {
            return None;
        }
        let (isr, proposal) = (isr.clone(), self.proposal_id());
        self.isr = IsrState::PendingExpand { isr, adding: node, proposal };
        Some(self.proposal(proposal, around.standings))
    }

    /// True if the node is unfenced and not shutting down, its directory is online, and the
    /// incarnation that fetched is the registered one.
    fn is_eligible(&self, node: NodeId, standings: &Standings) -> bool {
        let fetched = self.followers.get(&node).and_then(FollowerProgress::broker_epoch);
        let is_offline = self.offline.contains(&node);
        standings.get(&node).is_some_and(|standing| {
            standing.is_active
                && !is_offline
                && fetched.is_none_or(|epoch| epoch == standing.broker_epoch)
        })
    }

    /// Proposes to drop the members that have not been caught up for `replica.lag.time.max.ms`.
    /// Call it at intervals of half that time.
    pub fn shrink(&mut self, around: Circumstances<'_>) -> Option<IsrProposal> {
        self.note_log_end(around);
        let IsrState::Committed { isr } = &self.isr else { return None };
        let lags = |node: &NodeId| {
            self.followers
                .get(node)
                .is_some_and(|it| !it.is_caught_up(around.log_end, around.now, self.lag_max))
        };
        let removing: BTreeSet<NodeId> =
            isr.iter().copied().filter(|node| *node != self.local && lags(node)).collect();
        if removing.is_empty() || self.is_frozen {
            return None;
        }
        let (isr, proposal) = (isr.clone(), self.proposal_id());
        self.isr = IsrState::PendingShrink { isr, removing, proposal };
        Some(self.proposal(proposal, around.standings))
    }

    fn proposal_id(&mut self) -> ProposalId {
        self.next_proposal += 1;
        self.outcome_unknown = false;
        ProposalId(self.next_proposal)
    }

    fn proposal(&self, id: ProposalId, standings: &Standings) -> IsrProposal {
        let broker_epoch = |node: NodeId| {
            let fetched = self.followers.get(&node).and_then(FollowerProgress::broker_epoch);
            // A member that has not fetched yet in this leader epoch counts with its registered
            // incarnation. Had that ended badly, the controller would have removed the member, and
            // our version would be old.
            fetched
                .or_else(|| standings.get(&node).map(|standing| standing.broker_epoch))
                .unwrap_or(BrokerEpoch::NONE)
        };
        let isr = self
            .isr
            .proposed()
            .into_iter()
            .map(|node| IsrMember { node, broker_epoch: broker_epoch(node) })
            .collect();
        IsrProposal {
            id,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            isr,
        }
    }

    /// Handles the controller's answer to a proposal (rule `proposals`).
    pub fn on_response(
        &mut self,
        id: ProposalId,
        response: Result<IsrConfirmed, ErrorCode>,
        around: Circumstances<'_>,
    ) -> ProposalOutcome {
        if self.isr.pending() != Some(id) {
            return ProposalOutcome::Ignored;
        }
        match response {
            Ok(confirmed) => self.confirmed(confirmed, around),
            // An earlier attempt may have succeeded. INELIGIBLE_REPLICA rules that out, since the
            // controller checks the version first (rule `reports`); this error does not.
            Err(ErrorCode::OperationNotAttempted) if self.outcome_unknown => ProposalOutcome::Retry,
            Err(ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted) => {
                self.isr = IsrState::Committed { isr: self.isr.committed().clone() };
                self.no_expand_before = around.now.plus(PAUSE_AFTER_REFUSAL);
                ottla_types::reached!("replication: a refused isr change is withdrawn");
                ProposalOutcome::Reverted
            }
            Err(
                ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::InvalidRequest
                | ErrorCode::NewLeaderElected,
            ) => ProposalOutcome::AwaitsMetadata,
            Err(_unexpected) => {
                self.outcome_unknown = true;
                ProposalOutcome::Retry
            }
        }
    }

    fn confirmed(&mut self, confirmed: IsrConfirmed, around: Circumstances<'_>) -> ProposalOutcome {
        if confirmed.leader_epoch != self.leader_epoch
            || confirmed.partition_epoch < self.partition_epoch
        {
            return ProposalOutcome::Ignored;
        }
        self.partition_epoch = confirmed.partition_epoch;
        self.isr = IsrState::Committed { isr: confirmed.isr.into_iter().collect() };
        self.elr = confirmed.elr.into_iter().collect();
        let high_watermark = self.advance(around);
        ProposalOutcome::Confirmed(Progressed { high_watermark, proposal: None })
    }

    /// Raises the high watermark as far as rules `watermark`, `minimum` and `acks` allow. Returns it if it
    /// rose.
    pub fn advance(&mut self, around: Circumstances<'_>) -> Option<Offset> {
        self.note_log_end(around);
        if self.is_below_minimum() {
            return None;
        }
        let held_back_by = |(node, progress): (&NodeId, &FollowerProgress)| {
            self.counts(*node, progress, around).then(|| progress.log_end())
        };
        let lowest = self.followers.iter().filter_map(held_back_by).chain(self.synced_end).min();
        let candidate = lowest.map_or(around.log_end, |lowest| lowest.min(around.log_end));
        (candidate > self.high_watermark).then(|| {
            self.high_watermark = candidate;
            candidate
        })
    }

    /// True if the high watermark waits for that follower.
    pub(crate) fn waits_for(&self, node: NodeId, around: Circumstances<'_>) -> bool {
        self.followers.get(&node).is_some_and(|progress| self.counts(node, progress, around))
    }

    fn counts(&self, node: NodeId, progress: &FollowerProgress, around: Circumstances<'_>) -> bool {
        self.isr.maximal_contains(node)
            || (progress.is_caught_up(around.log_end, around.now, self.lag_max)
                && self.is_eligible(node, around.standings))
    }

    /// The number of replicas that a reassignment adds.
    pub fn adding(&self) -> usize {
        self.adding
    }

    /// Rule `minimum`: a partition with fewer replicas than the configured minimum needs them all.
    pub fn effective_min_isr(&self) -> usize {
        self.min_isr.min(self.followers.len() + 1 - self.adding)
    }

    /// True while nothing may be committed (rules `minimum` and `eligible`). The minimum that this
    /// node knows may differ from the controller's: the answer to a proposal can come before the
    /// metadata with a higher minimum, and the two nodes may have different files. The eligible
    /// leaders come with the ISR, so they always match it. Records committed without an eligible
    /// leader are lost if that one is elected.
    fn is_below_minimum(&self) -> bool {
        self.isr.committed().len() < self.effective_min_isr() || !self.elr.is_empty()
    }

    /// Refuses acks=all while the ISR is below its minimum (rule `acks`).
    pub fn check_acks_all(&self) -> Result<(), ErrorCode> {
        if self.is_below_minimum() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(())
    }

    /// The result of an append up to `next_offset` with acks=all (rule `acks`); `None` until it is
    /// committed.
    pub fn committed(&self, next_offset: Offset) -> Option<Result<(), ErrorCode>> {
        if self.high_watermark < next_offset {
            None
        } else if self.isr.maximal_len() < self.effective_min_isr() {
            Some(Err(ErrorCode::NotEnoughReplicasAfterAppend))
        } else {
            Some(Ok(()))
        }
    }

    /// The lowest log start of all replicas that are up or may be elected, with `log_start` as this
    /// node's (rule `deletion`). Unknown while one of them has not reported in this leader epoch. Any
    /// other replica learns of deletions when it comes back.
    pub fn low_watermark(&self, log_start: Offset, around: Circumstances<'_>) -> Offset {
        let counts = |(node, progress): &(&NodeId, &FollowerProgress)| {
            let is_active = || around.standings.get(node).is_some_and(|it| it.is_active);
            self.may_be_elected(**node) || (is_active() && !progress.is_silent(around.now))
        };
        let counted = self.followers.iter().filter(counts);
        counted.map(|(_, progress)| progress.log_start()).fold(log_start, Offset::min)
    }

    fn may_be_elected(&self, node: NodeId) -> bool {
        self.isr.maximal_contains(node)
            || self.elr.contains(&node)
            || self.last_in_sync.contains(&node)
    }

    /// The followers of which one would be the next to lead (rule `outage`).
    pub(crate) fn successors(&self, allows_unclean_election: bool) -> Vec<NodeId> {
        let followers = self.followers.keys().copied();
        followers.filter(|it| allows_unclean_election || self.may_be_elected(*it)).collect()
    }

    /// The running followers that may be elected, and are not known to start at `offset` or later.
    pub(crate) fn starting_below(&self, offset: Offset, standings: &Standings) -> Vec<NodeId> {
        let is_active = |node: &NodeId| standings.get(node).is_some_and(|it| it.is_active);
        let behind = self.followers.iter().filter(|(_, progress)| progress.log_start() < offset);
        behind
            .map(|(node, _)| *node)
            .filter(|it| self.may_be_elected(*it) && is_active(it))
            .collect()
    }

    /// Notes a follower's log start that did not come with a fetch.
    pub(crate) fn follower_starts_at(&mut self, node: NodeId, log_start: Offset) {
        if let Some(progress) = self.followers.get_mut(&node) {
            progress.starts_at(log_start);
        }
    }

    /// True if a follower is in sync for good: it has everything up to `log_end`, all of that is committed, and the ISR
    /// is not about to change. So nothing is new for it until the log or the metadata changes.
    /// It counts as idle then, and need not fetch to stay in the ISR.
    pub fn let_idle(&mut self, node: NodeId, log_end: Offset) -> bool {
        let Some(progress) = self.followers.get_mut(&node) else { return false };
        let is_member = matches!(&self.isr, IsrState::Committed { isr } if isr.contains(&node));
        let is_idle = progress.log_end() == log_end && is_member && self.high_watermark == log_end;
        if is_idle {
            progress.set_idle();
        }
        is_idle
    }

    fn note_log_end(&mut self, around: Circumstances<'_>) {
        self.followers.values_mut().for_each(|it| it.note_log_end(around.log_end, around.now));
    }

    /// True once the high watermark has reached the start of the leader epoch (rule `reading`).
    /// After an election it may lie below offsets that were committed. Until this is true,
    /// consumers do not learn the end of the log.
    pub fn is_settled(&self) -> bool {
        self.high_watermark >= self.epoch_start
    }

    /// The followers from which a consumer may read at `offset` (rule `reading`): they are in the
    /// ISR and unfenced, and their log has the offset.
    pub fn readable_followers(
        &self,
        offset: Offset,
        standings: &Standings,
    ) -> impl Iterator<Item = (NodeId, &FollowerProgress)> {
        self.followers.iter().map(|(node, progress)| (*node, progress)).filter(
            move |(node, progress)| {
                self.isr.committed().contains(node)
                    && standings.get(node).is_some_and(|standing| standing.is_active)
                    && progress.log_start() != Offset::UNKNOWN
                    && (progress.log_start()..=progress.log_end()).contains(&offset)
            },
        )
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The log's end when the leader epoch began.
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    /// The version of the registration that this leader knows.
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    /// Everything below this offset is committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The high watermark, as far as all in-sync followers have reported it in this leader epoch.
    pub(crate) fn reported_high_watermark(&self) -> Offset {
        let members = self.followers.iter().filter(|(node, _)| self.isr.maximal_contains(**node));
        let ends = members.map(|(_, progress)| progress.log_end().max(Offset::ZERO));
        ends.fold(self.high_watermark, Offset::min)
    }

    /// The ISR with its pending change.
    pub fn isr(&self) -> &IsrState {
        &self.isr
    }

    pub fn followers(&self) -> &BTreeMap<NodeId, FollowerProgress> {
        &self.followers
    }
}
