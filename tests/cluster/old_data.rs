//! Data that an earlier release stored opens completely.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::harness::{Cluster, eventually, free_port};

/// Starts a broker on what `tests/upgrade/store.sh` had a release store.
fn open(archive: &str, extra: &str, change: impl Fn(String) -> String) -> Cluster {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade").join(archive);
    let mut cluster = Cluster::start(1, &format!("offsets.topic.num.partitions=2\n{extra}"));
    cluster.terminate(1);
    let (directory, config) = (cluster.node(1).directory.clone(), &cluster.node(1).config);
    fs::write(config, change(fs::read_to_string(config).unwrap())).unwrap();
    fs::remove_dir_all(&directory).unwrap();
    fs::create_dir(&directory).unwrap();
    let unpacked = Command::new("tar")
        .args(["--strip-components=1", "-xzf"])
        .arg(archive)
        .arg("-C")
        .arg(&directory)
        .status();
    assert!(unpacked.unwrap().success());
    cluster.spawn(1);
    cluster.await_brokers(1);
    cluster
}

/// Returns the records of a topic, as a reader of committed ones gets them.
fn read(cluster: &Cluster, topic: &str) -> String {
    let read = ["console-consumer", "--topic", topic, "--from-beginning", "--timeout-ms", "3000"];
    cluster.ottla(&[&read[..], &["--isolation-level", "read_committed"]].concat())
}

/// Checks what every release has stored.
fn has_records_offsets_and_configs(cluster: &Cluster) {
    let mut records = BTreeMap::<String, usize>::new();
    for line in read(cluster, "orders").lines() {
        *records.entry(line.split(' ').next().unwrap().to_owned()).or_default() += 1;
    }
    let each = ["gzip", "lz4", "none", "snappy", "zstd"].map(|codec| (codec.to_owned(), 20));
    assert_eq!(records, each.into());
    let state = read(cluster, "state");
    assert_eq!(state.lines().filter(|line| *line == "round 3").count(), 5, "{state}");

    let group = cluster.ottla(&["consumer-groups", "--describe", "--group", "billing"]);
    let committed: i64 = group
        .lines()
        .filter(|line| line.contains("orders"))
        .map(|line| line.split_whitespace().nth(3).unwrap().parse::<i64>().unwrap())
        .sum();
    assert_eq!(committed, 60, "{group}");
    let configs = cluster.ottla(&["configs", "--describe", "--topic", "orders"]);
    assert!(configs.contains("max.message.bytes=2000000"), "{configs}");
    let timeline = cluster.ottla(&["timeline", "--topic", "orders"]);
    assert!(timeline.contains("created with 2 partitions"), "{timeline}");
}

/// Checks that the data can be written to, and opens again.
fn goes_on(cluster: &mut Cluster) {
    cluster.create_topic("later", 1, 1, &[]);
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.await_in_sync("later", 1);
}

#[test]
fn data_of_format_1_opens_completely() {
    let mut cluster = open("format-1.tar.gz", "", |config| config);
    assert_eq!(
        cluster.ottla(&["topics", "--list"]),
        "__consumer_offsets\n__ottla_group_history\norders\nstate\n"
    );
    has_records_offsets_and_configs(&cluster);
    goes_on(&mut cluster);
}

#[test]
fn data_of_release_0_2_0_opens_completely() {
    let port = free_port();
    let extra = "transaction.state.log.num.partitions=1\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ANONYMOUS\ndelegation.token.secret.key=secret";
    let mut cluster = open("format-1-of-0.2.0.tar.gz", extra, |config| {
        let listener = format!("listeners=SASL_PLAINTEXT://127.0.0.1:{port},PLAINTEXT:");
        let config = config.replace("listeners=PLAINTEXT:", &listener);
        config.replace("map=", "map=SASL_PLAINTEXT:SASL_PLAINTEXT,")
    });
    has_records_offsets_and_configs(&cluster);

    let committed = read(&cluster, "payments");
    assert_eq!(committed, "commit_transaction\n".repeat(3));
    eventually("the open transaction to be aborted", || {
        let id = ["transactions", "describe", "--transactional-id", "flush"];
        cluster.ottla(&id).contains("CompleteAbort").then_some(())
    });
    for (tool, expected) in [
        (&["schemas", "show", "--subject", "orders-value"][..], "\"Order\""),
        (&["acls", "--list"], "(principal=User:ada, host=*, operation=READ, permissionType=ALLOW)"),
        (&["configs", "--describe", "--user", "ada"], "consumer_byte_rate=10485760"),
        (&["configs", "--describe", "--broker", "1"], "cordoned.log.dirs=*"),
        (&["consumer-groups", "--describe", "--group", "billing", "--history"], "joined"),
        (&["features", "describe"], "FinalizedVersionLevel: 4.4-IV2"),
    ] {
        let printed = cluster.ottla(tool);
        assert!(printed.contains(expected), "{tool:?}: {printed}");
    }
    // Ada signs in with her password, and has a token.
    let login = cluster.node(1).config.with_file_name("ada.properties");
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
    let text = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n\
         sasl.jaas.config={module} username=\"ada\" password=\"secret\";\n"
    );
    fs::write(&login, text).unwrap();
    let tokens = Command::new(env!("CARGO_BIN_EXE_ottla"))
        .args(["delegation-tokens", "--describe", "--bootstrap-server"])
        .arg(format!("127.0.0.1:{port}"))
        .arg("--command-config")
        .arg(login)
        .output();
    let tokens = String::from_utf8(tokens.unwrap().stdout).unwrap();
    assert!(tokens.contains("[User:bob]"), "{tokens}");

    let free = ["configs", "--alter", "--broker", "1", "--delete-config", "cordoned.log.dirs"];
    cluster.ottla(&free);
    goes_on(&mut cluster);
}
