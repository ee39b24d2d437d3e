//! The programs that change a node's directories: the way back, the takeover, and its end. They are
//! killed, or lose their power, at any call to the disk, and are run again.

use std::sync::Arc;

use futures::FutureExt;
use ottla_broker::to_kafka::{self, ToKafkaError};
use ottla_config::BrokerConfig;
use ottla_node::seams::Seams;
use ottla_takeover as takeover;
use ottla_types::Random;

use super::files::Files;
use super::kafka::{self, Failure};
use crate::world::machine::Machine;
use crate::world::network::Power;

/// The most crashes of one program.
pub const CRASHES: u64 = 3;

/// So many calls at a program's end decide whose the directory is: half of all crashes come there.
const LAST_CALLS: u64 = 60;

/// A node as a program sees it.
type Node = (BrokerConfig, Seams);

/// A program that works on some nodes.
type Tool<'a, T> = &'a dyn Fn(&[Node]) -> Result<T, Failure>;

/// Runs programs on the machines.
pub struct Tools {
    /// The `server.properties` of all nodes, in the order of their ids.
    pub configurations: Vec<String>,
    pub random: Arc<dyn Random>,
    /// Kafka's `metadata.version` after the way back, if it is not the usual one.
    pub level: Option<i16>,
    /// The only machine that may lose its power, unless all records are flushed.
    pub fragile: Option<i32>,
    /// True if copies of the first node crash at every call, too.
    pub every_step: bool,
}

impl Tools {
    /// Converts all nodes for Kafka: at once, or one by one by way of their reports.
    pub fn to_kafka(&self, machines: &[Arc<Machine>]) -> Result<(), Failure> {
        let options = to_kafka::Options { metadata_level: self.level, ..Default::default() };
        if !self.every_step && self.random.below(3) == 0 {
            let all: Tool<'_, _> = &|nodes| Ok(at_once(to_kafka::convert_all(nodes, &options))??);
            return self.despite_crashes("to-kafka", machines, all).map(drop);
        }
        let prepare: Tool<'_, _> = &|it| Ok(at_once(to_kafka::prepare(&it[0].0, &it[0].1))??);
        let prepare = |one| self.despite_crashes("to-kafka --write-report", one, prepare);
        let reports = machines.chunks(1).map(prepare).collect::<Result<Vec<_>, _>>()?;
        let convert: Tool<'_, _> =
            &|it| Ok(at_once(to_kafka::convert(&it[0].0, &it[0].1, &reports, &options))??);
        for one in machines.chunks(1) {
            self.despite_crashes("to-kafka --report", one, convert)?;
        }
        Ok(())
    }

    /// Asks whether the node can be taken over.
    pub fn check(&self, machine: &Arc<Machine>) -> Result<(), Failure> {
        let (config, seams) = self.node(machine)?;
        takeover::check(&config, &seams)?;
        Ok(())
    }

    /// Deletes Kafka's files: while the node runs, or with crashes after `dies` has taken it down.
    /// Returns true if it is down.
    pub fn finish(&self, machine: &Arc<Machine>, dies: impl FnOnce()) -> Result<bool, Failure> {
        let finish: Tool<'_, _> = &|it| Ok(takeover::finish(&it[0].0, &it[0].1, false)?);
        if !self.every_step && self.random.below(2) == 0 {
            machine.trace.note(&machine.name, "takeover --finish, while it runs");
            return finish(&[self.node(machine)?]).map(|_| false);
        }
        dies();
        self.despite_crashes("takeover --finish", std::slice::from_ref(machine), finish)?;
        Ok(true)
    }

    /// Draws a call at which the next start of the node could crash: while it takes over or moves its
    /// files up, or soon after, while the quorum is founded.
    pub fn call_in_start(&self, machine: &Arc<Machine>) -> Result<u64, Failure> {
        let calls = self.count_calls(std::slice::from_ref(machine), &start)?[0];
        Ok(match self.random.below(3) {
            0 => calls + 1 + self.random.below(calls.max(500)),
            _ => self.draw_call(calls),
        })
    }

