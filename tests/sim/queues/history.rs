//! The history of a share group: what its workers and its operator sent and got, who led the partitions
//! meanwhile, and the final contents of the logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use ottla_types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use crate::checker::history::{Outcome, Value};
use crate::world::clock::EPOCH_MS;

/// Leaders are looked at between two steps of the simulation, so their times may be wrong by this much.
const STEP: Duration = Duration::from_millis(2);

/// The errors for acknowledgements of records that the member does not hold. Kafka has the second for offsets
/// that the present leader has not delivered yet.
pub const NOT_HELD: [ErrorCode; 2] = [ErrorCode::InvalidRecordState, ErrorCode::InvalidRequest];

/// The errors for a request that is not the next one of a session.
pub const NO_SESSION: [ErrorCode; 2] =
    [ErrorCode::ShareSessionNotFound, ErrorCode::InvalidShareSessionEpoch];

/// An offset of the group's topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordId {
    pub partition: i32,
    pub offset: Offset,
}

/// The type of an acknowledgement, with the protocol's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// There is no record at the offset.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// The part of a request that acquires records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fetch {
    /// All partitions of the session.
    pub partitions: BTreeSet<i32>,
    pub max_records: usize,
    /// True in the mode `record_limit`.
    pub is_strict: bool,
    pub max_wait: Duration,
}

/// A ShareFetch or a ShareAcknowledge.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Request {
    pub acknowledgements: BTreeMap<RecordId, Verdict>,
    pub fetch: Option<Fetch>,
}

/// An offset that a member has acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delivery {
    pub record: RecordId,
    pub count: i16,
    /// None if the response has no record there that can be read.
    pub value: Option<Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Response {
    /// The error of the whole request.
    pub error: Option<ErrorCode>,
    /// The partitions that could not be fetched from.
    pub fetch_errors: BTreeMap<i32, ErrorCode>,
    /// The results of the acknowledgements, by partition.
    pub acknowledged: BTreeMap<i32, ErrorCode>,
    pub deliveries: Vec<Delivery>,
}

/// The end of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The connection or the member came to an end first. The request may still take effect.
    Lost,
    /// The same, after the member has waited in vain.
    TimedOut,
    Answered(Response),
}

/// One request of a share session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exchange {
    /// A worker is another member after each death.
    pub member: u32,
    pub node: i32,
    /// No two sessions have the same number. A session has one connection.
    pub session: u32,
    pub invoked: Duration,
    /// `Duration::MAX` without a response.
    pub completed: Duration,
    pub request: Request,
    pub reply: Reply,
}

/// The time for which one process led a partition in one leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reign {
    pub node: i32,
    pub partition: i32,
    pub epoch: LeaderEpoch,
    pub from: Duration,
    pub until: Duration,
    pub ahead_ms: Ahead,
}

/// The bounds of the time by which a node's wall clock was ahead.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ahead {
    pub least: i64,
    pub most: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Wake,
    Cancel,
}

/// The records whose sleepers are to be changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Chosen {
    Named(BTreeSet<Offset>),
    /// All. The log had no more than these by the time of the response.
    Before(Offset),
}

/// An AlterSleepers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alteration {
    pub change: Change,
    pub node: i32,
    pub partition: i32,
    pub chosen: Chosen,
    pub invoked: Duration,
    /// `Duration::MAX` without a success: it may still take effect.
    pub completed: Duration,
    /// The number of sleepers that were changed; none without a success.
    pub altered: Option<usize>,
}

/// A reset of the group's offsets. No member is at work meanwhile.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reset {
    pub at: Duration,
    /// Other partitions go on where they were.
    pub offsets: BTreeMap<i32, Offset>,
}

/// A record of the dead-letter topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeadLetter {
    pub record: RecordId,
    pub delivery_count: i16,
    pub value: Option<Value>,
}

/// The final contents of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Contents {
    /// Earlier records were deleted on purpose.
    pub start: Offset,
    /// The records that the group is to get: without markers, and with `read_committed` without aborted ones.
    pub records: BTreeMap<Offset, Value>,
    /// Those of them that have a key.
    pub keys: BTreeMap<Offset, Bytes>,
    /// Those of them that have a delay.
    pub due: BTreeMap<Offset, TimestampMs>,
    /// Those of them whose delay was over by their own timestamp.
    pub overdue: BTreeSet<Offset>,
}

/// The group's configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Settings {
    pub lock_duration: Duration,
    pub delivery_limit: i16,
    pub read_committed: bool,
    /// True if dead letters have the values of their records.
    pub copies_records: bool,
    /// The pauses after failed deliveries.
    pub backoff_ms: &'static [u64],
    pub orders_keys: bool,
}

/// A whole run, up to the moment at which the group's start offsets have passed all records, and none sleeps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub settings: Settings,
    /// In the order in which they were invoked.
    pub exchanges: Vec<Exchange>,
    pub alterations: Vec<Alteration>,
    pub reigns: Vec<Reign>,
    /// Node, partition and time at which a replica was elected, and had yet to store its epoch.
    pub elected: BTreeSet<(i32, i32, Duration)>,
    pub reset: Option<Reset>,
    /// From this time on nothing fails, no leader changes, and no worker begins to stall.
    pub calm_since: Duration,
    /// True if even before that nothing fails for as long as a member waits for a response.
    pub has_only_short_faults: bool,
    /// True if so many records are due at once that others have to wait behind them.
    pub has_crowd: bool,
    pub contents: BTreeMap<i32, Contents>,
    pub dead_letters: Vec<DeadLetter>,
}

