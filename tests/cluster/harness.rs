//! Starts real processes, alone or as a cluster, for all tests and benchmarks.
//!
//! Ports are picked below the kernel's ephemeral range, so that no
//! outgoing connection takes one between picking and binding. Dropping a cluster kills it; if the
//! test failed, the ends of the brokers' logs are printed first.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::ops::{Deref, DerefMut, Range};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use ottla_types::testing::Polling;
use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::metadata::Metadata;
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

/// The longest time for anything that normally takes well under a second.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Calls `check` until it returns something. Panics after [`PATIENCE`], and says what was awaited.
pub fn eventually<T>(what: &str, check: impl FnMut() -> Option<T>) -> T {
    eventually_within(PATIENCE, what, check)
}

/// As [`eventually`], for things that take longer.
pub fn eventually_within<T>(patience: Duration, what: &str, check: impl FnMut() -> Option<T>) -> T {
    Polling::every_ms(20).within(patience).until_blocking(what, check)
}

/// The tests that `scripts/test.sh` runs at the same time take their ports from 21,000 on.
const PORTS: Range<u16> = 10_000..21_000;
const BLOCK: u16 = 500;

static NEXT_PORT: AtomicU16 = AtomicU16::new(0);

/// This process's own block of ports. It is taken at a UDP port, which no broker needs: a TCP port
/// that was picked is free until its broker listens, and another process could pick it as well.
static OWN_BLOCK: LazyLock<UdpSocket> = LazyLock::new(|| {
    let take = |first| UdpSocket::bind(("127.0.0.1", first)).ok();
    PORTS.step_by(BLOCK.into()).find_map(take).expect("a block of ports that no process holds")
});

/// Returns a port on 127.0.0.1 that nothing listens on.
pub fn free_port() -> u16 {
    let first = OWN_BLOCK.local_addr().expect("the block's first port").port();
    loop {
        let port = first + NEXT_PORT.fetch_add(1, Ordering::Relaxed) % BLOCK;
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}

/// Returns the CPU time that a process has used, in seconds.
#[allow(dead_code)] // for benches
pub fn cpu_seconds_of(pid: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process's stat");
    // The fields after the name, which may contain spaces: state is field 3, times are 14 and 15.
    let fields: Vec<&str> =
        stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let ticks = fields[11].parse::<f64>().unwrap() + fields[12].parse::<f64>().unwrap();
    ticks / rustix::param::clock_ticks_per_second() as f64
}

/// The binary under test.
pub const OTTLA: &str = env!("CARGO_BIN_EXE_ottla");

pub fn ottla_command() -> Command {
    Command::new(OTTLA)
}

/// A process that is killed when it is dropped, so that a failed test leaves none behind.
pub struct ChildProcess(Child);

impl ChildProcess {
    pub fn spawn(command: &mut Command) -> ChildProcess {
        let child = command.spawn();
        ChildProcess(child.unwrap_or_else(|error| panic!("starting {command:?}: {error}")))
    }

    /// Starts it without input, and appends all its output to the file `log`.
    pub fn spawn_logged(command: &mut Command, log: &Path) -> ChildProcess {
        let log = File::options().create(true).append(true).open(log).expect("a log file");
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("a second handle")).stderr(log);
        ChildProcess::spawn(command)
    }

    /// Sends a signal such as `-TERM`.
    pub fn signal(&self, signal: &str) {
        let sent = Command::new("kill").args([signal, &self.0.id().to_string()]).status();
        assert!(sent.expect("kill").success(), "kill {signal}");
    }

    /// Sends SIGSTOP, and waits until all threads have stopped. They go on until the one that gets the signal is scheduled.
    pub fn pause(&self) {
        self.signal("-STOP");
        let stopped = WaitIdOptions::STOPPED | WaitIdOptions::EXITED;
        // An exit status is left for `Child`.
        let options = stopped | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        eventually("the process to stop", || {
            waitid(WaitId::Pid(Pid::from_child(&self.0)), options).expect("waitid")
        });
    }

    pub fn await_exit(&mut self, what: &str) -> ExitStatus {
        eventually(what, || self.0.try_wait().expect("wait"))
    }
}

