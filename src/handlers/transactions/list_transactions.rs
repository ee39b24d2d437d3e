//! ListTransactions (key 66), versions 0-2: the transactional ids that this broker coordinates.

use std::sync::Arc;

use regex::{Regex, RegexBuilder};

use crate::dispatch::{Call, Handler, Outcome};
use crate::large::Describe;
use ottla_coordinator::transaction::command::TransactionFilter;
use ottla_coordinator::transaction_coordinator::{TransactionCoordinator, is_state};
use ottla_protocol::Estimate;
use ottla_protocol::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, ListedTransaction,
};
use ottla_types::{ErrorCode, ProducerId};

pub(crate) struct ListTransactions {
    pub transactions: Arc<TransactionCoordinator>,
}

/// The largest compiled expression, in bytes.
const MAX_COMPILED_BYTES: usize = 1 << 20;

impl Handler for ListTransactions {
    type Request = ListTransactionsRequest;

    async fn handle(
        self: Arc<Self>,
        call: Call<ListTransactionsRequest>,
    ) -> Outcome<ListTransactionsResponse> {
        Outcome::in_turn(async move {
            let request = call.request;
            let unknown = request.state_filters.iter().filter(|state| !is_state(state));
            let mut response = ListTransactionsResponse {
                unknown_state_filters: unknown.cloned().collect(),
                ..Default::default()
            };
            match self.list(&request).await {
                Ok(listed) => response.transaction_states = listed,
                Err(error) => response.error_code = error.code(),
            }
            response
        })
    }
}

impl Describe for ListTransactions {
    fn estimate(&self, _: &ListTransactionsRequest, _: i16, size: &mut Estimate) {
        self.transactions.estimate_list(size);
    }
}

impl ListTransactions {
    async fn list(
        &self,
        request: &ListTransactionsRequest,
    ) -> Result<Vec<ListedTransaction>, ErrorCode> {
        let pattern = request.transactional_id_pattern.as_deref();
        let filter = TransactionFilter {
            states: request.state_filters.iter().map(|state| state.to_string()).collect(),
            producers: request.producer_id_filters.iter().copied().map(ProducerId).collect(),
            longer_than_ms: Some(request.duration_filter).filter(|limit| *limit >= 0),
            id_pattern: pattern.filter(|it| !it.is_empty()).map(whole).transpose()?,
            interrupted: request.interrupted,
        };
        self.transactions.list(&filter).await
    }
}

/// Compiles an expression that must match whole ids.
fn whole(pattern: &str) -> Result<Regex, ErrorCode> {
    // Compiled alone first, so that no parenthesis in it can end the group around it.
    compile(pattern)?;
    compile(&format!("^(?:{pattern})$"))
}

fn compile(pattern: &str) -> Result<Regex, ErrorCode> {
    let compiled = RegexBuilder::new(pattern).size_limit(MAX_COMPILED_BYTES).build();
    compiled.map_err(|_| ErrorCode::InvalidRegularExpression)
}
