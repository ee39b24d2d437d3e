//! The rights that members of share groups need. The handlers ask for each topic: a session goes on with
//! partitions that its requests do not name.

use crate::guards::{GROUP_DENIED, Guarded, Needs, TOPIC_DENIED, Verdict};
use ottla_node::security::Rights;
use ottla_protocol::Str;
use ottla_protocol::messages::share_acknowledge::{
    ShareAcknowledgeRequest, ShareAcknowledgeResponse,
};
use ottla_protocol::messages::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use ottla_protocol::own::acknowledge_receipts::{
    AcknowledgeReceiptsRequest, AcknowledgeReceiptsResponse,
};
use ottla_protocol::own::alter_sleepers::{AlterSleepersRequest, AlterSleepersResponse};
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, DescribeSharePartitionsResponse,
};
use ottla_protocol::own::describe_sleepers::{DescribeSleepersRequest, DescribeSleepersResponse};
use ottla_security::acl::Operation::{self, Describe, Read};
use ottla_security::acl::ResourceType::{Group, Topic};

/// The handler refuses a request without a group.
fn may_read_group(rights: &Rights, group: Option<&Str>) -> bool {
    group.is_none_or(|group| rights.group(Read, group))
}

impl Guarded for ShareFetchRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let refusal = || ShareFetchResponse { error_code: GROUP_DENIED, ..Default::default() };
        Verdict::of(may_read_group(rights, self.group_id.as_ref()), refusal)
    }
}

impl Guarded for ShareAcknowledgeRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let refusal =
            || ShareAcknowledgeResponse { error_code: GROUP_DENIED, ..Default::default() };
        Verdict::of(may_read_group(rights, self.group_id.as_ref()), refusal)
    }
}

impl Guarded for AcknowledgeReceiptsRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        let refusal =
            || AcknowledgeReceiptsResponse { error_code: GROUP_DENIED, ..Default::default() };
        Verdict::of(rights.group(Read, &self.group_id), refusal)
    }
}

impl Guarded for DescribeSharePartitionsRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.group(Describe, &self.group_id), || DescribeSharePartitionsResponse {
            error_code: GROUP_DENIED,
            ..Default::default()
        })
    }
}

/// The error for a client that may not do `operation` with both a group and a topic.
fn denial(rights: &Rights, operation: Operation, group: &str, topic: &str) -> Option<i16> {
    if !rights.group(operation, group) {
        return Some(GROUP_DENIED);
    }
    (!rights.topic(operation, topic)).then_some(TOPIC_DENIED)
}

impl Guarded for DescribeSleepersRequest {
    const NEEDS: Needs = &[&[(Describe, Group)], &[(Describe, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        denial(rights, Describe, &self.group_id, &self.topic).map_or(Verdict::Pass, |error_code| {
            Verdict::Refuse(DescribeSleepersResponse { error_code, ..Default::default() })
        })
    }
}

/// As for a reset of the group's offsets, which can skip or repeat the same records.
impl Guarded for AlterSleepersRequest {
    const NEEDS: Needs = &[&[(Read, Group)], &[(Read, Topic)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        denial(rights, Read, &self.group_id, &self.topic).map_or(Verdict::Pass, |error_code| {
            Verdict::Refuse(AlterSleepersResponse { error_code, ..Default::default() })
        })
    }
}