impl Deref for ChildProcess {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for ChildProcess {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The place where a node's process runs.
#[derive(Debug, Clone)]
pub struct Host {
    /// The address by which the node itself and the others reach it.
    pub address: String,
    /// The command that runs another command there; empty if none is needed.
    pub enter: Vec<String>,
}

impl Host {
    pub fn local() -> Host {
        Host { address: "127.0.0.1".to_owned(), enter: Vec::new() }
    }
}

/// One node of a cluster.
pub struct Node {
    pub id: i32,
    pub host: Host,
    pub port: u16,
    /// The first of its data directories, with the metadata.
    pub directory: PathBuf,
    /// All of its data directories.
    #[allow(dead_code)] // not for benches
    pub directories: Vec<PathBuf>,
    /// Its server.properties.
    pub config: PathBuf,
    /// The binary that it runs.
    pub program: PathBuf,
    log: PathBuf,
    process: Option<ChildProcess>,
}

impl Node {
    /// Starts `command` as this node's process.
    pub fn run(&mut self, command: &mut Command) {
        assert!(self.process.is_none(), "node {} is running already", self.id);
        self.process = Some(ChildProcess::spawn_logged(command, &self.log));
    }

    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Returns `host:port` for clients.
    pub fn server(&self) -> String {
        format!("{}:{}", self.host.address, self.port)
    }

    /// Returns everything that it has logged.
    #[allow(dead_code)] // not for benches
    pub fn log_output(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Returns the directory of this node's replica of a partition, if it has one.
    #[allow(dead_code)] // not for benches
    pub fn replica(&self, topic: &str, partition: i32) -> Option<PathBuf> {
        let name = format!("{topic}-{partition}");
        self.directories.iter().map(|directory| directory.join(&name)).find(|path| path.is_dir())
    }
}

/// A running cluster.
pub struct Cluster {
    pub nodes: Vec<Node>,
    root: tempfile::TempDir,
}

impl Cluster {
    /// Starts `count` combined nodes with `extra` lines in each one's properties, and waits until
    /// all are registered.
    pub fn start(count: usize, extra: &str) -> Cluster {
        Cluster::start_with_directories(count, 1, extra)
    }

    /// The same, with `directories` data directories for each node.
    pub fn start_with_directories(count: usize, directories: usize, extra: &str) -> Cluster {
        Cluster::start_on(&vec![Host::local(); count], directories, extra)
    }

    /// The same, with one node on each host.
    pub fn start_on(hosts: &[Host], directories: usize, extra: &str) -> Cluster {
        let program = Path::new(OTTLA);
        Cluster::start_program_on(program, hosts, directories, extra)
    }

    /// Starts three nodes that run `program`.
    #[allow(dead_code)] // not for benches
    pub fn start_program(program: &Path, extra: &str) -> Cluster {
        Cluster::start_program_on(program, &vec![Host::local(); 3], 1, extra)
    }

    pub fn start_program_on(
        program: &Path,
        hosts: &[Host],
        directories: usize,
        extra: &str,
    ) -> Cluster {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut cluster = Cluster::configure(root, program, hosts, directories, extra);
        for id in 1..=hosts.len() as i32 {
            cluster.spawn(id);
        }
        cluster.await_brokers(hosts.len());
        cluster
    }

    /// Writes the properties of one node for each host into `root`, and starts none.
    pub fn configure(
        root: tempfile::TempDir,
        program: &Path,
        hosts: &[Host],
        directories: usize,
        extra: &str,
    ) -> Cluster {
        let places: Vec<(&Host, u16, u16)> =
            hosts.iter().map(|host| (host, free_port(), free_port())).collect();
        let voters: Vec<String> = places
            .iter()
            .enumerate()
            .map(|(index, (host, _, port))| format!("{}@{}:{port}", index + 1, host.address))
            .collect();
        let nodes = places
            .iter()
            .enumerate()
            .map(|(index, &(host, port, controller_port))| {
                let (id, address) = (index as i32 + 1, &host.address);
                let directory = root.path().join(format!("data-{id}"));
                let further = (2..=directories).map(|n| root.path().join(format!("data-{id}-{n}")));
                let directories: Vec<PathBuf> =
                    std::iter::once(directory.clone()).chain(further).collect();
                let log_dirs: Vec<String> =
                    directories.iter().map(|path| path.display().to_string()).collect();
                let config = root.path().join(format!("broker-{id}.properties"));
                let text = format!(
                    "process.roles=broker,controller\nnode.id={id}\n\
                     controller.quorum.voters={}\n\
                     listeners=PLAINTEXT://{address}:{port},CONTROLLER://{address}:{controller_port}\n\
                     advertised.listeners=PLAINTEXT://{address}:{port}\n\
                     listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
                     inter.broker.listener.name=PLAINTEXT\ncontroller.listener.names=CONTROLLER\n\
                     ottla.http.listeners=\nlog.dirs={}\n{extra}\n",
                    voters.join(","),
                    log_dirs.join(","),
                );
                fs::write(&config, text).expect("writing the properties");
                let log = root.path().join(format!("broker-{id}.log"));
                let (host, program) = (host.clone(), program.to_owned());
                Node { id, host, port, directory, directories, config, program, log, process: None }
            })
            .collect();
        Cluster { nodes, root }
    }

