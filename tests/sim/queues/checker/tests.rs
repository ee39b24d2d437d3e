//! Each anomaly, and a near miss.
//!
//! A story has one partition, with records at the offsets 0 and 1. n1 leads it until 50 s, n2 from 49 s on.
//! Locks last 1 s, and a record is delivered twice at most. Its sentences are:
//!
//! - `a1 100 gets 0`: member a sends a fetch in session 1 at 100 ms, and acquires offset 0 within 10 ms.
//!   Sessions from 5 on are on n2. `100-700` names the time of the response, too; `gets -` gets nothing
//! - `a1 200 accepts 0`, and likewise `releases`, `rejects`, `renews`
//! - `a1 200 retries 0`: one request releases offset 0 and acquires it again
//! - a last word: `lost`, `hangs`, an error, or `x2` for a delivery count
//! - `reset 300 1`, `letter 0 2` with its delivery count, `calm 300`, `short` faults, `committed`, `deleted 1`
//! - `due 0 500`: the record has a delay until 500 ms; `backoff`: of 300 ms; `later`: none the first time
//! - `overdue 1`: the record's delay was over when it was written
//! - `clock 1 -50 200`: the least and the most by which the clock of n1 was ahead
//! - `wake 300 0`, `cancel 300 all`, on n1, with a last word: `lost`, or `nothing` if no sleeper was changed

use std::time::Duration;

use bytes::Bytes;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::Anomaly::{self, *};
use crate::checker::history::Value;
use crate::queues::history::{
    Ahead, Alteration, Change, Chosen, Contents, DeadLetter, Delivery, Exchange, Fetch, History,
    RecordId, Reign, Reply, Request, Reset, Response, Settings, Verdict, wall_ms,
};

/// Each story ends with this, so that offset 1 is not lost.
const ENDING: &str = "z9 90000 gets 1; z9 90100 accepts 1";

