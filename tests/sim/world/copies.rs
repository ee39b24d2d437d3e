//! Copies of all nodes beside the cluster, like a backup that is started where it can reach the
//! original, or only its bucket.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ottla_controller::BrokerState;
use ottla_storage::Disk;
use parking_lot::Mutex;
use turmoil::Sim;

use super::machine::Machine;
use super::network::Power;
use super::node;

/// The first letter in the names of machines with copies.
const COPY: char = 'x';

/// The longest time that a copy may run before it notices the original.
const PATIENCE: Duration = Duration::from_secs(4);

pub fn is_copy(machine: &str) -> bool {
    machine.starts_with(COPY)
}

/// The machines on which copies can be started.
#[derive(Debug, Default)]
pub struct Copies {
    hosts: Vec<Arc<CopyHost>>,
    since: Option<Duration>,
    /// True if they cannot reach the original: then they serve.
    are_apart: bool,
}

/// A machine that is empty until it gets a copy.
#[derive(Debug)]
struct CopyHost {
    name: String,
    copy: Mutex<Option<Arc<Machine>>>,
}

impl Copies {
    /// Makes a place for a copy of each of `machines`, in a cluster with `voters` voters.
    pub fn new(machines: &[Arc<Machine>], sim: &mut Sim<'_>, voters: i32, more: &str) -> Copies {
        let host = |machine: &Arc<Machine>| {
            let name = format!("{COPY}{}", machine.id);
            let host = Arc::new(CopyHost { name: name.clone(), copy: Mutex::default() });
            let (here, properties) =
                (Arc::clone(&host), node::properties(COPY, machine.id, voters, more));
            sim.host(name, move || {
                let (copy, properties) = (here.copy.lock().clone(), properties.clone());
                async move {
                    match copy {
                        Some(copy) => node::run(copy, properties).await,
                        None => Ok(()),
                    }
                }
            });
            host
        };
        Copies { hosts: machines.iter().map(host).collect(), since: None, are_apart: false }
    }

    pub fn are_started(&self) -> bool {
        self.since.is_some()
    }

    /// Copies every machine as it is, and starts the copies.
    pub fn start(&mut self, machines: &[Arc<Machine>], sim: &mut Sim<'_>, now: Duration) {
        for (host, machine) in self.hosts.iter().zip(machines) {
            // An empty disk gives a new node, with a directory id of its own, and no copy.
            if !machine.disk().exists(Path::new("/data/meta.properties")) {
                continue;
            }
            *host.copy.lock() = Some(Arc::new(machine.copy(&host.name)));
            sim.bounce(host.name.as_str());
        }
        self.since = Some(now);
    }

    /// Cuts the copies off from the original, and returns their machines.
    pub fn set_apart(&mut self, machines: &[Arc<Machine>]) -> Vec<Arc<Machine>> {
        self.are_apart = true;
        for (host, machine) in
            self.hosts.iter().flat_map(|host| machines.iter().map(move |it| (host, it)))
        {
            machine.links.cut(&host.name, &machine.name, None);
            machine.links.cut(&machine.name, &host.name, None);
        }
        self.hosts.iter().filter_map(|host| host.copy.lock().clone()).collect()
    }

    /// Switches the copies off for good.
    pub fn stop(self, sim: &mut Sim<'_>) {
        for copy in self.hosts.iter().filter_map(|host| host.copy.lock().take()) {
            copy.links.set_power(&copy.name, Power::Off);
            copy.trace.quietly(|| sim.crash(copy.name.as_str()));
        }
    }

    /// No copy that can reach the original may ever serve, and none may go on for long.
    ///
    /// # Errors
    /// A copy does.
    pub fn look(&self, now: Duration) -> Result<(), String> {
        let is_late = self.since.is_some_and(|since| now > since + PATIENCE);
        for host in self.hosts.iter().filter(|_| !self.are_apart) {
            let server = host.copy.lock().as_ref().and_then(|copy| copy.server());
            let Some(server) = server else { continue };
            let state = server.broker_state().map(|state| *state.borrow());
            if let Some(BrokerState::Running(_)) = state {
                return Err(format!("the copy {} serves beside the original", host.name));
            }
            if let Some(term) = server.controller().active_term() {
                return Err(format!(
                    "the copy {} is the active controller of term {term}",
                    host.name
                ));
            }
            if is_late {
                return Err(format!("the copy {} goes on: {state:?}", host.name));
            }
        }
        Ok(())
    }
}
