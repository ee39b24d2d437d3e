//! Reads the footer and the sections of an object, and says what is wrong with it.

use std::ops::Range;

use bytes::Bytes;

use ottla_log::{ChunkIndex, ObjectDamage, ObjectIndex, Section};
use ottla_remote_store::{Bucket, StoreError};
use ottla_types::remote::RemoteSegment;
use ottla_types::{TopicIdPartition, TopicPartition};

/// So many of an object's last bytes are read first. Nearly all footers are smaller.
const TAIL_BYTES: u64 = 128 << 10;

/// The reason why an object cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// It is not what was uploaded.
    #[error("it is damaged: {0}")]
    Damaged(String),
}

impl From<ObjectDamage> for ObjectError {
    fn from(damage: ObjectDamage) -> Self {
        ObjectError::Damaged(damage.0)
    }
}

impl ObjectError {
    /// Says it for people, with the partition, the offsets and the key.
    pub fn sentence(
        &self,
        name: &TopicPartition,
        partition: TopicIdPartition,
        segment: &RemoteSegment,
    ) -> String {
        let (first, last) = (segment.start_offset, segment.next_offset.plus(-1));
        let what = match self {
            ObjectError::Store(StoreError::NotFound) => "is missing".to_owned(),
            ObjectError::Store(error) => format!("cannot be read: {error}"),
            ObjectError::Damaged(reason) => format!("is damaged: {reason}"),
        };
        let (key, what) = (segment.key(partition), what.trim_end_matches('.'));
        format!("The object {key}, with the offsets {first} to {last} of {name}, {what}.")
    }
}

/// An object's index, and the bytes before it that came with it.
#[derive(Debug)]
pub(super) struct Footer {
    pub index: ObjectIndex,
    bytes: Bytes,
    /// The position of `bytes` in the object.
    position: u64,
}

impl Footer {
    /// The bytes of a section, if they need no request. They are not checked yet.
    pub fn section(&self, section: Section) -> Option<Bytes> {
        if section.size_bytes == 0 {
            return Some(Bytes::new());
        }
        let start = usize::try_from(section.position.checked_sub(self.position)?).ok()?;
        let end = start + section.size_bytes as usize;
        (end <= self.bytes.len()).then(|| self.bytes.slice(start..end))
    }

    /// Keeps only what readers of records need: the index and the aborted transactions.
    pub fn for_readers(self) -> Self {
        let position = self.index.producers.range().end.max(self.position);
        let end = self.index.chunks.last().map_or(0, |last| last.aborted.range().end).max(position);
        let kept = (position - self.position) as usize..(end - self.position) as usize;
        Self { bytes: Bytes::copy_from_slice(&self.bytes[kept]), position, index: self.index }
    }

    /// About the memory that it takes.
    pub fn memory_bytes(&self) -> usize {
        let ObjectIndex { chunks, epochs, .. } = &self.index;
        256 + self.bytes.len() + chunks.len() * size_of::<ChunkIndex>() + size_of_val(&epochs[..])
    }
}

/// One finished object in its bucket.
#[derive(Clone, Copy)]
pub(super) struct Download<'a> {
    pub bucket: &'a Bucket,
    pub partition: TopicIdPartition,
    pub segment: &'a RemoteSegment,
}

impl Download<'_> {
    /// The size of the first request for the footer.
    pub fn first_bytes(segment: &RemoteSegment) -> u64 {
        u64::from(segment.footer_bytes).min(TAIL_BYTES)
    }

    pub async fn footer(self) -> Result<Footer, ObjectError> {
        let end = self.segment.size_bytes();
        let mut position = end - Self::first_bytes(self.segment);
        let mut bytes = self.read(position..end).await?;
        let needed = ObjectIndex::tail_bytes(self.segment, &bytes)?;
        if needed > end - position {
            position = end - needed;
            bytes = self.read(position..end).await?;
        }
        let index = ObjectIndex::decode(self.partition, self.segment, &bytes)?;
        Ok(Footer { index, bytes, position })
    }

    /// Reads a section, unless it is `known`. It is not checked yet.
    pub async fn section(
        self,
        section: Section,
        known: Option<Bytes>,
    ) -> Result<Bytes, ObjectError> {
        match known {
            Some(bytes) => Ok(bytes),
            None if section.size_bytes == 0 => Ok(Bytes::new()),
            None => self.read(section.range()).await,
        }
    }

    /// Fails if the object is longer or shorter than it was.
    pub async fn check_size(self) -> Result<(), ObjectError> {
        let found = self.bucket.size(&self.segment.key(self.partition)).await?;
        match self.segment.size_bytes() {
            uploaded if uploaded == found => Ok(()),
            uploaded => {
                Err(ObjectError::Damaged(format!("it has {found} bytes instead of {uploaded}")))
            }
        }
    }

    async fn read(self, range: Range<u64>) -> Result<Bytes, ObjectError> {
        let wanted = range.end - range.start;
        match self.bucket.read(&self.segment.key(self.partition), range).await {
            Ok(bytes) if bytes.len() as u64 == wanted => Ok(bytes),
            Ok(bytes) => {
                Err(ObjectError::Damaged(format!("{} of {wanted} bytes were read", bytes.len())))
            }
            // A store also refuses a range behind the end of an object that was cut.
            Err(refused @ StoreError::Refused(_)) => match self.check_size().await {
                Err(cut @ ObjectError::Damaged(_)) => Err(cut),
                Ok(()) | Err(ObjectError::Store(_)) => Err(refused.into()),
            },
            Err(error) => Err(error.into()),
        }
    }
}
