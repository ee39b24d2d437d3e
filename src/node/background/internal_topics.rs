//! Gives internal topics more replicas while this node is the active controller. The decisions are made in
//! `controller::machine::balancing::growth`; this finds out which keys are set, and takes the steps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::own_client::OwnClient;
use ottla_client::ClientFailure;
use ottla_client::configs::{ConfigSource, Resource, ResourceType};
use ottla_controller::machine::balancing::growth::{Growth, KEYS, Reductions, SetKeys, growth};
use ottla_controller::machine::{AlterAccess, Command, Reply};
use ottla_controller::{Controller, Submitter};
use ottla_metadata::Image;
use ottla_types::{BrokerEpoch, Clock, NodeId};

/// The pause between two steps.
const PAUSE: Duration = Duration::from_millis(500);
/// The controller's time to decide.
const PATIENCE: Duration = Duration::from_secs(5);
/// Kafka's number for the source of a value that nobody has set.
const DEFAULT: ConfigSource = ConfigSource(5);

/// The keys that brokers have set, with the registration that was asked. They change only with a restart.
type KeysOfBrokers = BTreeMap<NodeId, (BrokerEpoch, SetKeys)>;

/// What lets internal topics grow.
pub struct InternalTopics {
    /// The keys that are set on this node.
    pub set: SetKeys,
    pub controller: Arc<Controller>,
    pub client: OwnClient,
    pub clock: Arc<dyn Clock>,
}

impl InternalTopics {
    /// Runs until the node stops.
    pub async fn run(self) {
        let metadata = self.controller.metadata();
        let mut versions = metadata.subscribe();
        let (mut reductions, mut known) = (Reductions::default(), KeysOfBrokers::new());
        let (mut next, mut logged) = (self.clock.monotonic(), None);
        loop {
            let pause = next.since(self.clock.monotonic());
            if let Ok(Err(_)) = tokio::time::timeout(pause, versions.changed()).await {
                return;
            }
            // Every controller looks at every change, so that the next one knows what people did.
            versions.borrow_and_update();
            let image = metadata.image();
            reductions.look(&image);
            if next.since(self.clock.monotonic()).is_zero() {
                let failure = self.act(&image, &reductions, &mut known).await.err();
                if let Some(why) = failure.as_ref().filter(|_| failure != logged) {
                    tracing::warn!("internal topics cannot get more replicas yet: {why}");
                }
                (next, logged) = (self.clock.monotonic().plus(PAUSE), failure);
            }
        }
    }

    /// Does what is due, if this node is the active controller.
    async fn act(
        &self,
        image: &Image,
        reductions: &Reductions,
        known: &mut KeysOfBrokers,
    ) -> Result<(), String> {
        if !self.controller.is_active() {
            return Ok(());
        }
        known.retain(|node, (epoch, _)| {
            image.broker(*node).is_some_and(|broker| broker.broker_epoch == *epoch)
        });
        let of_brokers = known.values().flat_map(|(_, set)| set);
        let set: SetKeys = self.set.iter().chain(of_brokers).copied().collect();
        let Some(step) = growth(image, &set, reductions) else { return Ok(()) };
        // The keys are the brokers': the file of a controller need not have them.
        let unknown =
            image.brokers.values().filter(|it| it.is_active() && !known.contains_key(&it.node_id));
        let unknown: Vec<_> = unknown.map(|it| (it.node_id, it.broker_epoch)).collect();
        if unknown.is_empty() {
            return self.take(step).await;
        }
        // The metadata may change meanwhile, so the step is decided anew in the next round.
        for (node, epoch) in unknown {
            let set = self.set_on(node).await;
            let set =
                set.map_err(|why| format!("broker {node} does not tell its settings: {why}"))?;
            known.insert(node, (epoch, set));
        }
        Ok(())
    }

    async fn set_on(&self, broker: NodeId) -> Result<SetKeys, ClientFailure> {
        let resource = Resource { resource_type: ResourceType::Broker, name: broker.to_string() };
        let cluster = self.client.cluster()?;
        let configs = cluster.describe_config(&resource).await?;
        let is_set = |key: &&str| configs.iter().any(|it| it.name == *key && it.source != DEFAULT);
        Ok(KEYS.into_iter().filter(is_set).collect())
    }

    /// Has a step decided, and says why in the log and the timeline.
    async fn take(&self, step: Growth) -> Result<(), String> {
        let sentence = step.to_string();
        let refusal = match self.submit(step.into_command()).await? {
            Reply::ReassignedPartitions(all) => all.into_iter().find_map(|it| it.result.err()),
            Reply::AlteredConfigs(all) => all.into_iter().find_map(|it| it.result.err()),
            other => return Err(format!("the controller answers {other:?}")),
        };
        if let Some(refusal) = refusal {
            return Err(refusal.to_string());
        }
        tracing::info!("{sentence}");
        // The step is taken either way. A low metadata.version has no place for the sentence.
        let _ = self.submit(Command::AlterAccess(AlterAccess::Notices(vec![sentence]))).await;
        Ok(())
    }

    async fn submit(&self, command: Command) -> Result<Reply, String> {
        let submitter = Submitter::internal(self.clock.monotonic().plus(PATIENCE));
        self.controller.submit(command, submitter).await.map_err(|error| error.to_string())
    }
}
