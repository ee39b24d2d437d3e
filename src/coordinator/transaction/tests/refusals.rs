//! Kafka's code for each request that cannot be carried out.

use super::*;

/// A state, and how to get there.
fn in_state(state: State, protocol: bool) -> Bench {
    let mut bench = Bench::new();
    bench.init(None);
    let first = producer(101, 0);
    if state != State::Empty {
        bench.add(first, 0, protocol);
    }
    match state {
        State::PrepareCommit | State::CompleteCommit => _ = bench.end(first, true, protocol),
        State::PrepareAbort | State::CompleteAbort => _ = bench.end(first, false, protocol),
        State::Empty | State::Ongoing => {}
    }
    if matches!(state, State::CompleteCommit | State::CompleteAbort) {
        bench.write_markers();
    }
    assert_eq!(bench.state(), state);
    bench
}

#[test]
fn end_txn_of_a_v1_transaction_gets_kafkas_code_in_each_state() {
    use ErrorCode::*;
    let done = Option::None;
    for (state, on_commit, on_abort) in [
        (State::Empty, Some(InvalidTxnState), Some(InvalidTxnState)),
        (State::Ongoing, done, done),
        (State::PrepareCommit, Some(ConcurrentTransactions), Some(InvalidTxnState)),
        (State::PrepareAbort, Some(InvalidTxnState), Some(ConcurrentTransactions)),
        (State::CompleteCommit, done, Some(InvalidTxnState)),
        (State::CompleteAbort, Some(InvalidTxnState), done),
    ] {
        for (committed, expected) in [(true, on_commit), (false, on_abort)] {
            let response = in_state(state, OLD).end(producer(101, 0), committed, OLD);
            let expected =
                expected.map_or(TransactionResponse::Producer(producer(101, 0)), refused);
            assert_eq!(response, expected, "{state:?}, committed: {committed}");
        }
    }
}

#[test]
fn retried_end_txn_of_a_v2_transaction_gets_kafkas_code_in_each_state() {
    use ErrorCode::*;
    let done = Option::None;
    for (state, on_commit, on_abort) in [
        (State::PrepareCommit, Some(ConcurrentTransactions), Some(InvalidTxnState)),
        (State::PrepareAbort, Some(InvalidTxnState), Some(ConcurrentTransactions)),
        (State::CompleteCommit, done, Some(InvalidTxnState)),
        (State::CompleteAbort, Some(InvalidTxnState), done),
    ] {
        for (committed, expected) in [(true, on_commit), (false, on_abort)] {
            let response = in_state(state, NEW).end(producer(101, 0), committed, NEW);
            let expected =
                expected.map_or(TransactionResponse::Producer(producer(101, 1)), refused);
            assert_eq!(response, expected, "{state:?}, committed: {committed}");
        }
    }
}

/// A deposed coordinator cannot tell them from requests about the next transaction, and cannot commit a record.
#[test]
fn repeated_requests_of_an_old_client_succeed_only_with_a_record() {
    let first = producer(101, 0);
    for state in [State::Ongoing, State::CompleteCommit, State::CompleteAbort] {
        let mut bench = in_state(state, OLD);
        let (before, records) = (bench.transaction().clone(), bench.log.len());
        let (response, expected) = match state {
            State::Ongoing => (bench.add(first, 0, OLD), TransactionResponse::Done),
            _ => {
                let response = bench.end(first, state == State::CompleteCommit, OLD);
                (response, TransactionResponse::Producer(first))
            }
        };
        assert_eq!(response, expected);
        assert_eq!((bench.transaction(), bench.log.len()), (&before, records + 1), "{state:?}");
    }
}

/// A repeated request must not end the transaction after the one that it was for.
#[test]
fn late_end_txn_is_producer_fenced_and_spares_the_next_transaction() {
    for committed in [true, false] {
        let mut bench = in_state(State::CompleteCommit, NEW);
        bench.add(producer(101, 1), 0, NEW);
        let late = bench.end(producer(101, 0), committed, NEW);
        assert_eq!(late, refused(ErrorCode::ProducerFenced));
        assert_eq!(bench.state(), State::Ongoing);
        let mut bench = in_state(State::CompleteCommit, NEW);
        bench.init(None);
        let late = bench.end(producer(101, 1), committed, NEW);
        assert_eq!(late, refused(ErrorCode::ProducerFenced));
    }
}

#[test]
fn wrong_producer_is_invalid_producer_id_mapping_or_producer_fenced() {
    use ErrorCode::*;
    for state in [State::Empty, State::Ongoing, State::CompleteAbort] {
        for (caller, expected) in [
            (producer(7, 0), InvalidProducerIdMapping),
            (producer(101, 9), ProducerFenced),
            (producer(101, -1), ProducerFenced),
        ] {
            let mut bench = in_state(state, OLD);
            for response in [
                bench.add(caller, 0, OLD),
                bench.add(caller, 0, NEW),
                bench.verify(caller, 0),
                bench.end(caller, true, OLD),
                bench.end(caller, false, NEW),
            ] {
                assert_eq!(response, refused(expected), "{state:?} {caller:?}");
            }
        }
    }
    let mut bench = Bench::new();
    let nobody = producer(101, 0);
    for response in
        [bench.add(nobody, 0, OLD), bench.verify(nobody, 0), bench.end(nobody, true, OLD)]
    {
        assert_eq!(response, refused(InvalidProducerIdMapping), "an id that nobody uses");
    }
}

#[test]
fn partition_verification_succeeds_only_in_an_ongoing_transaction() {
    let first = producer(101, 0);
    let verified = |error| TransactionResponse::Verified(vec![(topic_partition(0), error)]);
    let open = in_state(State::Ongoing, OLD).verify(first, 0);
    assert_eq!(open, verified(ErrorCode::None));
    let ending = in_state(State::PrepareCommit, OLD).verify(first, 0);
    assert_eq!(ending, refused(ErrorCode::ConcurrentTransactions));
    for state in [State::Empty, State::CompleteCommit] {
        let over = in_state(state, OLD).verify(first, 0);
        assert_eq!(over, verified(ErrorCode::TransactionAbortable), "{state:?}");
    }
}

#[test]
fn timeout_out_of_range_is_invalid_transaction_timeout() {
    for (timeout_ms, is_allowed) in
        [(i32::MIN, false), (-1, false), (0, false), (1, true), (900_000, true), (900_001, false)]
    {
        let fresh = Some(ProducerId(5));
        let body = InitProducer { timeout_ms, known: None, fresh, client: APP.into() };
        let response = Bench::new().ask(Command::Init, body);
        let expected = match is_allowed {
            true => TransactionResponse::Producer(producer(5, 0)),
            false => refused(ErrorCode::InvalidTransactionTimeout),
        };
        assert_eq!(response, expected, "{timeout_ms}");
    }
}
