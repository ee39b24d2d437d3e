//! A cluster of Ottla or of Kafka, started from the same properties.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;

use crate::harness::{Cluster, Host, PATIENCE, eventually_within};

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

    fn program(&self) -> &Path {
        match self {
            Product::Ottla(program) => program,
            Product::Kafka(_) => Path::new("java"),
        }
    }

    /// Formats the node's directory where that is needed, and returns the command that runs the node.
    fn command(&self, properties: &Path) -> Command {
        let mut command = Command::new(self.program());
        match self {
            Product::Ottla(_) => {
                command.args(["broker", "--config"]);
            }
            Product::Kafka(jars) => {
                let mut format = Command::new(self.program());
                format.args(["-XX:TieredStopAtLevel=1", "-cp", jars, "kafka.tools.StorageTool"]);
                format.args(["format", "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg", "--config"]);
                let formatted = format.arg(properties).output().expect("java");
                assert!(formatted.status.success(), "{formatted:?}");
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
    cluster: Cluster,
}

impl Brokers {
    /// Starts `count` nodes with their logs below `folder`, and creates [`TOPIC`] with a replica on each.
    pub fn start(
        product: &Product,
        count: usize,
        folder: &Path,
        retention_check_ms: u32,
    ) -> Brokers {
        let root = tempfile::tempdir_in(folder).unwrap();
        let extra = format!(
            "offsets.topic.replication.factor={count}\n\
             log.retention.check.interval.ms={retention_check_ms}\nlog.initial.task.delay.ms=0\n\
             log.segment.delete.delay.ms=0\nlog.cleaner.backoff.ms=100\ngroup.initial.rebalance.delay.ms=0"
        );
        let hosts = vec![Host::local(); count];
        let mut cluster = Cluster::configure(root, product.program(), &hosts, 1, &extra);
        // `Cluster::spawn` would turn on debug logging.
        for node in &mut cluster.nodes {
            let mut command = product.command(&node.config);
            node.run(&mut command);
        }
        let brokers = Brokers { is_kafka: product.is_kafka(), cluster };
        brokers.create_topic(TOPIC, 1, &RETENTION);
        brokers
    }

    pub fn bootstrap(&self) -> String {
        self.cluster.bootstrap()
    }

    /// The binary that they run.
    pub fn program(&self) -> &Path {
        &self.cluster.nodes[0].program
    }

    /// The ids of their processes, with commas between them.
    pub fn pids(&self) -> String {
        self.cluster.pids().map(|pid| pid.to_string()).collect::<Vec<_>>().join(",")
    }

    pub fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", self.cluster.bootstrap()).set("log_level", "0");
        config.set("reconnect.backoff.max.ms", "200");
        config
    }

    /// Creates a topic with a replica on each broker, once all are there.
    pub fn create_topic(&self, name: &str, partitions: usize, configs: &[(&str, &str)]) {
        let admin: AdminClient<DefaultClientContext> = self.client().create().unwrap();
        let count = self.cluster.nodes.len();
        eventually_within(3 * PATIENCE, "the brokers", || {
            let metadata = admin.inner().fetch_metadata(None, Duration::from_secs(1)).ok()?;
            (metadata.brokers().len() == count).then_some(())
        });
        let topic = NewTopic::new(name, partitions as i32, TopicReplication::Fixed(count as i32));
        let topic = configs.iter().fold(topic, |topic, (key, value)| topic.set(key, value));
        let options = AdminOptions::new().operation_timeout(Some(PATIENCE));
        block_on(admin.create_topics([&topic], &options)).unwrap().remove(0).unwrap();
    }

    pub fn delete_topic(&self, name: &str) {
        let admin: AdminClient<DefaultClientContext> = self.client().create().unwrap();
        let options = AdminOptions::new().operation_timeout(Some(PATIENCE));
        block_on(admin.delete_topics(&[name], &options)).unwrap().remove(0).unwrap();
    }

    /// Creates a topic that is compacted after each new segment.
    pub fn create_compacted_topic(&self) -> &'static str {
        let name = "compacted";
        self.create_topic(name, 1, &[SEGMENT_BYTES, ("cleanup.policy", "compact")]);
        name
    }

    /// The processor time of all brokers so far.
    pub fn cpu_seconds(&self) -> f64 {
        self.cluster.cpu_seconds()
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}
