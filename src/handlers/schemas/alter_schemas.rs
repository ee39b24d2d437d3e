//! AlterSchemas (key 10005), version 0, Ottla's own and not advertised: decides a change of the schema
//! registry, on the leader of `_schemas`. The first change creates the topic.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::refusals::code_and_message;
use ottla_controller::machine::ControllerRefusal;
use ottla_metadata::{MetadataSource, topic_name};
use ottla_node::auto_create::{AutoCreate, CREATION_WAIT};
use ottla_node::schemas::Decider;
use ottla_protocol::own::alter_schemas::{AlterSchemasRequest, AlterSchemasResponse};
use ottla_types::{ErrorCode, TopicName};

pub(crate) struct AlterSchemas {
    pub decider: Decider,
    pub metadata: Arc<dyn MetadataSource>,
    pub auto_create: AutoCreate,
}

impl Handler for AlterSchemas {
    type Request = AlterSchemasRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AlterSchemasRequest>,
    ) -> Outcome<AlterSchemasResponse> {
        Outcome::later(async move {
            self.respond(&call).await.unwrap_or_else(|refusal| {
                let (error_code, error_message) = code_and_message(Err(refusal));
                AlterSchemasResponse { error_code, error_message, ..Default::default() }
            })
        })
    }
}

impl AlterSchemas {
    async fn respond(
        &self,
        call: &Call<AlterSchemasRequest>,
    ) -> Result<AlterSchemasResponse, ControllerRefusal> {
        let is_there = self.metadata.image().topic(topic_name::SCHEMAS).is_some();
        let Some(change) = &call.request.change else {
            let end = if is_there { self.decider.end()?.0 } else { 0 };
            return Ok(AlterSchemasResponse { end_offset: end, ..Default::default() });
        };
        let change = serde_json::from_slice(change).map_err(|error| {
            let message = format!("this broker does not know the change: {error}");
            ControllerRefusal::new(ErrorCode::InvalidRequest, message)
        })?;
        if !is_there {
            let topic = [TopicName::new(topic_name::SCHEMAS)];
            self.auto_create.create(&topic, &call.context, CREATION_WAIT).await;
        }
        // Nothing is written yet. After NOT_LEADER_OR_FOLLOWER the audit log could not tell.
        if self.decider.end() == Err(ErrorCode::NotLeaderOrFollower) {
            return Err(ErrorCode::LeaderNotAvailable.into());
        }
        let (outcome, end) = self.decider.decide(change).await?;
        let outcome = serde_json::to_vec(&outcome).map_err(|error| {
            ControllerRefusal::new(ErrorCode::UnknownServerError, error.to_string())
        })?;
        Ok(AlterSchemasResponse {
            outcome: Some(outcome.into()),
            end_offset: end.0,
            ..Default::default()
        })
    }
}
