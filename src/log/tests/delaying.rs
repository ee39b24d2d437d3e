//! Records with a delay: which are refused, and where they end whichever way they came into the log.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;

use super::world::*;
use crate::batches::validate::validate;
use crate::{AppendOrigin, Log, Mirrored, Round, SourceRecords};
use ottla_record::delay::{DELAY_MS, DELIVER_AT};
use ottla_record::{BatchBuilder, Compression, Header, TimestampType};
use ottla_topic_config::TopicConfig;
use ottla_types::{Clock, ErrorCode, Offset, ProducerEpoch, ProducerId, TimestampMs};

/// A batch with one record for each header.
fn with_headers(mut builder: BatchBuilder, at: TimestampMs, headers: &[(&str, &str)]) -> Bytes {
    for (name, value) in headers {
        let (key, value) = ((*name).to_owned().into(), Some((*value).to_owned().into()));
        builder.push(at, Some(b"key"), Some(b"value"), &[Header { key, value }]).unwrap();
    }
    builder.build().unwrap()
}

/// Three records, of which the second has a delay.
fn delayed(builder: BatchBuilder) -> Bytes {
    with_headers(builder, START, &[("a", "1"), (DELAY_MS, "60000"), ("b", "2")])
}

fn plain() -> BatchBuilder {
    BatchBuilder::new(Offset::ZERO)
}

fn produce(log: &Log, records: Bytes) {
    log.append_as_leader(records, EPOCH, AppendOrigin::Client).unwrap();
}

#[test]
fn clients_faulty_delays_are_refused_by_record() {
    let headers = [(DELAY_MS, "5"), (DELIVER_AT, "1700000000"), ("a", "x"), (DELAY_MS, "10s")];
    for codec in Compression::ALL {
        let sent = with_headers(plain().compression(codec), START, &headers);
        let check =
            |origin| validate(sent.clone(), origin, &TopicConfig::default(), START, usize::MAX);
        for origin in [AppendOrigin::Client, AppendOrigin::Transaction(None)] {
            let error = check(origin).unwrap_err();
            let blamed: Vec<i32> = error.record_errors.iter().map(|it| it.batch_index).collect();
            assert_eq!((error.code, blamed), (ErrorCode::InvalidRecord, vec![1, 3]), "{codec:?}");
            assert!(error.message.contains("due in 1970"), "{error}");
            assert!(error.record_errors[1].message.contains("'10s'"), "{error}");
        }
        assert!(check(AppendOrigin::Coordinator).unwrap()[0].needed_for.is_some());
    }
}

#[test]
fn only_a_refusal_for_a_delay_is_warned_of() {
    let (_directory, log) = one_log(&World::new());
    for (sent, warns) in
        [(Bytes::new(), false), (with_headers(plain(), START, &[(DELAY_MS, "")]), true)]
    {
        log.append_as_leader(sent, EPOCH, AppendOrigin::Client).unwrap_err();
        assert_eq!(log.header_warnings.refusal_ms.load(Ordering::Relaxed) > 0, warns);
    }
}

#[test]
fn delay_counts_from_the_timestamp_that_is_stored() {
    use TimestampType::{CreateTime, LogAppendTime};
    for (timestamp_type, at, header, expected_ms) in [
        (CreateTime, START.0 - 400, (DELAY_MS, "500"), Some(500)),
        (CreateTime, START.0 - 600, (DELAY_MS, "500"), Some(0)),
        (CreateTime, START.0 - 400, (DELIVER_AT, "1700000000100"), Some(500)),
        (CreateTime, -1, (DELIVER_AT, "1700000000100"), Some(100)),
        (CreateTime, -1, (DELAY_MS, "500"), None),
        (LogAppendTime, -1, (DELAY_MS, "500"), Some(500)),
        (LogAppendTime, START.0 - 600, (DELAY_MS, "500"), Some(500)),
    ] {
        let config = TopicConfig { timestamp_type, ..TopicConfig::default() };
        let sent = with_headers(plain(), TimestampMs(at), &[header]);
        let valid = validate(sent, AppendOrigin::Client, &config, START, usize::MAX).ok();
        let found = valid.map(|valid| valid[0].needed_for.unwrap().as_millis());
        assert_eq!(found, expected_ms, "{timestamp_type:?} {at} {header:?}");
    }
}

