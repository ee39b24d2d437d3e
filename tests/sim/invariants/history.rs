//! One partition through the run: its committed records, its leaders, and the state of its
//! replicas.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_broker::Server;
use ottla_log::Log;
use ottla_metadata::Image;
use ottla_record::batches;
use ottla_replication::{Isolation, ListOffset, ListOffsetCaller, Partition};
use ottla_types::{LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};

use super::late_replicas::LateReplicas;
use super::responses::ClientResponse;
use super::writers::{Writers, Written};
use crate::workload::table::TABLE;
use crate::world::machine::Machine;

/// The longest time that two leaders may answer at once after the earlier one is fenced: their
/// clocks may differ a little.
const OVERLAP: Duration = Duration::from_millis(150);

/// The same while the earlier one is not fenced. A planned move does not wait for the old leader,
/// which may just have been cut off, and answers until its session is over.
const LONGEST_SESSION: Duration = Duration::from_secs(10);

/// The time for which the replicas' confirmations count, on a slow clock.
pub const CONFIRMED: Duration = Duration::from_millis(2_100);

/// The longest time until all replicas have a record, where nothing fails.
const PROMPT: Duration = Duration::from_millis(250);

/// The longest time until a record is committed, where nothing fails except that one disk is full.
const GOES_ON: Duration = Duration::from_secs(1);

/// The time and the process in which a replica is looked at.
pub struct Moment<'a> {
    pub step: u64,
    pub now: Duration,
    pub server: &'a Arc<Server>,
    pub is_paused: bool,
    pub machine: &'a Machine,
    /// The newest metadata that any node has.
    pub newest: Option<&'a Image>,
}

#[derive(Debug)]
pub struct History {
    name: TopicPartition,
    /// The highest high watermark of all: every later leader has everything below it.
    committed: Offset,
    /// The batches below it, by offset, as the first replica had them that knew them to be
    /// committed.
    batches: Vec<Known>,
    /// The leader of each leader epoch, with its last high watermark.
    leaders_by_epoch: BTreeMap<LeaderEpoch, (i32, Offset)>,
    /// The highest partition epoch that the leader of each leader epoch has known.
    partition_epochs: BTreeMap<LeaderEpoch, PartitionEpoch>,
    replicas: BTreeMap<i32, Replica>,
    /// The time since which two nodes have answered as the leader, and true if the earlier one is
    /// fenced.
    two_answer_since: Option<(Duration, bool)>,
    /// The time when the leader of each epoch was first seen to answer behind a successor.
    deposed_at: BTreeMap<LeaderEpoch, Duration>,
    /// The time when each leader epoch was first seen.
    began_at: BTreeMap<LeaderEpoch, Duration>,
    /// The time since which some replica lacks records below that offset.
    waiting: Option<(Duration, Offset)>,
    /// The time since which a leader's records below that offset are not committed, and its leader epoch.
    stuck: Option<(Duration, LeaderEpoch, Offset)>,
    writers: Writers,
    pub(super) late: LateReplicas,
    /// The end of the batches that come from another cluster, if the topic is mirrored or was. Their producers
    /// are not this cluster's.
    mirrored_end: Option<Offset>,
    /// The step at which the latest leader epoch was first seen, and the end of its leader's log then.
    reign_seen: (u64, Offset),
    /// The end of what any replica has compacted. A replica with a new disk copies that as it is now.
    compacted_to: Offset,
    /// The end of what a compacted topic has committed and sealed. An interrupted pass may have rewritten that without a note.
    sealed_to: Offset,
    /// Some replica lacks tombstones up to here.
    removed_end: Offset,
}

/// The number of steps that an answer may be on its way.
const ON_THE_WAY: u64 = 100;

/// A committed batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Known {
    base: Offset,
    next: Offset,
    epoch: LeaderEpoch,
    crc: u32,
    has_data: bool,
    is_empty: bool,
    written: Option<Written>,
}

