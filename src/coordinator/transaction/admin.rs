//! Listing and describing transactional ids (KIP-664).

use crate::shard::RequestId;
use crate::transaction::command::{TransactionFilter, TransactionResponse};
use crate::transaction::draft::Draft;
use crate::transaction::ids::TransactionalId;
use crate::transaction::interruption::Interruption;
use crate::transaction::state::{Transaction, TransactionMachine};
use ottla_protocol::messages::describe_transactions::{
    DescribedTransaction, DescribedTransactionTopic,
};
use ottla_protocol::messages::list_transactions::{ListedInterruption, ListedTransaction};
use ottla_protocol::{Estimate, Str};
use ottla_types::ErrorCode;
use ottla_types::ids::by_topic;

/// The approximate size of a transaction in a response, without its id and its partitions.
const TRANSACTION_BYTES: usize = 48;

impl TransactionMachine {
    /// Adds this machine's part of ListTransactions.
    pub fn estimate_list(&self, size: &mut Estimate) {
        size.add(self.transactions.keys().map(|id| TRANSACTION_BYTES + id.len()));
    }

    /// Adds an id of DescribeTransactions.
    pub fn estimate_description(&self, id: &str, size: &mut Estimate) {
        size.add([TRANSACTION_BYTES + id.len()]);
        let known = self.transactions.get(&TransactionalId::from(id));
        size.add(known.iter().flat_map(|it| &it.partitions).map(|it| it.topic.len()));
    }
}

/// ListTransactions. Unlike groups' filters, these respect case.
pub(super) fn list(draft: &mut Draft<'_>, request_id: RequestId, filter: &TransactionFilter) {
    let now = draft.now.wall;
    let matches = |id: &TransactionalId, transaction: &Transaction| {
        // As in Kafka, of any state; what has not begun has the start -1, and so counts as long ago.
        let is_long = |limit: i64| now.0.saturating_sub(transaction.started_at.0) > limit;
        (filter.states.is_empty()
            || filter.states.iter().any(|state| state == transaction.state.name()))
            && (filter.producers.is_empty() || filter.producers.contains(&transaction.producer.id))
            && filter.longer_than_ms.is_none_or(is_long)
            && filter.id_pattern.as_ref().is_none_or(|pattern| pattern.is_match(id))
            && (!filter.interrupted || !transaction.interruptions.is_empty())
    };
    let matching = draft.machine.transactions.iter().filter(|(id, it)| matches(id, it));
    let listed = matching.map(|(id, transaction)| ListedTransaction {
        transactional_id: Str::from(&**id),
        producer_id: transaction.producer.id.0,
        transaction_state: Str::from_static(transaction.state.name()),
        interruptions: match filter.interrupted {
            true => {
                transaction.interruptions.iter().map(|it| listed_interruption(id, it)).collect()
            }
            false => Vec::new(),
        },
    });
    let listed = listed.collect();
    draft.reply(request_id, TransactionResponse::Listed(listed));
}

fn listed_interruption(id: &TransactionalId, interruption: &Interruption) -> ListedInterruption {
    ListedInterruption { at_ms: interruption.at.0, sentence: interruption.sentence(id).into() }
}

/// DescribeTransactions.
pub(super) fn describe(draft: &mut Draft<'_>, request_id: RequestId, ids: &[TransactionalId]) {
    let described = ids.iter().map(|id| described(draft, id)).collect();
    draft.reply(request_id, TransactionResponse::Described(described));
}

fn described(draft: &Draft<'_>, id: &TransactionalId) -> DescribedTransaction {
    let transactional_id = Str::from(&**id);
    let Some(known) = draft.machine.transactions.get(id) else {
        let error_code = ErrorCode::TransactionalIdNotFound.code();
        return DescribedTransaction { error_code, transactional_id, ..Default::default() };
    };
    // Partitions with their marker are left out, as in Kafka.
    let partitions = draft.machine.unmarked.get(id).unwrap_or(&known.partitions);
    let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
        DescribedTransactionTopic { topic: Str::from(topic), partitions }
    });
    DescribedTransaction {
        error_code: ErrorCode::None.code(),
        transactional_id,
        transaction_state: Str::from_static(known.state.name()),
        transaction_timeout_ms: known.timeout_ms,
        transaction_start_time_ms: known.started_at.0,
        producer_id: known.producer.id.0,
        producer_epoch: known.producer.epoch.0,
        topics: topics.collect(),
        client: known.client.as_deref().map(Str::from),
    }
}
