//! The consumer that is a member of a group. It reads the partitions that the group assigns to it,
//! from the committed offsets on, and commits its progress.
//!
//! - [`GroupConsumer`]: joins, reads, commits, and joins again
//! - [`assigned`]: the consumer that reads chosen partitions without being a member
//! - [`joining`]: the task that joins, up to the first position in each partition
//! - [`member`]: the classic protocol: JoinGroup, SyncGroup, LeaveGroup
//! - [`reading`]: reads the assigned partitions, and tracks the offsets to commit
//! - [`heartbeat`]: the task that sends heartbeats
//! - [`range`]: the assignor that a leader uses
//! - [`settings`]: settings by Kafka's names

pub mod assigned;
mod heartbeat;
mod joining;
mod member;
mod range;
mod reading;
pub(crate) mod settings;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::consumed::ConsumedRecord;
use crate::error::ClientFailure;
use crate::groups::offsets;
use crate::options::ConsumerOptions;
use heartbeat::{BusySince, Ended};
use joining::{Joined, Joining};
use member::{Member, Reaction};
use ottla_types::TopicName;
use reading::{Event, Reading};
pub use settings::GroupOptions;

/// The longest time for leaving the group.
const CLOSING: Duration = Duration::from_secs(10);
/// The longest time for the last commit before partitions are given up.
const REVOKING: Duration = Duration::from_secs(5);

/// The topics that a consumer wants to read.
#[derive(Clone)]
pub enum Subscription {
    /// Exactly these topics.
    Topics(BTreeSet<TopicName>),
    /// All topics for which this function returns true, including later ones.
    Matching(Arc<dyn Fn(&TopicName) -> bool + Send + Sync>),
}

impl Subscription {
    /// The topics that it matches now.
    async fn topics(&self, cluster: &Cluster) -> Result<BTreeSet<TopicName>, ClientFailure> {
        match self {
            Subscription::Topics(topics) => Ok(topics.clone()),
            Subscription::Matching(is_wanted) => {
                let all = cluster.list_topics().await?.into_keys();
                Ok(all.filter(|topic| is_wanted(topic)).collect())
            }
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subscription::Topics(topics) => f.debug_tuple("Topics").field(topics).finish(),
            Subscription::Matching(_) => f.write_str("Matching"),
        }
    }
}

/// A consumer that is a member of a group.
#[derive(Debug)]
pub struct GroupConsumer {
    cluster: Arc<Cluster>,
    options: ConsumerOptions,
    group: GroupOptions,
    subscription: Subscription,
    topics: BTreeSet<TopicName>,
    member: Member,
    /// Holds one task while it joins. The task goes on when the caller stops waiting: a join that
    /// began anew would make all other members join again.
    joining: JoinSet<Result<Joined, ClientFailure>>,
    reading: Option<Reading>,
    busy: BusySince,
}

impl GroupConsumer {
    /// Makes a consumer that joins the group when records are first requested.
    pub fn new(
        cluster: Arc<Cluster>,
        options: ConsumerOptions,
        group: GroupOptions,
        subscription: Subscription,
    ) -> Self {
        let member = Member::new(cluster.clone(), group.clone());
        Self {
            cluster,
            options,
            group,
            subscription,
            topics: BTreeSet::new(),
            member,
            joining: JoinSet::new(),
            reading: None,
            busy: Arc::new(Mutex::new(None)),
        }
    }

    /// Waits until the group has given it an assignment, which may be empty.
    pub async fn joined(&mut self) -> Result<(), ClientFailure> {
        while self.reading.is_none() {
            self.join().await?;
        }
        Ok(())
    }

    /// Waits until there are records. May be dropped and called again.
    pub async fn fill(&mut self) -> Result<(), ClientFailure> {
        *self.busy.lock() = None;
        let outcome = self.fill_until_ready().await;
        *self.busy.lock() = Some(self.cluster.clock().monotonic());
        outcome
    }

    /// Takes a record if one is ready, without waiting.
    pub fn take_ready(&mut self) -> Option<ConsumedRecord> {
        self.reading.as_mut()?.hand_out()
    }

    /// The topics that its subscription matched when it joined.
    pub fn topics(&self) -> &BTreeSet<TopicName> {
        &self.topics
    }

    /// Drops the records that were not taken yet. They are fetched again when they are wanted.
    pub fn release_memory(&mut self) {
        if let Some(reading) = &mut self.reading {
            reading.release_memory();
        }
    }

    /// The next record, if one is ready.
    pub fn peek(&self) -> Option<&ConsumedRecord> {
        self.reading.as_ref()?.peek()
    }

    /// The next record to return from each assigned partition. Empty before the group has given it
    /// an assignment.
    pub fn positions(&self) -> offsets::Offsets {
        self.reading.as_ref().map(|reading| reading.positions().clone()).unwrap_or_default()
    }

    /// Goes on at other positions in the assigned partitions.
    pub async fn seek(&mut self, to: &offsets::Offsets) -> Result<(), ClientFailure> {
        match &mut self.reading {
            Some(reading) => reading.seek(to).await,
            None => Ok(()),
        }
    }

    /// Commits these offsets, and retries while the group's coordinator is not ready.
    pub async fn commit_offsets(
        &mut self,
        offsets: &offsets::Offsets,
    ) -> Result<(), ClientFailure> {
        loop {
            let Err(failure) = self.try_commit(offsets).await else { return Ok(()) };
            match Reaction::to(&failure) {
                Reaction::Wait | Reaction::FindCoordinator => self.member.react(failure).await?,
                _ => return Err(failure),
            }
        }
    }

