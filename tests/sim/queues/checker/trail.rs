//! The deliveries and acknowledgements of each record.

use std::collections::BTreeMap;
use std::time::Duration;

use super::sessions::doubtful;
use crate::checker::history::Outcome;
use crate::queues::history::{Delivery, Exchange, History, RecordId, Reign, Verdict};

/// The share of a lock's duration that a member can count on: a leader's clock may be too fast.
const SURE: f64 = 0.97;

/// A reset forgets what was delivered, so a record has one trail before it and one after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Era {
    BeforeReset,
    /// After the reset, or the whole run of a partition that has none.
    Last,
}

pub type Trails<'a> = BTreeMap<(RecordId, Era), Trail<'a>>;

/// Both lists are in the order in which the requests were sent.
#[derive(Debug, Default)]
pub struct Trail<'a> {
    pub deliveries: Vec<Acquired<'a>>,
    pub acknowledgements: Vec<Acknowledgement<'a>>,
}

#[derive(Debug)]
pub struct Acquired<'a> {
    pub exchange: &'a Exchange,
    pub delivery: Delivery,
    /// It was acquired in one of these.
    pub reigns: Vec<Reign>,
    /// Its lock has not ended before this time, unless its reign has.
    pub held_until: Duration,
}

#[derive(Debug)]
pub struct Acknowledgement<'a> {
    pub exchange: &'a Exchange,
    pub verdict: Verdict,
    pub outcome: Outcome<()>,
    /// True if its member held the record for certain. Otherwise a success may only mean that the record was
    /// complete already: as in Kafka, offsets before the start offset are ignored.
    pub is_by_holder: bool,
}

impl Era {
    pub fn of(history: &History, exchange: &Exchange, partition: i32) -> Era {
        Era::at(history, exchange.invoked, partition)
    }

    pub fn at(history: &History, time: Duration, partition: i32) -> Era {
        match history.reset_of(partition) {
            Some((at, _)) if time < at => Era::BeforeReset,
            Some(_) | None => Era::Last,
        }
    }

    /// Returns the time at which it began.
    pub fn since(self, history: &History, partition: i32) -> Duration {
        let reset = history.reset_of(partition).filter(|_| self == Era::Last);
        reset.map_or(Duration::ZERO, |(at, _)| at)
    }
}

impl Acquired<'_> {
    /// Returns its reign, if there is no doubt about it.
    pub fn reign(&self) -> Option<Reign> {
        match self.reigns[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// True if one leader had both locks at the same time, for certain.
    pub fn overlaps(&self, other: &Acquired<'_>) -> bool {
        self.held_until > other.exchange.completed
            && other.held_until > self.exchange.completed
            && self.reign().is_some_and(|reign| other.reign() == Some(reign))
    }

    /// True if it came before `other` for certain. All that a deposed leader delivers counts as earlier than
    /// what its successor delivers.
    pub fn precedes(&self, other: &Acquired<'_>) -> bool {
        let last = self.reigns.iter().map(|reign| reign.epoch).max();
        let first = other.reigns.iter().map(|reign| reign.epoch).min();
        last.zip(first).is_some_and(|(last, first)| {
            last < first || (last == first && self.exchange.completed < other.exchange.invoked)
        })
    }
}

impl Acknowledgement<'_> {
    pub fn is_confirmed(&self) -> bool {
        self.outcome.acknowledged().is_some()
    }

    /// True if it says that the record is not to come again.
    pub fn settles(&self) -> bool {
        matches!(self.verdict, Verdict::Accept | Verdict::Reject | Verdict::Gap)
    }
}

