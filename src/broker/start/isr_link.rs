//! Takes the replicas' ISR changes and directories to the active controller. One AlterPartition is under way at a
//! time, and the next has all changes that have waited for it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use ottla_controller::lifecycle::BrokerLifecycle;
use ottla_controller::machine::{
    AlterPartition, AlterPartitionItem, AlteredPartition, AssignedDirectory, Command, IsrMember,
    MAX_PARTITION_CHANGES, Reply,
};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::LeaderRecoveryState;
use ottla_replication::leader::IsrConfirmed;
use ottla_replication::{AlterIsr, IsrChange, PlacedReplica};
use ottla_types::{Clock, ErrorCode, NodeId};

/// The time limit of one request, before it is repeated.
const ALTER_ISR_PATIENCE: Duration = Duration::from_secs(5);

type Proposal = (AlterPartitionItem, oneshot::Sender<Result<IsrConfirmed, ErrorCode>>);

pub(crate) struct IsrLink {
    pub node_id: NodeId,
    pub controller: Arc<Controller>,
    /// Has the broker epoch that proposals carry.
    pub lifecycle: Arc<BrokerLifecycle>,
    pub clock: Arc<dyn Clock>,
    pub waiting: Waiting,
}

/// The changes that are not sent yet, the oldest first.
#[derive(Default)]
pub(crate) struct Waiting {
    proposals: Mutex<VecDeque<Proposal>>,
    added: Notify,
}

impl Waiting {
    /// Takes the changes of the next request. They fit into one entry of the metadata log. The controller judges them
    /// by the same metadata, so each is of another partition.
    fn next(&self) -> Vec<Proposal> {
        let (mut waiting, mut partitions) = (self.proposals.lock(), BTreeSet::new());
        waiting.retain(|(_, answer)| !answer.is_closed());
        let next = waiting.iter().take(MAX_PARTITION_CHANGES);
        let count =
            next.take_while(|(it, _)| partitions.insert((it.topic_id, it.partition))).count();
        waiting.drain(..count).collect()
    }
}

impl IsrLink {
    /// Runs until the node stops.
    pub async fn send(self: Arc<Self>) {
        loop {
            let (items, answers): (Vec<_>, Vec<_>) = self.waiting.next().into_iter().unzip();
            if items.is_empty() {
                self.waiting.added.notified().await;
                continue;
            }
            let mut altered = self.alter(items).await.map(Vec::into_iter);
            for answer in answers {
                let one = altered.as_mut().map(Iterator::next).map_err(|code| *code);
                let _ = answer.send(one.and_then(confirmed));
            }
        }
    }

    async fn alter(
        &self,
        partitions: Vec<AlterPartitionItem>,
    ) -> Result<Vec<AlteredPartition>, ErrorCode> {
        let broker_epoch = self.lifecycle.broker_epoch().ok_or(ErrorCode::StaleBrokerEpoch)?;
        let request = AlterPartition { node_id: self.node_id, broker_epoch, partitions };
        let submitter = Submitter::internal(self.clock.monotonic().plus(ALTER_ISR_PATIENCE));
        match self.controller.submit(Command::AlterPartition(request), submitter).await? {
            Reply::AlteredPartitions(altered) => Ok(altered),
            Reply::Refused(refusal) => Err(refusal.code),
            other => {
                tracing::error!(?other, "not an answer to a change of the ISR");
                Err(ErrorCode::UnknownServerError)
            }
        }
    }
}

fn confirmed(answer: Option<AlteredPartition>) -> Result<IsrConfirmed, ErrorCode> {
    let AlteredPartition { error, leader_epoch, partition_epoch, isr, elr, .. } =
        answer.ok_or(ErrorCode::UnknownServerError)?;
    error.is_none().then_some(IsrConfirmed { leader_epoch, partition_epoch, isr, elr }).ok_or(error)
}

impl AlterIsr for IsrLink {
    fn alter_partition(
        &self,
        change: IsrChange,
    ) -> BoxFuture<'static, Result<IsrConfirmed, ErrorCode>> {
        let members = change.isr.iter();
        let members =
            members.map(|it| IsrMember { node_id: it.node, broker_epoch: it.broker_epoch });
        let item = AlterPartitionItem {
            topic_id: change.topic_id,
            partition: change.partition,
            leader_epoch: change.leader_epoch,
            partition_epoch: change.partition_epoch,
            new_isr: members.collect(),
            recovery: LeaderRecoveryState::Recovered,
        };
        let (answer, answered) = oneshot::channel();
        self.waiting.proposals.lock().push_back((item, answer));
        self.waiting.added.notify_one();
        answered.map(|answer| answer.unwrap_or(Err(ErrorCode::RequestTimedOut))).boxed()
    }

    fn assign_directories(
        &self,
        replicas: Vec<PlacedReplica>,
    ) -> BoxFuture<'static, Result<(), ErrorCode>> {
        let Some(broker_epoch) = self.lifecycle.broker_epoch() else {
            return std::future::ready(Err(ErrorCode::StaleBrokerEpoch)).boxed();
        };
        let assigned = |it: PlacedReplica| AssignedDirectory {
            topic_id: it.topic_id,
            partition: it.partition,
            directory: it.directory,
        };
        let command = Command::AssignDirectories {
            node_id: self.node_id,
            broker_epoch,
            replicas: replicas.into_iter().map(assigned).collect(),
        };
        let deadline = self.clock.monotonic().plus(ALTER_ISR_PATIENCE);
        let controller = Arc::clone(&self.controller);
        async move {
            match controller.submit(command, Submitter::internal(deadline)).await? {
                Reply::Refused(refusal) => Err(refusal.code),
                _ => Ok(()),
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{LeaderEpoch, PartitionEpoch, PartitionId, TopicId};

    #[test]
    fn request_has_many_changes_and_none_twice_or_given_up() {
        let (waiting, mut awaited) = (Waiting::default(), Vec::new());
        for partition in (0..1_500).chain([1_200, 7]) {
            let item = AlterPartitionItem {
                topic_id: TopicId::ZERO,
                partition: PartitionId(partition),
                leader_epoch: LeaderEpoch(0),
                partition_epoch: PartitionEpoch(0),
                new_isr: Vec::new(),
                recovery: LeaderRecoveryState::Recovered,
            };
            let (answer, answered) = oneshot::channel();
            waiting.proposals.lock().push_back((item, answer));
            awaited.extend((partition != 3).then_some(answered));
        }
        assert_eq!([(); 4].map(|()| waiting.next().len()), [1_000, 499, 2, 0]);
    }
}
