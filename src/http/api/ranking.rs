//! Orders the matches of a search by time, across partitions. A match waits until no partition can have an earlier one.

use std::collections::BTreeMap;

use crate::api::message::Message;

/// Beyond this, waiting matches keep only their place, and are read again in their turn.
const MAX_HELD_BYTES: usize = 2 << 20;

/// The best matches so far.
pub(super) struct Ranking {
    is_newest_first: bool,
    /// How many may still be released.
    room: usize,
    held: BTreeMap<(i64, i64, i32), Message>,
    held_bytes: usize,
}

impl Ranking {
    pub fn new(is_newest_first: bool, limit: usize) -> Ranking {
        Ranking { is_newest_first, room: limit, held: BTreeMap::new(), held_bytes: 0 }
    }

    /// The rank of a timestamp or an offset. Lower ranks come first.
    pub fn rank(&self, number: i64) -> i64 {
        if self.is_newest_first { number.saturating_neg() } else { number }
    }

    pub fn add(&mut self, message: Message) {
        let key = (self.rank(message.timestamp_ms), self.rank(message.offset), message.partition);
        let fits = self.held_bytes + message.memory_bytes() <= MAX_HELD_BYTES;
        let message = if fits { message } else { message.stub() };
        self.held_bytes += message.memory_bytes();
        self.held.insert(key, message);
        if self.held.len() > self.room {
            self.held_bytes -= self.held.pop_last().map_or(0, |(_, it)| it.memory_bytes());
        }
    }

    /// Takes the matches up to `frontier`, which is the lowest rank that may still be found.
    pub fn release(&mut self, frontier: i64) -> Vec<Message> {
        let released = self.held.extract_if(..=(frontier, i64::MAX, i32::MAX), |_, _| true);
        let released: Vec<Message> = released.map(|(_, message)| message).collect();
        self.room -= released.len();
        self.held_bytes -= released.iter().map(Message::memory_bytes).sum::<usize>();
        released
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::message::Data;

    #[test]
    fn only_the_newest_matches_are_released_and_few_are_held_whole() {
        let mut ranking = Ranking::new(true, 50);
        let value = Data::beginning(&[b'x'; 100_000], 100_000, usize::MAX);
        for timestamp_ms in (0..200).map(|it| it * 77 % 200) {
            ranking.add(Message { timestamp_ms, value: Some(value.clone()), ..Message::default() });
            assert!(ranking.held_bytes < MAX_HELD_BYTES + 50_000);
        }
        let times =
            |found: Vec<Message>| found.iter().map(|it| it.timestamp_ms).collect::<Vec<_>>();
        assert_eq!(times(ranking.release(ranking.rank(198))), [199, 198]);
        assert_eq!(times(ranking.release(i64::MAX)), (150..198).rev().collect::<Vec<_>>());
        assert_eq!(ranking.held_bytes, 0);
    }
}
