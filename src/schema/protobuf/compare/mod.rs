//! Whether records of one schema can be read with another one.
//!
//! The rules are those of Confluent's registry, also where the language allows more: a message may
//! not disappear, nor may the package change, since consumers look messages up by name. Types that
//! refer to each other are compared once, however often and deeply they are used.
//!
//! - [`message`]: the fields of two messages, found by their numbers
//! - [`field`]: two fields of the same number

mod field;
mod message;

use std::collections::BTreeMap;

use prost_reflect::{FileDescriptor, MessageDescriptor};

use crate::{Difference, Roles};

/// Nobody reads more.
const DIFFERENCES: usize = 100;

/// Two messages of the same name.
struct Pair {
    reader: MessageDescriptor,
    writer: MessageDescriptor,
    /// Where the message is, e.g. `#/Order/Line`.
    place: String,
    found: Vec<Difference>,
}

/// A message that is part of another one, as a field's type or by its name.
struct Use {
    user: usize,
    used: usize,
    /// What it means for the user if the used message cannot be read.
    difference: Option<Difference>,
}

struct Comparison<'a> {
    roles: Roles<'a>,
    pairs: Vec<Pair>,
    known: BTreeMap<(String, String), usize>,
    uses: Vec<Use>,
}

/// All places in which the reader cannot understand the writer.
pub(super) fn compare(
    reader: &FileDescriptor,
    writer: &FileDescriptor,
    roles: Roles<'_>,
) -> Vec<Difference> {
    let mut comparison =
        Comparison { roles, pairs: Vec::new(), known: BTreeMap::new(), uses: Vec::new() };
    let mut found: Vec<_> = comparison.package(reader, writer).into_iter().collect();
    found.extend(comparison.types(None, "#", reader.messages(), writer.messages()));
    let mut next = 0;
    while next < comparison.pairs.len() {
        let differences = comparison.message(next);
        comparison.pairs[next].found = differences;
        next += 1;
    }
    comparison.propagate_to_users();
    found.extend(comparison.pairs.into_iter().flat_map(|pair| pair.found));
    found.truncate(DIFFERENCES);
    found
}

impl Comparison<'_> {
    fn package(&self, reader: &FileDescriptor, writer: &FileDescriptor) -> Option<Difference> {
        let name = |file: &FileDescriptor| match file.package_name() {
            "" => "unnamed".to_owned(),
            name => format!("`{name}`"),
        };
        let Roles { reader: new, writer: old } = self.roles;
        (reader.package_name() != writer.package_name()).then(|| Difference {
            kind: "PACKAGE_CHANGED",
            place: "#/".to_owned(),
            message: format!(
                "the package is {} in {new}, but {} in {old}",
                name(reader),
                name(writer)
            ),
        })
    }

    /// Pairs the messages of two files, or those within two messages, by their names.
    fn types(
        &mut self,
        user: Option<usize>,
        place: &str,
        reader: impl Iterator<Item = MessageDescriptor>,
        writer: impl Iterator<Item = MessageDescriptor>,
    ) -> Vec<Difference> {
        let readers: BTreeMap<String, _> =
            reader.map(|message| (message.name().to_owned(), message)).collect();
        let mut removed = Vec::new();
        for old in writer.filter(|message| !message.is_map_entry()) {
            let place = format!("{place}/{}", old.name());
            if let Some(new) = readers.get(old.name()) {
                let used = self.pair(new, &old, place);
                self.uses.extend(user.map(|user| Use { user, used, difference: None }));
                continue;
            }
            let Roles { reader, writer } = self.roles;
            let name = local_name(&old);
            removed.push(Difference {
                kind: "MESSAGE_REMOVED",
                place,
                message: format!("message `{name}` is in {writer}, but missing in {reader}"),
            });
        }
        removed
    }

    /// The place of a pair, which is compared later if it is new.
    fn pair(
        &mut self,
        reader: &MessageDescriptor,
        writer: &MessageDescriptor,
        place: String,
    ) -> usize {
        let names = (reader.full_name().to_owned(), writer.full_name().to_owned());
        *self.known.entry(names).or_insert_with(|| {
            let (reader, writer) = (reader.clone(), writer.clone());
            self.pairs.push(Pair { reader, writer, place, found: Vec::new() });
            self.pairs.len() - 1
        })
    }

    /// A message that cannot be read is a difference of all fields that have its type.
    fn propagate_to_users(&mut self) {
        let mut users: Vec<Vec<Use>> = self.pairs.iter().map(|_| Vec::new()).collect();
        for one in std::mem::take(&mut self.uses) {
            users[one.used].push(one);
        }
        let unreadable = |(index, pair): (usize, &Pair)| (!pair.found.is_empty()).then_some(index);
        let mut waiting: Vec<usize> =
            self.pairs.iter().enumerate().filter_map(unreadable).collect();
        let mut is_marked: Vec<bool> =
            self.pairs.iter().map(|pair| !pair.found.is_empty()).collect();
        while let Some(used) = waiting.pop() {
            for one in std::mem::take(&mut users[used]) {
                self.pairs[one.user].found.extend(one.difference);
                if !std::mem::replace(&mut is_marked[one.user], true) {
                    waiting.push(one.user);
                }
            }
        }
    }
}

/// The name of a message within its package.
fn local_name(message: &MessageDescriptor) -> &str {
    let name = message.full_name().strip_prefix(message.package_name()).unwrap_or_default();
    name.strip_prefix('.').unwrap_or(message.full_name())
}