    /// Crashes copies of the first node at every call of their next start, if that is asked for.
    pub fn try_start(&self, machine: &Arc<Machine>) -> Result<(), Failure> {
        self.crash_at_every_call("the start", machine, &start)
    }

    /// Draws the way in which the machine goes down.
    pub fn draw_power(&self, machine: &Machine) -> Power {
        let may_lose = self.fragile.is_none_or(|id| id == machine.id);
        if may_lose && self.random.below(3) > 0 { Power::Off } else { Power::ProcessDead }
    }

    fn draw_call(&self, calls: u64) -> u64 {
        let among = if self.random.below(2) == 0 { calls } else { calls.min(LAST_CALLS) };
        (calls - self.random.below(among)).max(1)
    }

    fn node(&self, machine: &Arc<Machine>) -> Result<Node, Failure> {
        let properties = &self.configurations[usize::try_from(machine.id - 1)?];
        Ok((BrokerConfig::load(properties, &[], |_| None)?, machine.seams_of_tool()))
    }

    fn look(&self, machine: &Arc<Machine>) -> Result<Found, Failure> {
        let (disk, (config, _)) = (machine.disk(), self.node(machine)?);
        let files = Files::of_kafka(&disk)?;
        let refusal = to_kafka::refuse_half_way(&config, &disk).err();
        Ok(Found {
            kafka_starts: kafka::logs::would_start(&files),
            is_barred: refusal.is_some(),
            is_only_prepared: matches!(refusal, Some(ToKafkaError::Prepared(_))),
            files,
        })
    }

    /// Runs the tool as one process, which ends then.
    fn run<T>(&self, machines: &[Arc<Machine>], tool: Tool<'_, T>) -> Result<T, Failure> {
        let nodes = machines.iter().map(|machine| self.node(machine));
        let outcome = tool(&nodes.collect::<Result<Vec<_>, _>>()?);
        machines.iter().for_each(|machine| machine.process_died());
        outcome
    }

    /// Runs the tool on copies. Returns the number of its calls to each disk.
    fn count_calls<T>(
        &self,
        machines: &[Arc<Machine>],
        tool: Tool<'_, T>,
    ) -> Result<Vec<u64>, Failure> {
        let copies: Vec<_> = machines.iter().map(|machine| machine.twin(0)).collect();
        machines[0].trace.quietly(|| self.run(&copies, tool))?;
        Ok(copies.iter().map(|copy| copy.disk().operations()).collect())
    }

    /// Runs the tool to its end, after some crashes.
    fn despite_crashes<T>(
        &self,
        name: &str,
        machines: &[Arc<Machine>],
        tool: Tool<'_, T>,
    ) -> Result<T, Failure> {
        let failed = |error| format!("{}: {name}: {error}", machines[0].name);
        if let [machine] = machines {
            self.crash_at_every_call(name, machine, tool)?;
        }
        let mut half_way = Vec::new();
        let at_first = machines.iter().map(|it| self.look(it)).collect::<Result<Vec<_>, _>>()?;
        for _ in 0..self.random.below(CRASHES + 1) {
            let at = usize::try_from(self.random.below(machines.len() as u64))?;
            let calls = self.count_calls(machines, tool).map_err(failed)?[at];
            let (machine, call) = (&machines[at], self.draw_call(calls));
            let (power, mut before) = (self.draw_power(machine), self.look(machine)?);
            // A run that was killed may not have synced its barrier. If that is lost, nothing has begun.
            before.is_barred &= at_first[at].is_barred || !before.is_only_prepared;
            let what = format_args!("{name}: {power:?} at call {call} of {calls}");
            machine.trace.note(&machine.name, what);
            self.crash(machines, machine, (call, power), tool);
            let after = self.look(machine)?;
            // Likewise its seal: then all of Kafka's files must be as they were.
            let is_undone = at_first[at].kafka_starts && after.files == at_first[at].files;
            let state = HalfWay::of(&before, after).filter(|_| !is_undone);
            half_way.extend(state.map(|state| (machine, state)));
        }
        let outcome = self.run(machines, tool).map_err(failed)?;
        machines[0].trace.note(&machines[0].name, format_args!("{name}: done"));
        for (machine, state) in half_way {
            state.check(machine).map_err(failed)?;
        }
        Ok(outcome)
    }

