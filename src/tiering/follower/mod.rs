//! The followers' part (rule `tiering`). They keep no list of objects, and ask their leaders.
//!
//! - `restore`: finds the object behind which an outdated or empty log begins
//! - `tiered_ends`: finds out which of its own records a follower may delete
//! - `leaders`: the request that both send

mod leaders;
mod restore;
mod tiered_ends;

use std::sync::Arc;

use futures::stream::{FuturesUnordered, StreamExt};

use self::restore::Restorer;
use self::tiered_ends::TieredEnds;
use ottla_config::LiveConfig;
use ottla_node::connections::BrokerConnections;
use ottla_remote_store::Bucket;
use ottla_replication::Replicas;
use ottla_storage::Offload;

/// Each may hold the producers of an object in memory.
const RESTORES_AT_A_TIME: usize = 8;

/// Runs until the future is dropped.
pub async fn run(
    replicas: Arc<Replicas>,
    bucket: Arc<Bucket>,
    connections: BrokerConnections,
    live: LiveConfig,
    offload: Arc<dyn Offload>,
) {
    let restorer = Restorer::new(&connections, &bucket, &*offload);
    let restoring = async {
        let mut under_way = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(()) = under_way.next() => {}
                Some(restore) = replicas.next_restore(), if under_way.len() < RESTORES_AT_A_TIME => {
                    let starts_at_last = live.current().remote.follower_starts_at_last_tiered;
                    under_way.push(restorer.serve(restore, starts_at_last));
                }
                else => return,
            }
        }
    };
    let comparing = async {
        let mut ends = TieredEnds::new(&connections, &bucket);
        loop {
            ends.update(&replicas).await;
            tokio::time::sleep(live.current().remote.task_interval).await;
        }
    };
    futures::future::join(restoring, comparing).await;
}
