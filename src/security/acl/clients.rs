//! Numbers for principals and hosts, so that finding the rules of a client compares no text.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::iter;

use super::Acl;
use super::range::AddressRange;

/// A principal and a host, each by its number.
pub(super) type Client = (usize, usize);

/// The numbers for all principals and for all hosts, which are known without a search.
const EVERYBODY: usize = 0;
const ANYWHERE: usize = 1;
/// The number for ranges that are not valid: no client has it.
const NOWHERE: usize = 2;

/// Numbers the other principals and hosts that occur in rules.
///
/// The hashes need no random keys: only rules add to the table, clients just look things up.
#[derive(Debug, Clone, Default)]
pub(super) struct Clients {
    numbers: HashMap<Box<str>, usize, BuildHasherDefault<DefaultHasher>>,
    /// Sorted, and each once, when all rules are there.
    ranges: Vec<Range>,
}

/// A range of addresses that occurs in rules.
#[derive(Debug, Clone)]
struct Range {
    addresses: AddressRange,
    number: usize,
    /// The position of the narrowest other range that contains this one.
    wider: Option<usize>,
}

/// The numbers of the rules that apply to a client.
#[derive(Clone, Copy)]
pub(super) struct Applying<'a> {
    clients: &'a Clients,
    principal: Option<usize>,
    host: Option<usize>,
    /// The position of the narrowest range that the client is in.
    range: Option<usize>,
}

impl Clients {
    /// The numbers for a rule.
    pub(super) fn add(&mut self, rule: &Acl) -> Client {
        let principal = match rule.principal.as_str() {
            Acl::EVERYBODY => EVERYBODY,
            principal => self.number(principal),
        };
        let host = match rule.host.as_str() {
            Acl::ANY => ANYWHERE,
            host if AddressRange::is_meant(host) => self.number_range(host),
            host => self.number(host),
        };
        (principal, host)
    }

    fn number(&mut self, text: &str) -> usize {
        if let Some(number) = self.numbers.get(text) {
            return *number;
        }
        let number = NOWHERE + 1 + self.numbers.len();
        self.numbers.insert(text.into(), number);
        number
    }

    /// One number for all that mean the same range.
    fn number_range(&mut self, text: &str) -> usize {
        let Ok(addresses) = AddressRange::parse(text) else { return NOWHERE };
        let number = self.number(&addresses.to_string());
        self.ranges.push(Range { addresses, number, wider: None });
        number
    }

    /// Sorts the ranges, once all rules are there.
    pub(super) fn arrange(&mut self) {
        let mut ranges = std::mem::take(&mut self.ranges);
        ranges.sort_unstable_by_key(|range| range.addresses);
        ranges.dedup_by_key(|range| range.addresses);
        for range in ranges {
            let wider = self.narrowest(&range.addresses);
            self.ranges.push(Range { wider, ..range });
        }
    }

    /// The position of the narrowest range that contains these addresses.
    ///
    /// Ranges never overlap in part. So all that stands between a range and the addresses in it is
    /// in that range too, and the nearest one before them is the wanted one or leads to it by
    /// `wider`.
    fn narrowest(&self, addresses: &AddressRange) -> Option<usize> {
        let after = self.ranges.partition_point(|range| range.addresses <= *addresses);
        let mut position = after.checked_sub(1)?;
        loop {
            let range = self.ranges.get(position)?;
            if range.addresses.contains(addresses) {
                return Some(position);
            }
            position = range.wider?;
        }
    }

    pub(super) fn are_alike(&self, hosts: [&str; 2]) -> bool {
        let [one, other] = hosts.map(|host| self.applying(Acl::EVERYBODY, host));
        (one.host, one.range) == (other.host, other.range)
    }

    pub(super) fn applying(&self, principal: &str, host: &str) -> Applying<'_> {
        let range = match self.ranges.is_empty() {
            true => None,
            false => AddressRange::of_host(host).and_then(|address| self.narrowest(&address)),
        };
        Applying {
            clients: self,
            principal: self.numbers.get(principal).copied(),
            host: self.numbers.get(host).copied(),
            range,
        }
    }
}

impl Applying<'_> {
    /// The client's own and everybody's, each for its address, for all, and for its ranges.
    pub(super) fn numbers(&self) -> impl Iterator<Item = Client> {
        [self.principal, Some(EVERYBODY)].into_iter().flatten().flat_map(|principal| {
            let single = [self.host, Some(ANYWHERE)].into_iter().flatten();
            single.chain(self.ranges()).map(move |host| (principal, host))
        })
    }

    fn ranges(&self) -> impl Iterator<Item = usize> {
        let ranges = &self.clients.ranges;
        let narrowest = self.range.and_then(|position| ranges.get(position));
        iter::successors(narrowest, |range| ranges.get(range.wider?)).map(|range| range.number)
    }
}
