//! An administrator who adds a Deny through each node during the outage. A session after one has succeeded, no broker
//! without a session may serve unless it has that ACL, and none may change the denied group's config when the cut heals.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, try_join_all};
use ottla_net::HostPort;
use ottla_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_security::acl::Acl;
use ottla_types::TopicPartition;
use parking_lot::Mutex;

use super::plan::{OutagePlan, PAIRS, START};
use crate::client::Client;
use crate::invariants::CONFIRMED;
use crate::workload::Surroundings;
use crate::workload::rules::{Held, is_made};
use crate::world::machine::Machine;

const PAUSE: Duration = Duration::from_millis(300);

/// The groups that were denied, each with the time of the response.
#[derive(Clone, Default)]
pub struct Revocations(Arc<Mutex<Vec<(String, Duration)>>>);

impl Revocations {
    pub async fn run(self, around: Surroundings, plan: OutagePlan) -> turmoil::Result {
        let nodes = (1..=around.nodes).filter(|_| plan.changes_acls).map(|node| {
            let (revoking, trying) =
                (self.revoke_at(node, &around, plan.end), self.try_at(node, &around, plan.end));
            async { join(revoking, trying).await.1 }
        });
        try_join_all(nodes).await.map(drop)
    }

    /// Keeps asking that node for what the first revocation forbids. The last request waits there as the outage ends.
    async fn try_at(&self, node: i32, around: &Surroundings, until: Duration) -> turmoil::Result {
        let mut client = around.client("denied");
        while around.trace.now() < until {
            let first = self.0.lock().first().cloned();
            if let Some((group, _)) = first.filter(|(_, at)| around.trace.now() > *at + CONFIRMED)
                && is_altered(&mut client, &address(node), &group).await
            {
                return Err(
                    format!("n{node} has changed the config of {group} by a revoked ACL").into()
                );
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    async fn revoke_at(&self, node: i32, around: &Surroundings, until: Duration) {
        let (group, broker) = (format!("revoked-{node}"), address(node));
        let (rule, mut client) = (Held { group, host: Acl::ANY, broker }, around.client("revoker"));
        // At different times, so that some come after a late cut.
        let first = START + PAUSE * node.unsigned_abs().pow(2);
        tokio::time::sleep(first.saturating_sub(around.trace.now())).await;
        while around.trace.now() < until {
            if is_made(&mut client, &rule).await {
                around.trace.note("revoker", format_args!("n{node} has denied {}", rule.group));
                return self.0.lock().push((rule.group, around.trace.now()));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    pub fn check(&self, machines: &[Arc<Machine>], now: Duration) -> Result<(), String> {
        for (group, at) in self.0.lock().iter().filter(|(_, at)| now > *at + CONFIRMED) {
            if let Some(machine) =
                machines.iter().find(|it| serves_without(it, group) == Some(true))
            {
                return Err(format!(
                    "n{} serves without the ACL that denies {group} since {at:?}",
                    machine.id
                ));
            }
        }
        Ok(())
    }
}

fn address(node: i32) -> HostPort {
    HostPort::new(format!("n{node}"), 9092)
}

async fn is_altered(client: &mut Client, broker: &HostPort, group: &str) -> bool {
    const GROUP: i8 = 32;
    const DELETE: i8 = 1;
    let config = AlterableConfig {
        name: "consumer.session.timeout.ms".into(),
        config_operation: DELETE,
        value: None,
    };
    let resource = AlterConfigsResource {
        resource_type: GROUP,
        resource_name: group.into(),
        configs: vec![config],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response = client.ask(broker, &request).await;
    response.is_ok_and(|it| it.responses.iter().all(|it| it.error_code == 0))
}

/// Looks at the partition that prefers this node as its leader.
fn serves_without(machine: &Machine, group: &str) -> Option<bool> {
    // A paused process answers nothing, and its clock stands still until it goes on.
    let server = machine.server().filter(|_| !machine.pause.is_on())?;
    let replicas = server.replicas().filter(|it| !it.is_live())?;
    let replica = replicas.partition(&TopicPartition::new(PAIRS, machine.id - 1)).ok()?;
    Some(
        replica.check_live().is_ok()
            && replicas.image().access.acls.iter().all(|it| it.name != group),
    )
}
