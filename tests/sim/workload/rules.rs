//! An administrator who makes and removes ACLs. Once a broker has acknowledged a rule, it has to
//! hold there: whatever fails, the broker may do nothing against it any more.

use std::time::Duration;

use ottla_net::HostPort;
use ottla_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use ottla_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ottla_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_security::ANONYMOUS;
use ottla_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::ErrorCode;

use super::Surroundings;
use crate::client::Client;

/// The properties of nodes that keep rules. All clients are anonymous, and what no rule is about is open.
pub const PROPERTIES: &str = "authorizer.class.name=\
    org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true\n";

/// Kafka's number for the configuration of a group.
const GROUP: i8 = 32;
/// All clients come from every one of these.
const HOSTS: [&str; 3] = [Acl::ANY, "192.168.0.0/16", "10.0.0.0/0"];
/// The longest pause between two requests, in milliseconds.
const PAUSE_MS: u64 = 60;

/// A rule that nobody may use a group, and the broker that has acknowledged it.
pub struct Held {
    pub group: String,
    pub host: &'static str,
    pub broker: HostPort,
}

/// Makes, tries and removes rules until `until`.
pub async fn run(around: Surroundings, until: Duration) -> turmoil::Result {
    let (random, mut client) = (around.random("keeper"), around.client("keeper"));
    let mut held: Vec<Held> = Vec::new();
    let mut made = 0_u32;
    while around.trace.now() < until {
        let at = usize::try_from(random.below(held.len().max(1) as u64))?;
        match random.below(8) {
            0 | 1 => {
                made += 1;
                let host = HOSTS[usize::try_from(random.below(HOSTS.len() as u64))?];
                let rule = Held { group: format!("guarded-{made}"), host, broker: client.any() };
                if is_made(&mut client, &rule).await {
                    let Held { group, host, broker } = &rule;
                    around.trace.note("keeper", format_args!("{broker} closes {group} to {host}"));
                    // The broker has to know it by now.
                    check(&around, &mut client, &rule).await?;
                    held.push(rule);
                }
            }
            2 if !held.is_empty() => {
                // It may be gone as soon as that is asked for.
                let Held { group, broker, .. } = held.swap_remove(at);
                around.trace.note("keeper", format_args!("opens {group} again"));
                remove(&mut client, &broker, &group).await;
            }
            _ => {
                let Some(rule) = held.get(at) else { continue };
                check(&around, &mut client, rule).await?;
            }
        }
        tokio::time::sleep(Duration::from_millis(random.below(PAUSE_MS))).await;
    }
    Ok(())
}

/// Tries what the rule forbids.
async fn check(around: &Surroundings, client: &mut Client, rule: &Held) -> turmoil::Result {
    let Held { group, broker, .. } = rule;
    if let Some(code) = used(client, broker, group).await {
        around.recorder.answered();
        if code != ErrorCode::GroupAuthorizationFailed.code() {
            let broker = &broker.host;
            return Err(format!("{broker} has closed {group}, and lets it be used").into());
        }
    }
    Ok(())
}

pub async fn is_made(client: &mut Client, rule: &Held) -> bool {
    let creation = AclCreation {
        resource_type: ResourceType::Group.code(),
        resource_name: rule.group.as_str().into(),
        resource_pattern_type: PatternType::Literal.code(),
        principal: ANONYMOUS.into(),
        host: rule.host.into(),
        operation: Operation::All.code(),
        permission_type: Permission::Deny.code(),
    };
    // Without this, any rule about the group would close it.
    let (host, permission_type) = (Acl::ANY.into(), Permission::Allow.code());
    let allowed = AclCreation { host, permission_type, ..creation.clone() };
    let request = CreateAclsRequest { creations: vec![creation, allowed] };
    let answer = client.ask(&rule.broker, &request).await;
    answer.is_ok_and(|answer| answer.results.iter().all(|result| result.error_code == 0))
}

async fn remove(client: &mut Client, broker: &HostPort, group: &str) {
    const ANY: i8 = 1;
    let filter = DeleteAclsFilter {
        resource_type_filter: ResourceType::Group.code(),
        resource_name_filter: Some(group.into()),
        pattern_type_filter: PatternType::Literal.code(),
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    // Whether that was done need not be known.
    let _ = client.ask(broker, &DeleteAclsRequest { filters: vec![filter] }).await;
}

/// Returns the broker's answer to somebody who uses the group; none if it does not answer.
async fn used(client: &mut Client, broker: &HostPort, group: &str) -> Option<i16> {
    let resource = DescribeConfigsResource {
        resource_type: GROUP,
        resource_name: group.into(),
        ..Default::default()
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let answer = client.ask(broker, &request).await.ok()?;
    answer.results.first().map(|result| result.error_code)
}
