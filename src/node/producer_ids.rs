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

use crate::controller_link::ControllerLink;
use ottla_controller::machine::{Command, Reply};
use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_types::{ErrorCode, ProducerId};

/// The longest wait for the controller to give out a block.
pub const BLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// This broker's block of producer ids.
pub struct ProducerIds {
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

    /// Holds the block, as a request does while it waits for the controller.
    #[cfg(feature = "testing")]
    pub async fn hold_block(&self) -> impl Drop {
        self.block.lock().await
    }
}