const STORIES: &[(&str, &[Anomaly])] = &[
    ("a1 100 gets 0; a1 200 accepts 0", &[]),
    // Settled records.
    ("a1 100 gets 0; a1 200 accepts 0; b2 300 gets 0", &[Redelivered]),
    ("a1 100 gets 0; a1 200 rejects 0; b5 60000 gets 0; letter 0 1", &[Redelivered]),
    ("a1 100 gets 0; a1 200 accepts 0 lost; b2 300 gets 0", &[]),
    ("a5 49100 gets 0; a5 49200 accepts 0; b1 49300 gets 0; b1 49400 accepts 0 moved", &[]),
    ("a5 49100 gets 0; a5 49200 accepts 0; b1 49300 gets 0; b1 49400 accepts 0", &[SettledTwice]),
    ("a1 100 gets 0; b2 1200 gets 0; b2 1300 accepts 0; a1 1400 rejects 0", &[]),
    // Losses.
    ("a1 100 gets 0", &[Lost]),
    ("a1 100 gets 0; a1 2000 accepts 0 refused", &[Lost]),
    ("a1 100 gets 0; a1 200 rejects 0", &[Lost]),
    ("a1 100 gets 0; a1 200 accepts 0 lost; b2 300 gets 0; b2 400 rejects 0", &[Lost]),
    ("deleted 1", &[]),
    // Dead letters.
    ("a1 100 gets 0; a1 200 rejects 0 lost; letter 0 1; letter 0 1", &[]),
    ("a1 100 gets 0 x2; letter 0 2", &[]),
    ("a1 100 gets 0; a1 200 releases 0; letter 0 1", &[WrongDeadLetter]),
    ("a1 100 gets 0 x2; a1 200 accepts 0; letter 0 2", &[WrongDeadLetter]),
    ("letter 0 2; letter 7 2", &[WrongDeadLetter]),
    // Records that the group is not to get.
    ("letter 0 2; a1 100 gets 7", &[Phantom]),
    ("letter 0 2; a1 100 gets 7; committed", &[Uncommitted]),
    // Resets.
    ("a1 100 gets 0; a1 200 accepts 0; reset 300 0; b2 400 gets 0; b2 500 accepts 0", &[]),
    ("a1 100 gets 0; a1 200 accepts 0; reset 300 0", &[Lost]),
    ("reset 300 1", &[]),
    ("reset 300 1; a1 400 gets 0", &[WrongStart]),
    ("reset 300 0; a1 400 gets 1; b2 500 gets 0; letter 0 2; calm 99000", &[WrongStart]),
    ("reset 300 0; a1 400 gets 1; b2 500 gets 0 x2; letter 0 2; calm 99000", &[]),
    // Locks.
    ("a1 100 gets 0; b2 200 gets 0; a1 300 accepts 0", &[HeldTwice]),
    ("a1 100 gets 0; b2 200 gets 0; b2 300 accepts 0", &[]),
    ("a1 100 gets 0; b2 150-250 gets 0; a1 200 releases 0; b2 300 accepts 0", &[]),
    ("a1 100 gets 0; b2 1100 gets 0; a1 1200 accepts 0 refused; b2 1300 accepts 0", &[]),
    ("a1 100 gets 0; a1 900 renews 0; b2 1500 gets 0; a1 1600 accepts 0", &[HeldTwice]),
    ("a1 100 gets 0; a1 900 renews 0 moved; b2 1500 gets 0; a1 1600 accepts 0 lost", &[]),
    ("a1 49100 gets 0; b5 49200 gets 0; a1 49300 accepts 0 moved", &[]),
    ("letter 0 2; a1 100 gets 0; a1 200 accepts 0 refused", &[LockLost]),
    ("letter 0 2; a1 100 gets 0; a1 1100 accepts 0 refused", &[]),
    ("letter 0 2; a1 49100 gets 0; a1 49200 accepts 0 refused", &[]),
    // The delivery limit.
    ("letter 0 2; a1 100 gets 0 x3", &[TooOften]),
    ("letter 0 2; a1 100 gets 0; b2 2000 gets 0; c3 4000 gets 0", &[TooOften]),
    ("letter 0 2; a1 100 gets 0; b2 2000 gets 0; c5 60000 gets 0", &[]),
    // Time.
    ("letter 0 2; calm 0; a1 100 gets 0; b2 4200 gets 0", &[Late]),
    ("letter 0 2; calm 300; a1 100 gets 0; b2 4200 gets 0", &[]),
    ("letter 0 2; calm 0; a1 100 gets 0; a1 900 renews 0; b2 4200 gets 0", &[]),
    ("calm 0; a1 100 gets 0; a1 200-900 gets -; a1 300-910 accepts 0", &[Blocked]),
    ("calm 0; a1 100 gets 0; a1 200-310 gets -; a1 300-320 accepts 0", &[]),
    ("a1 100 gets 0; a1 200-900 gets -; a1 300-910 accepts 0", &[]),
    ("calm 0; a1 100 gets 0; a1 200 accepts 0 hangs", &[Hung]),
    ("a1 100 gets 0; a1 200 accepts 0 hangs", &[]),
    ("short; a1 100 gets 0; a1 200 accepts 0 hangs", &[Hung]),
    // Errors and limits.
    ("letter 0 2; a1 100 gets 0,0", &[TooMany]),
    ("letter 0 2; a1 60000 gets -", &[WrongError]),
    ("letter 0 2; a1 60000 gets - moved", &[]),
    ("letter 0 2; a1 100 gets 0; a1 60000 accepts 0 refused", &[WrongError]),
    ("letter 0 2; a1 100 gets - unknown", &[WrongError]),
    ("letter 0 2; a1 100 gets -; a1 200 gets - forgotten", &[WrongError]),
    ("letter 0 2; a1 100 gets - lost; a2 200 gets -; a2 300 gets - forgotten", &[]),
    // Delays.
    ("letter 0 2; due 0 500; a1 100 gets 0", &[Early]),
    ("letter 0 2; due 0 500; a1 100-500 gets 0", &[]),
    ("letter 0 2; due 0 500; clock 1 0 400; a1 100 gets 0", &[]),
    ("letter 0 2; due 0 500; clock 2 0 400; a1 100 gets 0", &[Early]),
    ("letter 0 2; due 0 500; clock 1 -50 -50; a1 510 gets 0", &[Early]),
    ("letter 0 2; due 0 61000; clock 1 0 20000; a5 60000 gets 0", &[]),
    ("letter 0 2; due 0 500; wake 50 0; a1 100 gets 0", &[]),
    ("letter 0 2; due 0 500; wake 50 all lost; a1 100 gets 0", &[]),
    ("letter 0 2; due 0 500; wake 50 0 nothing; a1 100 gets 0", &[Early]),
    ("letter 0 2; due 0 500; wake 50 1; a1 100 gets 0", &[Early]),
    ("letter 0 2; due 0 500; wake 200 0; a1 100 gets 0", &[Early]),
    ("letter 0 2; due 0 500; wake 50 0; reset 80 0; a1 100 gets 0", &[Early]),
    // Back-off.
    ("letter 0 2; backoff; a1 100 gets 0; a1 200 releases 0; b2 400 gets 0 x2", &[Early]),
    ("letter 0 2; backoff; a1 100 gets 0; a1 200 releases 0; b2 500 gets 0 x2", &[]),
    ("letter 0 2; backoff; a1 100 gets 0; a1 200 releases 0; wake 300 0; b2 400 gets 0 x2", &[]),
    ("letter 0 2; backoff; wake 50 0; a1 100 gets 0; a1 200 releases 0; b2 400 gets 0", &[Early]),
    ("letter 0 2; backoff; a1 100 gets 0; a1 1150 gets -; b2 1200 gets 0 x2", &[Early]),
    ("letter 0 2; backoff; a1 100 gets 0; b2 1200 gets 0 x2", &[]),
    ("letter 0 2; backoff; a1 49100 gets 0; a1 49200 releases 0; b5 49300 gets 0", &[Early]),
    ("letter 0 2; backoff; a1 49100 gets 0; a1 49200 releases 0 lost; b5 49300 gets 0", &[]),
    ("letter 0 2; backoff later; a1 49100 gets 0; a1 49200 retries 0 x2; b5 49300 gets 0 x2", &[]),
    (
        "letter 0 2; backoff later; a1 49100 gets 0; a1 49200 retries 0 x2; a1 49250 releases 0; \
         b5 49300 gets 0 x2",
        &[Early],
    ),
    ("letter 0 2; backoff; clock 1 -90 0; a1 100 gets 0; a1 200 releases 0; b2 410 gets 0 x2", &[]),
    ("letter 0 2; backoff; calm 0; a1 100 gets 0; b2 4200 gets 0 x2", &[]),
    ("letter 0 2; backoff; calm 0; a1 100 gets 0; b2 4500 gets 0 x2", &[Late]),
    // Cancellations.
    ("due 0 500", &[Lost]),
    ("due 0 500; cancel 100 0", &[]),
    ("due 0 500; cancel 100 all lost", &[]),
    ("due 0 500; cancel 100 0 nothing", &[Lost]),
    ("due 0 500; cancel 100 0; reset 300 0", &[Lost]),
    ("cancel 100 all", &[Lost]),
    ("due 0 500; cancel 100 0; a1 600 gets 0", &[Redelivered]),
    ("due 0 500; cancel 100 0 lost; a1 600 gets 0", &[]),
    ("due 0 500; cancel 100 0; letter 0 2", &[WrongDeadLetter]),
];

