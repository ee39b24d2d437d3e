//! The command line: `ottla broker`, `ottla dev`, and Kafka's tools by their own names and flags.
//!
//! - one module per command: [`broker`], [`dev`], [`topics`], [`configs`], [`acls`], [`audit`], [`delegation_tokens`], [`console_producer`],
//!   [`console_consumer`], [`console_share_consumer`], [`consumer_groups`], [`share_groups`],
//!   [`streams_groups`], [`producer_perf`], [`consumer_perf`],
//!   [`metadata_quorum`], [`broker_api_versions`], [`delete_records`], [`get_offsets`], [`groups`],
//!   [`leader_election`], [`transactions`], [`schemas`], [`features`], [`cluster`], [`dlq`], [`import`], [`dump_log`], [`log_dirs`], [`timeline`],
//!   [`storage`], [`takeover`], [`mirror`], [`remote`], [`restore`], [`reassign_partitions`], [`brokers`], [`watch`], [`health`], [`kubernetes`], [`completions`], [`manual`]
//! - [`connection`]: flags that tools have in common; [`search_args`]: those that search records;
//!   [`known_cluster`]: where replicas lie; [`missing_topic`]: their warning of a missing
//!   topic; [`examples`]: the end of each command's help; [`kafka_name`]: support for calling tools
//!   by Kafka's names; [`spelling`]: other spellings of options; [`container`]: a node in the place of Kafka's container
//! - [`perf`], [`date_format`], [`findings`], [`table`], [`quorum_table`], [`group_json`]: formatting of output only;
//!   [`output`]: where it goes
//!
//! Output goes to stdout as Kafka prints it. An error is one line on stderr that begins with
//! `Error: ` and says what to do, and the exit code is 1. (An invalid configuration has one line
//! per fault.) If the reader of stdout goes away, that is no error.

#[macro_use]
mod output;

mod acls;
mod audit;
mod broker;
mod broker_api_versions;
mod brokers;
mod cluster;
mod completions;
mod configs;
mod connection;
mod console_consumer;
mod console_producer;
mod console_share_consumer;
mod consumer_groups;
mod consumer_perf;
mod container;
mod date_format;
mod delegation_tokens;
mod delete_records;
mod dev;
mod dlq;
mod dump_log;
mod examples;
mod features;
mod findings;
mod get_offsets;
mod group_json;
mod groups;
mod health;
mod import;
mod kafka_name;
mod known_cluster;
mod kubernetes;
mod leader_election;
mod log_dirs;
mod manual;
mod metadata_quorum;
mod mirror;
mod missing_topic;
mod perf;
mod producer_perf;
mod quorum_table;
mod reassign_partitions;
mod remote;
mod restore;
mod schemas;
mod search_args;
mod share_groups;
mod spelling;
mod storage;
mod streams_groups;
mod table;
mod takeover;
mod timeline;
mod topics;
mod transactions;
mod watch;

use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use ottla_types::text::printable;