impl Known {
    /// Compaction takes records out of a batch, and the producer out of an empty one. It leaves offsets and epoch.
    fn differs_by_compaction(self, other: Known) -> bool {
        let is_bare = |batch: Known| !batch.has_data && batch.written.is_none();
        (self.base, self.next, self.epoch) == (other.base, other.next, other.epoch)
            && (self.written == other.written || is_bare(self) || is_bare(other))
    }
}

/// The part of a committed batch that is the same in every cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedBatch {
    pub base: Offset,
    pub next: Offset,
    pub crc: u32,
    /// False if it is empty, or a marker.
    pub has_data: bool,
    pub is_empty: bool,
}

/// A replica as it was seen last.
#[derive(Debug)]
struct Replica {
    process: Weak<Server>,
    partition: Weak<Partition>,
    step: u64,
    ends: Ends,
    led_epoch: Option<LeaderEpoch>,
    /// The end of its log when the process was first looked at.
    found: Offset,
    /// Below this its batches are known to be the committed ones.
    compared: Offset,
    /// True if it has records that were compacted because of later ones, which it lacks.
    lacks_basis: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Ends {
    start: Offset,
    stable: Offset,
    high_watermark: Offset,
    end: Offset,
}

impl Ends {
    fn of(log: &Log) -> Ends {
        Ends {
            start: log.log_start_offset(),
            stable: log.last_stable_offset(),
            high_watermark: log.high_watermark(),
            end: log.log_end_offset(),
        }
    }

    /// Log start ≤ last stable offset ≤ high watermark ≤ log end.
    fn are_ordered(self) -> bool {
        self.start <= self.stable
            && self.stable <= self.high_watermark
            && self.high_watermark <= self.end
    }
}

impl History {
    /// Makes the history of a new partition.
    pub fn of(name: TopicPartition) -> History {
        History {
            name,
            committed: Offset::ZERO,
            batches: Vec::new(),
            leaders_by_epoch: BTreeMap::new(),
            partition_epochs: BTreeMap::new(),
            replicas: BTreeMap::new(),
            two_answer_since: None,
            deposed_at: BTreeMap::new(),
            began_at: BTreeMap::new(),
            waiting: None,
            stuck: None,
            writers: Writers::default(),
            late: LateReplicas::default(),
            mirrored_end: None,
            reign_seen: (0, Offset::ZERO),
            compacted_to: Offset::ZERO,
            sealed_to: Offset::ZERO,
            removed_end: Offset::ZERO,
        }
    }

    pub fn committed(&self) -> Offset {
        self.committed
    }

    /// Returns the committed batches that begin at `from` or later.
    pub fn batches_from(&self, from: Offset) -> impl Iterator<Item = CommittedBatch> + use<'_> {
        let later = &self.batches[self.batches.partition_point(|known| known.base < from)..];
        later.iter().map(|&Known { base, next, crc, has_data, is_empty, .. }| CommittedBatch {
            base,
            next,
            crc,
            has_data,
            is_empty,
        })
    }

