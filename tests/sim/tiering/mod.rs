//! Tiered topics: tiny segments go to an object store that loses answers, answers late, lists stale and refuses,
//! while the usual faults hit leaders, followers and coordinators. In the end a consumer reads each partition
//! through both tiers, and the checker judges what it got.
//!
//! - [`plan`]: the topics and their retention, drawn from the seed
//! - [`store`]: the store and its faults
//! - [`reader`]: reads old records; [`operator`]: sees to it that a follower is restored
//! - [`ledger`]: the batches that leaders have written; [`segments`]: the committed state of the remote segments
//! - [`tiered`]: checks one partition; [`replicas`]: checks its replicas' starts and restores
//! - [`scene`]: what the clients and the checks share
//!
//! `scripts/sim.sh --tiering N` runs N seeds. Every fourth has unclean elections instead of the usual faults. The
//! checks:
//!
//! - No upload reaches above the last stable offset.
//! - No object goes before its deletion is committed, and no replica deletes records that no object has.
//! - A restored follower knows the leader's epochs and producers.
//! - In the end the bucket holds no leftovers.

mod ledger;
mod operator;
pub mod plan;
mod reader;
mod replicas;
mod scene;
mod segments;
mod store;
mod tiered;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::try_join;
use ottla_metadata::Image;
use ottla_metadata::topic_name::REMOTE_LOG_METADATA;
use ottla_replication::Partition;
use ottla_types::remote::RemoteSegmentState;
use ottla_types::{Offset, TimestampMs, TopicIdPartition};
use parking_lot::Mutex;
use turmoil::Sim;

use crate::checker::history::History;
use crate::invariants::Invariants;
use crate::workload::{Surroundings, TOPIC};
use crate::world::copies::is_copy;
use crate::world::machine::Machine;
use plan::{Retention, STORE_AWAY, TieringPlan};
use scene::{Leader, Observed, REMOTE_READS, RESTORES, Scene, UPLOADS};
use segments::{Seen, Segments};
use store::{Request, Store};
use tiered::{Moment, Tiered};

/// The machine of the reader and the operator.
pub const MACHINE: &str = "h0";

/// The time from which a node has another store.
const STRAYS: Duration = Duration::from_secs(2);

/// The tiers of one run.
pub struct Tiers {
    plan: TieringPlan,
    around: Surroundings,
    scene: Arc<Mutex<Scene>>,
    store: Store,
    segments: Segments,
    partitions: BTreeMap<TopicIdPartition, Tiered>,
    /// The latest time that any clock has shown.
    latest: TimestampMs,
    /// The lines of the timeline that the operator has read.
    lines_read: usize,
    /// The node that is yet to get another store.
    strays: Option<i32>,
    /// The time for which the store is yet to be away.
    outage: Option<Range<Duration>>,
    /// In a run with another store, the offsets that each replica had on its disk at the last look.
    local: BTreeMap<(i32, TopicIdPartition), (Weak<Partition>, Range<Offset>)>,
}

impl Tiers {
    /// Gives the machines a store, and starts the reader and the operator. They go on while the cluster heals.
    pub fn start(
        plan: TieringPlan,
        sim: &mut Sim<'_>,
        machines: &[Arc<Machine>],
        around: &Surroundings,
    ) -> Tiers {
        around.trace.note("run", format_args!("{plan:?}"));
        let scene = Arc::<Mutex<Scene>>::default();
        let there = Surroundings { machine: MACHINE.to_owned(), ..around.clone() };
        let shared = Arc::clone(&scene);
        sim.host(MACHINE, move || {
            let reader = reader::run(there.clone(), Arc::clone(&shared));
            let operator = operator::run(there.clone(), Arc::clone(&shared));
            async { try_join(reader, operator).await.map(drop) }
        });
        Tiers {
            plan,
            around: around.clone(),
            scene,
            store: Store::new(machines, around),
            segments: Segments::default(),
            partitions: BTreeMap::new(),
            latest: around.timestamp(),
            lines_read: 0,
            strays: plan.strayed(),
            outage: plan.fills_disks().then_some(STORE_AWAY),
            local: BTreeMap::new(),
        }
    }

