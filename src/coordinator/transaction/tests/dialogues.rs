//! Transactions from beginning to end.

use super::*;

#[test]
fn v1_transactions_share_a_producer_epoch() {
    let mut bench = Bench::new();
    let first = producer(101, 0);
    assert_eq!(bench.init(None), TransactionResponse::Producer(first));
    for committed in [true, false] {
        assert_eq!(bench.add(first, 0, OLD), TransactionResponse::Done);
        assert_eq!(bench.add(first, 1, OLD), TransactionResponse::Done);
        assert_eq!(bench.end(first, committed, OLD), TransactionResponse::Producer(first));
        let next = bench.add(first, 0, OLD);
        assert_eq!(next, refused(ErrorCode::ConcurrentTransactions), "markers are missing");
        assert_eq!(bench.write_markers(), [(first, committed)]);
        assert_eq!(
            bench.end(first, committed, OLD),
            TransactionResponse::Producer(first),
            "asked again"
        );
    }
    assert_eq!(bench.state(), State::CompleteAbort);
    assert_eq!(bench.transaction().partitions, [].into());
}

#[test]
fn v2_transactions_bump_the_producer_epoch_at_each_end_txn() {
    let mut bench = Bench::new();
    bench.init(None);
    for epoch in 0..5 {
        let (present, next) = (producer(101, epoch), producer(101, epoch + 1));
        assert_eq!(bench.add(present, 0, NEW), TransactionResponse::Done);
        assert_eq!(bench.end(present, true, NEW), TransactionResponse::Producer(next));
        let early = bench.add(next, 0, NEW);
        assert_eq!(early, refused(ErrorCode::ConcurrentTransactions));
        assert_eq!(bench.write_markers(), [(next, true)], "the marker fences what is late");
        assert_eq!(
            bench.end(present, true, NEW),
            TransactionResponse::Producer(next),
            "the answer got lost"
        );
        let late = bench.add(present, 0, NEW);
        assert_eq!(late, refused(ErrorCode::ProducerFenced));
    }
}

#[test]
fn empty_v2_transaction_can_be_aborted_but_not_committed() {
    let mut bench = Bench::new();
    bench.init(None);
    let (first, second) = (producer(101, 0), producer(101, 1));
    let commit = bench.end(first, true, NEW);
    assert_eq!(commit, refused(ErrorCode::InvalidTxnState));
    assert_eq!(bench.end(first, false, NEW), TransactionResponse::Producer(second));
    assert_eq!((bench.state(), bench.write_markers()), (State::CompleteAbort, vec![]));
    assert_eq!(bench.end(first, false, NEW), TransactionResponse::Producer(second), "asked again");
    assert_eq!(bench.end(second, false, NEW), TransactionResponse::Producer(producer(101, 2)));
}

#[test]
fn init_producer_id_fences_the_old_producer_and_aborts_its_transaction() {
    for protocol in [OLD, NEW] {
        let mut bench = Bench::new();
        let first = producer(101, 0);
        bench.init(None);
        bench.add(first, 0, protocol);
        assert_eq!(bench.init(None), refused(ErrorCode::ConcurrentTransactions));
        assert_eq!(bench.write_markers(), [(producer(101, 1), false)]);
        assert_eq!(bench.init(None), TransactionResponse::Producer(producer(101, 2)));
        for response in [bench.add(first, 0, protocol), bench.end(first, true, protocol)] {
            assert_eq!(response, refused(ErrorCode::ProducerFenced), "{protocol}");
        }
        let again = bench.init(Some(first));
        assert_eq!(again, refused(ErrorCode::ProducerFenced), "nor may it take the id back");
        assert_eq!(bench.add(producer(101, 2), 0, protocol), TransactionResponse::Done);
        let in_the_way = bench.init(Some(first));
        assert_eq!(in_the_way, refused(ErrorCode::ProducerFenced));
        assert_eq!(bench.state(), State::Ongoing, "a fenced producer aborts nobody's transaction");
    }
}

#[test]
fn init_producer_id_with_an_epoch_bumps_it_once_despite_retries() {
    let mut bench = Bench::new();
    bench.init(None);
    let (first, second) = (producer(101, 0), producer(101, 1));
    assert_eq!(bench.init(Some(first)), TransactionResponse::Producer(second));
    assert_eq!(
        bench.init(Some(first)),
        TransactionResponse::Producer(second),
        "the answer got lost"
    );
    assert_eq!(bench.init(Some(second)), TransactionResponse::Producer(producer(101, 2)));
    assert_eq!(bench.init(Some(first)), refused(ErrorCode::ProducerFenced));

    bench.add(producer(101, 2), 0, OLD);
    let own = Some(producer(101, 2));
    assert_eq!(bench.init(own), refused(ErrorCode::ConcurrentTransactions));
    bench.write_markers();
    assert_eq!(
        bench.init(own),
        TransactionResponse::Producer(producer(101, 3)),
        "its own transaction was open"
    );
}

