//! A node's whole configuration, typed. Keys that belong together are read by a file of their own;
//! the others are read here.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::audit::{self, AuditConfig};
use super::balance::{self, BalanceConfig};
use super::bootstrap::{self, BootstrapConfig};
use super::cleaner::{self, CleanerConfig};
use super::fault::{ConfigError, Fault};
use super::groups::{self, GroupsConfig};
use super::http::{self, HttpConfig};
use super::listeners::{self, Listeners};
use super::oidc;
use super::quorum::{self, Voter};
use super::remote::{self, RemoteConfig};
use super::replica::{self, ReplicaConfig};
use super::review::Review;
use super::scrub::{self, ScrubConfig};
use super::security::{self, SecurityConfig};
use super::shares::{self, SharesConfig};
use super::transactions::{self, TransactionsConfig};
use super::values::Values;
use super::{connections, log_dirs, roles, streams, topic_defaults};
use ottla_net::HostPort;
use ottla_net::server::ServerLimits;
use ottla_security::bearer::OidcClient;
use ottla_types::NodeId;

/// A node's configuration. Times are durations, sizes bytes.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerConfig {
    /// `node.id`
    pub node_id: NodeId,
    /// True if `process.roles` has `broker`.
    pub is_broker: bool,
    /// True if `process.roles` has `controller`.
    pub is_controller: bool,
    /// `controller.quorum.voters`; empty if only bootstrap servers are known.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`, if no voters are listed.
    pub bootstrap_servers: Vec<HostPort>,
    /// The address at which others reach this controller; none for a node that is only a broker.
    pub controller_address: Option<HostPort>,
    /// `controller.quorum.auto.join.enable`
    pub joins_voters: bool,
    /// The listener keys.
    pub listeners: Listeners,
    /// `log.dirs`
    pub log_dirs: Vec<PathBuf>,
    /// The directories of `log.dirs` that `cordoned.log.dirs` names.
    pub cordoned_log_dirs: Vec<PathBuf>,
    /// `metadata.log.dir`
    pub metadata_log_dir: PathBuf,
    /// `num.recovery.threads.per.data.dir`; none: one for each core.
    pub recovery_threads: Option<usize>,
    /// `ottla.log.syncs.per.second`
    pub syncs_per_second: u32,
    /// `broker.rack`
    pub rack: Option<String>,
    /// `num.partitions`
    pub num_partitions: i32,
    /// `default.replication.factor`
    pub default_replication_factor: i16,
    /// `auto.create.topics.enable`
    pub auto_create_topics: bool,
    /// `auto.leader.rebalance.enable`
    pub auto_leader_rebalance: bool,
    /// `controlled.shutdown.enable`
    pub controlled_shutdown: bool,
    /// `delete.topic.enable`
    pub delete_topics: bool,
    /// `leader.imbalance.check.interval.seconds`
    pub preferred_leader_delay: Duration,
    /// `broker.heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`
    pub session_timeout: Duration,
    /// `controller.quorum.election.timeout.ms`
    pub election_timeout: Duration,
    /// `ottla.quorum.required`
    pub is_quorum_required: bool,
    /// `ottla.quorum.replace.after.ms`
    pub replace_voter_after: Duration,
    /// `ottla.quorum.snapshot.entries`
    pub snapshot_entries: u64,
    /// `producer.id.expiration.ms`
    pub producer_id_expiration: Duration,
    /// `log.initial.task.delay.ms`
    pub initial_task_delay: Duration,
    /// The same if the key is set, and zero otherwise: Kafka's default holds back neither compaction nor the expiry
    /// of offsets and transactional ids.
    pub initial_expiry_delay: Duration,
    /// `log.retention.check.interval.ms`
    pub retention_check_interval: Duration,
    /// The `log.cleaner.*` keys.
    pub cleaner: CleanerConfig,
    /// `fetch.max.bytes`
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`
    pub fetch_session_slots: usize,
    /// `socket.request.max.bytes`
    pub socket_request_max_bytes: usize,
    /// `queued.max.request.bytes`; none: no bound.
    pub queued_max_request_bytes: Option<usize>,
    /// `ottla.queued.max.response.bytes`
    pub queued_max_response_bytes: usize,
    /// `max.connections`
    pub max_connections: usize,
    /// `max.connection.creation.rate`
    pub max_connection_creation_rate: usize,
    /// `max.connections.per.ip`
    pub max_connections_per_ip: usize,
    /// `max.connections.per.ip.overrides`
    pub max_connections_per_ip_overrides: BTreeMap<IpAddr, usize>,
    /// `connections.max.idle.ms`; none: never.
    pub connections_max_idle: Option<Duration>,
    /// The `replica.*` keys.
    pub replica: ReplicaConfig,
    /// `leader.replication.throttled.rate`, in bytes a second.
    pub leader_replication_rate: u64,
    /// `follower.replication.throttled.rate`, in bytes a second.
    pub follower_replication_rate: u64,
    /// `replica.alter.log.dirs.io.max.bytes.per.second`.
    pub moving_rate: u64,
    /// The `group.*` and `offsets.*` keys.
    pub groups: GroupsConfig,
    /// The `group.share.*`, `share.*` and `errors.deadletterqueue.*` keys.
    pub shares: SharesConfig,
    pub transactions: TransactionsConfig,
    /// The broker-wide defaults of topic configurations that were set, by their broker-level names.
    pub topic_defaults: Arc<BTreeMap<String, String>>,
    /// The `ottla.balance*` keys.
    pub balance: BalanceConfig,
    /// `cluster.id`, and the `ottla.bootstrap.*` keys.
    pub bootstrap: BootstrapConfig,
    /// The keys of tiered storage.
    pub remote: RemoteConfig,
    /// The `ottla.scrub.*` keys.
    pub scrub: ScrubConfig,
    /// The `ottla.http.*` keys.
    pub http: HttpConfig,
    /// The `ottla.http.oidc.*` keys; none without single sign-on.
    pub oidc: Option<OidcClient>,
    pub security: SecurityConfig,
    pub audit: AuditConfig,
    /// All values that were set, for the defaults of topics and for DescribeConfigs.
    pub values: Values,
    /// A line for each value that is not used as it was set.
    pub remarks: Vec<String>,
}

const RECOVERY_THREADS: &str = "num.recovery.threads.per.data.dir";

impl BrokerConfig {
    /// True if this node is the only controller that its configuration names.
    pub fn is_alone(&self) -> bool {
        self.is_controller && self.voters.len() + self.bootstrap_servers.len() == 1
    }

    /// Builds a configuration from a properties text, `key=value` overrides, and the variables that
    /// `environment` returns.
    ///
    /// # Errors
    /// All faults.
    pub fn load(
        text: &str,
        overrides: &[(String, String)],
        environment: impl Fn(&str) -> Option<OsString>,
    ) -> Result<BrokerConfig, ConfigError> {
        let (values, faults) = Values::read(text, overrides, environment);
        BrokerConfig::from_values(values, faults)
    }

    /// Checks values together, after `faults` were found in single ones.
    ///
    /// # Errors
    /// All faults.
    pub(super) fn from_values(
        values: Values,
        faults: Vec<Fault>,
    ) -> Result<BrokerConfig, ConfigError> {
        let mut review = Review::new(&values, faults);
        review.remark_on_syntax();
        topic_defaults::check_retention(&mut review);
        let roles = roles::read(&mut review);
        let node_id = quorum::node_id(&mut review);
        let mut listeners = listeners::read(&mut review, roles);
        security::settle_inter_broker(&mut review, &mut listeners);
        let quorum = quorum::read(&mut review, node_id, roles, &listeners);
        let log_dirs = log_dirs::read(&mut review);
        let metadata_log_dir = match values.explicit("metadata.log.dir") {
            Some(directory) => PathBuf::from(directory),
            None => log_dirs[0].clone(),
        };
        let (heartbeat_interval, session_timeout) = liveness(&mut review);
        let election = review.millis("controller.quorum.election.timeout.ms");
        let fetch_timeout = review.millis("controller.quorum.fetch.timeout.ms");
        let security = security::read(&mut review, &listeners);
        let shares = shares::read(&mut review, node_id);
        let streams = streams::read(&mut review, node_id);
        let remote = remote::read(&mut review, roles, &log_dirs[0]);
        let config = BrokerConfig {
            node_id,
            is_broker: roles.is_broker,
            is_controller: roles.is_controller,
            voters: quorum.voters,
            bootstrap_servers: quorum.servers,
            controller_address: quorum.own,
            joins_voters: roles.is_controller
                && values.is_true("controller.quorum.auto.join.enable"),
            listeners,
            cordoned_log_dirs: log_dirs::cordoned(&mut review, &log_dirs),
            log_dirs,
            metadata_log_dir,
            recovery_threads: values
                .explicit(RECOVERY_THREADS)
                .map(|_| review.number(RECOVERY_THREADS)),
            syncs_per_second: review.number("ottla.log.syncs.per.second"),
            rack: values.explicit("broker.rack").map(str::to_owned),
            num_partitions: review.number("num.partitions"),
            default_replication_factor: review.number("default.replication.factor"),
            auto_create_topics: values.is_true("auto.create.topics.enable"),
            auto_leader_rebalance: values.is_true("auto.leader.rebalance.enable"),
            controlled_shutdown: values.is_true("controlled.shutdown.enable"),
            delete_topics: values.is_true("delete.topic.enable"),
            preferred_leader_delay: Duration::from_secs(
                review.number("leader.imbalance.check.interval.seconds"),
            ),
            heartbeat_interval,
            session_timeout,
            election_timeout: election.max(fetch_timeout),
            is_quorum_required: values.is_true("ottla.quorum.required"),
            replace_voter_after: review.millis("ottla.quorum.replace.after.ms"),
            snapshot_entries: review.number("ottla.quorum.snapshot.entries"),
            producer_id_expiration: review.millis("producer.id.expiration.ms"),
            initial_task_delay: review.millis("log.initial.task.delay.ms"),
            initial_expiry_delay: match values.explicit("log.initial.task.delay.ms") {
                Some(_) => review.millis("log.initial.task.delay.ms"),
                None => Duration::ZERO,
            },
            retention_check_interval: review.millis("log.retention.check.interval.ms"),
            cleaner: cleaner::read(&mut review),
            fetch_max_bytes: review.number("fetch.max.bytes"),
            fetch_session_slots: review.number("max.incremental.fetch.session.cache.slots"),
            socket_request_max_bytes: review.number("socket.request.max.bytes"),
            queued_max_request_bytes: connections::queued_bytes(&mut review),
            queued_max_response_bytes: review.number("ottla.queued.max.response.bytes"),
            max_connections: review.number("max.connections"),
            max_connection_creation_rate: review.number("max.connection.creation.rate"),
            max_connections_per_ip: connections::per_ip(&mut review),
            max_connections_per_ip_overrides: connections::per_ip_overrides(&mut review),
            connections_max_idle: connections::max_idle(&mut review),
            replica: replica::read(&mut review),
            leader_replication_rate: review.number("leader.replication.throttled.rate"),
            follower_replication_rate: review.number("follower.replication.throttled.rate"),
            moving_rate: review.number("replica.alter.log.dirs.io.max.bytes.per.second"),
            groups: groups::read(&mut review, shares.defaults.clone(), streams),
            shares,
            transactions: transactions::read(&mut review),
            topic_defaults: Arc::new(topic_defaults::read(&values)),
            balance: balance::read(&mut review, roles),
            bootstrap: bootstrap::read(&mut review),
            remote,
            scrub: scrub::read(&mut review),
            http: http::read(&mut review, security.access.is_some()),
            audit: audit::read(&mut review, security.access.is_some()),
            oidc: oidc::read(&mut review, &security),
            security,
            values: Values::default(),
            remarks: Vec::new(),
        };
        let remarks = review.finish()?;
        Ok(BrokerConfig { values, remarks, ..config })
    }

    /// Returns the limits that all of this node's listeners share.
    pub fn server_limits(&self) -> ServerLimits {
        ServerLimits {
            socket_request_max_bytes: self.socket_request_max_bytes,
            queued_max_request_bytes: self.queued_max_request_bytes,
            queued_max_response_bytes: self.queued_max_response_bytes,
            connections_max_idle: self.connections_max_idle,
            max_connections: self.max_connections,
            max_connection_creation_rate: self.max_connection_creation_rate,
            max_connections_per_ip: self.max_connections_per_ip,
            max_connections_per_ip_overrides: self.max_connections_per_ip_overrides.clone(),
        }
    }

    /// Returns the values that topics and groups inherit, or are bounded by, under their
    /// broker-level names. Defaults are left out.
    pub fn inherited(&self) -> BTreeMap<String, String> {
        let of_groups = self.values.iter().filter(|(name, _)| name.starts_with("group."));
        let of_groups = of_groups.map(|(name, value)| (name.to_owned(), value.to_owned()));
        self.topic_defaults
            .iter()
            .map(|(name, value)| (name.clone(), value.clone()))
            .chain(of_groups)
            .collect()
    }
}

/// Reads the heartbeat interval and the session timeout.
fn liveness(review: &mut Review<'_>) -> (Duration, Duration) {
    let keys = ["broker.session.timeout.ms", "broker.heartbeat.interval.ms"];
    let [session_timeout, heartbeat_interval] = keys.map(|key| review.millis(key));
    if session_timeout < heartbeat_interval * 2 {
        review.wrong(
            &keys,
            "broker.session.timeout.ms must be at least twice broker.heartbeat.interval.ms",
        );
    }
    (heartbeat_interval, session_timeout)
}
