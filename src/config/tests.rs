#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::*;
use ottla_metadata::{ConfigResource, Image, MetadataRecord};
use ottla_net::HostPort;
use ottla_net::server::ServerLimits;
use ottla_types::NodeId;

const GOOD: &str = "process.roles=broker,controller\nnode.id=1\n\
    controller.quorum.voters=1@a:9093,2@b:9093\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
    advertised.listeners=PLAINTEXT://a:9092\ncontroller.listener.names=CONTROLLER\nlog.dirs=/one,/two\n";

fn load(text: &str) -> Result<BrokerConfig, ConfigError> {
    BrokerConfig::load(text, &[], |_| None)
}

/// `GOOD` with `line` instead of the one that sets the same key.
fn with(line: &str) -> String {
    let key = line.split('=').next().unwrap();
    let kept = GOOD.lines().filter(|kept| !kept.starts_with(&format!("{key}=")));
    kept.chain([line]).collect::<Vec<_>>().join("\n")
}

/// Loads the file of a node with both roles, with `more` lines.
pub(super) fn combined_node_with(more: &str) -> BrokerConfig {
    let node = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093\n\
            listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\ncontroller.listener.names=CONTROLLER\n";
    BrokerConfig::load(&format!("{node}{more}\n"), &[], |_| None).unwrap()
}

#[test]
fn valid_properties_give_their_values_and_kafkas_defaults() {
    let config = load(GOOD).unwrap();
    assert_eq!(config.node_id, NodeId(1));
    assert_eq!(config.log_dirs, [PathBuf::from("/one"), PathBuf::from("/two")]);
    assert_eq!(config.metadata_log_dir, PathBuf::from("/one"));
    assert_eq!(config.num_partitions, 1);
    assert_eq!(config.replica.lag_time_max, Duration::from_secs(30));
    assert_eq!(config.session_timeout, Duration::from_secs(2));
    assert_eq!(config.listeners.inter_broker, "PLAINTEXT");
    assert_eq!(config.listeners.all[0].advertised, HostPort::new("a", 9092));
    assert!(config.listeners.all[1].is_controller);
}

#[test]
fn inter_broker_listener_is_kafkas_unless_nodes_can_authenticate_at_the_first() {
    let file = with("listeners=SASL_PLAINTEXT://a:9094,PLAINTEXT://a:9092,CONTROLLER://:9093")
        + "\nsasl.enabled.mechanisms=SCRAM-SHA-512\n";
    let mechanism = "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512";
    let module = "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=\
                  org.apache.kafka.common.security.scram.ScramLoginModule required";
    for (more, expected) in [
        (format!("{module};"), "PLAINTEXT"),
        (format!("{mechanism}\n{module};"), "PLAINTEXT"),
        (format!("{mechanism}\n{module} username=\"node\" password=\"secret\";"), "SASL_PLAINTEXT"),
    ] {
        let config = load(&format!("{file}{more}")).unwrap();
        assert_eq!(config.listeners.inter_broker, expected, "{more}");
    }
    assert!(load(&format!("{file}{module};\ninter.broker.listener.name=SASL_PLAINTEXT")).is_err());
}

