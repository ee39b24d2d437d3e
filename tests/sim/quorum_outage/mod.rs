//! Brokers without a controller (rule `outage`): they have to go on, but never behind a successor.
//!
//! - [`plan`]: what happens
//! - [`prober`]: a client that keeps asking all replicas, whoever leads
//! - [`revoker`]: an administrator who takes access away meanwhile

pub mod plan;
mod prober;
mod revoker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::Image;
use ottla_types::{LeaderEpoch, TopicPartition};
use parking_lot::Mutex;
use turmoil::Sim;

use crate::workload::Surroundings;
use crate::world::machine::Machine;
use plan::{Course, OutagePlan, PAIRS, START};
use prober::{Probe, Served};
use revoker::Revocations;

const MACHINE: &str = "o0";

/// The longest pause of a partition while nothing fails but the quorum.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

pub struct QuorumOutage {
    plan: OutagePlan,
    around: Surroundings,
    until: Duration,
    served: Arc<Mutex<Vec<Served>>>,
    revocations: Revocations,
    /// By partition.
    latest_epochs: BTreeMap<i32, LeaderEpoch>,
    /// Since when a node without a lease takes itself for the leader although a later one has begun; by partition and node.
    deposed_since: BTreeMap<(i32, i32), Duration>,
    last_served: BTreeMap<(i32, Probe), Duration>,
}

impl QuorumOutage {
    pub fn start(
        plan: OutagePlan,
        until: Duration,
        sim: &mut Sim<'_>,
        around: &Surroundings,
    ) -> QuorumOutage {
        around.trace.note("run", format_args!("{plan:?}"));
        let (served, around) =
            (Arc::default(), Surroundings { machine: MACHINE.to_owned(), ..around.clone() });
        let revocations = Revocations::default();
        let probing = prober::run(around.clone(), plan, until, Arc::clone(&served));
        let revoking = revocations.clone().run(around.clone(), plan);
        sim.client(MACHINE, async { futures::future::try_join(probing, revoking).await.map(drop) });
        let probes = (0..around.nodes).flat_map(|index| Probe::ALL.map(|it| ((index, it), START)));
        let (latest_epochs, deposed_since) = Default::default();
        QuorumOutage {
            plan,
            until,
            served,
            revocations,
            latest_epochs,
            deposed_since,
            last_served: probes.collect(),
            around,
        }
    }

    /// # Errors
    /// A deposed leader has answered, a broker serves by revoked ACLs, or a calm outage has cost something.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        newest: Option<&Arc<Image>>,
    ) -> Result<(), String> {
        let now = self.around.trace.now();
        self.revocations.check(machines, now)?;
        for index in 0..self.around.nodes {
            self.look_at_leaders(index, machines, now);
        }
        for Served { partition, node, probe, sent } in std::mem::take(&mut *self.served.lock()) {
            if let Some(since) = self.deposed_since.get(&(partition, node)).filter(|it| **it < sent)
            {
                return Err(format!(
                    "n{node} has served {probe:?} of {sent:?} for {PAIRS}-{partition}, which another leads since {since:?}"
                ));
            }
            self.last_served.insert((partition, probe), now.max(START));
        }
        match newest
            .filter(|_| self.plan.course == Course::Calm && (START..self.until).contains(&now))
        {
            Some(image) => self.check_calm(image, now),
            None => Ok(()),
        }
    }

    fn look_at_leaders(&mut self, index: i32, machines: &[Arc<Machine>], now: Duration) {
        let name = TopicPartition::new(PAIRS, index);
        for machine in machines {
            let replica = machine.server().and_then(|it| it.replicas()?.partition(&name).ok());
            let is_deposed = replica.is_some_and(|replica| {
                let Some(epoch) = replica.leadership_epoch() else { return false };
                let latest = self.latest_epochs.entry(index).or_insert(epoch);
                *latest = epoch.max(*latest);
                epoch < *latest && !replica.may_answer()
            });
            if is_deposed {
                self.deposed_since.entry((index, machine.id)).or_insert(now);
            } else {
                self.deposed_since.remove(&(index, machine.id));
            }
        }
    }

    fn check_calm(&self, image: &Image, now: Duration) -> Result<(), String> {
        if let Some(((index, probe), at)) =
            self.last_served.iter().find(|(_, at)| now > **at + LONGEST_PAUSE)
        {
            return Err(format!(
                "only the quorum is away, and {PAIRS}-{index} serves no {probe:?} since {at:?}"
            ));
        }
        match image
            .partitions()
            .find(|(topic, _, it)| topic.name.as_str() == PAIRS && it.isr.len() < 2)
        {
            Some((_, index, it)) => {
                Err(format!("only the quorum was away, and {PAIRS}-{index} has become {it:?}"))
            }
            None => Ok(()),
        }
    }
}
