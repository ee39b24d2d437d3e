//! The records of a share group that wait for a time: a delay, or a back-off. Only Ottla's leaders
//! know these requests.
//!
//! - `describe`: what sleeps until when, in sum and for one record
//! - `alter`: wakes or cancels named records, all, or those that a search finds
//! - `leaders`: finds a group's partitions, and asks their leaders

mod alter;
mod describe;
mod leaders;

pub use alter::{AlteredSleepers, SleeperAction, SleeperChange, SleeperChoice};
pub use describe::{
    PartitionSleepers, RecordSleep, SPANS, SleeperOverview, SleeperPlace, SleeperSums,
    SleepingRecord,
};
