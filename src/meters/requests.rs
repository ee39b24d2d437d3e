//! Requests by API: their number, the time spent in each phase, their errors, and how many wait.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use crate::histogram::{Histogram, Recorded};
use ottla_protocol::ApiKey;
use ottla_types::ErrorCode;

/// Connections are spread over this many sets of counters, so that workers seldom contend for one.
const LANES: usize = 4;

/// Kafka's API keys come first, Ottla's own follow from [`OWN_KEYS`] on.
const KAFKAS_SLOTS: usize = 96;
const OWN_KEYS: usize = 10_000;
const API_SLOTS: usize = KAFKAS_SLOTS + 32;
/// The last one is for the fetches of followers.
const SLOTS: usize = API_SLOTS + 1;

/// One for each error code, from the lowest, -1, to the highest.
const ERRORS: usize = ErrorCode::ALL.len();

/// The phases of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// From the request's last byte until it is decided or appended. The connection's next request
    /// waits.
    Handling,
    /// Until the response is ready, the broker's leadership is confirmed, and the responses before it
    /// are in the output. A response that is ready and confirmed at once has no such phase.
    Waiting,
    /// Until the socket has taken the response.
    Sending,
}

impl Phase {
    pub const ALL: [Phase; 3] = [Phase::Handling, Phase::Waiting, Phase::Sending];

    /// The name in metrics and tools.
    pub fn name(self) -> &'static str {
        match self {
            Phase::Handling => "handling",
            Phase::Waiting => "waiting",
            Phase::Sending => "sending",
        }
    }
}

/// The counters of one API for the connections of one lane.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Lane {
    phases: [Histogram; Phase::ALL.len()],
    whole: Histogram,
    waiting: AtomicI64,
}

/// The counts of one API.
#[derive(Debug)]
struct Counts {
    lanes: [Lane; LANES],
    errors: [AtomicU64; ERRORS],
}

impl Default for Counts {
    fn default() -> Self {
        let errors = std::array::from_fn(|_| AtomicU64::new(0));
        Self { lanes: Default::default(), errors }
    }
}

/// An API's index among the counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiSlot(u16);

const FOLLOWER_FETCH: ApiSlot = ApiSlot(API_SLOTS as u16);

impl ApiSlot {
    /// The slot of an API key; none if there is no such API.
    pub fn of(api_key: i16) -> Option<ApiSlot> {
        ApiKey::from_i16(api_key)?;
        let key = usize::try_from(api_key).ok()?;
        let slot = if key < OWN_KEYS { key } else { KAFKAS_SLOTS + key - OWN_KEYS };
        u16::try_from(slot).ok().filter(|_| slot < API_SLOTS).map(ApiSlot)
    }

    /// The slot for the same API if a follower calls it.
    pub fn of_follower(self) -> ApiSlot {
        if Some(self) == ApiSlot::of(ApiKey::Fetch.code()) { FOLLOWER_FETCH } else { self }
    }
}

/// Counts the requests to a node. An API takes memory from its first request on.
pub struct Requests {
    apis: [OnceLock<Box<Counts>>; SLOTS],
}

impl Default for Requests {
    fn default() -> Self {
        Self { apis: std::array::from_fn(|_| OnceLock::new()) }
    }
}

impl std::fmt::Debug for Requests {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Requests").finish_non_exhaustive()
    }
}

/// The counts of one API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiRequests {
    pub api: ApiKey,
    /// The durations of requests, in the order of [`Phase::ALL`].
    pub phases: [Recorded; Phase::ALL.len()],
    /// Their durations from the beginning of the first phase to the end of the last.
    pub whole: Recorded,
    /// The requests that are handled and not answered yet.
    pub waiting: i64,
    /// The error codes in responses, and how often each occurred.
    pub errors: Vec<(ErrorCode, u64)>,
}

impl ApiRequests {
    fn add(&mut self, others: &ApiRequests) {
        self.phases.iter_mut().zip(&others.phases).for_each(|(sum, more)| sum.add(more));
        self.whole.add(&others.whole);
        self.waiting += others.waiting;
    }
}

/// The counts of Fetch by its callers. Errors are all among those of consumers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetches {
    pub of_consumers: Option<ApiRequests>,
    pub of_followers: Option<ApiRequests>,
}

impl Fetches {
    fn sum(self) -> Option<ApiRequests> {
        self.of_consumers.into_iter().chain(self.of_followers).reduce(|mut sum, more| {
            sum.add(&more);
            sum
        })
    }
}

impl Requests {
    fn counts(&self, slot: ApiSlot) -> &Counts {
        self.apis[usize::from(slot.0)].get_or_init(Box::default)
    }

    fn lane(&self, connection_id: u64, slot: ApiSlot) -> &Lane {
        &self.counts(slot).lanes[(connection_id % LANES as u64) as usize]
    }

