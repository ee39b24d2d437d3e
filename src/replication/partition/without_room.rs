//! A follower whose disk is full fetches nothing, so its high watermark stays behind its last records. Nothing beyond that
//! is deleted, and so the whole segment would stay. Here it learns what has become of those records.

use super::Partition;
use crate::epochs::{FetchPosition, truncation_point};
use crate::follower::{Cut, FetchParams, FollowerFetchResponse, FollowerState};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

impl Partition {
    /// The end of the log, to be compared with that of `leader`, if its last records are not known to be committed.
    pub(crate) fn unconfirmed_end(&self, leader: NodeId) -> Option<FetchParams> {
        let found = self.with_follower(|state, log| {
            let position =
                FetchPosition { fetch_offset: log.end, last_fetched_epoch: log.latest_epoch };
            let params =
                FetchParams { leader_epoch: state.leader_epoch(), position, log_start: log.start };
            let is_unconfirmed = self.log().high_watermark() < log.end;
            (state.leader() == Some(leader) && is_unconfirmed).then_some(params)
        });
        found.flatten().filter(|_| self.lacks_room())
    }

    /// Does with the leader's response what a follower would, but appends nothing. `leaders_start` is that of its log.
    ///
    /// The fetcher may go on meanwhile. But where this truncates, so must the fetcher before it appends, and that waits here.
    pub(crate) async fn confirm_end(
        &self,
        leader: NodeId,
        params: FetchParams,
        response: FollowerFetchResponse,
        leaders_start: Option<Offset>,
    ) {
        let _changing = self.changing.lock().await;
        if self.unconfirmed_end(leader) != Some(params) {
            return;
        }
        let log = self.log();
        let FetchPosition { fetch_offset: end, last_fetched_epoch } = params.position;
        let is_of_former_leader =
            last_fetched_epoch != params.leader_epoch && last_fetched_epoch != LeaderEpoch::NONE;
        let cut = match (response.error, response.diverging, leaders_start) {
            (ErrorCode::None, Some(leaders), _) => {
                ottla_types::reached!("replication: a follower on a full disk has diverged");
                let to = truncation_point(leaders, log.end_offset_for_epoch(leaders.epoch), end);
                if to < params.log_start { Cut::FullyAndStartAt(to) } else { Cut::To(to) }
            }
            // The leader has forgotten the epochs below its start, so it could not report a divergence.
            (ErrorCode::None, None, _) if response.log_start >= end && is_of_former_leader => {
                ottla_types::reached!("replication: a full disk drops an uncompared tail");
                Cut::FullyAndStartAt(end)
            }
            (ErrorCode::None, None, _) => {
                let (own, leaders) = (log.high_watermark(), response.high_watermark);
                let next = FollowerState::next_high_watermark(own, leaders, end);
                log.set_high_watermark(next);
                self.waiters.wake_committed(next);
                return;
            }
            (ErrorCode::OffsetOutOfRange, _, Some(start)) if start > end => {
                ottla_types::reached!("replication: a full disk is behind the leader's start");
                Cut::FullyAndStartAt(start)
            }
            _ => return,
        };
        // That has to ask remote storage, so it is left to the fetcher. It would free nothing: the segments are set aside.
        if self.among_remote(cut).is_some() {
            return;
        }
        self.truncate_as_follower(cut, None).await.unwrap_or_else(|error| {
            tracing::error!(partition = %self.topic_partition, %error, "cannot truncate the log");
        });
    }
}
