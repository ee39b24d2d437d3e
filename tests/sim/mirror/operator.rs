//! The operator: starts the mirror, promotes it, and verifies the copy.

use std::sync::Arc;
use std::time::Duration;

use ottla_client::mirrors::{MirrorStart, Promotion, PromotionProgress};
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_protocol::own::verify_mirror::VerifyMirrorRequest;
use ottla_types::{Offset, Random};

use super::scene::Scene;
use super::source::{self, BROKERS, PartitionName};
use crate::client::Client;
use crate::workload::consumer::{EARLIEST, end_of_log};
use crate::workload::{Surroundings, TOPIC};
use crate::world::clock::SimClock;
use crate::world::network::SimNetwork;

const NAME: &str = "operator";

/// The pause before a command is repeated.
const PAUSE: Duration = Duration::from_millis(100);

/// The time after which a command is given up, and another broker is asked.
const PATIENCE: Duration = Duration::from_secs(3);

/// The same for a forced promotion, which may first wait for a source that is gone.
const FORCED_PATIENCE: Duration = Duration::from_secs(15);

/// The time for which the source's clients go on after the promotion.
const LINGER: Duration = Duration::from_millis(800);

struct Operator {
    around: Surroundings,
    scene: Arc<Scene>,
    random: Arc<dyn Random>,
    client: Client,
    is_forced: bool,
}

pub async fn run(around: Surroundings, scene: Arc<Scene>) -> turmoil::Result {
    let (plan, random, client) = (scene.plan, around.random(NAME), around.client(NAME));
    let mut operator = Operator { around, scene, random, client, is_forced: plan.is_forced };
    operator.start(vec!["*".to_owned()]).await;
    tokio::time::sleep(plan.promotion_at.saturating_sub(operator.around.trace.now())).await;
    operator.scene.until(|scene| scene.progress.lock().divergence.is_none()).await;
    if plan.awaits_log_starts {
        operator.await_log_starts().await;
    }
    if plan.is_source_lost {
        operator.take_source_down(Duration::from_secs(3_600));
    }
    if plan.is_one_by_one {
        operator.promote(vec![TOPIC.to_owned()]).await?;
    }
    let mut late = operator.scene.source.lock().names();
    late.retain(|name| !operator.scene.progress.lock().copies.contains_key(name));
    operator.promote(Vec::new()).await?;
    let late = late.into_iter().map(|(topic, _)| topic).filter(|_| operator.is_forced);
    operator.scene.operator.lock().late_topics.extend(late);
    if plan.is_source_lost {
        operator.take_source_down(Duration::ZERO);
    }
    operator.scene.operator.lock().has_promoted = true;
    operator.scene.source.lock().abandoned_at = Some(operator.around.trace.now() + LINGER);
    operator.include_groups().await;
    operator.verify_all().await?;
    operator.scene.operator.lock().has_verified = true;
    if operator.is_forced {
        // A former driver's request may come late.
        loop {
            tokio::time::sleep(LINGER).await;
            operator.include_groups().await;
        }
    }
    Ok(())
}

impl Operator {
    async fn start(&self, topics: Vec<String>) {
        let addresses =
            BROKERS.map(|broker| format!("{}:{}", source::MACHINE, source::port(broker)));
        // A run is too short for the usual timeouts.
        let timeouts = [
            ("request.timeout.ms", "2000"),
            ("socket.connection.setup.timeout.ms", "500"),
            ("default.api.timeout.ms", "3000"),
        ];
        let start = MirrorStart {
            bootstrap_servers: addresses.join(","),
            properties: timeouts.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            topics,
            groups: vec!["*".to_owned()],
            ..MirrorStart::default()
        };
        while self.command("start", self.cluster().start_mirror(&start)).await.is_none() {}
        self.around.trace.note(NAME, "has started the mirror");
    }

    /// Has offsets copied again, if a forced promotion has ended that.
    async fn include_groups(&self) {
        if !self.is_forced {
            return;
        }
        let status = self.command("status", self.cluster().mirror_status()).await;
        let sources = status.unwrap_or_default().sources;
        if sources.iter().any(|source| !source.excluded_groups.is_empty()) {
            self.start(Vec::new()).await;
        }
    }

    /// Waits until the clients' topic begins where the source's did when the wait began.
    async fn await_log_starts(&mut self) {
        for (partition, index) in (0..self.around.plan.partitions).zip(0..) {
            let due = self.scene.source.lock().partition((TOPIC, index)).unwrap().log.start;
            while self.log_start(partition).await.is_none_or(|start| start < due) {
                self.client.forget(TOPIC);
                self.wait_for(format!("{TOPIC}-{partition} does not begin at {due}")).await;
            }
        }
    }

    async fn log_start(&mut self, partition: i32) -> Option<Offset> {
        let (_, leader) = self.client.leader(TOPIC, partition).await?;
        end_of_log(&mut self.client, &leader, TOPIC, partition, EARLIEST).await
    }

    fn take_source_down(&self, time: Duration) {
        BROKERS.into_iter().for_each(|broker| self.scene.source.lock().kill(broker, time));
    }