    /// Marks the returned records as handled, so that they may be committed.
    pub fn settle(&mut self) {
        if let Some(reading) = &mut self.reading {
            reading.settle();
        }
    }

    /// Commits, leaves the group and ends.
    pub async fn close(mut self) {
        let closing = async {
            self.joining.shutdown().await;
            self.revoke().await;
            self.reading = None;
            // If this fails, the coordinator notices the silence by itself.
            let _ = self.member.leave().await;
        };
        if tokio::time::timeout(CLOSING, closing).await.is_err() {
            eprintln!("WARN the group could not be left within {} s", CLOSING.as_secs());
        }
    }

    async fn fill_until_ready(&mut self) -> Result<(), ClientFailure> {
        loop {
            let Some(reading) = &mut self.reading else {
                self.join().await?;
                continue;
            };
            if reading.has_ready() {
                return Ok(());
            }
            match reading.event().await {
                Event::Filled(outcome) => outcome?,
                Event::Ended(ended) => self.ended(ended).await?,
                Event::CommitDue => self.commit_some().await?,
                Event::CheckMetadata => self.check_metadata().await?,
            }
        }
    }

    async fn join(&mut self) -> Result<(), ClientFailure> {
        if self.joining.is_empty() {
            let joining = Joining {
                cluster: self.cluster.clone(),
                options: self.options.clone(),
                group: self.group.clone(),
                subscription: self.subscription.clone(),
                member: self.member.clone(),
                busy: self.busy.clone(),
            };
            self.joining.spawn(joining.run());
        }
        match self.joining.join_next().await {
            Some(Ok(outcome)) => {
                let Joined { topics, member, reading } = outcome?;
                self.topics = topics;
                self.member = member;
                self.reading = Some(reading);
                Ok(())
            }
            Some(Err(error)) => Err(ClientFailure::Group(format!("joining failed: {error}"))),
            None => Ok(()),
        }
    }

    /// Handles the end of this generation, after its heartbeats ended.
    async fn ended(&mut self, ended: Ended) -> Result<(), ClientFailure> {
        match ended {
            Ended::TooSlow => {
                eprintln!(
                    "WARN handling records took longer than max.poll.interval.ms ({} ms): this \
                     member has left the group and joins anew",
                    self.group.max_poll_interval.as_millis()
                );
                self.member.forget_membership();
            }
            Ended::Refused(failure) => {
                if Reaction::to(&failure) == Reaction::Rejoin {
                    self.revoke().await;
                }
                self.member.react(failure).await?;
            }
        }
        self.reading = None;
        Ok(())
    }

    /// Commits before the partitions go to other members, which would otherwise read the records
    /// again.
    async fn revoke(&mut self) {
        let committing = async {
            loop {
                let Err(failure) = self.commit().await else { return Ok(()) };
                match Reaction::to(&failure) {
                    Reaction::Wait | Reaction::FindCoordinator => {
                        self.member.react(failure).await?
                    }
                    _ => return Err(failure),
                }
            }
        };
        let reason = match tokio::time::timeout(REVOKING, committing).await {
            Ok(Ok(())) => return,
            Ok(Err(failure)) => failure.to_string(),
            Err(_) => "the coordinator does not answer".to_owned(),
        };
        eprintln!(
            "WARN the last offsets of group '{}' are not committed: {reason}",
            self.group.group_id
        );
    }

    /// Commits while reading goes on. Failed commits are repeated the next time. If this is no
    /// longer a member, the heartbeats find out.
    async fn commit_some(&mut self) -> Result<(), ClientFailure> {
        let outcome = self.commit().await;
        if let Some(reading) = &mut self.reading {
            reading.commit_later();
        }
        match outcome {
            Err(failure) => match Reaction::to(&failure) {
                Reaction::Wait | Reaction::FindCoordinator => self.member.react(failure).await,
                Reaction::Rejoin | Reaction::RejoinEmpty | Reaction::RejoinAnew => Ok(()),
                Reaction::GiveUp => Err(failure),
            },
            Ok(()) => Ok(()),
        }
    }

    /// Tries once to commit the handled records.
    async fn commit(&mut self) -> Result<(), ClientFailure> {
        let Some(reading) = &self.reading else { return Ok(()) };
        let offsets = reading.to_commit();
        if offsets.is_empty() {
            return Ok(());
        }
        self.try_commit(&offsets).await?;
        if let Some(reading) = &mut self.reading {
            reading.committed(&offsets);
        }
        Ok(())
    }

    async fn try_commit(&mut self, offsets: &offsets::Offsets) -> Result<(), ClientFailure> {
        let connection = self.member.connection().await?;
        let membership = self.member.membership();
        offsets::commit(&connection, &self.group.group_id, &membership, offsets).await
    }

    /// Joins again if there are new topics or partitions. Only the leader watches the partitions.
    async fn check_metadata(&mut self) -> Result<(), ClientFailure> {
        let seen = async {
            let has_new_topics = self.subscription.topics(&self.cluster).await? != self.topics;
            let has_new_partitions = match &self.member.led {
                None => false,
                Some(led) => {
                    let topics = led.keys().cloned().collect();
                    member::partition_counts(&self.cluster, &topics).await? != *led
                }
            };
            Ok(has_new_topics || has_new_partitions)
        };
        match seen.await {
            Ok(false) => {}
            Ok(true) => {
                self.revoke().await;
                self.reading = None;
            }
            Err(failure) if ClientFailure::is_retriable(&failure) => {}
            Err(failure) => return Err(failure),
        }
        Ok(())
    }
}
