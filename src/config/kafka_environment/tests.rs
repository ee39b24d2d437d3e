//! Environments as people have them, and the configurations that they stand for.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::io::ErrorKind;
use std::path::PathBuf;

use super::*;

/// Loads `NAME=value` lines. A line that begins with `/` is a file with its content, or without `=` a mount point. In both, `|`
/// stands for the end of a line.
fn load_lines(lines: &str) -> Result<BrokerConfig, Vec<String>> {
    let lines = lines.lines().map(str::trim_start).filter(|line| !line.is_empty());
    let pairs: Vec<(&str, Option<String>)> = lines
        .map(|line| {
            line.split_once('=')
                .map_or((line, None), |(name, it)| (name, Some(it.replace('|', "\n"))))
        })
        .collect();
    let read = |path: &Path| {
        let found =
            pairs.iter().find_map(|(name, text)| text.clone().filter(|_| Path::new(name) == path));
        found.ok_or(ErrorKind::NotFound.into())
    };
    let variables = pairs.iter().filter(|(name, _)| !name.starts_with('/'));
    let mounts = pairs.iter().filter(|(_, text)| text.is_none());
    let container = Container {
        variables: variables
            .map(|(name, it)| ((*name).to_owned(), it.clone().unwrap().into()))
            .collect(),
        read: &read,
        mount_points: mounts.map(|(name, _)| PathBuf::from(name)).chain(["/".into()]).collect(),
    };
    load(&container, None, &[])
}

/// Checks that an environment gives the `key=value` lines. `key=` stands for a key that is not set.
#[track_caller]
fn gives(environment: &str, expected: &str) -> BrokerConfig {
    let config =
        load_lines(environment).unwrap_or_else(|faults| panic!("{faults:#?}\n{environment}"));
    for line in expected.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (key, value) = line.split_once('=').unwrap();
        assert_eq!(config.values.given(key).unwrap_or_default(), value, "{key} of\n{environment}");
    }
    config
}

#[track_caller]
fn faults(environment: &str) -> String {
    load_lines(environment).map(drop).expect_err(environment).join("\n")
}

const SASL: &str = "KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://localhost:9092,SASL://kafka:9094,BROKER://kafka:9093
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT,SASL:PLAINTEXT,BROKER:PLAINTEXT
    KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
    KAFKA_SASL_ENABLED_MECHANISMS=scram-sha-256\n";

#[test]
fn empty_environment_is_a_cluster_of_one_on_localhost() {
    let config = gives(
        "",
        "node.id=1
         process.roles=broker,controller
         listeners=PLAINTEXT://:9092,CONTROLLER://localhost:29093
         advertised.listeners=PLAINTEXT://localhost:9092
         controller.quorum.voters=1@localhost:29093
         group.initial.rebalance.delay.ms=0
         log.dirs=/var/lib/ottla",
    );
    assert_eq!(config.remarks, [""; 0]);
}

#[test]
fn complete_kraft_environment_is_taken_as_it_is() {
    for prefix in ["KAFKA_", "KAFKA_CFG_"] {
        let keys = "node.id=0
            process.roles=controller,broker
            listeners=CONTROLLER://localhost:9091,HOST://0.0.0.0:9092,DOCKER://0.0.0.0:9093
            advertised.listeners=HOST://localhost:9092,DOCKER://kafka:9093,
            listener.security.protocol.map=CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT
            controller.listener.names=CONTROLLER
            controller.quorum.voters=0@localhost:9091
            log.flush.interval.messages=9223372036854775807
            inter.broker.listener.name=DOCKER";
        let variables = keys.lines().map(|line| {
            let (key, value) = line.trim().split_once('=').unwrap();
            format!("{prefix}{}={value}\n", key.to_uppercase().replace('.', "_"))
        });
        gives(
            &(variables.collect::<String>() + "CLUSTER_ID=any text"),
            &format!("{keys}\ncluster.id=any text"),
        );
    }
}

