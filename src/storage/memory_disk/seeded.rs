//! Random choices from a seed: each crash has its own sequence instead of a shared generator.

use ottla_types::random::next_mixed;

/// The splitmix64 sequence of a seed.
#[derive(Debug, Clone)]
pub struct Seeded(u64);

impl Seeded {
    /// Starts the sequence of `seed`.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns a number in `0..bound`; 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        next_mixed(&mut self.0).checked_rem(bound).unwrap_or(0)
    }
}