    /// Checks one replica. Returns news for the timeline.
    ///
    /// # Errors
    /// An invariant does not hold.
    pub fn look(
        &mut self,
        node: i32,
        partition: &Arc<Partition>,
        moment: &Moment<'_>,
    ) -> Result<Option<String>, String> {
        let log = partition.log();
        let (ends, led_epoch) = (Ends::of(&log), partition.leadership_epoch());
        if let Some(led_epoch) = led_epoch {
            self.look_at_successor(led_epoch, partition, moment)?;
            self.look_at_leader(node, partition, ends, moment)?;
        }
        if let Some(mirrors) = moment.newest.map(|image| &image.mirrors) {
            let topic = partition.topic_id();
            let endless = mirrors.is_read_only(topic).then_some(Offset(i64::MAX));
            self.mirrored_end = endless.or(mirrors.mirrored_end(topic, self.name.partition));
        }
        if self.mirrored_end.is_none() && log.compacted_to() > log.local_log_start_offset() {
            self.compacted_to = self.compacted_to.max(log.compacted_to());
        }
        if ends.high_watermark > self.sealed_to
            && self.may_compact(&log)
            && let Some(last) = log.sealed_segments().last()
        {
            self.sealed_to = self.sealed_to.max(last.next_offset().min(ends.high_watermark));
        }
        self.removed_end = self.removed_end.max(log.removed_tombstones().end);
        let process = Arc::downgrade(moment.server);
        self.writers
            .begins_at(ends.start, !log.damage().is_empty() || self.compacted_to > Offset::ZERO);
        let (mut compared, mut found, mut is_cut) = (Offset::ZERO, ends.end, true);
        let lacks_basis = log.unreached_basis().is_some();
        if let Some(known) = self.replicas.get_mut(&node)
            && known.process.ptr_eq(&process)
            // A replica that left and came back begins anew.
            && known.partition.ptr_eq(&Arc::downgrade(partition))
        {
            known.step = moment.step;
            let lacked_basis = std::mem::replace(&mut known.lacks_basis, lacks_basis);
            if (known.ends, known.led_epoch) == (ends, led_epoch) {
                return Ok(None);
            }
            // Rule `tombstones`, or rule `cuts` for any log that ends before its basis: after a repair, or in the middle
            // of a copy. That it was not in sync is checked with the members.
            let is_outdated = known.ends.end < self.removed_end || lacked_basis;
            let is_emptied = log.size_bytes() == 0 && is_outdated;
            if ends.high_watermark < known.ends.high_watermark && !is_emptied {
                let before = known.ends.high_watermark;
                return Err(format!(
                    "fell back to high watermark {} from {before}",
                    ends.high_watermark
                ));
            }
            (compared, found) = (known.compared, known.found);
            is_cut = ends.end < known.ends.end;
        } else if log.recovery().lost_below_recovery_point
            && !moment.machine.has_lost_files_in(log.path())
        {
            return Err(format!("has lost what was on the disk: {:?}", log.recovery()));
        }
        if !ends.are_ordered() {
            return Err(format!("is not in order: {ends:?}"));
        }
        self.late.has(node, ends.start, ends.end);
        let news = match led_epoch {
            Some(led_epoch) => self.leads(node, partition, led_epoch, ends.high_watermark)?,
            None => None,
        };
        if news.is_some() {
            self.reign_seen = (moment.step, ends.end);
            if led_epoch.as_ref() == self.leaders_by_epoch.keys().last() {
                self.late.leads(node, log.epochs().last().map_or(ends.end, |it| it.start_offset));
            }
        }
        if is_cut && !log.is_poisoned() {
            self.writers.are_known_to(&log)?;
        }
        let compared = self.compare(&log, ends, compared)?;
        self.committed = self.committed.max(ends.high_watermark);
        let (step, partition) = (moment.step, Arc::downgrade(partition));
        let replica =
            Replica { process, partition, step, ends, led_epoch, found, compared, lacks_basis };
        self.replicas.insert(node, replica);
        Ok(news)
    }

    /// A leader epoch has one leader. It is in the ISR. Its high watermark and its partition epoch do not fall.
    /// With `flush.messages=1` it commits only what it has synced.
    fn leads(
        &mut self,
        node: i32,
        partition: &Partition,
        led_epoch: LeaderEpoch,
        high_watermark: Offset,
    ) -> Result<Option<String>, String> {
        let described = partition.describe();
        if described.role == "leader" && !described.isr.contains(&NodeId(node)) {
            return Err("is led by a node that is not in the ISR".to_owned());
        }
        let now = described.partition_epoch;
        if let Some(before) = self.partition_epochs.insert(led_epoch, now).filter(|it| *it > now) {
            return Err(format!("fell back to partition epoch {now} from {before} in {led_epoch}"));
        }
        let noted = partition.log().latest_epoch();
        if noted != Some(led_epoch) {
            return Err(format!("leads in {led_epoch}, and its log knows of {noted:?}"));
        }
        let Some((leader, before)) = self.leaders_by_epoch.get_mut(&led_epoch) else {
            self.leaders_by_epoch.insert(led_epoch, (node, high_watermark));
            let name = &self.name;
            return Ok(Some(format!(
                "leads {name} in {led_epoch}, high watermark {high_watermark}"
            )));
        };
        if *leader != node {
            return Err(format!("is led here in {led_epoch}, and by n{leader}"));
        }
        if high_watermark < *before {
            return Err(format!(
                "fell back to high watermark {high_watermark} from {before} in {led_epoch}"
            ));
        }
        let synced = partition.log().flushed_offset();
        if partition.flushes_before_ack() && high_watermark > synced.max(*before) {
            return Err(format!("commits up to {high_watermark}, and has synced up to {synced}"));
        }
        *before = high_watermark;
        Ok(None)
    }

