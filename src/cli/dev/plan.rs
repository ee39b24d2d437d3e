//! The plan of a development cluster: ports, directories, properties.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};

use ottla_client::properties::Properties;
use ottla_config::log_dirs::{self, lies_at};
use ottla_log::{LOCK, META_PROPERTIES};
use ottla_storage::{Disk, FileDisk};
use ottla_types::{NodeId, properties};

/// Where the brokers keep their files, unless the user says otherwise.
pub(crate) const DEFAULT_DIRECTORY: &str = "./ottla-data";
/// The folder in it that all brokers use as the store of tiered topics.
const STORE: &str = "remote";
/// The first port to try for HTTP.
const FIRST_HTTP_PORT: u16 = 8080;
/// Where clients of schema registries look by default.
const REGISTRY_PORT: u16 = 8081;
/// The distance from a broker's client port to its controller port.
const CONTROLLER_PORT_DISTANCE: u16 = 1000;
/// On one machine, more voters would slow the metadata down and add no safety.
const MOST_VOTERS: usize = 3;

/// The first broker's ports. The other brokers take the next ones.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FirstPorts {
    pub(crate) clients: u16,
    /// None: [`CONTROLLER_PORT_DISTANCE`] above the ports for clients.
    pub(crate) controllers: Option<u16>,
    /// None: the first free ones from [`FIRST_HTTP_PORT`] on.
    pub(crate) http: Option<u16>,
}

impl FirstPorts {
    /// Sets only the ports for clients.
    #[cfg(test)]
    pub(crate) fn at(clients: u16) -> Self {
        Self { clients, controllers: None, http: None }
    }

    /// The ports of the broker at `index`. Fails if they exceed the highest port number.
    fn nth(self, index: u16) -> anyhow::Result<(u16, u16, u16)> {
        let nth = |first: u16, flag: &str| {
            let port = first.checked_add(index);
            port.with_context(|| {
                format!("{flag} {first} is too high: there is no port for broker {}", index + 1)
            })
        };
        let controllers = match self.controllers {
            Some(port) => port,
            None => self.clients.checked_add(CONTROLLER_PORT_DISTANCE).with_context(|| {
                format!(
                    "--port {} leaves no room for the metadata quorum, {CONTROLLER_PORT_DISTANCE} above it: \
                     choose its ports with --controller-port",
                    self.clients
                )
            })?,
        };
        Ok((
            nth(self.clients, "--port")?,
            nth(controllers, "--controller-port")?,
            nth(self.http.unwrap_or(FIRST_HTTP_PORT), "--http-port")?,
        ))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// An absolute path.
    pub(crate) directory: PathBuf,
    pub(crate) brokers: Vec<BrokerPlan>,
    /// True if the user chose the ports for HTTP.
    has_http_ports: bool,
    /// A second port for HTTP, for the only broker.
    registry_port: Option<u16>,
}

#[derive(Debug, Clone)]
pub(crate) struct BrokerPlan {
    pub(crate) node: NodeId,
    pub(crate) port: u16,
    pub(crate) controller_port: u16,
    pub(crate) http_port: u16,
    pub(crate) properties_file: PathBuf,
    pub(crate) data_directory: PathBuf,
    pub(crate) log_file: PathBuf,
}

impl BrokerPlan {
    /// The address for clients.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", Ipv4Addr::LOCALHOST, self.port)
    }

    /// The URL of the console.
    pub(crate) fn console(&self) -> String {
        format!("http://{}:{}", Ipv4Addr::LOCALHOST, self.http_port)
    }
}

