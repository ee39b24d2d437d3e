//! Tests of nodes whose login modules stand in the JAAS file that `KAFKA_OPTS` names.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use crate::BrokerConfig;
use ottla_net::secure::ClientSecurity;
use ottla_security::sasl::client::Credential;
use ottla_security::sasl::settings::SignIn;

/// Brokers sign in by SCRAM, controllers by PLAIN, and users by both.
const NODE: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:3\n\
    listeners=NODES://a:1,USERS://a:2,CONTROLLER://a:3\ncontroller.listener.names=CONTROLLER\n\
    listener.security.protocol.map=NODES:SASL_PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\n\
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n\
    sasl.mechanism.controller.protocol=PLAIN\n";

const FILE: &str = r#"// Für Kafka
KafkaServer {
    org.apache.kafka.common.security.scram.ScramLoginModule required
    username="scram" password="geheim-ä";
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="plain" password="p" user_plain="p";
};
users.KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="first";
    org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="second" user_bob="b";
    org.apache.kafka.common.security.scram.ScramLoginModule required username="old" password="o";
};
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="z" password="z"; };
"#;

/// Loads `NODE` and `more` with a JAAS file of these bytes; without any, the file is missing.
fn load(more: &str, bytes: Option<&[u8]>) -> Result<BrokerConfig, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("server.jaas");
    if let Some(bytes) = bytes {
        std::fs::write(&path, bytes).unwrap();
    }
    let options = format!("-Xmx1g -Djava.security.auth.login.config={} -Da=b", path.display());
    let environment = |name: &str| (name == "KAFKA_OPTS").then(|| options.clone().into());
    BrokerConfig::load(&format!("{NODE}{more}"), &[], environment).map_err(|it| it.to_string())
}

fn signs_in_as(client: &ClientSecurity) -> String {
    match &client.sign_in {
        Some(SignIn::With(Credential::Password { user, password, .. })) => {
            format!("{user}:{password}")
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the users of PLAIN at a listener, and how many users SCRAM has from the start.
fn users(config: &BrokerConfig, listener: &str) -> (String, usize) {
    let sasl = config.security.listeners[listener].sasl.as_ref().unwrap();
    let plain = sasl.plain_users.iter().map(|(user, password)| format!("{user}:{}", password.0));
    (plain.collect::<Vec<_>>().join(" "), sasl.nodes.len())
}

#[test]
fn jaas_file_gives_each_listener_its_section_however_it_is_saved() {
    let windows = format!("\u{feff}{}", FILE.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin1: Vec<u8> = FILE.chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    for bytes in [FILE.as_bytes(), windows.as_bytes(), utf16.as_slice(), latin1.as_slice()] {
        let config = load("", Some(bytes)).unwrap();
        assert_eq!(signs_in_as(&config.security.to_brokers), "scram:geheim-ä");
        assert_eq!(signs_in_as(&config.security.to_controllers), "plain:p");
        assert_eq!(users(&config, "NODES"), ("plain:p".to_owned(), 1));
        assert_eq!(users(&config, "USERS"), ("ada:first bob:b".to_owned(), 0));
        assert!(config.remarks.is_empty(), "{:?}", config.remarks);
    }
}

#[test]
fn sasl_jaas_config_wins_over_the_jaas_file() {
    let own = "listener.name.users.plain.sasl.jaas.config=x.Y required user_eve=\"e\";\n\
        listener.name.nodes.scram-sha-256.sasl.jaas.config=x.Y required username=n password=m;";
    let config = load(own, Some(FILE.as_bytes())).unwrap();
    assert_eq!(users(&config, "USERS").0, "eve:e");
    assert_eq!(signs_in_as(&config.security.to_brokers), "n:m");
    assert_eq!(signs_in_as(&config.security.to_controllers), "plain:p");
}

#[test]
fn unusable_jaas_file_is_named_with_its_cause_and_without_passwords() {
    for (old, new, cause) in [
        ("\nKafkaServer", "\nKafkaClient", "has no section nodes.KafkaServer or KafkaServer"),
        ("scram.ScramLoginModule", "x.Other", "server.jaas has no ScramLoginModule"),
        ("username=\"scram\"", "", "the login module in the JAAS file has no username"),
        ("\"geheim-ä\"", "1geheim", "which KAFKA_OPTS names, cannot be read: line 4: option 2"),
        ("geheim-ä", "${geheim}", "for a property of Java: write the value itself"),
    ] {
        let error = load("", Some(FILE.replace(old, new).as_bytes())).unwrap_err();
        assert!(error.contains(cause) && !error.contains("geheim"), "{new}: {error}");
    }
    let missing = load("", None).unwrap_err();
    assert!(missing.contains("server.jaas, which KAFKA_OPTS names, cannot be read"), "{missing}");
    let not_named = BrokerConfig::load(NODE, &[], |_| None).unwrap_err().to_string();
    assert!(not_named.contains("KAFKA_OPTS=-Djava.security.auth.login.config=FILE"), "{not_named}");
}

#[test]
fn missing_jaas_file_does_not_stop_a_node_that_needs_none() {
    let config = load("sasl.jaas.config=x.Y required username=n password=m;", None).unwrap();
    assert_eq!(config.remarks.len(), 1);
    assert!(config.remarks[0].ends_with("the node does without it"), "{:?}", config.remarks);
}
