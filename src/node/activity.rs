//! This broker's recent work, kept in memory for the console: the rates of the last half hour, the
//! present rates of each topic, the lag of groups in the last hour, and the average bandwidth of partitions.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use ottla_coordinator::group::ids::GroupId;
use ottla_coordinator::group_coordinator::{CommittedOffset, GroupCoordinator};
use ottla_meters::Averages;
use ottla_meters::traffic::{Counted, Flow, Totals};
use ottla_protocol::own::describe_activity::{ActivitySample, LagSample};
use ottla_replication::Replicas;
use ottla_storage::{Offload, offload};
use ottla_types::{Bandwidth, Clock, Monotonic, TimestampMs, TopicName, TopicPartition};

/// The time between two samples. They are taken when the wall clock shows a multiple of it, so that
/// the samples of different brokers can be added up.
pub const INTERVAL: Duration = Duration::from_secs(5);
/// Half an hour of samples.
const SAMPLES: usize = 360;
/// The lag of groups and the averages of partitions are kept with every twelfth sample: once a minute.
const MINUTE: u64 = 12;
/// An hour of lag samples.
const LAGS: usize = 60;
/// The lag of at most this many groups is kept: first come, first served.
const MAX_GROUPS: usize = 1_000;

/// Rates per second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rates {
    /// Bytes from producers.
    pub bytes_in: i64,
    /// Bytes to consumers.
    pub bytes_out: i64,
    /// Records from producers.
    pub records_in: i64,
}

impl Rates {
    fn between(before: &Totals, after: &Totals, elapsed: Duration) -> Rates {
        let rate = |before: u64, after: u64| {
            let passed = after.saturating_sub(before) as f64;
            (passed / elapsed.as_secs_f64().max(0.001)).round() as i64
        };
        Rates {
            bytes_in: rate(before.bytes(Flow::Produced), after.bytes(Flow::Produced)),
            bytes_out: rate(before.bytes(Flow::Consumed), after.bytes(Flow::Consumed)),
            records_in: rate(before.produced_records, after.produced_records),
        }
    }
}

/// The samples, for anyone to read at any time.
#[derive(Debug, Default)]
pub struct Activity(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    last: Option<(Monotonic, Totals)>,
    samples: VecDeque<ActivitySample>,
    topics: BTreeMap<TopicName, (Totals, Rates)>,
    lags: BTreeMap<GroupId, VecDeque<LagSample>>,
    partitions: Averages,
}

impl Activity {
    /// Returns the samples taken after `after_ms`, oldest first.
    pub fn samples(&self, after_ms: i64) -> Vec<ActivitySample> {
        let kept = self.0.lock();
        kept.samples.iter().filter(|sample| sample.at_ms > after_ms).cloned().collect()
    }

    /// Returns the present rates of each topic.
    pub fn topics(&self) -> Vec<(TopicName, Rates)> {
        let kept = self.0.lock();
        kept.topics.iter().map(|(topic, (_, rates))| (topic.clone(), *rates)).collect()
    }

    /// Returns the lag samples of a group, oldest first; `None` if this broker keeps none.
    pub fn lags(&self, group: &str) -> Option<Vec<LagSample>> {
        self.0.lock().lags.get(group).map(|lags| lags.iter().cloned().collect())
    }

    /// Returns the average bandwidth of each partition that has any.
    pub fn busy_partitions(&self) -> Vec<(TopicPartition, Bandwidth)> {
        let kept = self.0.lock();
        kept.partitions.busy().map(|(name, bandwidth)| (name.clone(), bandwidth)).collect()
    }

    /// Takes over what partitions have had up to now.
    fn note_partitions(&self, counted: &Counted, now: Monotonic) {
        let totals = counted.topics.iter().flat_map(|(_, topic)| {
            let name = |partition| TopicPartition { topic: topic.topic().clone(), partition };
            topic.by_partition().into_iter().map(move |(index, totals)| (name(index), totals))
        });
        self.0.lock().partitions.note(totals, now);
    }

    /// Adds a sample from the counts up to now.
    fn note_traffic(&self, counted: &Counted, now: Monotonic, wall: TimestampMs) {
        let mut kept = self.0.lock();
        let Some((since, before)) = kept.last.replace((now, counted.all)) else {
            // Counts from before the first sample give no rate.
            let known = |(totals, topic): &(Totals, Arc<_>)| {
                let topic: &Arc<ottla_meters::TopicTraffic> = topic;
                (topic.topic().clone(), (*totals, Rates::default()))
            };
            kept.topics = counted.topics.iter().map(known).collect();
            return;
        };
        let elapsed = now.since(since);
        let Rates { bytes_in, bytes_out, records_in } =
            Rates::between(&before, &counted.all, elapsed);
        let at_ms = nearest_multiple(wall);
        push_bounded(
            &mut kept.samples,
            ActivitySample { at_ms, bytes_in, bytes_out, records_in },
            SAMPLES,
        );
        let before = std::mem::take(&mut kept.topics);
        let rated = counted.topics.iter().map(|(totals, topic)| {
            let first = before.get(topic.topic()).map(|(totals, _)| *totals).unwrap_or_default();
            (topic.topic().clone(), (*totals, Rates::between(&first, totals, elapsed)))
        });
        kept.topics = rated.collect();
    }