/// These have no other ending, and both records have one key.
const STORIES_OF_A_KEY: &[(&str, &[Anomaly])] = &[
    ("a1 100 gets 0; a1 200 accepts 0; b2 150-210 gets 1; b2 300 accepts 1", &[]),
    ("a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; b2 400 accepts 0", &[Overtaken]),
    (
        "a1 100 gets 0; b2 200 gets 1; a1 300 accepts 0; b2 400 accepts 1",
        &[Overtaken, KeyInFlightTwice],
    ),
    // A release does not free the key, but the limit and a cancellation do.
    ("a1 100 gets 0; a1 200 releases 0; b2 300 gets 1; b2 400 accepts 1; letter 0 2", &[]),
    ("a1 100 gets 0; b2 1300 gets 1; b2 1400 accepts 1; c3 1500 gets 0; letter 0 2", &[Overtaken]),
    ("backoff; a1 100 gets 0; cancel 1200 0; b2 1300 gets 1; b2 1400 accepts 1", &[]),
    ("backoff; a1 100 gets 0; b2 1300 gets 1; b2 1400 accepts 1; cancel 1500 0", &[Overtaken]),
    // The acceptance was not durable. A deposed leader may know no better.
    (
        "a1 100 gets 0; a1 200 accepts 0 lost; b2 300 gets 1; b2 400 accepts 1 lost; c5 60000 gets 0",
        &[Overtaken],
    ),
    (
        "a5 49100 gets 0; a5 49200 accepts 0; a5 49300 gets 1; a5 49400 accepts 1; b1 49500 gets 0",
        &[],
    ),
    // A delayed record takes its place when it is due.
    ("due 0 250; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; b2 400 accepts 0", &[]),
    ("due 1 50; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; b2 400 accepts 0", &[Overtaken]),
    ("due 0 60; due 1 50; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2", &[]),
    (
        "due 0 50; due 1 50; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[Overtaken],
    ),
    (
        "due 0 50; due 1 50; wake 9 1; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[],
    ),
    (
        "due 0 50; a1 100 gets 0; b2 1200 gets 1; b2 1300 accepts 1; c3 1400 gets 0; letter 0 2",
        &[Overtaken],
    ),
    (
        "due 0 500; due 1 50; a1 100 gets 1; a1 200 releases 1; b2 600 gets 0; b2 700 accepts 0; \
         c3 800 gets 1; c3 900 accepts 1",
        &[Overtaken],
    ),
    // One that was overdue from the start passes a delayed one, but only if the clock goes back.
    (
        "due 0 40; due 1 50; overdue 1; clock 1 -900 0; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[],
    ),
    (
        "due 0 40; due 1 50; overdue 1; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[Overtaken],
    ),
    (
        "due 0 40; due 1 50; clock 1 -900 0; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[Overtaken],
    ),
    (
        "due 1 50; overdue 1; clock 1 -900 0; a1 100 gets 1; a1 200 accepts 1; b2 300 gets 0; letter 0 2",
        &[Overtaken],
    ),
    // A reset begins anew.
    ("reset 50 1; a1 100 gets 1; a1 200 accepts 1", &[]),
];