#[test]
fn missing_listeners_and_voters_are_filled_in() {
    for (environment, expected) in [
        (
            "KAFKA_BROKER_ID=1\nKAFKA_ZOOKEEPER_CONNECT=zookeeper:2181
             KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29093,HOST://localhost:9092
             KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT",
            "listeners=PLAINTEXT://:29093,HOST://:9092,CONTROLLER://localhost:29094
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
             controller.quorum.voters=1@localhost:29094",
        ),
        (
            "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        (
            "KAFKA_ADVERTISED_HOST_NAME=10.0.0.7\nKAFKA_ADVERTISED_PORT=19092\nKAFKA_BROKER_ID=-1
             KAFKA_CREATE_TOPICS=a:1:1|b:2:1:compact",
            "advertised.listeners=PLAINTEXT://10.0.0.7:19092\nnode.id=1
             listeners=PLAINTEXT://:9092,CONTROLLER://localhost:29093
             ottla.bootstrap.topics=a:1:1,b:2:1:compact",
        ),
        (
            "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092",
            "listeners=PLAINTEXT://:9092,CONTROLLER://localhost:29093",
        ),
        ("ALLOW_PLAINTEXT_LISTENER=yes", "advertised.listeners="),
        (
            "ALLOW_PLAINTEXT_LISTENER=yes\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,HOST://localhost:9092
             KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT",
            "listeners=PLAINTEXT://:29092,HOST://:9092,CONTROLLER://localhost:29093",
        ),
        (
            "KAFKA_CREATE_TOPICS=a:1:1 b:2:1\nKAFKA_CREATE_TOPICS_SEPARATOR= ",
            "ottla.bootstrap.topics=a:1:1,b:2:1",
        ),
        (
            "/var/lib/ottla/meta.properties=node.id=1001",
            "controller.quorum.voters=1001@localhost:29093",
        ),
        (
            "OTTLA_NODE_ID=7\nKAFKA_NODE_ID=2",
            "node.id=7\ncontroller.quorum.voters=7@localhost:29093",
        ),
        (
            "KAFKA_BROKER_ID=2\nKAFKA_ZOOKEEPER_CONNECT=z:2181\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:7000,2@b:7001",
            "process.roles=broker,controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:7001
             group.initial.rebalance.delay.ms=",
        ),
        (
            "KAFKA_BROKER_ID=4\nKAFKA_ZOOKEEPER_CONNECT=z:2181\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:7000",
            "process.roles=broker\nlisteners=PLAINTEXT://:9092",
        ),
    ] {
        gives(environment, expected);
    }
    assert_eq!(gives("KAFKA_LISTENERS=PLAINTEXT://:8080", "").http.listeners, []);
}

#[test]
fn brokers_that_share_only_a_zookeeper_are_refused_with_the_lines_to_add() {
    for (line, prefix) in [
        ("KAFKA_BROKER_ID=2", "KAFKA_"),
        ("KAFKA_BROKER_ID=1002", "KAFKA_"),
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3", "KAFKA_"),
        ("KAFKA_CFG_DEFAULT_REPLICATION_FACTOR=2", "KAFKA_CFG_"),
    ] {
        let environment =
            format!("KAFKA_BROKER_ID=1\n{line}\n{prefix}ZOOKEEPER_CONNECT=zookeeper:2181");
        let said = faults(&environment);
        assert!(
            said.starts_with(&format!("{line} says that this broker is one of several")),
            "{said}"
        );
        let mends: Vec<&str> =
            said.lines().skip(1).filter_map(|it| it.rsplit(' ').next()).collect();
        assert_eq!(mends.len(), 2, "{said}");
        for mend in mends {
            assert!(mend.starts_with(prefix), "{mend}");
            gives(&format!("{environment}\n{mend}"), "");
        }
    }
}

#[test]
fn listener_keys_are_found_however_their_words_are_separated() {
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    for name in [
        "KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG",
        "KAFKA_LISTENER_NAME_SASL___PLAINTEXT_SCRAM__SHA__256_SASL_JAAS_CONFIG",
        "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_SCRAM-SHA-256_SASL_JAAS_CONFIG",
        "KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SCRAM_SHA_256_SASL_JAAS_CONFIG",
    ] {
        let lines = format!(
            "{SASL}KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,SASL://:9094,BROKER://:9093\n{name}={module}"
        );
        gives(
            &lines,
            &format!("listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config={module}"),
        );
    }
}

