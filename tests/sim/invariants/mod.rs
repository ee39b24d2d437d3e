//! Invariants that must hold at every moment. They are checked in the nodes between two steps of
//! the simulation, and only where something has changed.
//!
//! - one active controller in a term
//! - [`processes`]: what a process claims of itself is true
//! - [`metadata`]: the images of all nodes agree, and each may follow the one before
//! - [`history`]: the committed records of each partition, and the replicas that must have them
//! - [`writers`]: the producers of those records
//! - [`late_replicas`]: the leaders that never saw some of those producers
//! - [`full_disk`]: replicas without room leave the ISRs
//! - [`fencings`]: no live broker is fenced
//! - [`successor`]: another controller takes over from one to which nobody can connect
//! - [`slow_disks`]: no worker, election or commit waits for a slow disk
//! - [`responses`]: answers to clients, which must be true by the time they arrive

mod fencings;
mod full_disk;
mod history;
mod late_replicas;
mod metadata;
mod processes;
pub mod responses;
mod slow_disks;
mod successor;
mod writers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker::Server;
use ottla_metadata::Image;
use ottla_types::{BrokerEpoch, NodeId, PartitionId, TopicId};

use crate::checker;
use crate::options::Options;
use crate::workload::recorder::Recorder;
use crate::world::machine::Machine;
use fencings::Fencings;
use full_disk::FullDisk;
pub use history::{CONFIRMED, CommittedBatch};
use history::{History, Moment};
use metadata::Metadata;
use processes::Processes;
use responses::Responses;
use slow_disks::SlowDisks;
use successor::Successor;

/// A partition. The topic's id distinguishes it from a later one of the same name.
type PartitionKey = (TopicId, PartitionId);

/// The state of the checks.
#[derive(Debug)]
pub struct Invariants {
    responses: Arc<Responses>,
    /// True if records are on the disks of the ISR before they are acknowledged.
    flushed: bool,
    /// True if nothing fails, so that everything has to happen soon.
    prompt: bool,
    /// True if nothing happens except that one disk is full: the others have to go on soon.
    fills: bool,
    /// The topic that asks for unclean elections. It has no one history: `tiering` or `quorum_outage` checks it.
    unclean_topic: Option<&'static str>,
    full_disk: FullDisk,
    /// Only in runs where no process dies or is cut off for long.
    fencings: Option<Fencings>,
    /// Only in runs where nothing fails except that nobody can connect to the controller.
    successor: Option<Successor>,
    slow_disks: Option<SlowDisks>,
    steps: u64,
    /// The active controller of each term.
    controllers: BTreeMap<u64, i32>,
    metadata: Metadata,
    /// Not in round trips, whose tools and Kafka write the markers too.
    processes: Option<Processes>,
    histories: BTreeMap<PartitionKey, History>,
}

impl Invariants {
    pub fn new(responses: &Arc<Responses>, options: &Options) -> Self {
        Invariants {
            responses: Arc::clone(responses),
            flushed: options.flush,
            prompt: !options.faults
                && !options.fills
                && !options.walled
                && !options.slow_disks
                && options.round_trips == 0,
            // A leader that loses its vote is replaced first, which takes longer.
            fills: options.fills && !options.plan.votes,
            unclean_topic: options.unclean_topic(),
            full_disk: FullDisk::default(),
            fencings: (options.steady || options.slow_disks).then(Fencings::default),
            successor: options.walled.then(Successor::default),
            slow_disks: options.slow_disks.then(SlowDisks::default),
            steps: 0,
            controllers: BTreeMap::new(),
            metadata: Metadata::default(),
            processes: (options.round_trips == 0).then(Processes::default),
            histories: BTreeMap::new(),
        }
    }

    /// Forgets the quorum: a takeover founds another, with terms and positions of its own. What was
    /// committed in the partitions stays.
    pub fn forget_quorum(&mut self) {
        self.controllers.clear();
        self.metadata = Metadata::default();
    }

    /// Returns the newest metadata that any node has had.
    pub fn newest_image(&self) -> Option<&Arc<Image>> {
        self.metadata.newest()
    }

    /// Returns what was seen of a partition.
    pub fn history(&self, key: PartitionKey) -> Option<&History> {
        self.histories.get(&key)
    }

    /// Tells the checker which deleted records each leader has missed.
    pub fn add_missed_records(&self, history: &mut checker::history::History, recorder: &Recorder) {
        for ((topic, index), seen) in &self.histories {
            history.missed.insert(recorder.log(topic.0, index.0), seen.late.missed().clone());
        }
    }

