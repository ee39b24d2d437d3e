//! Counts repeated events together. The first is written at once. Later ones are written as one event with their
//! count, after a pause that grows for as long as they go on.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::event::{Actor, AuditEvent, Category, clip};
use ottla_types::Monotonic;

const FIRST_PAUSE: Duration = Duration::from_secs(10);
/// Also the time after which an event that has not come again is forgotten.
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);
/// The most different events of one source, and of all. Clients choose the names, so the rest lose theirs.
const MAX_OF_SOURCE: usize = 100;
const MAX_OF_ALL: usize = 5_000;
const MAX_KEPT_DETAILS_BYTES: usize = 2 << 10;
const OTHERS: &str = "(others)";

/// A client's failures cannot crowd out its changes, nor anybody else's events.
type Source = (Option<IpAddr>, String, bool);

#[derive(Default)]
pub struct Floods {
    /// By the event without its details and its time.
    floods: BTreeMap<AuditEvent, Flood>,
    of_source: BTreeMap<Source, usize>,
}

struct Flood {
    written_at: Monotonic,
    pause: Duration,
    /// What has come since.
    counted: Option<AuditEvent>,
}

impl Floods {
    /// Returns the event if it is to be written now.
    pub fn admit(&mut self, event: AuditEvent, now: Monotonic) -> Option<AuditEvent> {
        let key = self.key(&event);
        let Some(flood) = self.floods.get_mut(&key) else {
            *self.of_source.entry(source(&key)).or_default() += 1;
            self.floods.insert(key, Flood { written_at: now, pause: FIRST_PAUSE, counted: None });
            return Some(event);
        };
        let earlier = flood.counted.take().and_then(|it| it.repeats);
        let (count, first) = earlier.unwrap_or((0, event.at));
        let mut details = event.details;
        clip(&mut details, MAX_KEPT_DETAILS_BYTES);
        let repeats = Some((count + 1, first));
        flood.counted = Some(AuditEvent { details, at: event.at, repeats, ..key });
        flood.take_due(now)
    }

    /// Returns the counts whose pause is over.
    pub fn take_due(&mut self, now: Monotonic) -> Vec<AuditEvent> {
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

    /// Returns all counts, for a node that stops.
    pub fn take_all(&mut self) -> Vec<AuditEvent> {
        self.floods.values_mut().filter_map(|flood| flood.counted.take()).collect()
    }

    fn key(&self, event: &AuditEvent) -> AuditEvent {
        let key = AuditEvent { details: String::new(), at: Default::default(), ..event.clone() };
        let has_room = self.floods.len() < MAX_OF_ALL;
        let of_source = self.of_source.get(&source(&key)).copied().unwrap_or(0);
        if self.floods.contains_key(&key) || (has_room && of_source < MAX_OF_SOURCE) {
            return key;
        }
        let (address, principal, _) = source(&key);
        let others = AuditEvent {
            category: key.category,
            actor: Actor { principal, address, ..Actor::default() },
            operation: OTHERS.to_owned(),
            action: "more than can be named".to_owned(),
            result: key.result,
            ..AuditEvent::default()
        };
        if has_room || self.floods.contains_key(&others) {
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
    (event.actor.address, principal.to_owned(), event.result.may_have_changed())
}

impl Flood {
    fn take_due(&mut self, now: Monotonic) -> Option<AuditEvent> {
        let due = self.counted.take_if(|_| now.since(self.written_at) >= self.pause)?;
        self.written_at = now;
        self.pause = (self.pause * 2).min(LONGEST_PAUSE);
        Some(due)
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::tests::deletion;
    use super::*;
    use ottla_types::{ErrorCode, TimestampMs};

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
        written.extend(floods.take_due(at(150)));
        let found: Vec<_> = written.iter().map(|it| (&*it.details, it.count())).collect();
        assert_eq!(found, [("0", 1), ("10", 10), ("30", 20), ("70", 40), ("99", 29)]);
        assert_eq!(written[2].repeats, Some((20, TimestampMs(11))));
        floods.take_due(at(150 + 900));
        assert!(floods.floods.is_empty() && floods.of_source.is_empty());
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
        assert_eq!(written.len(), MAX_OF_SOURCE + 2);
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
        assert_eq!(floods.floods.len(), MAX_OF_ALL + 1);
        written.extend(floods.take_all());
        assert_eq!(written.iter().map(AuditEvent::count).sum::<u64>(), 20_000);
    }
}
