//! Requests about the records that leaders keep in remote storage. The crate `tiering` does the work.
//!
//! - `describe_remote_logs`: what lies where; `verify_remote_log`: checks one object
//! - `restore_cluster`: takes what a lost cluster has left there
//! - `guards`: the rights that each API needs

mod describe_remote_logs;
mod guards;
mod restore_cluster;
mod verify_remote_log;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};

use describe_remote_logs::DescribeRemoteLogs;
use restore_cluster::RestoreCluster;
use verify_remote_log::VerifyRemoteLog;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let replicas = || Arc::clone(work.replicas);
    let tiering = || work.remote.tiering.clone();
    let describe = DescribeRemoteLogs { replicas: replicas(), tiering: tiering() };
    let rows = vec![
        DispatchRow::describing(describe, &parts.large),
        DispatchRow::new(VerifyRemoteLog::new(parts, replicas(), tiering())),
    ];
    let mut rows = while_leading(work, rows);
    rows.push(DispatchRow::new(RestoreCluster { tiering: tiering(), link: parts.link() }));
    rows
}