    /// Begins and ends the store's faults.
    pub fn act(&mut self) {
        if let Some(outage) = self.outage.take_if(|it| self.around.trace.now() >= it.start) {
            self.store.go_away(outage.end);
        }
        self.store.act();
        if let Some(node) = self.strays.take_if(|_| self.around.trace.now() >= STRAYS) {
            self.store.lead_astray(Some(node));
            let doomed =
                self.segments.all().filter(|(_, it)| it.state == RemoteSegmentState::DeleteStarted);
            doomed.for_each(|(_, segment)| self.store.note_doomed(segment.id));
        }
    }

    /// Gives a clone the store.
    pub fn connect(&self, machine: &Arc<Machine>) {
        self.store.connect(machine);
    }

    pub fn is_cloned(&self) -> bool {
        self.plan.is_cloned()
    }

    /// Ends the store's faults, and has the operator put things right.
    pub fn calm_down(&mut self) {
        self.store.calm_down();
        if self.plan.strayed().is_some() {
            self.store.lead_astray(None);
            self.store.gather(|key| self.segments.is_finished(key.id));
        }
    }

    pub fn begin_ending(&mut self) {
        self.calm_down();
        self.scene.lock().is_ending = true;
    }

    /// A broker that was restored from a snapshot cannot tell its lost past from a running copy, and deletes no objects. Nor
    /// does one that has seen a clone. The operator knows that none runs, and removes the markers that the brokers' logs name.
    pub fn remove_named_markers(&mut self) {
        for line in self.around.trace.lines_from(self.lines_read) {
            self.lines_read += 1;
            let named = ["has left the marker ", "is gone for good, remove "]
                .into_iter()
                .find_map(|words| line.split_once(words)?.1.split(' ').next());
            let is_own = line.split_whitespace().nth(1).is_some_and(|machine| !is_copy(machine));
            named.filter(|_| is_own).inspect(|name| self.store.remove_marker(name));
        }
    }

