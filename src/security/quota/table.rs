//! Finds the quota of a client among all that are set.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::entity::address;
use super::{Entity, Named, Quantity};

/// The clients that share one quota, and so one meter.
///
/// A part that is None counts for nothing: a quota for a user is shared by all of its client ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    pub quantity: Quantity,
    pub user: Option<String>,
    pub client_id: Option<String>,
}

/// All quotas of a cluster, laid out for finding the one of a client.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Quotas {
    any_set: bool,
    clients: BTreeMap<Quantity, Clients>,
    connections: BTreeMap<IpAddr, f64>,
    default_connections: Option<f64>,
}

/// The quotas for one quantity.
#[derive(Debug, Clone, Default, PartialEq)]
struct Clients {
    users: BTreeMap<String, Limits>,
    default_user: Limits,
    /// For client ids whoever the user is.
    without_user: Limits,
}

/// The quotas for one user.
#[derive(Debug, Clone, Default, PartialEq)]
struct Limits {
    client_ids: BTreeMap<String, f64>,
    default_client_id: Option<f64>,
    without_client_id: Option<f64>,
}

impl Quotas {
    /// Whether no quota is set at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !self.any_set
    }

    /// The quota that holds for a client, and the clients that share it. None if none is set.
    ///
    /// The order is Kafka's: first what is set for the user, then for the default user, then for
    /// the client id alone; and for each of them first the client id, then the default client id,
    /// then none. As in Kafka, the default client id is not for clients that have no client id.
    #[must_use]
    pub fn limit(&self, quantity: Quantity, user: &str, client_id: &str) -> Option<(Key, f64)> {
        let clients = self.clients.get(&quantity)?;
        let client_id = Some(client_id).filter(|client_id| !client_id.is_empty());
        let of_user = clients.users.get(user).and_then(|limits| limits.find(client_id));
        let (user, (client_id, limit)) =
            match of_user.or_else(|| clients.default_user.find(client_id)) {
                Some(found) => (Some(user), found),
                None => (None, clients.without_user.find(client_id)?),
            };
        let key =
            Key { quantity, user: user.map(Into::into), client_id: client_id.map(Into::into) };
        Some((key, limit))
    }

    /// How many connections an address may open in a second. None if no quota is set for it.
    #[must_use]
    pub fn connection_rate(&self, ip: IpAddr) -> Option<f64> {
        self.connections.get(&ip.to_canonical()).copied().or(self.default_connections)
    }

    fn insert(&mut self, entity: Entity, quantity: Quantity, limit: f64) {
        if entity.check().is_err() || !quantity.suits(&entity) {
            return;
        }
        self.any_set = true;
        match entity.ip {
            None => {
                let clients = self.clients.entry(quantity).or_default();
                clients.of(entity.user).insert(entity.client_id, limit);
            }
            Some(Named::Default) => self.default_connections = Some(limit),
            Some(Named::Name(ip)) => self.connections.extend(address(&ip).map(|ip| (ip, limit))),
        }
    }
}

/// Leaves out entities that are invalid or can't have the quantity. The last of equals counts.
impl FromIterator<(Entity, Quantity, f64)> for Quotas {
    fn from_iter<I: IntoIterator<Item = (Entity, Quantity, f64)>>(items: I) -> Self {
        let mut quotas = Self::default();
        for (entity, quantity, limit) in items {
            quotas.insert(entity, quantity, limit);
        }
        quotas
    }
}

impl Clients {
    fn of(&mut self, user: Option<Named>) -> &mut Limits {
        match user {
            None => &mut self.without_user,
            Some(Named::Default) => &mut self.default_user,
            Some(Named::Name(user)) => self.users.entry(user).or_default(),
        }
    }
}

impl Limits {
    fn insert(&mut self, client_id: Option<Named>, limit: f64) {
        match client_id {
            None => self.without_client_id = Some(limit),
            Some(Named::Default) => self.default_client_id = Some(limit),
            Some(Named::Name(client_id)) => {
                self.client_ids.insert(client_id, limit);
            }
        }
    }

