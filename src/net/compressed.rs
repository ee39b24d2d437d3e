//! Keeps a large response compressed until its client reads it. Descriptions repeat themselves, and
//! shrink to a tenth or less. So the budget has room for many, and hardly any response has to wait.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::budget::Share;
use ottla_protocol::codec::Part;
use ottla_types::{Source, Unread};

/// So much is compressed at a time. A client that does not read makes its connection hold two
/// chunks uncompressed.
const CHUNK_BYTES: usize = 64 << 10;

/// The fastest of Zstandard's ordinary levels.
const LEVEL: i32 = 1;

/// A compressed piece of a response.
#[derive(Debug)]
struct Chunk {
    compressed: Box<[u8]>,
    length: usize,
    share: Arc<Share>,
}

/// Returns the same bytes in parts that are decompressed when they are sent, and adds their memory
/// to `share`. This does not belong on an async worker.
///
/// # Errors
/// Zstandard fails.
pub fn compress(parts: Vec<Part>, share: &Arc<Share>) -> io::Result<Vec<Part>> {
    let mut compressor = zstd::bulk::Compressor::new(LEVEL)?;
    let mut seal = |plain: &mut Vec<u8>| -> io::Result<Option<Part>> {
        if plain.is_empty() {
            return Ok(None);
        }
        // A copy, because the compressor's buffer is as large as its input.
        let compressed: Box<[u8]> = compressor.compress(plain)?.as_slice().into();
        let length = plain.len();
        plain.clear();
        share.note_stored(compressed.len());
        let chunk = Chunk { compressed, length, share: Arc::clone(share) };
        Ok(Some(Part::Unread(Unread::new(Arc::new(chunk), length))))
    };
    let (mut chunks, mut plain) = (Vec::new(), Vec::with_capacity(CHUNK_BYTES));
    for part in parts {
        let Part::Held(mut bytes) = part else {
            chunks.extend(seal(&mut plain)?);
            chunks.push(part);
            continue;
        };
        while !bytes.is_empty() {
            plain.extend_from_slice(&bytes.split_to(bytes.len().min(CHUNK_BYTES - plain.len())));
            if plain.len() == CHUNK_BYTES {
                chunks.extend(seal(&mut plain)?);
            }
        }
    }
    chunks.extend(seal(&mut plain)?);
    Ok(chunks)
}

impl Source for Chunk {
    fn read(self: Arc<Self>, at: usize, length: usize) -> BoxFuture<'static, io::Result<Bytes>> {
        async move {
            // A fast client would otherwise keep its worker for megabytes at a time.
            tokio::task::yield_now().await;
            let plain = Bytes::from(zstd::bulk::decompress(&self.compressed, self.length)?);
            let is_last = at + length == self.length;
            self.share.note_sent(length, if is_last { self.compressed.len() } else { 0 });
            match at + length <= plain.len() {
                true => Ok(plain.slice(at..at + length)),
                false => Err(io::ErrorKind::UnexpectedEof.into()),
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::admission::{Admission, ServerLimits};
    use crate::budget::ResponseBudget;
    use crate::output::Output;
    use ottla_types::clock::SystemClock;

    #[tokio::test]
    async fn compressed_response_is_small_and_is_sent_unchanged() {
        let clock = Arc::new(SystemClock::new());
        let admission = Admission::new(ServerLimits::default(), clock.clone());
        let budget = ResponseBudget::new(admission, clock);
        let share = budget.share(1);
        let part = |length: usize| Part::Held((0..length).map(|at| (at % 251) as u8).collect());
        let plain = [3, CHUNK_BYTES, 0, 5_000, 3 * CHUNK_BYTES + 1, 7, 9].map(part);
        // Some parts were compressed before.
        let middle = compress(plain[3..5].to_vec(), &share).unwrap();
        let parts = compress([&plain[..3], &middle, &plain[5..]].concat(), &share).unwrap();
        share.admit().await;
        assert!((1..CHUNK_BYTES / 10).contains(&budget.used_bytes()), "{budget:?}");
        let (mut output, mut sent) = (Output::default(), Vec::new());
        output.push_raw(parts);
        while !output.is_empty() {
            output.write_to(&mut sent).await.unwrap();
        }
        assert!(sent == Part::join(&plain));
        assert_eq!(budget.used_bytes(), 0);
    }
}
