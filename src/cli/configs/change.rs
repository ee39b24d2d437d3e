//! Changes by `--alter` for users, clients and addresses: quotas or passwords.

use std::collections::BTreeMap;

use anyhow::bail;

use super::entity::{ClientType, EntityType};
use ottla_security::quota::{Entity, Named, Quantity};
use ottla_security::sasl::Mechanism;
use ottla_security::sasl::scram::MIN_ITERATIONS;

/// Users, client ids, both or an address, as the flags name them.
pub(super) type Clients = [(ClientType, Option<Named>)];

/// What is to be changed.
pub(super) enum Change {
    Quotas { entity: Entity, set: BTreeMap<String, f64>, delete: Vec<String> },
    Passwords { user: String, set: Vec<Password>, delete: Vec<Mechanism> },
}

/// A password. It is never printed, so there is no `Debug`.
pub(super) struct Password {
    pub(super) mechanism: Mechanism,
    pub(super) iterations: u32,
    pub(super) password: String,
}

/// The mechanism that a key names, if passwords are stored for it.
fn scram(key: &str) -> Option<Mechanism> {
    Mechanism::from_name(key).ok().filter(|mechanism| mechanism.scram_code().is_some())
}

impl Change {
    /// Reads the settings, and refuses what Kafka's tool refuses.
    pub(super) fn new(
        clients: &Clients,
        added: &BTreeMap<String, String>,
        deleted: &[String],
    ) -> anyhow::Result<Change> {
        let entity = entity(clients)?;
        check_keys(clients, &entity, "added", added.keys())?;
        check_keys(clients, &entity, "deleted", deleted.iter())?;
        let keys = || added.keys().chain(deleted);
        if !keys().any(|key| scram(key).is_some()) {
            let set = added.iter().map(|(key, value)| Ok((key.clone(), number(key, value)?)));
            let set = set.collect::<anyhow::Result<_>>()?;
            return Ok(Change::Quotas { entity, set, delete: deleted.to_vec() });
        }
        if keys().any(|key| scram(key).is_none()) {
            bail!(
                "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using \
                 --bootstrap-server."
            );
        }
        let Some(Named::Name(user)) = entity.user else {
            bail!(
                "The use of --entity-default or --user-defaults is not allowed with User SCRAM \
                 Credentials using --bootstrap-server."
            );
        };
        let set = added.iter().filter_map(|(key, value)| Some(password(scram(key)?, value)));
        let set = set.collect::<anyhow::Result<_>>()?;
        Ok(Change::Passwords {
            user,
            set,
            delete: deleted.iter().filter_map(|it| scram(it)).collect(),
        })
    }
}

/// The one entity that is to be changed.
pub(super) fn entity(clients: &Clients) -> anyhow::Result<Entity> {
    if clients.iter().all(|(_, name)| name.is_none()) {
        bail!(
            "An entity-name or default entity must be specified with --alter of users, clients, \
             brokers or ips"
        );
    }
    let mut entity = Entity::default();
    for (client_type, name) in clients {
        let Some(name) = name.clone() else {
            bail!("An entity name must be specified for every entity type");
        };
        let part = match client_type {
            ClientType::User => &mut entity.user,
            ClientType::Client => &mut entity.client_id,
            ClientType::Ip => &mut entity.ip,
        };
        *part = Some(name);
    }
    Ok(entity)
}

