//! The clients of a run.
//!
//! - [`recorder`]: writes down what they do and see
//! - [`clients`]: the clients, and their machines
//! - [`plan`]: their work, drawn from the seed
//! - [`producer`], [`idempotent`], [`transactional`], [`consumer`], [`member`]: write and read
//! - [`disorder`]: writes what has to be refused; [`bookkeeper`]: commits offsets, and deletes their group
//! - [`admin`], [`upkeep`], [`topic_churn`]: create, change and delete topics
//! - [`schemas`]: register schemas; [`rules`]: makes and removes ACLs
//! - [`leader_moves`]: moves leaders; [`reassigner`]: moves replicas; [`lost_disk`]: gives a disk up
//! - [`feature_levels`]: raises features, and lowers them; [`voters`]: changes the quorum
//! - [`producer_ids`]: asks for producer ids; [`table`]: writes and deletes the keys of a compacted topic
//! - [`produce`]: the records of producers, their requests and the answers; [`extras`]: their keys and delays

pub mod admin;
pub mod bookkeeper;
pub mod clients;
pub mod consumer;
pub mod disorder;
pub mod extras;
pub mod feature_levels;
pub mod idempotent;
pub mod leader_moves;
pub mod lost_disk;
pub mod member;
pub mod plan;
pub mod produce;
pub mod producer;
pub mod producer_ids;
pub mod reassigner;
pub mod recorder;
pub mod rules;
pub mod schemas;
pub mod table;
pub mod topic_churn;
pub mod transactional;
pub mod upkeep;
pub mod voters;

use std::sync::Arc;

use ottla_types::random::{SeededRandom, mix};
use ottla_types::{Random, TimestampMs};

use plan::Plan;
use recorder::Recorder;

use crate::client::Client;
use crate::invariants::responses::Responses;
use crate::trace::Trace;
use crate::world::clock::EPOCH_MS;
use crate::world::network::{Links, SimNetwork};

/// The topic that clients write and read.
pub const TOPIC: &str = "orders";

/// Shared by all workloads of one run.
#[derive(Debug, Clone)]
pub struct Surroundings {
    pub seed: u64,
    pub nodes: i32,
    pub plan: Plan,
    /// True if records are flushed before they are acknowledged.
    pub flush: bool,
    /// The machines of the clients, and those of a mirror's source, a queue's workers and an application.
    pub clients: Vec<String>,
    /// The machine on which the present client runs.
    pub machine: String,
    pub links: Arc<Links>,
    pub trace: Arc<Trace>,
    pub recorder: Arc<Recorder>,
    /// Statements to clients, which must be true by the time they arrive.
    pub responses: Arc<Responses>,
    /// The ids of schemas.
    pub schemas: Arc<schemas::Given>,
    pub producer_ids: Arc<producer_ids::ProducerIds>,
    pub table: Arc<table::Expected>,
}

impl Surroundings {
    /// Returns random numbers for the client called `name`.
    pub fn random(&self, name: &str) -> Arc<dyn Random> {
        let named = name.bytes().fold(self.seed, |seed, byte| mix(seed ^ u64::from(byte)));
        Arc::new(SeededRandom::new(named))
    }

    /// Returns a random partition.
    pub fn some_partition(&self, random: &dyn Random) -> i32 {
        let place = random.below(self.plan.partitions.unsigned_abs().into());
        i32::try_from(place).unwrap_or(0)
    }

    /// Returns the timestamp for records that are made now.
    pub fn timestamp(&self) -> TimestampMs {
        TimestampMs(EPOCH_MS + i64::try_from(self.trace.now().as_millis()).unwrap_or(0))
    }

    /// Makes a client of that name on this machine.
    pub fn client(&self, name: &str) -> Client {
        let network = SimNetwork::new(&self.machine, &self.links);
        Client::new(name, self.nodes, network, self.random(name))
    }
}
