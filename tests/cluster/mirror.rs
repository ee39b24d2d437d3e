//! A move from one cluster to another, by the commands of `docs/moving-in.md`. The source is an Ottla too;
//! `tests/mirror` has real Kafka.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use rdkafka::message::Message;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::data_path::read;
use crate::harness::{Cluster, PATIENCE, eventually, free_port, ottla_command};

pub const SMALL: &str = "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n\
                     group.initial.rebalance.delay.ms=0";

/// Runs a tool, and returns its exit code with all that it printed.
pub fn run(cluster: &Cluster, line: &str) -> (i32, String) {
    let output = cluster.ottla_output(&line.split(' ').collect::<Vec<_>>());
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code().expect("an exit code"), String::from_utf8_lossy(&printed).into_owned())
}

/// Runs a tool that must end with `code` and say each of `parts`. Runs of spaces count as one.
#[track_caller]
pub fn expect(cluster: &Cluster, line: &str, code: i32, parts: &[&str]) -> String {
    let (ended, printed) = run(cluster, line);
    assert!(ended == code && says(&printed, parts), "{line}: exit code {ended}\n{printed}");
    printed
}

fn says(printed: &str, parts: &[&str]) -> bool {
    let text = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    parts.iter().all(|part| text.contains(part))
}

pub fn await_status(cluster: &Cluster, code: i32, parts: &[&str]) {
    eventually(&format!("a status with {parts:?}"), || {
        let (ended, printed) = run(cluster, "mirror status");
        (ended == code && says(&printed, parts)).then_some(())
    });
}

