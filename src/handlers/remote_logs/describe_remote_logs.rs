//! DescribeRemoteLogs (key 10013), version 0, Ottla's own and not advertised: which offsets of the partitions
//! that this broker leads are local and which are remote, and what the broker has asked of its store.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_protocol::Estimate;
use ottla_protocol::own::describe_remote_logs::{
    DescribeRemoteLogsRequest, DescribeRemoteLogsResponse, DescribedRemoteLog,
    DescribedRemoteSegment, EpochStart, MAX_PARTITIONS, MAX_SEGMENTS, RequestedRemoteLog,
    StoreUsage,
};
use ottla_replication::Replicas;
use ottla_replication::epochs::check_leader_epoch;
use ottla_tiering::Tiering;
use ottla_tiering::view::{RemoteView, Work};
use ottla_types::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};

/// The approximate sizes of a partition without its name and its lists, and of a segment.
const PARTITION_BYTES: usize = 140;
const SEGMENT_BYTES: usize = 90;
/// A guess at the size of a log's epochs.
const EPOCHS_BYTES: usize = 1 << 10;

pub(crate) struct DescribeRemoteLogs {
    pub replicas: Arc<Replicas>,
    /// None if this broker has no store.
    pub tiering: Option<Arc<Tiering>>,
}

impl Handler for DescribeRemoteLogs {
    type Request = DescribeRemoteLogsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeRemoteLogsRequest>,
    ) -> Outcome<DescribeRemoteLogsResponse> {
        Outcome::Now(self.respond(&call.request.partitions))
    }
}

impl Describe for DescribeRemoteLogs {
    fn estimate(&self, request: &DescribeRemoteLogsRequest, _: i16, size: &mut Estimate) {
        size.add(request.partitions.iter().map(|it| {
            let lists =
                max_segments(it) * SEGMENT_BYTES + usize::from(it.with_epochs) * EPOCHS_BYTES;
            PARTITION_BYTES + it.topic.len() + lists
        }));
    }
}

impl DescribeRemoteLogs {
    fn respond(&self, requested: &[RequestedRemoteLog]) -> DescribeRemoteLogsResponse {
        let mut seen = BTreeSet::new();
        if requested.len() > MAX_PARTITIONS
            || !requested.iter().all(|it| seen.insert((&*it.topic, it.partition)))
        {
            let message = format!("name at most {MAX_PARTITIONS} partitions, and each only once");
            return DescribeRemoteLogsResponse {
                error_code: ErrorCode::InvalidRequest.code(),
                error_message: Some(message.into()),
                ..Default::default()
            };
        }
        let mut segments_left = MAX_SEGMENTS;
        let partitions = requested.iter().map(|it| {
            let described = self.describe(it, max_segments(it).min(segments_left));
            let described = described.unwrap_or_else(|code| DescribedRemoteLog {
                error_code: code.code(),
                ..Default::default()
            });
            segments_left -= described.segments.len();
            DescribedRemoteLog { topic: it.topic.clone(), partition: it.partition, ..described }
        });
        DescribeRemoteLogsResponse {
            store_url: self.tiering.as_ref().map(|it| it.bucket().url().to_string().into()),
            usage: self.tiering.as_deref().map(usage).unwrap_or_default(),
            partitions: partitions.collect(),
            ..Default::default()
        }
    }

    /// Shows what a follower reports about its store, or takes that back.
    fn note_follower(&self, view: &RemoteView, requested: &RequestedRemoteLog) {
        let (follower, image) = (NodeId(requested.follower_id), self.replicas.image());
        if image.partition(view.name()).is_some_and(|it| it.is_replica(follower)) {
            let notice = requested.follower_notice.as_ref().map(ToString::to_string);
            view.report(Work::Follower(follower), notice);
        }
    }

    fn describe(
        &self,
        requested: &RequestedRemoteLog,
        max_segments: usize,
    ) -> Result<DescribedRemoteLog, ErrorCode> {
        let name = TopicPartition::new(&*requested.topic, requested.partition);
        let partition = self.replicas.partition(&name)?;
        let leader_epoch = partition.leading_epoch()?;
        check_leader_epoch(LeaderEpoch(requested.current_leader_epoch), leader_epoch)?;
        let log = partition.log();
        let mut described = DescribedRemoteLog {
            topic_id: partition.topic_id().0,
            leader_epoch: leader_epoch.0,
            is_tiered: log.config().remote.is_enabled,
            local_start_offset: log.local_log_start_offset().0,
            tiered_end_offset: log.tiered_end().map_or(-1, |end| end.0),
            log_end_offset: log.log_end_offset().0,
            local_bytes: number(log.size_bytes()),
            ..Default::default()
        };
        if let Some(tiering) = &self.tiering {
            let is_current = |view: &Arc<RemoteView>| {
                view.leader_epoch() == leader_epoch
                    && view.partition().topic_id == partition.topic_id()
            };
            match tiering.view(&name).filter(is_current) {
                Some(view) => {
                    self.note_follower(&view, requested);
                    add_remote(&mut described, &view, requested, max_segments);
                }
                None => described.notices.extend(tiering.notice(&name).map(Into::into)),
            }
        }
        // After the list: the start moves before an object leaves it, so no deletion looks like a gap.
        described.log_start_offset = log.log_start_offset().0;
        described.local_start_offset = described.local_start_offset.max(described.log_start_offset);
        if requested.with_epochs {
            described.epochs = EpochStart::from_pairs(&log.epoch_starts());
        }
        // A replica that has become a follower meanwhile may have cut its log.
        let is_same = partition.leading_epoch()? == leader_epoch;
        is_same.then_some(described).ok_or(ErrorCode::NotLeaderOrFollower)
    }
}

fn add_remote(
    described: &mut DescribedRemoteLog,
    view: &RemoteView,
    requested: &RequestedRemoteLog,
    max_segments: usize,
) {
    let summary = view.summary();
    described.is_claimed = true;
    described.objects = number(summary.objects);
    described.remote_bytes = number(summary.bytes);
    described.deleting_objects = number(summary.deleting_objects);
    described.deleting_bytes = number(summary.deleting_bytes);
    described.diverged_objects = number(summary.diverged_objects);
    described.pending_segments = number(summary.pending_segments);
    described.pending_bytes = number(summary.pending_bytes);
    described.notices = summary.notices.into_iter().map(Into::into).collect();
    if requested.max_segments > 0 {
        let found = view.segments_from(Offset(requested.segments_from), max_segments + 1);
        described.has_more_segments = found.len() > max_segments;
        let listed = found.iter().take(max_segments);
        described.segments =
            listed.map(|it| DescribedRemoteSegment::new(&it.segment, it.until)).collect();
    }
}

fn usage(tiering: &Tiering) -> StoreUsage {
    let counts = tiering.bucket().counts();
    StoreUsage {
        puts: number(counts.puts),
        gets: number(counts.gets),
        heads: number(counts.heads),
        lists: number(counts.lists),
        deletes: number(counts.deletes),
        failed: number(counts.failed),
        uploaded_bytes: number(counts.uploaded_bytes),
        downloaded_bytes: number(counts.downloaded_bytes),
        cache_bytes: number(tiering.cache().used_bytes()),
    }
}

fn max_segments(requested: &RequestedRemoteLog) -> usize {
    usize::try_from(requested.max_segments).unwrap_or(0).min(MAX_SEGMENTS)
}

fn number(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
