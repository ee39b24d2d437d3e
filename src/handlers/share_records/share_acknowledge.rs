//! ShareAcknowledge (key 79), versions 1-2. It also ends the wait of the session's last ShareFetch.
//!
//! Unlike in Kafka, tagged fields let a member release records without a delivery being counted, and act for a lease.

use std::sync::Arc;

use super::acknowledgements::Acknowledging;
use super::member::{
    NewLeaders, check_access, error_fields, identify, lease_holder, lock_timeout_ms, partition_id,
};
use crate::dispatch::{Call, Handler, Outcome};
use ottla_metadata::MetadataSource;
use ottla_protocol::messages::share_acknowledge::{
    ShareAcknowledgePartitionResponse, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};
use ottla_shares::SharePartitions;
use ottla_shares::in_flight::ShareError;
use ottla_shares::session::{FINAL_EPOCH, INITIAL_EPOCH, check_known};
use ottla_types::ErrorCode;

pub(super) struct ShareAcknowledge {
    pub partitions: Arc<SharePartitions>,
    pub metadata: Arc<dyn MetadataSource>,
}

impl Handler for ShareAcknowledge {
    type Request = ShareAcknowledgeRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ShareAcknowledgeRequest>,
    ) -> Outcome<ShareAcknowledgeResponse> {
        self.begin(call).unwrap_or_else(|error| {
            let (error_code, error_message) = error_fields(Some(&error));
            Outcome::Now(ShareAcknowledgeResponse {
                error_code,
                error_message,
                ..Default::default()
            })
        })
    }
}

impl ShareAcknowledge {
    fn begin(
        self: Arc<Self>,
        Call { context, request, rights, .. }: Call<ShareAcknowledgeRequest>,
    ) -> Result<Outcome<ShareAcknowledgeResponse>, ShareError> {
        let image = self.metadata.image();
        let ids = identify(&image, request.group_id.as_ref(), request.member_id.as_ref())?;
        if request.share_session_epoch == INITIAL_EPOCH {
            let message = "Only a ShareFetch opens a share session.";
            return Err(ShareError::new(ErrorCode::InvalidShareSessionEpoch, message));
        }
        let requested = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| {
                (partition_id(topic.topic_id, it.partition_index), &it.acknowledgement_batches[..])
            })
        });
        check_known(requested.clone().map(|(id, _)| id), &image)?;
        let session = self.partitions.continue_session(ids, request.share_session_epoch)?;
        let settings = self.partitions.settings(&session.group);
        let lease = lease_holder(request.lease, rights.as_ref(), &session.member);
        let holder = lease.as_deref().unwrap_or(&session.member);
        if request.is_handed_out {
            self.partitions.note_handed_out(&session.group, holder);
        }
        let acknowledging = Acknowledging {
            partitions: &self.partitions,
            session: &session,
            holder,
            settings: &settings,
            may_renew: request.is_renew_ack,
            is_undelivered: request.is_undelivered,
        };
        let unconfirmed =
            acknowledging.apply(requested, |id| check_access(rights.as_ref(), &image, id));
        if request.share_session_epoch == FINAL_EPOCH {
            self.partitions.close_session(&session);
        }
        let listener = Arc::clone(&context.listener);
        Ok(Outcome::later(async move {
            let errors = unconfirmed.confirmed().await;
            let image = self.metadata.image();
            let mut leaders = NewLeaders::new(&image, &listener);
            let mut responses: Vec<ShareAcknowledgeTopicResponse> = Vec::new();
            for (id, error) in errors {
                let (error_code, error_message) = error_fields(error.as_ref());
                let partition = ShareAcknowledgePartitionResponse {
                    partition_index: id.partition.0,
                    error_code,
                    error_message,
                    current_leader: leaders.of(id, &[error_code]),
                };
                match responses.last_mut().filter(|last| last.topic_id == id.topic_id.0) {
                    Some(last) => last.partitions.push(partition),
                    None => responses.push(ShareAcknowledgeTopicResponse {
                        topic_id: id.topic_id.0,
                        partitions: vec![partition],
                    }),
                }
            }
            ShareAcknowledgeResponse {
                acquisition_lock_timeout_ms: lock_timeout_ms(settings.lock_duration),
                responses,
                node_endpoints: leaders.endpoints(),
                ..Default::default()
            }
        }))
    }
}
