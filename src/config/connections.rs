//! The limits on connections and on the memory for requests.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use super::review::Review;

/// Kafka answers a failed authentication after 100 ms (`connection.failed.authentication.delay.ms`),
/// and refuses to close idle connections before that.
const SHORTEST_IDLE_MS: u64 = 101;

/// Reads `queued.max.request.bytes`. As in Kafka, there is no bound at 0 or below.
pub(super) fn queued_bytes(review: &mut Review<'_>) -> Option<usize> {
    let keys = ["queued.max.request.bytes", "socket.request.max.bytes"];
    let queued: i64 = review.number(keys[0]);
    let queued = usize::try_from(queued).ok().filter(|bytes| *bytes > 0)?;
    let largest: usize = review.number(keys[1]);
    if queued < largest && review.values.explicit(keys[0]).is_some() {
        let message = format!(
            "queued.max.request.bytes={queued} is less than socket.request.max.bytes={largest}: a request that is \
             larger waits until it is the only one"
        );
        review.out_of_bounds(&keys, message);
    }
    Some(queued)
}

/// Reads `connections.max.idle.ms`; none: never.
pub(super) fn max_idle(review: &mut Review<'_>) -> Option<Duration> {
    let key = "connections.max.idle.ms";
    let set: i64 = review.number(key);
    let set = u64::try_from(set).ok()?;
    if set < SHORTEST_IDLE_MS {
        let message = format!(
            "{key}={set}: clients could not wait for an answer; {SHORTEST_IDLE_MS} is used instead"
        );
        review.out_of_bounds(&[key], message);
    }
    Some(Duration::from_millis(set.max(SHORTEST_IDLE_MS)))
}

/// Reads `max.connections.per.ip`.
pub(super) fn per_ip(review: &mut Review<'_>) -> usize {
    let keys = ["max.connections.per.ip", "max.connections.per.ip.overrides"];
    let most = review.number(keys[0]);
    if most == 0 && review.values.list(keys[1]).is_empty() {
        let message = "max.connections.per.ip=0: nobody could connect; it may be 0 only if \
                       max.connections.per.ip.overrides names the addresses that may";
        review.wrong(&keys, message);
    }
    most
}

/// Reads `max.connections.per.ip.overrides`.
pub(super) fn per_ip_overrides(review: &mut Review<'_>) -> BTreeMap<IpAddr, usize> {
    review.items("max.connections.per.ip.overrides", connections_of_address).into_iter().collect()
}

fn connections_of_address(item: &str) -> Result<(IpAddr, usize), String> {
    let parts = item.rsplit_once(':').and_then(|(address, count)| {
        Some((address.trim().parse().ok()?, count.trim().parse().ok()?))
    });
    parts.ok_or_else(|| format!("'{item}' is not of the form address:count"))
}