    fn crash<T>(
        &self,
        machines: &[Arc<Machine>],
        struck: &Machine,
        (call, power): (u64, Power),
        tool: Tool<'_, T>,
    ) {
        struck.disk().fail_from(call);
        // What a process says as it dies is of no concern.
        let _ = self.run(machines, tool);
        if power == Power::Off {
            struck.power_failed();
        }
    }

    /// Whichever call a crash comes at, the next run ends with the same records as one that is not
    /// disturbed.
    fn crash_at_every_call<T>(
        &self,
        name: &str,
        machine: &Arc<Machine>,
        tool: Tool<'_, T>,
    ) -> Result<(), Failure> {
        if !self.every_step || machine.id != 1 {
            return Ok(());
        }
        let original = machine.twin(0);
        original.write_back()?;
        let (before, undisturbed) = (self.look(&original)?, [original.twin(0)]);
        machine.trace.quietly(|| self.run(&undisturbed, tool))?;
        let calls = undisturbed[0].disk().operations();
        let wanted = Files::of_records(&undisturbed[0].disk())?;
        let try_one = |crash: (u64, Power)| -> Result<(), Failure> {
            let struck = [original.twin(crash.0)];
            self.crash(&struck, &struck[0], crash, tool);
            let half_way = HalfWay::of(&before, self.look(&struck[0])?);
            self.run(&struck, tool)?;
            half_way.map_or(Ok(()), |state| state.check(&struck[0]))?;
            // What the tool has done is durable when it ends.
            struck[0].power_failed();
            let difference = wanted.difference(&Files::of_records(&struck[0].disk())?);
            difference.map_or(Ok(()), |difference| Err(difference.into()))
        };
        for crash in (1..=calls).flat_map(|call| [(call, Power::ProcessDead), (call, Power::Off)]) {
            machine
                .trace
                .quietly(|| try_one(crash))
                .map_err(|error| format!("{name}, after {crash:?} of {calls} calls: {error}"))?;
        }
        machine.trace.note(&machine.name, format_args!("{name}: crashed at all {calls} calls"));
        Ok(())
    }
}

/// A node's directory, as the two brokers would find it.
struct Found {
    files: Files,
    kafka_starts: bool,
    /// True if Ottla refuses it because it is on its way to Kafka.
    is_barred: bool,
    /// True if its own files are still all in place.
    is_only_prepared: bool,
}

/// Kafka's files after a crash, if they have changed and a broker would start on them.
struct HalfWay(Files);

impl HalfWay {
    fn of(before: &Found, after: Found) -> Option<HalfWay> {
        let starts = after.kafka_starts || (before.is_barred && !after.is_barred);
        (starts && after.files != before.files).then_some(HalfWay(after.files))
    }

    /// Checks that the tool, which has ended since, had nothing left to do for Kafka.
    fn check(&self, machine: &Machine) -> Result<(), Failure> {
        match self.0.difference(&Files::of_kafka(&machine.disk())?) {
            Some(change) => Err(format!("a broker could start half way: later {change}").into()),
            None => Ok(()),
        }
    }
}

/// What a start does to the directories before it opens them.
fn start(nodes: &[Node]) -> Result<(), Failure> {
    takeover::prepare(&nodes[0].0, &nodes[0].1)?;
    Ok(())
}

/// Returns the outcome of a tool. All its blocking work is done in place, so it never has to wait.
fn at_once<T>(tool: impl Future<Output = T>) -> Result<T, Failure> {
    tool.now_or_never().ok_or_else(|| "a tool waits for something".into())
}