#[test]
fn values_are_taken_as_yaml_and_shells_leave_them() {
    for (line, expected) in [
        ("KAFKA_NUM_PARTITIONS= 3 ", "num.partitions=3"),
        ("KAFKA_NUM_PARTITIONS=\"3\"\r", "num.partitions=3"),
        ("KAFKA_NUM_PARTITIONS=", "num.partitions="),
        ("KAFKA_BROKER_RACK='eu 1'", "broker.rack=eu 1"),
        ("KAFKA_PROCESS_ROLES=Broker, CONTROLLER", "process.roles=broker,controller"),
        ("KAFKA_LOG_CLEANUP_POLICY=Compact", "log.cleanup.policy=compact"),
        (
            "KAFKA_LOG_MESSAGE_TIMESTAMP_TYPE=logappendtime",
            "log.message.timestamp.type=LogAppendTime",
        ),
        (
            "KAFKA_SASL_JAAS_CONFIG=a.B required \\|  user_x=\"y\";|",
            "sasl.jaas.config=a.B required user_x=\"y\";",
        ),
        ("KAFKA_CFG_NUM_PARTITIONS=2\nKAFKA_NUM_PARTITIONS=3", "num.partitions=3"),
        ("KAFKA_NUM_PARTITIONS=2\nKAFKA_NUM_PARTITIONS_FILE=/run/n\n/run/n=5|", "num.partitions=5"),
    ] {
        assert_eq!(gives(line, expected).remarks, [""; 0], "{line}");
    }
    let password = gives("KAFKA_SSL_KEY_PASSWORD='a'", "ssl.key.password='a'");
    assert!(password.remarks[0].contains("needs no quotes"), "{:?}", password.remarks);
}

#[test]
fn names_without_effect_are_listed_once_and_misspelt_ones_with_the_nearest() {
    let config = gives(
        "KAFKA_HEAP_OPTS=-Xmx1G\nKAFKA_JMX_PORT=9101\nKAFKA_OPTS=-Dx=y\nKAFKA_NUM_PARTITION=3
         KAFKA_CFG_LOG_RETENSION_MS=1\nKAFKA_FAVOURITE_COLOUR=red\nKAFKA_VERSION=4.4
         KAFKA_PORT=tcp://10.0.0.1:9092\nKAFKA_SERVICE_HOST=10.0.0.1\nKAFKA_PORT_9092_TCP_PORT=9092",
        "num.partitions=",
    );
    assert_eq!(
        config.remarks,
        [
            "KAFKA_CFG_LOG_RETENSION_MS is no key and is ignored; did you mean KAFKA_CFG_LOG_RETENTION_MS?",
            "KAFKA_NUM_PARTITION is no key and is ignored; did you mean KAFKA_NUM_PARTITIONS?",
            "without effect here: KAFKA_FAVOURITE_COLOUR (no key or listener has such a name)",
            "without effect here: KAFKA_HEAP_OPTS, KAFKA_JMX_PORT, KAFKA_OPTS (there is no Java machine to set up or \
             to watch)",
        ]
    );
}

#[test]
fn fault_names_the_variable_or_the_line_of_the_mounted_file() {
    for (environment, expected) in [
        ("KAFKA_NUM_PARTITIONS=many", "KAFKA_NUM_PARTITIONS: num.partitions=many: Not a number"),
        ("KAFKA_CFG_LISTENERS=9092", "KAFKA_CFG_LISTENERS: listeners: '9092' is not of the form"),
        ("OTTLA_NUM_PARTITIONS=0", "OTTLA_NUM_PARTITIONS: num.partitions=0"),
        (
            "/mnt/shared/config/server.properties=#|num.partition=2",
            "/mnt/shared/config/server.properties:2: num.partition is not",
        ),
        (
            "KAFKA_PRINCIPAL_BUILDER_CLASS=my.Own",
            "KAFKA_PRINCIPAL_BUILDER_CLASS: principal.builder.class is not supported",
        ),
        (
            "KAFKA_SSL_KEY_CREDENTIALS=key",
            "KAFKA_SSL_KEY_CREDENTIALS: /etc/kafka/secrets/key cannot be read",
        ),
        (
            "KAFKA_CLIENT_PASSWORDS_FILE=/run/p",
            "KAFKA_CLIENT_PASSWORDS_FILE: /run/p cannot be read",
        ),
        (
            "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093",
            "KAFKA_CONTROLLER_QUORUM_VOTERS lists several nodes, and nothing says which",
        ),
        ("BROKER_ID_COMMAND=hostname", "BROKER_ID_COMMAND: no command of a variable is run"),
    ] {
        let said = faults(environment);
        assert!(said.starts_with(expected), "{said}");
    }
}

#[test]
fn variables_override_a_mounted_file_but_not_bitnamis() {
    let lines = |file| format!("{file}=num.partitions=2|broker.rack=a\nKAFKA_NUM_PARTITIONS=3");
    gives(&lines("/mnt/shared/config/server.properties"), "num.partitions=3\nbroker.rack=a");
    gives(&lines(DEFAULT_FILE), "num.partitions=3\nbroker.rack=a");
    gives(&lines(bitnami::OWN_FILE), "num.partitions=2\nbroker.rack=a");
}

