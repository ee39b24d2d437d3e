//! The verdict on leaks: the clients vanish without closing their connections, and all topics are deleted. Nothing
//! of them may stay in memory, on the disks or in the bucket.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_broker::metrics::Names;
use ottla_log::Log;
use ottla_metadata::Image;
use ottla_net::HostPort;
use ottla_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use ottla_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_storage::Disk;
use ottla_types::ErrorCode;
use ottla_types::random::mix;
use parking_lot::Mutex;
use turmoil::Sim;

use crate::client::Client;
use crate::ending;
use crate::tiering::Tiers;
use crate::workload::{Surroundings, TOPIC};
use crate::world::machine::Machine;

pub const PROPERTIES: &str = "log.segment.delete.delay.ms=500\nconnections.max.idle.ms=5000\n";

const MACHINE: &str = "z0";

/// Longer than it takes for an abandoned fetch session to expire.
const PATIENCE: Duration = Duration::from_secs(150);

const AGAIN: Duration = Duration::from_millis(200);

/// One of so many runs waits for that expiry, which takes ten times as long as the rest of the run.
const AWAITS_EXPIRY: u64 = 32;

pub struct Leaks {
    around: Surroundings,
    since: Duration,
    /// The logs that were open, each with its machine and its partition.
    logs: Vec<(String, Weak<Log>)>,
    /// Names a session that is left, as far as is known.
    sessions_left: Arc<Mutex<Option<String>>>,
}

fn is_internal(name: &str) -> bool {
    name.starts_with('_')
}

impl Leaks {
    /// Starts a client that deletes all topics.
    pub fn start(sim: &mut Sim<'_>, machines: &[Arc<Machine>], around: &Surroundings) -> Leaks {
        let mut logs = Vec::new();
        for machine in machines {
            let online = machine.server().and_then(|server| Some(server.replicas()?.online()));
            for replica in online.unwrap_or_default() {
                let name = replica.topic_partition();
                if !is_internal(&name.topic) {
                    logs.push((
                        format!("{}: {name}", machine.name),
                        Arc::downgrade(&replica.log()),
                    ));
                }
            }
        }
        let sessions_left =
            Arc::new(Mutex::new(Some("sessions are not looked for yet".to_owned())));
        let there = Surroundings { machine: MACHINE.to_owned(), ..around.clone() };
        sim.client(MACHINE, delete_all(there, machines.to_vec(), Arc::clone(&sessions_left)));
        around.trace.note("run", "the clients vanish, and all topics are deleted");
        Leaks { around: around.clone(), since: around.trace.now(), logs, sessions_left }
    }

    /// True once nothing is left.
    ///
    /// # Errors
    /// That takes too long.
    pub fn are_gone(
        &self,
        machines: &[Arc<Machine>],
        tiers: Option<&Tiers>,
    ) -> Result<bool, String> {
        match self.check(machines, tiers) {
            Ok(()) => Ok(true),
            Err(_) if self.around.trace.now() < self.since + PATIENCE => Ok(false),
            Err(what) => Err(format!("a leak, {PATIENCE:?} after all was deleted: {what}")),
        }
    }

    fn check(&self, machines: &[Arc<Machine>], tiers: Option<&Tiers>) -> Result<(), String> {
        let image = ending::newest_image(machines).ok_or("nobody runs")?;
        if let Some(name) = topics(&image).first() {
            return Err(format!("{name} still exists"));
        }
        if let Some((name, _)) = self.logs.iter().find(|(_, log)| log.strong_count() > 0) {
            return Err(format!("{name} is still in memory"));
        }
        for machine in machines {
            check_disk(machine, &image).map_err(|what| format!("{}: {what}", machine.name))?;
            if let Some(client) = machine.links.forsaken_by(&machine.name) {
                return Err(format!("{} still has a connection to {client}", machine.name));
            }
        }
        if let Some(what) = &*self.sessions_left.lock() {
            return Err(what.clone());
        }
        let object = tiers.and_then(Tiers::any_object);
        object.map_or(Ok(()), |key| Err(format!("{key} is in the bucket")))
    }
}

/// Returns the names of the topics that are not internal.
fn topics(image: &Image) -> Vec<String> {
    let firsts = image.partitions().filter(|(_, index, _)| index.0 == 0);
    firsts.map(|(topic, ..)| topic.name.to_string()).filter(|name| !is_internal(name)).collect()
}