impl Plan {
    /// Plans `count` brokers that keep all their files in `directory`.
    pub(crate) fn new(count: u16, directory: &Path, ports: FirstPorts) -> anyhow::Result<Self> {
        let directory = std::path::absolute(directory)
            .with_context(|| format!("{} is not a directory's name", directory.display()))?;
        if directory.to_str().is_none() {
            bail!(
                "the name of {} is no valid UTF-8, and the brokers' properties files cannot hold it; choose \
                 another directory with --data-dir",
                directory.display()
            );
        }
        let plan = |index| {
            let number = index + 1;
            let (port, controller_port, http_port) = ports.nth(index)?;
            anyhow::Ok(BrokerPlan {
                node: NodeId(i32::from(number)),
                port,
                controller_port,
                http_port,
                properties_file: directory.join(format!("broker-{number}.properties")),
                data_directory: lies_at(&directory.join(format!("broker-{number}"))),
                log_file: directory.join(format!("broker-{number}.log")),
            })
        };
        let brokers = (0..count).map(plan).collect::<anyhow::Result<_>>()?;
        Ok(Self { directory, brokers, has_http_ports: ports.http.is_some(), registry_port: None })
    }

    /// The bootstrap servers for clients.
    pub(crate) fn bootstrap_servers(&self) -> String {
        self.brokers.iter().map(BrokerPlan::address).collect::<Vec<_>>().join(",")
    }

    /// The brokers that vote in the metadata quorum. Their number is odd, because an even one
    /// tolerates no more failures.
    fn voters(&self) -> &[BrokerPlan] {
        &self.brokers[..voters_of(self.brokers.len())]
    }

    /// Every port that is already fixed, with its broker, its purpose, and the flag that chooses
    /// it.
    fn ports(&self) -> impl Iterator<Item = (u16, NodeId, &'static str, &'static str)> {
        self.brokers.iter().flat_map(|broker| {
            let http = self.has_http_ports.then_some((broker.http_port, "HTTP", "--http-port"));
            [
                (broker.port, "clients", "--port"),
                (broker.controller_port, "the metadata quorum", "--controller-port"),
            ]
            .into_iter()
            .chain(http)
            .map(|(port, of, flag)| (port, broker.node, of, flag))
        })
    }