#[test]
fn each_invalid_config_value_gets_a_one_line_error() {
    for (line, message) in [
        ("num.partition=3", "did you mean num.partitions?"),
        ("num.partitions=0", "Value must be at least 1"),
        ("num.partitions=many", "Not a number of type INT"),
        ("log.retention.ms=soon", "Not a number of type LONG"),
        ("log.retention.ms=0", "log.retention.ms=0: it would delete every record at once"),
        ("log.retention.hours=0", "it must be at least 1, or -1 to keep records for ever"),
        ("max.connections.per.ip=0", "max.connections.per.ip=0: nobody could connect"),
        ("num.partitions=\"3\"", "a properties file needs no quotes"),
        ("node.id=-1", "Value must be at least 0"),
        ("node.id=9", "does not list this controller; add 9@host:port"),
        ("process.roles=", "process.roles is not set"),
        ("process.roles=king", "must be one of: broker, controller"),
        ("process.roles=broker", "process.roles has no controller"),
        ("controller.quorum.voters=", "list the controllers as id@host:port"),
        ("controller.quorum.voters=1@a", "'1@a' is not of the form id@host:port"),
        ("controller.quorum.voters=1@a:1,1@b:1", "lists 1 twice"),
        ("controller.listener.names=", "name the listener of the controllers"),
        ("listeners=PLAINTEXT://:9092", "a controller needs it"),
        ("listeners=PLAINTEXT:9092,CONTROLLER://:9093", "not of the form NAME://host:port"),
        ("listeners=PLAINTEXT://:9093,CONTROLLER://:9093", "uses port 9093 twice"),
        ("listeners=CLIENTS://:9092,CONTROLLER://:9093", "says nothing about CLIENTS"),
        (
            "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
            "SSL needs a key: set ssl.keystore.location",
        ),
        ("advertised.listeners=PLAINTEXT://0.0.0.0:9092", "cannot be reached by anybody"),
        ("advertised.listeners=OTHER://a:9092", "which listeners has not"),
        ("inter.broker.listener.name=CONTROLLER", "brokers need one of their own"),
        ("inter.broker.listener.name=OTHER", "is not in listeners"),
        ("broker.session.timeout.ms=300", "at least twice broker.heartbeat.interval.ms"),
        ("replica.selector.class=Mine", "RackAwareReplicaSelector is there"),
        ("replica.lag.time.max.ms=100", "must not exceed replica.lag.time.max.ms"),
        ("security.inter.broker.protocol=TLS", "must be one of: PLAINTEXT, SSL"),
        ("max.connections.per.ip.overrides=10.0.0.1", "not of the form address:count"),
        ("log.dirs=/a,/b,/a", "log.dirs names /a twice"),
        ("authorizer.class.name=x", "StandardAuthorizer"),
        (
            "listener.security.protocol.map=PLAINTEXT:TLS,CONTROLLER:PLAINTEXT",
            "none of PLAINTEXT, SSL",
        ),
        ("ssl.keystore.locaton=x", "did you mean ssl.keystore.location?"),
        ("listener.name.x.ssl.keystore.locaton=x", "is not a configuration key"),
        ("broker.id=2", "they are two names of one key: remove broker.id"),
        ("advertised.host.name=x", "write advertised.listeners="),
        ("cleanup.policy=delete", "not a configuration key"),
    ] {
        let error = load(&with(line)).expect_err(line).to_string();
        assert!(error.lines().any(|fault| fault.contains(message)), "{line}: {error}");
    }
}

/// Returns all faults of a file, a line each.
fn faults(text: &str) -> Vec<String> {
    load(text).unwrap_err().in_file("f")
}

