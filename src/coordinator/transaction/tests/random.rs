//! Clients of both protocols, failovers and time-outs at random. What a client was told must stay
//! true, and the log alone must give the same state.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

/// A client as it sees itself.
#[derive(Debug, Clone, Copy)]
struct Client {
    producer: ProducerIdAndEpoch,
    is_open: bool,
    protocol: bool,
}

#[test]
fn acknowledged_outcomes_hold_under_random_clients_and_failovers() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut bench = Bench::new();
        if seed % 2 == 1 {
            bench.init(None);
            bench.skip_to_epoch(i16::MAX - random.random_range(2..12));
        }
        let mut clients: Vec<Client> = Vec::new();
        // The outcome of each transaction, by the producer that was told.
        let mut outcomes: BTreeMap<ProducerIdAndEpoch, bool> = BTreeMap::new();
        let mut highest = producer(0, 0);
        for _ in 0..200 {
            let present = bench.machine.transactions.get(ID).map(|it| it.producer_after());
            assert!(present.is_none_or(|present| present >= highest), "seed {seed}: {present:?}");
            highest = present.unwrap_or(highest);
            match random.random_range(0..10) {
                0 => {
                    if let TransactionResponse::Producer(producer) = bench.init(None) {
                        let protocol = random.random_range(0..2) == 0;
                        clients.push(Client { producer, is_open: false, protocol });
                    }
                }
                1 => bench.fail_over(),
                2 => bench.advance(Duration::from_secs(random.random_range(1..50))),
                3 | 4 => _ = bench.write_markers(),
                _ if clients.is_empty() => {}
                step => {
                    let last = clients.len() - 1;
                    let at = if random.random_range(0..4) > 0 { last } else { 0 };
                    let client = &mut clients[at];
                    let committed = random.random_range(0..2) == 0;
                    match step {
                        5..=7 => {
                            let partition = random.random_range(0..3);
                            let added = bench.add(client.producer, partition, client.protocol);
                            client.is_open |= added == TransactionResponse::Done;
                            let is_latest = at == last;
                            assert!(
                                is_latest || added != TransactionResponse::Done,
                                "seed {seed}: a zombie"
                            );
                        }
                        _ if client.is_open => {
                            let ended = client.producer;
                            let response = bench.end(ended, committed, client.protocol);
                            if let TransactionResponse::Producer(next) = response {
                                let known = outcomes.insert(ended, committed);
                                let is_new = client.protocol == NEW;
                                assert!(!is_new || known.is_none_or(|it| it == committed));
                                (client.producer, client.is_open) = (next, false);
                            }
                        }
                        _ => {}
                    }
                }
            }
            assert!(clients.iter().all(|it| it.producer.epoch.0 < i16::MAX), "seed {seed}");
            for marking in &bench.markings {
                let state = bench.transaction();
                if state.producer == marking.producer && state.state.preparing().is_some() {
                    assert_eq!(state.state.preparing(), Some(marking.committed), "seed {seed}");
                }
            }
        }
        let mut replayed = Bench::replaying(&bench.log, LeaderEpoch(9));
        for (id, transaction) in &mut bench.machine.transactions {
            let again = replayed.machine.transactions.remove(id).unwrap();
            assert_eq!(*transaction, again, "seed {seed}");
        }
    }
}