/// Asks the console at `port` for a promotion. Returns the whole response.
fn promote_over_http(port: u16, body: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    let request = format!(
        "POST /api/v1/mirrors/promotion HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         X-Ottla-Console: 1\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

/// Produces lines with a new idempotent producer. Returns its complaint, if it has one.
pub fn produce(cluster: &Cluster, topic: &str, lines: &str) -> Result<(), String> {
    let mut process = ottla_command()
        .args(["console-producer", "--bootstrap-server", &cluster.bootstrap(), "--topic", topic])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    process.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
    let output = process.wait_with_output().unwrap();
    output
        .status
        .success()
        .then_some(())
        .ok_or(String::from_utf8_lossy(&output.stderr).into_owned())
}

/// The first committed records of partition 0, as `offset:value`.
pub fn records(cluster: &Cluster, topic: &str, count: usize) -> String {
    let records = read(cluster, topic, 0, count).into_iter().map(|record| {
        format!("{}:{}", record.offset(), String::from_utf8_lossy(record.payload().unwrap()))
    });
    records.collect::<Vec<_>>().join(" ")
}

fn transactional(cluster: &Cluster) -> BaseProducer {
    let producer: BaseProducer = cluster.client().set("transactional.id", "shop").create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer
}

/// Begins a transaction with one record in `orders`.
fn begin(producer: &BaseProducer, value: &str) {
    producer.begin_transaction().unwrap();
    producer.send(BaseRecord::<(), str>::to("orders").payload(value)).unwrap();
    producer.flush(PATIENCE).unwrap();
}

#[test]
fn records_and_groups_keep_their_offsets_through_a_failover_and_the_promotion() {
    let (old, mut new) = (Cluster::start(1, SMALL), Cluster::start(3, SMALL));
    old.create_topic("orders", 1, 1, &[("retention.ms", "123456789")]);
    old.create_topic("scratch", 1, 1, &[]);
    produce(&old, "orders", "a\nb\n").unwrap();
    let shop = transactional(&old);
    begin(&shop, "aborted");
    shop.abort_transaction(PATIENCE).unwrap();
    let reset =
        "consumer-groups --group billing --topic orders --reset-offsets --to-offset 1 --execute";
    expect(&old, reset, 0, &[]);

    // Before the mirror starts, so it gets the id that the first producer had at the source.
    new.create_topic("own", 1, 3, &[]);
    let early: BaseProducer = new.client().set("enable.idempotence", "true").create().unwrap();
    early.send(BaseRecord::<(), str>::to("own").payload("first")).unwrap();
    early.flush(PATIENCE).unwrap();

    let from = old.bootstrap();
    let start =
        format!("mirror start --from {from} --topic * --exclude-topic scr* --replication-factor 3");
    expect(&new, &format!("{start} --dry-run"), 0, &["Would mirror 1 topic", "billing"]);
    expect(&new, "mirror status", 0, &["Nothing is mirrored"]);
    expect(&new, &start, 0, &["Mirroring 1 topic", "retention.ms=123456789"]);
    expect(&new, "mirror status --wait --timeout 60", 0, &["orders mirroring 1 0"]);
    await_status(&new, 0, &["billing copied 1 no"]);
    let refusal = produce(&new, "orders", "early\n").unwrap_err();
    assert!(refusal.contains("ottla mirror promote"), "{refusal}");

    new.await_in_sync("orders", 3);
    let leader = new.leader("orders", 0);
    new.kill(leader);
    begin(&shop, "c");
    eventually("the open transaction to be all that is missing", || {
        let (code, printed) = run(&new, "mirror promote --dry-run");
        (code == 3 && printed.contains("transaction")).then_some(())
    });
    shop.commit_transaction(PATIENCE).unwrap();
    expect(&new, "mirror promote", 0, &["Promoted 1 topic: orders"]);
    new.spawn(leader);
    new.await_brokers(3);

    for value in ["d", "e"] {
        early.send(BaseRecord::<(), str>::to("orders").payload(value)).unwrap();
    }
    early.flush(PATIENCE).unwrap();
    assert_eq!(records(&new, "orders", 5), "0:a 1:b 4:c 6:d 7:e");
    let consume =
        "console-consumer --topic orders --group billing --max-messages 1 --timeout-ms 60000";
    assert!(expect(&new, consume, 0, &[]).starts_with("b\n"));
    expect(&new, "mirror verify", 0, &["orders equal", "No differences"]);
    produce(&old, "orders", "late\n").unwrap();
    expect(&new, "mirror verify", 2, &["orders DIFFERS", "offsets 6 to 6"]);
    expect(&new, "mirror stop", 0, &["Stopped the mirror"]);
    expect(&new, "mirror verify", 1, &["nothing to compare"]);
}

#[test]
fn group_keeps_its_place_through_a_failover_and_a_failback() {
    let (first, standby) = (Cluster::start(1, SMALL), Cluster::start(1, SMALL));
    let consume = "console-consumer --topic orders --group billing --from-beginning --max-messages 1 --timeout-ms 60000";
    first.create_topic("orders", 1, 1, &[]);
    produce(&first, "orders", "a\nb\nc\n").unwrap();
    assert!(expect(&first, consume, 0, &[]).starts_with("a\n"));
    for (from, to, next) in [(&first, &standby, "b\n"), (&standby, &first, "c\n")] {
        expect(to, &format!("mirror start --from {} --topic orders", from.bootstrap()), 0, &[]);
        expect(to, "mirror promote", 0, &[]);
        expect(to, "mirror stop", 0, &[]);
        assert!(expect(to, consume, 0, &[]).starts_with(next));
        expect(from, "topics --delete --topic orders", 0, &[]);
    }
}

#[test]
fn bad_input_is_refused_with_a_sentence_and_takes_nothing_over() {
    let (old, new) = (Cluster::start(1, SMALL), Cluster::start(1, SMALL));
    old.create_topic("orders", 1, 1, &[]);
    old.create_topic("taken", 1, 1, &[]);
    new.create_topic("taken", 1, 1, &[]);
    let (from, own, nobody) =
        (old.bootstrap(), new.bootstrap(), format!("127.0.0.1:{}", free_port()));
    for (line, part) in [
        ("start --topic *".to_owned(), "--from HOST:PORT"),
        ("start --from old-kafka --topic *".to_owned(), "--from"),
        (format!("start --from {from}"), "--topic"),
        (format!("start --from {from} --topic .*"), "no regular expression"),
        (format!("start --from {from} --topic * --command-config absent"), "file absent"),
        (format!("start --from {nobody} --topic *"), nobody.as_str()),
        (format!("start --from {own} --topic *"), "this cluster"),
        (format!("start --from {from} --topic odrers"), "odrers"),
        (format!("start --from {from} --topic *"), "--exclude-topic"),
        (format!("start --from {from} --topic orders --replication-factor 2"), "2"),
        ("status --topic orders".to_owned(), "no mirrored topic matches"),
        ("promote".to_owned(), "mirror"),
        ("stop".to_owned(), "mirror"),
    ] {
        expect(&new, &format!("mirror {line}"), 1, &["Error: ", part]);
    }
    assert_eq!(new.ottla(&["topics", "--list"]).trim(), "taken");
    expect(&new, "mirror status", 0, &["Nothing is mirrored"]);

    expect(&new, &format!("mirror start --from {from} --topic orders"), 0, &[]);
    expect(&old, &format!("mirror start --from {own} --topic *"), 1, &["each other"]);
    expect(&new, "mirror stop", 1, &["orders"]);
}

#[test]
fn forced_promotion_aborts_an_open_transaction_while_the_source_is_gone() {
    let (mut old, new) = (Cluster::start(1, SMALL), Cluster::start(1, SMALL));
    old.create_topic("orders", 1, 1, &[]);
    produce(&old, "orders", "a\n").unwrap();
    let shop = transactional(&old);
    begin(&shop, "open");
    let reset =
        "consumer-groups --group billing --topic orders --reset-offsets --to-offset 1 --execute";
    expect(&old, reset, 0, &[]);
    expect(&new, &format!("mirror start --from {} --topic *", old.bootstrap()), 0, &[]);
    expect(&new, "mirror status --wait --timeout 60", 0, &[]);
    // The offset cannot belong to a transaction that is not being committed.
    await_status(&new, 0, &["billing copied 1 no"]);
    old.kill(1);
    await_status(&new, 2, &["Problems:", &old.bootstrap()]);
    expect(&new, "mirror promote --timeout 0", 3, &["Missing:", "Nothing was promoted"]);
    expect(
        &new,
        "mirror promote --now",
        0,
        &["Left behind or aborted:", "transaction", "Promoted"],
    );
    produce(&new, "orders", "b\n").unwrap();
    assert_eq!(records(&new, "orders", 2), "0:a 3:b");
    await_status(&new, 0, &["orders promoted"]);
}

#[test]
fn promotion_is_refused_if_the_source_has_compacted_a_tombstone_that_never_came() {
    let old = Cluster::start(1, &format!("{SMALL}\nlog.cleaner.backoff.ms=100"));
    let port = free_port();
    let mut new =
        Cluster::start(1, &format!("{SMALL}\nottla.http.listeners=http://127.0.0.1:{port}"));
    let eager = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "100"),
        ("delete.retention.ms", "0"),
        ("min.cleanable.dirty.ratio", "0"),
    ];
    old.create_topic("users", 1, 1, &eager);
    let producer: BaseProducer = old.client().create().unwrap();
    let write = |key: &str, value: Option<&str>| {
        let record = BaseRecord::<str, str>::to("users").key(key);
        producer.send(BaseRecord { payload: value, ..record }).unwrap();
        producer.flush(PATIENCE).unwrap();
    };
    write("gone", Some("value"));
    expect(&new, &format!("mirror start --from {} --topic *", old.bootstrap()), 0, &[]);
    expect(&new, "mirror status --wait --timeout 60", 0, &[]);
    new.terminate(1);
    write("gone", None);
    eventually("the source to compact the tombstone", || {
        write("kept", Some("value"));
        (read(&old, "users", 0, 1)[0].offset() > 1).then_some(())
    });
    new.spawn(1);
    new.await_brokers(1);
    expect(&new, "mirror promote", 3, &["users-0", "1 key", "Nothing was promoted"]);
    expect(&new, "mirror promote --dry-run", 3, &["users-0", "1 key"]);
    let await_response = |parts: &[&str]| {
        eventually(&format!("a response with {parts:?}"), || {
            promote_over_http(port, r#"{"topics":null}"#).ok().filter(|it| says(it, parts))
        })
    };
    await_response(&[r#""state":"waiting""#, "users-0", "1 key", r#""lasting":true"#]);
    expect(&old, "configs --alter --topic users --add-config cleanup.policy=delete", 0, &[]);
    eventually("the new policy", || {
        let configs = new.ottla(&["configs", "--describe", "--topic", "users"]);
        (!configs.contains("cleanup.policy=compact")).then_some(())
    });
    expect(&new, "mirror promote", 3, &["users-0", "1 key"]);

    expect(&new, "topics --delete --topic users", 0, &[]);
    await_status(&new, 0, &["users mirroring 1 0"]);
    expect(&new, "mirror promote --dry-run", 0, &["Ready to promote 1 topic: users"]);
    await_response(&[r#""state":"promoted""#]);
}

/// Gives a cluster of one a listener with TLS and SCRAM, and ACLs. Returns that listener's address.
fn secure(cluster: &mut Cluster, folder: &Path) -> String {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(folder.join("trust.pem"), made.cert.pem()).unwrap();
    fs::write(folder.join("node.pem"), made.signing_key.serialize_pem() + &made.cert.pem())
        .unwrap();
    let (address, config) = (format!("127.0.0.1:{}", free_port()), cluster.node(1).config.clone());
    let text = fs::read_to_string(&config)
        .unwrap()
        .replace("listeners=PLAINTEXT:", &format!("listeners=SASL_SSL://{address},PLAINTEXT:"))
        .replace("protocol.map=", "protocol.map=SASL_SSL:SASL_SSL,");
    let more = format!(
        "ssl.keystore.type=PEM\nssl.keystore.location={}\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ANONYMOUS\n",
        folder.join("node.pem").display()
    );
    fs::write(config, text + &more).unwrap();
    cluster.terminate(1);
    cluster.spawn(1);
    cluster.await_brokers(1);
    address
}

#[test]
fn secured_source_names_missing_rights_and_its_password_stays_hidden() {
    let (mut old, mut new) = (Cluster::start(1, SMALL), Cluster::start(1, SMALL));
    let folder = tempfile::tempdir().unwrap();
    let from = secure(&mut old, folder.path());
    old.create_topic("orders", 1, 1, &[]);
    produce(&old, "orders", "a\n").unwrap();
    let set_password = |password: &str| {
        let line = format!(
            "configs --alter --user mover --add-config SCRAM-SHA-512=[password={password}]"
        );
        expect(&old, &line, 0, &[]);
    };
    let allow = |what: &str| {
        expect(&old, &format!("acls --add --allow-principal User:mover {what}"), 0, &[])
    };
    let file = folder.path().join("old.properties");
    let sign_in_with = |password: &str| {
        let settings = format!(
            "bootstrap.servers={from}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n\
             ssl.truststore.type=PEM\nssl.truststore.location={}\n\
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"mover\" password=\"{password}\";\n",
            folder.path().join("trust.pem").display()
        );
        fs::write(&file, settings).unwrap();
    };
    let again = format!("mirror start --command-config {}", file.display());
    let start = format!("{again} --topic orders --group billing");

    set_password("first-secret");
    sign_in_with("wrong-secret");
    let mut printed = expect(&new, &start, 1, &["Error: ", &from]);
    sign_in_with("first-secret");
    allow("--topic orders --operation Describe");
    printed += &expect(&new, &start, 1, &["READ", "DESCRIBE_CONFIGS"]);
    allow("--topic orders --operation Read --operation DescribeConfigs");
    allow("--cluster --operation Describe --operation DescribeConfigs");
    printed += &expect(&new, &start, 0, &["Mirroring 1 topic", "WARN", "DESCRIBE"]);
    await_status(&new, 2, &["group billing", "DESCRIBE"]);
    allow("--group billing --operation Describe");

    set_password("second-secret");
    sign_in_with("second-secret");
    printed += &expect(&new, &again, 0, &[]);
    // The brokers have the trust store's content, also after a restart.
    fs::remove_file(folder.path().join("trust.pem")).unwrap();
    new.terminate(1);
    // As release 0.3.0 left it.
    let metadata = new.node(1).directory.join("__cluster_metadata-0");
    fs::set_permissions(&metadata, fs::Permissions::from_mode(0o755)).unwrap();
    new.spawn(1);
    new.await_brokers(1);
    assert_eq!(fs::metadata(&metadata).unwrap().permissions().mode() & 0o777, 0o700);
    produce(&old, "orders", "b\n").unwrap();
    assert_eq!(records(&new, "orders", 2), "0:a 1:b");
    printed += &expect(&new, "mirror status --wait --timeout 60", 0, &["Groups: billing "]);
    printed += &expect(&new, "mirror status --json", 0, &["\"records_behind\": 0"]);
    printed += &(new.ottla(&["timeline"]) + &new.node(1).log_output());
    assert!(!printed.contains("-secret"), "{printed}");
}
