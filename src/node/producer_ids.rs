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
use ottla_controller::BrokerLifecycle;
use ottla_controller::machine::{Command, Reply};
use ottla_metadata::{Image, MetadataSource};
use ottla_net::server::RequestContext;
use ottla_types::{ErrorCode, ProducerId};

/// The longest wait for the controller to give out a block.
pub const BLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// While topics are created, each broker takes a block this often.
const PREFETCH_INTERVAL: Duration = Duration::from_secs(1);

/// Half a block. With fewer ids left it is replaced.
const RESERVE: i64 = 500;

/// This broker's block of producer ids.
pub struct ProducerIds {
    link: Arc<ControllerLink>,
    metadata: Arc<dyn MetadataSource>,
    /// Held across the request for a block, so that a burst of producers asks for one only.
    block: Mutex<Block>,
}

struct Block {
    ids: Range<i64>,
    /// The metadata when the block was last looked at.
    image: Arc<Image>,
}

impl Block {
    /// Drops the ids if `image` has a new topic. Returns true if none are left.
    fn is_over(&mut self, image: Arc<Image>) -> bool {
        if image.has_new_topics(&self.image) {
            self.ids = 0..0;
        }
        self.image = image;
        self.ids.is_empty()
    }

    fn is_low(&mut self, image: Arc<Image>) -> bool {
        self.is_over(image) || self.ids.end - self.ids.start < RESERVE
    }

    fn fill(&mut self, reply: Reply) -> Result<(), ErrorCode> {
        match reply {
            Reply::ProducerIds { first, count } => self.ids = first.0..first.0 + i64::from(count),
            Reply::Refused(it) if it.code == ErrorCode::RequestTimedOut => return Err(it.code),
            other => {
                tracing::error!(?other, "the controller gave no block of producer ids");
                return Err(ErrorCode::UnknownServerError);
            }
        }
        Ok(())
    }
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

    /// Returns an id for a transactional producer whose own may be a mirror source's too. It does not wait: that
    /// producer can go on with the old one.
    pub fn beyond_sources(&self) -> Option<ProducerId> {
        let image = self.metadata.image();
        if image.mirrors.topics.is_empty() {
            return None;
        }
        let mut block = self.block.try_lock().ok()?;
        if block.is_over(image) { None } else { block.ids.next().map(ProducerId) }
    }

    async fn take(&self, context: &RequestContext) -> Result<ProducerId, ErrorCode> {
        let mut block = self.block.lock().await;
        if block.is_over(self.metadata.image()) {
            block.fill(self.link.submit(self.allocation(), context, BLOCK_TIMEOUT).await?)?;
        }
        block.ids.next().map(ProducerId).ok_or(ErrorCode::UnknownServerError)
    }

    /// Keeps a block at hand, for producers that start while there is no controller. Runs until the node stops.
    pub async fn prefetch(self: Arc<Self>, broker: Arc<BrokerLifecycle>) {
        loop {
            tokio::time::sleep(PREFETCH_INTERVAL).await;
            // As in Kafka, a cluster's first producer gets the id 0.
            if !broker.is_live() || self.metadata.image().next_producer_id == ProducerId(0) {
                continue;
            }
            if !self.block.lock().await.is_low(self.metadata.image()) {
                continue;
            }
            // Producers get the rest of the old block meanwhile.
            let mut next = Block { ids: 0..0, image: self.metadata.image() };
            let reply = self.link.submit_own(self.allocation(), BLOCK_TIMEOUT).await;
            if reply.and_then(|it| next.fill(it)).is_ok() {
                let mut block = self.block.lock().await;
                if block.ids.end < next.ids.end {
                    *block = next;
                }
            }
        }
    }

    fn allocation(&self) -> Command {
        let (node_id, broker_epoch) = (self.link.node_id(), self.link.broker_epoch());
        Command::AllocateProducerIds { node_id, broker_epoch }
    }

    /// Holds the block, as a request does while it waits for the controller.
    #[cfg(feature = "testing")]
    pub async fn hold_block(&self) -> impl Drop {
        self.block.lock().await
    }
}
