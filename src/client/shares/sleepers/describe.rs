//! What sleeps until when: in sum, the next ones, and one record.

use std::collections::BTreeSet;

use crate::cluster::Cluster;
use crate::error::ClientFailure;
use crate::log_offsets::LogPoint;
use crate::shares::sleepers::leaders::{known_offset, refused};
use ottla_protocol::own::describe_sleepers::{
    DescribeSleepersRequest, DescribeSleepersResponse, DescribedSleeper, MAX_SLEEPERS, SPAN_ENDS_MS,
};
use ottla_types::{ErrorCode, Offset, TimestampMs, TopicPartition};

/// The number of spans in which sleepers are counted: due, within a minute, an hour, a day, a week,
/// and later.
pub const SPANS: usize = SPAN_ENDS_MS.len() + 1;

/// The sleepers of some partitions of a group.
#[derive(Debug, Clone)]
pub struct SleeperOverview {
    /// The latest time that a leader has told; this client's if none has answered.
    pub now: TimestampMs,
    /// Over all partitions that have answered.
    pub sums: SleeperSums,
    /// Sorted by topic and partition.
    pub partitions: Vec<PartitionSleepers>,
    /// Those that wake first, sorted by their places.
    pub next: Vec<SleepingRecord>,
    /// True if more may follow the last of `next`.
    pub has_more: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SleeperSums {
    /// The sleepers in each of the [`SPANS`]. Those that a member holds are not counted.
    pub counts: [i64; SPANS],
    pub first_due: Option<TimestampMs>,
    pub last_due: Option<TimestampMs>,
    /// Those whose records were gone when they woke.
    pub lost: i64,
}

#[derive(Debug, Clone)]
pub struct PartitionSleepers {
    pub partition: TopicPartition,
    pub sums: SleeperSums,
    /// The group has not come to the records from here on, so their delays are not counted.
    pub unread_offset: Option<Offset>,
    /// Sentences about losses and about faulty delays.
    pub notices: Vec<String>,
    /// Why its leader has not told. The other fields are empty then.
    pub failure: Option<ClientFailure>,
}

/// The order in which the sleepers of many partitions are listed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SleeperPlace {
    pub due: TimestampMs,
    pub partition: TopicPartition,
    pub offset: Offset,
}

/// A record that waits for a time, or is due and waits for a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SleepingRecord {
    pub place: SleeperPlace,
    /// The deliveries that have failed: 0 for a delay, more for a back-off.
    pub delivery_count: i16,
    /// True if the later records of its key wait for it.
    pub holds_key: bool,
}

/// Whether one record sleeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordSleep {
    /// It may be due already, by its leader's time `now`.
    Sleeps { record: SleepingRecord, now: TimestampMs },
    /// It has no delay and no back-off, a member holds it, or it is done.
    DoesNotSleep,
    /// The group has come only to `unread_offset`, so it knows of no delay yet.
    NotReached { unread_offset: Offset },
    /// The log ends before it.
    BeyondEnd { end: Offset },
}

impl SleeperSums {
    /// Those whose time has come. They wait for a member.
    pub fn due(&self) -> i64 {
        self.counts[0]
    }

    /// Those whose time has not come.
    pub fn sleeping(&self) -> i64 {
        self.counts[1..].iter().sum()
    }

    pub(super) fn of(response: &DescribeSleepersResponse) -> Self {
        let time = |ms: i64| (ms >= 0).then_some(TimestampMs(ms));
        Self {
            counts: std::array::from_fn(|span| response.counts.get(span).copied().unwrap_or(0)),
            first_due: time(response.first_due_ms),
            last_due: time(response.last_due_ms),
            lost: response.lost,
        }
    }

    fn add(&mut self, other: &Self) {
        for (count, more) in self.counts.iter_mut().zip(other.counts) {
            *count += more;
        }
        self.first_due = self.first_due.into_iter().chain(other.first_due).min();
        self.last_due = self.last_due.max(other.last_due);
        self.lost += other.lost;
    }
}

