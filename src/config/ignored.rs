//! Kafka's keys without effect here. Most are accepted, and listed in a few lines; some are
//! refused, as users rely on them.

use super::key::{ANY, MAX_INT};
use super::key_table::KEYS;
use super::security::keys::{split, without_mechanism};
use ottla_topic_config::Kind;

const ZOOKEEPER: &str = "there is no ZooKeeper: the controllers keep the metadata";
const LISTENER: &str = "limits hold for all listeners together";
const JVM: &str = "there is no Java machine to set up or to watch";
const KERBEROS: &str = "Kerberos is not supported";
const CONFLUENT: &str = "for Confluent's own parts";
const REMOTE_PLUG_INS: &str =
    "tiered storage needs no plug-ins: ottla.remote.storage.url names the store";

/// Keys, by the reason why they have no effect.
#[rustfmt::skip]
pub(super) const IGNORED: &[(&str, &[&str])] = &[
    (ZOOKEEPER, &[
        "zookeeper.clientCnxnSocket", "zookeeper.connect", "zookeeper.connection.timeout.ms",
        "zookeeper.max.in.flight.requests", "zookeeper.metadata.migration.enable",
        "zookeeper.metadata.migration.min.batch.size", "zookeeper.session.timeout.ms", "zookeeper.set.acl",
        "zookeeper.sync.time.ms",
    ]),
    ("Ottla sizes its threads, buffers and retries itself", &[
        "background.threads", "connection.failed.authentication.delay.ms",
        "delete.records.purgatory.purge.interval.requests", "fetch.purgatory.purge.interval.requests",
        "group.share.initialize.retry.interval.ms", "initial.broker.registration.timeout.ms",
        "log.dir.failure.timeout.ms", "max.request.partition.size.limit",
        "num.io.threads", "num.network.threads", "num.replica.alter.log.dirs.threads", "num.replica.fetchers",
        "producer.purgatory.purge.interval.requests", "queued.max.requests", "replica.fetch.backoff.ms",
        "replica.socket.receive.buffer.bytes", "request.timeout.ms", "server.max.startup.time.ms",
        "share.fetch.purgatory.purge.interval.requests",
        "socket.connection.setup.timeout.max.ms", "socket.connection.setup.timeout.ms", "socket.listen.backlog.size",
        "socket.receive.buffer.bytes", "socket.send.buffer.bytes",
    ]),
    ("Ottla needs no such setting for its security", &[
        "early.start.listeners", "password.encoder.cipher.algorithm", "password.encoder.iterations",
        "password.encoder.key.length", "password.encoder.keyfactory.algorithm", "password.encoder.old.secret",
        "password.encoder.secret", "sasl.client.callback.handler.class", "sasl.login.callback.handler.class",
        "sasl.login.class", "sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms",
        "sasl.login.refresh.buffer.seconds", "sasl.login.refresh.min.period.seconds",
        "sasl.login.refresh.window.factor", "sasl.login.refresh.window.jitter", "sasl.login.retry.backoff.max.ms",
        "sasl.login.retry.backoff.ms", "sasl.oauthbearer.header.urlencode",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        "sasl.oauthbearer.jwt.retriever.class", "sasl.oauthbearer.jwt.validator.class", "sasl.server.max.receive.size",
        "security.providers", "ssl.allow.dn.changes", "ssl.allow.san.changes", "ssl.keymanager.algorithm",
        "ssl.protocol", "ssl.provider", "ssl.secure.random.implementation", "ssl.trustmanager.algorithm",
    ]),
    (KERBEROS, &[
        "sasl.kerberos.kinit.cmd", "sasl.kerberos.min.time.before.relogin", "sasl.kerberos.principal.to.local.rules",
        "sasl.kerberos.service.name", "sasl.kerberos.ticket.renew.jitter", "sasl.kerberos.ticket.renew.window.factor",
    ]),
    ("expired delegation tokens are removed within seconds", &["delegation.token.expiry.check.interval.ms"]),
    ("coordinators have no threads or buffers of their own, and gather writes without waiting", &[
        "group.consumer.assignor.offload.enable", "group.coordinator.append.linger.ms",
        "group.coordinator.background.threads", "group.coordinator.cached.buffer.max.bytes",
        "group.coordinator.threads", "group.share.assignor.offload.enable", "group.streams.assignor.offload.enable",
        "share.coordinator.append.linger.ms", "share.coordinator.cached.buffer.max.bytes", "share.coordinator.threads",
    ]),
    ("the feature share.version says whether there are share groups", &["group.share.enable"]),
    ("Ottla keeps the descriptions of topologies itself: see ottla.streams.topology.description.enable", &[
        "group.streams.topology.description.plugin.class",
    ]),
    ("transactions need no such setting: they are always verified, and never prepared from outside", &[
        "add.partitions.to.txn.retry.backoff.max.ms", "add.partitions.to.txn.retry.backoff.ms",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms", "transaction.partition.verification.enable",
        "transaction.two.phase.commit.enable",
    ]),
    ("quotas are measured as Kafka does by default", &[
        "alter.log.dirs.replication.quota.window.num", "alter.log.dirs.replication.quota.window.size.seconds",
        "client.quota.callback.class", "controller.quota.window.num", "controller.quota.window.size.seconds",
        "quota.window.num", "quota.window.size.seconds", "replication.quota.window.num",
        "replication.quota.window.size.seconds",
    ]),
    (REMOTE_PLUG_INS, &[
        "remote.log.metadata.custom.metadata.max.bytes", "remote.log.metadata.manager.class.name",
        "remote.log.metadata.manager.class.path", "remote.log.metadata.manager.impl.prefix",
        "remote.log.metadata.manager.listener.name", "remote.log.storage.manager.class.name",
        "remote.log.storage.manager.class.path", "remote.log.storage.manager.impl.prefix",
    ]),
    ("the indexes of objects are kept in memory, and ottla.remote.cache.bytes bounds the cache on disk", &[
        "remote.log.index.file.cache.total.size.bytes", "remote.log.index.file.cache.ttl.ms",
    ]),
    ("tiered storage sizes its other tasks, its queues and the windows of its quotas itself", &[
        "remote.log.manager.copy.quota.window.num", "remote.log.manager.copy.quota.window.size.seconds",
        "remote.log.manager.expiration.thread.pool.size", "remote.log.manager.fetch.quota.window.num",
        "remote.log.manager.fetch.quota.window.size.seconds", "remote.log.manager.follower.thread.pool.size",
        "remote.log.manager.task.retry.jitter", "remote.log.manager.thread.pool.size",
        "remote.log.reader.max.pending.tasks",
    ]),
    ("there are no JVM metrics reporters", &[
        "auto.include.jmx.reporter", "kafka.metrics.polling.interval.secs", "kafka.metrics.reporters",
        "metric.reporters", "metrics.jmx.exclude", "metrics.jmx.include", "metrics.num.samples",
        "metrics.recording.level", "metrics.sample.window.ms", "telemetry.max.bytes",
    ]),
    ("JVM plug-ins cannot be loaded", &[
        "alter.config.policy.class.name", "create.topic.policy.class.name", "group.share.dlq.manager.class.name",
        "group.share.persister.class.name",
    ]),
    ("Ottla does this at an interval of its own", &[
        "log.flush.offset.checkpoint.interval.ms", "log.flush.scheduler.interval.ms",
        "log.flush.start.offset.checkpoint.interval.ms", "producer.id.expiration.check.interval.ms",
        "replica.high.watermark.checkpoint.interval.ms",
    ]),
    ("leaders are handed over and brought back in a way of Ottla's own", &[
        "controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms",
        "leader.imbalance.per.broker.percentage",
    ]),
    ("the quorum needs no such setting", &[
        "controller.performance.always.log.threshold.ms", "controller.performance.sample.period.ms",
        "controller.quorum.append.linger.ms", "controller.quorum.election.backoff.max.ms",
        "controller.quorum.fetch.max.bytes", "controller.quorum.fetch.snapshot.max.bytes",
        "controller.quorum.request.timeout.ms", "controller.quorum.retry.backoff.ms", "controller.socket.timeout.ms",
        "internal.metadata.delete.delay.millis", "internal.metadata.log.segment.bytes",
        "internal.metadata.max.batch.size.in.bytes", "metadata.log.max.snapshot.interval.ms",
        "metadata.log.segment.bytes", "metadata.log.segment.min.bytes", "metadata.log.segment.ms",
        "metadata.max.idle.interval.ms", "metadata.max.retention.bytes", "metadata.max.retention.ms",
        "unclean.leader.election.interval.ms", "unstable.api.versions.enable", "unstable.feature.versions.enable",
    ]),
    ("Kafka removed it", &[
        "alter.config.policy.kraft.compatibility.enable", "broker.id.generation.enable",
        "control.plane.listener.name", "eligible.leader.replicas.enable", "group.coordinator.new.enable",
        "group.share.max.groups", "inter.broker.protocol.version", "log.message.downconversion.enable",
        "log.message.format.version", "log.message.timestamp.difference.max.ms", "offsets.commit.required.acks",
        "replica.lag.max.messages", "reserved.broker.max.id",
    ]),
    // The images of Confluent and Bitnami write these from their environment.
    (JVM, &["gc.log.opts", "heap.opts", "jvm.performance.opts", "log4j.opts"]),
    ("for clients, not for brokers", &["max.partition.fetch.bytes", "max.request.size"]),
    ("a node reads its own token from a file, and fetches none", &[
        "sasl.oauthbearer.assertion.algorithm", "sasl.oauthbearer.assertion.claim.aud",
        "sasl.oauthbearer.assertion.claim.exp.seconds", "sasl.oauthbearer.assertion.claim.iss",
        "sasl.oauthbearer.assertion.claim.jti.include", "sasl.oauthbearer.assertion.claim.nbf.seconds",
        "sasl.oauthbearer.assertion.claim.sub", "sasl.oauthbearer.assertion.file",
        "sasl.oauthbearer.assertion.private.key.file", "sasl.oauthbearer.assertion.private.key.passphrase",
        "sasl.oauthbearer.assertion.template.file", "sasl.oauthbearer.client.credentials.client.id",
        "sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.scope",
    ]),
];