/// A Raft-replicated, Kafka-compatible event broker in one binary
#[derive(Debug, Parser)]
#[command(
    name = "ottla",
    version,
    propagate_version = true,
    infer_long_args = true,
    disable_help_subcommand = false,
    after_help = "Start three brokers on this machine: ottla dev\n\
                  Create a topic: ottla topics --create --topic orders --partitions 3"
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Broker(broker::BrokerArgs),
    Dev(dev::DevArgs),
    Brokers(brokers::BrokersArgs),
    Balance(brokers::BalanceArgs),
    #[command(alias = "kafka-topics")]
    Topics(topics::TopicsArgs),
    #[command(alias = "kafka-configs")]
    Configs(configs::ConfigsArgs),
    #[command(alias = "kafka-acls")]
    Acls(acls::AclsArgs),
    #[command(alias = "kafka-delegation-tokens")]
    DelegationTokens(delegation_tokens::DelegationTokensArgs),
    #[command(alias = "kafka-console-producer", visible_alias = "produce")]
    ConsoleProducer(console_producer::ConsoleProducerArgs),
    #[command(alias = "kafka-console-consumer", visible_alias = "consume")]
    ConsoleConsumer(console_consumer::ConsoleConsumerArgs),
    #[command(alias = "kafka-consumer-groups")]
    ConsumerGroups(consumer_groups::ConsumerGroupsArgs),
    #[command(alias = "kafka-console-share-consumer")]
    ConsoleShareConsumer(console_share_consumer::ConsoleShareConsumerArgs),
    #[command(alias = "kafka-share-groups")]
    ShareGroups(share_groups::ShareGroupsArgs),
    #[command(alias = "kafka-streams-groups")]
    StreamsGroups(streams_groups::StreamsGroupsArgs),
    #[command(alias = "kafka-producer-perf-test")]
    ProducerPerfTest(producer_perf::ProducerPerfArgs),
    #[command(alias = "kafka-consumer-perf-test")]
    ConsumerPerfTest(consumer_perf::ConsumerPerfArgs),
    #[command(alias = "kafka-metadata-quorum")]
    MetadataQuorum(metadata_quorum::MetadataQuorumArgs),
    #[command(alias = "kafka-delete-records")]
    DeleteRecords(delete_records::DeleteRecordsArgs),
    #[command(alias = "kafka-broker-api-versions")]
    BrokerApiVersions(broker_api_versions::BrokerApiVersionsArgs),
    #[command(alias = "kafka-get-offsets")]
    GetOffsets(get_offsets::GetOffsetsArgs),
    #[command(alias = "kafka-groups")]
    Groups(groups::GroupsArgs),
    #[command(alias = "kafka-leader-election")]
    LeaderElection(leader_election::LeaderElectionArgs),
    #[command(alias = "kafka-reassign-partitions")]
    ReassignPartitions(reassign_partitions::ReassignPartitionsArgs),
    #[command(alias = "kafka-transactions")]
    Transactions(transactions::TransactionsArgs),
    Schemas(schemas::SchemasArgs),
    #[command(alias = "kafka-features")]
    Features(features::FeaturesArgs),
    #[command(alias = "kafka-cluster")]
    Cluster(cluster::ClusterArgs),
    #[command(alias = "kafka-storage")]
    Storage(storage::StorageArgs),
    Takeover(takeover::TakeoverArgs),
    Mirror(mirror::MirrorArgs),
    Remote(remote::RemoteArgs),
    Restore(restore::RestoreArgs),
    Dlq(dlq::DlqArgs),
    Import(import::ImportArgs),
    #[command(alias = "kafka-dump-log")]
    DumpLog(dump_log::DumpLogArgs),
    #[command(alias = "kafka-log-dirs")]
    LogDirs(log_dirs::LogDirsArgs),
    Timeline(timeline::TimelineArgs),
    Audit(audit::AuditArgs),
    Watch(watch::WatchArgs),
    Health(health::HealthArgs),
    Kubernetes(kubernetes::KubernetesArgs),
    Completions(completions::CompletionsArgs),
    Man(manual::ManArgs),
}

/// Runs one command line and returns its exit code. Not generic, because everything it calls would
/// then be compiled again with the binary.
pub fn run(args: Vec<OsString>) -> ExitCode {
    let cli = match parse(&args) {
        Ok(cli) => cli,
        Err(error) => return report_parse_error(&error, &command_of(&args)),
    };
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.on_thread_park(ottla_storage::give_back_unused_memory);
    let runtime = match builder.enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return report(&error.into()),
    };
    let outcome = runtime.block_on(execute(cli.command));
    // A blocked read from a terminal cannot be cancelled, so do not wait for it.
    runtime.shutdown_background();
    match outcome {
        Ok(code) => code,
        Err(error) => report(&error),
    }
}

/// Like [`Cli::try_parse_from`], but with examples in each command's help, and with other spellings.
fn parse(args: &[OsString]) -> Result<Cli, clap::Error> {
    let mut line = examples::attach(Cli::command());
    let mut matches = match line.try_get_matches_from_mut(args) {
        Err(error) if error.use_stderr() => {
            line.try_get_matches_from_mut(spelling::respelled(Cli::command(), args))?
        }
        matches => matches?,
    };
    Cli::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut line))
}

