//! The table of configuration keys: Kafka's names, types, ranges and defaults. Ottla's own begin
//! with `ottla.`.
//!
//! The broker-wide defaults of topic configurations (`log.retention.ms`, `min.insync.replicas`) are
//! not repeated here: they are the synonyms that `topic_config` lists.

use crate::key::{ANY, Key, MAX_INT, MAX_LONG, MAX_SHORT, Update, key_table};
use ottla_topic_config::Kind::{Boolean, Double, Int, List, Long, Name, Secret, Text};

/// Kafka takes an assignor by its name, or by its class.
pub(super) const UNIFORM_ASSIGNOR: &str =
    "org.apache.kafka.coordinator.group.assignor.UniformAssignor";
pub(super) const RANGE_ASSIGNOR: &str = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
const SIMPLE_ASSIGNOR: &str = "org.apache.kafka.coordinator.group.assignor.SimpleAssignor";
const STICKY_ASSIGNOR: &str =
    "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor";

/// Every key that is used, sorted by name.
pub static KEYS: &[Key] = key_table! {
    "advertised.listeners" ANY, None, PerBroker,
        "Where clients and other brokers reach the listeners, as NAME://host:port; the default is listeners.";
    "auto.create.topics.enable" Boolean, Some("true"), ReadOnly,
        "Whether a topic that a client asks for is created.";
    "auto.leader.rebalance.enable" Boolean, Some("true"), ReadOnly,
        "Whether leadership goes back to the preferred replicas by itself.";
    "broker.heartbeat.interval.ms" Int(1, MAX_INT), Some("250"), ReadOnly,
        "How often a broker sends a heartbeat to the controller.";
    "broker.id" Int(-1, MAX_INT), None, ReadOnly,
        "Kafka's old name for node.id; -1 says nothing.";
    "broker.rack" ANY, None, ReadOnly,
        "The rack of this broker; replicas are spread over racks.";
    "broker.session.timeout.ms" Int(1, MAX_INT), Some("2000"), ReadOnly,
        "How long a silent broker is taken to be alive.";
    "cluster.id" ANY, None, ReadOnly,
        "The id that a new cluster takes, the same on all nodes; the default is a random one. A cluster that exists keeps its own.";
    "connections.max.idle.ms" Long(-1, MAX_LONG), Some("600000"), ReadOnly,
        "Connections that were idle for so long are closed; -1: never.";
    "controlled.shutdown.enable" Boolean, Some("true"), ReadOnly,
        "Whether a broker that is told to stop hands its leaderships over first.";
    "controller.listener.names" ANY, None, ReadOnly,
        "The listeners that controllers use; a voter's own address is the first of them.";
    "controller.quorum.auto.join.enable" Boolean, Some("false"), ReadOnly,
        "Whether a controller that is new to the cluster becomes a voter by itself, at each start.";
    "controller.quorum.bootstrap.servers" ANY, None, ReadOnly,
        "Where to ask for the controllers, as host:port; counts if controller.quorum.voters is not set.";
    "controller.quorum.election.timeout.ms" Int(1, MAX_INT), Some("300"), ReadOnly,
        "How long a voter waits at most before it stands for election; half of it at least.";
    "controller.quorum.fetch.timeout.ms" Int(1, MAX_INT), Some("300"), ReadOnly,
        "Kafka's name for the time without the leader after which voters elect; the greater of this and the election timeout counts.";
    "controller.quorum.voters" ANY, None, ReadOnly,
        "The voters of the metadata quorum, as id@host:port.";
    "cordoned.log.dirs" ANY, Some(""), PerBroker,
        "The directories of log.dirs that get no new replicas; *: all of them.";
    "default.replication.factor" Int(1, MAX_SHORT), Some("1"), ReadOnly,
        "How many replicas a new topic has by default.";
    "delete.topic.enable" Boolean, Some("true"), ReadOnly,
        "Whether topics can be deleted.";
    "errors.deadletterqueue.auto.create.topics.enable" Boolean, Some("false"), ClusterWide,
        "Whether a share group's dead-letter topic is created with the first dead letter, if it does not exist.";
    "errors.deadletterqueue.topic.name.prefix" ANY, Some("dlq."), ClusterWide,
        "How the names of dead-letter topics must begin; empty: any name.";
    "fetch.max.bytes" Int(1024, MAX_INT), Some("57671680"), ReadOnly,
        "No answer to a fetch is larger, but for a first batch that is.";
    "follower.fetch.last.tiered.offset.enable" Boolean, Some("false"), ClusterWide,
        "Whether a new follower of a tiered partition begins behind the last object in the store, and not where its leader's local log begins.";
    "follower.replication.throttled.rate" Long(0, MAX_LONG), Some("9223372036854775807"), ClusterWide,
        "The bytes a second that replicas of this broker get from their leaders, if a topic names them in follower.replication.throttled.replicas and they are not in sync.";
    "group.consumer.assignment.interval.ms" Int(0, MAX_INT), Some("1000"), ClusterWide,
        "For so long after an assignment a consumer group gathers changes for the next one. Partitions \
         without an owner wait at most 10 ms for each hundred members.";
    "group.consumer.assignors" List(&["uniform", "range", UNIFORM_ASSIGNOR, RANGE_ASSIGNOR]),
        Some("uniform,range"), ReadOnly,
        "The assignors that groups of the consumer protocol may choose; the first is the default.";
    "group.consumer.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "How often members of consumer groups are to send heartbeats.";
    "group.consumer.max.assignment.interval.ms" Int(0, MAX_INT), Some("15000"), ReadOnly,
        "The longest assignment interval of consumer groups.";
    "group.consumer.max.heartbeat.interval.ms" Int(1, MAX_INT), Some("15000"), ReadOnly,
        "The longest heartbeat interval of consumer groups.";
    "group.consumer.max.session.timeout.ms" Int(1, MAX_INT), Some("60000"), ReadOnly,
        "The longest session timeout of consumer groups.";
    "group.consumer.max.size" Int(1, MAX_INT), Some("2147483647"), ReadOnly,
        "How many members a group of the consumer protocol may have.";
    "group.consumer.migration.policy" Name(&["disabled", "upgrade", "downgrade", "bidirectional"]),
        Some("bidirectional"), ReadOnly,
        "Which way a group with members may change over between the classic and the consumer protocol.";
    "group.consumer.min.assignment.interval.ms" Int(0, MAX_INT), Some("0"), ReadOnly,
        "The shortest assignment interval of consumer groups.";
    "group.consumer.min.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "The shortest heartbeat interval of consumer groups.";
    "group.consumer.min.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "The shortest session timeout of consumer groups.";
    "group.consumer.regex.refresh.interval.ms" Int(10000, MAX_INT), Some("600000"), ReadOnly,
        "How often regular expressions of consumer groups are resolved anew.";
    "group.consumer.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "How long a silent member of a consumer group is taken to be alive.";
    "group.coordinator.rebalance.protocols" List(&["classic", "consumer", "share", "streams"]),
        Some("classic,consumer,streams"), ReadOnly,
        "The protocols by which members may join groups; without `consumer` consumers have only the classic one, and without `streams` so has Kafka Streams. The feature share.version says whether there are share groups.";
    "group.initial.rebalance.delay.ms" Int(0, MAX_INT), Some("3000"), ReadOnly,
        "How long the first rebalance of a classic group waits for more members.";
    "group.max.session.timeout.ms" Int(0, MAX_INT), Some("1800000"), ReadOnly,
        "The longest session timeout that members of classic groups may ask for.";
    "group.max.size" Int(1, MAX_INT), Some("2147483647"), ReadOnly,
        "How many members a classic group may have.";
    "group.min.session.timeout.ms" Int(0, MAX_INT), Some("6000"), ReadOnly,
        "The shortest session timeout that members of classic groups may ask for.";
    "group.share.assignment.interval.ms" Int(0, MAX_INT), Some("1000"), ClusterWide,
        "For so long after an assignment a share group gathers changes for the next one.";
    "group.share.assignors" Text(&["simple", SIMPLE_ASSIGNOR]), Some("simple"), ReadOnly,
        "The assignor of share groups. There is only one.";
    "group.share.delivery.count.limit" Int(2, 10), Some("5"), ReadOnly,
        "How often a record is delivered to a share group before it is given up.";
    "group.share.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "How often members of share groups are to send heartbeats.";
    "group.share.max.assignment.interval.ms" Int(0, MAX_INT), Some("15000"), ReadOnly,
        "The highest share.assignment.interval.ms that a group may have.";
    "group.share.max.delivery.count.limit" Int(5, 25), Some("10"), ReadOnly,
        "The highest share.delivery.count.limit that a group may have.";
    "group.share.max.heartbeat.interval.ms" Int(1, MAX_INT), Some("15000"), ReadOnly,
        "The highest share.heartbeat.interval.ms that a group may have.";
    "group.share.max.partition.max.record.locks" Int(2000, 10_000), Some("4000"), ReadOnly,
        "The highest share.partition.max.record.locks that a group may have.";
    "group.share.max.record.lock.duration.ms" Int(30_000, 3_600_000), Some("60000"), ReadOnly,
        "The highest share.record.lock.duration.ms that a group may have.";
    "group.share.max.session.timeout.ms" Int(1, MAX_INT), Some("60000"), ReadOnly,
        "The highest share.session.timeout.ms that a group may have.";
    "group.share.max.share.sessions" Int(1, MAX_INT), Some("2000"), ReadOnly,
        "How many members of share groups may fetch from this broker at a time.";
    "group.share.max.size" Int(1, 1000), Some("200"), ReadOnly,
        "How many members a share group may have.";
    "group.share.min.assignment.interval.ms" Int(0, MAX_INT), Some("0"), ReadOnly,
        "The lowest share.assignment.interval.ms that a group may have.";
    "group.share.min.delivery.count.limit" Int(2, 5), Some("2"), ReadOnly,
        "The lowest share.delivery.count.limit that a group may have.";
    "group.share.min.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "The lowest share.heartbeat.interval.ms that a group may have.";
    "group.share.min.partition.max.record.locks" Int(100, 2000), Some("100"), ReadOnly,
        "The lowest share.partition.max.record.locks that a group may have.";
    "group.share.min.record.lock.duration.ms" Int(1000, 30_000), Some("15000"), ReadOnly,
        "The lowest share.record.lock.duration.ms that a group may have.";
    "group.share.min.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "The lowest share.session.timeout.ms that a group may have.";
    "group.share.partition.max.record.locks" Int(100, 10_000), Some("2000"), ReadOnly,
        "How many records of a partition a share group may have in flight.";
    "group.share.record.lock.duration.ms" Int(1000, 3_600_000), Some("30000"), ReadOnly,
        "How long a member of a share group holds a record before it is delivered again.";
    "group.share.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "How long a silent member of a share group is taken to be alive.";
    "group.streams.acceptable.recovery.lag" Long(0, MAX_LONG), Some("10000"), ReadOnly,
        "How many records a copy of a task's state may be behind and still become the active task.";
    "group.streams.assignment.interval.ms" Int(0, MAX_INT), Some("1000"), ClusterWide,
        "For so long after an assignment a streams group gathers changes for the next one.";
    "group.streams.assignors" List(&["sticky", STICKY_ASSIGNOR]), Some("sticky"), ReadOnly,
        "The assignors of streams groups. There is only one.";
    "group.streams.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "How often members of streams groups are to send heartbeats.";
    "group.streams.initial.rebalance.delay.ms" Int(0, MAX_INT), Some("3000"), ReadOnly,
        "How long an empty streams group waits for more members before it assigns tasks.";
    "group.streams.max.assignment.interval.ms" Int(0, MAX_INT), Some("15000"), ReadOnly,
        "The highest streams.assignment.interval.ms that a group may have.";
    "group.streams.max.heartbeat.interval.ms" Int(1, MAX_INT), Some("15000"), ReadOnly,
        "The highest streams.heartbeat.interval.ms that a group may have.";
    "group.streams.max.session.timeout.ms" Int(1, MAX_INT), Some("60000"), ReadOnly,
        "The highest streams.session.timeout.ms that a group may have.";
    "group.streams.max.size" Int(1, MAX_INT), Some("2147483647"), ReadOnly,
        "How many members a streams group may have; each stream thread is one.";
    "group.streams.max.standby.replicas" Int(0, MAX_INT), Some("2"), ReadOnly,
        "The highest streams.num.standby.replicas that a group may have.";
    "group.streams.max.warmup.replicas" Int(0, MAX_INT), Some("20"), ReadOnly,
        "The highest streams.num.warmup.replicas that a group may have.";
    "group.streams.min.assignment.interval.ms" Int(0, MAX_INT), Some("0"), ReadOnly,
        "The lowest streams.assignment.interval.ms that a group may have.";
    "group.streams.min.heartbeat.interval.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "The lowest streams.heartbeat.interval.ms that a group may have.";
    "group.streams.min.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "The lowest streams.session.timeout.ms that a group may have.";
    "group.streams.min.task.offset.interval.ms" Int(1, MAX_INT), Some("15000"), ReadOnly,
        "The lowest streams.task.offset.interval.ms that a group may have.";
    "group.streams.num.standby.replicas" Int(0, MAX_INT), Some("0"), ReadOnly,
        "How many standby copies each task with state has.";
    "group.streams.num.warmup.replicas" Int(0, MAX_INT), Some("2"), ReadOnly,
        "How many tasks of a streams group warm up at a time before they move; 0: tasks move at once.";
    "group.streams.rack.aware.assignment.tags" ANY, Some(""), ReadOnly,
        "The client tags over whose values the copies of a task are spread; empty: over the members' racks.";
    "group.streams.session.timeout.ms" Int(1, MAX_INT), Some("45000"), ReadOnly,
        "How long a silent member of a streams group is taken to be alive.";
    "group.streams.task.offset.interval.ms" Int(1, MAX_INT), Some("60000"), ReadOnly,
        "How often members report how far their copies of tasks are, while no task warms up.";
    "inter.broker.listener.name" ANY, None, ReadOnly,
        "The listener by which brokers reach each other; the default is the first of listeners that is not a controller's. If nodes lack the settings to authenticate there, it is the one named as security.inter.broker.protocol, as in Kafka.";
    "leader.imbalance.check.interval.seconds" Long(1, MAX_LONG), Some("30"), ReadOnly,
        "How long a preferred leader must have been back before it leads again.";
    "leader.replication.throttled.rate" Long(0, MAX_LONG), Some("9223372036854775807"), ClusterWide,
        "The bytes a second that leaders on this broker send to replicas that are not in sync, if a topic names them in leader.replication.throttled.replicas.";
    "listener.security.protocol.map" ANY, Some("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"), PerBroker,
        "Which security protocol each listener speaks: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.";
    "listeners" ANY, Some("PLAINTEXT://:9092"), PerBroker,
        "Where this node listens, as NAME://host:port.";
    "log.cleaner.backoff.ms" Long(0, MAX_LONG), Some("15000"), ClusterWide,
        "How long the cleaner waits where no log is to be compacted.";
    "log.cleaner.dedupe.buffer.size" Long(0, MAX_LONG), Some("134217728"), ClusterWide,
        "The memory for the last offsets of keys, of all cleaner threads together: 24 bytes a key.";
    "log.cleaner.enable" Boolean, Some("true"), ReadOnly,
        "Whether topics with cleanup.policy=compact are compacted.";
    "log.cleaner.io.buffer.load.factor" Double(0.0, 1.0), Some("0.9"), ClusterWide,
        "How much of the memory for the last offsets of keys may be filled.";
    "log.cleaner.io.buffer.size" Int(0, MAX_INT), Some("524288"), ClusterWide,
        "How much a cleaner thread reads at once.";
    "log.cleaner.io.max.bytes.per.second" Double(0.0, f64::MAX), Some("1.7976931348623157E308"), ClusterWide,
        "How much all cleaner threads together read and write in a second.";
    "log.cleaner.threads" Int(0, MAX_INT), Some("1"), ClusterWide,
        "How many logs are compacted at once; more than four are as four.";
    "log.dir" ANY, Some("/tmp/kafka-logs"), ReadOnly,
        "The data directory, where log.dirs is not set.";
    "log.dirs" ANY, None, ReadOnly,
        "The data directories, separated by commas.";
    "log.initial.task.delay.ms" Long(0, MAX_LONG), Some("30000"), ReadOnly,
        "How long after its start a broker looks for old segments for the first time. If it is set, compaction and the \
         expiry of offsets and transactional ids wait as long.";
    "log.retention.check.interval.ms" Long(1, MAX_LONG), Some("300000"), ReadOnly,
        "How often old segments are looked for. A shorter retention takes effect at the next of these checks.";
    "max.connection.creation.rate" Int(0, MAX_INT), Some("2147483647"), ClusterWide,
        "How many connections are accepted in a second; ten seconds' worth may come at once. Not for brokers \
         that have a listener of their own.";
    "max.connections" Int(0, MAX_INT), Some("2147483647"), ClusterWide,
        "How many connections there may be at once; others wait. Those of brokers that have a listener of their \
         own are let in, and the least recently used other one is closed.";
    "max.connections.per.ip" Int(0, MAX_INT), Some("2147483647"), ClusterWide,
        "How many connections one address may have at once.";
    "max.connections.per.ip.overrides" ANY, None, ClusterWide,
        "Other limits for some addresses, as address:count, separated by commas.";
    "max.incremental.fetch.session.cache.slots" Int(0, MAX_INT), Some("1000"), ReadOnly,
        "How many incremental fetch sessions are kept.";
    "metadata.log.dir" ANY, None, ReadOnly,
        "The directory of the cluster's metadata; the default is the first of log.dirs.";
    "metadata.log.max.record.bytes.between.snapshots" Long(1, MAX_LONG), Some("20971520"), ReadOnly,
        "Without effect: ottla.quorum.snapshot.entries says when a snapshot of the metadata is made.";
    "node.id" Int(0, MAX_INT), None, ReadOnly,
        "This node's id, unique in the cluster.";
    "num.partitions" Int(1, MAX_INT), Some("1"), ReadOnly,
        "How many partitions a new topic has by default.";
    "num.recovery.threads.per.data.dir" Int(1, MAX_INT), None, ClusterWide,
        "How many logs of a data directory are recovered at a time; the default is one for each core.";
    "offset.metadata.max.bytes" Int(0, MAX_INT), Some("4096"), ReadOnly,
        "How long the metadata of a committed offset may be.";
    "offsets.commit.timeout.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "How long an answer of a group coordinator waits for the replicas of its records.";
    "offsets.load.buffer.size" Int(1, MAX_INT), Some("5242880"), ReadOnly,
        "How many bytes of committed offsets and groups are read at once when they are loaded.";
    "offsets.retention.check.interval.ms" Long(1, MAX_LONG), Some("600000"), ReadOnly,
        "How often expired offsets are looked for.";
    "offsets.retention.minutes" Int(1, MAX_INT), Some("10080"), ReadOnly,
        "How long the offsets of a group without members are kept.";
    "offsets.topic.compression.codec" Int(0, 4), Some("0"), ReadOnly,
        "How the records of __consumer_offsets are compressed: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.";
    "offsets.topic.num.partitions" Int(1, MAX_INT), Some("50"), ReadOnly,
        "How many partitions __consumer_offsets is made with.";
    "offsets.topic.replication.factor" Int(1, MAX_SHORT), Some("3"), ReadOnly,
        "How many replicas __consumer_offsets is made with; fewer brokers than that refuse groups. If not set: one for each broker, up to 3, also for those that join later.";
    "offsets.topic.segment.bytes" Int(1, MAX_INT), Some("104857600"), ReadOnly,
        "How long a segment of __consumer_offsets may be. Less than 1 MiB counts as 1 MiB.";
    "ottla.audit.enable" Boolean, Some("true"), ReadOnly,
        "Whether this node records changes, refusals and failed logins in the audit log. Counts only with an authorizer.";
    "ottla.audit.retention.ms" Long(-1, MAX_LONG), Some("7776000000"), ReadOnly,
        "The least retention.ms of the audit log's topic, when it is created and when a client shortens it; -1: for ever. The default is 90 days.";
    "ottla.balance" Text(&["automatic", "on-request", "off"]), None, ClusterWide,
        "Whether the cluster balances and heals itself: automatic, only on request, or not at all. Set it for all brokers. The default is automatic for clusters that were formed by a release that can, else on-request.";
    "ottla.balance.after.ms" Long(0, MAX_LONG), Some("300000"), ClusterWide,
        "How long no broker may have come or gone, and nobody may have moved replicas, before the cluster spreads partitions evenly by itself.";
    "ottla.balance.bytes.per.second" Long(1, MAX_LONG), Some("10000000"), ClusterWide,
        "How many bytes a second each broker sends, and how many it gets, for replicas that the cluster moves by itself.";
    "ottla.balance.heal.after.ms" Long(0, MAX_LONG), Some("1800000"), ClusterWide,
        "How long a broker must have been away before the cluster re-creates its replicas on other brokers.";
    "ottla.bootstrap.scram.users" Secret, None, ReadOnly,
        "The users that a new cluster begins with, as SCRAM-SHA-256=[name=ada,password=secret], separated by commas. Counts only while the metadata directory is new.";
    "ottla.bootstrap.topics" ANY, None, ReadOnly,
        "Topics that are created at each start unless they exist, as name:partitions:replicas or name:partitions:replicas:compact, separated by commas.";
    "ottla.http.allow.anonymous" Boolean, Some("false"), ReadOnly,
        "Whether ottla.http.listeners may name addresses that other machines reach, although no authentication is required.";
    "ottla.http.host.names" ANY, Some(""), ReadOnly,
        "What else the node is called over HTTP, by a reverse proxy for example: names of hosts, separated by commas. Requests for other names are refused.";
    "ottla.http.listeners" ANY, Some("http://127.0.0.1:8080,http://127.0.0.1:8081"), ReadOnly,
        "Where this node serves its console, the schema registry, its metrics and its health: addresses with http or https, separated by commas; empty: nowhere.";
    "ottla.http.oidc.client.id" ANY, None, ReadOnly,
        "The console's client id at an OpenID Connect provider. It enables single sign-on.";
    "ottla.http.oidc.client.secret" Secret, None, ReadOnly,
        "The console's client secret at that provider; none for a public client.";
    "ottla.http.oidc.issuer.url" ANY, None, ReadOnly,
        "The OpenID Connect provider; by default the expected issuer of an OAUTHBEARER listener.";
    "ottla.http.oidc.scope" ANY, Some("openid profile email"), ReadOnly,
        "The scopes that single sign-on requests.";
    "ottla.http.oidc.sub.claim.name" ANY, None, ReadOnly,
        "The claim of an ID token that has the user's name; by default sasl.oauthbearer.sub.claim.name.";
    "ottla.http.read.only" Boolean, Some("false"), ReadOnly,
        "Whether the console and its API refuse every change.";
    "ottla.log.format" Text(&["text", "json"]), Some("text"), ReadOnly,
        "How the node's own log is written: text, or json, one object a line.";
    "ottla.log.syncs.per.second" Int(1, MAX_INT), Some("40"), ReadOnly,
        "How many logs of one log directory are synced a second in the background. Logs with 512 KiB of unsynced records, flush.messages and flush.ms do not wait for it.";
    "ottla.queued.max.response.bytes" Long(0, MAX_LONG), Some("33554432"), ReadOnly,
        "How much memory holds large responses, compressed, until their clients read them.";
    "ottla.quorum.replace.after.ms" Int(0, MAX_INT), Some("60000"), ReadOnly,
        "How long a voter's old directory must have been unreachable before the same node with an empty disk takes its place.";
    "ottla.quorum.required" Boolean, Some("false"), ReadOnly,
        "Whether a broker stops serving when no controller has answered for a session. Otherwise it goes on with the metadata and ACLs that it has.";
    "ottla.quorum.snapshot.entries" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "After how many entries of the metadata log a snapshot takes the place of those before.";
    "ottla.remote.cache.bytes" Long(1, MAX_LONG), Some("1073741824"), ClusterWide,
        "How much disk holds records that were read back from the store.";
    "ottla.remote.cache.dir" ANY, None, ReadOnly,
        "The directory in which that cache has its folder; the default is the first of log.dirs.";
    "ottla.remote.manifest.credentials" Boolean, Some("false"), ReadOnly,
        "Whether the manifest in the store has the users' credentials for SCRAM, so that a restore brings them back. Whoever reads the store can then try to guess the passwords.";
    "ottla.remote.manifest.interval.ms" Long(100, 86_400_000), Some("60000"), ClusterWide,
        "How often topics, schemas, ACLs, quotas and groups' offsets are written to the store for ottla restore, while any topic is tiered.";
    "ottla.remote.storage.s3.ca.file" ANY, None, ReadOnly,
        "A PEM file with the CA certificates that are trusted for the S3 server. If not set: AWS_CA_BUNDLE, or else the system CA certificates.";
    "ottla.remote.storage.s3.credentials.file" ANY, None, ReadOnly,
        "A file with the keys for S3, in the format of AWS's credentials file; it is read again while the broker runs. If not set: AWS's environment variables, or else an IAM role.";
    "ottla.remote.storage.s3.endpoint" ANY, None, ReadOnly,
        "The S3 server, as https://host:port. If not set: AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, or else AWS.";
    "ottla.remote.storage.s3.path.style" Boolean, None, ReadOnly,
        "Whether requests name the bucket in their path, and not in the host name. If not set: in the path, except at AWS.";
    "ottla.remote.storage.s3.region" ANY, None, ReadOnly,
        "The bucket's region. If not set: AWS_REGION.";
    "ottla.remote.storage.url" ANY, None, ReadOnly,
        "The store for tiered topics, the same for all brokers: s3://bucket/prefix, or file:///folder for a folder that they share. It switches tiered storage on.";
    "ottla.remote.sweep.interval.ms" Long(1, MAX_LONG), Some("86400000"), ClusterWide,
        "How often the store is listed to find and remove what crashes left behind.";
    "ottla.scrub.bytes.per.second" Long(0, MAX_LONG), Some("8388608"), ClusterWide,
        "How fast segments are read to be verified in the background; 0 pauses that.";
    "ottla.scrub.enable" Boolean, Some("true"), ClusterWide,
        "Whether all segments are verified in the background, and repaired from other replicas where they are corrupt.";
    "ottla.scrub.interval.ms" Long(1, MAX_LONG), Some("604800000"), ClusterWide,
        "How long after the beginning of one pass over all segments the next one begins.";
    "ottla.streams.topology.description.enable" Boolean, Some("true"), ReadOnly,
        "Whether streams groups keep the description of their topology, for tools and the console.";
    "process.roles" List(&["broker", "controller"]), None, ReadOnly,
        "What this node is: broker, controller, or both.";
    "producer.id.expiration.ms" Int(1, MAX_INT), Some("86400000"), ClusterWide,
        "How long a partition remembers an idempotent producer that has fallen silent.";
    "queued.max.request.bytes" Long(-1, MAX_LONG), Some("268435456"), ReadOnly,
        "How many bytes of requests are held at once; -1: no bound.";
    "remote.fetch.max.wait.ms" Int(1, MAX_INT), Some("500"), ClusterWide,
        "How long a fetch waits for records that are being read from the store.";
    "remote.list.offsets.request.timeout.ms" Long(1, MAX_LONG), Some("30000"), ClusterWide,
        "How long a search for an offset by time may read the store, if the request names no timeout.";
    "remote.log.manager.copier.thread.pool.size" Int(1, MAX_INT), Some("4"), ClusterWide,
        "How many segments a broker copies to the store at once. Each copy holds parts of 16 MiB in memory.";
    "remote.log.manager.copy.max.bytes.per.second" Long(1, MAX_LONG), Some("9223372036854775807"), ClusterWide,
        "How fast a broker copies segments to the store.";
    "remote.log.manager.fetch.max.bytes.per.second" Long(1, MAX_LONG), Some("9223372036854775807"), ClusterWide,
        "How fast a broker reads from the store.";
    "remote.log.manager.task.interval.ms" Long(1, MAX_LONG), Some("30000"), ReadOnly,
        "How often a broker looks for segments to copy and objects to delete, and its followers ask what is in the store.";
    "remote.log.manager.task.retry.backoff.max.ms" Long(1, MAX_LONG), Some("30000"), ReadOnly,
        "The longest wait before a failed copy or deletion is tried again.";
    "remote.log.manager.task.retry.backoff.ms" Long(1, MAX_LONG), Some("500"), ReadOnly,
        "The first wait before a failed copy or deletion is tried again.";
    "remote.log.reader.threads" Int(1, MAX_INT), Some("10"), ClusterWide,
        "How many reads from the store a broker has under way at once.";
    "remote.log.storage.system.enable" Boolean, Some("false"), ReadOnly,
        "Whether topics can be tiered. If not set: whether ottla.remote.storage.url is set. Without that key the store is a folder beside the first of log.dirs, for trying it out.";
    "replica.alter.log.dirs.io.max.bytes.per.second" Long(0, MAX_LONG), Some("9223372036854775807"), ClusterWide,
        "The bytes a second that this broker copies from one of its log directories to another.";
    "replica.fetch.max.bytes" Int(0, MAX_INT), Some("1048576"), ReadOnly,
        "How much a follower fetches of one partition at once.";
    "replica.fetch.min.bytes" Int(0, MAX_INT), Some("1"), ReadOnly,
        "How much a follower's fetch waits for.";
    "replica.fetch.response.max.bytes" Int(0, MAX_INT), Some("10485760"), ReadOnly,
        "How much a follower fetches at once.";
    "replica.fetch.wait.max.ms" Int(0, MAX_INT), Some("500"), ReadOnly,
        "How long a follower's fetch waits for new records.";
    "replica.lag.time.max.ms" Long(1, MAX_LONG), Some("30000"), ReadOnly,
        "A follower that has not caught up for so long leaves the ISR.";
    "replica.selector.class" ANY, None, ReadOnly,
        "org.apache.kafka.common.replica.RackAwareReplicaSelector lets consumers read from a replica in their rack.";
    "replica.socket.timeout.ms" Int(1, MAX_INT), Some("30000"), ReadOnly,
        "How long a request to another broker may take.";
    "rlmm.config.remote.log.metadata.topic.min.isr" Int(1, MAX_SHORT), Some("2"), ReadOnly,
        "The min.insync.replicas that __remote_log_metadata is made with. If neither this nor the factor is set: 2 once the topic has 3 replicas.";
    "rlmm.config.remote.log.metadata.topic.num.partitions" Int(1, MAX_INT), Some("50"), ReadOnly,
        "How many partitions __remote_log_metadata is made with.";
    "rlmm.config.remote.log.metadata.topic.replication.factor" Int(1, MAX_SHORT), Some("3"), ReadOnly,
        "How many replicas __remote_log_metadata is made with. If not set: one for each broker, up to 3, also for those that join later.";
    "security.inter.broker.protocol" Text(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
        Some("PLAINTEXT"), ReadOnly,
        "The protocol between brokers; inter.broker.listener.name says more.";
    "share.coordinator.cold.partition.snapshot.interval.ms" Int(1, MAX_INT), Some("300000"), ReadOnly,
        "How often the state of an idle share partition is written anew, so that older records can be removed.";
    "share.coordinator.load.buffer.size" Int(1, MAX_INT), Some("5242880"), ReadOnly,
        "How many bytes of __share_group_state are read at once when it is loaded.";
    "share.coordinator.snapshot.update.records.per.snapshot" Int(0, 500), Some("500"), ReadOnly,
        "After how many updates the state of a share partition is written whole.";
    "share.coordinator.state.topic.compression.codec" Int(0, 4), Some("0"), ReadOnly,
        "How the records of __share_group_state are compressed: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.";
    "share.coordinator.state.topic.min.isr" Int(1, MAX_SHORT), Some("2"), ReadOnly,
        "The min.insync.replicas that __share_group_state is made with. If neither this nor the factor is set: 2 once the topic has 3 replicas.";
    "share.coordinator.state.topic.num.partitions" Int(1, MAX_INT), Some("50"), ReadOnly,
        "How many partitions __share_group_state is made with.";
    "share.coordinator.state.topic.prune.interval.ms" Int(1, MAX_INT), Some("300000"), ReadOnly,
        "How often the records of __share_group_state that nothing needs any more are removed.";
    "share.coordinator.state.topic.replication.factor" Int(1, MAX_SHORT), Some("3"), ReadOnly,
        "How many replicas __share_group_state is made with; fewer brokers than that refuse share groups. If not set: one for each broker, up to 3, also for those that join later.";
    "share.coordinator.state.topic.segment.bytes" Int(1, MAX_INT), Some("104857600"), ReadOnly,
        "How long a segment of __share_group_state may be. Less than 1 MiB counts as 1 MiB.";
    "share.coordinator.write.timeout.ms" Int(1, MAX_INT), Some("5000"), ReadOnly,
        "How long an answer of a share coordinator waits for the replicas of its records.";
    "socket.request.max.bytes" Int(1, MAX_INT), Some("104857600"), ReadOnly,
        "No request may be larger.";
    "transaction.max.timeout.ms" Int(1, MAX_INT), Some("900000"), ReadOnly,
        "The longest time for which a client may ask to keep a transaction open.";
    "transaction.remove.expired.transaction.cleanup.interval.ms" Int(1, MAX_INT), Some("3600000"), ReadOnly,
        "How often to look for transactional ids that nobody uses any more.";
    "transaction.state.log.load.buffer.size" Int(1, MAX_INT), Some("5242880"), ReadOnly,
        "How many bytes of transactions are read at once when they are loaded.";
    "transaction.state.log.min.isr" Int(1, MAX_INT), Some("2"), ReadOnly,
        "The min.insync.replicas that __transaction_state is made with. If neither this nor the factor is set: 2 once the topic has 3 replicas.";
    "transaction.state.log.num.partitions" Int(1, MAX_INT), Some("50"), ReadOnly,
        "How many partitions __transaction_state is made with.";
    "transaction.state.log.replication.factor" Int(1, MAX_SHORT), Some("3"), ReadOnly,
        "How many replicas __transaction_state is made with; fewer brokers than that refuse transactions. If not set: one for each broker, up to 3, also for those that join later.";
    "transaction.state.log.segment.bytes" Int(1, MAX_INT), Some("104857600"), ReadOnly,
        "How long a segment of __transaction_state may be. Less than 1 MiB counts as 1 MiB.";
    "transactional.id.expiration.ms" Int(1, MAX_INT), Some("604800000"), ReadOnly,
        "How long a transactional id is remembered after its last transaction.";
};
