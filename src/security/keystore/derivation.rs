//! How PKCS12 turns a password into keys (RFC 7292, appendix B).

use std::num::NonZeroU32;

use ring::digest::{self, Algorithm};

use super::KeyStoreError;
use crate::der::Reader;

/// More rounds would keep the broker busy for many seconds. Tools write about ten thousand.
const MAX_ITERATIONS: u64 = 5_000_000;

/// What a derived key is for. Each use gives other bytes.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Encryption = 1,
    InitialVector = 2,
    Integrity = 3,
}

/// Reads a number of rounds and refuses what would take too long.
pub(super) fn iterations(reader: &mut Reader<'_>) -> Result<NonZeroU32, KeyStoreError> {
    let iterations = reader.integer()?;
    if iterations > MAX_ITERATIONS {
        return Err(KeyStoreError::TooManyIterations(iterations));
    }
    u32::try_from(iterations).ok().and_then(NonZeroU32::new).ok_or(KeyStoreError::Malformed)
}

/// A password with the salt and the rounds that a store names.
pub(super) struct Derivation<'a> {
    pub(super) algorithm: &'static Algorithm,
    pub(super) password: &'a str,
    pub(super) salt: &'a [u8],
    pub(super) iterations: NonZeroU32,
}

impl Derivation<'_> {
    /// Derives a key of this many bytes.
    pub(super) fn key(&self, purpose: Purpose, length: usize) -> Vec<u8> {
        let block = self.algorithm.block_len();
        let password: Vec<u8> =
            self.password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect();
        let mut input = repeated(self.salt, block);
        input.extend(repeated(&password, block));
        let purpose = vec![purpose as u8; block];
        let mut key = Vec::new();
        while key.len() < length {
            let mut hash = digest::digest(self.algorithm, &[&purpose[..], &input].concat());
            for _ in 1..self.iterations.get() {
                hash = digest::digest(self.algorithm, hash.as_ref());
            }
            key.extend_from_slice(hash.as_ref());
            let addend = repeated(hash.as_ref(), block);
            input.chunks_exact_mut(block).for_each(|number| add_with_one(number, &addend));
        }
        key.truncate(length);
        key
    }
}

/// Repeats the bytes until they fill whole blocks.
fn repeated(bytes: &[u8], block: usize) -> Vec<u8> {
    let length = bytes.len().next_multiple_of(block);
    bytes.iter().copied().cycle().take(length).collect()
}

/// Adds `addend` and one to a big-endian number, whose overflow is dropped.
fn add_with_one(number: &mut [u8], addend: &[u8]) {
    let mut carry = 1_u16;
    for (digit, other) in number.iter_mut().zip(addend).rev() {
        let [high, low] = (u16::from(*digit) + u16::from(*other) + carry).to_be_bytes();
        *digit = low;
        carry = u16::from(high);
    }
}
