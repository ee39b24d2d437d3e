//! `ottla dlq` on the letters that a broker has written: they are listed, edited and sent back, once
//! and in no loop.

use std::time::Duration;

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::harness::{Cluster, eventually};

/// Runs a tool, and returns its exit code and all that it printed.
fn run(cluster: &Cluster, line: &str) -> (i32, String) {
    let output = cluster.ottla_output(&line.split_whitespace().collect::<Vec<_>>());
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8_lossy(&printed).into_owned())
}

/// Rejects the next `count` records, and waits until the dead-letter topic has `letters` in all.
fn reject(cluster: &Cluster, count: usize, letters: usize) -> String {
    let consumer = "console-share-consumer --topic jobs --group g --reject --timeout-ms 30000";
    let (code, printed) = run(cluster, &format!("{consumer} --max-messages {count}"));
    assert_eq!(code, 0, "{printed}");
    let end = format!("dlq.jobs:0:{letters}\n");
    eventually("the letters", || {
        (run(cluster, "get-offsets --topic dlq.jobs").1 == end).then_some(())
    });
    printed
}

fn check(cluster: &Cluster, dialogue: &[(&str, i32, &str)]) {
    for (line, code, says) in dialogue {
        let (actual, printed) = run(cluster, line);
        assert!(actual == *code && printed.contains(says), "{line}: {actual}\n{printed}");
    }
}