async fn execute(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Broker(args) => broker::run(args).await,
        Command::Dev(args) => dev::run(args).await,
        Command::Brokers(args) => brokers::run(args).await,
        Command::Balance(args) => brokers::run_balance(args).await,
        Command::Topics(args) => topics::run(args).await,
        Command::Configs(args) => configs::run(args).await,
        Command::Acls(args) => acls::run(args).await,
        Command::DelegationTokens(args) => delegation_tokens::run(args).await,
        Command::ConsoleProducer(args) => console_producer::run(args).await,
        Command::ConsoleConsumer(args) => console_consumer::run(args).await,
        Command::ConsumerGroups(args) => consumer_groups::run(args).await,
        Command::ConsoleShareConsumer(args) => console_share_consumer::run(args).await,
        Command::ShareGroups(args) => share_groups::run(args).await,
        Command::StreamsGroups(args) => streams_groups::run(args).await,
        Command::ProducerPerfTest(args) => producer_perf::run(args).await,
        Command::ConsumerPerfTest(args) => consumer_perf::run(args).await,
        Command::MetadataQuorum(args) => metadata_quorum::run(args).await,
        Command::DeleteRecords(args) => delete_records::run(args).await,
        Command::BrokerApiVersions(args) => broker_api_versions::run(args).await,
        Command::GetOffsets(args) => get_offsets::run(args).await,
        Command::Groups(args) => groups::run(args).await,
        Command::LeaderElection(args) => leader_election::run(args).await,
        Command::ReassignPartitions(args) => reassign_partitions::run(args).await,
        Command::Transactions(args) => transactions::run(args).await,
        Command::Schemas(args) => schemas::run(args).await,
        Command::Features(args) => features::run(args).await,
        Command::Cluster(args) => cluster::run(args).await,
        Command::Storage(args) => storage::run(args).await,
        Command::Takeover(args) => takeover::run(&args),
        Command::Mirror(args) => mirror::run(args).await,
        Command::Remote(args) => remote::run(args).await,
        Command::Restore(args) => restore::run(args).await,
        Command::Dlq(args) => dlq::run(args).await,
        Command::Import(args) => import::run(args).await,
        Command::DumpLog(args) => dump_log::run(&args),
        Command::LogDirs(args) => log_dirs::run(args).await,
        Command::Audit(args) => audit::run(args).await,
        Command::Timeline(args) => timeline::run(args).await,
        Command::Watch(args) => watch::run(args).await,
        Command::Health(args) => health::run(args).await,
        Command::Kubernetes(args) => kubernetes::run(args).await,
        Command::Completions(args) => completions::run(&args, Cli::command()),
        Command::Man(args) => manual::run(&args, Cli::command()),
    }
}

/// Prints an error in one line, unless it is only that the reader of stdout has gone.
fn report(error: &anyhow::Error) -> ExitCode {
    let is_broken_pipe = error.chain().any(|cause| {
        cause
            .downcast_ref::<io::Error>()
            .is_some_and(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
    });
    if is_broken_pipe {
        return ExitCode::SUCCESS;
    }
    if let Some(broker::WrongConfig(lines)) = error.downcast_ref() {
        lines.iter().for_each(|line| eprintln!("Error: {line}"));
        return ExitCode::FAILURE;
    }
    let exception = kafka_name::exception(error).map(|name| format!(" [{name}]"));
    eprintln!("Error: {}{}", one_line(&format!("{error:#}")), exception.unwrap_or_default());
    ExitCode::FAILURE
}

/// Help and version go to stdout. Every other message of clap becomes a single line on stderr.
fn report_parse_error(error: &clap::Error, command: &str) -> ExitCode {
    match error.kind() {
        ErrorKind::DisplayVersion if kafka_name::is_used() => {
            // If stdout is closed, there is nobody to tell.
            let _ = writeln!(output::stdout(), "{}", kafka_name::version());
            ExitCode::SUCCESS
        }
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            // If stdout is closed, there is nobody to tell.
            let _ = error.print();
            ExitCode::SUCCESS
        }
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            let _ = error.print();
            ExitCode::FAILURE
        }
        _ => {
            eprintln!("{}", parse_error_line(&error.render().to_string(), command));
            ExitCode::FAILURE
        }
    }
}

