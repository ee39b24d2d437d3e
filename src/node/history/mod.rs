//! The rebalances of groups. Read `group_history` first: it writes them into their topic. A group
//! never waits for that.
//!
//! - `group_history`: writes them into the topic; [`rebalances`]: reads them from it

pub mod group_history;
pub mod rebalances;
