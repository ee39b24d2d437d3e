//! What the operator does to sleepers: wakes and cancels some, and in the end wakes those that would outlast
//! the run.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, CANCEL, WAKE};
use ottla_protocol::own::describe_sleepers::{DescribeSleepersRequest, MAX_SLEEPERS};
use ottla_types::{ErrorCode, Offset, Random};

use super::history::{Alteration, Change, Chosen};
use super::plan::GROUP;
use super::scene::Scene;
use super::worker::member::address;
use crate::client::Client;
use crate::workload::{Surroundings, TOPIC};

const NAME: &str = "waker";

/// Brokers do not advertise these APIs, so the version is not agreed on.
const VERSION: i16 = 0;

/// The longest pause between two changes, in milliseconds.
const PAUSE_MS: u64 = 500;

/// A sleeper that is due later than this has a delay of a day, or got its time from a clock that had jumped.
const FAR_MS: i64 = 600_000;

pub struct Waker {
    around: Surroundings,
    scene: Arc<Scene>,
    random: Arc<dyn Random>,
    client: Client,
}

impl Waker {
    pub fn new(around: &Surroundings, scene: &Arc<Scene>) -> Waker {
        let (random, client) = (around.random(NAME), around.client(NAME));
        Waker { around: around.clone(), scene: Arc::clone(scene), random, client }
    }

    /// Changes sleepers now and then, if the plan says so. Returns at `until`, or when the faults are over.
    pub async fn meddle(&mut self, until: Duration) {
        while self.scene.plan.alters && !self.scene.is(|it| it.is_ending) {
            let pause = Duration::from_millis(self.random.below(PAUSE_MS));
            if self.around.trace.now() + pause >= until {
                return;
            }
            tokio::time::sleep(pause).await;
            let partition = self.around.some_partition(&*self.random);
            let result = self.alter_some(partition).await;
            self.note_failure(result);
        }
    }

    /// Wakes the sleepers of one partition that no run can wait for.
    pub async fn wake_far_ones(&mut self, partition: i32) {
        let result = match self.list(partition, Some(FAR_MS), MAX_SLEEPERS).await {
            Ok(far) if !far.is_empty() => self.alter(partition, Change::Wake, Some(far)).await,
            listed => listed.map(drop),
        };
        self.note_failure(result);
    }

    fn note_failure(&mut self, result: Result<(), String>) {
        if let Err(why) = result {
            self.around.trace.note(NAME, why);
            self.client.forget(TOPIC);
        }
    }

    async fn alter_some(&mut self, partition: i32) -> Result<(), String> {
        let change = if self.random.below(2) == 0 { Change::Wake } else { Change::Cancel };
        // That excuses much, and a crowd would be gone before its pages are read.
        if self.random.below(if self.scene.plan.has_crowd { 60 } else { 12 }) == 0 {
            return self.alter(partition, change, None).await;
        }
        let ahead_ms = i64::try_from(self.random.below(4_000)).unwrap_or(0) - 1_000;
        let after_ms = (self.random.below(2) == 0).then_some(ahead_ms);
        let mut offsets = self.list(partition, after_ms, 4).await?;
        if self.random.below(3) == 0 {
            // The newest records are in flight, wait for their keys, or have not been taken up.
            let end = self.scene.log_end(partition);
            offsets.extend((1..=10).map(|back| end.plus(-back)).filter(|it| *it >= Offset::ZERO));
        }
        if offsets.is_empty() { Ok(()) } else { self.alter(partition, change, Some(offsets)).await }
    }

    async fn leader(&mut self, partition: i32) -> Result<(i32, HostPort), String> {
        let (_, leader) = self.client.leader(TOPIC, partition).await.ok_or("no leader")?;
        let node = (1..=self.around.nodes).find(|node| address(*node) == leader);
        Ok((node.ok_or("no node")?, leader))
    }

    /// Returns the first sleepers, or the first that are due more than `after_ms` from now.
    async fn list(
        &mut self,
        partition: i32,
        after_ms: Option<i64>,
        max_sleepers: i32,
    ) -> Result<BTreeSet<Offset>, String> {
        let (_, leader) = self.leader(partition).await?;
        let now = self.around.timestamp();
        let (after_due_ms, after_offset) = after_ms.map_or((-1, -1), |ms| (now.0 + ms, 0));
        let request = DescribeSleepersRequest {
            group_id: GROUP.into(),
            topic: TOPIC.into(),
            partition,
            offsets: None,
            max_sleepers,
            after_due_ms,
            after_offset,
        };
        let response =
            self.client.ask_at(&leader, VERSION, &request).await.map_err(|it| it.to_string())?;
        match response.error_code {
            0 => Ok(response.sleepers.iter().map(|sleeper| Offset(sleeper.offset)).collect()),
            code => Err(format!("lists partition {partition}: {:?}", ErrorCode::from_code(code))),
        }
    }

    /// Changes the sleepers at `offsets`, or all, and writes that into the history.
    async fn alter(
        &mut self,
        partition: i32,
        change: Change,
        offsets: Option<BTreeSet<Offset>>,
    ) -> Result<(), String> {
        let (node, leader) = self.leader(partition).await?;
        let request = AlterSleepersRequest {
            group_id: GROUP.into(),
            topic: TOPIC.into(),
            partition,
            action: if change == Change::Wake { WAKE } else { CANCEL },
            offsets: offsets.as_ref().map(|all| all.iter().map(|offset| offset.0).collect()),
        };
        let what = format!("{change:?} on n{node}, partition {partition}, {:?}", request.offsets);
        self.around.trace.note(NAME, &what);
        let chosen = offsets.map_or(Chosen::Before(Offset(i64::MAX)), Chosen::Named);
        let index = self.scene.record(|history, invoked| {
            let (completed, altered) = (Duration::MAX, None);
            let all = &mut history.alterations;
            all.push(Alteration { change, node, partition, chosen, invoked, completed, altered });
            all.len() - 1
        });
        let response =
            self.client.ask_at(&leader, VERSION, &request).await.map_err(|it| it.to_string())?;
        if response.error_code != 0 {
            return Err(format!("{change:?}: {:?}", ErrorCode::from_code(response.error_code)));
        }
        self.around.trace.note(NAME, format_args!("has altered {}", response.altered));
        let end = self.scene.log_end(partition);
        self.scene.record(|history, now| {
            // The history is gone once it is judged.
            let Some(it) = history.alterations.get_mut(index) else { return };
            (it.completed, it.altered) = (now, usize::try_from(response.altered).ok());
            if let Chosen::Before(bound) = &mut it.chosen {
                *bound = end;
            }
        });
        Ok(())
    }
}