/// Returns `ottla topics` for `ottla topics --list`, and `ottla` for an unknown command.
fn command_of(args: &[OsString]) -> String {
    let known = Cli::command();
    let named = args.get(1).and_then(|name| known.find_subcommand(name));
    named.map_or_else(|| "ottla".to_owned(), |command| format!("ottla {}", command.get_name()))
}

/// Puts clap's message, its tips and a hint at the help into one line. `command` is for errors
/// without a usage line: clap adds one if flags conflict, but not if a value is invalid.
fn parse_error_line(rendered: &str, command: &str) -> String {
    let usage = rendered
        .split("Usage: ")
        .nth(1)
        .and_then(|usage| usage.lines().next())
        .map(|usage| {
            usage
                .split_whitespace()
                .take_while(|word| !word.starts_with(['[', '<', '-']))
                .collect::<Vec<_>>()
                .join(" ")
        })
        .filter(|command| !command.is_empty())
        .unwrap_or_else(|| command.to_owned());
    let message = rendered.split("Usage: ").next().unwrap_or(rendered);
    let message = message.split("For more information").next().unwrap_or(message);
    let message = one_line(&message.replace("\n\n  tip: ", "; "));
    let message = message.strip_prefix("error: ").unwrap_or(&message);
    format!("Error: {message}; '{usage} --help' lists the options")
}