#[test]
fn stories_have_their_anomalies_and_no_others() {
    let ended = STORIES.iter().map(|(story, found)| (format!("{story}; {ENDING}"), found));
    let keyed = STORIES_OF_A_KEY.iter().map(|(story, found)| (format!("keyed; {story}"), found));
    for (story, expected) in ended.chain(keyed) {
        let findings = super::check(&history(&story));
        let mut found: Vec<_> = findings.iter().map(|finding| finding.anomaly).collect();
        found.dedup();
        assert_eq!(found, *expected, "{story}\n{}", super::explain(&findings));
    }
}

#[test]
fn dead_letter_has_the_value_only_if_records_are_copied() {
    for (copies_records, value, is_right) in [
        (true, Some(0), true),
        (true, Some(1), false),
        (true, None, false),
        (false, Some(0), false),
    ] {
        let mut history = history(&format!("letter 0 2; {ENDING}"));
        history.settings.copies_records = copies_records;
        history.dead_letters[0].value = value.map(Value);
        assert_eq!(super::check(&history).is_empty(), is_right, "{copies_records} {value:?}");
    }
}

fn ms(text: &str) -> Duration {
    Duration::from_millis(text.parse().unwrap())
}

fn record(offset: &str) -> RecordId {
    RecordId { partition: 0, offset: Offset(offset.parse().unwrap()) }
}

