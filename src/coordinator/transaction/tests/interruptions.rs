//! Aborts and fenced producers keep their causes.

use super::*;
use crate::transaction::interruption::InterruptionCause;

impl Bench {
    /// The causes that the id remembers, with the epochs of the producers and how often in a row.
    fn interruptions(&self) -> Vec<(InterruptionCause, i16, u32)> {
        let all = self.transaction().interruptions.iter();
        all.map(|it| (it.cause, it.producer.epoch.0, it.times)).collect()
    }
}

#[test]
fn each_abort_and_each_fencing_has_its_cause() {
    use InterruptionCause::{Aborted, BeganAnew, Replaced, ReplacedWhileOpen, TimedOut};
    let mut bench = Bench::new();
    bench.init(None);
    bench.add(producer(101, 0), 0, OLD);
    bench.end(producer(101, 0), true, OLD);
    bench.write_markers();
    assert_eq!(bench.interruptions(), [], "a commit is none");

    for _ in 0..3 {
        bench.add(producer(101, 0), 0, OLD);
        bench.end(producer(101, 0), false, OLD);
        bench.write_markers();
    }
    assert_eq!(bench.interruptions(), [(Aborted, 0, 3)]);
    bench.init(None);
    assert_eq!(bench.interruptions()[1..], [(Replaced, 0, 1)]);

    bench.add(producer(101, 1), 0, OLD);
    bench.advance(Duration::from_secs(60));
    bench.write_markers();
    bench.init(None);
    assert_eq!(bench.interruptions()[2..], [(TimedOut, 1, 1)], "nobody had the epoch after that");

    bench.add(producer(101, 3), 0, OLD);
    bench.init(None);
    bench.write_markers();
    bench.init(None);
    assert_eq!(bench.interruptions()[3..], [(ReplacedWhileOpen, 3, 1)]);

    bench.add(producer(101, 5), 0, OLD);
    bench.init(Some(producer(101, 5)));
    bench.write_markers();
    bench.init(Some(producer(101, 5)));
    assert_eq!(bench.interruptions()[4..], [(BeganAnew, 5, 1)]);

    let before = bench.interruptions();
    bench.init(None);
    assert_eq!(bench.interruptions()[..4], before[1..], "the oldest is forgotten");
    assert_eq!(bench.interruptions()[4], (Replaced, 6, 1));
    let known = bench.interruptions();
    bench.fail_over();
    assert_eq!(bench.interruptions(), known, "the next coordinator knows them");
}

#[test]
fn list_transactions_describes_interruptions_on_request() {
    let mut bench = Bench::new();
    bench.init(None);
    bench.add(producer(101, 0), 0, OLD);
    bench.advance(Duration::from_secs(60));
    bench.write_markers();
    bench.init(None);
    bench.init(None);
    let sentences = |bench: &mut Bench, interrupted| {
        let filter = TransactionFilter { interrupted, ..TransactionFilter::default() };
        bench.run(Command::List(RequestId(0), filter));
        let Some(TransactionResponse::Listed(listed)) = bench.responses.remove(&RequestId(0))
        else {
            panic!("no list");
        };
        let interruptions = listed.iter().flat_map(|id| &id.interruptions);
        interruptions.map(|it| it.sentence.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(
        sentences(&mut bench, true),
        [
            "billing: the transaction of producer 101, epoch 0, was aborted: it was open for longer than its \
             time-out",
            "billing: producer 101, epoch 2, was fenced: another producer took its place, by app at 10.0.0.5",
        ]
    );
    assert_eq!(sentences(&mut bench, false), [""; 0], "only who asks for them gets them");
}

#[test]
fn list_transactions_duration_filter_uses_the_last_transaction_start() {
    let mut bench = Bench::new();
    bench.init(None);
    let listed = |bench: &mut Bench, limit| {
        let filter =
            TransactionFilter { longer_than_ms: Some(limit), ..TransactionFilter::default() };
        bench.run(Command::List(RequestId(0), filter));
        match bench.responses.remove(&RequestId(0)) {
            Some(TransactionResponse::Listed(listed)) => listed.len(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(listed(&mut bench, 1_000), 1, "no transaction yet counts as long ago, as in Kafka");
    bench.add(producer(101, 0), 0, NEW);
    bench.advance(Duration::from_secs(1));
    assert_eq!((listed(&mut bench, 999), listed(&mut bench, 1_000)), (1, 0));
}
