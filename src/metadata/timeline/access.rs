//! Changes of who may connect and do what, in words.

use crate::{Access, AccessRecord};
use ottla_security::quota::Entity;

/// Describes a change that is not yet made to `before`; none if it changes nothing.
pub(super) fn change(before: &Access, record: &AccessRecord) -> Option<String> {
    match record {
        AccessRecord::Acl { acl, is_there } => {
            let verb = if *is_there { "added" } else { "removed" };
            (before.acls.contains(acl) != *is_there).then(|| format!("access rule {verb}: {acl}"))
        }
        AccessRecord::Scram { user, mechanism, credential } => {
            let verb = if credential.is_some() { "set" } else { "deleted" };
            Some(format!("password of {user} for {} {verb}", mechanism.name()))
        }
        AccessRecord::Quota { entity, quantity, limit } => {
            let known = before.quotas.get(&(entity.clone(), *quantity));
            let shown = |limit: Option<f64>| limit.map_or("none".to_owned(), |it| it.to_string());
            (known != limit.as_ref()).then(|| {
                let (from, to) = (shown(known.map(|it| it.0)), shown(limit.map(|it| it.0)));
                format!("{} of {}: {from} → {to}", quantity.name(), named(entity))
            })
        }
        AccessRecord::Token { id, token } => Some(match (before.tokens.get(id), token) {
            (None, Some(token)) => format!("delegation token made for {}", token.owner),
            (Some(_), Some(token)) => format!("delegation token of {} renewed", token.owner),
            (Some(token), None) => format!("delegation token of {} has ended", token.owner),
            (None, None) => return None,
        }),
        AccessRecord::Notice(text) => Some(text.clone()),
    }
}

fn named(entity: &Entity) -> String {
    let part = |(kind, part): (&str, &ottla_security::quota::Named)| match part.name() {
        Some(name) => format!("{kind} {name}"),
        None => format!("every {kind}"),
    };
    entity.parts().map(part).collect::<Vec<_>>().join(", ")
}
