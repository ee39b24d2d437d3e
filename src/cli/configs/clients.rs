//! Quotas and passwords: `--alter` and `--describe` of users, clients and addresses.

use std::io::{BufWriter, Write};

use anyhow::bail;
use serde_json::{Value, json};

use super::change::{Change, Clients};
use super::entity::{ClientType, EntityType};
use crate::kafka_name;
use crate::output::{self, print_json};
use ottla_client::Cluster;
use ottla_client::access::{NewPassword, Quota, random_salt};
use ottla_security::quota::{Entity, Match, Named};
use ottla_security::sasl::Mechanism;
use ottla_types::text::printable;

/// Applies a change, and prints what Kafka's tool prints.
pub(super) async fn alter(
    cluster: &Cluster,
    clients: &Clients,
    change: &Change,
) -> anyhow::Result<()> {
    match change {
        Change::Quotas { entity, set, delete } => {
            check_deleted(cluster, clients, delete).await?;
            cluster.alter_quotas(entity, set, delete).await?;
        }
        Change::Passwords { user, set, delete } => {
            let set = set.iter().map(|new| NewPassword {
                user,
                mechanism: new.mechanism,
                password: &new.password,
                salt: random_salt(),
                iterations: new.iterations,
            });
            let set: Vec<NewPassword<'_>> = set.collect();
            let delete: Vec<(&str, Mechanism)> =
                delete.iter().map(|mechanism| (user.as_str(), *mechanism)).collect();
            cluster.alter_passwords(&set, &delete).await?;
        }
    }
    Ok(writeln!(output::stdout(), "{}", completed(clients))?)
}

/// Names the first that was typed, as Kafka's tool does.
fn completed(clients: &Clients) -> String {
    let Some((client_type, name)) = clients.first() else { return String::new() };
    let plural = EntityType::Client(*client_type).name();
    match name {
        Some(Named::Name(name)) => {
            let singular = plural.trim_end_matches('s');
            format!("Completed updating config for {singular} {}.", printable(name))
        }
        _ => format!("Completed updating default config for {plural} in the cluster."),
    }
}

/// Refuses to delete quotas that are not set: the name may be mistyped.
async fn check_deleted(
    cluster: &Cluster,
    clients: &Clients,
    delete: &[String],
) -> anyhow::Result<()> {
    if delete.is_empty() {
        return Ok(());
    }
    let present = quotas(cluster, clients).await?;
    let is_set =
        |key: &&String| present.iter().any(|(_, all)| all.iter().any(|(it, _)| it == *key));
    let invalid: Vec<&str> = delete.iter().filter(|key| !is_set(key)).map(String::as_str).collect();
    if !invalid.is_empty() {
        bail!("Invalid config(s): {}; nothing of that is set, see --describe", invalid.join(","));
    }
    Ok(())
}

async fn quotas(cluster: &Cluster, clients: &Clients) -> anyhow::Result<Vec<(Entity, Vec<Quota>)>> {
    let components = clients.iter().map(|(client_type, name)| {
        let wanted = match name {
            Some(Named::Name(name)) => Match::Name(name.clone()),
            Some(Named::Default) => Match::Default,
            None => Match::Any,
        };
        let entity_type = match client_type {
            ClientType::User => "user",
            ClientType::Client => "client-id",
            ClientType::Ip => "ip",
        };
        (entity_type, wanted)
    });
    let components: Vec<(&str, Match)> = components.collect();
    let mut found = cluster.describe_quotas(&components, true).await?;
    found.iter_mut().for_each(|(_, quotas)| quotas.sort_by(|(one, _), (next, _)| one.cmp(next)));
    Ok(found)
}

