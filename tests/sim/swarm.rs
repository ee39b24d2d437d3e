//! The swarm: the seed draws which features run together, which faults come, and how often.

use std::time::Duration;

use ottla_controller::Build;
use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use crate::faults::Weights;
use crate::mirror::plan::pick;
use crate::options::Options;
use crate::queues::plan::QueuePlan;
use crate::streams::plan::StreamsPlan;
use crate::tiering::plan::{Retention, TieringPlan};
use crate::workload::plan::Plan;

/// Runs that are about one thing. Their checks need a cluster in which little else happens.
const SINGLE: [fn(u64) -> Options; 12] = [
    Options::of,
    Options::of,
    Options::scenarios,
    Options::mirror,
    Options::round_trips,
    Options::queues,
    Options::streams,
    Options::tiering,
    Options::compaction,
    Options::unclean_compaction,
    Options::quorum_outages,
    Options::large_segments,
];

/// Returns the run of that seed. Every other one is a mixture.
pub fn options(seed: u64) -> Options {
    let random: &dyn Random = &SeededRandom::new(mix(seed ^ 0x5a53));
    let options = match random.below(2) {
        0 => pick(random, &SINGLE)(seed),
        _ => mixture(seed, random),
    };
    // Under most other faults the ISR is too seldom whole for tombstones to go.
    let keeps_faults = options.plan.only_compacts() && random.below(2) == 0;
    if keeps_faults || options.plan.loses_values || options.quorum_outage.is_some() {
        return options;
    }
    Options { weights: Weights::drawn(random), ..options }
}

fn mixture(seed: u64, random: &dyn Random) -> Options {
    let one_of = |count| random.below(count) == 0;
    let drawn = Options::drawn(seed);
    let streams = one_of(6).then(|| StreamsPlan::of(seed));
    let mut tiering = one_of(2).then(|| TieringPlan::of(seed));
    tiering.iter_mut().for_each(|tiering| tiering.is_unclean = false);
    let queue = one_of(2).then(|| {
        let queue = QueuePlan::of(seed);
        // Another partition would change the application's tasks.
        let grows = queue.grows && streams.is_none();
        QueuePlan { deposes: false, loses_state: false, has_crowd: false, grows, ..queue }
    });
    let tiering = tiering.map(|it| if queue.is_some() { it.with_a_queue() } else { it });
    let usual = Plan::of(seed);
    let has_features = streams.is_some() || tiering.is_some() || queue.is_some();
    let plan = Plan {
        partitions: streams.map_or(usual.partitions.min(3), |streams| streams.partitions),
        // The application begins as their group.
        members: if streams.is_some() { Vec::new() } else { usual.members.clone() },
        // Producers may be forgotten then.
        upkeep: usual.upkeep || tiering.is_some_and(|it| it.retention != Retention::Forever),
        moves: usual.moves || queue.is_some(),
        leisure: if has_features { pick(random, &[12, 25]) } else { pick(random, &[2, 10]) },
        extras: queue.map(|queue| queue.extras).unwrap_or_default(),
        tiering,
        compacts: one_of(4),
        ..usual
    };
    Options {
        nodes: if streams.is_some() { 3 } else { drawn.nodes.min(5) },
        working: Duration::from_secs(7),
        faults: true,
        scripted: false,
        fills: false,
        walled: false,
        copied: false,
        old_build: one_of(4).then(last_release),
        // A quorum of two has no node to spare.
        has_outage: one_of(2) && !plan.votes,
        looks_for_leaks: true,
        plan,
        queue,
        streams,
        ..drawn
    }
}

/// Today's code, held to what 0.3.0 says to its peers.
fn last_release() -> Build {
    Build { release: "0.3.0".to_owned(), newest: 7, ..Build::this() }
}
