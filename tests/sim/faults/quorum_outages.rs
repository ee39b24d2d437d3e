//! The faults of a run about rule `outage`. They last for several sessions, which random ones seldom do.

use std::cmp::Reverse;
use std::ops::Range;
use std::time::Duration;

use ottla_types::Random;
use ottla_types::random::{SeededRandom, mix};

use super::kind::{CONTROLLER, Kind};
use crate::options::Options;
use crate::quorum_outage::plan::{Course, START};

pub type Planned = (Range<Duration>, Kind);

/// Returns the run's faults, the first one last.
pub fn plan(options: &Options) -> Vec<Planned> {
    let Some(plan) = options.quorum_outage else { return Vec::new() };
    let random: &dyn Random = &SeededRandom::new(mix(options.seed ^ 0x0a7a));
    let (nodes, start, end) = (options.nodes, START, plan.end);
    let after = |least_ms, more_ms| start + Duration::from_millis(least_ms + random.below(more_ms));
    // The two share a partition. The first is a voter.
    let one = 1 + i32::try_from(random.below(options.voters().unsigned_abs().into())).unwrap();
    let next = one % nodes + 1;
    // The others keep a quorum. Two of four and three of five are not outnumbered, and depend on their replicas' word alone.
    let side = match nodes {
        5 if plan.course == Course::MostBrokersAreCutOff => vec![one, 4, 5],
        4 => vec![one, 4],
        5 if random.below(2) == 0 => vec![one, next],
        _ => vec![one],
    };
    let service = [None, None, Some(CONTROLLER)][random.below(3) as usize];
    let apart =
        |service| Kind::cut_where(nodes, service, |a, b| side.contains(&a) != side.contains(&b));
    let split = apart(service);
    let mut planned = match plan.course {
        Course::Calm => vec![(start..end, Kind::no_quorum(nodes))],
        Course::BrokerRestarts => {
            vec![
                (start..end, Kind::no_quorum(nodes)),
                (after(0, 3_000)..after(3_000, 3_000), Kind::Killed(one)),
            ]
        }
        Course::Split | Course::MostBrokersAreCutOff => vec![(start..end, split)],
        Course::QuorumReturnsBehindACut => {
            let back = after(2_200, 600);
            // Confirmations that are still valid when the successor begins are the hard case.
            let cut = back + Duration::from_millis(random.below(2_500));
            let unheard = apart(Some(CONTROLLER));
            vec![(start..back, Kind::no_quorum(nodes)), (start..end, unheard), (cut..end, split)]
        }
        Course::OutOfSyncReplicaIsLeft => {
            let back = after(800, 600);
            vec![(start..back, Kind::Killed(next)), (back..end, split)]
        }
    };
    planned.sort_by_key(|(during, _)| Reverse(during.start));
    planned
}
