//! The context in front of a path. The URL of a registry may end with `/contexts/{context}`: then
//! all subjects that its clients name are in that context.

use super::reply::RegistryRefusal;

/// The context of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Context {
    /// What comes before subjects, e.g. `:.sales:`. Empty for the default context.
    prefix: String,
}

impl Context {
    /// Takes a name as clients write it: `sales`, `.sales` or `:.sales:`.
    pub fn named(name: &str) -> Result<Context, RegistryRefusal> {
        let bare = name.strip_prefix(':').unwrap_or(name);
        let bare = bare.strip_suffix(':').unwrap_or(bare);
        if bare.contains(':') {
            let message = format!("'{name}' is no context: the name must not contain a colon");
            return Err(RegistryRefusal::invalid(message));
        }
        let bare = bare.strip_prefix('.').unwrap_or(bare);
        let prefix = if bare.is_empty() { String::new() } else { format!(":.{bare}:") };
        Ok(Context { prefix })
    }

    /// The full name of a subject. One that names a context itself stays in that.
    pub fn qualify(&self, subject: &str) -> String {
        match is_qualified(subject) {
            true => subject.to_owned(),
            false => format!("{}{subject}", self.prefix),
        }
    }

    /// The whole context, written as a subject. None for the default context.
    pub fn whole(&self) -> Option<String> {
        Some(self.prefix.clone()).filter(|prefix| !prefix.is_empty())
    }
}

fn is_qualified(subject: &str) -> bool {
    subject.starts_with(":.") || subject.starts_with(":*:")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    #[test]
    fn context_qualifies_a_subject_unless_it_names_another() {
        for (context, subject, full) in [
            ("sales", "orders", ":.sales:orders"),
            (".sales", "orders", ":.sales:orders"),
            (":.sales:", "", ":.sales:"),
            ("sales", ":.other:orders", ":.other:orders"),
            ("sales", ":*:orders", ":*:orders"),
            (".", "orders", "orders"),
        ] {
            assert_eq!(Context::named(context).unwrap().qualify(subject), full, "{context}");
        }
        assert!(Context::named(":.a:b:").is_err());
    }
}