    /// Promotes those topics, or all. It uses force where it has to.
    async fn promote(&mut self, topics: Vec<String>) -> turmoil::Result {
        loop {
            let (topics, is_forced) = (topics.clone(), self.is_forced);
            let promotion = Promotion { topics, is_forced, ..Promotion::default() };
            let cluster = self.cluster();
            let report = self.command("promote", cluster.promote_mirrored(&promotion)).await;
            let Some(report) = report else { continue };
            if report.progress == PromotionProgress::Promoted {
                self.around.trace.note(NAME, format_args!("has promoted {:?}", report.topics));
                return Ok(());
            }
            self.wait_for(format!("promote: {:?}, {:?}", report.progress, report.missing)).await;
            if !self.is_forced && self.sees_halt().await? {
                // It has to stay halted meanwhile, also under another leader.
                tokio::time::sleep(Duration::from_millis(self.random.below(3_000))).await;
                self.is_forced = true;
            }
        }
    }

    /// True if the status has a halted partition. That needs a cause, and a sentence.
    async fn sees_halt(&self) -> Result<bool, String> {
        let status = self.command("status", self.cluster().mirror_status()).await;
        let mut is_halted = false;
        for (topic, status) in status.unwrap_or_default().topics {
            for (index, partition) in status.partitions.iter().filter(|(_, it)| it.is_halted) {
                let name = (source::topic_name(&topic).unwrap(), usize::try_from(index.0).unwrap());
                let Some(problem) = &partition.problem else {
                    return Err(format!("{topic}-{index} is halted without a word"));
                };
                if !self.scene.source.lock().has_diverged(name) {
                    return Err(format!("{topic}-{index} is halted without cause: {problem}"));
                }
                self.around.trace.note(NAME, format_args!("{topic}-{index} is halted: {problem}"));
                is_halted = true;
            }
        }
        Ok(is_halted)
    }

    /// Checks that a plain promotion has left no topic behind, and that `verify` accepts each true copy.
    async fn verify_all(&mut self) -> turmoil::Result {
        self.scene.until(|scene| scene.progress.lock().end((TOPIC, 0)).is_some()).await;
        tokio::time::sleep(PAUSE).await;
        let names = self.scene.source.lock().names();
        for name in names {
            if self.scene.progress.lock().end(name).is_none() {
                if !self.is_forced {
                    return Err(format!("{name:?} was left behind by a plain promotion").into());
                }
            } else if !self.scene.source.lock().has_diverged(name) {
                self.verify(name).await?;
            }
        }
        Ok(())
    }

    async fn verify(&mut self, (topic, index): PartitionName) -> turmoil::Result {
        let partition = i32::try_from(index)?;
        let mut request =
            VerifyMirrorRequest { topic: topic.into(), partition, ..Default::default() };
        loop {
            let response = match self.client.leader(topic, partition).await {
                Some((_, leader)) => self.client.ask_at(&leader, 0, &request).await.ok(),
                None => None,
            };
            match response {
                Some(response) if response.error_code == 0 => {
                    if let Some(difference) = response.difference {
                        return Err(format!("verify, of {topic}-{index}: {difference}").into());
                    }
                    if response.next_offset >= response.end_offset {
                        return Ok(());
                    }
                    request.from_offset = response.next_offset;
                    request.to_offset = response.end_offset;
                }
                other => {
                    self.client.forget(topic);
                    let error = other.map(|it| (it.error_code, it.error_message));
                    self.wait_for(format!("verify, of {topic}-{index}: {error:?}")).await;
                }
            }
        }
    }

    /// Returns a client as each command makes it, for a random broker.
    fn cluster(&self) -> Cluster {
        let options = ClusterOptions::new(&self.client.any().to_string(), NAME).unwrap();
        let options = ClusterOptions { connect_timeout: Duration::from_millis(500), ..options };
        let network = SimNetwork::new(&self.around.machine, &self.around.links);
        let clock = SimClock::begin(Arc::clone(&self.around.trace), Arc::default(), Arc::default());
        Cluster::new(options, Arc::new(network), Arc::new(clock))
    }

    /// Runs a command. After a failure it pauses, and returns none.
    async fn command<T>(
        &self,
        name: &str,
        call: impl Future<Output = Result<T, ClientFailure>>,
    ) -> Option<T> {
        let is_slow = self.is_forced && name == "promote";
        let patience = if is_slow { FORCED_PATIENCE } else { PATIENCE };
        let failure = match tokio::time::timeout(patience, call).await {
            Ok(Ok(outcome)) => {
                self.around.recorder.answered();
                return Some(outcome);
            }
            Ok(Err(failure)) => failure.to_string(),
            Err(_) => "no answer".to_owned(),
        };
        self.wait_for(format!("{name}: {failure}")).await;
        None
    }

    async fn wait_for(&self, reason: String) {
        self.around.trace.note(NAME, &reason);
        self.scene.operator.lock().waits_for = reason;
        tokio::time::sleep(PAUSE).await;
    }
}