    /// Refuses ports that another program uses, or that this cluster would use twice, before any
    /// process starts.
    pub(crate) fn check_ports(&self) -> anyhow::Result<()> {
        let mut taken: BTreeMap<u16, (NodeId, &str, &str)> = BTreeMap::new();
        for (port, node, of, flag) in self.ports() {
            if let Some((other, other_of, other_flag)) = taken.insert(port, (node, of, flag)) {
                bail!(
                    "port {port} is needed twice: by broker {other} for {other_of} and by broker {node} for \
                     {of}; set {other_flag} and {flag} further apart"
                );
            }
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).with_context(|| {
                format!(
                    "port {port}, which broker {node} needs for {of}, cannot be used: stop the \
                     program that has it, or choose other ports with {flag}"
                )
            })?;
        }
        Ok(())
    }

    /// Refuses a directory that running brokers use, or that belongs to a cluster of another size.
    /// Nothing in it is changed before this check.
    pub(crate) fn check_directory(&self) -> anyhow::Result<()> {
        let file = |number: usize, end: &str| self.directory.join(format!("broker-{number}{end}"));
        // All properties files are written before the first broker starts. A missing data directory
        // does not count: its disk may be lost, and the data is replicated again.
        let written = (1..).take_while(|number| file(*number, ".properties").exists()).count();
        let data = |number| lies_at(&file(number, ""));
        let has_begun = (1..=written).any(|number| data(number).exists());
        let before = if has_begun { written } else { 0 };
        let at = self.directory.display();
        for number in 1..=before {
            if is_in_use(&data(number))? {
                bail!(
                    "{at} is in use: broker {number} runs there; stop the 'ottla dev' that has it, or \
                     choose another directory with --data-dir"
                );
            }
        }
        let now = self.brokers.len();
        // A cluster can grow, but its voters are fixed when it is formed.
        if before > now || (before > 0 && voters_of(before) != voters_of(now)) {
            bail!(
                "{at} holds a cluster of {before}: go on with --brokers {before}, or choose another \
                 directory with --data-dir"
            );
        }
        Ok(())
    }

    /// The warning if earlier builds misread the directory's name ([`lies_at`]).
    pub(crate) fn misread(&self) -> Option<String> {
        let is_elsewhere = |it: &&BrokerPlan| !it.data_directory.starts_with(&self.directory);
        let found = self.brokers.iter().find(is_elsewhere)?.data_directory.parent()?;
        Some(format!(
            "the data is used in {}, as an earlier build misread the name of {}: stop the cluster and move it \
             there to fix that",
            found.display(),
            self.directory.display()
        ))
    }

    /// The warning if earlier builds split the directory's name at a comma, and kept the first
    /// broker's data under the part before it.
    pub(crate) fn torn_apart(&self) -> Option<String> {
        let first = self.brokers.first()?;
        let directory = first.data_directory.to_str()?;
        let (beginning, _) = directory.split_once(',')?;
        let holds_data = |directory: &str| Path::new(directory).join(META_PROPERTIES).exists();
        (holds_data(beginning) && !holds_data(directory)).then(|| {
            format!(
                "{beginning} holds data that an earlier 'ottla dev' put there for the comma in {directory}; this \
                 cluster begins anew. The old data is opened by\n  ottla broker --config {} --override {}",
                quote(&first.properties_file),
                quote(Path::new(&format!("log.dirs={directory}")))
            )
        })
    }

    /// Gives the brokers the first free ports for HTTP, unless the user chose them. Unlike Kafka's
    /// ports, these are not written down in anybody's configuration.
    pub(crate) fn find_http_ports(&mut self) -> anyhow::Result<()> {
        if self.has_http_ports {
            return Ok(());
        }
        let taken =
            |port| self.brokers.iter().any(|it| [it.port, it.controller_port].contains(&port));
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
        // A single broker also listens where clients of schema registries look. Of more brokers the
        // second one does.
        let is_alone = self.brokers.len() == 1 && !taken(REGISTRY_PORT) && is_free(&REGISTRY_PORT);
        self.registry_port = is_alone.then_some(REGISTRY_PORT);
        let free = (FIRST_HTTP_PORT..=u16::MAX).filter(|port| !taken(*port)).filter(is_free);
        let free = free.filter(|port| !is_alone || *port != REGISTRY_PORT);
        let free: Vec<u16> = free.take(self.brokers.len()).collect();
        if free.len() < self.brokers.len() {
            bail!(
                "no ports for HTTP are left from {FIRST_HTTP_PORT} on: choose them with --http-port"
            );
        }
        for (broker, port) in self.brokers.iter_mut().zip(free) {
            broker.http_port = port;
        }
        Ok(())
    }

    pub(crate) fn write(&self) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.directory).with_context(|| {
            format!(
                "cannot make the directory {}; choose another with --data-dir",
                self.directory.display()
            )
        })?;
        for broker in &self.brokers {
            std::fs::write(&broker.properties_file, self.properties(broker))
                .with_context(|| format!("cannot write {}", broker.properties_file.display()))?;
            // The user's settings may have passwords.
            FileDisk.make_private(&broker.properties_file);
        }
        Ok(())
    }

    pub(crate) fn properties(&self, broker: &BrokerPlan) -> String {
        let host = Ipv4Addr::LOCALHOST;
        let voters = self.voters();
        let is_voter = voters.iter().any(|voter| voter.node == broker.node);
        let voter_list: Vec<String> = voters
            .iter()
            .map(|voter| format!("{}@{host}:{}", voter.node, voter.controller_port))
            .collect();
        let replicas = self.brokers.len().min(3);
        let in_sync = if replicas >= 3 { 2 } else { 1 };
        let mut text = String::new();
        let mut set = |key: &str, value: &dyn std::fmt::Display| {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{key}={value}");
        };
        set("node.id", &broker.node);
        set("process.roles", &if is_voter { "broker,controller" } else { "broker" });
        let client = format!("PLAINTEXT://{host}:{}", broker.port);
        let listeners = if is_voter {
            format!("{client},CONTROLLER://{host}:{}", broker.controller_port)
        } else {
            client.clone()
        };
        set("listeners", &listeners);
        set("advertised.listeners", &client);
        set("inter.broker.listener.name", &"PLAINTEXT");
        set("controller.listener.names", &"CONTROLLER");
        set("listener.security.protocol.map", &"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
        set("controller.quorum.voters", &voter_list.join(","));
        let data_directory = log_dirs::escape(&broker.data_directory.display().to_string());
        set("log.dirs", &properties::escape(&data_directory));
        set("default.replication.factor", &replicas);
        set("min.insync.replicas", &in_sync);
        set("offsets.topic.replication.factor", &replicas);
        set("transaction.state.log.replication.factor", &replicas);
        set("transaction.state.log.min.isr", &in_sync);
        set("share.coordinator.state.topic.replication.factor", &replicas);
        set("share.coordinator.state.topic.min.isr", &in_sync);
        // As in Kafka's sample properties: the first consumer of a group starts at once.
        set("group.initial.rebalance.delay.ms", &0);
        let store = format!("file://{}", self.directory.join(STORE).display());
        set("ottla.remote.storage.url", &properties::escape(&store));
        // Whoever tries tiered storage out wants to see it at work.
        set("remote.log.manager.task.interval.ms", &1000);
        let registry =
            self.registry_port.map(|port| format!(",http://{}:{port}", Ipv4Addr::LOCALHOST));
        let listeners = broker.console() + &registry.unwrap_or_default();
        set("ottla.http.listeners", &listeners);
        format!(
            "# Broker {} of a cluster for development. `ottla dev` writes this file at each start;\n\
             # copy it to change it.\n{text}",
            broker.node
        )
    }
}

