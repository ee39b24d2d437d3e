//! The rights that requests about streams groups need. Only the coordinator knows which internal topics
//! are missing, so the right to create them is checked in `internal_topics`.

use crate::guards::{Guarded, Needs, Verdict, take_out, whole};
use crate::operations::NOT_REQUESTED;
use crate::streams_groups::{
    streams_group_describe as describe, streams_group_heartbeat as heartbeat,
};
use ottla_node::security::Rights;
use ottla_protocol::Str;
use ottla_protocol::messages::streams_group_describe::StreamsGroupDescribeRequest;
use ottla_protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;
use ottla_protocol::messages::streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest;
use ottla_security::acl::Operation::{Describe, Read};
use ottla_security::acl::ResourceType::{Group, Topic};
use ottla_types::ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};

const HIDDEN_TOPICS: &str =
    "The described group uses topics that the client is not authorized to describe.";

whole! {
    StreamsGroupTopologyDescriptionUpdateRequest, Read Group group_id, GroupAuthorizationFailed;
}

impl Guarded for StreamsGroupHeartbeatRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        if !rights.group(Read, &self.group_id) {
            return Verdict::Refuse(heartbeat::refused(GroupAuthorizationFailed));
        }
        let may = heartbeat::topics_of(self).all(|name| rights.topic(Describe, name));
        Verdict::of(may, || heartbeat::refused(TopicAuthorizationFailed))
    }
}

impl Guarded for StreamsGroupDescribeRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let denied = take_out(&mut self.group_ids, |id| rights.group(Describe, id));
        let denied = denied.map(|id| describe::refused(id, GroupAuthorizationFailed));
        let rights = rights.clone();
        Verdict::amend(move |response: &mut Self::Response| {
            for group in &mut response.groups {
                if !describe::topics_of(group).all(|name| rights.sees(Describe, Topic, name)) {
                    *group = describe::refused(group.group_id.clone(), TopicAuthorizationFailed);
                    group.error_message = Some(Str::from_static(HIDDEN_TOPICS));
                } else if group.authorized_operations != NOT_REQUESTED {
                    group.authorized_operations = rights.operations(Group, &group.group_id);
                }
            }
            response.groups.extend(denied);
        })
    }
}