#[test]
fn data_lies_on_the_mounted_volume() {
    for (environment, expected) in [
        ("/var/lib/kafka/data", "/var/lib/kafka/data"),
        ("/var/lib/kafka", "/var/lib/kafka/data"),
        ("/bitnami", "/bitnami/kafka/data"),
        ("/bitnami/kafka/config\n/tmp\n/var/lib/ottla", "/var/lib/ottla"),
        ("/tmp/kafka-logs", "/tmp/kafka-logs"),
        ("/kafka\nHOSTNAME=k", "/kafka/data"),
        (
            "/kafka\nHOSTNAME=k\n/kafka/kafka-logs-k/meta.properties=broker.id=1",
            "/kafka/kafka-logs-k",
        ),
        (
            "/var/lib/kafka/data\n/bitnami/kafka/data/meta.properties=node.id=1",
            "/bitnami/kafka/data",
        ),
        ("/var/lib/kafka/data\n/data\nKAFKA_LOG_DIRS=/data/logs", "/data/logs"),
    ] {
        assert_eq!(gives(environment, &format!("log.dirs={expected}")).remarks, [""; 0]);
    }
    let config = gives("/var/lib/kafka/data\nKAFKA_LOG_DIRS=/tmp/kraft-combined-logs", "");
    assert!(config.remarks[0].ends_with("set KAFKA_LOG_DIRS=/var/lib/kafka/data to keep it"));
}

#[test]
fn key_stores_are_found_by_file_names_and_in_bitnamis_folder() {
    gives(
        "KAFKA_ADVERTISED_LISTENERS=SSL://localhost:9093\nKAFKA_SSL_KEYSTORE_FILENAME=k.jks
         KAFKA_SSL_KEYSTORE_CREDENTIALS=creds\n/etc/kafka/secrets/creds=s3\\cret\r|",
        "ssl.keystore.location=/etc/kafka/secrets/k.jks\nssl.keystore.password=s3\\cret\nssl.client.auth=",
    );
    gives(
        "KAFKA_CFG_LISTENERS=SSL://:9093\nKAFKA_CERTIFICATE_PASSWORD=x\nKAFKA_TLS_SSL_CLIENT_AUTH=none
         /opt/bitnami/kafka/config/certs/kafka.keystore.jks=\n/bitnami/kafka/config/certs/kafka.truststore.jks=",
        "ssl.keystore.location=/opt/bitnami/kafka/config/certs/kafka.keystore.jks\nssl.truststore.password=x
         ssl.truststore.location=/bitnami/kafka/config/certs/kafka.truststore.jks
         ssl.client.auth=required\nlistener.name.ssl.ssl.client.auth=none",
    );
}

const BITNAMI_SASL: &str = "KAFKA_CFG_LISTENERS=CLIENT://:9092,INTERNAL://:9094
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL\nKAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=plain
    KAFKA_INTER_BROKER_USER=node\nKAFKA_INTER_BROKER_PASSWORD=n\n";

fn plain_users(config: &BrokerConfig, listener: &str) -> String {
    let users = config.security.listeners[listener].sasl.as_ref().unwrap().plain_users.iter();
    users.map(|(name, password)| format!("{name}:{}", password.0)).collect::<Vec<_>>().join(" ")
}

