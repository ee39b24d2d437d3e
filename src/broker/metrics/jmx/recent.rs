//! What happened in the last minutes. Counters only rise, so this is their difference from an earlier
//! scrape.

use std::time::Duration;

use ottla_meters::requests::ApiRequests;
use ottla_types::Monotonic;

/// With frequent scrapes the window has between one and two such times.
const STEP: Duration = Duration::from_secs(60);

/// The counters at one moment.
#[derive(Debug, Clone)]
pub(super) struct Reading {
    pub at: Monotonic,
    /// How long the average worker has been busy.
    pub busy: Duration,
    /// By Kafka's name for the request.
    pub requests: Vec<(&'static str, ApiRequests)>,
}

/// The difference between two readings.
#[derive(Debug)]
pub(super) struct Recent {
    /// The share of the time in which workers had nothing to do.
    pub idle: f64,
    /// Only the durations are differences.
    pub requests: Vec<(&'static str, ApiRequests)>,
}

/// Two earlier readings.
#[derive(Debug)]
pub(super) struct Window {
    start: Reading,
    next_start: Reading,
}

impl Window {
    pub fn new(first: Reading) -> Window {
        Window { start: first.clone(), next_start: first }
    }

    pub fn advance(&mut self, now: &Reading) -> Recent {
        if now.at.since(self.next_start.at) >= STEP {
            self.start = std::mem::replace(&mut self.next_start, now.clone());
        }
        let passed = now.at.since(self.start.at).max(Duration::from_nanos(1));
        let busy = now.busy.saturating_sub(self.start.busy).div_duration_f64(passed);
        let mut requests = now.requests.clone();
        for (name, counts) in &mut requests {
            let Some((_, earlier)) = self.start.requests.iter().find(|(it, _)| it == name) else {
                continue;
            };
            counts.whole = counts.whole.since(&earlier.whole);
            for (phase, earlier) in counts.phases.iter_mut().zip(&earlier.phases) {
                *phase = phase.since(earlier);
            }
        }
        Recent { idle: (1.0 - busy).max(0.0), requests }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_meters::Requests;
    use ottla_meters::requests::ApiSlot;
    use ottla_protocol::ApiKey;

    #[test]
    fn window_forgets_what_is_older_than_two_minutes() {
        let requests = Requests::default();
        let reading = |at_s, busy_s| Reading {
            at: Monotonic(Duration::from_secs(at_s)),
            busy: Duration::from_secs(busy_s),
            requests: requests.all().into_iter().map(|it| (it.api.name(), it)).collect(),
        };
        let mut window = Window::new(reading(0, 0));
        requests.record_whole(1, ApiSlot::of(ApiKey::Produce.code()).unwrap(), STEP);
        for (at_s, idle, count) in [(30, 0.0, 1), (60, 0.5, 1), (60, 0.5, 1), (120, 1.0, 0)] {
            let recent = window.advance(&reading(at_s, 30));
            assert_eq!((recent.idle, recent.requests[0].1.whole.count()), (idle, count), "{at_s}");
        }
    }
}
