//! Data that an earlier release stored opens completely.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use socket2::{Domain, Socket, Type};

use crate::harness::{Cluster, PATIENCE, eventually, free_port, ottla_command};
use crate::share_tools::run;

/// The addresses that the nodes of `tests/upgrade/store.sh` have had since release 0.3.0.
const STORED_HOST: [u8; 4] = [127, 0, 30, 1];
const STORED_PORTS: Range<u16> = 9930..9935;

/// Binds the stored addresses without listening. So a node that calls one is refused, and reaches no stranger.
fn reserve_stored_addresses() -> Vec<Socket> {
    let reserve = |port: u16| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::from((STORED_HOST, port)).into()).ok().map(|()| socket)
    };
    eventually("another run of this test to end", || STORED_PORTS.map(reserve).collect())
}

/// Unpacks one folder of an archive that `tests/upgrade/store.sh` has made.
fn unpack(archive: &str, folder: &str, into: &Path) {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade").join(archive);
    let unpacked = Command::new("tar")
        .args(["--strip-components=1", "-xzf"])
        .arg(archive)
        .arg("-C")
        .arg(into)
        .arg(folder)
        .status();
    assert!(unpacked.unwrap().success());
}

/// Starts a broker on a data directory that a release has stored.
fn open(archive: &str, folder: &str, extra: &str, change: impl Fn(String) -> String) -> Cluster {
    let mut cluster = Cluster::start(1, &format!("offsets.topic.num.partitions=2\n{extra}"));
    cluster.terminate(1);
    let (directory, config) = (cluster.node(1).directory.clone(), &cluster.node(1).config);
    fs::write(config, change(fs::read_to_string(config).unwrap())).unwrap();
    fs::remove_dir_all(&directory).unwrap();
    fs::create_dir(&directory).unwrap();
    unpack(archive, folder, &directory);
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
    let mut cluster = open("format-1.tar.gz", "data", "", |config| config);
    assert_eq!(
        cluster.ottla(&["topics", "--list"]),
        "__consumer_offsets\n__ottla_group_history\norders\nstate\n"
    );
    has_records_offsets_and_configs(&cluster);
    goes_on(&mut cluster);
}

