//! The console tools and the perf tests as scripts use them: stdout and stderr for each input.

use std::io::Write;
use std::process::Stdio;

use crate::harness::{Cluster, ottla_command};

/// The result of a command.
struct ToolOutput {
    is_success: bool,
    out: Vec<u8>,
    err: String,
}

/// Runs a tool on `input`; the flags are separated by spaces.
fn run(cluster: &Cluster, line: &str, input: &[u8]) -> ToolOutput {
    let mut tool = ottla_command()
        .args(line.split(' '))
        .args(["--bootstrap-server", &cluster.bootstrap()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // A tool that does not read its input may have ended.
    let _ = tool.stdin.take().unwrap().write_all(input);
    let output = tool.wait_with_output().unwrap();
    let err = String::from_utf8(output.stderr).unwrap();
    ToolOutput { is_success: output.status.success(), out: output.stdout, err }
}

/// A command line, its input, the beginning of its stdout, a part of its stderr, and true if it
/// succeeds.
type Case<'a> = (&'a str, &'a [u8], &'a str, &'a str, bool);

fn check(cluster: &Cluster, cases: &[Case<'_>]) {
    for (line, input, out, err, is_success) in cases {
        let output = run(cluster, line, input);
        let found = String::from_utf8_lossy(&output.out);
        assert!(found.starts_with(out), "{line}: {found}{}", output.err);
        assert_eq!(found.is_empty(), out.is_empty(), "{line}: {found}");
        assert!(output.err.contains(err), "{line}: {}", output.err);
        assert_eq!(output.is_success, *is_success, "{line}: {}", output.err);
    }
}

#[test]
fn console_tools_print_data_to_stdout_and_messages_to_stderr() {
    let cluster = Cluster::start(1, "offsets.topic.replication.factor=1");
    check(
        &cluster,
        &[
            // A mistyped name becomes a topic, but not in silence.
            (
                "console-producer --topic ordrs",
                b"x\n",
                "",
                "topic 'ordrs' did not exist: it was created with 1 partition",
                true,
            ),
            (
                "console-producer --topic ordrs",
                b"\xef\xbb\xbfy\r\n",
                "",
                "the input begins with a byte-order mark",
                true,
            ),
            (
                "console-consumer --topic order --timeout-ms 500",
                b"",
                "",
                "topic 'order' did not exist",
                true,
            ),
            (
                "console-consumer --topic ordrs --from-beginning --max-messages 2 --group g",
                b"",
                "x\n\u{feff}y\n",
                "Processed a total of 2 messages",
                true,
            ),
            (
                "console-consumer --topic __consumer_offsets --from-beginning --timeout-ms 2000 --formatter \
          org.apache.kafka.tools.consumer.OffsetsMessageFormatter",
                b"",
                r#"{"key":{"data":{"group":"g","#,
                "Processed",
                true,
            ),
            // The Streams quickstart reads its counts in this way.
            (
                "console-producer --topic counts --reader-property parse.key=true --reader-property null.marker=NIL",
                b"a\t\0\0\0\0\0\0\0*\na\tNIL\n",
                "",
                "2 records sent to counts",
                true,
            ),
            (
                "console-consumer --topic counts --from-beginning --max-messages 2 --formatter-property print.key=true \
          --formatter-property key.deserializer=org.apache.kafka.common.serialization.StringDeserializer \
          --formatter-property value.deserializer=org.apache.kafka.common.serialization.LongDeserializer",
                b"",
                "a\t42\na\tnull\n",
                "total of 2",
                true,
            ),
            (
                "console-consumer --topic counts --from-beginning --value-deserializer IntegerDeserializer",
                b"",
                "",
                "Size of data received by IntegerDeserializer is not 4, but 8",
                false,
            ),
            (
                "console-consumer --topic counts --value-deserializer com.example.Avro",
                b"",
                "",
                "there are StringDeserializer, LongDeserializer",
                false,
            ),
            // Bytes that are no text arrive, and are shown.
            (
                "console-producer --topic odd --property parse.headers=true",
                b"K\xf6ln:1\tvalue\n",
                "",
                "1 records sent to odd",
                true,
            ),
            (
                "console-consumer --topic odd --from-beginning --max-messages 1 --property print.headers=true",
                b"",
                "K\u{fffd}ln:1\tvalue\n",
                "total of 1",
                true,
            ),
            (
                "producer-perf-test --topic perf --num-records 50 --record-size 10 --throughput -1 --key-distribution range \
          --record-key-range 5",
                b"",
                "50 records sent, ",
                "topic 'perf' did not exist",
                true,
            ),
            (
                "consumer-perf-test --topic perf --num-records 50 --group readers --hide-header",
                b"",
                "20",
                "",
                true,
            ),
            (
                "consumer-perf-test --topic prf --num-records 50 --hide-header",
                b"",
                "",
                "Error: topic 'prf' does not exist; create it",
                false,
            ),
        ],
    );
}

#[test]
fn console_tools_name_a_missing_topic_when_auto_create_is_off() {
    let cluster = Cluster::start(1, "auto.create.topics.enable=false");
    let waiting = "WARN topic 'ordrs' does not exist, and the brokers do not create it";
    let in_vain =
        "Error: topic 'ordrs' does not exist; create it with 'ottla topics --create --topic ordrs'";
    let consumer = "console-consumer --topic ordrs --timeout-ms 2500";
    let producer = "console-producer --topic ordrs --max-block-ms 2500";
    check(
        &cluster,
        &[
            (consumer, b"", "", waiting, false),
            (consumer, b"", "", in_vain, false),
            (producer, b"x\n", "", waiting, false),
        ],
    );
}
