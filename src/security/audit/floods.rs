//! Counts repeated events together. The first is written at once. Later ones are written as one event with their
//! count, after a pause that grows for as long as they go on.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::event::{Actor, AuditEvent, Category, clip};
use ottla_types::{ExponentialBackoff, Monotonic, TimestampMs};

/// A person repeats a change a few times, and an application all day. So that many repeats are written at once.
const FREE_CHANGES: u8 = 9;
/// Also the time after which an event that has not come again is forgotten.
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);
const PAUSES: ExponentialBackoff = ExponentialBackoff::new(Duration::from_secs(10), LONGEST_PAUSE);
/// The most different events of one source, and in one table. Clients choose the names, so the rest lose theirs.
const MAX_FAILURES_OF_SOURCE: usize = 100;
const MAX_CHANGES_OF_SOURCE: usize = 1_000;
const MAX_NAMED: usize = 3_000;
/// Beyond this they lose their source too.
const MAX_WITH_SOURCE: usize = 4_000;
const MAX_KEPT_DETAILS_BYTES: usize = 2 << 10;
const OTHERS: &str = "(others)";

type Source = (Option<IpAddr>, String);

/// Failed logins, other failures and changes have a table each, so that none crowds out the next.
#[derive(Default)]
pub struct Floods([Table; 3]);

#[derive(Default)]
struct Table {
    /// By the event without its details and its time.
    floods: BTreeMap<AuditEvent, Flood>,
    of_source: BTreeMap<Source, usize>,
}

struct Flood {
    written_at: Monotonic,
    /// How often a count was written.
    counts: u32,
    /// The repeats that are still written one by one.
    free: u8,
    /// What has come since.
    counted: Option<AuditEvent>,
}

impl Floods {
    /// Returns the event if it is to be written now.
    pub fn admit(&mut self, event: AuditEvent, now: Monotonic) -> Option<AuditEvent> {
        let [logins, failures, changes] = &mut self.0;
        match event.category {
            Category::Login => logins.admit(event, now),
            _ if event.result.may_have_changed() => changes.admit(event, now),
            _ => failures.admit(event, now),
        }
    }

    /// Returns the counts whose pause is over.
    pub fn take_due(&mut self, now: Monotonic) -> Vec<AuditEvent> {
        self.0.iter_mut().flat_map(|table| table.take_due(now)).collect()
    }

    /// The time of the oldest event that is only counted yet.
    pub fn counting_since(&self) -> Option<TimestampMs> {
        let floods = self.0.iter().flat_map(|table| table.floods.values());
        floods.filter_map(|flood| Some(flood.counted.as_ref()?.repeats?.1)).min()
    }

    /// Returns all counts, for a node that stops.
    pub fn take_all(&mut self) -> Vec<AuditEvent> {
        let floods = self.0.iter_mut().flat_map(|table| table.floods.values_mut());
        floods.filter_map(|flood| flood.counted.take()).collect()
    }
}

impl Table {
    fn admit(&mut self, event: AuditEvent, now: Monotonic) -> Option<AuditEvent> {
        let key = self.key(&event);
        let Some(flood) = self.floods.get_mut(&key) else {
            *self.of_source.entry(source(&key)).or_default() += 1;
            let free = if event.result.may_have_changed() { FREE_CHANGES } else { 0 };
            self.floods.insert(key, Flood { written_at: now, counts: 0, free, counted: None });
            return Some(event);
        };
        if flood.free > 0 {
            (flood.free, flood.written_at) = (flood.free - 1, now);
            return Some(event);
        }
        let earlier = flood.counted.take().and_then(|it| it.repeats);
        let (count, first) = earlier.unwrap_or((0, event.at));
        let mut details = event.details;
        clip(&mut details, MAX_KEPT_DETAILS_BYTES);
        let repeats = Some((count + 1, first));
        flood.counted = Some(AuditEvent { details, at: event.at, repeats, ..key });
        flood.take_due(now)
    }

    fn take_due(&mut self, now: Monotonic) -> Vec<AuditEvent> {
        let due = self.floods.values_mut().filter_map(|flood| flood.take_due(now)).collect();
        self.floods.retain(|key, flood| {
            let is_kept = now.since(flood.written_at) < LONGEST_PAUSE;
            if !is_kept && let Some(count) = self.of_source.get_mut(&source(key)) {
                *count -= 1;
            }
            is_kept
        });
        self.of_source.retain(|_, count| *count > 0);
        due
    }