/// Refuses keys that do not exist for the entity: only a user alone has passwords.
fn check_keys<'a>(
    clients: &Clients,
    entity: &Entity,
    done: &str,
    keys: impl Iterator<Item = &'a String>,
) -> anyhow::Result<()> {
    let is_user = clients.len() == 1 && entity.user.is_some();
    let (what, whose) = match (is_user, &entity.ip) {
        (true, _) => ("quota and SCRAM credential", ClientType::User),
        (false, None) => ("quota", ClientType::Client),
        (false, Some(_)) => ("connection quota", ClientType::Ip),
    };
    let is_known =
        |key: &str| Quantity::for_entity(key, entity).is_ok() || is_user && scram(key).is_some();
    let unknown: Vec<&str> = keys.map(String::as_str).filter(|key| !is_known(key)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let quantities = Quantity::ALL.into_iter().filter(|it| it.suits(entity)).map(Quantity::name);
    let mechanisms = Mechanism::ALL.into_iter().filter(|it| is_user && it.scram_code().is_some());
    let known: Vec<&str> = quantities.chain(mechanisms.map(Mechanism::name)).collect();
    bail!(
        "Only {what} configs can be {done} for '{}' using --bootstrap-server. Unexpected config names: \
         {}; there are {}",
        EntityType::Client(whose).name(),
        unknown.join(","),
        known.join(", ")
    )
}

fn number(key: &str, value: &str) -> anyhow::Result<f64> {
    let number = value.parse();
    number.map_err(|_| {
        anyhow::anyhow!("Cannot parse quota configuration value for {key}: {value}; write a number")
    })
}

/// Reads `iterations=8192,password=secret`. No error shows any of it.
fn password(mechanism: Mechanism, text: &str) -> anyhow::Result<Password> {
    // A properties file needs no brackets, but may have them.
    let inner = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let (iterations, password) = match inner.strip_prefix("iterations=") {
        Some(rest) => rest.split_once(',').unwrap_or((rest, "")),
        None => ("-1", inner),
    };
    let mechanism_name = mechanism.name();
    let (Ok(iterations), Some(password)) =
        (iterations.parse::<i32>(), password.strip_prefix("password="))
    else {
        bail!(
            "Invalid credential property {mechanism_name}; write it as \
             '{mechanism_name}=[iterations=8192,password=...]'"
        );
    };
    if password.is_empty() {
        bail!("Password must not be empty");
    }
    let iterations = match iterations {
        -1 => MIN_ITERATIONS,
        given => u32::try_from(given).unwrap_or_default(),
    };
    if iterations < MIN_ITERATIONS {
        bail!(
            "Iterations {iterations} is less than the minimum {MIN_ITERATIONS} required for \
             {mechanism_name}"
        );
    }
    Ok(Password { mechanism, iterations, password: password.to_owned() })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]
    use super::*;

    fn named(client_type: ClientType, name: &str) -> (ClientType, Option<Named>) {
        (client_type, Some(Named::Name(name.to_owned())))
    }

    fn change(clients: &Clients, added: &str, deleted: &[&str]) -> anyhow::Result<Change> {
        let pairs = added.split(' ').filter_map(|pair| pair.split_once('='));
        let added = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let deleted: Vec<String> = deleted.iter().map(|it| (*it).to_owned()).collect();
        Change::new(clients, &added, &deleted)
    }

    #[test]
    fn scram_passwords_are_parsed_and_never_shown_in_errors() {
        let ada = [named(ClientType::User, "ada")];
        for (text, expected) in [
            ("iterations=8192,password=secret", Ok((8192, "secret"))),
            ("password=secret", Ok((4096, "secret"))),
            ("[iterations=-1,password=se,cr=et]", Ok((4096, "se,cr=et"))),
            ("password=secret]", Ok((4096, "secret]"))),
            ("secret", Err("write it as 'SCRAM-SHA-256=[iterations=8192,password=...]'")),
            ("iterations=secret", Err("Invalid credential property SCRAM-SHA-256;")),
            ("iterations=x,password=secret", Err("Invalid credential property SCRAM-SHA-256;")),
            ("password=", Err("Password must not be empty")),
            ("iterations=100,password=secret", Err("Iterations 100 is less than the minimum 4096")),
        ] {
            let read = change(&ada, &format!("SCRAM-SHA-256={text}"), &[]);
            match (read, expected) {
                (Ok(Change::Passwords { user, set, delete }), Ok((iterations, password))) => {
                    assert_eq!((user.as_str(), delete.len()), ("ada", 0));
                    assert_eq!(
                        (set[0].iterations, set[0].password.as_str()),
                        (iterations, password)
                    );
                }
                (Err(error), Err(says)) => {
                    let error = error.to_string();
                    assert!(error.contains(says) && !error.contains("secret"), "{text}: {error}");
                }
                _ => panic!("{text}"),
            }
        }
    }

    #[test]
    fn invalid_quota_or_scram_changes_are_refused_with_kafkas_messages() {
        use ClientType::{Client, Ip, User};
        let (ada, app, ip) = (named(User, "ada"), named(Client, "app"), named(Ip, "10.0.0.7"));
        let both = [ada.clone(), app.clone()];
        let (user, everybody) = ([ada], [(User, Some(Named::Default))]);
        for (clients, added, deleted, says) in [
            (&user[..], "color=1", &[][..], "configs can be added for 'users' using"),
            (&user, "color=1", &[], "names: color; there are producer_byte_rate"),
            (&user, "", &["color"], "SCRAM credential configs can be deleted for 'users'"),
            (
                &[app],
                "SCRAM-SHA-256=password=x",
                &[],
                "Only quota configs can be added for 'clients'",
            ),
            (&both, "", &["SCRAM-SHA-256"], "Only quota configs can be deleted for 'clients'"),
            (
                &[ip],
                "producer_byte_rate=1",
                &[],
                "Only connection quota configs can be added for 'ips'",
            ),
            (
                &user,
                "producer_byte_rate=1",
                &["SCRAM-SHA-256"],
                "Cannot alter both quota and SCRAM",
            ),
            (&everybody, "SCRAM-SHA-256=password=x", &[], "--user-defaults is not allowed"),
            (&user, "producer_byte_rate=fast", &[], "value for producer_byte_rate: fast"),
            (
                &[(User, None)],
                "producer_byte_rate=1",
                &[],
                "An entity-name or default entity must be",
            ),
            (
                &[both[0].clone(), (Client, None)],
                "producer_byte_rate=1",
                &[],
                "for every entity type",
            ),
        ] {
            let Err(error) = change(clients, added, deleted) else { panic!("{added} {deleted:?}") };
            let error = error.to_string();
            assert!(error.contains(says), "{says}: {error}");
        }
    }

    #[test]
    fn quota_changes_are_parsed_as_numbers() {
        let change = change(
            &[(ClientType::Client, Some(Named::Default))],
            "request_percentage=0.5",
            &["producer_byte_rate"],
        );
        let Change::Quotas { entity, set, delete } = change.unwrap() else { panic!("passwords") };
        assert_eq!(entity, Entity { client_id: Some(Named::Default), ..Entity::default() });
        assert_eq!((set["request_percentage"], delete.len()), (0.5, 1));
    }
}
