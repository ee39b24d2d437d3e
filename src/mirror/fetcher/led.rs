//! A mirrored partition that this broker leads, and what each of the source's answers means for it.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::lost_markers;
use super::progress::{FRESH, Halt, Progress, Step};
use crate::compare::{Difference, Scope, Tally, compare, whole_batches};
use crate::link::{Fetched, Link, Route, refusal};
use ottla_log::{Log, UnfitBatch};
use ottla_metadata::MirroredTopic;
use ottla_metadata::timeline::MIRROR_NOTICE;
use ottla_node::security::Notices;
use ottla_record::{Batch, BatchHeader};
use ottla_replication::{MirrorError, Partition, SourceRecords};
use ottla_storage::{Offload, offload};
use ottla_types::{Clock, ErrorCode, LeaderEpoch, Monotonic, Offset, TimestampMs};

/// What people can do about logs that differ.
const MEND: &str = "copy out the records that you need, also from the topic's .damaged files on each broker; \
                    then delete the topic here to mirror it anew, or run \
                    'ottla mirror promote --now --topic NAME', after which retention applies";

const FINISH_REVERSAL: &str = "its topic is reversed, and it has records that the source lacks; 'ottla mirror reverse' \
                               saves and truncates them: run it again, unless it is running";

/// The parts of the node that all partitions use.
pub struct Surroundings {
    pub clock: Arc<dyn Clock>,
    pub offload: Arc<dyn Offload>,
    pub notices: Arc<Notices>,
    /// Notified if the halts here may differ from those in the metadata.
    pub halts_changed: Notify,
}

/// A partition, for one leader epoch here.
pub struct LedPartition {
    pub partition: Arc<Partition>,
    pub leader_epoch: LeaderEpoch,
    pub topic: Arc<MirroredTopic>,
    pub progress: Mutex<Progress>,
    pub around: Arc<Surroundings>,
    is_reversed: bool,
}

impl LedPartition {
    /// It begins halted if `topic` says so.
    pub fn new(
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
        topic: Arc<MirroredTopic>,
        is_reversed: bool,
        around: Arc<Surroundings>,
    ) -> LedPartition {
        let progress = match topic.diverged.contains(&partition.topic_partition().partition) {
            true if is_reversed => Progress::diverged_earlier(FINISH_REVERSAL.to_owned()),
            true => {
                let reason = format!(
                    "an earlier leader has found that the source has lost records that are here, as \
                     after an unclean election; {MEND}"
                );
                tracing::error!(
                    "the mirror of {} is halted: {reason}",
                    partition.topic_partition()
                );
                Progress::diverged_earlier(reason)
            }
            false => Progress::default(),
        };
        LedPartition {
            partition,
            leader_epoch,
            topic,
            progress: Mutex::new(progress),
            around,
            is_reversed,
        }
    }

    fn now(&self) -> Monotonic {
        self.around.clock.monotonic()
    }

    /// Halts the partition, and says so once.
    pub fn halt(&self, progress: &mut Progress, kind: Halt, reason: &str) {
        // A reversal begins with that.
        let is_expected = self.is_reversed
            && matches!(kind, Halt::Diverged | Halt::DivergedEarlier)
            && self.topic.diverged.contains(&self.partition.topic_partition().partition);
        let reason = match kind {
            _ if is_expected => FINISH_REVERSAL.to_owned(),
            Halt::Diverged | Halt::DivergedEarlier if self.is_reversed => {
                format!("{reason}; {FINISH_REVERSAL}")
            }
            Halt::Diverged | Halt::DivergedEarlier | Halt::MadeAgain => format!("{reason}; {MEND}"),
            Halt::Unfit => reason.to_owned(),
        };
        if progress.halt(self.now(), kind, &reason) {
            self.around.halts_changed.notify_one();
            let text = format!("{} is halted: {reason}", self.partition.topic_partition());
            match is_expected {
                true => tracing::info!("the mirror of {text}"),
                false => tracing::error!("the mirror of {text}"),
            }
            self.around.notices.post(&format!("{MIRROR_NOTICE}{text}"));
        }
    }

