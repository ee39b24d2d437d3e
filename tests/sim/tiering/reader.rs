//! A consumer of old records. While the faults last it reads at random offsets that are only in the bucket, and
//! looks them up by time. Afterwards it reads each partition from its start to its end.

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_record::RecordError;
use ottla_types::{Offset, ProducerId, Random, TimestampMs, TopicIdPartition};
use parking_lot::Mutex;

use super::scene::{Leader, Observed, REMOTE_READS, Scene};
use crate::checker::history::{FinalRead, Value};
use crate::client::Client;
use crate::workload::consumer::{self, Reader};
use crate::workload::{Surroundings, TOPIC};
use crate::world::clock::EPOCH_MS;

const NAME: &str = "historian";

/// The longest pause between two reads, in milliseconds.
const PAUSE_MS: u64 = 120;

/// The pause before a final read is tried again.
const AGAIN: Duration = Duration::from_millis(50);

/// The number of fetches of one read at a random offset.
const FETCHES: u32 = 3;

type Fetched = Option<(Vec<(Offset, Value)>, Offset)>;

struct Historian {
    around: Surroundings,
    scene: Arc<Mutex<Scene>>,
    random: Arc<dyn Random>,
    client: Client,
}

/// Works until the run ends.
pub async fn run(around: Surroundings, scene: Arc<Mutex<Scene>>) -> turmoil::Result {
    let (random, client) = (around.random(NAME), around.client(NAME));
    let mut historian = Historian { around, scene, random, client };
    while !historian.scene.lock().is_ending {
        tokio::time::sleep(Duration::from_millis(historian.random.below(PAUSE_MS))).await;
        historian.browse().await?;
    }
    loop {
        let places: Vec<_> = historian.scene.lock().leaders.keys().copied().collect();
        for place in places {
            historian.read_all(place).await?;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

impl Historian {
    fn leader(&self, place: TopicIdPartition) -> Option<Leader> {
        self.scene.lock().leaders.get(&place).cloned()
    }

    /// Draws a partition of the clients' topic, and an offset that its leader has only in the bucket.
    fn draw(&self) -> Option<(TopicIdPartition, Leader, Offset)> {
        let partition = self.around.some_partition(&*self.random);
        let scene = self.scene.lock();
        let (place, leader) = scene.leaders.iter().find(|(place, leader)| {
            place.partition.0 == partition && leader.topic.as_str() == TOPIC
        })?;
        let remote = leader.local_start.since(leader.log_start).unsigned_abs();
        let nth = i64::try_from(self.random.below(u64::MAX).checked_rem(remote)?).ok()?;
        Some((*place, leader.clone(), leader.log_start.plus(nth)))
    }

    async fn browse(&mut self) -> turmoil::Result {
        let Some((place, leader, mut offset)) = self.draw() else { return Ok(()) };
        match self.random.below(3) {
            0 => self.look_up(place, &leader).await,
            1 => {
                for _ in 0..FETCHES {
                    let Some((_, next)) = self.fetch(place, &leader, offset).await? else { break };
                    offset = next;
                }
            }
            // As any other consumer, whose polls the checker judges.
            _ => {
                let (around, process) = (self.around.clone(), self.around.recorder.process(NAME));
                let mut reader =
                    Reader::new(around, process, TOPIC, place.partition.0, offset).of_committed();
                reader.assign(place.topic_id.0);
                for _ in 0..FETCHES {
                    reader.poll(&mut self.client, place.topic_id.0, &leader.address()).await?;
                }
            }
        }
        Ok(())
    }

    /// Asks for the offset of a random time since the run began.
    async fn look_up(&mut self, place: TopicIdPartition, leader: &Leader) {
        let elapsed_ms = (self.around.timestamp().0 - EPOCH_MS).unsigned_abs();
        let timestamp = EPOCH_MS + i64::try_from(self.random.below(elapsed_ms)).unwrap_or(0);
        let partition = ListOffsetsPartition {
            partition_index: place.partition.0,
            current_leader_epoch: leader.epoch.0,
            timestamp,
        };
        let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions: vec![partition] }];
        let request =
            ListOffsetsRequest { replica_id: -1, topics, timeout_ms: 500, ..Default::default() };
        let Ok(answer) = self.client.ask(&leader.address(), &request).await else { return };
        let found = answer.topics.into_iter().flat_map(|topic| topic.partitions).next();
        if let Some(found) = found.filter(|found| found.error_code == 0 && found.offset >= 0) {
            let answer = Observed::Found(TimestampMs(timestamp), Offset(found.offset));
            self.scene.lock().answers.push((place, leader.epoch, answer));
        }
    }

    /// Reads the partition anew, unless the last read has come to its end.
    async fn read_all(&mut self, place: TopicIdPartition) -> turmoil::Result {
        let Some(mut leader) = self.leader(place) else { return Ok(()) };
        let read_to = self.scene.lock().final_reads.get(&place).map(|(_, end)| *end);
        // The last read may have come before any record left the brokers.
        let is_first_remote = leader.log_start < leader.local_start
            && self.around.recorder.count_of(REMOTE_READS) == 0;
        if read_to == Some(leader.log_end) && !is_first_remote {
            return Ok(());
        }
        let mut read = FinalRead { start: leader.log_start, records: Vec::new() };
        let mut offset = read.start;
        while offset < leader.log_end {
            let Some((records, next)) = self.fetch(place, &leader, offset).await? else {
                return Ok(());
            };
            read.records.extend(records);
            offset = next;
            let Some(now) = self.leader(place) else { return Ok(()) };
            leader = now;
        }
        self.scene.lock().final_reads.insert(place, (read, offset));
        Ok(())
    }

    /// Returns the committed records from `offset` on and the next offset; none after an error.
    async fn fetch(
        &mut self,
        place: TopicIdPartition,
        leader: &Leader,
        offset: Offset,
    ) -> Result<Fetched, RecordError> {
        let wanted = FetchPartition {
            partition: place.partition.0,
            current_leader_epoch: leader.epoch.0,
            fetch_offset: offset.0,
            partition_max_bytes: 4_096,
            ..Default::default()
        };
        let topic_id = place.topic_id.0;
        let request = FetchRequest {
            max_wait_ms: 200,
            min_bytes: 1,
            isolation_level: 1,
            topics: vec![FetchTopic { topic_id, partitions: vec![wanted], ..Default::default() }],
            ..Default::default()
        };
        let Ok(answer) = self.client.ask(&leader.address(), &request).await else {
            return Ok(None);
        };
        let fetched = answer.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let Some(fetched) = fetched.filter(|it| it.error_code == 0) else { return Ok(None) };
        let aborted = fetched.aborted_transactions.unwrap_or_default().into_iter();
        let aborted = aborted.map(|it| (ProducerId(it.producer_id), Offset(it.first_offset)));
        let (aborted, held): (Vec<_>, _) =
            (aborted.collect(), fetched.records.unwrap_or_default().held);
        if offset < leader.local_start && !held.is_empty() {
            let answer = Observed::Records(offset, held.clone());
            self.scene.lock().answers.push((place, leader.epoch, answer));
        }
        match consumer::records(&held, offset, &aborted) {
            // A local batch has rotted, and has yet to be mended.
            Err(RecordError::Checksum { .. }) => Ok(None),
            read => read.map(Some),
        }
    }
}
