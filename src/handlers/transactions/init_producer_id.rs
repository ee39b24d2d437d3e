//! InitProducerId (key 22), versions 0-5: an id for an idempotent producer, or the next epoch for a
//! transactional one, which fences those before it.
//!
//! Ids come from blocks that the controller hands to brokers, so that no two producers of the
//! cluster ever share one.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::transactions::client::client;
use crate::transactions::fencing;
use ottla_coordinator::transaction::command::{InitProducer, TransactionResponse};
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_net::server::RequestContext;
use ottla_node::producer_ids::ProducerIds;
use ottla_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_types::{ErrorCode, ProducerEpoch, ProducerId, ProducerIdAndEpoch};

pub(crate) struct InitProducerId {
    pub producer_ids: Arc<ProducerIds>,
    pub transactions: Arc<TransactionCoordinator>,
}

/// The first version that knows PRODUCER_FENCED.
const FENCING: i16 = 4;

impl Handler for InitProducerId {
    type Request = InitProducerIdRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<InitProducerIdRequest>,
    ) -> Outcome<InitProducerIdResponse> {
        if call.request.transactional_id.is_none() {
            let id = self.producer_ids.next(&call.context).await;
            let first = id.map(|id| ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) });
            return Outcome::Now(response(first));
        }
        Outcome::later(async move {
            let producer = self.init(&call.request, &call.context).await;
            response(
                producer.map_err(|error| fencing::error_for_client(error, call.version >= FENCING)),
            )
        })
    }
}

impl InitProducerId {
    async fn init(
        &self,
        request: &InitProducerIdRequest,
        context: &RequestContext,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let id = request.transactional_id.as_deref().unwrap_or_default();
        let known = ProducerIdAndEpoch::new(request.producer_id, request.producer_epoch);
        let known = match (known.id, known.epoch) {
            (ProducerId::NONE, ProducerEpoch::NONE) => None,
            (ProducerId::NONE, _) | (_, ProducerEpoch::NONE) => {
                return Err(ErrorCode::InvalidRequest);
            }
            _ => Some(known),
        };
        let timeout_ms = request.transaction_timeout_ms;
        let fresh = self.producer_ids.beyond_sources();
        let mut body = InitProducer { timeout_ms, known, fresh, client: client(context) };
        loop {
            match self.transactions.init(id, body.clone()).await? {
                TransactionResponse::Producer(producer) => return Ok(producer),
                TransactionResponse::NeedsProducerId if body.fresh.is_none() => {
                    body.fresh = Some(self.producer_ids.next(context).await?);
                }
                _ => return Err(ErrorCode::UnknownServerError),
            }
        }
    }
}

fn response(result: Result<ProducerIdAndEpoch, ErrorCode>) -> InitProducerIdResponse {
    let error = result.err().unwrap_or(ErrorCode::None);
    let producer = result.unwrap_or(ProducerIdAndEpoch::NONE);
    InitProducerIdResponse {
        throttle_time_ms: 0,
        error_code: error.code(),
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0,
    }
}
