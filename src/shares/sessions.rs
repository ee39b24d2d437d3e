//! Opens and closes share sessions. A session ends with its connection, and the member's records are
//! released then, but for those under [leases](super::leases).

use std::sync::Arc;

use super::partitions::{SessionKey, SharePartitions};
use super::session::ShareSession;
use crate::in_flight::ShareError;
use ottla_net::server::RequestContext;
use ottla_types::{ErrorCode, watch};

/// A client has one on each connection. No connection may use up those of the whole broker.
const MAX_SESSIONS_OF_A_CONNECTION: usize = 64;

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
        let session =
            ShareSession::new(Arc::clone(&key.0), Arc::clone(&key.1), context.connection_id);
        let session = Arc::new(session);
        let mut sessions = self.sessions.lock();
        let max_sessions = self.context.defaults.max_sessions;
        if sessions.len() >= max_sessions && !sessions.contains_key(&key) {
            let message = format!(
                "This broker has {max_sessions} share sessions. Close some consumers, or raise \
                 group.share.max.share.sessions."
            );
            return Err(ShareError::new(ErrorCode::ShareSessionLimitReached, message));
        }
        let others = sessions.iter().filter(|(other, _)| **other != key);
        let beside = others.filter(|(_, it)| it.connection_id == context.connection_id);
        if beside.count() >= MAX_SESSIONS_OF_A_CONNECTION {
            let message =
                format!("A connection has at most {MAX_SESSIONS_OF_A_CONNECTION} share sessions.");
            return Err(ShareError::new(ErrorCode::ShareSessionLimitReached, message));
        }
        if let Some(replaced) = sessions.insert(key, Arc::clone(&session)) {
            self.end_session(&replaced);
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
        let session = self.sessions.lock().get(&key).cloned();
        let session = session.ok_or(ErrorCode::ShareSessionNotFound)?;
        session.take_request(epoch)?;
        Ok(session)
    }

    /// Ends a session, and releases the records of its member, unless the member has another by now.
    pub fn close_session(&self, session: &Arc<ShareSession>) {
        let key = (Arc::clone(&session.group), Arc::clone(&session.member));
        let mut sessions = self.sessions.lock();
        if sessions.get(&key).is_some_and(|present| Arc::ptr_eq(present, session)) {
            sessions.remove(&key);
            self.end_session(session);
            // Under the lock, or this could release what the member's next session has acquired.
            self.release_member(&session.group, &session.member);
            self.session_closed.send_replace(());
        }
    }

    /// Returns a receiver that changes whenever a session is closed.
    pub fn watch_closings(&self) -> watch::Receiver<()> {
        self.session_closed.subscribe()
    }

    fn close_sessions_of(&self, connection_id: u64) {
        let closed: Vec<Arc<ShareSession>> = {
            let sessions = self.sessions.lock();
            sessions.values().filter(|it| it.connection_id == connection_id).cloned().collect()
        };
        closed.iter().for_each(|session| self.close_session(session));
    }
}
