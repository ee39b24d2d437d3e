//! Sends the letters of a scan back to their source partitions, at a limited rate.
//!
//! It works in rounds: letters are sent, and those that their source has acknowledged are then noted in
//! the ledger. So no letter is lost. If the process dies, the letters of one round may be sent twice.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::dead_letters::duplicates::Fingerprint;
use crate::dead_letters::ledger::Ledger;
use crate::dead_letters::letter::{Content, Edit, Letter, LetterId, Obstacle, Origin};
use crate::dead_letters::scan::{Extent, Scan};
use crate::dead_letters::sources::Checked;
use crate::error::ClientFailure;
use crate::options::{Acks, ProducerOptions};
use crate::producer::{Delivery, Producer, ProducerRecord};
use ottla_protocol::ApiKey;
use ottla_record::Compression;
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, Monotonic, RateLimiter, TopicPartition};

/// The letters per second, unless the user says otherwise.
pub const DEFAULT_RATE: NonZeroU32 = NonZeroU32::new(100).unwrap();
/// The most times that one record is sent back, unless the user says otherwise.
pub const DEFAULT_MAX_REDRIVES: NonZeroU32 = NonZeroU32::new(3).unwrap();
/// A round ends at the first of these.
const ROUND_TIME: Duration = Duration::from_secs(1);
const ROUND_LETTERS: usize = 2_000;
const ROUND_BYTES: usize = 1 << 20;
/// The largest record. Its topic has taken it before, so this client does not refuse it.
const MAX_RECORD_BYTES: usize = 128 << 20;
/// A record that is too large for its topic may have come compressed. These are tried in turn: every client
/// reads the first, and the second packs best.
const CODECS: [Compression; 2] = [Compression::Gzip, Compression::Zstd];
/// Timers are coarse, so a sender may catch up on this much time.
const SLACK: Duration = Duration::from_millis(20);
const TRUST: &str = "if that topic was not created again since the dead letter was written, say so with \
                     --trust-source (over HTTP: trust_source)";

/// How letters are sent back.
#[derive(Debug, Clone)]
pub struct Redrive {
    pub edit: Edit,
    /// The most letters per second.
    pub rate: NonZeroU32,
    /// A record that was sent back so often is skipped.
    pub max_redrives: NonZeroU32,
    /// False for a dry run, which writes nothing and does not wait.
    pub executes: bool,
}

/// The progress of a redrive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Progress {
    /// The letters that their sources have acknowledged; in a dry run, those that would be sent.
    pub sent: u64,
    /// The letters that stay unsent. Duplicates of those that were sent do not count.
    pub skipped: u64,
    /// The offsets of the dead-letter topic that are left.
    pub left_offsets: i64,
}

/// Whoever watches a redrive.
pub trait Watcher: Send {
    /// A letter goes to `source` with this content, or would in a dry run.
    fn sending(&mut self, _id: LetterId, _source: &TopicPartition, _content: &Content) {}

    fn skipped(&mut self, id: LetterId, obstacle: &Obstacle);

    /// Called after each step. Returns false to stop; the round is then finished.
    fn goes_on(&mut self, progress: Progress) -> bool;
}

impl Redrive {
    /// Runs until the end of `scan`, or until `watcher` stops it. Letters that were sent back before are
    /// sent again only if the selection includes them. Dropping the future may leave a round unnoted.
    pub async fn run(
        &self,
        scan: &mut Scan,
        writing: &ProducerOptions,
        watcher: &mut dyn Watcher,
    ) -> Result<Progress, ClientFailure> {
        scan.is_redriving = true;
        let mut run = Run {
            redrive: self,
            sender: Sender::new(&scan.cluster, writing.clone()),
            scan,
            writing,
            watcher,
            round: Round::default(),
            pace: Pace::default(),
            can_note: false,
            progress: Progress::default(),
        };
        let ended = run.send_all().await;
        // Also after a failure: what has arrived must not be sent again.
        let finished = run.finish_round().await;
        run.report();
        let Progress { sent, skipped, .. } = run.progress;
        ended.and(finished)?;
        match run.scan.selection.extent {
            Extent::One(id) if sent + skipped == 0 && run.scan.position().is_none() => {
                Err(run.scan.selection.missing(id))
            }
            _ => Ok(run.progress),
        }
    }
}

struct Run<'a> {
    redrive: &'a Redrive,
    scan: &'a mut Scan,
    writing: &'a ProducerOptions,
    watcher: &'a mut dyn Watcher,
    sender: Sender,
    round: Round,
    pace: Pace,
    /// True once the ledger has taken a record. No letter is sent before.
    can_note: bool,
    progress: Progress,
}

