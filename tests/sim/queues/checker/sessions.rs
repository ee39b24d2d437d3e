//! Finds requests that get the wrong error, too many records, or their response too late.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_types::ErrorCode;

use super::{Anomaly, Findings};
use crate::queues::history::{Exchange, History, NO_SESSION, NOT_HELD, Reply, Response};

/// The longest time that a fetch may go on waiting after the next request of its session was sent, in a calm
/// cluster.
const PROMPT: Duration = Duration::from_millis(400);

/// The errors after which clients look for the partition's leader.
const NOT_LEADER: [ErrorCode; 5] = [
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::UnknownTopicId,
    ErrorCode::KafkaStorageError,
];

/// The errors with which Kafka's client gives up. No worker deserves them.
const FATAL: [ErrorCode; 2] = [ErrorCode::UnknownServerError, ErrorCode::InvalidRequest];

pub fn check(history: &History, findings: &mut Findings) {
    let doubtful = doubtful(history);
    let mut latest: BTreeMap<u32, &Exchange> = BTreeMap::new();
    for exchange in &history.exchanges {
        let before = latest.insert(exchange.session, exchange);
        if let Some(fetch) = before.filter(|before| is_blocking(history, before, exchange)) {
            findings.add(Anomaly::Blocked, format!("{exchange} waits behind the fetch of {fetch}"));
        }
        let is_owed = history.has_only_short_faults || exchange.invoked >= history.calm_since;
        if exchange.reply == Reply::TimedOut && is_owed {
            findings.add(Anomaly::Hung, format!("{exchange} gets no response"));
        }
        let Some(response) = exchange.response() else { continue };
        let is_sound =
            !doubtful.contains(&exchange.session) && before.is_none_or(Exchange::is_in_session);
        if let Some(wrong) = wrong_error(history, exchange, response, is_sound) {
            findings.add(Anomaly::WrongError, format!("{exchange} gets {wrong}"));
        }
        let records = response.deliveries.iter().filter(|it| it.value.is_some()).count();
        let strict = exchange.request.fetch.as_ref().filter(|fetch| fetch.is_strict);
        if let Some(most) = strict.map(|fetch| fetch.max_records).filter(|most| records > *most) {
            findings
                .add(Anomaly::TooMany, format!("{exchange} gets {records} records, not {most}"));
        }
    }
}

/// Returns the sessions into which a late request of an earlier connection may have fallen: a broker knows a
/// session by its member alone.
pub fn doubtful(history: &History) -> BTreeSet<u32> {
    let (mut unanswered, mut doubtful) = (BTreeMap::new(), BTreeSet::new());
    for exchange in &history.exchanges {
        let key = (exchange.member, exchange.node);
        if unanswered.get(&key).is_some_and(|session| *session != exchange.session) {
            doubtful.insert(exchange.session);
        }
        if exchange.response().is_none() {
            unanswered.entry(key).or_insert(exchange.session);
        }
    }
    doubtful
}

fn is_blocking(history: &History, fetch: &Exchange, next: &Exchange) -> bool {
    fetch.request.fetch.is_some()
        && fetch.invoked >= history.calm_since
        && fetch.response().is_some()
        && fetch.completed > next.invoked + PROMPT
}

/// A change of leader concerns one partition: the session goes on, and that partition says what has happened.
fn wrong_error(
    history: &History,
    exchange: &Exchange,
    response: &Response,
    is_sound: bool,
) -> Option<String> {
    let of_acknowledgements = response.acknowledged.values().filter(|it| !NOT_HELD.contains(it));
    let of_partitions = response.fetch_errors.values().chain(of_acknowledgements);
    if let Some(fatal) = response.error.iter().chain(of_partitions).find(|it| FATAL.contains(it)) {
        return Some(format!("{fatal:?}"));
    }
    match response.error {
        Some(error) if NO_SESSION.contains(&error) => {
            return is_sound.then(|| format!("{error:?} in a sound session"));
        }
        Some(_) => return None,
        None => {}
    }
    let fetched = exchange.request.fetch.iter().flat_map(|fetch| &fetch.partitions);
    let fetched = fetched.map(|partition| (*partition, response.fetch_errors.get(partition)));
    let acknowledged = exchange.request.acknowledgements.keys().map(|record| record.partition);
    let acknowledged =
        acknowledged.map(|partition| (partition, response.acknowledged.get(&partition)));
    let (partition, code) = fetched.chain(acknowledged).find(|(partition, code)| {
        code.is_none_or(|code| !NOT_LEADER.contains(code))
            && history.reigns_of(exchange, *partition).is_empty()
            && !(code.is_none() && history.was_elected(exchange, *partition))
    })?;
    Some(format!("{code:?} for partition {partition}, which that broker does not lead"))
}
