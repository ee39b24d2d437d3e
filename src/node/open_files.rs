//! The limit on open files of the process, and how it is shared: clients come first, segments get
//! the rest. Segments that are not used are closed, and opened again when needed
//! (`storage::BoundedDisk`).

use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use ottla_net::server::{Server, ServerLimits};
use ottla_storage::{Disk, Offload, offload};

/// The logger that operators know these lines by.
const TARGET: &str = "ottla_broker::start::open_files";

/// The pause between two counts of the clients.
const COUNTED_EVERY: Duration = Duration::from_secs(1);
/// Files that neither clients nor segments get: catalogs, the console, other nodes. A fourth of the
/// limit, if that is less.
const OTHERS: u64 = 500;
/// What macOS allows in any case (OPEN_MAX), where it says that there is no limit and then refuses that.
const MACOS_MOST: u64 = 10_240;
/// Segments can always have this many files open.
const FEWEST: usize = 16;

/// Returns how many files the process may have open; `None`: there is no limit.
pub fn limit() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// Raises the process's limit on open files as far as the system allows.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raise = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });
    if current != maximum
        && let Err(error) = raise(maximum).or_else(|_| raise(Some(MACOS_MOST)))
    {
        tracing::warn!(target: TARGET, %error, "the limit on open files stays as it is");
    }
}

/// Returns the number of files for clients and segments together.
fn shared(limit: Option<u64>) -> usize {
    let shared = limit.map_or(u64::MAX, |limit| limit - OTHERS.min(limit / 4));
    usize::try_from(shared).unwrap_or(usize::MAX)
}

/// Returns `limits` with no more connections than there are files for. Further clients wait.
pub fn within(limit: Option<u64>, limits: ServerLimits) -> ServerLimits {
    let max_connections = limits.max_connections.min(shared(limit));
    ServerLimits { max_connections, ..limits }
}

/// Returns how many files segments may have open beside so many connections. Half of the files stay
/// free, so that many clients that come at once find room.
pub(crate) fn for_segments(limit: Option<u64>, connections: usize) -> usize {
    let shared = shared(limit);
    shared.saturating_sub(connections).min(shared / 2).max(FEWEST)
}

/// Keeps the number of open segment files to what clients leave.
pub async fn share(
    limit: Option<u64>,
    disk: Arc<dyn Disk>,
    offloading: Arc<dyn Offload>,
    net: Arc<Server>,
) {
    if limit.is_none() {
        return;
    }
    let mut applied = for_segments(limit, 0);
    loop {
        tokio::time::sleep(COUNTED_EVERY).await;
        let files = for_segments(limit, net.connections());
        if files != applied {
            let disk = Arc::clone(&disk);
            // This may wait until a file that it closes is synced.
            if offload(&*offloading, move || disk.keep_open(files)).await.is_err() {
                return;
            }
            applied = files;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_get_the_open_files_that_connections_leave() {
        for (limit, connections, expected) in [
            (Some(1_024), 0, 384),
            (Some(1_024), 500, 268),
            (Some(1_024), 768, FEWEST),
            (Some(20_000), 100, 9_750),
            (Some(20_000), 19_000, 500),
            (Some(0), 0, FEWEST),
            (None, 1_000, usize::MAX / 2),
        ] {
            let files = for_segments(limit, connections);
            assert_eq!(files, expected, "{connections} connections of {limit:?}");
        }
        let limits = |max_connections| ServerLimits { max_connections, ..ServerLimits::default() };
        assert_eq!(within(Some(20_000), limits(100_000)).max_connections, 19_500);
        assert_eq!(within(Some(20_000), limits(100)).max_connections, 100);
    }
}