#[test]
fn bitnamis_users_may_sign_in_by_plain_and_scram() {
    let users = "KAFKA_CLIENT_USERS=ada,b@x\nKAFKA_CLIENT_PASSWORDS_FILE=/run/p\n/run/p=a\"1,b\\2|";
    let config = gives(&format!("{BITNAMI_SASL}{users}"), "");
    assert_eq!(plain_users(&config, "CLIENT"), "ada:a\"1 b@x:b\\2");
    assert_eq!(plain_users(&config, "INTERNAL"), "ada:a\"1 b@x:b\\2 node:n");
    let scram = config.values.given("ottla.bootstrap.scram.users").unwrap();
    assert!(scram.contains(r#"SCRAM-SHA-512=[name="ada",password="a\"1"]"#), "{scram}");
    let said = faults(&format!("{BITNAMI_SASL}KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=1"));
    assert!(said.ends_with("give each user one password"), "{said}");
}

#[test]
fn second_controller_listener_is_not_taken_for_the_inter_broker_one() {
    let environment = "KAFKA_CFG_LISTENERS=FIRST://:9090,SECOND://:9091,INTERNAL://:9094
        KAFKA_CFG_CONTROLLER_LISTENER_NAMES=FIRST,SECOND
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=FIRST:PLAINTEXT,SECOND:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
        KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=plain
        KAFKA_INTER_BROKER_USER=node\nKAFKA_INTER_BROKER_PASSWORD=n";
    let users = plain_users(&gives(environment, ""), "INTERNAL");
    assert!(users.contains("node:n"), "{users}");
}

#[test]
fn bitnamis_default_user_exists_only_where_nothing_else_names_users() {
    let config = gives(BITNAMI_SASL, "");
    assert_eq!(plain_users(&config, "CLIENT"), "user:bitnami");
    assert!(
        config.remarks[0].starts_with("KAFKA_CLIENT_PASSWORDS is not set"),
        "{:?}",
        config.remarks
    );
    let own = "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,SASL://:9094,BROKER://:9093\nALLOW_PLAINTEXT_LISTENER=yes
        KAFKA_SASL_JAAS_CONFIG=a.ScramLoginModule required;";
    gives(&format!("{SASL}{own}"), "ottla.bootstrap.scram.users=");
}

#[test]
fn controller_listener_is_secured_like_the_brokers_where_there_are_access_rules() {
    let rules = "KAFKA_CFG_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer
        KAFKA_CFG_SUPER_USERS=User:node";
    let config =
        gives(&format!("{BITNAMI_SASL}{rules}"), "sasl.mechanism.controller.protocol=PLAIN");
    assert_eq!(plain_users(&config, "CONTROLLER"), "node:n user:bitnami");
    assert!(config.security.access.is_some());
}

#[test]
fn controller_listener_that_others_reach_is_secured_like_the_brokers() {
    let voters = "KAFKA_CFG_NODE_ID=1\nKAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:29093,2@b:29093";
    let config =
        gives(&format!("{BITNAMI_SASL}{voters}"), "sasl.mechanism.controller.protocol=PLAIN");
    assert_eq!(plain_users(&config, "CONTROLLER"), "node:n user:bitnami");
}

#[test]
fn certificates_are_required_as_the_variables_say_wherever_the_stores_lie() {
    let stores = "KAFKA_LISTENERS=SSL://:9093\nKAFKA_SSL_KEYSTORE_LOCATION=/k.jks\nKAFKA_SSL_KEYSTORE_PASSWORD=x
        KAFKA_SSL_TRUSTSTORE_LOCATION=/t.jks\nKAFKA_SSL_TRUSTSTORE_PASSWORD=x\n";
    gives(&format!("{stores}KAFKA_TLS_CLIENT_AUTH=required"), "ssl.client.auth=required");
    gives(
        &format!("{stores}KAFKA_CFG_NODE_ID=1\nKAFKA_TLS_SSL_CLIENT_AUTH=required"),
        "listener.name.ssl.ssl.client.auth=required",
    );
}

#[test]
fn bitnamis_default_password_does_not_replace_one_that_is_meant() {
    for name in ["KAFKA_CLIENT", "KAFKA_BROKER"] {
        let config = gives(&format!("{BITNAMI_SASL}{name}_USER=ada\n{name}_PASSWORD=a"), "");
        assert_eq!(plain_users(&config, "CLIENT"), "ada:a");
    }
    let said = faults(&format!("{BITNAMI_SASL}KAFKA_CLIENT_PASSWORDS_FILE=/run/p\n/run/p=|"));
    assert!(said.starts_with("KAFKA_CLIENT_PASSWORDS_FILE: the file holds no password"), "{said}");
    let own = "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,SASL://:9094,BROKER://:9093\nALLOW_PLAINTEXT_LISTENER=yes
        KAFKA_SASL_JAAS_CONFIG=a.ScramLoginModule required;\nKAFKA_CLIENT_PASSWORDS=";
    gives(&format!("{SASL}{own}"), "ottla.bootstrap.scram.users=");
}

#[test]
fn options_may_name_the_jaas_file_that_bitnamis_image_makes() {
    let options =
        "KAFKA_OPTS=-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf";
    let users = "KAFKA_CLIENT_USERS=ada\nKAFKA_CLIENT_PASSWORDS=a";
    let config = gives(&format!("{BITNAMI_SASL}{options}\n{users}"), "");
    assert_eq!(plain_users(&config, "CLIENT"), "ada:a");
    // A mount that was forgotten must not bring the default user.
    let said = faults(&format!("{BITNAMI_SASL}{options}\nKAFKA_SASL_ENABLED_MECHANISMS=PLAIN"));
    assert!(said.contains("kafka_jaas.conf"), "{said}");
}
