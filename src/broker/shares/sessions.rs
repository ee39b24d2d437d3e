//! Share sessions. A member has one with each leader: its partitions there, and an epoch that orders its
//! requests. A session ends with its connection, and the member's records are released then.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::partition::Attachment;
use super::partitions::SharePartitions;
use crate::metadata::Image;
use crate::net::server::RequestContext;
use crate::replication::share::ShareError;
use crate::types::{ErrorCode, TopicIdPartition};

/// The epoch of the request that opens a session.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub(crate) const FINAL_EPOCH: i32 = -1;
/// The most partitions of a session that do not exist. Some may: this broker's metadata can be behind.
const MAX_UNKNOWN_PARTITIONS: usize = 256;

/// One partition of a session.
#[derive(Debug, Default)]
pub(super) struct SessionPartition {
    /// None if the session has not fetched from it yet, or that has failed.
    pub attachment: Option<Arc<Attachment>>,
    /// The error in the last response that named it; none if no response has.
    pub reported: Option<ErrorCode>,
}

#[derive(Debug)]
pub(super) struct SessionState {
    next_epoch: i32,
    /// The number of requests so far. A fetch waits only as long as it is the last.
    pub requests: u64,
    /// Wakes the last fetch.
    pub wake: Option<Arc<Notify>>,
    pub partitions: BTreeMap<TopicIdPartition, SessionPartition>,
}

impl SessionState {
    /// Ends the wait of the fetch before this request. Responses leave in order, so an acknowledgement would
    /// otherwise be confirmed only after the long poll.
    fn begin_request(&mut self) {
        self.requests += 1;
        if let Some(wake) = self.wake.take() {
            wake.notify_one();
        }
    }
}

/// The session of one member.
#[derive(Debug)]
pub(crate) struct ShareSession {
    pub group: Arc<str>,
    pub member: Arc<str>,
    connection_id: u64,
    has_ended: AtomicBool,
    pub(super) state: Mutex<SessionState>,
}

impl ShareSession {
    pub(super) fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Acquire)
    }

    /// Adds and forgets partitions.
    ///
    /// # Errors
    /// Too many do not exist. Close the session then: its client opens another.
    pub fn update(
        &self,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: impl Iterator<Item = TopicIdPartition>,
        image: &Image,
    ) -> Result<(), ShareError> {
        let partitions = &mut self.state.lock().partitions;
        let before = partitions.len();
        added.for_each(|id| _ = partitions.entry(id).or_default());
        let has_grown = partitions.len() > before;
        forgotten.for_each(|id| _ = partitions.remove(&id));
        let is_unknown = |id: &&TopicIdPartition| {
            image.topic_by_id(id.topic_id).and_then(|it| it.partition(id.partition)).is_none()
        };
        if has_grown && partitions.keys().filter(is_unknown).count() > MAX_UNKNOWN_PARTITIONS {
            let message = format!(
                "The share session names more than {MAX_UNKNOWN_PARTITIONS} partitions that this broker \
                 does not know."
            );
            return Err(ShareError::new(ErrorCode::ShareSessionNotFound, message));
        }
        Ok(())
    }

    fn end(&self) {
        self.has_ended.store(true, Ordering::Release);
        let mut state = self.state.lock();
        state.begin_request();
        state.partitions.clear();
    }
}

/// By group and member.
type SessionKey = (Arc<str>, Arc<str>);

/// All sessions of this broker.
#[derive(Debug, Default)]
pub(super) struct ShareSessions(Mutex<BTreeMap<SessionKey, Arc<ShareSession>>>);

impl ShareSessions {
    pub fn count(&self) -> usize {
        self.0.lock().len()
    }
}

impl SharePartitions {
    /// Opens a session, in the place of the member's last one. As in Kafka, the member keeps its records.
    ///
    /// # Errors
    /// SHARE_SESSION_LIMIT_REACHED.
    pub fn open_session(
        self: &Arc<Self>,
        (group, member): (&str, &str),
        context: &RequestContext,
    ) -> Result<Arc<ShareSession>, ShareError> {
        let key: SessionKey = (group.into(), member.into());
        let state =
            SessionState { next_epoch: 1, requests: 0, wake: None, partitions: BTreeMap::new() };
        let session = Arc::new(ShareSession {
            group: Arc::clone(&key.0),
            member: Arc::clone(&key.1),
            connection_id: context.connection_id,
            has_ended: AtomicBool::new(false),
            state: Mutex::new(state),
        });
        let mut sessions = self.sessions.0.lock();
        let max_sessions = self.defaults.max_sessions;
        if sessions.len() >= max_sessions && !sessions.contains_key(&key) {
            let message = format!(
                "This broker has {max_sessions} share sessions. Close some consumers, or raise \
                 group.share.max.share.sessions."
            );
            return Err(ShareError::new(ErrorCode::ShareSessionLimitReached, message));
        }
        if let Some(replaced) = sessions.insert(key, Arc::clone(&session)) {
            replaced.end();
        }
        let (all, connection_id) = (Arc::downgrade(self), context.connection_id);
        context.on_close.set(move || {
            if let Some(all) = all.upgrade() {
                all.close_sessions_of(connection_id);
            }
        });
        Ok(session)
    }

    /// Takes the next request of a session, or its last.
    ///
    /// # Errors
    /// There is no such session, or it expects another epoch.
    pub fn continue_session(
        &self,
        (group, member): (&str, &str),
        epoch: i32,
    ) -> Result<Arc<ShareSession>, ShareError> {
        let key: SessionKey = (group.into(), member.into());
        let session = self.sessions.0.lock().get(&key).cloned();
        let session = session.ok_or(ErrorCode::ShareSessionNotFound)?;
        let mut state = session.state.lock();
        if epoch != FINAL_EPOCH {
            let expected = state.next_epoch;
            if epoch != expected {
                let message = format!("The share session expects epoch {expected}, not {epoch}.");
                return Err(ShareError::new(ErrorCode::InvalidShareSessionEpoch, message));
            }
            state.next_epoch = expected.checked_add(1).unwrap_or(1);
        }
        state.begin_request();
        drop(state);
        Ok(session)
    }

    /// Ends a session, and releases the records of its member, unless the member has another by now.
    pub fn close_session(&self, session: &Arc<ShareSession>) {
        let key = (Arc::clone(&session.group), Arc::clone(&session.member));
        let mut sessions = self.sessions.0.lock();
        if sessions.get(&key).is_some_and(|present| Arc::ptr_eq(present, session)) {
            sessions.remove(&key);
            session.end();
            // Under the lock, or this could release what the member's next session has acquired.
            self.release_member(&session.group, &session.member);
        }
    }

    fn close_sessions_of(&self, connection_id: u64) {
        let closed: Vec<Arc<ShareSession>> = {
            let sessions = self.sessions.0.lock();
            sessions.values().filter(|it| it.connection_id == connection_id).cloned().collect()
        };
        closed.iter().for_each(|session| self.close_session(session));
    }
}
