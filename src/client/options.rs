//! Client settings by Kafka's names, with Kafka's defaults and consistency rules.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::consumer::group::settings::GROUP_SETTINGS;
use crate::memory::ConsumerMemory;
use crate::properties::{Properties, SettingError};
use ottla_net::secure::ClientSecurity;
use ottla_net::transport::HostPort;
use ottla_record::Compression;
use ottla_security::SecurityProtocol;
use ottla_security::jaas::JaasFile;
use ottla_storage::read_text;

/// The kind of node that requests go to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Endpoints {
    Brokers,
    Controllers,
}

impl Endpoints {
    /// Kafka's number.
    pub fn code(self) -> i8 {
        match self {
            Endpoints::Brokers => 1,
            Endpoints::Controllers => 2,
        }
    }
}

/// The settings of every client.
#[derive(Debug, Clone)]
pub struct ClusterOptions {
    /// The addresses to try first.
    pub bootstrap: Vec<HostPort>,
    /// Tells whether those are brokers or controllers.
    pub endpoints: Endpoints,
    /// How this client makes itself known.
    pub security: ClientSecurity,
    /// The name of this client in the brokers' logs.
    pub client_id: String,
    /// The longest time for one request.
    pub request_timeout: Duration,
    /// The longest time to open a connection.
    pub connect_timeout: Duration,
    /// The longest time for an operation with all its retries.
    pub api_timeout: Duration,
    /// The pause before a retry.
    pub retry_backoff: Duration,
    /// The age at which metadata are refreshed even without an error.
    pub metadata_max_age: Duration,
}

impl ClusterOptions {
    /// Kafka's defaults, for the brokers in `servers`: `HOST:PORT,HOST:PORT`.
    pub fn new(servers: &str, client_id: &str) -> Result<Self, SettingError> {
        Self::from_properties(servers, client_id, &Properties::default())
    }

    pub fn from_properties(
        servers: &str,
        client_id: &str,
        properties: &Properties,
    ) -> Result<Self, SettingError> {
        let misspelt = match properties.get("bootstrap.servers") == Some(servers) {
            true => properties
                .with_location("bootstrap.servers", "bootstrap.servers takes HOST:PORT,HOST:PORT"),
            false => "--bootstrap-server takes HOST:PORT,HOST:PORT".to_owned(),
        };
        let bootstrap = servers
            .split(',')
            .map(|server| {
                let address = server.trim().parse::<HostPort>();
                address.map_err(|error| SettingError::caused(misspelt.clone(), error))
            })
            .collect::<Result<Vec<HostPort>, SettingError>>()?;
        let duration = |key, default_ms| millis(properties, key, default_ms);
        Ok(Self {
            bootstrap,
            endpoints: Endpoints::Brokers,
            security: security(properties, &std::env::var(JaasFile::VARIABLE).unwrap_or_default())?,
            client_id: properties.get("client.id").unwrap_or(client_id).to_owned(),
            request_timeout: duration("request.timeout.ms", 30_000)?,
            connect_timeout: duration("socket.connection.setup.timeout.ms", 10_000)?,
            api_timeout: duration("default.api.timeout.ms", 60_000)?,
            retry_backoff: duration("retry.backoff.ms", 100)?,
            metadata_max_age: duration("metadata.max.age.ms", 300_000)?,
        })
    }
}

/// The moment at which a produce request is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    /// Never: lost records go unnoticed.
    None,
    /// Once the leader has the records.
    Leader,
    /// Once all in-sync replicas have the records.
    All,
}