#[test]
fn all_config_errors_are_reported_at_once_without_follow_up_errors() {
    for (text, expected) in [
        // Bad values, names and relations, in the file's order; missing keys come last.
        (
            "node.id=one\nnum.partition=3\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://:1,CONTROLLER://:1\n\
             broker.session.timeout.ms=1\ncontroller.listener.names=CONTROLLER\nlog.retention.ms=soon",
            &[
                "f:1: node.id=one: ",
                "f:2: num.partition is not",
                "f:4: listeners uses port 1 twice",
                "f:5: broker.session.timeout.ms must be",
                "f:7: log.retention.ms=soon: ",
                "f: controller.quorum.voters is not set",
            ][..],
        ),
        // A key on a misspelt or unreadable line does not count as missing.
        (
            "proces.roles=broker\nnode.idd=1\ncontroller.quorum.voter=1@a:1\nlistener=PLAINTEXT://:1\n\
             controller.listener.name=CONTROLLER",
            &[
                "f:1: proces.roles is not",
                "f:2: node.idd is not",
                "f:3: controller.quorum.voter is not",
                "f:4: listener is not",
                "f:5: controller.listener.name is not",
            ],
        ),
        // Every item of a list that cannot be read is named.
        (
            "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
             listeners=PLAINTEXT:1,CONTROLLER\ncontroller.quorum.bootstrap.servers=a,localhost:1",
            &[
                "f:4: listeners: 'PLAINTEXT:1' is not",
                "f:4: listeners: 'CONTROLLER' is not",
                "f:5: controller.quorum.bootstrap.servers: 'a'",
            ],
        ),
        // A file from before KRaft: the lines to add.
        (
            "broker.id=3\nzookeeper.connect=z:2181\nlog.dirs=/d",
            &[
                "f: process.roles is not set; say broker, controller, or, for a node that is both, \
                 process.roles=broker,controller",
                "f: controller.listener.names is not set; name the listener of the controllers: \
                 controller.listener.names=CONTROLLER",
                "f: listeners has no CONTROLLER, the first of controller.listener.names; a controller needs \
                 it: listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
                "f: controller.quorum.voters is not set; list the controllers as id@host:port, for a cluster \
                 of one node controller.quorum.voters=3@localhost:9093",
            ],
        ),
    ] {
        let found = faults(text);
        assert_eq!(found.len(), expected.len(), "{found:#?}");
        for (found, expected) in found.iter().zip(expected) {
            assert!(found.starts_with(expected), "{found}\n{expected}");
        }
    }
}

#[test]
fn broker_id_is_another_name_for_node_id() {
    let node_id = |text: &str, overrides: &[(&str, &str)]| {
        let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        let overrides: Vec<_> = overrides.iter().map(owned).collect();
        let text = with("controller.quorum.voters=1@a:1,2@b:1").replace("node.id=1\n", "") + text;
        BrokerConfig::load(&text, &overrides, |_| None).map(|config| config.node_id.0).ok()
    };
    for (text, overrides, expected) in [
        ("\nbroker.id=2", &[][..], Some(2)),
        ("\nbroker.id=2\nnode.id=2", &[], Some(2)),
        ("\nbroker.id=-1\nnode.id=2", &[], Some(2)),
        ("\nbroker.id=1\nnode.id=2", &[], None),
        ("\nbroker.id=-1", &[], None),
        ("\nbroker.id=1\nnode.id=1", &[("node.id", "2")], Some(2)),
        ("\nnode.id=1", &[("broker.id", "2")], Some(2)),
    ] {
        assert_eq!(node_id(text, overrides), expected, "{text} {overrides:?}");
    }
}