#[test]
fn dead_letters_are_listed_edited_and_sent_back_once() {
    let cluster = Cluster::start(1, "");
    cluster.create_topic("jobs", 1, 1, &[]);
    cluster.create_topic("dlq.jobs", 1, 1, &[("errors.deadletterqueue.group.enable", "true")]);
    let producer: BaseProducer = cluster.client().create().unwrap();
    for value in ["milk", "tea", "coffee", "cocoa"] {
        producer.send(BaseRecord::to("jobs").key("k").payload(value)).unwrap();
    }
    producer.flush(Duration::from_secs(30)).unwrap();
    let configure = "configs --alter --group g --add-config \
                     share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.jobs";
    check(&cluster, &[("dlq list --group g", 1, "has no dead-letter topic"), (configure, 0, "")]);
    reject(&cluster, 4, 4);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("offsets.json");
    std::fs::write(&file, r#"{"partitions": [{"topic": "jobs", "partition": 0, "offset": 1}]}"#)
        .unwrap();
    check(
        &cluster,
        &[
            // The letters have only headers.
            ("dlq list --group g --search COFFEE", 0, "jobs-0:2"),
            ("dlq list --topic dlq.jobs --group other", 0, "No dead letters."),
            ("dlq show --group g --dead-letter 0:1", 0, "Value       tea"),
            ("dlq show --group g --letter 0:4", 1, "has no dead letter 0:4"),
            (&format!("delete-records --offset-json-file {}", file.display()), 0, ""),
            ("dlq redrive --group g --all", 2, "Would send back 3 letters, and skip 1."),
            ("get-offsets --topic jobs", 0, "jobs:0:4\n"),
            ("dlq redrive --group g --dead-letter 0:1 --value water --execute", 0, "Every group"),
            ("dlq redrive --group g --letter 0:1 --execute", 2, "it was redriven before"),
            ("dlq redrive --group g --search coffee --execute", 2, "not searched"),
            ("dlq redrive --group g --all --execute", 2, "offset 0 of jobs-0 is gone"),
            ("dlq redrive --group g --all --execute", 2, "Sent back 0 letters, and skipped 1."),
            ("get-offsets --topic jobs", 0, "jobs:0:7\n"),
        ],
    );
    let delivered = reject(&cluster, 3, 7);
    assert!(delivered.starts_with("water\ncoffee\ncocoa\n"), "{delivered}");
    check(
        &cluster,
        &[
            ("dlq show --group g --letter 0:4", 0, "ottla.redrive.count=1"),
            ("dlq redrive --group g --all --max-redrives 1 --execute", 2, "after redrive number 1"),
            ("get-offsets --topic jobs", 0, "jobs:0:7\n"),
            ("topics --delete --topic jobs", 0, ""),
        ],
    );

    // Their timestamps are older than the letters.
    cluster.create_topic("jobs", 1, 1, &[]);
    let producer: BaseProducer = cluster.client().create().unwrap();
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
    let earlier_ms = i64::try_from(now.as_millis()).unwrap() - 3_600_000;
    for _ in 0..7 {
        let record = BaseRecord::to("jobs").key("k").payload("other").timestamp(earlier_ms);
        producer.send(record).unwrap();
    }
    producer.flush(Duration::from_secs(30)).unwrap();
    check(
        &cluster,
        &[
            ("dlq redrive --group g --all --execute", 2, "created anew"),
            ("get-offsets --topic jobs", 0, "jobs:0:7\n"),
        ],
    );
}

#[test]
fn record_that_came_compressed_or_has_several_letters_is_sent_back_once() {
    let cluster = Cluster::start(1, "");
    cluster.create_topic("jobs", 1, 1, &[]);
    cluster.create_topic("dlq.jobs", 1, 1, &[("errors.deadletterqueue.group.enable", "true")]);
    let mut client = cluster.client();
    client.set("compression.type", "gzip").set("message.max.bytes", "5000000");
    let producer: BaseProducer = client.create().unwrap();
    for value in ["tea".to_owned(), "some words, ".repeat(130_000)] {
        producer.send(BaseRecord::to("jobs").key("k").payload(&value)).unwrap();
    }
    producer.flush(Duration::from_secs(30)).unwrap();
    let configure =
        "configs --alter --group g --add-config errors.deadletterqueue.topic.name=dlq.jobs";
    check(&cluster, &[(configure, 0, "")]);
    let reject_anew = |count, letters| {
        let reset = "share-groups --reset-offsets --group g --topic jobs --to-earliest --execute";
        check(&cluster, &[(reset, 0, "")]);
        reject(&cluster, count, letters)
    };
    reject_anew(2, 2);
    reject_anew(2, 4);
    check(
        &cluster,
        &[
            ("dlq redrive --group g --all", 0, "Would send back 2 letters"),
            ("dlq redrive --group g --all --execute", 0, "another dead letter of the same record"),
            ("get-offsets --topic jobs", 0, "jobs:0:4\n"),
            ("dlq list --group g", 0, "No dead letters"),
        ],
    );
    reject_anew(1, 5);
    check(
        &cluster,
        &[
            ("dlq redrive --group g --all --execute", 0, "Sent back 0 letters"),
            ("dlq redrive --group g --all --include-redriven --execute", 0, "Sent back 2 letters"),
        ],
    );
}

#[test]
fn equal_letters_from_two_topics_of_one_name_are_not_taken_for_duplicates() {
    let cluster = Cluster::start(1, "");
    cluster.create_topic("dlq.jobs", 1, 1, &[("errors.deadletterqueue.group.enable", "true")]);
    let configure = "configs --alter --group g --add-config \
                     errors.deadletterqueue.topic.name=dlq.jobs,errors.deadletterqueue.copy.record.enable=true";
    check(&cluster, &[(configure, 0, "")]);
    for letters in [1, 2] {
        cluster.create_topic("jobs", 1, 1, &[]);
        let producer: BaseProducer = cluster.client().create().unwrap();
        producer.send(BaseRecord::to("jobs").key("k").payload("tea")).unwrap();
        producer.flush(Duration::from_secs(30)).unwrap();
        let reset = "share-groups --reset-offsets --group g --topic jobs --to-earliest --execute";
        check(&cluster, &[(reset, 0, "")]);
        reject(&cluster, 1, letters);
        check(&cluster, &[("topics --delete --topic jobs", 0, "")]);
    }
    cluster.create_topic("jobs", 1, 1, &[]);
    check(
        &cluster,
        &[
            ("dlq redrive --group g --all --execute", 2, "may be of another record"),
            ("get-offsets --topic jobs", 0, "jobs:0:1\n"),
            ("dlq redrive --group g --all --execute", 2, "Sent back 0 letters, and skipped 1."),
            ("dlq redrive --group g --dead-letter 0:1 --execute", 0, ""),
            ("get-offsets --topic jobs", 0, "jobs:0:2\n"),
        ],
    );
}
