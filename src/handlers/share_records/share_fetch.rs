//! ShareFetch (key 78), versions 1-2.
//!
//! Phase one takes the session's epoch and applies the acknowledgements. Records are acquired once those are
//! stored, so their locks do not run meanwhile.
//!
//! Unlike Kafka's, a waiting fetch is answered when its session's next request arrives, and markers of
//! transactions are never acquired.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::acknowledgements::Acknowledging;
use super::member::{
    NewLeaders, check_access, error_fields, identify, lease_holder, lock_timeout_ms, partition_id,
};
use crate::dispatch::{Call, Handler, Outcome};
use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_protocol::messages::share_fetch::{
    AcquiredRecords, ShareFetchPartitionResponse, ShareFetchRequest, ShareFetchResponse,
    ShareFetchTopicResponse,
};
use ottla_shares::SharePartitions;
use ottla_shares::fetch::{Delivery, Fetched, ShareFetch, ShareFetchLimits};
use ottla_shares::in_flight::{AcquireLimits, AcquireMode, ShareError};
use ottla_shares::session::{FINAL_EPOCH, INITIAL_EPOCH, ShareSession, check_known};
use ottla_types::{Clock, ErrorCode, TopicIdPartition};

pub(super) struct ShareFetchHandler {
    pub partitions: Arc<SharePartitions>,
    pub metadata: Arc<dyn MetadataSource>,
    pub clock: Arc<dyn Clock>,
    /// `fetch.max.bytes`: no response is larger, unless its first batch is.
    pub max_bytes: usize,
}

impl Handler for ShareFetchHandler {
    type Request = ShareFetchRequest;

    async fn handle(self: Arc<Self>, call: Call<ShareFetchRequest>) -> Outcome<ShareFetchResponse> {
        let (max_wait, mut closings) = (max_wait(&call.request), self.partitions.watch_closings());
        self.begin(call).unwrap_or_else(|error| {
            let (error_code, error_message) = error_fields(Some(&error));
            let response = ShareFetchResponse { error_code, error_message, ..Default::default() };
            match error.code {
                // Clients ask again at once, so the refusal waits until there may be room.
                ErrorCode::ShareSessionLimitReached => Outcome::later(async move {
                    _ = tokio::time::timeout(max_wait, closings.changed()).await;
                    response
                }),
                _ => Outcome::Now(response),
            }
        })
    }
}

