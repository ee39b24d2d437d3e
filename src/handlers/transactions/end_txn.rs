//! EndTxn (key 26), versions 0-5: commits or aborts a transaction. The answer comes once the outcome
//! is certain; the markers follow.

use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::transactions::client::client;
use crate::transactions::fencing;
use ottla_coordinator::transaction::command::{EndTransaction, TransactionResponse};
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_net::server::RequestContext;
use ottla_node::producer_ids::ProducerIds;
use ottla_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use ottla_types::{ErrorCode, ProducerIdAndEpoch};

pub(crate) struct EndTxn {
    pub transactions: Arc<TransactionCoordinator>,
    pub producer_ids: Arc<ProducerIds>,
}

/// The first version that knows PRODUCER_FENCED.
const FENCING: i16 = 2;
/// The first version with an epoch for each transaction.
const RAISES_EPOCH: i16 = 5;

impl Handler for EndTxn {
    type Request = EndTxnRequest;

    async fn handle(self: Arc<Self>, call: Call<EndTxnRequest>) -> Outcome<EndTxnResponse> {
        Outcome::later(async move {
            let Call { context, version, request, .. } = call;
            let (error, producer) = match self.end(&request, version, &context).await {
                Ok(producer) => (ErrorCode::None, producer),
                Err(error) => {
                    (fencing::error_for_client(error, version >= FENCING), ProducerIdAndEpoch::NONE)
                }
            };
            EndTxnResponse {
                throttle_time_ms: 0,
                error_code: error.code(),
                producer_id: producer.id.0,
                producer_epoch: producer.epoch.0,
            }
        })
    }
}

impl EndTxn {
    async fn end(
        &self,
        request: &EndTxnRequest,
        version: i16,
        context: &RequestContext,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let mut body = EndTransaction {
            producer: ProducerIdAndEpoch::new(request.producer_id, request.producer_epoch),
            committed: request.committed,
            raises_epoch: version >= RAISES_EPOCH,
            fresh: None,
            client: client(context),
        };
        loop {
            match self.transactions.end(&request.transactional_id, body.clone()).await? {
                TransactionResponse::Producer(producer) => return Ok(producer),
                TransactionResponse::NeedsProducerId if body.fresh.is_none() => {
                    body.fresh = Some(self.producer_ids.next(context).await?);
                }
                _ => return Err(ErrorCode::UnknownServerError),
            }
        }
    }
}