    /// Checks all nodes. Returns the changes since the last look, by machine, for the timeline.
    ///
    /// # Errors
    /// An invariant does not hold.
    pub fn look(
        &mut self,
        machines: &[Arc<Machine>],
        now: Duration,
    ) -> Result<Vec<(String, String)>, String> {
        self.steps += 1;
        let mut news = Vec::new();
        let mut epochs = BTreeMap::new();
        let newest = self.metadata.newest().cloned();
        for machine in machines {
            let Some(server) = machine.server() else { continue };
            epochs.extend(machine.registration().map(|epoch| (NodeId(machine.id), epoch)));
            let of_node = self.look_at(machine, &server, now, newest.as_deref());
            let of_node = of_node.map_err(|what| format!("{}: {what}", machine.name))?;
            news.extend(of_node.into_iter().map(|what| (machine.name.clone(), what)));
        }
        if let Some(image) = self.metadata.newest() {
            self.look_at_members(&Arc::clone(image), &epochs)?;
        }
        if let (Some(image), Some(fencings)) = (self.metadata.newest(), &mut self.fencings) {
            fencings.look(image)?;
        }
        if let Some(successor) = &mut self.successor {
            successor.look(machines, now)?;
        }
        if let (Some(slow), Some(term)) = (&mut self.slow_disks, self.controllers.keys().last()) {
            slow.look(machines, *term, now)?;
        }
        for (response, machine) in self.responses.take() {
            if let Some(history) = self.histories.get(&response.key()) {
                history.check(&response, &machine, self.flushed, self.steps)?;
            }
        }
        if let Some(image) = self.metadata.newest().filter(|_| self.fills) {
            self.full_disk.look(machines, image, now)?;
            for ((topic, index), history) in &mut self.histories {
                history.check_goes_on(full_disk::commits(image, *topic, *index), now)?;
            }
        }
        let newest = self.metadata.newest().filter(|_| self.prompt);
        for ((topic, index), history) in &mut self.histories {
            let topic = newest.and_then(|image| image.topic_by_id(*topic));
            let Some(partition) = topic.and_then(|topic| topic.partition(*index)) else { continue };
            // Those that a reassignment adds may take their time.
            let is_settled = |node: &&NodeId| !partition.adding.contains(node);
            let members: Vec<_> = partition.replicas.iter().filter(is_settled).copied().collect();
            history.check_prompt(&members, now)?;
        }
        Ok(news)
    }

    fn look_at(
        &mut self,
        machine: &Machine,
        server: &Arc<Server>,
        now: Duration,
        newest: Option<&Image>,
    ) -> Result<Vec<String>, String> {
        let mut news = Vec::new();
        if let Some(term) = server.controller().active_term() {
            let known = self.controllers.entry(term).or_insert_with(|| {
                news.push(format!("is the active controller of term {term}"));
                machine.id
            });
            if *known != machine.id {
                return Err(format!("is active in term {term}, and so is n{known}"));
            }
        }
        if let Some(processes) = &mut self.processes {
            processes.look(machine, server, newest)?;
        }
        let is_paused = machine.pause.is_on();
        let unclean_topic = self.unclean_topic;
        self.metadata.look(machine.id, &server.controller().metadata().image(), unclean_topic)?;
        for partition in server.replicas().map(|all| all.online()).unwrap_or_default() {
            let key = (partition.topic_id(), partition.topic_partition().partition);
            let name = partition.topic_partition();
            if unclean_topic == Some(name.topic.as_str()) {
                continue;
            }
            let history = self.histories.entry(key).or_insert_with(|| History::of(name.clone()));
            let moment = Moment { step: self.steps, now, server, is_paused, machine, newest };
            let changed = history.look(machine.id, &partition, &moment);
            news.extend(changed.map_err(|what| format!("{name} {what}"))?);
        }
        Ok(news)
    }

    /// Every node in the ISR or the ELR has all that is committed. A process that is not yet
    /// registered is exempt: it may still have to report a loss.
    fn look_at_members(
        &mut self,
        image: &Image,
        registered: &BTreeMap<NodeId, BrokerEpoch>,
    ) -> Result<(), String> {
        for (topic, index, partition) in image.partitions() {
            let Some(history) = self.histories.get(&(topic.id, index)) else { continue };
            for node in partition.isr.iter().chain(&partition.elr) {
                let epoch = image.broker(*node).map(|broker| broker.broker_epoch);
                if epoch.is_some() && registered.get(node).copied() == epoch {
                    history.check_member(*node, self.steps)?;
                }
            }
        }
        Ok(())
    }
}