impl Acks {
    /// The code in the protocol.
    pub fn code(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// The settings of a producer.
#[derive(Debug, Clone)]
pub struct ProducerOptions {
    pub acks: Acks,
    pub compression: Compression,
    /// The size at which a batch is full.
    pub batch_size_bytes: usize,
    /// The longest time that a batch waits for more records.
    pub linger: Duration,
    /// The largest record.
    pub max_request_size_bytes: usize,
    /// The most bytes that may wait for acknowledgement before sending blocks.
    pub buffer_memory_bytes: usize,
    /// The most unanswered requests per partition.
    pub max_in_flight: usize,
    /// True if the broker has to refuse duplicates.
    pub is_idempotent: bool,
    /// The most times that a batch is sent again.
    pub retries: u32,
    /// The age at which a record is given up.
    pub delivery_timeout: Duration,
    /// The longest time that sending may block for metadata or memory.
    pub max_block: Duration,
    /// The longest time that the broker may wait for the in-sync replicas.
    pub request_timeout: Duration,
    /// The pause before a request is sent again.
    pub retry_backoff: Duration,
}

impl ProducerOptions {
    pub fn from_properties(properties: &Properties) -> Result<Self, SettingError> {
        if properties.get("transactional.id").is_some() {
            let message = "transactional.id: transactions are not available yet";
            return Err(properties.wrong("transactional.id", message));
        }
        let acks = match properties.get("acks").unwrap_or("all").trim() {
            "0" => Acks::None,
            "1" => Acks::Leader,
            "all" | "-1" => Acks::All,
            other => {
                let message =
                    format!("Invalid value '{other}' for configuration acks: 0, 1 or all");
                return Err(properties.wrong("acks", message));
            }
        };
        let max_in_flight = properties.parse("max.in.flight.requests.per.connection", 5_usize)?;
        let retries = properties.parse("retries", u32::MAX)?;
        let linger = millis(properties, "linger.ms", 5)?;
        let request_timeout = millis(properties, "request.timeout.ms", 30_000)?;
        let delivery_timeout = millis(properties, "delivery.timeout.ms", 120_000)?;
        if max_in_flight == 0 {
            return Err(properties.wrong(
                "max.in.flight.requests.per.connection",
                "Invalid value 0 for configuration max.in.flight.requests.per.connection",
            ));
        }
        let least = linger + request_timeout;
        if delivery_timeout < least && properties.get("delivery.timeout.ms").is_some() {
            return Err(properties.wrong(
                "delivery.timeout.ms",
                "delivery.timeout.ms should be equal to or larger than linger.ms + \
                 request.timeout.ms",
            ));
        }
        Ok(Self {
            acks,
            compression: compression(properties.get("compression.type").unwrap_or("none"))
                .map_err(|error| properties.wrong("compression.type", error.to_string()))?,
            batch_size_bytes: properties.parse("batch.size", 16_384)?,
            linger,
            max_request_size_bytes: properties.parse("max.request.size", 1_048_576)?,
            buffer_memory_bytes: properties.parse("buffer.memory", 33_554_432)?,
            max_in_flight,
            is_idempotent: is_idempotent(properties, acks, max_in_flight, retries)?,
            retries,
            delivery_timeout: delivery_timeout.max(least),
            max_block: millis(properties, "max.block.ms", 60_000)?,
            request_timeout,
            retry_backoff: millis(properties, "retry.backoff.ms", 100)?,
        })
    }
}

/// Idempotence is on by default, unless another setting rules it out. It is an error to set it
/// explicitly if another setting rules it out.
fn is_idempotent(
    properties: &Properties,
    acks: Acks,
    max_in_flight: usize,
    retries: u32,
) -> Result<bool, SettingError> {
    let objection = if acks != Acks::All {
        Some("Must set acks to all in order to use the idempotent producer")
    } else if max_in_flight > 5 {
        Some(
            "Must set max.in.flight.requests.per.connection to at most 5 to use the idempotent \
             producer",
        )
    } else if retries == 0 {
        Some("Must set retries to non-zero when using the idempotent producer")
    } else {
        None
    };
    match (properties.get("enable.idempotence"), objection) {
        (None, objection) => Ok(objection.is_none()),
        (Some(_), _) if !properties.is_true("enable.idempotence", true) => Ok(false),
        (Some(_), Some(objection)) => Err(properties.wrong("enable.idempotence", objection)),
        (Some(_), None) => Ok(true),
    }
}

/// Finds a codec by Kafka's name.
pub fn compression(name: &str) -> Result<Compression, SettingError> {
    Compression::from_name(&name.trim().to_ascii_lowercase()).ok_or_else(|| {
        let wrong = format!("'{name}' is not a compression: none, gzip, snappy, lz4 or zstd");
        SettingError::new(wrong)
    })
}

/// The starting position of a consumer without a valid one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reset {
    /// The first record in the log.
    Earliest,
    /// The end of the log.
    Latest,
    /// None: it is an error.
    None,
}

/// The settings of a consumer.
#[derive(Debug, Clone)]
pub struct ConsumerOptions {
    /// The bytes that a broker waits for before it answers.
    pub fetch_min_bytes: i32,
    /// The longest time that a broker waits for them.
    pub fetch_max_wait: Duration,
    /// The most bytes in one answer.
    pub fetch_max_bytes: i32,
    /// The most bytes of one partition in one answer.
    pub max_partition_fetch_bytes: i32,
    /// True to leave out records of open and aborted transactions.
    pub is_read_committed: bool,
    /// The new position if the old one is not in the log.
    pub reset: Reset,
    /// The location of this consumer, for reading from nearby replicas.
    pub rack: String,
    /// True to verify the checksums of batches.
    pub check_crcs: bool,
    /// The pause before a request is sent again.
    pub retry_backoff: Duration,
    /// The memory that it shares with other consumers; none for no limit.
    pub memory: Option<Arc<ConsumerMemory>>,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        Self {
            fetch_min_bytes: 1,
            fetch_max_wait: Duration::from_millis(500),
            fetch_max_bytes: 52_428_800,
            max_partition_fetch_bytes: 1_048_576,
            is_read_committed: false,
            reset: Reset::Latest,
            rack: String::new(),
            check_crcs: true,
            retry_backoff: Duration::from_millis(100),
            memory: None,
        }
    }
}

