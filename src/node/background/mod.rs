//! Background tasks of a broker. Read `housekeeping` first: it applies retention. Clients never
//! wait for anything here.
//!
//! - `housekeeping`: retention; `cleaner`: compaction
//! - `scrubber`: verifies all segments at intervals; `verification`: verifies on demand; `mending`:
//!   replaces damaged segments
//! - `failed_directories`, `full_directories`: disks that fail, or have no more room; `cordons`: those that get no new
//!   replicas
//! - `log_ends`: reports for partitions that have lost all replicas in sync; `lost_brokers`: makes
//!   consumers notice that a broker is gone
//! - `group_lag`: the lag of groups where another broker leads; `lag_times`: their lag in seconds;
//!   `assignors`: those of large streams groups
//! - `balancer`: the cluster balances and heals itself, if this node is the active controller;
//!   `internal_topics`: they get more replicas when brokers join
//! - [`unreachable`](mod@unreachable): has a broker fenced to which no other can connect; `known_brokers`: reports
//!   how many brokers this one knows

pub mod assignors;
pub mod balancer;
pub mod cleaner;
pub mod cordons;
pub mod failed_directories;
pub mod full_directories;
pub mod group_lag;
pub mod housekeeping;
pub mod internal_topics;
pub mod known_brokers;
pub mod lag_times;
pub mod log_ends;
pub mod lost_brokers;
pub mod mending;
pub mod scrubber;
pub mod unreachable;
pub mod verification;