#[test]
fn config_error_names_the_line_variable_or_override() {
    let error_of = |text: &str, overrides: &[(&str, &str)], variable: Option<(&str, &str)>| {
        let overrides: Vec<(String, String)> =
            overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let environment = |name: &str| {
            variable.filter(|(set, _)| *set == name).map(|(_, value)| OsString::from(value))
        };
        let error = BrokerConfig::load(text, &overrides, environment).unwrap_err();
        error.in_file("s.properties").join("\n")
    };
    let in_file = |text: &str| error_of(text, &[], None);
    for (line, start) in [
        // Found as the keys are read: bad values, unknown keys, refused keys.
        ("num.partitions=0", "s.properties:8: num.partitions=0: Value must be at least 1"),
        ("num.partition=3", "s.properties:8: num.partition is not a configuration key"),
        ("port=1", "s.properties:8: port is not supported"),
        (
            "log.retention.ms=soon",
            "s.properties:8: log.retention.ms=soon: Not a number of type LONG (as the default of",
        ),
        // Found only once everything is read.
        ("node.id=9", "s.properties:2: controller.quorum.voters does not list"),
        ("broker.session.timeout.ms=300", "s.properties:8: broker.session.timeout.ms must be"),
        ("log.dirs=/a,/a", "s.properties:7: log.dirs names /a twice"),
        ("listeners=PLAINTEXT://:1,CONTROLLER://:1", "s.properties:7: listeners uses port 1 twice"),
        (
            "listeners=PLAINTEXT://:1,PLAINTEXT://:2",
            "s.properties:7: listeners names PLAINTEXT twice",
        ),
        ("listeners=X://:1,CONTROLLER://:2", "s.properties:7: listener.security.protocol.map says"),
        ("controller.quorum.voters=1@a", "s.properties:7: controller.quorum.voters: '1@a' is not"),
        ("max.connections.per.ip.overrides=x", "s.properties:8: max.connections.per.ip.overrides"),
        // An empty value has a line; a missing key (below) has none.
        ("process.roles=", "s.properties:7: process.roles is not set"),
    ] {
        let error = in_file(&(with(line).trim_end().to_owned() + "\n"));
        assert!(error.lines().any(|fault| fault.starts_with(start)), "{line}: {error}");
    }
    let missing = GOOD.replace("process.roles=broker,controller\n", "");
    assert!(in_file(&missing).starts_with("s.properties: process.roles is not set"));
    // Comments, empty lines and continued lines are counted. Of two lines for one key the last one
    // wins.
    let text = format!("# a\n\n! b\n{GOOD}num.partitions=\\\n  0\n");
    assert!(in_file(&text).starts_with("s.properties:11: num.partitions=0"), "{}", in_file(&text));
    let twice = format!("num.partitions=0\n{GOOD}num.partitions=-1\n");
    assert!(
        in_file(&twice).starts_with("s.properties:9: num.partitions=-1"),
        "{}",
        in_file(&twice)
    );
    let unreadable = format!("{GOOD}broker.rack=\\u12\n");
    let error = in_file(&unreadable);
    assert!(error.starts_with("s.properties:8: broker.rack: '\\u12' is no"), "{error}");

    let error = error_of(&with("num.partitions=3"), &[("num.partitions", "0")], None);
    assert!(error.starts_with("--override: num.partitions=0: "), "{error}");
    let error = error_of(GOOD, &[("listeners", "PLAINTEXT://:1,PLAINTEXT://:2")], None);
    assert!(error.starts_with("--override: listeners names PLAINTEXT twice"), "{error}");
    let error = error_of(GOOD, &[], Some(("OTTLA_NUM_PARTITIONS", "0")));
    assert!(error.starts_with("OTTLA_NUM_PARTITIONS: num.partitions=0: "), "{error}");
    let variable = "OTTLA_LISTENER_NAME_PLAINTEXT_SCRAM_SHA_256_CONNECTIONS_MAX_REAUTH_MS";
    let error = error_of(GOOD, &[], Some((variable, "soon")));
    assert!(error.starts_with(&format!("{variable}: listener.name.plaintext.scram-")), "{error}");
    let error = error_of(GOOD, &[], Some(("OTTLA_LISTENERS", "PLAINTEXT://:1,PLAINTEXT://:2")));
    assert!(error.starts_with("OTTLA_LISTENERS: listeners names PLAINTEXT twice"), "{error}");
    let latin: OsString = std::os::unix::ffi::OsStringExt::from_vec(b"/J\xfcrgen".to_vec());
    let environment = |name: &str| (name == "OTTLA_LOG_DIRS").then(|| latin.clone());
    let error = BrokerConfig::load(GOOD, &[], environment).unwrap_err().to_string();
    assert_eq!(error, "OTTLA_LOG_DIRS: log.dirs=/J\u{fffd}rgen: it is no valid UTF-8");
}

#[test]
fn override_wins_over_environment_and_environment_over_file() {
    let environment =
        |name: &str| ["OTTLA_NUM_PARTITIONS", "OTTLA_LOG_DIRS"].contains(&name).then(|| "7".into());
    let overrides = [("num.partitions".to_owned(), "5".to_owned())];
    let config = BrokerConfig::load(&with("num.partitions=3"), &overrides, environment).unwrap();
    assert_eq!(config.num_partitions, 5);
    assert_eq!(config.log_dirs, [PathBuf::from("7")]);
}