/// The URL of the first broker's console, as `ottla dev` has last written it into `directory`; none
/// if it has written nothing there. The locks of the brokers are left alone: one may be starting.
pub(crate) fn first_console(directory: &Path) -> anyhow::Result<Option<String>> {
    let file = directory.join("broker-1.properties");
    if !file.is_file() {
        return Ok(None);
    }
    let written = Properties::from_file(&file)?;
    let listeners = written.get("ottla.http.listeners").unwrap_or_default();
    Ok(listeners.split(',').map(str::trim).find(|url| !url.is_empty()).map(str::to_owned))
}

/// The number of voters in a cluster of `brokers`.
fn voters_of(brokers: usize) -> usize {
    if brokers < MOST_VOTERS { 1 } else { MOST_VOTERS }
}

/// True if a running broker uses the data directory.
fn is_in_use(data_directory: &Path) -> anyhow::Result<bool> {
    let lock = data_directory.join(LOCK);
    if !lock.exists() {
        return Ok(false);
    }
    match FileDisk.lock(&lock) {
        Ok(_) => Ok(false),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(true),
        Err(error) => Err(error).with_context(|| format!("cannot look at {}", lock.display())),
    }
}

/// Quotes a path for a shell.
pub(super) fn quote(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain =
        text.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-+:@".contains(letter));
    if is_plain { text } else { format!("'{}'", text.replace('\'', "'\\''")) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use ottla_config::BrokerConfig;

    fn plan(count: u16) -> Plan {
        Plan::new(count, Path::new("/data"), FirstPorts::at(9092)).unwrap()
    }

    #[test]
    fn three_brokers_are_three_combined_nodes() {
        let plan = plan(3);
        assert_eq!(plan.bootstrap_servers(), "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094");
        assert_eq!(
            plan.properties(&plan.brokers[1]).lines().skip(2).collect::<Vec<_>>(),
            [
                "node.id=2",
                "process.roles=broker,controller",
                "listeners=PLAINTEXT://127.0.0.1:9093,CONTROLLER://127.0.0.1:10093",
                "advertised.listeners=PLAINTEXT://127.0.0.1:9093",
                "inter.broker.listener.name=PLAINTEXT",
                "controller.listener.names=CONTROLLER",
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "controller.quorum.voters=1@127.0.0.1:10092,2@127.0.0.1:10093,3@127.0.0.1:10094",
                "log.dirs=/data/broker-2",
                "default.replication.factor=3",
                "min.insync.replicas=2",
                "offsets.topic.replication.factor=3",
                "transaction.state.log.replication.factor=3",
                "transaction.state.log.min.isr=2",
                "share.coordinator.state.topic.replication.factor=3",
                "share.coordinator.state.topic.min.isr=2",
                "group.initial.rebalance.delay.ms=0",
                "ottla.remote.storage.url=file:///data/remote",
                "remote.log.manager.task.interval.ms=1000",
                "ottla.http.listeners=http://127.0.0.1:8081",
            ]
        );
    }

    #[test]
    fn the_number_of_voters_is_odd() {
        for (count, voters) in [(1, 1), (2, 1), (3, 3), (4, 3), (9, 3)] {
            assert_eq!(plan(count).voters().len(), voters, "{count} brokers");
        }
        let plan = plan(4);
        let fourth = plan.properties(&plan.brokers[3]);
        assert!(fourth.contains("process.roles=broker\n"), "{fourth}");
        assert!(fourth.contains("listeners=PLAINTEXT://127.0.0.1:9095\n"), "{fourth}");
    }

    #[test]
    fn no_two_listeners_share_a_port() {
        let plan = plan(100);
        let mut ports: Vec<u16> =
            plan.brokers.iter().flat_map(|broker| [broker.port, broker.controller_port]).collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 200);
    }

    #[test]
    fn port_flags_choose_ports_and_errors_name_the_flag() {
        let plan = |clients, controllers, http| {
            let plan = Plan::new(3, Path::new("/data"), FirstPorts { clients, controllers, http });
            plan.and_then(|plan| plan.check_ports().map(|()| plan))
        };
        let free: Vec<u16> = free_ports(3);
        let chosen = plan(free[0], Some(free[1]), Some(free[2])).unwrap();
        let last = &chosen.brokers[2];
        let ports = [last.port, last.controller_port, last.http_port];
        assert_eq!(ports.to_vec(), free.iter().map(|port| port + 2).collect::<Vec<_>>());
        let _busy = TcpListener::bind((Ipv4Addr::LOCALHOST, free[2] + 1)).unwrap();
        for (clients, controllers, http, says) in [
            (65_534, Some(1), None, "--port 65534 is too high"),
            (64_600, None, None, "choose its ports with --controller-port"),
            (64_534, None, None, "--controller-port 65534 is too high"),
            (free[0], None, Some(65_534), "--http-port 65534 is too high"),
            (free[0], Some(free[0] + 2), None, "set --controller-port and --port further apart"),
            (free[0], Some(free[1]), Some(free[2]), "choose other ports with --http-port"),
        ] {
            let error = plan(clients, controllers, http).unwrap_err().to_string();
            assert!(error.contains(says), "{error}");
        }
    }

    /// Returns the first ports of `count` ranges of three free ports.
    fn free_ports(count: usize) -> Vec<u16> {
        let is_free = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        let free = (20_500..32_000).step_by(3).filter(|first| (0..3).all(|at| is_free(first + at)));
        free.take(count).collect()
    }

    #[test]
    fn busy_port_error_names_the_port_and_the_flag() {
        let busy = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let mut plan = plan(1);
        plan.brokers[0].port = busy.local_addr().unwrap().port();
        let error = plan.check_ports().unwrap_err().to_string();
        assert!(error.contains(&plan.brokers[0].port.to_string()), "{error}");
        assert!(error.contains("--port"), "{error}");
    }

    #[test]
    fn http_listeners_skip_a_busy_port() {
        let mut plan = Plan::new(3, Path::new("/data"), FirstPorts::at(8079)).unwrap();
        plan.find_http_ports().unwrap();
        let busy = TcpListener::bind((Ipv4Addr::LOCALHOST, plan.brokers[1].http_port));
        plan.find_http_ports().unwrap();
        let ports: Vec<u16> = plan.brokers.iter().map(|broker| broker.http_port).collect();
        // The brokers' own ports go up to 8081.
        assert!(ports.iter().all(|port| *port > 8081) && ports.is_sorted(), "{ports:?}");
        let busy = busy.unwrap().local_addr().unwrap().port();
        assert!(!ports.contains(&busy), "{ports:?} has {busy}");
    }

    #[test]
    fn directory_of_another_or_a_running_cluster_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let refused = |count: u16| {
            let plan = Plan::new(count, directory.path(), FirstPorts::at(9092)).unwrap();
            plan.check_directory().err().map(|error| error.to_string()).unwrap_or_default()
        };
        assert_eq!(refused(3), "", "nobody was there");
        Plan::new(3, directory.path(), FirstPorts::at(9092)).unwrap().write().unwrap();
        assert_eq!(refused(1), "", "nothing has begun");
        // The first broker's disk was lost.
        for number in 2..=3 {
            std::fs::create_dir(directory.path().join(format!("broker-{number}"))).unwrap();
        }
        for (count, says) in [(1, "--brokers 3"), (2, "--brokers 3"), (3, ""), (5, "")] {
            assert!(refused(count).contains(says), "{count}: {}", refused(count));
            assert_eq!(refused(count).is_empty(), says.is_empty(), "{count}");
        }
        let held = FileDisk.lock(&directory.path().join("broker-2").join(LOCK)).unwrap();
        assert!(refused(3).contains("broker 2 runs there"), "{}", refused(3));
        drop(held);
        assert_eq!(refused(3), "");
    }

    #[test]
    fn data_under_a_latin1_misread_path_is_used_and_reported() {
        let root = tempfile::tempdir().unwrap();
        let plan = || Plan::new(1, &root.path().join("Müller"), FirstPorts::at(9092)).unwrap();
        assert_eq!(plan().misread(), None);
        let data = root.path().join("MÃ¼ller/broker-1");
        std::fs::create_dir_all(&data).unwrap();
        std::fs::write(data.join(META_PROPERTIES), "").unwrap();
        assert_eq!(plan().brokers[0].data_directory, data);
        assert!(plan().misread().unwrap().contains("MÃ¼ller"));
    }

    #[test]
    fn data_under_a_path_split_at_a_comma_is_reported() {
        let root = tempfile::tempdir().unwrap();
        let plan = Plan::new(1, &root.path().join("a,b"), FirstPorts::at(9092)).unwrap();
        assert_eq!(plan.torn_apart(), None);
        std::fs::create_dir(root.path().join("a")).unwrap();
        std::fs::write(root.path().join("a").join(META_PROPERTIES), "").unwrap();
        let warning = plan.torn_apart().unwrap();
        assert!(warning.ends_with("a,b/broker-1'"), "{warning}");
    }

    #[test]
    fn data_directory_survives_special_characters_in_its_path() {
        let root = tempfile::tempdir().unwrap();
        for name in [
            "plain",
            "Jürgen",
            "Müller/Straße",
            "a,b",
            ",",
            "a b ",
            " a",
            "#a!b=c:d",
            "a\\b\\",
            "a\\,b",
            "a\nb",
            "\\u00fc",
            "日本語",
            "it's \"1\"",
            "%20",
            "$HOME",
        ] {
            let directory = root.path().join(name);
            let plan = Plan::new(2, &directory, FirstPorts::at(9092)).unwrap();
            plan.write().unwrap();
            let text = ottla_storage::read_text(&plan.brokers[1].properties_file).unwrap();
            let config = BrokerConfig::load(&text, &[], |_| None).unwrap();
            assert_eq!(config.log_dirs, [directory.join("broker-2")], "{text}");
        }
        let latin = std::os::unix::ffi::OsStrExt::from_bytes(b"J\xfcrgen");
        let directory = root.path().join::<&std::ffi::OsStr>(latin);
        let error = Plan::new(2, &directory, FirstPorts::at(9092)).unwrap_err().to_string();
        assert!(error.contains("no valid UTF-8"), "{error}");
    }

    #[test]
    fn paths_are_quoted_where_a_shell_needs_it() {
        for (path, quoted) in [
            ("/usr/bin/ottla", "/usr/bin/ottla"),
            ("/my data/broker-1.properties", "'/my data/broker-1.properties'"),
            ("/it's", "'/it'\\''s'"),
        ] {
            assert_eq!(quote(Path::new(path)), quoted);
        }
    }
}
