//! How far one mirrored partition is with its source: what to ask next, and what is wrong. Pure.

use std::ops::Range;
use std::time::Duration;

use crate::link::{Fetched, Route};
use ottla_types::{ExponentialBackoff, LeaderEpoch, Monotonic, Offset, TimestampMs, TopicId};

/// The pause after a setback. It doubles with each further one.
const BACKOFF: ExponentialBackoff = ExponentialBackoff::from_millis(10, 1_000);
/// The time between two looks at a halted partition.
const HALTED_PAUSE: Duration = Duration::from_secs(5);
/// What the source said longer ago than this does not show that we have everything.
pub const FRESH: Duration = Duration::from_secs(5);

/// The next request for a partition. Any error and any new route or link leads back to `Compare`.
///
/// | from | to | when |
/// |---|---|---|
/// | `Compare` | `Copy` | the source has our last batch |
/// | `Compare` | `Search` | the source has compacted it |
/// | `Search` | `Copy` | the last batch that the source has kept below our end is the same here, or there is none |
/// | `Compare` | `Probe` | the source's high watermark is below our end, or our log has no batch |
/// | `Probe` | `Compare` | the source's log reaches our end: after an election its high watermark lags |
/// | `Probe` | `Copy` | the same, and our log has no batch |
/// | `Copy` | `ProbeStart` | the source starts beyond our end, and has committed nothing from there on |
/// | `ProbeStart` | `Copy` | any answer. Only a refusal shows that the source is empty |
/// | any other fetch | `Locate` | the offset is out of range |
/// | `Locate` | `Copy` | the source has deleted that offset |
/// | `Locate` | `Compare` | its log ends before that offset. Unless that came from `Copy`, it halts |
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Fetches our last offset.
    Compare,
    /// Fetches `at` an offset between the others, to find the source's last records below our end. It has none from `to` on.
    Search { from: Offset, at: Offset, to: Offset },
    /// Fetches at our end, to see whether that is refused.
    Probe,
    /// Fetches behind the source's log start, to see whether that is refused.
    ProbeStart(Offset),
    /// Asks where the source's log starts.
    Locate { refused: Offset, was_copying: bool },
    /// Fetches new records. Those before `from` may still be on their way into the log.
    Copy { from: Offset },
}

/// The reason why a partition takes no records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Halt {
    /// The logs differ. Only equal records prove the opposite: once the source has deleted or compacted
    /// ours, there is just nothing to compare.
    Diverged,
    /// The same, by the metadata. It has no details, so a difference that this leader finds takes its place.
    DivergedEarlier,
    /// The source's topic has another id.
    MadeAgain,
    /// The next batch cannot be stored.
    Unfit,
}

/// The offsets of a partition at the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceEnds {
    pub start: Offset,
    pub last_stable: Offset,
    /// The high watermark.
    pub end: Offset,
}

/// What keeps a partition's records from coming.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// False if it may pass by itself.
    pub is_halted: bool,
    /// A sentence without the partition's name.
    pub text: String,
}

/// The final end of a partition's mirrored records, for one sealing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SealedAt {
    pub seal: u64,
    pub end: Offset,
}

/// The state of one partition, for one leader epoch here.
#[derive(Debug)]
pub struct Progress {
    pub route: Option<Route>,
    pub step: Step,
    /// Rises whenever the responses that are on their way no longer count.
    pub generation: u64,
    pub not_before: Monotonic,
    backoff: ExponentialBackoff,
    /// The round of its lane in which it last got records. Who has waited longest is first in a request.
    pub served_in: u64,
    /// True if the last response had no room for its batch.
    pub is_starved: bool,
    pub is_compared: bool,
    /// The source may have lost our records from this offset on, unnoticed. They are set aside before the log changes.
    pub uncompared_from: Option<Offset>,
    /// The newest leader epoch in the source's batches.
    pub batch_epoch: LeaderEpoch,
    /// Unknown until the source has told.
    pub source_start: Offset,
    /// The offset at which the source's log was seen to be empty.
    pub empty_at: Option<Offset>,
    /// The source's last stable offset and end, and when it told them.
    heard: Option<(Offset, Offset, Monotonic)>,
    had_all_at: Option<Monotonic>,
    pub last_timestamp: TimestampMs,
    trouble: Option<String>,
    halt: Option<(Halt, String)>,
    pub missed: Option<Range<Offset>>,
    /// The number of files that were set aside, also by earlier leaders on this broker.
    pub uncompared_files: usize,
    /// False if there may be more of them.
    pub are_files_counted: bool,
    pub sealed: Option<SealedAt>,
}