#[test]
fn ignored_keys_are_listed_and_topic_defaults_kept() {
    let text = with("zookeeper.connect=z:2181") + "\nlog.retention.hours=5\nnum.io.threads=8";
    let config = load(&text).unwrap();
    assert_eq!(config.values.ignored, ["zookeeper.connect", "num.io.threads"]);
    let defaults: Vec<_> = config.topic_defaults.iter().collect();
    assert_eq!(defaults, [(&"log.retention.hours".to_owned(), &"5".to_owned())]);
}

#[test]
fn controller_listener_without_the_controller_role_is_refused() {
    let text = with("process.roles=broker").replace("node.id=1", "node.id=3");
    let error = load(&text).unwrap_err().to_string();
    assert!(error.contains("a controller's, but process.roles has no controller"), "{error}");
}

#[test]
fn ignored_keys_have_a_reason() {
    let text = with("listener.name.internal.max.connections=9") + "\nssl.provider=x";
    assert_eq!(load(&text).unwrap().values.ignored.len(), 2);
    for (name, part) in [
        ("zookeeper.connect", "no ZooKeeper"),
        ("ssl.provider", "needs no such setting"),
        ("listener.name.internal.max.connections", "all listeners"),
        ("group.streams.topology.description.plugin.class", "keeps the descriptions"),
    ] {
        assert!(ignored::why_ignored(name).unwrap().contains(part), "{name}");
    }
}

#[test]
fn ignored_keys_are_summarised_in_one_line_per_reason() {
    let many = (0..12).map(|number| format!("confluent.key.{number}"));
    let keys: Vec<String> = ["num.io.threads", "zookeeper.connect", "num.network.threads"]
        .into_iter()
        .map(str::to_owned)
        .chain(many)
        .collect();
    let lines = ignored::summary(&keys);
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert!(lines[0].contains("here: num.io.threads, num.network.threads (Ottla"), "{lines:?}");
    assert!(lines[2].contains("confluent.key.7 and 4 more (for Confluent"), "{lines:?}");
    assert_eq!(ignored::summary(&[]), Vec::<String>::new());
}

#[test]
fn server_limits_follow_the_connection_keys() {
    assert_eq!(load(GOOD).unwrap().server_limits(), ServerLimits::default());
    let text = with("max.connections.per.ip.overrides=10.0.0.1:5, ::1:7")
        + "\nconnections.max.idle.ms=-1\nqueued.max.request.bytes=-1\nmax.connections=9";
    let limits = load(&text).unwrap().server_limits();
    assert_eq!((limits.connections_max_idle, limits.queued_max_request_bytes), (None, None));
    assert_eq!(limits.max_connections, 9);
    assert_eq!(limits.max_connections_per_ip_overrides[&"::1".parse().unwrap()], 7);
}

proptest::proptest! {
    // Each case reads two whole configurations.
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(64))]
    #[test]
    fn loading_arbitrary_properties_never_panics(text in "[ -~\n\r\\\\üß]{0,300}", at in 0..keys::KEYS.len(), value in "[ -~]{0,30}") {
        let _ = load(&text);
        let _ = load(&with(&format!("{}={value}", keys::KEYS[at].name)));
    }
}

#[test]
fn every_file_in_cluster_configs_loads_and_each_set_fits_together() {
    let mut sets: BTreeMap<String, Vec<BrokerConfig>> = BTreeMap::new();
    for entry in std::fs::read_dir("../../cluster-configs").unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "properties") {
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap();
        let config = load(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert!(config.values.ignored.is_empty(), "{}", path.display());
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        // controller-1 and broker-4 form one cluster.
        let set = name.split(['-', '.']).next().unwrap().replace("broker", "controller");
        sets.entry(set).or_default().push(config);
    }
    assert_eq!(sets.keys().collect::<Vec<_>>(), ["combined", "compose", "controller", "single"]);
    for (set, configs) in &sets {
        for (index, config) in configs.iter().enumerate() {
            assert_eq!(config.voters, configs[0].voters, "{set}");
            for other in &configs[..index] {
                assert_ne!(config.node_id, other.node_id, "{set}");
                assert_ne!(config.log_dirs, other.log_dirs, "{set}");
                let ports = |config: &BrokerConfig| -> Vec<u16> {
                    config.listeners.all.iter().map(|listener| listener.bind.port).collect()
                };
                assert!(ports(config).iter().all(|port| !ports(other).contains(port)), "{set}");
            }
        }
    }
}