/// True for the folder of a partition, also while it is being removed.
fn is_of_a_user(name: &str) -> bool {
    let is_numbered = |part: &str| part.starts_with(|first: char| first.is_ascii_digit());
    !is_internal(name)
        && !name.starts_with(ottla_log::CATALOG)
        && name.split('-').skip(1).any(is_numbered)
}

fn check_disk(machine: &Machine, image: &Image) -> Result<(), String> {
    let (disk, data) = (machine.disk(), Path::new("/data"));
    let entries = disk.list(data).map_err(|error| error.to_string())?;
    // Stray logs are kept for the operator.
    let is_left = |name: &str| is_of_a_user(name) && !name.ends_with("-stray");
    if let Some(entry) = entries.iter().find(|entry| entry.is_dir && is_left(&entry.name)) {
        return Err(format!("{} is on the disk", entry.name));
    }
    let folder = |path: &Path| Some(path.parent()?.file_name()?.to_str()?.to_owned());
    let open = disk.open_paths();
    if let Some(path) = open.iter().find(|path| folder(path).is_some_and(|it| is_of_a_user(&it))) {
        return Err(format!("{} is open", path.display()));
    }
    // The keys of a log begin with L and its topic's id. The metadata's is 1.
    let ids: Vec<_> =
        image.partitions().map(|(topic, ..)| topic.id.0.as_u128()).chain([1]).collect();
    for key in machine.catalog_keys().map_err(|error| error.to_string())? {
        let id = key.strip_prefix(b"L").and_then(|rest| rest.first_chunk::<16>());
        if id.is_some_and(|id| !ids.contains(&u128::from_be_bytes(*id))) {
            return Err(format!("the catalog has {}", key.escape_ascii()));
        }
    }
    Ok(())
}

/// Opens a fetch session for each partition of the clients' topic. Returns them with their client, which is never used again.
async fn abandon_sessions(around: &Surroundings) -> (Client, Vec<(HostPort, i32)>) {
    let (mut client, mut sessions) = (around.client("deserter"), Vec::new());
    for partition in 0..around.plan.partitions {
        let Some((topic_id, leader)) = client.leader(TOPIC, partition).await else { continue };
        let partitions = vec![FetchPartition { partition, ..Default::default() }];
        let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
        let request = FetchRequest { session_epoch: 0, topics, ..Default::default() };
        let session = client.ask(&leader, &request).await.map_or(0, |it| it.session_id);
        sessions.extend((session != 0).then_some((leader, session)));
    }
    (client, sessions)
}

/// A fetch with a wrong epoch tells that, and does not count as a use.
async fn has_expired(client: &mut Client, (leader, session_id): &(HostPort, i32)) -> bool {
    let request = FetchRequest { session_id: *session_id, session_epoch: 99, ..Default::default() };
    let response = client.ask(leader, &request).await;
    response.is_ok_and(|it| it.error_code == ErrorCode::FetchSessionIdNotFound.code())
}

async fn delete_all(
    around: Surroundings,
    machines: Vec<Arc<Machine>>,
    sessions_left: Arc<Mutex<Option<String>>>,
) -> turmoil::Result {
    let mut client = around.client("sweeper");
    let (_deserter, mut abandoned) = abandon_sessions(&around).await;
    abandoned.retain(|_| mix(around.seed ^ 0x1eac).is_multiple_of(AWAITS_EXPIRY));
    loop {
        let names = ending::newest_image(&machines).map(|it| topics(&it)).unwrap_or_default();
        if !names.is_empty() {
            let named =
                |name: String| DeleteTopicState { name: Some(name.into()), ..Default::default() };
            let topics = names.into_iter().map(named).collect();
            let request = DeleteTopicsRequest { topics, timeout_ms: 1_000, ..Default::default() };
            // The metadata tells whether that was done.
            _ = client.ask(&client.any(), &request).await;
        }
        if let Some(session) = abandoned.last()
            && has_expired(&mut client, session).await
        {
            abandoned.pop();
        }
        let mut found = abandoned.last().map(|(leader, _)| format!("{leader} has a fetch session"));
        let asks = found.is_none() && sessions_left.lock().is_some();
        for machine in machines.iter().filter(|_| asks) {
            let Some(probe) = machine.server().map(|server| server.metrics_probe()) else {
                continue;
            };
            let page = probe.scrape(Names::Own).await?;
            let sessions = page.lines().find_map(|line| line.strip_prefix("ottla_share_sessions "));
            found = found.or(sessions
                .filter(|count| *count != "0")
                .map(|_| format!("{} has share sessions", machine.name)));
        }
        *sessions_left.lock() = found;
        tokio::time::sleep(AGAIN).await;
    }
}
