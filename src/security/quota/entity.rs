//! Whom a quota is for.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// One part of an entity: a name, or all names that have no quota of their own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Named {
    Default,
    Name(String),
}

impl Named {
    /// The name. None for the default, as Kafka's protocol says it.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Default => None,
            Self::Name(name) => Some(name),
        }
    }
}

/// Whom a quota is for: a user, a client id, both, or an address.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entity {
    pub user: Option<Named>,
    pub client_id: Option<Named>,
    pub ip: Option<Named>,
}

impl Entity {
    /// The parts that are there, each with Kafka's name for its type.
    pub fn parts(&self) -> impl Iterator<Item = (&'static str, &Named)> {
        [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)]
            .into_iter()
            .filter_map(|(entity_type, part)| Some((entity_type, part.as_ref()?)))
    }

    /// Says in a sentence why no quota can be set for it.
    pub fn check(&self) -> Result<(), String> {
        if let Some((entity_type, _)) = self.parts().find(|(_, part)| part.name() == Some("")) {
            return Err(format!("Empty {entity_type} not supported"));
        }
        match (&self.ip, self.parts().count()) {
            (_, 0) => Err("Invalid empty client quota entity".into()),
            (Some(_), 2..) => Err("Invalid quota entity combination, IP entity should not be \
                                   combined with User or ClientId"
                .into()),
            (Some(Named::Name(ip)), _) if address(ip).is_none() => {
                Err(format!("{ip} is not a valid IP"))
            }
            _ => Ok(()),
        }
    }
}

/// The address that a name says. IPv4 is the same when IPv6 wraps it, as on a socket for both.
pub(super) fn address(ip: &str) -> Option<IpAddr> {
    ip.parse().ok().map(|address: IpAddr| address.to_canonical())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// An entity from three words: `-` for no such part, `*` for the default.
    fn entity(words: [&str; 3]) -> Entity {
        let [user, client_id, ip] = words.map(|word| match word {
            "-" => None,
            "*" => Some(Named::Default),
            name => Some(Named::Name(name.into())),
        });
        Entity { user, client_id, ip }
    }

    #[test]
    fn quota_entity_is_a_user_a_client_id_both_or_an_ip() {
        for (words, expected) in [
            (["alice", "-", "-"], Ok(())),
            (["*", "reader", "-"], Ok(())),
            (["-", "*", "-"], Ok(())),
            (["-", "-", "*"], Ok(())),
            (["-", "-", "10.0.0.1"], Ok(())),
            (["-", "-", "2001:db8::1"], Ok(())),
            (["-", "-", "-"], Err("Invalid empty client quota entity")),
            (["", "-", "-"], Err("Empty user not supported")),
            (["alice", "", "-"], Err("Empty client-id not supported")),
            (["-", "-", ""], Err("Empty ip not supported")),
            (["-", "-", "10.0.0"], Err("10.0.0 is not a valid IP")),
            (
                ["-", "*", "*"],
                Err(
                    "Invalid quota entity combination, IP entity should not be combined with User \
                     or ClientId",
                ),
            ),
        ] {
            assert_eq!(entity(words).check(), expected.map_err(String::from), "{words:?}");
        }
    }

    #[test]
    fn quota_entity_parts_have_the_protocol_type_names() {
        let entity = entity(["alice", "*", "-"]);
        let parts: Vec<_> = entity.parts().map(|(kind, part)| (kind, part.name())).collect();
        assert_eq!(parts, [("user", Some("alice")), ("client-id", None)]);
    }
}