#[test]
fn delays_end_rises_with_every_batch_that_may_have_a_delay() {
    type Append = fn(&Log);
    fn stored(base_offset: i64) -> Bytes {
        delayed(BatchBuilder::new(Offset(base_offset)).leader_epoch(EPOCH))
    }
    // The log ends at 2 before each.
    let ways: [(&str, Append, i64); 12] = [
        ("other headers", |log| produce(log, with_headers(plain(), START, &[("ottla.x", "")])), 0),
        ("produced", |log| produce(log, delayed(plain())), 5),
        ("over", |log| produce(log, with_headers(plain(), START, &[(DELIVER_AT, "0")])), 3),
        ("compressed", |log| produce(log, delayed(plain().compression(Compression::Lz4))), 5),
        (
            "recompressed",
            |log| {
                let compression = Some(Compression::Zstd);
                log.set_config(TopicConfig { compression, ..TopicConfig::default() });
                produce(log, delayed(plain()));
            },
            5,
        ),
        (
            "in a transaction",
            |log| {
                let builder = plain().producer(ProducerId(7), ProducerEpoch(0), 0).transactional();
                log.append_as_leader(delayed(builder), EPOCH, in_transaction(log, 7)).unwrap();
            },
            5,
        ),
        (
            "among a coordinator's batches",
            |log| {
                let records = [batch(1), delayed(plain()), batch(1)].concat();
                log.append_as_leader(records.into(), EPOCH, AppendOrigin::Coordinator).unwrap();
            },
            6,
        ),
        (
            "together with others",
            |log| {
                let prepare = |records| log.prepare(records, AppendOrigin::Client).unwrap();
                let round: Round<_> =
                    [batch(1), delayed(plain()), batch(1)].into_iter().map(prepare).collect();
                assert!(log.append_prepared(round, EPOCH).iter().all(Result::is_ok));
            },
            6,
        ),
        ("followed", |log| _ = log.append_as_follower(stored(2), EPOCH).unwrap(), 5),
        (
            "followed around the start",
            |log| {
                log.truncate_fully_and_start_at_blocking(Offset(11)).unwrap();
                log.append_around_start_blocking(stored(10), EPOCH).unwrap();
            },
            13,
        ),
        (
            "mirrored",
            |log| {
                log.set_mirrored_blocking(Mirrored::All).unwrap();
                let fetched = SourceRecords {
                    fetch_offset: Offset(2),
                    records: stored(7),
                    log_start: Offset::ZERO,
                    high_watermark: Offset(10),
                };
                log.append_mirrored(&fetched, EPOCH).unwrap();
                log.set_mirrored_blocking(Mirrored::Below(Offset(10))).unwrap();
            },
            10,
        ),
        (
            "before a cut",
            |log| {
                produce(log, delayed(plain()));
                produce(log, delayed(plain()));
                log.truncate_to_blocking(Offset(5)).unwrap();
            },
            5,
        ),
    ];
    for (way, append, expected) in ways {
        let (_directory, log) = one_log(&World::new());
        produce(&log, batch(2));
        append(&log);
        assert_eq!(log.delays_end(), Offset(expected), "{way}");
        produce(&log, batch(2));
        assert_eq!(log.delays_end(), Offset(expected), "{way}, and then a plain batch");
    }
}

#[test]
fn delays_end_of_an_opened_log_is_its_end() {
    for power_fails in [false, true] {
        let world = World::new();
        let (directory, log) = one_log(&world);
        produce(&log, delayed(plain()));
        log.flush_blocking().unwrap();
        directory.checkpoint_blocking().unwrap();
        produce(&log, delayed(plain()));
        let again = if power_fails { world.crash(1) } else { world.kill() };
        let directory = again.open();
        let log = directory.log(&orders()).unwrap();
        assert!(log.log_end_offset() >= Offset(3));
        assert_eq!(log.delays_end(), log.log_end_offset());
    }
}

#[test]
fn delay_beyond_the_retention_is_accepted_and_seldom_warned_of() {
    let world = World::new();
    let (_directory, log) = one_log(&world);
    for (waited_s, retention_ms, cleanup_delete, warns) in [
        (1, Some(60_000), true, false),
        (1, None, true, false),
        (1, Some(59_999), false, false),
        (1, Some(59_999), true, true),
        (599, Some(59_999), true, false),
        (1, Some(59_999), true, true),
    ] {
        world.clock.advance(Duration::from_secs(waited_s));
        let retention_ms = retention_ms.map(Duration::from_millis);
        log.set_config(TopicConfig { retention_ms, cleanup_delete, ..TopicConfig::default() });
        let before = log.header_warnings.retention_ms.load(Ordering::Relaxed);
        produce(&log, with_headers(plain(), world.clock.wall(), &[(DELAY_MS, "60000")]));
        let has_warned = log.header_warnings.retention_ms.load(Ordering::Relaxed) != before;
        assert_eq!(has_warned, warns, "{waited_s} {retention_ms:?} {cleanup_delete}");
    }
}
