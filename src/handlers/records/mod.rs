//! Requests that write and read records. Read `produce` first, then `fetch`. Only the leader of a
//! partition answers, but consumers may also read from followers.
//!
//! - `list_offsets`, `offset_for_leader_epoch`: offsets by time and by leader epoch
//! - `delete_records`: moves the log start offset; `search_records`: Ottla's own search
//! - `transactional`: enters produced batches into their transaction
//! - `guards`: the rights that each API needs

mod delete_records;
mod fetch;
mod guards;
mod list_offsets;
mod offset_for_leader_epoch;
mod produce;
mod search_records;
mod transactional;

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::dispatch::DispatchRow;
use crate::leaders::Leaders;
use crate::leadership::while_leading;
use crate::parts::{BrokerWork, Parts};
use ottla_node::schemas::Contracts;
use ottla_node::search::Searches;

use delete_records::DeleteRecords;
use fetch::session::Sessions;
use fetch::{Fetch, expire_fetch_sessions};
use list_offsets::ListOffsets;
use offset_for_leader_epoch::OffsetForLeaderEpoch;
use produce::Produce;
use search_records::SearchRecords;

/// Returns the rows that only brokers serve. Their work in the background goes to `tasks`.
pub(super) fn rows(
    parts: &Parts,
    work: &BrokerWork<'_>,
    searches: Searches,
    tasks: &mut JoinSet<()>,
) -> Vec<DispatchRow> {
    let metadata = || parts.metadata();
    let replicas = || Arc::clone(work.replicas);
    let schemas = || Arc::clone(work.schemas);
    let leaders = Leaders { metadata: metadata() };
    // A restarted broker must not continue the sessions of its previous run.
    let first_session = i32::try_from(parts.random.below(1 << 30)).unwrap_or(1);
    let sessions =
        Arc::new(Mutex::new(Sessions::new(parts.config.fetch_session_slots, first_session)));
    tasks.spawn(expire_fetch_sessions(Arc::clone(&sessions), Arc::clone(&parts.clock)));
    let rows = vec![
        DispatchRow::new(Produce {
            replicas: replicas(),
            leaders: leaders.clone(),
            metadata: metadata(),
            enrolment: Arc::clone(&work.transaction_services.enrolment),
            contracts: Contracts { schemas: schemas(), metadata: metadata() },
        })
        .advertised_from(0),
        DispatchRow::new(Fetch {
            replicas: replicas(),
            metadata: metadata(),
            leaders,
            sessions,
            clock: Arc::clone(&parts.clock),
            max_bytes: parts.config.fetch_max_bytes,
            lost_brokers: Arc::clone(&parts.lost_brokers),
        }),
        DispatchRow::new(ListOffsets { replicas: replicas(), offload: searches.offload() }),
        DispatchRow::new(OffsetForLeaderEpoch { replicas: replicas() }),
        DispatchRow::new(DeleteRecords { replicas: replicas() }),
        DispatchRow::new(SearchRecords { replicas: replicas(), searches, schemas: schemas() }),
    ];
    while_leading(work, rows)
}
