//! A member of a share group that fetches for many workers, and keeps nothing about their records. Each fetch locks
//! them under a lease of its own, and any client can acknowledge them by their [receipts](crate::shares::receipts).
//! It needs leaders that are newer than Ottla 0.3.0.
//!
//! A fetch never waits at a leader: it would acquire records from several at once, for a worker that wants one. So
//! the gateway waits there, without acquiring, and its fetches stand in a line until a leader has records.
//!
//! - `ShareGateway`: fetches
//! - `leaders`: which leaders there are, and which have records
//! - `grant`: the records that one leader has locked for one fetch

mod grant;
mod leaders;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Timeout, timeout};

use super::fetcher::{PATIENCE, by_leader};
use super::membership::Membership;
use super::{CLOSING, Delivery, ShareOptions};
use crate::cluster::Cluster;
use crate::consumer::fetcher::RESPONSE_BYTES;
use crate::error::ClientFailure;
use crate::shares::receipts::Receipt;
use grant::{Grant, Room};
use leaders::Leaders;
use ottla_protocol::ApiKey;
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, RequestedSharePartition,
};
use ottla_security::lease::Lease;
use ottla_types::{Monotonic, Random};

/// The fetch that was woken may have been dropped. So the others look for themselves after this time.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// A fetch that finds nothing else waits for so long for a leader that is late, whatever its own wait.
const LATE: Duration = Duration::from_secs(5);
/// The longest time that records on their way to workers hold up the gateway's end.
const HANDING_OVER: Duration = Duration::from_secs(1);

/// The acquisitions of one fetch that have taken too long.
type Late = FuturesUnordered<Timeout<oneshot::Receiver<Option<Grant>>>>;

/// The records of one fetch.
#[derive(Debug, Default)]
pub struct Leased {
    pub records: Vec<(Receipt, Delivery)>,
    pub lock_duration: Duration,
    pub handover: Handover,
    /// How long the fetch had waited when it asked a leader for them.
    pub waited: Duration,
}

/// Records on their way to a worker. If it is dropped, they are released, and no delivery is counted.
#[derive(Debug, Default)]
pub struct Handover(Vec<Grant>);

impl Handover {
    /// Releases all records but the first `count`.
    pub fn truncate(&mut self, mut count: usize) {
        for grant in &mut self.0 {
            count -= grant.truncate(count);
        }
    }
}

#[derive(Debug)]
pub struct ShareGateway {
    member: Arc<Membership>,
    leaders: Arc<Leaders>,
    random: Arc<dyn Random>,
    tasks: Mutex<JoinSet<()>>,
}

