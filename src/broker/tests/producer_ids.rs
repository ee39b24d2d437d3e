//! The block of producer ids that a broker hands out.

use std::sync::Arc;

use super::world;
use ottla_node::controller_link::ControllerLink;
use ottla_node::producer_ids::{BLOCK_TIMEOUT, ProducerIds};
use ottla_types::testing::eventually;
use ottla_types::{ErrorCode, NodeId, ProducerId};

fn producer_ids(node: &world::Node) -> ProducerIds {
    let (controller, clock) =
        (Arc::clone(node.server().controller()), Arc::clone(&node.seams.clock));
    let metadata = controller.metadata();
    let link = Arc::new(ControllerLink::new(NodeId(1), controller, clock));
    ProducerIds::new(link, metadata)
}

#[tokio::test]
async fn broker_prefetches_a_block_once_the_cluster_has_had_a_producer() {
    let node = world::Node::start().await;
    // This stands for another broker's block. No producer asks the node's own.
    assert_eq!(producer_ids(&node).next(&world::context()).await, Ok(ProducerId(0)));
    let metadata = node.server().controller().metadata();
    eventually("a second block", || metadata.image().next_producer_id >= ProducerId(2_000)).await;
    node.stop().await;
}

#[tokio::test]
async fn producer_id_request_times_out_while_another_holds_the_block() {
    let node = world::Node::start().await;
    let ids = producer_ids(&node);
    let held = ids.hold_block().await;
    tokio::time::pause();
    let context = world::context();
    let result = tokio::time::timeout(BLOCK_TIMEOUT * 2, ids.next(&context)).await;
    assert_eq!(result, Ok(Err(ErrorCode::RequestTimedOut)));
    tokio::time::resume();
    drop(held);
    ids.next(&context).await.unwrap();
    node.stop().await;
}