#[test]
fn transaction_timeout_aborts_and_fences_the_producer() {
    for protocol in [OLD, NEW] {
        let mut bench = Bench::new();
        let first = producer(101, 0);
        bench.init(None);
        bench.add(first, 0, protocol);
        bench.advance(Duration::from_secs(30));
        bench.add(first, 1, protocol);
        bench.advance(Duration::from_millis(29_999));
        assert_eq!(bench.state(), State::Ongoing);
        bench.advance(Duration::from_millis(1));
        assert_eq!(bench.state(), State::PrepareAbort);
        assert_eq!(bench.end(first, true, protocol), refused(ErrorCode::ProducerFenced));
        assert_eq!(bench.write_markers(), [(producer(101, 1), false)]);
        assert_eq!(bench.add(first, 0, protocol), refused(ErrorCode::ProducerFenced));
        assert_eq!(bench.end(first, true, protocol), refused(ErrorCode::ProducerFenced));
        bench.advance(Duration::from_secs(3600));
        assert_eq!(bench.markings, []);
    }
}

#[test]
fn transaction_timeout_holds_across_failovers() {
    let mut bench = Bench::new();
    bench.init(None);
    bench.add(producer(101, 0), 0, NEW);
    bench.advance(Duration::from_secs(40));
    let wall = bench.now.wall;
    let log = bench.log.clone();
    let mut next = Bench::replaying(&[], LeaderEpoch(1));
    next.now.wall = wall;
    for record in &log {
        next.machine.apply(record);
    }
    next.run(Command::Loaded);
    next.advance(Duration::from_millis(19_999));
    assert_eq!(next.state(), State::Ongoing);
    next.advance(Duration::from_millis(1));
    assert_eq!(next.state(), State::PrepareAbort);
}

#[test]
fn a_new_coordinator_writes_the_markers_again() {
    let mut bench = Bench::new();
    let (first, second) = (producer(101, 0), producer(101, 1));
    bench.init(None);
    bench.add(first, 0, NEW);
    bench.add(first, 1, NEW);
    bench.end(first, true, NEW);
    let marking = bench.markings.pop().unwrap();
    bench.note_markers(&marking, vec![topic_partition(0)]);
    assert_eq!(bench.state(), State::PrepareCommit, "one is missing");
    bench.fail_over();
    assert_eq!(bench.markings[0].partitions, [topic_partition(0), topic_partition(1)]);
    assert_eq!(bench.markings[0].coordinator_epoch, LeaderEpoch(1));
    assert_eq!(bench.write_markers(), [(second, true)]);
    assert_eq!(bench.state(), State::CompleteCommit);
    bench.note_markers(&marking, vec![topic_partition(1)]);
    assert_eq!(bench.state(), State::CompleteCommit, "late news change nothing");
    assert_eq!(bench.add(second, 0, NEW), TransactionResponse::Done);
    bench.note_markers(&marking, vec![topic_partition(0), topic_partition(1)]);
    assert_eq!(bench.state(), State::Ongoing);
}

#[test]
fn new_producer_leaves_an_id_that_a_mirrors_source_may_have() {
    let mut bench = Bench::new();
    let TransactionResponse::Producer(old) = bench.init(None) else { panic!() };
    let high = ProducerId::BEYOND_SOURCES.0;
    for (known, fresh, expected) in [
        (Some(old), high, producer(old.id.0, 1)),
        (None, 999, producer(old.id.0, 2)),
        (None, high, producer(high, 0)),
        (None, high + 1, producer(high, 1)),
    ] {
        let fresh = Some(ProducerId(fresh));
        let body = InitProducer { timeout_ms: TIMEOUT_MS, known, fresh, client: APP.into() };
        assert_eq!(bench.ask(Command::Init, body), TransactionResponse::Producer(expected));
    }
}

#[test]
fn producer_stays_fenced_whatever_epoch_its_successor_with_another_id_has() {
    let mut bench = Bench::new();
    let TransactionResponse::Producer(old) = bench.init(None) else { panic!() };
    let fresh = ProducerId::BEYOND_SOURCES;
    let body = InitProducer {
        timeout_ms: TIMEOUT_MS,
        known: None,
        fresh: Some(fresh),
        client: APP.into(),
    };
    bench.ask(Command::Init, body);
    for epoch in 0..3 {
        assert_eq!(bench.init(Some(old)), refused(ErrorCode::ProducerFenced), "{epoch}");
        assert_eq!(bench.add(producer(fresh.0, epoch), 0, NEW), TransactionResponse::Done);
        bench.end(producer(fresh.0, epoch), true, NEW);
        bench.write_markers();
    }
}