    /// Returns a copy of the cluster, whose nodes are stopped. The directories are copied as they
    /// are now, and the properties name ports of their own.
    #[allow(dead_code)] // not for benches
    pub fn copy(&self) -> Cluster {
        self.copy_from(|node, index| node.directories[index].clone())
    }

    /// The same, but `source` says from where each of a node's directories is copied.
    #[allow(dead_code)] // not for benches
    pub fn copy_from(&self, source: impl Fn(&Node, usize) -> PathBuf) -> Cluster {
        let root = tempfile::tempdir().expect("a temporary directory");
        let texts: Vec<String> = self
            .nodes
            .iter()
            .map(|node| fs::read_to_string(&node.config).expect("the properties"))
            .collect();
        let ports = texts.iter().flat_map(|text| text.split([',', '\n'])).filter_map(|part| {
            let port = part.strip_prefix("CONTROLLER://").or(part.strip_prefix("listeners="))?;
            port.rsplit(':').next().map(str::to_owned)
        });
        let ports: Vec<(String, String)> =
            ports.map(|port| (format!(":{port}"), format!(":{}", free_port()))).collect();
        let (old, new) = (self.root.path().display(), root.path().display());
        let nodes = self.nodes.iter().zip(texts).map(|(node, text)| {
            let moved = ports.iter().fold(text, |text, (from, to)| text.replace(from, to));
            let moved = moved.replace(&old.to_string(), &new.to_string());
            let there = |path: &Path| {
                root.path()
                    .join(path.strip_prefix(self.root.path()).expect("a path of the cluster's"))
            };
            for (index, directory) in node.directories.iter().enumerate() {
                let from = source(node, index);
                let copied = Command::new("cp").arg("-a").arg(from).arg(there(directory)).status();
                assert!(copied.expect("cp").success(), "copying {}", directory.display());
            }
            let config = there(&node.config);
            fs::write(&config, moved).expect("writing the properties");
            let port = ports.iter().find(|(from, _)| *from == format!(":{}", node.port));
            Node {
                id: node.id,
                host: node.host.clone(),
                port: port.expect("its port").1[1..].parse().expect("a port"),
                directory: there(&node.directory),
                directories: node.directories.iter().map(|path| there(path)).collect(),
                config,
                program: node.program.clone(),
                log: there(&node.log),
                process: None,
            }
        });
        let nodes = nodes.collect();
        Cluster { nodes, root }
    }

