//! The targets of log lines as people name them, `ottla::log::directory`, and as crates have them,
//! `ottla_log::directory`. People see and write only the first kind, so a module keeps its logger if it moves to another
//! crate.

use std::borrow::Cow;

/// Each crate, and the target that stands for it.
pub(super) const CRATES: &[(&str, &str)] = &[
    ("ottla_broker", "ottla::broker"),
    ("ottla_cli", "ottla::cli"),
    ("ottla_client", "ottla::client"),
    ("ottla_config", "ottla::broker::config"),
    ("ottla_controller", "ottla::controller"),
    ("ottla_coordinator", "ottla::coordinator"),
    ("ottla_handlers", "ottla::broker::handlers"),
    ("ottla_http", "ottla::http"),
    ("ottla_kraft", "ottla::kraft"),
    ("ottla_log", "ottla::log"),
    ("ottla_metadata", "ottla::metadata"),
    ("ottla_meters", "ottla::meters"),
    ("ottla_mirror", "ottla::broker::mirror"),
    ("ottla_net", "ottla::net"),
    ("ottla_node", "ottla::broker"),
    ("ottla_protocol", "ottla::protocol"),
    ("ottla_record", "ottla::record"),
    ("ottla_remote_store", "ottla::remote_store"),
    ("ottla_replication", "ottla::replication"),
    ("ottla_schema", "ottla::schema"),
    ("ottla_security", "ottla::security"),
    ("ottla_shares", "ottla::broker::shares"),
    ("ottla_storage", "ottla::storage"),
    ("ottla_takeover", "ottla::broker::takeover"),
    ("ottla_tiering", "ottla::broker::tiering"),
    ("ottla_topic_config", "ottla::topic_config"),
    ("ottla_types", "ottla::types"),
];

/// Returns the name by which people know a target.
pub(super) fn public(target: &str) -> Cow<'_, str> {
    let (first, rest) = target.split_at(target.find("::").unwrap_or(target.len()));
    match CRATES.iter().find(|(name, _)| *name == first) {
        Some((_, public)) => format!("{public}{rest}").into(),
        None => target.into(),
    }
}

/// Splits a text into directives.
pub(super) fn each(directives: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    // A comma may stand within the brackets of a span.
    let is_between = move |letter: char| {
        match letter {
            '[' | '{' => depth += 1,
            ']' | '}' => depth -= 1,
            _ => {}
        }
        letter == ',' && depth == 0
    };
    directives.split(is_between).map(str::trim).filter(|it| !it.is_empty())
}

/// Returns the directives, and the same for the crates that they mean: `ottla::log=debug` adds `ottla_log=debug`.
#[must_use]
pub fn for_crates(directives: &str) -> String {
    let split = |directive| str::split_at(directive, target_length(directive));
    let mut given: Vec<(&str, &str)> = each(directives).map(split).collect();
    // Two directives can mean the same crate. A filter keeps the later one, which must be the more specific.
    given.sort_by_key(|(target, _)| target.len());
    let mut all = Vec::new();
    for (target, rest) in given {
        all.push(format!("{target}{rest}"));
        // `ottla` begins the name of every crate as it is.
        for (name, public) in CRATES.iter().filter(|_| target.starts_with("ottla::")) {
            if public.starts_with(target) {
                all.push(format!("{name}{rest}"));
            } else if let Some(module) =
                target.strip_prefix(public).filter(|it| it.starts_with(':'))
            {
                all.push(format!("{name}{module}{rest}"));
            }
        }
    }
    all.join(",")
}

fn target_length(directive: &str) -> usize {
    directive.find(['[', '=']).unwrap_or(directive.len())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn every_crate_has_a_target() {
        let folders = std::fs::read_dir("..").unwrap().map(|entry| entry.unwrap());
        let folders = folders.filter(|entry| entry.path().is_dir());
        let mut crates: Vec<_> =
            folders.map(|entry| format!("ottla_{}", entry.file_name().display())).collect();
        crates.sort();
        assert_eq!(crates, CRATES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }

    #[test]
    fn directives_mean_for_crates_what_they_mean_for_their_public_targets() {
        let modules = ["", "::background::cleaner", "::directory", "::leader"];
        for directives in [
            "ottla=debug",
            "ottla::log=debug",
            "debug,ottla::log::directory=off",
            "ottla::broker::tiering=debug,ottla::broker=warn",
            "ottla::broker=debug,ottla::broker::tiering::leader=warn,ottla::re=debug",
            "ottla::broker::background::cleaner",
        ] {
            let [given, used]: [Targets; 2] =
                [directives, &for_crates(directives)].map(|text| text.parse().unwrap());
            for ((name, _), module) in CRATES.iter().flat_map(|it| modules.map(|m| (it, m))) {
                let target = format!("{name}{module}");
                let expected = given.would_enable(&public(&target), &Level::DEBUG);
                let found = used.would_enable(&target, &Level::DEBUG);
                assert_eq!(found, expected, "{directives}: {target}");
            }
        }
    }
}
