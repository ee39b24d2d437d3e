//! Sentences on what does not come along. Ten thousand topics with the same key make one sentence.

use std::collections::BTreeMap;

use ottla_types::text::printable;

const MOST_SENTENCES: usize = 100;
const MOST_NAMES: usize = 5;

/// A few names, and how many more there are.
#[derive(Debug, Default)]
pub(super) struct Names {
    first: Vec<String>,
    more: usize,
}

impl Names {
    pub(super) fn add(&mut self, name: impl ToString) {
        if self.first.len() < MOST_NAMES {
            self.first.push(name.to_string());
        } else {
            self.more += 1;
        }
    }

    /// None if there is no name.
    pub(super) fn text(&self) -> Option<String> {
        let first = self.first.join(", ");
        match self.more {
            0 if self.first.is_empty() => None,
            0 => Some(first),
            more => Some(format!("{first} and {more} more")),
        }
    }
}

/// What is dropped, and of whom.
#[derive(Debug, Default)]
pub(super) struct LeftBehind {
    sentences: BTreeMap<String, Names>,
    unsaid: usize,
}

impl LeftBehind {
    /// Adds a sentence, which has no full stop yet.
    pub(super) fn say(&mut self, sentence: String) {
        self.sentences.entry(sentence).or_default();
    }

    /// Adds a sentence that may hold for many, and one of them.
    pub(super) fn say_of(&mut self, sentence: String, whose: impl ToString) {
        if self.sentences.len() < MOST_SENTENCES || self.sentences.contains_key(&sentence) {
            self.sentences.entry(sentence).or_default().add(whose);
        } else {
            self.unsaid += 1;
        }
    }

    pub(super) fn into_sentences(self) -> Vec<String> {
        let said = self.sentences.into_iter().map(|(sentence, names)| match names.text() {
            Some(names) => format!("{sentence} ({names})."),
            None => format!("{sentence}."),
        });
        let unsaid = (self.unsaid > 0).then(|| format!("{} more are left behind.", self.unsaid));
        said.chain(unsaid).map(|sentence| printable(&sentence).into_owned()).collect()
    }
}
