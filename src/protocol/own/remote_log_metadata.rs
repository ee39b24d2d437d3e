//! RemoteLogMetadata (key 10012), version 0: the leader of a tiered partition reads and changes the list of
//! its objects, at the broker that coordinates it.

use uuid::Uuid;

use crate::ApiKey;
use crate::codec::Str;
use crate::message;
use crate::own::describe_remote_logs::DescribedRemoteSegment;
use ottla_types::remote::{RemoteChange, RemoteSegment, RemoteSegmentId, RemoteSegmentState};
use ottla_types::{PartitionId, TopicId, TopicIdPartition};

/// Fences the older leader epochs, and reads a page of segments.
pub const CLAIM: i8 = 0;
/// Makes all of the changes, or none.
pub const CHANGE: i8 = 1;
/// Asks whether the partition is claimed, and not yet cleaned up.
pub const IS_KNOWN: i8 = 2;

/// The states of a segment, with Kafka's numbers.
const COPY_STARTED: i8 = 0;
const COPY_FINISHED: i8 = 1;
const DELETE_STARTED: i8 = 2;
const DELETE_FINISHED: i8 = 3;

message! {
    /// It may be repeated without harm.
    pub request RemoteLogMetadataRequest: ApiKey::RemoteLogMetadata, (0..=0, flexible 0) => RemoteLogMetadataResponse {
        topic_id: Uuid [0..];
        partition: i32 [0..];
        /// [`CLAIM`], [`CHANGE`] or [`IS_KNOWN`].
        action: i8 [0..];
        leader_epoch: i32 [0..];
        /// For a claim: the id of the last segment on the page before. Empty for the first page.
        after: Vec<Uuid> [0..];
        /// Each has the state that the segment is to get. Only the start of a copy needs all fields.
        changes: Vec<SegmentInState> [0..];
    }

    pub struct SegmentInState {
        /// As in Kafka: 0 copy started, 1 copy finished, 2 deletion started, 3 deletion finished.
        state: i8 [0..];
        segment: DescribedRemoteSegment [0..];
        upload_id: Option<Str> [0..];
    }

    /// It comes once all that it is based on is committed.
    pub message RemoteLogMetadataResponse (flexible 0) {
        throttle_time_ms: i32 [0..];
        error_code: i16 [0..];
        is_known: bool [0..];
        deleted_below: i64 [0..];
        /// In the order of their ids.
        segments: Vec<SegmentInState> [0..];
        has_more: bool [0..];
    }
}

/// Kafka's number for a state.
pub fn state_number(state: RemoteSegmentState) -> i8 {
    match state {
        RemoteSegmentState::CopyStarted => COPY_STARTED,
        RemoteSegmentState::CopyFinished => COPY_FINISHED,
        RemoteSegmentState::DeleteStarted => DELETE_STARTED,
    }
}

/// The inverse of [`state_number`].
pub fn state_from_number(number: i8) -> Option<RemoteSegmentState> {
    match number {
        COPY_STARTED => Some(RemoteSegmentState::CopyStarted),
        COPY_FINISHED => Some(RemoteSegmentState::CopyFinished),
        DELETE_STARTED => Some(RemoteSegmentState::DeleteStarted),
        _ => None,
    }
}

impl RemoteLogMetadataRequest {
    pub fn topic_id_partition(&self) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: TopicId(self.topic_id),
            partition: PartitionId(self.partition),
        }
    }
}

impl SegmentInState {
    pub fn from_segment(segment: &RemoteSegment) -> Self {
        Self {
            state: state_number(segment.state),
            segment: DescribedRemoteSegment::new(segment, segment.next_offset),
            upload_id: segment.upload_id.as_deref().map(Str::from),
        }
    }

    /// None if no segment is kept in that state.
    pub fn to_segment(&self) -> Option<RemoteSegment> {
        let state = state_from_number(self.state)?;
        let upload_id = self.upload_id.as_deref().map(Box::from);
        Some(RemoteSegment { state, upload_id, ..self.segment.to_segment() })
    }

    pub fn from_change(change: &RemoteChange) -> Self {
        let (state, id, footer_bytes, footer_crc) = match *change {
            RemoteChange::StartCopy(ref segment) => {
                return Self { state: COPY_STARTED, ..Self::from_segment(segment) };
            }
            RemoteChange::FinishCopy { id, footer_bytes, footer_crc } => {
                (COPY_FINISHED, id, footer_bytes, footer_crc)
            }
            RemoteChange::StartDelete(id) => (DELETE_STARTED, id, 0, 0),
            RemoteChange::FinishDelete(id) => (DELETE_FINISHED, id, 0, 0),
        };
        let segment =
            DescribedRemoteSegment { id: id.0, footer_bytes, footer_crc, ..Default::default() };
        Self { state, segment, upload_id: None }
    }

    /// None if the state is not known.
    pub fn to_change(&self) -> Option<RemoteChange> {
        let DescribedRemoteSegment { id, footer_bytes, footer_crc, .. } = self.segment;
        let id = RemoteSegmentId(id);
        match self.state {
            COPY_STARTED => self.to_segment().map(RemoteChange::StartCopy),
            COPY_FINISHED => Some(RemoteChange::FinishCopy { id, footer_bytes, footer_crc }),
            DELETE_STARTED => Some(RemoteChange::StartDelete(id)),
            DELETE_FINISHED => Some(RemoteChange::FinishDelete(id)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::Message;

    #[test]
    fn remote_log_metadata_v0_matches_bytes_written_by_hand() {
        let (id, one) = (Uuid::from_u128(1), Uuid::from_u128(1).into_bytes());
        let change =
            RemoteChange::FinishCopy { id: RemoteSegmentId(id), footer_bytes: 5, footer_crc: 6 };
        // Its state, its id, the fields that it does not need, no epochs, its footer, no upload.
        let segment =
            [&[1][..], &one, &[0; 40], &[1], &[0; 8], &[0, 0, 0, 5, 0, 0, 0, 6, 0, 0, 0]].concat();
        let changes = vec![SegmentInState::from_change(&change)];
        assert_eq!(changes[0].to_change(), Some(change));

        let head = [0, 0, 0, 2, 1, 0, 0, 0, 3, 2];
        let bytes = [&one[..], &head, &one, &[2], &segment, &[0]].concat();
        let request = RemoteLogMetadataRequest {
            topic_id: id,
            partition: 2,
            action: CHANGE,
            leader_epoch: 3,
            after: vec![id],
            changes: changes.clone(),
        };
        assert_eq!(RemoteLogMetadataRequest::decode_all(Bytes::from(bytes), 0), Ok(request));

        let head = [0, 0, 0, 0, 0, 74, 0, 0, 0, 0, 0, 0, 0, 0, 9, 2];
        let bytes = [&head[..], &segment, &[1, 0]].concat();
        let response = RemoteLogMetadataResponse {
            error_code: 74,
            deleted_below: 9,
            segments: changes,
            has_more: true,
            ..Default::default()
        };
        assert_eq!(RemoteLogMetadataResponse::decode_all(Bytes::from(bytes), 0), Ok(response));
    }
}
