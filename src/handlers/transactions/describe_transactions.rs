//! DescribeTransactions (key 65), version 0: the state of transactional ids.

use std::sync::Arc;

use futures::future::join_all;

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::{Describe, keep_first};
use ottla_coordinator::transaction_coordinator::TransactionCoordinator;
use ottla_protocol::Estimate;
use ottla_protocol::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, DescribedTransaction,
};

pub(crate) struct DescribeTransactions {
    pub transactions: Arc<TransactionCoordinator>,
}

impl Handler for DescribeTransactions {
    type Request = DescribeTransactionsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<DescribeTransactionsRequest>,
    ) -> Outcome<DescribeTransactionsResponse> {
        Outcome::in_turn(async move {
            let described = call.request.transactional_ids.into_iter().map(|id| {
                let transactions = &self.transactions;
                async move {
                    transactions.describe(&id).await.unwrap_or_else(|error| DescribedTransaction {
                        error_code: error.code(),
                        transactional_id: id,
                        ..Default::default()
                    })
                }
            });
            let transaction_states = join_all(described).await;
            DescribeTransactionsResponse { transaction_states, ..Default::default() }
        })
    }
}

impl Describe for DescribeTransactions {
    fn estimate(&self, request: &DescribeTransactionsRequest, _: i16, size: &mut Estimate) {
        size.add_each(&request.transactional_ids, |size, id| {
            self.transactions.estimate_description(id, size)
        });
    }

    fn drop_repeats(request: &mut DescribeTransactionsRequest) {
        keep_first(&mut request.transactional_ids, Clone::clone);
    }
}
