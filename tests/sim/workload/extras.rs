//! The keys and delays of records, in runs with a queue. They follow from a record's value.

use bytes::Bytes;
use ottla_record::Header;
use ottla_types::TimestampMs;
use ottla_types::random::mix;

use crate::checker::history::Value;

pub const DELIVER_AT: &str = "ottla.deliver.at";
pub const DELAY_MS: &str = "ottla.delay.ms";

/// The number of the author whose records are a crowd: so many that their sleepers fill pages.
pub const CROWD: u32 = 301;

/// No run lasts so long, and no clock jumps so far. The operator has to wake such records.
const TOMORROW_MS: i64 = 86_400_000;

/// A crowd is due at few times. Its sleepers then wake in large numbers, which keeps the run short.
const CROWD_STEP_MS: i64 = 500;

#[derive(Debug, Clone, Copy, Default)]
pub struct Extras {
    /// The number of keys; 0 if records have none.
    pub keys: u64,
    /// One of so many records has a delay; 0 if none has.
    pub delays_one_of: u64,
}

pub fn is_of_crowd(value: Value) -> bool {
    value.0 >> 32 == u64::from(CROWD)
}

/// Draws a number below `bound`. Each `purpose` gets another.
fn draw(value: Value, purpose: u64, bound: u64) -> i64 {
    i64::try_from(mix(mix(value.0) ^ purpose) % bound).unwrap_or(0)
}

impl Extras {
    pub fn key(self, value: Value) -> Option<String> {
        let keys = if is_of_crowd(value) { self.keys * 200 } else { self.keys };
        (keys > 0 && draw(value, 1, 8) > 0).then(|| format!("k{}", draw(value, 2, keys)))
    }

    /// Returns the header with the delay of a record that is made `now`, in any of its forms.
    pub fn delay(self, value: Value, now: TimestampMs) -> Option<Header> {
        let delay_ms = self.delay_ms(value, now)?;
        let (name, number) = match draw(value, 3, 2) {
            0 => (DELAY_MS, delay_ms),
            _ => (DELIVER_AT, now.0 + delay_ms),
        };
        let written = match draw(value, 4, 2) {
            0 if number >= 0 => Bytes::copy_from_slice(&number.to_be_bytes()),
            _ => Bytes::from(number.to_string()),
        };
        Some(Header { key: Bytes::from_static(name.as_bytes()), value: Some(written) })
    }

    fn delay_ms(self, value: Value, now: TimestampMs) -> Option<i64> {
        if is_of_crowd(value) {
            return Some(match draw(value, 5, 100) {
                0 => TOMORROW_MS,
                _ => (5 + draw(value, 6, 8)) * CROWD_STEP_MS - now.0 % CROWD_STEP_MS,
            });
        }
        let is_delayed = self.delays_one_of > 0 && draw(value, 7, self.delays_one_of) == 0;
        is_delayed.then(|| match draw(value, 5, 12) {
            0 => TOMORROW_MS,
            1 => -draw(value, 6, 1_000),
            // These may be over before the group comes to them.
            2..5 => draw(value, 6, 60),
            _ => draw(value, 6, 2_000),
        })
    }
}
