//! Makes a replica leader, follower or neither, as the metadata says.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::{Partition, Role};
use crate::follower::FollowerState;
use crate::leader::{
    Assignment, IsrConfirmed, IsrProposal, LeaderState, LeadershipStart, ProposalOutcome,
};
use crate::waiters::Interest;
use ottla_metadata::{self as metadata, Image};
use ottla_types::{ErrorCode, NodeId};

/// A partition's registration in the metadata.
#[derive(Debug, Clone)]
pub(crate) struct Registration {
    assignment: Assignment,
    leader: Option<NodeId>,
    last_in_sync: Vec<NodeId>,
}

impl Registration {
    pub(crate) fn of(image: &Image, partition: &metadata::Partition) -> Self {
        Self {
            assignment: Assignment {
                replicas: partition.replicas.iter().copied().collect(),
                adding: partition.adding.len(),
                isr: partition.isr.iter().copied().collect(),
                elr: partition.elr.iter().copied().collect(),
                offline: image.offline_replicas(partition).collect(),
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
            },
            leader: partition.leader,
            last_in_sync: partition.last_in_sync().collect(),
        }
    }
}

impl Partition {
    /// Applies a newer registration. Registrations of one partition are applied one after another.
    pub(crate) async fn apply(self: &Arc<Self>, registration: Registration) {
        let _changing = self.changing.lock().await;
        let leads = registration.leader == Some(self.node.node);
        let in_isr = registration.assignment.isr.contains(&self.node.node);
        self.in_isr.store(in_isr, Ordering::Release);
        if leads && self.prepare_to_lead(&registration) {
            if let Err(error) = self.truncate_reversed().await {
                return self.fail(&format!("the reversed log cannot be truncated: {error}"));
            }
            match self.log().assign_epoch(registration.assignment.leader_epoch).await {
                Ok(()) => self.lead(&registration),
                Err(error) => {
                    ottla_types::reached!("replication: a new leader cannot store its epoch");
                    self.fail(&error.to_string())
                }
            }
        } else if !leads {
            self.follow(&registration);
        }
        self.waiters.wake_all();
    }

    /// Ends the replica's old role if a new leader epoch begins, and returns true if it does.
    /// Nothing is appended from here on until the leader epoch is durable, so that it begins at the
    /// present log end (rule `reigns`).
    fn prepare_to_lead(&self, registration: &Registration) -> bool {
        let assignment = &registration.assignment;
        let mut standing = self.role.write();
        if matches!(standing.role, Role::Offline | Role::Closed)
            || assignment.leader_epoch < standing.leader_epoch
            || assignment.partition_epoch < standing.partition_epoch
        {
            return false;
        }
        let same_epoch = assignment.leader_epoch == standing.leader_epoch;
        if let Role::Leader(state) = &standing.role
            && same_epoch
        {
            let ((), risen) = self.run_leader(state, |leader, around| {
                leader.update(assignment, around.now);
                leader.set_last_in_sync(&registration.last_in_sync);
                leader.advance(around);
            });
            tracing::debug!(partition = %self.topic_partition, ?risen, "took newer metadata in");
            standing.partition_epoch = assignment.partition_epoch;
            return false;
        }
        standing.partition_epoch = assignment.partition_epoch;
        standing.leader_epoch = assignment.leader_epoch;
        standing.leader = registration.leader;
        standing.role = Role::Elected;
        self.forget_remote();
        true
    }

    fn lead(&self, registration: &Registration) {
        let mut standing = self.role.write();
        if !matches!(standing.role, Role::Elected) {
            return;
        }
        let leader_epoch = registration.assignment.leader_epoch;
        if let Some(log_epoch) = self.log().latest_epoch().filter(|it| *it > leader_epoch) {
            tracing::warn!(
                partition = %self.topic_partition, %leader_epoch, %log_epoch,
                "the log has a later leader epoch than the metadata, which may have lost changes: writes are \
                 refused until the controller has compared the replicas' logs"
            );
        }
        let start = LeadershipStart {
            local: self.node.node,
            assignment: &registration.assignment,
            epoch_start: self.log().log_end_offset(),
            high_watermark: self.log().high_watermark(),
            min_isr: self.min_isr.load(Ordering::Acquire),
            lag_max: self.node.options.lag_max,
        };
        let state = Mutex::new(LeaderState::new(start, self.node.clock.monotonic()));
        self.run_leader(&state, |leader, around| {
            leader.set_last_in_sync(&registration.last_in_sync);
            leader.note_deleted_below(self.log().log_start_offset());
            leader.advance(around)
        });
        standing.role = Role::Leader(state);
        tracing::info!(
            partition = %self.topic_partition,
            %leader_epoch,
            epoch_start = %start.epoch_start,
            "this broker leads the partition"
        );
    }

