//! Picks the entities that a description of quotas is about (KIP-546).

use super::{Entity, Named};

/// What one part of an entity must be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Match {
    /// Exactly this name.
    Name(String),
    /// The default.
    Default,
    /// Any name, or the default.
    Any,
}

/// Picks entities. A part without a match may be anything, and must be absent if `strict`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    pub user: Option<Match>,
    pub client_id: Option<Match>,
    pub ip: Option<Match>,
    pub strict: bool,
}

impl Filter {
    /// Says in a sentence why no entity can match.
    pub fn check(&self) -> Result<(), String> {
        if self.ip.is_some() && (self.user.is_some() || self.client_id.is_some()) {
            return Err("Invalid entity filter component combination. IP filter component should \
                        not be used with user or clientId filter component."
                .into());
        }
        Ok(())
    }

    /// Whether it picks the entity.
    #[must_use]
    pub fn matches(&self, entity: &Entity) -> bool {
        [(&self.user, &entity.user), (&self.client_id, &entity.client_id), (&self.ip, &entity.ip)]
            .into_iter()
            .all(|(wanted, part)| match (wanted, part) {
                (None, None) | (Some(Match::Any), Some(_)) => true,
                (None, Some(_)) => !self.strict,
                (Some(Match::Default), Some(part)) => *part == Named::Default,
                (Some(Match::Name(name)), Some(part)) => part.name() == Some(name),
                (Some(_), None) => false,
            })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    /// The entities that a filter picks from all that matter, as `user/client id`.
    fn picked(user: Option<Match>, client_id: Option<Match>, strict: bool) -> String {
        let filter = Filter { user, client_id, ip: None, strict };
        let parts =
            || [("-", None), ("*", Some(Named::Default)), ("a", Some(Named::Name("a".into())))];
        let mut picked = Vec::new();
        for (user_word, user) in parts() {
            for (client_word, client_id) in parts() {
                let entity = Entity { user: user.clone(), client_id, ip: None };
                if entity.check().is_ok() && filter.matches(&entity) {
                    picked.push(format!("{user_word}/{client_word}"));
                }
            }
        }
        picked.join(" ")
    }

    #[test]
    fn quota_filter_matches_the_same_entities_as_kafka() {
        let name = || Some(Match::Name("a".into()));
        for (user, client_id, strict, expected) in [
            (None, None, false, "-/* -/a */- */* */a a/- a/* a/a"),
            (None, None, true, ""),
            (name(), None, false, "a/- a/* a/a"),
            (name(), None, true, "a/-"),
            (Some(Match::Default), None, true, "*/-"),
            (Some(Match::Any), None, true, "*/- a/-"),
            (Some(Match::Any), name(), false, "*/a a/a"),
            (None, Some(Match::Any), true, "-/* -/a"),
            (Some(Match::Name("b".into())), None, false, ""),
        ] {
            let case = format!("{user:?} {client_id:?} {strict}");
            assert_eq!(picked(user, client_id, strict), expected, "{case}");
        }
    }

    #[test]
    fn ip_quota_filter_cannot_be_combined_with_a_user() {
        let address = Filter { ip: Some(Match::Any), ..Filter::default() };
        assert_eq!(address.check(), Ok(()));
        assert!(address.matches(&Entity { ip: Some(Named::Default), ..Entity::default() }));
        assert!(!address.matches(&Entity { user: Some(Named::Default), ..Entity::default() }));
        assert!(Filter { user: Some(Match::Any), ..address }.check().is_err());
    }
}