#[test]
fn misspelt_environment_variable_is_reported_and_foreign_one_is_not() {
    let suggestions = |variables: &[&str]| misspelt(variables.iter().map(|it| (*it).to_owned()));
    let pair = |one: &str, other: &str| (one.to_owned(), other.to_owned());
    let near = ["OTTLA_NUM_PARTITONS", "OTTLA_HTTP_LISTENER"];
    let expected = [
        pair("OTTLA_NUM_PARTITONS", "OTTLA_NUM_PARTITIONS"),
        pair("OTTLA_HTTP_LISTENER", "OTTLA_HTTP_LISTENERS"),
    ];
    assert_eq!(suggestions(&near), expected);
    // If a service is called ottla, every container beside it has such variables.
    let others = [
        "OTTLA_SERVICE_HOST",
        "OTTLA_PORT",
        "OTTLA_PORT_9092_TCP_ADDR",
        "OTTLA_SERVICE_PORT_KAFKA",
    ];
    assert_eq!(suggestions(&others), []);
    assert_eq!(
        suggestions(&["OTTLA_LOG", "OTTLA_BOOTSTRAP_SERVER", "OTTLA_LOG_DIRS", "KAFKA_LOG_DIR"]),
        []
    );
}

#[test]
fn harmless_out_of_bounds_values_load_with_a_remark() {
    for (lines, message) in [
        ("log.retention.hours=0\nlog.retention.ms=5", None),
        ("max.connections.per.ip=0\nmax.connections.per.ip.overrides=10.0.0.1:5", None),
        ("socket.request.max.bytes=300000000", None),
        ("queued.max.request.bytes=1000", Some("a request that is larger waits until it is the")),
        ("log.cleaner.dedupe.buffer.size=9\nlog.cleaner.threads=2", Some("counts as 2097152")),
        ("log.cleaner.threads=0", Some("log.cleaner.threads=0: nothing is compacted")),
        ("connections.max.idle.ms=9", Some("101 is used instead")),
        ("replica.socket.timeout.ms=9", Some("replica.fetch.wait.max.ms (500) is used instead")),
    ] {
        let remarks = load(&format!("{GOOD}{lines}\n")).expect(lines).remarks;
        assert_eq!(remarks.len(), usize::from(message.is_some()), "{lines}: {remarks:?}");
        assert!(message.is_none_or(|message| remarks[0].contains(message)), "{lines}: {remarks:?}");
    }
}

#[test]
fn keys_and_spellings_that_kafka_takes_load() {
    for line in [
        "sasl.oauthbearer.scope=kafka",
        "sasl.oauthbearer.client.credentials.client.secret=s",
        "listener.name.plaintext.oauthbearer.sasl.oauthbearer.scope=kafka",
        "listener.name.plaintext.oauthbearer.sasl.oauthbearer.assertion.file=/a",
        "listener.name.plaintext.oauthbearer.sasl.login.callback.handler.class=a.B",
        "listener.name.plaintext.gssapi.sasl.jaas.config=a.B required;",
        "ssl.engine.factory.class=",
        "listener.name.plaintext.ssl.engine.factory.class=org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
        "ssl.keystore.type=pkcs12",
        "ssl.truststore.type=Pem",
        "ssl.endpoint.identification.algorithm=Https",
        "group.consumer.migration.policy=BIDIRECTIONAL",
        "listener.security.protocol.map=plaintext:plaintext,controller:Plaintext",
    ] {
        load(&with(line)).expect(line);
    }
    let by_class = "group.consumer.assignors=org.apache.kafka.coordinator.group.assignor.RangeAssignor,uniform";
    let assignors = load(&with(by_class)).unwrap().groups.group.consumer_assignors;
    assert_eq!(assignors, ["range", "uniform"]);
    for key in ["principal.builder.class", "listener.name.plaintext.principal.builder.class"] {
        let error = load(&with(&format!("{key}=com.example.Builder"))).unwrap_err().to_string();
        assert!(error.contains("JVM plug-ins cannot be loaded"), "{error}");
    }
}

