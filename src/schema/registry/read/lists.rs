//! Lists of subjects, schemas and contexts.

use std::sync::Arc;

use crate::document::Document;
use crate::registry::Registry;
use crate::registry::content::SchemaVersion;
use crate::registry::subject::{DEFAULT_CONTEXT, Subject};
use crate::registry::terms::{Deleted, Page};
use crate::registry::versions::{Entry, Stored};

/// In a prefix it stands for all contexts.
const ALL_CONTEXTS: &str = ":*:";

/// Which schemas a list has.
#[derive(Debug, Clone, Default)]
pub struct SchemaFilter {
    /// The beginning of the subject's name. Without one, subjects of all contexts are listed.
    pub prefix: Option<String>,
    pub deleted: Deleted,
    /// Only the latest version of each subject.
    pub latest_only: bool,
    /// Only schemas with a rule of this type.
    pub rule_type: Option<String>,
}

impl Registry {
    /// The names of subjects.
    #[must_use]
    pub fn subjects(&self, prefix: Option<&str>, deleted: Deleted, page: Page) -> Vec<Arc<str>> {
        let subjects = Groups(self.beginning_with(prefix).peekable()).filter(|group| {
            // A subject is deleted if all its versions are.
            deleted.shows(group.iter().all(|(_, stored)| stored.deleted))
        });
        let names = subjects.map(|group| group[0].0.subject.text().clone());
        page.of(names, self.settings.subject_limit)
    }

    /// Registered versions, with their schemas.
    #[must_use]
    pub fn schemas(&self, filter: &SchemaFilter, page: Page) -> Vec<SchemaVersion> {
        let prefix = filter.prefix.as_deref();
        let shown =
            self.beginning_with(prefix).filter(|(_, stored)| filter.deleted.shows(stored.deleted));
        let has_rule = |stored: &Stored| {
            filter.rule_type.as_deref().is_none_or(|wanted| has_rule_of_type(stored, wanted))
        };
        let listed = Groups(shown.peekable())
            .flat_map(|mut group| {
                if filter.latest_only {
                    group.drain(..group.len() - 1);
                }
                group
            })
            .filter(|(_, stored)| has_rule(stored))
            .map(|(key, stored)| stored.shown(key));
        page.of(listed, self.settings.schema_limit)
    }

    /// The names of all contexts, the default one first.
    #[must_use]
    pub fn contexts(&self, prefix: Option<&str>, page: Page) -> Vec<Arc<str>> {
        let contexts = std::iter::once(DEFAULT_CONTEXT.into()).chain(self.contexts.iter().cloned());
        let prefix = prefix.unwrap_or_default();
        let listed = contexts.filter(|context: &Arc<str>| context.starts_with(prefix));
        page.of(listed, self.settings.context_limit)
    }

    fn beginning_with<'a>(&'a self, prefix: Option<&'a str>) -> impl Iterator<Item = Entry<'a>> {
        let prefix = prefix.unwrap_or(ALL_CONTEXTS);
        let in_all = prefix.strip_prefix(ALL_CONTEXTS);
        let is_listed = move |subject: &Subject| match in_all {
            Some(name) => subject.name().starts_with(name),
            None => {
                subject.text().starts_with(prefix)
                    && (prefix.starts_with(":.") || subject.context() == DEFAULT_CONTEXT)
            }
        };
        // Subjects with the same beginning stand together.
        let start = if in_all.is_some() { "" } else { prefix };
        let start = Subject::exactly(start);
        self.versions
            .starting_at(&start)
            .take_while(move |(key, _)| in_all.is_some() || key.subject.text().starts_with(prefix))
            .filter(move |(key, _)| is_listed(&key.subject))
    }
}

fn has_rule_of_type(stored: &Stored, wanted: &str) -> bool {
    let Some(Document::Object(lists)) = &stored.content.rule_set else { return false };
    let is_wanted = |rule: &Document| rule.get("type").and_then(Document::as_str) == Some(wanted);
    lists.iter().any(|(_, list)| match list {
        Document::List(rules) => rules.iter().any(is_wanted),
        _ => false,
    })
}

/// Groups versions by their subject.
struct Groups<I: Iterator>(std::iter::Peekable<I>);

impl<'a, I: Iterator<Item = Entry<'a>>> Iterator for Groups<I> {
    type Item = Vec<Entry<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        let first = self.0.next()?;
        let mut group = vec![first];
        while let Some(next) = self.0.next_if(|(key, _)| key.subject == first.0.subject) {
            group.push(next);
        }
        Some(group)
    }
}