impl ShareFetchHandler {
    fn begin(
        self: Arc<Self>,
        Call { context, request, rights, .. }: Call<ShareFetchRequest>,
    ) -> Result<Outcome<ShareFetchResponse>, ShareError> {
        let image = self.metadata.image();
        let ids = identify(&image, request.group_id.as_ref(), request.member_id.as_ref())?;
        let limits = self.limits(&request)?;
        let requested = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| {
                (partition_id(topic.topic_id, it.partition_index), &it.acknowledgement_batches[..])
            })
        });
        check_known(requested.clone().map(|(id, _)| id), &image)?;
        let session = self.enter_session(ids, &request, &context, &image)?;
        let settings = self.partitions.settings(&session.group);
        let lock_timeout_ms = lock_timeout_ms(settings.lock_duration);
        let check_access = |id| check_access(rights.as_ref(), &image, id);
        let acknowledging = Acknowledging {
            partitions: &self.partitions,
            session: &session,
            holder: &session.member,
            settings: &settings,
            may_renew: request.is_renew_ack,
            is_undelivered: false,
        };
        let unconfirmed =
            acknowledging.apply(requested.filter(|it| !it.1.is_empty()), check_access);
        let is_final = request.share_session_epoch == FINAL_EPOCH;
        if is_final {
            self.partitions.close_session(&session);
        }
        let lease = lease_holder(request.lease, rights.as_ref(), &session.member);
        let wants_any = limits.acquire.max_records > 0 || lease.is_some();
        let fetches = !is_final && wants_any && limits.max_bytes > 0;
        let partitions = Arc::clone(&self.partitions);
        let fetch = fetches.then(|| {
            ShareFetch::begin(partitions, (session, lease), settings, limits, check_access)
        });
        let listener = Arc::clone(&context.listener);
        Ok(Outcome::in_turn(async move {
            let errors = unconfirmed.confirmed().await;
            let Fetched { deliveries, has_more } = match fetch {
                Some(fetch) => fetch.run().await,
                None => Fetched::default(),
            };
            let response = response(deliveries, errors, &self.metadata.image(), &listener);
            ShareFetchResponse {
                acquisition_lock_timeout_ms: lock_timeout_ms,
                has_more,
                ..response
            }
        }))
    }

    fn limits(&self, request: &ShareFetchRequest) -> Result<ShareFetchLimits, ShareError> {
        let invalid = |message: &str| ShareError::new(ErrorCode::InvalidRequest, message);
        let ShareFetchRequest { max_wait_ms, min_bytes, max_bytes, max_records, .. } = *request;
        if request.is_renew_ack && [max_wait_ms, min_bytes, max_bytes, max_records] != [0; 4] {
            return Err(invalid(
                "With IsRenewAck nothing is fetched: MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0.",
            ));
        }
        let mode = match request.share_acquire_mode {
            0 => AcquireMode::BatchOptimized,
            1 => AcquireMode::RecordLimit,
            _ => {
                return Err(invalid(
                    "ShareAcquireMode is 0 (batch_optimized) or 1 (record_limit).",
                ));
            }
        };
        let batch_size = request.batch_size.max(1).into();
        let max_bytes = usize::try_from(max_bytes).unwrap_or(0).min(self.max_bytes);
        Ok(ShareFetchLimits {
            acquire: AcquireLimits { mode, max_records: max_records.into(), batch_size },
            min_bytes: usize::try_from(min_bytes).unwrap_or(0).min(max_bytes),
            max_bytes,
            deadline: self.clock.monotonic().plus(max_wait(request)),
        })
    }

    /// Opens the session or goes on with it, and gives it the request's partitions.
    fn enter_session(
        &self,
        ids: (&str, &str),
        request: &ShareFetchRequest,
        context: &RequestContext,
        image: &Image,
    ) -> Result<Arc<ShareSession>, ShareError> {
        let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
        let session = match request.share_session_epoch {
            INITIAL_EPOCH if partitions.any(|it| !it.acknowledgement_batches.is_empty()) => {
                let message = "The request that opens a share session cannot acknowledge records.";
                return Err(ShareError::new(ErrorCode::InvalidRequest, message));
            }
            INITIAL_EPOCH => self.partitions.open_session(ids, context)?,
            FINAL_EPOCH => return self.partitions.continue_session(ids, FINAL_EPOCH),
            epoch => self.partitions.continue_session(ids, epoch)?,
        };
        let added = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| partition_id(topic.topic_id, it.partition_index))
        });
        let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
            topic.partitions.iter().map(|index| partition_id(topic.topic_id, *index))
        });
        let updated = session.update(added, forgotten, image);
        updated.inspect_err(|_| self.partitions.close_session(&session))?;
        Ok(session)
    }
}

fn max_wait(request: &ShareFetchRequest) -> Duration {
    Duration::from_millis(request.max_wait_ms.max(0).unsigned_abs().into())
}

fn response(
    mut deliveries: BTreeMap<TopicIdPartition, Delivery>,
    mut acknowledged: BTreeMap<TopicIdPartition, Option<ShareError>>,
    image: &Image,
    listener: &str,
) -> ShareFetchResponse {
    for id in acknowledged.keys() {
        deliveries.entry(*id).or_insert_with(|| Ok(Default::default()));
    }
    let mut leaders = NewLeaders::new(image, listener);
    let mut responses: Vec<ShareFetchTopicResponse> = Vec::new();
    for (id, delivery) in deliveries {
        let (error_code, error_message) = error_fields(delivery.as_ref().err());
        let (acknowledge_error_code, acknowledge_error_message) =
            error_fields(acknowledged.remove(&id).flatten().as_ref());
        let (records, acquired) = delivery.unwrap_or_default();
        let acquired = acquired.into_iter().map(|it| AcquiredRecords {
            first_offset: it.offsets.start.0,
            last_offset: it.offsets.end.0 - 1,
            delivery_count: it.delivery_count,
        });
        let partition = ShareFetchPartitionResponse {
            partition_index: id.partition.0,
            error_code,
            error_message,
            acknowledge_error_code,
            acknowledge_error_message,
            current_leader: leaders.of(id, &[error_code, acknowledge_error_code]),
            records: Some(records),
            acquired_records: acquired.collect(),
        };
        match responses.last_mut().filter(|last| last.topic_id == id.topic_id.0) {
            Some(last) => last.partitions.push(partition),
            None => responses.push(ShareFetchTopicResponse {
                topic_id: id.topic_id.0,
                partitions: vec![partition],
            }),
        }
    }
    ShareFetchResponse { responses, node_endpoints: leaders.endpoints(), ..Default::default() }
}