    /// Records that a request of that connection spent `duration` in a phase.
    pub fn record(&self, connection_id: u64, slot: ApiSlot, phase: Phase, duration: Duration) {
        self.lane(connection_id, slot).phases[phase as usize].record(duration);
    }

    /// Records that a request of that connection took `duration` in all.
    pub fn record_whole(&self, connection_id: u64, slot: ApiSlot, duration: Duration) {
        self.lane(connection_id, slot).whole.record(duration);
    }

    /// Adds `more`, which may be negative, to the requests of that connection that wait for a
    /// response.
    pub fn wait(&self, connection_id: u64, slot: ApiSlot, more: i64) {
        self.lane(connection_id, slot).waiting.fetch_add(more, Ordering::Relaxed);
    }

    /// Counts an error that occurs `times` times in a response.
    pub fn note_error(&self, api: ApiKey, code: i16, times: u64) {
        let Some(slot) = ApiSlot::of(api.code()) else { return };
        let error = usize::try_from(i32::from(code) + 1).ok();
        let counts = &self.counts(slot).errors;
        if let Some(count) = error.and_then(|error| counts.get(error)) {
            count.fetch_add(times, Ordering::Relaxed);
        }
    }

    /// The counts of every API that was requested.
    pub fn all(&self) -> Vec<ApiRequests> {
        let all = ApiKey::ALL.iter().filter_map(|api| match api {
            ApiKey::Fetch => self.fetches().sum(),
            _ => self.of(*api, ApiSlot::of(api.code())?),
        });
        all.collect()
    }

    /// The counts of Fetch by its callers.
    pub fn fetches(&self) -> Fetches {
        let of = |slot| self.of(ApiKey::Fetch, slot);
        let of_consumers = ApiSlot::of(ApiKey::Fetch.code()).and_then(of);
        Fetches { of_consumers, of_followers: of(FOLLOWER_FETCH) }
    }

    fn of(&self, api: ApiKey, slot: ApiSlot) -> Option<ApiRequests> {
        let counts = self.apis[usize::from(slot.0)].get()?;
        let mut whole = Recorded::default();
        let mut phases: [Recorded; Phase::ALL.len()] = Default::default();
        let mut waiting = 0;
        for lane in &counts.lanes {
            for (histogram, sum) in lane.phases.iter().zip(&mut phases) {
                histogram.add_to(sum);
            }
            lane.whole.add_to(&mut whole);
            waiting += lane.waiting.load(Ordering::Relaxed);
        }
        let errors = ErrorCode::ALL.iter().zip(&counts.errors);
        let errors = errors.map(|(error, count)| (*error, count.load(Ordering::Relaxed)));
        let errors = errors.filter(|(_, count)| *count > 0).collect();
        // The sum can be negative: a request that comes and goes meanwhile may be seen only as it
        // goes.
        Some(ApiRequests { api, phases, whole, waiting: waiting.max(0), errors })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_api_key_and_error_code_has_its_own_counter_slot() {
        let slots: BTreeSet<u16> =
            ApiKey::ALL.iter().map(|api| ApiSlot::of(api.code()).unwrap().0).collect();
        assert_eq!(slots.len(), ApiKey::ALL.len());
        for (place, error) in ErrorCode::ALL.iter().enumerate() {
            assert_eq!(i32::from(error.code()) + 1, i32::try_from(place).unwrap(), "{error:?}");
        }
        for unknown in [-1, 95, 9_999, i16::MAX, i16::MIN] {
            assert_eq!(ApiSlot::of(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn request_counts_are_summed_over_connections() {
        let requests = Requests::default();
        let fetch = ApiSlot::of(ApiKey::Fetch.code()).unwrap();
        for connection in 0..9 {
            requests.record(connection, fetch, Phase::Handling, Duration::from_millis(1));
            requests.wait(connection, fetch, 1);
        }
        requests.wait(3, fetch, -1);
        requests.note_error(ApiKey::Fetch, ErrorCode::NotLeaderOrFollower.code(), 3);
        requests.note_error(ApiKey::Fetch, ErrorCode::UnknownServerError.code(), 1);
        requests.note_error(ApiKey::Fetch, 4_000, 1);
        let all = requests.all();
        assert_eq!(all.len(), 1, "those that nobody asked for are left out");
        let found = &all[0];
        assert_eq!((found.api, found.waiting), (ApiKey::Fetch, 8));
        assert_eq!(found.phases[0].count(), 9);
        assert_eq!(found.phases[0].total, Duration::from_millis(9));
        let errors = [(ErrorCode::UnknownServerError, 1), (ErrorCode::NotLeaderOrFollower, 3)];
        assert_eq!(found.errors, errors);
    }
}