/// Returns the time of a wall clock that is right.
pub fn wall_ms(time: Duration) -> i64 {
    EPOCH_MS + i64::try_from(time.as_millis()).unwrap_or(i64::MAX / 2)
}

impl Settings {
    /// Returns the pause after the failure of that delivery.
    pub fn backoff(&self, delivery_count: i16) -> Duration {
        let pauses = self.backoff_ms.iter().take(delivery_count.unsigned_abs().into());
        Duration::from_millis(pauses.copied().next_back().unwrap_or(0))
    }
}

impl Alteration {
    /// True if it has changed every record that it names.
    pub fn is_certain(&self) -> bool {
        matches!(&self.chosen, Chosen::Named(offsets) if self.altered == Some(offsets.len()))
    }
}

impl Exchange {
    pub fn response(&self) -> Option<&Response> {
        match &self.reply {
            Reply::Answered(response) => Some(response),
            Reply::Lost | Reply::TimedOut => None,
        }
    }

    /// True if the broker has taken it as the next request of its session.
    pub fn is_in_session(&self) -> bool {
        self.response().is_some_and(|response| response.error.is_none())
    }

    /// Returns the outcome of its acknowledgements for one partition. After most errors the state may be
    /// written all the same.
    pub fn outcome(&self, partition: i32) -> Outcome<()> {
        let code =
            |response: &Response| response.error.or(response.acknowledged.get(&partition).copied());
        match self.response().and_then(code) {
            Some(ErrorCode::None) => Outcome::Acknowledged(()),
            Some(code) if NOT_HELD.contains(&code) || NO_SESSION.contains(&code) => Outcome::Failed,
            Some(_) | None => Outcome::Unknown,
        }
    }
}

impl Reign {
    pub fn may_have_begun(&self, time: Duration) -> bool {
        self.from <= time.saturating_add(STEP)
    }

    /// True if it lasted from before the request until after its response.
    pub fn spans(&self, exchange: &Exchange) -> bool {
        self.from + STEP <= exchange.invoked
            && exchange.completed.saturating_add(STEP) <= self.until
    }
}

impl History {
    /// Returns the reigns over `partition` in which the request may have been carried out.
    pub fn reigns_of(&self, exchange: &Exchange, partition: i32) -> Vec<Reign> {
        self.reigns_during(exchange.node, partition, exchange.invoked..exchange.completed)
    }

    /// True if the broker was about to lead the partition. It lets a fetch wait then.
    pub fn was_elected(&self, exchange: &Exchange, partition: i32) -> bool {
        let at = |time: Duration| (exchange.node, partition, time);
        let (from, until) = (exchange.invoked.saturating_sub(STEP), exchange.completed);
        self.elected.range(at(from)..=at(until)).next().is_some()
    }

    pub fn reigns_during(&self, node: i32, partition: i32, time: Range<Duration>) -> Vec<Reign> {
        let overlaps = |reign: &Reign| {
            (reign.node, reign.partition) == (node, partition)
                && reign.may_have_begun(time.end)
                && time.start <= reign.until.saturating_add(STEP)
        };
        self.reigns.iter().copied().filter(overlaps).collect()
    }

    /// Returns the requests that may have made that change to the record.
    pub fn alterations_of(
        &self,
        record: RecordId,
        change: Change,
    ) -> impl Iterator<Item = &Alteration> {
        // One that only waits for its key is no sleeper to the operator.
        let may_sleep = self.due(record).is_some() || !self.settings.backoff_ms.is_empty();
        self.alterations.iter().filter(move |it| {
            may_sleep
                && (it.change, it.partition) == (change, record.partition)
                && it.altered != Some(0)
                && match &it.chosen {
                    Chosen::Named(offsets) => offsets.contains(&record.offset),
                    Chosen::Before(end) => record.offset < *end,
                }
        })
    }

    /// Returns the end of the record's delay, if it has one.
    pub fn due(&self, record: RecordId) -> Option<TimestampMs> {
        self.contents.get(&record.partition)?.due.get(&record.offset).copied()
    }

    /// Returns the time of the partition's reset, and its new start offset.
    pub fn reset_of(&self, partition: i32) -> Option<(Duration, Offset)> {
        let reset = self.reset.as_ref()?;
        Some((reset.at, *reset.offsets.get(&partition)?))
    }

    /// True if the record was deleted on purpose: then nobody knows what it was.
    pub fn is_deleted(&self, record: RecordId) -> bool {
        self.contents.get(&record.partition).is_some_and(|it| record.offset < it.start)
    }

    /// Returns the value, if there is a record that the group is to get.
    pub fn value(&self, record: RecordId) -> Option<Value> {
        self.contents.get(&record.partition)?.records.get(&record.offset).copied()
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.partition, self.offset)
    }
}

/// Names it as the timeline does.
impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Exchange { member, session, node, invoked, .. } = self;
        write!(
            f,
            "member {member} (session {session} on n{node}, sent {:.3})",
            invoked.as_secs_f64()
        )
    }
}
