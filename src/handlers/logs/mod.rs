//! Requests about data directories and the logs in them. Read `describe_log_dirs` first. Nothing
//! here reads records.
//!
//! - `alter_replica_log_dirs`: moves replicas between directories; `verify_logs`: checks segments
//! - `guards`: the rights that each API needs

mod alter_replica_log_dirs;
mod describe_log_dirs;
mod guards;
mod verify_logs;

use std::sync::Arc;

use crate::dispatch::DispatchRow;
use crate::parts::{BrokerWork, Parts};

use alter_replica_log_dirs::AlterReplicaLogDirs;
use describe_log_dirs::DescribeLogDirs;
use verify_logs::VerifyLogs;

/// Returns the rows that only brokers serve.
pub(super) fn rows(parts: &Parts, work: &BrokerWork<'_>) -> Vec<DispatchRow> {
    let replicas = || Arc::clone(work.replicas);
    vec![
        DispatchRow::describing(DescribeLogDirs { replicas: replicas() }, &parts.large),
        DispatchRow::new(AlterReplicaLogDirs { replicas: replicas() }),
        DispatchRow::new(VerifyLogs { verifications: Arc::clone(work.verifications) }),
    ]
}
