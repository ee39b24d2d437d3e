//! The clients that quotas hold back, for the log, the timeline and the metrics. A throttled client
//! gets no error, so nothing else would show why it is slow.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_security::quota::Quantity;
use ottla_types::Monotonic;
use ottla_types::text::printable;

/// A client counts as throttled for this long after its last pause. So one that is over its quota
/// now and then is reported once.
const CALM: Duration = Duration::from_secs(300);
/// The most clients that are followed. Clients choose their ids, so there is a limit.
const MOST_CLIENTS: usize = 100;
/// The most of them that the timeline names: they must not push out other events.
const MOST_IN_TIMELINE: usize = 5;
/// The most characters of a name. The timeline cuts long sentences off.
const LONGEST_NAME: usize = 48;

/// A client, and the quota that holds it back.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Client {
    user: String,
    client_id: String,
    quantity: Quantity,
}

#[derive(Debug)]
struct Spell {
    limit: f64,
    since: Monotonic,
    /// The end of the last pause.
    until: Monotonic,
    is_reported: bool,
    is_in_timeline: bool,
}

/// A client has begun or ceased to be throttled.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Report {
    pub sentence: String,
    pub is_for_timeline: bool,
}

/// The throttling by one kind of quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Throttling {
    pub quantity: Quantity,
    /// The requests that were over the quota since the node started.
    pub requests: u64,
    /// The clients that count as throttled now.
    pub clients: usize,
}

#[derive(Debug, Default)]
pub(super) struct Throttled {
    spells: BTreeMap<Client, Spell>,
    requests: BTreeMap<Quantity, u64>,
}

impl Throttled {
    /// Notes that a client has to pause from `now` on.
    pub fn note(
        &mut self,
        (user, client_id): (&str, &str),
        (quantity, limit): (Quantity, f64),
        now: Monotonic,
        pause: Duration,
    ) {
        *self.requests.entry(quantity).or_default() += 1;
        let client = Client { user: shortened(user), client_id: shortened(client_id), quantity };
        let until = now.plus(pause);
        if let Some(spell) = self.spells.get_mut(&client) {
            (spell.limit, spell.until) = (limit, until.max(spell.until));
        } else if self.spells.len() < MOST_CLIENTS {
            let named = self.spells.values().filter(|spell| spell.is_in_timeline).count();
            let is_in_timeline = named < MOST_IN_TIMELINE;
            let spell = Spell { limit, since: now, until, is_reported: false, is_in_timeline };
            self.spells.insert(client, spell);
        }
    }

    /// Returns what has changed since the last call, and forgets the clients that are calm again.
    pub fn reports(&mut self, now: Monotonic) -> Vec<Report> {
        let mut reports = Vec::new();
        self.spells.retain(|Client { user, client_id, quantity }, spell| {
            let (quota, is_for_timeline) = (quantity.name(), spell.is_in_timeline);
            let mut report = |what: String| {
                let sentence = format!("client '{client_id}' of {user} {what}");
                reports.push(Report { sentence, is_for_timeline });
            };
            if !std::mem::replace(&mut spell.is_reported, true) {
                report(format!("is throttled: it is over its {quota} of {}", spell.limit));
            }
            let is_over = now.since(spell.until) >= CALM;
            if is_over {
                let lasted_s = spell.until.since(spell.since).as_secs_f64().ceil();
                report(format!("is within its {quota} again; it was throttled for {lasted_s} s"));
            }
            !is_over
        });
        reports
    }

    /// Returns the numbers for each quota that throttles requests.
    pub fn by_quota(&self) -> Vec<Throttling> {
        let is_of_requests = |quantity: &Quantity| *quantity != Quantity::ConnectionCreationRate;
        let throttling = |quantity: Quantity| Throttling {
            quantity,
            requests: self.requests.get(&quantity).copied().unwrap_or(0),
            clients: self.spells.keys().filter(|client| client.quantity == quantity).count(),
        };
        Quantity::ALL.into_iter().filter(is_of_requests).map(throttling).collect()
    }
}

fn shortened(name: &str) -> String {
    let is_long = name.chars().nth(LONGEST_NAME).is_some();
    let shown: String = name.chars().take(LONGEST_NAME).chain(is_long.then_some('…')).collect();
    printable(&shown).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUOTA: (Quantity, f64) = (Quantity::ProducerByteRate, 1024.0);

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn throttled_client_is_reported_when_it_begins_and_when_it_is_calm_again() {
        let mut throttled = Throttled::default();
        let begins =
            "client 'shop' of User:ada is throttled: it is over its producer_byte_rate of 1024";
        let ends = "client 'shop' of User:ada is within its producer_byte_rate again; it was throttled for 62 s";
        for (now_s, is_throttled, expected, clients) in [
            (0, true, &[begins][..], 1),
            (60, true, &[], 1),
            (361, false, &[], 1),
            (362, false, &[ends], 0),
            (400, true, &[begins], 1),
        ] {
            if is_throttled {
                throttled.note(("User:ada", "shop"), QUOTA, at(now_s), Duration::from_secs(2));
            }
            let reports = throttled.reports(at(now_s));
            let sentences: Vec<&str> = reports.iter().map(|it| it.sentence.as_str()).collect();
            assert_eq!(sentences, expected, "{now_s}");
            assert_eq!(throttled.by_quota()[0].clients, clients, "{now_s}");
        }
    }

    #[test]
    fn many_throttled_clients_with_odd_names_take_bounded_room() {
        let mut throttled = Throttled::default();
        for number in 0..1_000 {
            let client_id = format!("{number}\n{}", "x".repeat(10_000));
            throttled.note(("User:ada", &client_id), QUOTA, at(0), Duration::from_secs(1));
        }
        let reports = throttled.reports(at(0));
        assert_eq!(reports.len(), MOST_CLIENTS);
        assert_eq!(reports.iter().filter(|it| it.is_for_timeline).count(), MOST_IN_TIMELINE);
        assert!(reports.iter().all(|it| it.sentence.len() < 200 && !it.sentence.contains('\n')));
        assert_eq!(throttled.by_quota()[0].requests, 1_000);
    }
}