pub(super) async fn describe(
    cluster: &Cluster,
    clients: &Clients,
    as_json: bool,
) -> anyhow::Result<()> {
    let (mut lines, mut values) = (Vec::new(), Vec::new());
    for (entity, quotas) in quotas(cluster, clients).await? {
        lines.push(quota_line(&entity, &quotas, kafka_name::is_used()));
        let parts = entity.parts().map(|(entity_type, name)| (entity_type, name.name()));
        values.push(json!({"entity": Value::from_iter(parts), "quotas": Value::from_iter(quotas)}));
    }
    // Only a name has a password, not the default, and only a user.
    if let [(ClientType::User, name @ (None | Some(Named::Name(_))))] = clients {
        let name = name.as_ref().and_then(Named::name);
        for (user, mechanisms) in cluster.describe_passwords(name).await? {
            let credentials =
                mechanisms.iter().map(|(it, n)| json!({"mechanism": it.name(), "iterations": n}));
            values.push(json!({"entity": {"user": user}, "scram_credentials": Value::from_iter(credentials)}));
            let mechanisms =
                mechanisms.iter().map(|(it, n)| format!("{}=iterations={n}", it.name()));
            lines.push(format!(
                "SCRAM credential configs for user-principal '{}' are {}",
                printable(&user),
                mechanisms.collect::<Vec<_>>().join(", ")
            ));
        }
    }
    if as_json {
        return Ok(print_json(&values.into())?);
    }
    if lines.is_empty() {
        eprintln!("Nothing is set for them");
    }
    let mut out = BufWriter::new(output::stdout());
    lines.iter().try_for_each(|line| writeln!(out, "{line}"))?;
    Ok(out.flush()?)
}

fn quota_line(entity: &Entity, quotas: &[Quota], as_java: bool) -> String {
    let parts = entity.parts().map(|(entity_type, name)| {
        let entity_type = if entity_type == "user" { "user-principal" } else { entity_type };
        match name {
            Named::Name(name) => format!("{entity_type} '{}'", printable(name)),
            Named::Default => format!("the default {entity_type}"),
        }
    });
    let parts = parts.collect::<Vec<_>>().join(", ");
    let shown = |number: f64| if as_java { java_number(number) } else { number.to_string() };
    let quotas = quotas.iter().map(|(key, value)| format!("{}={}", printable(key), shown(*value)));
    format!("Quota configs for {parts} are {}", quotas.collect::<Vec<_>>().join(", "))
}

/// Formats a number as Java's `Double.toString`: 1024.0, but 1.048576E7.
fn java_number(number: f64) -> String {
    if (1e-3..1e7).contains(&number) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::*;

    #[test]
    fn quota_output_matches_kafka() {
        let name = |name: &str| Some(Named::Name(name.to_owned()));
        let quotas = [("producer_byte_rate".to_owned(), 10_485_760.0), ("x".to_owned(), 0.5)];
        let both = Entity { user: name("ada"), client_id: Some(Named::Default), ip: None };
        let begins = "Quota configs for user-principal 'ada', the default client-id are";
        assert_eq!(
            quota_line(&both, &quotas, true),
            format!("{begins} producer_byte_rate=1.048576E7, x=0.5")
        );
        assert_eq!(
            quota_line(&both, &quotas, false),
            format!("{begins} producer_byte_rate=10485760, x=0.5")
        );
        for (clients, expected) in [
            ([(ClientType::User, name("ada"))], "Completed updating config for user ada."),
            ([(ClientType::Ip, name("::1"))], "Completed updating config for ip ::1."),
            (
                [(ClientType::Client, Some(Named::Default))],
                "Completed updating default config for clients in the cluster.",
            ),
        ] {
            assert_eq!(completed(&clients), expected);
        }
    }

    #[test]
    fn quota_values_are_formatted_as_java_doubles() {
        for (number, expected) in [
            (1.0, "1.0"),
            (9_999_999.0, "9999999.0"),
            (1e7, "1.0E7"),
            (104_857_600.0, "1.048576E8"),
            (0.5, "0.5"),
            (0.000_5, "5.0E-4"),
        ] {
            assert_eq!(java_number(number), expected);
        }
    }
}