#[test]
fn exhausted_producer_epoch_gets_a_new_producer_id() {
    let mut bench = Bench::new();
    bench.init(None);
    let last = i16::MAX - 1;
    for epoch in 0..last {
        bench.end(producer(101, epoch), false, NEW);
    }
    let old = producer(101, last);
    assert_eq!(bench.add(old, 0, NEW), TransactionResponse::Done);
    let fresh = producer(102, 0);
    assert_eq!(bench.end(old, true, NEW), TransactionResponse::Producer(fresh));
    assert_eq!(bench.add(fresh, 0, NEW), refused(ErrorCode::ConcurrentTransactions));
    bench.fail_over();
    assert_eq!(bench.write_markers(), [(producer(101, i16::MAX), true)]);
    assert_eq!(
        bench.end(old, true, NEW),
        TransactionResponse::Producer(fresh),
        "the answer got lost"
    );
    assert_eq!(bench.add(fresh, 0, NEW), TransactionResponse::Done);
    assert_eq!(bench.end(old, true, NEW), refused(ErrorCode::InvalidProducerIdMapping));

    let mut bench = Bench::new();
    bench.init(None);
    for epoch in 1..=last {
        assert_eq!(bench.init(None), TransactionResponse::Producer(producer(101, epoch)));
    }
    assert_eq!(bench.init(Some(old)), TransactionResponse::Producer(fresh));
    assert_eq!(bench.init(Some(old)), TransactionResponse::Producer(fresh), "the answer got lost");
    assert_eq!(bench.init(None), TransactionResponse::Producer(producer(102, 1)));
}

/// A machine whose producer has an open transaction in its last epoch.
fn open_in_last_epoch() -> (Bench, ProducerIdAndEpoch) {
    let mut bench = Bench::new();
    bench.init(None);
    bench.skip_to_epoch(i16::MAX - 1);
    let last = producer(101, i16::MAX - 1);
    assert_eq!(bench.add(last, 0, NEW), TransactionResponse::Done);
    (bench, last)
}

#[test]
fn abort_after_a_timeout_in_the_last_epoch_gets_a_new_producer_id() {
    let (mut bench, last) = open_in_last_epoch();
    bench.advance(Duration::from_secs(60));
    assert_eq!(bench.write_markers(), [(producer(101, i16::MAX), false)]);
    assert_eq!(bench.add(producer(101, i16::MAX), 0, NEW), refused(ErrorCode::ProducerFenced));
    assert_eq!(bench.end(last, true, NEW), refused(ErrorCode::ProducerFenced));
    let fresh = producer(102, 0);
    assert_eq!(bench.end(last, false, NEW), TransactionResponse::Producer(fresh));
    bench.fail_over();
    assert_eq!(bench.end(last, false, NEW), TransactionResponse::Producer(fresh), "a retry");
    assert_eq!(bench.add(fresh, 0, NEW), TransactionResponse::Done);
    bench.end(fresh, true, NEW);
    assert_eq!(bench.write_markers(), [(producer(102, 1), true)]);
}

#[test]
fn init_with_an_open_transaction_in_the_last_epoch_gets_a_new_producer_id() {
    let (mut bench, last) = open_in_last_epoch();
    assert_eq!(bench.init(Some(last)), refused(ErrorCode::ConcurrentTransactions));
    bench.write_markers();
    let fresh = TransactionResponse::Producer(producer(102, 0));
    assert_eq!(bench.init(Some(last)), fresh);
    assert_eq!(bench.init(Some(last)), fresh, "a retry");
}

#[test]
fn no_transactional_id_expires_within_the_initial_delay() {
    let (mut bench, week) = (Bench::new(), Duration::from_secs(7 * 24 * 3600));
    let config = TransactionConfig { expires_from: Monotonic(week * 3), ..Default::default() };
    bench.machine = TransactionMachine::new(Arc::new(config), (PartitionId(3), LeaderEpoch(0)));
    bench.run(Command::Loaded);
    bench.init(None);
    for is_kept in [true, false] {
        bench.advance(week * 2);
        assert_eq!(bench.machine.transactions.contains_key(ID), is_kept);
    }
}

#[test]
fn unused_transactional_ids_expire() {
    let mut bench = Bench::new();
    bench.init(None);
    let week = Duration::from_secs(7 * 24 * 3600);
    bench.advance(week - Duration::from_secs(3600));
    assert!(bench.machine.transactions.contains_key(ID));
    bench.advance(Duration::from_secs(7200));
    assert!(!bench.machine.transactions.contains_key(ID));
    assert_eq!(bench.log.last().unwrap().value, None);
    let late = bench.add(producer(101, 0), 0, OLD);
    assert_eq!(late, refused(ErrorCode::InvalidProducerIdMapping));
    assert_eq!(bench.init(Some(producer(101, 0))), TransactionResponse::Producer(producer(102, 0)));
}
