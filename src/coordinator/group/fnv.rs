//! The hash that tells a group whether the metadata of its topics have changed.

/// The 64-bit hash FNV-1a (Fowler, Noll and Vo): the same in every process.
pub(super) struct Fnv(u64);

impl Fnv {
    pub fn new() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }

    pub fn add(&mut self, bytes: &[u8]) {
        let length = (bytes.len() as u64).to_be_bytes();
        for byte in length.iter().chain(bytes) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    pub fn finish(&self) -> i64 {
        self.0.cast_signed()
    }
}
