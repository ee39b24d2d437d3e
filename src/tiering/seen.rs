//! Looks for objects in this broker's store, just before it deletes its own copy of their records. The list of objects
//! is no evidence: this broker may have another store than their uploader, and a store may have lost them since.

use std::ops::Range;

use super::download::{Download, ObjectError};
use super::inventory::Readable;
use ottla_remote_store::{Bucket, StoreError};
use ottla_types::remote::RemoteSegment;
use ottla_types::{NodeId, Offset, TopicIdPartition};

/// One broker's look at the objects of one partition.
#[derive(Clone, Copy)]
pub(super) struct Lookout<'a> {
    pub broker: NodeId,
    pub bucket: &'a Bucket,
    pub partition: TopicIdPartition,
}

impl Lookout<'_> {
    /// Fails, with a sentence for people, unless the store has the object with its size.
    pub async fn see(self, segment: &RemoteSegment) -> Result<(), String> {
        let Self { broker, bucket, partition } = self;
        let download = Download { bucket, partition, segment };
        let Err(error) = download.check_size().await else { return Ok(()) };
        let advice = match &error {
            ObjectError::Store(StoreError::NotFound | StoreError::NoBucket(_)) => format!(
                " Broker {} has uploaded it. All brokers need the same store: compare their \
                 ottla.remote.storage.url and their mounts.",
                segment.broker
            ),
            ObjectError::Store(_) | ObjectError::Damaged(_) => String::new(),
        };
        let (from, key, url) = (segment.start_offset, segment.key(partition), bucket.url());
        Err(format!(
            "Broker {broker} keeps its records from offset {from} on, as it does not find the object {key} \
             in {url}: {error}.{advice}"
        ))
    }

    /// Returns the offset up to which the store has `offsets` in `objects`, and the reason if one of those is not there.
    pub async fn seen_end(
        self,
        objects: &[Readable],
        offsets: Range<Offset>,
    ) -> (Offset, Option<String>) {
        let mut end = offsets.start;
        for object in objects {
            if end >= offsets.end || object.segment.start_offset > end {
                break;
            }
            if object.until > end {
                if let Err(sentence) = self.see(&object.segment).await {
                    ottla_types::reached!("tiering: an unseen object keeps local records");
                    return (end, Some(sentence));
                }
                end = object.until.min(offsets.end);
            }
        }
        (end, None)
    }
}