    /// Looks at the nodes and the store after a step.
    ///
    /// # Errors
    /// An invariant does not hold.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        invariants: &Invariants,
    ) -> Result<(), String> {
        let Some(image) = invariants.newest_image() else { return Ok(()) };
        for machine in machines {
            // The step has taken a millisecond, and the clocks round.
            let ahead_ms =
                machine.skew.ahead_ms(self.around.trace.now() + Duration::from_millis(1));
            self.latest = self.latest.max(TimestampMs(self.around.timestamp().0 + ahead_ms + 2));
        }
        let (mut changes, mut lists) = (Vec::new(), BTreeMap::<_, Seen>::new());
        for machine in machines {
            let online = machine.server().and_then(|server| Some(server.replicas()?.online()));
            for partition in online.unwrap_or_default() {
                let name = partition.topic_partition();
                if name.topic.as_str() == REMOTE_LOG_METADATA {
                    changes.extend(self.segments.learn(name.partition, &partition.log())?);
                    let seen = lists.entry(name.partition).or_default();
                    seen.leader_epoch = seen.leader_epoch.max(partition.leadership_epoch());
                    seen.longest = seen.longest.max(partition.log().log_end_offset());
                } else if partition.log().config().remote.is_enabled {
                    self.look_at(machine, &partition, image)
                        .map_err(|what| format!("{}: {name} {what}", machine.name))?;
                }
            }
        }
        lists.into_iter().for_each(|(index, seen)| self.segments.note_leader(index, seen));
        let exists = |place: &TopicIdPartition| image.topic_by_id(place.topic_id).is_some();
        self.partitions.retain(|place, _| exists(place));
        self.scene.lock().leaders.retain(|place, _| exists(place));
        let moment = Moment { plan: &self.plan, latest: self.latest, around: &self.around };
        for tiered in self.partitions.values_mut() {
            if let Some(registered) = image.partition(&tiered.name) {
                tiered.look_at_former_leaders(&registered.replicas, &moment)?;
            }
        }
        for (place, segment) in changes {
            let key = segment.key(place).to_string();
            self.around.trace.note("remote", format_args!("{key} is {:?}", segment.state));
            if segment.state == RemoteSegmentState::DeleteStarted {
                self.store.note_doomed(segment.id);
            }
            let Some(tiered) = self.partitions.get_mut(&place) else { continue };
            if segment.state == RemoteSegmentState::CopyFinished {
                self.around.recorder.count(UPLOADS);
                let object = self.store.object(&segment.key(place));
                self.store.gather(|key| key.id == segment.id);
                tiered.finish(&segment, object).map_err(|what| format!("{key} {what}"))?;
            } else {
                tiered.forget(segment.id);
            }
        }
        self.check_answers()?;
        // A commit that cannot be read yet may explain what has happened.
        if self.segments.is_behind() {
            return Ok(());
        }
        self.check_requests(image)?;
        self.partitions.values_mut().try_for_each(Tiered::check_deleted)
    }

    fn look_at(
        &mut self,
        machine: &Machine,
        partition: &Arc<Partition>,
        image: &Image,
    ) -> Result<(), String> {
        let name = partition.topic_partition();
        let place = TopicIdPartition { topic_id: partition.topic_id(), partition: name.partition };
        let topic = image.topic_by_id(place.topic_id);
        let Some(registered) = topic.and_then(|it| it.partition(place.partition)) else {
            return Ok(());
        };
        let tiered = self.partitions.entry(place).or_insert_with(|| Tiered::of(name.clone()));
        let moment = Moment { plan: &self.plan, latest: self.latest, around: &self.around };
        tiered.look(machine.id, partition, &moment)?;
        let (newest, log_start) = (tiered.ledger.newest_reign(), tiered.ledger.start);
        if self.plan.strayed().is_some_and(|strayed| strayed != machine.id) {
            self.check_local_start(machine.id, place, partition, log_start)?;
        }
        if let Some(epoch) = partition.leadership_epoch().filter(|epoch| *epoch == newest) {
            let log = partition.log();
            let leader = Leader {
                topic: name.topic.clone(),
                node: machine.id,
                epoch,
                replicas: registered.replicas.iter().map(|node| node.0).collect(),
                log_start: log.log_start_offset(),
                local_start: log.local_log_start_offset(),
                log_end: log.log_end_offset(),
            };
            self.scene.lock().leaders.insert(place, leader);
        }
        Ok(())
    }

    /// A replica deletes only records that its own store has.
    fn check_local_start(
        &mut self,
        node: i32,
        place: TopicIdPartition,
        partition: &Arc<Partition>,
        log_start: Offset,
    ) -> Result<(), String> {
        let (replica, log) = (Arc::downgrade(partition), partition.log());
        let start = log.local_log_start_offset();
        let before =
            self.local.insert((node, place), (replica.clone(), start..log.log_end_offset()));
        // A follower that is restored begins behind its old end.
        let before = before
            .filter(|(known, had)| known.ptr_eq(&replica) && had.start < start && start <= had.end);
        match before
            .and_then(|(_, had)| self.store.first_missing(place, had.start.max(log_start)..start))
        {
            Some(missing) => Err(format!("has deleted {missing}, which its store lacks")),
            None => Ok(()),
        }
    }

    /// What a leader takes from the bucket is of its own log.
    fn check_answers(&self) -> Result<(), String> {
        for (place, epoch, answer) in std::mem::take(&mut self.scene.lock().answers) {
            let Some(tiered) = self.partitions.get(&place) else { continue };
            if matches!(answer, Observed::Records(..)) {
                self.around.recorder.count(REMOTE_READS);
            }
            tiered.check(epoch, &answer).map_err(|what| format!("{} {what}", tiered.name))?;
        }
        Ok(())
    }

    /// No upload reaches above the last stable offset, and no object goes while its segment counts as finished. The sweep of
    /// a deleted topic needs no more than that deletion.
    fn check_requests(&self, image: &Image) -> Result<(), String> {
        for (machine, request, key) in self.store.take_requests() {
            let stable = self.partitions.get(&key.partition).map(|it| it.ledger.stable);
            match (request, stable) {
                (Request::Upload, Some(stable)) if key.next_offset > stable => {
                    return Err(format!(
                        "{machine} uploads {key}, and the last stable offset is {stable}"
                    ));
                }
                (Request::Delete, _)
                    if self.segments.is_finished(key.id)
                        && image.topic_by_id(key.partition.topic_id).is_some() =>
                {
                    return Err(format!("{machine} deletes {key} before that is committed"));
                }
                (Request::Upload | Request::Delete, _) => {}
            }
        }
        Ok(())
    }

    /// Says what has yet to happen once nothing fails any more.
    pub fn is_complete(&self) -> Result<(), String> {
        let scene = self.scene.lock();
        for (place, tiered) in &self.partitions {
            let name = &tiered.name;
            let leader = scene.leaders.get(place).ok_or(format!("{name} has no leader"))?;
            tiered.is_uploaded(leader).map_err(|what| format!("{name} {what}"))?;
            if scene.final_reads.get(place).is_none_or(|(_, end)| *end != leader.log_end) {
                return Err(format!("{name} cannot be read from its start to its end: {leader:?}"));
            }
        }
        self.is_tidy(&scene)?;
        // Retention may leave nothing to read or to restore.
        let is_due = self.plan.retention == Retention::Forever;
        let is_missing = |what: &&str| is_due && self.around.recorder.count_of(what) == 0;
        let missing = [UPLOADS, REMOTE_READS, RESTORES].into_iter().find(is_missing);
        missing.map_or(Ok(()), |what| Err(format!("there were no {what}")))
    }

    /// Returns the key of any object or open upload.
    pub fn any_object(&self) -> Option<String> {
        self.store.objects().into_keys().next().or(self.store.open_upload())
    }

    /// Checks that the bucket has the objects of the finished segments above the log starts, and nothing else.
    fn is_tidy(&self, scene: &Scene) -> Result<(), String> {
        let mut keys = BTreeSet::new();
        for (place, segment) in self.segments.all() {
            let (key, state) = (segment.key(*place).to_string(), segment.state);
            let leader = scene.leaders.get(place);
            let is_needed = leader.is_some_and(|leader| leader.log_start < segment.next_offset);
            if state != RemoteSegmentState::CopyFinished || !is_needed {
                return Err(format!("{key} is still {state:?}: {leader:?}"));
            }
            keys.insert(key);
        }
        let objects: BTreeSet<_> = self.store.objects().into_keys().collect();
        if let Some(key) = keys.difference(&objects).next() {
            return Err(format!("{key} is finished, and not in the bucket"));
        }
        let leftover = objects.difference(&keys).next().cloned().or(self.store.open_upload());
        leftover.map_or(Ok(()), |key| Err(format!("{key} is left in the bucket")))
    }

    /// Puts what the consumer has read through both tiers in the place of the replicas' local records, which have to
    /// be the last of them. Tells the checker what retention and unclean elections allow.
    ///
    /// # Errors
    /// The two differ.
    pub fn add_remote_records(&self, history: &mut History) -> Result<(), String> {
        let (scene, recorder) = (self.scene.lock(), &self.around.recorder);
        for (place, tiered) in &self.partitions {
            let log = recorder.log(place.topic_id.0, place.partition.0);
            let read = scene.final_reads.get(place).map(|(read, _)| read.clone());
            let read = read.ok_or(format!("nobody has read {}", tiered.name))?;
            let local = history.final_reads.insert(log, read.clone()).unwrap_or_default();
            let from = read.start.max(local.start);
            let is_common = |(offset, _): &&(_, _)| *offset >= from;
            if !read.records.iter().filter(is_common).eq(local.records.iter().filter(is_common)) {
                return Err(format!("a consumer of {} got other records than it has", tiered.name));
            }
            history.concessions.entry(log).or_default().may_lose =
                self.plan.is_unclean && tiered.name.topic.as_str() == TOPIC;
            if self.plan.retention != Retention::Forever {
                // Each move of the log start has been checked against the retention.
                recorder.allow_start(history, "retention", log, tiered.ledger.start);
            }
        }
        Ok(())
    }
}
