//! The sessions of this node. A user's first fetch for a group and a topic begins one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::queues::receipts::Receipt;
use crate::queues::session::{InUse, Session};
use crate::rest::error::RestError;
use ottla_client::Cluster;
use ottla_client::memory::Pool;
use ottla_client::options::ConsumerOptions;
use ottla_client::shares::consumer::{ShareConsumer, ShareOptions};
use ottla_types::random::SystemRandom;
use ottla_types::{NodeId, TopicName, watch};

const MAX_SESSIONS: usize = 100;
/// The most records that are out, in all sessions together.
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
    sessions: Vec<Member>,
    /// Also of the sessions that are still leaving their groups.
    tasks: JoinSet<()>,
}

#[derive(Debug)]
struct Member {
    group: String,
    topic: String,
    /// Its user's client.
    cluster: Arc<Cluster>,
    session: Arc<Session>,
}

impl Running {
    fn of<'a>(&'a self, (group, topic): (&'a str, &'a str)) -> impl Iterator<Item = &'a Member> {
        self.sessions.iter().filter(move |it| it.group == group && it.topic == topic)
    }
}

impl Sessions {
    /// Returns the sessions of a group and a topic that have handed out some of these receipts.
    pub(super) fn holding(&self, queue: (&str, &str), receipts: &[Receipt]) -> Vec<InUse> {
        let running = self.running.lock();
        let holders = running.of(queue).filter(|it| it.session.holds_any(receipts));
        holders.filter_map(|it| it.session.enter()).collect()
    }

    /// Finds or begins the session for a fetch.
    pub(super) fn open(
        &self,
        (group, topic): (&str, &str),
        (node, cluster, reading): (NodeId, Arc<Cluster>, &ConsumerOptions),
    ) -> Result<InUse, RestError> {
        let busy = |message: String| RestError::new(50_302, message);
        let mut running = self.running.lock();
        if *self.is_ending.borrow() {
            return Err(busy("this node stops; ask another one".to_owned()));
        }
        if self.receipts.is_full() {
            return Err(busy(format!(
                "this node's clients hold {MAX_RECEIPTS} records: settle some, or ask another node"
            )));
        }
        let own = running.of((group, topic)).find(|it| Arc::ptr_eq(&it.cluster, &cluster));
        if let Some(session) = own.and_then(|it| it.session.enter()) {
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
        let consumer = ShareConsumer::start(Arc::clone(&cluster), options, &SystemRandom);
        let session =
            Arc::new(Session::new((node, topic.clone()), consumer, clock, self.receipts.charge(0)));
        running.tasks.spawn(Arc::clone(&session).run(self.is_ending.subscribe()));
        let (group, topic) = (group.to_owned(), topic.to_string());
        running.sessions.push(Member { group, topic, cluster, session: Arc::clone(&session) });
        session.enter().ok_or_else(|| busy("this node stops; ask another one".to_owned()))
    }

    /// Ends all sessions. They release their records and leave their groups, so the brokers must still
    /// be there.
    pub(crate) async fn end_all(&self) {
        self.is_ending.send_replace(true);
        let mut tasks = std::mem::take(&mut self.running.lock().tasks);
        let ended = async { while tasks.join_next().await.is_some() {} };
        if tokio::time::timeout(ENDING, ended).await.is_err() {
            tracing::warn!("some queues over HTTP could not leave their share groups");
        }
    }
}