/// Prefixes of open families: no key that begins so has an effect, unless the table of keys has it.
pub(super) const FAMILIES: &[(&str, &str)] = &[
    ("zookeeper.ssl.", ZOOKEEPER),
    ("confluent.", CONFLUENT),
    ("jmx.", JVM),
    ("rlmm.config.", REMOTE_PLUG_INS),
    ("rsm.config.", REMOTE_PLUG_INS),
];

/// Keys that users rely on: ignoring them would be worse than refusing them.
pub(super) const REFUSED: &[(&str, &str)] = &[
    (
        "principal.builder.class",
        "JVM plug-ins cannot be loaded; ssl.principal.mapping.rules makes users of certificates",
    ),
    (
        "ssl.engine.factory.class",
        "JVM plug-ins cannot be loaded; set ssl.keystore.location and ssl.truststore.location",
    ),
    ("port", "write listeners=PLAINTEXT://:9092 with your port instead"),
    ("host.name", "write listeners=PLAINTEXT://host:9092 instead"),
    ("advertised.port", "write advertised.listeners=PLAINTEXT://host:9092 instead"),
    ("advertised.host.name", "write advertised.listeners=PLAINTEXT://host:9092 instead"),
];

/// The plug-ins that Kafka uses unless it is given others. Ottla does what they do.
const BUILT_IN: [&str; 2] = [
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
];

