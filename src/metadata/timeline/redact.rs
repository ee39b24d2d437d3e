//! Hides the values of configs and quotas from users who may not describe them. Describe on the cluster
//! is enough to read the timeline, and not enough for those.

use std::borrow::Cow;

use crate::ConfigResource;
use crate::timeline::observe::HIDDEN;
use crate::timeline::{Event, Fact, InBurst};
use ottla_security::acl::{Acl, ResourceType};
use ottla_security::quota::Quantity;

impl Event {
    /// Returns the event as a user may see it. `may_describe_configs` says where that user has DescribeConfigs.
    pub fn redacted(
        &self,
        may_describe_configs: impl Fn(ResourceType, &str) -> bool,
    ) -> Cow<'_, Event> {
        let (resource_type, name) = match &self.fact {
            Fact::Config { resource: ConfigResource::Topic(topic), .. } => {
                (ResourceType::Topic, topic.as_str())
            }
            Fact::Config { resource: ConfigResource::Group(id), .. } => {
                (ResourceType::Group, id.as_str())
            }
            Fact::Config { .. } | Fact::Access { .. } => (ResourceType::Cluster, Acl::CLUSTER),
            _ => return Cow::Borrowed(self),
        };
        // A group's id may be stored shortened, and then misses the ACLs that deny it.
        if !name.contains(['…', '\u{fffd}']) && may_describe_configs(resource_type, name) {
            return Cow::Borrowed(self);
        }
        let mut event = self.clone();
        match (&mut event.fact, &mut event.burst) {
            (Fact::Config { from, to, .. }, _) => {
                [from, to].into_iter().flatten().for_each(|value| HIDDEN.clone_into(value));
            }
            (Fact::Access { change }, InBurst::Last(burst)) => {
                burst.names.iter_mut().chain([change]).for_each(hide_quota);
            }
            (Fact::Access { change }, _) => hide_quota(change),
            _ => {}
        }
        Cow::Owned(event)
    }
}

/// Replaces the limit in the text of a quota's change, or of a throttled client. Such events are stored only as text.
fn hide_quota(text: &mut String) {
    let start = Quantity::ALL.into_iter().find_map(|quantity| {
        let named = format!("{} of ", quantity.name());
        match text.starts_with(&named) {
            true => text.rfind(": ").map(|at| at + ": ".len()),
            false => text.rfind(&named).map(|at| at + named.len()),
        }
    });
    if let Some(start) = start {
        text.replace_range(start.., HIDDEN);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configs_of_a_group_whose_id_is_shortened_are_always_hidden() {
        for (id, expected) in [("g", "7"), ("g…", HIDDEN), ("g\u{fffd}", HIDDEN)] {
            let (resource, to) = (ConfigResource::Group(id.to_owned()), Some("7".to_owned()));
            let event = Event {
                id: 1,
                at: ottla_types::TimestampMs(0),
                cause: None,
                since: None,
                asked_by: None,
                fact: Fact::Config { resource, key: "key".to_owned(), from: None, to },
                touched: Vec::new(),
                burst: InBurst::No,
            };
            assert!(event.redacted(|_, _| true).to_string().ends_with(expected), "{id}");
        }
    }

    #[test]
    fn only_the_limits_of_quotas_are_hidden() {
        for (text, kept) in [
            (
                "producer_byte_rate of user a: b: none → 1024",
                Some("producer_byte_rate of user a: b: "),
            ),
            (
                "ada is throttled: it is over its request_percentage of 50",
                Some("ada is throttled: it is over its request_percentage of "),
            ),
            ("password of ada for SCRAM-SHA-256 set", None),
        ] {
            let mut shown = text.to_owned();
            hide_quota(&mut shown);
            assert_eq!(shown, kept.map_or(text.to_owned(), |kept| format!("{kept}{HIDDEN}")));
        }
    }
}
