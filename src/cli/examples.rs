//! Examples that work as typed, for each command. They end its help and its manual page.

use clap::Command;

pub(super) fn of(command: &str) -> &'static [&'static str] {
    match command {
        "broker" => &[
            "ottla broker --config server.properties",
            "ottla broker --config server.properties --override log.dirs=/var/lib/ottla",
        ],
        "dev" => &["ottla dev", "ottla dev --brokers 1 --data-dir /tmp/ottla --port 19092"],
        "topics" => &[
            "ottla topics --create --topic orders --partitions 3 --replication-factor 3",
            "ottla topics --list --bootstrap-server localhost:9092",
            "ottla topics --describe --topic orders",
        ],
        "configs" => &[
            "ottla configs --alter --topic orders --add-config retention.ms=86400000",
            "ottla configs --describe --topic orders",
            "ottla configs --describe --broker 1 --all",
            "ottla configs --alter --user ada --add-config 'SCRAM-SHA-512=[iterations=8192,password=secret]'",
        ],
        "acls" => &[
            "ottla acls --add --allow-principal User:ada --consumer --topic orders --group billing",
            "ottla acls --explain --principal User:ada --operation Read --topic orders",
            "ottla acls --list --principal User:ada",
        ],
        "delegation-tokens" => &[
            "ottla delegation-tokens --create --renewer-principal User:bob --command-config ada.properties",
            "ottla delegation-tokens --describe --command-config ada.properties",
        ],
        "brokers" => {
            &["ottla brokers --list", "ottla brokers --balance", "ottla brokers --decommission 3"]
        }
        "balance" => &["ottla balance", "ottla balance --execute --throttle 50000000"],
        "reassign-partitions" => &[
            "ottla reassign-partitions --generate --topics-to-move-json-file topics.json --broker-list 2,3,4",
            "ottla reassign-partitions --execute --reassignment-json-file plan.json --throttle 50000000",
            "ottla reassign-partitions --verify --reassignment-json-file plan.json",
        ],
        "console-producer" => &[
            "echo hello | ottla console-producer --topic orders",
            "ottla console-producer --topic orders --property parse.key=true --property key.separator=:",
            "echo 'ottla.delay.ms:60000;later' | ottla console-producer --topic orders --property parse.headers=true --property 'headers.delimiter=;'",
        ],
        "console-consumer" => &[
            "ottla console-consumer --topic orders --from-beginning",
            "ottla console-consumer --topic orders --group billing --max-messages 10",
            "ottla console-consumer --topic orders --property print.key=true --property print.offset=true",
        ],
        "consumer-groups" => &[
            "ottla consumer-groups --list",
            "ottla consumer-groups --describe --group billing",
            "ottla consumer-groups --group billing --topic orders --reset-offsets --to-earliest --execute",
        ],
        "console-share-consumer" => &[
            "ottla console-share-consumer --topic orders --group workers",
            "ottla console-share-consumer --topic orders --group workers --max-messages 1 --reject",
            "ottla console-share-consumer --topic orders --release --formatter-property print.delivery=true",
        ],
        "share-groups" => &[
            "ottla share-groups --describe --group workers --queue",
            "ottla share-groups --describe --group workers --delayed",
            "ottla share-groups --cancel --group workers --topic orders --search order-17 --execute",
            "ottla share-groups --group workers --topic orders --reset-offsets --to-earliest --execute",
        ],
        "streams-groups" => &[
            "ottla streams-groups --describe --group wordcount --members",
            "ottla streams-groups --describe --group wordcount --history",
            "ottla streams-groups --group wordcount --reset-offsets --all-input-topics --to-earliest \
             --delete-all-internal-topics --execute",
        ],
        "producer-perf-test" => &[
            "ottla producer-perf-test --topic orders --num-records 100000 --record-size 100 --throughput -1",
            "ottla producer-perf-test --topic orders --num-records 1000 --record-size 100 --throughput 100 \
             --producer-props acks=1",
        ],
        "consumer-perf-test" => &[
            "ottla consumer-perf-test --topic orders --messages 100000",
            "ottla consumer-perf-test --topic orders --messages 1000 --show-detailed-stats --timeout 5000",
        ],
        "metadata-quorum" => &[
            "ottla metadata-quorum describe --status",
            "ottla metadata-quorum describe --replication --human-readable",
            "ottla metadata-quorum add-controller --controller-id 4",
            "ottla metadata-quorum remove-controller --controller-id 1",
        ],
        "delete-records" => &[
            "echo '{\"partitions\": [{\"topic\": \"orders\", \"partition\": 0, \"offset\": 5}]}' > offsets.json",
            "ottla delete-records --offset-json-file offsets.json",
        ],
        "broker-api-versions" => &[
            "ottla broker-api-versions",
            "ottla broker-api-versions --bootstrap-server localhost:9092",
        ],
        "get-offsets" => &[
            "ottla get-offsets --topic orders",
            "ottla get-offsets --topic orders --time earliest",
            "ottla get-offsets --topic orders --time earliest-local",
        ],
        "groups" => &[
            "ottla groups --list",
            "ottla groups --list --consumer",
            "ottla groups --list --share",
        ],
        "leader-election" => &[
            "ottla leader-election --election-type preferred --all-topic-partitions",
            "ottla leader-election --election-type preferred --topic orders --partition 0",
        ],
        "transactions" => &[
            "ottla transactions waiting",
            "ottla transactions list",
            "ottla transactions describe --transactional-id billing",
        ],
        "schemas" => &[
            "ottla schemas list",
            "ottla schemas register --subject orders-value order.avsc",
            "ottla schemas compare --subject orders-value 1 2",
        ],
        "features" => &["ottla features describe", "ottla features upgrade --release-version 4.4"],
        "cluster" => &["ottla cluster cluster-id", "ottla cluster list-endpoints"],
        "storage" => &[
            "ottla storage backup --config server.properties --to /backup/monday",
            "ottla storage backup --config server.properties --to /backup/monday --paused",
            "ottla storage new-cluster --config server.properties",
            "ottla storage format --config server.properties --cluster-id staging --add-scram 'SCRAM-SHA-512=[name=ada,password=secret]'",
        ],
        "takeover" => &[
            "ottla takeover --check --config server.properties",
            "ottla takeover --finish --config server.properties",
        ],
        "mirror" => &[
            "ottla mirror start --from old-kafka:9092 --command-config old.properties --topic '*'",
            "ottla mirror status --wait",
            "ottla mirror verify",
            "ottla mirror promote",
        ],
        "restore" => &[
            "ottla restore --from s3://my-bucket/ottla --dry-run",
            "ottla restore --from s3://my-bucket/ottla",
            "ottla restore --hand-over",
        ],
        "remote" => &[
            "ottla remote --describe",
            "ottla remote --describe --objects --topic orders --partitions 0",
            "ottla remote --verify --topic orders",
        ],
        "dlq" => &[
            "ottla dlq list --group workers",
            "ottla dlq show --group workers --dead-letter 0:17",
            "ottla dlq redrive --group workers --search timeout",
            "ottla dlq redrive --group workers --all --rate 500 --execute",
        ],
        "import" => &[
            "ottla import --topic orders orders.jsonl",
            "ottla import --topic orders-copy --by-key --new-timestamps orders.csv",
        ],
        "dump-log" => &[
            "ottla dump-log --files ottla-data/broker-1/orders-0",
            "ottla dump-log --files ottla-data/broker-1/orders-0/00000000000000000000.log --print-data-log",
        ],
        "log-dirs" => &[
            "ottla log-dirs --describe --topic-list orders --human-readable",
            "ottla log-dirs --verify --topic-list orders",
        ],
        "audit" => &[
            "ottla audit --resource orders --operation DeleteTopics",
            "ottla audit --principal User:ada --since 2027-01-05T09:00:00",
            "ottla audit --result denied --follow",
        ],
        "timeline" => &[
            "ottla timeline --topic orders",
            "ottla timeline --follow",
            "ottla timeline --limit 1000 | grep 'broker 1'",
        ],
        "watch" => &["ottla watch", "ottla watch --topic orders --interval 1000"],
        "health" => &["ottla health", "ottla health --url http://127.0.0.1:8080 && echo ready"],
        "kubernetes" => &[
            "ottla kubernetes --zone-of worker-1",
            "ottla kubernetes --address-of ottla-broker-0-external",
        ],
        "completions" => &[
            "source <(ottla completions bash)",
            "source <(ottla completions zsh)",
            "ottla completions fish | source",
        ],
        "man" => &["ottla man topics | man -l -", "ottla man --out /usr/local/share/man/man1"],
        _ => &[],
    }
}

