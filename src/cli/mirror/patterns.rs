//! Names in which `*` stands for any characters. People who come from MirrorMaker write regular
//! expressions; an exclusion in that form would silently exclude nothing.

use anyhow::bail;

use ottla_client::mirrors::MirrorStatus;
use ottla_metadata::NamePatterns;

const ONLY_STAR: &str =
    "this is no regular expression: '*' stands for any characters, and all else for itself";

/// Checks a pattern of topics.
pub(super) fn topic(text: &str) -> Result<String, String> {
    let pattern = group(text.trim())?;
    let is_legal = |letter: &char| letter.is_ascii_alphanumeric() || "._-*".contains(*letter);
    match pattern.chars().find(|letter| !is_legal(letter)) {
        Some(letter) => Err(format!("no topic has {letter:?} in its name; {ONLY_STAR}")),
        None => Ok(pattern),
    }
}

/// Checks a pattern of groups, whose ids may have any characters.
pub(super) fn group(text: &str) -> Result<String, String> {
    match text {
        "" => Err("it is empty; write a name, or '*' for all".to_owned()),
        ".*" => Err(format!("write '*' for all; {ONLY_STAR}")),
        _ => Ok(text.to_owned()),
    }
}

/// Keeps the topics that match one of the patterns, or all if there is none.
pub(super) fn select(status: &mut MirrorStatus, patterns: &[String]) -> anyhow::Result<()> {
    let of = |patterns: &[String]| NamePatterns {
        included: patterns.iter().cloned().collect(),
        ..NamePatterns::default()
    };
    for pattern in patterns {
        let one = of(std::slice::from_ref(pattern));
        if !status.topics.keys().any(|name| one.matches(name.as_str())) {
            bail!("no mirrored topic matches '{pattern}'; 'ottla mirror status' lists them");
        }
    }
    let all = of(patterns);
    status.topics.retain(|name, _| patterns.is_empty() || all.matches(name.as_str()));
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn regular_expressions_and_empty_patterns_are_refused() {
        for text in ["", " ", ".*", "a|b", "orders-[0-9]+", r"a\..*", "'*'"] {
            assert!(topic(text).is_err(), "{text}");
        }
        for text in ["*", "shop.*", "_schemas", " a-b "] {
            assert_eq!(topic(text).unwrap(), text.trim());
        }
        assert_eq!(group("billing (new), eu").unwrap(), "billing (new), eu");
    }
}