impl Default for Progress {
    fn default() -> Self {
        Progress {
            route: None,
            step: Step::Compare,
            generation: 0,
            not_before: Monotonic(Duration::ZERO),
            backoff: BACKOFF,
            served_in: 0,
            is_starved: false,
            is_compared: false,
            uncompared_from: Some(Offset::ZERO),
            batch_epoch: LeaderEpoch::NONE,
            source_start: Offset::UNKNOWN,
            empty_at: None,
            heard: None,
            had_all_at: None,
            last_timestamp: TimestampMs::NONE,
            trouble: None,
            halt: None,
            missed: None,
            uncompared_files: 0,
            are_files_counted: false,
            sealed: None,
        }
    }
}

impl Progress {
    /// For a partition that an earlier leader has halted.
    pub fn diverged_earlier(reason: String) -> Progress {
        Progress { halt: Some((Halt::DivergedEarlier, reason)), ..Progress::default() }
    }

    pub fn has_diverged(&self) -> bool {
        matches!(self.halt, Some((Halt::Diverged | Halt::DivergedEarlier, _)))
    }

    /// Takes nothing more from the source before the logs have been compared.
    pub fn restart(&mut self) {
        self.generation += 1;
        self.step = Step::Compare;
        (self.is_compared, self.empty_at) = (false, None);
        self.doubt_records();
    }

    /// Notes that the source may have had an election since our records came from it.
    pub fn doubt_records(&mut self) {
        self.uncompared_from = Some(Offset::ZERO);
    }

    /// Takes the route from new metadata. While ours works, one of an older leader epoch is from a broker
    /// that lags.
    pub fn set_route(&mut self, route: Route, now: Monotonic) {
        self.lift(Halt::MadeAgain);
        let stays = self.route.as_ref().is_some_and(|ours| {
            let is_same_topic = ours.topic_id == route.topic_id && ours.topic_id != TopicId::ZERO;
            *ours == route
                || (is_same_topic && route.leader_epoch < ours.leader_epoch && self.is_compared)
        });
        if !stays {
            (self.route, self.not_before, self.served_in) = (Some(route), now, 0);
            self.restart();
        }
    }

    pub fn lose_route(&mut self) {
        self.route = None;
        self.restart();
    }

    /// Pauses for a reason that is usual for a moment. It is shown only if it lasts.
    pub fn wait(&mut self, now: Monotonic, reason: impl FnOnce() -> String) {
        let pause = self.backoff.next_pause();
        self.not_before = self.not_before.max(now.plus(pause));
        if pause == BACKOFF.longest() {
            self.trouble = Some(reason());
        }
    }

    /// Shows a reason at once, and begins again.
    pub fn fail(&mut self, now: Monotonic, reason: &str) {
        self.wait(now, String::new);
        self.show(Some(reason.to_owned()));
        self.restart();
    }

    pub fn show(&mut self, trouble: Option<String>) {
        self.trouble = trouble;
    }

    /// Notes that all went well.
    pub fn succeed(&mut self) {
        (self.backoff, self.trouble) = (BACKOFF, None);
    }

    /// Halts the partition. Returns true if that is news.
    pub fn halt(&mut self, now: Monotonic, kind: Halt, reason: &str) -> bool {
        self.restart();
        self.not_before = now.plus(HALTED_PAUSE);
        let is_news = self.halt.as_ref().is_none_or(|(it, _)| *it != kind)
            && (kind == Halt::Diverged || !self.has_diverged());
        if is_news {
            self.halt = Some((kind, reason.to_owned()));
        }
        is_news
    }

    /// Ends a halt of that kind. Returns true if there was one.
    pub fn lift(&mut self, kind: Halt) -> bool {
        self.halt.take_if(|(it, _)| *it == kind).is_some()
    }

    /// Goes on to fetch new records, unless the logs have been seen to differ.
    pub fn copy_from(&mut self, from: Offset, now: Monotonic) {
        if self.has_diverged() {
            self.restart();
            self.not_before = now.plus(HALTED_PAUSE);
        } else {
            self.step = Step::Copy { from };
        }
    }

    /// Notes the source's offsets in a response.
    pub fn hear(&mut self, fetched: &Fetched, now: Monotonic) {
        if fetched.log_start != Offset::UNKNOWN {
            self.source_start = fetched.log_start;
        }
        self.heard = Some((fetched.last_stable, fetched.high_watermark, now));
    }

    /// Notes that everything up to `end` has come from the source.
    pub fn reach(&mut self, end: Offset) {
        if let Some((_, source_end, at)) = self.heard
            && end >= source_end
        {
            self.had_all_at = Some(at);
        }
    }

    pub fn source(&self) -> Option<SourceEnds> {
        let start = self.source_start;
        self.heard.map(|(last_stable, end, _)| SourceEnds { start, last_stable, end })
    }

