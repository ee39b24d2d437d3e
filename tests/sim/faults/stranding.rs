//! Kills the replicas of the compacted topic in turn, so that one leads with old records, or with half a copy.

use std::sync::Arc;
use std::time::Duration;

use ottla_types::{Random, TopicPartition};

use super::kind::Kind;
use super::quorum_outages::Planned;
use crate::ending;
use crate::workload::table::TABLE;
use crate::world::machine::Machine;

/// Returns one round of kills, the first one last. At most two nodes are down at a time.
pub fn plan(machines: &[Arc<Machine>], now: Duration, random: &dyn Random) -> Vec<Planned> {
    let image = ending::newest_image(machines);
    let partition = image.as_ref().and_then(|it| it.partition(&TopicPartition::new(TABLE, 0)));
    let Some((partition, leader)) = partition.and_then(|it| Some((it, it.leader?))) else {
        return Vec::new();
    };
    let mut followers = partition.replicas.iter().filter(|node| **node != leader);
    let Some(first) = followers.next() else { return Vec::new() };
    let ms = |least, more| Duration::from_millis(least + random.below(more));
    let returns = now + ms(1_800, 1_200);
    // It may copy a part of the compacted log first.
    let leader_dies = returns + ms(0, 300);
    let mut planned = vec![(leader_dies..leader_dies + ms(500, 2_000), Kind::Killed(leader.0))];
    // That one has more, and returns before the leader or after it.
    let second =
        followers.map(|it| (now + ms(0, 1_500)..leader_dies + ms(200, 2_000), Kind::Killed(it.0)));
    planned.extend(second);
    planned.push((now..returns, Kind::Killed(first.0)));
    planned
}
