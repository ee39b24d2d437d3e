//! DescribeSharePartitions (key 10009), version 0. A partition that is named again is described only once.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use ottla_protocol::own::describe_share_partitions::{
    DescribeSharePartitionsRequest, DescribeSharePartitionsResponse, DescribedSharePartition,
};
use ottla_security::acl::Operation;
use ottla_shares::SharePartitions;
use ottla_types::{ErrorCode, Offset, TopicPartition};

/// The most holders in one response, which is about half a megabyte.
const MAX_HOLDERS: usize = 8_000;

pub(super) struct DescribeSharePartitions {
    pub partitions: Arc<SharePartitions>,
}

impl Handler for DescribeSharePartitions {
    type Request = DescribeSharePartitionsRequest;

    async fn handle(
        self: Arc<Self>,
        Call { request, rights, .. }: Call<DescribeSharePartitionsRequest>,
    ) -> Outcome<DescribeSharePartitionsResponse> {
        Outcome::in_turn(async move {
            let group: Arc<str> = Arc::from(&*request.group_id);
            let settings = self.partitions.settings(&group);
            let (mut partitions, mut seen, mut holders) = (Vec::new(), BTreeSet::new(), 0);
            for requested in request.partitions {
                let name = TopicPartition::new(&*requested.topic, requested.partition);
                let start = (requested.start_offset >= 0).then_some(Offset(requested.start_offset));
                let start = (start, requested.lag);
                if !seen.insert(name.clone()) {
                    continue;
                }
                let may =
                    rights.as_ref().is_none_or(|it| it.topic(Operation::Describe, &name.topic));
                let described = match may {
                    true => self.partitions.describe(&group, &name, start, &settings).await,
                    false => Err(ErrorCode::TopicAuthorizationFailed),
                };
                let mut described = described.unwrap_or_else(|error| DescribedSharePartition {
                    error_code: error.code(),
                    ..Default::default()
                });
                described.holders.truncate(MAX_HOLDERS - holders);
                holders += described.holders.len();
                // A key is a part of its record.
                if rights.as_ref().is_some_and(|it| {
                    !described.hot_keys.is_empty() && !it.topic(Operation::Read, &name.topic)
                }) {
                    described.hot_keys.iter_mut().for_each(|hot| hot.key = None);
                }
                (described.topic, described.partition) = (requested.topic, requested.partition);
                partitions.push(described);
                tokio::task::consume_budget().await;
            }
            DescribeSharePartitionsResponse { partitions, ..Default::default() }
        })
    }
}
