//! AppendAuditEvents (key 10016), version 0, Ottla's own and not advertised: the only way into `__ottla_audit`. The
//! first events create the topic.

use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::{Call, Handler, Outcome};
use crate::guards::{Guarded, Needs, Verdict};
use crate::refusals::code_and_message;
use ottla_controller::machine::ControllerRefusal;
use ottla_log::AppendOrigin;
use ottla_metadata::MetadataSource;
use ottla_metadata::topic_name::AUDIT;
use ottla_node::auto_create::{AutoCreate, CREATION_WAIT};
use ottla_node::security::Rights;
use ottla_protocol::own::append_audit_events::{
    AppendAuditEventsRequest, AppendAuditEventsResponse,
};
use ottla_record::BatchBuilder;
use ottla_replication::Replicas;
use ottla_security::acl::Operation::ClusterAction;
use ottla_security::acl::ResourceType::Cluster;
use ottla_types::{Clock, ErrorCode, Offset, TopicPartition};

/// The longest wait for the replicas.
const PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct AppendAuditEvents {
    pub replicas: Arc<Replicas>,
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    pub auto_create: AutoCreate,
}

impl Guarded for AppendAuditEventsRequest {
    const NEEDS: Needs = &[&[(ClusterAction, Cluster)]];

    fn guard(&mut self, _: i16, rights: &Rights) -> Verdict<Self::Response> {
        Verdict::of(rights.cluster(ClusterAction), || {
            response(Err(ErrorCode::ClusterAuthorizationFailed.into()))
        })
    }

    /// A quota for all clients would hold the audit log back.
    fn is_exempt_from_quotas(&self, _: i16, rights: Option<&Rights>) -> bool {
        rights.is_some_and(|rights| rights.sees_cluster(ClusterAction))
    }
}

impl Handler for AppendAuditEvents {
    type Request = AppendAuditEventsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AppendAuditEventsRequest>,
    ) -> Outcome<AppendAuditEventsResponse> {
        Outcome::later(async move { response(self.append(&call).await) })
    }
}

impl AppendAuditEvents {
    async fn append(&self, call: &Call<AppendAuditEventsRequest>) -> Result<(), ControllerRefusal> {
        // All on the cluster is not enough: an administrator could put any name on a change.
        if !call.rights.as_ref().is_some_and(|rights| rights.is_node(&call.context)) {
            let message = format!(
                "only nodes write to the audit log: give this broker an authorizer, and name {} in super.users if it is one",
                call.context.principal
            );
            return Err(ControllerRefusal::new(ErrorCode::ClusterAuthorizationFailed, message));
        }
        if self.metadata.image().topic(AUDIT).is_none() {
            let created = self.auto_create.create_audit_topic(CREATION_WAIT).await;
            created.map_err(|why| ControllerRefusal::new(ErrorCode::LeaderNotAvailable, why))?;
        }
        let partition = self.replicas.partition(&TopicPartition::new(AUDIT, 0))?;
        let (mut batch, now) = (BatchBuilder::new(Offset::ZERO), self.clock.wall());
        let mut events = call.request.events.iter();
        let pushed =
            events.try_for_each(|event| batch.push(now, None, Some(event.as_bytes()), &[]));
        let batch = pushed.and_then(|()| batch.build()).map_err(|_| ErrorCode::InvalidRequest)?;
        let produced = partition.produce_alone(batch, -1, AppendOrigin::Client).await;
        let appended = vec![(partition, produced.map_err(|error| error.code)?)];
        let results = self.replicas.wait_committed(appended, PATIENCE).await;
        Ok(results.into_iter().collect::<Result<(), ErrorCode>>()?)
    }
}

fn response(result: Result<(), ControllerRefusal>) -> AppendAuditEventsResponse {
    let (error_code, error_message) = code_and_message(result);
    AppendAuditEventsResponse { error_code, error_message, ..Default::default() }
}