/// Removes control characters from users' text: they could move the cursor or change colours.
fn one_line(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    printable(&line).into_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn clap_definition_passes_debug_assert() {
        Cli::command().debug_assert();
    }

    #[test]
    fn kafka_command_lines_parse_unchanged() {
        for line in [
            "topics --create --topic quickstart-events --bootstrap-server localhost:9092",
            "topics --describe --topic quickstart-events --bootstrap-server localhost:9092",
            "topics --broker-list a:1 --list --command-config client.properties",
            "configs --bootstrap-server localhost:9092 --entity-type topics --entity-name t --alter \
             --add-config cleanup.policy=[compact,delete],retention.ms=5 --delete-config segment.ms",
            "kafka-configs --describe --all --broker 1 --command-config c.properties --force",
            "kafka-configs --bootstrap-server a:1 --alter --entity-type users --entity-name ada \
             --entity-type clients --entity-name app --add-config producer_byte_rate=1024",
            "configs --alter --user ada --add-config SCRAM-SHA-512=[iterations=8192,password=secret]",
            "configs --describe --ip-defaults --client-defaults --user-defaults",
            "kafka-acls --bootstrap-server localhost:9092 --add --allow-principal User:Bob \
             --allow-principal User:Alice --allow-host 198.51.100.0 --operation Read --operation Write \
             --topic Test-topic",
            "kafka-acls --bootstrap-controller a:1 --remove --deny-principal User:* --deny-host * --force \
             --topic Test- --resource-pattern-type prefixed --command-config c.properties",
            "acls --list --cluster --transactional-id t --delegation-token t --user-principal User:a \
             --principal User:ada --principal User:bob",
            "acls --explain --principal User:ada --operation Read --topic orders --host 10.0.0.7",
            "kafka-delegation-tokens --bootstrap-server a:1 --create --max-life-time-period -1 \
             --command-config c.properties --renewer-principal User:user1",
            "kafka-delegation-tokens --bootstrap-server a:1 --renew --renew-time-period -1 \
             --command-config c.properties --hmac c2VjcmV0",
            "delegation-tokens --expire --expiry-time-period -1 --hmac c2VjcmV0",
            "delegation-tokens --describe --owner-principal User:user1",
            "kafka-reassign-partitions --bootstrap-server a:1 --topics-to-move-json-file t.json \
             --broker-list 5,6 --generate --disable-rack-aware",
            "kafka-reassign-partitions --bootstrap-server a:1 --execute --reassignment-json-file r.json \
             --throttle 50000000 --additional --replica-alter-log-dirs-throttle 100000000 --timeout 10 \
             --disallow-replication-factor-change",
            "kafka-reassign-partitions --bootstrap-server a:1 --reassignment-json-file r.json --verify",
            "reassign-partitions --cancel --reassignment-json-file r.json --preserve-throttles",
            "reassign-partitions --list --command-config c.properties",
            "brokers --list --bootstrap-server a:1",
            "brokers --balance --execute --throttle 1000000",
            "balance --execute --throttle 1000000 --bootstrap-server a:1 --command-config c.properties",
            "brokers --decommission 3 --throttle 1000000",
            "brokers --replace 3 --with 4",
            "kafka-reassign-partitions --bootstrap-controller a:1 --list",
            "kafka-cluster unregister --bootstrap-server a:1 --id 4",
            "console-producer --topic t --bootstrap-server localhost:9092",
            "console-producer --broker-list a:1 --topic t --property parse.key=true \
             --property key.separator=:",
            "console-producer --topic t --reader-property parse.headers=true --sync \
             --producer-property acks=1 --compression-codec lz4 --request-required-acks -1 \
             --timeout 10 --max-block-ms 5000 --batch-size 1000 --producer.config p.properties",
            "console-consumer --topic quickstart-events --from-beginning --bootstrap-server a:1",
            "console-consumer --topic t --partition 0 --offset earliest --max-messages 1",
            "console-consumer --topic t --group g --from-beginning --bootstrap-server a:1",
            "console-consumer --include t.* --timeout-ms 100 --isolation-level read_committed \
             --property print.key=true --formatter-property print.offset=true \
             --consumer-property fetch.min.bytes=1 --consumer.config c.properties",
            "producer-perf-test --topic t --num-records 1000 --record-size 100 --throughput -1 \
             --producer-props bootstrap.servers=localhost:9092 acks=1 linger.ms=5 --print-metrics",
            "producer-perf-test --topic t --num-records 10 --payload-file f --throughput 1.5 \
             --producer.config p.properties",
            "consumer-perf-test --bootstrap-server a:1 --topic t --messages 1000 --hide-header \
             --show-detailed-stats --reporting-interval 100 --timeout 1000 --from-latest",
            "metadata-quorum --bootstrap-server localhost:9092 describe --status",
            "metadata-quorum --bootstrap-controller a:1 describe --replication --human-readable",
            "metadata-quorum --bootstrap-server a:1 remove-controller --controller-id 1 \
             --controller-directory-id AAAAAAAAAAAAAAAAAAAAAQ --dry-run --unregister",
            "metadata-quorum --bootstrap-server a:1 --command-config c.properties add-controller --dry-run",
            "metadata-quorum --unsafe-recover --config server.properties --override node.id=1 --yes",
            "broker-api-versions --bootstrap-server localhost:9092",
            "kafka-delete-records --bootstrap-server a:1 --offset-json-file offsets.json \
             --command-config c.properties",
            "kafka-get-offsets --bootstrap-server a:1 --topic t --time -1 --command-config c.properties",
            "get-offsets --topic-partitions t:0-3,u --exclude-internal-topics",
            "kafka-groups --bootstrap-server a:1 --list --consumer",
            "kafka-leader-election --bootstrap-server a:1 --election-type preferred --all-topic-partitions",
            "leader-election --election-type UNCLEAN --topic t --partition 0",
            "kafka-transactions --bootstrap-server a:1 list --duration-filter -1 \
             --transactional-id-pattern b.*",
            "kafka-transactions --bootstrap-server a:1 describe --transactional-id b",
            "kafka-transactions --bootstrap-server a:1 describe-producers --topic t --partition 0 \
             --broker-id 1",
            "kafka-transactions --bootstrap-server a:1 find-hanging --topic t --partition 0 \
             --max-transaction-timeout 5",
            "kafka-transactions --bootstrap-server a:1 abort --topic t --partition 0 --start-offset 5",
            "kafka-transactions --bootstrap-server a:1 abort --topic t --partition 0 --producer-id 1 \
             --producer-epoch 2 --coordinator-epoch -1",
            "kafka-transactions --bootstrap-server a:1 forceTerminateTransaction --transactionalId b",
            "kafka-features --bootstrap-server a:1 describe --node-id 1",
            "features upgrade --release-version 4.4 --dry-run --bootstrap-server a:1",
            "features downgrade --metadata 4.3-IV0 --feature group.version=1 --unsafe",
            "features disable --feature group.version",
            "kafka-cluster cluster-id --bootstrap-server a:1",
            "consumer-groups --bootstrap-server localhost:9092 --list --state --type",
            "consumer-groups --bootstrap-server localhost:9092 --describe --group my-group",
            "consumer-groups --describe --all-groups --members --verbose --timeout 100",
            "consumer-groups --reset-offsets --group g --topic t:0,1 --shift-by -5 --execute \
             --command-config c.properties",
            "kafka-consumer-groups --delete-offsets --group g --topic t",
            "kafka-share-groups --bootstrap-server a:1 --describe --group g --members --timeout 100",
            "kafka-streams-groups --bootstrap-server a:1 --describe --group g --topology --timeout 100",
            "kafka-console-share-consumer --bootstrap-server a:1 --topic t --reject --consumer-config c \
             --property print.delivery=true --reject-message-on-error --timeout-ms 100",
            "dump-log --files 00000000000000000000.log,b.log --print-data-log --deep-iteration \
             --cluster-metadata-decoder",
            "log-dirs --describe --bootstrap-server localhost:9092",
            "kafka-log-dirs --describe --bootstrap-server a:1 --topic-list t,u --broker-list 1,2 \
             --command-config c.properties",
            "log-dirs --alter --broker 1 --topic-partition t-0 --to /d",
            "log-dirs --verify --bootstrap-server a:1 --topic-list t,u --broker-list 1,2 --throttle 1000",
            "broker --config server.properties --override node.id=1 --override log.dirs=/d",
            "broker server.properties --override node.id=1",
            "dev --brokers 5 --data-dir d --port 19092",
            "dev --port 19092 --controller-port 19192 --http-port 18080",
            "timeline --topic t --limit 5 --follow --bootstrap-server a:1",
            "watch --topic orders --interval 1000 --bootstrap-server a:1",
            "health --url http://127.0.0.1:8080",
            "completions bash",
            "man --out d",
        ] {
            let words = std::iter::once("ottla").chain(line.split_whitespace());
            Cli::try_parse_from(words).unwrap_or_else(|error| panic!("{line}\n{error}"));
        }
    }

    #[test]
    fn help_hides_the_zookeeper_flag() {
        for mut command in Cli::command().get_subcommands().cloned() {
            let help = command.render_long_help().to_string();
            assert!(!help.contains("--zookeeper"), "{}", command.get_name());
        }
    }

    #[test]
    fn parse_errors_are_printed_in_one_line() {
        for (line, says) in [
            ("topics --tpic t", "Error: unexpected argument '--tpic' found; a similar argument"),
            ("tpics", "Error: unrecognized subcommand 'tpics'; a similar subcommand"),
            ("console-producer", "not provided: --topic <TOPIC>; 'ottla console-producer --help'"),
            ("dev --brokers 0", "Error: invalid value '0' for '--brokers <COUNT>'"),
            ("console-consumer --topic t --partition 0 --offset x", "'earliest', 'latest', or"),
        ] {
            let words = std::iter::once("ottla").chain(line.split_whitespace());
            let words: Vec<OsString> = words.map(OsString::from).collect();
            let error = Cli::try_parse_from(&words).unwrap_err();
            let text = parse_error_line(&error.render().to_string(), &command_of(&words));
            assert!(text.contains(says), "{line}: {text}");
            assert_eq!(text.lines().count(), 1, "{text}");
        }
    }

    #[test]
    fn error_line_has_no_newlines_or_control_characters() {
        assert_eq!(
            one_line("topic '\u{1b}[31mred'\n is  unknown"),
            "topic '\u{fffd}[31mred' is unknown"
        );
    }

    #[test]
    fn broken_pipe_exits_with_success() {
        let broken = anyhow::Error::new(io::Error::from(io::ErrorKind::BrokenPipe));
        let wrapped = broken.context("cannot print");
        assert_eq!(format!("{:?}", report(&wrapped)), format!("{:?}", ExitCode::SUCCESS));
    }
}
