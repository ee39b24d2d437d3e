//! The source of randomness, so that a simulated cluster draws it from its seed.

use std::fmt;

use parking_lot::Mutex;
use rand::rngs::{StdRng, SysRng};
use rand::{Rng, SeedableRng, TryRng};
use uuid::Uuid;

/// A source of random numbers.
pub trait Random: Send + Sync + fmt::Debug + 'static {
    /// 64 random bits.
    fn bits(&self) -> u64;

    /// 64 random bits that a clone of the process, as in a cloned virtual machine, does not draw too.
    fn unique_bits(&self) -> u64 {
        self.bits()
    }
}

impl dyn Random {
    /// A random (version 4) UUID whose base64 form does not begin with `-`: on a command line it
    /// would be taken for a flag. Kafka avoids those too.
    pub fn uuid(&self) -> Uuid {
        draw_uuid(|| self.bits())
    }

    /// The same from [`Random::unique_bits`].
    pub fn unique_uuid(&self) -> Uuid {
        draw_uuid(|| self.unique_bits())
    }

    /// A number in `0..bound`; 0 if `bound` is 0.
    pub fn below(&self, bound: u64) -> u64 {
        if bound == 0 { 0 } else { self.bits() % bound }
    }
}

fn draw_uuid(bits: impl Fn() -> u64) -> Uuid {
    loop {
        let wide = (u128::from(bits()) << 64) | u128::from(bits());
        let uuid = uuid::Builder::from_random_bytes(wide.to_be_bytes()).into_uuid();
        if uuid.as_bytes()[0] >> 2 != 62 {
            return uuid;
        }
    }
}

/// One step of splitmix64: a number that looks random and depends on `state` alone.
pub fn mix(state: u64) -> u64 {
    let mut z = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Returns the next number of the splitmix64 sequence, and moves `state` on.
pub fn next_mixed(state: &mut u64) -> u64 {
    let next = mix(*state);
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    next
}

/// The operating system's randomness.
#[derive(Debug, Default)]
pub struct SystemRandom;

impl Random for SystemRandom {
    fn bits(&self) -> u64 {
        rand::rng().next_u64()
    }

    /// The state of the thread's generator is cloned with the memory. The kernel reseeds its own.
    fn unique_bits(&self) -> u64 {
        SysRng.try_next_u64().unwrap_or_else(|_| self.bits())
    }
}

/// A generator that gives the same numbers for the same seed, for tests and simulation.
#[derive(Debug)]
pub struct SeededRandom(Mutex<StdRng>);

impl SeededRandom {
    pub fn new(seed: u64) -> Self {
        Self(Mutex::new(StdRng::seed_from_u64(seed)))
    }
}

impl Random for SeededRandom {
    fn bits(&self) -> u64 {
        self.0.lock().next_u64()
    }
}
