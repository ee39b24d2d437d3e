//! Tests with the `server.properties` that people bring: Kafka's own, and those that other images
//! write.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use super::*;
use ottla_net::HostPort;

/// The settings that all of Kafka's example files share.
const EXAMPLE: &str = "num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n\
    socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\nnum.partitions=1\n\
    num.recovery.threads.per.data.dir=1\noffsets.topic.replication.factor=1\n\
    transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
    share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n\
    log.retention.hours=168\nlog.segment.bytes=1073741824\nlog.retention.check.interval.ms=300000\n";

const MAP: &str = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
    SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n";

/// Kafka 4's `config/server.properties`, without its comments.
fn server() -> String {
    format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n\
         listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
         controller.listener.names=CONTROLLER\n{MAP}log.dirs=/tmp/kraft-combined-logs\n{EXAMPLE}"
    )
}

/// Kafka 4's `config/controller.properties`, without its comments.
fn controller() -> String {
    format!(
        "process.roles=controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n\
         listeners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://localhost:9093\n\
         controller.listener.names=CONTROLLER\nlog.dirs=/tmp/kraft-controller-logs\n{EXAMPLE}"
    )
}

/// Kafka 4's `config/broker.properties`, without its comments.
fn broker() -> String {
    format!(
        "process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=localhost:9093\n\
         listeners=PLAINTEXT://localhost:9092\ninter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT://localhost:9092\ncontroller.listener.names=CONTROLLER\n\
         {MAP}log.dirs=/tmp/kraft-broker-logs\n{EXAMPLE}"
    )
}

/// The file that Confluent's image makes of the variables of its examples: every `KAFKA_` one, and
/// more.
const CONFLUENT: &str = "node.id=1\nprocess.roles=broker,controller\njmx.port=9101\njmx.hostname=localhost\n\
    heap.opts=-Xmx1G\nlog.dirs=/var/lib/kafka/data\ncontroller.listener.names=CONTROLLER\n\
    controller.quorum.voters=1@broker:29093\ninter.broker.listener.name=PLAINTEXT\n\
    listeners=PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092\n\
    advertised.listeners=PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092\n\
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT\n\
    group.initial.rebalance.delay.ms=0\nconfluent.license.topic.replication.factor=1\n\
    confluent.balancer.topic.replication.factor=1\nconfluent.support.metrics.enable=false\n\
    metric.reporters=io.confluent.metrics.reporter.ConfluentMetricsReporter\n\
    confluent.metrics.reporter.bootstrap.servers=broker:29092\n";

/// The settings that Bitnami's image writes over Kafka's file.
const BITNAMI: &str = "node.id=0\nprocess.roles=controller,broker\ncontroller.quorum.voters=0@kafka:9093\n\
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://:9092\n\
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
    controller.listener.names=CONTROLLER\nlog.dirs=/bitnami/kafka/data\nbroker.id=-1\n\
    zookeeper.connect=\nmax.partition.fetch.bytes=1048576\nmax.request.size=1048576\n\
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\nsasl.mechanism.inter.broker.protocol=\n";

#[test]
fn properties_of_kafka_confluent_and_bitnami_load() {
    for (text, voters, addresses) in [
        (server(), "1@localhost:9093", "localhost:9092 localhost:9093"),
        (controller(), "1@localhost:9093", "localhost:9093"),
        (CONFLUENT.to_owned(), "1@broker:29093", "broker:29092 localhost:9092 broker:29093"),
        // The container's name for itself is not known here.
        (
            BITNAMI.replace("PLAINTEXT://:9092", "PLAINTEXT://kafka:9092"),
            "0@kafka:9093",
            "kafka:9092",
        ),
    ] {
        let config = BrokerConfig::load(&text, &[], |_| None)
            .unwrap_or_else(|error| panic!("{error}\n{text}"));
        let found =
            config.voters.iter().map(|voter| format!("{}@{}", voter.node_id, voter.address));
        assert_eq!(found.collect::<Vec<_>>(), [voters]);
        let found = config.listeners.all.iter().map(|listener| listener.advertised.to_string());
        assert!(found.collect::<Vec<_>>().join(" ").starts_with(addresses), "{config:?}");
        let summary = ignored::summary(&config.values.ignored);
        assert!(summary.len() <= 5, "{summary:#?}");
    }
}

#[test]
fn kafkas_broker_properties_give_bootstrap_servers_and_no_voters() {
    let config = BrokerConfig::load(&broker(), &[], |_| None).unwrap();
    assert_eq!(config.voters, []);
    assert_eq!(config.bootstrap_servers, [HostPort::new("localhost", 9093)]);
}
