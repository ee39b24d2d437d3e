//! The `replica.*` keys: how this node's followers fetch.

use std::time::Duration;

use super::review::Review;

/// The only replica selector besides the leader.
const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";

/// The settings of this node's followers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaConfig {
    /// `replica.lag.time.max.ms`
    pub lag_time_max: Duration,
    /// `replica.fetch.wait.max.ms`
    pub fetch_wait_max: Duration,
    /// `replica.fetch.min.bytes`
    pub fetch_min_bytes: i32,
    /// `replica.fetch.max.bytes`
    pub fetch_max_bytes: i32,
    /// `replica.fetch.response.max.bytes`
    pub fetch_response_max_bytes: i32,
    /// `replica.socket.timeout.ms`
    pub socket_timeout: Duration,
    /// True if `replica.selector.class` is the rack-aware one.
    pub rack_aware_reads: bool,
}

pub(super) fn read(review: &mut Review<'_>) -> ReplicaConfig {
    let selector = review.values.explicit("replica.selector.class");
    if let Some(other) = selector.filter(|it| ![LEADER_SELECTOR, RACK_AWARE_SELECTOR].contains(it))
    {
        let message =
            format!("replica.selector.class={other}: only {RACK_AWARE_SELECTOR} is there");
        review.wrong(&["replica.selector.class"], message);
    }
    let keys = ["replica.fetch.wait.max.ms", "replica.lag.time.max.ms"];
    let [fetch_wait_max, lag_time_max] = keys.map(|key| review.millis(key));
    if fetch_wait_max > lag_time_max {
        review.wrong(
            &keys,
            "replica.fetch.wait.max.ms must not exceed replica.lag.time.max.ms, or \
             idle followers leave the ISR",
        );
    }
    let mut socket_timeout = review.millis("replica.socket.timeout.ms");
    if socket_timeout < fetch_wait_max {
        let (set, used) = (socket_timeout.as_millis(), fetch_wait_max.as_millis());
        let keys = ["replica.socket.timeout.ms", "replica.fetch.wait.max.ms"];
        let message = format!(
            "replica.socket.timeout.ms={set}: a fetch that waits for records takes longer; \
             replica.fetch.wait.max.ms ({used}) is used instead"
        );
        review.out_of_bounds(&keys, message);
        socket_timeout = fetch_wait_max;
    }
    ReplicaConfig {
        lag_time_max,
        fetch_wait_max,
        fetch_min_bytes: review.number("replica.fetch.min.bytes"),
        fetch_max_bytes: review.number("replica.fetch.max.bytes"),
        fetch_response_max_bytes: review.number("replica.fetch.response.max.bytes"),
        socket_timeout,
        rack_aware_reads: selector == Some(RACK_AWARE_SELECTOR),
    }
}
