//! The block of producer ids that a broker hands out.

use std::sync::Arc;

use super::world;
use ottla_node::controller_link::ControllerLink;
use ottla_node::producer_ids::{BLOCK_TIMEOUT, ProducerIds};
use ottla_types::{ErrorCode, NodeId};

#[tokio::test]
async fn producer_id_request_times_out_while_another_holds_the_block() {
    let node = world::Node::start().await;
    let (controller, clock) =
        (Arc::clone(node.server().controller()), Arc::clone(&node.seams.clock));
    let metadata = controller.metadata();
    let link = Arc::new(ControllerLink::new(NodeId(1), controller, clock));
    let ids = ProducerIds::new(link, metadata);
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
