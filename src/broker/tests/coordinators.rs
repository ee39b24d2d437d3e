//! Waits for the coordinators of groups and transactions. A node names them as soon as their topic is
//! created, and each partition is loaded only afterwards.

use ottla_net::client::Connection;
use ottla_protocol::messages::describe_groups::DescribeGroupsRequest;
use ottla_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use ottla_protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_types::ErrorCode;
use ottla_types::testing::Polling;

/// Returns once the node coordinates `group`.
pub async fn coordinates_group(connection: &Connection, group: &str) {
    let request = DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() };
    serves(connection, 0, group, || async {
        connection.call(&request).await.unwrap().groups[0].error_code
    })
    .await;
}

/// Returns once the node coordinates the transactional id.
pub async fn coordinates_transactions(connection: &Connection, id: &str) {
    let request = DescribeTransactionsRequest { transactional_ids: vec![id.into()] };
    serves(connection, 1, id, || async {
        connection.call(&request).await.unwrap().transaction_states[0].error_code
    })
    .await;
}

/// Has the coordinators' topic created, and asks until the answer is about `key` itself.
async fn serves<F: Future<Output = i16>>(
    connection: &Connection,
    key_type: i8,
    key: &str,
    ask: impl Fn() -> F,
) {
    let coordinator_keys = vec![key.into()];
    let find = FindCoordinatorRequest { key_type, coordinator_keys, ..Default::default() };
    let found = tokio::time::timeout(Polling::DEFAULT.patience, connection.call(&find)).await;
    found.expect("waited for FindCoordinator").unwrap();
    let served =
        async || (!ErrorCode::from_code(ask().await).unwrap().is_retriable()).then_some(());
    Polling::every_ms(1).until(&format!("the coordinator of {key}"), served).await;
}