impl Cluster {
    /// Sums up the sleepers of `partitions`, and lists the first `most` (at most 1,000) behind `after`.
    /// A partition whose leader does not tell does not hide the others.
    pub async fn describe_sleepers(
        &self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
        after: Option<&SleeperPlace>,
        most: usize,
    ) -> Result<SleeperOverview, ClientFailure> {
        let max_sleepers = i32::try_from(most).unwrap_or(MAX_SLEEPERS).min(MAX_SLEEPERS);
        let listing = parking_lot::Mutex::new(Listing::new(max_sleepers));
        let mut rows = Vec::new();
        for row in self.rows_of_leaders(partitions).await? {
            let listing = &listing;
            rows.push(async move {
                for partition in row {
                    let (after_due_ms, after_offset) = position_in(&partition, after);
                    let request = DescribeSleepersRequest {
                        max_sleepers,
                        after_due_ms,
                        after_offset,
                        ..request(group, &partition)
                    };
                    let outcome = self.call_about_sleepers(&partition, &request, check).await;
                    listing.lock().add(partition, outcome);
                }
            });
        }
        futures::future::join_all(rows).await;
        Ok(listing.into_inner().finish(self.clock().wall()))
    }

    /// Tells whether one record sleeps in a group, and until when.
    pub async fn sleep_of(
        &self,
        group: &str,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Result<RecordSleep, ClientFailure> {
        let response = self.named_sleepers(group, partition, &[offset]).await?;
        if let Some(found) = response.sleepers.iter().find(|it| it.offset == offset.0) {
            let now = TimestampMs(response.now_ms);
            return Ok(RecordSleep::Sleeps { record: record(partition, found), now });
        }
        let end = self.end_of(partition).await?;
        Ok(match known_offset(response.unread_offset) {
            _ if offset >= end => RecordSleep::BeyondEnd { end },
            Some(unread_offset) if offset >= unread_offset => {
                RecordSleep::NotReached { unread_offset }
            }
            _ => RecordSleep::DoesNotSleep,
        })
    }

    /// The sums of a partition, and those of `offsets` that sleep.
    pub(super) async fn named_sleepers(
        &self,
        group: &str,
        partition: &TopicPartition,
        offsets: &[Offset],
    ) -> Result<DescribeSleepersResponse, ClientFailure> {
        let offsets = (!offsets.is_empty()).then(|| offsets.iter().map(|it| it.0).collect());
        let request = DescribeSleepersRequest { offsets, ..request(group, partition) };
        self.call_about_sleepers(partition, &request, check).await
    }

    pub(super) async fn end_of(&self, partition: &TopicPartition) -> Result<Offset, ClientFailure> {
        let ends =
            self.log_offsets(&BTreeSet::from([partition.clone()]), LogPoint::End, false).await?;
        let gone = || refused(ErrorCode::LeaderNotAvailable, format!("{partition} has no leader"));
        ends.into_values().next().ok_or_else(gone)
    }
}

/// Asks for the sums alone.
fn request(group: &str, partition: &TopicPartition) -> DescribeSleepersRequest {
    DescribeSleepersRequest {
        group_id: group.into(),
        topic: partition.topic.as_str().into(),
        partition: partition.partition.0,
        offsets: None,
        ..Default::default()
    }
}

fn check(response: &DescribeSleepersResponse) -> Result<(), ClientFailure> {
    ClientFailure::check(response.error_code, response.error_message.as_deref())
}

/// The due time and the offset in `partition` that the sleepers behind `after` follow.
fn position_in(partition: &TopicPartition, after: Option<&SleeperPlace>) -> (i64, i64) {
    let Some(after) = after else { return (-1, -1) };
    match partition.cmp(&after.partition) {
        std::cmp::Ordering::Less => (after.due.0, i64::MAX),
        std::cmp::Ordering::Equal => (after.due.0, after.offset.0),
        std::cmp::Ordering::Greater => (after.due.0.saturating_sub(1), i64::MAX),
    }
}

fn record(partition: &TopicPartition, sleeper: &DescribedSleeper) -> SleepingRecord {
    let (due, offset) = (TimestampMs(sleeper.due_ms), Offset(sleeper.offset));
    SleepingRecord {
        place: SleeperPlace { due, partition: partition.clone(), offset },
        delivery_count: sleeper.delivery_count,
        holds_key: sleeper.holds_key,
    }
}

/// Merges responses as they come, so that it never has many more sleepers than are wanted.
struct Listing {
    most: usize,
    now: Option<TimestampMs>,
    partitions: Vec<PartitionSleepers>,
    next: Vec<SleepingRecord>,
    has_more: bool,
}

impl Listing {
    fn new(max_sleepers: i32) -> Self {
        let most = usize::try_from(max_sleepers).unwrap_or(0);
        Self { most, now: None, partitions: Vec::new(), next: Vec::new(), has_more: false }
    }