/// Appends the examples to each command's help.
pub(super) fn attach(line: Command) -> Command {
    line.mut_subcommands(|command| {
        let lines = of(command.get_name());
        if lines.is_empty() {
            return command;
        }
        let before = command.get_after_help().map(|text| format!("{text}\n\n")).unwrap_or_default();
        let examples = lines.iter().map(|line| format!("\n  {line}")).collect::<String>();
        command.after_help(format!("{before}Examples:{examples}"))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use clap::{CommandFactory, Parser};

    use super::*;
    use crate::Cli;

    /// Splits a shell line into `ottla` commands and their words: quotes group, and a pipe or `&&`
    /// ends a command.
    fn commands(line: &str) -> Vec<Vec<String>> {
        let (mut commands, mut words, mut quoted) = (Vec::new(), Vec::new(), false);
        for piece in line.replace("<(", "| ").replace(')', "").split(' ') {
            if quoted {
                quoted = !piece.ends_with('\'');
            } else if matches!(piece, "|" | "&&" | ">") {
                commands.push(std::mem::take(&mut words));
            } else if let Some(word) = piece.strip_prefix('\'').and_then(|it| it.strip_suffix('\''))
            {
                words.push(word.to_owned());
            } else if piece.starts_with('\'') {
                quoted = true;
            } else {
                words.push(piece.to_owned());
            }
        }
        commands.push(words);
        commands.retain(|words| words.first().is_some_and(|word| word == "ottla"));
        commands
    }

    #[test]
    fn every_command_has_examples_that_parse() {
        for command in Cli::command().get_subcommands() {
            let name = command.get_name();
            let lines = of(name);
            assert!((2..=4).contains(&lines.len()), "{name} has {} examples", lines.len());
            let all: Vec<Vec<String>> = lines.iter().flat_map(|line| commands(line)).collect();
            assert!(all.iter().any(|words| words[1] == name), "{name}: {all:?}");
            for words in all {
                Cli::try_parse_from(&words).unwrap_or_else(|error| panic!("{words:?}\n{error}"));
            }
        }
    }

    #[test]
    fn help_ends_with_the_examples() {
        let mut line = attach(Cli::command());
        let help = line.find_subcommand_mut("timeline").unwrap().render_help().to_string();
        assert!(help.contains("\nExamples:\n  ottla timeline --topic orders\n"), "{help}");
    }
}
