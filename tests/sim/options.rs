//! What a run is about: its cluster, its clients and its faults, drawn from the seed.

use std::time::Duration;

use ottla_controller::Build;
use ottla_types::random::mix;

use crate::faults::Weights;
use crate::leaks;
use crate::mirror::plan::MirrorPlan;
use crate::queues::plan::QueuePlan;
use crate::quorum_outage::plan::{Course, OutagePlan, PAIRS};
use crate::streams::plan::StreamsPlan;
use crate::tiering::plan::{Retention, TieringPlan};
use crate::workload::plan::{Plan, Sending};
use crate::workload::transactional::Generation;
use crate::workload::{TOPIC, rules, table};

/// The time for which clients work in a steady run.
const STEADY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub struct Options {
    pub seed: u64,
    /// The number of nodes. The last of four is a broker only, and joins later.
    pub nodes: i32,
    /// The work of the clients.
    pub plan: Plan,
    /// The time for which clients work.
    pub working: Duration,
    /// True if there are faults while clients work.
    pub faults: bool,
    /// True if faults come in an order that does harm, not at random.
    pub scripted: bool,
    /// True if all scenarios are about a coordinator that does not hear of its successor.
    pub deposes_coordinators: bool,
    /// True if all scenarios are about a partition whose whole ISR restarts uncleanly.
    pub restarts_uncleanly: bool,
    /// True if one disk is full for a while, and nothing else fails.
    pub fills: bool,
    /// True if nobody can connect to the active controller for a while, and nothing else fails.
    pub walled: bool,
    /// True if all disks are slow for good, and nothing fails.
    pub slow_disks: bool,
    /// True if copies of all nodes are started beside them, and nothing else fails.
    pub copied: bool,
    /// True if nothing fails for longer than a broker's session allows: then no broker may be
    /// fenced.
    pub steady: bool,
    /// True if records are flushed before they are acknowledged.
    pub flush: bool,
    /// True if segments are so short that most are sealed: those can rot, and are scrubbed.
    pub rolls: bool,
    /// True if intervals are so short that slow events, too, come within a run.
    pub hasty: bool,
    /// The longest delay of blocking work while no disk is slow.
    pub disk: Duration,
    /// The earlier release that half of the processes run until the faults are over.
    pub old_build: Option<Build>,
    pub weights: Weights,
    /// True if the faults of a minority go on for long, while the others have to serve.
    pub has_outage: bool,
    /// True if all topics are deleted in the end, and nothing of them may be left.
    pub looks_for_leaks: bool,
    /// The number of times that the cluster goes to Kafka and back, while nothing else fails.
    pub round_trips: u32,
    /// A drill with two clusters takes the place of the whole run.
    pub drill: Option<crate::disasters::Drill>,
    /// The move, if the clients' topic is mirrored from another cluster.
    pub mirror: Option<MirrorPlan>,
    /// The share group, if one works on the clients' topic.
    pub queue: Option<QueuePlan>,
    /// The Kafka Streams application, if one reads the clients' topic.
    pub streams: Option<StreamsPlan>,
    /// The course of a long time without a controller, if there is one.
    pub quorum_outage: Option<OutagePlan>,
}

impl Options {
    /// Returns the number of voters: the nodes up to this one.
    pub fn voters(&self) -> i32 {
        let has_pure_brokers = self.joins_late().is_some()
            || self.quorum_outage.is_some_and(|it| it.course == Course::MostBrokersAreCutOff);
        if has_pure_brokers { 3 } else { self.nodes }
    }

    /// Returns the node that joins only once the cluster is at work.
    pub fn joins_late(&self) -> Option<i32> {
        (self.nodes == 4).then_some(4)
    }

