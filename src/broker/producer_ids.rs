//! Producer ids, from blocks that the controller gives to this broker. A block is kept in memory:
//! the rest of it is lost when the broker stops.
//!
//! Producer ids and topics are created in one order: the log of a new topic assumes that a producer
//! with a lower id may have written to an older topic of that name. So a block ends when this
//! broker learns of a new topic.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use crate::broker::start::controller_link::ControllerLink;
use crate::controller::machine::{Command, Reply};
use crate::metadata::{Image, MetadataSource};
use crate::net::server::RequestContext;
use crate::types::{ErrorCode, ProducerId};

/// The longest wait for the controller to give out a block.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// This broker's block of producer ids.
pub(crate) struct ProducerIds {
    link: Arc<ControllerLink>,
    metadata: Arc<dyn MetadataSource>,
    /// Held across the request for a block, so that a burst of producers asks for one only.
    block: Mutex<Block>,
}

struct Block {
    ids: Range<i64>,
    /// The metadata when ids were last given out.
    image: Arc<Image>,
}

impl ProducerIds {
    /// Starts with an empty block.
    pub fn new(link: Arc<ControllerLink>, metadata: Arc<dyn MetadataSource>) -> ProducerIds {
        let block = Mutex::new(Block { ids: 0..0, image: metadata.image() });
        ProducerIds { link, metadata, block }
    }

    /// Returns an id that no other producer has.
    ///
    /// # Errors
    /// The reason why the controller gave out no block.
    pub async fn next(&self, context: &RequestContext) -> Result<ProducerId, ErrorCode> {
        // Without a controller, each would otherwise begin to wait after the one before has given up.
        let taken = tokio::time::timeout(BLOCK_TIMEOUT, self.take(context)).await;
        taken.unwrap_or(Err(ErrorCode::RequestTimedOut))
    }

    async fn take(&self, context: &RequestContext) -> Result<ProducerId, ErrorCode> {
        let mut block = self.block.lock().await;
        let image = self.metadata.image();
        let is_over = block.ids.is_empty() || image.has_new_topics(&block.image);
        block.image = image;
        if is_over {
            let command = Command::AllocateProducerIds {
                node_id: self.link.node_id(),
                broker_epoch: self.link.broker_epoch(),
            };
            match self.link.submit(command, context, BLOCK_TIMEOUT).await? {
                Reply::ProducerIds { first, count } => {
                    block.ids = first.0..first.0 + i64::from(count);
                }
                other => {
                    tracing::error!(?other, "the controller gave no block of producer ids");
                    return Err(ErrorCode::UnknownServerError);
                }
            }
        }
        block.ids.next().map(ProducerId).ok_or(ErrorCode::UnknownServerError)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::broker::tests::world;
    use crate::types::NodeId;

    #[tokio::test]
    async fn producer_id_request_times_out_while_another_holds_the_block() {
        let node = world::Node::start().await;
        let (controller, clock) =
            (Arc::clone(node.server().controller()), Arc::clone(&node.seams.clock));
        let metadata = controller.metadata();
        let link = Arc::new(ControllerLink::new(NodeId(1), controller, clock));
        let ids = ProducerIds::new(link, metadata);
        let held = ids.block.lock().await;
        tokio::time::pause();
        let context = world::context();
        let result = tokio::time::timeout(BLOCK_TIMEOUT * 2, ids.next(&context)).await;
        assert_eq!(result, Ok(Err(ErrorCode::RequestTimedOut)));
        tokio::time::resume();
        drop(held);
        ids.next(&context).await.unwrap();
        node.stop().await;
    }
}
