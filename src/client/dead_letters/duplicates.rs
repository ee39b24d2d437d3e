//! Finds the dead letters of one record. A leader that fails after it has written one leaves the record to its
//! successor, which writes another.

use std::collections::{BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::dead_letters::letter::{Letter, Origin};
use crate::dead_letters::sources::is_early;
use crate::metadata::Metadata;

/// The most records that are remembered: about 5 MB. The letters of one record lie close together.
const MAX_RECORDS: usize = 200_000;

/// Stands for a record that has died in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fingerprint(u64);

impl Fingerprint {
    /// A topic that was created anew has other records at the same offsets. So the content counts too, and the
    /// letter's age beside its source's: what rules that out for one letter then does so for all equal ones.
    pub fn of(letter: &Letter, origin: &Origin, metadata: &Metadata) -> Fingerprint {
        let (topic, mut hasher) = (&origin.source.topic, DefaultHasher::new());
        let created = metadata.topics.get(topic).and_then(|it| it.id.creation_time());
        let age = created.map(|at| (letter.written_at < at, is_early(letter.written_at, at)));
        (&origin.group, topic.as_str(), origin.source.partition.0, origin.offset.0, age)
            .hash(&mut hasher);
        if let Some(copy) = letter.content.as_ref().ok().filter(|_| letter.is_copy) {
            (&copy.key, &copy.value).hash(&mut hasher);
            copy.headers.iter().for_each(|it| (&it.key, &it.value).hash(&mut hasher));
        }
        Fingerprint(hasher.finish())
    }
}

/// The last records that were sent back.
#[derive(Debug, Default)]
pub(super) struct SentRecords {
    all: BTreeSet<Fingerprint>,
    oldest_first: VecDeque<Fingerprint>,
}

impl SentRecords {
    pub fn has(&self, record: Fingerprint) -> bool {
        self.all.contains(&record)
    }

    pub fn add(&mut self, record: Fingerprint) {
        if self.all.insert(record) {
            self.oldest_first.push_back(record);
        }
        if self.oldest_first.len() > MAX_RECORDS
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.all.remove(&oldest);
        }
    }
}
