//! Tools conclude nothing from a list that lacks the entries of one coordinator.

use std::process::Output;
use std::time::Duration;

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::harness::{Cluster, eventually};

const PATIENCE: Duration = Duration::from_secs(60);

const ONE_REPLICA: &str = "offsets.topic.num.partitions=1\noffsets.topic.replication.factor=1\n\
    transaction.state.log.num.partitions=1\ntransaction.state.log.replication.factor=1\n\
    transaction.state.log.min.isr=1\n";

const RESET_ALL: &str =
    "consumer-groups --reset-offsets --all-groups --all-topics --shift-by 0 --execute";

const FIND_HANGING: &str = "transactions find-hanging --topic t --max-transaction-timeout 0";

fn run(cluster: &Cluster, line: &str) -> String {
    cluster.ottla(&Vec::from_iter(line.split(' ')))
}

fn attempt(cluster: &Cluster, line: &str) -> Output {
    cluster.ottla_output(&Vec::from_iter(line.split(' ')))
}

fn assert_refused(cluster: &Cluster, line: &str, reason: &str) {
    eventually(&format!("`{line}` to say: {reason}"), || {
        let output = attempt(cluster, line);
        assert!(!output.status.success(), "{line}: {output:?}");
        String::from_utf8_lossy(&output.stderr).contains(reason).then_some(())
    });
}

fn with_a_group(extra: &str) -> Cluster {
    let cluster = Cluster::start(3, &format!("{ONE_REPLICA}{extra}"));
    run(&cluster, "topics --create --topic t --partitions 1 --replication-factor 3");
    cluster.await_in_sync("t", 3);
    run(
        &cluster,
        "consumer-groups --reset-offsets --group billing --topic t --to-latest --execute",
    );
    cluster
}

fn open_transaction(cluster: &Cluster) -> BaseProducer {
    let mut config = cluster.client();
    config.set("transactional.id", "payments").set("transaction.timeout.ms", "600000");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    producer.send(BaseRecord::<(), _>::to("t").payload("pay 100")).unwrap();
    producer.flush(PATIENCE).unwrap();
    producer
}

#[test]
fn change_of_all_groups_fails_while_one_coordinator_is_offline() {
    let mut cluster = with_a_group("");
    let coordinator = cluster.leader("__consumer_offsets", 0);
    cluster.kill(coordinator);
    cluster.await_brokers(2);
    for line in [
        RESET_ALL,
        "consumer-groups --delete --all-groups",
        "share-groups --delete --all-groups",
        "streams-groups --delete --all-groups",
    ] {
        let line = format!("{line} --timeout 500");
        assert_refused(&cluster, &line, "__consumer_offsets-0 has no leader");
    }
    eventually("a partial list, as in Kafka", || {
        attempt(&cluster, "consumer-groups --list").status.success().then_some(())
    });
    cluster.spawn(coordinator);
    assert!(run(&cluster, &format!("{RESET_ALL} --timeout 60000")).contains("billing"));
}

#[test]
fn change_of_all_groups_fails_while_a_leader_does_not_coordinate() {
    let mut cluster = with_a_group("ottla.quorum.required=true\n");
    let coordinator = cluster.leader("__consumer_offsets", 0);
    // Without the controllers its session ends, and the metadata still names it.
    (1..=3).filter(|id| *id != coordinator).for_each(|id| cluster.kill(id));
    let line = format!("{RESET_ALL} --timeout 500");
    assert_refused(&cluster, &line, "a partition of __consumer_offsets has no coordinator");
}

#[test]
fn transaction_is_not_called_hanging_while_its_coordinator_is_offline() {
    let mut cluster = with_a_group("");
    let producer = open_transaction(&cluster);
    let coordinator = cluster.leader("__transaction_state", 0);
    cluster.kill(coordinator);
    cluster.await_brokers(2);
    cluster.await_in_sync("t", 2);
    for line in [FIND_HANGING, "transactions waiting --topic t"] {
        assert_refused(&cluster, line, "__transaction_state-0 has no leader");
    }
    cluster.spawn(coordinator);
    producer.commit_transaction(PATIENCE).unwrap();
}

#[test]
fn transaction_is_not_called_hanging_because_an_acl_hides_it() {
    let cluster = with_a_group(
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         allow.everyone.if.no.acl.found=true\n",
    );
    let _producer = open_transaction(&cluster);
    run(&cluster, "acls --add --allow-principal User:ada --operation All --transactional-id *");
    eventually("the ACL at the coordinator", || {
        (!run(&cluster, "transactions list").contains("payments")).then_some(())
    });
    assert_refused(&cluster, FIND_HANGING, "Describe on all transactional ids");
}

#[test]
fn offline_partition_is_not_called_free_of_transactions() {
    let mut cluster = Cluster::start(3, "");
    run(&cluster, "topics --create --topic t --replica-assignment 3");
    cluster.await_in_sync("t", 1);
    cluster.kill(3);
    cluster.await_brokers(2);
    for line in [FIND_HANGING, "transactions waiting --topic t"] {
        assert_refused(&cluster, line, "t-0 has no leader");
    }
}

#[test]
fn promotion_waits_for_a_group_whose_coordinator_is_offline_at_the_source() {
    let (mut source, here) = (with_a_group(""), Cluster::start(1, ""));
    let coordinator = source.leader("__consumer_offsets", 0);
    source.kill(coordinator);
    source.await_brokers(2);
    let from = source.bootstrap();
    run(&here, &format!("mirror start --from {from} --topic t --replication-factor 1"));
    assert_refused(&here, "mirror promote --timeout 3", "__consumer_offsets-0 has no leader");
    source.spawn(coordinator);
    run(&here, "mirror promote");
    assert_eq!(run(&here, "consumer-groups --list"), "billing\n");
}
