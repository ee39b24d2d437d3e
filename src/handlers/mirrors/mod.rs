//! Requests about mirrors of other clusters. The crate `mirror` does the work.
//!
//! - `describe_mirrors`: how far they are; `alter_mirrors`: starts, promotes, stops
//! - `verify_mirror`: compares a stretch of a partition with the source's
//! - `guards`: the rights that each API needs

mod alter_mirrors;
mod describe_mirrors;
mod guards;
mod verify_mirror;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::parts::BrokerWork;

use alter_mirrors::AlterMirrors;
use describe_mirrors::DescribeMirrors;
use verify_mirror::VerifyMirror;

/// Returns the rows that only brokers serve.
pub(super) fn rows(work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let driver = || Arc::clone(work.mirror_driver);
    vec![
        DispatchRow::new(DescribeMirrors { driver: driver() }),
        DispatchRow::new(AlterMirrors { driver: driver(), tiering: work.remote.tiering.clone() }),
        DispatchRow::new(VerifyMirror::new(Arc::clone(&work.mirror_driver.fetcher))),
    ]
}