/// Opens the data of a release from 0.2.0 on, with the further `settings`, and checks what all those have stored.
fn open_secured(archive: &str, settings: &str) -> Cluster {
    let port = free_port();
    let extra = "transaction.state.log.num.partitions=1\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ANONYMOUS\ndelegation.token.secret.key=secret";
    let cluster = open(archive, "data", extra, |config| {
        let listener = format!("listeners=SASL_PLAINTEXT://127.0.0.1:{port},PLAINTEXT:");
        let config = config.replace("listeners=PLAINTEXT:", &listener);
        config.replace("map=", "map=SASL_PLAINTEXT:SASL_PLAINTEXT,") + settings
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
    let tokens = ottla_command()
        .args(["delegation-tokens", "--describe", "--bootstrap-server"])
        .arg(format!("127.0.0.1:{port}"))
        .arg("--command-config")
        .arg(login)
        .output();
    let tokens = String::from_utf8(tokens.unwrap().stdout).unwrap();
    assert!(tokens.contains("[User:bob]"), "{tokens}");

    let free = ["configs", "--alter", "--broker", "1", "--delete-config", "cordoned.log.dirs"];
    cluster.ottla(&free);
    cluster
}

#[test]
fn data_of_release_0_2_0_opens_completely() {
    goes_on(&mut open_secured("format-1-of-0.2.0.tar.gz", ""));
}

/// Runs a command line that has to succeed, and to print each of `parts`.
#[track_caller]
fn expect(cluster: &Cluster, line: &str, parts: &[&str]) {
    let (is_ok, text) = run(cluster, line);
    assert!(is_ok && parts.iter().all(|part| text.contains(part)), "{line}: {text}");
}

/// Returns the first `count` lines that a consumer prints.
fn consume(cluster: &Cluster, line: &str, count: usize) -> Vec<String> {
    let line = format!("{line} --max-messages {count} --timeout-ms 60000");
    let printed = cluster.ottla(&line.split(' ').collect::<Vec<_>>());
    printed.lines().map(|line| line.replace('\t', " ")).collect()
}

/// Checks that the committed records of a topic begin with `WORD 0`, `WORD 1` and so on.
#[track_caller]
fn has_numbered(cluster: &Cluster, topic: &str, word: &str, count: usize) {
    let from = "--partition 0 --offset earliest --isolation-level read_committed";
    let read = consume(cluster, &format!("console-consumer --topic {topic} {from}"), count);
    assert_eq!(read, (0..count).map(|number| format!("{word} {number}")).collect::<Vec<_>>());
}

fn has_queue(cluster: &Cluster) {
    let take = "console-share-consumer --topic jobs --group workers --property print.delivery=true";
    let mut jobs = consume(cluster, take, 5);
    jobs.sort();
    let unfinished = [(1, 7), (1, 8), (1, 9), (2, 3), (2, 5)];
    assert_eq!(jobs, unfinished.map(|(count, job)| format!("Delivery:{count} job {job}")));
    expect(cluster, "share-groups --describe --group workers", &["workers jobs 0 10 0\n"]);
    expect(cluster, "dlq list --group workers", &["jobs-0:2 1 dead null job 2\n"]);
    // Nothing tells whether `jobs` is still the topic in which that job died.
    let redrive = "dlq redrive --group workers --all";
    let (is_ok, text) = run(cluster, &format!("{redrive} --execute"));
    assert!(!is_ok && text.contains("--trust-source"), "{text}");
    expect(cluster, "get-offsets --topic jobs", &["jobs:0:10\n"]);
    expect(cluster, &format!("{redrive} --trust-source --execute"), &[]);
    expect(cluster, "get-offsets --topic jobs", &["jobs:0:11\n"]);
}

/// They are due in 2035. The checks hold after that too.
fn has_delayed_records(cluster: &Cluster) {
    let group = "share-groups --group reminded";
    expect(cluster, &format!("{group} --describe"), &["reminded reminders 0 4201 "]);
    expect(cluster, &format!("{group} --describe --sleepers"), &["2035-12-25T", " of 4200."]);
    expect(cluster, &format!("{group} --wake --topic reminders --all-sleepers --execute"), &[]);
    let take = "console-share-consumer --topic reminders --group reminded";
    let all = (0..4200).map(|number| format!("reminder {number}"));
    assert_eq!(BTreeSet::from_iter(consume(cluster, take, 4200)), BTreeSet::from_iter(all));
}

fn has_tiered_topic(cluster: &Cluster) {
    expect(cluster, "get-offsets --topic archive --time earliest-local", &["archive:0:17\n"]);
    has_numbered(cluster, "archive", "archived", 20);
    expect(cluster, "remote --verify", &["archive sound "]);
}

fn has_streams_group(cluster: &Cluster) {
    for (flag, parts) in [
        ("--members", &["app thread process app ACTIVE: 0:[0,1];\n"][..]),
        ("--state", &["Stable 1\n"]),
        ("--verbose", &["app words 0 5 - 5 0\n", "app words 1 0 - 0 0\n"]),
        ("--topology", &["Source: read-words (topics: [words])", "(stores: [counts])"]),
    ] {
        expect(cluster, &format!("streams-groups --describe --group app {flag}"), parts);
    }
}

/// Checks what was mirrored, and that the mirror goes on once its source is back.
fn has_mirror(cluster: &Cluster, archive: &str) {
    has_numbered(cluster, "mirrored", "mirrored", 5);
    has_numbered(cluster, "promoted", "promoted", 6);
    expect(cluster, "consumer-groups --describe --group moving", &["moving mirrored 0 3 5 2 "]);

    let source = open(archive, "source", "", |config| config);
    let producer: BaseProducer =
        source.client().set("enable.idempotence", "true").create().unwrap();
    producer.send(BaseRecord::<(), str>::to("mirrored").payload("mirrored 5")).unwrap();
    producer.flush(PATIENCE).unwrap();
    let start = format!("mirror start --from {} --topic mirrored", source.bootstrap());
    expect(cluster, &start, &["mirrored already"]);
    has_numbered(cluster, "mirrored", "mirrored", 6);
    let states = ["mirrored mirroring 1 ", "promoted promoted 1 ", "promoted 0 1 0 6 - - 5 "];
    eventually("a status without problems", || {
        let (is_ok, status) = run(cluster, "mirror status --partitions");
        (is_ok && states.iter().all(|state| status.contains(state))).then_some(())
    });
    expect(cluster, "mirror verify", &["mirrored equal 6 ", "promoted equal 5 "]);
}

#[test]
fn data_of_release_0_3_0_opens_completely() {
    let archive = "format-1-of-0.3.0.tar.gz";
    let _reserved = reserve_stored_addresses();
    let store = tempfile::tempdir().unwrap();
    unpack(archive, "remote", store.path());
    // Nothing expires, however late the test runs: no record, no offset, and no member.
    let settings = format!(
        "ottla.remote.storage.url=file://{}\nremote.log.manager.task.interval.ms=50\n\
         log.retention.ms=-1\noffsets.retention.minutes=2147483647\n\
         group.streams.session.timeout.ms=3600000\ngroup.streams.max.session.timeout.ms=3600000\n",
        store.path().display()
    );
    let mut cluster = open_secured(archive, &settings);
    has_queue(&cluster);
    has_delayed_records(&cluster);
    has_tiered_topic(&cluster);
    has_streams_group(&cluster);
    has_mirror(&cluster, archive);
    goes_on(&mut cluster);
    has_tiered_topic(&cluster);
}