    /// Returns the properties of a cluster that soon balances and heals itself. There has to be a node
    /// more than there are replicas.
    fn balance(&self) -> &'static str {
        match self.joins_late() {
            Some(_) => {
                "ottla.balance=automatic\nottla.balance.after.ms=400\n\
                 ottla.balance.heal.after.ms=800\n"
            }
            None => "",
        }
    }

    /// Returns the usual run of that seed: mostly three nodes, each of which has all data.
    pub fn of(seed: u64) -> Options {
        match mix(seed ^ 0x510e) % 16 {
            0 => Options::slow_disks(seed),
            _ => Options::drawn(seed),
        }
    }

    /// Returns a run of three nodes on slow disks, whose old records are read and deleted.
    pub fn slow_disks(seed: u64) -> Options {
        let Plan { members, transactional, .. } = Plan::of(seed);
        let producers = vec![Sending::Once, Sending::Idempotent];
        let plan = Plan {
            partitions: 3,
            producers,
            members,
            transactional,
            upkeep: true,
            ..Plan::quiet()
        };
        let working = Duration::from_secs(7);
        let steady = Options::steady(seed);
        Options {
            plan,
            working,
            faults: false,
            steady: false,
            slow_disks: true,
            flush: false,
            rolls: true,
            ..steady
        }
    }

    /// Returns a run whose faults come in an order that does harm.
    pub fn scenarios(seed: u64) -> Options {
        let drawn = Options::drawn_as(seed, true);
        Options { nodes: drawn.nodes.min(4), ..drawn }
    }

    /// Returns a run in which transactional clients come to coordinators that are deposed, and do not know it.
    pub fn deposed_coordinators(seed: u64) -> Options {
        let mut options = Options { deposes_coordinators: true, ..Options::scenarios(seed) };
        options.plan.transactional = vec![Generation::New, Generation::Old];
        options
    }

    /// Returns a run in which partitions are left without an in-sync or eligible replica.
    pub fn unclean_recoveries(seed: u64) -> Options {
        Options { restarts_uncleanly: true, flush: true, ..Options::scenarios(seed) }
    }

    /// Returns a run in which some brokers or all have no controller for several sessions.
    pub fn quorum_outages(seed: u64) -> Options {
        Options::with_outage(seed, OutagePlan::of(seed))
    }

    /// Returns a run in which healing adds replicas that a cut-off leader does not know, with unclean elections.
    pub fn healing_behind_a_cut(seed: u64) -> Options {
        let outage = OutagePlan {
            course: Course::QuorumReturnsBehindACut,
            is_unclean: true,
            has_other_faults: false,
            changes_acls: false,
            ..OutagePlan::of(seed)
        };
        // Only a cluster of four heals itself.
        Options { nodes: 4, ..Options::with_outage(seed, outage) }
    }

    fn with_outage(seed: u64, outage: OutagePlan) -> Options {
        let usual = Plan::of(seed);
        let sizes = match outage.course {
            // With four, the balancer would move replicas as the outage begins.
            Course::Calm => [3, 3, 3, 5],
            Course::MostBrokersAreCutOff => [5; 4],
            _ => [3, 4, 4, 5],
        };
        let plan = Plan {
            partitions: usual.partitions.min(2),
            readers: 1,
            keeps_offsets: true,
            votes: false,
            rules: outage.changes_acls,
            leisure: 15,
            ..usual
        };
        Options {
            nodes: sizes[mix(seed ^ 0x0de5) as usize % 4],
            plan,
            working: outage.end + Duration::from_millis(1_500),
            steady: false,
            hasty: true,
            weights: Weights::without_losses(),
            quorum_outage: Some(outage),
            ..Options::steady(seed)
        }
    }

    /// Returns the topic that loses committed records in unclean elections, if there is one.
    pub fn unclean_topic(&self) -> Option<&'static str> {
        let pairs = self.quorum_outage.is_some_and(|it| it.is_unclean).then_some(PAIRS);
        let table = self.plan.loses_values.then_some(table::TABLE);
        pairs.or(table).or(self.plan.is_unclean().then_some(TOPIC))
    }

    /// Returns a run in which one disk is full for a while, and nothing else fails.
    pub fn full_disk(seed: u64) -> Options {
        let plan = Plan { votes: false, ..Plan::of(seed) };
        let working = Duration::from_secs(8);
        Options {
            plan,
            working,
            faults: false,
            fills: true,
            steady: false,
            ..Options::steady(seed)
        }
    }

    /// Returns a run whose active segment grows until a file takes its index marks.
    pub fn large_segments(seed: u64) -> Options {
        let plan = Plan {
            producers: vec![Sending::Once, Sending::Idempotent],
            moves: Plan::of(seed).moves,
            leisure: 20,
            padding_bytes: 64 << 10,
            ..Plan::quiet()
        };
        Options {
            plan,
            working: Duration::from_secs(8),
            steady: false,
            rolls: false,
            ..Options::steady(seed)
        }
    }

    /// Returns a run in which voters are removed and added while some are not heard.
    pub fn voter_changes(seed: u64) -> Options {
        let (plan, working) =
            (Plan { votes: true, leisure: 10, ..Plan::of(seed) }, Duration::from_secs(8));
        Options {
            plan,
            working,
            steady: false,
            weights: Weights::of_silence(),
            ..Options::steady(seed)
        }
    }

    pub fn drawn(seed: u64) -> Options {
        Options::drawn_as(seed, false)
    }

    fn drawn_as(seed: u64, is_scripted: bool) -> Options {
        let nodes = match mix(seed ^ 0x0de5) % 32 {
            0..22 => 3,
            22..28 => 4,
            28..31 => 5,
            _ => 7,
        };
        let (working, flush) = (Duration::from_secs(8), mix(seed).is_multiple_of(3));
        let rolls = mix(seed ^ 0x5e9).is_multiple_of(2);
        let lot = if is_scripted { 15 } else { mix(seed ^ 0xca1f) % 16 };
        let (faults, fills, copied, walled) = (lot > 3, lot == 1, lot == 2, lot == 3);
        let scripted = is_scripted || (faults && mix(seed ^ 0x5ce7).is_multiple_of(4));
        let hasty = scripted || mix(seed ^ 0x4a57).is_multiple_of(2);
        let disk = Duration::from_micros([0, 300, 3_000, 12_000][mix(seed ^ 0xd15c) as usize % 4]);
        // An upgrade takes nodes down.
        let mixed = faults && !scripted && mix(seed ^ 0xb11d).is_multiple_of(3);
        let mut plan = Plan { raises: mixed, ..Plan::of(seed) };
        // Nodes of the previous release know no rules.
        plan.rules &= !mixed;
        // Nor can their quorum be changed.
        plan.votes &= !mixed && !copied && !walled;
        if scripted {
            plan.follow_scripts();
            plan.founders = plan.founders.max(1);
            plan.reassigns = false;
            plan.votes = false;
        }
        Options {
            seed,
            nodes,
            plan,
            working,
            faults,
            scripted,
            deposes_coordinators: false,
            restarts_uncleanly: false,
            fills,
            walled,
            slow_disks: false,
            copied,
            steady: false,
            flush,
            rolls,
            hasty,
            disk,
            old_build: mixed.then(Build::first_release),
            weights: Weights::usual(),
            has_outage: false,
            looks_for_leaks: false,
            round_trips: 0,
            drill: None,
            mirror: None,
            queue: None,
            streams: None,
            quorum_outage: None,
        }
    }

    /// Returns a long run of three nodes in which no process dies. Processes and disks stand still
    /// now and then.
    pub fn steady(seed: u64) -> Options {
        Options {
            nodes: 3,
            plan: Plan::quiet(),
            working: STEADY,
            faults: true,
            scripted: false,
            fills: false,
            walled: false,
            copied: false,
            steady: true,
            hasty: false,
            old_build: None,
            ..Options::drawn(seed)
        }
    }

    /// Returns a run in which the cluster goes to Kafka and back twice. Its clients take their time: the
    /// run is long, and few records show as much as many.
    pub fn round_trips(seed: u64) -> Options {
        let Plan { members, upkeep, rules, .. } = Plan::of(seed);
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: 2,
            producers: vec![Sending::Once, Sending::Idempotent],
            members: members.into_iter().take(1).collect(),
            transactional: vec![generation],
            upkeep,
            rules,
            visits_kafka: true,
            leisure: 20,
            ..Plan::quiet()
        };
        Options {
            nodes: if mix(seed ^ 0x0de5).is_multiple_of(8) { 5 } else { 3 },
            plan,
            working: Duration::from_secs(9),
            faults: false,
            steady: false,
            rolls: true,
            disk: Duration::from_micros([0, 300, 3_000][mix(seed ^ 0xd15c) as usize % 3]),
            round_trips: 2,
            ..Options::steady(seed)
        }
    }

    /// Returns a run in which the clients' topic is mirrored from another cluster, and promoted.
    pub fn mirror(seed: u64) -> Options {
        let drawn = Options::drawn(seed);
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: drawn.plan.partitions.min(2),
            members: drawn.plan.members.iter().copied().take(1).collect(),
            transactional: vec![generation],
            moves: drawn.plan.moves,
            reassigns: drawn.plan.reassigns,
            leisure: 15,
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(4),
            plan,
            // It lasts until a while after the promotion.
            working: Duration::ZERO,
            faults: !seed.is_multiple_of(16),
            scripted: false,
            fills: false,
            walled: false,
            copied: false,
            old_build: None,
            mirror: Some(MirrorPlan::of(seed)),
            ..drawn
        }
    }

    /// Returns a run in which a share group works on the clients' topic. Leaders move in all of them.
    pub fn queues(seed: u64) -> Options {
        let (drawn, queue) = (Options::drawn(seed), QueuePlan::of(seed));
        let scripted = queue.loses_state || (drawn.scripted && !queue.deposes && !queue.has_crowd);
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let most_partitions = if queue.has_crowd || queue.loses_state { 1 } else { 3 };
        let plan = Plan {
            partitions: drawn.plan.partitions.min(most_partitions),
            producers: vec![Sending::Once, Sending::Idempotent],
            readers: 0,
            transactional: vec![generation],
            upkeep: drawn.plan.upkeep,
            moves: true,
            reassigns: queue.deposes || queue.has_crowd || (!scripted && drawn.plan.reassigns),
            reassign_pause_ms: if queue.deposes { 300 } else { 1_000 },
            // Workers that keep up wait in their fetches, and so get records while no acknowledgement is stored.
            leisure: if queue.loses_state { 60 } else { 12 },
            extras: queue.extras,
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(4),
            plan,
            working: Duration::from_secs(6),
            faults: scripted || !seed.is_multiple_of(16),
            scripted,
            fills: false,
            walled: false,
            copied: false,
            hasty: drawn.hasty || scripted,
            old_build: None,
            queue: Some(queue),
            ..drawn
        }
    }

    /// Returns a run of three nodes with a Kafka Streams application. Few records are written: it reads none.
    pub fn streams(seed: u64) -> Options {
        let (drawn, streams) = (Options::drawn(seed), StreamsPlan::of(seed));
        let plan = Plan {
            partitions: streams.partitions,
            producers: vec![Sending::Idempotent],
            readers: 0,
            moves: drawn.plan.moves,
            leisure: 40,
            ..Plan::quiet()
        };
        Options {
            plan,
            working: Duration::from_secs(6),
            faults: !seed.is_multiple_of(16),
            steady: false,
            hasty: drawn.hasty,
            streams: Some(streams),
            ..Options::steady(seed)
        }
    }

    /// Returns a run whose topics are tiered. Where elections are unclean, a lost marker would leave its
    /// transaction open for good, and deleted records would come back: those runs have neither.
    pub fn tiering(seed: u64) -> Options {
        let (drawn, tiering) = (Options::drawn(seed), TieringPlan::of(seed));
        let is_clean = !tiering.is_unclean;
        let scripted = drawn.scripted && is_clean;
        let generation = [Generation::Old, Generation::New][mix(seed ^ 0x9e4) as usize % 2];
        let plan = Plan {
            partitions: drawn.plan.partitions.min(2),
            producers: vec![Sending::Once, Sending::Idempotent],
            members: drawn.plan.members.iter().copied().take(usize::from(is_clean)).collect(),
            transactional: is_clean.then_some(generation).into_iter().collect(),
            founders: u32::from(is_clean && drawn.plan.founders > 1),
            upkeep: is_clean && (drawn.plan.upkeep || tiering.retention != Retention::Forever),
            moves: drawn.plan.moves,
            reassigns: is_clean && drawn.plan.reassigns,
            leisure: 10,
            tiering: Some(tiering),
            ..Plan::quiet()
        };
        Options {
            nodes: drawn.nodes.min(if is_clean { 4 } else { 3 }),
            plan,
            working: Duration::from_secs(if is_clean { 7 } else { 9 }),
            faults: true,
            scripted,
            fills: false,
            walled: false,
            copied: false,
            hasty: drawn.hasty || !is_clean,
            old_build: None,
            ..drawn
        }
    }

    /// Returns a run with a compacted topic, whose replicas move, rot and go back in time.
    pub fn compaction(seed: u64) -> Options {
        let drawn = Options::drawn(seed);
        let Plan { moves, reassigns, .. } = Plan::of(seed);
        Options {
            nodes: drawn.nodes.min(4),
            plan: Plan { readers: 0, compacts: true, moves, reassigns, ..Plan::quiet() },
            working: Duration::from_secs(16),
            steady: false,
            hasty: drawn.hasty,
            weights: match mix(seed ^ 0x7077) % 4 {
                0 => Weights::of_rot(),
                _ => Weights::of_old_records(),
            },
            ..Options::steady(seed)
        }
    }

    /// Returns a run with a compacted topic that loses records in unclean elections.
    pub fn unclean_compaction(seed: u64) -> Options {
        let usual = Options::compaction(seed);
        Options {
            // All replicas but one can be down while there is a quorum.
            nodes: [3, 5, 5][mix(seed ^ 0x0de5) as usize % 3],
            plan: Plan { loses_values: true, reassigns: false, ..usual.plan },
            hasty: true,
            weights: Weights::of_crashes(),
            ..usual
        }
    }

    /// Returns the properties in which one node differs from the others.
    pub fn properties_of(&self, id: i32) -> &'static str {
        let is_late = mix(mix(self.seed ^ 0xc1ea) ^ u64::from(id.unsigned_abs())).is_multiple_of(3);
        if self.plan.compacts && is_late { table::LATE_CLEANER } else { "" }
    }

    /// Returns the properties that all nodes have in addition.
    pub fn properties(&self) -> String {
        // Set on the brokers, so that internal topics have it, too.
        let flush = if self.flush { "log.flush.interval.messages=1\n" } else { "" };
        let rolls = if self.rolls { "log.roll.ms=1500\n" } else { "" };
        let hasty = match self.hasty {
            true => {
                "replica.lag.time.max.ms=1500\nleader.imbalance.check.interval.seconds=1\n\
                 ottla.quorum.snapshot.entries=20\n"
            }
            false => "",
        };
        // A follower that has to catch up then gets one part after the other.
        let slowly = match self.scripted || self.plan.only_compacts() {
            true => "replica.fetch.max.bytes=300\nreplica.fetch.response.max.bytes=600\n",
            false => "",
        };
        let rules = if self.plan.rules { rules::PROPERTIES } else { "" };
        let balance = self.balance();
        let queue = self.queue.as_ref().map(QueuePlan::properties).unwrap_or_default();
        let tiering = self.plan.tiering.as_ref().map(TieringPlan::properties).unwrap_or_default();
        let streams = self.streams.as_ref().map(StreamsPlan::properties).unwrap_or_default();
        let leaks = if self.looks_for_leaks { leaks::PROPERTIES } else { "" };
        let table = if self.plan.compacts { table::PROPERTIES } else { "" };
        // Few logs then wait for their checkpoints, as thousands would.
        let is_thrifty = mix(self.seed ^ 0x5b9c).is_multiple_of(2);
        let syncs = if is_thrifty { "ottla.log.syncs.per.second=1\n" } else { "" };
        format!(
            "{table}{flush}{syncs}{rolls}{hasty}{slowly}{rules}{balance}{queue}{tiering}{streams}{leaks}"
        )
    }
}