impl ShareGateway {
    /// Begins to join the group. The leases come from `random`, so nobody must be able to predict it.
    pub fn start(cluster: Arc<Cluster>, options: ShareOptions, random: Arc<dyn Random>) -> Self {
        let member = Arc::new(Membership::new(cluster, options, &*random, true));
        let leaders = Arc::new(Leaders::new(Arc::clone(&member), Lease(random.uuid())));
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&member).run());
        tasks.spawn(Arc::clone(&leaders).follow());
        Self { member, leaders, random, tasks: Mutex::new(tasks) }
    }

    /// Waits until the coordinator has taken it into the group.
    pub async fn joined(&self) -> Result<(), ClientFailure> {
        self.member.joined().await
    }

    pub fn has_partitions(&self) -> bool {
        self.member.has_partitions()
    }

    /// An error after which it goes on trying, and which may be why fetches return nothing.
    pub fn trouble(&self) -> Option<ClientFailure> {
        let of_heartbeats = self.member.standing.borrow().trouble.clone();
        of_heartbeats.or_else(|| self.leaders.trouble())
    }

    /// Returns up to `max_records` records as soon as there are any, or none after `wait`. Any number of fetches
    /// may be under way, and each may be dropped.
    pub async fn fetch(&self, max_records: usize, wait: Duration) -> Result<Leased, ClientFailure> {
        let (began, mut waited) = (self.now(), Duration::ZERO);
        let (deadline, mut late) = (began.plus(wait), Late::new());
        loop {
            self.member.check()?;
            if late.is_empty() {
                waited = self.now().since(began);
            }
            let mut grants = self.acquire(max_records, deadline, &mut late).await;
            if grants.is_empty() {
                self.leaders.refusal().map_or(Ok(()), Err)?;
                let left = if late.is_empty() { deadline.since(self.now()) } else { LATE };
                if left.is_zero() {
                    return Ok(Leased::default());
                }
                tokio::select! {
                    biased;
                    Some(arrived) = late.next() => grants.extend(arrived.ok().and_then(Result::ok).flatten()),
                    _ = timeout(left.min(LOOK_AGAIN), self.leaders.records_came.notified()) => {}
                }
            }
            let leased = self.decode(grants).await?;
            if !leased.records.is_empty() || (late.is_empty() && self.now() >= deadline) {
                return Ok(Leased { waited, ..leased });
            }
        }
    }

    /// Keeps the records locked if `written` gets a value, which says that the worker has their receipts.
    pub fn hand_over(&self, handover: Handover, written: oneshot::Receiver<()>) {
        if !handover.0.is_empty() {
            self.spawn(async move {
                if written.await.is_ok() {
                    handover.0.into_iter().for_each(Grant::confirm);
                }
            });
        }
    }

    /// True if a leader says that a worker still holds a record of this gateway.
    pub async fn has_records_out(&self) -> bool {
        let Membership { cluster, options, member_id, .. } = &*self.member;
        let calls = by_leader(&self.member).0.into_iter().map(|(leader, led)| {
            let partitions = led.into_values().map(|it| RequestedSharePartition {
                topic: it.topic.as_str().into(),
                partition: it.partition.0,
                ..Default::default()
            });
            let (group_id, partitions) = (options.group_id.as_str().into(), partitions.collect());
            cluster.describe_at(leader, DescribeSharePartitionsRequest { group_id, partitions })
        });
        let described = futures::future::join_all(calls).await.into_iter().flatten().flatten();
        described.flat_map(|it| it.holders).any(|holder| *holder.member_id == **member_id)
    }

    /// Leaves the group. The records that were handed over stay locked.
    pub async fn close(&self) {
        self.member.end(ClientFailure::Group("the gateway is closed".to_owned()));
        self.leaders.records_came.notify_waiters();
        // After the end of a session, the leader soon frees what was not reported as handed out.
        let _no_grants = timeout(HANDING_OVER, self.leaders.grants.write()).await;
        _ = timeout(CLOSING, self.leaders.finish_sessions()).await;
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        _ = timeout(CLOSING, self.member.leave()).await;
    }

    async fn decode(&self, grants: Vec<Grant>) -> Result<Leased, ClientFailure> {
        let memory = self.member.options.consumer.memory.as_deref();
        let Some(lock_duration) = grants.iter().map(|it| it.lock_duration).min() else {
            return Ok(Leased::default());
        };
        let reserving = async {
            let turn = memory?.pressure.during(memory?.unpacking.reserve(1)).await;
            Some((turn, memory?.unpacked.reserve(1).await))
        };
        // After that a worker would have too little of the lock's time.
        let Ok(_turn) = timeout(lock_duration / 4, reserving).await else {
            return Ok(Leased::default());
        };
        let mut leased = Leased { lock_duration, handover: Handover(grants), ..Leased::default() };
        let mut room = Room { bytes: self.member.options.max_poll_bytes.max(1), failure: None };
        for grant in &mut leased.handover.0 {
            leased.records.extend(grant.decode(&mut room));
        }
        room.failure.filter(|_| leased.records.is_empty()).map_or(Ok(leased), Err)
    }

    /// Acquires records from the leaders that have some, one after the other.
    async fn acquire(&self, mut wanted: usize, deadline: Monotonic, late: &mut Late) -> Vec<Grant> {
        let (mut grants, mut size_bytes) = (Vec::new(), 0);
        if self.is_throttled() || !self.leaders.have_records() {
            return grants;
        }
        let memory = self.member.options.consumer.memory.as_deref();
        let reserving = async { Some(memory?.fetched.reserve(RESPONSE_BYTES).await) };
        let Ok(_reservation) = timeout(deadline.since(self.now()).max(PATIENCE), reserving).await
        else {
            return grants;
        };
        for leader in self.leaders.with_records() {
            if wanted == 0 || size_bytes >= RESPONSE_BYTES || self.is_throttled() {
                break;
            }
            let (granted, mut grant) = oneshot::channel();
            let lease = Lease(self.random.uuid());
            let acquiring = Arc::clone(&self.leaders).acquire(Arc::clone(&leader), lease, wanted);
            // It goes on without this fetch. What nobody receives is dropped, and so released.
            self.spawn(async move { _ = granted.send(acquiring.await) });
            match timeout(PATIENCE, &mut grant).await {
                Ok(Ok(Some(grant))) => {
                    wanted = wanted.saturating_sub(grant.count());
                    size_bytes += grant.size_bytes();
                    grants.push(grant);
                }
                Ok(Ok(None) | Err(_)) => {}
                Err(_) => {
                    leader.note_late();
                    late.push(timeout(LATE, grant));
                }
            }
        }
        grants
    }

    fn is_throttled(&self) -> bool {
        !self.member.cluster.throttle_time(ApiKey::ShareFetch).is_zero()
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }

    fn now(&self) -> Monotonic {
        self.member.cluster.clock().monotonic()
    }
}