    fn follow(&self, registration: &Registration) {
        let assignment = &registration.assignment;
        let mut standing = self.role.write();
        if assignment.leader_epoch < standing.leader_epoch
            || assignment.partition_epoch < standing.partition_epoch
        {
            ottla_types::reached!("replication: a follower ignores stale metadata");
            return;
        }
        match &standing.role {
            Role::Offline | Role::Closed => return,
            Role::Follower(state) => {
                state.lock().follow(registration.leader, assignment.leader_epoch);
            }
            Role::Waiting | Role::Elected | Role::Leader(_) => {
                let state = FollowerState::new(registration.leader, assignment.leader_epoch);
                standing.role = Role::Follower(Mutex::new(state));
                self.forget_remote();
            }
        }
        if let Role::Follower(state) = &standing.role {
            state.lock().is_eligible = registration.last_in_sync.contains(&self.node.node);
        }
        standing.partition_epoch = assignment.partition_epoch;
        standing.leader_epoch = assignment.leader_epoch;
        standing.leader = registration.leader;
    }

    /// Takes the replica offline, as its log has failed. It answers KAFKA_STORAGE_ERROR from now
    /// on.
    pub(crate) fn fail(&self, reason: &str) {
        tracing::error!(partition = %self.topic_partition, reason, "the replica is offline");
        self.leave(Role::Offline);
    }

    /// Takes back the segments that were set aside behind a loss, before this replica begins to lead.
    /// If that fails it goes offline, as it would give out their offsets again.
    pub(crate) async fn salvage(&self, is_tiered: bool) {
        let _changing = self.changing.lock().await;
        {
            let mut standing = self.role.write();
            if !matches!(standing.role, Role::Waiting | Role::Follower(_)) {
                return;
            }
            // Nothing is appended in this role.
            standing.role = Role::Elected;
        }
        if let Err(error) = self.log().salvage(is_tiered).await {
            self.fail(&format!("the segments behind a loss cannot be taken back: {error}. Restart the broker to try again"));
        }
    }

    /// Closes the replica, which is no longer on this node.
    pub(crate) fn close(&self) {
        self.leave(Role::Closed);
    }

    fn leave(&self, role: Role) {
        {
            let mut standing = self.role.write();
            if !matches!(standing.role, Role::Closed) {
                standing.role = role;
            }
        }
        self.waiters.wake_all();
    }

    /// Updates the watermarks after brokers have changed: an ineligible replica no longer holds
    /// them back.
    pub(crate) fn reconsider(&self) {
        self.advance_high_watermark();
        self.waiters.wake(Interest::LowWatermark);
    }

    /// Sets the replicas whose data directories are offline, after some have failed or come back.
    /// An offline replica no longer holds the high watermark back.
    pub(crate) fn set_offline_replicas(&self, offline: BTreeSet<NodeId>) {
        self.with_leader(|leader, around| {
            leader.set_offline(offline);
            leader.advance(around);
        })
        .ok();
    }

    /// Proposes to drop lagging members from the ISR.
    pub(crate) fn shrink_isr(self: &Arc<Self>) {
        let proposal = self.with_leader(|leader, around| {
            leader.set_frozen(!self.node.host.is_live());
            leader.shrink(around)
        });
        self.propose(proposal.ok().flatten());
    }

    /// Handles the controller's answer to a proposal. Returns true if it must be sent again.
    pub(crate) fn on_isr_response(
        self: &Arc<Self>,
        proposal: &IsrProposal,
        response: Result<IsrConfirmed, ErrorCode>,
    ) -> bool {
        let outcome = self.with_leader(|leader, around| {
            (leader.leader_epoch() == proposal.leader_epoch)
                .then(|| leader.on_response(proposal.id, response, around))
        });
        matches!(outcome, Ok(Some(ProposalOutcome::Retry)))
    }
}
