//! What a broker does after a heartbeat to the controller, as a pure function. `lifecycle` sends
//! the heartbeats and carries out the decisions.

use std::time::Duration;

use crate::peer::message::BrokerHeartbeatResponse;
use ottla_types::{BrokerEpoch, ErrorCode, Monotonic, Offset};

/// Pause between two heartbeats while a change is expected.
const IMPATIENT: Duration = Duration::from_millis(25);
/// Time for which a stopping broker that no other could replace waits for a controller to answer.
/// It is the last one of a cluster, whose quorum has gone before it.
const ALONE: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerState {
    /// The controller does not know this process yet, or no longer.
    Unregistered,
    /// Registered, but of no use to clients yet.
    Fenced(BrokerEpoch),
    /// In service.
    Running(BrokerEpoch),
    /// It has asked to stop, and its partitions are getting other leaders.
    Stopping(BrokerEpoch),
    /// It leads nothing any more and is fenced: the process may exit.
    Stopped,
}

/// The heartbeats of one registration: what is kept from one to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Heartbeats {
    pub broker_epoch: BrokerEpoch,
    /// `broker.heartbeat.interval.ms`
    pub interval: Duration,
    /// `broker.session.timeout.ms`
    pub session: Duration,
    /// Send time of the last heartbeat that got a response; before that, the time of registration.
    pub answered: Monotonic,
    /// After a lost session, the offset up to which the metadata must be applied here: others may
    /// lead by it.
    pub catch_up_to: Option<Offset>,
}

/// One heartbeat, its result, and the broker's situation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Round {
    pub sent: Monotonic,
    pub result: Result<BrokerHeartbeatResponse, ErrorCode>,
    pub logs_loaded: bool,
    pub wants_shutdown: bool,
    /// True if no other broker could take anything over.
    pub is_alone: bool,
    /// True if the broker's session still lasted when the result came.
    pub is_live: bool,
    /// The offset of the metadata that were applied here when the result came.
    pub applied: Offset,
}

/// What a response does to the broker's session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SessionChange {
    /// It counts from the time at which the heartbeat was sent.
    Renew,
    /// The broker is fenced.
    End,
    /// It stays lost until the broker knows who leads in its place.
    None,
}

/// The consequence of a heartbeat. `pause` is the time until the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Change the session, complete the controlled shutdown if that is due, and otherwise go on in
    /// `state`.
    Proceed {
        session: SessionChange,
        completes_shutdown: bool,
        state: BrokerState,
        pause: Duration,
    },
    /// No controller has answered.
    Retry { error: ErrorCode, pause: Duration },
    /// The broker is to stop, and no controller has answered for too long.
    StopWithoutController { error: ErrorCode },
    /// The controller does not know this registration.
    RegisterAgain,
}

/// Returns what to keep for the next heartbeat, and what to do now.
pub(super) fn decide(before: Heartbeats, round: &Round, now: Monotonic) -> (Heartbeats, Step) {
    match round.result {
        Ok(response) => after_response(before, round, response),
        Err(ErrorCode::StaleBrokerEpoch) => (before, Step::RegisterAgain),
        Err(error) => {
            // Without a controller nobody can take over, however long it stays.
            let patience = if round.is_alone { ALONE } else { before.session };
            let step = match round.wants_shutdown && now.since(before.answered) >= patience {
                true => Step::StopWithoutController { error },
                false => Step::Retry { error, pause: IMPATIENT.min(before.interval) },
            };
            (before, step)
        }
    }
}

