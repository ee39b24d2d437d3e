//! The record batches of one partition in a response. Those that are large are read only when they can be sent.

use bytes::Bytes;

use crate::codec::Writer;
use ottla_types::Unread;

/// Record batches. What was received is held whole.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Records {
    /// The first batches.
    pub held: Bytes,
    /// The batches after them.
    pub unread: Option<Unread>,
}

impl Records {
    pub fn len(&self) -> usize {
        self.held.len() + self.unread.as_ref().map_or(0, Unread::len)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn put_into(&self, writer: &mut Writer) {
        writer.put_bytes(&self.held);
        if let Some(unread) = &self.unread {
            writer.put_unread(unread.clone());
        }
    }
}

impl From<Bytes> for Records {
    fn from(held: Bytes) -> Self {
        Self { held, unread: None }
    }
}
