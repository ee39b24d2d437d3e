//! The rights that a mirror takes at its source, checked before anything is stored.

use std::collections::BTreeSet;

use crate::driver::left_behind::broker_settings;
use crate::driver::source_view::{SourceView, within};
use crate::driver::words::sentence;
use ottla_client::{ClientFailure, Cluster};
use ottla_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_security::acl::Operation;
use ottla_types::{ErrorCode, TopicName};

/// Metadata tells what a client may do from this version on (KIP-430).
const OPERATIONS: i16 = 8;
/// The last version that tells it for the cluster.
const CLUSTER_OPERATIONS: i16 = 10;

/// What the source's user may not do.
#[derive(Debug, Default)]
pub(super) struct SourceRights {
    /// A sentence for each right that is missing.
    pub missing: Vec<String>,
    /// The topics that the user may not even see.
    pub hidden: BTreeSet<TopicName>,
    /// True if the source restricts the user, and so may hide more.
    pub is_restricted: bool,
}

/// Checks the rights on the cluster, and DESCRIBE and READ on `topics`.
pub(super) async fn on_cluster_and_topics(
    source: &SourceView,
    topics: &BTreeSet<TopicName>,
) -> Result<SourceRights, String> {
    let mut rights =
        judge(&within("its user's rights", operations(&source.cluster, topics)).await?);
    // The operations of a user who may not describe the cluster are empty, whatever else the user may do.
    let is_refused = async {
        let failure = broker_settings(&source.cluster).await.err();
        Ok(failure.is_some_and(|it| it.code() == Some(ErrorCode::ClusterAuthorizationFailed)))
    };
    if within("its settings", is_refused).await? {
        rights.missing.push("the source's user lacks DESCRIBE_CONFIGS on the cluster".to_owned());
    }
    Ok(rights)
}

/// Says on which `groups` the user lacks DESCRIBE, if on any.
pub(super) async fn on_groups(
    source: &SourceView,
    groups: &BTreeSet<String>,
) -> Result<Option<String>, String> {
    let found =
        within("the coordinators of its groups", source.cluster.find_coordinators(groups)).await?;
    let is_denied =
        |failure: &ClientFailure| failure.code() == Some(ErrorCode::GroupAuthorizationFailed);
    let denied = found.iter().filter(|(_, it)| it.as_ref().is_err_and(is_denied)).map(|(id, _)| id);
    let mend = " (or leave them out with --exclude-group)";
    Ok(sentence("the source's user lacks DESCRIBE on groups", denied, mend))
}

async fn operations(
    cluster: &Cluster,
    topics: &BTreeSet<TopicName>,
) -> Result<MetadataResponse, ClientFailure> {
    let connection = cluster.any().await?;
    let version = connection.version_of::<MetadataRequest>()?.min(CLUSTER_OPERATIONS);
    let named = topics.iter().map(|name| MetadataRequestTopic {
        name: Some(name.as_str().into()),
        ..Default::default()
    });
    let request = MetadataRequest {
        topics: Some(named.collect()),
        allow_auto_topic_creation: false,
        include_cluster_authorized_operations: version >= OPERATIONS,
        include_topic_authorized_operations: version >= OPERATIONS,
    };
    Ok(connection.call_at(version, &request).await?)
}

fn judge(response: &MetadataResponse) -> SourceRights {
    let lacks = |operations: i32, operation: Operation| {
        operations != i32::MIN && operations & (1 << operation.code()) == 0
    };
    let (mut hidden, mut unreadable) = (BTreeSet::new(), BTreeSet::new());
    for topic in &response.topics {
        let name = TopicName::new(topic.name.as_deref().unwrap_or_default());
        if topic.error_code == ErrorCode::TopicAuthorizationFailed.code() {
            hidden.insert(name);
        } else if topic.error_code == 0 && lacks(topic.topic_authorized_operations, Operation::Read)
        {
            unreadable.insert(name);
        }
    }
    let of_cluster = response.cluster_authorized_operations;
    let missing = [
        sentence("the source's user lacks READ and DESCRIBE_CONFIGS on topics", &hidden, ""),
        sentence("the source's user lacks READ on topics", &unreadable, ""),
        lacks(of_cluster, Operation::Describe)
            .then(|| "the source's user lacks DESCRIBE on the cluster".to_owned()),
    ];
    let missing = missing.into_iter().flatten().collect();
    SourceRights { missing, hidden, is_restricted: lacks(of_cluster, Operation::ClusterAction) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_protocol::messages::metadata::MetadataResponseTopic;

    #[test]
    fn missing_rights_are_named_and_unknown_ones_are_not() {
        let (read, describe, denied) = (1 << 3, 1 << 8, ErrorCode::TopicAuthorizationFailed.code());
        for (of_cluster, error_code, of_topic, expected) in [
            (describe, 0, read | describe, ""),
            (i32::MIN, 0, i32::MIN, ""),
            (describe, 3, 0, ""),
            (describe, 0, describe, "READ on topics: t"),
            (describe, denied, 0, "READ and DESCRIBE_CONFIGS on topics: t"),
            (0, 0, read, "DESCRIBE on the cluster"),
        ] {
            let topic = MetadataResponseTopic {
                name: Some("t".into()),
                error_code,
                topic_authorized_operations: of_topic,
                ..Default::default()
            };
            let response = MetadataResponse {
                cluster_authorized_operations: of_cluster,
                topics: vec![topic],
                ..Default::default()
            };
            assert_eq!(
                judge(&response).missing.concat().replace("the source's user lacks ", ""),
                expected
            );
        }
    }
}