fn history(story: &str) -> History {
    let reign = |node, from, until| {
        let (epoch, ahead_ms) = (LeaderEpoch(node), Ahead::default());
        Reign { node, partition: 0, epoch, from, until, ahead_ms }
    };
    let records = [(Offset(0), Value(0)), (Offset(1), Value(1))].into();
    let mut history = History {
        settings: Settings { lock_duration: ms("1000"), delivery_limit: 2, ..Settings::default() },
        reigns: vec![reign(1, Duration::ZERO, ms("50000")), reign(2, ms("49000"), Duration::MAX)],
        calm_since: ms("80000"),
        contents: [(0, Contents { records, ..Contents::default() })].into(),
        ..History::default()
    };
    for sentence in story.split(';') {
        match sentence.split_whitespace().collect::<Vec<_>>()[..] {
            ["committed"] => history.settings.read_committed = true,
            ["short"] => history.has_only_short_faults = true,
            ["backoff"] => history.settings.backoff_ms = &[300],
            ["backoff", "later"] => history.settings.backoff_ms = &[0, 300],
            ["keyed"] => {
                history.settings.orders_keys = true;
                let keys = [0, 1].map(|offset| (Offset(offset), Bytes::from_static(b"k")));
                history.contents.get_mut(&0).unwrap().keys = keys.into();
            }
            ["due", offset, at] => {
                let due = &mut history.contents.get_mut(&0).unwrap().due;
                due.insert(record(offset).offset, TimestampMs(wall_ms(ms(at))));
            }
            ["overdue", offset] => {
                history.contents.get_mut(&0).unwrap().overdue.insert(record(offset).offset);
            }
            ["clock", node, least, most] => {
                let (least, most) = (least.parse().unwrap(), most.parse().unwrap());
                history.reigns[usize::from(node == "2")].ahead_ms = Ahead { least, most };
            }
            [verb @ ("wake" | "cancel"), at, what, ref end @ ..] => {
                history.alterations.push(alteration(verb, ms(at), what, end));
            }
            ["calm", at] => history.calm_since = ms(at),
            ["deleted", before] => {
                let contents = history.contents.get_mut(&0).unwrap();
                contents.start = record(before).offset;
                contents.records = contents.records.split_off(&contents.start);
            }
            ["reset", at, to] => {
                history.reset =
                    Some(Reset { at: ms(at), offsets: [(0, record(to).offset)].into() });
            }
            ["letter", offset, count] => history.dead_letters.push(DeadLetter {
                record: record(offset),
                delivery_count: count.parse().unwrap(),
                value: None,
            }),
            [who, when, verb, what] => history.exchanges.push(exchange(who, when, verb, what, "")),
            [who, when, verb, what, end] => {
                history.exchanges.push(exchange(who, when, verb, what, end));
            }
            _ => panic!("no sentence: {sentence}"),
        }
    }
    history
}

fn alteration(verb: &str, invoked: Duration, what: &str, end: &[&str]) -> Alteration {
    let change = if verb == "wake" { Change::Wake } else { Change::Cancel };
    let chosen = match what {
        "all" => Chosen::Before(Offset(2)),
        offset => Chosen::Named([record(offset).offset].into()),
    };
    let (completed, altered) = match end {
        ["lost"] => (Duration::MAX, None),
        ["nothing"] => (invoked + ms("10"), Some(0)),
        _ => (invoked + ms("10"), Some(1)),
    };
    Alteration { change, node: 1, partition: 0, chosen, invoked, completed, altered }
}

fn exchange(who: &str, when: &str, verb: &str, what: &str, end: &str) -> Exchange {
    let (mut request, mut response) = (Request::default(), Response::default());
    let error = match end {
        "moved" => Some(ErrorCode::NotLeaderOrFollower),
        "refused" => Some(ErrorCode::InvalidRecordState),
        "unknown" => Some(ErrorCode::UnknownServerError),
        _ => None,
    };
    response.error = (end == "forgotten").then_some(ErrorCode::ShareSessionNotFound);
    if let Some(verdict) = verdict(verb) {
        request.acknowledgements.insert(record(what), verdict);
        response.acknowledged.insert(0, error.unwrap_or(ErrorCode::None));
    }
    if matches!(verb, "gets" | "retries") {
        let partitions = [0].into();
        request.fetch =
            Some(Fetch { partitions, max_records: 1, is_strict: true, ..Fetch::default() });
        response.fetch_errors.extend(error.map(|error| (0, error)));
        let count = end.strip_prefix('x').map_or(1, |count| count.parse().unwrap());
        for offset in what.split(',').filter(|offset| *offset != "-") {
            let value = Some(Value(offset.parse().unwrap()));
            response.deliveries.push(Delivery { record: record(offset), count, value });
        }
    }
    let (invoked, completed) = match when.split_once('-') {
        Some((invoked, completed)) => (ms(invoked), ms(completed)),
        None => (ms(when), ms(when) + ms("10")),
    };
    let (reply, completed) = match end {
        "lost" => (Reply::Lost, Duration::MAX),
        "hangs" => (Reply::TimedOut, Duration::MAX),
        _ => (Reply::Answered(response), completed),
    };
    let (member, session) = (u32::from(who.as_bytes()[0]), who[1..].parse().unwrap());
    let node = if session < 5 { 1 } else { 2 };
    Exchange { member, node, session, invoked, completed, request, reply }
}

fn verdict(verb: &str) -> Option<Verdict> {
    match verb {
        "accepts" => Some(Verdict::Accept),
        "releases" | "retries" => Some(Verdict::Release),
        "rejects" => Some(Verdict::Reject),
        "renews" => Some(Verdict::Renew),
        _ => None,
    }
}