    /// A leader without a session refuses all requests a session after a later one has begun (rule `outage`).
    fn look_at_successor(
        &mut self,
        epoch: LeaderEpoch,
        partition: &Partition,
        moment: &Moment<'_>,
    ) -> Result<(), String> {
        self.began_at.entry(epoch).or_insert(moment.now);
        let Some((_, began)) = self.began_at.range(epoch..).nth(1) else { return Ok(()) };
        let has_session = moment.server.replicas().is_some_and(|it| it.is_live());
        // A paused process answers nothing, and its clock stands still until it goes on.
        let is_late = moment.now > *began + CONFIRMED && !moment.is_paused;
        if is_late && !has_session && partition.check_live().is_ok() {
            return Err(format!(
                "is served in {epoch} without a session, and another leads since {began:?}"
            ));
        }
        Ok(())
    }

    /// Only one leader may answer, and the log end that it tells must not be below the committed
    /// offset.
    fn look_at_leader(
        &mut self,
        node: i32,
        partition: &Partition,
        ends: Ends,
        moment: &Moment<'_>,
    ) -> Result<(), String> {
        let answers = |partition: &Partition| {
            partition.leadership_epoch().is_some() && partition.may_answer()
        };
        let others = self.replicas.iter().filter(|(other, it)| {
            **other != node && it.led_epoch.is_some() && it.step + 1 >= moment.step
        });
        let mut others = others.filter_map(|(other, it)| Some((*other, it.partition.upgrade()?)));
        let other = others.find(|(_, partition)| answers(partition));
        let serves = !moment.is_paused && answers(partition);
        match other {
            Some((other, rival)) if serves => {
                let earlier = if rival.leadership_epoch() < partition.leadership_epoch() {
                    other
                } else {
                    node
                };
                let registered = moment.newest.and_then(|image| image.broker(NodeId(earlier)));
                let fenced = registered.is_some_and(|broker| broker.fenced);
                let known = self.two_answer_since.filter(|(_, before)| *before == fenced);
                let (since, _) =
                    *self.two_answer_since.insert(known.unwrap_or((moment.now, fenced)));
                if moment.now - since > if fenced { OVERLAP } else { LONGEST_SESSION } {
                    return Err(format!(
                        "has been answered for by n{other} as well since {since:?}"
                    ));
                }
            }
            _ => self.two_answer_since = None,
        }
        if !serves || ends.high_watermark >= self.committed {
            return Ok(());
        }
        if self.is_in_planned_overlap(moment, node, partition) || self.two_answer_since.is_some() {
            return Ok(());
        }
        let latest = ListOffset {
            timestamp: ListOffset::LATEST,
            current_leader_epoch: LeaderEpoch::NONE,
            caller: ListOffsetCaller::Consumer(Isolation::ReadUncommitted),
        };
        match partition.list_offset(latest) {
            Ok(listed) if listed.offset < self.committed => Err(format!(
                "is said to end at {}, and {} was committed",
                listed.offset, self.committed
            )),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// After a planned move the old leader answers until its session is over. That holds also for the moment in which its
    /// successors hand over to each other, and none of them answers.
    fn is_in_planned_overlap(
        &mut self,
        moment: &Moment<'_>,
        node: i32,
        partition: &Partition,
    ) -> bool {
        let newest = self.leaders_by_epoch.keys().last().copied();
        let Some(epoch) = partition.leadership_epoch().filter(|own| Some(*own) < newest) else {
            return false;
        };
        let since = *self.deposed_at.entry(epoch).or_insert(moment.now);
        let registered = moment.newest.and_then(|image| image.broker(NodeId(node)));
        registered.is_some_and(|broker| !broker.fenced) && moment.now - since <= LONGEST_SESSION
    }

    /// Only sealed segments are compacted, and a mirrored topic only by its source.
    fn may_compact(&self, log: &Log) -> bool {
        log.segment_count() > 1
            && self.mirrored_end.is_none()
            && (log.config().cleanup_compact || self.name.topic.as_str() == TABLE)
    }

    /// Compares the committed records of a replica with those of others. Returns the offset up to
    /// which it did.
    fn compare(&mut self, log: &Log, ends: Ends, compared: Offset) -> Result<Offset, String> {
        let mut from =
            compared.min(ends.end).max(log.local_log_start_offset()).max(self.compacted_to);
        let is_compacted = self.may_compact(log);
        while from < ends.high_watermark && !is_compacted {
            // Rotten records are not this check's concern.
            let Ok(slice) = log.read(from, ends.high_watermark, 1 << 20, true) else { break };
            for batch in batches(&slice.records) {
                let header = batch.map_err(|error| error.to_string())?.header;
                let is_own = self.mirrored_end.is_none_or(|end| header.base_offset >= end);
                self.compare_batch(Known {
                    base: header.base_offset,
                    next: header.next_offset(),
                    epoch: header.partition_leader_epoch,
                    crc: header.crc,
                    has_data: header.record_count > 0 && !header.is_control(),
                    is_empty: header.record_count == 0,
                    written: Written::by(&header).filter(|_| is_own),
                })?;
            }
            if slice.records.is_empty() {
                break;
            }
            from = slice.next_offset;
        }
        Ok(from)
    }

    fn compare_batch(&mut self, batch: Known) -> Result<(), String> {
        let at = self.batches.partition_point(|known| known.base < batch.base);
        let before = at.checked_sub(1).map(|before| self.batches[before]);
        match self.batches.get(at).copied() {
            Some(known) if known == batch => return Ok(()),
            Some(known) if batch.next <= self.sealed_to && known.differs_by_compaction(batch) => {
                self.compacted_to = self.compacted_to.max(batch.next);
                return Ok(());
            }
            Some(known) if known.base < batch.next => {
                return Err(format!("has {batch:?}, and others have {known:?}"));
            }
            Some(_) | None => {}
        }
        if let Some(known) = before.filter(|known| known.next > batch.base) {
            return Err(format!("has {batch:?}, and others have {known:?}"));
        }
        let follows = before.is_none_or(|known| known.next == batch.base);
        let is_last = at == self.batches.len();
        self.batches.insert(at, batch);
        if is_last { self.writers.wrote(batch.base, batch.written, follows) } else { Ok(()) }
    }

    /// Checks that a member has everything that is committed.
    pub fn check_member(&self, node: NodeId, step: u64) -> Result<(), String> {
        let seen = self.replicas.get(&node.0).filter(|replica| replica.step == step);
        let Some(replica) = seen else { return Ok(()) };
        let (name, committed) = (&self.name, self.committed);
        if replica.ends.end < committed {
            let end = replica.ends.end;
            return Err(format!("{name} on n{node} ends at {end}, and {committed} is committed"));
        }
        let Some(last) = self.batches.last().filter(|last| last.next == committed) else {
            return Ok(());
        };
        let Some(partition) = replica.partition.upgrade() else { return Ok(()) };
        match partition.log().epoch_at(last.base) {
            Some(epoch) if epoch != last.epoch => Err(format!(
                "{name} on n{node} has a batch of epoch {epoch} at {}, committed is {last:?}",
                last.base
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a client was told the truth. If the leader is gone since the last look, nobody
    /// saw how far it had got.
    pub fn check(
        &self,
        response: &ClientResponse,
        machine: &str,
        flushed: bool,
        step: u64,
    ) -> Result<(), String> {
        let (name, committed) = (&self.name, self.committed);
        // What the leader before has told may come shortly after the first look at its successor, or be read much later.
        let (seen, inherited) = self.reign_seen;
        let before = self.leaders_by_epoch.values().rev().nth(1);
        let is_late = before.is_some_and(|(node, _)| machine == format!("n{node}"));
        let is_old = (step <= seen + ON_THE_WAY || is_late) && response.offset() < inherited;
        let leaders = self.leaders_by_epoch.values().rev().take(if is_old { 2 } else { 1 });
        let mut leaders = leaders.map(|(node, _)| self.replicas.get(node));
        if leaders.any(|leader| leader.is_none_or(|replica| replica.step != step)) {
            return Ok(());
        }
        match response {
            ClientResponse::Read(_, offset) if *offset >= committed => Err(format!(
                "{offset} of {name} was read, and no more than {committed} is committed"
            )),
            ClientResponse::Acknowledged(_, offset) if *offset >= committed => Err(format!(
                "{offset} of {name} was acknowledged, and no more than {committed} is committed"
            )),
            ClientResponse::Acknowledged(_, offset) if flushed => self.check_synced(*offset, step),
            ClientResponse::Acknowledged(..) | ClientResponse::Read(..) => Ok(()),
        }
    }

    /// Checks that all `members` soon have what one has, and that one of them knows it to be
    /// committed. For runs in which nothing fails.
    pub fn check_prompt(&mut self, members: &[NodeId], now: Duration) -> Result<(), String> {
        let is_member = |node: &i32| members.contains(&NodeId(*node));
        let replicas = || self.replicas.iter().filter(|(node, _)| is_member(node));
        let ends = || replicas().map(|(_, replica)| replica.ends);
        let known = ends().map(|ends| ends.end).min().unwrap_or_default().min(self.committed);
        let longest = ends().map(|ends| ends.end).max().unwrap_or_default();
        // A leader that hands over truncates what it has not committed. Nobody can get that any more.
        self.waiting = self.waiting.map(|(since, end)| (since, end.min(longest)));
        match self.waiting.filter(|(_, end)| known < *end) {
            Some((since, end)) if now - since > PROMPT => {
                Err(format!("{}: not all have up to {end} what one has since {since:?}", self.name))
            }
            Some(_) => Ok(()),
            None => {
                self.waiting = (known < longest).then_some((now, longest));
                Ok(())
            }
        }
    }

    /// Checks that a leader's records are committed soon, if `can` says that the metadata allows
    /// it.
    pub fn check_goes_on(&mut self, can: bool, now: Duration) -> Result<(), String> {
        if !can {
            self.stuck = None;
            return Ok(());
        }
        let leaders = self.replicas.values().filter_map(|it| Some((it.led_epoch?, it.ends.end)));
        let Some((led_epoch, end)) = leaders.max() else { return Ok(()) };
        let is_so =
            |(_, then, end): &(_, LeaderEpoch, Offset)| *then == led_epoch && self.committed < *end;
        match self.stuck.filter(is_so) {
            Some((since, _, end)) if now - since > GOES_ON => {
                Err(format!("{}: {end} is not committed since {since:?}", self.name))
            }
            Some(_) => Ok(()),
            None => {
                self.stuck = (self.committed < end).then_some((now, led_epoch, end));
                Ok(())
            }
        }
    }

    /// Where everything is flushed first, acknowledged records are on the disks of the ISR. A
    /// process does not know whether the records that it found at its start were synced.
    fn check_synced(&self, offset: Offset, step: u64) -> Result<(), String> {
        let here = || self.replicas.iter().filter(|(_, replica)| replica.step == step);
        let leader = here().filter(|(_, replica)| replica.led_epoch.is_some());
        let leader = leader.max_by_key(|(_, replica)| replica.led_epoch);
        let Some(leader) = leader.and_then(|(_, replica)| replica.partition.upgrade()) else {
            return Ok(());
        };
        let isr = leader.describe().isr;
        for (node, replica) in here().filter(|(node, _)| isr.contains(&NodeId(**node))) {
            let Some(partition) = replica.partition.upgrade() else { continue };
            let flushed = partition.log().flushed_offset();
            if flushed <= offset && replica.found <= offset && replica.ends.end > offset {
                let name = &self.name;
                return Err(format!(
                    "{offset} of {name} was acknowledged, and n{node} has synced up to {flushed}"
                ));
            }
        }
        Ok(())
    }
}