    pub fn heard_ago(&self, now: Monotonic) -> Option<Duration> {
        self.heard.map(|(.., at)| now.since(at))
    }

    /// The time by which a log with this high watermark is behind the source's. Producers set timestamps as
    /// they like, so the time since we last had everything counts if it is shorter.
    pub fn behind(
        &self,
        high_watermark: Offset,
        now: Monotonic,
        wall: TimestampMs,
    ) -> Option<Duration> {
        let (_, source_end, at) = self.heard?;
        if self.is_compared && high_watermark >= source_end && now.since(at) < FRESH {
            return Some(Duration::ZERO);
        }
        let age_ms = u64::try_from(wall.0.saturating_sub(self.last_timestamp.0)).unwrap_or(0);
        let age = (self.last_timestamp.0 >= 0).then(|| Duration::from_millis(age_ms));
        age.into_iter().chain(self.had_all_at.map(|at| now.since(at))).min()
    }

    pub fn problem(&self) -> Option<Problem> {
        let halt = self.halt.as_ref().map(|(_, text)| (true, text));
        let (is_halted, text) = halt.or(self.trouble.as_ref().map(|text| (false, text)))?;
        Some(Problem { is_halted, text: text.clone() })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_net::HostPort;
    use ottla_types::TopicPartition;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn route(epoch: i32) -> Route {
        Route {
            address: HostPort::new("old", 9092),
            topic_partition: TopicPartition::new("orders", 0),
            topic_id: TopicId(uuid::Uuid::from_u128(7)),
            leader_epoch: LeaderEpoch(epoch),
        }
    }

    #[test]
    fn only_a_newer_route_replaces_one_that_works() {
        for (epoch, works, expected) in [(5, true, 5), (4, true, 5), (4, false, 4), (6, true, 6)] {
            let mut progress = Progress::default();
            progress.set_route(route(5), at(0));
            progress.copy_from(Offset(3), at(0));
            progress.is_compared = works;
            progress.set_route(route(epoch), at(1));
            assert_eq!(progress.route, Some(route(expected)));
            assert_eq!(progress.step == Step::Compare, expected != 5, "{epoch}");
        }
    }

    #[test]
    fn divergence_is_said_once_and_outlasts_other_halts_and_routes() {
        let mut progress = Progress::diverged_earlier("they have differed".to_owned());
        assert!(!progress.halt(at(0), Halt::MadeAgain, "another id"));
        assert!(progress.halt(at(0), Halt::Diverged, "they differ"));
        assert!(!progress.halt(at(1), Halt::Diverged, "again"));
        assert!(!progress.halt(at(1), Halt::MadeAgain, "another id"));
        progress.set_route(route(1), at(2));
        progress.copy_from(Offset(9), at(2));
        assert_eq!(progress.step, Step::Compare);
        let expected = Problem { is_halted: true, text: "they differ".to_owned() };
        assert_eq!(progress.problem(), Some(expected));
        assert!(progress.lift(Halt::Diverged));
        progress.copy_from(Offset(9), at(3));
        assert_eq!((progress.step, progress.problem()), (Step::Copy { from: Offset(9) }, None));
    }

    #[test]
    fn usual_setback_is_shown_only_once_it_lasts() {
        let mut progress = Progress::default();
        let mut shown = || {
            progress.wait(at(0), || "no leader".to_owned());
            progress.problem().is_some()
        };
        assert_eq!((1..20).find(|_| shown()), Some(8));
        assert_eq!(progress.not_before, at(1));
        progress.succeed();
        assert_eq!(progress.problem(), None);
    }

    #[test]
    fn time_behind_is_the_lesser_of_the_last_records_age_and_the_time_since_we_had_all() {
        let ends = |end| Fetched {
            records: bytes::Bytes::new(),
            log_start: Offset(0),
            last_stable: Offset(end),
            high_watermark: Offset(end),
        };
        let behind = |progress: &Progress, here, now| {
            progress.behind(Offset(here), at(now), TimestampMs(100_000)).map(|it| it.as_secs())
        };
        let mut progress = Progress { is_compared: true, ..Progress::default() };
        progress.hear(&ends(10), at(1));
        assert_eq!(behind(&progress, 0, 1), None);
        progress.last_timestamp = TimestampMs(40_000);
        progress.reach(Offset(5));
        assert_eq!(behind(&progress, 5, 1), Some(60));
        progress.reach(Offset(10));
        assert_eq!(behind(&progress, 10, 3), Some(0));
        assert_eq!(behind(&progress, 10, 21), Some(20), "the source is silent");
        progress.hear(&ends(12), at(3));
        assert_eq!(behind(&progress, 10, 4), Some(3));
    }
}
