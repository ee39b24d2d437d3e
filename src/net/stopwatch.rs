//! Measures how long each phase of a connection's requests takes.

use std::collections::VecDeque;
use std::sync::Arc;

use ottla_meters::requests::{ApiSlot, Phase, Requests};
use ottla_types::{Clock, Monotonic};

/// A request whose first phase is over.
#[derive(Debug)]
struct Handled {
    slot: Option<ApiSlot>,
    begun: Monotonic,
    at: Monotonic,
    /// True if the response was not ready at the end of the first phase.
    waits: bool,
}

/// A response on its way to the socket.
#[derive(Debug)]
struct Sending {
    slot: Option<ApiSlot>,
    begun: Monotonic,
    at: Monotonic,
    /// The response's end, counted in bytes since the connection's start.
    end: u64,
}

/// Measures the requests of one connection. It reads the clock once for everything between two
/// waits, as a reading costs as much as the counting.
#[derive(Debug)]
pub struct Stopwatch {
    clock: Arc<dyn Clock>,
    requests: Arc<Requests>,
    connection_id: u64,
    now: Option<Monotonic>,
    begun: Option<(Option<ApiSlot>, Monotonic)>,
    /// In the order of the requests, which is also that of the responses.
    handled: VecDeque<Handled>,
    sending: VecDeque<Sending>,
    pushed_bytes: u64,
    written_bytes: u64,
}

impl Stopwatch {
    pub fn new(clock: Arc<dyn Clock>, requests: Arc<Requests>, connection_id: u64) -> Stopwatch {
        Stopwatch {
            clock,
            requests,
            connection_id,
            now: None,
            begun: None,
            handled: VecDeque::new(),
            sending: VecDeque::new(),
            pushed_bytes: 0,
            written_bytes: 0,
        }
    }

    /// Notes that time has passed: the clock has to be read again.
    pub fn waited(&mut self) {
        self.now = None;
    }

    fn now(&mut self) -> Monotonic {
        *self.now.get_or_insert_with(|| self.clock.monotonic())
    }

    fn record(&self, slot: Option<ApiSlot>, phase: Phase, from: Monotonic, to: Monotonic) {
        if let Some(slot) = slot {
            self.requests.record(self.connection_id, slot, phase, to.since(from));
        }
    }

    fn record_whole(&self, slot: Option<ApiSlot>, begun: Monotonic, now: Monotonic) {
        if let Some(slot) = slot {
            self.requests.record_whole(self.connection_id, slot, now.since(begun));
        }
    }

    /// Starts measuring a request that has arrived completely.
    pub fn begin(&mut self, api_key: i16) {
        let now = self.now();
        self.begun = Some((ApiSlot::of(api_key), now));
    }

    /// Notes that the request which has begun is a follower's.
    pub fn count_for_follower(&mut self) {
        if let Some((Some(slot), _)) = &mut self.begun {
            *slot = slot.of_follower();
        }
    }

    /// Notes the end of the request's first phase. `waits` is true if the response is not ready
    /// yet.
    pub fn handled(&mut self, waits: bool) {
        // The phase itself took time.
        self.waited();
        let now = self.now();
        let Some((slot, begun)) = self.begun.take() else { return };
        self.record(slot, Phase::Handling, begun, now);
        if let Some(slot) = slot.filter(|_| waits) {
            self.requests.wait(self.connection_id, slot, 1);
        }
        self.handled.push_back(Handled { slot, begun, at: now, waits });
    }

    /// Notes that the next response, of so many bytes, has moved to the output.
    pub fn responded(&mut self, bytes: usize) {
        let now = self.now();
        let Some(Handled { slot, begun, at, waits }) = self.handled.pop_front() else { return };
        if let Some(slot) = slot.filter(|_| waits) {
            self.record(Some(slot), Phase::Waiting, at, now);
            self.requests.wait(self.connection_id, slot, -1);
        }
        if bytes > 0 {
            self.pushed_bytes += bytes as u64;
            self.sending.push_back(Sending { slot, begun, at: now, end: self.pushed_bytes });
        } else {
            self.record_whole(slot, begun, now);
        }
    }

    /// Notes that the socket has taken so many bytes.
    pub fn written(&mut self, bytes: usize) {
        self.waited();
        self.written_bytes += bytes as u64;
        while let Some(sent) = self.sending.pop_front_if(|next| next.end <= self.written_bytes) {
            let now = self.now();
            self.record(sent.slot, Phase::Sending, sent.at, now);
            self.record_whole(sent.slot, sent.begun, now);
        }
    }

    /// Frees memory that an idle connection does not need.
    pub fn release_memory(&mut self) {
        self.handled.shrink_to_fit();
        self.sending.shrink_to_fit();
    }
}

impl Drop for Stopwatch {
    /// Uncounts the pending responses: after the connection's end nobody waits for them.
    fn drop(&mut self) {
        for slot in self.handled.iter().filter(|it| it.waits).filter_map(|it| it.slot) {
            self.requests.wait(self.connection_id, slot, -1);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use super::*;
    use ottla_protocol::ApiKey;
    use ottla_types::TimestampMs;
    use ottla_types::clock::ManualClock;

    #[test]
    fn handling_waiting_and_sending_phases_are_timed_without_gaps() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let requests = Arc::new(Requests::default());
        let mut watch = Stopwatch::new(Arc::clone(&clock) as _, Arc::clone(&requests), 5);
        let pass = |ms| clock.advance(Duration::from_millis(ms));
        let waiting = || requests.all().iter().map(|api| api.waiting).sum::<i64>();
        watch.begin(ApiKey::Produce.code());
        pass(1);
        watch.handled(true);
        assert_eq!(waiting(), 1);
        watch.begin(ApiKey::Produce.code());
        pass(2);
        watch.handled(true);
        pass(4);
        watch.waited();
        watch.responded(100);
        assert_eq!(waiting(), 1);
        pass(8);
        watch.written(99);
        pass(16);
        watch.written(1);
        let all = requests.all();
        let totals = all[0].phases.each_ref().map(|phase| (phase.count(), phase.total.as_millis()));
        assert_eq!(totals, [(2, 3), (1, 6), (1, 24)]);
        assert_eq!((all[0].whole.count(), all[0].whole.total.as_millis()), (1, 31));
        drop(watch);
        assert_eq!(waiting(), 0, "the connection has ended");
    }

    #[test]
    fn fetches_of_followers_count_apart_and_in_the_sum() {
        let clock = Arc::new(ManualClock::at(TimestampMs(0)));
        let requests = Arc::new(Requests::default());
        let mut watch = Stopwatch::new(clock, Arc::clone(&requests), 5);
        let fetch = ApiKey::Fetch;
        for (api, is_follower) in
            [(fetch, false), (fetch, true), (fetch, true), (ApiKey::Metadata, true)]
        {
            watch.begin(api.code());
            if is_follower {
                watch.count_for_follower();
            }
            watch.handled(false);
            watch.responded(0);
        }
        let fetches = requests.fetches();
        let apart = [fetches.of_consumers, fetches.of_followers];
        assert_eq!(apart.map(|it| it.unwrap().whole.count()), [1, 2]);
        let all: Vec<_> = requests.all().iter().map(|it| (it.api, it.whole.count())).collect();
        assert_eq!(all, [(fetch, 3), (ApiKey::Metadata, 1)]);
    }
}