    fn key(&self, event: &AuditEvent) -> AuditEvent {
        let key = AuditEvent { details: String::new(), at: Default::default(), ..event.clone() };
        let most = if key.result.may_have_changed() {
            MAX_CHANGES_OF_SOURCE
        } else {
            MAX_FAILURES_OF_SOURCE
        };
        let of_source = self.of_source.get(&source(&key)).copied().unwrap_or(0);
        if self.floods.contains_key(&key) || (self.floods.len() < MAX_NAMED && of_source < most) {
            return key;
        }
        let (address, principal) = source(&key);
        let others = AuditEvent {
            category: key.category,
            actor: Actor { principal, address, ..Actor::default() },
            operation: OTHERS.to_owned(),
            action: "more than can be named".to_owned(),
            result: key.result,
            ..AuditEvent::default()
        };
        if self.floods.len() < MAX_WITH_SOURCE || self.floods.contains_key(&others) {
            return others;
        }
        // OCSF requires a user and an address.
        let (principal, address) = (OTHERS.to_owned(), Some(IpAddr::from([0, 0, 0, 0])));
        AuditEvent { actor: Actor { principal, address, ..Actor::default() }, ..others }
    }
}

fn source(event: &AuditEvent) -> Source {
    // Whoever fails to log in may claim any name.
    let principal = if event.category == Category::Login { "" } else { &event.actor.principal };
    (event.actor.address, principal.to_owned())
}

impl Flood {
    fn take_due(&mut self, now: Monotonic) -> Option<AuditEvent> {
        let pause = PAUSES.pause_after(self.counts + 1);
        let due = self.counted.take_if(|_| now.since(self.written_at) >= pause)?;
        self.written_at = now;
        self.counts += 1;
        Some(due)
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::tests::deletion;
    use super::*;
    use ottla_types::ErrorCode;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn denied(user: &str, topic: &str) -> AuditEvent {
        deletion(user, topic).ended_with(ErrorCode::TopicAuthorizationFailed)
    }

    #[test]
    fn repeats_are_counted_with_the_last_details_after_growing_pauses() {
        let (mut floods, mut written) = (Floods::default(), Vec::new());
        for second in 0..100_u8 {
            let (details, now) = (second.to_string(), at(second.into()));
            let event =
                AuditEvent { details, at: TimestampMs(second.into()), ..denied("eve", "t") };
            written.extend(floods.admit(event, now));
        }
        assert_eq!(floods.take_due(at(149)), []);
        assert_eq!(floods.counting_since(), Some(TimestampMs(71)));
        written.extend(floods.take_due(at(150)));
        let found: Vec<_> = written.iter().map(|it| (&*it.details, it.count())).collect();
        assert_eq!(found, [("0", 1), ("10", 10), ("30", 20), ("70", 40), ("99", 29)]);
        assert_eq!(written[2].repeats, Some((20, TimestampMs(11))));
        floods.take_due(at(150 + 900));
        assert!(floods.0.iter().all(|it| it.floods.is_empty() && it.of_source.is_empty()));
    }

    #[test]
    fn first_ten_of_a_repeated_change_are_written_one_by_one() {
        let mut floods = Floods::default();
        assert_eq!((0..50).filter_map(|_| floods.admit(deletion("ada", "t"), at(0))).count(), 10);
        assert_eq!(floods.take_due(at(10))[0].count(), 40);
    }

    #[test]
    fn flood_of_names_is_counted_whole_and_hides_nobody_else() {
        let mut floods = Floods::default();
        let names = (0..20_000).map(|name| denied("eve", &name.to_string()));
        let mut written: Vec<_> = names.filter_map(|it| floods.admit(it, at(0))).collect();
        for other in [denied("bob", "t"), deletion("eve", "t")] {
            assert_eq!(floods.admit(other.clone(), at(0)), Some(other));
        }
        written.extend(floods.take_all());
        assert_eq!(written.len(), MAX_FAILURES_OF_SOURCE + 2);
        assert_eq!(written.iter().map(AuditEvent::count).sum::<u64>(), 20_000);
    }

    #[test]
    fn flood_from_many_addresses_takes_bounded_memory() {
        let (mut floods, mut written) = (Floods::default(), Vec::new());
        for address in 1..=20_000_u32 {
            let actor = Actor { address: Some(address.to_be_bytes().into()), ..Actor::default() };
            let event = AuditEvent::failed_login(Some("root"), actor, "PLAIN", "wrong");
            written.extend(floods.admit(event, at(0)));
        }
        assert_eq!(floods.0[0].floods.len(), MAX_WITH_SOURCE + 1);
        for named in ["a", "b"].into_iter().flat_map(|it| [denied("bob", it), deletion("bob", it)])
        {
            assert_eq!(floods.admit(named.clone(), at(0)), Some(named));
        }
        written.extend(floods.take_all());
        assert_eq!(written.iter().map(AuditEvent::count).sum::<u64>(), 20_000);
    }
}