impl ConsumerOptions {
    pub fn from_properties(properties: &Properties) -> Result<Self, SettingError> {
        let default = Self::default();
        Ok(Self {
            fetch_min_bytes: properties.parse("fetch.min.bytes", default.fetch_min_bytes)?,
            fetch_max_wait: millis(properties, "fetch.max.wait.ms", 500)?,
            fetch_max_bytes: properties.parse("fetch.max.bytes", default.fetch_max_bytes)?,
            max_partition_fetch_bytes: properties
                .parse("max.partition.fetch.bytes", default.max_partition_fetch_bytes)?,
            is_read_committed: match properties.get("isolation.level").map(str::trim) {
                None | Some("read_uncommitted") => false,
                Some("read_committed") => true,
                Some(other) => {
                    let message = format!(
                        "Invalid value '{other}' for configuration isolation.level: \
                         read_committed or read_uncommitted"
                    );
                    return Err(properties.wrong("isolation.level", message));
                }
            },
            reset: match properties.get("auto.offset.reset").map(str::trim) {
                None | Some("latest") => Reset::Latest,
                Some("earliest") => Reset::Earliest,
                Some("none") => Reset::None,
                Some(other) => {
                    let message = format!(
                        "Invalid value '{other}' for configuration auto.offset.reset: \
                         earliest, latest or none"
                    );
                    return Err(properties.wrong("auto.offset.reset", message));
                }
            },
            rack: properties.get("client.rack").unwrap_or_default().to_owned(),
            check_crcs: properties.is_true("check.crcs", true),
            memory: None,
            retry_backoff: millis(properties, "retry.backoff.ms", 100)?,
        })
    }
}

/// The keys that these clients use or can safely ignore.
const KNOWN: &[&str] = &[
    "acks",
    "allow.auto.create.topics",
    "auto.offset.reset",
    "batch.size",
    "bootstrap.servers",
    "buffer.memory",
    "check.crcs",
    "client.dns.lookup",
    "client.id",
    "client.rack",
    "compression.type",
    "connections.max.idle.ms",
    "default.api.timeout.ms",
    "delivery.timeout.ms",
    "enable.idempotence",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "isolation.level",
    "key.deserializer",
    "key.serializer",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.partition.fetch.bytes",
    "max.request.size",
    "metadata.max.age.ms",
    "receive.buffer.bytes",
    "request.timeout.ms",
    "retries",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
    "security.protocol",
    "send.buffer.bytes",
    "socket.connection.setup.timeout.max.ms",
    "socket.connection.setup.timeout.ms",
    "value.deserializer",
    "value.serializer",
];

/// Returns a warning for each key that these clients do not know.
pub fn unknown_keys(properties: &Properties) -> Vec<String> {
    properties
        .keys()
        .filter(|key| !KNOWN.contains(key) && !GROUP_SETTINGS.contains(key))
        .filter(|key| !OF_SECURITY.iter().any(|start| key.starts_with(start)))
        .map(|key| {
            let line = format!("The configuration '{key}' was supplied but isn't a known config.");
            properties.with_location(key, line)
        })
        .collect()
}

/// Settings of TLS and of sign-ins that mean nothing here, or are read elsewhere.
const OF_SECURITY: [&str; 2] = ["ssl.", "sasl."];

const JAAS: &str = "sasl.jaas.config";
/// The clients' section of a JAAS file.
const JAAS_SECTION: &str = "KafkaClient";

/// Reads how a client makes itself known. A JAAS file among the options for Java is opened only if
/// it is needed: on a broker's machine the variable often names the broker's file.
fn security(properties: &Properties, java_options: &str) -> Result<ClientSecurity, SettingError> {
    let settings = |key: &str| properties.get(key).map(str::to_owned);
    let protocol = properties.get("security.protocol").map(str::trim);
    let signs_in = protocol.and_then(SecurityProtocol::from_name).is_some_and(|it| it.has_sasl());
    let path = JaasFile::path_in(java_options);
    let Some(path) = path.filter(|_| signs_in && properties.get(JAAS).is_none()) else {
        return ClientSecurity::read(&settings)
            .map_err(|fault| properties.wrong(&fault.key, fault.message));
    };
    let in_file = |why: String| {
        SettingError::new(format!("{path}, the JAAS file in {}: {why}", JaasFile::VARIABLE))
    };
    let text = read_text(Path::new(path)).map_err(|error| in_file(error.to_string()))?;
    let file = JaasFile::parse(&text).map_err(|error| in_file(error.to_string()))?;
    let modules = file.section(JAAS_SECTION);
    if modules.is_empty() {
        let mend = format!("write one, or set {JAAS}");
        return Err(in_file(format!("no login module in {JAAS_SECTION} {{ … }}; {mend}")));
    }
    ClientSecurity::read_with(&settings, modules).map_err(|fault| match fault.key == JAAS {
        true => in_file(fault.message.replace(JAAS, JAAS_SECTION)),
        false => properties.wrong(&fault.key, fault.message),
    })
}