impl Trail<'_> {
    /// True if an acknowledgement of that type may have taken effect.
    pub fn may_have(&self, verdict: Verdict) -> bool {
        self.acknowledgements
            .iter()
            .any(|it| it.verdict == verdict && it.outcome != Outcome::Failed)
    }

    /// True if one has for certain.
    pub fn has(&self, verdict: Verdict) -> bool {
        self.acknowledgements
            .iter()
            .any(|it| it.verdict == verdict && it.is_confirmed() && it.is_by_holder)
    }

    /// Returns the earliest time at which the lock may have run out, or may have been ended by an
    /// acknowledgement other than those in `except`.
    pub fn earliest_end(
        &self,
        history: &History,
        acquired: &Acquired<'_>,
        except: Option<&Exchange>,
    ) -> Duration {
        let (got, duration) = (acquired.exchange, history.settings.lock_duration.mul_f64(SURE));
        let mut end = got.invoked + duration;
        // The acknowledgements in the fetch itself are for an earlier delivery.
        let may_apply = |other: &Exchange| {
            other.member == got.member
                && other.completed > got.invoked
                && !std::ptr::eq(other, got)
                && except.is_none_or(|except| !std::ptr::eq(other, except))
        };
        for it in self.acknowledgements.iter().filter(|it| may_apply(it.exchange)) {
            match it.verdict {
                Verdict::Renew if it.is_confirmed() && it.exchange.completed < end => {
                    end = end.max(it.exchange.invoked + duration);
                }
                Verdict::Renew => {}
                Verdict::Gap | Verdict::Accept | Verdict::Release | Verdict::Reject => {
                    return end.min(it.exchange.invoked);
                }
            }
        }
        end
    }

    /// True if a lock of the request's session has lasted until its response, unless the request has ended it.
    fn is_held_during(&self, history: &History, exchange: &Exchange) -> bool {
        let is_its_own = |it: &&Acquired<'_>| {
            it.exchange.session == exchange.session && it.exchange.completed < exchange.invoked
        };
        self.deliveries.iter().rfind(is_its_own).is_some_and(|acquired| {
            exchange.is_in_session()
                && acquired.reign().is_some_and(|reign| reign.spans(exchange))
                && self.earliest_end(history, acquired, Some(exchange)) > exchange.completed
        })
    }
}

pub fn gather(history: &History) -> Trails<'_> {
    let mut trails = Trails::new();
    for exchange in &history.exchanges {
        let key = |record: RecordId| (record, Era::of(history, exchange, record.partition));
        for (&record, &verdict) in &exchange.request.acknowledgements {
            let outcome = exchange.outcome(record.partition);
            let acknowledgement =
                Acknowledgement { exchange, verdict, outcome, is_by_holder: false };
            trails.entry(key(record)).or_default().acknowledgements.push(acknowledgement);
        }
        for &delivery in exchange.response().iter().flat_map(|response| &response.deliveries) {
            let reigns = history.reigns_of(exchange, delivery.record.partition);
            let acquired = Acquired { exchange, delivery, reigns, held_until: exchange.invoked };
            trails.entry(key(delivery.record)).or_default().deliveries.push(acquired);
        }
    }
    let doubtful = doubtful(history);
    // The time until which each session has lived for certain. A member does not see the moment at which
    // the broker loses its connection.
    let is_proof = |it: &&Exchange| it.is_in_session() && !doubtful.contains(&it.session);
    let proofs = history.exchanges.iter().filter(is_proof);
    let alive_until: BTreeMap<_, _> = proofs.map(|it| (it.session, it.invoked)).collect();
    for trail in trails.values_mut() {
        for at in 0..trail.deliveries.len() {
            let acquired = &trail.deliveries[at];
            let alive = alive_until.get(&acquired.exchange.session).copied().unwrap_or_default();
            let end = trail.earliest_end(history, acquired, None).min(alive);
            trail.deliveries[at].held_until = end.max(acquired.exchange.invoked);
        }
        for at in 0..trail.acknowledgements.len() {
            let exchange = trail.acknowledgements[at].exchange;
            trail.acknowledgements[at].is_by_holder =
                !doubtful.contains(&exchange.session) && trail.is_held_during(history, exchange);
        }
    }
    trails
}