    /// Counts the files that were set aside, if there may be new ones. `counts_again` finds out whether people have removed any.
    pub async fn count_uncompared_files(&self, counts_again: bool) {
        let was_counted = std::mem::replace(&mut self.progress.lock().are_files_counted, true);
        if was_counted && !(counts_again && self.progress.lock().uncompared_files > 0) {
            return;
        }
        match self.partition.log().count_uncompared_files().await {
            Some(count) => self.progress.lock().uncompared_files = count,
            None => self.progress.lock().are_files_counted = false,
        }
    }

    fn lift(&self, progress: &mut Progress, kind: Halt) {
        if progress.lift(kind) {
            self.around.halts_changed.notify_one();
            self.announce("is no longer halted");
        }
    }

    fn announce(&self, news: &str) {
        let text = format!("{} {news}", self.partition.topic_partition());
        tracing::warn!("the mirror of {text}");
        self.around.notices.post(&format!("{MIRROR_NOTICE}{text}"));
    }
}

/// One partition's part of a request. Its answer counts only if the partition has not begun again since.
pub struct Ticket {
    pub led: Arc<LedPartition>,
    pub generation: u64,
    pub route: Route,
    pub step: Step,
    /// Our log's end when the request was made.
    pub log_end: Offset,
}

/// What holds for a whole response.
#[derive(Debug, Clone, Copy)]
pub struct Round {
    pub number: u64,
    /// True if any partition has records in it. If not, none has lacked room.
    pub has_records: bool,
    pub tells_of_elections: bool,
}