    /// The quota for a client id, and the client id if others have a quota of their own.
    fn find<'a>(&self, client_id: Option<&'a str>) -> Option<(Option<&'a str>, f64)> {
        client_id
            .and_then(|name| self.client_ids.get(name).copied().or(self.default_client_id))
            .map(|limit| (client_id, limit))
            .or_else(|| self.without_client_id.map(|limit| (None, limit)))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::Quantity::{ConnectionCreationRate, ConsumerByteRate, ProducerByteRate};
    use super::*;

    /// All levels of a quota for alice's client `app`, the first that counts first, each as user
    /// and client id: `-` for no such part, `*` for the default. Then who shares it.
    const LEVELS: [(&str, &str, &str); 8] = [
        ("alice", "app", "alice/app"),
        ("alice", "*", "alice/app"),
        ("alice", "-", "alice/-"),
        ("*", "app", "alice/app"),
        ("*", "*", "alice/app"),
        ("*", "-", "alice/-"),
        ("-", "app", "-/app"),
        ("-", "*", "-/app"),
    ];

    fn part(word: &str) -> Option<Named> {
        match word {
            "-" => None,
            "*" => Some(Named::Default),
            name => Some(Named::Name(name.into())),
        }
    }

    fn set(user: &str, client_id: &str, limit: f64) -> (Entity, Quantity, f64) {
        let entity = Entity { user: part(user), client_id: part(client_id), ip: None };
        (entity, ProducerByteRate, limit)
    }

    /// The limit of a client, and who shares it.
    fn limit(quotas: &Quotas, user: &str, client_id: &str) -> Option<(String, f64)> {
        let (key, limit) = quotas.limit(ProducerByteRate, user, client_id)?;
        assert_eq!(key.quantity, ProducerByteRate);
        let word = |part: Option<String>| part.unwrap_or_else(|| "-".into());
        Some((format!("{}/{}", word(key.user), word(key.client_id)), limit))
    }

    #[test]
    fn quota_precedence_follows_kafkas_order() {
        for chosen in 0..1_usize << LEVELS.len() {
            let levels = || (0..LEVELS.len()).filter(|level| chosen >> level & 1 == 1);
            let quotas: Quotas =
                levels().map(|level| set(LEVELS[level].0, LEVELS[level].1, level as f64)).collect();
            let expected = levels().next().map(|level| (LEVELS[level].2.into(), level as f64));
            assert_eq!(limit(&quotas, "alice", "app"), expected, "{chosen:b}");
            assert_eq!(quotas.is_empty(), chosen == 0);
            assert_eq!(quotas.limit(ConsumerByteRate, "alice", "app"), None);
        }
    }

    #[test]
    fn client_gets_its_most_specific_quota() {
        let quotas = Quotas::from_iter([
            set("alice", "app", 1.0),
            set("alice", "-", 2.0),
            set("bob", "*", 3.0),
            set("*", "batch", 4.0),
            set("-", "app", 5.0),
            set("-", "*", 6.0),
        ]);
        for (user, client_id, key, expected) in [
            ("alice", "app", "alice/app", 1.0),
            ("alice", "batch", "alice/-", 2.0),
            ("alice", "", "alice/-", 2.0),
            ("bob", "app", "bob/app", 3.0),
            ("bob", "batch", "bob/batch", 3.0),
            ("carol", "batch", "carol/batch", 4.0),
            ("carol", "app", "-/app", 5.0),
            ("carol", "other", "-/other", 6.0),
        ] {
            let found = limit(&quotas, user, client_id);
            assert_eq!(found, Some((key.into(), expected)), "{user}/{client_id}");
        }
        assert_eq!(limit(&quotas, "bob", ""), None, "no client id, no default");
    }

    #[test]
    fn ip_gets_its_own_connection_rate_or_the_default() {
        let set = |ip, rate| {
            let entity = Entity { ip: part(ip), ..Entity::default() };
            (entity, ConnectionCreationRate, rate)
        };
        let rate = |quotas: &Quotas, ip: &str| quotas.connection_rate(ip.parse().unwrap());
        let named = [set("10.0.0.1", 1.0), set("2001:db8:0::1", 2.0)];
        let quotas = Quotas::from_iter(named.clone());
        assert_eq!(rate(&quotas, "10.0.0.1"), Some(1.0));
        assert_eq!(rate(&quotas, "::ffff:10.0.0.1"), Some(1.0));
        assert_eq!(rate(&quotas, "2001:db8::1"), Some(2.0));
        assert_eq!(rate(&quotas, "10.0.0.2"), None);
        assert!(!quotas.is_empty());
        let quotas = Quotas::from_iter(named.into_iter().chain([set("*", 3.0)]));
        assert_eq!(rate(&quotas, "10.0.0.2"), Some(3.0));
    }

    #[test]
    fn invalid_quotas_are_left_out_of_the_table() {
        let (user, _, _) = set("alice", "-", 1.0);
        let ip = Entity { ip: part("nowhere"), ..Entity::default() };
        let quotas = Quotas::from_iter([
            (user, ConnectionCreationRate, 1.0),
            (ip, ConnectionCreationRate, 1.0),
            (Entity::default(), ProducerByteRate, 1.0),
        ]);
        assert!(quotas.is_empty());
    }
}
