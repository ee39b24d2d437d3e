//! The sessions of the brokers: a table beside the decision loop. Heartbeats update it, and so
//! never wait behind a commit. It is soft state of the active controller and starts afresh with
//! each term.
//!
//! A broker itself relies only on the configured session (see `lifecycle`), whatever this table
//! grants it beyond that. So it has stopped serving before the controller gives it up.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::machine::FenceCause;
use ottla_types::{BrokerEpoch, Monotonic, NodeId};

/// The controller's patience with brokers.
#[derive(Debug, Clone, Copy)]
pub struct LivenessOptions {
    /// Time for which a broker may be silent (`broker.session.timeout.ms`).
    pub session: Duration,
    /// Maximum length to which repeated false alarms extend a broker's session.
    pub longest_session: Duration,
    /// Interval at which [`BrokerSessions::tick`] is meant to be called.
    pub tick: Duration,
    /// After this time without a false alarm an extended session shrinks by half.
    pub decay: Duration,
}

impl Default for LivenessOptions {
    fn default() -> Self {
        Self {
            session: Duration::from_secs(2),
            longest_session: Duration::from_secs(9),
            tick: Duration::from_millis(100),
            decay: Duration::from_secs(60),
        }
    }
}

/// The content of a broker's last heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heard {
    /// The registration that sent it.
    pub broker_epoch: BrokerEpoch,
    /// True if the broker does not ask to be unfenced, for instance because its logs are not
    /// loaded.
    pub wants_fenced: bool,
    pub wants_shutdown: bool,
}

#[derive(Debug)]
struct Session {
    heard: Heard,
    heard_at: Option<Monotonic>,
    length: Duration,
    expires: Monotonic,
    /// The reason why the session has ended, if it has.
    ended: Option<FenceCause>,
    lengthened_at: Monotonic,
    /// True if a new process with all of this one's records waits to register.
    is_restarted: bool,
}

/// The sessions of all brokers, as the active controller sees them.
#[derive(Debug)]
pub struct BrokerSessions {
    options: LivenessOptions,
    sessions: BTreeMap<NodeId, Session>,
    last_tick: Monotonic,
}

impl BrokerSessions {
    /// Creates the table of a new active controller: each unfenced broker has a fresh session.
    pub fn for_new_controller(
        options: LivenessOptions,
        now: Monotonic,
        unfenced: impl IntoIterator<Item = (NodeId, BrokerEpoch)>,
    ) -> BrokerSessions {
        let mut table = BrokerSessions { options, sessions: BTreeMap::new(), last_tick: now };
        for (node_id, broker_epoch) in unfenced {
            let heard = Heard { broker_epoch, wants_fenced: false, wants_shutdown: false };
            table.sessions.insert(node_id, Session::begin(&options, now, heard, None));
        }
        table
    }

    /// Takes in a broker's heartbeat.
    pub fn heartbeat(&mut self, now: Monotonic, node_id: NodeId, heard: Heard) {
        let options = self.options;
        let session = self
            .sessions
            .entry(node_id)
            .or_insert_with(|| Session::begin(&options, now, heard, Some(now)));
        if session.heard.broker_epoch != heard.broker_epoch {
            // Another incarnation: an extension for its predecessor does not apply to it.
            *session = Session::begin(&options, now, heard, Some(now));
        } else if session.ended.take().is_some() {
            // The broker was alive all along: a false alarm.
            session.length = (session.length * 2).min(options.longest_session);
            session.lengthened_at = now;
        }
        session.heard = heard;
        session.heard_at = Some(now);
        session.expires = session.expires.max(now.plus(session.length));
    }

    /// Ends the sessions of the brokers that have been silent for too long.
    pub fn tick(&mut self, now: Monotonic) {
        let gap = now.since(self.last_tick).saturating_sub(self.options.tick);
        self.last_tick = now;
        // A pause of this process proves nobody's silence, so it extends every session. Small
        // jitter is ignored.
        let pause = if gap > self.options.tick / 2 { gap } else { Duration::ZERO };
        for session in self.sessions.values_mut().filter(|session| session.ended.is_none()) {
            session.expires = session.expires.plus(pause);
            if session.length > self.options.session
                && now.since(session.lengthened_at) >= self.options.decay
            {
                session.length = (session.length / 2).max(self.options.session);
                session.lengthened_at = now;
            }
            if now > session.expires {
                session.ended = Some(FenceCause::SessionExpired);
            }
        }
    }

    /// Ends the session of a broker that is dead, or answers nobody any more, at once. Returns true
    /// if it had not ended yet.
    pub fn end(&mut self, node_id: NodeId, broker_epoch: BrokerEpoch, cause: FenceCause) -> bool {
        let session = self.sessions.get_mut(&node_id);
        session.filter(|session| session.heard.broker_epoch == broker_epoch).is_some_and(
            |session| {
                let lasted = session.ended.is_none();
                session.ended = Some(cause);
                lasted
            },
        )
    }

    pub(crate) fn note_restart(&mut self, node_id: NodeId) {
        if let Some(session) = self.sessions.get_mut(&node_id) {
            session.is_restarted = true;
        }
    }

