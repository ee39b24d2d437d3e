//! Names of subjects, which may begin with a context: `:.context:subject`.
//!
//! A context is a registry of its own within the registry: it has its own ids.

use std::fmt;
use std::sync::Arc;

/// The context of subjects that name none.
pub(super) const DEFAULT_CONTEXT: &str = ".";
/// Settings of this context hold for all contexts that have none of their own.
const GLOBAL_CONTEXT: &str = ".__GLOBAL";
/// Names that other registries use for "all subjects" and "the empty subject".
const RESERVED: [&str; 2] = ["__GLOBAL", "__EMPTY"];

/// A subject in a context. If the name is empty it means the whole context.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject(Arc<str>);

impl Subject {
    /// Reads a name as clients write it.
    pub fn new(text: &str) -> Self {
        let (context, name) = split(text);
        Self::within(context, name)
    }

    /// Exactly this text, as a place in the order of names.
    pub fn exactly(text: &str) -> Self {
        Self(text.into())
    }

    /// The subject with this name in this context.
    pub fn within(context: &str, name: &str) -> Self {
        match context {
            DEFAULT_CONTEXT => Self(name.into()),
            _ => Self(format!(":{context}:{name}").into()),
        }
    }

    /// The scope of settings for all contexts.
    pub fn everywhere() -> Self {
        Self::within(GLOBAL_CONTEXT, "")
    }

    /// What a schema of this subject means by a subject's name: without a context it is one in its
    /// own.
    pub fn beside(&self, name: &str) -> Self {
        if name.starts_with(":.") { Self::new(name) } else { Self::within(self.context(), name) }
    }

    pub fn context(&self) -> &str {
        split(&self.0).0
    }

    pub fn name(&self) -> &str {
        split(&self.0).1
    }

    /// The context that the subject is in, as the scope of settings.
    pub fn whole_context(&self) -> Self {
        Self::within(self.context(), "")
    }

    /// Is this a whole context?
    pub fn is_context(&self) -> bool {
        self.name().is_empty()
    }

    pub fn is_everywhere(&self) -> bool {
        self.context() == GLOBAL_CONTEXT && self.is_context()
    }

    /// Does this subject, or this whole context, include the other one?
    pub fn includes(&self, other: &Self) -> bool {
        self == other
            || self.is_everywhere()
            || (self.is_context() && self.context() == other.context())
    }

    /// May something be set for it?
    pub fn may_have_settings(&self) -> bool {
        !self.0.chars().any(char::is_control) && !RESERVED.contains(&self.name())
    }

    /// May schemas be registered under it?
    pub fn may_have_schemas(&self) -> bool {
        self.may_have_settings() && !self.is_context() && self.context() != GLOBAL_CONTEXT
    }

    pub fn text(&self) -> &Arc<str> {
        &self.0
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn split(text: &str) -> (&str, &str) {
    match text.strip_prefix(':') {
        Some(qualified) if qualified.starts_with('.') => {
            qualified.split_once(':').unwrap_or((qualified, ""))
        }
        _ => (DEFAULT_CONTEXT, text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn qualified_subject_splits_into_context_and_name() {
        for (text, context, name, written) in [
            ("orders", ".", "orders", "orders"),
            (":.:orders", ".", "orders", "orders"),
            (":.west:orders", ".west", "orders", ":.west:orders"),
            (":.west:", ".west", "", ":.west:"),
            (":.west", ".west", "", ":.west:"),
            (":orders", ".", ":orders", ":orders"),
            (":.west:a:b", ".west", "a:b", ":.west:a:b"),
        ] {
            let subject = Subject::new(text);
            assert_eq!((subject.context(), subject.name()), (context, name), "{text}");
            assert_eq!(subject.to_string(), written);
        }
    }

    #[test]
    fn unqualified_name_resolves_in_the_same_context() {
        for (subject, name, meant) in [
            ("a", "b", "b"),
            (":.west:a", "b", ":.west:b"),
            (":.west:a", ":.east:b", ":.east:b"),
            (":.west:a", ":.:b", "b"),
        ] {
            assert_eq!(Subject::new(subject).beside(name), Subject::new(meant));
        }
    }
}