    pub fn node(&self, id: i32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    /// Starts one more node, which is only a broker, on the host of the first.
    #[allow(dead_code)] // not for benches
    pub fn add_broker(&mut self, extra: &str) {
        let (id, port, first) = (self.nodes.len() as i32 + 1, free_port(), self.node(1));
        let (host, program) = (first.host.clone(), first.program.clone());
        let firsts = fs::read_to_string(&first.config).expect("the properties");
        let quorum: Vec<&str> = firsts.lines().filter(|it| it.starts_with("controller.")).collect();
        let directory = self.root.path().join(format!("data-{id}"));
        let text = format!(
            "process.roles=broker\nnode.id={id}\n{}\nlisteners=PLAINTEXT://{}:{port}\n\
             ottla.http.listeners=\nlog.dirs={}\n{extra}\n",
            quorum.join("\n"),
            host.address,
            directory.display(),
        );
        let config = self.root.path().join(format!("broker-{id}.properties"));
        fs::write(&config, text).expect("writing the properties");
        let log = self.root.path().join(format!("broker-{id}.log"));
        let directories = vec![directory.clone()];
        let process = None;
        self.nodes.push(Node {
            id,
            host,
            port,
            directory,
            directories,
            config,
            program,
            log,
            process,
        });
        self.spawn(id);
    }

    /// Starts node `id`'s process.
    pub fn spawn(&mut self, id: i32) {
        let node = &mut self.nodes[id as usize - 1];
        let enter = node.host.enter.iter().map(OsStr::new);
        let mut line = enter.chain([node.program.as_os_str()]);
        let mut command = Command::new(line.next().unwrap_or_default());
        command.args(line).arg("broker").arg("--config").arg(&node.config);
        // The refusals of idempotent producers explain what they do next.
        command.env("OTTLA_LOG", "info,openraft=off,sled=warn,ottla::log::append=debug");
        node.run(&mut command);
    }

    /// SIGKILL.
    pub fn kill(&mut self, id: i32) {
        let mut process = self.nodes[id as usize - 1].process.take().expect("a running node");
        process.kill().expect("kill");
        process.wait().expect("wait");
    }

    /// Waits until node `id` has given up starting, and returns the last line that it logged.
    #[allow(dead_code)] // not for benches
    pub fn await_refusal(&mut self, id: i32) -> String {
        let node = &mut self.nodes[id as usize - 1];
        let mut process = node.process.take().expect("a running node");
        let status = process.await_exit(&format!("node {id} to refuse"));
        assert!(!status.success(), "node {id} ended as if all were well");
        let logged = fs::read_to_string(&node.log).unwrap_or_default();
        logged.lines().last().unwrap_or_default().to_owned()
    }

    /// Stops the process in its tracks: silence, but no closed connection.
    #[allow(dead_code)] // not for benches
    pub fn pause(&self, id: i32) {
        self.process(id).pause();
    }

    /// Lets a paused process go on, as if no time had passed.
    #[allow(dead_code)] // not for benches
    pub fn resume(&self, id: i32) {
        self.process(id).signal("-CONT");
    }

    fn process(&self, id: i32) -> &ChildProcess {
        self.node(id).process.as_ref().expect("a running node")
    }

    /// Sends SIGTERM, and waits for a clean exit.
    pub fn terminate(&mut self, id: i32) {
        let status = self.ask_to_stop(id);
        assert!(status.success(), "node {id} stopped with {status}");
    }

    /// Sends SIGTERM, and waits for the exit. It is not a clean one if the process has only just
    /// begun.
    pub fn ask_to_stop(&mut self, id: i32) -> ExitStatus {
        let mut process = self.nodes[id as usize - 1].process.take().expect("a running node");
        process.signal("-TERM");
        process.await_exit(&format!("node {id} to stop after SIGTERM"))
    }

    /// Returns the CPU time that the running nodes have used, in seconds.
    #[allow(dead_code)] // for benches
    pub fn cpu_seconds(&self) -> f64 {
        self.pids().map(cpu_seconds_of).sum()
    }

    /// Returns the resident memory of each running node, in bytes.
    #[allow(dead_code)] // for benches
    pub fn resident_bytes(&self) -> Vec<u64> {
        let page = rustix::param::page_size() as u64;
        let of = |pid: u32| {
            let statm =
                fs::read_to_string(format!("/proc/{pid}/statm")).expect("the process's statm");
            statm.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() * page
        };
        self.pids().map(of).collect()
    }

    /// Returns the most memory that each running node had resident since [`Cluster::forget_peaks`].
    #[allow(dead_code)] // not for benches
    pub fn peak_resident_bytes(&self) -> Vec<u64> {
        self.status_bytes("VmHWM:")
    }

    /// Returns the size behind `key` in the status of each running node's process.
    pub fn status_bytes(&self, key: &str) -> Vec<u64> {
        let of = |pid: u32| {
            let status =
                fs::read_to_string(format!("/proc/{pid}/status")).expect("the process's status");
            let size = status.lines().find_map(|line| line.strip_prefix(key)).unwrap();
            size.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
        };
        self.pids().map(of).collect()
    }

    /// Starts to count peaks anew.
    #[allow(dead_code)] // not for benches
    pub fn forget_peaks(&self) {
        self.pids().for_each(|pid| fs::write(format!("/proc/{pid}/clear_refs"), "5").unwrap());
    }

    /// Returns the number of files that each running node has open, sockets among them.
    #[allow(dead_code)] // for benches
    pub fn open_files(&self) -> Vec<usize> {
        let of = |pid: u32| fs::read_dir(format!("/proc/{pid}/fd")).expect("the process").count();
        self.pids().map(of).collect()
    }

    pub fn pids(&self) -> impl Iterator<Item = u32> + '_ {
        self.nodes.iter().filter_map(|node| node.process.as_ref()).map(|process| process.id())
    }

    /// Returns `host:port` of every node.
    pub fn bootstrap(&self) -> String {
        self.nodes.iter().map(Node::server).collect::<Vec<String>>().join(",")
    }

    /// Returns a client configuration that knows the cluster.
    pub fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", self.bootstrap());
        config.set("reconnect.backoff.ms", "10");
        config.set("reconnect.backoff.max.ms", "200");
        config
    }

    /// Returns the metadata of all topics from some node, or `None` if none answers.
    pub fn metadata(&self) -> Option<Metadata> {
        self.answers().next()
    }

