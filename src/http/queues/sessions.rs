//! The sessions of this node. A user's first fetch for a group and a topic begins one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::queues::pinned::Pinned;
use crate::queues::pinned::receipts::{Receipt, stale};
use crate::queues::session::{InUse, Member, Session};
use crate::rest::error::RestError;
use ottla_client::Cluster;
use ottla_client::memory::Pool;
use ottla_client::options::ConsumerOptions;
use ottla_client::shares::consumer::gateway::ShareGateway;
use ottla_client::shares::consumer::{Acknowledgement, ShareConsumer, ShareOptions};
use ottla_types::random::SystemRandom;
use ottla_types::{NodeId, TopicName, watch};

const MAX_SESSIONS: usize = 100;
/// The most records that are out, in all pinned sessions together.
const MAX_RECEIPTS: usize = 100_000;
/// A response takes no further record once its keys, values and headers have this many bytes.
const MAX_RESPONSE_BYTES: usize = 4 << 20;
/// The longest time until all sessions have left their groups when the node stops.
const ENDING: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Sessions {
    running: Mutex<Running>,
    receipts: Arc<Pool>,
    is_ending: watch::Sender<bool>,
}

impl Default for Sessions {
    fn default() -> Self {
        Sessions {
            running: Mutex::default(),
            receipts: Pool::of_turns(MAX_RECEIPTS),
            is_ending: watch::Sender::new(false),
        }
    }
}

#[derive(Debug, Default)]
struct Running {
    sessions: Vec<Entry>,
    /// Also of the sessions that are still leaving their groups.
    tasks: JoinSet<()>,
}

#[derive(Debug)]
struct Entry {
    group: String,
    topic: String,
    /// Its user's client.
    cluster: Arc<Cluster>,
    session: Arc<Session>,
}

impl Running {
    fn of<'a>(&'a self, (group, topic): (&'a str, &'a str)) -> impl Iterator<Item = &'a Entry> {
        self.sessions.iter().filter(move |it| it.group == group && it.topic == topic)
    }
}

impl Sessions {
    /// Returns the outcome of each receipt of a pinned session.
    pub(super) async fn settle_pinned(
        &self,
        queue: (&str, &str),
        user: &str,
        receipts: &[Receipt],
        acknowledgement: Acknowledgement,
    ) -> Vec<Result<(), RestError>> {
        let holders: Vec<InUse> = {
            let running = self.running.lock();
            let holds = |it: &&Entry| it.session.pinned().is_some_and(|it| it.holds_any(receipts));
            running.of(queue).filter(holds).filter_map(|it| it.session.enter()).collect()
        };
        let mut outcomes = vec![Err(stale()); receipts.len()];
        for session in &holders {
            let Some(pinned) = session.pinned() else { continue };
            let settled = pinned.settle(user, receipts, acknowledgement).await;
            // To all sessions but its own a receipt is stale.
            for (outcome, settled) in outcomes.iter_mut().zip(settled) {
                if settled != Err(stale()) {
                    *outcome = settled;
                }
            }
        }
        outcomes
    }

    /// Finds or begins the session for a fetch.
    pub(super) fn open(
        &self,
        (group, topic): (&str, &str),
        (node, cluster, reading): (NodeId, Arc<Cluster>, &ConsumerOptions),
        is_pinned: bool,
    ) -> Result<InUse, RestError> {
        let busy = |message: String| RestError::new(50_302, message);
        let mut running = self.running.lock();
        if *self.is_ending.borrow() {
            return Err(busy("this node stops; ask another one".to_owned()));
        }
        if is_pinned && self.receipts.is_full() {
            return Err(busy(format!(
                "this node's clients hold {MAX_RECEIPTS} records: settle some, or ask another node"
            )));
        }
        let is_own = |it: &&Entry| {
            Arc::ptr_eq(&it.cluster, &cluster) && it.session.pinned().is_some() == is_pinned
        };
        let own = running.of((group, topic)).filter(is_own).find_map(|it| it.session.enter());
        if let Some(session) = own {
            return Ok(session);
        }
        running.sessions.retain(|it| !it.session.is_over());
        while running.tasks.try_join_next().is_some() {}
        if running.tasks.len() >= MAX_SESSIONS {
            return Err(busy(format!(
                "this node serves {MAX_SESSIONS} combinations of a user, a group and a topic: ask another \
                 node, or try again when one is no longer used"
            )));
        }
        let (topic, clock) = (TopicName::new(topic), Arc::clone(cluster.clock()));
        let options = ShareOptions {
            max_poll_bytes: MAX_RESPONSE_BYTES,
            ..ShareOptions::new(group, [topic.clone()], reading.clone())
        };
        let member = if is_pinned {
            let consumer = ShareConsumer::start(Arc::clone(&cluster), options, &SystemRandom);
            let counted = self.receipts.charge(0);
            Member::Pinned(Box::new(Pinned::new(
                (node, topic.clone()),
                consumer,
                Arc::clone(&clock),
                counted,
            )))
        } else {
            Member::Gateway(ShareGateway::start(
                Arc::clone(&cluster),
                options,
                Arc::new(SystemRandom),
            ))
        };
        let session = Arc::new(Session::new(member, clock));
        running.tasks.spawn(Arc::clone(&session).run(self.is_ending.subscribe()));
        let (group, topic) = (group.to_owned(), topic.to_string());
        running.sessions.push(Entry { group, topic, cluster, session: Arc::clone(&session) });
        session.enter().ok_or_else(|| busy("this node stops; ask another one".to_owned()))
    }

    /// Ends all sessions. They leave their groups, so the brokers must still be there.
    pub(crate) async fn end_all(&self) {
        self.is_ending.send_replace(true);
        let mut tasks = std::mem::take(&mut self.running.lock().tasks);
        let ended = async { while tasks.join_next().await.is_some() {} };
        if tokio::time::timeout(ENDING, ended).await.is_err() {
            tracing::warn!("some queues over HTTP could not leave their share groups");
        }
    }
}