fn millis(properties: &Properties, key: &str, default_ms: u64) -> Result<Duration, SettingError> {
    properties.parse(key, default_ms).map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn properties(pairs: &[&str]) -> Properties {
        let pairs: Vec<String> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
        Properties::from_pairs(&pairs).unwrap()
    }

    #[test]
    fn idempotence_is_on_unless_another_config_conflicts() {
        for (pairs, expected) in [
            (&[][..], Some(true)),
            (&["acks=all"], Some(true)),
            (&["acks=1"], Some(false)),
            (&["acks=0"], Some(false)),
            (&["retries=0"], Some(false)),
            (&["max.in.flight.requests.per.connection=6"], Some(false)),
            (&["enable.idempotence=false"], Some(false)),
            (&["enable.idempotence=false", "acks=1"], Some(false)),
            (&["enable.idempotence=true"], Some(true)),
            (&["enable.idempotence=true", "acks=1"], None),
            (&["enable.idempotence=true", "retries=0"], None),
            (&["enable.idempotence=true", "max.in.flight.requests.per.connection=6"], None),
        ] {
            let options = ProducerOptions::from_properties(&properties(pairs));
            assert_eq!(options.ok().map(|options| options.is_idempotent), expected, "{pairs:?}");
        }
    }

    #[test]
    fn invalid_client_config_values_are_refused() {
        for pair in [
            "acks=2",
            "compression.type=zip",
            "linger.ms=soon",
            "max.in.flight.requests.per.connection=0",
            "delivery.timeout.ms=1",
            "transactional.id=t",
        ] {
            assert!(ProducerOptions::from_properties(&properties(&[pair])).is_err(), "{pair}");
        }
        for pair in ["isolation.level=serializable", "auto.offset.reset=middle"] {
            assert!(ConsumerOptions::from_properties(&properties(&[pair])).is_err(), "{pair}");
        }
        for pair in ["security.protocol=TLS", "security.protocol=SASL_SSL"] {
            let pairs = properties(&[pair]);
            assert!(ClusterOptions::from_properties("localhost:9092", "x", &pairs).is_err());
        }
    }

    #[test]
    fn jaas_file_in_kafka_opts_is_read_if_a_login_module_is_needed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("jaas.conf");
        let options = format!("-Xmx1g -Djava.security.auth.login.config={}", path.display());
        let read = |pairs: &[&str]| security(&properties(pairs), &options);
        let sasl = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"];
        let class = "org.apache.kafka.common.security.plain.PlainLoginModule";
        let module = format!("{class} required username=ada password=\"sö\";");
        let expected = read(&[sasl[0], sasl[1], &format!("{JAAS}={module}")]).unwrap();
        assert_eq!(read(&[]).unwrap(), ClientSecurity::default(), "there is no file yet");

        let other = "x.ScramLoginModule required username=bob password=b;";
        let text =
            format!("KafkaServer {{{other}}};\r\nKafkaClient {{\r\n{other}\r\n{module}\r\n}};");
        let utf16 = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes));
        for bytes in [text.clone().into_bytes(), utf16.collect()] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read(&sasl).unwrap(), expected);
        }
        for (text, said) in [
            ("KafkaServer { a.A required; };", "no login module in KafkaClient"),
            ("KafkaClient {\n a.A required\n};", "line 3: "),
            ("KafkaClient { a.A required username=a; };", "KafkaClient has no password"),
        ] {
            std::fs::write(&path, text).unwrap();
            let error = read(&sasl).unwrap_err().to_string();
            let said = format!("jaas.conf, the JAAS file in KAFKA_OPTS: {said}");
            assert!(error.contains(&said), "{error}");
        }
    }

    #[test]
    fn unknown_config_keys_are_reported() {
        let lines = unknown_keys(&properties(&["acks=all", "lingr.ms=1"]));
        assert_eq!(lines, ["The configuration 'lingr.ms' was supplied but isn't a known config."]);
    }
}