const COUNT: Kind = Kind::Int(1, MAX_INT);
const LONG_COUNT: Kind = Kind::Long(1, i64::MAX);
const SHORT: Kind = Kind::Int(i16::MIN as i64, i16::MAX as i64);
const FRACTION: Kind = Kind::Double(f64::MIN, f64::MAX);

/// The ignored keys that Kafka can change while a broker runs, with the values that it takes. Here
/// they can be set too, without effect.
const DYNAMIC: &[(&str, Kind)] = &[
    ("background.threads", COUNT),
    ("group.consumer.assignor.offload.enable", Kind::Boolean),
    ("group.coordinator.cached.buffer.max.bytes", Kind::Int(524_288, MAX_INT)),
    ("group.share.assignor.offload.enable", Kind::Boolean),
    ("group.streams.assignor.offload.enable", Kind::Boolean),
    ("metric.reporters", ANY),
    ("num.io.threads", COUNT),
    ("num.network.threads", COUNT),
    ("num.replica.fetchers", COUNT),
    ("remote.log.index.file.cache.total.size.bytes", LONG_COUNT),
    ("remote.log.manager.expiration.thread.pool.size", COUNT),
    ("remote.log.manager.follower.thread.pool.size", COUNT),
    ("share.coordinator.cached.buffer.max.bytes", Kind::Int(524_288, MAX_INT)),
    ("transaction.partition.verification.enable", Kind::Boolean),
];

/// The security keys that Kafka can change for one broker while it runs, with the values that it takes. Those of TLS need
/// the prefix of a listener.
const DYNAMIC_PER_BROKER: &[(&str, Kind)] = &[
    ("sasl.enabled.mechanisms", ANY),
    ("sasl.jaas.config", ANY),
    ("sasl.kerberos.kinit.cmd", ANY),
    ("sasl.kerberos.min.time.before.relogin", Kind::Long(i64::MIN, i64::MAX)),
    ("sasl.kerberos.principal.to.local.rules", ANY),
    ("sasl.kerberos.service.name", ANY),
    ("sasl.kerberos.ticket.renew.jitter", FRACTION),
    ("sasl.kerberos.ticket.renew.window.factor", FRACTION),
    ("sasl.login.refresh.buffer.seconds", SHORT),
    ("sasl.login.refresh.min.period.seconds", SHORT),
    ("sasl.login.refresh.window.factor", FRACTION),
    ("sasl.login.refresh.window.jitter", FRACTION),
    ("sasl.mechanism.inter.broker.protocol", ANY),
];

