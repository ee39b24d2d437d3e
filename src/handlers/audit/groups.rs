//! The audit events of groups, their offsets and their delayed records.

use super::recorder::{Codes, GROUP, Recorder, joined};
use super::recording::Audited;
use ottla_protocol::messages::alter_share_group_offsets::AlterShareGroupOffsetsRequest;
use ottla_protocol::messages::delete_groups::DeleteGroupsRequest;
use ottla_protocol::messages::delete_share_group_offsets::DeleteShareGroupOffsetsRequest;
use ottla_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use ottla_protocol::messages::offset_commit::OffsetCommitRequest;
use ottla_protocol::messages::offset_delete::OffsetDeleteRequest;
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, WAKE};
use ottla_security::audit::Activity::{Delete, Update};

impl Audited for DeleteGroupsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.results);
        let codes = Codes::new(0, results.map(|it| (&*it.group_id, 0, it.error_code)));
        for group in &self.groups_names {
            recorder.record((Delete, "delete"), (GROUP, group), String::new(), codes.of(group, 0));
        }
    }
}

/// A reset is a commit from outside the group. Consumers that assign their own partitions send the same.
impl Audited for OffsetCommitRequest {
    fn is_change(&self) -> bool {
        self.generation_id_or_member_epoch < 0 || self.mirror_version >= 0
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        recorder.is_routine = true;
        let results = response.iter().flat_map(|it| &it.topics).flat_map(|topic| {
            let name = recorder.topic(&topic.name, topic.topic_id);
            topic.partitions.iter().map(move |it| (name.clone(), it.partition_index, it.error_code))
        });
        let codes = Codes::new(0, results);
        for topic in &self.topics {
            let name = recorder.topic(&topic.name, topic.topic_id);
            let partitions = topic.partitions.iter();
            let partitions = partitions
                .map(|it| (it.partition_index, format!(" to offset {}", it.committed_offset)));
            let (details, code) = codes.of_partitions(&name, partitions);
            let action = format!("set offsets in {name:?} of");
            recorder.record((Update, &action), (GROUP, &self.group_id), details, code);
        }
    }
}

impl Audited for OffsetDeleteRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.topics).flat_map(|topic| {
            topic.partitions.iter().map(|it| (&*topic.name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(response.map_or(0, |it| it.error_code), results);
        for topic in &self.topics {
            let partitions = topic.partitions.iter().map(|it| (it.partition_index, String::new()));
            let (details, code) = codes.of_partitions(&topic.name, partitions);
            let action = format!("delete offsets in {:?} of", &*topic.name);
            recorder.record((Delete, &action), (GROUP, &self.group_id), details, code);
        }
    }
}

/// Admin clients name a static member without its id, or give this reason.
fn is_removed(member: &MemberIdentity) -> bool {
    member.member_id.is_empty()
        || member.reason.as_deref() == Some("member was removed by an admin")
}

impl Audited for LeaveGroupRequest {
    fn is_change(&self) -> bool {
        self.members.iter().any(is_removed)
    }

    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let members =
            self.members.iter().map(|it| it.group_instance_id.as_deref().unwrap_or(&it.member_id));
        let results = response.iter().flat_map(|it| &it.members).map(|it| ("", 0, it.error_code));
        let code = Codes::new(response.map_or(0, |it| it.error_code), results).of("", 0);
        recorder.record(
            (Update, "remove members from"),
            (GROUP, &self.group_id),
            joined(members),
            code,
        );
    }
}

impl Audited for AlterShareGroupOffsetsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.responses).flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|it| (&*topic.topic_name, it.partition_index, it.error_code))
        });
        let codes = Codes::new(response.map_or(0, |it| it.error_code), results);
        for topic in &self.topics {
            let partitions = topic.partitions.iter();
            let partitions = partitions
                .map(|it| (it.partition_index, format!(" to offset {}", it.start_offset)));
            let (mut details, code) = codes.of_partitions(&topic.topic_name, partitions);
            if self.drops_sleepers {
                details.insert_str(0, "without its delayed records: ");
            }
            let action = format!("set offsets in {:?} of", &*topic.topic_name);
            recorder.record((Update, &action), (GROUP, &self.group_id), details, code);
        }
    }
}

impl Audited for DeleteShareGroupOffsetsRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let results = response.iter().flat_map(|it| &it.responses);
        let results = results.map(|it| (&*it.topic_name, 0, it.error_code));
        let codes = Codes::new(response.map_or(0, |it| it.error_code), results);
        for topic in &self.topics {
            let action = format!("delete offsets in {:?} of", &*topic.topic_name);
            let code = codes.of(&topic.topic_name, 0);
            recorder.record((Delete, &action), (GROUP, &self.group_id), String::new(), code);
        }
    }
}

impl Audited for AlterSleepersRequest {
    fn record(&self, response: Option<&Self::Response>, recorder: &mut Recorder) {
        let (activity, verb) =
            if self.action == WAKE { (Update, "wake") } else { (Delete, "cancel") };
        let action = format!("{verb} delayed records in {:?} of", &*self.topic);
        let offsets = self.offsets.as_ref().map_or_else(|| "all".to_owned(), joined);
        let altered = response.map(|it| format!("{} changed, ", it.altered)).unwrap_or_default();
        let details = format!("partition {}, {altered}offsets {offsets}", self.partition);
        recorder.record(
            (activity, &action),
            (GROUP, &self.group_id),
            details,
            response.map(|it| it.error_code),
        );
    }
}
