//! Lets a request that changes metadata wait for the current ACLs (rule `revocation`).
//!
//! Kafka authorizes such a request on the controller. Here the node that receives it does. One that is cut off would
//! allow it by revoked ACLs, and deliver it when the cut heals.

use std::sync::Arc;

use futures::FutureExt;

use crate::dispatch::DispatchRow;
use ottla_net::server::RequestContext;
use ottla_node::controller_link::ControllerLink;
use ottla_protocol::ApiKey;

/// Metadata and StreamsGroupHeartbeat wait only where they create a topic.
const CHANGING_METADATA: [ApiKey; 21] = [
    ApiKey::AddRaftVoter,
    ApiKey::AlterClientQuotas,
    ApiKey::AlterConfigs,
    ApiKey::AlterMirrors,
    ApiKey::AlterPartitionReassignments,
    ApiKey::AlterUserScramCredentials,
    ApiKey::CreateAcls,
    ApiKey::CreateDelegationToken,
    ApiKey::CreatePartitions,
    ApiKey::CreateTopics,
    ApiKey::DeleteAcls,
    ApiKey::DeleteTopics,
    ApiKey::ElectLeaders,
    ApiKey::ExpireDelegationToken,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::RemoveRaftVoter,
    ApiKey::RenewDelegationToken,
    ApiKey::RestoreCluster,
    ApiKey::UnregisterBroker,
    ApiKey::UnregisterController,
    ApiKey::UpdateFeatures,
];

pub(super) fn with_current_acls(mut row: DispatchRow, link: &Arc<ControllerLink>) -> DispatchRow {
    if !CHANGING_METADATA.contains(&row.api) {
        return row;
    }
    let (run, link) = (row.run, Arc::clone(link));
    row.run = Arc::new(move |mut context, header, body, mut bounds| {
        let Some(rights) = bounds.rights.take() else {
            return run(context, header, body, bounds);
        };
        let (run, link) = (Arc::clone(&run), Arc::clone(&link));
        async move {
            if !link.catch_up().await {
                context = Arc::new(RequestContext {
                    has_old_acls: true,
                    ..RequestContext::clone(&context)
                });
            }
            bounds.rights = Some(rights.current());
            if let Some(charge) = &mut bounds.charge {
                charge.begin_again();
            }
            run(context, header, body, bounds).await
        }
        .boxed()
    });
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These change what a leader or a coordinator keeps, or are not served.
    const CHANGING_OTHER_STATE: [ApiKey; 12] = [
        ApiKey::AddOffsetsToTxn,
        ApiKey::AddPartitionsToTxn,
        ApiKey::AlterPartition,
        ApiKey::AlterReplicaLogDirs,
        ApiKey::AlterSchemas,
        ApiKey::AlterShareGroupOffsets,
        ApiKey::AlterSleepers,
        ApiKey::DeleteGroups,
        ApiKey::DeleteRecords,
        ApiKey::DeleteShareGroupOffsets,
        ApiKey::DeleteShareGroupState,
        ApiKey::UpdateRaftVoter,
    ];

    #[test]
    fn api_that_is_named_for_a_change_waits_for_the_acls_unless_it_spares_the_metadata() {
        let verbs = ["Add", "Alter", "Create", "Delete", "Elect", "Remove", "Unregister", "Update"];
        for api in
            ApiKey::ALL.iter().filter(|it| verbs.iter().any(|verb| it.name().starts_with(verb)))
        {
            assert_ne!(
                CHANGING_METADATA.contains(api),
                CHANGING_OTHER_STATE.contains(api),
                "{api:?}"
            );
        }
    }
}