    /// Asks the running nodes for the metadata of all topics, one after the other.
    fn answers(&self) -> impl Iterator<Item = Metadata> {
        self.nodes.iter().filter(|node| node.is_running()).filter_map(|node| {
            let mut config = ClientConfig::new();
            config.set("bootstrap.servers", node.server());
            config.set("log_level", "0");
            let consumer: BaseConsumer = config.create().ok()?;
            consumer.fetch_metadata(None, Duration::from_secs(5)).ok()
        })
    }

    /// Returns true if `count` brokers themselves give such an answer. One that was killed and
    /// started again gives none before it is back in service, while the others may not know yet
    /// that it was gone.
    fn is_reported_by(&self, count: usize, such: impl Fn(&Metadata) -> bool) -> bool {
        self.answers().filter(such).take(count).count() == count
    }

    /// Waits until `count` brokers are registered and unfenced.
    pub fn await_brokers(&self, count: usize) {
        eventually(&format!("{count} registered brokers"), || {
            self.is_reported_by(count, |metadata| metadata.brokers().len() == count).then_some(())
        });
    }

    /// Waits until every partition of `topic` has `in_sync` replicas in its ISR and a leader.
    pub fn await_in_sync(&self, topic: &str, in_sync: usize) {
        let is_in_sync = |metadata: &Metadata| {
            let found = metadata.topics().iter().find(|found| found.name() == topic);
            let partitions = found.map_or(&[][..], |found| found.partitions());
            !partitions.is_empty()
                && partitions.iter().all(|p| p.isr().len() == in_sync && p.leader() > 0)
        };
        eventually(&format!("{in_sync} in-sync replicas of {topic}"), || {
            self.is_reported_by(in_sync, is_in_sync).then_some(())
        });
    }

    /// Returns the leader of a partition, once there is one.
    pub fn leader(&self, topic: &str, partition: i32) -> i32 {
        eventually(&format!("a leader of {topic}-{partition}"), || {
            let metadata = self.metadata()?;
            let found = metadata.topics().iter().find(|found| found.name() == topic)?;
            let partition = found.partitions().iter().find(|found| found.id() == partition)?;
            (partition.leader() > 0 && self.node(partition.leader()).is_running())
                .then_some(partition.leader())
        })
    }

    /// Returns the node of the active controller, as the cluster's own tool tells it.
    pub fn controller(&self) -> i32 {
        eventually("an active controller", || {
            let output = self.ottla(&["metadata-quorum", "describe", "--status"]);
            let line = output.lines().find(|line| line.starts_with("LeaderId:"))?;
            let id: i32 = line.split_whitespace().nth(1)?.parse().ok()?;
            (id > 0 && self.node(id).is_running()).then_some(id)
        })
    }

    pub fn admin(&self) -> AdminClient<DefaultClientContext> {
        self.client().create().expect("an admin client")
    }

    /// Creates a topic and waits until all its replicas are in sync.
    pub fn create_topic(
        &self,
        name: &str,
        partitions: i32,
        replicas: i32,
        config: &[(&str, &str)],
    ) {
        let mut topic = NewTopic::new(name, partitions, TopicReplication::Fixed(replicas));
        for (key, value) in config {
            topic = topic.set(key, value);
        }
        let admin = self.admin();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let options = AdminOptions::new().operation_timeout(Some(Duration::from_secs(30)));
        let results = runtime.block_on(admin.create_topics([&topic], &options)).unwrap();
        for result in results {
            result.expect("creating the topic");
        }
        self.await_in_sync(name, replicas as usize);
    }

    /// Runs one of the command line's tools against the running nodes, and returns its stdout.
    pub fn ottla(&self, arguments: &[&str]) -> String {
        let output = self.ottla_output(arguments);
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs one of the command line's tools against the running nodes.
    pub fn ottla_output(&self, arguments: &[&str]) -> std::process::Output {
        let running: Vec<String> =
            self.nodes.iter().filter(|node| node.is_running()).map(Node::server).collect();
        let mut command = ottla_command();
        command.arg(arguments[0]).args(["--bootstrap-server", &running.join(",")]);
        command.args(&arguments[1..]).stdin(Stdio::null()).output().expect("running the tool")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            node.process = None;
        }
        if std::thread::panicking() {
            for node in &self.nodes {
                let text = fs::read_to_string(&node.log).unwrap_or_default();
                let lines: Vec<&str> = text.lines().collect();
                let tail = &lines[lines.len().saturating_sub(60)..];
                eprintln!("--- the last lines of broker {}\n{}", node.id, tail.join("\n"));
            }
            if std::env::var_os("OTTLA_KEEP_FAILED").is_some() {
                let kept = std::mem::replace(&mut self.root, tempfile::tempdir().unwrap()).keep();
                eprintln!("--- kept in {}", kept.display());
            }
        }
    }
}
