//! A whole Ottla node as the software of a machine.

use std::sync::Arc;

use ottla_broker::Server;
use ottla_config::BrokerConfig;

use super::machine::Machine;
use crate::workload::member::SESSION;

/// Returns the `server.properties` of node `id` in a cluster with the voters `1..=voters`; all
/// nodes have `more`. Other nodes are brokers only. `letter` begins the names of their machines.
pub fn properties(letter: char, id: i32, voters: i32, more: &str) -> String {
    let (roles, controller) = match id <= voters {
        true => ("broker,controller", format!(",CONTROLLER://{letter}{id}:9093")),
        false => ("broker", String::new()),
    };
    let session = SESSION.as_millis();
    let voters: Vec<String> = (1..=voters).map(|id| format!("{id}@{letter}{id}:9093")).collect();
    format!(
        "process.roles={roles}\nnode.id={id}\n\
         controller.quorum.voters={}\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://{letter}{id}:9092{controller}\n\
         log.dirs=/data\nnum.recovery.threads.per.data.dir=1\n\
         default.replication.factor=3\nmin.insync.replicas=2\n\
         offsets.topic.num.partitions=2\noffsets.topic.replication.factor=3\n\
         transaction.state.log.num.partitions=2\ntransaction.state.log.replication.factor=3\n\
         auto.create.topics.enable=false\n\
         group.initial.rebalance.delay.ms=100\ngroup.min.session.timeout.ms=100\n\
         group.consumer.session.timeout.ms={session}\ngroup.consumer.min.session.timeout.ms=100\n\
         group.consumer.heartbeat.interval.ms=100\ngroup.consumer.min.heartbeat.interval.ms=50\n\
         ottla.quorum.replace.after.ms=3000\nottla.scrub.interval.ms=2000\n{more}",
        voters.join(",")
    )
}

/// Runs a node until it stops, by itself or as it is told. If the machine crashes, the node is dropped as it is.
pub async fn run(machine: Arc<Machine>, properties: String) -> turmoil::Result {
    let config = BrokerConfig::load(&properties, &[], |_| None)?;
    let seams = machine.seams();
    match Server::start(config, seams).await {
        Ok(server) => {
            let server = Arc::new(server);
            machine.runs(&server);
            let failure = tokio::select! {
                biased;
                reason = server.failed() => Some(reason),
                () = machine.stop.notified() => None,
            };
            match failure {
                Some(reason) => machine.trace.note(&machine.name, format_args!("stops: {reason}")),
                None => Arc::into_inner(server).ok_or("the node is still looked at")?.stop().await,
            }
        }
        Err(error) => {
            machine.trace.note(&machine.name, format_args!("does not start: {error}"));
        }
    }
    Ok(())
}