impl Run<'_> {
    async fn send_all(&mut self) -> Result<(), ClientFailure> {
        while self.scan.position().is_some() && self.report() {
            let throttle_time = self.throttle_time();
            if !throttle_time.is_zero() {
                // In steps, so that the round is noted and the watcher can stop it.
                tokio::time::sleep(throttle_time.min(ROUND_TIME)).await;
            } else if let Some(letter) = self.scan.step().await? {
                self.take(&letter).await?;
            }
            if self.round.is_over(self.now()) {
                self.finish_round().await?;
            }
        }
        Ok(())
    }

    async fn take(&mut self, letter: &Letter) -> Result<(), ClientFailure> {
        let id = letter.id;
        // First, since it knows whether the source may have been created anew, with other records at these offsets.
        let (source, content) = match self.outgoing(letter).await? {
            Ok(outgoing) => outgoing,
            Err(obstacle) => {
                self.skip(id, &obstacle);
                return Ok(());
            }
        };
        let record = self.scan.fingerprint(letter).await?;
        if record.is_some() && self.round.letters.iter().any(|it| it.record == record) {
            // The other one may be refused.
            self.finish_round().await?;
        }
        if record.is_some_and(|record| self.scan.sent.has(record)) {
            match self.scan.sources.doubt(&source, letter.written_at).await? {
                Some(why) => self.skip(id, &Obstacle::Refused(format!(
                    "an equal dead letter comes first, but {why}, so this one may be of another record; \
                     redrive it by its id, or {TRUST}"
                ))),
                None => {
                    self.round.duplicates.extend(self.redrive.executes.then_some(id));
                    self.watcher.skipped(id, &Obstacle::Duplicate);
                }
            }
            return Ok(());
        }
        self.send(Outgoing { id, record, source, content }).await
    }

    fn throttle_time(&self) -> Duration {
        let [fetch, produce] =
            [ApiKey::Fetch, ApiKey::Produce].map(|api| self.scan.cluster.throttle_time(api));
        if self.redrive.executes { fetch.max(produce) } else { fetch }
    }

    fn now(&self) -> Monotonic {
        self.scan.cluster.clock().monotonic()
    }

    fn report(&mut self) -> bool {
        self.progress.left_offsets = self.scan.left_offsets();
        self.watcher.goes_on(self.progress)
    }

    fn skip(&mut self, id: LetterId, obstacle: &Obstacle) {
        self.progress.skipped += 1;
        self.watcher.skipped(id, obstacle);
    }

    async fn outgoing(&mut self, letter: &Letter) -> Checked<(TopicPartition, Content)> {
        let Some(origin) = &letter.origin else { return Ok(Err(Obstacle::NoOrigin)) };
        if letter.is_redriven && !self.scan.selection.with_redriven {
            return Ok(Err(Obstacle::Redriven));
        }
        let checked = self.scan.sources.check(&origin.source, Operation::Write).await?;
        let Redrive { edit, max_redrives, .. } = self.redrive;
        let content = checked.and_then(|_| letter.outgoing(edit, max_redrives.get()));
        let content = content.and_then(|content| match &mut self.scan.schemas {
            Some((schemas, typed)) => {
                letter.encoded(content, &origin.source.topic, schemas, *typed)
            }
            None => Ok(content),
        });
        if content.is_ok()
            && letter.takes_from_source(edit)
            && let Some(why) = self.scan.sources.doubt(&origin.source, letter.written_at).await?
        {
            let Origin { source, offset, .. } = origin;
            return Ok(Err(Obstacle::Refused(format!(
                "it has only headers, and {why}, so the record at offset {offset} of {source} may be \
                 another; {TRUST}"
            ))));
        }
        Ok(content.map(|content| (origin.source.clone(), content)))
    }

    async fn send(&mut self, letter: Outgoing) -> Result<(), ClientFailure> {
        self.watcher.sending(letter.id, &letter.source, &letter.content);
        if !self.redrive.executes {
            self.count(&letter);
            return Ok(());
        }
        if !self.can_note {
            self.scan.ledger.create().await?;
            self.note(vec![Ledger::probe()]).await?;
            self.can_note = true;
        }
        let now = self.now();
        let wait = self.pace.wait(now, self.redrive.rate);
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        self.sender.send(self.round.letters.len(), &letter).await?;
        self.round.add(letter, now);
        Ok(())
    }

    fn count(&mut self, letter: &Outgoing) {
        self.progress.sent += 1;
        letter.record.into_iter().for_each(|record| self.scan.sent.add(record));
    }

    /// Waits for the letters of this round, and notes those that have arrived.
    async fn finish_round(&mut self) -> Result<(), ClientFailure> {
        let Round { letters, duplicates: mut sent, .. } = std::mem::take(&mut self.round);
        let mut outcomes = self.sender.outcomes().await;
        for compression in CODECS {
            let is_too_large = |it: &Result<(), ClientFailure>| {
                it.as_ref().is_err_and(|it| it.code() == Some(ErrorCode::MessageTooLarge))
            };
            if !outcomes.values().any(is_too_large) {
                break;
            }
            let mut sender = Sender::new(
                &self.scan.cluster,
                ProducerOptions { compression, ..self.writing.clone() },
            );
            for (index, outcome) in outcomes.iter_mut().filter(|(_, it)| is_too_large(it)) {
                *outcome = sender.send(*index, &letters[*index]).await.and(outcome.clone());
            }
            outcomes.extend(sender.outcomes().await);
        }
        let mut lost = None;
        for (index, outcome) in outcomes {
            let letter = &letters[index];
            match outcome {
                Ok(()) => {
                    sent.insert(letter.id);
                    self.count(letter);
                }
                // One letter that is never taken must not hold up those behind it.
                Err(failure) if failure.code().is_some() && !failure.is_retriable() => {
                    self.skip(
                        letter.id,
                        &Obstacle::Refused(format!("its source refused it: {failure}")),
                    );
                }
                Err(failure) => lost = Some(failure),
            }
        }
        let notes = self.scan.ledger.notes(&sent).await?;
        self.note(notes).await?;
        lost.map_or(Ok(()), Err)
    }

    async fn note(&mut self, notes: Vec<ProducerRecord>) -> Result<(), ClientFailure> {
        let ledger = &self.scan.ledger;
        for note in notes {
            let sent = self.sender.producer.send(ledger.topic(), note).await;
            sent.map_err(|failure| ledger.explain(failure))?;
        }
        for delivery in self.sender.flush().await {
            delivery.outcome.map_err(|failure| ledger.explain(failure))?;
        }
        Ok(())
    }
}