/// True if Kafka can change the key for one broker while it runs.
pub fn is_dynamic_per_broker(name: &str) -> bool {
    let (listener, rest) = split(name);
    let is_of_tls = listener.is_some() && rest.starts_with("ssl.");
    is_of_tls || kind_per_broker(rest).is_some()
}

fn kind_per_broker(name: &str) -> Option<Kind> {
    let mut keys = DYNAMIC_PER_BROKER.iter();
    let found = keys.find(|(key, _)| *key == name || name.ends_with(&format!(".{key}")));
    found.map(|(_, kind)| *kind)
}

/// Returns why a key has no effect when it is set while a node runs, although it has one in its
/// file.
pub fn why_too_late(name: &str) -> Option<&'static str> {
    (name == "num.recovery.threads.per.data.dir").then_some(
        "logs are recovered before a node knows what was set while it ran; set it in its file",
    )
}

/// True if Kafka can change the key while a broker runs.
pub fn is_dynamic(name: &str) -> bool {
    kind_of_all(name).is_some()
}

fn kind_of_all(name: &str) -> Option<Kind> {
    DYNAMIC.iter().find(|(key, _)| *key == name).map(|(_, kind)| *kind)
}

/// Returns the values that Kafka takes for an ignored key while a broker runs, if it takes any.
pub fn dynamic_kind(name: &str) -> Option<Kind> {
    kind_of_all(name).or_else(|| kind_per_broker(split(name).1))
}

/// Returns why the key has no effect, if it has none.
pub fn why_ignored(name: &str) -> Option<&'static str> {
    if let (Some(_), rest) = split(name) {
        if rest.starts_with("gssapi.") {
            return Some(KERBEROS);
        }
        let is_limit = ["max.connections", "max.connection.creation.rate"].contains(&rest);
        return is_limit.then_some(LISTENER).or_else(|| why_ignored(without_mechanism(rest)));
    }
    let listed = IGNORED.iter().find(|(_, names)| names.contains(&name)).map(|(why, _)| *why);
    let family = FAMILIES.iter().find(|(start, _)| name.starts_with(start));
    listed.or(family.filter(|_| KEYS.iter().all(|key| key.name != name)).map(|(_, why)| *why))
}

/// True for the keys that release 0.2.0 ignored, whatever their values: those of share groups, streams
/// groups and tiered storage.
pub(super) fn was_ignored(name: &str) -> bool {
    let starts = [
        "group.share.",
        "group.streams.",
        "share.",
        "errors.deadletterqueue.",
        "remote.",
        "follower.fetch.",
    ];
    starts.iter().any(|start| name.starts_with(start))
}

/// The most keys that a line names.
const NAMED_KEYS: usize = 8;

/// Returns a line for each reason why some of `keys` have no effect.
pub fn summary(keys: &[String]) -> Vec<String> {
    let mut by_reason: Vec<(&str, Vec<&str>)> = Vec::new();
    for key in keys {
        let why = why_ignored(key).unwrap_or("it has no use here");
        match by_reason.iter_mut().find(|(reason, _)| *reason == why) {
            Some((_, keys)) => keys.push(key),
            None => by_reason.push((why, vec![key])),
        }
    }
    let lines = by_reason.into_iter().map(|(why, keys)| {
        let named = keys[..keys.len().min(NAMED_KEYS)].join(", ");
        match keys.len().saturating_sub(NAMED_KEYS) {
            0 => format!("without effect here: {named} ({why})"),
            more => format!("without effect here: {named} and {more} more ({why})"),
        }
    });
    lines.collect()
}

/// Returns what to do instead of setting the key, if it is refused.
pub fn why_refused(name: &str) -> Option<&'static str> {
    let name = split(name).1;
    REFUSED.iter().find(|(refused, _)| *refused == name).map(|(_, advice)| *advice)
}

/// True if a refused key names no plug-in but Kafka's own, so that nothing is lost without it.
pub fn names_no_plug_in(name: &str, value: &str) -> bool {
    why_refused(name).is_some()
        && name.ends_with(".class")
        && (value.is_empty() || BUILT_IN.contains(&value))
}

/// Returns the keys without effect, except those of open families.
pub fn names() -> impl Iterator<Item = &'static str> {
    IGNORED.iter().flat_map(|(_, names)| names.iter().copied())
}