    fn add(
        &mut self,
        partition: TopicPartition,
        outcome: Result<DescribeSleepersResponse, ClientFailure>,
    ) {
        let mut one = PartitionSleepers {
            partition,
            sums: SleeperSums::default(),
            unread_offset: None,
            notices: Vec::new(),
            failure: None,
        };
        match outcome {
            Ok(response) => {
                one.sums = SleeperSums::of(&response);
                one.unread_offset = known_offset(response.unread_offset);
                one.notices = response.notices.iter().map(ToString::to_string).collect();
                self.now = self.now.max(Some(TimestampMs(response.now_ms)));
                self.merge(&one, &response.sleepers);
            }
            Err(failure) => one.failure = Some(failure),
        }
        self.partitions.push(one);
    }

    fn merge(&mut self, one: &PartitionSleepers, sleepers: &[DescribedSleeper]) {
        let all = usize::try_from(one.sums.due() + one.sums.sleeping()).unwrap_or(0);
        self.next.extend(sleepers.iter().map(|it| record(&one.partition, it)));
        self.next.sort_by(|a, b| a.place.cmp(&b.place));
        self.has_more |= self.next.len() > self.most;
        self.has_more |= sleepers.len() >= self.most && all > sleepers.len();
        self.next.truncate(self.most);
    }

    fn finish(mut self, own_time: TimestampMs) -> SleeperOverview {
        self.partitions.sort_by(|a, b| a.partition.cmp(&b.partition));
        let mut sums = SleeperSums::default();
        for partition in &self.partitions {
            sums.add(&partition.sums);
        }
        let Self { now, partitions, next, has_more, .. } = self;
        SleeperOverview { now: now.unwrap_or(own_time), sums, partitions, next, has_more }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The due times in three partitions, whose offsets count from 0. Many are the same.
    const DUE: [&[i64]; 3] = [&[5, 5, 7, 9], &[3, 5, 5], &[5, 9, 9, 12]];

    fn page(after: Option<&SleeperPlace>, most: i32) -> SleeperOverview {
        let mut listing = Listing::new(most);
        for (index, times) in (0..).zip(DUE) {
            let partition = TopicPartition::new("jobs", index);
            let position = position_in(&partition, after);
            let behind = times.iter().copied().zip(0..).filter(|it| *it > position);
            let sleepers = behind.zip(0..most).map(|((due_ms, offset), _)| DescribedSleeper {
                offset,
                due_ms,
                ..Default::default()
            });
            let response = DescribeSleepersResponse {
                counts: vec![1, i64::try_from(times.len()).unwrap_or(0) - 1],
                first_due_ms: times[0],
                last_due_ms: times[times.len() - 1],
                sleepers: sleepers.collect(),
                ..Default::default()
            };
            listing.add(partition, Ok(response));
        }
        listing.add(TopicPartition::new("away", 0), Err(ClientFailure::UnknownCode(999)));
        listing.finish(TimestampMs(0))
    }

    #[test]
    fn pages_list_each_sleeper_once_and_in_order() {
        for most in 1..=12 {
            let mut places: Vec<SleeperPlace> = Vec::new();
            for _ in 0..20 {
                let page = page(places.last(), most);
                places.extend(page.next.into_iter().map(|it| it.place));
                if !page.has_more {
                    break;
                }
            }
            assert_eq!(places.len(), 11, "{most}: {places:?}");
            assert!(places.is_sorted_by(|a, b| a < b), "{most}: {places:?}");
        }
    }

    #[test]
    fn partition_that_is_away_leaves_the_sums_of_the_others() {
        let SleeperOverview { sums, partitions, .. } = page(None, 0);
        assert_eq!((sums.due(), sums.sleeping()), (3, 8));
        assert_eq!((sums.first_due, sums.last_due), (Some(TimestampMs(3)), Some(TimestampMs(12))));
        let failed: Vec<bool> = partitions.iter().map(|it| it.failure.is_some()).collect();
        assert_eq!(failed, [true, false, false, false]);
    }
}