    /// Returns the brokers whose sessions have ended, and the causes. Each stays here until it is
    /// heard again, so that a fence that failed is asked for again.
    /// Restarted ones come last, because the last to leave an ISR stays eligible.
    pub fn ended(&self) -> impl Iterator<Item = (NodeId, BrokerEpoch, FenceCause)> + '_ {
        let such = |is_restarted| {
            self.sessions.iter().filter(move |(_, it)| it.is_restarted == is_restarted)
        };
        such(false).chain(such(true)).filter_map(|(node_id, session)| {
            session.ended.map(|cause| (*node_id, session.heard.broker_epoch, cause))
        })
    }

    /// Returns the broker's last heartbeat in this term, and its time.
    pub fn last_heard(&self, node_id: NodeId) -> Option<(Heard, Monotonic)> {
        let session = self.sessions.get(&node_id)?;
        session.heard_at.map(|at| (session.heard, at))
    }

    /// Returns the brokers that were not heard for a quarter of a session: twice the time from one
    /// heartbeat to the next.
    pub fn silent(&self, now: Monotonic) -> impl Iterator<Item = NodeId> + '_ {
        let patience = self.options.session / 4;
        let is_silent = move |session: &Session| {
            session.heard_at.is_none_or(|heard_at| now.since(heard_at) > patience)
        };
        self.sessions
            .iter()
            .filter(move |(_, session)| is_silent(session))
            .map(|(node_id, _)| *node_id)
    }

    /// Returns all brokers whose session has not ended.
    pub fn alive(&self) -> impl Iterator<Item = (NodeId, &Heard)> {
        self.sessions
            .iter()
            .filter(|(_, session)| session.ended.is_none())
            .map(|(node_id, session)| (*node_id, &session.heard))
    }
}

impl Session {
    fn begin(
        options: &LivenessOptions,
        now: Monotonic,
        heard: Heard,
        heard_at: Option<Monotonic>,
    ) -> Session {
        Session {
            heard,
            heard_at,
            length: options.session,
            expires: now.plus(options.session),
            ended: None,
            lengthened_at: now,
            is_restarted: false,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    const A: NodeId = NodeId(1);

    fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_millis(ms))
    }

    fn heard(epoch: i64) -> Heard {
        Heard { broker_epoch: BrokerEpoch(epoch), wants_fenced: false, wants_shutdown: false }
    }

    fn table() -> BrokerSessions {
        BrokerSessions::for_new_controller(LivenessOptions::default(), at(0), [(A, BrokerEpoch(7))])
    }

    /// Ticks every 100 ms up to `until`, and returns the time at which the session ended.
    fn ends_at(table: &mut BrokerSessions, from: u64, until: u64) -> Option<u64> {
        (from / 100..=until / 100).map(|step| step * 100).find(|ms| {
            table.tick(at(*ms));
            table.ended().next().is_some()
        })
    }

    #[test]
    fn a_new_controller_gives_a_fresh_session() {
        assert_eq!(ends_at(&mut table(), 100, 5000), Some(2100));
    }

    #[test]
    fn restarted_broker_is_fenced_after_those_that_stay_away() {
        let brokers = [1, 2, 3].map(|id| (NodeId(id), BrokerEpoch(7)));
        let mut table =
            BrokerSessions::for_new_controller(LivenessOptions::default(), at(0), brokers);
        table.note_restart(A);
        ends_at(&mut table, 100, 5000);
        assert_eq!(Vec::from_iter(table.ended().map(|(node, ..)| node.0)), [2, 3, 1]);
    }

    #[test]
    fn a_heartbeat_renews_and_a_death_ends_a_session_at_once() {
        let mut table = table();
        assert_eq!(ends_at(&mut table, 100, 1900), None);
        table.heartbeat(at(1900), A, heard(7));
        assert_eq!(ends_at(&mut table, 2000, 9000), Some(4000));
        table.heartbeat(at(4100), A, heard(7));
        let died = FenceCause::ProcessDied;
        assert!(!table.end(A, BrokerEpoch(6), died));
        assert_eq!(table.ended().next(), None, "an earlier incarnation's death is old news");
        assert!(table.end(A, BrokerEpoch(7), died));
        assert!(!table.end(A, BrokerEpoch(7), died), "it is known");
        assert_eq!(table.ended().next(), Some((A, BrokerEpoch(7), FenceCause::ProcessDied)));
        assert_eq!(table.alive().next(), None);
    }

    #[test]
    fn broker_that_misses_heartbeats_is_silent_before_its_session_ends() {
        let mut table = table();
        assert!(table.silent(at(1)).eq([A]), "nothing was heard in this term");
        table.heartbeat(at(100), A, heard(7));
        assert_eq!(table.silent(at(600)).next(), None);
        assert!(table.silent(at(601)).eq([A]));
        table.tick(at(601));
        assert_eq!(table.ended().next(), None);
    }

    #[test]
    fn the_controllers_own_pause_extends_every_session() {
        let mut table = table();
        table.tick(at(100));
        table.tick(at(10_000));
        assert_eq!(table.ended().next(), None);
        assert_eq!(ends_at(&mut table, 10_100, 20_000), Some(11_900));
    }

    #[test]
    fn a_false_alarm_doubles_the_session_up_to_nine_seconds_and_decays() {
        let mut table = table();
        let mut now = ends_at(&mut table, 100, 5000).unwrap();
        for length in [4000, 8000, 9000, 9000] {
            table.heartbeat(at(now), A, heard(7));
            let ended = ends_at(&mut table, now + 100, now + 20_000).unwrap();
            assert_eq!(ended - now, length + 100);
            now = ended;
        }
        table.heartbeat(at(now), A, heard(7));
        for _ in 0..1300 {
            now += 100;
            table.heartbeat(at(now), A, heard(7));
            table.tick(at(now));
            assert_eq!(table.ended().next(), None);
        }
        let ended = ends_at(&mut table, now + 100, now + 20_000).unwrap();
        assert!(ended - now < 5000, "two decays left {}", ended - now);
    }

    #[test]
    fn another_incarnation_starts_with_an_ordinary_session() {
        let mut table = table();
        let now = ends_at(&mut table, 100, 5000).unwrap();
        table.heartbeat(at(now), A, heard(8));
        assert_eq!(ends_at(&mut table, now + 100, now + 5000), Some(now + 2100));
    }
}