impl Ticket {
    fn progress(&self) -> Option<MutexGuard<'_, Progress>> {
        Some(self.led.progress.lock()).filter(|it| it.generation == self.generation)
    }

    /// The offset that is fetched.
    pub fn offset(&self) -> Offset {
        match self.step {
            Step::Compare => self.log_end.plus(-1),
            Step::Probe => self.log_end,
            Step::ProbeStart(start) => start.plus(1),
            Step::Copy { from: offset }
            | Step::Search { at: offset, .. }
            | Step::Locate { refused: offset, .. } => offset,
        }
    }

    /// Takes an error of the source. `wants_routes` is notified if a leader may have moved.
    pub fn refused(&self, code: ErrorCode, wants_routes: &Notify) {
        let Some(mut progress) = self.progress() else { return };
        if let (ErrorCode::OffsetOutOfRange, Step::ProbeStart(start)) = (code, self.step) {
            (progress.empty_at, progress.step) = (Some(start), Step::Copy { from: start });
            return;
        }
        if code == ErrorCode::OffsetOutOfRange && !matches!(self.step, Step::Locate { .. }) {
            let was_copying = matches!(self.step, Step::Copy { .. } | Step::Search { .. });
            progress.step = Step::Locate { refused: self.offset(), was_copying };
            progress.is_compared = false;
            return;
        }
        wants_routes.notify_one();
        if code.is_retriable() {
            progress.restart();
            progress.wait(self.led.now(), || refusal(code));
        } else {
            progress.fail(self.led.now(), &refusal(code));
        }
    }

    /// Takes the start of the source's log.
    pub fn located(&self, start: Offset, tells_of_elections: bool) {
        let Some(mut progress) = self.progress() else { return };
        progress.source_start = start;
        let Step::Locate { refused, was_copying } = self.step else { return };
        if start > refused && start >= self.log_end {
            if !tells_of_elections {
                progress.doubt_records();
            }
            progress.copy_from(start, self.led.now());
        } else if was_copying {
            // Some releases of Kafka refuse a good offset while a segment rolls. A comparison tells.
            progress.restart();
            progress.wait(self.led.now(), || refusal(ErrorCode::OffsetOutOfRange));
        } else {
            let reason = format!(
                "the source has lost records that are here: its log ends before offset {}, as after \
                 an unclean election or in a topic that was made again",
                self.log_end
            );
            self.led.halt(&mut progress, Halt::Diverged, &reason);
        }
    }

    /// Takes a response without an error. Returns what is to be appended.
    pub async fn fetched(&self, fetched: Fetched, round: Round) -> Option<SourceRecords> {
        let silence = self.progress()?.heard_ago(self.led.now());
        self.progress()?.hear(&fetched, self.led.now());
        let may_hide_election = !round.tells_of_elections
            && fetched.records.is_empty()
            && silence.is_some_and(|it| it > FRESH);
        match self.step {
            Step::Copy { .. } if may_hide_election => self.progress()?.restart(),
            Step::Copy { from } => return self.copy(from, fetched, round),
            Step::Compare => self.compare(&fetched, round).await,
            Step::Search { .. } => self.compare(&fetched, round).await,
            Step::Probe => self.probed(),
            Step::ProbeStart(from) => {
                let mut progress = self.progress()?;
                progress.step = Step::Copy { from };
                progress.wait(self.led.now(), || {
                    "the source's new leader has not yet committed its first records".to_owned()
                });
            }
            Step::Locate { .. } => {}
        }
        None
    }

    fn probed(&self) {
        let Some(mut progress) = self.progress() else { return };
        if self.led.partition.log().log_start_offset() >= self.log_end {
            progress.copy_from(self.log_end, self.led.now());
        } else {
            progress.step = Step::Compare;
            progress.wait(self.led.now(), || {
                "the source's new leader has not yet committed the records that are here".to_owned()
            });
        }
    }

    /// Notes a response without a batch, although the source has one.
    fn got_nothing(&self, progress: &mut Progress, round: Round) {
        progress.is_starved = true;
        if !round.has_records {
            let offset = self.offset();
            progress.wait(self.led.now(), || {
                format!("the source sends nothing from offset {offset}, although its log goes on")
            });
        }
    }

    async fn compare(&self, fetched: &Fetched, round: Round) {
        let end = self.log_end;
        let first = whole_batches(&fetched.records).map(|all| all.into_iter().next());
        let compared = match first {
            Ok(Some(theirs)) => {
                let log = self.led.partition.log();
                // Ours may be shorter than theirs, or missing.
                let at = theirs.header.base_offset.max(self.offset()).min(end.plus(-1));
                let job = move || compare_at(&log, at..end, &theirs);
                let done = offload(&*self.led.around.offload, job).await;
                done.unwrap_or_else(|error| Err(error.to_string()))
            }
            Ok(None) => {
                match self.progress() {
                    Some(mut it) if fetched.high_watermark < end => it.step = Step::Probe,
                    Some(mut it) => self.got_nothing(&mut it, round),
                    None => {}
                }
                return;
            }
            Err(error) => {
                let what = format!("the batch at the source cannot be read: {error}");
                Ok(Err(Difference { offset: self.offset(), what }))
            }
        };
        let Some(mut progress) = self.progress() else { return };
        (progress.served_in, progress.is_starved) = (round.number, false);
        match compared {
            Ok(Ok(same)) => {
                if same.tally.equal > 0 {
                    let equal_end = same.source_batch.next_offset().min(end);
                    progress.uncompared_from = progress.uncompared_from.map(|it| it.max(equal_end));
                }
                if self.step == Step::Compare {
                    if same.tally.equal > 0 {
                        self.led.lift(&mut progress, Halt::Diverged);
                        self.led.lift(&mut progress, Halt::DivergedEarlier);
                    }
                    progress.batch_epoch =
                        progress.batch_epoch.max(same.source_batch.partition_leader_epoch);
                    progress.last_timestamp = same.last_timestamp;
                }
                if let Some(search) = self.next_search(&same.source_batch, progress.source_start) {
                    progress.step = search;
                    return;
                }
                progress.is_compared = true;
                progress.reach(end);
                progress.copy_from(end, self.led.now());
            }
            Ok(Err(difference)) => {
                let reason = format!(
                    "the source has other records than this cluster, as after an unclean election or \
                     in a topic that was made again: {difference}"
                );
                self.led.halt(&mut progress, Halt::Diverged, &reason);
            }
            Err(error) => {
                progress
                    .fail(self.led.now(), &format!("the last batch here cannot be read: {error}"));
            }
        }
    }

    /// Halves the offsets in which the source's last batch below our end may lie, after it has sent `found`. Otherwise
    /// its compaction would hide that the logs have diverged before our last batch.
    fn next_search(&self, found: &BatchHeader, source_start: Offset) -> Option<Step> {
        let start = self.led.partition.log().local_log_start_offset().max(source_start);
        let (from, to) = match self.step {
            Step::Search { from, to, .. } => (from.max(start), to),
            _ => (start, self.log_end),
        };
        let (from, to) = match (found.base_offset, found.next_offset()) {
            (base, next) if base < to && found.record_count > 0 => (next, to),
            // Compaction keeps a producer's last batch without its records.
            (_, next) if from <= next && next < to => {
                return Some(Step::Search { from, at: next, to });
            }
            (base, _) => (from, base.min(self.offset())),
        };
        (from < to).then(|| Step::Search { from, at: from.plus(to.since(from) / 2), to })
    }

    fn copy(&self, from: Offset, fetched: Fetched, round: Round) -> Option<SourceRecords> {
        let batches = whole_batches(&fetched.records);
        let last = batches.as_ref().ok().and_then(|all| all.last()).map(|it| &it.header);
        let last = last.filter(|header| header.next_offset() > from);
        let log = self.led.partition.log();
        let mut progress = self.progress()?;
        // An old source does not refuse us after an election, but its batches show one.
        let epoch = last.map_or(LeaderEpoch::NONE, |header| header.partition_leader_epoch);
        let had_election = !round.tells_of_elections && epoch > progress.batch_epoch;
        progress.batch_epoch = progress.batch_epoch.max(epoch);
        // The last append may have stopped at a damaged batch, or one for an earlier route may have ended
        // after the comparison.
        let log_end = log.log_end_offset();
        if had_election || !(log_end..=log_end.max(progress.source_start)).contains(&from) {
            progress.restart();
            return None;
        }
        let has_batch = last.is_some() || batches.is_err();
        // A new leader's high watermark may lie at a log start within a batch. Our log must not end there.
        let start = progress.source_start;
        if !has_batch
            && start > log_end
            && start == fetched.high_watermark
            && progress.empty_at != Some(start)
        {
            progress.step = Step::ProbeStart(start);
            return None;
        }
        progress.is_compared = true;
        if has_batch {
            let next = last.map_or(from, BatchHeader::next_offset);
            progress.step = Step::Copy { from: next };
            (progress.served_in, progress.is_starved) = (round.number, false);
            if let Some(header) = last.filter(|header| header.max_timestamp.0 >= 0) {
                progress.last_timestamp = header.max_timestamp;
            }
        } else if fetched.high_watermark > from {
            self.got_nothing(&mut progress, round);
            // The batch that is missing may show that the logs differ, so the source's start waits for it.
            return None;
        } else {
            progress.succeed();
            progress.reach(from);
        }
        let log_start = progress.source_start;
        (has_batch || log_start > log.log_start_offset()).then_some(SourceRecords {
            fetch_offset: from,
            records: fetched.records,
            log_start,
            high_watermark: fetched.high_watermark,
        })
    }

    /// Completes what [`Ticket::fetched`] has returned. None if it has to be fetched again.
    pub async fn with_lost_markers(
        &self,
        link: &Link,
        records: SourceRecords,
    ) -> Option<SourceRecords> {
        let (log, now) = (self.led.partition.log(), self.led.around.clock.wall());
        match lost_markers::restore((link, &self.route), &log, now, records).await {
            Ok(records) => Some(records),
            Err(reason) => {
                self.progress()?.fail(self.led.now(), &reason);
                None
            }
        }
    }

    /// Keeps a copy of the records that the source has removed before they were compared. It may have lost them first, and
    /// then its log start would delete their last copy. Once the log has changed, no leader could tell which they are.
    ///
    /// None if the log must not change.
    async fn set_aside_uncompared(&self, records: &SourceRecords) -> Option<()> {
        let log = self.led.partition.log();
        let from = self.progress()?.uncompared_from.filter(|from| *from < log.log_end_offset());
        let Some(from) = from else {
            self.progress()?.uncompared_from = None;
            return Some(());
        };
        // A partition that halts keeps its whole log.
        if let Err(unfit) = log.check_mirrored(records) {
            self.led.halt(&mut *self.progress()?, Halt::Diverged, &unfit.to_string());
            return None;
        }
        // Just after a start, records that have long expired would be kept too.
        if self.led.around.clock.expiry_time().is_none() {
            let mut progress = self.progress()?;
            progress.restart();
            progress
                .wait(self.led.now(), || "the nodes have not yet compared their clocks".to_owned());
            return None;
        }
        match log.set_aside_uncompared(from, records.log_start).await {
            Ok(Some(offsets)) => {
                self.led.announce(&format!(
                    "keeps offsets {} to {} in .damaged files: the source removed them before a \
                     comparison, and may have lost some",
                    offsets.start,
                    offsets.end.plus(-1)
                ));
                self.led.progress.lock().are_files_counted = false;
            }
            Ok(None) => {}
            Err(error) => {
                let reason = format!(
                    "records that the source has removed may be only here, and cannot be set aside: \
                     {error}"
                );
                self.progress()?.fail(self.led.now(), &reason);
                return None;
            }
        }
        self.progress()?.uncompared_from = None;
        Some(())
    }

    /// Appends what [`Ticket::with_lost_markers`] has returned.
    pub async fn append(&self, records: &SourceRecords) {
        if self.set_aside_uncompared(records).await.is_none() {
            return;
        }
        let led = &self.led;
        let before = led.partition.log().log_end_offset();
        let appended = led.partition.append_mirrored(led.leader_epoch, records).await;
        let Some(mut progress) = self.progress() else { return };
        match appended {
            Ok(position) if position.log_end > before => {
                led.lift(&mut progress, Halt::Unfit);
                progress.succeed();
                progress.reach(position.log_end);
                if before > Offset::ZERO && records.fetch_offset > before {
                    progress.missed = Some(before..records.fetch_offset);
                    led.announce(&format!(
                        "lacks the offsets {before} to {}: the source deleted them before they were \
                         mirrored",
                        records.fetch_offset.plus(-1)
                    ));
                }
            }
            Ok(_) => {}
            Err(
                error @ (MirrorError::NotLeader | MirrorError::NotMirroring | MirrorError::Again),
            ) => {
                progress.restart();
                // The reason lies here. It is no sign of an election at the source.
                progress.uncompared_from = None;
                progress.wait(led.now(), || error.to_string());
            }
            Err(error @ MirrorError::Unfit(UnfitBatch::Overlaps { .. })) => {
                led.halt(&mut progress, Halt::Diverged, &error.to_string());
            }
            Err(error @ MirrorError::Unfit(_)) => {
                led.halt(&mut progress, Halt::Unfit, &error.to_string());
            }
            Err(error @ MirrorError::Storage(_)) => progress.fail(led.now(), &error.to_string()),
        }
    }
}

/// The result of a comparison that found no difference.
struct Same {
    tally: Tally,
    source_batch: BatchHeader,
    last_timestamp: TimestampMs,
}

/// Compares our first batch in `offsets` with the source's. Blocks.
fn compare_at(
    log: &Log,
    offsets: Range<Offset>,
    theirs: &Batch,
) -> Result<Result<Same, Difference>, String> {
    let end = offsets.end;
    let slice = log.read(offsets.start, end, 0, true).map_err(|error| error.to_string())?;
    let ours = whole_batches(&slice.records).map_err(|error| error.to_string())?;
    let header = ours.first().map_or(&theirs.header, |batch| &batch.header);
    let scope = Scope { offsets: header.base_offset..end, is_compacted_here: true };
    Ok(compare(&ours, std::slice::from_ref(theirs), &scope).map(|tally| Same {
        tally,
        source_batch: theirs.header.clone(),
        last_timestamp: header.max_timestamp,
    }))
}
