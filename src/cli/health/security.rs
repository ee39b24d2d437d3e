//! Finds what stands open in a cluster, by the configurations of its brokers.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;

use serde_json::json;

use crate::connection::NodesArgs;
use crate::output::{self, print_json};
use ottla_client::configs::{Resource, ResourceType};
use ottla_config::http::{is_loopback, parse_address};
use ottla_security::ANONYMOUS;
use ottla_types::text::printable;

/// A broker's configuration.
type Configs = BTreeMap<String, String>;

/// Prints what is open on each broker.
pub(super) async fn run(nodes: &NodesArgs, as_json: bool) -> anyhow::Result<ExitCode> {
    let (cluster, _) = nodes.connect("ottla-health").await?;
    let mut out = output::stdout();
    let mut problems = Vec::new();
    for node in cluster.nodes().await?.into_keys() {
        let name = node.to_string();
        let resource = Resource { resource_type: ResourceType::Broker, name };
        let described = cluster.describe_config(&resource).await?;
        let configs: Configs =
            described.into_iter().filter_map(|it| Some((it.name, it.value?))).collect();
        problems.extend(findings(&configs).into_iter().map(|finding| (node, finding)));
    }
    match &problems[..] {
        all if as_json => print_json(
            &all.iter().map(|(node, it)| json!({"broker": node, "problem": it})).collect(),
        )?,
        [] => writeln!(out, "No security problems found.")?,
        all => all
            .iter()
            .try_for_each(|(node, it)| writeln!(out, "broker {node}: {}", printable(it)))?,
    }
    Ok(if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns a sentence for everything that is open, with the key that closes it.
fn findings(configs: &Configs) -> Vec<String> {
    let value = |key: &str| configs.get(key).map_or("", String::as_str);
    let is_true = |key: &str| value(key).eq_ignore_ascii_case("true");
    let mut found = Vec::new();
    let map: BTreeMap<String, &str> = value("listener.security.protocol.map")
        .split(',')
        .filter_map(|item| item.split_once(':'))
        .map(|(name, protocol)| (name.trim().to_uppercase(), protocol.trim()))
        .collect();
    for listener in value("listeners").split(',') {
        let Some((name, address)) = listener.trim().split_once("://") else { continue };
        let name = name.to_uppercase();
        let protocol = map.get(&name).copied().unwrap_or(&name).to_uppercase();
        match protocol.as_str() {
            "PLAINTEXT" => found.push(format!(
                "whoever reaches {name} at {address} is let in, and may listen to others: give it \
                 SASL_SSL in listener.security.protocol.map"
            )),
            "SASL_PLAINTEXT" => found.push(format!(
                "what passes {name} at {address} can be read on the way: give it SASL_SSL in \
                 listener.security.protocol.map"
            )),
            _ => {}
        }
    }
    if value("authorizer.class.name").is_empty() {
        found.push("everybody may do everything: set authorizer.class.name".to_owned());
    } else if is_true("allow.everyone.if.no.acl.found") {
        found.push(
            "everybody may use resources that have no ACL: see allow.everyone.if.no.acl.found"
                .to_owned(),
        );
    }
    if value("ottla.audit.enable").eq_ignore_ascii_case("false") {
        found.push(
            "what is done through it stays out of the audit log: see ottla.audit.enable".to_owned(),
        );
    }
    if value("super.users").split(';').any(|user| user.trim() == ANONYMOUS) {
        let message = "unauthenticated clients may do everything: see super.users";
        found.push(message.to_owned());
    }
    if is_true("ottla.http.allow.anonymous") {
        let listeners = value("ottla.http.listeners").split(',');
        let open = listeners.filter_map(|it| parse_address(it).ok());
        for address in open.filter(|address| !is_loopback(&address.host)) {
            found.push(format!(
                "other machines reach the console at {address}: see ottla.http.allow.anonymous"
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(pairs: &[(&str, &str)]) -> Vec<String> {
        let pairs = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        findings(&pairs.collect())
    }

    #[test]
    fn secured_cluster_has_no_security_findings() {
        let closed = [
            ("listeners", "A://:9092,SASL_SSL://:9093"),
            ("listener.security.protocol.map", "A:SASL_SSL"),
            ("authorizer.class.name", "StandardAuthorizer"),
            ("super.users", "User:admin"),
            ("ottla.http.listeners", "http://127.0.0.1:8080"),
        ];
        assert_eq!(found(&closed), Vec::<String>::new());
    }

    #[test]
    fn security_findings_name_the_config_key_to_change() {
        let open = found(&[
            ("listeners", "PLAINTEXT://:9092,B://:9093"),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,B:SASL_PLAINTEXT"),
            ("authorizer.class.name", "x"),
            ("allow.everyone.if.no.acl.found", "true"),
            ("super.users", "User:admin;User:ANONYMOUS"),
            ("ottla.audit.enable", "false"),
            ("ottla.http.allow.anonymous", "true"),
            ("ottla.http.listeners", "http://0.0.0.0:8080,http://127.0.0.1:8081"),
        ]);
        let said = [
            "whoever reaches PLAINTEXT at :9092",
            "what passes B at :9093",
            "everybody may use resources that have no ACL",
            "stays out of the audit log",
            "unauthenticated clients may do everything",
            "the console at 0.0.0.0:8080",
        ];
        assert_eq!(open.len(), said.len(), "{open:#?}");
        assert!(open.iter().zip(said).all(|(found, said)| found.contains(said)), "{open:#?}");
        assert!(found(&[]).iter().any(|it| it.contains("everybody may do everything")));
    }
}
