//! Connections that have come to a halt, as after a loss of packets. Data on them arrives late,
//! while other connections, and later ones, go on.

use ottla_types::random::mix;

/// Some of the connections between two machines, in one direction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stall {
    pub from: String,
    pub to: String,
    pub load: Load,
    pub which: Which,
}

/// The data that is late. The services are the ports that the connections were made to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Load {
    /// All data in that direction.
    Everything,
    /// Requests to that service.
    Requests(u16),
    /// Answers of that service.
    Answers(u16),
}

/// The part of the connections that exist at the beginning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Which {
    All,
    /// Half of them, selected by the number.
    Half(u64),
}

/// A connection, as the reading end sees it.
#[derive(Debug, Clone, Copy)]
pub struct Reading<'a> {
    pub from: &'a str,
    pub to: &'a str,
    pub service: u16,
    /// True if this end has made it.
    pub dialled: bool,
    pub number: u64,
}

impl Stall {
    /// True if nothing arrives on that connection. `latest` is the last one that existed when the
    /// stall began.
    pub fn holds(&self, latest: u64, it: &Reading<'_>) -> bool {
        let is_chosen = || match self.which {
            Which::All => true,
            Which::Half(chosen_by) => mix(chosen_by ^ it.number).is_multiple_of(2),
        };
        let is_late = match self.load {
            Load::Everything => true,
            Load::Requests(service) => it.service == service && !it.dialled,
            Load::Answers(service) => it.service == service && it.dialled,
        };
        self.from == it.from && self.to == it.to && it.number <= latest && is_late && is_chosen()
    }
}
