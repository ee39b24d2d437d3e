//! Selects events of the audit log.

use std::net::IpAddr;

use super::event::{AuditEvent, AuditResult, Category};
use ottla_types::TimestampMs;

/// A text matches what contains it, in any case. The default selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditFilter {
    pub principal: Option<String>,
    pub address: Option<IpAddr>,
    pub operation: Option<String>,
    pub resource: Option<String>,
    pub result: Option<AuditResult>,
    pub since: Option<TimestampMs>,
    pub until: Option<TimestampMs>,
}

impl AuditFilter {
    /// A gap passes all but the times: what is looked for may be in it.
    pub fn matches(&self, event: &AuditEvent) -> bool {
        let has = |text: &str, part: &Option<String>| {
            part.as_ref().is_none_or(|part| text.to_lowercase().contains(&part.to_lowercase()))
        };
        let first = event.repeats.map_or(event.at, |(_, first)| first);
        self.since.is_none_or(|since| event.at >= since)
            && self.until.is_none_or(|until| first <= until)
            && (event.category == Category::Gap
                || has(&event.actor.principal, &self.principal)
                    && has(&event.operation, &self.operation)
                    && has(&event.resource, &self.resource)
                    && self.address.is_none_or(|it| Some(it.to_canonical()) == event.actor.address)
                    && self.result.is_none_or(|it| it == event.result))
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::tests::deletion;
    use super::*;

    #[test]
    fn each_part_selects_and_only_times_hide_a_gap() {
        let (all, text) = (AuditFilter::default(), |it: &str| Some(it.to_owned()));
        let (event, gap) = (deletion("Ada", "orders"), AuditEvent::gap(String::new()));
        for (filter, expected) in [
            (
                AuditFilter { principal: text("ada"), resource: text("der"), ..all.clone() },
                [true; 2],
            ),
            (AuditFilter { principal: text("bob"), ..all.clone() }, [false, true]),
            (AuditFilter { operation: text("Create"), ..all.clone() }, [false, true]),
            (AuditFilter { resource: text("x"), ..all.clone() }, [false, true]),
            (AuditFilter { address: Some([10, 0, 0, 8].into()), ..all.clone() }, [false, true]),
            (AuditFilter { result: Some(AuditResult::Denied), ..all.clone() }, [false, true]),
            (AuditFilter { since: Some(TimestampMs(1)), ..all.clone() }, [false; 2]),
            (AuditFilter { until: Some(TimestampMs(-1)), ..all.clone() }, [false; 2]),
        ] {
            assert_eq!([filter.matches(&event), filter.matches(&gap)], expected, "{filter:?}");
        }
    }
}
