//! The quantities that a quota bounds.

use serde::{Deserialize, Serialize};

use super::Entity;

/// How far a value may be from a whole number that Kafka takes for one.
const TOLERANCE: f64 = 1e-6;

/// What a quota bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Quantity {
    /// Bytes that producers send in a second.
    ProducerByteRate,
    /// Bytes that consumers fetch in a second.
    ConsumerByteRate,
    /// The share of one thread's time that requests take, in percent. Two threads have 200.
    RequestPercentage,
    /// Partitions created and deleted in a second.
    ControllerMutationRate,
    /// Connections that an address opens in a second.
    ConnectionCreationRate,
}

impl Quantity {
    /// All quantities.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Kafka's key for it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    /// The quantity with this key.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|quantity| quantity.name() == name)
    }

    /// The quantity with this key, if it may be set for the entity; otherwise a sentence.
    ///
    /// An address has a rate of connections and nothing else; users and client ids have the rest.
    pub fn for_entity(name: &str, entity: &Entity) -> Result<Self, String> {
        Self::from_name(name)
            .filter(|quantity| quantity.suits(entity))
            .ok_or_else(|| format!("Invalid configuration key {name}"))
    }

    /// Whether it may be set for the entity.
    #[must_use]
    pub fn suits(self, entity: &Entity) -> bool {
        (self == Self::ConnectionCreationRate) == entity.ip.is_some()
    }

    /// Says in a sentence why it can't have this value.
    pub fn check(self, value: f64) -> Result<(), String> {
        let name = self.name();
        if !value.is_finite() {
            return Err(format!("Quota {name} must be a finite number"));
        }
        if value <= 0.0 {
            return Err(format!("Quota {name} must be greater than 0"));
        }
        let (largest, type_name) = match self {
            Self::RequestPercentage | Self::ControllerMutationRate => return Ok(()),
            Self::ProducerByteRate | Self::ConsumerByteRate => (i64::MAX as f64, "a LONG"),
            Self::ConnectionCreationRate => (f64::from(i32::MAX), "an INT"),
        };
        if value > largest {
            return Err(format!("Proposed value for {name} is too large for {type_name}."));
        }
        if value.fract() > TOLERANCE {
            return Err(format!("{name} cannot be a fractional value."));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::super::Named;
    use super::Quantity::*;
    use super::*;

    #[test]
    fn quota_key_is_found_by_its_exact_name() {
        for quantity in Quantity::ALL {
            assert_eq!(Quantity::from_name(quantity.name()), Some(quantity));
        }
        assert_eq!(Quantity::from_name("Producer_byte_rate"), None);
    }

    #[test]
    fn connection_creation_rate_is_only_for_ips_and_their_only_quota() {
        let user = Entity { user: Some(Named::Default), ..Entity::default() };
        let client = Entity { client_id: Some(Named::Default), ..Entity::default() };
        let address = Entity { ip: Some(Named::Default), ..Entity::default() };
        for quantity in Quantity::ALL {
            let of_address = quantity == ConnectionCreationRate;
            for (entity, suits) in
                [(&user, !of_address), (&client, !of_address), (&address, of_address)]
            {
                let found = Quantity::for_entity(quantity.name(), entity);
                let refusal = format!("Invalid configuration key {}", quantity.name());
                assert_eq!(found, if suits { Ok(quantity) } else { Err(refusal) }, "{entity:?}");
            }
        }
        let unknown = Quantity::for_entity("color", &user);
        assert_eq!(unknown, Err("Invalid configuration key color".into()));
    }

    #[test]
    fn quota_values_are_validated_as_in_kafka() {
        let finite = "must be a finite number";
        let positive = "must be greater than 0";
        let fractional = "cannot be a fractional value.";
        for (quantity, value, refusal) in [
            (ProducerByteRate, 1.0, ""),
            (ProducerByteRate, i64::MAX as f64, ""),
            (ProducerByteRate, 1e19, "is too large for a LONG."),
            (ProducerByteRate, 1024.5, fractional),
            (ProducerByteRate, 1.000_000_1, ""),
            (ConsumerByteRate, 0.0, positive),
            (ConsumerByteRate, -1.0, positive),
            (ConsumerByteRate, 0.5, fractional),
            (RequestPercentage, 0.5, ""),
            (RequestPercentage, 1e300, ""),
            (RequestPercentage, f64::NAN, finite),
            (ControllerMutationRate, 0.1, ""),
            (ControllerMutationRate, f64::INFINITY, finite),
            (ControllerMutationRate, 0.0, positive),
            (ConnectionCreationRate, 2_147_483_647.0, ""),
            (ConnectionCreationRate, 2_147_483_648.0, "is too large for an INT."),
            (ConnectionCreationRate, 1.5, fractional),
            (ConnectionCreationRate, 0.0, positive),
        ] {
            match quantity.check(value) {
                Ok(()) => assert_eq!(refusal, "", "{quantity:?} {value}"),
                Err(sentence) => {
                    assert!(
                        !refusal.is_empty() && sentence.ends_with(refusal),
                        "{value}: {sentence}"
                    );
                    assert!(sentence.contains(quantity.name()), "{sentence}");
                }
            }
        }
    }
}
