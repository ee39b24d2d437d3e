//! Lets a request for a leader wait while that leader is probably dead, until the controller has
//! decided who follows it. That takes milliseconds. A client that hears of no leader asks again only
//! after a while: librdkafka after up to a second.

use std::time::Duration;

use ottla_metadata::MetadataSource;

/// The longest wait. Whoever waits in vain hears that there is no leader.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// The interval at which to look whether the leader is still under suspicion: that may end without a
/// change of the metadata.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns once `is_open` is false, or after [`MAX_WAIT`].
pub(super) async fn once_elected(metadata: &dyn MetadataSource, is_open: impl Fn() -> bool) {
    once_elected_after(Duration::ZERO, metadata, is_open).await;
}

/// The same for a request that has been `queued` for a while, which counts as waiting.
pub(super) async fn once_elected_after(
    queued: Duration,
    metadata: &dyn MetadataSource,
    is_open: impl Fn() -> bool,
) {
    let decided = async {
        let mut changes = metadata.subscribe();
        while is_open() {
            let _ = tokio::time::timeout(POLL_INTERVAL, changes.changed()).await;
        }
    };
    let _ = tokio::time::timeout(MAX_WAIT.saturating_sub(queued), decided).await;
}
