//! AddOffsetsToTxn (key 25), versions 0-4: adds the partition of `__consumer_offsets` that keeps a
//! group's offsets to a transaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::dispatch::{Call, Handler, Outcome};
use crate::transactions::fencing;
use ottla_coordinator::group_coordinator::GroupCoordinator;
use ottla_coordinator::transaction::command::AddPartitions;
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_metadata::topic_name;
use ottla_net::server::RequestContext;
use ottla_node::auto_create::{AutoCreate, CREATION_WAIT};
use ottla_protocol::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
};
use ottla_types::{ErrorCode, ProducerIdAndEpoch, TopicName, TopicPartition};

pub(crate) struct AddOffsetsToTxn {
    pub transactions: Arc<TransactionCoordinator>,
    pub groups: Arc<GroupCoordinator>,
    /// Creates the topic of the groups.
    pub auto_create: AutoCreate,
}

/// The first version that knows PRODUCER_FENCED.
const FENCING: i16 = 2;

impl Handler for AddOffsetsToTxn {
    type Request = AddOffsetsToTxnRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<AddOffsetsToTxnRequest>,
    ) -> Outcome<AddOffsetsToTxnResponse> {
        Outcome::later(async move {
            let error = match self.add(&call.request, &call.context).await {
                Ok(()) => ErrorCode::None,
                Err(error) => fencing::error_for_client(error, call.version >= FENCING),
            };
            AddOffsetsToTxnResponse { error_code: error.code(), ..Default::default() }
        })
    }
}

impl AddOffsetsToTxn {
    async fn add(
        &self,
        request: &AddOffsetsToTxnRequest,
        context: &RequestContext,
    ) -> Result<(), ErrorCode> {
        let offsets = TopicName::new(topic_name::CONSUMER_OFFSETS);
        if self.groups.partition_for(&request.group_id).is_none() {
            self.auto_create.create(std::slice::from_ref(&offsets), context, CREATION_WAIT).await;
        }
        let partition = self.groups.partition_for(&request.group_id);
        let partition = partition.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let place = TopicPartition { topic: offsets, partition };
        let body = AddPartitions {
            producer: ProducerIdAndEpoch::new(request.producer_id, request.producer_epoch),
            partitions: BTreeSet::from([place]),
            raises_epoch: false,
        };
        self.transactions.add_partitions(&request.transactional_id, body).await
    }
}
