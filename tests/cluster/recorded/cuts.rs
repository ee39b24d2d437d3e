//! The network between brokers, and between them and their clients, is cut: for one broker or for
//! all, in both directions or in one.

use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::harness::Cluster;
use crate::namespaces::{is_inside, run_inside};
use crate::networks::{NEEDS, Networks, Side};
use crate::recorded::{BROKERS, Clients, SEED, settings};

use Side::Node;

#[test]
fn client_histories_have_no_anomalies_under_network_partitions() {
    let (_, seed) = settings();
    run_inside("recorded::cuts::inside", &NEEDS, &[(SEED, seed.to_string())]);
}

/// Not a test by itself: the one above runs it in namespaces of its own.
#[test]
#[ignore = "the test of cut networks runs it in namespaces of its own"]
fn inside() {
    if !is_inside() {
        return;
    }
    let (seconds, seed) = settings();
    eprintln!("{SEED}={seed}, {seconds} s");
    let mut networks = Networks::make(3);
    let mut cluster = Cluster::start_on(&networks.hosts(), 1, BROKERS);
    let clients = Clients::start(&cluster, seed);
    let mut rng = StdRng::seed_from_u64(seed);
    let started = Instant::now();
    let mut faults: Vec<Fault> = Vec::new();
    while started.elapsed() < Duration::from_secs(seconds) {
        // Each kind once before any comes again.
        if faults.is_empty() {
            faults = ALL.to_vec();
        }
        let fault = faults.swap_remove(rng.random_range(0..faults.len()));
        let at = (started.elapsed().as_secs_f32(), clients.recorder.acknowledged());
        let what = strike(fault, &mut networks, &mut cluster, &mut rng);
        let lasted = started.elapsed().as_secs_f32() - at.0;
        let acknowledged = clients.recorder.acknowledged() - at.1;
        eprintln!("{:6.1} s {what} for {lasted:.1} s, {acknowledged} acknowledged", at.0);
        std::thread::sleep(Duration::from_millis(rng.random_range(200..1_500)));
    }
    clients.settle(&mut cluster, seed);
}

/// Cuts, waits and heals; now and then a broker dies meanwhile. Returns a description.
fn strike(
    fault: Fault,
    networks: &mut Networks,
    cluster: &mut Cluster,
    rng: &mut StdRng,
) -> String {
    let cuts = fault.cuts(cluster, rng);
    let victim = rng.random_bool(0.25).then(|| rng.random_range(1..=3));
    let pauses = [(); 2].map(|()| Duration::from_millis(rng.random_range(500..2_000)));
    networks.cut(&cuts);
    std::thread::sleep(pauses[0]);
    if let Some(id) = victim {
        cluster.kill(id);
    }
    std::thread::sleep(pauses[1]);
    networks.heal();
    if let Some(id) = victim {
        cluster.spawn(id);
    }
    let death = victim.map(|id| format!(" and the death of {id}")).unwrap_or_default();
    format!("{fault:?} {cuts:?}{death}")
}

/// A way in which networks fail.
#[derive(Debug, Clone, Copy)]
enum Fault {
    /// A broker and the others do not reach each other; clients reach all.
    FromBrokers,
    /// A broker reaches nobody, and nobody reaches it.
    FromAll,
    /// Clients do not reach a broker, which is in touch with the others.
    FromClients,
    /// No broker reaches another.
    Scattered,
    /// Data from a leader does not reach one of the others.
    LeaderUnheard,
    /// Data from one of the others does not reach a leader.
    LeaderDeaf,
    /// Data from the controller reaches no other broker.
    ControllerUnheard,
    /// Data from the others does not reach the controller.
    ControllerDeaf,
}

use Fault::{
    ControllerDeaf, ControllerUnheard, FromAll, FromBrokers, FromClients, LeaderDeaf,
    LeaderUnheard, Scattered,
};

const ALL: &[Fault] = &[
    FromBrokers,
    FromAll,
    FromClients,
    Scattered,
    LeaderUnheard,
    LeaderDeaf,
    ControllerUnheard,
    ControllerDeaf,
];

impl Fault {
    /// Returns the cuts: from one side, to the other.
    fn cuts(self, cluster: &Cluster, rng: &mut StdRng) -> Vec<(Side, Side)> {
        let some = rng.random_range(1..=3);
        let node = match self {
            LeaderUnheard | LeaderDeaf => {
                let topic = &crate::recorded::TOPICS[0];
                cluster.leader(topic.name, rng.random_range(0..topic.partitions))
            }
            ControllerUnheard | ControllerDeaf => cluster.controller(),
            _ => some,
        };
        let others: Vec<i32> = (1..=3).filter(|other| *other != node).collect();
        let one = others[rng.random_range(0..others.len())];
        let to = |others: &[i32]| -> Vec<(Side, Side)> {
            others.iter().map(|other| (Node(node), Node(*other))).collect()
        };
        let back = |cuts: Vec<(Side, Side)>| cuts.into_iter().map(|(from, to)| (to, from));
        let both = |cuts: Vec<(Side, Side)>| back(cuts.clone()).chain(cuts).collect();
        let clients = vec![(Node(node), Side::Clients)];
        match self {
            FromBrokers => both(to(&others)),
            FromAll => both([to(&others), clients].concat()),
            FromClients => both(clients),
            Scattered => both([to(&others), vec![(Node(others[0]), Node(others[1]))]].concat()),
            LeaderUnheard => to(&[one]),
            LeaderDeaf => back(to(&[one])).collect(),
            ControllerUnheard => to(&others),
            ControllerDeaf => back(to(&others)).collect(),
        }
    }
}
