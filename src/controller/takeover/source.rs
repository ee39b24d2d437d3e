//! This node's copy of Kafka's metadata, as other nodes read it.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use crate::kafka_metadata::KafkaMetadata;
use crate::peer::message::{KafkaLog, KafkaPiece};
use crate::raft::snapshot;
use crate::raft::types::SnapshotMeta;
use ottla_storage::{Offload, offload};

/// Bytes in one answer. The whole may be far more than a frame takes.
const PIECE_BYTES: usize = 256 << 10;

/// Holds Kafka's metadata until this node has the cluster's. Empty on most nodes.
#[derive(Debug)]
pub struct KafkaSource {
    held: Mutex<Option<Arc<Held>>>,
}

#[derive(Debug)]
struct Held {
    metadata: Arc<KafkaMetadata>,
    /// The image as a snapshot, made when it is first fetched.
    encoded: OnceCell<Bytes>,
}

impl KafkaSource {
    pub fn new(metadata: Option<Arc<KafkaMetadata>>) -> KafkaSource {
        let held = metadata.map(|metadata| Arc::new(Held { metadata, encoded: OnceCell::new() }));
        KafkaSource { held: Mutex::new(held) }
    }

    pub fn metadata(&self) -> Option<Arc<KafkaMetadata>> {
        self.held.lock().as_ref().map(|held| Arc::clone(&held.metadata))
    }

    pub fn log(&self) -> Option<KafkaLog> {
        self.metadata().map(|it| KafkaLog { position: it.position, voters: it.voters.clone() })
    }

    /// Frees the memory. Only for a node that belongs to a group: it will never help to form one.
    pub fn release(&self) {
        *self.held.lock() = None;
    }

    /// Returns the bytes from position `from` on, or the reason why there are none.
    pub async fn piece(&self, from: u64, offload_to: &dyn Offload) -> Result<KafkaPiece, String> {
        let held = self.held.lock().clone().ok_or("it has no metadata of Kafka's")?;
        let metadata = Arc::clone(&held.metadata);
        let encoding = || async move {
            let job = move || snapshot::encode(&SnapshotMeta::default(), &metadata.image);
            let encoded = offload(offload_to, job).await.map_err(|error| error.to_string())?;
            encoded.map_err(|error| error.to_string())
        };
        let all = held.encoded.get_or_try_init(encoding).await?;
        let from = usize::try_from(from).unwrap_or(usize::MAX).min(all.len());
        let to = all.len().min(from + PIECE_BYTES);
        let (position, is_last) = (held.metadata.position, to == all.len());
        Ok(KafkaPiece { position, bytes: all.slice(from..to), is_last })
    }
}
