//! Balances and heals the cluster while this node is the active controller. All controllers look at what
//! happens, so that the next one can go on at once. The decisions are made in
//! `controller::machine::balancing`; this asks for them, and finds what partitions weigh.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;

use crate::own_client::OwnClient;
use ottla_client::ClientFailure;
use ottla_client::log_sizes::LogSizes;
use ottla_config::{BalanceMode, LiveConfig};
use ottla_controller::machine::balancing::{Calm, Due, MOVES_AT_A_TIME, Patience, due, spread};
use ottla_controller::machine::{BalanceStep, Command, OwnMove, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::Image;
use ottla_metadata::balance::Weights;
use ottla_metadata::layout::Layout;
use ottla_metadata::plan::cost;
use ottla_storage::{Offload, offload};
use ottla_types::{Clock, Monotonic, NodeId, TopicId};

/// The longest pause between two looks.
const PAUSE: Duration = Duration::from_secs(1);
/// The shortest one, in clusters that wait for less.
const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
/// The controller's time to decide.
const PATIENCE: Duration = Duration::from_secs(5);

/// What balances the cluster.
pub struct Balancer {
    pub live: LiveConfig,
    pub controller: Arc<Controller>,
    pub client: OwnClient,
    pub offload: Arc<dyn Offload>,
    pub clock: Arc<dyn Clock>,
}

/// The rest of a plan, and when the last one was made.
#[derive(Debug, Default)]
struct Plan {
    moves: VecDeque<OwnMove>,
    made_at: Option<Monotonic>,
}

impl Plan {
    /// True if the next moves may begin at once: most of those before are over.
    fn goes_on(&self, image: &Image) -> bool {
        !self.moves.is_empty() && image.own_moves().count() * 2 <= MOVES_AT_A_TIME
    }
}

impl Balancer {
    /// Runs until the node stops.
    pub async fn run(self) {
        let metadata = self.controller.metadata();
        let mut versions = metadata.subscribe();
        let mut calm = Calm::new(&metadata.image(), self.clock.monotonic());
        let (mut plan, mut next) = (Plan::default(), self.clock.monotonic());
        loop {
            let pause = next.since(self.clock.monotonic());
            if let Ok(Err(_)) = tokio::time::timeout(pause, versions.changed()).await {
                return;
            }
            // It looks at every change: a small move of its own is over before the next round.
            versions.borrow_and_update();
            let (image, now) = (metadata.image(), self.clock.monotonic());
            calm.look(&image, now);
            if next.since(now).is_zero() || plan.goes_on(&image) {
                let patience = self.live.at(&image).balance.patience;
                self.act(&image, &mut calm, patience, &mut plan).await;
                let pause = (patience.calm.min(patience.away) / 4).clamp(SHORTEST_PAUSE, PAUSE);
                next = self.clock.monotonic().plus(pause);
            }
        }
    }

    /// Does what is due, if this node is the active controller.
    async fn act(&self, image: &Arc<Image>, calm: &mut Calm, patience: Patience, plan: &mut Plan) {
        let now = self.clock.monotonic();
        let staying = calm.new_topics(patience.calm, now);
        let mode = self.live.current().balance.mode(image);
        let is_ours = self.controller.is_active() && mode == BalanceMode::Automatic;
        match if is_ours { due(image, calm, patience, now) } else { Due::Nothing } {
            Due::Nothing => *plan = Plan::default(),
            Due::Step(step) => {
                *plan = Plan::default();
                self.take(step).await;
            }
            Due::Spread => self.spread(image, plan, staying, patience.calm).await,
        }
    }

    /// Makes a plan, or goes on with it, a few partitions at a time.
    async fn spread(
        &self,
        image: &Arc<Image>,
        plan: &mut Plan,
        staying: BTreeSet<TopicId>,
        pause: Duration,
    ) {
        let (now, under_way) = (self.clock.monotonic(), image.own_moves().count());
        if !plan.moves.is_empty() {
            let room = MOVES_AT_A_TIME.saturating_sub(under_way).min(plan.moves.len());
            let next: Vec<OwnMove> = plan.moves.drain(..room).collect();
            if !next.is_empty() && !self.take(BalanceStep::Move(next)).await {
                *plan = Plan::default();
            }
        } else if under_way > 0 {
            // The last moves of a plan, or of the controller before this one.
        } else if plan.made_at.is_some() && image.balancing.is_spreading {
            self.take(BalanceStep::IsEven).await;
        } else if plan.made_at.is_none_or(|made| now.since(made) >= pause) {
            match self.plan(image, staying).await {
                Ok(moves) => *plan = Plan { moves, made_at: Some(now) },
                Err(failure) => tracing::info!("the sizes of partitions are not known: {failure}"),
            }
        }
    }

    async fn plan(
        &self,
        image: &Arc<Image>,
        staying: BTreeSet<TopicId>,
    ) -> Result<VecDeque<OwnMove>, ClientFailure> {
        let (sizes, weights) = self.weights().await?;
        let image = Arc::clone(image);
        // With many partitions this takes a while.
        let planned = offload(&*self.offload, move || {
            let moves = spread(&image, &weights, &staying);
            let new =
                moves.iter().filter_map(|it| Some((it.topic_partition.clone(), it.to.clone()?)));
            let cost = cost(&Layout::of(&image), &weights.bytes, &new.collect());
            cost.check_disks(|broker| sizes.usable_bytes(broker)).map(|()| moves)
        });
        let planned = match planned.await {
            Ok(Ok(moves)) => moves,
            Ok(Err(obstacle)) => {
                tracing::warn!("partitions are not spread evenly: {obstacle}");
                Vec::new()
            }
            Err(error) => {
                tracing::warn!("partitions cannot be spread evenly: {error}");
                Vec::new()
            }
        };
        if !planned.is_empty() {
            tracing::info!(partitions = planned.len(), "partitions are to be spread evenly");
        }
        Ok(planned.into())
    }

    async fn weights(&self) -> Result<(LogSizes, Weights), ClientFailure> {
        let cluster = self.client.cluster()?;
        let brokers = cluster.live_brokers().await?;
        let requests = brokers.keys().map(|broker| cluster.log_dirs(*broker));
        let mut sizes = LogSizes::default();
        for (broker, log_dirs) in brokers.keys().zip(try_join_all(requests).await?) {
            sizes.add(*broker, &log_dirs);
        }
        let bandwidth = cluster.bandwidth().await?;
        let weights = Weights { bytes: sizes.largest(), bandwidth };
        Ok((sizes, weights))
    }

    /// Has a step decided. Returns true if all of it was done.
    async fn take(&self, step: BalanceStep) -> bool {
        log_step(&step);
        let deadline = self.clock.monotonic().plus(PATIENCE);
        let command = Command::Balance(step);
        match self.controller.submit(command, Submitter::internal(deadline)).await {
            Ok(Reply::Done) => true,
            Ok(Reply::ReassignedPartitions(results)) => {
                let refused = results.into_iter().filter_map(|one| {
                    one.result.err().map(|refusal| (one.topic_partition, refusal))
                });
                let refused: Vec<_> = refused.collect();
                for (partition, refusal) in &refused {
                    tracing::info!(%partition, "the replicas stay where they are: {refusal}");
                }
                refused.is_empty()
            }
            other => {
                tracing::info!(?other, "nothing is moved now");
                false
            }
        }
    }
}

/// Says in the log what is about to happen, and why.
fn log_step(step: &BalanceStep) {
    match step {
        BalanceStep::Move(moves) => {
            for OwnMove { topic_partition, from, to, cause } in moves {
                match to {
                    Some(to) => tracing::info!(
                        partition = %topic_partition, from = %Nodes(from), to = %Nodes(to),
                        "replicas are moved, because {cause}"
                    ),
                    None => tracing::info!(
                        partition = %topic_partition,
                        "a move of replicas is given up: it has no end, or is not needed any more"
                    ),
                }
            }
        }
        BalanceStep::IsEven => tracing::info!("partitions are spread evenly over the brokers"),
        BalanceStep::TooManyAway(brokers) if brokers.is_empty() => {
            tracing::info!("lost replicas are re-created on other brokers again");
        }
        BalanceStep::TooManyAway(brokers) => {
            let brokers: Vec<NodeId> = brokers.iter().copied().collect();
            tracing::warn!(
                "brokers {} are away at the same time: their replicas are not re-created on others; \
                 see to the network, the power or the machines",
                Nodes(&brokers)
            );
        }
    }
}

struct Nodes<'a>(&'a [NodeId]);

impl fmt::Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.0.iter().enumerate() {
            write!(f, "{}{node}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}
