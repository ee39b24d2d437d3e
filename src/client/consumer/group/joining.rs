//! The task that joins a group. It ends when the member can read its partitions.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::consumer::group::Subscription;
use crate::consumer::group::heartbeat::{self, BusySince};
use crate::consumer::group::member::Member;
use crate::consumer::group::reading::Reading;
use crate::consumer::group::settings::GroupOptions;
use crate::error::ClientFailure;
use crate::groups::offsets::{Offsets, fetch_committed};
use crate::options::ConsumerOptions;
use ottla_types::{TopicName, TopicPartition};

/// What the task needs.
pub(super) struct Joining {
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: ConsumerOptions,
    pub(super) group: GroupOptions,
    pub(super) subscription: Subscription,
    pub(super) member: Member,
    pub(super) busy: BusySince,
}

/// A member with its partitions.
#[derive(Debug)]
pub(super) struct Joined {
    /// The topics that the subscription matched.
    pub(super) topics: BTreeSet<TopicName>,
    pub(super) member: Member,
    pub(super) reading: Reading,
}

impl Joining {
    pub(super) async fn run(mut self) -> Result<Joined, ClientFailure> {
        let topics = self.subscription.topics(&self.cluster).await?;
        let assignment = self.member.join(&topics).await?;
        let mut beating = JoinSet::new();
        beating.spawn(heartbeat::run(
            self.cluster.clone(),
            self.group.clone(),
            self.member.membership(),
            self.member.coordinator().await?,
            self.busy.clone(),
        ));
        let committed = self.committed(&assignment).await?;
        let interval = self.group.auto_commit_interval;
        let reading =
            Reading::start(self.cluster, self.options, interval, assignment, committed, beating);
        Ok(Joined { topics, member: self.member, reading: reading.await? })
    }

    async fn committed(
        &mut self,
        assignment: &BTreeSet<TopicPartition>,
    ) -> Result<Offsets, ClientFailure> {
        let partitions: Vec<TopicPartition> = assignment.iter().cloned().collect();
        if partitions.is_empty() {
            return Ok(Offsets::new());
        }
        let group = self.group.group_id.clone();
        loop {
            let fetched = async {
                let connection = self.member.connection().await?;
                fetch_committed(&connection, &group, Some(&partitions), true).await
            };
            match fetched.await {
                Err(failure) => self.member.react(failure).await?,
                outcome => return outcome,
            }
        }
    }
}