struct Sender {
    producer: Producer,
    deliveries: Arc<Mutex<Vec<Delivery>>>,
}

impl Sender {
    fn new(cluster: &Arc<Cluster>, writing: ProducerOptions) -> Sender {
        let options = ProducerOptions {
            // A letter that is noted is not offered again.
            acks: Acks::All,
            max_request_size_bytes: MAX_RECORD_BYTES,
            buffer_memory_bytes: MAX_RECORD_BYTES,
            ..writing
        };
        let deliveries: Arc<Mutex<Vec<Delivery>>> = Arc::default();
        let shared = Arc::clone(&deliveries);
        let sink = Box::new(move |delivery| shared.lock().push(delivery));
        Sender { producer: Producer::new(Arc::clone(cluster), options, sink), deliveries }
    }

    /// `index` is the letter's place in its round.
    async fn send(&mut self, index: usize, letter: &Outgoing) -> Result<(), ClientFailure> {
        let Content { key, value, headers } = letter.content.clone();
        let (partition, token) = (Some(letter.source.partition), index as u64);
        // It gets the time of now: with its old one, retention might delete it before it is delivered.
        let record = ProducerRecord { partition, timestamp: None, key, value, headers, token };
        self.producer.send(&letter.source.topic, record).await
    }

    /// Waits for the letters that were sent, and returns the outcome at each index.
    async fn outcomes(&self) -> BTreeMap<usize, Result<(), ClientFailure>> {
        let mut outcomes = BTreeMap::new();
        for Delivery { tokens, outcome, .. } in self.flush().await {
            let outcome = outcome.map(drop);
            outcomes.extend(tokens.into_iter().map(|token| (token as usize, outcome.clone())));
        }
        outcomes
    }

    async fn flush(&self) -> Vec<Delivery> {
        self.producer.flush().await;
        std::mem::take(&mut *self.deliveries.lock())
    }
}

/// A letter on its way back.
#[derive(Debug)]
struct Outgoing {
    id: LetterId,
    record: Option<Fingerprint>,
    source: TopicPartition,
    content: Content,
}

/// The letters that are sent but not noted.
#[derive(Debug, Default)]
struct Round {
    letters: Vec<Outgoing>,
    /// These are only noted.
    duplicates: BTreeSet<LetterId>,
    size_bytes: usize,
    begun: Option<Monotonic>,
}

impl Round {
    fn add(&mut self, letter: Outgoing, now: Monotonic) {
        self.begun.get_or_insert(now);
        self.size_bytes += letter.content.size_bytes();
        self.letters.push(letter);
    }

    fn is_over(&self, now: Monotonic) -> bool {
        self.letters.len() + self.duplicates.len() >= ROUND_LETTERS
            || self.size_bytes >= ROUND_BYTES
            || self.begun.is_some_and(|begun| now.since(begun) >= ROUND_TIME)
    }
}

/// Spaces letters evenly. Time in which none was sent is not made up for by a burst.
#[derive(Debug, Default)]
struct Pace(Option<RateLimiter>);

impl Pace {
    /// Returns the time to wait before the next letter.
    fn wait(&mut self, now: Monotonic, rate: NonZeroU32) -> Duration {
        let rate = f64::from(rate.get());
        let burst = SLACK.as_secs_f64() * rate;
        // The first letter has no time to catch up on.
        let limiter = self.0.get_or_insert(RateLimiter::owing(burst, now));
        let wait = limiter.throttle_time(rate, burst, now);
        limiter.record(1.0, rate, now);
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_are_spaced_evenly_and_a_pause_is_followed_by_no_burst() {
        let mut pace = Pace::default();
        for (now_ms, wait_ms) in [
            (1_000, 0),
            (1_000, 10),
            (1_011, 9),
            // Only the slack is made up for.
            (9_000, 0),
            (9_000, 0),
            (9_000, 0),
            (9_000, 10),
        ] {
            let wait = pace.wait(Monotonic(Duration::from_millis(now_ms)), DEFAULT_RATE);
            assert_eq!(wait.as_millis(), wait_ms, "at {now_ms} ms");
        }
    }
}
