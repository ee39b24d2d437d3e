//! What a window holds and what has passed through it, for metrics and tools.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::window::{Run, ShareTotals, ShareWindow, State};
use crate::types::{Monotonic, Offset};

/// The numbers of records in a window now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WindowCounts {
    pub in_flight: i64,
    /// Those that wait or are held, and whose first delivery has failed.
    pub retrying: i64,
}

/// A member that holds records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub member: Arc<str>,
    pub records: i64,
    pub first_offset: Offset,
    /// The highest among its records.
    pub delivery_count: i16,
    /// The time when its first lock expires.
    pub expires_at: Monotonic,
}

impl ShareWindow {
    pub fn totals(&self) -> ShareTotals {
        self.totals
    }

    pub fn counts(&self) -> WindowCounts {
        let is_retrying = |run: &Run| match run.state {
            State::Available => run.delivery_count > 0,
            State::Acquired { .. } => run.delivery_count > 1,
            State::Acknowledged | State::Archiving(_) | State::Archived => false,
        };
        WindowCounts {
            in_flight: self.count(|run| matches!(run.state, State::Acquired { .. })),
            retrying: self.count(is_retrying),
        }
    }

    /// The number of offsets below `high_watermark` that wait for a member.
    pub fn waiting(&self, high_watermark: Offset) -> i64 {
        self.count(|run| run.state == State::Available) + high_watermark.since(self.end).max(0)
    }

    /// The members that hold records, by their first offsets.
    pub fn holders(&self) -> Vec<Holder> {
        let mut holders: BTreeMap<&str, Holder> = BTreeMap::new();
        for (first, run) in &self.runs {
            let State::Acquired { member, expires_at } = &run.state else { continue };
            let holder = holders.entry(member).or_insert_with(|| Holder {
                member: Arc::clone(member),
                records: 0,
                first_offset: *first,
                delivery_count: 0,
                expires_at: *expires_at,
            });
            holder.records += run.end.since(*first);
            holder.delivery_count = holder.delivery_count.max(run.delivery_count);
            holder.expires_at = holder.expires_at.min(*expires_at);
        }
        let mut holders: Vec<Holder> = holders.into_values().collect();
        holders.sort_by_key(|holder| holder.first_offset);
        holders
    }
}