fn after_response(
    before: Heartbeats,
    round: &Round,
    response: BrokerHeartbeatResponse,
) -> (Heartbeats, Step) {
    // Others may have taken over during each lost session, so each one sets the offset anew.
    let is_same_session = round.sent.since(before.answered) <= before.session;
    let needed = before.catch_up_to.filter(|_| is_same_session).unwrap_or(response.offset);
    let (session, catch_up_to) = if response.fenced {
        (SessionChange::End, None)
    } else if round.is_live || round.applied >= needed {
        (SessionChange::Renew, None)
    } else {
        (SessionChange::None, Some(needed))
    };
    let state = match (round.wants_shutdown, response.fenced) {
        (true, _) => BrokerState::Stopping(before.broker_epoch),
        (false, true) => BrokerState::Fenced(before.broker_epoch),
        (false, false) => BrokerState::Running(before.broker_epoch),
    };
    let expects_change =
        catch_up_to.is_some() || round.wants_shutdown || (round.logs_loaded && response.fenced);
    let pause = if expects_change { IMPATIENT.min(before.interval) } else { before.interval };
    let completes_shutdown = round.wants_shutdown && response.should_shut_down;
    let after = Heartbeats { answered: round.sent, catch_up_to, ..before };
    (after, Step::Proceed { session, completes_shutdown, state, pause })
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: BrokerEpoch = BrokerEpoch(7);
    const INTERVAL: Duration = Duration::from_millis(250);

    fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_millis(ms))
    }

    /// The last response was to a heartbeat of time 0, and a session lasts 2,000 ms.
    fn heartbeats(catch_up_to: Option<i64>) -> Heartbeats {
        Heartbeats {
            broker_epoch: EPOCH,
            interval: INTERVAL,
            session: Duration::from_secs(2),
            answered: at(0),
            catch_up_to: catch_up_to.map(Offset),
        }
    }

    /// A running broker that has applied offset 5 hears from a controller at offset 9.
    fn round(fenced: bool, should_shut_down: bool) -> Round {
        Round {
            sent: at(250),
            result: Ok(BrokerHeartbeatResponse { offset: Offset(9), fenced, should_shut_down }),
            logs_loaded: true,
            wants_shutdown: false,
            is_alone: false,
            is_live: true,
            applied: Offset(5),
        }
    }

    #[test]
    #[rustfmt::skip]
    fn heartbeat_response_decides_session_state_and_pause() {
        use SessionChange::{End, Renew};
        let (running, fenced) = (BrokerState::Running(EPOCH), BrokerState::Fenced(EPOCH));
        let stopping = BrokerState::Stopping(EPOCH);
        let go = |session, state, pause| Step::Proceed { session, completes_shutdown: false, state, pause };
        let complete = |session| Step::Proceed { session, completes_shutdown: true, state: stopping, pause: IMPATIENT };
        let (renewed, behind) = (go(Renew, running, INTERVAL), go(SessionChange::None, running, IMPATIENT));
        let lost = |sent_ms, applied| Round { sent: at(sent_ms), is_live: false, applied: Offset(applied), ..round(false, false) };
        let stop = |round| Round { wants_shutdown: true, ..round };
        // The case, the offset to catch up to before, the round, that offset afterwards, the step.
        for (case, before, round, after, step) in [
            ("live, and a little behind", None, round(false, false), None, renewed),
            ("fenced while it loads logs", None, Round { logs_loaded: false, ..round(true, false) }, None, go(End, fenced, INTERVAL)),
            ("fenced and ready", Some(3), round(true, false), None, go(End, fenced, IMPATIENT)),
            ("session lost, behind", None, lost(3_000, 5), Some(9), behind),
            ("session lost, not behind", None, lost(3_000, 9), None, renewed),
            ("still catching up", Some(6), lost(250, 5), Some(6), behind),
            ("caught up with the first offset", Some(5), lost(2_000, 5), None, renewed),
            ("a second session lost", Some(5), lost(2_001, 5), Some(9), behind),
            ("stopping, still a leader", None, stop(round(false, false)), None, go(Renew, stopping, IMPATIENT)),
            ("stopping, no leader any more", None, stop(round(false, true)), None, complete(Renew)),
            ("stopping and fenced", None, stop(round(true, true)), None, complete(End)),
            ("a shutdown that it did not request", None, round(false, true), None, renewed),
        ] {
            let after = Heartbeats { answered: round.sent, ..heartbeats(after) };
            assert_eq!(decide(heartbeats(before), &round, round.sent), (after, step), "{case}");
        }
    }

    #[test]
    fn failed_heartbeat_is_retried_until_a_stopping_broker_has_waited_enough() {
        let error = ErrorCode::NotController;
        let retry = Step::Retry { error, pause: IMPATIENT };
        let stop = Step::StopWithoutController { error };
        for (error, wants_shutdown, is_alone, now_ms, step) in [
            (error, false, false, 60_000, retry),
            (error, false, true, 60_000, retry),
            (error, true, false, 1_999, retry),
            (error, true, false, 2_000, stop),
            (error, true, true, 499, retry),
            (error, true, true, 500, stop),
            (ErrorCode::StaleBrokerEpoch, false, false, 250, Step::RegisterAgain),
            (ErrorCode::StaleBrokerEpoch, true, true, 60_000, Step::RegisterAgain),
        ] {
            let round =
                Round { result: Err(error), wants_shutdown, is_alone, ..round(false, false) };
            let before = heartbeats(Some(3));
            assert_eq!(decide(before, &round, at(now_ms)), (before, step), "{round:?} at {now_ms}");
        }
    }
}
