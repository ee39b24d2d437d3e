//! A cluster of Ottla or of Kafka, started from the same properties.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;

use crate::harness::{ChildProcess, PATIENCE, cpu_seconds_of, eventually_within, free_port};

/// The topic that producers write to.
pub const TOPIC: &str = "load";

const SEGMENT_BYTES: (&str, &str) = ("segment.bytes", "33554432");

/// Little is kept, so that pages are used again: a virtual machine pays dearly for one that it has never touched.
const RETENTION: [(&str, &str); 2] = [SEGMENT_BYTES, ("retention.bytes", "67108864")];

pub enum Product {
    /// With its binary.
    Ottla(PathBuf),
    /// With its class path.
    Kafka(String),
}

impl Product {
    /// Fetches Kafka's jars if they are not there yet.
    pub fn kafka() -> Product {
        let script = r#"set -e; . tests/three_brokers.sh; use_kafka; printf %s "$jars/*""#;
        let mut bash = Command::new("bash");
        bash.args(["-c", script]).current_dir(env!("CARGO_MANIFEST_DIR")).env("OTTLA", "unused");
        let found = bash.stderr(Stdio::inherit()).output().expect("bash");
        assert!(found.status.success(), "Kafka cannot be fetched: try --without-kafka");
        Product::Kafka(String::from_utf8(found.stdout).unwrap())
    }

    pub fn is_kafka(&self) -> bool {
        matches!(self, Product::Kafka(_))
    }

    pub fn name(&self) -> String {
        match self {
            Product::Ottla(program) => program.file_name().unwrap().display().to_string(),
            Product::Kafka(_) => "Kafka".to_owned(),
        }
    }

    /// Formats the node's directory where that is needed, and returns the command that runs the node.
    fn command(&self, properties: &Path) -> Command {
        let mut command;
        match self {
            Product::Ottla(program) => {
                command = Command::new(program);
                command.args(["broker", "--override", "ottla.http.listeners=", "--config"]);
            }
            Product::Kafka(jars) => {
                let mut format = Command::new("java");
                format.args(["-XX:TieredStopAtLevel=1", "-cp", jars, "kafka.tools.StorageTool"]);
                format.args(["format", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg", "--config"]);
                let formatted = format.arg(properties).output().expect("java");
                assert!(formatted.status.success(), "{formatted:?}");
                command = Command::new("java");
                command.args(["-Xmx1g", "-Xms1g", "-XX:+UseG1GC", "-cp", jars, "kafka.Kafka"]);
            }
        }
        command.arg(properties);
        command
    }
}

/// Dropping them kills them.
pub struct Brokers {
    pub is_kafka: bool,
    servers: String,
    processes: Vec<ChildProcess>,
    _root: tempfile::TempDir,
}

impl Brokers {
    /// Starts `count` nodes with their logs below `folder`, and creates [`TOPIC`] with a replica on each.
    pub fn start(product: &Product, count: usize, folder: &Path) -> Brokers {
        let root = tempfile::tempdir_in(folder).unwrap();
        let ports: Vec<(u16, u16)> = (0..count).map(|_| (free_port(), free_port())).collect();
        let voter = |(id, (_, port)): (i32, &(u16, u16))| format!("{id}@127.0.0.1:{port}");
        let voters = (1..).zip(&ports).map(voter).collect::<Vec<String>>().join(",");
        let spawn = |(id, (port, controller_port)): (i32, &(u16, u16))| {
            let node = root.path().join(id.to_string());
            let text = format!(
                "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
                 listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}\n\
                 controller.listener.names=CONTROLLER\noffsets.topic.replication.factor={count}\n\
                 log.retention.check.interval.ms=100\nlog.initial.task.delay.ms=0\n\
                 log.segment.delete.delay.ms=0\nlog.cleaner.backoff.ms=100\nlog.dirs={}\n",
                node.display()
            );
            let properties = node.with_extension("properties");
            fs::write(&properties, text).unwrap();
            ChildProcess::spawn_logged(
                &mut product.command(&properties),
                &node.with_extension("log"),
            )
        };
        let processes = (1..).zip(&ports).map(spawn).collect();
        let servers: Vec<String> =
            ports.iter().map(|(port, _)| format!("127.0.0.1:{port}")).collect();
        let is_kafka = product.is_kafka();
        let brokers = Brokers { is_kafka, servers: servers.join(","), processes, _root: root };
        brokers.create_topic(TOPIC, &RETENTION);
        brokers
    }

    pub fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", &self.servers).set("log_level", "0");
        config.set("reconnect.backoff.max.ms", "200");
        config
    }

    /// Creates a topic of one partition, once all brokers are there.
    pub fn create_topic(&self, name: &str, configs: &[(&str, &str)]) {
        let admin: AdminClient<DefaultClientContext> = self.client().create().unwrap();
        let count = self.processes.len();
        eventually_within(3 * PATIENCE, "the brokers", || {
            let metadata = admin.inner().fetch_metadata(None, Duration::from_secs(1)).ok()?;
            (metadata.brokers().len() == count).then_some(())
        });
        let topic = NewTopic::new(name, 1, TopicReplication::Fixed(count as i32));
        let topic = configs.iter().fold(topic, |topic, (key, value)| topic.set(key, value));
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let created = runtime.block_on(admin.create_topics([&topic], &AdminOptions::new()));
        created.unwrap().remove(0).unwrap();
    }

    /// Creates a topic that is compacted after each new segment.
    pub fn create_compacted_topic(&self) -> &'static str {
        let name = "compacted";
        self.create_topic(name, &[SEGMENT_BYTES, ("cleanup.policy", "compact")]);
        name
    }

    /// The processor time of all brokers so far.
    pub fn cpu_seconds(&self) -> f64 {
        self.processes.iter().map(|process| cpu_seconds_of(process.id())).sum()
    }
}