    /// Adds a lag sample of each group.
    fn note_lags(&self, committed: &[CommittedOffset], wall: TimestampMs) {
        // `None` if the lag of any partition is unknown: a partial sum would look like progress.
        let mut behind: BTreeMap<&GroupId, Option<i64>> = BTreeMap::new();
        for offset in committed {
            let sum = behind.entry(&offset.group).or_insert(Some(0));
            *sum = sum.zip(offset.lag).map(|(sum, lag)| sum + lag);
        }
        let mut kept = self.0.lock();
        kept.lags.retain(|group, _| behind.contains_key(group));
        for (group, records) in behind {
            let Some(records) = records else { continue };
            if !kept.lags.contains_key(group) && kept.lags.len() >= MAX_GROUPS {
                continue;
            }
            let sample = LagSample { at_ms: nearest_multiple(wall), records };
            push_bounded(kept.lags.entry(group.clone()).or_default(), sample, LAGS);
        }
    }
}

fn push_bounded<T>(kept: &mut VecDeque<T>, newest: T, most: usize) {
    if kept.len() >= most {
        kept.pop_front();
    }
    kept.push_back(newest);
}

fn interval_ms() -> i64 {
    i64::try_from(INTERVAL.as_millis()).unwrap_or(i64::MAX)
}

/// The timestamp of a sample taken at `wall`. It is rounded, as timers fire a little late.
fn nearest_multiple(wall: TimestampMs) -> i64 {
    (wall.0 + interval_ms() / 2).div_euclid(interval_ms()) * interval_ms()
}

/// Takes the samples.
pub struct Sampler {
    pub activity: Arc<Activity>,
    pub replicas: Arc<Replicas>,
    pub groups: Arc<GroupCoordinator>,
    pub clock: Arc<dyn Clock>,
    pub offload: Arc<dyn Offload>,
}

impl Sampler {
    /// Runs until the node stops.
    pub async fn run(self) {
        for taken in 0..=u64::MAX {
            let counted = self.replicas.traffic().counted();
            self.activity.note_traffic(&counted, self.clock.monotonic(), self.clock.wall());
            if taken % MINUTE == 1 {
                self.activity.note_partitions(&counted, self.clock.monotonic());
                let (activity, groups) = (Arc::clone(&self.activity), Arc::clone(&self.groups));
                let wall = self.clock.wall();
                let note = move || activity.note_lags(&groups.overview().committed, wall);
                if let Err(error) = offload(&*self.offload, note).await {
                    tracing::debug!(%error, "the groups' lags have no sample of this minute");
                }
            }
            tokio::time::sleep(until_next(self.clock.wall())).await;
        }
    }
}

/// Returns the time until the wall clock shows the next multiple. It is at least half an interval,
/// as a shorter sample would say nothing.
fn until_next(wall: TimestampMs) -> Duration {
    let next = nearest_multiple(wall) + interval_ms();
    Duration::from_millis(u64::try_from(next - wall.0).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_meters::Traffic;
    use ottla_types::Offset;

    fn seconds(count: u64) -> Monotonic {
        Monotonic(Duration::from_secs(count))
    }

    fn wall(seconds: u64) -> TimestampMs {
        TimestampMs(i64::try_from(seconds).unwrap() * 1_000)
    }

    #[test]
    fn traffic_rates_are_measured_since_the_previous_sample() {
        let (traffic, activity) = (Traffic::default(), Activity::default());
        let orders = traffic.of(&TopicPartition::new("orders", 0));
        orders.pass(Flow::Produced, 1_000_000);
        activity.note_traffic(&traffic.counted(), seconds(0), wall(100));
        assert_eq!(activity.samples(0), [], "what was there before is no rate");
        orders.pass(Flow::Produced, 500);
        orders.take_records(50);
        let late = traffic.of(&TopicPartition::new("late", 0));
        late.pass(Flow::Consumed, 100);
        activity.note_traffic(&traffic.counted(), seconds(5), TimestampMs(105_030));
        drop(late);
        activity.note_traffic(&traffic.counted(), seconds(10), TimestampMs(109_990));
        let sample = |at_ms, bytes_in, bytes_out, records_in| ActivitySample {
            at_ms,
            bytes_in,
            bytes_out,
            records_in,
        };
        let expected = [sample(105_000, 100, 20, 10), sample(110_000, 0, 0, 0)];
        assert_eq!(activity.samples(0), expected);
        assert_eq!(activity.samples(105_000), expected[1..]);
        assert_eq!(activity.topics(), [(TopicName::new("orders"), Rates::default())]);
        for more in 3..1_000 {
            activity.note_traffic(&traffic.counted(), seconds(5 * more), wall(100 + 5 * more));
        }
        assert_eq!(activity.samples(0).len(), SAMPLES);
    }

    #[test]
    fn lag_samples_are_kept_only_for_groups_coordinated_here() {
        let activity = Activity::default();
        let committed = |group: &str, partition, lag| CommittedOffset {
            group: GroupId::from(group),
            partition: TopicPartition::new("orders", partition),
            offset: Offset(1),
            lag,
        };
        let both =
            [committed("a", 0, Some(3)), committed("a", 1, Some(4)), committed("b", 0, None)];
        activity.note_lags(&both, wall(60));
        activity.note_lags(&both[..1], wall(120));
        activity.note_lags(&[committed("a", 0, Some(3)), committed("a", 1, None)], wall(180));
        let lag = |at_ms, records| LagSample { at_ms, records };
        assert_eq!(activity.lags("a").unwrap(), [lag(60_000, 7), lag(120_000, 3)]);
        assert_eq!(activity.lags("b"), None, "its lag is not known here");
        activity.note_lags(&[], wall(240));
        assert_eq!(activity.lags("a"), None, "it has gone");
    }

    #[test]
    fn samples_are_aligned_to_multiples_of_the_interval() {
        for (wall_ms, pause_ms) in
            [(10_000, 5_000), (10_020, 4_980), (14_990, 5_010), (12_499, 2_501), (12_500, 7_500)]
        {
            let pause = until_next(TimestampMs(wall_ms));
            assert_eq!(pause, Duration::from_millis(pause_ms), "{wall_ms}");
        }
    }
}
