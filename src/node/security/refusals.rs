//! Tells, in the log and in the timeline, what clients were refused: each thing at once, and then at most once a minute with the number
//! of times, since clients try again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::security::Notices;
use ottla_security::acl::{Operation, ResourceType};
use ottla_types::Monotonic;

/// The shortest time between two lines about the same thing.
const QUIET: Duration = Duration::from_secs(60);
/// The most things that are remembered. Clients choose the names.
const MAX_REMEMBERED: usize = 1_000;

/// Something that somebody may not do.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Refused {
    pub principal: Arc<str>,
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub name: String,
}

pub(crate) struct Refusals {
    counted: Mutex<BTreeMap<Refused, Counted>>,
    notices: Arc<Notices>,
}

struct Counted {
    logged_at: Monotonic,
    /// Since then.
    times: u64,
}

impl Refusals {
    pub fn new(notices: Arc<Notices>) -> Refusals {
        Refusals { counted: Mutex::default(), notices }
    }

    pub fn note(&self, refused: Refused, host: &str, now: Monotonic) {
        if let Some(times) = self.count(&refused, now) {
            let Refused { principal, operation, resource_type, name } = &refused;
            let again = match times {
                0 => String::new(),
                times => format!(" ({times} more times since the last line)"),
            };
            let text = format!(
                "{principal} from {host} may not {} the {} {name:?}{again}",
                operation.title(),
                resource_type.title(),
            );
            tracing::warn!("{text}; ottla acls --explain says why");
            self.notices.post(&text);
        }
    }

    /// Returns how often it was refused in silence, if it is to be told now.
    fn count(&self, refused: &Refused, now: Monotonic) -> Option<u64> {
        let mut all = self.counted.lock();
        if let Some(counted) = all.get_mut(refused) {
            if now.since(counted.logged_at) < QUIET {
                counted.times += 1;
                return None;
            }
            counted.logged_at = now;
            return Some(std::mem::take(&mut counted.times));
        }
        if all.len() >= MAX_REMEMBERED {
            all.retain(|_, counted| now.since(counted.logged_at) < QUIET);
        }
        if all.len() >= MAX_REMEMBERED {
            return None;
        }
        all.insert(refused.clone(), Counted { logged_at: now, times: 0 });
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::NodeId;

    #[test]
    fn each_authorization_failure_is_logged_once_a_minute() {
        let refusals = Refusals::new(Arc::new(Notices::new(NodeId(1))));
        let refused = |name: &str| Refused {
            principal: "User:eve".into(),
            operation: Operation::Read,
            resource_type: ResourceType::Topic,
            name: name.to_owned(),
        };
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        assert_eq!(refusals.count(&refused("a"), at(0)), Some(0));
        assert_eq!(refusals.count(&refused("a"), at(1)), None);
        assert_eq!(refusals.count(&refused("b"), at(1)), Some(0));
        assert_eq!(refusals.count(&refused("a"), at(59)), None);
        assert_eq!(refusals.count(&refused("a"), at(60)), Some(2));
        let logged =
            (0..2_000).filter(|name| refusals.count(&refused(&name.to_string()), at(61)).is_some());
        assert_eq!(logged.count(), MAX_REMEMBERED - 1, "what clients name takes bounded memory");
    }
}
