//! Commits a member's offsets, and fetches those of its group.

use std::collections::BTreeMap;

use ottla_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_types::{ErrorCode, Offset};

use super::{Member, Setback, TOPIC};
use crate::checker::history::{Action, Outcome};

impl Member {
    /// Commits the positions in all its partitions.
    pub(super) async fn commit(&mut self) -> Result<(), Setback> {
        if self.readers.is_empty() {
            return Ok(());
        }
        let coordinator = self.coordinator().await?;
        let (group, group_id) = self.group();
        let recorder = &self.around.recorder;
        let mut places = BTreeMap::new();
        let partition = |(&partition_index, reader): (&i32, &super::Reader)| {
            let (log, next) = (recorder.log(self.topic_id, partition_index), reader.offset());
            let action = Action::CommitOffset { group, log, next, outcome: Outcome::Unknown };
            places.insert(partition_index, recorder.begin(self.process, action));
            OffsetCommitRequestPartition {
                partition_index,
                committed_offset: next.0,
                ..Default::default()
            }
        };
        let partitions = self.readers.iter().map(partition).collect();
        let (name, topic_id) = (TOPIC.into(), self.topic_id);
        let request = OffsetCommitRequest {
            group_id: group_id.into(),
            generation_id_or_member_epoch: self.epoch,
            member_id: self.id.as_str().into(),
            topics: vec![OffsetCommitRequestTopic { name, topic_id, partitions }],
            ..Default::default()
        };
        let answer = self.client.ask(&coordinator, &request).await;
        let answer = answer.map_err(|_| Setback::NoCoordinator)?;
        let mut result = Ok(());
        for answered in answer.topics.into_iter().flat_map(|topic| topic.partitions) {
            let Some(place) = places.get(&answered.partition_index) else { continue };
            let code = ErrorCode::from_code(answered.error_code);
            self.around.recorder.end(*place, |action| {
                if let Action::CommitOffset { outcome, .. } = action {
                    *outcome = committed(code);
                }
            });
            // If the member epoch is stale, the next heartbeat tells the new one.
            if code != Some(ErrorCode::StaleMemberEpoch) {
                result = result.and(Setback::of(answered.error_code));
            }
        }
        self.around.recorder.answered();
        result
    }

    /// Fetches the group's committed offsets.
    pub(super) async fn committed(
        &mut self,
        partitions: &[i32],
    ) -> Result<Vec<(i32, Option<Offset>)>, Setback> {
        let coordinator = self.coordinator().await?;
        let (group, group_id) = self.group();
        let recorder = &self.around.recorder;
        let mut places = BTreeMap::new();
        for &partition in partitions {
            let log = recorder.log(self.topic_id, partition);
            let action = Action::FetchOffset { group, log, outcome: Outcome::Unknown };
            places.insert(partition, recorder.begin(self.process, action));
        }
        let topic = OffsetFetchRequestTopics {
            name: TOPIC.into(),
            topic_id: self.topic_id,
            partition_indexes: partitions.to_vec(),
        };
        let requested_group = OffsetFetchRequestGroup {
            group_id: group_id.into(),
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let request = OffsetFetchRequest { groups: vec![requested_group], ..Default::default() };
        let answer = self.client.ask(&coordinator, &request).await;
        let answer = answer.map_err(|_| Setback::NoCoordinator)?;
        let answered = answer.groups.into_iter().next().ok_or(Setback::NoCoordinator)?;
        Setback::of(answered.error_code)?;
        let mut found = Vec::new();
        for fetched in answered.topics.into_iter().flat_map(|topic| topic.partitions) {
            Setback::of(fetched.error_code)?;
            let offset =
                (fetched.committed_offset >= 0).then_some(Offset(fetched.committed_offset));
            if let Some(place) = places.get(&fetched.partition_index) {
                self.around.recorder.end(*place, |action| {
                    if let Action::FetchOffset { outcome, .. } = action {
                        *outcome = Outcome::Acknowledged(offset);
                    }
                });
            }
            found.push((fetched.partition_index, offset));
        }
        self.around.recorder.answered();
        Ok(found)
    }
}

/// Returns the outcome of a commit with that answer.
fn committed(code: Option<ErrorCode>) -> Outcome<()> {
    match code {
        Some(ErrorCode::None) => Outcome::Acknowledged(()),
        Some(
            ErrorCode::IllegalGeneration
            | ErrorCode::UnknownMemberId
            | ErrorCode::RebalanceInProgress
            | ErrorCode::StaleMemberEpoch
            | ErrorCode::CoordinatorLoadInProgress,
        ) => Outcome::Failed,
        // A coordinator may have written it, and then been deposed.
        _ => Outcome::Unknown,
    }
}