#[test]
fn quotes_and_comments_in_values_are_named_in_errors_and_remarks() {
    let (quotes, comment) =
        ("a properties file needs no quotes", "a comment needs a line of its own");
    for (line, hint) in [
        ("controller.listener.names=\"CONTROLLER\"", quotes),
        ("listeners='PLAINTEXT://:9092,CONTROLLER://:9093'", quotes),
        ("num.partitions=3 # for orders", comment),
        ("inter.broker.listener.name=PLAINTEXT\t# inside", comment),
    ] {
        let error = load(&with(line)).unwrap_err().to_string();
        assert!(error.lines().next().unwrap().contains(hint), "{line}: {error}");
    }
    for (line, hint) in [
        ("log.dirs=/data # the large disk", Some(comment)),
        ("ssl.keystore.password=\"hunter2\"", Some(quotes)),
        ("ssl.keystore.password=hunter#2", None),
        ("sasl.jaas.config=a.B required password=\"hunter #2\";", None),
    ] {
        let remarks = load(&with(line)).unwrap().remarks.join("\n");
        assert!(
            hint.map_or(remarks.is_empty(), |hint| remarks.ends_with(hint)),
            "{line}: {remarks}"
        );
        assert!(!remarks.contains("hunter"), "{remarks}");
    }
}

#[test]
fn automatic_balance_on_a_node_that_is_only_a_broker_is_remarked_or_refused() {
    let broker = with("process.roles=broker").replace("node.id=1", "node.id=3");
    let broker = broker.replace(",CONTROLLER://:9093", "");
    let remarks = |text: &str| load(&format!("{text}\nottla.balance=automatic")).unwrap().remarks;
    assert!(remarks(&broker)[0].contains("no effect on a node that is only a broker"));
    assert!(remarks(GOOD).is_empty());

    let live = LiveConfig::new(Arc::new(load(&broker).unwrap()));
    let set = BTreeMap::from([("ottla.balance".to_owned(), "automatic".to_owned())]);
    let judge = |resource| live.judge(&Image::default(), &resource, &set);
    assert!(judge(ConfigResource::Broker(NodeId(3))).unwrap_err().contains("--broker-defaults"));
    assert_eq!(judge(ConfigResource::DefaultBroker), Ok(()));
}

#[test]
fn controller_warns_of_automatic_balance_that_may_have_no_effect() {
    let balance = load(&with("ottla.balance=automatic")).unwrap().balance;
    let (mut image, in_file) = (Image::default(), Some(Origin::File { line: 1 }));
    assert_eq!(balance.warning(&image, in_file), None, "the cluster's level is not known yet");
    image.apply(&MetadataRecord::ClusterFormed { cluster_id: "c".to_owned() }).unwrap();
    assert!(balance.warning(&image, in_file).unwrap().contains("below metadata.version 4.4-IV2"));
    assert_eq!(load(GOOD).unwrap().balance.warning(&image, None), None);
    image
        .apply(&MetadataRecord::Feature { name: "metadata.version".to_owned(), level: 33 })
        .unwrap();
    assert_eq!(balance.warning(&image, in_file), None);
    assert!(balance.warning(&image, Some(Origin::Broker)).unwrap().contains("for this node only"));
}
